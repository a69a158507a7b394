//! Clusters that grow, shrink and lose machines while they run.

use std::time::Duration;

use libtest_mimic::Failed;
use serde_json::Value;

use crate::balancer::{self, Reader};
use crate::cases::cluster::{node_count, ready, requests, settled};
use crate::cases::part;
use crate::cluster::{Cluster, RESOURCE, kubectl};
use crate::process::Ended;
use crate::rig::{LONG, QUICK, Rig};

/// The longest that a reader may be without an answer.
const GAP: Duration = Duration::from_secs(5);

/// Three control planes of six machines, and two workers of five; once they are `first` seen ready, somebody reads all the time.
/// Which machines are dead in the end.
pub(super) fn come_and_go(
    rig: &Rig,
    mut all: Cluster,
    first: impl FnOnce() -> Result<(), Failed>,
) -> Result<[&'static str; 3], Failed> {
    let balancer = rig.address(5);
    let control_planes = (11..=16).map(|host| rig.address(host)).collect();
    rig.wait(balancer::serve(balancer, control_planes))?;
    all.arguments = format!("endpoint = \"https://{balancer}:6443\"\n  timeouts = {{ update = \"10m\" }}");

    // The later control planes do not exist yet.
    let three = Cluster {
        replicas: Some(3),
        worker_replicas: Some(2),
        gone: vec!["cp-4", "cp-5", "cp-6"],
        ..all.clone()
    };
    part("three control planes and two workers become ready", || {
        apply(rig, &three)?;
        first()
    })?;
    let kubeconfig = rig.attributes(RESOURCE)?["kubeconfig"].as_str().unwrap_or_default().to_owned();
    let reader = rig.wait(async { Reader::start(kubeconfig) });

    part("a dead control plane goes by its key, and three come", || {
        power(rig, "off", "cp-3")?;
        power(rig, "off", "w-2")?;
        let five = Cluster { replicas: Some(5), worker_replicas: Some(0), gone: vec!["cp-3"], ..all.clone() };
        apply(rig, &five)?;
        assert_eq!(members(rig)?, ["cp-1", "cp-2", "cp-4", "cp-5", "cp-6"]);
        assert_eq!(node_count(rig)?, 5);
        ready_without(rig, "w-1")
    })?;
    part("the highest names go, the dead one first", || {
        power(rig, "off", "cp-5")?;
        let so_far = rig.simulator()?.event_count();
        let three = Cluster { replicas: Some(3), worker_replicas: Some(4), gone: vec!["cp-3", "w-2"], ..all };
        let said = apply(rig, &three)?.said();
        assert!(said.contains("machine \"cp-5\" was not seen in maintenance mode"), "{said}");
        assert_eq!(members(rig)?, ["cp-1", "cp-2", "cp-4", "w-1", "w-3", "w-4", "w-5"]);
        let mut acts = rig.simulator()?.picked_after(so_far, |event| {
            let method = event["method"].as_str()?.rsplit('/').next();
            ["EtcdRemoveMemberByID", "Reset"].into_iter().find(|act| method == Some(act))
        });
        acts.dedup();
        assert_eq!((acts, node_count(rig)?), (vec!["EtcdRemoveMemberByID", "Reset"], 7));
        ready_without(rig, "cp-6")
    })?;
    let seen = reader.end();
    assert!(seen.reads > 100 && seen.longest.0 < GAP, "{seen:?}");
    assert_eq!(requests(rig, "Bootstrap")?, 1, "one etcd cluster, ever");
    Ok(["cp-3", "cp-5", "w-2"])
}

/// Ready, and nothing has moved but the schematic of a machine that was let go: it knows that once it was installed and reset.
fn ready_without(rig: &Rig, machine: &str) -> Result<(), Failed> {
    let instance = format!("kontinuum_instance.node[\"{machine}\"]");
    let mut expected = rig.attributes(&instance)?;
    rig.apply(&["-refresh-only", &format!("-target={instance}")])?.expect_code(0)?;
    let found = rig.attributes(&instance)?;
    expected["schematic"] = found["schematic"].clone();
    assert_eq!(found, expected);
    ready(rig)
}

