//! Histories: several applies at once, each going on by one request of the inventory at a time, in any order; any of them
//! may die between two, and machines come and go. After every request the promises are checked.
//!
//! What runs is the code of the resources itself. Only what dials machines is played.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod applies;
#[path = "../../../tests/kubernetes_rig/mod.rs"]
mod kubernetes_rig;
mod leases;
mod promises;
mod schedule;

use std::sync::Arc;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::{RngSeed, TestRunner};
use tokio::runtime::Runtime;

use super::super::Clients;
use crate::clients::charts::{Access, Cache, Charts, Limits};
use crate::clients::inventory::{Environment, Inventory, Location, NamespaceChoice};
use crate::clients::ssh::Login;
use applies::{Park, STATES, apply, destroy};
use kubernetes_rig::{Identity, Rig};
use leases::{Turns, freed, work};
use promises::Promises;
use schedule::{Event, Process, any_event};

/// How many histories are tried; each has some thousand requests. `KONTINUUM_HISTORIES` is another number, and
/// `KONTINUUM_SEED` leads to others.
const HISTORIES: u32 = 50;

/// An API server needs so many times as long for a request as a file.
const SLOWER: u32 = 40;

/// Events of one history.
const LONGEST: usize = 160;

/// No two machines have one owner, no claim is overwritten, no machine is owned under two names, what is buried stays
/// so, and in the end whoever is short of machines is so for want of any. No living holder loses its lease, though
/// clocks are up to twenty seconds apart, and no dead one keeps it.
#[test]
fn whatever_dies_and_whoever_else_is_at_work_the_promises_hold() {
    // In memory, where there is such a place: a disk would have to keep thousands of writes.
    let memory = std::path::Path::new("/dev/shm");
    let folder = if memory.is_dir() { tempfile::tempdir_in(memory) } else { tempfile::tempdir() }.unwrap();
    let path = folder.path().join("inventory.db");
    let inventory = || Inventory::new(Location::choose(path.to_str(), &Environment::default()).unwrap());
    hold(&one_request_at_a_time(), 1, &inventory);
}

/// The same in a namespace of a real cluster.
#[test]
#[ignore = "takes minutes: make test-faults"]
fn the_promises_hold_in_a_namespace_too() {
    let network = Runtime::new().unwrap();
    let (rig, namespace) = network.block_on(async {
        let rig = Rig::shared().await;
        let namespace = rig.namespace().await;
        (rig, namespace)
    });
    let kubeconfig = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(kubeconfig.path(), rig.kubeconfig(&Identity::Administrator)).unwrap();
    let choice = NamespaceChoice {
        kubeconfig: kubeconfig.path().to_str().map(str::to_owned),
        namespace: Some(namespace),
        context: None,
    };
    let location = Location::kubernetes(&choice, &Environment::default()).unwrap();
    let runtime = one_request_at_a_time();
    let _entered = runtime.enter();
    hold(&runtime, SLOWER, &|| Inventory::by_jobs(location.clone(), network.handle()).unwrap());
}

fn one_request_at_a_time() -> Runtime {
    tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).enable_all().build().unwrap()
}

/// Tries histories on an inventory of any kind: each call of `open` is another process' way to the same one. There
/// are fewer where it is `slower`.
fn hold(runtime: &Runtime, slower: u32, open: &dyn Fn() -> Inventory) {
    let asked = |name| std::env::var(name).ok().and_then(|number| number.parse::<u32>().ok());
    let config = ProptestConfig {
        cases: asked("KONTINUUM_HISTORIES").unwrap_or(HISTORIES).div_ceil(slower),
        rng_seed: RngSeed::Fixed(asked("KONTINUUM_SEED").unwrap_or_default().into()),
        failure_persistence: None,
        max_shrink_iters: 4_000 / slower,
        ..ProptestConfig::default()
    };
    let charts = || Charts::new(Limits::default(), Access::default(), Cache::none()).unwrap();
    let ssh = Login::Nowhere("nobody here is a Linux host");
    let clients = || Clients { inventory: open(), charts: charts(), ssh: ssh.clone() };
    let ways: Vec<_> = (0..STATES).map(|_| Arc::new(clients())).collect();
    let observer = open();
    let tried = TestRunner::new(config).run(&vec(any_event(), 1..LONGEST), |events| {
        runtime.block_on(history(&observer, &ways, &events)).map_err(TestCaseError::fail)
    });
    if let Err(failure) = tried {
        panic!("{failure}");
    }
}

async fn history(observer: &Inventory, ways: &[Arc<Clients>], events: &[Event]) -> Result<(), String> {
    let mut promises = Promises::of_an_empty(observer).await?;
    let park = Arc::new(Park::default());
    let turns = Arc::new(Turns::default());
    let mut processes: Vec<Process> = Vec::new();
    for event in events {
        match *event {
            Event::Apply { state, replicas } => {
                let run = apply(Arc::clone(&ways[state]), Arc::clone(&park), state, replicas);
                processes.push(Process::new(Some(state), format!("apply {state} ({replicas})"), run));
            }
            Event::Destroy { state } => {
                let run = destroy(Arc::clone(&ways[state]), Arc::clone(&park), state);
                processes.push(Process::new(Some(state), format!("destroy {state}"), run));
            }
            Event::Work { ahead } => {
                let name = turns.worker(ahead);
                let run = work(Arc::clone(&ways[0]), Arc::clone(&turns), name.clone());
                processes.push(Process::new(None, name, run));
            }
            Event::Pass { seconds } => turns.pass(seconds),
            Event::Die { process } if !processes.is_empty() => {
                processes.remove(process % processes.len());
            }
            Event::Power { machine, on } => park.power(machine, on),
            Event::Step { process, steps } if !processes.is_empty() => {
                let chosen = process % processes.len();
                for _ in 0..steps {
                    let process = &mut processes[chosen];
                    let done = process.step().await;
                    match process.state {
                        Some(state) => promises.kept(observer, state, &process.name).await?,
                        None => turns.kept(observer, &process.name).await?,
                    }
                    if done.transpose()?.is_some() {
                        processes.remove(chosen);
                        break;
                    }
                }
            }
            Event::Die { .. } | Event::Step { .. } => {}
        }
    }
    drop(processes);
    freed(&ways[0], &turns).await?;
    for machine in 0..applies::MACHINES {
        park.power(machine, true);
    }
    // Two rounds: what the last of the first gives back is there for the others in the second.
    for _ in 0..2 {
        for (state, way) in ways.iter().enumerate() {
            apply(Arc::clone(way), Arc::clone(&park), state, 2).await?;
            promises.kept(observer, state, "the last apply").await?;
        }
    }
    promises.fulfilled(observer, 2).await
}
