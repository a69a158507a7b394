//! `kontinuum_instance`: a machine, from candidate addresses to one that was discovered in Talos' maintenance mode.
//!
//! Create remembers it and dials until it answers; update remembers what changed and dials anew where addresses
//! changed; read dials only while nobody claims the machine; delete lets it go. What a machine said of itself is
//! frozen while it is claimed: nothing that a pool or a cluster does shows here.

mod forget;
pub(super) mod import;
mod judged;
mod looks;
mod model;
mod plan;
pub(super) mod ssh;

pub(super) use looks::{note_silence, record_look};
pub use model::Instance;

use super::Clients;
use super::condition;
use super::discovery::{self, CONFIGURED, Found, Search};
use super::import_id::ImportId;
use super::instance_pool::{endpoints, rejoin};
use super::records::{self, Look, Private, begin, bury_if, is_there, look, rebuild, uid_of};
use super::report::{inventory_failed, stopped};
use super::under_way::attended;
use crate::clients::inventory::{Inventory, InventoryError, Stored};
use crate::domain::linux_host::Login;
use crate::domain::machine::{Likeness, likeness};
use crate::domain::names::Uid;
use crate::domain::record::{ClusterRecord, InstanceRecord, PoolRecord, Work};
use crate::plugin::{Change, Diagnostic, Diagnostics, Failure, Operation, Path, Resource};
use model::Parsed;

/// The resource.
#[derive(Debug)]
pub struct Instances;

fn what(name: &str) -> String {
    format!("kontinuum_instance {name:?}")
}

impl Resource for Instances {
    type Model = Instance;
    type Data = Clients;
    const NAME: &'static str = "kontinuum_instance";
    const DESCRIPTION: &'static str = "A machine that is booted into Talos Linux. It is dialled at its candidate \
        addresses until it answers in maintenance mode, and told apart from one that is configured already. A machine \
        that stays silent is remembered with the condition `Discovered` False and a warning. With `ssh` it is a Linux host \
        that waits for a bootstrap payload, which `kontinuum_machine_bootstrap` delivers.";

    async fn validate(&self, config: Instance, operation: &Operation<Clients>) -> Result<(), Diagnostics> {
        let judged = config.check();
        if judged.has_errors() {
            return Err(judged);
        }
        operation.warn(judged);
        Ok(())
    }

    async fn plan(
        &self,
        change: Change<Instance>,
        operation: &Operation<Clients>,
    ) -> Result<Instance, Diagnostics> {
        let mut planned = change.planned;
        if change.config.hostname.is_null() {
            planned.hostname = planned.name.clone();
        }
        let readdressed = change.prior.as_ref().is_some_and(|prior| {
            prior.interfaces != planned.interfaces
                || prior.certificate_fingerprint != planned.certificate_fingerprint
                || prior.ssh != planned.ssh
        });
        if change.prior.as_ref().is_some_and(|prior| prior.ssh.is_null() != planned.ssh.is_null()) {
            operation.require_replacement(Path::new("ssh"));
        }
        if readdressed {
            planned.forget_facts();
        }
        planned.configuration_digest = planned.planned_digest();
        plan::check(operation, change.prior.as_ref(), &planned).await?;
        Ok(planned)
    }

    async fn plan_delete(&self, prior: Instance, operation: &Operation<Clients>) -> Result<(), Diagnostics> {
        let uid = uid_of(&prior.uid)?;
        // Advice only: an inventory that can't be read now is the apply's concern.
        let found = last_way_in(&operation.data()?.inventory, &uid).await.unwrap_or_default();
        operation.warn(found.into_iter().map(|(cluster, endpoint)| {
            Diagnostic::warning(
                "the endpoint of a cluster goes with a machine",
                format!(
                    "{}: clients and nodes reach cluster {cluster:?} at {endpoint}, which is this machine's own address. Unless \
                     the cluster goes too, or the machine is replaced by one at the same address, give the address to a load \
                     balancer or another control plane first.",
                    named(&prior)
                ),
            )
        }));
        Ok(())
    }

