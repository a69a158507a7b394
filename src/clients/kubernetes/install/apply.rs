//! Rendering a chart against the live cluster, and applying what comes out.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use helm::release::RecordedHook;
use helm::{Environment, HookEvent, Rendered};
use jiff::Timestamp;
use serde_json::Value;

use super::super::client::Client;
use super::super::error::{Cause, Error, Result};
use super::super::object::{Object, Reference};
use super::super::releases::Revision;
use super::super::resources::{Filter, Write};
use super::super::watch::Watched;
use super::hooks::{Hook, of_event, of_known_kinds};
use super::manifests::{Owner, groups, is_definition, is_kept, of_release, placed, read, trace};
use super::own_namespace::{is_own, labelled};
use super::{Installation, conflicts};
use crate::domain::addon::Secrets;

/// How many objects of one kind are on their way at once: enough to hide the round trips, and below what API
/// servers begin to hold back from one client.
pub(super) const AT_ONCE: usize = 8;

/// Between two looks at which kinds are served: API servers list a new one within a fraction of a second.
const DISCOVERY_PAUSE: Duration = Duration::from_millis(100);

/// How an object is applied.
#[derive(Debug, Clone, Copy)]
pub(super) enum Way {
    /// What others keep with other values stops it; what somebody merely edited is changed back.
    AsHelm,
    /// What others own with other values stays as it is.
    AroundOthers,
    /// What somebody edited is changed back; what others keep stays theirs.
    PutRight,
    /// What others own is taken from them.
    ByForce,
}

/// What is to be done, decided before anything is written.
pub(super) struct Prepared {
    pub(super) rendered: Rendered,
    owner: Owner,
    before: Vec<Hook>,
    objects: Vec<Object>,
    after: Vec<Hook>,
    /// Objects of earlier attempts that the chart does not have any more.
    leaving: Vec<Object>,
    /// Objects in which others may change what they like, as [`Reference`] writes them.
    ignored: BTreeSet<String>,
    /// Whether fields that another manager owns are taken from it.
    force_conflicts: bool,
    /// Whether somebody else wrote some of these objects, as Helm or its provider.
    is_taken_over: bool,
}

impl Prepared {
    /// What the revision's record says as long as it is not done: what was rendered, and all that is to go. So no attempt that
    /// dies has to be remembered by another record than the newest.
    pub(super) fn manifest(&self) -> String {
        let leaving: String = self.leaving.iter().map(trace).collect();
        format!("{}{leaving}", self.rendered.manifest_text)
    }

    /// The names of the definitions in the chart's folder `crds/`.
    pub(super) fn definitions(&self) -> BTreeSet<String> {
        let crds = self.rendered.crds.iter();
        crds.filter(|crd| crd.kind == "CustomResourceDefinition").map(|crd| crd.name.clone()).collect()
    }
}

impl Client {
    /// Renders, and finds out what stands in the way. Only the namespace and definitions of kinds (a chart's folder
    /// `crds/`, which templates may rest on) are written here.
    pub(super) async fn prepare(
        &self,
        wanted: &Installation,
        earlier: &[&Revision],
        revision: u32,
        is_upgrade: bool,
    ) -> Result<Prepared> {
        self.usable_namespace(&wanted.namespace).await?;
        let mut rendered = self.render(wanted, revision, is_upgrade).await?;
        if self.define_kinds(&rendered).await? {
            rendered = self.render(wanted, revision, is_upgrade).await?;
        }
        let kinds = self.refresh_kinds().await?;
        let place = |objects| placed(objects, &wanted.namespace, &kinds);
        let objects = place(of_release(&rendered)?);
        let events = if is_upgrade {
            (HookEvent::PreUpgrade, HookEvent::PostUpgrade)
        } else {
            (HookEvent::PreInstall, HookEvent::PostInstall)
        };
        let hooks: Vec<_> = rendered.hooks.iter().map(RecordedHook::from).collect();
        let before = of_event(&hooks, events.0, &wanted.namespace, &kinds)?;
        let after = of_event(&hooks, events.1, &wanted.namespace, &kinds)?;
        let mut known = BTreeMap::new();
        for Revision { record, .. } in earlier {
            let objects = place(read(&record.secret_name(), &record.manifest)?);
            known.extend(objects.into_iter().map(|object| (object.reference().clone(), object)));
        }
        let owner = wanted.owner();
        self.refuse_foreign(&objects, &known.keys().cloned().collect(), &owner).await?;
        // What runs behind the objects may need what these bring: operators define their kinds once they run.
        let judged = objects.iter().chain(of_known_kinds(&before)).collect::<Vec<_>>();
        self.refuse_homeless(&judged, &kinds, &owner).await?;
        // Not before: what only waits for others would make a namespace that one of them brings.
        self.ensure_own_namespace(wanted, &objects, &owner).await?;
        let all: BTreeSet<_> = objects.iter().map(|object| object.reference().clone()).collect();
        // A namespace that leaves the chart is still the one that the release is in.
        let is_leaving = |object: &Object| {
            !is_same(&all, object.reference()) && !is_own(object.reference(), &wanted.namespace)
        };
        let leaving = known.into_values().filter(is_leaving).collect();
        Ok(Prepared {
            rendered,
            owner,
            before,
            objects: labelled(objects, &wanted.namespace, &wanted.namespace_labels),
            after,
            leaving,
            ignored: wanted.ignore_drift.clone(),
            force_conflicts: wanted.force_conflicts,
            is_taken_over: earlier.iter().any(|revision| revision.inputs.is_none()),
        })
    }

