//! *Leave*: the one way in which a machine is let go while its cluster lives. Whoever comes first runs it: a pool that
//! shrinks, an instance that is deleted, a cluster that loses an entry.
//!
//! Idempotent, with the credentials of the cluster's record. Under the cluster's lease: majority checked, drained, told to
//! reset itself, out of etcd, its node object deleted, fenced. Then others may work on the cluster, while the machine is
//! looked for until it is seen in maintenance mode. A pool that retains its machines lets them go as they are.

mod afterwards;
mod etcd;
mod nodes;
mod order;
mod queue;

use std::time::Duration;

use futures::future::join_all;
use tokio::time::Instant;

use super::Clients;
use super::access::Access;
use super::instance_pool::disputes;
use super::itself;
use super::machine_bootstrap::take_back;
use super::records::bury;
use super::report::{chain, inventory_failed, stopped_at};
use super::under_way::{Patience, under_lease};
use crate::clients::inventory::{Inventory, InventoryError, Stored};
use crate::clients::talos::{Admin, Error, Stage};
use crate::domain::leftover::DataPolicy;
use crate::domain::machine_configuration::SecretsBundle;
use crate::domain::membership::given_up_by;
use crate::domain::names::{Endpoint, Uid};
use crate::domain::record::{ClusterRecord, InstanceRecord, PoolRecord, Work};
use crate::plugin::{Diagnostics, Operation};
use afterwards::{FormerNode, Left};
pub(super) use afterwards::{fence, free, retained, seen_clean, stays_up};
pub(super) use nodes::{nodes_of, note, uncordon};
pub(super) use queue::{Window, one_by_one};

/// How long one dial of a machine takes at most.
pub(super) const DIAL: Duration = Duration::from_secs(5);

/// How long a machine that did not answer when it was let go is looked for: it may only be restarting, and is told to reset
/// itself then, or be clean already.
pub(super) const SILENT: Duration = Duration::from_secs(30);

/// How often a machine that resets itself is dialled, and etcd asked; it is away for minutes at worst.
const LOOK: Duration = Duration::from_secs(1);

/// What stands after a stop before the last safe point.
const NOT_RESET: &str = "The machine whose turn it was to leave was not reset, and belongs to its cluster; its node may be cordoned.";

/// Lets a machine go, whoever claims it: out of its cluster first, if it is in one, and its claim is dropped. That it
/// is free already is success. A control plane that its cluster can't spare goes with the cluster, where that goes in
/// the same destruction.
pub(super) async fn machine(
    clients: &Clients,
    what: &str,
    uid: &Uid,
    limit: Duration,
    operation: &Operation<Clients>,
) -> Result<(), Diagnostics> {
    let (deadline, one) = (Instant::now() + limit, std::slice::from_ref(uid));
    let refused = match machines(clients, what, None, one, limit, operation).await {
        Err(refused) if !operation.stop().is_cancelled() => refused,
        done => return done,
    };
    tracing::info!(object = what, "It has to stay in its cluster, unless that goes too; waiting for that");
    if !order::goes_with_cluster(&clients.inventory, uid, operation.stop()).await {
        return Err(refused);
    }
    let left = deadline.saturating_duration_since(Instant::now());
    machines(clients, what, None, one, left, operation).await
}

/// Lets machines go in this order, but those first that don't answer: a control plane can't spare a live machine as long as
/// a dead one counts. They leave one after another, and are waited for together. A `pool` lets go only what it still claims:
/// what it gave back meanwhile may be another one's by now.
pub(super) async fn machines(
    clients: &Clients,
    what: &str,
    pool: Option<&Uid>,
    uids: &[Uid],
    limit: Duration,
    operation: &Operation<Clients>,
) -> Result<(), Diagnostics> {
    let deadline = Instant::now() + limit;
    // Where nothing orders the two, as with imported resources, their cluster may go in this very destruction.
    if uids.len() > 1
        && let Some((uid, refused)) = etcd::refused_together(&clients.inventory, what, uids).await?
        && !order::goes_with_cluster(&clients.inventory, &uid, operation.stop()).await
    {
        return Err(refused);
    }
    let sorted = dead_first(&clients.inventory, what, uids).await?;
    let begin = |uid: Uid| async move { one(clients, what, pool, &uid, deadline, operation).await };
    one_by_one(clients, what, sorted, deadline, operation, begin).await
}

