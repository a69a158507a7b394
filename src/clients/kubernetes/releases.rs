//! Helm's release records: one Secret a revision, as Helm 3 and 4 keep them
//! (<https://helm.sh/docs/topics/advanced/#storage-backends>).

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use helm::release::{OWNER_SELECTOR, Record, SECRET_KEY, SECRET_TYPE, secret_name};
use jiff::Timestamp;
use kube::api::ListParams;
use serde_json::{Value, json};

use super::client::Client;
use super::error::{Cause, Error, Result, attempt};
use super::object::{Object, Reference};
use super::resources::{Filter, Write, read};

/// The annotation of our own records: what they were made from, so that the same need not be applied again.
const INPUTS: &str = "kontinuum.sh/inputs";

/// The annotation of our own records that names the definitions of kinds in the chart's folder `crds/`, parted by spaces: a
/// record itself does not hold them.
const DEFINITIONS: &str = "kontinuum.sh/definitions";

/// The stored revisions of a release by their numbers, each with the version of its Secret: equal as long as nobody writes one.
pub(super) type History = BTreeMap<u32, String>;

/// One revision as it is stored.
#[derive(Debug, Clone)]
pub(super) struct Revision {
    pub(super) record: Record,
    /// What our own installation was made from; none of others'.
    pub(super) inputs: Option<String>,
    /// The names of the definitions in the chart's folder `crds/`, as far as the revision is our own.
    pub(super) definitions: BTreeSet<String>,
    /// The version of the Secret, so that nobody's change is overwritten.
    version: Option<String>,
}

impl Revision {
    /// A revision of our own that is not stored yet.
    pub(super) fn new(record: Record, inputs: String, definitions: BTreeSet<String>) -> Self {
        Self { record, inputs: Some(inputs), definitions, version: None }
    }

    /// The same in the place of an unfinished one. Where both are made from the same, it is one operation: begun when that
    /// was, and as far as that came.
    pub(super) fn in_place_of(mut self, begun: &Self) -> Self {
        self.version.clone_from(&begun.version);
        if self.inputs == begun.inputs {
            self.record.info.last_deployed = begun.record.info.last_deployed;
            self.record.info.description.clone_from(&begun.record.info.description);
        }
        self
    }
}

#[cfg(test)]
impl Revision {
    /// A revision as tests need it.
    pub(super) fn of(record: Record, inputs: Option<&str>) -> Self {
        Self { record, inputs: inputs.map(str::to_owned), definitions: BTreeSet::new(), version: None }
    }
}

impl Client {
    /// All stored revisions of a release, the oldest first.
    pub(super) async fn revisions(&self, namespace: &str, release: &str) -> Result<Vec<Revision>> {
        let filter = Filter {
            namespace: Some(namespace.to_owned()),
            labels: Some(format!("{OWNER_SELECTOR},name={release}")),
            ..Filter::default()
        };
        let secrets = self.list("v1", "Secret", &filter).await?;
        let mut revisions: Vec<_> = secrets.iter().map(decode).collect::<Result<_>>()?;
        revisions.sort_by_key(|revision| revision.record.version);
        Ok(revisions)
    }

    /// The newest stored revision of a release. Only its own record is transferred.
    pub(super) async fn newest_revision(&self, namespace: &str, release: &str) -> Result<Option<Revision>> {
        let Some(newest) = self.history(namespace, release).await?.into_keys().next_back() else {
            return Ok(None);
        };
        // Gone meanwhile means that someone uninstalls it: the next look tells more.
        self.revision(namespace, release, newest).await
    }

    /// Which revisions of a release are stored. Only metadata is transferred.
    pub(super) async fn history(&self, namespace: &str, release: &str) -> Result<History> {
        let doing = format!("list the revisions of release {release}");
        let secrets = Reference::namespaced("v1", "Secret", namespace, "");
        let labels = format!("{OWNER_SELECTOR},name={release}");
        let request = self.request_for(&doing, &secrets).await?;
        let list = self.json(&doing, request.list_metadata(&ListParams::default().labels(&labels))).await?;
        let items = list.get("items").and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default();
        let version = |item: &Value| {
            item.pointer("/metadata/resourceVersion").map(Value::to_string).unwrap_or_default()
        };
        Ok(items.iter().filter_map(|item| Some((revision_number(item)?, version(item)))).collect())
    }

