//! Taking a cluster down, and letting go of machines that no longer belong to it.

use futures::future::join_all;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::super::Clients;
use super::super::instance_pool::disputes;
use super::super::itself;
use super::super::leave::{self, DIAL, SILENT, Window, access_of, fence, free, one_by_one, seen_clean};
use super::super::records::bury_if;
use super::super::report::{chain, inventory_failed, stopped_at};
use super::super::under_way::{Patience, attended, under_lease};
use super::members::Machine;
use super::world::ClusterWorld;
use crate::clients::inventory::{Inventory, InventoryError, Stored};
use crate::clients::kubernetes::Node;
use crate::clients::talos::Credentials;
use crate::domain::leftover::DataPolicy;
use crate::domain::membership::{Departure, departure, goes_with};
use crate::domain::names::Uid;
use crate::domain::record::{ClusterRecord, InstanceRecord, MemberRecord};
use crate::plugin::{Diagnostics, Operation};

/// Gate 0: machines that the configuration no longer has leave first. One that is missing for another reason, since the inventory
/// was lost or is older than the states, stays where it is.
///
/// The gates need most of the time. Answers the names of the machines for which there was none: they go with the next apply.
pub(super) async fn removed(
    world: &mut ClusterWorld<'_>,
    deadline: Instant,
    operation: &Operation<Clients>,
) -> Result<Vec<String>, Diagnostics> {
    let (now, left) = (Instant::now(), deadline.saturating_duration_since(Instant::now()));
    let (mut window, until) = (Window::until(now + left / 3), now + left / 2);
    let gone: Vec<Uid> = world
        .record
        .body
        .members
        .keys()
        .filter(|uid| !world.machines.iter().any(|machine| machine.member.uid == **uid))
        .cloned()
        .collect();
    let failed = |error: InventoryError| inventory_failed(world.what, &error);
    let parsed = world.parsed;
    let pools: Vec<&Uid> =
        std::iter::once(&parsed.control_plane).chain(parsed.workers.values()).map(|pool| &pool.uid).collect();
    let (mut unknown, mut late, mut leaving) = (Vec::new(), Vec::new(), Vec::new());
    for uid in gone {
        let found = world.inventory().find_by_uid::<InstanceRecord>(&uid).await.map_err(failed)?;
        let is_buried = found.is_none() && world.inventory().is_buried(&uid).await.map_err(failed)?;
        let cluster = world.record.uid.clone();
        match (departure(&cluster, &pools, found.as_ref().map(|found| &found.body), is_buried), found) {
            (Departure::Unknown, _) => {
                unknown.extend(world.record.body.members.get(&uid).map(|member| member.name.to_string()));
                continue;
            }
            (Departure::Leaves, Some(machine)) => {
                if !window.admits() {
                    late.push(machine.name);
                    continue;
                }
                let left =
                    leave::out_of_cluster(world.clients, world.what, &machine, &cluster, deadline, operation);
                leaving.extend(left.await?);
            }
            (Departure::Leaves | Departure::Gone, _) => {}
        }
        let forgotten = world
            .inventory()
            .change::<ClusterRecord>(&cluster, |record| drop(record.members.remove(&uid)))
            .await
            .map_err(failed)?;
        if let Some(record) = forgotten {
            world.record = record;
        }
    }
    // One that does not come back from its reset is fenced by then. Each is looked at once, however late it is.
    let until = until.max(Instant::now() + DIAL);
    let seen = leaving.into_iter().map(|left| left.seen_off(world.clients, world.what, until, operation));
    join_all(seen).await.into_iter().collect::<Result<(), _>>()?;
    if !unknown.is_empty() {
        operation.warn(Diagnostics::warning(
            "the inventory does not know whose machines of a cluster are",
            format!(
                "{}: {} stay as they are, since nobody said that they are to go: the inventory was lost, or is older than the \
                 states. A refresh of the states that have these machines and their pools brings them back, but for one that \
                 another pool has under a second name: that pool's state has to give it up first.",
                world.what,
                unknown.join(", ")
            ),
        ));
    }
    Ok(late)
}

