//! What the inventory remembers: the bodies of its records.
//!
//! These have their final form: saved states depend on them. A field is only ever added, with a default.

mod cluster;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

pub use cluster::{AddonRecord, ClusterRecord, EtcdRecord, MemberRecord};

use super::bootstrap::Bootstrap;
use super::condition::{Condition, Status};
use super::digest;
use super::leftover::DataPolicy;
use super::linux_host::Login;
use super::machine::{Facts, InstallDisk, Link};
use super::machine_configuration::Secret;
use super::names::{Address, Label, Uid};
use super::selector::{Labels, Selector};

/// The schema version that this program writes. Records of a newer one are refused.
pub const SCHEMA_VERSION: u32 = 1;

/// The kinds of records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// A machine: [`InstanceRecord`].
    Instance,
    /// A pool: [`PoolRecord`].
    InstancePool,
    /// A cluster: [`ClusterRecord`].
    TalosCluster,
    /// Who works on something now: [`LeaseRecord`].
    Lease,
    /// What was deleted: [`Tombstone`], named by the uid.
    Tombstone,
}

impl Kind {
    /// All of them.
    pub const ALL: [Self; 5] =
        [Self::Instance, Self::InstancePool, Self::TalosCluster, Self::Lease, Self::Tombstone];

    /// The kind's name in the inventory.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Instance => "Instance",
            Self::InstancePool => "InstancePool",
            Self::TalosCluster => "TalosCluster",
            Self::Lease => "Lease",
            Self::Tombstone => "Tombstone",
        }
    }
}

impl std::fmt::Display for Kind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceRecord {
    /// Where it may answer, in the order in which it is tried.
    pub interfaces: Vec<Address>,
    /// The host name it gets; the record's name when `None`.
    #[serde(default)]
    pub hostname: Option<Label>,
    /// The user's labels.
    #[serde(default)]
    pub labels: Labels,
    /// Which disk Talos goes on.
    #[serde(default)]
    pub install_disk: Option<InstallDisk>,
    /// Patches of this machine's configuration. They may hold keys and logins.
    #[serde(default)]
    pub config_patches: Vec<Secret>,
    /// The SHA-256 fingerprint that the maintenance service's certificate must have, when the user pins one.
    #[serde(default)]
    pub certificate_fingerprint: Option<String>,
    /// How it is logged in to, where it is a Linux host that waits for a payload and no Talos machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ssh: Option<Login>,
    /// What it said of itself; frozen while it is claimed, but for the disks of one that was reset.
    #[serde(default)]
    pub facts: Option<Facts>,
    /// What the last look says.
    #[serde(default)]
    pub conditions: Vec<Condition>,
    /// Which pool owns it.
    #[serde(default)]
    pub claim: Option<Claim>,
    /// The pool that gave it up last, on purpose. A claim that is missing without this was forgotten.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub released: Option<Uid>,
    /// What that pool said of its data then: the machine may run in a cluster that the inventory forgot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub released_data: Option<DataPolicy>,
    /// Whether it was discovered, and did not answer when it was looked at last.
    #[serde(default, skip_serializing_if = "is_false")]
    pub silent: bool,
    /// Whether it was found configured after it had been discovered, and nobody here is known to have done that.
    #[serde(default, skip_serializing_if = "is_false")]
    pub runs_unknown: bool,
    /// Whether it was written again from a state alone, since the inventory had lost it, and was not seen waiting since: what was
    /// done to it may be known to other states only.
    #[serde(default, skip_serializing_if = "is_false")]
    pub rebuilt: bool,
    /// What we did to it.
    #[serde(default)]
    pub work: Work,
    /// The payload that it was given. `work` is [`Work::Configured`] then, by the delivery's id in a cluster's place: whoever
    /// doesn't know this field fences the machine when it is let go.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bootstrap: Option<Bootstrap>,
    /// Whether a saved state has shown this record.
    #[serde(default)]
    pub acknowledged: bool,
    /// The workspace whose apply began it; `None` for the default one. What another one began is not taken over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workspace: Option<String>,
    /// Where that apply keeps its state, as a digest. What an apply of another state made is not taken over either.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
}

impl InstanceRecord {
    /// A machine that may answer at these addresses, and to which nothing was done yet.
    #[must_use]
    pub const fn new(interfaces: Vec<Address>) -> Self {
        Self {
            interfaces,
            hostname: None,
            labels: Labels::new(),
            install_disk: None,
            config_patches: Vec::new(),
            certificate_fingerprint: None,
            ssh: None,
            facts: None,
            conditions: Vec::new(),
            claim: None,
            released: None,
            released_data: None,
            silent: false,
            runs_unknown: false,
            rebuilt: false,
            work: Work::Untouched,
            bootstrap: None,
            acknowledged: false,
            workspace: None,
            state: None,
        }
    }

    /// Whether its creation came to an end.
    #[must_use]
    pub fn is_made(&self) -> bool {
        !self.conditions.is_empty()
    }

    /// Whether the last look that was written down found it in maintenance mode: its condition `Discovered` is True.
    #[must_use]
    pub fn was_discovered(&self) -> bool {
        self.conditions
            .iter()
            .any(|condition| condition.kind == "Discovered" && condition.status == Status::True)
    }

    /// The machine's own addresses, as far as they are known: those at which it is dialled, and those that it had in
    /// maintenance mode.
    #[must_use]
    pub fn addresses(&self) -> BTreeSet<IpAddr> {
        let dialled = self.interfaces.iter().filter_map(|address| address.as_str().parse().ok());
        dialled.chain(self.facts.iter().flat_map(Facts::addresses)).collect()
    }

