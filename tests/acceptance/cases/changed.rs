//! Changed configurations, machine by machine; and machines that somebody changed by hand.

use libtest_mimic::{Failed, Trial};
use serde_json::{Value, json};
use tokio::process::Command;

use crate::cases::cluster::{node_count, ready, settled, short};
use crate::cases::leaving::readdressed;
use crate::cases::stopped::anywhere;
use crate::cases::{cases_of, part};
use crate::cluster::{Cluster, RESOURCE};
use crate::golden;
use crate::lab;
use crate::process::Running;
use crate::rig::{QUICK, Rig};

pub(crate) fn cases() -> Vec<Trial> {
    cases_of(&[
        ("changed_configurations_go_out_machine_by_machine_control_planes_first", three_and_two),
        ("changed_configurations_stop_where_somebody_or_a_machine_does", one_and_two),
        ("changed_machines_get_what_is_wanted_of_them_and_are_put_right", by_machine),
    ])
}

pub(super) fn patched(cluster: &Cluster, patches: &[&str]) -> Cluster {
    let patches = patches.iter().map(|patch| format!("yamlencode({patch})")).collect::<Vec<_>>().join(", ");
    Cluster { arguments: format!("{}\nconfig_patches = [{patches}]", cluster.arguments), ..cluster.clone() }
}

/// What needs several control planes.
fn three_and_two(rig: &mut Rig) -> Result<(), Failed> {
    let all = Cluster::bare(3, 2);
    all.simulate(rig)?;
    part("a short pool gives a smaller cluster that grows with its pools", || short(rig, &all))?;
    part("each machine gets a change once, control planes first", || rolled_out(rig, &all))?;
    part("a change that the API server can't take stops at the first control plane", || refused(rig, &all))
}

/// Patches, and what a plan says of each.
const CHANGES: [(&str, &str); 4] = [
    ("{ machine = { sysctls = { \"net.core.somaxconn\" = \"1024\" } } }", "changed/sysctl"),
    ("{ machine = { kubelet = { extraArgs = { v = \"4\" } } } }", "changed/kubelet-argument"),
    ("{ machine = { certSANs = [\"talos.example.org\"] } }", "changed/certificate-name"),
    ("{ machine = { install = { wipe = true } } }", "changed/installation"),
];

/// What no machine survives its next boot with.
const ENCRYPTION: &str = "{ apiVersion = \"v1alpha1\", kind = \"VolumeConfig\", name = \"EPHEMERAL\", encryption = { provider = \"luks2\", keys = [{ slot = 0, nodeID = {} }] } }";

fn rolled_out(rig: &Rig, before: &Cluster) -> Result<(), Failed> {
    rig.module(&patched(before, &[ENCRYPTION]).module(rig))?;
    let planned = rig.plan(&["-json"])?.expect_code(1)?;
    golden::expect("changed/encryption", &golden::diagnostics(rig, &planned))?;
    for (patch, name) in CHANGES {
        rig.module(&patched(before, &[patch]).module(rig))?;
        let planned = rig.plan(&["-json"])?.expect_code(2)?;
        golden::expect(name, &golden::diagnostics(rig, &planned))?;
    }
    let mut changed = patched(before, &CHANGES.map(|(patch, _)| patch));
    rig.module(&changed.module(rig))?;
    assert!(rig.plan(&[])?.said().contains("configuration_digests"), "a plan shows whom it concerns");
    let so_far = rig.simulator()?.events().len();
    rig.apply(&[])?.expect_code(0)?;
    assert_eq!(configured(rig, so_far)?, ["cp-1", "cp-2", "cp-3", "w-1", "w-2"]);
    let events = rig.simulator()?.events();
    kubelets_were_waited_for(&events[so_far..]);
    let stops_etcd = |event: &Value| event["id"] == "etcd" && event["state"] != "Running";
    assert!(!events[so_far..].iter().any(stops_etcd), "none of it concerns more than the kubelets");
    settled(rig)?;

    let so_far = rig.simulator()?.events().len();
    let of_workers = "yamlencode({ machine = { sysctls = { \"vm.swappiness\" = \"10\" } } })";
    changed.arguments += &format!("\nworker_config_patches = [{of_workers}]");
    changed.apply(rig)?;
    assert_eq!(configured(rig, so_far)?, ["w-1", "w-2"]);
    Ok(())
}

