//! `kontinuum_instance_pool`: a claim on machines by label selector, race-free and sticky.
//!
//! Create remembers the pool and claims; update releases what is too much and claims what is missing; read looks who
//! belongs to it; delete releases everything. A machine that a cluster uses leaves that cluster before it is released.

mod claims;
mod departures;
pub(super) mod disputes;
#[cfg(test)]
mod histories;
pub(super) mod import;
mod member;
mod model;
mod plan;
mod recall;

use std::time::Duration;

use jiff::Timestamp;
use tokio::time::Instant;

pub use claims::fill_by;
pub(super) use departures::endpoints;
pub use member::Member;
pub use model::Pool;
pub(super) use recall::{recall, rejoin};

use super::Clients;
use super::condition::{self, log_changes};
use super::import_id::ImportId;
use super::origin::Origin;
use super::records::{self, Look, Owned, Private, begin, bury, bury_if, is_there, look, rebuild, uid_of};
use super::report::{chain, inventory_failed, stopped};
use super::talos_cluster::half_made;
use super::under_way::attended;
use crate::clients::inventory::{Inventory, Lease, Race, Stored};
use crate::domain::claim::{Candidacy, Machine, is_forsaken, judge, surplus};
use crate::domain::condition::{Status, Verdict, dated};
use crate::domain::names::{Label, Uid};
use crate::domain::record::{PoolRecord, Work};
use crate::plugin::{Change, Diagnostic, Diagnostics, Failure, Operation, Path, Resource};
use model::Parsed;

/// The condition of a pool; bad when True.
pub const INSUFFICIENT_CAPACITY: &str = "InsufficientCapacity";

/// The resource.
#[derive(Debug)]
pub struct InstancePools;

fn what(name: &str) -> String {
    format!("kontinuum_instance_pool {name:?}")
}

fn named(pool: &Pool) -> String {
    what(pool.name.known().map(String::as_str).unwrap_or_default())
}

impl Resource for InstancePools {
    type Model = Pool;
    type Data = Clients;
    const NAME: &'static str = "kontinuum_instance_pool";
    const DESCRIPTION: &'static str = "A claim on machines of the inventory. Candidates are taken in the order of \
        their names, each by a conditional write, so that no machine is ever claimed twice. Claims are sticky: they \
        outlive a change of labels. A pool with more than `replicas` machines releases the highest names, but first those \
        that an interrupted apply had claimed.";

    async fn validate(&self, config: Pool, _: &Operation<Clients>) -> Result<(), Diagnostics> {
        config.parse().map(drop)
    }

    async fn plan(&self, change: Change<Pool>, operation: &Operation<Clients>) -> Result<Pool, Diagnostics> {
        let mut planned = change.planned;
        let Some(prior) = change.prior else { return Ok(planned) };
        let members = plan::members(&prior, &planned, &Private::of(operation));
        departures::check(operation, &prior, &planned, &members).await?;
        plan::apply(members, &mut planned);
        Ok(planned)
    }

    async fn create(&self, planned: Pool, operation: &Operation<Clients>) -> Result<Pool, Diagnostics> {
        let mut parsed = planned.parse()?;
        parsed.record.begun = parsed.record.owner.is_some().then(Timestamp::now);
        parsed.record.updates = 1;
        let (what, inventory) = (what(parsed.name.as_str()), &operation.data()?.inventory);
        let stored = match owned_already(inventory, &what, &parsed).await? {
            Some(stored) => stored,
            None => {
                begin(inventory, &what, parsed.name.as_str(), parsed.record.clone(), |found| {
                    if found.owner != parsed.record.owner {
                        return Err("another owner declared it".to_owned());
                    }
                    Ok(PoolRecord { conditions: found.conditions.clone(), ..parsed.record.clone() })
                })
                .await?
            }
        };
        let (uid, limit) = (stored.uid.clone(), parsed.limits.create);
        let (stored, members) = match settle(&what, stored, &parsed, &[], limit, operation).await {
            Ok(settled) => settled,
            Err(refused) => {
                let is_forgotten = parsed.record.owner.is_some() && given_up(inventory, &what, &uid).await;
                return Err(if is_forgotten { refused } else { records::not_in_state(refused) });
            }
        };
        Ok(planned.shown(stored.uid.as_str(), &stored.body, &members))
    }

