//! The life of a record: adopted or made, acknowledged once a state has shown it, found again or made again.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::origin::Origin;
use super::report::inventory_failed;
use crate::clients::inventory::{Body, Inventory, InventoryError, Lease, Race, Stored};
use crate::domain::membership::recognise;
use crate::domain::names::{Label, Uid};
use crate::domain::record::{ClusterRecord, InstanceRecord, PoolRecord, Tombstone, Work};
use crate::plugin::{Attr, Diagnostic, Diagnostics, Operation, Path};

/// A record that a resource owns.
pub(super) trait Owned: Body + Clone + PartialEq + Sync {
    /// Whether a saved state has shown it.
    fn is_acknowledged(&self) -> bool;
    /// Remembers that one has.
    fn acknowledge(&mut self);
    /// Whether its creation came to an end.
    fn is_made(&self) -> bool;
    /// The workspace whose apply began it.
    fn workspace(&self) -> Option<&String>;
    /// Where that apply keeps its state.
    fn state(&self) -> Option<&String>;
    /// Remembers both.
    fn begun_by(&mut self, origin: &Origin);
}

macro_rules! owned {
    ($($body:ty),*) => {$(
        impl Owned for $body {
            fn is_acknowledged(&self) -> bool {
                self.acknowledged
            }
            fn acknowledge(&mut self) {
                self.acknowledged = true;
            }
            fn is_made(&self) -> bool {
                self.is_made()
            }
            fn workspace(&self) -> Option<&String> {
                self.workspace.as_ref()
            }
            fn state(&self) -> Option<&String> {
                self.state.as_ref()
            }
            fn begun_by(&mut self, origin: &Origin) {
                self.workspace.clone_from(&origin.workspace);
                self.state = Some(origin.state.clone());
            }
        }
    )*};
}
owned!(InstanceRecord, PoolRecord, ClusterRecord);

/// What a resource keeps beside its state.
///
/// Clients copy the private data of all instances of a resource for each of them (OpenTofu 1.12), so that what says nothing
/// is left out.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Private {
    /// The id of the inventory that held the record last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) inventory: Option<String>,
    /// Names of machines that a short pool could claim, as Read saw them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) free: Vec<String>,
    /// Whether Read saw a claim of the pool that was written, and neither settled nor dropped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) unsettled: bool,
    /// Members of a pool that Read found in the inventory, and no apply had brought into the state.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) unshown: Vec<Label>,
    /// When the certificates in the kubeconfig and the talosconfig end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) access_until: Option<Timestamp>,
    /// Versions that all machines of a cluster run and its attributes don't say, by attribute: these may follow.
    #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub(super) runs: std::collections::BTreeMap<String, String>,
    /// Which update of a cluster or a pool the state shows, by the number in its record. A killed provider never says it, nor does
    /// a client that died before it wrote its state.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(super) updates: u32,
    /// What the last create or update left to do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) unfinished: Option<String>,
    /// What the last Read found to be other than it was left, as far as an update can mend it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) drift: Option<String>,
}

impl Private {
    /// Of an operation.
    pub(super) fn of<D>(operation: &Operation<D>) -> Self {
        serde_json::from_slice(&operation.private()).unwrap_or_default()
    }

