#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]
use std::sync::atomic::{AtomicBool, Ordering};

use super::super::super::testing;
use super::*;
use crate::clients::talos::Fingerprint;
use crate::domain::condition::{Status, Verdict};
use crate::domain::linux_host;
use crate::domain::machine::{Facts, Link};
use crate::domain::names::Address;

fn machine(uuid: &str) -> Found {
    let facts = Facts { uuid: uuid.to_owned(), ..Facts::new(Address::parse("10.0.0.1").unwrap()) };
    let fingerprint = Fingerprint::parse("AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=").unwrap();
    Found::Machine(Box::new(facts), fingerprint.into())
}

/// A machine that was discovered.
async fn discovered(inventory: &Inventory, name: &str, uuid: &str) -> Uid {
    let record = InstanceRecord::new(vec![Address::parse("10.0.0.1").unwrap()]);
    let stored = inventory.create(name, &Uid::new(name), record).await.unwrap();
    record_look(inventory, name, &stored.uid, &machine(uuid)).await.unwrap();
    stored.uid
}

async fn fenced(inventory: &Inventory, machine: &Uid) {
    let fence = |record: &mut InstanceRecord| {
        record.work = Work::Fenced { left_behind: "keys".to_owned(), retained: false };
    };
    inventory.change::<InstanceRecord>(machine, fence).await.unwrap();
}

/// The names of what a pool of two gets where every machine answers with this UUID.
async fn filled(inventory: &Inventory, uuid: &'static str) -> Vec<String> {
    let look = |_: Machine| std::future::ready(machine(uuid));
    let (pool, spec, stop) = (Uid::new("p"), PoolRecord::new(2), CancellationToken::new());
    let filled = fill_by(look, inventory, "a pool", &pool, &spec, RESTARTS, &stop).await;
    filled.unwrap().unwrap().iter().map(|machine| machine.name.to_string()).collect()
}

#[tokio::test]
async fn a_machine_that_was_cleaned_by_hand_is_taken_and_another_one_in_its_place_is_not() {
    for (uuid, expected) in [("1f", vec!["a"]), ("2f", vec![])] {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let uid = discovered(&inventory, "a", "1f").await;
        fenced(&inventory, &uid).await;
        assert_eq!(filled(&inventory, uuid).await, expected, "{uuid}");
    }
}

#[tokio::test]
async fn a_machine_is_claimed_once_also_where_only_one_of_its_hardware_addresses_tells_it() {
    let folder = tempfile::tempdir().unwrap();
    let inventory = testing::inventory(&folder);
    let pool = Uid::new("p");
    for (name, addresses) in [("a", vec!["0a:1"]), ("b", vec!["0a:0", "0a:1"])] {
        let link = |address: &str| Link {
            name: "eth0".to_owned(),
            mac_address: address.to_owned(),
            addresses: Vec::new(),
            dhcp: None,
        };
        let links = addresses.into_iter().map(link).collect();
        let address = Address::parse("10.0.0.1").unwrap();
        let record = InstanceRecord {
            facts: Some(Facts { links, ..Facts::new(address.clone()) }),
            claim: Some(Claim { pool: pool.clone(), pending: true }),
            ..InstanceRecord::new(vec![address])
        };
        inventory.create(name, &Uid::new(name), record).await.unwrap();
    }
    let all = machines(&inventory).await.unwrap();
    assert!(settled(&inventory, &pool, &all, 2).await.unwrap());
    assert_eq!(claimed(&pool, &machines(&inventory).await.unwrap()), [], "both give way");
}

#[tokio::test]
async fn what_an_owner_left_who_never_came_back_is_taken_unless_it_runs() {
    let folder = tempfile::tempdir().unwrap();
    let inventory = testing::inventory(&folder);
    let lost = PoolRecord {
        owner: Some("default/m-1".to_owned()),
        begun: Some(Timestamp::UNIX_EPOCH),
        ..PoolRecord::new(2)
    };
    let pool = inventory.create("lost", &Uid::new("lost"), lost).await.unwrap().uid;
    for (name, uuid, work) in [
        ("a", "1f", Work::Untouched),
        ("b", "2f", Work::Configured { cluster: Uid::new("delivery"), installs: 1 }),
    ] {
        let uid = discovered(&inventory, name, uuid).await;
        let take = |record: &mut InstanceRecord| {
            record.claim = Some(Claim { pool: pool.clone(), pending: false });
            record.work = work.clone();
        };
        inventory.change::<InstanceRecord>(&uid, take).await.unwrap();
    }
    assert_eq!(filled(&inventory, "1f").await, ["a"]);
}