    async fn read(&self, prior: Pool, operation: &Operation<Clients>) -> Result<Option<Pool>, Diagnostics> {
        let uid = uid_of(&prior.uid)?;
        let (what, inventory) = (named(&prior), &operation.data()?.inventory);
        let stored = match look::<PoolRecord>(inventory, &uid).await {
            Ok(Look::Present(stored)) => stored,
            Ok(Look::Buried) => return Ok(None),
            Ok(Look::Lost) => match remembered_again(inventory, &what, &uid, &prior, operation).await? {
                Some(stored) => stored,
                None => return Ok(Some(prior)),
            },
            Err(error) => {
                operation.warn(Diagnostics::warning(
                    "the inventory could not be read",
                    format!("{what} is shown as it was: {}", chain(&error)),
                ));
                return Ok(Some(prior));
            }
        };
        let failed = |error| inventory_failed(&what, &error);
        let stored = said_again(inventory, &what, &prior, stored).await?;
        let shown = prior.member_uids();
        let keys = &operation.data()?.ssh;
        let mut all = recall::completed(inventory, &stored, &shown).await.map_err(failed)?;
        if let Some(known) = &all
            && recall::taken_again(inventory, keys, &what, &uid, &shown, known).await?
        {
            all = recall::completed(inventory, &stored, &shown).await.map_err(failed)?;
        }
        let id = inventory.id().await.map_err(failed)?;
        let private = Private::of(operation);
        let disputed = match &all {
            Some(all) => disputes::noted(inventory, keys, &stored, (&shown, private.updates), all)
                .await
                .map_err(failed)?,
            None => Vec::new(),
        };
        operation.warn(disputed.iter().map(|machine| disputes::warning(&what, machine)));
        let Some(all) = all.filter(|_| disputed.is_empty()) else {
            // Unknown is not gone.
            Private { inventory: id, free: Vec::new(), unsettled: false, ..private }.keep(operation);
            return Ok(Some(prior));
        };
        let all = claims::seen_again(inventory, keys, &what, &stored, all).await?;
        let members = claims::members(&uid, &all);
        let free = if members.len() < stored.body.replicas as usize {
            claims::within_reach(keys, free_names(&uid, &stored.body, &all), &all).await
        } else {
            Vec::new()
        };
        if members.len() < stored.body.replicas as usize && free.is_empty() {
            let pools = inventory.list::<PoolRecord>().await.map_err(failed)?;
            operation.warn([too_few(&what, &uid, &stored.body, &all, &pools)]);
        }
        let unsettled = claims::claimed(&uid, &all).len() > members.len();
        let is_unshown = |machine: &&Machine| {
            (members.len() > stored.body.replicas as usize || machine.record.work == Work::Untouched)
                && (!shown.contains(&machine.uid) || private.unshown.contains(&machine.name))
        };
        let unshown = members.iter().filter(is_unshown).map(|machine| machine.name.clone()).collect();
        Private { inventory: id, free, unsettled, unshown, ..private }.keep(operation);
        Ok(Some(prior.shown(uid.as_str(), &stored.body, &members)))
    }

    async fn update(
        &self,
        prior: Pool,
        planned: Pool,
        operation: &Operation<Clients>,
    ) -> Result<Pool, Failure<Pool>> {
        let parsed = planned.parse()?;
        let (what, inventory) = (what(parsed.name.as_str()), &operation.data()?.inventory);
        let uid = uid_of(&prior.uid)?;
        let private = Private::of(operation);
        let stored = rewritten(inventory, &what, &uid, &parsed, private.updates).await?;
        recall(inventory, &uid, &prior.member_uids())
            .await
            .map_err(|error| inventory_failed(&what, &error))?;
        let (stored, members) = settle(
            &what,
            stored,
            &parsed,
            &plan::counted_on(&prior, &planned, &private),
            parsed.limits.update,
            operation,
        )
        .await?;
        Ok(planned.shown_as_planned(uid.as_str(), &stored.body, &members))
    }