/// Puts right what an interrupted apply did to machines that it was to let go, and that stay after all: pods are let onto
/// their nodes again, before anything waits for pods. One that is on its way through a reset is configured anew once it is
/// back, as any other that was reset; of one that stays up it is forgotten that it was told to go.
pub(super) async fn kept(world: &mut ClusterWorld<'_>) -> Result<(), Diagnostics> {
    let members = &world.record.body.members;
    let is_leaving =
        |machine: &&Machine| members.get(&machine.member.uid).is_some_and(|member| member.leaving);
    let leaving: Vec<Machine> = world.machines.iter().filter(is_leaving).cloned().collect();
    let looks = leaving.iter().map(|machine| leave::stays_up(&machine.record, &world.access.talos));
    let stay: Vec<bool> = join_all(looks).await;
    for (machine, stays) in leaving.iter().zip(stay) {
        if !stays {
            continue;
        }
        let (uid, forget) = (&machine.member.uid, |member: &mut MemberRecord| member.leaving = false);
        let changed = leave::note(world.inventory(), world.what, &world.record.uid, uid, forget).await?;
        if let Some(record) = changed {
            world.record = record;
        }
    }
    let nodes: Vec<(Uid, String)> = cordoned(&world.machines, &world.record.body)
        .map(|machine| (machine.member.uid.clone(), machine.member.hostname.to_string()))
        .collect();
    let changed =
        leave::uncordon(world.inventory(), world.what, &world.record, &world.access, &nodes).await?;
    if let Some(record) = changed {
        world.record = record;
    }
    Ok(())
}

/// Members whose nodes were cordoned to let them go.
fn cordoned<'a>(machines: &'a [Machine], record: &'a ClusterRecord) -> impl Iterator<Item = &'a Machine> {
    let is_cordoned = |uid: &Uid| record.members.get(uid).is_some_and(|member| member.cordoned);
    machines.iter().filter(move |machine| is_cordoned(&machine.member.uid))
}

/// Gives up what interrupted creations left on a control plane's pool that goes: no state knows of it, so nobody else can.
pub(in super::super) async fn half_made(
    clients: &Clients,
    what: &str,
    pool: &Uid,
    deadline: Instant,
    operation: &Operation<Clients>,
) -> Result<(), Diagnostics> {
    let inventory = &clients.inventory;
    let all = inventory.list::<ClusterRecord>().await.map_err(|error| inventory_failed(what, &error))?;
    for record in all.iter().filter(|record| record.body.control_plane == *pool && record.body.is_half_made())
    {
        tracing::info!(cluster = record.name, "Going to give up a cluster whose creation did not end");
        // Whoever made it may have come to the end while its lease was waited for.
        let going = cluster(clients, what, &record.uid, ClusterRecord::is_half_made, deadline, operation);
        attended(what, "Still waiting for machines to reset themselves", operation.stop(), going).await?;
    }
    Ok(())
}

/// Takes a whole cluster down, and buries its record: workers first, then control planes, none of them gracefully, since
/// nothing is to be kept. What could not be wiped is listed and stays fenced. That it is gone already is success, and so is
/// that nobody `may` take it down any more once nobody else works on it.
pub(super) async fn cluster(
    clients: &Clients,
    what: &str,
    uid: &Uid,
    may: impl Fn(&ClusterRecord) -> bool,
    deadline: Instant,
    operation: &Operation<Clients>,
) -> Result<(), Diagnostics> {
    let inventory = &clients.inventory;
    let failed = |error: InventoryError| inventory_failed(what, &error);
    let going = async {
        let record = inventory.find_by_uid::<ClusterRecord>(uid).await.map_err(failed)?;
        if record.is_none_or(|record| !may(&record.body)) {
            return Ok(());
        }
        take_down(clients, what, uid, deadline, operation).await?;
        // Under the lease still: whoever waits for it finds no cluster, and no empty one that it could fill.
        bury_if::<ClusterRecord>(inventory, what, uid, &may).await.map(drop)
    };
    let patience = Patience::Everybody(deadline.saturating_duration_since(Instant::now()));
    under_lease(inventory, what, uid, patience, operation.stop(), going).await?
}

