//! What an installation would change, before it does: objects as they were applied last, and as they would be.

use std::collections::BTreeSet;
use std::fmt;

use helm::release::Record;

use super::super::client::Client;
use super::super::error::Result;
use super::super::object::{Object, Reference};
use super::Installation;
use super::apply::is_same;
use super::decide::{Decision, decide, last_complete};
use super::manifests::{is_kept, of_release, placed, read};
use super::own_namespace::{is_own, labelled};
use crate::domain::addon::{Secrets, between};

/// What happens to an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ObjectChange {
    /// It is made.
    Made(Reference),
    /// It is deleted.
    Deleted(Reference),
    /// Fields of it change; each line tells one, without secrets.
    Changed(Reference, Vec<String>),
}

impl ObjectChange {
    /// Which object it is.
    #[must_use]
    pub const fn reference(&self) -> &Reference {
        match self {
            Self::Made(reference) | Self::Deleted(reference) | Self::Changed(reference, _) => reference,
        }
    }
}

impl fmt::Display for ObjectChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Made(reference) => write!(f, "+ {reference}"),
            Self::Deleted(reference) => write!(f, "- {reference}"),
            Self::Changed(reference, lines) => {
                write!(f, "~ {reference}")?;
                lines.iter().try_for_each(|line| write!(f, "\n    {line}"))
            }
        }
    }
}

impl Client {
    /// What installing this would change of what was applied last, object by object. Nothing is written.
    ///
    /// # Errors
    /// [`Cause::Chart`] for a chart that does not render; when the server does not answer.
    pub async fn preview(&self, wanted: &Installation) -> Result<Vec<ObjectChange>> {
        let revisions = self.revisions(&wanted.namespace, &wanted.release).await?;
        let (revision, is_upgrade) = match decide(&revisions, &wanted.inputs(), wanted.now) {
            Decision::Applied { .. } | Decision::Refuse(_) => return Ok(Vec::new()),
            Decision::Apply { revision, is_upgrade, .. } => (revision, is_upgrade),
        };
        let rendered = self.render(wanted, revision, is_upgrade).await?;
        let kinds = self.kinds().await?;
        let place = |objects| {
            labelled(placed(objects, &wanted.namespace, &kinds), &wanted.namespace, &wanted.namespace_labels)
        };
        // All at once: some may define the kinds of others.
        let after = place(of_release(&rendered)?);
        let complete = last_complete(&revisions);
        let before = match complete {
            Some(complete) => place(read(&complete.record.secret_name(), &complete.record.manifest)?),
            None => Vec::new(),
        };
        let mut secrets = secrets_of(before.iter().chain(&after));
        secrets.add_values(&wanted.values);
        complete.iter().for_each(|complete| secrets.add_values(&complete.record.config));
        Ok(changes(&before, &after, &wanted.namespace, &secrets))
    }

    /// What uninstalling a release would delete. Nothing is written.
    ///
    /// # Errors
    /// When the server does not answer, or a record cannot be read.
    pub async fn preview_removal(&self, namespace: &str, release: &str) -> Result<Vec<ObjectChange>> {
        let Some(latest) = self.newest_revision(namespace, release).await? else { return Ok(Vec::new()) };
        let objects = self.objects_of(&latest.record).await?;
        let going = objects.iter().filter(|object| !is_kept(object));
        Ok(going.map(|object| ObjectChange::Deleted(object.reference().clone())).collect())
    }

    pub(super) async fn objects_of(&self, record: &Record) -> Result<Vec<Object>> {
        let objects = read(&record.secret_name(), &record.manifest)?;
        Ok(placed(objects, &record.namespace, &*self.kinds().await?))
    }
}

/// What the Secrets among these objects hold.
pub(super) fn secrets_of<'a>(objects: impl IntoIterator<Item = &'a Object>) -> Secrets {
    let mut secrets = Secrets::default();
    for object in objects.into_iter().filter(|object| object.reference().kind == "Secret") {
        secrets.add_object(&object.clone().into_json());
    }
    secrets
}

/// From what was applied to what would be, in the order of the latter, what goes last. The release's namespace stays.
fn changes(before: &[Object], after: &[Object], namespace: &str, secrets: &Secrets) -> Vec<ObjectChange> {
    let wanted: BTreeSet<_> = after.iter().map(|object| object.reference().clone()).collect();
    let mut changes = Vec::new();
    for object in after {
        let reference = object.reference();
        let one = BTreeSet::from([reference.clone()]);
        match before.iter().find(|old| is_same(&one, old.reference())) {
            None => changes.push(ObjectChange::Made(reference.clone())),
            Some(old) => {
                let (old, new) = (old.clone().into_json(), object.clone().into_json());
                let lines: Vec<_> =
                    between(&old, &new).iter().map(|change| change.line(&reference.kind, secrets)).collect();
                if !lines.is_empty() {
                    changes.push(ObjectChange::Changed(reference.clone(), lines));
                }
            }
        }
    }
    let stays = |old: &Object| is_kept(old) || is_own(old.reference(), namespace);
    let going = before.iter().filter(|old| !stays(old) && !is_same(&wanted, old.reference()));
    changes.extend(going.map(|old| ObjectChange::Deleted(old.reference().clone())));
    changes
}
