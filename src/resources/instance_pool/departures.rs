//! What a plan refuses of machines that would go: with one of them a cluster's endpoint would, or with all of them its control
//! plane.

use std::net::IpAddr;

use super::super::Clients;
use super::super::records::Private;
use super::member::Member;
use super::model::Pool;
use super::plan::{Planned, names};
use crate::clients::inventory::{Inventory, InventoryError, Stored};
use crate::domain::claim::{Candidacy, Machine, judge, surplus};
use crate::domain::names::{Endpoint, Label, Uid};
use crate::domain::record::{ClusterRecord, InstanceRecord, PoolRecord};
use crate::plugin::{Diagnostic, Diagnostics, Operation, Path};

/// Looks whether a machine that the plan lets go is where clients reach its cluster.
pub(super) async fn check(
    operation: &Operation<Clients>,
    prior: &Pool,
    planned: &Pool,
    members: &Planned,
) -> Result<(), Diagnostics> {
    operation.warn(check_policy(prior, planned)?);
    let going = going(prior, planned, members, &Private::of(operation).unshown);
    let is_emptied = planned.replicas.known() == Some(&0) && prior.replicas != planned.replicas;
    if going.is_empty() && !is_emptied {
        return Ok(());
    }
    // An inventory that can't be read now is the apply's concern.
    let inventory = &operation.data()?.inventory;
    if let Some(uid) = prior.uid.known().filter(|_| is_emptied) {
        let clusters = control_planes(inventory, &Uid::new(uid)).await.unwrap_or_default();
        clusters.iter().map(|cluster| without_machines(cluster)).collect::<Diagnostics>().into_result(())?;
    }
    let found = endpoints(inventory, &going).await.unwrap_or_default();
    let at = if matches!(members, Planned::Shrunk(_)) { "replicas" } else { "instances" };
    let refuse = |(machine, cluster, endpoint): (String, String, String)| {
        Diagnostic::error(
            format!("the endpoint of cluster {cluster:?} would go with machine {machine:?}"),
            format!(
                "Clients and nodes reach its API server at {endpoint}, which is this machine's own address and cannot be \
                 changed. Keep the machine, and let another one go. Or give the address to a load balancer or another control \
                 plane, and take it out of the machine's `interfaces`, first. A cluster with a `vip` or a load balancer as its \
                 `endpoint` from the beginning has no such machine."
            ),
        )
        .at(Path::new(at))
    };
    found.into_iter().map(refuse).collect::<Diagnostics>().into_result(())
}

/// A client deletes a machine's resource before it updates the pool, so that the machine would go by what the pool said before.
/// A pool that lists no machines does not see that, and warns.
fn check_policy(prior: &Pool, planned: &Pool) -> Result<Option<Diagnostic>, Diagnostics> {
    let (before, after) =
        (prior.parse_data(&mut Diagnostics::new()), planned.parse_data(&mut Diagnostics::new()));
    let attribute = if after.retain && !before.retain {
        "deletion_policy"
    } else if before.wipe_user_volumes && !after.wipe_user_volumes {
        "wipe_user_volumes"
    } else {
        return Ok(None);
    };
    if listed(planned).is_none() {
        let detail = format!(
            "A member whose kontinuum_instance is deleted or replaced in this apply may leave before the pool is changed, and \
             would be wiped as before. If the plan shows one, apply the new {attribute} alone first."
        );
        let summary = "what a pool says of data holds once it is applied";
        return Ok(Some(Diagnostic::warning(summary, detail).at(Path::new(attribute))));
    }
    let current = prior.members.known_items().unwrap_or_default();
    if !current.iter().any(|member| is_dropped(member, prior, planned) || is_replaced(member, planned)) {
        return Ok(None);
    }
    Err(Diagnostic::error(
        format!("{attribute} would come too late for a machine that goes in the same apply"),
        format!(
            "A machine whose resource is deleted leaves before the pool is changed, and would be wiped as before. Apply the new \
             {attribute} first, and remove or replace the machine then."
        ),
    )
    .at(Path::new(attribute))
    .into())
}

