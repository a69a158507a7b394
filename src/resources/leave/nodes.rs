//! The node of a machine that leaves, and of one that stays after all.

use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::super::Clients;
use super::super::access::Access;
use super::super::itself;
use super::super::report::{chain, inventory_failed, stopped_at};
use super::{DIAL, LOOK, Leaving, NOT_RESET, etcd};
use crate::clients::inventory::{Inventory, Stored};
use crate::clients::kubernetes::{self, Readiness};
use crate::clients::talos::Admin;
use crate::domain::cluster::leaving::{Unserved, unserved};
use crate::domain::names::{Label, Uid};
use crate::domain::record::{ClusterRecord, MemberRecord};
use crate::plugin::{Diagnostics, Operation};

/// How long pods get to leave a node: longer than most grace periods, and bounded, since a disruption budget may hold
/// one for ever.
const DRAIN: Duration = Duration::from_secs(90);

/// How long an API server is waited for: it comes back from a restart within that time.
const SERVER: Duration = Duration::from_secs(60);

/// For how long a kubelet that lives may leave its node's Lease as it is. Kubernetes itself waits for up to 50 seconds.
const PULSE: Duration = Duration::from_secs(20);

/// The API server of one of these control planes.
async fn client(access: &Access, control_planes: &[Admin]) -> Option<kubernetes::Client> {
    for control_plane in control_planes {
        let server = format!("https://{}", control_plane.address().with_port(6443));
        let options = kubernetes::Options { server: Some(server), ..kubernetes::Options::default() };
        if let Ok(client) = kubernetes::Client::from_kubeconfig(access.kubeconfig.expose(), &options).await
            && client.ready().await.is_ok()
        {
            return Some(client);
        }
    }
    None
}

/// The nodes of a cluster, by the API server of a control plane that the inventory knows; `None` where none answers.
pub(in super::super) async fn nodes_of(
    inventory: &Inventory,
    what: &str,
    record: &Stored<ClusterRecord>,
    access: &Access,
) -> Result<Option<Vec<kubernetes::Node>>, Diagnostics> {
    let control_planes = etcd::other_control_planes(inventory, what, record, None, access).await?;
    let Some(client) = client(access, &control_planes).await else { return Ok(None) };
    Ok(client.nodes().await.ok())
}