    /// Applies everything, then removes what left the chart. `pending` is the revision's record, which says how far it came.
    pub(super) async fn carry_out(
        &self,
        prepared: &Prepared,
        pending: &mut Revision,
        now: Timestamp,
    ) -> Result<()> {
        self.run_first_hooks(pending, &prepared.before, now).await?;
        if prepared.is_taken_over {
            let references: Vec<_> =
                prepared.objects.iter().map(|object| object.reference().clone()).collect();
            stream::iter(references)
                .map(|reference| async move { self.adopt_fields(&reference).await })
                .buffer_unordered(AT_ONCE)
                .try_collect::<Vec<_>>()
                .await?;
        }
        let way = |object: &Object| match prepared.force_conflicts {
            _ if prepared.ignored.contains(&object.reference().to_string()) => Way::AroundOthers,
            true => Way::ByForce,
            false => Way::AsHelm,
        };
        let objects = prepared.objects.iter().map(|object| (way(object), object.clone()));
        self.apply_in_order(objects.collect(), &prepared.owner).await?;
        for object in prepared.leaving.iter().rev() {
            self.remove(object.reference(), &prepared.owner).await?;
        }
        self.run_hooks(&pending.record, &prepared.after).await
    }

    /// Applies objects as a release's: neighbours of one kind at once, and before the next.
    pub(super) async fn apply_in_order(&self, objects: Vec<(Way, Object)>, owner: &Owner) -> Result<()> {
        let mut defined = Vec::new();
        for group in groups(objects, |(_, object)| object) {
            let references = group.iter().map(|(_, object)| object.reference());
            defined.extend(references.filter(|reference| is_definition(reference)).cloned());
            let marked = group.into_iter().map(|(way, object)| (way, owner.mark(object)));
            stream::iter(marked.collect::<Vec<_>>())
                .map(|(way, object)| self.apply_once_served(object, way, &defined))
                .buffer_unordered(AT_ONCE)
                .try_collect::<Vec<_>>()
                .await?;
        }
        if defined.is_empty() {
            return Ok(());
        }
        // Whatever is installed next may ask for these kinds. One that the server does not take up fails no release, as with
        // Helm: what it lacks is told with the health of its objects.
        match self.established(&defined).await {
            Err(error) if matches!(error.cause(), Cause::Unfinished(_)) => Ok(()),
            done => done,
        }
    }

    pub(super) async fn render(
        &self,
        wanted: &Installation,
        revision: u32,
        is_upgrade: bool,
    ) -> Result<Rendered> {
        let refused =
            |problem: String| Error::new(format!("render release {}", wanted.release), Cause::Chart(problem));
        let values = helm::Values::from_json(&wanted.values).map_err(|error| refused(error.to_string()))?;
        let capabilities = self.capabilities().await?;
        let lookup = self.lookups();
        let mut seed = [0; 32];
        aws_lc_rs::rand::fill(&mut seed)
            .map_err(|_| refused("the system has no random numbers".to_owned()))?;
        let environment = Environment { now: wanted.now, seed };
        let release = helm::Release {
            name: wanted.release.clone(),
            namespace: wanted.namespace.clone(),
            revision,
            is_upgrade,
        };
        let chart = Arc::clone(&wanted.chart);
        let rendering = tokio::task::spawn_blocking(move || {
            helm::render(&chart, &values, &release, &capabilities, &lookup, &environment)
        });
        let rendered = rendering.await.map_err(|error| refused(error.to_string()))?;
        // A template that fails is quoted with the values that were put into it.
        rendered.map_err(|error| refused(Secrets::of_values(&wanted.values).taken_out_of(&chain(&error))))
    }

    /// Creates the kinds of a chart's `crds/` that are not there: as Helm, never changing one that is. Says whether
    /// there was anything to do.
    pub(super) async fn define_kinds(&self, rendered: &Rendered) -> Result<bool> {
        let mut created = Vec::new();
        for manifest in &rendered.crds {
            for definition in read(&manifest.path, &manifest.text)? {
                if self.get(definition.reference()).await?.is_none() {
                    self.apply(&definition, Write::Now).await?;
                    created.push(definition.reference().clone());
                }
            }
        }
        if !created.is_empty() {
            self.established(&created).await?;
        }
        Ok(!created.is_empty())
    }

