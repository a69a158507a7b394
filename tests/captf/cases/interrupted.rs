//! Jobs that are stopped or killed: the next one goes on with the same machine, which gets one payload.

#[expect(dead_code, reason = "the kill matrix uses more of it")]
#[path = "../../acceptance/cases/kill_matrix/acts.rs"]
mod acts;
#[expect(dead_code, reason = "the kill matrix uses more of it")]
#[path = "../../acceptance/cases/kill_matrix/inventory.rs"]
mod inventory;

use std::path::Path;
use std::sync::Arc;

use libtest_mimic::{Failed, Trial};
use serde_json::Value;

use crate::cases::talos::{control_plane, exports, park, stages};
use crate::cases::{with_every_client, with_tofu};
use crate::genuine::Generated;
use crate::images::Images;
use crate::kubernetes_rig::eventually;
use crate::object::{Object, Operation};
use crate::process::{children, signal};
use crate::rig::{LONG, QUICK, Rig};
use acts::{Act, numbered};
use inventory::Revisions;

pub(crate) fn cases(images: &Arc<Images>) -> Vec<Trial> {
    let mut cases = with_every_client(
        images,
        "a_job_that_is_told_to_stop_leaves_what_the_next_one_goes_on_with",
        stopped,
    );
    cases.push(with_tofu(images, "a_job_that_was_killed_costs_no_machine_and_no_second_payload", killed));
    cases.push(with_tofu(
        images,
        "jobs_that_are_killed_at_each_of_their_steps_get_to_the_same_end",
        each_step,
    ));
    cases
}

/// How often machines have accepted a configuration.
fn taken(rig: &Rig) -> Result<usize, Failed> {
    let accepts = |event: &&Value| {
        event["method"] == "machine.MachineService/ApplyConfiguration" && event["code"] == "OK"
    };
    Ok(rig.simulator()?.events().iter().filter(accepts).count())
}

fn stopped(rig: &mut Rig) -> Result<(), Failed> {
    park(rig, &[("a", 11, "hall"), ("b", 12, "hall")])?;
    let generated = Generated::new(rig, "demo", 11)?;
    let machine = control_plane(rig, "demo-cp-1", &generated.control_plane)?;
    for name in ["a", "b"] {
        rig.wait(rig.simulator()?.command(&["fault", name, "hold", "--method", "ApplyConfiguration"]))?;
    }
    let running = machine.prepare(Operation::Apply)?.map_err(|failed| failed.said())?;
    rig.simulator()?.event(LONG, |event| event["event"] == "held")?;
    // The one signal that CAPTF sends, to the runtime alone.
    rig.wait(signal(running.id()?, "TERM"))?;
    let interrupted = rig.end(running, QUICK)?;
    assert_ne!(interrupted.code, Some(0), "{}", interrupted.said());
    went_on(rig, &machine)
}

fn killed(rig: &mut Rig) -> Result<(), Failed> {
    park(rig, &[("a", 11, "hall"), ("b", 12, "hall")])?;
    let generated = Generated::new(rig, "demo", 11)?;
    let machine = control_plane(rig, "demo-cp-1", &generated.control_plane)?;
    // The machine takes its payload, and nobody hears of it.
    for name in ["a", "b"] {
        let hold = ["fault", name, "hold", "--method", "ApplyConfiguration", "--reply"];
        rig.wait(rig.simulator()?.command(&hold))?;
    }
    let running = machine.prepare(Operation::Apply)?.map_err(|failed| failed.said())?;
    rig.simulator()?.event(LONG, |event| event["event"] == "held")?;
    rig.wait(signal(running.id()?, "KILL"))?;
    rig.end(running, QUICK)?;
    // Of a pod that is killed nothing is left but what had been saved by then: here, nothing.
    if machine.state().exists() {
        std::fs::remove_file(machine.state())?;
    }
    went_on(rig, &machine)
}

/// The next Job takes the same machine, which has had one payload when all is done.
fn went_on(rig: &Rig, machine: &Object<'_>) -> Result<(), Failed> {
    for name in ["a", "b"] {
        rig.wait(rig.simulator()?.command(&["clear-faults", name]))?;
    }
    let next = machine.job(Operation::Apply)?.expect_code(0)?;
    assert!(next.said().contains("0 destroyed"), "{}", next.said());
    assert_eq!(taken(rig)?, 1, "a payload is delivered once");
    assert_eq!(stages(rig)?.values().filter(|stage| *stage == "Free").count(), 1, "one machine is enough");
    machine.outputs()?;
    machine.job(Operation::Destroy)?.expect_code(0)?;
    assert_eq!(stages(rig)?.values().filter(|stage| *stage == "Free").count(), 2);
    Ok(())
}

/// The steps are the inventory's revisions in an undisturbed Job: whatever else it does, it does between two of them.
fn each_step(rig: &mut Rig) -> Result<(), Failed> {
    let revisions = rig.wait(Revisions::of(Path::new(&rig.identity()["KONTINUUM_INVENTORY"])))?;
    park(rig, &[("a", 11, "hall"), ("b", 12, "hall")])?;
    let generated = Generated::new(rig, "demo", 11)?;
    let machine = control_plane(rig, "demo-cp-1", &generated.control_plane)?;
    let steps = |operation| -> Result<Vec<Act>, Failed> {
        let so_far = revisions.count()?;
        machine.job(operation)?.expect_code(0)?;
        Ok(numbered(revisions.seen(so_far)?))
    };
    let (making, destroying) = (steps(Operation::Apply)?, steps(Operation::Destroy)?);
    let before = taken(rig)?;
    let stands = || -> Result<(usize, Vec<String>), Failed> {
        Ok((
            std::fs::read_to_string(exports(rig).1)?.matches("server ").count(),
            stages(rig)?.into_values().collect(),
        ))
    };

    let said = killed_at(rig, &revisions, &machine, Operation::Apply, &making)?;
    assert!(said.contains("0 destroyed"), "{said}");
    assert_eq!(stands()?, (1, vec!["Configured".to_owned(), "Free".to_owned()]));
    killed_at(rig, &revisions, &machine, Operation::Destroy, &destroying)?;
    assert_eq!(stands()?, (0, vec!["Free".to_owned(); 2]));
    assert_eq!(taken(rig)?, before + 1, "a payload is delivered once");
    Ok(())
}

/// Kills one Job before each step, with its provider and all that it had saved. Answers what the Job after them says.
fn killed_at(
    rig: &Rig,
    revisions: &Revisions,
    machine: &Object<'_>,
    operation: Operation,
    steps: &[Act],
) -> Result<String, Failed> {
    let saved = std::fs::read(machine.state())?;
    // Whether a machine is up by the time of a refresh hangs on the clock.
    for step in steps.iter().filter(|step| !step.what.ends_with("bootstrap.seen")) {
        revisions.hold(std::slice::from_ref(step), true)?;
        let running = machine.prepare(operation)?.map_err(|failed| failed.said())?;
        rig.wait(eventually(&format!("the Job comes to: {step}"), QUICK, async || revisions.held().ok()?));
        for process in [vec![running.id()?], children(running.id()?)?].concat() {
            // A provider may end with its client.
            drop(rig.wait(signal(process, "KILL")));
        }
        rig.end(running, QUICK)?;
        std::fs::write(machine.state(), &saved)?;
    }
    revisions.hold(&[], true)?;
    Ok(machine.job(operation)?.expect_code(0)?.said())
}
