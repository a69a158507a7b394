//! Running machines that a state shows as one pool's and the inventory as another's, as after a backup was put back.
//!
//! No claim is overwritten. The pool notes the machine instead; from then on nobody resets it, and the other pool gives it up as it is.

use std::collections::BTreeSet;

use futures::future::join_all;

use super::super::discovery::Search;
use super::super::report::inventory_failed;
use super::claims::glance;
use super::recall::runs;
use crate::clients::inventory::{Inventory, InventoryError, Stored};
use crate::clients::ssh::Login;
use crate::domain::claim::Machine;
use crate::domain::names::{Label, Uid};
use crate::domain::record::{ClusterRecord, InstanceRecord, PoolRecord, Work};
use crate::plugin::{Diagnostic, Diagnostics};

const REMEDY: &str = "Apply the state of the pool that claims it (see the data source kontinuum_instances), or import that pool and \
    destroy it: nothing is done to the machine then, and the next refresh brings it back to its own pool. Where it is this \
    state that is behind, take the pool out of it (tofu state rm) and import it again.";

/// Finds such machines among those that a state has `shown` since that many `updates`, and writes them down.
pub(super) async fn noted(
    inventory: &Inventory,
    keys: &Login,
    pool: &Stored<PoolRecord>,
    (shown, updates): (&[Uid], u32),
    all: &[Machine],
) -> Result<Vec<Label>, InventoryError> {
    let is_older = pool.body.updates < updates;
    let is_anothers = |Machine { uid, record, .. }: &&Machine| {
        shown.contains(uid) && record.owner().is_some_and(|owner| *owner != pool.uid)
    };
    let looks = all.iter().filter(is_anothers).map(|machine| async move {
        let is_disputed = match machine.record.work {
            Work::Untouched => runs(&glance(Search::of(&machine.record, keys)).await),
            // Else it is the state that is behind: it was not written after the machine was given up.
            Work::Configured { .. } => is_older,
            Work::Fenced { .. } => false,
        };
        is_disputed.then_some(machine)
    });
    let found: Vec<&Machine> = join_all(looks).await.into_iter().flatten().collect();
    let disputed: BTreeSet<Uid> = found.iter().map(|machine| machine.uid.clone()).collect();
    if is_older || disputed != pool.body.disputed {
        let note = |record: &mut PoolRecord| {
            record.disputed.clone_from(&disputed);
            if disputed.is_empty() {
                record.updates = record.updates.max(updates);
            }
        };
        inventory.change::<PoolRecord>(&pool.uid, note).await?;
    }
    // Nothing is planned for this pool meanwhile. Two that have exchanged machines would wait for each other for ever.
    let is_unshown = |machine: &&Machine| {
        !found.is_empty() && machine.record.owner() == Some(&pool.uid) && !shown.contains(&machine.uid)
    };
    for machine in all.iter().filter(is_unshown) {
        if let Some(machine) = inventory.find_by_uid(&machine.uid).await? {
            give_way(inventory, &machine).await?;
        }
    }
    Ok(found.into_iter().map(|machine| machine.name.clone()).collect())
}

/// What a refresh says of such a machine.
pub(super) fn warning(what: &str, machine: &Label) -> Diagnostic {
    Diagnostic::warning(
        "the inventory gives a running machine of a pool to another one",
        format!(
            "{what} is shown as it was: {machine} runs, and the inventory has an older claim on it, as after a backup was put \
             back. {REMEDY}"
        ),
    )
}

/// Why nothing is changed while a pool misses such a machine.
pub(super) fn refusal(what: &str, pool: &str) -> Diagnostics {
    Diagnostics::error(
        format!("{what}: the inventory gives a running machine of pool {pool:?} to another one"),
        format!("It is older than the states, as after a backup was put back. {REMEDY}"),
    )
}

/// The name of the pool that has noted a machine, and does not have it.
async fn missed_by(
    inventory: &Inventory,
    machine: &Stored<InstanceRecord>,
) -> Result<Option<String>, InventoryError> {
    let misses = |pool: &Stored<PoolRecord>| {
        pool.body.disputed.contains(&machine.uid) && machine.body.owner() != Some(&pool.uid)
    };
    Ok(inventory.list::<PoolRecord>().await?.into_iter().find(misses).map(|pool| pool.name))
}