async fn take_down(
    clients: &Clients,
    what: &str,
    uid: &Uid,
    deadline: Instant,
    operation: &Operation<Clients>,
) -> Result<(), Diagnostics> {
    let inventory = &clients.inventory;
    let failed = |error: InventoryError| inventory_failed(what, &error);
    let Some(record) = inventory.find_by_uid::<ClusterRecord>(uid).await.map_err(failed)? else {
        return Ok(());
    };
    let machines = inventory.list::<InstanceRecord>().await.map_err(failed)?;
    disputes::check_cluster(inventory, what, &record).await?;
    check_members(inventory, what, &record, &machines).await?;
    let (mut kept, mut workers, mut control_planes) = (Vec::new(), Vec::new(), Vec::new());
    for machine in machines {
        if !goes_with((uid, &record.body), (&machine.uid, &machine.body)) {
            continue;
        }
        let data = leave::data_policy(inventory, what, &machine).await?;
        let member = record.body.members.get(&machine.uid);
        match (data.retain, member.is_some_and(|member| member.control_plane)) {
            (true, _) => kept.push(machine),
            (false, true) => control_planes.push((machine, data)),
            (false, false) => workers.push((machine, data)),
        }
    }
    let record =
        inventory.change::<ClusterRecord>(uid, |record| record.deleting = true).await.map_err(failed)?;
    let Some(record) = record else { return Ok(()) };
    let is_control_plane = |machine: &Stored<InstanceRecord>| {
        record.body.members.get(&machine.uid).is_some_and(|member| member.control_plane)
    };
    if kept.iter().any(is_control_plane) {
        // The cluster lives on without us: who goes leaves it in order.
        let going = workers.into_iter().chain(control_planes).map(|(machine, _)| machine).collect();
        let begin = |machine: Stored<InstanceRecord>| async move {
            leave::out_of_cluster(clients, what, &machine, uid, deadline, operation).await
        };
        one_by_one(clients, what, going, deadline, operation, begin).await?;
        return leave::retained(inventory, what, &record, &kept, operation).await;
    }
    leave::retained(inventory, what, &record, &kept, operation).await?;
    if workers.is_empty() && control_planes.is_empty() {
        return Ok(());
    }
    let access = access_of(what, &record)?;
    // One worker that never comes back must not cost the control planes their time.
    let half = Instant::now() + deadline.saturating_duration_since(Instant::now()) / 2;
    let mut stands = Vec::new();
    for (group, deadline) in [(workers, half), (control_planes, deadline)] {
        stands.extend(
            reset_all(inventory, what, &record.name, group, &access.talos, deadline, operation).await?,
        );
    }
    stands.sort();
    if operation.stop().is_cancelled() { Err(stopped_at(what, &stands.join("\n"))) } else { Ok(()) }
}

/// Refuses where the inventory knows nothing of a member, not even that it was deleted: the machine would run on, and the keys
/// to it would be gone. One that has no node in its cluster is not there any more.
async fn check_members(
    inventory: &Inventory,
    what: &str,
    record: &Stored<ClusterRecord>,
    machines: &[Stored<InstanceRecord>],
) -> Result<(), Diagnostics> {
    let mut unknown = Vec::new();
    for (uid, member) in &record.body.members {
        let is_known = machines.iter().any(|machine| machine.uid == *uid);
        if !is_known && !inventory.is_buried(uid).await.map_err(|error| inventory_failed(what, &error))? {
            unknown.push((uid, member.name.as_str()));
        }
    }
    if unknown.is_empty() {
        return Ok(());
    }
    if let Ok(access) = access_of(what, record)
        && let Some(nodes) = leave::nodes_of(inventory, what, record, &access).await?
    {
        let is_its = |node: &Node, uid: &Uid, name: &str| {
            node.name == name || node.provider_id == Some(uid.provider_id())
        };
        unknown.retain(|(uid, name)| nodes.iter().any(|node| is_its(node, uid, name)));
        if unknown.is_empty() {
            return Ok(());
        }
    }
    let names: Vec<&str> = unknown.into_iter().map(|(_, name)| name).collect();
    Err(Diagnostics::error(
        format!(
            "{what}: cluster {:?} can't be taken down: the inventory does not know its machines {}",
            record.name,
            names.join(", ")
        ),
        "They would run on, and the keys to them would be gone. Refresh the state that has them (tofu apply -refresh-only), or \
         import them, and destroy then. Of a machine that is gone for good, delete the node (kubectl delete node). Nothing was \
         changed.",
    ))
}

