//! Carrying out actions. Whoever comes here has no choices left; each act is preceded by its record.

use std::collections::BTreeSet;

use tokio::time::Instant;

use super::super::itself;
use super::super::report::chain;
use super::configuration::{Configuration, configuration};
use super::members::Machine;
use super::settling::starts;
use super::world::{Applied, ClusterWorld};
use crate::clients::inventory::InventoryError;
use crate::clients::talos::{self, Admin, Maintenance, deadline::DIAL};
use crate::converge::ActError;
use crate::domain::cluster::disk;
use crate::domain::cluster::observed::Stage;
use crate::domain::cluster::restarts::{Part, Starts, before, restarted_by};
use crate::domain::cluster::serving_certificates::RequestId;
use crate::domain::cluster::spec::Role;
use crate::domain::machine::Facts;
use crate::domain::machine_configuration::{
    ApplyMode, Contract, Difference, LostVolumes, MachineConfiguration,
};
use crate::domain::names::Uid;
use crate::domain::record::{ClusterRecord, InstanceRecord, MemberRecord, Work};

/// An act that failed; `text` completes "failed to …".
pub(super) fn failed(text: impl Into<String>, is_final: bool) -> ActError {
    ActError { text: text.into(), remedy: String::new(), is_final }
}

fn refused(error: &talos::Error) -> ActError {
    ActError {
        text: chain(error),
        remedy: if error.is_transient() {
            String::new()
        } else {
            "The machine refuses its configuration for good: correct `config_patches` or the machine, then apply again."
                .to_owned()
        },
        is_final: !error.is_transient(),
    }
}

/// Refuses a configuration that would cost a machine its volumes, whoever made them what they are. A plan sees neither what was
/// done by hand nor what several resources come to together.
async fn keep_volumes(admin: &Admin, machine: &Machine, lost: LostVolumes) -> Result<(), ActError> {
    let partitions = admin.partitions().await.map_err(|error| failed(chain(&error), false))?;
    let Some(lost) = lost.on(&partitions) else { return Ok(()) };
    let name = machine.member.name.as_str();
    Err(ActError {
        text: format!("change the configuration of machine {name:?}: it would lose a volume"),
        remedy: format!("{lost} {}", lost.remedy()),
        is_final: true,
    })
}