    async fn delete(&self, prior: Pool, operation: &Operation<Clients>) -> Result<(), Diagnostics> {
        let uid = uid_of(&prior.uid)?;
        let (what, clients) = (named(&prior), operation.data()?);
        let limit = prior.parse().map_or(Duration::from_secs(20 * 60), |parsed| parsed.limits.delete);
        let deadline = Instant::now() + limit;
        if !is_there::<PoolRecord>(&clients.inventory, &what, &uid).await? {
            return Ok(());
        }
        let failed = |error| inventory_failed(&what, &error);
        if let Ok(parsed) = prior.parse() {
            // As the state has it, also where an update died that nobody wants any more.
            let data = parsed.record.data;
            let written = clients.inventory.change::<PoolRecord>(&uid, |record| record.data = data).await;
            written.map_err(failed)?;
        }
        let all = recall(&clients.inventory, &uid, &prior.member_uids()).await.map_err(failed)?;
        half_made(clients, &what, &uid, deadline, operation).await?;
        let names = claims::claimed(&uid, &all);
        release(clients, &what, &uid, &all, &names, deadline, operation).await?;
        // A pool outlives the clusters and payloads of its machines.
        Lease::sweep(&clients.inventory).await.map_err(failed)?;
        bury::<PoolRecord>(&clients.inventory, &what, &uid).await
    }

    async fn import(&self, id: &str, operation: &Operation<Clients>) -> Result<Pool, Diagnostics> {
        let inventory = &operation.data()?.inventory;
        let id = ImportId::parse(Self::NAME, id, &["instances"], import::EXAMPLE)?;
        let failed = |error| inventory_failed(&what(&id.name), &error);
        let found = match id.given("instances") {
            Some(instances) => import::import(inventory, &id, instances).await?,
            None => inventory
                .find::<PoolRecord>(&id.name)
                .await
                .map_err(failed)?
                .ok_or_else(|| records::not_there(&what(&id.name), inventory, import::EXAMPLE))?,
        };
        let all = claims::machines(inventory).await.map_err(failed)?;
        Private { updates: found.body.updates, ..Private::default() }.keep(operation);
        Ok(Pool::imported(&id.name, &found, &all))
    }
}

/// The pool of this name where it has the same owner, whatever made it, with its record as it is wanted now: a state that was
/// lost does not cost its machines.
async fn owned_already(
    inventory: &Inventory,
    what: &str,
    parsed: &Parsed,
) -> Result<Option<Stored<PoolRecord>>, Diagnostics> {
    let failed = |error| inventory_failed(what, &error);
    if parsed.record.owner.is_none() {
        return Ok(None);
    }
    let race = Race::begin();
    loop {
        let found = inventory.find::<PoolRecord>(parsed.name.as_str()).await.map_err(failed)?;
        let Some(found) = found.filter(|found| found.body.owner == parsed.record.owner) else {
            return Ok(None);
        };
        let mut body = PoolRecord {
            conditions: found.body.conditions.clone(),
            acknowledged: found.body.acknowledged,
            updates: found.body.updates + 1,
            ..parsed.record.clone()
        };
        body.begun_by(&Origin::here());
        match inventory.update(Stored { body, ..found }).await {
            Ok(stored) => {
                tracing::info!(object = what, "Took over the pool that its owner declared before");
                return Ok(Some(stored));
            }
            // Somebody else wrote at the same moment: look again.
            Err(error) if race.goes_on(&error) => {}
            Err(error) => return Err(failed(error)),
        }
    }
}

/// Forgets a pool that got no machine and that no state knows: whoever owns it may never come back. Whether it is gone.
async fn given_up(inventory: &Inventory, what: &str, uid: &Uid) -> bool {
    let is_empty = claims::machines(inventory).await.is_ok_and(|all| claims::claimed(uid, &all).is_empty());
    let is_unknown = |record: &PoolRecord| !record.acknowledged;
    is_empty && bury_if::<PoolRecord>(inventory, what, uid, is_unknown).await.unwrap_or_default()
}