fn without_machines(cluster: &str) -> Diagnostic {
    Diagnostic::error(
        format!("the control plane of cluster {cluster:?} would have no machine"),
        "There is no cluster without one. Keep one machine or more. To give the cluster up, destroy it first, in an apply of its \
         own, and make the pool smaller then.",
    )
    .at(Path::new("replicas"))
}

/// The clusters that live and have this pool as their control plane.
async fn control_planes(inventory: &Inventory, pool: &Uid) -> Result<Vec<String>, InventoryError> {
    let lives = |cluster: &ClusterRecord| !cluster.deleting && !cluster.is_half_made();
    let clusters = inventory.list::<ClusterRecord>().await?.into_iter();
    let its = clusters.filter(|cluster| cluster.body.control_plane == *pool && lives(&cluster.body));
    Ok(its.map(|cluster| cluster.name).collect())
}

/// The members that the pool lets go: those that it shrinks by; those that are no longer listed, whose resources are gone from the
/// configuration; and those that are replaced, where it is full without them.
fn going(prior: &Pool, planned: &Pool, members: &Planned, unshown: &[Label]) -> Vec<Uid> {
    let current = prior.members.known_items().unwrap_or_default();
    let uid = |member: &Member| member.uid.known().map(Uid::new);
    if let Planned::Shrunk(staying) = members {
        return current.into_iter().filter(|member| !staying.contains(member)).filter_map(uid).collect();
    }
    let (mut going, kept): (Vec<_>, Vec<_>) =
        current.into_iter().partition(|member| is_dropped(member, prior, planned));
    let (replaced, rest): (Vec<_>, Vec<_>) =
        kept.into_iter().partition(|member| is_replaced(member, planned));
    let replicas = planned.replicas.known().and_then(|count| u32::try_from(*count).ok());
    if let Some(replicas) = replicas.filter(|replicas| *replicas as usize <= rest.len()) {
        let surplus = surplus(&names(rest.iter().copied()), unshown, replicas);
        let is_surplus = |member: &&Member| names([*member]).iter().any(|name| surplus.contains(name));
        going.extend(rest.into_iter().filter(is_surplus).chain(replaced));
    }
    going.into_iter().filter_map(uid).collect()
}

/// Whether a member is taken out of `instances`. One that was not listed before either stayed all the same.
pub(super) fn is_dropped(member: &Member, prior: &Pool, planned: &Pool) -> bool {
    let is_in = |names: Vec<&String>| member.name.known().is_some_and(|name| names.contains(&name));
    !listed(planned).is_none_or(is_in) && listed(prior).is_none_or(is_in)
}

/// Whether `instances` has another machine under a member's name, or one that is still to be made.
fn is_replaced(member: &Member, planned: &Pool) -> bool {
    let mut entries = planned.instances.known().into_iter().flatten().filter_map(|(_, entry)| entry.known());
    entries.any(|entry| entry.name == member.name && entry.uid != member.uid)
}

/// The names in `instances`; `None` where it doesn't list any, or not yet.
fn listed(pool: &Pool) -> Option<Vec<&String>> {
    pool.instances.known()?.values().map(|entry| entry.known()?.name.known()).collect()
}

/// Machine, cluster and endpoint, where the first is the last.
pub(in super::super) async fn endpoints(
    inventory: &Inventory,
    going: &[Uid],
) -> Result<Vec<(String, String, String)>, InventoryError> {
    let clusters = inventory.list::<ClusterRecord>().await?;
    let mut found = Vec::new();
    for uid in going {
        let Some(machine) = inventory.find_by_uid::<InstanceRecord>(uid).await? else { continue };
        for cluster in &clusters {
            if let Some(endpoint) =
                held(&cluster.body, &machine.body).filter(|_| cluster.body.members.contains_key(uid))
            {
                found.push((machine.name.clone(), cluster.name.clone(), endpoint.to_string()));
            }
        }
    }
    Ok(found)
}