async fn dead_first(inventory: &Inventory, what: &str, uids: &[Uid]) -> Result<Vec<Uid>, Diagnostics> {
    if let [_] = uids {
        return Ok(uids.to_vec());
    }
    let answers = join_all(uids.iter().map(|uid| async move {
        let found = inventory.find_by_uid::<InstanceRecord>(uid).await?;
        let Some(found) = found else { return Ok(true) };
        let Work::Configured { cluster, .. } = &found.body.work else { return Ok(true) };
        let Some(record) = inventory.find_by_uid::<ClusterRecord>(cluster).await? else { return Ok(true) };
        let Ok(access) = access_of(what, &record) else { return Ok(true) };
        Ok::<_, InventoryError>(itself::configured(&found.body, &access.talos, DIAL).await.is_ok())
    }));
    let answers: Result<Vec<bool>, InventoryError> = answers.await.into_iter().collect();
    let answers = answers.map_err(|error| inventory_failed(what, &error))?;
    let mut sorted: Vec<(bool, Uid)> = answers.into_iter().zip(uids.iter().cloned()).collect();
    // Stable: among the dead, and among the living, the order stays.
    sorted.sort_by_key(|(answers, _)| *answers);
    Ok(sorted.into_iter().map(|(_, uid)| uid).collect())
}

async fn one(
    clients: &Clients,
    what: &str,
    pool: Option<&Uid>,
    uid: &Uid,
    deadline: Instant,
    operation: &Operation<Clients>,
) -> Result<Option<Left>, Diagnostics> {
    let inventory = &clients.inventory;
    let failed = |error: InventoryError| inventory_failed(what, &error);
    let Some(first) = inventory.find_by_uid::<InstanceRecord>(uid).await.map_err(failed)? else {
        return Ok(None);
    };
    let owner = first.body.claim.as_ref().map(|claim| claim.pool.clone());
    if pool.is_some() && owner.as_ref() != pool {
        return Ok(None);
    }
    if pool.is_some()
        && first.body.work != Work::Untouched
        && disputes::give_way(inventory, &first).await.map_err(failed)?
    {
        return Ok(None);
    }
    if first.body.bootstrap.is_some() {
        // Its own resource takes the payload back before; this one is in no state.
        take_back(clients, what, &first, deadline, operation).await?;
        drop_claim(inventory, uid, owner.as_ref()).await.map_err(failed)?;
        return Ok(None);
    }
    let Work::Configured { cluster, .. } = first.body.work else {
        drop_claim(inventory, uid, owner.as_ref()).await.map_err(failed)?;
        return Ok(None);
    };
    // Its cluster may be in work in this very apply, where nothing tells the order (imported resources).
    let patience = Patience::Everybody(deadline.saturating_duration_since(Instant::now()));
    let leaving = async {
        let found = inventory.find_by_uid::<InstanceRecord>(uid).await.map_err(failed)?;
        let left = match found.filter(|found| matches!(found.body.work, Work::Configured { .. })) {
            // Another one's, once its own pool gave it back.
            Some(found) if found.body.claim.as_ref().map(|claim| &claim.pool) != owner.as_ref() => None,
            Some(found) => out_of_cluster(clients, what, &found, &cluster, deadline, operation).await?,
            None => None,
        };
        drop_claim(inventory, uid, owner.as_ref()).await.map_err(failed)?;
        emptied(inventory, what, &cluster).await?;
        Ok(left)
    };
    under_lease(inventory, what, &cluster, patience, operation.stop(), leaving).await?
}

