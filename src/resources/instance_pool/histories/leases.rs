//! Workers on several hosts that want one lease, each by a clock of its own.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex};

use jiff::Timestamp;

use super::super::super::Clients;
use super::applies::locked;
use super::promises::told;
use crate::clients::inventory::{Elsewhere, Inventory, InventoryError};
use crate::domain::record::LeaseRecord;

/// What all of them work on.
const WHAT: &str = "cluster lab";
/// How far a clock is ahead of the true time at most, or behind it, in seconds.
pub(super) const ASTRAY: i64 = 10;
/// For how long a holder that gives no further sign of life has its lease, whatever the others' clocks say.
const SAFE: i64 = Elsewhere::BELIEVED - 2 * ASTRAY;
/// How often a worker lengthens its lease.
const RENEWALS: usize = 3;

/// The time, and what workers know of the lease.
#[derive(Default)]
pub(super) struct Turns {
    /// The true time in seconds, which nobody sees.
    time: AtomicI64,
    /// How far each worker's clock is ahead.
    ahead: Mutex<BTreeMap<String, i64>>,
    /// When each worker that takes the lease for its own gave its last sign of life, by the true time.
    holders: Mutex<BTreeMap<String, i64>>,
    /// The lease after the last request.
    last: Mutex<Option<LeaseRecord>>,
}

/// When histories begin, in seconds since 1970: pools, which go by the real clock, take none of these leases for abandoned.
const BEGINNING: i64 = 10_000_000_000;

fn shown(seconds: i64) -> Timestamp {
    Timestamp::from_second(BEGINNING + seconds).expect("a time")
}

impl Turns {
    /// Lets so many seconds go by.
    pub(super) fn pass(&self, seconds: i64) {
        self.time.fetch_add(seconds, Ordering::Relaxed);
    }

    /// The name of a new worker, with such a clock.
    pub(super) fn worker(&self, ahead: i64) -> String {
        let mut clocks = locked(&self.ahead);
        let name = format!("host-{}", clocks.len());
        clocks.insert(name.clone(), ahead);
        name
    }

    fn now(&self) -> i64 {
        self.time.load(Ordering::Relaxed)
    }

    fn ahead(&self, worker: &str) -> i64 {
        locked(&self.ahead).get(worker).copied().unwrap_or_default()
    }

    /// A worker knows that it has the lease since then. Fails when another one has good reason to know the same.
    fn holds(&self, worker: &str, since: i64) -> Result<(), String> {
        let mut holders = locked(&self.holders);
        holders.insert(worker.to_owned(), since);
        let now = self.now();
        let sure: Vec<&String> =
            holders.iter().filter(|(_, since)| now - **since < SAFE).map(|(name, _)| name).collect();
        if sure.len() < 2 { Ok(()) } else { Err(format!("{sure:?} have one lease")) }
    }

    fn lets_go(&self, worker: &str) {
        locked(&self.holders).remove(worker);
    }

    /// Fails unless the last request, by this worker, left a living holder its lease.
    pub(super) async fn kept(&self, inventory: &Inventory, who: &str) -> Result<(), String> {
        let now = inventory.find::<LeaseRecord>(WHAT).await.map_err(told)?.map(|stored| stored.body);
        let before = std::mem::replace(&mut *locked(&self.last), now.clone());
        let Some(before) = before.filter(|before| now.as_ref() != Some(before)) else { return Ok(()) };
        let holder = before.holder.split(' ').next().unwrap_or_default();
        if holder == who {
            return Ok(());
        }
        let silent = self.now() - (before.renewed.as_second() - BEGINNING - self.ahead(holder));
        match now {
            None => Err(format!("{who} gave back the lease of {holder}")),
            Some(_) if silent < SAFE => {
                Err(format!("{who} took the lease of {holder}, which lived {silent} s before"))
            }
            Some(_) => Ok(()),
        }
    }
}

/// Takes the lease if it is free, lengthens it some times, and gives it back.
pub(super) async fn work(clients: Arc<Clients>, turns: Arc<Turns>, name: String) -> Result<(), String> {
    let (inventory, worker) = (&clients.inventory, Elsewhere::on(&name));
    let ahead = turns.ahead(&name);
    let looked = AtomicI64::new(0);
    let clock = || {
        looked.store(turns.now(), Ordering::Relaxed);
        shown(looked.load(Ordering::Relaxed) + ahead)
    };
    let uid = match worker.acquire(inventory, WHAT, &clock).await {
        Ok(uid) => uid,
        Err(InventoryError::Held { .. }) => return Ok(()),
        Err(error) => return Err(told(error)),
    };
    turns.holds(&name, looked.load(Ordering::Relaxed))?;
    for _ in 0..RENEWALS {
        let now = turns.now();
        if !worker.lengthen(inventory, &uid, shown(now + ahead)).await.map_err(told)? {
            turns.lets_go(&name);
            return Ok(());
        }
        turns.holds(&name, now)?;
    }
    turns.lets_go(&name);
    worker.give_back(inventory, &uid).await.map_err(told)
}

/// Fails unless the lease is free once everybody has been dead for long enough, and gone when it was given back.
pub(super) async fn freed(clients: &Arc<Clients>, turns: &Arc<Turns>) -> Result<(), String> {
    turns.pass(Elsewhere::BELIEVED + 2 * ASTRAY);
    work(Arc::clone(clients), Arc::clone(turns), turns.worker(0)).await?;
    match clients.inventory.find::<LeaseRecord>(WHAT).await.map_err(told)? {
        None => Ok(()),
        Some(left) => Err(format!("the lease of {} could not be taken over", left.body.holder)),
    }
}
