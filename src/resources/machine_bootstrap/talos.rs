//! Talos machines: the payload is a machine configuration, which a machine in maintenance mode takes once, by itself.

use std::time::Duration;

use jiff::Timestamp;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::super::itself::{self, Missed};
use super::super::leave::{self, DIAL, SILENT, seen_clean};
use super::super::report::{chain, inventory_failed};
use super::begin::{Delivery, Tried};
use crate::clients::inventory::{Inventory, InventoryError};
use crate::clients::talos::pki::{SystemRandom, administrator};
use crate::clients::talos::{Credentials, Failures};
use crate::domain::bootstrap::{Bootstrap, Look};
use crate::domain::leftover::DataPolicy;
use crate::domain::machine::Facts;
use crate::domain::machine_configuration::{CertificateAndKey, Handed, Secret, SecretsBundle, complete};
use crate::domain::record::InstanceRecord;
use crate::plugin::{Diagnostics, Path};

/// How long a look may take while a plan is refreshed.
const GLANCE: Duration = Duration::from_secs(3);

/// What the machine gets: the payload with the machine's name and its node's provider id in it. What opens its cluster is
/// remembered with the delivery.
///
/// # Errors
/// That it is no machine configuration, or that the inventory can't be read.
pub(super) async fn configuration(delivery: &mut Delivery<'_>) -> Result<Secret, Diagnostics> {
    let bootstrap = &delivery.bootstrap;
    let handed = complete(delivery.payload.expose(), &bootstrap.node_name, &bootstrap.provider_id);
    let handed = handed.map_err(|error| {
        delivery
            .refused(
                &format!("failed to {error}"),
                "Expected what Talos' bootstrap provider makes. Nothing was sent.",
            )
            .at(&Path::new("payload"))
    })?;
    let authority = authority(&delivery.clients.inventory, &handed).await;
    delivery.bootstrap.authority = authority.map_err(|error| inventory_failed(delivery.what, &error))?;
    Ok(handed.configuration)
}

/// Tries once to deliver it.
///
/// # Errors
/// Why the machine can't have it.
pub(super) async fn attempt(
    delivery: &mut Delivery<'_>,
    configuration: &Secret,
) -> Result<Tried, Diagnostics> {
    let record = &delivery.machine.body;
    let machine = match itself::waiting(record, itself::pinned(record), DIAL).await {
        Ok((machine, _)) => machine,
        // The answer to an earlier try was lost: only a machine that has its configuration asks for a certificate.
        Err(Missed::Refused(failures)) if failures.is_configured() && delivery.may_be_there => {
            return Ok(Tried::Taken { works: true });
        }
        Err(Missed::Refused(failures)) if failures.is_configured() => {
            let remedy = "It asks for a client certificate. Reset it (talosctl reset), or take another one. Nothing was sent.";
            return Err(delivery.refused("somebody else configured the machine", remedy));
        }
        Err(missed) => return Ok(Tried::Later(missed.to_string())),
    };
    delivery.write_down(delivery.payload.digest()).await?;
    match machine.apply_configuration(configuration).await {
        Ok(_) => Ok(Tried::Taken { works: false }),
        Err(error) if error.code() == Some(tonic::Code::InvalidArgument) => {
            delivery.forget().await?;
            let why = format!("Talos refuses its configuration: {}", chain(&error));
            Err(delivery.refused(&why, "The machine is as it was. Correct what makes the payload."))
        }
        Err(error) => Ok(Tried::Later(chain(&error))),
    }
}

/// What opens the machine's cluster: from the payload, or, for a worker, from that of a control plane which this inventory
/// knows. It is kept with each machine, so that the last one can be reset like the first.
async fn authority(
    inventory: &Inventory,
    handed: &Handed,
) -> Result<Option<CertificateAndKey>, InventoryError> {
    let Some(certificate) = &handed.certificate else { return Ok(None) };
    if let Some(key) = &handed.key {
        return Ok(Some(CertificateAndKey { certificate: certificate.clone(), key: key.clone() }));
    }
    let all = inventory.list::<InstanceRecord>().await?;
    let mut known = all.into_iter().filter_map(|machine| machine.body.bootstrap?.authority);
    Ok(known.find(|authority| authority.certificate == *certificate))
}

/// An administrator's credentials of the cluster, made for this process.
fn credentials(bootstrap: &Bootstrap) -> Option<Credentials> {
    let os = bootstrap.authority.clone()?;
    let bundle = SecretsBundle { os, ..SecretsBundle::placeholder() };
    administrator(&bundle, Timestamp::now(), &mut SystemRandom::default()).ok()?.credentials().ok()
}

/// Looks once.
pub(super) async fn look(record: &InstanceRecord, bootstrap: &Bootstrap) -> Look {
    let missed = match credentials(bootstrap) {
        Some(credentials) => match itself::configured(record, &credentials, GLANCE).await {
            Ok(_) => return Look::Works,
            Err(missed) => missed,
        },
        None => match itself::waiting(record, None, GLANCE).await {
            Ok(_) => return Look::Clean,
            Err(missed) => missed,
        },
    };
    match missed {
        Missed::Refused(failures) => judge(&failures),
        Missed::Another { .. } => Look::Another,
        Missed::Untold(_) => Look::Unknown,
    }
}

fn judge(failures: &Failures) -> Look {
    if failures.is_configured() {
        Look::Works
    } else if failures.is_in_maintenance() {
        Look::Clean
    } else if failures.is_foreign() {
        Look::Another
    } else if failures.is_unreachable() {
        Look::Silent
    } else {
        Look::Unknown
    }
}

/// Resets a machine and waits until it is seen in maintenance mode; with what it says then.
///
/// # Errors
/// Why that was not seen, as the end of a sentence about the machine.
pub(super) async fn reset(
    record: &InstanceRecord,
    bootstrap: &Bootstrap,
    data: DataPolicy,
    deadline: Instant,
    stop: &CancellationToken,
) -> Result<Facts, String> {
    let silent = deadline.min(Instant::now() + SILENT);
    let Some(credentials) = credentials(bootstrap) else {
        let missed = match itself::waiting(record, None, DIAL).await {
            Ok((_, facts)) => return Ok(facts),
            Err(missed) => missed,
        };
        return Err(format!("no administrator's key of its cluster is known here, and {missed}"));
    };
    let told = match itself::configured(record, &credentials, DIAL).await {
        // Etcd is left by whoever manages the cluster: nothing here waits for a majority that may be gone.
        Ok(machine) => leave::reset(&machine, false, data).await.is_ok(),
        Err(_) => false,
    };
    // One that was never seen at work may still be installing itself, for minutes. Its cluster's key is given up with it.
    let until = if told || !bootstrap.seen { deadline } else { silent };
    let seen = seen_clean(record, &credentials, data, until, stop).await;
    seen.map_err(|why| format!("it did not come back to maintenance mode in time: {why}"))
}