    async fn create(
        &self,
        planned: Instance,
        operation: &Operation<Clients>,
    ) -> Result<Instance, Diagnostics> {
        let Parsed { name, record, limits } = planned.parse()?;
        let clients = operation.data()?;
        let (what, inventory) = (what(name.as_str()), &clients.inventory);
        let adopt = |found: &InstanceRecord| Ok(rewritten(found, &record));
        let stored = begin(inventory, &what, name.as_str(), record.clone(), adopt).await?;
        remember_inventory(inventory, &what, operation).await?;
        // One that was claimed unseen is still to be discovered.
        let stored = if stored.body.claim.is_some() && stored.body.facts.is_some() {
            stored
        } else {
            let search = Search::of(&stored.body, &clients.ssh);
            let found = discovery::until_found(&what, &search, limits.create, operation.stop()).await;
            let Some(found) = found else { return Err(records::not_in_state(stopped(&what).into())) };
            if let Err(refused) = refuse_a_second_name(inventory, &what, &stored.uid, &found).await {
                // In no state, it would lead a pool to the machine when the first name has long been destroyed.
                let is_unused = |record: &InstanceRecord| {
                    !record.acknowledged && record.claim.is_none() && record.work == Work::Untouched
                };
                bury_if(inventory, &what, &stored.uid, is_unused).await?;
                return Err(refused);
            }
            let stored = record_look(inventory, &what, &stored.uid, &found).await?.unwrap_or(stored);
            warn_if_unseen(&what, &found, &stored.body, operation);
            stored
        };
        Ok(planned.shown(stored.uid.as_str(), &stored.body))
    }

    async fn read(
        &self,
        prior: Instance,
        operation: &Operation<Clients>,
    ) -> Result<Option<Instance>, Diagnostics> {
        let uid = uid_of(&prior.uid)?;
        let clients = operation.data()?;
        let (what, inventory) = (named(&prior), &clients.inventory);
        let stored = match look::<InstanceRecord>(inventory, &uid).await {
            Ok(Look::Present(stored)) => stored,
            Ok(Look::Buried) => return Ok(None),
            Ok(Look::Lost) => {
                let again = remembered_again(inventory, &what, &uid, &prior, operation).await?;
                let Some(stored) = again else { return Ok(Some(prior)) };
                remember_inventory(inventory, &what, operation).await?;
                // Not dialled now: whoever has it has not said so yet, and it may run with a configuration of ours.
                return Ok(Some(prior.refreshed(uid.as_str(), &stored.body)));
            }
            Err(error) => {
                // Unknown is not gone: the prior object stays.
                operation.warn(Diagnostics::warning(
                    "the inventory could not be read",
                    format!("{what} is shown as it was: {}", super::report::chain(&error)),
                ));
                return Ok(Some(prior));
            }
        };
        remember_inventory(inventory, &what, operation).await?;
        // What was ever configured is not dialled without verification.
        let is_configured = matches!(stored.body.work, Work::Configured { .. });
        if is_configured || (stored.body.claim.is_some() && stored.body.facts.is_some()) {
            return Ok(Some(prior.refreshed(uid.as_str(), &stored.body)));
        }
        let found = Search::of(&stored.body, &clients.ssh).glance().await;
        let runs_on = matches!(stored.body.work, Work::Fenced { retained: true, .. });
        if runs_on && !matches!(found, Found::Machine(..)) {
            // It was let go as it is: that it does not answer in maintenance mode is what was meant.
            return Ok(Some(prior.refreshed(uid.as_str(), &stored.body)));
        }
        let known = stored.body.facts.is_some();
        let runs_now = looks::runs_now(&stored.body, &found);
        let stored = match &found {
            // What was seen before stays: others who have the key plan with it.
            Found::Unknown(_) if known => stored,
            Found::Silent(_) if known => note_silence(inventory, &what, &uid).await?.unwrap_or(stored),
            Found::Machine(..) | Found::Refused(_) | Found::Unknown(_) | Found::Silent(_) => {
                record_look(inventory, &what, &uid, &found).await?.unwrap_or(stored)
            }
        };
        if runs_now {
            warn_of_unknown_use(&what, &stored.body, operation);
        } else {
            warn_if_unseen(&what, &found, &stored.body, operation);
        }
        Ok(Some(prior.refreshed(uid.as_str(), &stored.body)))
    }

