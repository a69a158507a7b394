//! Machines that are let go: what is left on them, who runs on, and clusters whose creation did not end.

use std::time::Duration;

use libtest_mimic::{Failed, Trial};
use serde_json::{Value, json};

use crate::cases::cluster::{node_count, ready, requests, settled};
use crate::cases::stopped::SOON;
use crate::cases::{cases_of, part};
use crate::cluster::{Cluster, OFF, RESOURCE};
use crate::process::signal;
use crate::rig::{LONG, QUICK, Rig};

pub(crate) fn cases() -> Vec<Trial> {
    cases_of(&[
        ("release_half_made_clusters_go_data_stays_or_is_wiped_and_a_retained_worker_runs_on", all),
        ("release_a_destruction_says_what_stands_ends_in_time_and_is_for_good", destruction),
    ])
}

/// Two clusters that came as far as their network, then a whole one.
fn all(rig: &mut Rig) -> Result<(), Failed> {
    let machines = [
        json!({ "name": "cp-1", "addresses": [rig.address(11)] }),
        json!({ "name": "w-1", "addresses": [rig.address(21)], "disks": [{ "name": "sda" }, { "name": "sdb" }] }),
    ];
    rig.simulate(&machines)?;
    let machine = "install_disk = { path = \"/dev/sda\" }".to_owned();
    let half = Cluster { machine: machine.clone(), cert_manager: OFF.to_owned(), ..Cluster::of(1, 1)? };
    part("a half-made cluster is listed, imported and destroyed", || half_made(rig, &half))?;
    part("a half-made cluster goes with its pool", || {
        half_made_cluster(rig, &half)?;
        assert_eq!(requests(rig, "Bootstrap")?, 2, "the name is free, and the new cluster is another one");
        rig.destroy(&[])?.expect_code(0)?;
        Ok(())
    })?;
    let whole = Cluster { machine, ..Cluster::bare(1, 1) };
    part("user volumes are named and left, and go only where the pool says so", || {
        user_volumes(rig, &whole)?;
        assert_eq!(requests(rig, "Bootstrap")?, 3);
        Ok(())
    })?;
    part("a retained worker runs on and is claimed by nobody", || {
        retained(rig, &Cluster { worker_pool: "deletion_policy = \"retain\"".to_owned(), ..whole })
    })
}

/// A cluster with a worker that does not come back from its reset.
fn destruction(rig: &mut Rig) -> Result<(), Failed> {
    let cluster = Cluster::bare(1, 1).and("timeouts = { delete = \"50s\" }");
    cluster.simulate(rig)?;
    cluster.apply(rig)?;
    let (module, simulator) = (rig.folder().join("module"), rig.simulator()?);
    part("what was configured is not dialled without verification", || verified(rig, &cluster))?;
    std::fs::copy(module.join("terraform.tfstate"), module.join("old.tfstate"))?;
    let target = format!("-target={RESOURCE}");
    part("Ctrl-C ends a destruction, which says what stands", || {
        rig.wait(simulator.command(&["fault", "w-1", "stay-down"]))?;
        let client = rig.start(&["destroy", "-input=false", "-no-color", "-auto-approve", &target])?;
        simulator.event(LONG, |event| event["method"] == "machine.MachineService/Reset")?;
        rig.wait(signal(client.id()?, "INT"))?;
        let said = rig.wait(client.end(SOON))?.expect_code(1)?.said();
        let stands = "Machine \"cp-1\" was not touched. Machine \"w-1\" is resetting itself.";
        assert!(said.contains(stands), "{said}");
        assert_eq!(requests(rig, "Reset")?, 1);
        Ok(())
    })?;
    part("a worker that never comes back leaves the control planes their time", || {
        let so_far = simulator.event_count();
        rig.wait(simulator.command(&["power", "on", "w-1"]))?;
        simulator.event_after(so_far, QUICK, |event| event["stage"] == "maintenance")?;
        // The destruction is given up: this machine is expected in maintenance mode.
        cluster.apply(rig)?;
        ready(rig)?;
        rig.wait(simulator.command(&["fault", "w-1", "stay-down"]))?;
        let said = rig.destroy(&[&target])?.expect_code(0)?.said();
        assert!(said.contains("it did not come back from its reset in time: failed to"), "{said}");
        assert_eq!(stages(rig, &cluster)?, [("cp-1", "Claimed"), ("w-1", "Fenced")].map(owned));
        let logs = rig.logs();
        for line in ["Told a machine to reset itself", "Saw a machine clean", "Fenced a machine"] {
            assert!(logs.contains(line), "expected {line:?} in the log");
        }
        Ok(())
    })?;
    part("an older state brings nothing back that was deleted", || {
        rig.destroy(&[])?.expect_code(0)?;
        rig.module(&cluster.module(rig))?;
        let said = rig.plan(&["-state=old.tfstate"])?.expect_code(2)?.said();
        assert!(said.contains("5 to add, 0 to change, 0 to destroy"), "{said}");
        Ok(())
    })
}

