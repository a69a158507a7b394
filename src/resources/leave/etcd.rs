//! A control plane without some of its machines: whether it can do without them, and that etcd has let each go.

use std::net::IpAddr;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::super::access::Access;
use super::super::itself;
use super::super::report::{chain, inventory_failed, stopped_at};
use super::{DIAL, LOOK, Leaving, data_policy};
use crate::clients::inventory::{Inventory, InventoryError, Stored};
use crate::clients::talos::{Admin, EtcdMember, EtcdStatus};
use crate::domain::cluster::leaving::{Remaining, refusal, refusal_together};
use crate::domain::names::{Address, Uid};
use crate::domain::record::{ClusterRecord, InstanceRecord, MemberRecord, PoolRecord, Work};
use crate::plugin::Diagnostics;

/// Connections to the recorded control planes that answer, but to one that goes.
pub(super) async fn other_control_planes(
    inventory: &Inventory,
    what: &str,
    record: &Stored<ClusterRecord>,
    leaving: Option<&Uid>,
    access: &Access,
) -> Result<Vec<Admin>, Diagnostics> {
    let mut others = Vec::new();
    for (uid, member) in &record.body.members {
        if Some(uid) == leaving || !member.control_plane {
            continue;
        }
        let found = inventory
            .find_by_uid::<InstanceRecord>(uid)
            .await
            .map_err(|error| inventory_failed(what, &error))?;
        let Some(found) = found else { continue };
        if let Ok(admin) = itself::configured(&found.body, &access.talos, DIAL).await {
            others.push(admin);
        }
    }
    Ok(others)
}

/// How many control planes a cluster's pool wants by now.
async fn wanted(inventory: &Inventory, record: &ClusterRecord) -> Result<usize, InventoryError> {
    let pool = inventory.find_by_uid::<PoolRecord>(&record.control_plane).await?;
    Ok(pool.map_or(0, |pool| pool.body.replicas as usize))
}

/// Judges several machines before the first of them leaves, where a cluster that lives can't do without all of them: judged one
/// by one, some would be wiped before the refusal comes. Answers that, with one of the control planes that it is about.
pub(super) async fn refused_together(
    inventory: &Inventory,
    what: &str,
    uids: &[Uid],
) -> Result<Option<(Uid, Diagnostics)>, Diagnostics> {
    let failed = |error: InventoryError| inventory_failed(what, &error);
    let clusters = inventory.list::<ClusterRecord>().await.map_err(failed)?;
    for cluster in clusters.iter().filter(|cluster| !cluster.body.is_half_made()) {
        let record = &cluster.body;
        let is_control_plane =
            |uid: &&Uid| record.members.get(*uid).is_some_and(|member| member.control_plane);
        let (mut going, mut last) = (Vec::new(), None);
        for uid in uids.iter().filter(is_control_plane) {
            let found = inventory.find_by_uid::<InstanceRecord>(uid).await.map_err(failed)?;
            let Some(machine) = found else { continue };
            let Work::Configured { cluster: runs_in, .. } = &machine.body.work else { continue };
            // What runs on as it is stays a member of etcd.
            if *runs_in == cluster.uid && !data_policy(inventory, what, &machine).await?.retain {
                going.push(machine.name);
                last = Some(uid.clone());
            }
        }
        let Some(last) = last else { continue };
        let all = record.members.values().filter(|member| member.control_plane).count();
        let wanted = wanted(inventory, record).await.map_err(failed)?;
        if let Some(refusal) = refusal_together(all.saturating_sub(going.len()), wanted) {
            let refused = Diagnostics::error(
                format!(
                    "{what}: {} can't leave cluster {:?} together: {refusal}",
                    going.join(", "),
                    cluster.name
                ),
                format!("{} Nothing was changed.", refusal.remedy()),
            );
            return Ok(Some((last, refused)));
        }
    }
    Ok(None)
}

