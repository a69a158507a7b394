//! `machine-talos` on simulated machines: a payload makes a node, and the machine comes back clean.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::{Failed, Trial};
use serde_json::{Value, json};
use tokio::process::Command;

use crate::cases::{with_every_client, with_tofu};
use crate::genuine::{Generated, run};
use crate::images::Images;
use crate::kubernetes_rig::eventually;
use crate::lab;
use crate::object::{Object, Operation};
use crate::rig::{LONG, QUICK, Rig};
use crate::secrets::Secrets;

pub(crate) fn cases(images: &Arc<Images>) -> Vec<Trial> {
    let mut cases =
        with_every_client(images, "a_talos_machine_joins_by_its_payload_and_comes_back_clean", life);
    cases.push(with_tofu(images, "a_worker_is_reset_after_its_cluster_and_by_a_part_of_its_state", worker));
    cases.push(with_tofu(
        images,
        "no_machine_of_another_zone_is_taken_and_none_is_a_quick_error",
        another_zone,
    ));
    cases.push(with_tofu(images, "a_dead_machine_is_let_go_and_taken_by_nobody", dead));
    cases.push(with_tofu(images, "a_machine_that_was_taken_out_of_the_inventory_is_terminated", taken_out));
    cases
}

/// Machines that opt in, as `(name, last number, zone)`.
pub(super) fn park(rig: &mut Rig, machines: &[(&str, u8, &str)]) -> Result<(), Failed> {
    let world: Vec<Value> = machines
        .iter()
        .map(|(name, host, _)| json!({ "name": name, "addresses": [rig.address(*host)] }))
        .collect();
    rig.simulate(&world)?;
    let instances: String = machines
        .iter()
        .map(|(name, host, zone)| {
            format!(
                "resource \"kontinuum_instance\" \"{name}\" {{\n  name = \"{name}\"\n  interfaces = [\"{}\"]\n  labels = \
                 {{ cluster-api = \"talos\", zone = \"{zone}\" }}\n}}\n",
                rig.address(*host)
            )
        })
        .collect();
    rig.register(&instances)
}

/// What the cluster module would export, with a load balancer whose file is returned.
pub(super) fn exports(rig: &Rig) -> (Value, PathBuf) {
    let file = rig.folder().join("haproxy.cfg");
    let exports = json!({
        "schema": "kontinuum.sh/captf-cluster/v1", "api_server_port": 6443, "zone_label": "zone",
        "endpoint": { "host": "10.0.0.10", "port": 443 },
        "load_balancers": { "first": { "kind": "haproxy", "path": file, "backend": "default_demo" } },
    });
    (exports, file)
}

/// A control plane's machine of the cluster `demo`.
pub(super) fn control_plane<'a>(rig: &'a Rig, name: &str, payload: &str) -> Result<Object<'a>, Failed> {
    let mut machine = Object::machine(rig, "machine-talos", name, &json!({}))?;
    machine.set("bootstrap_data", json!(STANDARD.encode(payload)));
    machine.set("captf_cluster_outputs", exports(rig).0);
    Ok(machine)
}

