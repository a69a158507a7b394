//! What a machine's own patches make of its configuration, judged before it has one.
//!
//! A configuration is made up as its cluster would make it, as far as that is known. Of a machine without a cluster, only what
//! fits nowhere is refused.

use super::super::patches;
use super::super::report::chain;
use super::model::Instance;
use crate::domain::addon::cilium;
use crate::domain::cluster::disk::{self, DiskError};
use crate::domain::machine::Facts;
use crate::domain::machine_configuration::{
    ApplyMode, Contract, Inputs, InstallTarget, Judgement, MachineConfiguration, Managed, NetworkPlugin,
    ProblemKind, Role, Secret, SecretsBundle, generate, judge,
};
use crate::domain::names::{Label, Uid};
use crate::domain::record::{ClusterRecord, InstanceRecord};
use crate::domain::version::Version;
use crate::plugin::{Diagnostic, Diagnostics, Path};

/// Versions for what hangs on none.
const ANY_TALOS: &str = "1.13.9";
const ANY_KUBERNETES: &str = "1.36.3";

/// A place in a cluster.
#[derive(Debug, Clone)]
pub(super) struct Place {
    role: Role,
    contract: Contract,
    /// The provider installs the network.
    network_plugin: bool,
    /// The Talos that it was asked to run last.
    pub(super) talos: Version,
    /// How changes are applied, as it was asked for last.
    pub(super) apply_mode: Option<ApplyMode>,
}

impl Place {
    /// The place that a machine has; `None` where its cluster's record doesn't say enough.
    pub(super) fn of(cluster: &ClusterRecord, uid: &Uid) -> Option<Self> {
        let is_control_plane = cluster.members.get(uid)?.control_plane;
        Some(Self {
            role: if is_control_plane { Role::ControlPlane } else { Role::Worker },
            contract: Contract::of_version(cluster.contract.as_deref()?).ok()?,
            network_plugin: cluster.addons.contains_key(cilium::NAME),
            talos: Version::parse(cluster.talos_version.as_deref()?, ANY_TALOS).ok()?,
            apply_mode: cluster.apply_mode.as_deref().and_then(ApplyMode::of_word),
        })
    }

    /// Every place that a machine may get, if it takes no newer form than this; the likeliest first.
    fn anywhere(newest: Contract) -> impl Iterator<Item = Self> {
        let contracts = Contract::ALL.into_iter().rev().filter(move |contract| *contract <= newest);
        contracts.flat_map(move |contract| {
            let talos = Version::parse(&format!("{contract}.0"), ANY_TALOS).ok();
            [Role::Worker, Role::ControlPlane].into_iter().filter_map(move |role| {
                let talos = talos.clone()?;
                Some(Self { role, contract, network_plugin: false, talos, apply_mode: None })
            })
        })
    }

    fn inputs(&self) -> Inputs {
        let mut inputs = Inputs::made_up(self.role, &self.talos.to_string(), ANY_KUBERNETES);
        if self.network_plugin {
            inputs.network_plugin = NetworkPlugin::None;
            inputs.kube_proxy = false;
        }
        inputs
    }

    fn judge(&self, inputs: &Inputs, patches: &[Secret]) -> Option<Judgement> {
        let generated = generate(inputs, &SecretsBundle::placeholder(), self.contract).ok()?;
        let managed = Managed { network_plugin: self.network_plugin, hostname: true };
        let patches: Vec<&str> = patches.iter().map(Secret::expose).collect();
        Some(judge(generated, &patches, Some(managed), self.contract, &self.talos))
    }

    /// Refuses patches that can't be applied in this place, and warns of those that need others beneath them: those of
    /// the cluster and the pool are not known here.
    pub(super) fn check(&self, patches: &[Secret]) -> Diagnostics {
        // Most machines have none, and each is asked about several times a plan.
        if patches.is_empty() {
            return Diagnostics::default();
        }
        self.judge(&self.inputs(), patches).map(|judged| said(&judged)).unwrap_or_default()
    }

