//! The cluster module: an endpoint for life, and nothing to do the second time.

use std::sync::Arc;

use libtest_mimic::{Failed, Trial};
use serde_json::{Value, json};

use crate::cases::with_every_client;
use crate::images::Images;
use crate::object::{Object, Operation};
use crate::rig::Rig;

pub(crate) fn cases(images: &Arc<Images>) -> Vec<Trial> {
    [
        with_every_client(images, "a_cluster_lives_from_its_first_job_to_its_last", life),
        with_every_client(images, "the_endpoint_of_a_cluster_is_never_changed", endpoint),
        with_every_client(images, "zones_are_those_of_the_inventory", zones),
    ]
    .into_iter()
    .flatten()
    .collect()
}

fn life(rig: &mut Rig) -> Result<(), Failed> {
    let mut balancer = json!({ "kind": "haproxy", "path": "/etc/haproxy/haproxy.cfg" });
    let variables = json!({
        "endpoint": { "host": "10.0.0.10", "port": 443 },
        "failure_domains": ["b", "a", "b"],
        "load_balancers": { "first": balancer },
    });
    let mut cluster = Object::cluster(rig, &variables)?;
    let refused = cluster.job(Operation::Apply)?.expect_code(1)?.said();
    assert!(refused.contains("load_balancers needs ssh"), "{refused}");
    balancer["ssh"] = json!({ "host": "10.0.0.10", "host_key": "ssh-ed25519 AAAA" });
    cluster.set_variable("load_balancers", json!({ "first": balancer }));
    cluster.job(Operation::Apply)?.expect_code(0)?;
    let outputs = cluster.outputs()?;
    assert_eq!(outputs["control_plane_endpoint"], json!({ "host": "10.0.0.10", "port": 443 }));
    assert_eq!(outputs["failure_domains"], json!([{ "name": "a" }, { "name": "b" }]));
    assert_eq!(outputs["health"]["state"], "running");
    let exports = &outputs["exports"];
    assert_eq!(exports["api_server_port"], 6443, "what API servers listen at is not the endpoint's port");
    assert_eq!(exports["load_balancers"]["first"]["backend"], "default_demo");

    // What changes in the life of every cluster, and means nothing here.
    cluster.set("control_plane_initialized", json!(true));
    cluster.set("kubernetes_version", json!("v1.36.3"));
    let again = cluster.job(Operation::Apply)?.expect_code(0)?;
    assert!(again.said().contains("No changes."), "{}", again.said());
    assert_eq!(cluster.outputs()?, outputs);
    assert_eq!(cluster.drift()?, Vec::<String>::new());

    cluster.job(Operation::Destroy)?.expect_code(0)?;
    cluster.job(Operation::Destroy)?.expect_code(0)?;
    Ok(())
}

fn endpoint(rig: &mut Rig) -> Result<(), Failed> {
    let zones = json!({ "failure_domains": [] });
    let mut cluster = Object::cluster(rig, &zones)?;
    let refused = cluster.job(Operation::Apply)?.expect_code(1)?;
    assert!(refused.said().contains("The cluster has no endpoint"), "{}", refused.said());

    cluster.set_variable("endpoint", json!({ "host": "10.0.0.10" }));
    cluster.job(Operation::Apply)?.expect_code(0)?;
    let outputs = cluster.outputs()?;
    cluster.set_variable("endpoint", json!({ "host": "10.0.0.11" }));
    let refused = cluster.job(Operation::Apply)?.expect_code(1)?;
    assert!(refused.said().contains("it is 10.0.0.10:6443"), "{}", refused.said());
    cluster.set_variable("endpoint", Value::Null);
    cluster.job(Operation::Apply)?.expect_code(1)?;
    // A wrong edit is no reason not to go.
    cluster.job(Operation::Destroy)?.expect_code(0)?;

    // Somebody else's endpoint is handed on.
    let mut given = Object::cluster(rig, &zones)?;
    given.set("control_plane_endpoint", outputs["control_plane_endpoint"].clone());
    given.job(Operation::Apply)?.expect_code(0)?;
    assert_eq!(given.outputs()?["control_plane_endpoint"], outputs["control_plane_endpoint"]);
    Ok(())
}

fn zones(rig: &mut Rig) -> Result<(), Failed> {
    let machines: Vec<Value> = [("a", 11), ("b", 12), ("c", 13)]
        .map(|(name, host)| json!({ "name": name, "addresses": [rig.address(host)] }))
        .to_vec();
    rig.simulate(&machines)?;
    let mut cluster = Object::cluster(rig, &json!({ "endpoint": { "host": "10.0.0.10" } }))?;
    cluster.job(Operation::Apply)?.expect_code(0)?;
    assert_eq!(cluster.outputs()?["failure_domains"], json!([]), "nothing is in the inventory yet");

    let instance = |name: &str, host: u8, labels: &str| {
        format!(
            "resource \"kontinuum_instance\" \"{name}\" {{\n  name = \"{name}\"\n  interfaces = [\"{}\"]\n  labels = \
             {{ {labels} }}\n}}\n",
            rig.address(host)
        )
    };
    rig.register(&format!(
        "{}{}{}",
        instance("a", 11, "cluster-api = \"talos\", zone = \"hall-2\", role = \"control-plane\""),
        instance("b", 12, "cluster-api = \"talos\", zone = \"hall-1\""),
        instance("c", 13, "zone = \"of-others\"")
    ))?;
    cluster.set_variable("zone_label", json!("zone"));
    cluster.job(Operation::Apply)?.expect_code(0)?;
    let outputs = cluster.outputs()?;
    assert_eq!(outputs["failure_domains"], json!([{ "name": "hall-1" }, { "name": "hall-2" }]));
    assert_eq!(outputs["exports"]["zone_label"], "zone");
    // Cluster API would choose a zone without control planes each time.
    cluster.set_variable("zone_selector", json!({ "role": "control-plane" }));
    cluster.job(Operation::Apply)?.expect_code(0)?;
    assert_eq!(cluster.outputs()?["failure_domains"], json!([{ "name": "hall-2" }]));
    cluster.job(Operation::Destroy)?.expect_code(0)?;
    Ok(())
}