/// An apply that brings up to five control planes and as many workers.
fn apply(rig: &Rig, cluster: &Cluster) -> Result<Ended, Failed> {
    rig.module(&cluster.module(rig))?;
    rig.command(3 * LONG, &["apply", "-input=false", "-no-color", "-auto-approve"])?.expect_code(0)
}

/// On a Ready cluster of three control planes and two workers.
pub(super) fn replaced(rig: &Rig, cluster: &Cluster) -> Result<(), Failed> {
    // The first control plane's address is the endpoint.
    let without_first = Cluster { replicas: Some(2), gone: vec!["cp-1"], ..cluster.clone() };
    rig.module(&without_first.module(rig))?;
    let refused = rig.plan(&[])?.expect_code(1)?.said();
    assert!(refused.contains("the endpoint of cluster \"lab\" would go with machine \"cp-1\""), "{refused}");
    let even = Cluster { replicas: Some(2), ..cluster.clone() };
    rig.module(&even.module(rig))?;
    let planned = rig.plan(&[])?.expect_code(2)?.said();
    assert!(planned.contains("Warning: a control plane has an even number of machines"), "{planned}");

    // At the same address it may be another machine, also the one on which etcd was bootstrapped.
    rig.module(&cluster.module(rig))?;
    let before = uids(rig)?;
    replace(rig, &["cp-1", "w-1", "w-2"])?.expect_code(0)?;
    ready(rig)?;
    let after = uids(rig)?;
    let kept: Vec<_> =
        before.iter().filter(|member| after.contains(member)).map(|(name, _)| name.as_str()).collect();
    assert_eq!((after.len(), kept), (5, vec!["cp-2", "cp-3"]));

    // Two of three at once would leave one.
    let refused = replace(rig, &["cp-2", "cp-3"])?.expect_code(1)?.said();
    assert!(refused.contains("1 of 3 control planes would be left"), "{refused}");
    cluster.apply(rig)?;
    settled(rig)?;
    assert_eq!(members(rig)?, ["cp-1", "cp-2", "cp-3", "w-1", "w-2"]);

    // With one dead, no other one may go.
    power(rig, "off", "cp-3")?;
    let refused = replace(rig, &["cp-2"])?.expect_code(1)?.said();
    assert!(refused.contains("etcd would lose its majority, since 1 of 2 other members see"), "{refused}");
    assert_eq!(requests(rig, "Bootstrap")?, 1, "one etcd cluster, ever");

    // It is to be found by whoever destroys the cluster.
    let so_far = rig.simulator()?.events().len();
    power(rig, "on", "cp-3")?;
    let answers = |event: &Value| event["machine"] == "cp-3" && event["mutual"] == true;
    rig.simulator()?.event_after(so_far, QUICK, answers)?;
    Ok(())
}

const AGENT: &str = "apiVersion: apps/v1
kind: DaemonSet
metadata: { name: agent }
spec:
  selector: { matchLabels: { app: agent } }
  template:
    metadata: { labels: { app: agent } }
    spec: { containers: [{ name: agent, image: agent }] }";