/// A machine that runs refuses whoever comes without a certificate, and only who does not verify it comes so.
fn verified(rig: &Rig, cluster: &Cluster) -> Result<(), Failed> {
    let simulator = rig.simulator()?;
    let so_far = simulator.event_count();
    let is_unverified =
        |event: &Value| event["reason"].as_str().is_some_and(|why| why.contains("no certificates"));
    let labelled = cluster.module(rig).replace("tier = \"general\"", "tier = \"other\"");
    rig.module(&labelled)?;
    rig.apply(&[])?.expect_code(0)?;
    settled(rig)?;
    assert!(!simulator.events()[so_far..].iter().any(is_unverified));

    let stranger = format!("name = \"new\"\n  interfaces = [\"{}\"]", rig.address(11));
    rig.module(&format!("resource \"kontinuum_instance\" \"new\" {{\n  {stranger}\n}}"))?;
    rig.apply(&["-state=other.tfstate"])?.expect_code(0)?;
    simulator.event_after(so_far, QUICK, is_unverified)?;
    rig.destroy(&["-state=other.tfstate"])?.expect_code(0)?;
    rig.module(&labelled)
}

/// One volume beside Talos, and one on another disk.
const VOLUMES: &str = r#"config_patches = [
      for name, match in { near = "system_disk", far = "!system_disk" } : yamlencode({
        apiVersion   = "v1alpha1"
        kind         = "UserVolumeConfig"
        name         = name
        provisioning = { diskSelector = { match = match }, minSize = "1GiB" }
      })
    ]"#;

/// The root module of a cluster whose workers have these.
fn with_volumes(rig: &Rig, cluster: &Cluster) -> String {
    cluster.module(rig).replace("node_labels =", &format!("{VOLUMES}\n    node_labels ="))
}

/// What is said when it is applied.
fn apply(rig: &Rig, cluster: &Cluster) -> Result<String, Failed> {
    rig.module(&with_volumes(rig, cluster))?;
    Ok(rig.apply(&[])?.expect_code(0)?.said())
}

fn user_volumes(rig: &Rig, all: &Cluster) -> Result<(), Failed> {
    apply(rig, all)?;
    assert_eq!(node_count(rig)?, 2);

    let none = Cluster { worker_replicas: Some(0), ..all.clone() };
    let said = apply(rig, &none)?;
    for words in [
        "Warning: data was left on the disks",
        "\"w-1\" is free again. Still on it: /dev/sda (user volumes: u-near), /dev/sdb (partitions: u-far)",
    ] {
        assert!(said.contains(words), "expected {words:?} in: {said}");
    }
    // Nobody who did not say so gets a machine with somebody's data.
    let said = apply(rig, all)?;
    for words in
        ["Warning: a pool has too few machines", "w-1 has data of an earlier use", "`accept_leftover_data`"]
    {
        assert!(said.contains(words), "expected {words:?} in: {said}");
    }
    assert_eq!(node_count(rig)?, 1);

    let wiping = "accept_leftover_data = true\n  wipe_user_volumes    = true";
    let accepting = Cluster { worker_pool: wiping.to_owned(), ..all.clone() };
    apply(rig, &accepting)?;
    assert_eq!(node_count(rig)?, 2);
    let said = apply(rig, &Cluster { worker_replicas: Some(0), ..accepting })?;
    assert!(!said.contains("data was left"), "{said}");
    apply(rig, all)?;
    assert_eq!(node_count(rig)?, 2, "a wiped machine is taken by every pool");
    Ok(())
}

fn retained(rig: &Rig, all: &Cluster) -> Result<(), Failed> {
    apply(rig, all)?;
    ready(rig)?;
    let before = requests(rig, "Reset")?;
    let none = Cluster { worker_replicas: Some(0), ..all.clone() };
    let said = apply(rig, &none)?;
    assert!(said.contains("Warning: machines were let go as they are"), "{said}");
    assert!(said.contains("nothing was done to w-1"), "{said}");
    settled(rig)?;
    assert_eq!(node_count(rig)?, 2, "it is a node of its cluster as before");
    assert_eq!(stages(rig, &none)?, [("cp-1", "Configured"), ("w-1", "Retained")].map(owned));

    let said = apply(rig, all)?;
    assert!(
        said.contains("w-1 is fenced until it is seen in Talos maintenance mode again: it runs on"),
        "{said}"
    );
    assert_eq!(requests(rig, "Reset")?, before);
    rig.destroy(&[])?.expect_code(0)?;
    assert_eq!(requests(rig, "Reset")?, before + 1, "the control plane's; the worker runs on");
    Ok(())
}