/// A flag that it does not know; what mends it gets out.
fn refused(rig: &Rig, before: &Cluster) -> Result<(), Failed> {
    let flag = |flag: &str| format!("{{ cluster = {{ apiServer = {{ extraArgs = {{ {flag} }} }} }} }}");
    let with = |flag: &str| patched(before, &[&CHANGES.map(|(patch, _)| patch)[..], &[flag]].concat());
    let mut broken = with(&flag("bogus = \"1\""));
    broken.arguments.push_str("\ntimeouts = { update = \"60s\" }");
    let so_far = rig.simulator()?.events().len();
    rig.module(&broken.module(rig))?;
    let applied = rig.apply(&["-json"])?.expect_code(1)?;
    let said = golden::diagnostics(rig, &applied);
    let waits =
        "machine \"cp-1\" to run its changed configuration: kube-apiserver did not come up with it yet";
    assert!(said.contains(waits), "{said}");
    assert_eq!(configured(rig, so_far)?, ["cp-1"]);

    let so_far = rig.simulator()?.events().len();
    with(&flag("max-requests-inflight = \"500\"")).apply(rig)?;
    assert_eq!(configured(rig, so_far)?, ["cp-1", "cp-2", "cp-3", "w-1", "w-2"]);
    settled(rig)
}

/// Sees that no machine got a changed configuration before the kubelet of the one before was restarted, and healthy.
fn kubelets_were_waited_for(events: &[Value]) {
    let is_apply = |event: &Value| event["method"] == "machine.MachineService/ApplyConfiguration";
    let applied: Vec<usize> = (0..events.len()).filter(|index| is_apply(&events[*index])).collect();
    for pair in applied.windows(2) {
        let machine = &events[pair[0]]["machine"];
        let health: Vec<bool> = events[pair[0]..pair[1]]
            .iter()
            .filter(|event| event["machine"] == *machine && event["id"] == "kubelet")
            .map(|event| event["healthy"] == true)
            .collect();
        assert!(health.contains(&false) && health.last() == Some(&true), "{machine}: {health:?}");
    }
}

/// The machines that took a configuration after that many events, in order.
pub(super) fn configured(rig: &Rig, so_far: usize) -> Result<Vec<String>, Failed> {
    let is_apply = |event: &&Value| {
        event["event"] == "request" && event["method"] == "machine.MachineService/ApplyConfiguration"
    };
    let name = |event: &Value| event["machine"].as_str().unwrap_or_default().to_owned();
    Ok(rig.simulator()?.events()[so_far..].iter().filter(is_apply).map(name).collect())
}

/// One that somebody stops while it is made, and that a machine stops when it changes.
fn one_and_two(rig: &mut Rig) -> Result<(), Failed> {
    let all = Cluster::bare(1, 2);
    all.simulate(rig)?;
    part("Ctrl-C ends an apply within ten seconds, wherever it is", || anywhere(rig, &all))?;
    part("a change stops at a machine that does not come back", || stopped(rig, &all))?;
    part("whoever took a dead machine's address is left alone", || readdressed(rig, &all))
}

fn stopped(rig: &Rig, before: &Cluster) -> Result<(), Failed> {
    // A change that takes a reboot, from which the first worker doesn't come back.
    let within = |limit: &str| {
        let limited = before.and(&format!("timeouts = {{ update = \"{limit}\" }}"));
        patched(&limited, &["{ machine = { sysctls = { \"vm.swappiness\" = \"10\" } } }", REBOOT]).module(rig)
    };
    rig.wait(rig.simulator()?.command(&["fault", "w-1", "stay-down"]))?;
    let so_far = rig.simulator()?.events().len();
    rig.module(&within("75s"))?;
    let applied = rig.apply(&["-json"])?.expect_code(1)?;
    golden::expect("changed/stopped", &golden::diagnostics(rig, &applied))?;
    assert_eq!(configured(rig, so_far)?, ["cp-1", "w-1"], "w-2 keeps what it has");

    // The next apply goes on from there, and no further as long as the machine is away.
    let so_far = rig.simulator()?.events().len();
    rig.module(&within("30s"))?;
    rig.apply(&[])?.expect_code(1)?;
    assert_eq!(configured(rig, so_far)?, [""; 0]);
    rig.wait(rig.simulator()?.command(&["power", "on", "w-1"]))?;
    rig.module(&within("3m"))?;
    rig.apply(&[])?.expect_code(0)?;
    assert_eq!(configured(rig, so_far)?, ["w-2"]);
    settled(rig)
}

