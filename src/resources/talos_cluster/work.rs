//! One create or update: what a cluster is given once, the machines' preflight, the loop, and what is said at the end.

use std::fmt::Write as _;
use std::time::Duration;

use jiff::Timestamp;
use tokio::time::Instant;

use super::super::Clients;
use super::super::access::Access;
use super::super::records::Private;
use super::super::report::{chain, inventory_failed};
use super::super::under_way::holding;
use super::bootstrap::keeps_endpoint;
use super::model::Cluster;
use super::parse::{Parsed, default_endpoint};
use super::renewal::{self, ACCESS};
use super::world::ClusterWorld;
use super::{members, preflight, remembered, stalled, teardown};
use crate::clients::inventory::{InventoryError, Lease, Stored};
use crate::clients::talos::pki::generate_secrets;
use crate::converge::{Ended, converge, reminded};
use crate::domain::cluster::gates::shortcomings;
use crate::domain::cluster::spec::Role;
use crate::domain::machine_configuration::{Contract, Secret, SecretsBundle};
use crate::domain::names::Endpoint;
use crate::domain::record::{ClusterRecord, PoolRecord};
use crate::plugin::{Attr, Diagnostic, Diagnostics, Operation, Path};

/// One create or update.
pub(super) struct Work<'a> {
    pub(super) clients: &'a Clients,
    pub(super) what: &'a str,
    pub(super) parsed: &'a Parsed,
    pub(super) planned: &'a Cluster,
    /// How long the whole operation may take, for people.
    pub(super) limit: Duration,
    /// When that is over.
    pub(super) deadline: Instant,
    pub(super) operation: &'a Operation<Clients>,
}

/// What a create or update came to.
pub(super) struct Done {
    record: Stored<ClusterRecord>,
    machines: Vec<members::Machine>,
    access: (Secret, Secret),
    /// Where the control planes answer now.
    control_planes: Vec<String>,
}

impl Done {
    /// What the state says: `prior` is what it said before, where there was one. Its certificates are kept.
    pub(super) fn shown(self, planned: Cluster, prior: Option<&Cluster>) -> Cluster {
        let (kubeconfig, talosconfig) = (planned.kubeconfig.clone(), planned.talosconfig.clone());
        let chart_versions = planned.chart_versions.clone();
        let shown = planned.shown(&self.record, &self.machines);
        let moved = || prior.and_then(|prior| renewal::moved(prior, &self.control_planes));
        let talosconfig = talosconfig.into_known().or_else(moved);
        let made = shown.with_access(self.access);
        Cluster {
            kubeconfig: kubeconfig.into_known().map_or(made.kubeconfig, Attr::Known),
            talosconfig: talosconfig.map_or(made.talosconfig, Attr::Known),
            // What a plan said of them holds; the next refresh has more, if there is more.
            chart_versions: chart_versions.into_known().map_or(made.chart_versions, Attr::Known),
            ..made
        }
    }
}

/// Why it did not get to its end, and the record as it stood then.
pub(super) type Unfinished = (Diagnostics, Option<ClusterRecord>);

