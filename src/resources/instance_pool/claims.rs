//! Carrying out claims: get, check, conditional write; a lost race skips that machine in this pass.
//!
//! A machine may stand under two names, and two pools may claim one each at the same moment. So a claim is written as
//! pending, and settled only by who looked again after that and saw no claim under another name: whoever wrote last sees
//! the other one. Both may give way; then the first name counts for everybody.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use jiff::Timestamp;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::super::discovery::{Found, Search};
use super::super::instance::{note_silence, record_look};
use super::super::report::inventory_failed;
use crate::clients::inventory::{Inventory, InventoryError, Stored};
use crate::clients::ssh::Login;
use crate::domain::claim::{Candidacy, Machine, is_forsaken, judge, passed_over};
use crate::domain::machine::Identity;
use crate::domain::names::{Label, Uid};
use crate::domain::record::{Claim, InstanceRecord, PoolRecord, Work};
use crate::plugin::Diagnostics;

/// How long a machine that was discovered, and does not answer when it is to be claimed, is dialled: it may be restarting.
pub(super) const RESTARTS: Duration = Duration::from_secs(60);

/// How often silent candidates are dialled while a pool is short: as often as a machine that was just booted.
const PAUSE: Duration = Duration::from_secs(1);

/// How long a refresh takes at most for machines that were off.
const AGAIN: Duration = Duration::from_secs(5);

/// All machines of the inventory.
pub(super) async fn machines(inventory: &Inventory) -> Result<Vec<Machine>, InventoryError> {
    let stored = inventory.list::<InstanceRecord>().await?;
    Ok(stored.into_iter().filter_map(machine).collect())
}

fn machine(stored: Stored<InstanceRecord>) -> Option<Machine> {
    // A name that is no label was written by somebody else's program; it can't be claimed.
    let name = Label::parse(&stored.name).ok()?;
    Some(Machine { name, uid: stored.uid, record: stored.body })
}

/// The names of all machines that a pool claims, also of those that it does not have yet.
pub(super) fn claimed(pool: &Uid, machines: &[Machine]) -> Vec<Label> {
    let ours = |machine: &&Machine| machine.record.claim.as_ref().is_some_and(|claim| claim.pool == *pool);
    let mut names: Vec<Label> = machines.iter().filter(ours).map(|machine| machine.name.clone()).collect();
    names.sort();
    names
}

/// The machines that a pool has, sorted by name.
pub(super) fn members(pool: &Uid, machines: &[Machine]) -> Vec<Machine> {
    let ours = |machine: &&Machine| machine.record.owner() == Some(pool);
    let mut members: Vec<Machine> = machines.iter().filter(ours).cloned().collect();
    members.sort_by(|a, b| a.name.cmp(&b.name));
    members
}

/// Claims free machines until the pool has what it wants, dialling silent candidates until `limit`. Answers the
/// members that it has then. `None` when it was asked to stop.
pub(super) async fn fill(
    inventory: &Inventory,
    keys: &Login,
    what: &str,
    pool: &Uid,
    spec: &PoolRecord,
    limit: Duration,
    stop: &CancellationToken,
) -> Result<Option<Vec<Machine>>, Diagnostics> {
    let look = |machine: Machine| glance(Search::of(&machine.record, keys));
    fill_by(look, inventory, what, pool, spec, limit, stop).await
}

/// Whether somebody may have cleaned a machine by hand, which tells nobody.
const fn is_let_go(candidacy: &Candidacy) -> bool {
    matches!(candidacy, Candidacy::Fenced(_) | Candidacy::Quarantined(_))
}

/// Looks again at machines that were off, or let go without being seen clean, where a pool is short of nothing else: their own
/// resources may stand in another state, which is refreshed at another time. Answers all machines as they are then.
pub(super) async fn seen_again(
    inventory: &Inventory,
    keys: &Login,
    what: &str,
    pool: &Stored<PoolRecord>,
    all: Vec<Machine>,
) -> Result<Vec<Machine>, Diagnostics> {
    let look = |machine: Machine| glance(Search::of(&machine.record, keys));
    seen_again_by(look, inventory, what, pool, all).await
}

