//! Which machines a pool takes, and which it gives back.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use super::digest;
use super::leftover::leftovers;
use super::machine::Identity;
use super::names::{Label, Uid};
use super::record::{InstanceRecord, PoolRecord, Work};

/// When an owner comes no more who left a pool half-made: longer than controllers pause between two tries.
const TRIES: SignedDuration = SignedDuration::from_hours(2);

/// The same where the pool was made, and then in no state that anybody looked at.
const LOOKS: SignedDuration = SignedDuration::from_hours(24);

/// A machine as the inventory holds it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Machine {
    /// The record's name.
    pub name: Label,
    /// The record's uid.
    pub uid: Uid,
    /// The record's body.
    pub record: InstanceRecord,
}

/// Whether a pool can take a machine, and if not, why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Candidacy {
    /// It can be claimed now.
    Free,
    /// It could be, but did not answer when it was looked at last.
    Silent,
    /// It belongs to this pool already.
    Member,
    /// It matches, but does not answer as a machine that waits.
    Undiscovered,
    /// It is not among the pool's candidates.
    NotListed,
    /// Its labels don't match.
    NotSelected,
    /// Another pool holds it.
    ClaimedBy(Uid),
    /// It was let go and not yet seen clean.
    Fenced(String),
    /// The same of a Linux host.
    Quarantined(String),
    /// It runs in a cluster that was taken over, and no pool holds it.
    InCluster,
    /// It is the same machine as another record.
    SameMachineAs(Label),
    /// It has data on its disks, which the pool does not accept.
    LeftoverData(Vec<String>),
}

impl std::fmt::Display for Candidacy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Free => f.write_str("can be claimed"),
            Self::Silent => f.write_str("was discovered, and does not answer now"),
            Self::Member => f.write_str("is claimed by this pool"),
            Self::Undiscovered => f.write_str("does not answer as a machine that waits to be configured"),
            Self::NotListed => f.write_str("is not among the pool's `instances`"),
            Self::NotSelected => f.write_str("has labels that the pool's `selector` does not match"),
            Self::ClaimedBy(pool) => write!(f, "is claimed by another pool (uid {pool})"),
            Self::Fenced(left) => {
                write!(f, "is fenced until it is seen in Talos maintenance mode again: {left}")
            }
            Self::Quarantined(left) => {
                write!(f, "is in quarantine until it is seen without a payload again: {left}")
            }
            Self::InCluster => f.write_str("runs in a cluster: import a pool that holds it"),
            Self::SameMachineAs(other) => write!(f, "is the same machine as instance {other:?}"),
            Self::LeftoverData(disks) => write!(
                f,
                "has data of an earlier use on its disks, which only a pool with `accept_leftover_data` takes: {}",
                disks.join(", ")
            ),
        }
    }
}

/// Judges every machine for one pool, sorted by name.
#[must_use]
pub fn judge(pool: &Uid, spec: &PoolRecord, machines: &[Machine]) -> Vec<(Label, Candidacy)> {
    let owners = owners_by_mark(machines);
    let mut judged: Vec<_> = machines
        .iter()
        .map(|machine| (machine.name.clone(), judge_one(pool, spec, machine, &owners)))
        .collect();
    judged.sort_by(|a, b| a.0.cmp(&b.0));
    judged
}

/// Whether a pool's owner died before a state was saved, and never came back: nobody else would ever give up its machines.
#[must_use]
pub fn is_forsaken(pool: &PoolRecord, now: Timestamp) -> bool {
    let patience = if pool.is_made() { LOOKS } else { TRIES };
    let is_old = pool.begun.is_some_and(|begun| now.duration_since(begun) > patience);
    pool.owner.is_some() && !pool.acknowledged && is_old
}

/// How many candidates a pool passes over once it has lost this many of them in a row to others. Pools that begin together would
/// otherwise meet at every machine, where all but one lose again. What is passed over is seen in the next pass.
#[must_use]
pub fn passed_over(pool: &Uid, lost: u32) -> usize {
    let spread = 1 << lost.min(8);
    let digest = digest::short(&[pool.as_str(), &lost.to_string()]);
    usize::from_str_radix(&digest, 16).unwrap_or_default() % spread
}