/// How many machines a pool of one gets where the only one does not answer first, and then one with this UUID does.
async fn claimed_after_a_restart(uuid: &str) -> usize {
    let folder = tempfile::tempdir().unwrap();
    let inventory = testing::inventory(&folder);
    discovered(&inventory, "a", "1f").await;
    let is_up = AtomicBool::new(false);
    let look = |_: Machine| {
        let silent = Found::Silent(Verdict::new("Discovered", Status::False, "ProbeFailed", "silent"));
        std::future::ready(if is_up.swap(true, Ordering::Relaxed) { machine(uuid) } else { silent })
    };
    let (pool, spec, stop) = (Uid::new("p"), PoolRecord::new(1), CancellationToken::new());
    let filled = fill_by(look, &inventory, "a pool", &pool, &spec, RESTARTS, &stop).await;
    filled.unwrap().unwrap().len()
}

#[tokio::test]
async fn a_machine_that_nobody_here_can_look_at_is_not_claimed_and_stays_free_for_others() {
    let folder = tempfile::tempdir().unwrap();
    let inventory = testing::inventory(&folder);
    let uid = discovered(&inventory, "a", "1f").await;
    let record = async || inventory.find_by_uid::<InstanceRecord>(&uid).await.unwrap().unwrap().body;
    let before = record().await;
    let look = |_: Machine| {
        let unknown = Verdict::new("Discovered", Status::Unknown, "NotSeen", "there is no key");
        std::future::ready(Found::Unknown(unknown))
    };
    let (pool, spec, stop) = (Uid::new("p"), PoolRecord::new(1), CancellationToken::new());
    let filled = fill_by(look, &inventory, "a pool", &pool, &spec, RESTARTS, &stop).await;
    assert!(filled.unwrap().unwrap().is_empty());
    assert_eq!(record().await, before);
}

#[tokio::test]
async fn no_plan_counts_on_a_host_that_can_t_be_looked_at_from_here() {
    let folder = tempfile::tempdir().unwrap();
    let inventory = testing::inventory(&folder);
    discovered(&inventory, "a", "1f").await;
    let host = discovered(&inventory, "b", "2f").await;
    let login = linux_host::Login { user: "root".to_owned(), port: 22, host_key: None };
    inventory.change::<InstanceRecord>(&host, |record| record.ssh = Some(login.clone())).await.unwrap();
    let all = machines(&inventory).await.unwrap();
    let free = vec!["a".to_owned(), "b".to_owned()];
    assert_eq!(within_reach(&Login::Nowhere("there is no key"), free, &all).await, ["a"]);
}

#[tokio::test]
async fn a_short_pool_sees_by_itself_that_a_machine_is_back() {
    let folder = tempfile::tempdir().unwrap();
    let inventory = testing::inventory(&folder);
    let uid = discovered(&inventory, "a", "1f").await;
    inventory.change::<InstanceRecord>(&uid, |record| record.silent = true).await.unwrap();
    let pool = inventory.create("p", &Uid::new("p"), PoolRecord::new(1)).await.unwrap();
    let judged = |all: &[Machine]| judge(&pool.uid, &pool.body, all).remove(0).1;

    let silent = || Found::Silent(Verdict::new("Discovered", Status::False, "ProbeFailed", "silent"));
    let all = machines(&inventory).await.unwrap();
    let off = |_: Machine| std::future::ready(silent());
    let all = seen_again_by(off, &inventory, "a pool", &pool, all).await.unwrap();
    assert_eq!(judged(&all), Candidacy::Silent);
    let back = |_: Machine| std::future::ready(machine("1f"));
    let all = seen_again_by(back, &inventory, "a pool", &pool, all).await.unwrap();
    assert_eq!(judged(&all), Candidacy::Free);
    fenced(&inventory, &uid).await;
    let all = machines(&inventory).await.unwrap();
    let all = seen_again_by(back, &inventory, "a pool", &pool, all).await.unwrap();
    assert_eq!(judged(&all), Candidacy::Free, "somebody cleaned it by hand");
}

#[tokio::test(start_paused = true)]
async fn a_machine_that_was_off_when_it_was_to_be_claimed_is_not_planned_with_again() {
    let folder = tempfile::tempdir().unwrap();
    let inventory = testing::inventory(&folder);
    discovered(&inventory, "a", "1f").await;
    let look = |_: Machine| {
        let silent = Verdict::new("Discovered", Status::False, "ProbeFailed", "silent");
        std::future::ready(Found::Silent(silent))
    };
    let (pool, spec, stop) = (Uid::new("p"), PoolRecord::new(1), CancellationToken::new());
    let filled = fill_by(look, &inventory, "a pool", &pool, &spec, 2 * PAUSE, &stop).await;
    assert!(filled.unwrap().unwrap().is_empty());
    let all = machines(&inventory).await.unwrap();
    assert_eq!(judge(&pool, &spec, &all).remove(0).1, Candidacy::Silent);
}

#[tokio::test(start_paused = true)]
async fn a_machine_that_restarts_is_waited_for_and_another_one_at_its_address_is_not_claimed() {
    assert_eq!(claimed_after_a_restart("1f").await, 1);
    assert_eq!(claimed_after_a_restart("2f").await, 0);
}