fn life(rig: &mut Rig) -> Result<(), Failed> {
    park(rig, &[("a", 11, "hall-1"), ("b", 12, "hall-2")])?;
    let generated = Generated::new(rig, "demo", 12)?;
    let mut machine = control_plane(rig, "demo-cp-1", &generated.control_plane)?;
    machine.set("failure_domain", json!("hall-2"));
    // At the moment when the machine gets its payload, the load balancer knows it already.
    rig.wait(rig.simulator()?.command(&["fault", "b", "hold", "--method", "ApplyConfiguration"]))?;
    let running = machine.prepare(Operation::Apply)?.map_err(|failed| failed.said())?;
    rig.simulator()?.event(LONG, |event| event["event"] == "held")?;
    let balancer = exports(rig).1;
    let server = format!("server demo-cp-1 {}:6443", rig.address(12));
    let members = std::fs::read_to_string(&balancer)?;
    assert!(members.contains(&server), "{members}");
    rig.wait(rig.simulator()?.command(&["clear-faults", "b"]))?;
    rig.end(running, LONG)?.expect_code(0)?;

    let outputs = machine.outputs()?;
    let provider_id = outputs["provider_id"].as_str().ok_or("expected a provider id")?.to_owned();
    assert!(provider_id.starts_with("kontinuum://b/"), "{provider_id}");
    assert_eq!(outputs["failure_domain"], "hall-2");
    let address = |kind: &str, address: &str| json!({ "type": kind, "address": address });
    let own = [address("InternalIP", &rig.address(12).to_string()), address("Hostname", "demo-cp-1")];
    assert_eq!(outputs["addresses"], json!(own));

    generated.bootstrap(rig, 12, &["b"])?;
    assert_eq!(nodes(rig, &generated)?, BTreeMap::from([("demo-cp-1".to_owned(), provider_id.clone())]));

    // From here on nothing is to be done, and nothing seems to have changed.
    assert_eq!(machine.drift()?, Vec::<String>::new());
    let outputs = machine.outputs()?;
    assert_eq!(
        (&outputs["health"]["state"], &outputs["health"]["healthy"]),
        (&json!("running"), &json!(true))
    );
    let again = machine.job(Operation::Apply)?.expect_code(0)?;
    assert!(again.said().contains("0 added, 0 changed, 0 destroyed"), "{}", again.said());
    assert_eq!(machine.outputs()?, outputs);
    hides(&machine, &generated.control_plane)?;
    assert_eq!(rig.inventory()?["b"]["claim_annotations"]["captf.io/cluster"], "demo");

    machine.job(Operation::Destroy)?.expect_code(0)?;
    let members = std::fs::read_to_string(&balancer)?;
    assert!(!members.contains("server "), "{members}");
    assert_eq!(stages(rig)?, BTreeMap::from([("a", "Free"), ("b", "Free")].map(owned)));
    Ok(())
}

/// The names and provider ids of the cluster's nodes, as soon as there are any.
fn nodes(rig: &Rig, generated: &Generated) -> Result<BTreeMap<String, String>, Failed> {
    let (address, who) = (rig.address(12).to_string(), generated.talosconfig.display().to_string());
    let answer =
        run(rig, "kubeconfig.json", "talos-client", &[&address, &who], &json!([{ "call": "kubeconfig" }]))?;
    let answer: Value = serde_json::from_str(&answer.stdout)?;
    let kubeconfig = rig.folder().join("demo.kubeconfig");
    std::fs::write(&kubeconfig, answer["result"].as_str().ok_or("expected a kubeconfig")?)?;
    let program = lab::program("kubectl")?;
    let kubectl = |arguments: &[&str]| {
        let mut command = Command::new(&program);
        command.args(arguments).env("KUBECONFIG", &kubeconfig).env("HOME", rig.folder().join("home"));
        command
    };
    // The API server may not listen yet, at which `kubectl wait` gives up.
    let registered = async || {
        let looked = kubectl(&["get", "node/demo-cp-1"]).output().await.ok()?;
        looked.status.success().then_some(())
    };
    rig.wait(eventually("the node registers", LONG, registered));
    let listed = rig.run(LONG, kubectl(&["get", "nodes", "--output=json"]))?.expect_code(0)?;
    let listed: Value = serde_json::from_str(&listed.stdout)?;
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let nodes = listed["items"].as_array().into_iter().flatten();
    Ok(nodes.map(|node| (text(&node["metadata"]["name"]), text(&node["spec"]["providerID"]))).collect())
}

/// Nothing of a payload is in the machine's state. What Jobs showed is searched at the end of each case.
fn hides(machine: &Object<'_>, payload: &str) -> Result<(), Failed> {
    let mut secrets = Secrets::default();
    secrets.collect(payload)?;
    let state = std::fs::read_to_string(machine.state())?;
    let found = secrets.shown_in(&state)?;
    if state.contains(&STANDARD.encode(payload)) || !found.is_empty() {
        return Err(format!("the state holds the payload: {found:?}").into());
    }
    Ok(())
}

/// The stage of each machine.
pub(super) fn stages(rig: &Rig) -> Result<BTreeMap<String, String>, Failed> {
    let stage = |machine: Value| machine["stage"].as_str().unwrap_or_default().to_owned();
    Ok(rig.inventory()?.into_iter().map(|(name, machine)| (name, stage(machine))).collect())
}

fn owned((name, stage): (&str, &str)) -> (String, String) {
    (name.to_owned(), stage.to_owned())
}

