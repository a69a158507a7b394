//! `kontinuum_talos_cluster`: pools become a running cluster with its addons.
//!
//! Create and update drive the cluster through the gates of [`crate::domain::cluster::gates`]; read looks and changes
//! nothing but the inventory; delete resets the machines and gives them back. All of them may be interrupted and run
//! again.

mod acts;
mod addons;
mod bootstrap;
mod cautions;
mod changes;
mod configuration;
mod current;
mod digests;
mod drift;
mod explanation;
mod foreign;
mod further;
mod gateway_api;
mod health;
mod image;
mod import;
mod judged;
mod looks;
mod members;
mod mirrors;
mod model;
mod news;
mod nodes;
mod objects;
mod parse;
mod plan;
mod preflight;
mod refused;
mod releases;
mod remembered;
mod rendering;
mod renewal;
mod running;
mod settling;
mod shown;
mod size;
mod stalled;
mod teardown;
mod upgraded;
mod work;
mod world;

use std::time::Duration;

use tokio::time::Instant;

pub use model::Cluster;
pub(super) use teardown::half_made;

use super::Clients;
use super::condition;
use super::records::{self, Look, Private, begin, give_back, is_there, look, uid_of};
use super::report::{chain, inventory_failed};
use super::under_way::{Patience, attended, taken};
use crate::clients::inventory::{InventoryError, Lease, Stored};
use crate::domain::machine_configuration::SecretsBundle;
use crate::domain::names::Uid;
use crate::domain::record::ClusterRecord;
use crate::plugin::{Change, Diagnostic, Diagnostics, Failure, Operation, Path, Resource};
use parse::Parsed;
use work::Work;

/// The resource.
#[derive(Debug)]
pub struct TalosClusters;

fn what(name: &str) -> String {
    format!("kontinuum_talos_cluster {name:?}")
}

fn named(cluster: &Cluster) -> String {
    what(cluster.name.known().map(String::as_str).unwrap_or_default())
}

impl Resource for TalosClusters {
    type Model = Cluster;
    type Data = Clients;
    const NAME: &'static str = "kontinuum_talos_cluster";
    const DESCRIPTION: &'static str = "A Kubernetes cluster on claimed machines: Talos configured and etcd \
        bootstrapped, Cilium and cert-manager installed and proven healthy. Create and update go through the same gates \
        in the same order, so that an interrupted apply is simply run again.";

    async fn validate(&self, config: Cluster, operation: &Operation<Clients>) -> Result<(), Diagnostics> {
        let mut wrong = Diagnostics::new();
        if !config.endpoint.is_null() && !config.vip.is_null() {
            wrong.push(
                Diagnostic::error(
                    "endpoint and vip are both given",
                    "With a VIP, the endpoint is https://VIP:6443. Give one of the two.",
                )
                .at(Path::new("vip")),
            );
        }
        match config.parse() {
            Ok(parsed) => {
                operation.warn(parse::newer_talos(&parsed.talos_version));
                let judged = judged::check(&config, &parsed);
                if judged.has_errors() {
                    wrong.extend(judged);
                } else {
                    operation.warn(judged);
                }
            }
            Err(more) => wrong.extend(more),
        }
        wrong.into_result(())
    }

    async fn plan(
        &self,
        change: Change<Cluster>,
        operation: &Operation<Clients>,
    ) -> Result<Cluster, Diagnostics> {
        let prior = change.prior.clone();
        let planned = plan::plan(change, &Private::of(operation))?;
        operation.warn(size::advice(prior.as_ref(), &planned));
        if prior.as_ref().is_some_and(|prior| plan::has_other_secrets(prior, &planned)) {
            operation.require_replacement(Path::new("machine_secrets"));
        }
        judged::check_planned(operation, prior.as_ref(), &planned).await?;
        // An inventory that can't be read now is the apply's concern.
        if let (Ok(clients), Ok(parsed)) = (operation.data(), planned.parse())
            && let Ok(found) = foreign::look(&clients.inventory, &named(&planned), &parsed).await
        {
            found.into_result(())?;
        }
        cautions::check(operation, prior.as_ref(), &planned).await?;
        gateway_api::check(operation, prior.as_ref(), &planned).await?;
        rendering::check(operation, prior.as_ref(), &planned).await?;
        changes::check(operation, prior.as_ref(), &planned).await?;
        objects::check(operation, prior.as_ref(), &planned).await;
        Ok(planned)
    }