/// Nobody waits for CoreDNS then.
const NO_CORE_DNS: &str = "{ cluster = { coreDNS = { disabled = true } } }";

/// A change that Talos up to 1.13 makes by a reboot.
const REBOOT: &str = "{ machine = { udev = { rules = [\"# none\"] } } }";

/// A control plane and a worker, to which another worker comes; and a machine that nobody described.
fn by_machine(rig: &mut Rig) -> Result<(), Failed> {
    let machine = |name: &str, host: u8| json!({ "name": name, "addresses": [rig.address(host)] });
    let mut first = machine("cp-1", 11);
    first["disks"] = json!([{ "name": "sda", "serial": "FIRST" }, { "name": "sdb", "serial": "SECOND" }]);
    let machines = [first, machine("w-1", 21), machine("w-2", 22), machine("spare", 30)];
    rig.simulate(&machines)?;
    let on =
        |serial: &str| format!("install_disk = each.key == \"cp-1\" ? {{ serial = \"{serial}\" }} : null");
    let two = Cluster { worker_replicas: Some(1), machine: on("FIRST"), ..Cluster::bare(1, 2) };
    patched(&two, &[NO_CORE_DNS]).apply(rig)?;
    ready(rig)?;

    part("an edit that changes nothing on its machine leaves nothing to do", || {
        let overwrite = on("FIRST").replacen("{ serial = ", "{ overwrite = true, serial = ", 1);
        edited_for_nothing(rig, &patched(&Cluster { machine: overwrite, ..two.clone() }, &[NO_CORE_DNS]))
    })?;
    let two = Cluster { machine: on("SECOND"), ..two };
    part("a changed install disk reaches its machine without a reboot", || {
        other_disk(rig, &patched(&two, &[NO_CORE_DNS]))
    })?;
    let rebooted = |cluster: &Cluster| patched(cluster, &[NO_CORE_DNS, REBOOT]);
    part("changes keep to their apply mode", || apply_mode(rig, &rebooted(&two)))?;
    let three = rebooted(&Cluster { worker_replicas: None, ..two });
    three.apply(rig)?;
    part("a changed instance reaches its machine in the same apply", || instance_edited(rig, &three))?;
    part("a machine that somebody changed or reset is put right", || drifted(rig))?;
    part("another machine at a machine's address is named and not touched", || exchanged(rig))
}

fn other_disk(rig: &Rig, changed: &Cluster) -> Result<(), Failed> {
    rig.module(&changed.module(rig))?;
    let planned = rig.plan(&["-json"])?.expect_code(2)?;
    golden::expect("changed/install-disk", &golden::diagnostics(rig, &planned))?;
    let so_far = rig.simulator()?.events().len();
    rig.apply(&[])?.expect_code(0)?;
    assert_eq!(configured(rig, so_far)?, ["cp-1"]);
    assert_eq!(reboots(rig, so_far)?, 0);
    let runs = std::fs::read_to_string(rig.folder().join("simulator/machines/cp-1/state/config.yaml"))?;
    assert!(runs.contains("serial: SECOND\n"), "the machine knows where its next installation goes");
    ready(rig)
}

/// An instance says more of its disk, which is the same one.
fn edited_for_nothing(rig: &Rig, edited: &Cluster) -> Result<(), Failed> {
    let so_far = rig.simulator()?.events().len();
    edited.apply(rig)?;
    assert_eq!(configured(rig, so_far)?, [""; 0], "its machine has all of it already");
    settled(rig)
}

/// How many machines rebooted after that many events.
fn reboots(rig: &Rig, so_far: usize) -> Result<usize, Failed> {
    let is_reboot = |event: &&Value| event["stage"] == "rebooting";
    Ok(rig.simulator()?.events()[so_far..].iter().filter(is_reboot).count())
}