/// Resets machines, all at once. Answers a sentence for each, on how far it came.
async fn reset_all(
    inventory: &Inventory,
    what: &str,
    cluster: &str,
    machines: Vec<(Stored<InstanceRecord>, DataPolicy)>,
    credentials: &Credentials,
    deadline: Instant,
    operation: &Operation<Clients>,
) -> Result<Vec<String>, Diagnostics> {
    if operation.stop().is_cancelled() {
        return Ok(machines
            .iter()
            .map(|(machine, _)| format!("Machine {:?} was not touched.", machine.name))
            .collect());
    }
    let mut resets = JoinSet::new();
    for (machine, data) in machines {
        let (credentials, stop) = (credentials.clone(), operation.stop().clone());
        resets.spawn(async move {
            let told = tell(&machine, &credentials, data).await;
            let until = if told.is_ok() { deadline } else { deadline.min(Instant::now() + SILENT) };
            let seen = seen_clean(&machine.body, &credentials, data, until, &stop).await;
            (machine, seen, told.err())
        });
    }
    let mut stands = Vec::new();
    while let Some(done) = resets.join_next().await {
        let Ok((machine, seen, error)) = done else { continue };
        let how_far = match seen {
            Ok(facts) => {
                free(inventory, what, &machine, &facts, operation).await?;
                "was reset"
            }
            Err(_) if operation.stop().is_cancelled() && error.is_none() => "is resetting itself",
            Err(_) if operation.stop().is_cancelled() => "has not confirmed its reset",
            Err(last) => {
                let why =
                    error.unwrap_or_else(|| format!("it did not come back from its reset in time: {last}"));
                let left = format!("the configuration, the keys and the data of cluster {cluster:?} ({why})");
                fence(inventory, what, &machine, &left, operation).await?;
                "is fenced"
            }
        };
        stands.push(format!("Machine {:?} {how_far}.", machine.name));
    }
    Ok(stands)
}

