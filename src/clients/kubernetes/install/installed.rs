//! A release as its records tell it.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use helm::release::{Record, Status};
use serde_json::{Value, json};

use super::super::client::Client;
use super::super::discovery::Kinds;
use super::super::error::Result;
use super::super::object::{Object, Reference};
use super::super::releases::History;
use super::manifests::{deletes_itself, read};
use crate::domain::addon::Secrets;

/// How the description of a revision begins to which `helm rollback` went back.
const ROLLBACK: &str = "Rollback to ";

/// A release as its newest record tells it.
///
/// `Debug` does not show its values, which may hold secrets.
#[derive(Clone, PartialEq)]
pub struct Installed {
    /// The revision, counted from 1.
    pub revision: u32,
    /// The state that the revision is in.
    pub status: Status,
    /// Who made the revision.
    pub maker: Maker,
    /// What it was made from, as [`inputs`](super::inputs) has it; none where that was not written down.
    pub made_from: Option<String>,
    /// The chart's version.
    pub version: String,
    /// The values it was made with.
    pub values: Value,
    /// Its objects, without hooks.
    pub objects: Vec<Reference>,
    /// Those of its objects that delete themselves once they have done their work.
    pub passing: BTreeSet<Reference>,
    /// What is not to be shown where its containers print it.
    pub secrets: Secrets,
}

impl Installed {
    /// Whether all of it was applied; else an attempt is unfinished or failed.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.status == Status::Deployed
    }
}

/// Who made a revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Maker {
    /// This program.
    Here,
    /// Helm, or what has Helm in it.
    Elsewhere,
    /// `helm rollback`, to this revision.
    Rollback(u32),
}

impl Maker {
    fn of(record: &Record, inputs: Option<&String>) -> Self {
        let to = record.info.description.strip_prefix(ROLLBACK).and_then(|to| to.trim().parse().ok());
        match (inputs, to) {
            (Some(_), _) => Self::Here,
            (None, Some(to)) => Self::Rollback(to),
            (None, None) => Self::Elsewhere,
        }
    }
}

/// A release that was read, and what from. Each look asks for it, and a record holds megabytes of YAML.
pub(in super::super) struct ReadRelease {
    history: History,
    /// They tell which of its objects live in namespaces.
    kinds: Arc<Kinds>,
    installed: Option<Installed>,
}

impl Client {
    /// The release as its newest record tells it; `None` when there is no record.
    ///
    /// # Errors
    /// When the server does not answer, or a record cannot be read.
    pub async fn installed(&self, namespace: &str, release: &str) -> Result<Option<Installed>> {
        let history = self.history(namespace, release).await?;
        let Some(newest) = history.keys().next_back().copied() else { return Ok(None) };
        let (kinds, key) = (self.kinds().await?, (namespace.to_owned(), release.to_owned()));
        if let Some(read) = self.read_releases.read().await.get(&key)
            && read.history == history
            && Arc::ptr_eq(&read.kinds, &kinds)
        {
            return Ok(read.installed.clone());
        }
        let installed = self.installed_as(namespace, release, newest).await?;
        self.read_releases
            .write()
            .await
            .insert(key, ReadRelease { history, kinds, installed: installed.clone() });
        Ok(installed)
    }

    async fn installed_as(&self, namespace: &str, release: &str, revision: u32) -> Result<Option<Installed>> {
        // Gone meanwhile means that someone uninstalls it: the next look tells more.
        let Some(latest) = self.revision(namespace, release, revision).await? else { return Ok(None) };
        if latest.record.info.status == Status::Uninstalled {
            return Ok(None);
        }
        let maker = Maker::of(&latest.record, latest.inputs.as_ref());
        let made_from = match maker {
            // It is a copy of that one.
            Maker::Rollback(to) => {
                self.revision(namespace, release, to).await?.and_then(|revision| revision.inputs)
            }
            Maker::Here | Maker::Elsewhere => latest.inputs,
        };
        self.describe(&latest.record, maker, made_from).await.map(Some)
    }

    pub(super) async fn describe(
        &self,
        record: &Record,
        maker: Maker,
        made_from: Option<String>,
    ) -> Result<Installed> {
        let objects = self.objects_of(record).await?;
        let passing = objects.iter().filter(|object| deletes_itself(object));
        Ok(Installed {
            revision: record.version,
            status: record.info.status,
            maker,
            made_from,
            version: record.chart.version().to_owned(),
            // A record leaves out values where there are none.
            values: if record.config.is_null() { json!({}) } else { record.config.clone() },
            passing: passing.map(|object| object.reference().clone()).collect(),
            secrets: secrets_given(record, &objects),
            objects: objects.iter().map(Object::reference).cloned().collect(),
        })
    }

    /// The objects of a release that have to be there: all but those that did their work and deleted themselves.
    ///
    /// # Errors
    /// When the server does not answer or does not let us.
    pub async fn staying(&self, installed: &Installed) -> Result<Vec<Reference>> {
        let mut staying = Vec::new();
        for reference in &installed.objects {
            if !installed.passing.contains(reference) || self.get(reference).await?.is_some() {
                staying.push(reference.clone());
            }
        }
        Ok(staying)
    }
}

/// The secrets that a release gives to its containers, by its values and in Secrets: `objects` are those of its manifest.
pub(super) fn secrets_given(record: &Record, objects: &[Object]) -> Secrets {
    let mut secrets = Secrets::of_values(&record.config);
    // What can't be read was told where it was applied.
    let hooks = record.hooks.iter().flat_map(|hook| read(&hook.path, &hook.manifest).unwrap_or_default());
    let hooks: Vec<Object> = hooks.collect();
    for object in objects.iter().chain(&hooks).filter(|object| object.reference().kind == "Secret") {
        secrets.add_logins(&object.clone().into_json());
    }
    secrets
}

impl fmt::Debug for Installed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Installed")
            .field("revision", &self.revision)
            .field("status", &self.status)
            .field("maker", &self.maker)
            .field("version", &self.version)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test fails by panicking")]
    use super::*;

    #[test]
    fn what_a_release_gives_to_its_containers_is_known_from_its_record() {
        let secret = |name: &str, password: &str| {
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": {"password": password}})
                .to_string()
        };
        let hook =
            json!({"name": "b", "kind": "Secret", "path": "b.yaml", "manifest": secret("b", "swordfish")});
        let record = json!({"name": "web", "namespace": "apps", "version": 1, "info": {"status": "deployed"},
            "config": {"auth": {"password": "hunter2"}}, "hooks": [hook]});
        let record: Record = serde_json::from_value(record).unwrap();
        let drawn = read("a.yaml", &secret("a", "correct horse")).unwrap();
        let told = secrets_given(&record, &drawn).taken_out_of("hunter2, correct horse, swordfish, apps");
        assert_eq!(told, "(sensitive), (sensitive), (sensitive), apps");
    }
}