impl Leaving<'_> {
    /// Whether etcd has to do without the machine from now on. The last machine of a cluster that nobody has yet takes
    /// nothing with it that anybody misses.
    pub(super) fn leaves_etcd(&self) -> bool {
        let member = self.record.body.members.get(&self.machine.uid);
        let gives_up = self.record.body.is_half_made() && self.others.is_empty();
        self.record.body.may_have_etcd() && member.is_some_and(|member| member.control_plane) && !gives_up
    }

    /// Refuses before anything is done where the others can't do without the machine.
    pub(super) async fn check_majority(
        &self,
        inventory: &Inventory,
        hostname: &str,
    ) -> Result<(), Diagnostics> {
        let record = &self.record.body;
        let wanted = wanted(inventory, record).await.map_err(|error| inventory_failed(self.what, &error))?;
        let others =
            |(uid, member): &(&Uid, &MemberRecord)| member.control_plane && **uid != self.machine.uid;
        let members = record.members.iter().filter(others).count();
        let (voters, healthy) = match listed(&self.others).await {
            Some(listed) => {
                let stays = |member: &EtcdMember| !member.is_learner && member.hostname != hostname;
                let voters: Vec<EtcdMember> = listed.into_iter().filter(stays).collect();
                let mut healthy = 0;
                for voter in &voters {
                    healthy += usize::from(self.is_healthy(voter).await);
                }
                (voters.len(), healthy)
            }
            // Nobody tells who votes: then none of them does.
            None => (members, 0),
        };
        match refusal(Remaining { members, wanted, voters, healthy }) {
            None => Ok(()),
            Some(refusal) => Err(Diagnostics::error(
                format!(
                    "{}: machine {:?} can't leave cluster {:?}: {refusal}",
                    self.what, self.machine.name, self.record.name
                ),
                format!("{} Nothing was changed.", refusal.remedy()),
            )),
        }
    }

    /// Whether a voter can be counted on. It may be a machine that the record doesn't have: one that was let go as it is.
    async fn is_healthy(&self, voter: &EtcdMember) -> bool {
        for other in &self.others {
            if let Ok(status) = other.etcd_status().await
                && let Some(is_healthy) = told(voter, &status)
            {
                return is_healthy;
            }
        }
        let candidates: Vec<Address> = voter.peer_urls.iter().filter_map(|url| host(url)).collect();
        let Ok(admin) = Admin::dial_at_once(&candidates, &self.access.talos, DIAL).await else {
            return false;
        };
        admin.etcd_status().await.is_ok_and(|status| told(voter, &status) == Some(true))
    }

    /// Waits until no other member lists the machine; a dead one is removed by a member that lives.
    pub(super) async fn wait_until_out_of_etcd(
        &self,
        hostname: &str,
        deadline: Instant,
        stop: &CancellationToken,
    ) -> Result<(), Diagnostics> {
        let what = self.what;
        let mut last = "no other control plane answers".to_owned();
        let mut looks = tokio::time::interval(LOOK);
        // However late it is, the machine was told to go: that is followed by a look.
        let deadline = deadline.max(Instant::now() + DIAL);
        while Instant::now() < deadline {
            tokio::select! {
                () = stop.cancelled() => return Err(stopped_at(what, &format!("{hostname} is on its way out of etcd."))),
                _ = looks.tick() => {}
            }
            for other in &self.others {
                match other.etcd_members().await {
                    Err(error) => last = format!("failed to {}", chain(&error)),
                    Ok(members) => match members.iter().find(|member| member.hostname == hostname) {
                        None => return Ok(()),
                        Some(member) if self.own.is_none() => match other.etcd_remove_member(member.id).await
                        {
                            Ok(_) => last = "its removal is not seen yet".to_owned(),
                            Err(error) => last = format!("failed to {}", chain(&error)),
                        },
                        Some(_) => last = "it is still listed".to_owned(),
                    },
                }
            }
        }
        Err(Diagnostics::error(
            format!("{what}: {hostname} did not leave etcd in time: {last}"),
            "It still belongs to its cluster. Apply again to go on.",
        ))
    }
}

/// Whether a voter sees a leader and has no alarm, by its own status; `None` where that is another one's, which took its address.
fn told(voter: &EtcdMember, status: &EtcdStatus) -> Option<bool> {
    // Every member tells the alarms of all, as in `memberID:1 alarm:NOSPACE` (etcd 3.6). One that is corrupt has to be let go.
    let own = format!("memberID:{}", voter.id);
    let has_alarm = status.errors.iter().any(|error| error.split_whitespace().any(|word| word == own));
    (status.member_id == voter.id).then_some(status.leader.is_some() && !has_alarm)
}

async fn listed(others: &[Admin]) -> Option<Vec<EtcdMember>> {
    for other in others {
        if let Ok(members) = other.etcd_members().await {
            return Some(members);
        }
    }
    None
}

/// The host of a peer's URL, as in `https://10.0.0.11:2380`.
fn host(url: &str) -> Option<Address> {
    let authority = url.split_once("://")?.1;
    let (host, _) = authority.trim_end_matches('/').rsplit_once(':')?;
    let ip: IpAddr = host.trim_start_matches('[').trim_end_matches(']').parse().ok()?;
    Address::parse(&ip.to_string()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dead_voter_is_not_healthy_for_who_lives_at_its_address() {
        let voter = EtcdMember { id: 1, hostname: String::new(), peer_urls: Vec::new(), is_learner: false };
        let of = |member_id, leader| {
            let status =
                EtcdStatus { member_id, leader, is_learner: false, data_bytes: 0, errors: Vec::new() };
            told(&voter, &status)
        };
        assert_eq!((of(2, Some(2)), of(1, Some(2)), of(1, None)), (None, Some(true), Some(false)));
    }

    #[test]
    fn a_voter_is_not_healthy_with_an_alarm_of_its_own() {
        let voter = EtcdMember { id: 1, hostname: String::new(), peer_urls: Vec::new(), is_learner: false };
        let with = |alarm: &str| {
            let errors = vec![alarm.to_owned()];
            told(
                &voter,
                &EtcdStatus { member_id: 1, leader: Some(1), is_learner: false, data_bytes: 0, errors },
            )
        };
        assert_eq!(with("memberID:1 alarm:NOSPACE "), Some(false));
        assert_eq!(with("memberID:12 alarm:CORRUPT "), Some(true));
    }

    #[test]
    fn a_peer_is_dialled_at_the_host_of_its_url() {
        let found = |url| host(url).map(|address| address.to_string());
        assert_eq!(found("https://10.0.0.11:2380").as_deref(), Some("10.0.0.11"));
        assert_eq!(found("https://[fd00::1]:2380/").as_deref(), Some("fd00::1"));
        assert_eq!(found("nonsense"), None);
    }
}