/// Writes the pool's record as it is wanted now; the name may have changed. The state has `shown` so many updates.
async fn rewritten(
    inventory: &Inventory,
    what: &str,
    uid: &Uid,
    parsed: &Parsed,
    shown: u32,
) -> Result<Stored<PoolRecord>, Diagnostics> {
    let race = Race::begin();
    loop {
        let found =
            inventory.find_by_uid::<PoolRecord>(uid).await.map_err(|error| inventory_failed(what, &error))?;
        let Some(found) = found else {
            return Err(Diagnostics::error(
                format!("{what} is no longer in the inventory"),
                "Somebody deleted its record. Refresh (tofu apply -refresh-only) and apply again.",
            ));
        };
        if !found.body.disputed.is_empty() {
            return Err(disputes::refusal(what, &found.name));
        }
        let renamed = found.name != parsed.name.as_str();
        let body = PoolRecord {
            conditions: found.body.conditions.clone(),
            acknowledged: true,
            updates: found.body.updates.max(shown) + 1,
            ..parsed.record.clone()
        };
        match inventory.update(Stored { name: parsed.name.to_string(), body, ..found }).await {
            Ok(stored) => return Ok(stored),
            Err(error) if race.goes_on(&error) => {
                let taken = inventory
                    .find::<PoolRecord>(parsed.name.as_str())
                    .await
                    .map_err(|error| inventory_failed(what, &error))?;
                if renamed && taken.is_some() {
                    return Err(Diagnostic::error(
                        format!("{what}: the name is taken"),
                        "Another pool of the inventory has this name: choose another one.",
                    )
                    .at(Path::new("name"))
                    .into());
                }
            }
            Err(error) => return Err(inventory_failed(what, &error)),
        }
    }
}

/// Makes the record say what the state says. It says something else after an update that died, and that nobody wants any more;
/// or since one is at work now, and this refresh has an older state. So of what becomes of data, only what is the safest holds.
async fn said_again(
    inventory: &Inventory,
    what: &str,
    prior: &Pool,
    stored: Stored<PoolRecord>,
) -> Result<Stored<PoolRecord>, Diagnostics> {
    let Ok(Parsed { record: wanted, .. }) = prior.parse() else { return Ok(stored) };
    let again = inventory
        .change::<PoolRecord>(&stored.uid, |record| {
            record.replicas = wanted.replicas;
            record.owner.clone_from(&wanted.owner);
            record.annotations.clone_from(&wanted.annotations);
            record.selector.clone_from(&wanted.selector);
            record.instances.clone_from(&wanted.instances);
            record.require_discovered = wanted.require_discovered;
            record.data = record.data.and(wanted.data);
        })
        .await
        .map_err(|error| inventory_failed(what, &error))?;
    Ok(again.unwrap_or(stored))
}

/// Brings the pool to its size: releases what is too much, last of all the members that are `counted_on`; claims what is missing; and
/// says what it came to.
async fn settle(
    what: &str,
    stored: Stored<PoolRecord>,
    parsed: &Parsed,
    counted_on: &[Label],
    limit: Duration,
    operation: &Operation<Clients>,
) -> Result<(Stored<PoolRecord>, Vec<Machine>), Diagnostics> {
    let deadline = Instant::now() + limit;
    let clients = operation.data()?;
    let inventory = &clients.inventory;
    let failed = |error| inventory_failed(what, &error);
    let all = claims::machines(inventory).await.map_err(failed)?;
    let names: Vec<Label> =
        claims::members(&stored.uid, &all).into_iter().map(|machine| machine.name).collect();
    let others: Vec<Label> = names.iter().filter(|name| !counted_on.contains(name)).cloned().collect();
    let going = surplus(&names, &others, stored.body.replicas);
    release(clients, what, &stored.uid, &all, &going, deadline, operation).await?;
    let left = || deadline.saturating_duration_since(Instant::now());
    let filling = async {
        let (keys, stop) = (&clients.ssh, operation.stop());
        if let Some(first) = departures::endpoint_only(inventory, &stored, &all).await.map_err(failed)? {
            claims::fill(inventory, keys, what, &stored.uid, &first, left().min(claims::RESTARTS), stop)
                .await?;
        }
        claims::fill(inventory, keys, what, &stored.uid, &stored.body, left(), stop).await
    };
    let filled = attended(what, "Still waiting for machines to claim", operation.stop(), filling).await?;
    let Some(members) = filled else { return Err(stopped(what).into()) };
    let short = members.len() < stored.body.replicas as usize;
    if short {
        let all = claims::machines(inventory).await.map_err(failed)?;
        let pools = inventory.list::<PoolRecord>().await.map_err(failed)?;
        let mut warning = too_few(what, &stored.uid, &stored.body, &all, &pools);
        if parsed.require_capacity {
            warning.severity = crate::plugin::Severity::Error;
            warning.summary = format!("{what}: {}", warning.summary);
            return Err(warning.into());
        }
        operation.warn([warning]);
    }
    let now = Timestamp::now();
    let changed = inventory
        .change::<PoolRecord>(&stored.uid, |record| {
            let conditions = dated(vec![capacity(short)], &record.conditions, now);
            log_changes(what, &record.conditions, &conditions);
            record.conditions = conditions;
        })
        .await
        .map_err(failed)?;
    let id = inventory.id().await.map_err(failed)?;
    Private { inventory: id, updates: stored.body.updates, ..Private::default() }.keep(operation);
    Ok((changed.unwrap_or(stored), members))
}