/// A worker's payload has no key to its own machine.
fn worker(rig: &mut Rig) -> Result<(), Failed> {
    park(rig, &[("a", 11, "hall"), ("b", 12, "hall")])?;
    let generated = Generated::new(rig, "demo", 11)?;
    let first = control_plane(rig, "demo-cp-1", &generated.control_plane)?;
    first.job(Operation::Apply)?.expect_code(0)?;

    let mut worker = Object::machine(rig, "machine-talos", "demo-w-1", &json!({}))?;
    worker.set("control_plane", json!(false));
    worker.set("captf_cluster_outputs", json!({}));
    let refused = worker.job(Operation::Apply)?.expect_code(1)?.said();
    assert!(refused.contains("set the variable external_cluster_exports"), "{refused}");
    worker.set_variable("external_cluster_exports", json!({ "load_balancers": {} }));
    // The example's payload is none for Talos: the state has the claim, and no more.
    worker.job(Operation::Apply)?.expect_code(1)?;
    let partial = std::fs::read(worker.state())?;
    worker.set("bootstrap_data", json!(STANDARD.encode(&generated.worker)));
    worker.job(Operation::Apply)?.expect_code(0)?;
    rig.simulator()?.event(LONG, |event| event["machine"] == "b" && event["mutual"] == true)?;
    std::fs::write(worker.state(), partial)?;

    first.job(Operation::Destroy)?.expect_code(0)?;
    worker.job(Operation::Destroy)?.expect_code(0)?;
    assert_eq!(stages(rig)?, BTreeMap::from([("a", "Free"), ("b", "Free")].map(owned)));
    Ok(())
}

fn another_zone(rig: &mut Rig) -> Result<(), Failed> {
    park(rig, &[("a", 11, "hall-1")])?;
    let mut machine = control_plane(rig, "demo-cp-1", "version: v1alpha1\n")?;
    machine.set("failure_domain", json!("hall-2"));
    let refused = machine.job(Operation::Apply)?.expect_code(1)?;
    let summary = "a pool has too few machines";
    assert!(refused.said().contains(summary), "{}", refused.said());
    assert!(refused.took < QUICK, "{:?}", refused.took);
    assert_eq!(stages(rig)?, BTreeMap::from([("a", "Free")].map(owned)));
    // Whoever gives up then has nothing to clean.
    machine.job(Operation::Destroy)?.expect_code(0)?;
    Ok(())
}

fn dead(rig: &mut Rig) -> Result<(), Failed> {
    park(rig, &[("a", 11, "hall")])?;
    let generated = Generated::new(rig, "demo", 11)?;
    let mut machine = control_plane(rig, "demo-cp-1", &generated.control_plane)?;
    machine.set_variable("timeouts", json!({ "reset": "3s" }));
    machine.set_variable("reset", json!({ "on_failure": "fail" }));
    machine.job(Operation::Apply)?.expect_code(0)?;
    // The machine is dead.
    rig.wait(rig.simulator()?.command(&["power", "off", "a"]))?;
    let refused = machine.job(Operation::Destroy)?.expect_code(1)?.said();
    assert!(refused.contains("It keeps its claim and its payload"), "{refused}");
    machine.set_variable("reset", json!({}));
    machine.job(Operation::Apply)?.expect_code(0)?;
    // So is its load balancer.
    std::fs::remove_file(exports(rig).1)?;
    machine.job(Operation::Refresh)?.expect_code(0)?;
    assert_eq!(machine.outputs()?["health"]["healthy"], false);
    let destroyed = machine.job(Operation::Destroy)?.expect_code(0)?;
    assert!(destroyed.said().contains("a machine was quarantined"), "{}", destroyed.said());
    let stage = stages(rig)?.remove("a");
    assert!(stage.as_deref() != Some("Free"), "nobody takes a machine that nobody saw clean: {stage:?}");
    Ok(())
}

fn taken_out(rig: &mut Rig) -> Result<(), Failed> {
    park(rig, &[("a", 11, "hall")])?;
    let generated = Generated::new(rig, "demo", 11)?;
    let mut machine = control_plane(rig, "demo-cp-1", &generated.control_plane)?;
    machine.set("failure_domain", json!("hall"));
    machine.job(Operation::Apply)?.expect_code(0)?;
    rig.register("")?;
    assert_eq!(stages(rig)?, BTreeMap::new());

    // Cluster API replaces a machine that says so.
    machine.job(Operation::Refresh)?.expect_code(0)?;
    let outputs = machine.outputs()?;
    assert_eq!((&outputs["provider_id"], &outputs["health"]["state"]), (&Value::Null, &json!("terminated")));
    assert_eq!(outputs["failure_domain"], "hall", "it is what was asked for, whatever became of the machine");
    machine.job(Operation::Destroy)?.expect_code(0)?;
    Ok(())
}