impl Leaving<'_> {
    /// The name under which the machine stands in Kubernetes and in etcd: not the one that its resource wants, as long as a
    /// change of it has not reached the machine.
    pub(super) async fn registered_name(&self) -> String {
        if let Some(own) = &self.own
            && let Ok(Some(name)) = own.node_name().await
        {
            return name;
        }
        let nodes = match client(self.access, &self.others).await {
            Some(client) => client.nodes().await.unwrap_or_default(),
            None => Vec::new(),
        };
        let wanted = self.machine.body.hostname.as_ref().map_or(self.machine.name.as_str(), Label::as_str);
        registered(&self.machine.uid, wanted, nodes)
    }

    /// The API server of a control plane that stays. Without one, the pods of a machine can't be moved and its node can't be
    /// deleted; `None` only where it leaves all the same.
    pub(super) async fn api_server(
        &self,
        inventory: &Inventory,
        operation: &Operation<Clients>,
    ) -> Result<Option<kubernetes::Client>, Diagnostics> {
        let (what, cluster) = (self.what, &self.record.name);
        let found = client(self.access, &self.others).await;
        if found.is_some() || unserved(&self.record.body, self.own.is_some()) == Unserved::Unmissed {
            return Ok(found);
        }
        let look = || async {
            let uid = Some(&self.machine.uid);
            let others = etcd::other_control_planes(inventory, what, self.record, uid, self.access).await?;
            Ok::<_, Diagnostics>(client(self.access, &others).await)
        };
        let answers = async {
            self.own.is_some()
                || itself::configured(&self.machine.body, &self.access.talos, DIAL).await.is_ok()
        };
        let judged = match served(what, &self.record.body, operation.stop(), look, answers).await? {
            Ok(client) => return Ok(Some(client)),
            Err(judged) => judged,
        };
        if judged == Unserved::Stays {
            return Err(Diagnostics::error(
                format!(
                    "{what}: machine {:?} can't leave cluster {cluster:?}: no API server answers",
                    self.machine.name
                ),
                "Its pods can't be moved, and its node can't be deleted. Bring a control plane back, then apply again; or \
                 destroy the cluster to give all its machines back. Nothing was changed.",
            ));
        }
        operation.warn(Diagnostics::warning(
            "a node was left in a cluster",
            format!(
                "{what}: no API server of cluster {cluster:?} answers, so that the node of machine {:?} stays there. Once one \
                 does, delete it by `kubectl delete node`.",
                self.machine.name
            ),
        ));
        Ok(None)
    }

    /// Evicts what runs on the node. What is still there at the end of its time is named, and goes with the node.
    pub(super) async fn drain(
        &self,
        inventory: &Inventory,
        client: &kubernetes::Client,
        hostname: &str,
        operation: &Operation<Clients>,
    ) -> Result<(), Diagnostics> {
        let what = self.what;
        let evict = || self.evict(inventory, client, hostname);
        if let Some(left) = until_drained(what, operation.stop(), evict).await? {
            operation.warn(Diagnostics::warning(
                "a node was not drained completely",
                format!("{what}: node {hostname} leaves all the same: {left}."),
            ));
        }
        Ok(())
    }

    /// One pass over the node; what is still there.
    async fn evict(
        &self,
        inventory: &Inventory,
        client: &kubernetes::Client,
        hostname: &str,
    ) -> Result<Option<String>, Diagnostics> {
        match client.node(hostname).await {
            // It never registered.
            Ok(None) => return Ok(None),
            // Nobody lives there: its pods are gone, whatever the API server lists.
            Ok(Some(node)) if self.own.is_none() && node.readiness != Readiness::Ready => return Ok(None),
            // Somebody's own cordon is none of ours to lift.
            Ok(Some(node)) if !node.cordoned => {
                let cordoned = |member: &mut MemberRecord| member.cordoned = true;
                note(inventory, self.what, &self.record.uid, &self.machine.uid, cordoned).await?;
            }
            Ok(Some(_)) => {}
            Err(error) => return Ok(Some(format!("failed to {}", chain(&error)))),
        }
        Ok(match client.drain(hostname).await {
            Ok(drained) if drained.is_complete() => None,
            Ok(drained) => {
                let held = drained.held.iter().map(|(pod, why)| format!("{pod} ({why})"));
                let pods: Vec<String> = drained.leaving.iter().cloned().chain(held).collect();
                Some(format!("still there: {}", pods.join(", ")))
            }
            Err(error) => Some(format!("failed to {}", chain(&error))),
        })
    }
}

/// Waits for an API server, for as long as a restart takes. Without one, what becomes of the machine: whether that `answers` is
/// seen only then, since it may have been silent for a moment.
async fn served<Server, Look: Future<Output = Result<Option<Server>, Diagnostics>>>(
    what: &str,
    cluster: &ClusterRecord,
    stop: &CancellationToken,
    mut look: impl FnMut() -> Look,
    answers: impl Future<Output = bool>,
) -> Result<Result<Server, Unserved>, Diagnostics> {
    let deadline = Instant::now() + SERVER;
    let mut looks = tokio::time::interval(LOOK);
    while Instant::now() < deadline {
        tokio::select! {
            () = stop.cancelled() => return Err(stopped_at(what, NOT_RESET)),
            _ = looks.tick() => {}
        }
        if let Some(server) = look().await? {
            return Ok(Ok(server));
        }
    }
    Ok(Err(unserved(cluster, answers.await)))
}