    async fn plan_delete(&self, prior: Cluster, operation: &Operation<Clients>) -> Result<(), Diagnostics> {
        operation.warn(size::outlives(operation, &uid_of(&prior.uid)?).await?);
        Ok(())
    }

    async fn create(&self, planned: Cluster, operation: &Operation<Clients>) -> Result<Cluster, Diagnostics> {
        let parsed = planned.parse()?;
        let (what, clients) = (what(parsed.name.as_str()), operation.data()?);
        foreign::refuse(&clients.inventory, &what, &parsed).await?;
        let limit = parsed.limits.create;
        let deadline = Instant::now() + limit;
        let (lease, stored) = begun(clients, &what, &parsed, operation).await?;
        let work =
            Work { clients, what: &what, parsed: &parsed, planned: &planned, limit, deadline, operation };
        work.under(lease, async { Ok(stored) })
            .await
            .map(|done| done.shown(planned, None))
            .map_err(|(errors, _)| records::not_in_state(errors))
    }

    async fn read(
        &self,
        prior: Cluster,
        operation: &Operation<Clients>,
    ) -> Result<Option<Cluster>, Diagnostics> {
        let uid = uid_of(&prior.uid)?;
        let (what, clients) = (named(&prior), operation.data()?);
        let inventory = &clients.inventory;
        let stored = match look::<ClusterRecord>(inventory, &uid).await {
            Ok(Look::Present(stored)) => stored,
            Ok(Look::Buried) => return Ok(None),
            Ok(Look::Lost) => match remembered::again(inventory, &what, &uid, &prior, operation).await? {
                Some(stored) => stored,
                None => return Ok(Some(prior)),
            },
            Err(error) => {
                operation.warn(Diagnostics::warning(
                    "the inventory could not be read",
                    format!("{what} is shown as it was: {}", chain(&error)),
                ));
                return Ok(Some(prior));
            }
        };
        let failed = |error: InventoryError| inventory_failed(&what, &error);
        let id = inventory.id().await.map_err(failed)?;
        Private { inventory: id, ..Private::of(operation) }.keep(operation);
        let Some(parsed) = prior.remembered() else { return Ok(Some(prior)) };
        let (machines, _) = members::gather(inventory, &parsed).await.map_err(failed)?;
        let is_open = remembered::misses(inventory, &prior, &stored, &machines).await.map_err(failed)?;
        let (stored, machines) =
            remembered::completed(&what, &prior, &parsed, stored, machines, inventory).await?;
        let (machines, newcomers): (Vec<_>, Vec<_>) =
            machines.into_iter().partition(|machine| stored.body.members.contains_key(&machine.member.uid));
        note_drift(clients, &what, &parsed, &stored, (&machines, &newcomers), operation).await;
        if !is_open {
            note_departures(&prior, &stored.body, operation);
        }
        let known = is_open.then(|| prior.members.clone());
        let shown = prior.shown(&stored, &machines);
        let shown = Cluster { members: known.unwrap_or(shown.members), ..shown };
        renewal::renewed(shown, &what, &stored, &machines, operation).map(Some)
    }

