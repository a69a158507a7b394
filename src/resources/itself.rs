//! Dialling a machine that is known, and seeing that it is the one: addresses move, and by now another machine may answer
//! there, also one of the same cluster. Nothing is sent, reset or bootstrapped before that was seen.

use std::fmt;
use std::time::Duration;

use super::report::chain;
use crate::clients::talos::{Admin, Credentials, Error, Failures, Fault, Fingerprint, Maintenance};
use crate::domain::machine::{Facts, Identity, Likeness, likeness};
use crate::domain::names::Address;
use crate::domain::record::InstanceRecord;

/// Why a machine was not met.
#[derive(Debug)]
pub(super) enum Missed {
    /// Nobody answers as such a machine would.
    Refused(Failures),
    /// Who answers is another machine.
    Another {
        /// Where it answers.
        address: Address,
        /// What it says of itself.
        found: String,
    },
    /// Who answers does not say which machine it is.
    Untold(String),
}

impl Missed {
    /// Whether who answers has another certificate than the pinned one: waiting does not help.
    pub(super) fn is_against_pin(&self) -> bool {
        let Self::Refused(failures) = self else { return false };
        failures.foremost().is_some_and(|error| matches!(error.fault(), Fault::WrongFingerprint { .. }))
    }
}

/// A clause of its own.
impl fmt::Display for Missed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(failures) => write!(f, "failed to {failures}"),
            Self::Another { address, found } => write!(f, "another machine answers at {address}: {found}"),
            Self::Untold(why) => write!(f, "failed to {why}"),
        }
    }
}

/// Dials a machine of a cluster, with the cluster's credentials.
///
/// # Errors
/// [`Missed`], whoever else answers.
pub(super) async fn configured(
    record: &InstanceRecord,
    credentials: &Credentials,
    budget: Duration,
) -> Result<Admin, Missed> {
    let mut search = Search::of(record);
    loop {
        let dialled = Admin::dial_at_once(&search.candidates, credentials, budget).await;
        let admin = dialled.map_err(|failures| search.ended(failures))?;
        if search.judge(admin.address(), admin.identity().await.map_err(untold)?)? {
            return Ok(admin);
        }
    }
}

/// Dials a machine that waits in maintenance mode; with the facts that it tells now. Only such a connection is ever given a
/// configuration, which holds the cluster's keys.
///
/// # Errors
/// [`Missed`], whoever else answers.
pub(super) async fn waiting(
    record: &InstanceRecord,
    expected: Option<Fingerprint>,
    budget: Duration,
) -> Result<(Maintenance, Facts), Missed> {
    let mut search = Search::of(record);
    loop {
        let dialled = Maintenance::dial_at_once(&search.candidates, expected, budget).await;
        let machine = dialled.map_err(|failures| search.ended(failures))?;
        let facts = machine.discover().await.map_err(untold)?;
        if search.judge(machine.address(), facts.identity())? {
            return Ok((machine, facts));
        }
    }
}

fn untold(error: Error) -> Missed {
    Missed::Untold(chain(&error))
}

/// The addresses at which the machine may still be, and who was met instead.
struct Search {
    known: Option<Identity>,
    candidates: Vec<Address>,
    another: Option<Missed>,
}

impl Search {
    fn of(record: &InstanceRecord) -> Self {
        Self { known: record.identity(), candidates: record.candidates(), another: None }
    }

    /// Whether who answers is the machine. Another one is passed over from now on.
    fn judge(&mut self, address: &Address, found: Option<Identity>) -> Result<bool, Missed> {
        match likeness(self.known.as_ref(), found.as_ref()) {
            Likeness::Same => return Ok(true),
            Likeness::Unknown => {
                return Err(Missed::Untold(format!("tell which machine answers at {address}")));
            }
            Likeness::Other => {}
        }
        let found = found.map(|found| found.to_string()).unwrap_or_default();
        self.another = Some(Missed::Another { address: address.clone(), found });
        self.candidates.retain(|candidate| candidate != address);
        Ok(false)
    }

    /// Nobody else answers: who did is worth more than who did not.
    fn ended(&mut self, failures: Failures) -> Missed {
        self.another.take().unwrap_or(Missed::Refused(failures))
    }
}

/// The fingerprint that its owner pinned.
pub(super) fn pinned(record: &InstanceRecord) -> Option<Fingerprint> {
    record.certificate_fingerprint.as_deref().and_then(|text| Fingerprint::parse(text).ok())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test fails by panicking")]
    use super::*;

    fn uuid(text: &str) -> Option<Identity> {
        Identity::of(text, &[])
    }

    #[test]
    fn a_machine_is_looked_for_at_its_other_addresses_where_another_one_took_one() {
        let (old, new) = (Address::parse("10.0.0.2").unwrap(), Address::parse("10.0.0.12").unwrap());
        let candidates = vec![old.clone(), new.clone()];
        let mut search = Search { known: uuid("4c4c-1"), candidates, another: None };
        assert!(!search.judge(&old, uuid("4c4c-2")).unwrap());
        assert_eq!(search.candidates, std::slice::from_ref(&new));
        assert!(search.judge(&new, uuid("4C4C-1")).unwrap());
        let missed = search.ended(Failures::default());
        assert_eq!(missed.to_string(), "another machine answers at 10.0.0.2: UUID 4c4c-2");
    }

    #[test]
    fn who_does_not_say_who_it_is_is_not_taken_for_the_machine() {
        let address = Address::parse("10.0.0.2").unwrap();
        let mut search = Search { known: uuid("4c4c-1"), candidates: vec![address.clone()], another: None };
        let missed = search.judge(&address, None).unwrap_err();
        assert_eq!(missed.to_string(), "failed to tell which machine answers at 10.0.0.2");
    }
}