/// Drops the claim of that pool, and no other one's that came meanwhile.
async fn drop_claim(inventory: &Inventory, uid: &Uid, pool: Option<&Uid>) -> Result<(), InventoryError> {
    let Some(pool) = pool else { return Ok(()) };
    let data = inventory.find_by_uid::<PoolRecord>(pool).await?.map(|found| found.body.data);
    let drop_it = |record: &mut InstanceRecord| {
        if let Some(claim) = record.claim.take_if(|claim| claim.pool == *pool) {
            // Given up on purpose: a claim that is merely missing was forgotten.
            (record.released, record.released_data) = (Some(claim.pool), data);
        }
    };
    inventory.change::<InstanceRecord>(uid, drop_it).await.map(drop)
}

/// A half-made cluster without machines is given up: the next create of its name starts anew.
async fn emptied(inventory: &Inventory, what: &str, cluster: &Uid) -> Result<(), Diagnostics> {
    let record = inventory
        .find_by_uid::<ClusterRecord>(cluster)
        .await
        .map_err(|error| inventory_failed(what, &error))?;
    match record {
        Some(record) if record.body.is_half_made() && record.body.members.is_empty() => {
            bury::<ClusterRecord>(inventory, what, cluster).await
        }
        Some(_) | None => Ok(()),
    }
}

/// What the pool says of a machine's data that has the machine, or had it last.
///
/// # Errors
/// That nobody says, as far as the inventory knows: nothing is wiped for want of a record.
pub(super) async fn data_policy(
    inventory: &Inventory,
    what: &str,
    machine: &Stored<InstanceRecord>,
) -> Result<DataPolicy, Diagnostics> {
    let failed = |error: InventoryError| inventory_failed(what, &error);
    disputes::check_machine(inventory, what, machine).await?;
    let record = &machine.body;
    let given_up = given_up_by(record);
    if let (None, Some(_), Some(data)) = (&record.claim, given_up, record.released_data) {
        return Ok(data);
    }
    let pool = match &record.claim {
        Some(claim) => Some(&claim.pool),
        None => given_up,
    };
    if let Some(pool) = pool {
        if let Some(pool) = inventory.find_by_uid::<PoolRecord>(pool).await.map_err(failed)? {
            return Ok(pool.body.data);
        }
        // It let go of its machines by what it said. One that it claimed after that is left to nobody.
        if inventory.is_buried(pool).await.map_err(failed)? {
            return Ok(DataPolicy::default());
        }
    }
    Err(Diagnostics::error(
        format!("{what}: nobody says whether the data on machine {:?} is to be kept", machine.name),
        "The inventory knows no pool that has the machine, or had it: it was lost, or is older than your states. Refresh the \
         state that has the pool (tofu apply -refresh-only), or import a pool that holds the machine, and go on then. Nothing \
         was done to the machine.",
    ))
}