fn judge_one(pool: &Uid, spec: &PoolRecord, machine: &Machine, owners: &Owners) -> Candidacy {
    let record = &machine.record;
    match &record.claim {
        Some(claim) if claim.pool != *pool => return Candidacy::ClaimedBy(claim.pool.clone()),
        Some(claim) if !claim.pending => return Candidacy::Member,
        Some(_) | None => {}
    }
    let listed = spec.instances.as_ref().is_none_or(|listed| listed.get(&machine.name) == Some(&machine.uid));
    if !listed {
        return Candidacy::NotListed;
    }
    if spec.selector.as_ref().is_some_and(|selector| !selector.matches(&record.labels)) {
        return Candidacy::NotSelected;
    }
    let first = record.identity().and_then(|identity| {
        let (_, first) = identity.marks().iter().filter_map(|mark| owners.get(mark)).min()?;
        (*first != machine.name).then(|| first.clone())
    });
    match &record.work {
        Work::Fenced { left_behind, .. } if record.ssh.is_some() => {
            return Candidacy::Quarantined(left_behind.clone());
        }
        Work::Fenced { left_behind, .. } => return Candidacy::Fenced(left_behind.clone()),
        Work::Configured { .. } if first.is_none() => return Candidacy::InCluster,
        Work::Configured { .. } | Work::Untouched => {}
    }
    if let Some(first) = first {
        return Candidacy::SameMachineAs(first);
    }
    let leftovers = if spec.data.accept_leftover_data { Vec::new() } else { leftovers(record) };
    if !leftovers.is_empty() {
        return Candidacy::LeftoverData(leftovers);
    }
    if record.runs_unknown || (spec.require_discovered && !is_discovered(record)) {
        Candidacy::Undiscovered
    } else if record.silent {
        Candidacy::Silent
    } else {
        Candidacy::Free
    }
}

/// By each mark of a machine which record speaks for it, and how early that comes.
type Owners = BTreeMap<String, (usize, Label)>;

/// Which record speaks for a machine that stands under several names: the claimed one, else the first by name.
fn owners_by_mark(machines: &[Machine]) -> Owners {
    let mut sorted: Vec<&Machine> = machines.iter().collect();
    sorted.sort_by_key(|machine| (machine.record.claim.is_none(), machine.name.clone()));
    let mut owners = Owners::new();
    for (place, machine) in sorted.into_iter().enumerate() {
        for mark in machine.record.identity().iter().flat_map(Identity::marks) {
            owners.entry(mark.clone()).or_insert_with(|| (place, machine.name.clone()));
        }
    }
    owners
}

/// Whether the machine's last look found it in maintenance mode, or it was found so before it was claimed. Whoever has a claimed
/// machine may have configured it since: that it no longer answers there says nothing against it.
#[must_use]
pub fn is_discovered(record: &InstanceRecord) -> bool {
    record.facts.is_some() && (record.owner().is_some() || (record.was_discovered() && !record.runs_unknown))
}

