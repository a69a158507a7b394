//! What a cluster's record lacks, where the inventory is a new one or older than the states: members and claims come back from
//! the state, and what machines run they tell themselves.
//!
//! A machine is a cluster's own where it answers to the cluster's credentials and is the one that was discovered. Nothing is
//! sent to it.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::task::JoinSet;

use super::super::instance_pool::recall;
use super::super::itself;
use super::super::leave::access_of;
use super::super::records::{configured_by, rebuild};
use super::super::report::{chain, inventory_failed};
use super::super::{Clients, condition};
use super::configuration::{Configuration, configuration};
use super::drift::digest;
use super::fresh_record;
use super::members::Machine;
use super::model::{Cluster, PoolReference};
use super::parse::Parsed;
use super::upgraded::take_for_given;
use super::world::ClusterWorld;
use crate::clients::inventory::{Inventory, InventoryError, Stored};
use crate::clients::talos::{Admin, Credentials};
use crate::domain::cluster::spec::Role;
use crate::domain::machine::Disk;
use crate::domain::machine_configuration::{Contract, Secret};
use crate::domain::membership::{Departure, departure, goes_with};
use crate::domain::names::{Endpoint, Uid};
use crate::domain::record::{ClusterRecord, EtcdRecord, InstanceRecord, MemberRecord, Work};
use crate::plugin::{Attr, Diagnostics, Operation};

/// How long one machine may take to answer; all are asked at once.
const PATIENCE: Duration = Duration::from_secs(5);

/// Writes the record of a cluster in the state again.
pub(super) async fn again(
    inventory: &Inventory,
    what: &str,
    uid: &Uid,
    prior: &Cluster,
    operation: &Operation<Clients>,
) -> Result<Option<Stored<ClusterRecord>>, Diagnostics> {
    let Some(parsed) = prior.remembered() else { return Ok(None) };
    let contract = Contract::of_version(&parsed.talos_version.to_string()).ok();
    let body = ClusterRecord {
        contract: contract.map(|contract| contract.to_string()),
        // A state is written only of a cluster that stood: no second etcd is ever made of it.
        etcd: EtcdRecord { seen: true, ..EtcdRecord::default() },
        bootstrapped: true,
        members: prior.remembered_members(),
        addons: parsed.remembered_addons(),
        charts: prior.remembered_charts(&parsed),
        conditions: condition::parsed(&prior.conditions),
        ..fresh_record(&parsed)
    };
    let members: Vec<Uid> = body.members.keys().cloned().collect();
    let stored = rebuild(inventory, what, parsed.name.as_str(), uid, body, operation).await?;
    let failed = |error| inventory_failed(what, &error);
    if let Some(stored) = &stored {
        for member in members {
            // A pool that claims it in an older inventory would reset it when it gives it up once more.
            let found = inventory.find_by_uid::<InstanceRecord>(&member).await.map_err(failed)?;
            if found.is_none_or(|found| goes_with((uid, &stored.body), (&member, &found.body))) {
                configured_by(inventory, &member, uid).await.map_err(failed)?;
            }
        }
    }
    Ok(stored)
}

/// Gives the pools of a cluster the claims back that the inventory forgot. A pool without a list of its machines may have been read
/// before they were there again.
pub(super) async fn claims(inventory: &Inventory, cluster: &Cluster) -> Result<(), InventoryError> {
    let workers = cluster.workers.known().into_iter().flatten();
    let pools = workers
        .filter_map(|(_, entry)| entry.known()?.pool.known())
        .chain(cluster.control_plane.known().and_then(|plane| plane.pool.known()));
    for PoolReference { uid, members, .. } in pools {
        let Attr::Known(pool) = uid else { continue };
        let members = members.known_items().unwrap_or_default();
        let shown: Vec<Uid> =
            members.into_iter().filter_map(|member| member.uid.known().map(Uid::new)).collect();
        recall(inventory, &Uid::new(pool), &shown).await?;
    }
    Ok(())
}

