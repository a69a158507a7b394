//! What goes wrong on real metal while control planes are configured and bootstrapped, and what is said of it; the next
//! apply, with the fault gone, goes on.

use libtest_mimic::{Failed, Trial};

use crate::cases::cluster::{requests, settled};
use crate::cases::{cases_of, part};
use crate::cluster::{Cluster, RESOURCE};
use crate::golden;
use crate::rig::Rig;

pub(crate) fn cases() -> Vec<Trial> {
    cases_of(&[
        ("metal_one_machine_on_which_all_goes_wrong_is_named_each_time_and_becomes_ready", all_goes_wrong),
        ("metal_a_pin_holds_also_after_an_installation_that_failed", pinned),
        ("metal_data_of_an_earlier_etcd_is_never_joined", earlier_data),
    ])
}

/// One creation, which comes further with each apply.
fn all_goes_wrong(rig: &mut Rig) -> Result<(), Failed> {
    // All of this happens before any addon.
    let cluster = Cluster::bare(1, 0);
    cluster.simulate(rig)?;
    let hasty = |cluster: &Cluster| cluster.and("timeouts = { create = \"45s\" }");
    part("an installation that fails is tried thrice and quoted", || {
        fault(rig, &["fail-install", "--times", "3", "--error", "failed to pull the installer: 503"])?;
        fails(rig, &cluster.module(rig), "failed-install")?;
        // The first is the preflight's dry run.
        assert_eq!(requests(rig, "ApplyConfiguration")?, 1 + 3);
        Ok(())
    })?;
    let new = rig.address(99).to_string();
    part("a machine that comes back elsewhere is missed", || {
        // What it installs now shows once it is found.
        fault(rig, &["install-version", "--version", "v1.13.2"])?;
        fault(rig, &["come-back-at", "--address", &new])?;
        fails(rig, &hasty(&cluster).module(rig), "elsewhere")
    })?;
    let listed = |cluster: &Cluster| {
        cluster.module(rig).replace("[each.value.address]", &format!("[each.value.address, \"{new}\"]"))
    };
    part("a machine that boots an older version is named, once its address is listed", || {
        rig.module(&listed(&cluster))?;
        rig.apply(&["-target=kontinuum_instance_pool.control-plane"])?.expect_code(0)?;
        fails(rig, &listed(&cluster), "another-version")
    })?;
    // The second remedy of the text.
    let cluster = Cluster { talos_version: "v1.13.2".to_owned(), ..cluster };
    part("a clock that is off is told from a foreign machine", || {
        fault(rig, &["skew-clock", "--by", "-48h"])?;
        fails(rig, &listed(&hasty(&cluster)), "clock")?;
        healed(rig)
    })?;
    part("time that is not in sync is waited for", || {
        fault(rig, &["time-not-in-sync"])?;
        fails(rig, &listed(&hasty(&cluster)), "time-not-in-sync")?;
        healed(rig)
    })?;
    part("a bootstrap that a reboot lost is sent again to the same machine", || {
        fault(rig, &["lose-bootstrap"])?;
        rig.module(&listed(&cluster))?;
        rig.apply(&[])?.expect_code(0)?;
        settled(rig)?;
        assert_eq!(requests(rig, "Bootstrap")?, 2, "it is sent again, since no etcd was seen");
        Ok(())
    })?;
    // It was to be the first member's address, and follows the machine.
    assert_eq!(rig.attributes(RESOURCE)?["endpoint"], format!("https://{new}:6443"));
    Ok(())
}

/// Whoever can cut a connection can make an installation look as if it had failed.
fn pinned(rig: &mut Rig) -> Result<(), Failed> {
    let cluster = Cluster::bare(1, 0);
    cluster.simulate(rig)?;
    rig.module(&cluster.module(rig))?;
    rig.apply(&["-target=kontinuum_instance.node"])?.expect_code(0)?;
    let machine = rig.attributes("kontinuum_instance.node[\"cp-1\"]")?;
    let pin = machine["conditions"][0]["message"].as_str().and_then(|message| message.rsplit(' ').next());
    let machine = format!("certificate_fingerprint = \"{}\"", pin.ok_or("expected a fingerprint")?);
    fault(rig, &["fail-install", "--times", "1", "--error", "failed to pull the installer: 503"])?;
    rig.module(&Cluster { machine, ..cluster }.module(rig))?;
    let said = rig.apply(&[])?.expect_code(1)?.said();
    for words in ["failed to pull the installer: 503", "compare it with the console's"] {
        assert!(said.contains(words), "expected {words:?} in: {said}");
    }
    assert_eq!(requests(rig, "ApplyConfiguration")?, 2, "a dry run, and one installation");
    Ok(())
}

fn earlier_data(rig: &mut Rig) -> Result<(), Failed> {
    let cluster = Cluster::bare(1, 0);
    cluster.simulate(rig)?;
    fault(rig, &["foreign-etcd-data"])?;
    fails(rig, &cluster.module(rig), "earlier-data")?;
    assert_eq!(requests(rig, "Bootstrap")?, 0, "nothing is bootstrapped beside data");
    Ok(())
}

fn fault(rig: &Rig, fault: &[&str]) -> Result<(), Failed> {
    rig.wait(rig.simulator()?.command(&[&["fault", "cp-1"], fault].concat()))?;
    Ok(())
}

fn healed(rig: &Rig) -> Result<(), Failed> {
    rig.wait(rig.simulator()?.command(&["clear-faults", "cp-1"]))?;
    Ok(())
}

fn fails(rig: &Rig, module: &str, name: &str) -> Result<(), Failed> {
    rig.module(module)?;
    let applied = rig.apply(&["-json"])?.expect_code(1)?;
    assert!(rig.attributes(RESOURCE).is_err(), "a failed create is not in the state");
    golden::expect(name, &golden::diagnostics(rig, &applied))
}
