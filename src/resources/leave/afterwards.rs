//! What becomes of a machine that was let go: seen clean, fenced, or running on as it is.

use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::super::Clients;
use super::super::itself;
use super::super::report::{chain, inventory_failed, stopped_at};
use super::{DIAL, LOOK, SILENT, reset};
use crate::clients::inventory::{Inventory, InventoryError, Stored};
use crate::clients::kubernetes;
use crate::clients::talos::{Admin, Credentials, Stage};
use crate::domain::leftover::{DataPolicy, leftovers};
use crate::domain::machine::Facts;
use crate::domain::names::Uid;
use crate::domain::record::{ClusterRecord, InstanceRecord, Work};
use crate::plugin::{Diagnostics, Operation};

/// A reset that was accepted has stopped the machine's services by then; one that still answers has failed.
const TELL_AGAIN: Duration = Duration::from_secs(10);

/// A machine that is out of its cluster, fenced, and not yet seen clean.
pub(in super::super) struct Left {
    pub(super) machine: Stored<InstanceRecord>,
    pub(super) credentials: Credentials,
    pub(super) data: DataPolicy,
    /// Whether it was told to reset itself: it did not answer otherwise.
    pub(super) told: bool,
    pub(super) left_behind: String,
    pub(super) node: Option<FormerNode>,
}

/// A node whose object was deleted, and the API server that did it.
pub(super) struct FormerNode {
    pub(super) client: kubernetes::Client,
    pub(super) name: String,
}

impl FormerNode {
    /// Deletes it once more where it is back: a machine that boots before its reset takes effect registers again.
    async fn stays_deleted(&self, machine: &Uid) -> Result<(), kubernetes::Error> {
        let node = self.client.node(&self.name).await?;
        match node.filter(|node| node.provider_id.as_ref().is_none_or(|id| *id == machine.provider_id())) {
            Some(node) => self.client.delete_node(&self.name, Some(&node.uid)).await,
            None => Ok(()),
        }
    }
}

impl Left {
    /// Waits until the machine is seen in maintenance mode.
    pub(in super::super) async fn seen_off(
        self,
        clients: &Clients,
        what: &str,
        deadline: Instant,
        operation: &Operation<Clients>,
    ) -> Result<(), Diagnostics> {
        let inventory = &clients.inventory;
        let until = if self.told { deadline } else { deadline.min(Instant::now() + SILENT) };
        match seen_clean(&self.machine.body, &self.credentials, self.data, until, operation.stop()).await {
            Ok(facts) => {
                if let Some(node) = &self.node
                    && let Err(error) = node.stays_deleted(&self.machine.uid).await
                {
                    // That API server may have left since, too.
                    tracing::warn!(%error, node = node.name, "Failed to see that a deleted node has not come back");
                }
                free(inventory, what, &self.machine, &facts, operation).await
            }
            Err(_) if operation.stop().is_cancelled() => {
                let name = &self.machine.name;
                Err(stopped_at(
                    what,
                    &format!("Machine {name:?} is out of its cluster, and fenced until it is seen clean."),
                ))
            }
            Err(why) => {
                fence(inventory, what, &self.machine, &format!("{} ({why})", self.left_behind), operation)
                    .await
            }
        }
    }
}

/// Dials until the machine is seen in maintenance mode with its identity, and answers what it says then. One whose reset failed
/// boots again with all that is on it (Talos gives up when it can't leave etcd gracefully): by then nobody needs its data, so it is
/// told again, and not gracefully.
///
/// # Errors
/// What came last instead, at the deadline or when it was asked to stop.
pub(in super::super) async fn seen_clean(
    record: &InstanceRecord,
    credentials: &Credentials,
    data: DataPolicy,
    deadline: Instant,
    stop: &CancellationToken,
) -> Result<Facts, String> {
    let mut last = "it did not answer".to_owned();
    tokio::select! {
        () = stop.cancelled() => {}
        () = tokio::time::sleep_until(deadline) => {}
        facts = until_clean(record, credentials, data, &mut last) => return Ok(facts),
    }
    Err(last)
}

async fn until_clean(
    record: &InstanceRecord,
    credentials: &Credentials,
    data: DataPolicy,
    last: &mut String,
) -> Facts {
    let mut looks = tokio::time::interval(LOOK);
    let mut told = Instant::now();
    loop {
        looks.tick().await;
        match itself::waiting(record, None, DIAL).await {
            Ok((_, facts)) => return facts,
            Err(missed) => *last = missed.to_string(),
        }
        if told.elapsed() >= TELL_AGAIN
            && let Some(admin) = up(record, credentials).await
        {
            tracing::warn!(address = %admin.address(), "A machine came back from its reset as it was; telling it again");
            match reset(&admin, false, data).await {
                Ok(()) => told = Instant::now(),
                Err(error) => *last = format!("failed to {}", chain(&error)),
            }
        }
    }
}

/// The machine, where it is up with its configuration, and not on its way down.
async fn up(record: &InstanceRecord, credentials: &Credentials) -> Option<Admin> {
    let admin = itself::configured(record, credentials, DIAL).await.ok()?;
    let status = admin.status().await.ok()?;
    matches!(status.stage, Stage::Booting | Stage::Running).then_some(admin)
}

/// Whether a machine that was to reset itself stays up all the same: it was never told, or could not.
pub(in super::super) async fn stays_up(record: &InstanceRecord, credentials: &Credentials) -> bool {
    let until = Instant::now() + TELL_AGAIN;
    let mut looks = tokio::time::interval(LOOK);
    while Instant::now() < until {
        looks.tick().await;
        if up(record, credentials).await.is_none() {
            return false;
        }
    }
    true
}