    async fn update(
        &self,
        prior: Cluster,
        planned: Cluster,
        operation: &Operation<Clients>,
    ) -> Result<Cluster, Failure<Cluster>> {
        let parsed = planned.parse()?;
        let (what, clients) = (what(parsed.name.as_str()), operation.data()?);
        let uid = uid_of(&prior.uid)?;
        foreign::refuse(&clients.inventory, &what, &parsed).await?;
        let wanted = fresh_record(&parsed);
        let limit = parsed.limits.update;
        let deadline = Instant::now() + limit;
        // Nothing is written into the record of a cluster on which somebody else is at work.
        let patience = Patience::OwnApply(limit);
        let lease = taken(&clients.inventory, &what, &uid, patience, operation.stop()).await?;
        let shown = Private::of(operation).updates;
        let written = async {
            let written = clients.inventory.change::<ClusterRecord>(&uid, |record| {
                record.acknowledged = true;
                record.wanted_again();
                // No number that the state has, also where the inventory lost its own.
                record.updates = record.updates.max(shown) + 1;
                record.workers.clone_from(&wanted.workers);
                record.talos_version.clone_from(&wanted.talos_version);
                record.kubernetes_version.clone_from(&wanted.kubernetes_version);
                record.apply_mode.clone_from(&wanted.apply_mode);
            });
            written.await.map_err(|error| inventory_failed(&what, &error))?.ok_or_else(|| {
                let remedy =
                    "Somebody deleted its record. Refresh (tofu apply -refresh-only) and apply again.";
                Diagnostics::error(format!("{what} is no longer in the inventory"), remedy)
            })
        };
        let work =
            Work { clients, what: &what, parsed: &parsed, planned: &planned, limit, deadline, operation };
        match work.under(lease, written).await {
            Ok(done) => Ok(done.shown(planned, Some(&prior))),
            Err((errors, seen)) => {
                // Else a configuration that is set back to what the state says would leave it as it is now.
                let unfinished = Some("an update did not end".to_owned());
                Private { unfinished, ..Private::of(operation) }.keep(operation);
                Err(match seen {
                    // What was observed may be shown; what was planned may not, or the work would be lost.
                    Some(record) => Failure::observed(errors, observed(prior, &record)),
                    None => errors.into(),
                })
            }
        }
    }

    async fn delete(&self, prior: Cluster, operation: &Operation<Clients>) -> Result<(), Diagnostics> {
        let uid = uid_of(&prior.uid)?;
        let (what, clients) = (named(&prior), operation.data()?);
        let limit = prior.remembered().map_or(Duration::from_secs(30 * 60), |parsed| parsed.limits.delete);
        let deadline = Instant::now() + limit;
        if !is_there::<ClusterRecord>(&clients.inventory, &what, &uid).await? {
            return Ok(());
        }
        let claims = remembered::claims(&clients.inventory, &prior).await;
        claims.map_err(|error| inventory_failed(&what, &error))?;
        let going = teardown::cluster(clients, &what, &uid, |_| true, deadline, operation);
        attended(&what, "Still waiting for machines to reset themselves", operation.stop(), going).await
    }

    async fn import(&self, id: &str, operation: &Operation<Clients>) -> Result<Cluster, Diagnostics> {
        import::import(id, operation).await
    }
}

