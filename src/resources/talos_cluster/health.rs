//! Whether the control plane is healthy: Talos' own check from 1.13 on, and before that ours.
//!
//! Up to Talos 1.12 the machines' check never passes without a network plugin of Talos' own, and in no version while a
//! worker is missing, which is no concern of the control plane's: then it is made here of its parts.

use std::time::Duration;

use super::super::report::chain;
use super::members::Machine;
use super::world::ClusterWorld;
use crate::clients::kubernetes::{Node, Readiness};
use crate::clients::talos::{Admin, Health, HealthCheck};
use crate::domain::cluster::observed::{Running, Stage};
use crate::domain::cluster::spec::Role;
use crate::domain::seen::Seen;

/// How long the machine tries before it answers: long enough for one round of its checks, short enough to be looked at
/// again soon.
const WAIT: Duration = Duration::from_secs(10);

/// The label by which Talos marks the nodes of control planes.
const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";

impl ClusterWorld<'_> {
    /// Looks whether the control plane is healthy.
    pub(super) async fn look_at_health(&mut self) {
        let client = self.kubernetes.as_ref().map(|kubernetes| kubernetes.client.clone());
        let nodes = match client {
            None => Err("no API server answers".to_owned()),
            Some(client) => client.nodes().await.map_err(|error| format!("failed to {}", chain(&error))),
        };
        self.seen.health = Some(match nodes {
            Err(why) => Seen::Unknown(why),
            Ok(nodes) => match self.health(&nodes).await {
                Ok(()) => Seen::Present(()),
                Err(why) => Seen::Unknown(why),
            },
        });
    }

    async fn health(&self, nodes: &[Node]) -> Result<(), String> {
        let mut control_planes = self.addresses(nodes, Role::ControlPlane)?;
        self.api_servers_health().await?;
        // Those that are not ours (any more) vote in etcd all the same.
        let others = nodes.iter().filter(|node| node.labels.contains_key(CONTROL_PLANE));
        for address in others.filter_map(|node| node.internal_addresses.first()) {
            if !control_planes.contains(address) {
                control_planes.push(address.clone());
            }
        }
        if self.runs_own_check() && self.has_all_workers(nodes) {
            // Workers that are registered belong to the check: it refuses nodes that it wasn't told of.
            let workers = nodes
                .iter()
                .filter_map(|node| node.internal_addresses.first().cloned())
                .filter(|address| !control_planes.contains(address))
                .collect();
            let check = HealthCheck { control_planes, workers, endpoint: None, wait: WAIT };
            let admin = self.control_plane_connections().next().ok_or("no control plane is connected")?;
            return match admin.health_check(check).await {
                Ok(Health::Healthy) => Ok(()),
                Ok(Health::Unhealthy(why)) if is_cordoned_alone(&why, nodes) => Ok(()),
                Ok(Health::Unhealthy(why)) => Err(why),
                Err(error) => Err(format!("failed to {}", chain(&error))),
            };
        }
        for admin in self.control_plane_connections() {
            member_health(admin).await?;
        }
        for machine in self.machines.iter().filter(|machine| machine.member.role == Role::ControlPlane) {
            let is_its = |node: &&Node| node.name == machine.member.hostname.as_str();
            if nodes.iter().find(is_its).is_some_and(|node| node.readiness != Readiness::Ready) {
                return Err(format!("node {} is not Ready", machine.member.hostname));
            }
            if let Some(Stage::Running(Running { stage, .. })) = self.seen.machines.get(&machine.member.uid)
                && stage != "running"
            {
                return Err(format!("machine {} is in stage {stage}", machine.member.name));
            }
        }
        Ok(())
    }

    /// Asks each control plane's API server. Talos gives its pod no probe, so that its own check passes one that runs and never
    /// serves, as with another key for Secrets.
    async fn api_servers_health(&self) -> Result<(), String> {
        let mut ailing = Vec::new();
        for machine in self.machines.iter().filter(|machine| machine.member.role == Role::ControlPlane) {
            let Some(connection) = self.connections.get(&machine.member.uid) else { continue };
            if let Seen::Unknown(why) = self.api_server_at(connection.admin.address()).await {
                ailing.push(format!("on machine {}: {why}", machine.member.name));
            }
        }
        if ailing.is_empty() { Ok(()) } else { Err(ailing.join("; ")) }
    }

    /// Whether every worker that there should be by now has a node that is Ready.
    fn has_all_workers(&self, nodes: &[Node]) -> bool {
        let is_ready = |node: &Node| node.readiness == Readiness::Ready;
        let expected = self.machines.iter().filter(|machine| machine.member.role == Role::Worker);
        let has_node =
            |machine: &Machine| nodes.iter().any(|node| node.name == machine.member.hostname.as_str());
        nodes.iter().filter(|node| !node.labels.contains_key(CONTROL_PLANE)).all(is_ready)
            && (!self.record.body.bootstrapped || expected.into_iter().all(has_node))
    }

    /// Whether every control plane has the check that knows clusters without Talos' own network plugin.
    fn runs_own_check(&self) -> bool {
        self.machines.iter().filter(|machine| machine.member.role == Role::ControlPlane).all(|machine| {
            let stage = self.seen.machines.get(&machine.member.uid);
            matches!(stage, Some(Stage::Running(running)) if running.version.minor() >= 13)
        })
    }

    /// The addresses of a role's nodes, as their kubelets report them.
    fn addresses(&self, nodes: &[Node], role: Role) -> Result<Vec<String>, String> {
        self.machines
            .iter()
            .filter(|machine| machine.member.role == role)
            .map(|machine| {
                let hostname = machine.member.hostname.as_str();
                nodes
                    .iter()
                    .find(|node| node.name == hostname)
                    .and_then(|node| node.internal_addresses.first().cloned())
                    .ok_or_else(|| format!("node {hostname} has not registered with the API server"))
            })
            .collect()
    }
}

/// Whether nothing fails but that somebody cordoned a node, which is meant. It is the last of Talos' checks, so that all
/// others have passed.
fn is_cordoned_alone(why: &str, nodes: &[Node]) -> bool {
    why.contains("all k8s nodes to report schedulable") && nodes.iter().any(|node| node.cordoned)
}

/// What Talos' check asks of one control plane: its etcd has a leader and no error, its kubelet is healthy.
async fn member_health(admin: &Admin) -> Result<(), String> {
    let failed = |error| format!("failed to {}", chain(&error));
    let status = admin.etcd_status().await.map_err(failed)?;
    if status.leader.is_none() {
        return Err("etcd has no leader".to_owned());
    }
    if let Some(error) = status.errors.first() {
        return Err(format!("etcd reports {error}"));
    }
    let services = admin.services().await.map_err(failed)?;
    match services.iter().find(|service| service.id == "kubelet") {
        Some(kubelet) if kubelet.healthy == Some(true) => Ok(()),
        Some(kubelet) => Err(format!("the kubelet of {} is {}", admin.address(), kubelet.state)),
        None => Err(format!("the kubelet of {} is not started", admin.address())),
    }
}