/// Whether the state shows a machine of which the inventory does not know who has it, or nothing at all: unknown is not gone.
pub(super) async fn misses(
    inventory: &Inventory,
    prior: &Cluster,
    record: &Stored<ClusterRecord>,
    machines: &[Machine],
) -> Result<bool, InventoryError> {
    let pools: Vec<&Uid> = record.body.pools().collect();
    for uid in prior.remembered_members().keys() {
        if machines.iter().any(|machine| machine.member.uid == *uid) {
            continue;
        }
        let found = inventory.find_by_uid::<InstanceRecord>(uid).await?;
        let is_buried = found.is_none() && inventory.is_buried(uid).await?;
        let found = found.map(|found| found.body);
        if departure(&record.uid, &pools, found.as_ref(), is_buried) == Departure::Unknown {
            return Ok(true);
        }
    }
    Ok(false)
}

/// What a machine of the cluster says of itself.
pub(super) struct Told {
    pub(super) admin: Admin,
    disks: Vec<Disk>,
    /// The configuration that it runs.
    runs: Secret,
}

/// Asks a machine with the cluster's credentials. `None` unless it answers to them and is itself.
pub(super) async fn ask(record: &InstanceRecord, credentials: &Credentials) -> Option<Told> {
    let asking = async {
        let admin = itself::configured(record, credentials, PATIENCE).await.ok()?;
        let disks = admin.discover().await.ok()?.disks;
        let runs = admin.machine_configuration().await.ok()??;
        Some(Told { admin, disks, runs })
    };
    tokio::time::timeout(PATIENCE, asking).await.ok().flatten()
}

async fn ask_all(machines: Vec<Machine>, credentials: &Credentials) -> BTreeMap<Uid, Told> {
    let mut looks = JoinSet::new();
    for machine in machines {
        let credentials = credentials.clone();
        looks.spawn(async move { Some((machine.member.uid, ask(&machine.record, &credentials).await?)) });
    }
    looks.join_all().await.into_iter().flatten().collect()
}

/// Remembers of a machine that it runs the cluster's configuration.
async fn keep(
    inventory: &Inventory,
    machine: &Uid,
    cluster: &Uid,
    told: &Told,
) -> Result<Option<Stored<InstanceRecord>>, InventoryError> {
    configured_by(inventory, machine, cluster).await?;
    inventory
        .change::<InstanceRecord>(machine, |record| {
            record.facts.iter_mut().for_each(|facts| facts.complete_disks(&told.disks));
        })
        .await
}

/// A machine that was found running something.
fn member(machine: &Machine, runs: &Secret) -> MemberRecord {
    MemberRecord {
        configuration: Some(digest(runs)),
        instance: Some(machine.record.configuration_digest()),
        proven: true,
        ..MemberRecord::new(machine.member.name.clone(), machine.member.role == Role::ControlPlane)
    }
}

/// The same where it keeps that as long as nothing else is wanted than its `own` configuration is now.
pub(super) fn taken_over(machine: &Machine, runs: &Secret, own: Option<&Configuration>) -> MemberRecord {
    MemberRecord { taken_over: own.map(|own| own.digest.clone()), ..member(machine, runs) }
}