    /// One revision of a release, if it is still kept.
    pub(super) async fn revision(
        &self,
        namespace: &str,
        release: &str,
        number: u32,
    ) -> Result<Option<Revision>> {
        let secret = Reference::namespaced("v1", "Secret", namespace, &secret_name(release, number));
        self.get(&secret).await?.as_ref().map(decode).transpose()
    }

    /// The namespaces and names of all releases that are installed, whoever installed them. Only metadata is transferred.
    ///
    /// # Errors
    /// When the server does not answer or does not let us.
    pub async fn releases(&self) -> Result<Vec<(String, String)>> {
        let doing = "list the releases";
        let request = self.request_for(doing, &Reference::cluster_wide("v1", "Secret", "")).await?;
        let labels = format!("{OWNER_SELECTOR},status=deployed");
        let list = self.json(doing, request.list_metadata(&ListParams::default().labels(&labels))).await?;
        let items = list.get("items").and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default();
        let text = |item: &Value, path: &str| item.pointer(path)?.as_str().map(str::to_owned);
        let named = |item| Some((text(item, "/metadata/namespace")?, text(item, "/metadata/labels/name")?));
        let mut releases: Vec<_> = items.iter().filter_map(named).collect();
        releases.sort();
        releases.dedup();
        Ok(releases)
    }

    /// Stores a new revision. That it exists already means that someone else works on the release.
    pub(super) async fn store_revision(&self, revision: Revision, now: Timestamp) -> Result<Revision> {
        let secret = encode(&revision, &revision.record.labels_created(now))?;
        let stored = self.create(&secret, Write::Now).await?;
        Ok(Revision { version: stored.resource_version().map(str::to_owned), ..revision })
    }

    /// Stores what became of a revision.
    pub(super) async fn update_revision(&self, revision: Revision, now: Timestamp) -> Result<Revision> {
        let secret = encode(&revision, &revision.record.labels_modified(now))?;
        let stored = self.replace(&secret).await?;
        Ok(Revision { version: stored.resource_version().map(str::to_owned), ..revision })
    }

    /// Forgets an old revision.
    pub(super) async fn forget_revision(&self, record: &Record) -> Result<()> {
        self.delete(&reference(record), None).await
    }
}

fn reference(record: &Record) -> Reference {
    Reference::namespaced("v1", "Secret", &record.namespace, &secret_name(&record.name, record.version))
}

fn encode(revision: &Revision, labels: &BTreeMap<String, String>) -> Result<Object> {
    let Revision { record, inputs, definitions, version } = revision;
    let reference = reference(record);
    let doing = attempt("write", &reference);
    let text = record.encode().map_err(|error| Error::new(&doing, Cause::Unreadable(error.to_string())))?;
    let mut secret = json!({
        "apiVersion": "v1", "kind": "Secret", "type": SECRET_TYPE,
        "metadata": {"name": reference.name, "namespace": record.namespace, "labels": labels},
        "data": {SECRET_KEY: BASE64.encode(text)},
    });
    if let Some(inputs) = inputs {
        secret["metadata"]["annotations"] = json!({INPUTS: inputs});
    }
    if !definitions.is_empty() {
        let names: Vec<&str> = definitions.iter().map(String::as_str).collect();
        secret["metadata"]["annotations"][DEFINITIONS] = json!(names.join(" "));
    }
    if let Some(version) = version {
        secret["metadata"]["resourceVersion"] = json!(version);
    }
    read(&doing, secret)
}

fn revision_number(secret: &Value) -> Option<u32> {
    secret.pointer("/metadata/labels/version")?.as_str()?.parse().ok()
}

fn decode(secret: &Object) -> Result<Revision> {
    let unreadable = |problem: String| {
        Error::new(attempt("read the release record", secret.reference()), Cause::Unreadable(problem))
    };
    let data =
        secret.text_at(&["data", SECRET_KEY]).ok_or_else(|| unreadable("it has no record".to_owned()))?;
    let text = BASE64.decode(data).map_err(|error| unreadable(error.to_string()))?;
    let text = String::from_utf8(text).map_err(|error| unreadable(error.to_string()))?;
    let record = Record::decode(&text).map_err(|error| unreadable(error.to_string()))?;
    Ok(Revision {
        record,
        inputs: secret.annotations().get(INPUTS).map(|inputs| (*inputs).to_owned()),
        definitions: secret
            .annotations()
            .get(DEFINITIONS)
            .into_iter()
            .flat_map(|names| names.split_whitespace())
            .map(str::to_owned)
            .collect(),
        version: secret.resource_version().map(str::to_owned),
    })
}