/// Lets machines go, the highest name first; the dead before the living.
async fn release(
    clients: &Clients,
    what: &str,
    pool: &Uid,
    all: &[Machine],
    names: &[Label],
    deadline: Instant,
    operation: &Operation<Clients>,
) -> Result<(), Diagnostics> {
    let uid_of =
        |name: &Label| all.iter().find(|machine| machine.name == *name).map(|machine| machine.uid.clone());
    let going: Vec<Uid> = names.iter().rev().filter_map(uid_of).collect();
    let limit = deadline.saturating_duration_since(Instant::now());
    let leaving = super::leave::machines(clients, what, Some(pool), &going, limit, operation);
    attended(what, "Still letting machines go", operation.stop(), leaving).await
}

fn capacity(short: bool) -> Verdict {
    if short {
        let message = "no more matching machine is free";
        Verdict::new(INSUFFICIENT_CAPACITY, Status::True, "CandidatesExhausted", message)
    } else {
        Verdict::new(INSUFFICIENT_CAPACITY, Status::False, "Claimed", "all replicas are claimed")
    }
}

fn free_names(pool: &Uid, spec: &PoolRecord, all: &[Machine]) -> Vec<String> {
    judge(pool, spec, all)
        .into_iter()
        .filter(|(_, candidacy)| *candidacy == Candidacy::Free)
        .map(|(name, _)| name.to_string())
        .collect()
}

fn too_few(
    what: &str,
    pool: &Uid,
    spec: &PoolRecord,
    all: &[Machine],
    pools: &[Stored<PoolRecord>],
) -> Diagnostic {
    let have = claims::members(pool, all).len();
    let forsaken = |owner: &Uid| {
        let found = pools.iter().find(|pool| pool.uid == *owner);
        found.filter(|pool| is_forsaken(&pool.body, Timestamp::now()))
    };
    let why_not = |(name, candidacy): (Label, Candidacy)| match candidacy {
        Candidacy::Member | Candidacy::NotListed | Candidacy::NotSelected => None,
        // It would have been claimed.
        Candidacy::Free => Some(format!("{name} was not seen when it was to be claimed")),
        Candidacy::ClaimedBy(ref owner) => Some(match forsaken(owner) {
            Some(pool) => format!(
                "{name} is claimed by pool {:?}, whose owner never came back: import that pool and destroy it",
                pool.name
            ),
            None => format!("{name} {candidacy}"),
        }),
        Candidacy::Silent
        | Candidacy::Undiscovered
        | Candidacy::Fenced(_)
        | Candidacy::Quarantined(_)
        | Candidacy::InCluster
        | Candidacy::SameMachineAs(_)
        | Candidacy::LeftoverData(_) => Some(format!("{name} {candidacy}")),
    };
    let others: Vec<String> = judge(pool, spec, all).into_iter().filter_map(why_not).collect();
    let why = if others.is_empty() {
        "no other machine of the inventory matches".to_owned()
    } else {
        others.join("; ")
    };
    Diagnostic::warning(
        "a pool has too few machines",
        format!(
            "{what} has {have} of {} machines: {why}. Add machines, or see the data source \
             kontinuum_instance_pool_candidates; the next apply takes them in.",
            spec.replicas
        ),
    )
    .at(Path::new("replicas"))
}

/// An inventory that lost the pool gets it back from the state.
async fn remembered_again(
    inventory: &Inventory,
    what: &str,
    uid: &Uid,
    prior: &Pool,
    operation: &Operation<Clients>,
) -> Result<Option<Stored<PoolRecord>>, Diagnostics> {
    let Parsed { name, record, .. } = prior.parse()?;
    let body = PoolRecord { conditions: condition::parsed(&prior.conditions), ..record };
    rebuild(inventory, what, name.as_str(), uid, body, operation).await
}