    async fn update(
        &self,
        prior: Instance,
        planned: Instance,
        operation: &Operation<Clients>,
    ) -> Result<Instance, Failure<Instance>> {
        let Parsed { name, record, limits } = planned.parse()?;
        let clients = operation.data()?;
        let (what, inventory) = (what(name.as_str()), &clients.inventory);
        let uid = uid_of(&prior.uid)?;
        let current = inventory
            .find_by_uid::<InstanceRecord>(&uid)
            .await
            .map_err(|error| inventory_failed(&what, &error))?
            .ok_or_else(|| gone(&what))?;
        let known = plan::known_to_etcd(inventory, &uid, record.hostname.as_ref()).await;
        if let Some(known) = known.map_err(|error| inventory_failed(&what, &error))? {
            return Err(plan::keeps_its_name(&what, &known).into());
        }
        let is_used = current.body.claim.is_some() || matches!(current.body.work, Work::Configured { .. });
        // Looked at before anything is written: a record must not lead to a machine that is refused.
        let found = if planned.address.is_unknown() && !is_used {
            let search =
                Search::of(&InstanceRecord { facts: current.body.facts, ..record.clone() }, &clients.ssh);
            let looking = discovery::until_found(&what, &search, limits.update, operation.stop());
            let Some(found) = looking.await else { return Err(stopped(&what).into()) };
            refuse_a_second_name(inventory, &what, &uid, &found).await?;
            Some(found)
        } else {
            None
        };
        let stored = inventory
            .change::<InstanceRecord>(&uid, |found| {
                *found = InstanceRecord { acknowledged: true, ..rewritten(found, &record) };
            })
            .await
            .map_err(|error| inventory_failed(&what, &error))?
            .ok_or_else(|| gone(&what))?;
        let Some(found) = found else { return Ok(planned.shown(uid.as_str(), &stored.body)) };
        let stored = record_look(inventory, &what, &uid, &found).await?.unwrap_or(stored);
        warn_if_unseen(&what, &found, &stored.body, operation);
        Ok(planned.shown(uid.as_str(), &stored.body))
    }

    async fn delete(&self, prior: Instance, operation: &Operation<Clients>) -> Result<(), Diagnostics> {
        let uid = uid_of(&prior.uid)?;
        let (what, clients) = (named(&prior), operation.data()?);
        if !is_there::<InstanceRecord>(&clients.inventory, &what, &uid).await? {
            return Ok(());
        }
        let limit =
            prior.parse().map_or(std::time::Duration::from_secs(15 * 60), |parsed| parsed.limits.delete);
        let deadline = tokio::time::Instant::now() + limit;
        let saying = "Still letting the machine go";
        let found = clients.inventory.find_by_uid::<InstanceRecord>(&uid).await;
        if let Some(machine) = found.map_err(|error| inventory_failed(&what, &error))? {
            let search = Search::of(&machine.body, &clients.ssh);
            let checking = forget::check(search.glance(), &what, &machine, operation);
            attended(&what, saying, operation.stop(), checking).await?;
        }
        loop {
            let limit = deadline.saturating_duration_since(tokio::time::Instant::now());
            let leaving = super::leave::machine(clients, &what, &uid, limit, operation);
            attended(&what, saying, operation.stop(), leaving).await?;
            // A pool may have claimed it in between, and its cluster configured it.
            if bury_if::<InstanceRecord>(&clients.inventory, &what, &uid, |record| record.claim.is_none())
                .await?
            {
                return Ok(());
            }
        }
    }

