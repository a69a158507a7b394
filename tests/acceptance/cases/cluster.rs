//! From machines to a Ready cluster, and back.

use std::collections::BTreeMap;
use std::time::Duration;

use libtest_mimic::{Failed, Trial};
use serde_json::{Value, json};

use crate::cases::changed::patched;
use crate::cases::size::{come_and_go, replaced};
use crate::cases::{cases_of, part, with};
use crate::charts::{ClassicRepository, Registry};
use crate::client::Client;
use crate::cluster::{Cluster, RESOURCE, conditions, helm, kubectl, logged_conditions};
use crate::lab;
use crate::rig::Rig;

/// What needs no waiting, on a busy machine.
const AT_ONCE: Duration = Duration::from_secs(40);

/// What every cluster says of itself in the end.
const READY: [&str; 3] =
    ["Bootstrapped=True/Healthy", "ControlPlaneReady=True/Healthy", "Ready=True/AddonsInstalled"];

pub(crate) fn cases() -> Vec<Trial> {
    [
        with(
            &[Client::OpenTofu],
            "three_control_planes_and_two_workers_become_ready_and_come_and_go_while_somebody_reads",
            read,
        ),
        with(
            &[Client::OldestOpenTofu],
            "three_control_planes_and_two_workers_become_ready_and_are_replaced",
            three_and_two,
        ),
        with(&[Client::Terraform], "a_control_plane_and_a_worker_become_ready", one_and_one),
        cases_of(&[
            ("a_single_machine_becomes_ready_with_charts_from_servers_and_the_gateway_api", single),
            ("without_any_member_the_cluster_fails_at_once", no_member),
        ]),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// With a load balancer before the control planes, of which there are up to five later.
fn read(rig: &mut Rig) -> Result<(), Failed> {
    let all = Cluster::of(6, 5)?;
    all.simulate(rig)?;
    let dead = come_and_go(rig, all, || first_ready(rig, 5))?;
    destroyed(rig, &dead)
}

fn three_and_two(rig: &mut Rig) -> Result<(), Failed> {
    let cluster = Cluster::of(3, 2)?;
    cluster.simulate(rig)?;
    part("three control planes and two workers become ready", || {
        cluster.apply(rig)?;
        first_ready(rig, 5)
    })?;
    part("machines are replaced several at once, as far as etcd allows", || replaced(rig, &cluster))?;
    destroyed(rig, &[])
}

fn one_and_one(rig: &mut Rig) -> Result<(), Failed> {
    let cluster = Cluster::of(1, 1)?;
    cluster.simulate(rig)?;
    cluster.apply(rig)?;
    first_ready(rig, 2)?;
    destroyed(rig, &[])
}

/// What a cluster of so many nodes shows after the apply that made it.
fn first_ready(rig: &Rig, nodes: usize) -> Result<(), Failed> {
    settled(rig)?;
    // Cilium may be healthy before all control planes are: then these two reasons come again, in turn.
    let mut logged = logged_conditions(rig);
    while logged.get(2).is_some_and(|next| logged[..2].contains(next)) {
        logged.remove(2);
    }
    assert_eq!(
        logged,
        [
            "ControlPlaneReady=False/Bootstrapping",
            "ControlPlaneReady=False/AddonNotHealthy",
            "Bootstrapped=True/Healthy",
            "ControlPlaneReady=True/Healthy",
            "Ready=False/AddonNotHealthy",
            "Ready=True/AddonsInstalled",
        ]
    );
    assert_eq!(requests(rig, "Bootstrap")?, 1, "one etcd cluster, ever");
    assert_eq!(node_count(rig)?, nodes);

    let releases: Value = serde_json::from_str(
        &helm(rig, &["list", "--all-namespaces", "--output", "json"])?.expect_code(0)?.stdout,
    )?;
    let release = |index: usize| {
        let field = |name: &str| releases[index][name].as_str().unwrap_or_default().to_owned();
        format!("{}/{} {} {}", field("namespace"), field("name"), field("chart"), field("status"))
    };
    assert_eq!(release(0), "cert-manager/cert-manager cert-manager-v1.21.2 deployed");
    assert_eq!(release(1), "kube-system/cilium cilium-1.20.2 deployed");
    for (release, namespace, kind) in
        [("cilium", "kube-system", "DaemonSet"), ("cert-manager", "cert-manager", "Deployment")]
    {
        let of = ["--namespace", namespace, release];
        let manifest = helm(rig, &[&["get", "manifest"], &of[..]].concat())?.expect_code(0)?;
        assert!(manifest.stdout.contains(&format!("kind: {kind}")), "{release}");
        let status = helm(rig, &[&["status"], &of[..]].concat())?.expect_code(0)?;
        assert!(status.stdout.contains("STATUS: deployed"), "{}", status.stdout);
    }
    Ok(())
}

fn single(rig: &mut Rig) -> Result<(), Failed> {
    if !Registry::is_available() {
        return Err("docker-registry is missing: run `make lab` on a machine with apt-get".into());
    }
    let folder = rig.folder().join("repository");
    let classic = rig.wait(ClassicRepository::serve(rig.address(2), &folder, &["cilium-1.20.2"]))?;
    let registry = rig.wait(Registry::start(rig.address(3), &rig.folder().join("registry")))?;
    rig.wait(registry.push("cert-manager-v1.21.2"))?;
    let gateways = "values = yamlencode({ gatewayAPI = { enabled = true } })";
    let plain = Cluster {
        cilium: format!("repository = \"{}\", version = \"~1.20.0\", {gateways}", classic.url()),
        cert_manager: format!("repository = \"{}/cert-manager\"", registry.repository()),
        ..Cluster::bare(1, 0)
    };
    let bundle = lab::bundle("gateway-api-v1.6.1")?.display().to_string();
    let with_kinds = |version: &str| Cluster {
        arguments: format!("gateway_api = {{ version = \"{version}\", source = \"{bundle}\" }}"),
        ..plain.clone()
    };
    plain.simulate(rig)?;

    part("another release of the Gateway API than was asked for is refused", || {
        rig.module(&with_kinds("v1.6.0").module(rig))?;
        let said = rig.plan(&[])?.expect_code(1)?.said();
        assert!(said.contains("gateway_api can't be used") && said.contains("v1.6.0 (standard)"), "{said}");
        Ok(())
    })?;
    part("charts come from a classic repository and an OCI registry", || {
        with_kinds("v1.6.1").apply(rig)?;
        settled(rig)?;
        let asked = classic.requests();
        assert!(asked.contains(&"/cilium-1.20.2.tgz".to_owned()), "{asked:?}");
        let state = rig.attributes(RESOURCE)?;
        assert_eq!(state["cert_manager"]["version"], "v1.21.2", "the version taken at creation is kept");
        assert_eq!(state["cilium"]["version"], "~1.20.0");
        assert_eq!(state["chart_versions"], json!({ "cert-manager": "v1.21.2", "cilium": "1.20.2" }));
        let operator = "deployment/cilium-operator";
        let replicas = ["--namespace=kube-system", "get", operator, "--output=jsonpath={.spec.replicas}"];
        assert_eq!(kubectl(rig, &replicas)?.expect_code(0)?.stdout, "1", "it would wait for a second node");
        Ok(())
    })?;
    part("the kinds of the Gateway API come before Cilium and stay", || {
        // Its chart makes the class only where the kinds are.
        let class = ["get", "gatewayclass", "cilium", "--output=jsonpath={.spec.controllerName}"];
        assert_eq!(kubectl(rig, &class)?.expect_code(0)?.stdout, "io.cilium/gateway-controller");
        // What is taken out stays: with the kinds every gateway would go.
        plain.apply(rig)?;
        ready(rig)?;
        kubectl(rig, &class)?.expect_code(0)?;
        Ok(())
    })?;
    destroyed(rig, &[])
}

fn no_member(rig: &mut Rig) -> Result<(), Failed> {
    let mut cluster = Cluster::of(0, 1)?;
    cluster.replicas = Some(3);
    cluster.simulate(rig)?;
    rig.module(&cluster.module(rig))?;
    let applied = rig.apply(&[])?.expect_code(1)?;
    let said = applied.said();
    assert!(said.contains("no control-plane machine (WaitingForInstances): have 0, want 3"), "{said}");
    // Nothing in this apply can change it, and a creation may take 45 minutes.
    assert!(applied.took < AT_ONCE, "it took {:?}", applied.took);
    assert!(rig.attributes(RESOURCE).is_err(), "a failed create is not in the state");
    Ok(())
}

/// Three control planes and two workers, which come one after another.
pub(super) fn short(rig: &Rig, all: &Cluster) -> Result<(), Failed> {
    // Two control planes are not described yet, and the second worker is not wanted.
    let fewer = Cluster { control_planes: 1, replicas: Some(3), worker_replicas: Some(1), ..all.clone() };
    let applied = fewer.apply(rig)?;
    assert!(applied.said().contains("Warning: a pool has too few machines"), "{}", applied.said());
    assert_eq!(conditions(rig)?, READY);
    assert_eq!(node_count(rig)?, 2);
    // The words of a plan stand in lines of their own length.
    let planned = rig.plan(&[])?.expect_code(0)?.said().split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(planned.contains("\"control-plane\" has 1 of 3 machines"), "{planned}");

    // What becomes of the machines that are there is known, though nobody knows yet which ones come.
    let mut changed = patched(all, &["{ machine = { udev = { rules = [\"# none\"] } } }"]);
    rig.module(&changed.module(rig))?;
    let planned = rig.plan(&[])?.expect_code(2)?.said();
    for words in ["Warning: machines get another configuration", "cp-1, w-1: ", "machine.udev"] {
        assert!(planned.contains(words), "expected {words:?} in: {planned}");
    }
    changed.arguments += "\napply_mode = \"no_reboot\"";
    rig.module(&changed.module(rig))?;
    let refused = rig.plan(&[])?.expect_code(1)?.said();
    assert!(refused.contains("machine \"cp-1\" would have to reboot"), "{refused}");

    let before = talosconfig(rig)?;
    let applied = all.apply(rig)?;
    assert!(applied.said().contains("2 added, 3 changed"), "pools and cluster: {}", applied.said());
    settled(rig)?;
    assert_eq!(node_count(rig)?, 5);
    assert_eq!(requests(rig, "Bootstrap")?, 1, "one etcd cluster, ever");
    let after = talosconfig(rig)?;
    assert_eq!(before.0, [rig.address(11).to_string()]);
    assert_eq!(after.0, [11, 12, 13].map(|host| rig.address(host).to_string()));
    assert!(before.1 == after.1, "its certificate is kept");
    Ok(())
}

/// The endpoints in the state's talosconfig, and all else in it.
fn talosconfig(rig: &Rig) -> Result<(Vec<String>, Vec<String>), Failed> {
    let cluster = rig.attributes(RESOURCE)?;
    let text = cluster["talosconfig"].as_str().ok_or("expected a talosconfig in the state")?;
    let (endpoints, rest): (Vec<&str>, Vec<&str>) =
        text.lines().map(str::trim).partition(|line| line.starts_with("- "));
    let endpoints = endpoints.iter().map(|line| line.trim_start_matches("- ").to_owned());
    Ok((endpoints.collect(), rest.into_iter().map(str::to_owned).collect()))
}

/// Ready, known to real kubectl, and nothing left to do.
pub(super) fn ready(rig: &Rig) -> Result<(), Failed> {
    stands(rig)?;
    rig.is_unchanged()
}

/// The same, and a refresh alone has nothing to write: how it is in the end, not between two changes.
pub(super) fn settled(rig: &Rig) -> Result<(), Failed> {
    stands(rig)?;
    rig.is_settled()
}

fn stands(rig: &Rig) -> Result<(), Failed> {
    assert_eq!(conditions(rig)?, READY);
    assert_eq!(rig.attributes(RESOURCE)?["ready"], true);
    let wait = ["wait", "--for=condition=Ready", "nodes", "--all", "--timeout=10s"];
    kubectl(rig, &wait)?.expect_code(0)?;
    Ok(())
}

/// How many calls of a method were carried out, or were before: a further bootstrap may stop etcd for good.
pub(super) fn requests(rig: &Rig, method: &str) -> Result<usize, Failed> {
    let is_meant = |event: &Value| {
        event["event"] == "request"
            && (event["code"] == "OK" || event["code"] == "AlreadyExists")
            && event["method"].as_str().is_some_and(|full| full.ends_with(&format!("/{method}")))
    };
    Ok(rig.simulator()?.events().iter().filter(|event| is_meant(event)).count())
}

pub(super) fn node_count(rig: &Rig) -> Result<usize, Failed> {
    let nodes = kubectl(rig, &["get", "nodes", "--output", "json"])?.expect_code(0)?;
    let nodes: Value = serde_json::from_str(&nodes.stdout)?;
    Ok(nodes["items"].as_array().map_or(0, Vec::len))
}

/// Destroys all; every machine that is not dead must be back in maintenance mode, and the inventory must know nothing more to claim.
fn destroyed(rig: &Rig, dead: &[&str]) -> Result<(), Failed> {
    rig.destroy(&[])?.expect_code(0)?;
    let mut stages = BTreeMap::new();
    for event in rig.simulator()?.events() {
        if event["event"] == "stage" && !dead.iter().any(|machine| event["machine"] == *machine) {
            stages.insert(event["machine"].to_string(), event["stage"].clone());
        }
    }
    assert!(!stages.is_empty() && stages.values().all(|stage| *stage == json!("maintenance")), "{stages:?}");
    rig.module("data \"kontinuum_instances\" \"all\" {}")?;
    rig.apply(&[])?.expect_code(0)?;
    assert_eq!(rig.attributes("data.kontinuum_instances.all")?["instances"], json!([]));
    Ok(())
}
