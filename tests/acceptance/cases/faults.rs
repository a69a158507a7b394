//! Something dies half-way, and the next apply goes on.

use std::path::Path;
use std::time::Duration;

use libtest_mimic::{Failed, Trial};
use serde_json::{Value, json};

use crate::cases::cluster::{requests, settled};
use crate::cases::release::silent;
use crate::cases::size::dead_and_cordoned;
use crate::cases::{cases_of, part};
use crate::cluster::{Cluster, RESOURCE};
use crate::lab;
use crate::process::{Running, children, signal};
use crate::rig::{LONG, Rig};

/// How soon a client that was interrupted must have ended.
const SOON: Duration = Duration::from_secs(30);

pub(crate) fn cases() -> Vec<Trial> {
    cases_of(&[("fault_whoever_dies_while_a_cluster_is_made_grows_or_is_destroyed_is_no_obstacle", deaths)])
}

/// One creation, cut off again and again, each time further on; then workers, of which one dies; and a destruction without it.
fn deaths(rig: &mut Rig) -> Result<(), Failed> {
    let all = Cluster::of(1, 4)?;
    let cluster = Cluster { workers: 1, ..all.clone() };
    // An installation that is long enough to be killed in.
    let machine = |name: &str, host: u8| json!({ "name": name, "addresses": [rig.address(host)], "install_time": "2s" });
    let workers = (1..=4).map(|number| machine(&format!("w-{number}"), 20 + number));
    let machines: Vec<Value> = [machine("cp-1", 11)].into_iter().chain(workers).collect();
    rig.simulate(&machines)?;
    rig.module(&cluster.module(rig))?;

    part("the provider is killed between configuration and bootstrap", || {
        provider_killed(rig, |event| event["machine"] == "cp-1" && event["stage"] == "installing")?;
        let events = rig.simulator()?.events();
        assert!(!events.iter().any(|event| is_request(event, "Bootstrap")), "it was after the bootstrap");
        Ok(())
    })?;
    part("the provider is killed between bootstrap and Cilium", || {
        provider_killed(rig, |event| is_request(event, "Bootstrap") && event["code"] == "OK")
    })?;
    part("the client is killed, and its provider ends too", || {
        let client = come_to(rig, |event| is_request(event, "EtcdMemberList"))?;
        let providers = providers(client.id()?)?;
        rig.wait(signal(client.id()?, "KILL"))?;
        rig.wait(client.end(SOON))?;
        providers.into_iter().try_for_each(|provider| ended(rig, provider))
    })?;
    part("an interrupted apply ends soon", || {
        let client = come_to(rig, |event| is_request(event, "HealthCheck"))?;
        // A terminal sends Ctrl-C to the client and to the provider.
        for process in providers(client.id()?)?.into_iter().chain([client.id()?]) {
            rig.wait(signal(process, "INT"))?;
        }
        rig.wait(client.end(SOON))?.expect_code(1).map(drop)
    })?;
    part("the next apply reaches Ready with the etcd that there is", || {
        cluster.apply(rig)?;
        settled(rig)?;
        assert_eq!(requests(rig, "Bootstrap")?, 1, "one etcd cluster, ever");
        Ok(())
    })?;
    part("a dead and a cordoned worker block nothing", || dead_and_cordoned(rig, all.clone()))?;
    part("a machine that is silent when its cluster is destroyed is named and stays fenced", || {
        silent(rig, &all, "w-2")
    })
}

fn provider_killed(rig: &Rig, when: impl Fn(&Value) -> bool) -> Result<(), Failed> {
    let client = come_to(rig, when)?;
    for provider in providers(client.id()?)? {
        rig.wait(signal(provider, "KILL"))?;
    }
    rig.wait(client.end(LONG))?.expect_code(1)?;
    assert!(rig.attributes(RESOURCE).is_err(), "a create that was cut off is not in the state");
    Ok(())
}

/// An apply that has come to an event of the machines.
fn come_to(rig: &Rig, when: impl Fn(&Value) -> bool) -> Result<Running, Failed> {
    let so_far = rig.simulator()?.events().len();
    let client = rig.start(&["apply", "-input=false", "-no-color", "-auto-approve"])?;
    rig.simulator()?.event_after(so_far, LONG, when)?;
    Ok(client)
}

fn is_request(event: &Value, method: &str) -> bool {
    let name = event["method"].as_str().and_then(|full| full.rsplit('/').next());
    event["event"] == "request" && name == Some(method)
}

/// An apply that has come to a machine's answer to a method.
pub(super) fn started(rig: &mut Rig, cluster: &Cluster, method: &str) -> Result<Running, Failed> {
    cluster.simulate(rig)?;
    rig.module(&cluster.module(rig))?;
    come_to(rig, |event| is_request(event, method) && event["code"] == "OK")
}

/// The provider processes that a client has started.
pub(super) fn providers(client: u32) -> Result<Vec<u32>, Failed> {
    let provider = lab::provider().canonicalize()?;
    let runs_it =
        |id: &u32| Path::new(&format!("/proc/{id}/exe")).read_link().is_ok_and(|program| program == provider);
    let found: Vec<u32> = children(client)?.into_iter().filter(runs_it).collect();
    if found.is_empty() { Err("the client has no provider".into()) } else { Ok(found) }
}

/// Waits until a process that is not ours has ended.
pub(super) fn ended(rig: &Rig, id: u32) -> Result<(), Failed> {
    let mut tail = tokio::process::Command::new("tail");
    tail.args(["-f", "/dev/null", "--sleep-interval=0.05", "--pid", &id.to_string()]);
    rig.wait(async { Running::start(tail)?.end(SOON).await?.expect_code(0) })?;
    Ok(())
}