    async fn import(&self, id: &str, operation: &Operation<Clients>) -> Result<Instance, Diagnostics> {
        let inventory = &operation.data()?.inventory;
        let id = ImportId::parse(Self::NAME, id, &["address", "talosconfig", "context"], import::EXAMPLE)?;
        let found = match id.given("talosconfig") {
            Some(talosconfig) => import::import(inventory, &id, talosconfig).await?,
            None => inventory
                .find::<InstanceRecord>(&id.name)
                .await
                .map_err(|error| inventory_failed(&what(&id.name), &error))?
                .ok_or_else(|| records::not_there(&what(&id.name), inventory, import::EXAMPLE))?,
        };
        Ok(Instance::imported(&id.name, found.uid.as_str(), &found.body))
    }
}

/// A machine's record once its resource says something new. What is known of the machine otherwise stays.
fn rewritten(found: &InstanceRecord, wanted: &InstanceRecord) -> InstanceRecord {
    let wanted = wanted.clone();
    // A key that was learnt counts until another one is given.
    let learnt = found.ssh.as_ref().and_then(|login| login.host_key.clone());
    let ssh = wanted.ssh.map(|login| Login { host_key: login.host_key.or(learnt), ..login });
    InstanceRecord {
        interfaces: wanted.interfaces,
        hostname: wanted.hostname,
        labels: wanted.labels,
        install_disk: wanted.install_disk,
        config_patches: wanted.config_patches,
        certificate_fingerprint: wanted.certificate_fingerprint,
        ssh,
        ..found.clone()
    }
}

fn named(instance: &Instance) -> String {
    what(instance.name.known().map(String::as_str).unwrap_or_default())
}

async fn remember_inventory(
    inventory: &Inventory,
    what: &str,
    operation: &Operation<Clients>,
) -> Result<(), Diagnostics> {
    let id = inventory.id().await.map_err(|error| inventory_failed(what, &error))?;
    Private { inventory: id, ..Private::of(operation) }.keep(operation);
    Ok(())
}

async fn remembered_again(
    inventory: &Inventory,
    what: &str,
    uid: &Uid,
    prior: &Instance,
    operation: &Operation<Clients>,
) -> Result<Option<Stored<InstanceRecord>>, Diagnostics> {
    let Parsed { name, record, .. } = prior.parse()?;
    let conditions = condition::parsed(&prior.conditions);
    let body = InstanceRecord { facts: prior.facts(), conditions, rebuilt: true, ..record };
    let Some(stored) = rebuild(inventory, what, name.as_str(), uid, body, operation).await? else {
        return Ok(None);
    };
    let failed = |error| inventory_failed(what, &error);
    // The records of its pool and of its cluster may have been written again before, and found no machine to tell.
    rejoin(inventory, uid).await.map_err(failed)?;
    let clusters = inventory.list::<ClusterRecord>().await.map_err(failed)?;
    let runs_in = clusters.iter().find(|cluster| cluster.body.members.contains_key(uid));
    if let Some(cluster) = runs_in {
        records::configured_by(inventory, uid, &cluster.uid).await.map_err(failed)?;
    }
    Ok(Some(stored))
}

/// The clusters whose endpoint is the machine's own address, where no pool's plan can say so: a pool that finds its machines by
/// their labels alone does not see that one of them goes.
async fn last_way_in(inventory: &Inventory, uid: &Uid) -> Result<Vec<(String, String)>, InventoryError> {
    let Some(machine) = inventory.find_by_uid::<InstanceRecord>(uid).await? else { return Ok(Vec::new()) };
    let Some(owner) = machine.body.owner() else { return Ok(Vec::new()) };
    let pool = inventory.find_by_uid::<PoolRecord>(owner).await?;
    if pool.is_none_or(|pool| pool.body.instances.is_some()) {
        return Ok(Vec::new());
    }
    let found = endpoints(inventory, std::slice::from_ref(uid)).await?;
    Ok(found.into_iter().map(|(_, cluster, endpoint)| (cluster, endpoint)).collect())
}

