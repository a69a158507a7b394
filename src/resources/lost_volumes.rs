//! Changes that would cost a machine its volumes: refused by what its disks say, which is more than anybody remembers.

use super::itself::{self, Missed};
use super::leave::{DIAL, access_of};
use crate::clients::inventory::Inventory;
use crate::clients::talos::Admin;
use crate::domain::machine_configuration::LostVolumes;
use crate::domain::names::Uid;
use crate::domain::record::{ClusterRecord, InstanceRecord, Work};
use crate::plugin::Diagnostic;

/// What of that a machine of a cluster would lose indeed; all of it, where it does not say what it has.
pub(super) async fn confirmed(inventory: &Inventory, uid: &Uid, lost: LostVolumes) -> Option<LostVolumes> {
    let Ok(Some(machine)) = inventory.find_by_uid::<InstanceRecord>(uid).await else { return Some(lost) };
    match dialled(inventory, &machine.body).await {
        Some(Ok(admin)) => match admin.partitions().await {
            Ok(partitions) => lost.on(&partitions),
            Err(_) => Some(lost),
        },
        // Its installation came to nothing, or somebody reset it. Only then it is dialled without verification.
        Some(Err(Missed::Refused(failures))) if failures.is_in_maintenance() => {
            of_waiting(&machine.body, lost).await
        }
        None if machine.body.work == Work::Untouched => of_waiting(&machine.body, lost).await,
        Some(Err(_)) | None => Some(lost),
    }
}

/// `None` where no cluster's credentials are known for it.
async fn dialled(inventory: &Inventory, machine: &InstanceRecord) -> Option<Result<Admin, Missed>> {
    let Work::Configured { cluster, .. } = &machine.work else { return None };
    let cluster = inventory.find_by_uid::<ClusterRecord>(cluster).await.ok()??;
    let access = access_of("the plan", &cluster).ok()?;
    Some(itself::configured(machine, &access.talos, DIAL).await)
}

async fn of_waiting(machine: &InstanceRecord, lost: LostVolumes) -> Option<LostVolumes> {
    // A fingerprint lasts one boot: a machine that came back has another.
    let Ok((connection, _)) = itself::waiting(machine, None, DIAL).await else { return Some(lost) };
    match connection.partitions().await {
        Ok(partitions) => lost.on_waiting(&partitions),
        Err(_) => Some(lost),
    }
}

/// The refusal; `who` are the machines.
pub(super) fn refused(who: &str, lost: &LostVolumes) -> Diagnostic {
    Diagnostic::error(
        format!("{who} would lose a volume"),
        format!("{lost} {} Nothing was changed.", lost.remedy()),
    )
}
