//! Acts of the provider that others see, each named so that it is found again in another run.

use std::collections::BTreeMap;
use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// By whom an act is seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Witness {
    /// The inventory, by its revisions.
    Inventory,
    /// A machine, by its requests.
    Machine,
    /// The API server, by its audit log.
    Kubernetes,
}

/// What a witness saw, in its own words.
#[derive(Clone, Debug)]
pub(crate) struct Seen {
    pub(crate) at: Timestamp,
    pub(crate) witness: Witness,
    pub(crate) what: String,
}

/// The so-manieth act of that name in one run of an operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Act {
    pub(crate) witness: Witness,
    pub(crate) what: String,
    /// From 1 on.
    pub(crate) number: usize,
}

impl Act {
    /// Whether it comes in every run. Whether a condition gets another message alone hangs on the clock, and on which node CoreDNS
    /// is to be evicted on the scheduler.
    pub(crate) fn is_certain(&self) -> bool {
        !(self.what.ends_with(": conditions") || self.what.contains("/pods/coredns-"))
    }
}

impl fmt::Display for Act {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)?;
        if self.number > 1 { write!(f, " ({})", self.number) } else { Ok(()) }
    }
}

/// The acts of a run, in their order.
pub(crate) fn numbered(mut seen: Vec<Seen>) -> Vec<Act> {
    seen.sort_by_key(|seen| seen.at);
    let mut numbers: BTreeMap<String, usize> = BTreeMap::new();
    seen.into_iter()
        .map(|Seen { witness, what, .. }| {
            let number = numbers.entry(what.clone()).or_default();
            *number += 1;
            Act { witness, what, number: *number }
        })
        .collect()
}
