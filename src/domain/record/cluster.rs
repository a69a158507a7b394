//! What the inventory remembers of a cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{is_false, is_zero};
use crate::domain::cluster::restarts::Starts;
use crate::domain::condition::{Condition, Status};
use crate::domain::machine_configuration::Secret;
use crate::domain::names::{Label, Uid};

/// An addon that was installed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddonRecord {
    /// The namespace of its release.
    pub namespace: String,
    /// What it depends on, by release name: it goes before them.
    #[serde(default)]
    pub depends_on: Vec<String>,
}

/// A cluster.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterRecord {
    /// The control plane's pool.
    pub control_plane: Uid,
    /// The worker pools by the user's key.
    #[serde(default)]
    pub workers: BTreeMap<String, Uid>,
    /// The Talos version that it was asked to run last.
    #[serde(default)]
    pub talos_version: Option<String>,
    /// The Kubernetes version that it was asked to run last.
    #[serde(default)]
    pub kubernetes_version: Option<String>,
    /// The address that its control planes share.
    #[serde(default)]
    pub vip: Option<String>,
    /// The frozen endpoint, once there is one.
    #[serde(default)]
    pub endpoint: Option<String>,
    /// The configuration contract, frozen at creation, for example `v1.13`.
    #[serde(default)]
    pub contract: Option<String>,
    /// The secrets bundle as YAML.
    #[serde(default)]
    pub secrets: Option<Secret>,
    /// How far etcd got.
    #[serde(default)]
    pub etcd: EtcdRecord,
    /// Whether the cluster ever was bootstrapped and healthy.
    #[serde(default)]
    pub bootstrapped: bool,
    /// The addons that were ever installed and not removed since, by release name.
    #[serde(default)]
    pub addons: BTreeMap<String, AddonRecord>,
    /// The versions of installed charts by release name, frozen.
    #[serde(default)]
    pub charts: BTreeMap<String, String>,
    /// The digests of their archives, by release name and origin: a version that was published once stays what it was.
    #[serde(default)]
    pub chart_digests: BTreeMap<String, String>,
    /// The control-plane machines that stand, or stood, in the cluster, by uid.
    #[serde(default)]
    pub members: BTreeMap<Uid, MemberRecord>,
    /// Images of Kubernetes' components that somebody upgraded by hand, by machine and place in its configuration: newer than
    /// what the cluster says, and kept.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub kept_images: BTreeMap<Uid, BTreeMap<String, String>>,
    /// How changes are applied (`apply_mode`), as it was asked for last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub apply_mode: Option<String>,
    /// What the last look says.
    #[serde(default)]
    pub conditions: Vec<Condition>,
    /// Whether a saved state has shown this record.
    #[serde(default)]
    pub acknowledged: bool,
    /// The workspace whose apply began it; `None` for the default one. What another one began is not taken over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workspace: Option<String>,
    /// Where that apply keeps its state, as a digest. What an apply of another state made is not taken over either.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// Whether it is being taken down: nothing is configured any more.
    #[serde(default)]
    pub deleting: bool,
    /// How many updates were begun. The state that shows the last one's end has the same number beside it.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub updates: u32,
}

impl ClusterRecord {
    /// A cluster of which nothing stands yet.
    #[must_use]
    pub fn new(control_plane: Uid) -> Self {
        Self {
            control_plane,
            workers: BTreeMap::new(),
            talos_version: None,
            kubernetes_version: None,
            vip: None,
            endpoint: None,
            contract: None,
            secrets: None,
            etcd: EtcdRecord::default(),
            bootstrapped: false,
            addons: BTreeMap::new(),
            charts: BTreeMap::new(),
            chart_digests: BTreeMap::new(),
            members: BTreeMap::new(),
            kept_images: BTreeMap::new(),
            apply_mode: None,
            conditions: Vec::new(),
            acknowledged: false,
            workspace: None,
            state: None,
            deleting: false,
            updates: 0,
        }
    }

