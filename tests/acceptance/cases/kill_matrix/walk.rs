//! The way through a course: from state to state by operations, disturbed where a cell is left to try.

use std::collections::BTreeMap;
use std::time::Instant;

use libtest_mimic::Failed;

use super::bench::{Bench, Known, explained};
use super::cell::{Cell, Disturbance, cells};
use super::disturb::Relay;
use super::operations::{Course, Operation, State};
use super::results::{Outcome, Results};

/// What is next.
enum Step {
    Pass(Operation),
    /// At the first of these cells, and at others of its column.
    Disturb(Vec<Cell>),
}

/// Which cells are tried.
#[derive(Clone, Copy)]
pub(crate) struct Choice<'a> {
    /// None is begun after so many have held.
    pub(crate) enough: usize,
    /// So many at most on one way through an operation.
    pub(crate) together: usize,
    /// Only those with this in their names.
    pub(crate) name: &'a str,
    /// Only those of these operations.
    pub(crate) operations: &'a [Operation],
    /// Only those of these columns.
    pub(crate) disturbances: &'a [Disturbance],
    /// None is begun after that.
    pub(crate) until: Option<Instant>,
}

impl Choice<'_> {
    /// The cells of an operation that are still to be tried; none before its acts are known.
    fn left(
        &self,
        course: &Course,
        operation: &Operation,
        known: &Known,
        results: &Results,
    ) -> Option<Vec<Cell>> {
        if !self.operations.contains(operation) {
            return Some(Vec::new());
        }
        let mut cells = cells(course, *operation, known.acts.get(operation)?);
        cells.retain(|cell| {
            self.disturbances.contains(&cell.disturbance)
                && !results.has(cell)
                && cell.to_string().contains(self.name)
        });
        Some(cells)
    }
}

/// Tries cells until none is left, or one did not hold: its machines may be in any state then. How many held.
pub(crate) fn walk(
    bench: &mut Bench<'_>,
    choice: Choice<'_>,
    results: &mut Results,
) -> Result<usize, Failed> {
    let course = bench.course;
    let mut tried: BTreeMap<Operation, usize> = BTreeMap::new();
    let mut held = 0;
    while held < choice.enough && choice.until.is_none_or(|until| Instant::now() < until) {
        match next(course, bench.at, &tried, |operation| {
            choice.left(&course, operation, bench.known(), results)
        }) {
            None => break,
            Some(Step::Pass(operation)) => bench.pass(operation)?,
            Some(Step::Disturb(cells)) => {
                let Cell { operation, disturbance, .. } = cells[0];
                let column = cells.into_iter().filter(|cell| cell.disturbance == disturbance);
                let acts = column.map(|cell| cell.act).collect();
                *tried.entry(operation).or_default() += 1;
                held += go(bench, Relay::new(operation, disturbance, acts, choice.together), results)?;
            }
        }
    }
    Ok(held)
}

/// Goes a relay's way and keeps what came of it. How many cells held.
fn go(bench: &mut Bench<'_>, mut relay: Relay, results: &mut Results) -> Result<usize, Failed> {
    let started = Instant::now();
    let gone = bench.disturb(&mut relay);
    let Relay { operation, disturbance, awaited, struck, .. } = relay;
    let held = struck.len();
    let outcome = match gone {
        Err(_) => Outcome::Failed,
        Ok(()) if struck.is_empty() => Outcome::Absent,
        Ok(()) => Outcome::Held,
    };
    let acts = if struck.is_empty() { awaited } else { struck };
    let names: Vec<String> = acts.iter().map(ToString::to_string).collect();
    let way =
        format!("{} / {} / {} / {}", bench.course.name, operation.name, disturbance.name(), names.join("; "));
    eprintln!("{:>4} s  {outcome:?} {}  {way}", started.elapsed().as_secs(), acts.len());
    for act in acts {
        results.keep(&Cell { operation, act, disturbance }, outcome)?;
    }
    gone.map(|()| held).map_err(|why| explained(&way, why))
}

/// The next step from a state; none when nothing is left anywhere. `left` tells an operation's cells that are left, once its
/// acts are known.
fn next(
    course: Course,
    at: State,
    tried: &BTreeMap<Operation, usize>,
    left: impl Fn(&Operation) -> Option<Vec<Cell>>,
) -> Option<Step> {
    let wants = |operation: &&Operation| left(operation).is_none_or(|cells| !cells.is_empty());
    let here = course.operations.iter().filter(|operation| operation.from == at);
    let first =
        here.clone().filter(wants).min_by_key(|operation| tried.get(operation).copied().unwrap_or_default());
    if let Some(operation) = first {
        return Some(left(operation).map_or(Step::Pass(*operation), Step::Disturb));
    }
    // From the whole cluster every state is one step away, and it is one or two steps away from every other one.
    let elsewhere = course.operations.iter().find(wants)?;
    let to = |state: State| here.clone().find(|operation| operation.to == state).copied();
    let way = if at == State::Whole { to(elsewhere.from) } else { to(State::Whole) };
    way.or_else(|| to(State::Nothing)).map(Step::Pass)
}