/// On a Ready cluster of a control plane and a worker; three more workers wait. In the end `w-2` is dead.
pub(super) fn dead_and_cordoned(rig: &Rig, mut all: Cluster) -> Result<(), Failed> {
    // This one's pods stay on the dead machine.
    all.arguments = format!("addons = {{ agent = {{ manifests = <<-EOT\n{AGENT}\nEOT\n}} }}");
    let with = |workers| Cluster { worker_replicas: Some(workers), ..all.clone() };
    with(2).apply(rig)?;
    // Somebody means it: nothing is wrong with the cluster.
    kubectl(rig, &["cordon", "w-1"])?.expect_code(0)?;
    with(3).apply(rig)?;
    ready(rig)?;

    power(rig, "off", "w-2")?;
    // Pods of cert-manager may stand on it: they are made anew elsewhere half a minute after it was taken for dead.
    all.arguments += "\n  timeouts = { update = \"150s\" }";
    let said = all.apply(rig)?.said();
    assert!(said.contains("Warning: a cluster is Ready, but not everything has joined"), "{said}");
    assert!(said.contains("w-2"), "{said}");
    assert_eq!(rig.attributes(RESOURCE)?["ready"], true);
    kubectl(rig, &["wait", "--for=condition=Ready", "node/w-4", "--timeout=10s"])?.expect_code(0)?;
    Ok(())
}

/// On a cluster of a control plane; three machines are there for its workers. In the end it has none.
pub(super) fn rearranged(rig: &Rig, cluster: &Cluster) -> Result<(), Failed> {
    cluster.apply(rig)?;
    let before = uids(rig)?;

    // Claims hang on the uid: nobody leaves.
    let renamed = cluster.module(rig).replace("name      = \"worker\"", "name      = \"others\"");
    rig.module(&renamed)?;
    rig.apply(&[])?.expect_code(0)?;
    assert_eq!((uids(rig)?, requests(rig, "Reset")?), (before, 0));
    ready(rig)?;

    // A machine's key goes, and the pool wants one fewer.
    let fewer = Cluster { worker_replicas: Some(2), gone: vec!["w-2"], ..cluster.clone() };
    fewer.apply(rig)?;
    assert_eq!(members(rig)?, ["cp-1", "w-1", "w-3"]);
    ready(rig)?;

    // Only the pool, then only a machine; the next whole apply brings the cluster after them.
    let one = Cluster { worker_replicas: Some(1), ..fewer.clone() };
    rig.module(&one.module(rig))?;
    rig.apply(&["-target=kontinuum_instance_pool.worker"])?.expect_code(0)?;
    assert_eq!(node_count(rig)?, 2, "whoever comes first lets the machine go");
    rig.apply(&[])?.expect_code(0)?;
    assert_eq!(members(rig)?, ["cp-1", "w-1"]);
    ready(rig)?;
    rig.apply(&["-target=kontinuum_instance.node[\"w-1\"]", "-replace=kontinuum_instance.node[\"w-1\"]"])?
        .expect_code(0)?;
    one.apply(rig)?;
    assert_eq!(members(rig)?, ["cp-1", "w-1"]);
    ready(rig)?;

    // The pool and its entry in one apply.
    Cluster { workers: 0, ..cluster.clone() }.apply(rig)?;
    assert_eq!((members(rig)?, node_count(rig)?), (vec!["cp-1".to_owned()], 1));
    settled(rig)
}

pub(super) fn power(rig: &Rig, what: &str, machine: &str) -> Result<(), Failed> {
    rig.wait(rig.simulator()?.command(&["power", what, machine]))?;
    Ok(())
}

fn replace(rig: &Rig, machines: &[&str]) -> Result<Ended, Failed> {
    let arguments: Vec<String> =
        machines.iter().map(|name| format!("-replace=kontinuum_instance.node[\"{name}\"]")).collect();
    rig.apply(&arguments.iter().map(String::as_str).collect::<Vec<_>>())
}

/// The cluster's machines in the state, with their uids.
fn uids(rig: &Rig) -> Result<Vec<(String, String)>, Failed> {
    let cluster = rig.attributes(RESOURCE)?;
    let members = cluster["members"].as_array().ok_or("expected members in the state")?;
    let text = |member: &Value, field: &str| member[field].as_str().unwrap_or_default().to_owned();
    Ok(members.iter().map(|member| (text(member, "name"), text(member, "uid"))).collect())
}

fn members(rig: &Rig) -> Result<Vec<String>, Failed> {
    Ok(uids(rig)?.into_iter().map(|(name, _)| name).collect())
}
