//! What came of each cell: kept in files, so that a run goes on where the last one ended, and shown as a page.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use libtest_mimic::Failed;
use serde::{Deserialize, Serialize};

use super::acts::Act;
use super::bench::Known;
use super::cell::{Cell, Disturbance, cells};
use super::operations::{Course, Operation, State};
use super::world::World;

/// Where the tables are.
const PAGES: &str = "docs/design/kill-matrix";

/// The folder of what came of these sources: `tests/faults` names it after their digest.
const FOLDER: &str = "KONTINUUM_FAULTS_RESULTS";

/// What came of a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Outcome {
    /// All held.
    Held,
    /// Its act did not come when it was tried.
    Absent,
    /// Something did not hold on the way on which it was tried.
    Failed,
}

/// What undisturbed operations showed, by their names.
#[derive(Default, Serialize, Deserialize)]
struct Undisturbed {
    acts: Vec<(String, Vec<Act>)>,
    worlds: Vec<(State, World)>,
}

/// The results of one course.
pub(crate) struct Results {
    course: Course,
    /// Where they are kept, if they are: a line a cell.
    file: Option<PathBuf>,
    outcomes: BTreeMap<String, Outcome>,
}

impl Results {
    /// None, and none are kept.
    pub(crate) fn none(course: Course) -> Self {
        Self { course, file: None, outcomes: BTreeMap::new() }
    }

    /// Those that are kept of these sources.
    pub(crate) fn kept(course: Course) -> Result<Self, Failed> {
        let file = file_of(course, "jsonl")?;
        File::options().create(true).append(true).open(&file)?;
        let lines = std::fs::read_to_string(&file)?;
        // Whoever was stopped while it wrote left a part of a line: that cell is tried again.
        let outcomes = lines.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        Ok(Self { course, file: Some(file), outcomes })
    }

    /// Without what is to be tried again: cells that did not hold, and those with `again` in their names.
    pub(crate) fn settled(mut self, again: Option<&str>) -> Self {
        self.outcomes.retain(|cell, outcome| {
            *outcome == Outcome::Held && again.is_none_or(|again| !cell.contains(again))
        });
        self
    }

    /// What undisturbed operations show. The first who asks finds it out by `learn`, and the others wait for that.
    pub(crate) fn known(
        course: Course,
        learn: impl FnOnce(&mut Known) -> Result<(), Failed>,
    ) -> Result<Known, Failed> {
        let alone = File::create(file_of(course, "lock")?)?;
        alone.lock()?;
        let file = file_of(course, "json")?;
        // Whoever was stopped while it wrote left a part of it.
        let kept: Undisturbed =
            serde_json::from_slice(&std::fs::read(&file).unwrap_or_default()).unwrap_or_default();
        let operation = |name: &str| course.operations.iter().find(|operation| operation.name == name);
        let acts = kept.acts.into_iter().filter_map(|(name, acts)| Some((*operation(&name)?, acts)));
        let mut known = Known { acts: acts.collect(), worlds: kept.worlds.into_iter().collect() };
        if known.acts.len() < course.operations.len() {
            learn(&mut known)?;
            let acts = known.acts.iter().map(|(operation, acts)| (operation.name.to_owned(), acts.clone()));
            let kept =
                Undisturbed { acts: acts.collect(), worlds: known.worlds.clone().into_iter().collect() };
            std::fs::write(file, serde_json::to_vec(&kept)?)?;
        }
        Ok(known)
    }

    /// Whether a cell was tried.
    pub(crate) fn has(&self, cell: &Cell) -> bool {
        self.outcomes.contains_key(&cell.to_string())
    }

    /// Keeps what came of one.
    pub(crate) fn keep(&mut self, cell: &Cell, outcome: Outcome) -> Result<(), Failed> {
        if let Some(file) = &self.file {
            // On a line of its own, whatever was left there by who was stopped.
            let text = format!("\n{}\n", serde_json::to_string(&(cell.to_string(), outcome))?);
            File::options().append(true).open(file)?.write_all(text.as_bytes())?;
        }
        self.outcomes.insert(cell.to_string(), outcome);
        Ok(())
    }

    /// Writes the course's page anew.
    pub(crate) fn show(&self, acts: &BTreeMap<Operation, Vec<Act>>) -> Result<(), Failed> {
        let pages = Path::new(env!("CARGO_MANIFEST_DIR")).join(PAGES);
        std::fs::create_dir_all(&pages)?;
        Ok(std::fs::write(pages.join(self.course.file_name()).with_extension("md"), self.tables(acts))?)
    }

    fn cells(&self, acts: &BTreeMap<Operation, Vec<Act>>) -> BTreeSet<Cell> {
        acts.iter().flat_map(|(operation, acts)| cells(&self.course, *operation, acts)).collect()
    }

    /// How many cells there are, and what came of them.
    pub(crate) fn summary(&self, acts: &BTreeMap<Operation, Vec<Act>>) -> String {
        let all = self.cells(acts);
        let count = |outcome| {
            all.iter().filter(|cell| self.outcomes.get(&cell.to_string()) == Some(&outcome)).count()
        };
        let [held, failed, absent] = [Outcome::Held, Outcome::Failed, Outcome::Absent].map(count);
        format!(
            "{} cells: {held} held, {failed} did not, in {absent} the act did not come, {} were not tried.",
            all.len(),
            all.len() - held - failed - absent
        )
    }

    /// One table an operation: a row an act, a column a disturbance.
    fn tables(&self, acts: &BTreeMap<Operation, Vec<Act>>) -> String {
        let mut text = format!(
            "# The kill matrix: {}\n\nWritten by `make test-faults`; [how to read it](../kill-matrix.md).\n\n{}\n",
            self.course.name,
            self.summary(acts)
        );
        let possible = self.cells(acts);
        for operation in self.course.operations {
            let Some(acts) = acts.get(operation) else { continue };
            let heads = Disturbance::ALL.map(Disturbance::name).join(" | ");
            let _ = write!(text, "\n## {}\n\n| act | {heads} |\n|---|", capitalised(operation.name));
            text.push_str(&"---|".repeat(Disturbance::ALL.len()));
            for act in acts {
                let _ = write!(text, "\n| {act} |");
                for disturbance in Disturbance::ALL {
                    let cell = Cell { operation: *operation, act: act.clone(), disturbance };
                    let shown = match self.outcomes.get(&cell.to_string()) {
                        _ if !possible.contains(&cell) => "·",
                        Some(Outcome::Held) => "held",
                        Some(Outcome::Absent) => "did not come",
                        Some(Outcome::Failed) => "**failed**",
                        None => "",
                    };
                    let _ = write!(text, " {shown} |");
                }
            }
            text.push('\n');
        }
        text
    }
}

fn file_of(course: Course, extension: &str) -> Result<PathBuf, Failed> {
    let folder = std::env::var_os(FOLDER)
        .ok_or_else(|| format!("run `make test-faults`, which says in {FOLDER} where results are kept"))?;
    Ok(Path::new(&folder).join(course.file_name()).with_extension(extension))
}

fn capitalised(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map(|first| first.to_uppercase().chain(letters).collect()).unwrap_or_default()
}