/// Which members a pool gives back when it has too many: the highest names, but before them those that it never showed. These
/// were claimed by an apply that did not end, or before an older inventory was put back, and nobody counts on them.
#[must_use]
pub fn surplus(members: &[Label], unshown: &[Label], replicas: u32) -> Vec<Label> {
    let mut sorted = members.to_vec();
    sorted.sort_by_cached_key(|name| (unshown.contains(name), name.clone()));
    sorted.split_off((replicas as usize).min(sorted.len()))
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::super::condition::{Condition, Status};
    use super::super::leftover::DataPolicy;
    use super::super::linux_host::Login;
    use super::super::machine::{Disk, Facts, Link};
    use super::super::names::Address;
    use super::super::record::Claim;
    use super::super::selector::{Labels, Selector};
    use super::*;

    fn machine(name: &str, uuid: Option<&str>) -> Machine {
        let facts = uuid.map(|uuid| Facts {
            talos_version: "v1.13.9".into(),
            uuid: uuid.into(),
            processor_count: 1,
            memory_bytes: 1,
            ..Facts::new(Address::parse("10.0.0.1").unwrap())
        });
        let conditions = facts.iter().map(|_| Condition {
            kind: "Discovered".into(),
            status: Status::True,
            reason: "Discovered".into(),
            message: String::new(),
            last_transition_time: Timestamp::UNIX_EPOCH,
        });
        let record = InstanceRecord {
            labels: Labels::from([("role".to_owned(), "cp".to_owned())]),
            conditions: conditions.collect(),
            facts,
            acknowledged: true,
            ..InstanceRecord::new(vec![Address::parse("10.0.0.1").unwrap()])
        };
        Machine { name: Label::parse(name).unwrap(), uid: Uid::new(format!("uid-{name}")), record }
    }

    fn pool() -> PoolRecord {
        let selector = Selector::new(Labels::from([("role".to_owned(), "cp".to_owned())]), vec![]).unwrap();
        PoolRecord { selector: Some(selector), ..PoolRecord::new(3) }
    }

    fn verdict(spec: &PoolRecord, machines: &[Machine], name: &str) -> Candidacy {
        let judged = judge(&Uid::new("p"), spec, machines);
        judged.into_iter().find(|(label, _)| label.as_str() == name).unwrap().1
    }

    #[test]
    fn a_pool_is_given_up_for_its_owner_only_long_after_its_last_try() {
        let hours = |hours| Timestamp::UNIX_EPOCH + SignedDuration::from_hours(hours);
        let owner = Some("default/m-1".to_owned());
        let half = PoolRecord { owner, begun: Some(hours(0)), ..pool() };
        assert!(!is_forsaken(&half, hours(1)) && is_forsaken(&half, hours(3)));
        let conditions = machine("a", Some("1f")).record.conditions;
        let made = PoolRecord { conditions, ..half.clone() };
        assert!(!is_forsaken(&made, hours(3)) && is_forsaken(&made, hours(25)));
        assert!(!is_forsaken(&PoolRecord { acknowledged: true, ..half.clone() }, hours(99)));
        assert!(!is_forsaken(&PoolRecord { owner: None, ..half }, hours(99)), "people come back");
    }

    #[test]
    fn a_discovered_machine_with_matching_labels_is_free() {
        assert_eq!(verdict(&pool(), &[machine("a", Some("u1"))], "a"), Candidacy::Free);
    }

    #[test]
    fn a_silent_machine_waits_unless_the_pool_takes_undiscovered_ones() {
        let machines = [machine("a", None)];
        assert_eq!(verdict(&pool(), &machines, "a"), Candidacy::Undiscovered);
        let spec = PoolRecord { require_discovered: false, ..pool() };
        assert_eq!(verdict(&spec, &machines, "a"), Candidacy::Free);
    }

    #[test]
    fn a_discovered_machine_that_is_off_now_is_not_counted_on() {
        let mut off = machine("a", Some("1f"));
        off.record.silent = true;
        for require_discovered in [true, false] {
            let spec = PoolRecord { require_discovered, ..pool() };
            assert_eq!(verdict(&spec, std::slice::from_ref(&off), "a"), Candidacy::Silent);
        }
    }

    #[test]
    fn a_machine_that_runs_something_is_discovered_for_its_pool_alone() {
        let mut running = machine("a", Some("1f"));
        running.record.runs_unknown = true;
        for require_discovered in [true, false] {
            let spec = PoolRecord { require_discovered, ..pool() };
            assert_eq!(verdict(&spec, std::slice::from_ref(&running), "a"), Candidacy::Undiscovered);
        }
        running.record.conditions.clear();
        running.record.claim = Some(Claim { pool: Uid::new("p"), pending: false });
        assert!(is_discovered(&running.record));
    }

    #[test]
    fn a_foreign_claim_and_a_fence_are_respected() {
        let mut claimed = machine("a", Some("1f"));
        claimed.record.claim = Some(Claim { pool: Uid::new("other"), pending: false });
        let mut fenced = machine("b", Some("2f"));
        fenced.record.work = Work::Fenced { left_behind: "etcd data".into(), retained: false };
        let mut machines = [claimed, fenced];
        assert_eq!(verdict(&pool(), &machines, "a"), Candidacy::ClaimedBy(Uid::new("other")));
        assert_eq!(verdict(&pool(), &machines, "b"), Candidacy::Fenced("etcd data".into()));
        machines[1].record.ssh = Some(Login { user: "root".into(), port: 22, host_key: None });
        assert_eq!(verdict(&pool(), &machines, "b"), Candidacy::Quarantined("etcd data".into()));
    }

    #[test]
    fn a_machine_with_data_is_taken_only_by_a_pool_that_accepts_it() {
        let mut used = machine("a", Some("1f"));
        let volumes = vec!["u-data".to_owned()];
        let disk = Disk { device_path: "/dev/sda".into(), user_volumes: volumes, ..Disk::default() };
        used.record.facts.as_mut().unwrap().disks.push(disk);
        let machines = [used];
        let refused = verdict(&pool(), &machines, "a").to_string();
        assert!(
            refused.contains("`accept_leftover_data`") && refused.contains("/dev/sda (user volumes: u-data)"),
            "{refused}"
        );
        let data = DataPolicy { accept_leftover_data: true, ..DataPolicy::default() };
        assert_eq!(verdict(&PoolRecord { data, ..pool() }, &machines, "a"), Candidacy::Free);
    }

    #[test]
    fn a_machine_that_runs_in_a_cluster_is_nobody_s_to_take() {
        let mut running = machine("a", Some("1f"));
        running.record.work = Work::Configured { cluster: Uid::new("c"), installs: 1 };
        assert_eq!(verdict(&pool(), std::slice::from_ref(&running), "a"), Candidacy::InCluster);
        let mut second = machine("b", Some("1f"));
        second.record.claim = Some(Claim { pool: Uid::new("other"), pending: false });
        let claimed = verdict(&pool(), &[running, second], "a").to_string();
        assert_eq!(claimed, "is the same machine as instance \"b\"", "whose pool has it");
    }

    #[test]
    fn a_claim_outlives_a_change_of_labels() {
        let mut member = machine("a", Some("1f"));
        member.record.claim = Some(Claim { pool: Uid::new("p"), pending: false });
        member.record.labels.clear();
        assert_eq!(verdict(&pool(), &[member], "a"), Candidacy::Member);
    }

    #[test]
    fn one_machine_under_two_names_is_claimed_once() {
        let mut machines = [machine("a", Some("1f")), machine("b", Some("1F"))];
        assert_eq!(verdict(&pool(), &machines, "a"), Candidacy::Free);
        assert!(
            matches!(verdict(&pool(), &machines, "b"), Candidacy::SameMachineAs(other) if other.as_str() == "a")
        );
        machines[1].record.claim = Some(Claim { pool: Uid::new("other"), pending: false });
        assert!(
            matches!(verdict(&pool(), &machines, "a"), Candidacy::SameMachineAs(other) if other.as_str() == "b")
        );
    }

    /// Its firmware gives no UUID, and a network card came or went between two looks.
    #[test]
    fn one_machine_under_two_names_is_known_by_any_of_its_hardware_addresses() {
        let with = |name: &str, addresses: &[&str]| {
            let mut machine = machine(name, Some(""));
            let link = |address: &&str| Link {
                name: "eth0".into(),
                mac_address: (*address).into(),
                addresses: vec![],
                dhcp: None,
            };
            machine.record.facts.as_mut().unwrap().links = addresses.iter().map(link).collect();
            machine
        };
        let machines = [with("a", &["0a:1"]), with("b", &["0a:0", "0a:1"]), with("c", &["0a:2"])];
        assert!(
            matches!(verdict(&pool(), &machines, "b"), Candidacy::SameMachineAs(other) if other.as_str() == "a")
        );
        assert_eq!(verdict(&pool(), &machines, "c"), Candidacy::Free);
    }

    #[test]
    fn a_pending_claim_keeps_others_off_and_is_no_membership_yet() {
        let mut machines = [machine("a", Some("1f")), machine("b", Some("1f"))];
        machines[1].record.claim = Some(Claim { pool: Uid::new("p"), pending: true });
        assert_eq!(verdict(&pool(), &machines, "b"), Candidacy::Free);
        assert!(
            matches!(verdict(&pool(), &machines, "a"), Candidacy::SameMachineAs(other) if other.as_str() == "b")
        );
        let others = judge(&Uid::new("other"), &pool(), &machines);
        assert_eq!(others[1].1, Candidacy::ClaimedBy(Uid::new("p")));
    }

    #[test]
    fn a_listed_name_with_another_uid_is_another_machine() {
        let listed = BTreeMap::from([(Label::parse("a").unwrap(), Uid::new("old"))]);
        let spec = PoolRecord { instances: Some(listed), selector: None, ..pool() };
        assert_eq!(verdict(&spec, &[machine("a", Some("1f"))], "a"), Candidacy::NotListed);
    }

    #[test]
    fn the_highest_names_go_first() {
        let names: Vec<Label> = ["b", "c", "a"].iter().map(|name| Label::parse(name).unwrap()).collect();
        let gone: Vec<_> = surplus(&names, &[], 1).iter().map(ToString::to_string).collect();
        assert_eq!(gone, ["b", "c"]);
        assert!(surplus(&names, &[], 9).is_empty());
    }
}