/// Whether nobody has taken a machine since: it is as it was when it was let go, or fenced. Another host may have seen it clean
/// before, and another cluster configured it.
fn is_let_go(now: &Work, then: &Work) -> bool {
    matches!(now, Work::Fenced { .. }) || now == then
}

/// A machine that was seen clean is as untouched as before, but for the data on its disks, which is named. Its claim is
/// somebody else's business; so is all of it where somebody has taken it since it was `machine`.
pub(in super::super) async fn free(
    inventory: &Inventory,
    what: &str,
    machine: &Stored<InstanceRecord>,
    seen: &Facts,
    operation: &Operation<Clients>,
) -> Result<(), Diagnostics> {
    let mut is_ours = false;
    let freed = inventory
        .change::<InstanceRecord>(&machine.uid, |record| {
            is_ours = is_let_go(&record.work, &machine.body.work);
            if !is_ours {
                return;
            }
            (record.work, record.silent, record.bootstrap) = (Work::Untouched, false, None);
            record.rebuilt = false;
            // What is on them now, and nothing else: all other facts stay as they were discovered.
            if let Some(facts) = &mut record.facts {
                facts.disks.clone_from(&seen.disks);
            }
        })
        .await
        .map_err(|error| inventory_failed(what, &error))?;
    let Some(freed) = freed.filter(|_| is_ours) else { return Ok(()) };
    tracing::info!(object = what, machine = freed.name, "Saw a machine clean");
    let left = leftovers(&freed.body);
    if !left.is_empty() {
        operation.warn(Diagnostics::warning(
            "data was left on the disks of a machine that was reset",
            format!(
                "{what}: machine {:?} is free again. Still on it: {}. Only a pool with `accept_leftover_data` takes it like \
                 this; one with `wipe_user_volumes` wipes such disks when it lets a machine go.",
                freed.name,
                left.join(", ")
            ),
        ));
    }
    Ok(())
}

/// A machine that was not seen clean is never claimed before it is. One that somebody has taken since it was `machine` was.
pub(in super::super) async fn fence(
    inventory: &Inventory,
    what: &str,
    machine: &Stored<InstanceRecord>,
    left_behind: &str,
    operation: &Operation<Clients>,
) -> Result<(), Diagnostics> {
    let mut is_ours = false;
    let fenced = inventory
        .change::<InstanceRecord>(&machine.uid, |record| {
            is_ours = is_let_go(&record.work, &machine.body.work);
            if is_ours {
                record.work = Work::Fenced { left_behind: left_behind.to_owned(), retained: false };
            }
        })
        .await
        .map_err(|error| inventory_failed(what, &error))?;
    if let Some(machine) = fenced.filter(|_| is_ours) {
        tracing::info!(object = what, machine = machine.name, "Fenced a machine");
        operation.warn(Diagnostics::warning(
            "a machine was let go without being seen clean",
            format!(
                "{what}: machine {:?} was not seen in maintenance mode. Still on it: {left_behind}. It stays fenced: nobody \
                 claims it before it is seen there. Reset it by hand if it does not come back, or wipe its disks.",
                machine.name
            ),
        ));
    }
    Ok(())
}

/// Lets machines go as they are: they run on, and nobody claims them before they are seen clean.
pub(in super::super) async fn retained(
    inventory: &Inventory,
    what: &str,
    cluster: &Stored<ClusterRecord>,
    machines: &[Stored<InstanceRecord>],
    operation: &Operation<Clients>,
) -> Result<(), Diagnostics> {
    let failed = |error: InventoryError| inventory_failed(what, &error);
    let left_behind =
        format!("it runs on as a machine of cluster {:?}, since its pool retains it", cluster.name);
    let mut names = Vec::new();
    for machine in machines {
        inventory
            .change::<InstanceRecord>(&machine.uid, |record| {
                record.work = Work::Fenced { left_behind: left_behind.clone(), retained: true };
            })
            .await
            .map_err(failed)?;
        inventory
            .change::<ClusterRecord>(&cluster.uid, |record| drop(record.members.remove(&machine.uid)))
            .await
            .map_err(failed)?;
        names.push(machine.name.as_str());
    }
    if !names.is_empty() {
        operation.warn(Diagnostics::warning(
            "machines were let go as they are",
            format!(
                "{what}: nothing was done to {}, since `deletion_policy` is \"retain\": running, in cluster {:?}, with all \
                 that is on them. Nobody claims them before they are seen in Talos maintenance mode; `talosctl reset` takes \
                 them there, with a talosconfig of that cluster.",
                names.join(", "),
                cluster.name
            ),
        ));
    }
    Ok(())
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::super::super::testing;
    use super::*;
    use crate::domain::names::Address;

    #[tokio::test]
    async fn a_machine_that_another_cluster_has_taken_meanwhile_is_neither_fenced_nor_freed() {
        let folder = tempfile::tempdir().unwrap();
        let inventory = testing::inventory(&folder);
        let operation = testing::operation(&inventory);
        let work = Work::Fenced { left_behind: "keys".to_owned(), retained: false };
        let record = InstanceRecord { work, ..InstanceRecord::new(Vec::new()) };
        let left = inventory.create("a", &Uid::new("a"), record).await.unwrap();
        let next = Work::Configured { cluster: Uid::new("next"), installs: 1 };
        let taken = inventory.change::<InstanceRecord>(&left.uid, |record| record.work = next.clone()).await;
        let taken = taken.unwrap();

        fence(&inventory, "it", &left, "keys", &operation).await.unwrap();
        let seen = Facts::new(Address::parse("10.0.0.1").unwrap());
        free(&inventory, "it", &left, &seen, &operation).await.unwrap();
        assert_eq!(inventory.find_by_uid::<InstanceRecord>(&left.uid).await.unwrap(), taken);
        assert!(operation.take_outcome().warnings.is_empty());
    }
}
