//! Whether a control plane can do without one of its machines, or several.

use std::fmt;

use crate::domain::record::ClusterRecord;

/// What a control plane would be without the machine that is to go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Remaining {
    /// How many machines its record would have left.
    pub members: usize,
    /// How many its pool wants by now: a plan that asks for a smaller size has said so before anybody leaves.
    pub wanted: usize,
    /// How many other members vote in etcd.
    pub voters: usize,
    /// How many of these see a leader and have no alarm.
    pub healthy: usize,
}

/// Why the machine must stay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// It is the last one.
    Last,
    /// Nobody would be left of those that are to go together.
    All,
    /// So few would be left that the next loss ends the cluster, and nobody asked for a smaller one.
    TooFew(Remaining),
    /// etcd would stand still.
    NoMajority(Remaining),
}

/// Why a machine must not leave; `None` when it may.
#[must_use]
pub fn refusal(left: Remaining) -> Option<Refusal> {
    if left.members == 0 {
        Some(Refusal::Last)
    } else if left.healthy < left.voters / 2 + 1 {
        Some(Refusal::NoMajority(left))
    } else if left.members < left.wanted.div_ceil(2) {
        Some(Refusal::TooFew(left))
    } else {
        None
    }
}

/// Why several machines must not leave one after another, judged before the first of them goes: `members` would be left in the
/// record, of as many as are `wanted`. What etcd makes of it is judged at each.
#[must_use]
pub fn refusal_together(members: usize, wanted: usize) -> Option<Refusal> {
    if members == 0 {
        return Some(Refusal::All);
    }
    refusal(Remaining { members, wanted, voters: members, healthy: members })
}

impl Refusal {
    /// What to do about it.
    #[must_use]
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::Last => {
                "Without it there is no cluster. Grow the control plane first, or destroy the cluster to give the machine \
                 back."
            }
            Self::All => {
                "Without them there is no cluster. Keep one of them or more, or destroy the cluster to give all of them back."
            }
            Self::TooFew(_) => {
                "Replace control planes one after another, an apply each; to make the control plane smaller, lower the \
                 pool's `replicas` first and take machines out in a later apply."
            }
            Self::NoMajority(_) => {
                "Bring the silent ones back first, or let those go that are dead (see `talosctl etcd status`)."
            }
        }
    }
}

/// Completes "machine … can't leave cluster …: ".
impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Last => f.write_str("it is the last control plane"),
            Self::All => f.write_str("no control plane would be left"),
            Self::TooFew(Remaining { members, wanted, .. }) => {
                write!(f, "{members} of {wanted} control planes would be left")
            }
            Self::NoMajority(Remaining { voters, healthy, .. }) => write!(
                f,
                "etcd would lose its majority, since {healthy} of {voters} other members see a leader and have no alarm, and {} \
                 must",
                voters / 2 + 1
            ),
        }
    }
}

/// What becomes of a machine that is to go while no API server of its cluster answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unserved {
    /// It goes at once: nobody has the cluster yet, so that nobody misses its pods or its node.
    Unmissed,
    /// It goes, and its node is left behind.
    Goes,
    /// It stays: it may run pods that somebody needs.
    Stays,
}

/// Judges that; `answers` tells whether the machine itself does. A dead one runs nothing that could be moved, and where the
/// whole cluster is taken down nothing is to be kept.
#[must_use]
pub fn unserved(cluster: &ClusterRecord, answers: bool) -> Unserved {
    if cluster.is_half_made() {
        Unserved::Unmissed
    } else if cluster.deleting || !answers {
        Unserved::Goes
    } else {
        Unserved::Stays
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::names::Uid;

    #[test]
    fn without_an_api_server_only_what_runs_nothing_leaves_a_cluster() {
        let cluster = |acknowledged: bool, deleting: bool| ClusterRecord {
            acknowledged,
            deleting,
            ..ClusterRecord::new(Uid::new("1"))
        };
        assert_eq!(unserved(&cluster(true, false), true), Unserved::Stays);
        assert_eq!(unserved(&cluster(true, false), false), Unserved::Goes);
        assert_eq!(unserved(&cluster(true, true), true), Unserved::Goes);
        assert_eq!(unserved(&cluster(false, false), true), Unserved::Unmissed);
    }

    #[test]
    fn several_machines_are_judged_before_the_first_of_them_leaves() {
        let left = refusal_together;
        assert_eq!(
            (left(0, 0), left(0, 3)),
            (Some(Refusal::All), Some(Refusal::All)),
            "none is wanted, or the pool goes"
        );
        assert!(
            matches!(left(1, 3), Some(Refusal::TooFew(_))) && matches!(left(2, 5), Some(Refusal::TooFew(_)))
        );
        // The pool was made smaller first.
        assert_eq!((left(1, 1), left(3, 3), left(2, 3)), (None, None, None));
    }

    #[test]
    fn a_control_plane_lets_go_of_what_it_can_do_without() {
        let judged = |members, wanted, voters, healthy| match refusal(Remaining {
            members,
            wanted,
            voters,
            healthy,
        }) {
            None => "may go",
            Some(Refusal::Last | Refusal::All) => "last",
            Some(Refusal::TooFew(_)) => "too few",
            Some(Refusal::NoMajority(_)) => "no majority",
        };
        let cases = [
            // One of three is replaced, then another one before the first is back.
            ((2, 3, 2, 2), "may go"),
            ((1, 3, 1, 1), "too few"),
            // From three to one, one after another.
            ((2, 1, 2, 2), "may go"),
            ((1, 1, 1, 1), "may go"),
            ((0, 1, 0, 0), "last"),
            // One of three is dead: it may go, and no other one.
            ((2, 3, 2, 1), "no majority"),
            // Of five, two may be dead: one of them goes.
            ((4, 5, 4, 3), "may go"),
            ((4, 5, 4, 2), "no majority"),
            // Two are never more than one.
            ((1, 2, 1, 1), "may go"),
            // Nobody answers.
            ((2, 3, 2, 0), "no majority"),
        ];
        for ((members, wanted, voters, healthy), expected) in cases {
            assert_eq!(
                judged(members, wanted, voters, healthy),
                expected,
                "{members} {wanted} {voters} {healthy}"
            );
        }
    }
}
