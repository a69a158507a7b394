//! Whether a machine runs the changed configuration that it was sent: what restarts for it has, and is up again.

use tokio::time::Instant;

use super::super::report::chain;
use super::world::ClusterWorld;
use crate::clients::talos::{Admin, Error, Service, StaticPod};
use crate::domain::cluster::observed::Stage;
use crate::domain::cluster::restarts::{Part, Starts, awaited};
use crate::domain::cluster::spec::Role;
use crate::domain::names::{Address, Uid};
use crate::domain::seen::Seen;

/// A changed configuration with which a machine was not seen ready yet.
#[derive(Debug, Clone)]
pub(super) struct Change {
    /// What restarts for it, with its last start before it was sent.
    pub(super) restarts: Starts,
    /// Since when it has been there, as far as this operation knows.
    pub(super) since: Instant,
}

/// The last start of each of Talos' services.
pub(super) fn starts_of(services: &[Service]) -> Starts {
    let start = |service: &Service| Some((Part::of_service(&service.id)?, service.started?.to_string()));
    services.iter().filter_map(start).collect()
}

/// The last start of each part of a machine, and whether its kubelet is healthy. One that was just started has not been looked
/// at, which is not the same.
pub(super) async fn starts(admin: &Admin) -> Result<(Starts, bool), Error> {
    let services = admin.services().await?;
    let mut starts = starts_of(&services);
    // Without them a change of theirs is waited for as long as it may take.
    let pods = admin.static_pods().await.unwrap_or_default();
    let start = |pod: StaticPod| Some((Part::of_static_pod(&pod.id)?, pod.containers.unwrap_or_default()));
    starts.extend(pods.into_iter().filter_map(start));
    let kubelet = services.iter().find(|service| service.id == "kubelet");
    Ok((starts, kubelet.is_some_and(|kubelet| kubelet.healthy == Some(true))))
}

/// Why a machine does not run its changed configuration yet.
pub(super) async fn unsettled(admin: &Admin, change: &Change) -> Option<String> {
    let (now, is_healthy) = match starts(admin).await {
        Ok(found) => found,
        Err(error) => return Some(format!("failed to {}", chain(&error))),
    };
    let awaited = awaited(&change.restarts, &now, change.since.elapsed());
    awaited.or_else(|| (!is_healthy).then(|| "its kubelet is not healthy yet".to_owned()))
}

impl ClusterWorld<'_> {
    /// Asks the API server of each control plane with a changed configuration. That its pod runs says nothing of whether it
    /// serves: Talos gives it no probe.
    pub(super) async fn look_at_changed(&mut self) {
        if !self.record.body.etcd.seen {
            return;
        }
        let changed: Vec<(Uid, Address)> = self
            .machines
            .iter()
            .filter(|machine| machine.change.is_some() && machine.member.role == Role::ControlPlane)
            .filter_map(|machine| {
                let connection = self.connections.get(&machine.member.uid)?;
                Some((machine.member.uid.clone(), connection.admin.address().clone()))
            })
            .collect();
        for (uid, address) in changed {
            let answer = self.api_server_at(&address).await;
            if let (Seen::Unknown(why), Some(Stage::Running(running))) =
                (answer, self.seen.machines.get_mut(&uid))
            {
                running.unsettled.get_or_insert_with(|| format!("its API server does not answer: {why}"));
            }
        }
    }
}
