//! The cases.

mod addons;
mod adopted;
mod altered;
mod bootstrap;
mod changed;
mod charts;
mod cluster;
mod discovery;
mod faults;
mod further_addons;
mod health;
mod input;
mod inventory;
mod kill_matrix;
mod leaving;
mod lost;
mod machine_configuration;
mod members;
mod metal;
mod one_park;
mod pools;
mod preflight;
mod release;
mod releases;
mod running;
mod secrets;
mod serving_certificates;
mod size;
mod sources;
mod stopped;
mod upgraded;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use libtest_mimic::{Failed, Trial};

use crate::client::Client;
use crate::rig::Rig;

type Case = fn(&mut Rig) -> Result<(), Failed>;

/// The time of a case that takes longer is shown: [`LONGEST`] is kept by it.
const NOTABLE: Duration = Duration::from_secs(30);

/// How the names of the longest cases begin. These come first, so that none of them is waited for alone in the end. In between
/// stand those that come far within a given time only where not all others are making clusters too.
const LONGEST: [&str; 19] = [
    "three_control_planes_and_two_workers_become_ready_and_come_",
    "fault_whoever_dies_",
    "interrupted_",
    "leaving_",
    "altered_values_of_the_first_machine_fail_",
    "size_",
    "release_",
    "three_control_planes_",
    "altered_values_of_the_second_",
    "fault_",
    "changed_",
    "metal_one_",
    "altered_keys_",
    "a_running_cluster_",
    "further_addons_are_",
    "altered_tokens_",
    "altered_",
    "a_single_machine_",
    "releases_",
];

/// Every case with every client that it is for.
pub(crate) fn all() -> Vec<Trial> {
    let mut cases: Vec<Trial> = [
        addons::cases(),
        adopted::cases(),
        altered::cases(),
        bootstrap::cases(),
        changed::cases(),
        charts::cases(),
        cluster::cases(),
        discovery::cases(),
        faults::cases(),
        further_addons::cases(),
        health::cases(),
        input::cases(),
        inventory::cases(),
        kill_matrix::cases(),
        leaving::cases(),
        lost::cases(),
        machine_configuration::cases(),
        members::cases(),
        metal::cases(),
        one_park::cases(),
        pools::cases(),
        preflight::cases(),
        release::cases(),
        releases::cases(),
        running::cases(),
        secrets::cases(),
    ]
    .into_iter()
    .flatten()
    .collect();
    cases.sort_by_key(|case| {
        LONGEST.iter().position(|name| case.name().starts_with(*name)).unwrap_or(LONGEST.len())
    });
    cases
}

/// The cases that did not pass, each by its name and its client's.
static FAILED: Mutex<Vec<(String, &str)>> = Mutex::new(Vec::new());

/// Those of [`with`] that did not pass so far.
pub(crate) fn failed() -> Vec<Trial> {
    let failed = std::mem::take(&mut *FAILED.lock().unwrap_or_else(PoisonError::into_inner));
    let mut cases = all();
    cases.retain(|case| failed.iter().any(|(name, client)| name == case.name() && *client == case.kind()));
    cases
}

/// A part of a longer case, for what can be shown on the cluster that an earlier part has left. Its failure has its name.
fn part<T>(name: &str, shown: impl FnOnce() -> Result<T, Failed>) -> Result<T, Failed> {
    let why = match catch_unwind(AssertUnwindSafe(shown)) {
        Ok(Ok(value)) => return Ok(value),
        Ok(Err(failed)) => failed.message().unwrap_or_default().to_owned(),
        // An assertion that does not hold.
        Err(panic) => {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or_default().to_owned()
        }
    };
    Err(format!("{name}: {why}").into())
}

/// Cases for one client: what they show does not hang on which.
fn cases_of(cases: &[(&str, Case)]) -> Vec<Trial> {
    cases.iter().flat_map(|&(name, case)| with(&[Client::OpenTofu], name, case)).collect()
}

/// A case, once for each of these clients. Its rig's texts are searched for secrets afterwards.
fn with(clients: &[Client], name: &str, case: Case) -> Vec<Trial> {
    clients
        .iter()
        .map(|&client| {
            let named = name.to_owned();
            let run = move || {
                let shown = || -> Result<(), Failed> {
                    let mut rig = Rig::new(client)?;
                    case(&mut rig)?;
                    rig.shows_no_secret()
                };
                let began = Instant::now();
                let ended = catch_unwind(AssertUnwindSafe(shown));
                if began.elapsed() > NOTABLE {
                    eprintln!("{:>4} s  {named}", began.elapsed().as_secs());
                }
                if !matches!(ended, Ok(Ok(()))) {
                    FAILED.lock().unwrap_or_else(PoisonError::into_inner).push((named, client.name()));
                }
                ended.unwrap_or_else(|panic| resume_unwind(panic))
            };
            // Not to be had everywhere: then it is counted as ignored, and its kind says why.
            let missing = !client.is_available();
            let kind =
                if missing { format!("{} is not on PATH", client.name()) } else { client.name().to_owned() };
            Trial::test(name, run).with_kind(kind).with_ignored_flag(missing)
        })
        .collect()
}