    /// Applies definitions of kinds, and what comes with them, and waits until they are served.
    ///
    /// # Errors
    /// [`Cause::Invalid`] for a text that holds no objects, or what the server refuses.
    pub async fn define(&self, origin: &str, text: &str) -> Result<()> {
        let kinds = self.refresh_kinds().await?;
        let mut defined = Vec::new();
        for group in groups(placed(read(origin, text)?, "default", &kinds), |object| object) {
            for object in group {
                self.apply(&object, Write::Now).await?;
                defined.extend(Some(object.reference().clone()).filter(is_definition));
            }
        }
        self.established(&defined).await
    }

    /// Applies an object, of a kind that was defined a moment ago as well.
    async fn apply_once_served(&self, object: Object, way: Way, defined: &[Reference]) -> Result<()> {
        let apply = async || match way {
            Way::AsHelm => self.apply_over_edits(&object).await,
            Way::AroundOthers => self.apply_around(&object, Write::Now, |_| true).await.map(drop),
            Way::PutRight => self.apply_around(&object, Write::Now, conflicts::is_kept).await.map(drop),
            Way::ByForce => self.overrule(&object, Write::Now).await.map(drop),
        };
        let Err(error) = apply().await else { return Ok(()) };
        if defined.is_empty() || !matches!(error.cause(), Cause::NoSuchKind { .. }) {
            return Err(error);
        }
        self.established(defined).await?;
        apply().await
    }

    /// Waits, within one call's deadline, until the server serves what these definitions define.
    async fn established(&self, definitions: &[Reference]) -> Result<()> {
        let deadline = self.deadlines().call;
        tokio::time::timeout(deadline, self.served(definitions)).await.unwrap_or_else(|_| {
            let message =
                format!("the definitions of kinds were not taken up within {} s", deadline.as_secs());
            Err(Error::new("define kinds", Cause::Unfinished(message)))
        })
    }

    async fn served(&self, definitions: &[Reference]) -> Result<()> {
        let all = Watched::new("apiextensions.k8s.io/v1", "CustomResourceDefinition", Filter::default());
        let mut wakeups = self.wakeups(vec![all]);
        let (mut kinds, mut refused) = (Vec::new(), None);
        for reference in definitions {
            loop {
                let definition = self.get(reference).await?;
                if let Some(why) = definition.as_ref().and_then(refusal) {
                    refused = Some(format!("{reference} is not taken up: {why}"));
                    break;
                }
                if let Some(established) = definition.filter(is_established) {
                    kinds.extend(defined_kind(&established));
                    break;
                }
                wakeups.changed().await;
            }
        }
        // What is established is listed a moment later, and nothing tells when.
        let mut ticks = tokio::time::interval(DISCOVERY_PAUSE);
        loop {
            ticks.tick().await;
            let served = self.refresh_kinds().await?;
            if kinds.iter().all(|(api_version, kind)| served.find(api_version, kind).is_some()) {
                return refused
                    .map_or(Ok(()), |message| Err(Error::new("define kinds", Cause::Unfinished(message))));
            }
        }
    }

    /// Removes an object that left its chart: only the release's own, and none that asks to be kept.
    pub(super) async fn remove(&self, reference: &Reference, owner: &Owner) -> Result<()> {
        match self.get(reference).await? {
            Some(existing) if owner.objection(&existing).is_none() && !is_kept(&existing) => {
                self.delete(reference, existing.uid()).await
            }
            Some(_) | None => Ok(()),
        }
    }
}

/// Whether an object of the same group, kind, namespace and name is among `references`: versions of one API show the
/// same object.
pub(super) fn is_same(references: &BTreeSet<Reference>, reference: &Reference) -> bool {
    references.contains(reference)
        || references.iter().any(|other| {
            other.group() == reference.group()
                && other.kind == reference.kind
                && other.namespace == reference.namespace
                && other.name == reference.name
        })
}

fn is_established(definition: &Object) -> bool {
    condition(definition, "Established").is_some_and(|condition| condition["status"] == "True")
}

/// Why the server will not take up a definition: another one has its names.
fn refusal(definition: &Object) -> Option<String> {
    let names = condition(definition, "NamesAccepted").filter(|names| names["status"] == "False")?;
    (!is_established(definition)).then(|| names["message"].as_str().unwrap_or_default().to_owned())
}

fn condition<'a>(definition: &'a Object, kind: &str) -> Option<&'a Value> {
    let conditions = definition.at(&["status", "conditions"]).and_then(Value::as_array);
    conditions.into_iter().flatten().find(|condition| condition["type"] == kind)
}

/// The first version that a definition serves, and its kind.
fn defined_kind(definition: &Object) -> Option<(String, String)> {
    let group = definition.text_at(&["spec", "group"])?;
    let kind = definition.text_at(&["spec", "names", "kind"])?;
    let versions = definition.at(&["spec", "versions"])?.as_array()?;
    let served = versions.iter().find(|version| version.get("served") == Some(&Value::Bool(true)))?;
    Some((format!("{group}/{}", served.get("name")?.as_str()?), kind.to_owned()))
}

fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(source) = next {
        text = format!("{text}: {source}");
        next = source.source();
    }
    text
}