    /// Where others on its network reach it: the address at which it answered, then those of its links. Left out are those
    /// that are good on one link only, and the loopback's by its link, never by its range.
    #[must_use]
    pub fn reachable_addresses(&self) -> Vec<IpAddr> {
        let Some(facts) = &self.facts else { return Vec::new() };
        let is_wide = |address: &IpAddr| match address {
            IpAddr::V4(address) => !address.is_link_local(),
            IpAddr::V6(address) => !address.is_unicast_link_local(),
        };
        let links = facts.links.iter().filter(|link| link.name != "lo").flat_map(Link::networks);
        let answered = facts.address.as_str().parse().ok();
        let mut found: Vec<IpAddr> = Vec::new();
        for address in answered.into_iter().chain(links.map(|network| network.addr())).filter(is_wide) {
            if !found.contains(&address) {
                found.push(address);
            }
        }
        found
    }

    /// A digest of what the machine's own resource says of its configuration: it changes when that does.
    #[must_use]
    pub fn configuration_digest(&self) -> String {
        let names: Vec<String> = self.interfaces.iter().map(ToString::to_string).collect();
        let hostname = self.hostname.as_ref().map(ToString::to_string).unwrap_or_default();
        // A missing disk and one without criteria choose alike.
        let disk =
            self.install_disk.as_ref().and_then(|disk| serde_json::to_string(disk).ok()).unwrap_or_default();
        let patches: Vec<&str> = self.config_patches.iter().map(Secret::expose).collect();
        digest::short(&[digest::short(&patches), digest::short(&names), hostname, disk])
    }

    /// Where the machine is dialled: the address that answered first, then all others.
    #[must_use]
    pub fn candidates(&self) -> Vec<Address> {
        let answered = self.facts.as_ref().map(|facts| &facts.address);
        let others = self.interfaces.iter().filter(|address| Some(*address) != answered);
        answered.into_iter().chain(others).cloned().collect()
    }

    /// The pool that has the machine.
    #[must_use]
    pub fn owner(&self) -> Option<&Uid> {
        self.claim.as_ref().filter(|claim| !claim.pending).map(|claim| &claim.pool)
    }

    /// What tells the machine from every other one, as far as it told.
    #[must_use]
    pub fn identity(&self) -> Option<super::machine::Identity> {
        self.facts.as_ref().and_then(Facts::identity)
    }
}

/// A pool's claim on a machine: the value of the label `kontinuum.sh/claimed-by` is the pool's uid.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// The pool.
    pub pool: Uid,
    /// Whether it is still to be seen that nobody claims the same machine under another name. Until then the pool does not
    /// have the machine.
    #[serde(default, skip_serializing_if = "is_false")]
    pub pending: bool,
}

fn is_false(flag: &bool) -> bool {
    !flag
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

/// How far a machine was taken. Memory of this kind only ever refuses a step.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Work {
    /// Nothing was ever sent to it.
    #[default]
    Untouched,
    /// A configuration of this cluster was sent, or is about to be: from here on it is never dialled without
    /// verification, except to see that it came back to maintenance mode.
    Configured {
        /// The cluster's uid.
        cluster: Uid,
        /// How many installations were tried.
        #[serde(default)]
        installs: u32,
    },
    /// It was let go, but nobody has seen it clean: never claimed before it is seen in maintenance mode with its
    /// identity.
    Fenced {
        /// What is still on it.
        left_behind: String,
        /// Whether that is meant: it was let go as it is, and runs on.
        #[serde(default)]
        retained: bool,
    },
}

/// A pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolRecord {
    /// Who declares the pool, where somebody says so: whoever says the same goes on with it, whatever its state knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// What its user notes of it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    /// When its owner began to create it last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub begun: Option<Timestamp>,
    /// The candidates by name, when the pool lists them.
    #[serde(default)]
    pub instances: Option<BTreeMap<Label, Uid>>,
    /// Which labels a candidate must have.
    #[serde(default)]
    pub selector: Option<Selector>,
    /// How many machines it wants.
    pub replicas: u32,
    /// Whether a machine must have answered before it is claimed.
    pub require_discovered: bool,
    /// What becomes of the data on its machines.
    #[serde(default)]
    pub data: DataPolicy,
    /// The machines that a state shows as the pool's, as long as the inventory does not know all of them: whoever writes one of
    /// them again gives it back to the pool.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub awaited: BTreeSet<Uid>,
    /// Running machines that a state shows as the pool's, and that an older inventory gives to another one. Nobody resets them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub disputed: BTreeSet<Uid>,
    /// How many updates were begun, its creation among them. A state with a higher number beside it is newer than the inventory.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub updates: u32,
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
}

impl PoolRecord {
    /// A pool that wants so many machines, whichever have answered.
    #[must_use]
    pub fn new(replicas: u32) -> Self {
        Self {
            owner: None,
            annotations: BTreeMap::new(),
            begun: None,
            instances: None,
            selector: None,
            replicas,
            require_discovered: true,
            data: DataPolicy::default(),
            awaited: BTreeSet::new(),
            disputed: BTreeSet::new(),
            updates: 0,
            conditions: Vec::new(),
            acknowledged: false,
            workspace: None,
            state: None,
        }
    }

    /// Whether its creation came to an end: what it came to is written last.
    #[must_use]
    pub fn is_made(&self) -> bool {
        !self.conditions.is_empty()
    }
}

/// Who works on something now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseRecord {
    /// Host and process, for people.
    pub holder: String,
    /// When the holder was last alive.
    pub renewed: Timestamp,
    /// From when on others may take over.
    pub expires: Timestamp,
}

/// A deleted record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tombstone {
    /// What it was.
    pub kind: Kind,
    /// What it was called.
    pub name: String,
    /// When it was deleted.
    pub deleted: Timestamp,
}

#[cfg(test)]
mod tests;