    /// The configuration that a machine's own resource makes here, with the provider's stand-ins for all else.
    ///
    /// # Errors
    /// Where no single disk is the one to install on.
    pub(super) fn configuration(
        &self,
        name: &Label,
        record: &InstanceRecord,
        facts: &Facts,
    ) -> Result<Option<MachineConfiguration>, DiskError> {
        let disk = disk::resolve(record.install_disk.as_ref(), &facts.disks)?;
        let inputs = Inputs {
            install_disk: Some(InstallTarget::of(disk)),
            hostname: Some(record.hostname.as_ref().unwrap_or(name).to_string()),
            subject_alternative_names: record.interfaces.iter().map(ToString::to_string).collect(),
            ..self.inputs()
        };
        Ok(self.judge(&inputs, &record.config_patches).map(|judged| judged.configuration))
    }
}

/// The same where the machine may come into any cluster whose machines take a form up to this one: only what is wrong
/// in all of them is said.
pub(super) fn check_anywhere(patches: &[Secret], newest: Contract) -> Diagnostics {
    let mut least: Option<Diagnostics> = None;
    for place in Place::anywhere(newest) {
        let found = place.check(patches);
        if found.is_empty() {
            return found;
        }
        if least.as_ref().is_none_or(|least| least.has_errors() && !found.has_errors()) {
            least = Some(found);
        }
    }
    least.unwrap_or_default()
}

/// Whether a patch is known only after apply.
pub(super) fn is_open(instance: &Instance) -> bool {
    patches::is_open(&instance.config_patches)
}

fn said(judged: &Judgement) -> Diagnostics {
    let patch = |index: usize| Path::new("config_patches").index(index);
    let refused = judged.refused.iter().map(|(index, error)| patches::refused(patch(*index), &chain(error)));
    let faults = judged.faults.iter().filter_map(|(by, problem)| {
        let path = by.map(patch)?;
        // No other patch makes machines newer.
        if matches!(problem.kind, ProblemKind::TooNew { .. }) {
            return Some(patches::refused(path, &problem.to_string()));
        }
        let summary = format!("{path} can't work unless patches of its cluster or pool complete it");
        Some(Diagnostic::warning(summary, format!("{problem}.")).at(path))
    });
    refused.chain(faults).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(newest: Contract, patches: &[&str]) -> String {
        let patches: Vec<Secret> = patches.iter().map(|text| Secret::new((*text).to_owned())).collect();
        check_anywhere(&patches, newest).to_string()
    }

    #[test]
    fn what_fits_no_machine_is_refused_with_its_patch_and_line() {
        let fine = "machine: {sysctls: {a: b}}";
        let newest = Contract::NEWEST;
        let hostname = said(newest, &[fine, "machine:\n  network:\n    hostname: x\n"]);
        assert!(hostname.contains("config_patches[1] makes a configuration that can't work"), "{hostname}");
        assert!(hostname.contains("line 3: machine.network.hostname: the machine's name is managed"));
        let endpoint = said(newest, &["cluster: {controlPlane: {endpoint: 'https://10.0.0.9:6443'}}"]);
        assert!(endpoint.contains("use endpoint or vip"), "{endpoint}");
        assert_eq!(said(newest, &[fine]), "");
    }

    #[test]
    fn what_patches_beneath_may_complete_is_a_warning() {
        // The cluster's own says on which disk it is.
        let volume =
            "{apiVersion: v1alpha1, kind: UserVolumeConfig, name: data, provisioning: {maxSize: 9GB}}";
        let warned = said(Contract::NEWEST, &[volume]);
        assert!(warned.starts_with("Warning: config_patches[0] can't work unless patches of"), "{warned}");
        assert!(warned.contains("line 1: ") && warned.contains("diskSelector.match must be set"), "{warned}");
    }

    #[test]
    fn what_fits_some_machines_is_left_to_their_clusters() {
        let newest = Contract::NEWEST;
        // Only a control plane, only a worker, only a cluster without Cilium, only one of an older form.
        for patch in [
            "machine: {network: {interfaces: [{interface: eth0, dhcp: true, vip: {ip: 10.0.0.9}}]}}",
            "machine: {nodeTaints: {a: b:NoSchedule}}",
            "cluster: {network: {cni: {name: none}}}",
            "[{op: add, path: /machine/sysctls, value: {a: b}}]",
        ] {
            assert_eq!(said(newest, &[patch]), "", "{patch}");
        }
        // A machine's own version says how new a cluster it can be in.
        let resolver = "{apiVersion: v1alpha1, kind: ResolverConfig, searchDomains: {domains: [a.example]}}";
        assert_eq!(said(newest, &[resolver]), "");
        assert!(said(Contract::V1_11, &[resolver]).contains("needs Talos 1.12"));
    }
}
