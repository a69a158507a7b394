//! What a client does with a configuration of two machines and a pool, by the code of the resources.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::super::super::Clients;
use super::super::super::discovery::{DISCOVERED, Found};
use super::super::super::instance::{Instances, record_look};
use super::super::super::records::{Look, Owned, begin, look};
use super::super::claims::{fill_by, machines, members};
use super::super::{InstancePools, Pool, release};
use crate::clients::inventory::Inventory;
use crate::clients::talos::Fingerprint;
use crate::domain::claim::{Machine, surplus};
use crate::domain::condition::{Status, Verdict};
use crate::domain::machine::Facts;
use crate::domain::names::{Address, Label, Uid};
use crate::domain::record::{InstanceRecord, PoolRecord};
use crate::plugin::{Diagnostics, Operation, Resource};

/// What each machine shows.
const FINGERPRINT: &str = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
/// How many states there are, each with a pool that takes any machine.
pub(super) const STATES: usize = 3;
/// How many machines there are.
pub(super) const MACHINES: usize = 4;
/// The names under which each state has machines: two machines have two names each.
const NAMES: [[(&str, usize); 2]; STATES] =
    [[("a", 0), ("b", 1)], [("c", 2), ("d", 0)], [("e", 3), ("f", 1)]];

/// Nobody here waits for anything.
const LIMIT: Duration = Duration::from_secs(60);

/// The machines, and what the clients have saved.
#[derive(Default)]
pub(super) struct Park {
    off: Mutex<[bool; MACHINES]>,
    saved: Mutex<BTreeMap<(usize, String), Uid>>,
}

pub(super) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Park {
    pub(super) fn power(&self, machine: usize, on: bool) {
        locked(&self.off)[machine] = !on;
    }

    /// What a look at an address finds.
    fn found(&self, address: &Address) -> Found {
        let machine = address.as_str().rsplit('.').next().and_then(|last| last.parse().ok()).unwrap_or(0);
        if locked(&self.off)[machine] {
            return Found::Silent(Verdict::new(
                DISCOVERED,
                Status::False,
                "ProbeFailed",
                "silent".to_owned(),
            ));
        }
        Found::Machine(
            Box::new(Facts {
                talos_version: "v1.13.9".to_owned(),
                uuid: format!("4c4c4544-0000-0000-0000-{:012x}", machine + 1),
                processor_count: 4,
                memory_bytes: 8 << 30,
                ..Facts::new(address.clone())
            }),
            Fingerprint::parse(FINGERPRINT).expect("a fingerprint").into(),
        )
    }

    fn saved(&self, state: usize, name: &str) -> Option<Uid> {
        locked(&self.saved).get(&(state, name.to_owned())).cloned()
    }

    fn save(&self, state: usize, name: &str, uid: Option<Uid>) {
        let mut saved = locked(&self.saved);
        match uid {
            Some(uid) => drop(saved.insert((state, name.to_owned()), uid)),
            None => drop(saved.remove(&(state, name.to_owned()))),
        }
    }
}

fn said(errors: &Diagnostics) -> String {
    format!("{errors:?}")
}

fn pool_name(state: usize) -> String {
    format!("pool-{state}")
}

/// The record of a name: the saved one, or one that is made or taken over. None where it went meanwhile.
async fn there<B: Owned>(
    inventory: &Inventory,
    park: &Park,
    (state, name): (usize, &str),
    fresh: B,
) -> Result<Option<Uid>, String> {
    if let Some(uid) = park.saved(state, name) {
        match look::<B>(inventory, &uid).await.map_err(|error| error.to_string())? {
            Look::Present(_) => return Ok(Some(uid)),
            Look::Buried => park.save(state, name, None),
            Look::Lost => return Err(format!("the inventory lost {name}")),
        }
    }
    match begin(inventory, name, name, fresh, |found| Ok(found.clone())).await {
        Ok(stored) => Ok(Some(stored.uid)),
        // A run of the same state that nobody waits for any more was faster, or wrote an older state over the one that showed it.
        // It is imported, as the error says.
        Err(_) => {
            Ok(inventory.find::<B>(name).await.map_err(|error| error.to_string())?.map(|found| found.uid))
        }
    }
}

/// Applies two machines and a pool of so many.
pub(super) async fn apply(
    clients: Arc<Clients>,
    park: Arc<Park>,
    state: usize,
    replicas: u32,
) -> Result<(), String> {
    let inventory = &clients.inventory;
    for (name, machine) in NAMES[state] {
        let Some(uid) = there(inventory, &park, (state, name), instance(machine)?).await? else {
            return Ok(());
        };
        let found = park.found(&address(machine)?);
        record_look(inventory, name, &uid, &found).await.map_err(|errors| said(&errors))?;
        park.save(state, name, Some(uid));
    }
    let (name, spec) = (pool_name(state), pool(replicas, state));
    let Some(uid) = there(inventory, &park, (state, &name), spec.clone()).await? else { return Ok(()) };
    let all = machines(inventory).await.map_err(|error| error.to_string())?;
    let own: Vec<Label> = members(&uid, &all).into_iter().map(|machine| machine.name).collect();
    let going = surplus(&own, &[], replicas);
    release(&clients, &name, &uid, &all, &going, tokio::time::Instant::now() + LIMIT, &operation(&clients))
        .await
        .map_err(|errors| said(&errors))?;
    let eyes = Arc::clone(&park);
    let look = move |machine: Machine| std::future::ready(eyes.found(&machine.record.interfaces[0]));
    let stop = CancellationToken::new();
    let filled = fill_by(look, inventory, &name, &uid, &spec, Duration::ZERO, &stop).await;
    filled.map_err(|errors| said(&errors))?;
    park.save(state, &name, Some(uid));
    Ok(())
}

fn operation(clients: &Arc<Clients>) -> Operation<Clients> {
    Operation::new(Some(Arc::clone(clients)), CancellationToken::new(), Vec::new())
}

/// Destroys what a state has: the pool first, since it hangs on the machines.
pub(super) async fn destroy(clients: Arc<Clients>, park: Arc<Park>, state: usize) -> Result<(), String> {
    let name = pool_name(state);
    if let Some(uid) = park.saved(state, &name) {
        let pool = Pool { name: name.as_str().into(), uid: uid.as_str().into(), ..Pool::default() };
        InstancePools.delete(pool, &operation(&clients)).await.map_err(|errors| said(&errors))?;
        park.save(state, &name, None);
    }
    for (name, _) in NAMES[state] {
        if park.saved(state, name).is_none() {
            continue;
        }
        // What is gone already can't be imported, and needn't be deleted.
        if let Ok(instance) = Instances.import(name, &operation(&clients)).await {
            Instances.delete(instance, &operation(&clients)).await.map_err(|errors| said(&errors))?;
        }
        park.save(state, name, None);
    }
    Ok(())
}

/// Whether a record is one of a state's own.
pub(super) fn is_own(state: usize, name: &str) -> bool {
    NAMES[state].iter().any(|(own, _)| *own == name)
}

fn address(machine: usize) -> Result<Address, String> {
    Address::parse(&format!("10.0.0.{machine}")).map_err(|error| error.to_string())
}

fn instance(machine: usize) -> Result<InstanceRecord, String> {
    Ok(InstanceRecord::new(vec![address(machine)?]))
}

/// The last one takes machines unseen.
fn pool(replicas: u32, state: usize) -> PoolRecord {
    PoolRecord { require_discovered: state + 1 < STATES, ..PoolRecord::new(replicas) }
}
