//! The inventory: where machines, claims, cluster records, leases and tombstones live.
//!
//! *Purpose*: what must outlive a process, whether or not Terraform saved its state.
//! *Guarantees*: a record is created once; an update or a deletion takes effect only on the revision that was read
//! (compare and swap); what was written outlives this process and its host's next second when the call returns.
//! *Assumptions*: nothing beyond [`Inventory`]'s five verbs and a wake-up; selectors run in [`crate::domain`].
//! *Errors*: [`InventoryError`]; a lost race is [`InventoryError::Conflict`] and never anything else.
//!
//! There are two stores: a file, and a namespace of a Kubernetes cluster.

mod error;
mod file;
#[cfg(any(test, fuzzing))]
pub(crate) mod fuzzing;
mod kubernetes;
mod lease;
mod location;
mod race;
mod store;

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use error::InventoryError;
pub use kubernetes::{Namespace, NamespaceChoice};
#[cfg(test)]
pub(crate) use lease::elsewhere::Elsewhere;
pub use lease::{Holder, Lease};
pub use location::{Environment, FilePlace, Location};
pub use race::Race;
pub use store::Revision;

use crate::domain::machine_configuration::Secret;
use crate::domain::names::Uid;
use crate::domain::record::{
    ClusterRecord, InstanceRecord, Kind, LeaseRecord, PoolRecord, SCHEMA_VERSION, Tombstone,
};
use store::{Row, Store};

/// A type that is the body of one kind of record.
pub trait Body: Serialize + DeserializeOwned + Send + 'static {
    /// The kind.
    const KIND: Kind;
}

impl Body for InstanceRecord {
    const KIND: Kind = Kind::Instance;
}
impl Body for PoolRecord {
    const KIND: Kind = Kind::InstancePool;
}
impl Body for ClusterRecord {
    const KIND: Kind = Kind::TalosCluster;
}
impl Body for LeaseRecord {
    const KIND: Kind = Kind::Lease;
}
impl Body for Tombstone {
    const KIND: Kind = Kind::Tombstone;
}

/// A record as it stood at one revision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored<B> {
    /// The record's name, unique within its kind.
    pub name: String,
    /// The record's identity.
    pub uid: Uid,
    /// The revision at which it was read or written.
    pub revision: Revision,
    /// What it says.
    pub body: B,
}

/// An inventory. Reading one that doesn't exist finds nothing; the first write creates it.
#[derive(Debug, Clone)]
pub struct Inventory {
    location: Location,
    store: Arc<Store>,
}

impl Inventory {
    /// An inventory at a place. Nothing is opened or created yet.
    #[must_use]
    pub fn new(location: Location) -> Self {
        Self { store: Arc::new(Store::new(&location)), location }
    }

    /// The same, where each request is a job of the runtime's blocking threads, in a namespace as in a file: whoever
    /// has the only such thread decides when a request is sent. Connections are `network`'s.
    #[cfg(test)]
    pub(crate) fn by_jobs(
        location: Location,
        network: &tokio::runtime::Handle,
    ) -> Result<Self, InventoryError> {
        Ok(Self { store: Arc::new(Store::by_jobs(&location, network)?), location })
    }

    /// The random id of this inventory: a replaced one has another. `None` when it doesn't exist yet.
    ///
    /// # Errors
    ///
    /// [`InventoryError`] when the store can't be read.
    pub async fn id(&self) -> Result<Option<String>, InventoryError> {
        self.store.id().await
    }

    /// The record of this name.
    ///
    /// # Errors
    ///
    /// [`InventoryError`] when the store can't be read or the record is of a newer schema.
    pub async fn find<B: Body>(&self, name: &str) -> Result<Option<Stored<B>>, InventoryError> {
        self.store.find(B::KIND, name).await?.map(decode).transpose()
    }

    /// All records of a kind, sorted by name.
    ///
    /// # Errors
    ///
    /// As [`Self::find`].
    pub async fn list<B: Body>(&self) -> Result<Vec<Stored<B>>, InventoryError> {
        self.store.list(B::KIND).await?.into_iter().map(decode).collect()
    }

    /// The record with this uid, whatever it is called now.
    ///
    /// # Errors
    ///
    /// As [`Self::find`].
    pub async fn find_by_uid<B: Body>(&self, uid: &Uid) -> Result<Option<Stored<B>>, InventoryError> {
        self.store.find_by_uid(B::KIND, uid.as_str()).await?.map(decode).transpose()
    }

    /// Writes a new record.
    ///
    /// # Errors
    ///
    /// [`InventoryError::Conflict`] when the name is taken; [`InventoryError`] when it can't be written.
    pub async fn create<B: Body>(&self, name: &str, uid: &Uid, body: B) -> Result<Stored<B>, InventoryError> {
        let row = encode(name, uid, Revision::none(), &body)?;
        let revision = self.store.create(row).await?;
        Ok(Stored { name: name.to_owned(), uid: uid.clone(), revision, body })
    }