/// One machine has one name: who has it first keeps it. Pools hold to the same where two come at the same moment.
async fn refuse_a_second_name(
    inventory: &Inventory,
    what: &str,
    uid: &Uid,
    found: &Found,
) -> Result<(), Diagnostics> {
    let Found::Machine(facts, _) = found else { return Ok(()) };
    let Some(identity) = facts.identity() else { return Ok(()) };
    let all = inventory.list::<InstanceRecord>().await.map_err(|error| inventory_failed(what, &error))?;
    let is_same = |other: &&Stored<InstanceRecord>| {
        other.uid != *uid && likeness(other.body.identity().as_ref(), Some(&identity)) == Likeness::Same
    };
    let Some(other) = all.iter().find(is_same) else { return Ok(()) };
    Err(Diagnostic::error(
        format!("{what} is the same machine as instance {:?}", other.name),
        format!(
            "The machine at {} has {identity}, and so has the one that the inventory knows as {:?}. A machine stands once, so \
             create_before_destroy is not supported. Correct `interfaces`, or give up the other name first: destroy it, or \
             import it here by that name. Nothing was changed.",
            facts.address, other.name
        ),
    )
    .at(Path::new("interfaces"))
    .into())
}

/// Whoever configured the machine: what to do about it is not to reset it.
fn warn_of_unknown_use(what: &str, record: &InstanceRecord, operation: &Operation<Clients>) {
    let (seen, clean) = if record.ssh.is_some() {
        ("without a payload and has one now", "without one")
    } else {
        ("in maintenance mode and asks for a client certificate now", "in maintenance mode")
    };
    operation.warn([Diagnostic::warning(
        "a machine runs, and the inventory does not know for whom",
        format!(
            "{what} was discovered {seen}. If a cluster of yours has it, the \
             inventory is older than your states, which give back what they know with this refresh. Else somebody else \
             configured it. Nobody claims it before it is seen {clean} again."
        ),
    )
    .at(Path::new("interfaces"))]);
}

fn warn_if_unseen(what: &str, found: &Found, record: &InstanceRecord, operation: &Operation<Clients>) {
    let is_host = record.ssh.is_some();
    let (summary, advice) = match found {
        Found::Machine(..) => return,
        Found::Silent(_) if is_host => (
            "a machine does not answer",
            "Is it up, and is its SSH server reachable from here? Apply again once it is.",
        ),
        Found::Refused(verdict) if is_host && verdict.reason == CONFIGURED => (
            "a machine is already configured",
            "Whoever delivered its payload takes it back. By hand: reset the host (kubeadm reset), and delete \
             /var/lib/kontinuum on it.",
        ),
        Found::Refused(_) if is_host => (
            "a machine was refused",
            "Check `interfaces` and `ssh` here. A host that was installed anew has another key: give it as `ssh.host_key`.",
        ),
        Found::Unknown(_) => (
            "a machine could not be looked at",
            "Check the provider's `ssh`, and `ssh` here. What is known of it stays.",
        ),
        Found::Silent(_) => (
            "a machine does not answer",
            "Is it booted into Talos Linux, and is tcp/50000 reachable from here? Apply again once it is.",
        ),
        Found::Refused(verdict) if verdict.reason == CONFIGURED => (
            "a machine is already configured",
            "It asks for a client certificate, so it is not in maintenance mode. Foreign machines are never touched: \
             reset it (talosctl reset) if it is to be taken, then apply again.",
        ),
        Found::Refused(_) => (
            "a machine was refused",
            "What answers there is not the machine that was meant. Check `interfaces` and `certificate_fingerprint`.",
        ),
    };
    let detail = format!("{what}: {}. {advice}", found.verdict().message);
    operation.warn([Diagnostic::warning(summary, detail).at(Path::new("interfaces"))]);
}