/// Looks what the machines of a cluster that stands run, warns of what is not as it was left, and keeps what an update
/// can mend for the next plan: also that machines of its pools are discovered that were not when it was applied last.
async fn note_drift(
    clients: &Clients,
    what: &str,
    parsed: &Parsed,
    record: &Stored<ClusterRecord>,
    (machines, newcomers): (&[members::Machine], &[members::Machine]),
    operation: &Operation<Clients>,
) {
    let private = Private::of(operation);
    let (mut record, mut found, mut objects) = (record.clone(), Vec::new(), Vec::new());
    let mut versions = upgraded::Versions::default();
    if record.body.bootstrapped
        && !record.body.deleting
        && let Ok(access) = super::leave::access_of(what, &record)
    {
        let unapproved = async {
            if parsed.serving_certificates { drift::unapproved(machines, &access).await } else { Vec::new() }
        };
        let changed = objects::drifted(clients, parsed, &record.body, machines, &access);
        let (looks, unapproved, changed) =
            tokio::join!(drift::look(machines, &record.body, &access.talos), unapproved, changed);
        objects = changed;
        versions = upgraded::versions(parsed, machines.len(), &looks.runs);
        drift::note_disks(&clients.inventory, &looks.drifts).await;
        (record, found) =
            upgraded::told_apart(&clients.inventory, &record, parsed, machines, looks.drifts).await;
        found.extend(unapproved.into_iter().chain(drift::left_half_way(machines, &record.body)));
    }
    if !versions.newer.is_empty() {
        let summary = "machines run newer versions than the configuration says";
        let detail = format!("{what}: {}.\n\nNothing is taken down a version.", versions.newer.join(".\n"));
        operation.warn([Diagnostic::warning(summary, detail)]);
    }
    let (silent, moved): (Vec<_>, Vec<_>) =
        found.into_iter().partition(|drift| matches!(drift.kind, drift::Kind::Silent { .. }));
    let base = changes::Base::recorded(&record, Vec::new(), Vec::new());
    let differs = |drift: &drift::Drift| {
        let drift::Kind::Changed(runs) = &drift.kind else { return String::new() };
        let machine = machines.iter().find(|machine| machine.member.uid == drift.uid);
        let listing =
            base.as_ref().zip(machine).map(|(base, machine)| changes::listing(base, parsed, machine, runs));
        listing.filter(|text| !text.is_empty()).map(|text| format!("\n{text}")).unwrap_or_default()
    };
    let lines = |drifts: &[drift::Drift]| {
        let line = |drift| format!("{what}: {drift}.{}", differs(drift));
        drifts.iter().map(line).collect::<Vec<_>>().join("\n")
    };
    if !silent.is_empty() {
        let summary = "a machine of a cluster does not answer";
        operation
            .warn([Diagnostic::warning(summary, format!("{}\nNothing follows from it.", lines(&silent)))]);
    }
    if !moved.is_empty() {
        let remedy = "The next apply puts right what it can: it sends a changed machine its configuration, and approves what waits \
                      for it. A machine that was exchanged or reset by hand is replaced by `-replace` of its kontinuum_instance; \
                      one that was reset is also configured anew under the `certificate_fingerprint` that its console shows.";
        operation.warn([Diagnostic::warning(
            "a machine of a cluster is not as it was left",
            format!("{}\n{remedy}", lines(&moved)),
        )]);
    }
    let mut mendable: Vec<_> =
        moved.iter().filter(|drift| drift.kind.is_mendable()).map(ToString::to_string).collect();
    mendable.extend(newcomers.iter().map(|new| format!("machine {} has not joined yet", new.member.name)));
    if record.body.deleting {
        operation.warn([Diagnostic::warning(
            "a cluster was destroyed in part",
            format!(
                "{what}: its destruction began and did not end. Destroy it again, or apply it: machines that were reset are \
                 configured anew, as long as more than half of its control planes were left."
            ),
        )]);
        mendable.push("its destruction began and did not end".to_owned());
    }
    // One that failed has said so in the state, and makes the next plan an update by itself.
    if record.body.updates > private.updates && private.unfinished.is_none() {
        operation.warn([Diagnostic::warning(
            "an update of a cluster was cut off",
            format!(
                "{what}: the state does not show what its last update came to. It was killed, or is at work still. The next apply \
                 puts everything right, also where the configuration is again what it was before. If another state has the same \
                 cluster, take it out of one of them (tofu state rm)."
            ),
        )]);
        mendable.push("its last update was cut off".to_owned());
    }
    if !objects.is_empty() {
        let detail = format!(
            "{what}:\n{}\n\nThe next apply puts this right: made (+), changed (~), before -> after. What somebody else is to \
             change belongs into ignore_drift.",
            objects::listed(&objects)
        );
        operation.warn([Diagnostic::warning("objects of addons are not as they were applied", detail)]);
        mendable.extend(objects.iter().map(ToString::to_string));
    }
    let drift = (!mendable.is_empty()).then(|| mendable.join("; "));
    Private { drift, runs: versions.common, ..private }.keep(operation);
}

