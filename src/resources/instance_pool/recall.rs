//! Claims that an inventory forgot, since it is a new one, or an older one was put back: the state brings them back.

use std::collections::BTreeSet;

use futures::future::join_all;

use super::super::discovery::{CONFIGURED, Found, Search};
use super::super::instance::record_look;
use super::claims::{glance, machines, settled};
use crate::clients::inventory::{Inventory, InventoryError, Stored};
use crate::clients::ssh::Login;
use crate::domain::claim::Machine;
use crate::domain::membership::{given_up_by, is_forgotten};
use crate::domain::names::Uid;
use crate::domain::record::{Claim, InstanceRecord, PoolRecord, Work};
use crate::plugin::Diagnostics;

/// Gives a pool the claims back that a state shows and the inventory forgot. Answers all machines as they are then.
pub(in super::super) async fn recall(
    inventory: &Inventory,
    pool: &Uid,
    shown: &[Uid],
) -> Result<Vec<Machine>, InventoryError> {
    let all = machines(inventory).await?;
    let forgotten = |machine: &Machine| shown.contains(&machine.uid) && is_forgotten(pool, &machine.record);
    // A pool that was destroyed gets nothing back: its word on the data is gone, and the machine would be wiped.
    if !all.iter().any(forgotten) || inventory.is_buried(pool).await? {
        return Ok(all);
    }
    for machine in all.iter().filter(|machine| forgotten(machine)) {
        tracing::info!(machine = %machine.name, pool = %pool, "Gave a pool a machine back that the inventory forgot");
        let change = |record: &mut InstanceRecord| {
            if is_forgotten(pool, record) {
                record.claim = Some(Claim { pool: pool.clone(), pending: true });
            }
        };
        inventory.change::<InstanceRecord>(&machine.uid, change).await?;
    }
    // As with any claim, it is to be seen that nobody has the same machine under another name.
    settled(inventory, pool, &machines(inventory).await?, shown.len()).await?;
    machines(inventory).await
}

/// Gives a pool back what a state shows as its machines. `None` where the inventory knows nothing at all of one of them: its own
/// resource may not have been read yet, and gives it back to the pool when it is.
pub(super) async fn completed(
    inventory: &Inventory,
    pool: &Stored<PoolRecord>,
    shown: &[Uid],
) -> Result<Option<Vec<Machine>>, InventoryError> {
    let all = recall(inventory, &pool.uid, shown).await?;
    let is_whole = !misses(inventory, &all, shown).await?;
    let awaited: BTreeSet<Uid> = if is_whole { BTreeSet::new() } else { shown.iter().cloned().collect() };
    if pool.body.awaited != awaited {
        inventory.change::<PoolRecord>(&pool.uid, |record| record.awaited.clone_from(&awaited)).await?;
    }
    if is_whole {
        return Ok(Some(all));
    }
    // Who wrote a machine again meanwhile did not see yet that the pool waits for it.
    let all = recall(inventory, &pool.uid, shown).await?;
    Ok((!misses(inventory, &all, shown).await?).then_some(all))
}

/// Looks at machines that a state shows as the pool's, and that the pool gave up as far as the inventory knows. One that runs was
/// claimed again since, and the inventory is older than that. Whether there is any: the pool gets it back.
pub(super) async fn taken_again(
    inventory: &Inventory,
    keys: &Login,
    what: &str,
    pool: &Uid,
    shown: &[Uid],
    all: &[Machine],
) -> Result<bool, Diagnostics> {
    let look = |machine: Machine| glance(Search::of(&machine.record, keys));
    taken_again_by(look, inventory, what, pool, shown, all).await
}

async fn taken_again_by<F: Future<Output = Found>>(
    look: impl Fn(Machine) -> F,
    inventory: &Inventory,
    what: &str,
    pool: &Uid,
    shown: &[Uid],
    all: &[Machine],
) -> Result<bool, Diagnostics> {
    let is_doubtful = |machine: &&Machine| {
        let record = &machine.record;
        let is_free = record.claim.is_none() && record.work == Work::Untouched && !record.rebuilt;
        is_free && given_up_by(record) == Some(pool) && shown.contains(&machine.uid)
    };
    let doubtful: Vec<Machine> = all.iter().filter(is_doubtful).cloned().collect();
    let found = join_all(doubtful.iter().cloned().map(look)).await;
    let mut any = false;
    for (machine, found) in doubtful.iter().zip(found) {
        if runs(&found) {
            let noted = record_look(inventory, what, &machine.uid, &found).await?;
            any |= noted.is_some_and(|noted| noted.body.runs_unknown);
        }
    }
    Ok(any)
}

pub(super) fn runs(found: &Found) -> bool {
    matches!(found, Found::Refused(verdict) if verdict.reason == CONFIGURED)
}

/// Gives a machine that was written again back to the pool that waits for it.
pub(in super::super) async fn rejoin(inventory: &Inventory, machine: &Uid) -> Result<(), InventoryError> {
    for pool in inventory.list::<PoolRecord>().await? {
        if pool.body.awaited.contains(machine) {
            let awaited: Vec<Uid> = pool.body.awaited.into_iter().collect();
            recall(inventory, &pool.uid, &awaited).await?;
        }
    }
    Ok(())
}