fn gone(what: &str) -> Diagnostics {
    Diagnostics::error(
        format!("{what} is no longer in the inventory"),
        "Somebody deleted its record. Refresh (tofu apply -refresh-only) and apply again.",
    )
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test fails by panicking")]
    use jiff::Timestamp;

    use super::super::testing;
    use super::*;
    use crate::clients::talos::Fingerprint;
    use crate::domain::condition::dated;
    use crate::domain::machine::{Facts, Link};
    use crate::domain::names::{Address, Label};
    use crate::domain::record::{Claim, MemberRecord};

    #[tokio::test]
    async fn the_plan_warns_of_an_endpoint_that_goes_where_no_pool_lists_its_machine() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let [pool, uid] = ["p", "a"].map(Uid::new);
        inventory.create("p", &pool, PoolRecord::new(1)).await.unwrap();
        let cluster = ClusterRecord {
            acknowledged: true,
            endpoint: Some("https://10.0.0.1:6443".to_owned()),
            members: [(uid.clone(), MemberRecord::new(Label::parse("a").unwrap(), true))].into(),
            ..ClusterRecord::new(pool.clone())
        };
        inventory.create("lab", &Uid::new("lab"), cluster).await.unwrap();
        let claim = Some(Claim { pool, pending: false });
        let record =
            InstanceRecord { claim, ..InstanceRecord::new(vec![Address::parse("10.0.0.1").unwrap()]) };
        inventory.create("a", &uid, record.clone()).await.unwrap();
        let operation = testing::operation(&inventory);
        Instances.plan_delete(Instance::imported("a", "a", &record), &operation).await.unwrap();
        let warned = format!("{:?}", operation.take_outcome().warnings);
        assert!(warned.contains("the endpoint of a cluster goes with a machine"), "{warned}");
    }

    #[tokio::test]
    async fn a_refresh_without_a_key_leaves_a_host_discovered() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let address = Address::parse("10.0.0.1").unwrap();
        let record = InstanceRecord {
            ssh: Some(Login { user: "root".to_owned(), port: 22, host_key: None }),
            conditions: dated(vec![discovery::discovered(&address)], &[], Timestamp::UNIX_EPOCH),
            facts: Some(Facts::new(address.clone())),
            acknowledged: true,
            ..InstanceRecord::new(vec![address])
        };
        let before = inventory.create("node-1", &Uid::new("1"), record).await.unwrap();
        let operation = testing::operation(&inventory);
        let prior = Instance::imported("node-1", before.uid.as_str(), &before.body);
        assert!(Instances.read(prior, &operation).await.unwrap().is_some());
        let after = inventory.find_by_uid::<InstanceRecord>(&before.uid).await.unwrap().unwrap();
        assert_eq!(after.body, before.body);
        let warned = format!("{:?}", operation.take_outcome().warnings);
        assert!(warned.contains("a machine could not be looked at"), "{warned}");
    }

    #[tokio::test]
    async fn a_second_name_is_refused_where_one_hardware_address_tells_the_machine() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let address = Address::parse("10.0.0.1").unwrap();
        let facts = |addresses: &[&str]| {
            let link = |address: &&str| Link {
                name: "eth0".to_owned(),
                mac_address: (*address).to_owned(),
                addresses: Vec::new(),
                dhcp: None,
            };
            Facts { links: addresses.iter().map(link).collect(), ..Facts::new(address.clone()) }
        };
        let known =
            InstanceRecord { facts: Some(facts(&["0a:1"])), ..InstanceRecord::new(vec![address.clone()]) };
        inventory.create("a", &Uid::new("a"), known).await.unwrap();
        let look = async |addresses: &[&str]| {
            let proof = Fingerprint::parse("AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=").unwrap();
            let found = Found::Machine(Box::new(facts(addresses)), proof.into());
            refuse_a_second_name(&inventory, "it", &Uid::new("b"), &found).await
        };
        let refused = look(&["0a:0", "0a:1"]).await.unwrap_err().to_string();
        assert!(refused.contains("it is the same machine as instance \"a\""), "{refused}");
        assert_eq!(look(&["0a:2"]).await, Ok(()));
    }
}
