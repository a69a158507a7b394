//! Installing and upgrading a chart's release, so that Helm sees a release of its own making.
//!
//! - Nothing but a hook's Job or Pod is waited for: objects are applied, the record says `deployed`, health is looked at
//!   elsewhere.
//! - May die anywhere and be run again: the pending record is ours to go on with, applying an object twice changes
//!   nothing, and what a dead attempt applied and the newest chart has not is removed. A try that may come right later leaves
//!   its record pending; only one that is refused makes a failed one, behind which the next try is another revision.
//! - What was applied from the same chart with the same values is not rendered again: what somebody changed in its objects
//!   is put right from the release's record.
//! - An object that exists and is not the release's is never taken over; all of them are named.

mod apply;
mod conflicts;
mod decide;
mod hooks;
mod installed;
mod lookup;
mod managed;
mod manifests;
mod own_namespace;
mod preconditions;
mod preview;
mod repair;
mod uninstall;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use helm::release::{Info, Record, RecordedChart, RecordedHook, Status};
use jiff::Timestamp;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::client::Client;
use super::error::{Cause, Error, Result};
use super::releases::Revision;
use apply::Prepared;
use decide::{Decision, UNDER_WAY, decide, forgettable, superseded, traces};
pub(super) use installed::ReadRelease;
pub use installed::{Installed, Maker};
use manifests::Owner;
pub use manifests::{objects, read_objects};
pub use preview::ObjectChange;

/// A chart to be installed as a release.
#[derive(Clone)]
pub struct Installation {
    /// The release's name.
    pub release: String,
    /// Its namespace, created when missing.
    pub namespace: String,
    /// Labels that the namespace has to have.
    pub namespace_labels: BTreeMap<String, String>,
    /// The chart.
    pub chart: Arc<helm::Chart>,
    /// The chart's digest.
    pub digest: String,
    /// The values.
    pub values: Value,
    /// Whether fields that another manager owns are taken from it.
    pub force_conflicts: bool,
    /// Objects that are left as they are where somebody changed them, as [`Reference`] writes them.
    pub ignore_drift: BTreeSet<String>,
    /// The time for the records and for templates that ask for it.
    pub now: Timestamp,
}

impl Client {
    /// Brings a release to what is wanted: installs, upgrades, goes on with an attempt that died, or sees that
    /// nothing is to be done.
    ///
    /// # Errors
    /// [`Cause::NotOurs`] names objects that belong to someone else, [`Cause::FieldConflicts`] fields that do,
    /// [`Cause::Held`] a release that someone else works on, [`Cause::Chart`] a chart that does not render or a hook that failed,
    /// [`Cause::NoSuchKind`] and [`Cause::NotFound`] what others may bring yet.
    pub async fn install(&self, wanted: &Installation) -> Result<Installed> {
        let inputs = wanted.inputs();
        let revisions = self.revisions(&wanted.namespace, &wanted.release).await?;
        let (revision, resume, is_upgrade) = match decide(&revisions, &inputs, wanted.now) {
            Decision::Refuse(text) => {
                return Err(Error::new(format!("install release {}", wanted.release), Cause::Held(text)));
            }
            Decision::Apply { revision, resume, is_upgrade } => (revision, resume, is_upgrade),
            Decision::Applied { revision, record } => {
                self.ensure_namespace(&wanted.namespace, &wanted.namespace_labels).await?;
                self.put_definitions_back(wanted, &revisions).await?;
                self.put_back(record, &wanted.namespace_labels, &wanted.ignore_drift).await?;
                self.tidy(&revisions, revision, wanted.now).await?;
                return self.describe(record, Maker::Here, Some(inputs)).await;
            }
        };
        let prepared = self.prepare(wanted, &traces(&revisions), revision, is_upgrade).await?;
        let pending = wanted.record(&prepared, revision, is_upgrade, &revisions);
        let pending = Revision::new(pending, inputs.clone(), prepared.definitions());
        let mut pending = self.begin(pending, &revisions, resume, wanted.now).await?;
        if let Err(error) = self.carry_out(&prepared, &mut pending, wanted.now).await {
            return Err(self.give_up(pending, error, wanted.now).await);
        }
        // Before the new one is deployed, as Helm does it: nobody looks at a release again that is what it should be.
        self.tidy(&revisions, revision, wanted.now).await?;
        let deployed = finished(pending, prepared.rendered.manifest_text, is_upgrade);
        let deployed = self.update_revision(deployed, wanted.now).await?;
        self.describe(&deployed.record, Maker::Here, Some(inputs)).await
    }