/// Takes a machine out of its cluster and fences it; what is left is to see it clean. The caller holds the cluster's
/// lease.
pub(super) async fn out_of_cluster(
    clients: &Clients,
    what: &str,
    machine: &Stored<InstanceRecord>,
    cluster: &Uid,
    deadline: Instant,
    operation: &Operation<Clients>,
) -> Result<Option<Left>, Diagnostics> {
    let inventory = &clients.inventory;
    let failed = |error: InventoryError| inventory_failed(what, &error);
    let record = inventory.find_by_uid::<ClusterRecord>(cluster).await.map_err(failed)?;
    let Some(record) = record else {
        let left_behind = "the configuration and data of a cluster that the inventory no longer knows";
        fence(inventory, what, machine, left_behind, operation).await?;
        return Ok(None);
    };
    let data = data_policy(inventory, what, machine).await?;
    if data.retain {
        retained(inventory, what, &record, std::slice::from_ref(machine), operation).await?;
        return Ok(None);
    }
    let access = access_of(what, &record)?;
    let own = itself::configured(&machine.body, &access.talos, DIAL).await;
    if let Err(why @ itself::Missed::Another { .. }) = &own {
        tracing::warn!(machine = machine.name, "Taken for dead, since {why}");
    }
    let is_reset = match &own {
        Err(itself::Missed::Refused(failures)) if failures.is_in_maintenance() => {
            itself::waiting(&machine.body, None, DIAL).await.is_ok()
        }
        Ok(_) | Err(_) => false,
    };
    let others = etcd::other_control_planes(inventory, what, &record, Some(&machine.uid), &access).await?;
    let own = own.ok();
    let mut leaving = Leaving { what, machine, own, is_reset, record: &record, access: &access, others };
    let node = leaving.leave(inventory, data, deadline, operation).await?;
    let told = leaving.own.is_some();
    let left_behind = format!("the configuration, the keys and the data of cluster {:?}", record.name);
    inventory
        .change::<ClusterRecord>(cluster, |record| drop(record.members.remove(&machine.uid)))
        .await
        .map_err(failed)?;
    let fenced = inventory
        .change::<InstanceRecord>(&machine.uid, |record| {
            record.work = Work::Fenced { left_behind: left_behind.clone(), retained: false };
        })
        .await
        .map_err(failed)?;
    let machine = fenced.unwrap_or_else(|| machine.clone());
    Ok(Some(Left { machine, credentials: access.talos, data, told, left_behind, node }))
}

/// A machine that leaves, and who can help.
struct Leaving<'a> {
    what: &'a str,
    machine: &'a Stored<InstanceRecord>,
    /// The machine itself, where it answers.
    own: Option<Admin>,
    /// Whether it was seen in maintenance mode: an earlier apply came so far, and nothing runs on it.
    is_reset: bool,
    record: &'a Stored<ClusterRecord>,
    access: &'a Access,
    /// The other control planes that answer.
    others: Vec<Admin>,
}

impl Leaving<'_> {
    /// Takes the machine out of etcd and out of Kubernetes, and tells it to reset itself.
    async fn leave(
        &mut self,
        inventory: &Inventory,
        data: DataPolicy,
        deadline: Instant,
        operation: &Operation<Clients>,
    ) -> Result<Option<FormerNode>, Diagnostics> {
        let (what, machine) = (self.what, self.machine);
        let hostname = &self.registered_name().await;
        let in_etcd = self.leaves_etcd();
        if in_etcd {
            self.check_majority(inventory, hostname).await?;
        }
        let client = self.api_server(inventory, operation).await?;
        if let Some(client) = &client
            && (self.own.is_some() || (!self.is_reset && nodes::is_alive(client, hostname).await))
        {
            self.drain(inventory, client, hostname, operation).await?;
            if self.own.is_none() {
                // Its kubelet lives: that the machine did not answer may have been a matter of seconds.
                self.own = itself::configured(&machine.body, &self.access.talos, DIAL).await.ok();
            }
        }
        if let Some(own) = &self.own {
            if operation.stop().is_cancelled() {
                // The last safe point: a machine that was told to reset itself does.
                return Err(stopped_at(what, NOT_RESET));
            }
            if in_etcd {
                // Handing over leadership first costs no write; that it isn't the leader is fine.
                drop(own.etcd_forfeit_leadership().await);
            }
            // Before it can't be taken back: whoever finds the machine running still knows that it goes.
            note(inventory, what, &self.record.uid, &machine.uid, |member| member.leaving = true).await?;
            let told = match reset(own, in_etcd, data).await {
                Err(error) if error.is_transient() => self.tell_again(in_etcd, data).await,
                told => told,
            };
            told.map_err(|error| {
                Diagnostics::error(
                    format!(
                        "{what}: machine {:?} did not confirm its reset: failed to {}",
                        machine.name,
                        chain(&error)
                    ),
                    "It still belongs to its cluster. Apply again.",
                )
            })?;
        }
        if in_etcd {
            self.wait_until_out_of_etcd(hostname, deadline, operation.stop()).await?;
        }
        if let Some(client) = &client {
            client.delete_node(hostname, None).await.map_err(|error| {
                Diagnostics::error(
                    format!("{what}: failed to {}", chain(&error)),
                    format!("The node object of {hostname} is still there. Apply again."),
                )
            })?;
        }
        Ok(client.map(|client| FormerNode { client, name: hostname.clone() }))
    }

    /// A reset without an answer may have been accepted, now or by an earlier apply, and a machine that goes down cuts its connections.
    /// Only one that is up is told once more; one that does not answer goes as a dead one does.
    async fn tell_again(&mut self, gracefully: bool, data: DataPolicy) -> Result<(), Error> {
        self.own = itself::configured(&self.machine.body, &self.access.talos, DIAL).await.ok();
        let Some(own) = &self.own else { return Ok(()) };
        match own.status().await.map(|status| status.stage) {
            Ok(Stage::Booting | Stage::Running) => return reset(own, gracefully, data).await,
            Ok(_) => {}
            Err(_) => self.own = None,
        }
        Ok(())
    }
}