/// Evicts until nothing is left, or the time is over: then, what is left. A stop ends it where it is, and so does the end of the
/// time: a pass may take a call for each pod.
async fn until_drained<Pass: Future<Output = Result<Option<String>, Diagnostics>>>(
    what: &str,
    stop: &CancellationToken,
    mut evict: impl FnMut() -> Pass,
) -> Result<Option<String>, Diagnostics> {
    let deadline = Instant::now() + DRAIN;
    let mut looks = tokio::time::interval(LOOK);
    let mut left = "there was no time to ask all of its pods to leave".to_owned();
    loop {
        let pass = async {
            looks.tick().await;
            evict().await
        };
        let passed = tokio::select! {
            () = stop.cancelled() => return Err(stopped_at(what, NOT_RESET)),
            passed = tokio::time::timeout_at(deadline, pass) => passed,
        };
        let Ok(passed) = passed else { return Ok(Some(left)) };
        match passed? {
            Some(now) if Instant::now() < deadline => left = now,
            done => return Ok(done),
        }
    }
}

/// The name of the machine's node. Where it has two, or none, it is the wanted one: a machine gets that later.
fn registered(machine: &Uid, wanted: &str, nodes: Vec<kubernetes::Node>) -> String {
    let is_its = |node: &kubernetes::Node| node.provider_id == Some(machine.provider_id());
    let its = nodes.into_iter().filter(is_its).map(|node| node.name);
    its.max_by_key(|name| name == wanted).unwrap_or_else(|| wanted.to_owned())
}

/// What a look at a node tells of its kubelet.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Pulse {
    /// The node is not there, or not Ready.
    Dead,
    /// It is Ready, and its Lease was renewed then.
    Renewed(String),
    /// Nobody says, which is not dead.
    Unknown,
}

/// Whether a node's kubelet lives, so that its pods do: also where the machine itself did not answer.
pub(super) async fn is_alive(client: &kubernetes::Client, hostname: &str) -> bool {
    let look = || async {
        match client.node(hostname).await {
            Ok(Some(node)) if node.readiness == Readiness::Ready => {}
            Ok(_) => return Pulse::Dead,
            Err(_) => return Pulse::Unknown,
        }
        client.node_renewed(hostname).await.ok().flatten().map_or(Pulse::Unknown, Pulse::Renewed)
    };
    has_pulse(look).await
}

/// Looks until the kubelet gives a sign of life, or has given none for too long. What its Lease says is compared with itself
/// alone: clocks differ.
async fn has_pulse<Look: Future<Output = Pulse>>(mut look: impl FnMut() -> Look) -> bool {
    let deadline = Instant::now() + PULSE;
    let mut looks = tokio::time::interval(LOOK);
    let mut first: Option<String> = None;
    loop {
        looks.tick().await;
        match look().await {
            Pulse::Dead => return false,
            Pulse::Unknown => return true,
            Pulse::Renewed(now) if first.as_ref().is_some_and(|first| *first != now) => return true,
            Pulse::Renewed(_) if Instant::now() >= deadline => return false,
            Pulse::Renewed(now) => first = Some(now),
        }
    }
}

/// Remembers with the cluster's record how far a member is on its way out.
pub(in super::super) async fn note(
    inventory: &Inventory,
    what: &str,
    cluster: &Uid,
    machine: &Uid,
    change: impl Fn(&mut MemberRecord) + Send,
) -> Result<Option<Stored<ClusterRecord>>, Diagnostics> {
    let noted = inventory.change::<ClusterRecord>(cluster, move |record| {
        record.members.get_mut(machine).into_iter().for_each(&change);
    });
    noted.await.map_err(|error| inventory_failed(what, &error))
}