fn apply_mode(rig: &Rig, changed: &Cluster) -> Result<(), Failed> {
    rig.module(&changed.and("apply_mode = \"no_reboot\"").module(rig))?;
    let planned = rig.plan(&["-json"])?.expect_code(1)?;
    golden::expect("changed/no-reboot", &golden::diagnostics(rig, &planned))?;

    let so_far = rig.simulator()?.events().len();
    changed.and("apply_mode = \"staged\"").apply(rig)?;
    assert_eq!(configured(rig, so_far)?, ["cp-1", "w-1"]);
    assert_eq!(reboots(rig, so_far)?, 0);
    // What is staged is what was given, before the machines' next boot and after it.
    ready(rig)?;
    let so_far = rig.simulator()?.events().len();
    talos(rig, 21, &json!([{ "call": "reboot" }]))?;
    let is_back = |event: &Value| event["machine"] == "w-1" && event["mutual"] == true;
    rig.simulator()?.event_after(so_far, QUICK, is_back)?;
    rig.apply(&[])?.expect_code(0)?;
    settled(rig)
}

fn instance_edited(rig: &Rig, before: &Cluster) -> Result<(), Failed> {
    let patch = "yamlencode({ machine = { sysctls = { \"vm.swappiness\" = \"10\" } } })";
    let edited = format!("{}\n  config_patches = each.key == \"w-2\" ? [{patch}] : null", before.machine);
    rig.module(&Cluster { machine: edited, ..before.clone() }.module(rig))?;
    let planned = rig.plan(&["-json"])?.expect_code(2)?;
    golden::expect("changed/instance", &golden::diagnostics(rig, &planned))?;
    let so_far = rig.simulator()?.events().len();
    rig.apply(&[])?.expect_code(0)?;
    assert_eq!(configured(rig, so_far)?, ["w-2"]);
    // What somebody only tries goes by itself: it leaves nothing to do.
    by_hand(rig, "TRY")?;
    settled(rig)
}

/// Gives w-1 a further setting, past the provider.
fn by_hand(rig: &Rig, mode: &str) -> Result<(), Failed> {
    let configuration =
        std::fs::read_to_string(rig.folder().join("simulator/machines/w-1/state/config.yaml"))?;
    let changed = configuration.replacen("machine:\n", "machine:\n    sysctls: {vm.swappiness: \"10\"}\n", 1);
    talos(rig, 21, &json!([{ "call": "apply", "arguments": { "configuration": changed, "mode": mode } }]))
}

fn drifted(rig: &Rig) -> Result<(), Failed> {
    by_hand(rig, "AUTO")?;
    let so_far = rig.simulator()?.events().len();
    talos(rig, 22, &json!([{ "call": "reset", "arguments": { "reboot": true } }]))?;
    // Back in maintenance mode: on its way there it is silent, which is another thing.
    waits_again(rig, so_far)?;

    let so_far = rig.simulator()?.events().len();
    let planned = rig.plan(&["-json"])?.expect_code(2)?;
    golden::expect("changed/drift", &golden::diagnostics(rig, &planned))?;
    occupied(rig)?;
    assert_eq!(configured(rig, so_far)?, [""; 0], "it was found before any machine was touched");
    with_another_disk(rig)?;
    pinned(rig)?;
    // Its own resource shows the disk that it has now.
    rig.apply(&["-refresh-only"])?.expect_code(0)?;
    let mut configured = configured(rig, so_far)?;
    configured.dedup();
    configured.sort();
    assert_eq!(configured, ["w-1", "w-2"]);
    settled(rig)?;
    assert_eq!(node_count(rig)?, 3);
    Ok(())
}

/// Waits until the worker that was reset answers in maintenance mode, after that many events.
fn waits_again(rig: &Rig, so_far: usize) -> Result<(), Failed> {
    let listens = format!("{}:50000", rig.address(22));
    let is_back = |event: &Value| event["machine"] == "w-2" && event["address"] == listens;
    rig.simulator()?.event_after(so_far, QUICK, is_back)?;
    Ok(())
}

/// Has something else stand on its disk.
fn holding(rig: &Rig, partitions: &Value) -> Result<(), Failed> {
    let simulator = rig.simulator()?;
    rig.wait(simulator.command(&["power", "off", "w-2"]))?;
    let file = rig.folder().join("simulator/machines/w-2/partitions.json");
    std::fs::write(file, json!({ "sda": partitions }).to_string())?;
    let so_far = simulator.events().len();
    rig.wait(simulator.command(&["power", "on", "w-2"]))?;
    waits_again(rig, so_far)
}