/// Completes the record of a cluster that stands with what its machines run, where it doesn't say, so that changes reach them
/// again. What differs from what would be made now, by a newer provider or from less knowledge, stays as it is until something
/// else is wanted.
pub(super) async fn completed(
    what: &str,
    prior: &Cluster,
    parsed: &Parsed,
    record: Stored<ClusterRecord>,
    mut machines: Vec<Machine>,
    inventory: &Inventory,
) -> Result<(Stored<ClusterRecord>, Vec<Machine>), Diagnostics> {
    let shown = prior.remembered_members();
    let lacks = |machine: &&Machine| match record.body.members.get(&machine.member.uid) {
        Some(member) => member.configuration.is_none(),
        None => shown.contains_key(&machine.member.uid),
    };
    let asked: Vec<Machine> = machines.iter().filter(lacks).cloned().collect();
    if asked.is_empty() || !record.body.bootstrapped || record.body.deleting {
        return Ok((record, machines));
    }
    let Ok(access) = access_of(what, &record) else { return Ok((record, machines)) };
    let told = ask_all(asked, &access.talos).await;
    let failed = |error: InventoryError| inventory_failed(what, &error);
    for machine in &mut machines {
        let Some(told) = told.get(&machine.member.uid) else { continue };
        if let Some(kept) = keep(inventory, &machine.member.uid, &record.uid, told).await.map_err(failed)? {
            machine.record = kept.body;
        }
    }
    let endpoint = record.body.endpoint.as_deref().and_then(|text| Endpoint::parse(text).ok());
    let (Some(endpoint), false) = (endpoint, told.is_empty()) else { return Ok((record, machines)) };
    let wanted = |machine: &Machine, contract: Contract| {
        configuration(parsed, machine, &endpoint, contract, &access.bundle).ok()
    };
    let answered: Vec<(&Machine, &Told)> =
        machines.iter().filter_map(|machine| Some((machine, told.get(&machine.member.uid)?))).collect();
    let recorded = record.body.contract.as_deref().and_then(|contract| Contract::of_version(contract).ok());
    // The contract was frozen when the cluster was made, and stands in no state. The one that leads to what a machine
    // runs, but for upgrades by hand, is it.
    let is_lost =
        |record: &ClusterRecord| record.members.values().all(|member| member.configuration.is_none());
    let leads = |contract: &Contract| {
        answered.iter().any(|(machine, told)| {
            let handwork = wanted(machine, *contract).and_then(|own| own.handwork(&told.runs));
            handwork.is_some_and(|handwork| !handwork.is_more)
        })
    };
    let found = if is_lost(&record.body) { Contract::ALL.into_iter().rev().find(leads) } else { None };
    let given: Vec<_> = answered
        .iter()
        .map(|(machine, told)| {
            let own = found.or(recorded).and_then(|contract| wanted(machine, contract));
            (&machine.member.uid, taken_over(machine, &told.runs, own.as_ref()), own, &told.runs)
        })
        .collect();
    let changed = inventory
        .change::<ClusterRecord>(&record.uid, |record| {
            if let Some(contract) = found.filter(|_| is_lost(record)) {
                record.contract = Some(contract.to_string());
            }
            for (uid, found, own, runs) in &given {
                take_for_given(record, uid, found, own.as_ref(), runs);
            }
        })
        .await
        .map_err(failed)?;
    Ok((changed.unwrap_or(record), machines))
}

impl ClusterWorld<'_> {
    /// Looks for machines to which nothing was ever sent as far as the inventory knows, and which run this cluster's configuration
    /// all the same: an earlier apply with the same secrets had another inventory, or this one is older than the cluster.
    pub(super) async fn recognise_machines(&mut self) -> Result<(), InventoryError> {
        // Secrets that were made just now are nobody's.
        if self.parsed.secrets.is_none() && !self.stood_before {
            return Ok(());
        }
        let is_untouched = |machine: &&Machine| machine.record.work == Work::Untouched;
        let asked: Vec<Machine> = self.machines.iter().filter(is_untouched).cloned().collect();
        let told = ask_all(asked, &self.access.talos).await;
        for (uid, told) in &told {
            self.recognise(uid, told).await?;
        }
        if told.is_empty() { Ok(()) } else { self.refresh_members().await }
    }

    /// Remembers such a machine as a member, with what it runs.
    pub(super) async fn recognise(&mut self, uid: &Uid, told: &Told) -> Result<(), InventoryError> {
        let Some(mut machine) = self.machine(uid).cloned() else { return Ok(()) };
        tracing::info!(machine = %machine.member.name, "Found a machine that runs this cluster's configuration already");
        let cluster = self.record.uid.clone();
        if let Some(kept) = keep(self.inventory(), uid, &cluster, told).await? {
            machine.record = kept.body;
        }
        let (found, own) = (member(&machine, &told.runs), self.own_configuration_of(&machine).ok());
        let runs = &told.runs;
        let remembered = self.remember(|record| take_for_given(record, uid, &found, own.as_ref(), runs));
        if let Err(error) = remembered.await {
            // The next look finds it again.
            tracing::warn!(error = error.text, "Failed to keep whose machine that is");
        }
        self.installs_before.insert(uid.clone(), 1);
        Ok(())
    }

    /// The same while the machines are looked at: one that was restarting before.
    pub(super) async fn recognise_late(&mut self, uid: &Uid, told: &Told) {
        if let Err(error) = self.recognise(uid, told).await {
            tracing::warn!(error = chain(&error), "Failed to keep whose machine that is");
        }
    }
}