/// Whether the inventory knows nothing at all of one of these machines, not even that it was deleted.
async fn misses(inventory: &Inventory, all: &[Machine], shown: &[Uid]) -> Result<bool, InventoryError> {
    for uid in shown.iter().filter(|uid| !all.iter().any(|machine| machine.uid == **uid)) {
        if !inventory.is_buried(uid).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::super::super::discovery::{DISCOVERED, discovered};
    use super::super::super::records::bury;
    use super::super::super::testing;
    use super::*;
    use crate::domain::condition::{Status, Verdict, dated};
    use crate::domain::machine::Facts;
    use crate::domain::membership::{Departure, departure};
    use crate::domain::names::Address;

    async fn written_again(inventory: &Inventory, name: &str) {
        let machine = InstanceRecord::new(vec![Address::parse("10.0.0.1").unwrap()]);
        inventory.create(name, &Uid::new(name), machine).await.unwrap();
        rejoin(inventory, &Uid::new(name)).await.unwrap();
    }

    #[tokio::test]
    async fn a_pool_gets_its_machines_back_in_whatever_order_they_are_read() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let (uid, shown) = (Uid::new("p"), ["a", "b"].map(Uid::new));
        let pool = inventory.create("p", &uid, PoolRecord::new(2)).await.unwrap();
        written_again(&inventory, "a").await;
        assert_eq!(completed(&inventory, &pool, &shown).await.unwrap(), None, "nobody knows the other one");
        written_again(&inventory, "b").await;
        let all = machines(&inventory).await.unwrap();
        let owners: Vec<_> = all.iter().map(|machine| machine.record.owner()).collect();
        assert_eq!(owners, [Some(&uid), Some(&uid)]);
        let pool = inventory.find_by_uid::<PoolRecord>(&uid).await.unwrap().unwrap();
        assert!(completed(&inventory, &pool, &shown).await.unwrap().is_some());
        let pool = inventory.find_by_uid::<PoolRecord>(&uid).await.unwrap().unwrap();
        assert!(pool.body.awaited.is_empty(), "it waits for nobody any more");
    }

    #[tokio::test]
    async fn a_pool_gets_a_machine_back_that_it_had_given_up_when_an_older_inventory_was_copied() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let (uid, shown) = (Uid::new("p"), [Uid::new("a")]);
        let pool = inventory.create("p", &uid, PoolRecord::new(1)).await.unwrap();
        let address = Address::parse("10.0.0.1").unwrap();
        let machine = InstanceRecord {
            conditions: dated(vec![discovered(&address)], &[], jiff::Timestamp::UNIX_EPOCH),
            facts: Some(Facts::new(address.clone())),
            released: Some(uid.clone()),
            ..InstanceRecord::new(vec![address])
        };
        inventory.create("a", &shown[0], machine).await.unwrap();
        let unseen = |reason| Verdict::new(DISCOVERED, Status::False, reason, "no");
        for (found, expected) in
            [(Found::Silent(unseen("ProbeFailed")), None), (Found::Refused(unseen(CONFIGURED)), Some(&uid))]
        {
            let all = machines(&inventory).await.unwrap();
            let found = std::sync::Mutex::new(Some(found));
            let look = |_: Machine| std::future::ready(found.lock().unwrap().take().unwrap());
            let any = taken_again_by(look, &inventory, "it", &uid, &shown, &all).await.unwrap();
            assert_eq!(any, expected.is_some());
            let all = completed(&inventory, &pool, &shown).await.unwrap().unwrap();
            assert_eq!(all[0].record.owner(), expected);
        }
    }

    #[tokio::test]
    async fn a_pool_that_was_destroyed_gets_no_machine_back() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let (uid, shown) = (Uid::new("p"), [Uid::new("a")]);
        inventory.create("a", &shown[0], InstanceRecord::new(Vec::new())).await.unwrap();
        inventory.create("p", &uid, PoolRecord::new(1)).await.unwrap();
        bury::<PoolRecord>(&inventory, "it", &uid).await.unwrap();
        let all = recall(&inventory, &uid, &shown).await.unwrap();
        assert_eq!(all[0].record.claim, None);
    }

    /// Two inventories became one. Each had the machine, under a name of its own.
    #[tokio::test]
    async fn a_machine_that_another_pool_has_under_a_second_name_does_not_leave_its_cluster() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let (pool, cluster, uid) = (Uid::new("p"), Uid::new("c"), Uid::new("a"));
        let address = Address::parse("10.0.0.1").unwrap();
        let machine = |claim: Option<Claim>, work: Work| InstanceRecord {
            facts: Some(Facts { uuid: "1f".to_owned(), ..Facts::new(address.clone()) }),
            claim,
            work,
            ..InstanceRecord::new(vec![address.clone()])
        };
        let claim = Claim { pool: Uid::new("another"), pending: false };
        inventory.create("b", &Uid::new("b"), machine(Some(claim), Work::Untouched)).await.unwrap();
        let runs = Work::Configured { cluster: cluster.clone(), installs: 1 };
        inventory.create("a", &uid, machine(None, runs)).await.unwrap();

        let all = recall(&inventory, &pool, std::slice::from_ref(&uid)).await.unwrap();
        let record = all.iter().find(|machine| machine.uid == uid).map(|machine| &machine.record);
        assert_eq!(record.unwrap().claim, None, "one machine is claimed once");
        assert_eq!(departure(&cluster, &[&pool], record, false), Departure::Unknown);
    }
}