/// Makes the next plan an update where a machine has left since the state was written. Its pool may take the same machine again in
/// that apply, and then nothing that the cluster is given differs.
fn note_departures(prior: &Cluster, record: &ClusterRecord, operation: &Operation<Clients>) {
    let mut private = Private::of(operation);
    let left = prior.remembered_members().into_iter().find(|(uid, _)| !record.members.contains_key(uid));
    private.drift =
        private.drift.or_else(|| left.map(|(_, member)| format!("machine {} has left", member.name)));
    private.keep(operation);
}

/// What a failed update may show: conditions as they were seen, all else as it was.
fn observed(prior: Cluster, record: &ClusterRecord) -> Cluster {
    Cluster { conditions: condition::listed(&record.conditions), ..prior }
}

fn fresh_record(parsed: &Parsed) -> ClusterRecord {
    ClusterRecord {
        workers: parsed.workers.iter().map(|(key, pool)| (key.clone(), pool.uid.clone())).collect(),
        talos_version: Some(parsed.talos_version.tag()),
        kubernetes_version: Some(parsed.kubernetes_version.to_string()),
        vip: parsed.vip.map(|vip| vip.to_string()),
        endpoint: parsed.endpoint.as_ref().map(ToString::to_string),
        secrets: parsed.secrets.as_ref().map(SecretsBundle::to_yaml),
        apply_mode: Some(parsed.apply_mode.as_str().to_owned()),
        ..ClusterRecord::new(parsed.control_plane.uid.clone())
    }
}

/// Makes the record of a new cluster, or takes over what an interrupted create left, under the lease: nothing is written into the
/// record of a cluster on which somebody is at work.
async fn begun(
    clients: &Clients,
    what: &str,
    parsed: &Parsed,
    operation: &Operation<Clients>,
) -> Result<(Lease, Stored<ClusterRecord>), Diagnostics> {
    let inventory = &clients.inventory;
    let take = async |uid: &Uid| {
        let patience = Patience::OwnApply(parsed.limits.create);
        taken(inventory, what, uid, patience, operation.stop()).await.map_err(records::not_in_state)
    };
    let (name, fresh) = (parsed.name.as_str(), fresh_record(parsed));
    let found = inventory.find::<ClusterRecord>(name).await;
    let found = found.map_err(|error| records::not_in_state(inventory_failed(what, &error)))?;
    let held = match found.filter(|found| !found.body.acknowledged) {
        Some(found) => Some((take(&found.uid).await?, found.uid)),
        None => None,
    };
    let stored = begin(inventory, what, name, fresh.clone(), |found| match held {
        Some(_) => adopted(found, &fresh),
        None => Err("another apply began it just now".to_owned()),
    });
    let stored = stored.await;
    // Whoever had the lease may have given that cluster up: then this is another one, with a lease of its own.
    let is_its = |uid: &Uid| stored.as_ref().is_ok_and(|stored| stored.uid == *uid);
    let held = match held {
        Some((lease, uid)) if is_its(&uid) => Some(lease),
        Some((lease, _)) => {
            give_back(lease).await;
            None
        }
        None => None,
    };
    let stored = stored?;
    let lease = match held {
        Some(lease) => lease,
        None => take(&stored.uid).await?,
    };
    Ok((lease, stored))
}