async fn seen_again_by<F: Future<Output = Found> + Send + 'static>(
    look: impl Fn(Machine) -> F,
    inventory: &Inventory,
    what: &str,
    pool: &Stored<PoolRecord>,
    all: Vec<Machine>,
) -> Result<Vec<Machine>, Diagnostics> {
    let judged = judge(&pool.uid, &pool.body, &all);
    let is_short = members(&pool.uid, &all).len() < pool.body.replicas as usize;
    if !is_short || judged.iter().any(|(_, candidacy)| *candidacy == Candidacy::Free) {
        return Ok(all);
    }
    let may_be_back = |candidacy: &Candidacy| *candidacy == Candidacy::Silent || is_let_go(candidacy);
    let off = judged.iter().filter(|(_, candidacy)| may_be_back(candidacy)).map(|(name, _)| name);
    let off: BTreeSet<&Label> = off.collect();
    let off: Vec<Machine> = all.iter().filter(|machine| off.contains(&machine.name)).cloned().collect();
    if !dial(look, inventory, what, &off, Instant::now() + AGAIN).await? {
        return Ok(all);
    }
    machines(inventory).await.map_err(|error| inventory_failed(what, &error))
}

/// Those of these free machines on which a plan may count. A Linux host that can't be looked at from here stays free for others, but
/// no apply from here claims it: the plan would never be empty.
pub(super) async fn within_reach(keys: &Login, mut free: Vec<String>, all: &[Machine]) -> Vec<String> {
    let is_host = |machine: &&Machine| {
        let is_looked_at = machine.record.ssh.is_some() && machine.record.facts.is_some();
        is_looked_at && free.iter().any(|name| name == machine.name.as_str())
    };
    let hosts: Vec<&Machine> = all.iter().filter(is_host).collect();
    let looks = hosts.iter().map(|host| glance(Search::of(&host.record, keys)));
    let found = join_all(looks).await;
    for (host, found) in hosts.iter().zip(found) {
        if matches!(found, Found::Unknown(_)) {
            free.retain(|name| name != host.name.as_str());
        }
    }
    free
}

/// Dials a machine.
pub(super) async fn glance(search: Search) -> Found {
    search.glance().await
}

/// Claims free machines until the pool has what it wants, where `look` says what is found at a machine's addresses:
/// silent candidates are looked at again until `limit`. Answers the members that the pool has then; `None` when it
/// was asked to stop.
///
/// # Errors
/// That the inventory can't be read or written.
pub async fn fill_by<L, F>(
    look: L,
    inventory: &Inventory,
    what: &str,
    pool: &Uid,
    spec: &PoolRecord,
    limit: Duration,
    stop: &CancellationToken,
) -> Result<Option<Vec<Machine>>, Diagnostics>
where
    L: Fn(Machine) -> F + Sync,
    F: Future<Output = Found> + Send + 'static,
{
    let failed = |error: InventoryError| inventory_failed(what, &error);
    let deadline = Instant::now() + limit;
    let restarted = deadline.min(Instant::now() + RESTARTS);
    let (mut distrusted, mut restarting): (Vec<Uid>, Vec<Uid>) = (Vec::new(), Vec::new());
    let mut has_looked = false;
    loop {
        let all = machines(inventory).await.map_err(failed)?;
        let judged = judge(pool, spec, &all);
        let have = members(pool, &all).len();
        let missing = (spec.replicas as usize).saturating_sub(have);
        if settled(inventory, pool, &all, missing).await.map_err(failed)? {
            continue;
        }
        if missing == 0 || stop.is_cancelled() {
            return Ok((!stop.is_cancelled() || missing == 0).then(|| members(pool, &all)));
        }
        let named: BTreeMap<&Label, &Machine> = all.iter().map(|machine| (&machine.name, machine)).collect();
        // Sorted by name, as what was judged is.
        let of = |wanted: &Candidacy| -> Vec<&Machine> {
            judged
                .iter()
                .filter(|(_, candidacy)| candidacy == wanted)
                .filter_map(|(name, _)| named.get(name).copied())
                .filter(|machine| !distrusted.contains(&machine.uid) && !restarting.contains(&machine.uid))
                .collect()
        };
        // One that was off a moment ago may be back: it is tried after all others.
        let free = [of(&Candidacy::Free), of(&Candidacy::Silent)].concat();
        if !free.is_empty() {
            let (mut free, mut won, mut lost) = (free.into_iter(), 0, 0);
            while won < missing
                && let Some(machine) = free.next()
            {
                match still_itself(&look, inventory, what, machine).await? {
                    Still::Another => distrusted.push(machine.uid.clone()),
                    Still::Silent => restarting.push(machine.uid.clone()),
                    Still::Itself if claim(inventory, pool, machine).await.map_err(failed)? => {
                        (won, lost) = (won + 1, 0);
                    }
                    Still::Itself => {
                        lost += 1;
                        free.by_ref().take(passed_over(pool, lost)).for_each(drop);
                    }
                }
            }
            continue;
        }
        if free_of_the_dead(inventory, &judged, &all).await.map_err(failed)? {
            continue;
        }
        if !std::mem::replace(&mut has_looked, true) {
            let let_go = judged.iter().filter(|(_, candidacy)| is_let_go(candidacy));
            let let_go = let_go.filter_map(|(name, _)| named.get(name).copied());
            let let_go: Vec<Machine> = let_go.cloned().collect();
            if dial(&look, inventory, what, &let_go, deadline).await? {
                continue;
            }
        }
        let silent: Vec<Machine> = of(&Candidacy::Undiscovered).into_iter().cloned().collect();
        let may_come_back = !restarting.is_empty() && Instant::now() < restarted;
        if (silent.is_empty() && !may_come_back) || Instant::now() >= deadline {
            // Their own resources may stand in another state. As long as these were not read, plans would count on them.
            for machine in &restarting {
                note_silence(inventory, what, machine).await?;
            }
            return Ok(Some(members(pool, &all)));
        }
        if !dial(&look, inventory, what, &silent, deadline).await? {
            let next = (Instant::now() + PAUSE).min(deadline);
            tokio::select! {
                () = stop.cancelled() => {}
                () = tokio::time::sleep_until(next) => {}
            }
        }
        if may_come_back {
            // Free again, and held against what they said before: another machine may have come to their addresses.
            restarting.clear();
        }
    }
}