/// The endpoint of a cluster that lives, where it is a machine's own address.
fn held(cluster: &ClusterRecord, machine: &InstanceRecord) -> Option<Endpoint> {
    let endpoint = Endpoint::parse(cluster.endpoint.as_deref()?).ok()?;
    let host = endpoint.host();
    let is_own = machine.addresses().contains(&host.as_str().parse().ok()?);
    // What was discovered stays as it was. A name in `interfaces` may stand for the address still.
    let is_given_away = machine.facts.as_ref().is_some_and(|facts| facts.address == *host)
        && machine.interfaces.iter().all(|other| other != host && other.as_str().parse::<IpAddr>().is_ok());
    let lives = !cluster.deleting && !cluster.is_half_made();
    (is_own && !is_given_away && lives && cluster.vip.is_none()).then_some(endpoint)
}

/// The pool with no other candidate than the unclaimed machine at its cluster's endpoint, where there is one: that was replaced, and comes
/// back before any with a lower name.
pub(super) async fn endpoint_only(
    inventory: &Inventory,
    pool: &Stored<PoolRecord>,
    all: &[Machine],
) -> Result<Option<PoolRecord>, InventoryError> {
    let clusters = inventory.list::<ClusterRecord>().await?;
    let Some(cluster) = clusters.iter().find(|cluster| cluster.body.control_plane == pool.uid) else {
        return Ok(None);
    };
    let judged = judge(&pool.uid, &pool.body, all);
    let is_meant = |machine: &&Machine| {
        held(&cluster.body, &machine.record).is_some()
            && [Candidacy::Free, Candidacy::Silent, Candidacy::Undiscovered]
                .into_iter()
                .any(|candidacy| judged.contains(&(machine.name.clone(), candidacy)))
    };
    let only = |machine: &Machine| Some([(machine.name.clone(), machine.uid.clone())].into());
    Ok(all.iter().find(is_meant).map(|machine| PoolRecord { instances: only(machine), ..pool.body.clone() }))
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::super::super::testing;
    use super::super::InstancePools;
    use super::super::model::Reference;
    use super::*;
    use crate::domain::machine::Facts;
    use crate::domain::names::Address;
    use crate::plugin::{Attr, Resource};

    fn member(name: &str) -> Member {
        Member { name: name.into(), uid: format!("uid-{name}").as_str().into(), ..Member::default() }
    }

    fn pool(listed: &[&str], members: &[&str]) -> Pool {
        let reference = |name: &&str| {
            let reference = Reference { name: (*name).into(), uid: member(name).uid, ..Reference::default() };
            ((*name).to_owned(), reference)
        };
        Pool {
            instances: listed.iter().map(reference).collect(),
            members: members.iter().map(|name| member(name)).collect(),
            ..Pool::default()
        }
    }

    fn replacing(pool: &Pool, name: &str) -> Pool {
        let mut pool = pool.clone();
        pool.instances.known_mut().unwrap().get_mut(name).unwrap().known_mut().unwrap().uid = Attr::Unknown;
        pool
    }

    #[test]
    fn a_replaced_machine_goes_for_good_where_its_pool_is_full_without_it() {
        let prior = pool(&["a", "b", "c"], &["a", "b", "c"]);
        let of = |replicas: i64| {
            going(&prior, &Pool { replicas: replicas.into(), ..replacing(&prior, "a") }, &Planned::Open, &[])
        };
        assert_eq!((of(3), of(2)), (vec![], vec![Uid::new("uid-a")]));
        assert_eq!(of(1), ["uid-c", "uid-a"].map(Uid::new));
    }

    /// A cluster whose endpoint is 10.0.0.2, and whose control plane is pool p.
    fn lab() -> ClusterRecord {
        let endpoint = Some("https://10.0.0.2:6443".to_owned());
        ClusterRecord { acknowledged: true, endpoint, ..ClusterRecord::new(Uid::new("p")) }
    }

    fn at(address: &str) -> InstanceRecord {
        InstanceRecord::new(vec![Address::parse(address).unwrap()])
    }

    #[test]
    fn an_endpoint_that_was_taken_out_of_the_interfaces_holds_no_machine() {
        let facts = Some(Facts::new(Address::parse("10.0.0.2").unwrap()));
        let holds = |address| held(&lab(), &InstanceRecord { facts: facts.clone(), ..at(address) }).is_some();
        assert_eq!(["10.0.0.2", "b.example", "10.0.0.9"].map(holds), [true, true, false]);
    }

    #[tokio::test]
    async fn the_machine_at_the_endpoint_is_claimed_before_one_with_a_lower_name() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        inventory.create("lab", &Uid::new("lab"), lab()).await.unwrap();
        inventory.create("p", &Uid::new("p"), PoolRecord::new(1)).await.unwrap();
        for (name, address) in [("a", "10.0.0.1"), ("b", "10.0.0.2")] {
            inventory.create(name, &Uid::new(format!("uid-{name}")), at(address)).await.unwrap();
        }
        let (name, uid, require_discovered) = ("p".into(), "p".into(), false.into());
        let short = Pool { name, uid, require_discovered, replicas: 1.into(), ..pool(&["a", "b"], &[]) };
        let filled = InstancePools.update(short.clone(), short, &testing::operation(&inventory)).await;
        assert_eq!(filled.ok().unwrap().member_uids(), [Uid::new("uid-b")]);
    }

    #[tokio::test]
    async fn the_control_plane_of_a_cluster_that_lives_is_not_emptied() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let lab = ClusterRecord { acknowledged: true, ..ClusterRecord::new(Uid::new("p")) };
        inventory.create("lab", &Uid::new("lab"), lab).await.unwrap();
        let operation = testing::operation(&inventory);
        let of = |uid: &str, replicas: i64| Pool {
            uid: uid.into(),
            replicas: replicas.into(),
            ..pool(&["a", "b"], &["a", "b"])
        };
        let judged = async |uid: &str, replicas: i64| {
            let (prior, planned) = (of(uid, 2), of(uid, replicas));
            check(&operation, &prior, &planned, &Planned::Shrunk(Vec::new())).await
        };
        let refused = judged("p", 0).await.unwrap_err().to_string();
        let expected = "Error: the control plane of cluster \"lab\" would have no machine (at replicas)";
        assert!(refused.starts_with(expected), "{refused}");
        assert_eq!((judged("p", 1).await, judged("another", 0).await), (Ok(()), Ok(())));
    }

    #[test]
    fn no_machine_is_deleted_in_the_apply_that_is_to_save_its_data() {
        let (both, one) = (pool(&["a", "b"], &["a", "b"]), pool(&["a"], &["a", "b"]));
        let retaining = |pool: &Pool| Pool { deletion_policy: "retain".into(), ..pool.clone() };
        let refused = check_policy(&both, &retaining(&one)).unwrap_err().to_string();
        assert!(refused.contains("deletion_policy would come too late"), "{refused}");
        assert!(check_policy(&Pool { wipe_user_volumes: true.into(), ..both.clone() }, &one).is_err());
        assert_eq!(check_policy(&both, &retaining(&both)), Ok(None));
        assert_eq!(check_policy(&retaining(&both), &retaining(&one)), Ok(None));
        assert!(check_policy(&both, &retaining(&replacing(&both, "b"))).is_err());
        let by_labels = Pool { instances: Attr::Null, ..both };
        assert!(check_policy(&by_labels, &retaining(&by_labels)).unwrap().is_some());
    }

    #[test]
    fn those_go_that_a_pool_shrinks_by_or_no_longer_lists() {
        let prior = pool(&["a", "b", "c"], &["a", "b", "c"]);
        let shrunk = Planned::Shrunk(vec![member("a"), member("b")]);
        assert_eq!(going(&prior, &prior, &shrunk, &[]), [Uid::new("uid-c")]);
        let fewer = pool(&["b", "c"], &["a", "b", "c"]);
        assert_eq!(going(&prior, &fewer, &Planned::Open, &[]), [Uid::new("uid-a")]);
        assert_eq!(
            going(&fewer, &fewer, &Planned::Open, &[]),
            [],
            "it stayed when it was taken out of the list"
        );
        assert_eq!(going(&prior, &prior, &Planned::Unchanged, &[]), []);
    }
}