/// Drops the claim on such a machine as if it was forgotten, so that it stays in its cluster. Whether it is such a one.
pub(in super::super) async fn give_way(
    inventory: &Inventory,
    machine: &Stored<InstanceRecord>,
) -> Result<bool, InventoryError> {
    let Some(pool) = missed_by(inventory, machine).await? else { return Ok(false) };
    let forget = |record: &mut InstanceRecord| {
        if record.claim == machine.body.claim {
            (record.claim, record.released, record.released_data) = (None, None, None);
        }
    };
    inventory.change::<InstanceRecord>(&machine.uid, forget).await?;
    tracing::info!(machine = machine.name, pool, "Left a running machine to the pool whose state has it");
    Ok(true)
}

/// Refuses to go by what the wrong pool says of a machine's data.
pub(in super::super) async fn check_machine(
    inventory: &Inventory,
    what: &str,
    machine: &Stored<InstanceRecord>,
) -> Result<(), Diagnostics> {
    let pool = missed_by(inventory, machine).await.map_err(|error| inventory_failed(what, &error))?;
    pool.map_or(Ok(()), |pool| Err(refusal(what, &pool)))
}

/// Refuses to take down a cluster that has such a machine: it would run on, and the keys to it would be gone.
pub(in super::super) async fn check_cluster(
    inventory: &Inventory,
    what: &str,
    cluster: &Stored<ClusterRecord>,
) -> Result<(), Diagnostics> {
    let pools = inventory.list::<PoolRecord>().await.map_err(|error| inventory_failed(what, &error))?;
    let mut own = pools.iter().filter(|pool| cluster.body.pools().any(|uid| *uid == pool.uid));
    own.find(|pool| !pool.body.disputed.is_empty()).map_or(Ok(()), |pool| Err(refusal(what, &pool.name)))
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use std::time::Duration;

    use super::super::super::{leave, testing};
    use super::super::claims::machines;
    use super::super::recall::recall;
    use super::*;
    use crate::domain::record::Claim;

    /// Machine m runs and is pool a's, says an inventory that knows of two updates of pool b. What b's state says is noted.
    async fn refreshed(inventory: &Inventory, updates: u32) -> (Stored<InstanceRecord>, usize) {
        let [a, b, m] = ["a", "b", "m"].map(Uid::new);
        inventory.create("a", &a, PoolRecord::new(1)).await.unwrap();
        let pool = inventory.create("b", &b, PoolRecord { updates: 2, ..PoolRecord::new(1) }).await.unwrap();
        let machine = InstanceRecord {
            claim: Some(Claim { pool: a, pending: false }),
            work: Work::Configured { cluster: Uid::new("lab"), installs: 1 },
            ..InstanceRecord::new(Vec::new())
        };
        let machine = inventory.create("m", &m, machine).await.unwrap();
        let (keys, all) = (Login::Nowhere("there is no key"), machines(inventory).await.unwrap());
        (machine, noted(inventory, &keys, &pool, (&[m], updates), &all).await.unwrap().len())
    }

    #[tokio::test]
    async fn a_state_that_is_behind_the_inventory_disputes_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let (machine, disputed) = refreshed(&inventory, 1).await;
        assert_eq!((disputed, check_machine(&inventory, "it", &machine).await), (0, Ok(())));
    }

    #[tokio::test]
    async fn pools_that_have_exchanged_machines_since_a_backup_do_not_wait_for_each_other() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let ((machine, _), [a, b, n]) = (refreshed(&inventory, 3).await, ["a", "b", "n"].map(Uid::new));
        let claim = Some(Claim { pool: b.clone(), pending: false });
        inventory.create("n", &n, InstanceRecord { claim, ..machine.body }).await.unwrap();
        let pool = inventory.find_by_uid(&a).await.unwrap().unwrap();
        let (keys, all) = (Login::Nowhere("there is no key"), machines(&inventory).await.unwrap());
        assert_eq!(noted(&inventory, &keys, &pool, (&[n], 3), &all).await.unwrap().len(), 1);
        assert_eq!(recall(&inventory, &b, &[machine.uid]).await.unwrap()[0].record.owner(), Some(&b));
    }

    #[tokio::test]
    async fn a_machine_that_has_changed_its_pool_since_a_backup_goes_back_there_as_it_is() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let (machine, disputed) = refreshed(&inventory, 3).await;
        assert_eq!(disputed, 1);
        assert_eq!(leave::data_policy(&inventory, "it", &machine).await, Err(refusal("it", "b")));

        let (operation, [a, b], shown) =
            (testing::operation(&inventory), ["a", "b"].map(Uid::new), [machine.uid]);
        let limit = Duration::from_secs(60);
        leave::machines(operation.data().unwrap(), "it", Some(&a), &shown, limit, &operation).await.unwrap();
        let record = recall(&inventory, &b, &shown).await.unwrap().remove(0).record;
        assert_eq!((record.owner(), &record.work), (Some(&b), &machine.body.work));
    }
}
