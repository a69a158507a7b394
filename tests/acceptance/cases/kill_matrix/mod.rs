//! The kill matrix: every operation, disturbed at each of its acts that anybody else can see.
//!
//! The acts are those of an undisturbed run, as three witnesses tell them: the inventory, the machines and the API server.
//! A cell stops the operation at one of them, does something to it there, and has it go on: to the next cell's act, and at last
//! to its end. Then the world is that after an undisturbed run, and a second plan is empty.

mod acts;
mod audit;
mod bench;
mod cell;
mod disturb;
mod inventory;
mod operations;
mod results;
mod states;
mod strike;
mod walk;
mod world;

use std::time::{Duration, Instant, SystemTime};

use libtest_mimic::{Failed, Trial};

use crate::cases::cases_of;
use crate::client::Client;
use crate::rig::Rig;
use bench::{Bench, Known, expect};
use cell::Disturbance;
use operations::{
    COMPLETE, CREATE, Course, DELETE, EXTEND, IMPORT, JOIN, LARGE, LEAVE, Operation, PATCH, PATCH_BACK,
    REDUCE, SINGLE, SMALL,
};
use results::Results;
use walk::{Choice, walk};

/// After so many ways on which something did not hold, something is wrong with the whole column.
const FAILURES: usize = 4;

pub(crate) fn cases() -> Vec<Trial> {
    // A cluster each, so that they run side by side: most of their time is waiting.
    let samples = cases_of(&[
        ("interrupted_creations_and_deletions_go_on_where_they_were", made),
        ("interrupted_changes_and_imports_go_on_where_they_were", changed),
        ("interrupted_changes_of_workers_and_addons_go_on_where_they_were", extended),
    ]);
    // An hour and more: `make test-faults` asks for them.
    let whole = Disturbance::ALL.into_iter().flat_map(|disturbance| {
        [("small", SMALL), ("large", LARGE), ("complete", COMPLETE)].map(|(name, course)| {
            let name = format!("fault_matrix_{name}_{}", disturbance.name().to_lowercase().replace(' ', "_"));
            Trial::test(name, move || column(course, disturbance)).with_ignored_flag(true)
        })
    });
    samples.into_iter().chain(whole).collect()
}

fn made(rig: &mut Rig) -> Result<(), Failed> {
    sample(rig, SINGLE, 4, &[CREATE, DELETE])
}

fn changed(rig: &mut Rig) -> Result<(), Failed> {
    sample(rig, SINGLE, 6, &[PATCH, PATCH_BACK, IMPORT])
}

fn extended(rig: &mut Rig) -> Result<(), Failed> {
    sample(rig, SMALL, 6, &[EXTEND, REDUCE, LEAVE, JOIN])
}

/// Tries cells of these operations, each of which is done once undisturbed, until so many held.
fn sample(rig: &mut Rig, course: Course, cells: usize, operations: &[Operation]) -> Result<(), Failed> {
    let choice = Choice {
        enough: cells,
        together: 2,
        name: "",
        operations,
        disturbances: &Disturbance::ALL,
        until: None,
    };
    let held =
        walk(&mut Bench::new(rig, course, &mut Known::default())?, choice, &mut Results::none(course))?;
    expect(held >= cells, || format!("expected {cells} cells to hold, but only in {held} the act came"))
}

/// When no further cell is to be begun, as the environment says it in seconds since 1970.
fn until() -> Result<Option<Instant>, Failed> {
    let Ok(until) = std::env::var("KONTINUUM_FAULTS_UNTIL") else { return Ok(None) };
    let until = SystemTime::UNIX_EPOCH + Duration::from_secs(until.parse()?);
    Ok(Some(Instant::now() + until.duration_since(SystemTime::now()).unwrap_or_default()))
}

/// Tries every cell of a column that has not held with these sources, or those whose names have the text of `KONTINUUM_CELLS` in
/// them; `KONTINUUM_TOGETHER` at most on one way.
fn column(course: Course, disturbance: Disturbance) -> Result<(), Failed> {
    let name = std::env::var("KONTINUUM_CELLS").ok();
    let choice = Choice {
        enough: usize::MAX,
        together: std::env::var("KONTINUUM_TOGETHER").map_or(Ok(usize::MAX), |most| most.parse())?,
        name: name.as_deref().unwrap_or_default(),
        operations: course.operations,
        disturbances: &[disturbance],
        until: until()?,
    };
    let mut results = Results::kept(course)?.settled(name.as_deref());
    let mut on_new_machines = |choice: Choice<'_>, known: &mut Known| {
        let mut rig = Rig::new(Client::OpenTofu)?;
        let walked = walk(&mut Bench::new(&mut rig, course, known)?, choice, &mut results);
        walked.and_then(|_| rig.shows_no_secret()).inspect_err(|why| {
            // At once: the others go on for long.
            eprintln!("in {}: {}", rig.folder().display(), why.message().unwrap_or_default());
        })
    };
    let mut known =
        Results::known(course, |known| on_new_machines(Choice { disturbances: &[], ..choice }, known))?;
    let failures = std::iter::from_fn(|| on_new_machines(choice, &mut known).err()).take(FAILURES).count();
    let results = Results::kept(course)?;
    results.show(&known.acts)?;
    eprintln!("{}: {}", course.name, results.summary(&known.acts));
    expect(failures == 0, || format!("something did not hold on {failures} ways, as told above"))
}
