//! What is done to a cluster, as steps between states of its root module.

use std::path::Path;

use libtest_mimic::Failed;
use serde::{Deserialize, Serialize};

use super::acts::Witness;
use crate::cases::further_addons::{objects, web};
use crate::cluster::Cluster;
use crate::rig::Rig;

/// How a cluster is wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum State {
    /// Not at all: destroyed.
    Nothing,
    /// With all machines.
    Whole,
    /// With one machine less.
    Smaller,
    /// With another configuration.
    Patched,
    /// With addons.
    Extended,
    /// With all machines, and taken over by its talosconfig.
    TakenOver,
}

/// A step from one to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Operation {
    pub(crate) name: &'static str,
    pub(crate) from: State,
    pub(crate) to: State,
}

/// Machines, and the operations that are tried on them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Course {
    pub(crate) name: &'static str,
    pub(crate) control_planes: u8,
    pub(crate) workers: u8,
    /// Whether it gets Cilium and cert-manager. Elsewhere Talos' own network is enough.
    pub(crate) is_complete: bool,
    /// At whose acts an operation is given up, which takes a run for each.
    pub(crate) given_up_at: &'static [Witness],
    pub(crate) operations: &'static [Operation],
}

const fn operation(name: &'static str, from: State, to: State) -> Operation {
    Operation { name, from, to }
}

pub(crate) const CREATE: Operation = operation("create", State::Nothing, State::Whole);
pub(crate) const DELETE: Operation = operation("delete", State::Whole, State::Nothing);
pub(crate) const PATCH: Operation = operation("change patches", State::Whole, State::Patched);
pub(crate) const PATCH_BACK: Operation = operation("change patches back", State::Patched, State::Whole);
pub(crate) const EXTEND: Operation = operation("add addons", State::Whole, State::Extended);
pub(crate) const REDUCE: Operation = operation("remove addons", State::Extended, State::Whole);
pub(crate) const LEAVE: Operation = operation("let a worker leave", State::Whole, State::Smaller);
pub(crate) const JOIN: Operation = operation("add a worker", State::Smaller, State::Whole);

/// The state is forgotten and imported again.
pub(crate) const IMPORT: Operation = operation("import", State::Whole, State::Whole);

/// All that one control plane and one worker are enough for.
pub(crate) const SMALL: Course = Course {
    name: "one control plane, one worker",
    control_planes: 1,
    workers: 1,
    is_complete: false,
    given_up_at: &[Witness::Inventory, Witness::Machine, Witness::Kubernetes],
    operations: &[
        CREATE,
        PATCH,
        PATCH_BACK,
        EXTEND,
        REDUCE,
        LEAVE,
        JOIN,
        IMPORT,
        DELETE,
        // The state and the inventory are lost.
        operation("take over", State::Whole, State::TakenOver),
        operation("take over again", State::TakenOver, State::TakenOver),
        operation("delete what was taken over", State::TakenOver, State::Nothing),
    ],
};

/// What a single machine is enough for.
pub(crate) const SINGLE: Course = Course {
    name: "one control plane",
    control_planes: 1,
    workers: 0,
    is_complete: false,
    given_up_at: SMALL.given_up_at,
    operations: &[CREATE, PATCH, PATCH_BACK, IMPORT, DELETE],
};

/// What only a cluster with Cilium and cert-manager has.
pub(crate) const COMPLETE: Course = Course {
    name: "with Cilium and cert-manager",
    control_planes: 1,
    workers: 1,
    is_complete: true,
    given_up_at: &[],
    operations: &[CREATE, DELETE],
};

/// What needs an etcd with a majority.
pub(crate) const LARGE: Course = Course {
    name: "three control planes",
    control_planes: 3,
    workers: 0,
    is_complete: false,
    given_up_at: &[Witness::Machine],
    operations: &[
        CREATE,
        operation("let a control plane leave", State::Whole, State::Smaller),
        operation("add a control plane", State::Smaller, State::Whole),
        DELETE,
    ],
};