    /// Writes a record anew if nobody did since it was read. A changed name renames it.
    ///
    /// # Errors
    ///
    /// [`InventoryError::Conflict`] when somebody did; [`InventoryError`] when it can't be written.
    pub async fn update<B: Body>(&self, stored: Stored<B>) -> Result<Stored<B>, InventoryError> {
        let row = encode(&stored.name, &stored.uid, stored.revision.clone(), &stored.body)?;
        let revision = self.store.update(row).await?;
        Ok(Stored { revision, ..stored })
    }

    /// Reads a record by uid, changes it and writes it, again and again until no other writer comes between.
    /// `None` when there is no such record. `change` says whether there is anything to write.
    ///
    /// # Errors
    ///
    /// [`InventoryError`] when it can't be read or written; [`InventoryError::Conflict`] when others came between for minutes.
    pub async fn change<B: Body + Clone + PartialEq>(
        &self,
        uid: &Uid,
        mut change: impl FnMut(&mut B) + Send,
    ) -> Result<Option<Stored<B>>, InventoryError> {
        self.change_by(uid, &mut change).await
    }

    /// Compiled once for each kind of record, and not for each of sixty callers.
    async fn change_by<B: Body + Clone + PartialEq>(
        &self,
        uid: &Uid,
        change: &mut (dyn FnMut(&mut B) + Send),
    ) -> Result<Option<Stored<B>>, InventoryError> {
        let race = Race::begin();
        loop {
            let Some(mut stored) = self.find_by_uid::<B>(uid).await? else { return Ok(None) };
            let before = stored.body.clone();
            change(&mut stored.body);
            if stored.body == before {
                return Ok(Some(stored));
            }
            match self.update(stored).await {
                // Another writer was faster: the store has moved on, so this loop makes progress overall.
                Err(error) if race.goes_on(&error) => {}
                done => return done.map(Some),
            }
        }
    }

    /// Deletes a record if nobody changed it since it was read, and leaves `tombstone` in the same moment.
    ///
    /// # Errors
    ///
    /// [`InventoryError::Conflict`] when somebody did; [`InventoryError`] when it can't be written.
    pub async fn delete<B: Body>(
        &self,
        stored: &Stored<B>,
        tombstone: Option<&Tombstone>,
    ) -> Result<(), InventoryError> {
        let row = encode(&stored.name, &stored.uid, stored.revision.clone(), &stored.body)?;
        let stone = tombstone
            .map(|stone| encode(stored.uid.as_str(), &stored.uid, Revision::none(), stone))
            .transpose()?;
        self.store.delete(row, stone).await
    }

    /// Whether a record with this uid was deleted.
    ///
    /// # Errors
    ///
    /// As [`Self::find`].
    pub async fn is_buried(&self, uid: &Uid) -> Result<bool, InventoryError> {
        Ok(self.find::<Tombstone>(uid.as_str()).await?.is_some())
    }

    /// The inventory's revision: it is another one after every write of anybody.
    ///
    /// # Errors
    ///
    /// As [`Self::find`].
    pub async fn revision(&self) -> Result<Revision, InventoryError> {
        self.store.revision().await
    }

    /// Returns once the inventory is no longer at the revision `since`, with the one that it is at then. Has no deadline of
    /// its own: race it against one.
    ///
    /// # Errors
    ///
    /// As [`Self::find`].
    pub async fn changed(&self, since: &Revision) -> Result<Revision, InventoryError> {
        self.store.changed(since).await
    }

    /// The location, for messages.
    #[must_use]
    pub fn location(&self) -> &Location {
        &self.location
    }

    /// The time by a clock that all who share the inventory read alike, once anything was read from it.
    pub(super) fn now(&self) -> Timestamp {
        self.store.now()
    }

    /// How many records there are of each kind, for messages.
    ///
    /// # Errors
    ///
    /// As [`Self::find`].
    pub async fn counts(&self) -> Result<BTreeMap<String, u64>, InventoryError> {
        self.store.counts().await
    }
}

fn encode<B: Body>(name: &str, uid: &Uid, revision: Revision, body: &B) -> Result<Row, InventoryError> {
    let body = serde_json::to_string(body).map_err(|source| InventoryError::Body {
        kind: B::KIND,
        name: name.to_owned(),
        source,
    })?;
    Ok(Row {
        kind: B::KIND,
        name: name.to_owned(),
        uid: uid.as_str().to_owned(),
        revision,
        schema_version: SCHEMA_VERSION,
        body: Secret::new(body),
    })
}

fn decode<B: Body>(row: Row) -> Result<Stored<B>, InventoryError> {
    if row.schema_version > SCHEMA_VERSION {
        return Err(InventoryError::NewerRecord {
            kind: B::KIND,
            name: row.name,
            version: row.schema_version,
        });
    }
    let body = serde_json::from_str(row.body.expose()).map_err(|source| InventoryError::Body {
        kind: B::KIND,
        name: row.name.clone(),
        source,
    })?;
    Ok(Stored { name: row.name, uid: Uid::new(row.uid), revision: row.revision, body })
}