/// A cluster is destroyed while one of its workers is off.
pub(super) fn silent(rig: &Rig, cluster: &Cluster, worker: &str) -> Result<(), Failed> {
    rig.wait(rig.simulator()?.command(&["power", "off", worker]))?;
    let destroyed = rig.destroy(&[&format!("-target={RESOURCE}")])?.expect_code(0)?;
    let said = destroyed.said();
    for words in [
        "Warning: a machine was let go without being seen clean",
        &format!("machine \"{worker}\" was not seen in maintenance mode"),
        "the configuration, the keys and the data of cluster \"lab\"",
    ] {
        assert!(said.contains(words), "expected {words:?} in: {said}");
    }
    assert!(destroyed.took < Duration::from_secs(120), "it took {:?}", destroyed.took);

    // It comes back as it was: with keys of a cluster that is no more.
    let so_far = rig.simulator()?.events().len();
    rig.wait(rig.simulator()?.command(&["power", "on", worker]))?;
    rig.simulator()?
        .event_after(so_far, QUICK, |event| event["machine"] == worker && event["stage"] == "booting")?;
    let (fenced, others): (Vec<_>, Vec<_>) =
        stages(rig, cluster)?.into_iter().partition(|(name, _)| name == worker);
    assert_eq!(fenced, [owned((worker, "Fenced"))]);
    assert!(!others.is_empty() && others.iter().all(|(_, stage)| stage == "Claimed"), "{others:?}");
    rig.destroy(&[])?.expect_code(0)?;
    Ok(())
}

fn half_made(rig: &Rig, cluster: &Cluster) -> Result<(), Failed> {
    half_made_cluster(rig, cluster)?;
    let module = without_cluster(rig, cluster);
    rig.module(&format!("{module}\ndata \"kontinuum_talos_clusters\" \"all\" {{}}"))?;
    rig.apply(&[])?.expect_code(0)?;
    let listed = rig.attributes("data.kontinuum_talos_clusters.all")?["clusters"].clone();
    let found = &listed[0];
    assert_eq!(
        [&found["name"], &found["in_state"], &found["deleting"]],
        [&json!("lab"), &json!(false), &json!(false)]
    );
    assert_eq!(found["held_by"], Value::Null);
    assert_eq!([&found["members"][0]["name"], &found["members"][0]["role"]], ["cp-1", "control-plane"]);
    assert_eq!(found["endpoint"], format!("https://{}:6443", rig.address(11)));

    // As the data source's page says: an empty block, an import, and away with the block.
    rig.module(&format!("{module}\nresource \"kontinuum_talos_cluster\" \"abandoned\" {{}}"))?;
    let import = ["import", "-input=false", "-no-color", "kontinuum_talos_cluster.abandoned", "lab"];
    rig.command(QUICK, &import)?.expect_code(0)?;
    rig.module(&format!("{module}\ndata \"kontinuum_talos_clusters\" \"all\" {{}}"))?;
    let said = rig.apply(&[])?.expect_code(0)?.said();
    assert!(said.contains("1 destroyed"), "{said}");
    rig.apply(&[])?.expect_code(0)?;
    assert_eq!(rig.attributes("data.kontinuum_talos_clusters.all")?["clusters"], json!([]));
    Ok(())
}

/// Makes a cluster as far as its network, whose values the API server refuses.
fn half_made_cluster(rig: &Rig, right: &Cluster) -> Result<(), Failed> {
    let mut wrong = right.clone();
    wrong.cilium += "\n values = yamlencode({ updateStrategy = { type = \"Sideways\" } })";
    rig.module(&wrong.module(rig))?;
    let said = rig.apply(&[])?.expect_code(1)?.said();
    assert!(said.contains("To give it up instead, import it by its name and destroy it"), "{said}");
    assert!(rig.attributes(RESOURCE).is_err(), "a failed create is not in the state");
    Ok(())
}

fn without_cluster(rig: &Rig, cluster: &Cluster) -> String {
    let module = cluster.module(rig);
    module.split("resource \"kontinuum_talos_cluster\"").next().unwrap_or_default().to_owned()
}

/// What the inventory says of each machine, asked by a module that has what `cluster` has, but not the cluster where
/// it is gone.
fn stages(rig: &Rig, cluster: &Cluster) -> Result<Vec<(String, String)>, Failed> {
    let stands = rig.attributes(RESOURCE).is_ok();
    let module = if stands { with_volumes(rig, cluster) } else { without_cluster(rig, cluster) };
    rig.module(&format!("{module}\ndata \"kontinuum_instances\" \"all\" {{}}"))?;
    rig.apply(&[])?.expect_code(0)?;
    let all = rig.attributes("data.kontinuum_instances.all")?;
    let text = |machine: &Value, field: &str| machine[field].as_str().unwrap_or_default().to_owned();
    let machines = all["instances"].as_array().cloned().unwrap_or_default();
    Ok(machines.iter().map(|machine| (text(machine, "name"), text(machine, "stage"))).collect())
}

fn owned((name, stage): (&str, &str)) -> (String, String) {
    (name.to_owned(), stage.to_owned())
}