    /// Takes the release: who creates the record works on it. Older ones may be forgotten then, as Helm does it: the new one
    /// names all that they left.
    async fn begin(
        &self,
        pending: Revision,
        revisions: &[Revision],
        resume: bool,
        now: Timestamp,
    ) -> Result<Revision> {
        let begun = match revisions.last() {
            Some(latest) if resume => self.update_revision(pending.in_place_of(latest), now).await?,
            Some(_) | None => self.store_revision(pending, now).await?,
        };
        for old in forgettable(revisions, begun.record.version) {
            self.forget_revision(old).await?;
        }
        Ok(begun)
    }

    /// Puts definitions of a chart's folder `crds/` back that somebody deleted. That it renders is for these alone.
    async fn put_definitions_back(&self, wanted: &Installation, revisions: &[Revision]) -> Result<()> {
        let Some(latest) = revisions.last() else { return Ok(()) };
        if self.missing_definitions(latest, &wanted.ignore_drift).await?.is_empty() {
            return Ok(());
        }
        let revision = latest.record.version;
        let rendered = self.render(wanted, revision, revision > 1).await?;
        self.define_kinds(&rendered).await.map(drop)
    }

    /// Says in the record that an attempt was refused, so that Helm isn't locked out by it. What may come right by another try
    /// stays under way: a failed record would make that another revision.
    async fn give_up(&self, pending: Revision, error: Error, now: Timestamp) -> Error {
        if !error.is_refusal() {
            return error;
        }
        let mut failed = pending;
        failed.record.info.status = Status::Failed;
        // The cause is left out: a server's message may quote values.
        failed.record.info.description = format!("failed to {error}");
        if let Err(second) = self.update_revision(failed, now).await {
            tracing::debug!(error = %second, cause = %second.cause(), "the release record stays pending");
        }
        error
    }

    /// Puts older records into the state that Helm would have left them in.
    async fn tidy(&self, revisions: &[Revision], revision: u32, now: Timestamp) -> Result<()> {
        for mut older in superseded(revisions, revision) {
            older.record.info.status = Status::Superseded;
            self.update_revision(older, now).await?;
        }
        Ok(())
    }
}

impl Installation {
    fn inputs(&self) -> String {
        inputs(&self.digest, &self.values)
    }

    fn owner(&self) -> Owner {
        Owner { release: self.release.clone(), namespace: self.namespace.clone() }
    }

    fn record(&self, prepared: &Prepared, revision: u32, is_upgrade: bool, revisions: &[Revision]) -> Record {
        let rendered = &prepared.rendered;
        let first = revisions.iter().find_map(|revision| revision.record.info.first_deployed);
        Record {
            name: self.release.clone(),
            namespace: self.namespace.clone(),
            version: revision,
            info: Info {
                first_deployed: first.or(Some(self.now)),
                last_deployed: Some(self.now),
                status: if is_upgrade { Status::PendingUpgrade } else { Status::PendingInstall },
                description: UNDER_WAY.to_owned(),
                notes: rendered.notes.clone().unwrap_or_default(),
                ..Info::default()
            },
            chart: RecordedChart::of(&self.chart),
            config: self.values.clone(),
            manifest: prepared.manifest(),
            hooks: rendered.hooks.iter().map(RecordedHook::from).collect(),
            apply_method: "ssa".to_owned(),
        }
    }
}

impl fmt::Debug for Installation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Installation").field("release", &self.release).finish_non_exhaustive()
    }
}

/// What a record is compared by: a chart of the same digest with the same values is applied once.
#[must_use]
pub fn inputs(chart: &str, values: &Value) -> String {
    let mut digest = Sha256::new();
    digest.update(chart);
    digest.update([0]);
    digest.update(sorted(values).to_string());
    digest.finalize().iter().map(|byte| format!("{byte:02x}")).collect()
}

fn finished(pending: Revision, manifest: String, is_upgrade: bool) -> Revision {
    let mut deployed = pending;
    deployed.record.manifest = manifest;
    deployed.record.info.status = Status::Deployed;
    // Helm's own words.
    deployed.record.info.description =
        if is_upgrade { "Upgrade complete" } else { "Install complete" }.to_owned();
    deployed
}

/// The value with all keys in one order, whatever order the user wrote them in.
fn sorted(value: &Value) -> Value {
    match value {
        Value::Object(fields) => {
            let fields: BTreeMap<_, _> =
                fields.iter().map(|(key, value)| (key.clone(), sorted(value))).collect();
            Value::Object(fields.into_iter().collect())
        }
        Value::Array(items) => Value::Array(items.iter().map(sorted).collect()),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value.clone(),
    }
}
