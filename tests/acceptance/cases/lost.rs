//! An inventory that is lost, moved, put back from an earlier day or new for each run, while a cluster runs: no machine is reset,
//! and changes go on reaching all of them.

use std::path::Path;

use kontinuum::clients::kubernetes::{Error, Filter};
use libtest_mimic::{Failed, Trial};

use crate::cases::changed::{configured, patched};
use crate::cases::cluster::{node_count, ready, requests, settled};
use crate::cases::faults::{providers, started};
use crate::cases::{cases_of, part};
use crate::cluster::{Cluster, RESOURCE};
use crate::kubernetes_rig;
use crate::process::signal;
use crate::rig::{LONG, Rig};

pub(crate) fn cases() -> Vec<Trial> {
    cases_of(&[("a_running_cluster_outlives_a_lost_inventory_an_older_one_and_a_move_to_a_namespace", all)])
}

/// Who has w-2 on the first day.
const SPARE: &str = r#"
resource "kontinuum_instance_pool" "spare" {
  name      = "spare"
  instances = { for name, node in kontinuum_instance.node : name => node if name == "w-2" }
  replicas  = 1
}
"#;

fn all(rig: &mut Rig) -> Result<(), Failed> {
    let all = Cluster::bare(1, 2);
    all.simulate(rig)?;
    rig.module(&format!("{}{SPARE}", all.module(rig)))?;
    rig.apply(&["-target=kontinuum_instance_pool.spare"])?.expect_code(0)?;
    copy(&rig.folder().join("inventory"), &rig.folder().join("first-day"))?;
    rig.destroy(&["-target=kontinuum_instance_pool.spare"])?.expect_code(0)?;
    part("a lost inventory and an older one cost nothing", || lost(rig, &all))?;
    part("another pool's claim in an older inventory costs no machine", || claimed_before(rig, &all))?;
    part("it moves from the file to a namespace", || moved(rig, &all))
}

fn sysctl(cluster: &Cluster, value: u8) -> Cluster {
    let patch = format!("{{ machine = {{ sysctls = {{ \"vm.swappiness\" = \"{value}\" }} }} }}");
    patched(cluster, &[&patch])
}

/// Nothing is to be done, then a change reaches these machines.
fn goes_on(rig: &Rig, cluster: &Cluster, value: u8, machines: &[&str]) -> Result<(), Failed> {
    rig.plan(&[])?.expect_code(0)?;
    let so_far = rig.simulator()?.events().len();
    sysctl(cluster, value).apply(rig)?;
    assert_eq!(configured(rig, so_far)?, machines);
    settled(rig)?;
    assert_eq!((requests(rig, "Reset")?, requests(rig, "Bootstrap")?), (0, 1));
    Ok(())
}

fn lost(rig: &Rig, all: &Cluster) -> Result<(), Failed> {
    let fewer = Cluster { worker_replicas: Some(1), ..all.clone() };
    // An inventory of this day knows no cluster, and that the workers' pool has just given w-2 up.
    for pool in [all, &fewer] {
        rig.module(&pool.module(rig))?;
        rig.apply(&["-target=kontinuum_instance_pool.worker"])?.expect_code(0)?;
    }
    let folder = rig.inventory().parent().ok_or("expected a folder")?.to_owned();
    let earlier = rig.folder().join("earlier");
    copy(&folder, &earlier)?;
    fewer.apply(rig)?;
    ready(rig)?;

    std::fs::remove_dir_all(&folder)?;
    goes_on(rig, &fewer, 10, &["cp-1", "w-1"])?;
    std::fs::remove_dir_all(&folder)?;
    sysctl(all, 10).apply(rig)?;
    ready(rig)?;
    assert_eq!(node_count(rig)?, 3);

    // That day's backup. w-2 was claimed again since, and runs.
    std::fs::remove_dir_all(&folder)?;
    copy(&earlier, &folder)?;
    goes_on(rig, all, 20, &["cp-1", "w-1", "w-2"])
}

fn claimed_before(rig: &Rig, all: &Cluster) -> Result<(), Failed> {
    let folder = rig.folder().join("inventory");
    std::fs::remove_dir_all(&folder)?;
    copy(&rig.folder().join("first-day"), &folder)?;
    let changed = sysctl(all, 30);
    let said = changed.apply(rig)?.said();
    assert!(said.contains("w-2 runs, and the inventory has an older claim on it"), "{said}");

    let said = rig.destroy(&[&format!("-target={RESOURCE}")])?.expect_code(1)?.said();
    assert!(said.contains("gives a running machine of pool \"worker\" to another one"), "{said}");

    // As the warning says.
    rig.module(&format!("{}{SPARE}", changed.module(rig)))?;
    rig.command(LONG, &["import", "-input=false", "kontinuum_instance_pool.spare", "spare"])?
        .expect_code(0)?;
    rig.destroy(&["-target=kontinuum_instance_pool.spare"])?.expect_code(0)?;
    sysctl(all, 20).apply(rig)?;
    assert_eq!(rig.attributes(RESOURCE)?["members"].as_array().map(Vec::len), Some(3));
    assert_eq!(requests(rig, "Reset")?, 0);
    Ok(())
}