/// What an interrupted create left is taken over where it is the same cluster: the same pools, and after bootstrap the
/// same endpoint. All else may have been edited, but for the secrets once a machine has them.
fn adopted(found: &ClusterRecord, fresh: &ClusterRecord) -> Result<ClusterRecord, String> {
    if found.control_plane != fresh.control_plane || found.workers != fresh.workers {
        return Err("the cluster of this name that an earlier apply began has other pools".to_owned());
    }
    let begun = found.etcd.bootstrap_sent.is_some() || found.etcd.seen;
    if begun && fresh.endpoint.is_some() && found.endpoint != fresh.endpoint {
        return Err(
            "the cluster of this name that an earlier apply bootstrapped has another endpoint".to_owned()
        );
    }
    let mut record = ClusterRecord {
        talos_version: fresh.talos_version.clone(),
        kubernetes_version: fresh.kubernetes_version.clone(),
        apply_mode: fresh.apply_mode.clone(),
        vip: fresh.vip.clone(),
        ..found.clone()
    };
    let is_given = begun || !found.members.is_empty();
    if fresh.secrets.is_some() && found.secrets.is_some() && fresh.secrets != found.secrets && is_given {
        return Err(
            "the cluster of this name that an earlier apply began has machines with other secrets: without \
                    `machine_secrets` it goes on with these"
                .to_owned(),
        );
    }
    if !begun {
        record.endpoint = fresh.endpoint.clone().or(record.endpoint);
    }
    if !is_given {
        record.secrets = fresh.secrets.clone().or(record.secrets);
        // Decided by machines that are there when the first one is configured; an apply without any decided nothing.
        record.contract = None;
    }
    record.wanted_again();
    Ok(record)
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::super::testing;
    use super::*;
    use crate::domain::machine_configuration::Secret;
    use crate::domain::names::Label;
    use crate::domain::record::MemberRecord;

    fn record(secrets: &str) -> ClusterRecord {
        let parsed = Cluster::minimal().parse().unwrap();
        ClusterRecord { secrets: Some(Secret::new(secrets)), ..fresh_record(&parsed) }
    }

    #[test]
    fn secrets_that_a_machine_has_are_not_exchanged() {
        let (mut found, given) = (record("made"), record("given"));
        assert_eq!(adopted(&found, &given).unwrap().secrets, given.secrets, "nobody has them yet");
        let member = MemberRecord { proven: true, ..MemberRecord::new(Label::parse("cp-1").unwrap(), true) };
        found.members.insert(Uid::new("m"), member);
        let refused = adopted(&found, &given).unwrap_err();
        assert!(refused.contains("has machines with other secrets"), "{refused}");
        let none = ClusterRecord { secrets: None, ..given };
        assert_eq!(adopted(&found, &none).unwrap().secrets, found.secrets);
    }

    #[test]
    fn an_apply_without_any_machine_does_not_decide_which_form_machines_are_to_take() {
        let fresh = record("made");
        let mut found = ClusterRecord { contract: Some("1.13".to_owned()), ..fresh.clone() };
        assert_eq!(adopted(&found, &fresh).unwrap().contract, None);
        let member = MemberRecord::new(Label::parse("cp-1").unwrap(), true);
        found.members.insert(Uid::new("m"), member);
        assert_eq!(adopted(&found, &fresh).unwrap().contract.as_deref(), Some("1.13"), "it has that form");
    }

    #[test]
    fn an_update_that_was_killed_is_gone_on_with_also_where_the_configuration_is_set_back() {
        testing::on_a_worker(killed_update);
    }

    async fn killed_update() {
        let folder = tempfile::tempdir().unwrap();
        let (inventory, uid) = (testing::inventory(&folder), Uid::new("c"));
        inventory.create("c", &uid, ClusterRecord::new(Uid::new("p"))).await.unwrap();
        let cluster = Cluster { uid: "c".into(), ..Cluster::minimal() };
        // What a refresh leaves for the plan, by what the state has beside it.
        let refreshed = async |kept: Private| {
            let operation = testing::operation(&inventory);
            kept.keep(&operation);
            let stored = inventory.find_by_uid::<ClusterRecord>(&uid).await.unwrap().unwrap();
            let (clients, parsed) = (operation.data().unwrap(), cluster.parse().unwrap());
            note_drift(clients, "it", &parsed, &stored, (&[], &[]), &operation).await;
            Private::of(&operation).drift
        };
        assert_eq!(refreshed(Private::default()).await, None);
        // Without a machine it soon ends. What it says then would never come from a process that was killed.
        let operation = testing::operation(&inventory);
        assert!(TalosClusters.update(cluster.clone(), cluster.clone(), &operation).await.is_err());
        assert_eq!(refreshed(Private::default()).await.as_deref(), Some("its last update was cut off"));
        let shown = Private { updates: 1, ..Private::default() };
        assert_eq!(refreshed(shown).await, None, "the state shows what it came to");
    }
}