/// Whether a machine that is to be claimed is still the one that was discovered.
enum Still {
    Itself,
    /// Or nobody here can tell.
    Another,
    Silent,
}

/// Looks at a machine's identity again before it is claimed. One that nobody has discovered yet is taken unseen.
async fn still_itself<F: Future<Output = Found>>(
    look: impl Fn(Machine) -> F,
    inventory: &Inventory,
    what: &str,
    machine: &Machine,
) -> Result<Still, Diagnostics> {
    let Some(facts) = &machine.record.facts else { return Ok(Still::Itself) };
    let found = look(machine.clone()).await;
    match &found {
        Found::Machine(now, _) if now.identity() == facts.identity() => Ok(Still::Itself),
        Found::Machine(..) | Found::Refused(_) => {
            tracing::warn!(machine = %machine.name, found = found.verdict().message, "Skipped a machine that is not what it was");
            record_look(inventory, what, &machine.uid, &found).await?;
            Ok(Still::Another)
        }
        // Others may have the key: what is known of it stays.
        Found::Unknown(verdict) => {
            tracing::warn!(machine = %machine.name, detail = verdict.message, "Skipped a machine that can't be looked at");
            Ok(Still::Another)
        }
        Found::Silent(verdict) => {
            tracing::warn!(machine = %machine.name, detail = verdict.message, "Passed over a machine that does not answer now");
            Ok(Still::Silent)
        }
    }
}

/// Claims one machine. That somebody else did is no error, and `false`: the next pass sees who.
async fn claim(inventory: &Inventory, pool: &Uid, machine: &Machine) -> Result<bool, InventoryError> {
    let mut is_free = false;
    let written = inventory
        .change::<InstanceRecord>(&machine.uid, |record| {
            is_free = record.claim.is_none() && record.work == machine.record.work;
            if is_free {
                record.claim = Some(Claim { pool: pool.clone(), pending: true });
                (record.released, record.released_data) = (None, None);
                record.silent = false;
            }
        })
        .await?;
    let won = is_free && written.is_some();
    if won {
        tracing::info!(machine = %machine.name, pool = %pool, "Claimed a machine");
    }
    Ok(won)
}

