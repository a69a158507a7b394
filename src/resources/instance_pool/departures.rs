//! What a plan refuses of machines that would go: with one of them a cluster's endpoint would, or with all of them its control
//! plane.

use std::net::IpAddr;

use super::super::Clients;
use super::member::Member;
use super::model::Pool;
use super::plan::Planned;
use crate::clients::inventory::{Inventory, InventoryError};
use crate::domain::names::{Endpoint, Uid};
use crate::domain::record::{ClusterRecord, InstanceRecord};
use crate::plugin::{Diagnostic, Diagnostics, Operation, Path};

/// Looks whether a machine that the plan lets go is where clients reach its cluster.
pub(super) async fn check(
    operation: &Operation<Clients>,
    prior: &Pool,
    planned: &Pool,
    members: &Planned,
) -> Result<(), Diagnostics> {
    check_policy(prior, planned)?;
    let going = going(prior, planned, members);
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
fn check_policy(prior: &Pool, planned: &Pool) -> Result<(), Diagnostics> {
    let (before, after) =
        (prior.parse_data(&mut Diagnostics::new()), planned.parse_data(&mut Diagnostics::new()));
    let attribute = if after.retain && !before.retain {
        "deletion_policy"
    } else if before.wipe_user_volumes && !after.wipe_user_volumes {
        "wipe_user_volumes"
    } else {
        return Ok(());
    };
    if going(prior, planned, &Planned::Open).is_empty() {
        return Ok(());
    }
    Err(Diagnostic::error(
        format!("{attribute} would come too late for a machine that goes in the same apply"),
        format!(
            "A machine whose resource is deleted leaves before the pool is changed, and would be wiped as before. Apply the new \
             {attribute} first, and take the machine out of `instances` then."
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

/// The members that the pool lets go: those that it shrinks by, and those that are no longer listed, whose resources are
/// gone from the configuration.
fn going(prior: &Pool, planned: &Pool, members: &Planned) -> Vec<Uid> {
    let current = prior.members.known_items().unwrap_or_default();
    let uid = |member: &Member| member.uid.known().map(Uid::new);
    if let Planned::Shrunk(staying) = members {
        return current.into_iter().filter(|member| !staying.contains(member)).filter_map(uid).collect();
    }
    let (before, Some(after)) = (listed(prior), listed(planned)) else { return Vec::new() };
    // One that was not listed before either stayed all the same.
    let is_dropped = |member: &&Member| {
        let is_in = |names: &Vec<&String>| member.name.known().is_some_and(|name| names.contains(&name));
        !is_in(&after) && before.as_ref().is_none_or(is_in)
    };
    current.into_iter().filter(is_dropped).filter_map(uid).collect()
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
        let addresses = machine.body.addresses();
        for cluster in &clusters {
            let record = &cluster.body;
            let endpoint = record.endpoint.as_deref().and_then(|endpoint| Endpoint::parse(endpoint).ok());
            let host = endpoint.as_ref().and_then(|endpoint| endpoint.host().as_str().parse::<IpAddr>().ok());
            let holds = host.is_some_and(|host| addresses.contains(&host)) && record.vip.is_none();
            if holds && record.members.contains_key(uid) && !record.deleting && !record.is_half_made() {
                found.push((
                    machine.name.clone(),
                    cluster.name.clone(),
                    endpoint.map(|endpoint| endpoint.to_string()).unwrap_or_default(),
                ));
            }
        }
    }
    Ok(found)
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::super::super::testing;
    use super::super::model::Reference;
    use super::*;

    fn member(name: &str) -> Member {
        Member { name: name.into(), uid: format!("uid-{name}").as_str().into(), ..Member::default() }
    }

    fn pool(listed: &[&str], members: &[&str]) -> Pool {
        let reference = |name: &&str| {
            let reference = Reference { name: (*name).into(), ..Reference::default() };
            ((*name).to_owned(), reference)
        };
        Pool {
            instances: listed.iter().map(reference).collect(),
            members: members.iter().map(|name| member(name)).collect(),
            ..Pool::default()
        }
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
        assert_eq!(check_policy(&both, &retaining(&both)), Ok(()));
        assert_eq!(check_policy(&retaining(&both), &retaining(&one)), Ok(()));
    }

    #[test]
    fn those_go_that_a_pool_shrinks_by_or_no_longer_lists() {
        let prior = pool(&["a", "b", "c"], &["a", "b", "c"]);
        let shrunk = Planned::Shrunk(vec![member("a"), member("b")]);
        assert_eq!(going(&prior, &prior, &shrunk), [Uid::new("uid-c")]);
        let fewer = pool(&["b", "c"], &["a", "b", "c"]);
        assert_eq!(going(&prior, &fewer, &Planned::Open), [Uid::new("uid-a")]);
        assert_eq!(going(&fewer, &fewer, &Planned::Open), [], "it stayed when it was taken out of the list");
        assert_eq!(going(&prior, &prior, &Planned::Unchanged), []);
    }
}