fn copy(from: &Path, to: &Path) -> Result<(), Failed> {
    std::fs::create_dir_all(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        std::fs::copy(entry.path(), to.join(entry.file_name()))?;
    }
    Ok(())
}

/// As the guide tells it, with no more rights than it asks for. The pools find their machines by labels alone, so that nothing says which is read first.
fn moved(rig: &mut Rig, all: &Cluster) -> Result<(), Failed> {
    let module =
        |cluster: &Cluster, rig: &Rig| cluster.module(rig).replace("instances = kontinuum_instance.node", "");
    rig.module(&module(&sysctl(all, 20), rig))?;
    rig.apply(&[])?.expect_code(0)?;
    ready(rig)?;

    let server = rig.wait(kubernetes_rig::Rig::shared());
    let namespace = rig.wait(server.namespace());
    rig.wait(server.allow(&namespace, &kubernetes_rig::role_of_guide(false)));
    let kubeconfig = rig.folder().join("management.kubeconfig");
    std::fs::write(&kubeconfig, rig.wait(server.kubeconfig_of_account()))?;
    rig.environment("KUBECONFIG", kubeconfig.to_str());
    rig.environment("KONTINUUM_INVENTORY", Some(&format!("kubernetes:{namespace}")));
    let so_far = rig.simulator()?.events().len();
    rig.module(&module(&sysctl(all, 10), rig))?;
    rig.apply(&[])?.expect_code(0)?;
    assert_eq!(configured(rig, so_far)?, ["cp-1", "w-1", "w-2"]);
    settled(rig)?;
    assert_eq!((requests(rig, "Reset")?, requests(rig, "Bootstrap")?), (0, 1));
    tells_no_secret(rig, &server, &namespace)?;
    // Nothing says either that the machines are to go after their cluster.
    rig.destroy(&[&format!("-target={RESOURCE}")])?.expect_code(0)?;
    assert_eq!(requests(rig, "Reset")?, 3, "a cluster that moved is destroyed whole");
    let reset = rig.simulator()?.picked_after(so_far, |event| {
        (event["method"] == "machine.MachineService/Reset").then(|| event["machine"].clone())
    });
    assert_eq!(reset[2], "cp-1", "workers go first");
    Ok(())
}

/// Whoever may list the inventory's objects, and not read them, learns nothing of the clusters' secrets.
fn tells_no_secret(rig: &Rig, server: &kubernetes_rig::Rig, namespace: &str) -> Result<(), Failed> {
    let filter = Filter { namespace: Some(namespace.to_owned()), ..Filter::default() };
    let objects = rig.wait(async {
        let client = server.client().await;
        let records = client.list("v1", "Secret", &filter).await?;
        let leases = client.list("coordination.k8s.io/v1", "Lease", &filter).await?;
        Ok::<_, Error>(records.into_iter().chain(leases))
    })?;
    let shown: String = objects.map(|object| format!("{}\n", object.into_json()["metadata"])).collect();
    let known = rig.secrets()?;
    assert!(shown.contains("kontinuum.taloscluster.lab") && known.len() > 0, "{shown}");
    let found = known.shown_in(&shown)?;
    assert!(found.is_empty(), "labels and annotations tell {}", found.join(", "));
    Ok(())
}

/// A creation from secrets that are given, on a runner that is thrown away in the middle of it.
pub(super) fn thrown_away(rig: &mut Rig, cluster: &Cluster) -> Result<(), Failed> {
    let client = started(rig, cluster, "Bootstrap")?;
    for provider in providers(client.id()?)? {
        rig.wait(signal(provider, "KILL"))?;
    }
    rig.wait(client.end(LONG))?.expect_code(1)?;
    assert!(rig.attributes(RESOURCE).is_err(), "a create that was cut off is not in the state");
    std::fs::remove_dir_all(rig.inventory().parent().ok_or("expected a folder")?)?;

    cluster.apply(rig)?;
    settled(rig)?;
    assert_eq!(requests(rig, "Reset")?, 0);
    // The machine alone remembers the request, and its etcd may have had no data yet.
    assert_eq!(requests(rig, "Bootstrap")?, 1);
    Ok(())
}
