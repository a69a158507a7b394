//! The inventory as a witness: triggers in its file write down what each transaction changes, and hold one before it is
//! committed.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use kontinuum::clients::inventory::{Environment, Inventory, Location};
use kontinuum::domain::names::Uid;
use kontinuum::domain::record::PoolRecord;
use libtest_mimic::Failed;
use rusqlite::{Connection, OptionalExtension, params};
use serde_json::Value;

use super::acts::{Act, Seen, Witness};

/// What makes a witness of an inventory.
const TRIGGERS: &str = include_str!("witness.sql");

/// An inventory's file with its triggers.
pub(crate) struct Revisions {
    connection: Connection,
    path: PathBuf,
}

impl Revisions {
    /// Makes the inventory, so that its very first revision is seen.
    pub(crate) async fn of(path: &Path) -> Result<Self, Failed> {
        let place = Location::choose(path.to_str(), &Environment::default())?;
        let inventory = Inventory::new(place);
        let pool = PoolRecord::new(0);
        let made = inventory.create("first", &Uid::new("first"), pool).await?;
        inventory.delete(&made, None).await?;
        let connection = Connection::open(path)?;
        connection.execute_batch(TRIGGERS)?;
        Ok(Self { connection, path: path.to_owned() })
    }

    /// How many acts there were so far.
    pub(crate) fn count(&self) -> Result<i64, Failed> {
        Ok(self.connection.query_row("SELECT coalesce(max(number), 0) FROM act", [], |row| row.get(0))?)
    }

    /// What was seen after these many acts.
    pub(crate) fn seen(&self, since: i64) -> Result<Vec<Seen>, Failed> {
        let mut rows =
            self.connection.prepare("SELECT at, what FROM act WHERE number > ?1 ORDER BY number")?;
        let rows = rows.query_map([since], |row| Ok((row.get::<_, f64>(0)?, row.get(1)?)))?;
        rows.map(|row| {
            let (at, what) = row?;
            let at = Timestamp::from_microsecond((at * 1e6) as i64)?;
            Ok(Seen { at, witness: Witness::Inventory, what })
        })
        .collect()
    }

    /// How many different secrets the cluster's record held since these many acts.
    pub(crate) fn secrets(&self, since: i64) -> Result<u32, Failed> {
        let count = "SELECT count(DISTINCT secrets) FROM act WHERE number > ?1";
        Ok(self.connection.query_row(count, [since], |row| row.get(0))?)
    }

    /// Has the transactions of these acts run without an end (`before`), or else the one that follows each take a while. Nobody
    /// may be held just now: that ends with its process only.
    pub(crate) fn hold(&self, acts: &[Act], before: bool) -> Result<(), Failed> {
        let transaction = self.connection.unchecked_transaction()?;
        transaction.execute("DELETE FROM held", [])?;
        for act in acts {
            transaction.execute(
                "INSERT INTO held SELECT NULL, ?1, ?2 + (SELECT count(*) FROM act WHERE what = ?1), ?3",
                params![act.what, u32::try_from(act.number)?, before],
            )?;
        }
        transaction.commit()?;
        // From here on the log beside the file grows by what is new.
        self.connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |_| Ok(()))?;
        Ok(())
    }

    /// The act whose transaction is held, as the end of the log beside the file tells.
    pub(crate) fn held(&self) -> Result<Option<String>, Failed> {
        let log = File::open(self.path.with_extension("db-wal"))?;
        let mut end = [0; 256];
        let start = log.metadata()?.len().saturating_sub(end.len() as u64);
        log.read_at(&mut end, start)?;
        let end = String::from_utf8_lossy(&end);
        let Some(id) = end.split(" is held ").nth(1) else { return Ok(None) };
        Ok(self
            .connection
            .query_row("SELECT what FROM held WHERE id = ?1", [id], |row| row.get(0))
            .optional()?)
    }

    /// Loses all records, which is no act of anybody.
    pub(crate) fn forget(&self) -> Result<(), Failed> {
        self.forget_where("true")
    }

    /// Loses the machines and pools that no state has ever shown.
    pub(crate) fn forget_begun(&self) -> Result<(), Failed> {
        self.forget_where("kind IN ('Instance', 'InstancePool') AND NOT coalesce(body ->> 'acknowledged', 0)")
    }

    /// Loses all leases.
    pub(crate) fn forget_leases(&self) -> Result<(), Failed> {
        self.forget_where("kind = 'Lease'")
    }

    fn forget_where(&self, meant: &str) -> Result<(), Failed> {
        let so_far = self.count()?;
        self.connection.execute(&format!("DELETE FROM record WHERE {meant}"), [])?;
        self.connection.execute("DELETE FROM act WHERE number > ?1", [so_far])?;
        Ok(())
    }

    /// All records but tombstones: kind, name, uid and body.
    pub(crate) fn records(&self) -> Result<Vec<Record>, Failed> {
        let mut rows = self.connection.prepare(
            "SELECT kind, name, uid, body FROM record WHERE kind != 'Tombstone' ORDER BY kind, name",
        )?;
        let rows = rows.query_map([], |row| {
            Ok((row.get::<_, String>(0)?, row.get(1)?, row.get(2)?, row.get::<_, String>(3)?))
        })?;
        rows.map(|row| {
            let (kind, name, uid, body) = row?;
            Ok(Record { kind, name, uid, body: serde_json::from_str(&body)? })
        })
        .collect()
    }

    /// Whether something that lives was buried.
    pub(crate) fn undead(&self) -> Result<Option<String>, Failed> {
        let risen = "SELECT kind || ' ' || name FROM record WHERE kind != 'Tombstone' AND uid IN \
                     (SELECT uid FROM record WHERE kind = 'Tombstone')";
        Ok(self.connection.query_row(risen, [], |row| row.get(0)).optional()?)
    }
}

/// A record as it stands in the file.
pub(crate) struct Record {
    pub(crate) kind: String,
    pub(crate) name: String,
    pub(crate) uid: String,
    pub(crate) body: Value,
}
