//! The cells of the matrix: what is done to whom, at which act.

use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};

use super::acts::{Act, Witness};
use super::operations::{Course, Operation, State};

/// The order of the cells, the same in every run.
const SEED: u64 = 20;

/// What happens at an act.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Disturbance {
    /// The provider is killed before the act takes effect.
    KilledBefore,
    /// It is killed when the act took effect, before it hears of it.
    KilledAfter,
    /// The act takes effect, its reply is lost; an API server dies before it answers.
    ReplyLost,
    /// The machine that the act is about, else the first one, loses its power and boots.
    Reboot,
    /// The API server does not answer for twenty seconds.
    NoApiServer,
    /// The client is killed, with all that it did not write into its state yet.
    ClientKilled,
    /// The provider is killed before the act takes effect, and then the operation is not wanted any more.
    GivenUp,
    /// The same when the act took effect: what a machine has accepted can't be taken back.
    GivenUpAfter,
}

impl Disturbance {
    pub(crate) const ALL: [Self; 8] = [
        Self::KilledBefore,
        Self::KilledAfter,
        Self::ReplyLost,
        Self::Reboot,
        Self::NoApiServer,
        Self::ClientKilled,
        Self::GivenUp,
        Self::GivenUpAfter,
    ];

    /// The head of its column.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::KilledBefore => "killed before",
            Self::KilledAfter => "killed after",
            Self::ReplyLost => "reply lost",
            Self::Reboot => "machine reboots",
            Self::NoApiServer => "no API server",
            Self::ClientKilled => "client killed",
            Self::GivenUp => "given up",
            Self::GivenUpAfter => "given up after",
        }
    }

    /// Whether the provider dies while the act is held.
    pub(crate) const fn is_before(self) -> bool {
        matches!(self, Self::KilledBefore | Self::GivenUp)
    }

    /// Whether the provider dies while the reply to the act is held.
    pub(crate) const fn is_after(self) -> bool {
        matches!(self, Self::KilledAfter | Self::GivenUpAfter)
    }

    /// Whether the run comes to an end by it.
    pub(crate) const fn is_deadly(self) -> bool {
        !matches!(self, Self::ReplyLost | Self::Reboot | Self::NoApiServer)
    }

    /// Whether the operation is not wanted any more afterwards.
    pub(crate) const fn is_given_up(self) -> bool {
        matches!(self, Self::GivenUp | Self::GivenUpAfter)
    }

    /// Whether it can happen at an act.
    fn fits(self, course: &Course, operation: &Operation, act: &Act) -> bool {
        match self {
            Self::KilledBefore | Self::KilledAfter | Self::ClientKilled => true,
            // Control planes are reset together, and etcd's majority goes with them.
            Self::GivenUp if operation.to == State::Nothing && course.control_planes > 1 => false,
            // What was lost does not come back by giving up.
            Self::GivenUp => {
                course.given_up_at.contains(&act.witness)
                    && operation.from != operation.to
                    && ![operation.from, operation.to].contains(&State::TakenOver)
            }
            // What only we remember is as good as not done yet, and the API server's objects are put right by any apply.
            Self::GivenUpAfter => {
                act.witness == Witness::Machine && Self::GivenUp.fits(course, operation, act)
            }
            // An inventory in a file has no connection.
            Self::ReplyLost => act.witness != Witness::Inventory,
            // A machine that is being reset boots anyway.
            Self::Reboot => operation.to != State::Nothing,
            // While a cluster is made, there is one from its own first act on.
            Self::NoApiServer => {
                operation.to != State::Nothing
                    && (operation.from != State::Nothing || act.witness == Witness::Kubernetes)
            }
        }
    }
}

/// A disturbance at an act of an operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Cell {
    pub(crate) operation: Operation,
    pub(crate) act: Act,
    pub(crate) disturbance: Disturbance,
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} / {} / {}", self.operation.name, self.act, self.disturbance.name())
    }
}

/// All cells of an operation, by its acts in an undisturbed run, in their seeded order.
pub(crate) fn cells(course: &Course, operation: Operation, acts: &[Act]) -> Vec<Cell> {
    let of = |act: &Act| {
        let fitting =
            Disturbance::ALL.into_iter().filter(|disturbance| disturbance.fits(course, &operation, act));
        fitting.map(|disturbance| Cell { operation, act: act.clone(), disturbance }).collect::<Vec<_>>()
    };
    let mut cells: Vec<Cell> = acts.iter().flat_map(of).collect();
    cells.sort_by_cached_key(|cell| {
        let mut hasher = DefaultHasher::new();
        (SEED, cell.to_string()).hash(&mut hasher);
        // Every operation has these: a sample would consist of little else.
        (cell.act.what.starts_with("Lease "), hasher.finish())
    });
    cells
}