/// Controllers that are alone would wait for their own lease after each disturbance.
const NO_ELECTIONS: &str = r#"yamlencode({ cluster = { for part in ["controllerManager", "scheduler"] :
    part => { extraArgs = { leader-elect = "false" } } } })"#;

impl Course {
    /// Its name as that of a file.
    pub(crate) fn file_name(&self) -> String {
        self.name.to_lowercase().replace(',', "").replace(' ', "-")
    }

    /// The cluster of a state. `patch` goes to the control planes.
    pub(crate) fn module(&self, rig: &Rig, state: State, patch: &str) -> Result<String, Failed> {
        let mut cluster = if self.is_complete {
            Cluster::of(self.control_planes, self.workers)?
        } else {
            Cluster::bare(self.control_planes, self.workers)
        };
        match state {
            State::Nothing | State::Whole | State::TakenOver => {}
            State::Smaller if self.workers > 0 => cluster.worker_replicas = Some(self.workers - 1),
            State::Smaller => cluster.replicas = Some(self.control_planes - 1),
            State::Patched => {
                let patch = "{ machine = { sysctls = { \"net.core.somaxconn\" = \"1024\" } } }";
                cluster.arguments = format!("config_patches = [yamlencode({patch})]");
            }
            State::Extended => {
                cluster.arguments = format!("addons = {{\n{}\n{}\n}}", objects("key"), web(rig, 1)?);
            }
        }
        let patch =
            if self.control_planes == 1 { format!("{patch}, {NO_ELECTIONS}") } else { patch.to_owned() };
        let pool = "{ pool = kontinuum_instance_pool.control-plane }";
        let patched =
            format!("{{ pool = kontinuum_instance_pool.control-plane, config_patches = [{patch}] }}");
        Ok(cluster.module(rig).replace(pool, &patched))
    }

    /// What imports everything of the module, in blocks beside it: by the names that the inventory has, or, where
    /// that is lost, by a talosconfig.
    pub(crate) fn imports(&self, rig: &Rig, talosconfig: Option<&Path>) -> String {
        let credentials = talosconfig.map(|path| format!("talosconfig={}", path.display()));
        let id = |name: &str, more: &dyn Fn(&str) -> String| match &credentials {
            Some(credentials) => format!("{name}?{}", more(credentials)),
            None => name.to_owned(),
        };
        let cluster = [("kontinuum_talos_cluster.cluster".to_owned(), id("lab", &str::to_owned))];
        let pools = [("control-plane", "cp"), ("worker", "w")].into_iter().filter_map(|(pool, prefix)| {
            let machines = self.machines().into_iter().filter(|name| name.starts_with(prefix));
            let machines = machines.collect::<Vec<_>>().join(",");
            let id = id(pool, &|_| format!("instances={machines}"));
            (!machines.is_empty()).then(|| (format!("kontinuum_instance_pool.{pool}"), id))
        });
        let machines = self.machines().into_iter().map(|name| {
            let address = rig.address(host(&name));
            let id = id(&name, &|credentials| format!("address={address}&{credentials}"));
            (format!("kontinuum_instance.node[\"{name}\"]"), id)
        });
        let block = |(to, id): (String, String)| format!("import {{\n  to = {to}\n  id = \"{id}\"\n}}\n");
        cluster.into_iter().chain(pools).chain(machines).map(block).collect()
    }

    /// The machines' names.
    pub(crate) fn machines(&self) -> Vec<String> {
        let names =
            |prefix: &'static str, count: u8| (1..=count).map(move |number| format!("{prefix}-{number}"));
        names("cp", self.control_planes).chain(names("w", self.workers)).collect()
    }
}

/// The last number of a machine's address.
pub(crate) fn host(name: &str) -> u8 {
    let number = name.chars().last().and_then(|digit| digit.to_digit(10)).unwrap_or_default() as u8;
    if name.starts_with("cp") { 10 + number } else { 20 + number }
}