/// Another system that somebody installed there is nobody's to erase.
fn occupied(rig: &Rig) -> Result<(), Failed> {
    holding(rig, &json!([{ "label": "Windows", "filesystem": "ntfs", "size": "40GiB" }]))?;
    let said = golden::diagnostics(rig, &rig.apply(&["-json"])?.expect_code(1)?);
    for words in [
        "machine \"w-2\" can't be used as it is",
        "holds partitions: Windows, which an installation would erase",
    ] {
        assert!(said.contains(words), "{said}");
    }
    Ok(())
}

/// An empty disk, and an inventory that knows another one: the machine had that when it was discovered.
fn with_another_disk(rig: &Rig) -> Result<(), Failed> {
    holding(rig, &json!([]))?;
    let serial = "json_set(body, '$.facts.disks[0].serial', 'EARLIER')";
    let change = format!("UPDATE record SET body = {serial} WHERE kind = 'Instance' AND name = 'w-2'");
    assert_eq!(rusqlite::Connection::open(rig.inventory())?.execute(&change, [])?, 1);
    Ok(())
}

/// Who turns up in maintenance mode at a member's address may be anybody: it gets the cluster's keys under its own pin only.
fn pinned(rig: &Rig) -> Result<(), Failed> {
    let module = std::fs::read_to_string(rig.folder().join("module/main.tf"))?;
    let apply_with = |pin: &str| {
        let pin = format!("certificate_fingerprint = each.key == \"w-2\" ? \"{pin}\" : null\n  interfaces =");
        rig.module_without_provider(&module.replacen("interfaces =", &pin, 1))?;
        rig.apply(&[])
    };
    let so_far = rig.simulator()?.event_count();
    let said = rig.apply(&[])?.said();
    assert!(said.contains("it is back in maintenance mode, and no apply had it reset"), "{said}");
    let shown = said.split("`certificate_fingerprint = \"").nth(1).and_then(|rest| rest.split('"').next());
    let wrong = apply_with(&format!("{}=", "A".repeat(43)))?.said();
    assert!(wrong.contains("compare it with the console's"), "{wrong}");
    assert!(!configured(rig, so_far)?.iter().any(|machine| machine == "w-2"));
    apply_with(shown.ok_or_else(|| format!("expected a fingerprint in {said}"))?)?.expect_code(0).map(drop)
}

fn exchanged(rig: &Rig) -> Result<(), Failed> {
    let taken = rig.address(21).to_string();
    for step in [
        ["power", "off", "w-1"].as_slice(),
        &["fault", "spare", "come-back-at", "--address", &taken],
        &["power", "off", "spare"],
        &["power", "on", "spare"],
    ] {
        rig.wait(rig.simulator()?.command(step))?;
    }
    let so_far = rig.simulator()?.events().len();
    let listens = |event: &Value| event["machine"] == "spare" && event["address"] == format!("{taken}:50000");
    rig.simulator()?.event(QUICK, listens)?;
    let planned = rig.plan(&["-json"])?;
    golden::expect("changed/exchanged", &golden::diagnostics(rig, &planned))?;
    assert_eq!(planned.code, Some(0), "no apply can put it right");
    assert_eq!(configured(rig, so_far)?, [""; 0]);
    Ok(())
}

/// Calls a machine with Talos' own client and the talosconfig of the state.
pub(super) fn talos(rig: &Rig, host: u8, calls: &Value) -> Result<(), Failed> {
    let (talosconfig, script) = (rig.folder().join("talosconfig"), rig.folder().join("calls.json"));
    let cluster = rig.attributes(RESOURCE)?;
    std::fs::write(
        &talosconfig,
        cluster["talosconfig"].as_str().ok_or("expected a talosconfig in the state")?,
    )?;
    std::fs::write(&script, calls.to_string())?;
    let mut command = Command::new("sh");
    command
        .args(["-c", "exec \"$0\" \"$1\" \"$2\" < \"$3\""])
        .arg(lab::program("talos-client")?)
        .arg(rig.address(host).to_string())
        .args([talosconfig, script]);
    let ended = rig.wait(async { Running::start(command)?.end(QUICK).await })?.expect_code(0)?;
    assert!(ended.stdout.contains("\"code\":\"OK\""), "{}", ended.stdout);
    Ok(())
}