    /// Whether its creation came to an end.
    #[must_use]
    pub fn is_made(&self) -> bool {
        self.conditions.iter().any(|condition| condition.kind == "Ready" && condition.status == Status::True)
    }

    /// Whether an interrupted creation left it, and no state ever showed it: whoever takes its machines back gives it up. An
    /// etcd that was there without a request of ours is a cluster that was taken over, and holds what somebody needs.
    #[must_use]
    pub fn is_half_made(&self) -> bool {
        let was_there = self.etcd.seen && self.etcd.bootstrap_sent.is_none();
        !self.acknowledged && !self.is_made() && !was_there
    }

    /// The pools that its machines come from.
    pub fn pools(&self) -> impl Iterator<Item = &Uid> {
        std::iter::once(&self.control_plane).chain(self.workers.values())
    }

    /// Whether there may be an etcd that holds something.
    #[must_use]
    pub fn may_have_etcd(&self) -> bool {
        self.etcd.seen || self.etcd.bootstrap_sent.is_some()
    }

    /// Gives up a destruction that did not end, if there was one: any member may have been reset by it.
    pub fn wanted_again(&mut self) {
        if std::mem::take(&mut self.deleting) {
            self.members.values_mut().for_each(|member| member.unseen = true);
        }
    }
}

impl std::fmt::Debug for ClusterRecord {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ClusterRecord")
            .field("control_plane", &self.control_plane)
            .field("endpoint", &self.endpoint)
            .field("contract", &self.contract)
            .field("etcd", &self.etcd)
            .field("bootstrapped", &self.bootstrapped)
            .field("members", &self.members)
            .finish_non_exhaustive()
    }
}

/// A machine of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberRecord {
    /// The instance's name.
    pub name: Label,
    /// Whether it carries etcd and the API server.
    pub control_plane: bool,
    /// The SHA-256 digest of the configuration that it was given last, in hexadecimal.
    #[serde(default)]
    pub configuration: Option<String>,
    /// What the instance said of itself then, as one digest: its patches, host name, disk and addresses.
    #[serde(default)]
    pub instance: Option<String>,
    /// The digest of what the provider would have given to a machine that it took over with a configuration of somebody
    /// else's: as long as nothing else is wanted, the machine keeps what it has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub taken_over: Option<String>,
    /// Whether the machine was seen ready with it, where it was a change. Until then no other machine's configuration is changed.
    #[serde(default)]
    pub proven: bool,
    /// What restarts for that change, with its last start before it was sent.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub restarts: Starts,
    /// Whether its node was cordoned to let it go, and by nobody before. One that stays after all is uncordoned.
    #[serde(default, skip_serializing_if = "is_false")]
    pub cordoned: bool,
    /// Whether it was told to reset itself, or is about to be, to let it go.
    #[serde(default, skip_serializing_if = "is_false")]
    pub leaving: bool,
    /// Whether it was not seen up since it was to be installed, or to be reset with its whole cluster.
    #[serde(default, skip_serializing_if = "is_false")]
    pub unseen: bool,
}

impl MemberRecord {
    /// A machine of which nobody knows what it was given.
    #[must_use]
    pub const fn new(name: Label, control_plane: bool) -> Self {
        Self {
            name,
            control_plane,
            configuration: None,
            instance: None,
            taken_over: None,
            proven: false,
            restarts: Starts::new(),
            cordoned: false,
            leaving: false,
            unseen: false,
        }
    }

    /// Whether something that we did may have brought it back to maintenance mode. Else whoever answers so may be anybody.
    #[must_use]
    pub const fn may_be_in_maintenance(&self) -> bool {
        self.leaving || self.unseen
    }
}

/// How far etcd got. It only ever refuses a step.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct EtcdRecord {
    /// The one machine to which a bootstrap request may go; set before the request is sent.
    #[serde(default)]
    pub bootstrap_sent: Option<Uid>,
    /// The last start of that machine and of its etcd when the request was sent last; nothing once etcd was seen.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub before: Starts,
    /// Whether a member list was ever read: no bootstrap after that.
    #[serde(default)]
    pub seen: bool,
}