/// Tells a machine to reset itself, with as much of its data as its pool says.
pub(super) async fn reset(admin: &Admin, gracefully: bool, data: DataPolicy) -> Result<(), Error> {
    if data.wipe_user_volumes {
        admin.reset_with_user_data(gracefully).await?;
    } else {
        admin.reset(gracefully).await?;
    }
    tracing::info!(address = %admin.address(), "Told a machine to reset itself");
    Ok(())
}

/// The credentials of a recorded cluster.
pub(super) fn access_of(what: &str, record: &Stored<ClusterRecord>) -> Result<Access, Diagnostics> {
    let unusable = |why: String| {
        Diagnostics::error(
            format!("{what}: the record of cluster {:?} can't be used: {why}", record.name),
            "Apply again.",
        )
    };
    let secrets = record.body.secrets.as_ref().ok_or_else(|| unusable("it has no secrets".to_owned()))?;
    let bundle = SecretsBundle::from_yaml(secrets.expose()).map_err(|error| unusable(chain(&error)))?;
    let endpoint =
        record.body.endpoint.as_deref().ok_or_else(|| unusable("it has no endpoint".to_owned()))?;
    let endpoint = Endpoint::parse(endpoint).map_err(|error| unusable(error.to_string()))?;
    Access::new(what, &record.name, &endpoint, bundle)
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::super::records::{configured_by, lease_name};
    use super::super::testing;
    use super::*;
    use crate::clients::inventory::Lease;
    use crate::domain::names::Label;
    use crate::domain::record::{Claim, EtcdRecord, MemberRecord};

    const LIMIT: Duration = Duration::from_secs(60);

    fn machine(pool: &str, work: Work) -> InstanceRecord {
        let claim = Some(Claim { pool: Uid::new(pool), pending: false });
        InstanceRecord { claim, work, ..InstanceRecord::new(Vec::new()) }
    }

    /// A cluster that stands, with these control planes.
    fn cluster(names: &[&str]) -> ClusterRecord {
        let member = |name: &&str| (Uid::new(*name), MemberRecord::new(Label::parse(name).unwrap(), true));
        ClusterRecord {
            etcd: EtcdRecord { seen: true, ..EtcdRecord::default() },
            members: names.iter().map(member).collect(),
            acknowledged: true,
            ..ClusterRecord::new(Uid::new("p"))
        }
    }

    #[tokio::test]
    async fn what_a_pool_retains_runs_on_also_where_the_inventory_had_forgotten_its_cluster() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let operation = testing::operation(&inventory);
        let clients = operation.data().unwrap();
        let (pool, uid, lab) = (Uid::new("p"), Uid::new("a"), Uid::new("lab"));
        let data = DataPolicy { retain: true, ..DataPolicy::default() };
        inventory.create("p", &pool, PoolRecord { data, ..PoolRecord::new(0) }).await.unwrap();
        let again = InstanceRecord { rebuilt: true, ..machine("p", Work::Untouched) };
        inventory.create("a", &uid, again).await.unwrap();
        machines(clients, "pool", Some(&pool), std::slice::from_ref(&uid), LIMIT, &operation).await.unwrap();
        bury::<PoolRecord>(&inventory, "pool", &pool).await.unwrap();

        inventory.create("lab", &lab, cluster(&["a"])).await.unwrap();
        configured_by(&inventory, &uid, &lab).await.unwrap();
        let found = inventory.find_by_uid::<InstanceRecord>(&uid).await.unwrap().unwrap();
        let left = out_of_cluster(clients, "lab", &found, &lab, Instant::now(), &operation).await.unwrap();
        assert!(left.is_none(), "nobody waits for its reset");
        let found = inventory.find_by_uid::<InstanceRecord>(&uid).await.unwrap().unwrap();
        assert!(matches!(found.body.work, Work::Fenced { retained: true, .. }), "{:?}", found.body.work);
    }

    #[tokio::test]
    async fn nothing_is_wiped_for_want_of_a_pools_record() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let claimed = inventory.create("a", &Uid::new("a"), machine("p", Work::Untouched)).await.unwrap();
        let unclaimed = inventory.create("b", &Uid::new("b"), InstanceRecord::new(Vec::new())).await.unwrap();
        for unknown in [&claimed, &unclaimed] {
            let refused = data_policy(&inventory, "it", unknown).await.unwrap_err().to_string();
            assert!(refused.contains("nobody says whether the data on machine"), "{refused}");
        }
        inventory.create("p", &Uid::new("p"), PoolRecord::new(1)).await.unwrap();
        assert_eq!(data_policy(&inventory, "it", &claimed).await, Ok(DataPolicy::default()));
        bury::<PoolRecord>(&inventory, "p", &Uid::new("p")).await.unwrap();
        assert_eq!(data_policy(&inventory, "it", &claimed).await, Ok(DataPolicy::default()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_control_plane_goes_as_a_whole_or_not_at_all() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let operation = testing::operation(&inventory);
        let names = ["cp-1", "cp-2", "cp-3"];
        inventory.create("p", &Uid::new("p"), PoolRecord::new(0)).await.unwrap();
        inventory.create("lab", &Uid::new("lab"), cluster(&names)).await.unwrap();
        for name in names {
            let work = Work::Configured { cluster: Uid::new("lab"), installs: 1 };
            inventory.create(name, &Uid::new(name), machine("p", work)).await.unwrap();
        }
        let (clients, uids) = (operation.data().unwrap(), names.map(Uid::new));
        let pool = Uid::new("p");
        let going = machines(clients, "pool", Some(&pool), &uids, LIMIT, &operation);
        let refused = going.await.unwrap_err().to_string();
        let expected =
            "cp-1, cp-2, cp-3 can't leave cluster \"lab\" together: no control plane would be left";
        assert!(refused.contains(expected), "{refused}");

        // Its cluster's own destruction begins a moment later, and takes it along.
        let lab = Uid::new("lab");
        let going = machines(clients, "pool", Some(&pool), &uids, LIMIT, &operation);
        let destroyed = async {
            tokio::time::sleep(Duration::from_secs(5)).await;
            let lease = Lease::take(&inventory, &lease_name(&lab)).await.unwrap();
            inventory.change::<ClusterRecord>(&lab, |record| record.deleting = true).await.unwrap();
            for uid in &uids {
                let reset = |record: &mut InstanceRecord| record.work = Work::Untouched;
                inventory.change::<InstanceRecord>(uid, reset).await.unwrap();
            }
            bury::<ClusterRecord>(&inventory, "lab", &lab).await.unwrap();
            lease.release().await.unwrap();
        };
        let (gone, ()) = tokio::join!(going, destroyed);
        gone.unwrap();
        let left = inventory.find_by_uid::<InstanceRecord>(&uids[0]).await.unwrap().unwrap();
        assert_eq!(left.body.claim, None);
    }
}