/// Settles a pool's pending claims, up to as many as it misses, and drops the others. Whether there were any.
pub(super) async fn settled(
    inventory: &Inventory,
    pool: &Uid,
    all: &[Machine],
    mut missing: usize,
) -> Result<bool, InventoryError> {
    let is_ours = |claim: &Claim| claim.pool == *pool && claim.pending;
    let is_pending = |machine: &&Machine| machine.record.claim.as_ref().is_some_and(is_ours);
    let pending: Vec<&Machine> = all.iter().filter(is_pending).collect();
    if pending.is_empty() {
        return Ok(false);
    }
    // Under how many names each machine is claimed, by whatever tells it.
    let mut names: BTreeMap<String, usize> = BTreeMap::new();
    for machine in all.iter().filter(|machine| machine.record.claim.is_some()) {
        for mark in machine.record.identity().iter().flat_map(Identity::marks) {
            *names.entry(mark.clone()).or_default() += 1;
        }
    }
    for machine in pending {
        let identity = machine.record.identity();
        let twice = identity.iter().flat_map(Identity::marks).any(|mark| names.get(mark) > Some(&1));
        let keeps = !twice && missing > 0;
        missing -= usize::from(keeps);
        let giver = if keeps || twice { None } else { inventory.find_by_uid::<PoolRecord>(pool).await? };
        inventory
            .change::<InstanceRecord>(&machine.uid, |record| {
                // What was not seen in `all` is looked at in the next pass.
                if record.claim.as_ref().is_some_and(is_ours) && record.identity() == identity {
                    record.claim = keeps.then(|| Claim { pool: pool.clone(), pending: false });
                    // Given up is only what is too many. Of a machine that is another one's under a second name nobody said that
                    // it is to go: it may run in the cluster of this very pool.
                    record.released = (!keeps && !twice).then(|| pool.clone());
                    record.released_data = giver.as_ref().map(|giver| giver.body.data);
                }
            })
            .await?;
    }
    Ok(true)
}

/// Takes away the claims of pools that were deleted: one that was still at work then may have claimed something after it
/// had given back everything. So with those whose owner never came back. Whether there were any.
async fn free_of_the_dead(
    inventory: &Inventory,
    judged: &[(Label, Candidacy)],
    all: &[Machine],
) -> Result<bool, InventoryError> {
    let owner = |(_, candidacy): &(Label, Candidacy)| {
        if let Candidacy::ClaimedBy(owner) = candidacy { Some(owner.clone()) } else { None }
    };
    let mut owners: BTreeSet<Uid> = judged.iter().filter_map(owner).collect();
    if owners.is_empty() {
        return Ok(false);
    }
    let mut dead = BTreeSet::new();
    // Those that live are known by one request, however many there are.
    for living in inventory.list::<PoolRecord>().await? {
        if owners.remove(&living.uid) && is_forsaken(&living.body, Timestamp::now()) {
            dead.insert(living.uid);
        }
    }
    for owner in owners {
        if inventory.is_buried(&owner).await? {
            dead.insert(owner);
        }
    }
    let is_dead = |claim: &Claim| dead.contains(&claim.pool);
    let mut freed = false;
    for machine in all.iter().filter(|machine| machine.record.claim.as_ref().is_some_and(is_dead)) {
        inventory
            .change::<InstanceRecord>(&machine.uid, |record| {
                // One that is in a cluster, or has a payload, has to leave that first, which is somebody else's business.
                let in_cluster = matches!(record.work, Work::Configured { .. });
                freed |= record.claim.take_if(|claim| is_dead(claim) && !in_cluster).is_some();
            })
            .await?;
    }
    Ok(freed)
}

/// Dials silent candidates, all at once, and writes down who answered. Whether anybody did.
async fn dial<F: Future<Output = Found> + Send + 'static>(
    look: impl Fn(Machine) -> F,
    inventory: &Inventory,
    what: &str,
    silent: &[Machine],
    deadline: Instant,
) -> Result<bool, Diagnostics> {
    let mut looks = JoinSet::new();
    for machine in silent.iter().cloned() {
        let uid = machine.uid.clone();
        let look = look(machine);
        looks.spawn(async move { (uid, look.await) });
    }
    let mut answered = false;
    while let Ok(Some(look)) = tokio::time::timeout_at(deadline, looks.join_next()).await {
        let Ok((uid, found)) = look else { continue };
        if matches!(found, Found::Machine(..)) {
            record_look(inventory, what, &uid, &found).await?;
            answered = true;
        }
    }
    Ok(answered)
}

#[cfg(test)]
mod tests;