/// Lets pods onto the nodes again that were cordoned to let their machines go, which stay after all. A node that can't be
/// reached now stays noted, and the next refresh names it. Answers the record as it is then, if it changed.
pub(in super::super) async fn uncordon(
    inventory: &Inventory,
    what: &str,
    record: &Stored<ClusterRecord>,
    access: &Access,
    nodes: &[(Uid, String)],
) -> Result<Option<Stored<ClusterRecord>>, Diagnostics> {
    if nodes.is_empty() {
        return Ok(None);
    }
    let control_planes = etcd::other_control_planes(inventory, what, record, None, access).await?;
    let Some(client) = client(access, &control_planes).await else { return Ok(None) };
    let mut changed = None;
    for (uid, hostname) in nodes {
        tracing::info!(node = hostname, "Going to uncordon a node whose machine stays after all");
        match client.uncordon(hostname).await {
            Err(error) if !error.is_not_found() => {
                tracing::warn!(error = chain(&error), node = hostname, "Failed to uncordon a node");
            }
            Ok(()) | Err(_) => {
                let uncordoned = |member: &mut MemberRecord| member.cordoned = false;
                changed = note(inventory, what, &record.uid, uid, uncordoned).await?;
            }
        }
    }
    Ok(changed)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test fails by panicking")]
    use super::*;

    #[test]
    fn a_machine_leaves_under_the_name_that_it_has_and_not_the_one_that_it_was_to_get() {
        let node = |name: &str, machine: &str| kubernetes::Node {
            name: name.to_owned(),
            provider_id: Some(format!("kontinuum://{machine}")),
            ..kubernetes::Node::default()
        };
        let name = |nodes| registered(&Uid::new("1"), "new", nodes);
        assert_eq!(name(vec![node("old", "1"), node("other", "2")]), "old");
        assert_eq!(name(vec![node("new", "1"), node("old", "1")]), "new");
        assert_eq!(name(vec![node("other", "2")]), "new");
    }

    #[tokio::test(start_paused = true)]
    async fn a_kubelet_that_does_not_renew_its_lease_is_dead_before_its_node_says_so() {
        let start = Instant::now();
        let renewed = |every: u64| {
            move || {
                let last = start.elapsed().as_secs().checked_div(every).unwrap_or_default();
                std::future::ready(Pulse::Renewed(last.to_string()))
            }
        };
        assert!(has_pulse(renewed(10)).await);
        let off = Instant::now();
        assert!(!has_pulse(renewed(0)).await);
        assert_eq!(off.elapsed(), PULSE);
        assert!(has_pulse(|| std::future::ready(Pulse::Unknown)).await);
        assert!(!has_pulse(|| std::future::ready(Pulse::Dead)).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_machine_that_was_silent_for_a_moment_is_not_dead_once_the_wait_for_a_server_is_over() {
        let cluster = ClusterRecord { acknowledged: true, ..ClusterRecord::new(Uid::new("p")) };
        let (stop, start) = (CancellationToken::new(), Instant::now());
        let nobody = || std::future::ready(Ok(None::<()>));
        let is_back = async { start.elapsed() > Duration::from_secs(5) };
        let judged = served("pool", &cluster, &stop, nobody, is_back).await.unwrap();
        assert_eq!(judged, Err(Unserved::Stays));
    }

    #[tokio::test(start_paused = true)]
    async fn a_stop_ends_a_drain_before_anything_else_is_done_to_the_machine() {
        let stop = CancellationToken::new();
        let mut passes = 0;
        let evict = || {
            passes += 1;
            if passes == 3 {
                stop.cancel();
            }
            std::future::ready(Ok(Some("still there: default/held".to_owned())))
        };
        let refused = until_drained("pool \"a\"", &stop, evict).await.unwrap_err();
        assert!(refused.to_string().contains("pool \"a\": stopped before it was done"), "{refused}");
        assert_eq!(passes, 3);
    }

    #[tokio::test(start_paused = true)]
    async fn a_pass_over_a_node_that_does_not_end_is_cut_off_with_the_drain() {
        let (stop, start) = (CancellationToken::new(), Instant::now());
        let mut passes = 0;
        let evict = || {
            passes += 1;
            let ends = passes == 1;
            async move { if ends { Ok(Some("held".to_owned())) } else { std::future::pending().await } }
        };
        let left = until_drained("pool", &stop, evict).await.unwrap();
        assert_eq!((left.as_deref(), start.elapsed()), (Some("held"), DRAIN));
    }

    #[tokio::test(start_paused = true)]
    async fn a_budget_holds_a_node_for_a_while_and_not_for_ever() {
        let (stop, start) = (CancellationToken::new(), Instant::now());
        let evict = || std::future::ready(Ok(Some("held".to_owned())));
        let left = until_drained("pool", &stop, evict).await.unwrap();
        assert_eq!((left.as_deref(), start.elapsed()), (Some("held"), DRAIN));
    }
}