impl ClusterWorld<'_> {
    /// The configuration that a machine should run.
    pub(super) fn configuration_of(&self, machine: &Machine) -> Result<Configuration, ActError> {
        let kept = self.record.body.kept_images.get(&machine.member.uid);
        Ok(self.own_configuration_of(machine)?.keeping(kept))
    }

    /// The same without what somebody upgraded by hand.
    pub(super) fn own_configuration_of(&self, machine: &Machine) -> Result<Configuration, ActError> {
        let contract = self
            .record
            .body
            .contract
            .as_deref()
            .and_then(|contract| Contract::of_version(contract).ok())
            .ok_or_else(|| failed("read the cluster's contract from its record", true))?;
        configuration(self.parsed, machine, &self.endpoint, contract, &self.access.bundle)
            .map_err(|text| failed(text, true))
    }

    fn known(&self, uid: &Uid) -> Result<Machine, ActError> {
        self.machine(uid).cloned().ok_or_else(|| failed("find the machine in the inventory", false))
    }

    /// Dials a machine in maintenance mode that is to get the cluster's keys. There it proves nothing but a pinned fingerprint:
    /// whoever may read its node knows its UUID.
    async fn entrusted(&self, machine: &Machine) -> Result<(Maintenance, Facts), ActError> {
        let (uid, name) = (&machine.member.uid, machine.member.name.as_str());
        let pin = itself::pinned(&machine.record);
        let (connection, facts) = itself::waiting(&machine.record, pin, DIAL).await.map_err(|missed| {
            let after = match self.seen.machines.get(uid) {
                Some(Stage::Maintenance { install_error: Some(error) }) => {
                    format!(" once more, after an installation that failed ({error})")
                }
                Some(_) | None => String::new(),
            };
            let is_final = missed.is_against_pin();
            let remedy = if is_final {
                "A fingerprint lasts one boot: pin the present one, or take the pin out."
            } else {
                ""
            };
            ActError {
                text: format!("configure machine {name:?}{after}: {missed}"),
                remedy: remedy.to_owned(),
                is_final,
            }
        })?;
        let is_expected = !matches!(machine.record.work, Work::Configured { .. })
            || self.record.body.members.get(uid).is_none_or(MemberRecord::may_be_in_maintenance);
        if is_expected || pin.is_some() {
            return Ok((connection, facts));
        }
        Err(ActError {
            text: format!(
                "configure machine {name:?}: it is back in maintenance mode, and no apply had it reset"
            ),
            remedy: format!(
                "Whoever answers at {} would get the cluster's keys. If the machine's console shows the same, set \
                 `certificate_fingerprint = \"{}\"` in its kontinuum_instance for one apply. Or `-replace` that instance: it is \
                 trusted on first sight then, as a new machine is.",
                connection.address(),
                connection.fingerprint()
            ),
            is_final: true,
        })
    }

    /// Remembers which machines are up: from now on they are not expected in maintenance mode.
    pub(super) async fn note_who_is_up(&mut self) -> Result<(), InventoryError> {
        let seen = &self.seen_whole.machines;
        let noted = self.inventory().change::<ClusterRecord>(&self.record.uid, |record| {
            for (uid, member) in &mut record.members {
                member.unseen &= !matches!(seen.get(uid), Some(Stage::Running(running)) if running.is_up());
            }
        });
        if let Some(record) = noted.await? {
            self.record = record;
        }
        Ok(())
    }

    /// Sends a machine in maintenance mode its configuration, after a look that it is the one that was discovered.
    pub(super) async fn configure(&mut self, uid: &Uid) -> Result<(), ActError> {
        let mut machine = self.known(uid)?;
        let is_first_try = self.member(&machine).tries == 0;
        let name = machine.member.name.clone();
        let name = name.as_str();
        let (connection, facts) = self.entrusted(&machine).await?;
        // What an installation of this operation left half done is no reason against the next one.
        if is_first_try {
            // Since they were looked at a disk may have been exchanged; and what somebody put on one is nobody's to erase.
            disk::resolve(machine.record.install_disk.as_ref(), &facts.disks)
                .map_err(|error| failed(format!("configure machine {name:?}: {error}"), true))?;
            machine.record.facts.iter_mut().for_each(|known| known.disks.clone_from(&facts.disks));
        }
        let configuration = self.configuration_of(&machine)?;
        self.record_configuration(&machine, &configuration, true).await?;
        let applied = connection.apply_configuration(&configuration.text).await;
        match applied {
            Ok(_) => {
                self.applied.insert(uid.clone(), Applied { at: Instant::now(), left: false });
                if self.parsed.serving_certificates {
                    self.asks_for_certificate.insert(uid.clone(), None);
                }
                Ok(())
            }
            Err(error) => Err(refused(&error)),
        }
    }

    /// Sends a running machine its changed configuration.
    pub(super) async fn reconfigure(&mut self, uid: &Uid) -> Result<(), ActError> {
        let machine = self.known(uid)?;
        let configuration = self.configuration_of(&machine)?;
        let Some(connection) = self.connections.get(uid) else {
            return Err(failed(format!("reach machine {:?}", machine.member.name.as_str()), false));
        };
        let admin = connection.admin.clone();
        let runs = admin.machine_configuration().await.ok().flatten();
        let runs = runs.and_then(|runs| MachineConfiguration::parse(runs.expose()).ok());
        let wanted = MachineConfiguration::parse(configuration.text.expose()).ok();
        let both = runs.as_ref().zip(wanted.as_ref());
        if let Some(lost) = both.and_then(|(runs, wanted)| LostVolumes::between(runs, wanted)) {
            keep_volumes(&admin, &machine, lost).await?;
        }
        let asks_anew = self.parsed.serving_certificates
            && runs.as_ref().is_some_and(|runs| !runs.asks_for_serving_certificates());
        let (now, _) = starts(&admin).await.map_err(|error| failed(chain(&error), false))?;
        let difference = both.map(|(runs, wanted)| Difference::between(runs, wanted));
        let restarts = before(&restarted_by(difference.as_ref(), machine.member.role), &now);
        // Before it is sent: whoever goes on after a crash finds the machine with the same text, and must wait for it too.
        self.expect_restarts(uid, restarts).await?;
        let applied = admin.apply_configuration(&configuration.text, self.parsed.apply_mode).await;
        if applied.map_err(|error| refused(&error))?.reboots {
            self.expect_restarts(uid, before(&BTreeSet::from([Part::Talos]), &now)).await?;
        }
        // What is staged is not in use before the next boot.
        if asks_anew && self.parsed.apply_mode != ApplyMode::Staged {
            self.asks_for_certificate.insert(uid.clone(), Some(Instant::now()));
        }
        // Recorded after it was accepted: applying the same text twice changes nothing.
        self.record_configuration(&machine, &configuration, false).await?;
        self.drifted.insert(uid.clone(), false);
        self.applied.insert(uid.clone(), Applied { at: Instant::now(), left: true });
        Ok(())
    }

    /// Remembers what a machine is about to restart, beside what it was to restart before. Until it was seen to, nothing is
    /// proven: not even the configuration that it has now, should the other one not be wanted any more.
    async fn expect_restarts(&mut self, uid: &Uid, restarts: Starts) -> Result<(), ActError> {
        if restarts.is_empty() || self.parsed.apply_mode == ApplyMode::Staged {
            return Ok(());
        }
        self.remember(|record| {
            if let Some(member) = record.members.get_mut(uid) {
                member.restarts.extend(restarts.clone());
                member.proven = false;
            }
        })
        .await
    }

    async fn record_configuration(
        &mut self,
        machine: &Machine,
        configuration: &Configuration,
        install: bool,
    ) -> Result<(), ActError> {
        let cluster = self.record.uid.clone();
        let written = self
            .inventory()
            .change::<InstanceRecord>(&machine.member.uid, |record| {
                let before = match &record.work {
                    Work::Configured { installs, .. } => *installs,
                    Work::Untouched | Work::Fenced { .. } => 0,
                };
                let installs = before + u32::from(install);
                record.work = Work::Configured { cluster: cluster.clone(), installs };
                // Its configuration names one of them.
                if let (true, Some(facts), Some(seen)) = (install, &mut record.facts, &machine.record.facts) {
                    facts.disks.clone_from(&seen.disks);
                }
            })
            .await
            .map_err(|error| failed(format!("write the machine's record: {}", chain(&error)), true))?;
        if written.is_none() {
            return Err(failed("find the machine's record", true));
        }
        let before = self.record.body.members.get(&machine.member.uid);
        let cordoned = before.is_some_and(|member| member.cordoned);
        // A first configuration is no change that could be stopped; what is only staged can't break the machine before its next
        // boot, which nobody waits for.
        let proven = install || self.parsed.apply_mode == ApplyMode::Staged;
        let restarts = before.filter(|_| !proven).map(|member| member.restarts.clone()).unwrap_or_default();
        let (uid, member) = (
            machine.member.uid.clone(),
            MemberRecord {
                configuration: Some(configuration.digest.clone()),
                instance: Some(machine.record.configuration_digest()),
                proven,
                restarts,
                cordoned,
                unseen: install,
                ..MemberRecord::new(machine.member.name.clone(), machine.member.role == Role::ControlPlane)
            },
        );
        self.remember(move |record| {
            record.members.insert(uid.clone(), member.clone());
        })
        .await
    }

    /// Approves requests that were judged a moment ago.
    pub(super) async fn approve_serving_certificates(&self, requests: &[RequestId]) -> Result<(), ActError> {
        let Some(kubernetes) = &self.kubernetes else { return Err(failed("reach an API server", false)) };
        for request in requests {
            let approved = kubernetes.client.approve_serving_request(request).await;
            approved.map_err(|error| failed(chain(&error), false))?;
        }
        Ok(())
    }
}