async fn tell(
    machine: &Stored<InstanceRecord>,
    credentials: &Credentials,
    data: DataPolicy,
) -> Result<(), String> {
    let admin =
        itself::configured(&machine.body, credentials, DIAL).await.map_err(|missed| missed.to_string())?;
    leave::reset(&admin, false, data).await.map_err(|error| format!("failed to {}", chain(&error)))
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use std::time::Duration;

    use super::super::super::access::Access;
    use super::super::super::testing;
    use super::super::model::{Cluster, ControlPlane, PoolReference};
    use super::*;
    use crate::domain::machine_configuration::{Secret, SecretsBundle};
    use crate::domain::names::{Endpoint, Label};
    use crate::domain::record::{Claim, PoolRecord, Work};

    #[tokio::test]
    async fn a_cluster_is_not_taken_down_while_nobody_knows_one_of_its_machines() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let operation = testing::operation(&inventory);
        let clients = operation.data().unwrap();
        let (lab, unknown) = (Uid::new("lab"), Uid::new("a"));
        let mut record = ClusterRecord { acknowledged: true, ..ClusterRecord::new(Uid::new("p")) };
        record.members.insert(unknown.clone(), MemberRecord::new(Label::parse("a").unwrap(), false));
        let before = inventory.create("lab", &lab, record).await.unwrap();
        let deadline = Instant::now() + Duration::from_secs(60);
        let refused = cluster(clients, "it", &lab, |_| true, deadline, &operation).await.unwrap_err();
        let expected = "cluster \"lab\" can't be taken down: the inventory does not know its machines a";
        assert!(refused.to_string().contains(expected), "{refused}");
        assert_eq!(inventory.find_by_uid::<ClusterRecord>(&lab).await.unwrap(), Some(before));

        // What was deleted is known to be gone.
        inventory.create("a", &unknown, InstanceRecord::new(Vec::new())).await.unwrap();
        bury_if::<InstanceRecord>(&inventory, "it", &unknown, |_| true).await.unwrap();
        cluster(clients, "it", &lab, |_| true, deadline, &operation).await.unwrap();
        assert!(inventory.is_buried(&lab).await.unwrap(), "its record goes with it");
    }

    #[tokio::test]
    async fn a_control_plane_that_is_retained_outlives_its_clusters_record() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let operation = testing::operation(&inventory);
        let [lab, pool, uid] = ["lab", "p", "a"].map(Uid::new);
        let data = DataPolicy { retain: true, ..DataPolicy::default() };
        inventory.create("p", &pool, PoolRecord { data, ..PoolRecord::new(1) }).await.unwrap();
        let mut record = ClusterRecord::new(pool.clone());
        record.members.insert(uid.clone(), MemberRecord::new(Label::parse("a").unwrap(), true));
        inventory.create("lab", &lab, record).await.unwrap();
        let (claim, work) =
            (Some(Claim { pool, pending: false }), Work::Configured { cluster: lab.clone(), installs: 1 });
        inventory
            .create("a", &uid, InstanceRecord { claim, work, ..InstanceRecord::new(Vec::new()) })
            .await
            .unwrap();

        let deadline = Instant::now() + Duration::from_secs(60);
        cluster(operation.data().unwrap(), "it", &lab, |_| true, deadline, &operation).await.unwrap();
        let work = inventory.find_by_uid::<InstanceRecord>(&uid).await.unwrap().unwrap().body.work;
        assert!(matches!(work, Work::Fenced { retained: true, .. }), "{work:?}");
        assert!(inventory.is_buried(&lab).await.unwrap());
    }

    /// Keys by which nobody is reached.
    fn access() -> Access {
        let key = rcgen::KeyPair::generate().unwrap();
        let parameters = rcgen::CertificateParams::new(["nobody".to_owned()]).unwrap();
        let certificate = parameters.self_signed(&key).unwrap().pem();
        let talos = Credentials::from_pem(&certificate, &certificate, &key.serialize_pem()).unwrap();
        Access { talos, kubeconfig: Secret::new(""), bundle: SecretsBundle::placeholder() }
    }

    #[tokio::test]
    async fn machines_for_which_there_is_no_time_leave_a_cluster_with_its_next_apply() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let operation = testing::operation(&inventory);
        let (lab, old) = (Uid::new("lab"), Uid::new("old"));
        let data = DataPolicy { retain: true, ..DataPolicy::default() };
        inventory.create("old", &old, PoolRecord { data, ..PoolRecord::new(3) }).await.unwrap();
        let mut record = ClusterRecord { acknowledged: true, ..ClusterRecord::new(Uid::new("p")) };
        for name in ["a", "b", "c"] {
            let member = MemberRecord::new(Label::parse(name).unwrap(), false);
            record.members.insert(Uid::new(name), member);
            let claim = Some(Claim { pool: old.clone(), pending: false });
            let work = Work::Configured { cluster: lab.clone(), installs: 1 };
            let machine = InstanceRecord { claim, work, ..InstanceRecord::new(Vec::new()) };
            inventory.create(name, &Uid::new(name), machine).await.unwrap();
        }
        let stored = inventory.create("lab", &lab, record).await.unwrap();
        let pool = PoolReference { uid: "p".into(), ..PoolReference::default() };
        let plane = ControlPlane { pool: pool.into(), ..ControlPlane::default() };
        let parsed = Cluster { control_plane: plane.into(), ..Cluster::minimal() }.parse().unwrap();
        let (clients, endpoint) =
            (operation.data().unwrap(), Endpoint::parse("https://10.0.0.1:6443").unwrap());
        let opening = ClusterWorld::open(clients, "it", &parsed, stored, access(), endpoint);
        let mut world = opening.await.unwrap();

        let late = removed(&mut world, Instant::now(), &operation).await.unwrap();
        assert_eq!(late, ["b", "c"]);
        assert_eq!(world.record.body.members.len(), 2, "they are its members still");
        let late = removed(&mut world, Instant::now() + Duration::from_secs(60), &operation).await.unwrap();
        assert!(late.is_empty() && world.record.body.members.is_empty(), "{late:?}");
    }
}