    /// Keeps it, if it changed: Read must echo what it did not change byte for byte.
    pub(super) fn keep<D>(&self, operation: &Operation<D>) {
        let changed = *self != Self::of(operation) || operation.private().is_empty();
        if changed && let Ok(bytes) = serde_json::to_vec(self) {
            operation.set_private(bytes);
        }
    }
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

/// The identity of a new record.
pub(super) fn fresh_uid() -> Uid {
    Uid::new(uuid::Uuid::new_v4().to_string())
}

/// Makes the record of a new resource, or adopts the one that an interrupted create left. `adopt` takes the found
/// body and says what it becomes, or why it can't be taken over.
pub(super) async fn begin<B: Owned>(
    inventory: &Inventory,
    what: &str,
    name: &str,
    mut fresh: B,
    adopt: impl Fn(&B) -> Result<B, String>,
) -> Result<Stored<B>, Diagnostics> {
    let here = Origin::here();
    fresh.begun_by(&here);
    let race = Race::begin();
    loop {
        let found = inventory.find::<B>(name).await.map_err(|error| inventory_failed(what, &error))?;
        let written = match found {
            None => inventory.create(name, &fresh_uid(), fresh.clone()).await,
            Some(found) if found.body.is_acknowledged() => {
                return Err(exists(what, "a saved state has shown it"));
            }
            // Its state has not shown it yet, but will: an apply of one workspace never goes on with another's.
            Some(found) if found.body.workspace() != here.workspace.as_ref() => {
                let other = found.body.workspace().map_or("default", String::as_str);
                return Err(exists(what, &format!("an apply of workspace {other:?} made it")));
            }
            // Nor with what another state is to show: a configuration that was copied has a state of its own. What was never
            // finished is in no state, and whoever applies it next goes on with it.
            Some(found)
                if found.body.is_made() && found.body.state().is_some_and(|state| *state != here.state) =>
            {
                return Err(exists(what, "an apply whose state is kept elsewhere made it"));
            }
            Some(found) => {
                let mut body = adopt(&found.body).map_err(|why| exists(what, &why))?;
                body.begun_by(&here);
                inventory.update(Stored { body, ..found }).await
            }
        };
        match written {
            Ok(stored) => return Ok(stored),
            // Somebody else wrote at the same moment: look again.
            Err(error) if race.goes_on(&error) => {}
            Err(error) => return Err(inventory_failed(what, &error)),
        }
    }
}

fn exists(what: &str, why: &str) -> Diagnostics {
    Diagnostic::error(
        format!("{what} exists already in the inventory"),
        format!(
            "It is not taken over, since {why}. Import it, or choose another name or another inventory. \
             create_before_destroy is not supported: a machine, a pool or a cluster cannot stand twice."
        ),
    )
    .at(Path::new("name"))
    .into()
}

/// What the inventory knows of a resource in the state.
#[derive(Debug)]
pub(super) enum Look<B> {
    /// Its record.
    Present(Stored<B>),
    /// It was deleted.
    Buried,
    /// Neither record nor tombstone: the inventory is another one, or lost it.
    Lost,
}

/// Looks for the record of a resource in the state, and acknowledges it.
pub(super) async fn look<B: Owned>(inventory: &Inventory, uid: &Uid) -> Result<Look<B>, InventoryError> {
    // `change` writes only what differs, so an acknowledged record is only read.
    match inventory.change::<B>(uid, Owned::acknowledge).await? {
        Some(stored) => Ok(Look::Present(stored)),
        None if inventory.is_buried(uid).await? => Ok(Look::Buried),
        None => Ok(Look::Lost),
    }
}

/// Whether there is anything to delete. Only what has a tombstone is gone: an inventory that doesn't know the object is a new one,
/// and what the object stands for may well be there.
pub(super) async fn is_there<B: Owned>(
    inventory: &Inventory,
    what: &str,
    uid: &Uid,
) -> Result<bool, Diagnostics> {
    match look::<B>(inventory, uid).await.map_err(|error| inventory_failed(what, &error))? {
        Look::Present(_) => Ok(true),
        Look::Buried => Ok(false),
        Look::Lost => Err(Diagnostics::error(
            format!("{what} is not in the inventory, and was not deleted there"),
            format!(
                "Looked in {} for uid {uid}. Is it the right inventory? A new one learns from the state what there is: refresh \
                 first (tofu apply -refresh-only), and destroy then without -refresh=false and without an older plan. Where \
                 the object is known to be gone, take it out of the state (tofu state rm). Nothing was changed.",
                inventory.location()
            ),
        )),
    }
}

/// Writes the record of a resource in the state again, where the inventory lost it. Never over a foreign record.
pub(super) async fn rebuild<B: Owned, D>(
    inventory: &Inventory,
    what: &str,
    name: &str,
    uid: &Uid,
    mut body: B,
    operation: &Operation<D>,
) -> Result<Option<Stored<B>>, Diagnostics> {
    body.acknowledge();
    let before = Private::of(operation).inventory;
    match inventory.create(name, uid, body).await {
        Ok(stored) => {
            let now = inventory.id().await.map_err(|error| inventory_failed(what, &error))?;
            let why = match before {
                Some(before) if Some(&before) != now.as_ref() => {
                    "This is another inventory than the last time: a new one, or the wrong one."
                }
                Some(_) | None => "It may be an older copy that was put back.",
            };
            operation.warn(Diagnostics::warning(
                "the inventory did not know an object of the state",
                format!(
                    "{what} (uid {uid}) was written again into {} from what the state says. {why} If it is the wrong one, \
                     correct the provider's `inventory` before the next apply.",
                    inventory.location()
                ),
            ));
            Ok(Some(stored))
        }
        Err(error) if error.is_conflict() => {
            operation.warn(Diagnostics::warning(
                "the inventory holds another object of the same name",
                format!(
                    "{what} of this state has uid {uid}; the inventory has another one under this name. Nothing was \
                     written. Is it the right inventory?"
                ),
            ));
            Ok(None)
        }
        Err(error) => Err(inventory_failed(what, &error)),
    }
}

/// Deletes a record and leaves its tombstone; that it is gone already is success.
pub(super) async fn bury<B: Owned>(inventory: &Inventory, what: &str, uid: &Uid) -> Result<(), Diagnostics> {
    bury_if::<B>(inventory, what, uid, |_| true).await.map(drop)
}

/// The same, unless somebody uses it now. Whether it is gone.
pub(super) async fn bury_if<B: Owned>(
    inventory: &Inventory,
    what: &str,
    uid: &Uid,
    is_free: impl Fn(&B) -> bool,
) -> Result<bool, Diagnostics> {
    let race = Race::begin();
    loop {
        let found = inventory.find_by_uid::<B>(uid).await.map_err(|error| inventory_failed(what, &error))?;
        let Some(found) = found else { return Ok(true) };
        if !is_free(&found.body) {
            return Ok(false);
        }
        let stone = Tombstone { kind: B::KIND, name: found.name.clone(), deleted: Timestamp::now() };
        match inventory.delete(&found, Some(&stone)).await {
            Ok(()) => return Ok(true),
            Err(error) if race.goes_on(&error) => {}
            Err(error) => return Err(inventory_failed(what, &error)),
        }
    }
}

/// The uid of a resource in the state.
pub(super) fn uid_of(uid: &Attr<String>) -> Result<Uid, Diagnostics> {
    uid.require(&Path::new("uid")).map(Uid::new)
}

/// There is nothing of that name to import.
pub(super) fn not_there(what: &str, inventory: &Inventory, example: &str) -> Diagnostics {
    Diagnostics::error(
        format!("{what} is not in the inventory"),
        format!(
            "Looked in {}. The id of an import is the object's name, or, to take over what runs already, {example}.",
            inventory.location()
        ),
    )
}

/// A create failed: what was begun is remembered, and the user learns how to go on and how to give it up.
pub(super) fn not_in_state(errors: Diagnostics) -> Diagnostics {
    errors
        .into_iter()
        .map(|mut diagnostic| {
            diagnostic.detail.push_str(
                "\n\nThe object is not in the state yet, but what was done is remembered in the inventory: apply again \
                 to go on from there. To give it up instead, import it by its name and destroy it.",
            );
            diagnostic
        })
        .collect()
}

/// The lease under which a cluster is worked on.
pub(super) fn lease_name(cluster: &Uid) -> String {
    format!("cluster {cluster}")
}

/// Gives a lease back.
pub(super) async fn give_back(lease: Lease) {
    if let Err(error) = lease.release().await {
        tracing::warn!(error = %error, "Failed to give back a lease; it ends by itself");
    }
}

/// Remembers again that a machine runs a cluster's configuration, where the inventory lost it.
pub(super) async fn configured_by(
    inventory: &Inventory,
    machine: &Uid,
    cluster: &Uid,
) -> Result<(), InventoryError> {
    inventory
        .change::<InstanceRecord>(machine, |record| {
            if record.work == Work::Untouched {
                recognise(record, cluster);
            }
        })
        .await
        .map(drop)
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::super::testing;
    use super::*;

    #[test]
    fn private_data_that_says_nothing_is_empty() {
        assert_eq!(serde_json::to_string(&Private::default()).unwrap(), "{}");
    }

    #[tokio::test]
    async fn a_machine_that_runs_was_given_up_by_an_older_inventory_unless_it_had_been_lost() {
        for rebuilt in [false, true] {
            let folder = tempfile::tempdir().unwrap();
            let inventory = testing::inventory(&folder);
            let (uid, pool) = (Uid::new("a"), Uid::new("p"));
            let released = Some(pool.clone());
            let record = InstanceRecord { released, rebuilt, ..InstanceRecord::new(Vec::new()) };
            inventory.create("a", &uid, record).await.unwrap();
            configured_by(&inventory, &uid, &Uid::new("c")).await.unwrap();
            let found = inventory.find_by_uid::<InstanceRecord>(&uid).await.unwrap().unwrap();
            assert_eq!(found.body.released, rebuilt.then_some(pool));
        }
    }

    #[tokio::test]
    async fn what_an_inventory_neither_holds_nor_buried_is_not_taken_for_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let refused = is_there::<PoolRecord>(&inventory, "a pool", &Uid::new("1")).await.unwrap_err();
        let expected = format!(
            "Error: a pool is not in the inventory, and was not deleted there: Looked in {} for uid 1. Is it the right \
             inventory? A new one learns from the state what there is: refresh first (tofu apply -refresh-only), and destroy \
             then without -refresh=false and without an older plan. Where the object is known to be gone, take it out of the \
             state (tofu state rm). Nothing was changed.",
            inventory.location()
        );
        assert_eq!(refused.to_string(), expected);
    }
}