impl Work<'_> {
    /// Writes into the cluster's record and drives the cluster, both under its lease, and gives that back.
    pub(super) async fn under(
        &self,
        lease: Lease,
        written: impl Future<Output = Result<Stored<ClusterRecord>, Diagnostics>>,
    ) -> Result<Done, Unfinished> {
        let early = |errors: Diagnostics| -> Unfinished { (errors, None) };
        let driving = async {
            let stored = written.await.map_err(early)?;
            let claims = remembered::claims(&self.clients.inventory, self.planned).await;
            claims.map_err(|error| early(inventory_failed(self.what, &error)))?;
            self.drive(stored).await
        };
        holding(lease, self.what, self.operation.stop(), driving).await.map_err(early)?
    }

    async fn drive(&self, stored: Stored<ClusterRecord>) -> Result<Done, Unfinished> {
        let early = |errors: Diagnostics| -> Unfinished { (errors, None) };
        let (stored, endpoint, bundle) = self.settled(stored).await.map_err(early)?;
        let name = self.parsed.name.as_str();
        let access = Access::new(self.what, name, &endpoint, bundle).map_err(early)?;
        let failed = |error: InventoryError| early(inventory_failed(self.what, &error));
        let mut world = ClusterWorld::open(self.clients, self.what, self.parsed, stored, access, endpoint)
            .await
            .map_err(failed)?;
        let preparing = async {
            world.recognise_machines().await.map_err(failed)?;
            let late = teardown::removed(&mut world, self.deadline, self.operation).await.map_err(early)?;
            teardown::kept(&mut world).await.map_err(early)?;
            preflight::check(&world, self.operation).await.map_err(early)?;
            Ok::<_, Unfinished>(late)
        };
        let saying = "Still letting machines go, or judging those that are new";
        let late = reminded(preparing, || tracing::info!(object = self.what, "{saying}")).await?;
        let ended = converge(&mut world, self.deadline, self.operation.stop()).await;
        self.warn(&world);
        let gate = world.evaluation.as_ref().and_then(|evaluation| evaluation.gate);
        let ended = match ended {
            Ok(ended) => ended,
            Err(stalled) => {
                let errors = stalled::diagnose(self.what, self.limit, gate, &world.conditions, stalled);
                return Err((errors, Some(world.record.body)));
            }
        };
        world.note_who_is_up().await.map_err(failed)?;
        let marking = world.mark_nodes();
        let mut undone =
            reminded(marking, || tracing::info!(object = self.what, "Still marking nodes")).await;
        if let Ended::Short(Some(refused)) = &ended {
            undone.push(format!("failed to {refused}"));
        }
        if !late.is_empty() {
            undone.push(format!("there was no time to let {} go", late.join(", ")));
        }
        let inventory = self.clients.inventory.id().await.map_err(failed)?;
        self.note_unfinished(&world, ended != Ended::Done, undone, inventory).await;
        let control_planes: Vec<String> =
            world.control_plane_connections().map(|admin| admin.address().to_string()).collect();
        let access = world.access.files(self.what, name, &world.endpoint, &control_planes).map_err(early)?;
        Ok(Done { record: world.record.clone(), machines: world.machines.clone(), access, control_planes })
    }

    /// Freezes what a cluster is given once: contract, secrets, and from the bootstrap on its endpoint. All of it is in the
    /// record before any machine is touched.
    async fn settled(
        &self,
        stored: Stored<ClusterRecord>,
    ) -> Result<(Stored<ClusterRecord>, Endpoint, SecretsBundle), Diagnostics> {
        let inventory = &self.clients.inventory;
        let failed = |error: InventoryError| inventory_failed(self.what, &error);
        let (machines, _) = members::gather(inventory, self.parsed).await.map_err(failed)?;
        let first = machines
            .iter()
            .find_map(|machine| machine.address().filter(|_| machine.member.role == Role::ControlPlane));
        let recorded = stored.body.endpoint.as_deref().map(Endpoint::parse).transpose().map_err(|error| {
            Diagnostics::error(format!("{}: its record can't be used", self.what), format!("{error}."))
        })?;
        let kept = recorded.filter(|endpoint| keeps_endpoint(endpoint, &stored.body, self.parsed, &machines));
        let endpoint = match (kept, first) {
            (Some(kept), _) => kept,
            (None, Some(first)) => default_endpoint(self.parsed.vip, first),
            (None, None) => return Err(self.no_members().await),
        };
        let oldest = machines
            .iter()
            .filter_map(|machine| machine.record.facts.as_ref())
            .map(|facts| facts.talos_version.as_str())
            .chain([self.parsed.talos_version.to_string().as_str()])
            .map(Contract::of_version)
            .collect::<Result<Vec<_>, _>>()
            .map_err(|error| {
                Diagnostics::error(
                    format!("{}: a machine is too old: {error}", self.what),
                    "Nothing was touched.",
                )
            })?
            .into_iter()
            .min()
            .unwrap_or(Contract::V1_13);
        let secrets = match &stored.body.secrets {
            Some(secrets) => SecretsBundle::from_yaml(secrets.expose()),
            None => {
                let made = generate_secrets(Timestamp::now()).await.map_err(|error| {
                    Diagnostics::error(
                        format!("{}: failed to make its secrets: {}", self.what, chain(&error)),
                        "Nothing was touched. Apply again.",
                    )
                })?;
                Ok(made)
            }
        }
        .map_err(|error| {
            Diagnostics::error(
                format!("{}: failed to {}", self.what, chain(&error)),
                "The record's secrets can't be used. Nothing was touched.",
            )
        })?;
        let text = secrets.to_yaml();
        let stored = inventory
            .change::<ClusterRecord>(&stored.uid, |record| {
                record.endpoint = Some(endpoint.to_string());
                record.contract.get_or_insert_with(|| oldest.to_string());
                record.secrets.get_or_insert_with(|| text.clone());
            })
            .await
            .map_err(failed)?
            .unwrap_or(stored);
        Ok((stored, endpoint, secrets))
    }

    async fn no_members(&self) -> Diagnostics {
        let pool = &self.parsed.control_plane;
        let want = self
            .clients
            .inventory
            .find_by_uid::<PoolRecord>(&pool.uid)
            .await
            .ok()
            .flatten()
            .map_or(0, |pool| pool.body.replicas);
        tracing::info!(
            object = self.what,
            condition = "ControlPlaneReady",
            status = "False",
            reason = "WaitingForInstances",
            detail = "no discovered control-plane machine is claimed",
            "Condition changed"
        );
        Diagnostic::error(
            format!("{} has no control-plane machine (WaitingForInstances): have 0, want {want}", self.what),
            format!(
                "No machine of pool {:?} is claimed and discovered, and nothing in this apply can change that. Boot \
                 machines into Talos maintenance mode; the data source kontinuum_instance_pool_candidates says why each \
                 one could not be claimed. Then apply again.\n\nControlPlaneReady False (WaitingForInstances)",
                pool.name
            ),
        )
        .at(Path::new("control_plane").attribute("pool"))
        .into()
    }

    fn warn(&self, world: &ClusterWorld<'_>) {
        let have = world.spec().control_planes().count();
        let want = world.wanted_control_planes as usize;
        if have < want && have > 0 {
            self.operation.warn([Diagnostic::warning(
                "a cluster has fewer control planes than wanted",
                format!(
                    "{} goes on with {have} of {want} control-plane machines. The next apply takes in more when the pool \
                     has them.",
                    self.what
                ),
            )
            .at(Path::new("control_plane").attribute("pool"))]);
        }
        if !world.remarks.is_empty() {
            let detail = world.remarks.iter().cloned().collect::<Vec<_>>().join("; ");
            self.operation.warn([Diagnostic::warning(
                "machines run a newer Talos than the configuration says",
                format!(
                    "{}: {detail}. Nothing is taken down a version; set talos_version to what runs.",
                    self.what
                ),
            )
            .at(Path::new("talos_version"))]);
        }
    }

    /// A shortcoming is a warning now and an update in the next plan.
    async fn note_unfinished(
        &self,
        world: &ClusterWorld<'_>,
        short: bool,
        undone: Vec<String>,
        inventory: Option<String>,
    ) {
        let shortcomings = if short { shortcomings(&world.spec(), &world.seen_whole) } else { Vec::new() };
        let mut missing: Vec<String> =
            shortcomings.iter().map(|missing| format!("waiting for {missing}")).collect();
        missing.extend(undone);
        let mut explained = String::new();
        for shortcoming in shortcomings {
            let lines = world.explanation(&shortcoming).await;
            if !lines.is_empty() {
                let _ = write!(explained, "\n\nWaited for {}", shortcoming.explained(&lines));
            }
        }
        let unfinished = (!missing.is_empty()).then(|| missing.join("; "));
        if let Some(missing) = &unfinished {
            self.operation.warn([Diagnostic::warning(
                "a cluster is Ready, but not everything has joined",
                format!("{}: {missing}. The next apply goes on.{explained}", self.what),
            )]);
        }
        let private = Private::of(self.operation);
        let access_until = private.access_until.or_else(|| Timestamp::now().checked_add(ACCESS).ok());
        // All that Read keeps too, so that it has nothing to add to a state that was just written.
        let (runs, updates) = (std::collections::BTreeMap::new(), world.record.body.updates);
        Private { inventory, updates, unfinished, drift: None, access_until, runs, ..private }
            .keep(self.operation);
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::super::super::testing;
    use super::super::model::{ControlPlane, PoolReference};
    use super::*;
    use crate::clients::inventory::Inventory;
    use crate::domain::machine::Facts;
    use crate::domain::names::{Address, Uid};
    use crate::domain::record::{Claim, InstanceRecord};

    /// Puts a machine into the control plane's pool, or takes it out.
    async fn claimed(inventory: &Inventory, name: &str, host: &str, is_claimed: bool) {
        let uid = Uid::new(name);
        if inventory.find_by_uid::<InstanceRecord>(&uid).await.unwrap().is_none() {
            let address = Address::parse(host).unwrap();
            let facts = Facts { talos_version: "v1.13.9".to_owned(), ..Facts::new(address.clone()) };
            let record = InstanceRecord { facts: Some(facts), ..InstanceRecord::new(vec![address]) };
            inventory.create(name, &uid, record).await.unwrap();
        }
        let claim = is_claimed.then(|| Claim { pool: Uid::new("p"), pending: false });
        inventory.change::<InstanceRecord>(&uid, |record| record.claim.clone_from(&claim)).await.unwrap();
    }

    #[tokio::test]
    async fn until_the_bootstrap_an_endpoint_that_nobody_names_is_that_of_a_machine_that_is_there() {
        let folder = tempfile::tempdir().unwrap();
        let (inventory, uid) = (testing::inventory(&folder), Uid::new("c"));
        let operation = testing::operation(&inventory);
        let secrets = Some(SecretsBundle::placeholder().to_yaml());
        let record = ClusterRecord { secrets, ..ClusterRecord::new(Uid::new("p")) };
        inventory.create("c", &uid, record).await.unwrap();
        let pool = PoolReference { uid: "p".into(), ..PoolReference::default() };
        let plane = ControlPlane { pool: pool.into(), ..ControlPlane::default() };
        let planned = Cluster { control_plane: plane.into(), ..Cluster::minimal() };
        let settled = async |planned: &Cluster| {
            let work = Work {
                clients: operation.data().unwrap(),
                what: "a cluster",
                parsed: &planned.parse().unwrap(),
                planned,
                limit: Duration::ZERO,
                deadline: Instant::now(),
                operation: &operation,
            };
            let stored = inventory.find_by_uid::<ClusterRecord>(&uid).await.unwrap().unwrap();
            let (stored, endpoint, _) = work.settled(stored).await.unwrap();
            assert_eq!(stored.body.endpoint, Some(endpoint.to_string()), "machines and record agree");
            endpoint.to_string()
        };
        claimed(&inventory, "b", "10.0.0.12", true).await;
        assert_eq!(settled(&planned).await, "https://10.0.0.12:6443");
        claimed(&inventory, "a", "10.0.0.11", true).await;
        assert_eq!(settled(&planned).await, "https://10.0.0.12:6443", "machines have it already");
        claimed(&inventory, "b", "10.0.0.12", false).await;
        assert_eq!(settled(&planned).await, "https://10.0.0.11:6443", "its machine was taken out");

        let balancer = "https://api.example.org:6443";
        let name = |record: &mut ClusterRecord| record.endpoint = Some(balancer.to_owned());
        inventory.change::<ClusterRecord>(&uid, name).await.unwrap();
        let named = Cluster { endpoint: balancer.into(), ..planned.clone() };
        assert_eq!(settled(&named).await, balancer);
        assert_eq!(settled(&planned).await, "https://10.0.0.11:6443", "it is not named any more");

        let bootstrap = |record: &mut ClusterRecord| record.etcd.bootstrap_sent = Some(Uid::new("a"));
        inventory.change::<ClusterRecord>(&uid, bootstrap).await.unwrap();
        claimed(&inventory, "b", "10.0.0.12", true).await;
        claimed(&inventory, "a", "10.0.0.11", false).await;
        assert_eq!(settled(&planned).await, "https://10.0.0.11:6443", "it is settled for ever");
    }
}
