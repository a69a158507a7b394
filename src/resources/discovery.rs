//! Dialling a machine until it answers as one that waits, or it is clear that it won't: in Talos' maintenance mode, or, as a
//! Linux host, without a payload.

use std::fmt;
use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::itself;
use super::report::chain;
use super::ssh_host::{self, Missed};
use crate::clients::ssh;
use crate::clients::talos::{Failures, Fingerprint, Maintenance};
use crate::converge::reminded;
use crate::domain::condition::{Status, Verdict};
use crate::domain::linux_host;
use crate::domain::machine::{Facts, Identity, Likeness, likeness};
use crate::domain::names::Address;
use crate::domain::record::InstanceRecord;

/// The condition of an instance.
pub const DISCOVERED: &str = "Discovered";

/// Why a machine is not discovered that asks for a client certificate, or has a payload.
pub(super) const CONFIGURED: &str = "AlreadyConfigured";

/// A machine that boots answers some moment soon: every 250 ms for a minute, then every 2 s.
const EAGER: Duration = Duration::from_millis(250);
const EAGER_FOR: Duration = Duration::from_secs(60);
const PATIENT: Duration = Duration::from_secs(2);

/// One look at a machine that may be silent, while a plan is refreshed: all candidates at once.
pub(super) const GLANCE: Duration = Duration::from_secs(2);

/// How long a machine that answered may take to tell of itself: it reads memory.
const TELLS: Duration = Duration::from_secs(15);

/// What a look at a machine found.
#[derive(Debug)]
pub enum Found {
    /// It waits, and showed this.
    Machine(Box<Facts>, Proof),
    /// Something answers at a candidate that can never be discovered as it is.
    Refused(Verdict),
    /// There is no key, or it is not let in, or the answer can't be read: that says nothing about the machine.
    Unknown(Verdict),
    /// Nothing answered.
    Silent(Verdict),
}

/// What tells a machine from one that somebody else put at its address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Proof {
    /// The fingerprint of its certificate, which the console shows too, and `certificate_fingerprint` pins.
    Certificate(Fingerprint),
    /// A Linux host's key, which stays its own from now on.
    HostKey(String),
}

impl From<Fingerprint> for Proof {
    fn from(fingerprint: Fingerprint) -> Self {
        Self::Certificate(fingerprint)
    }
}

/// Completes a sentence about the machine.
impl fmt::Display for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Certificate(fingerprint) => write!(f, "its certificate's fingerprint is {fingerprint}"),
            Self::HostKey(key) => write!(f, "its host key is {key}"),
        }
    }
}

impl Found {
    pub(super) fn verdict(&self) -> Verdict {
        match self {
            Self::Machine(facts, proof) => discovered(format!("{}, {proof}", facts.address)),
            Self::Refused(verdict) | Self::Unknown(verdict) | Self::Silent(verdict) => verdict.clone(),
        }
    }
}

/// The machine answered.
pub(super) fn discovered(place: impl fmt::Display) -> Verdict {
    Verdict::new(DISCOVERED, Status::True, "Discovered", format!("the machine answered at {place}"))
}

/// Where a machine is looked for, and how.
#[derive(Debug, Clone)]
pub(super) struct Search {
    candidates: Vec<Address>,
    way: Way,
    /// Which machine it was, when it answered last.
    known: Option<Identity>,
}

#[derive(Debug, Clone)]
enum Way {
    /// By Talos' maintenance service, whose certificate may be pinned.
    Talos(Option<Fingerprint>),
    /// By SSH, with these keys.
    Ssh(linux_host::Login, ssh::Login),
}

impl Search {
    /// For the machine of a record, where `keys` open its Linux hosts.
    pub(super) fn of(record: &InstanceRecord, keys: &ssh::Login) -> Self {
        let way = match &record.ssh {
            Some(login) => Way::Ssh(login.clone(), keys.clone()),
            None => Way::Talos(itself::pinned(record)),
        };
        Self { candidates: record.interfaces.clone(), way, known: record.identity() }
    }

    /// Looks once, candidate after candidate, each with its own budget.
    async fn look(&self) -> Found {
        self.itself_first(Self::in_order).await
    }

    /// Looks once at all candidates together.
    pub(super) async fn glance(&self) -> Found {
        self.itself_first(Self::at_once).await
    }

    /// The first answer wins, unless it is another machine's, and the one that was discovered answers at a further candidate.
    async fn itself_first<F: Future<Output = Found>>(&self, dial: impl Fn(Self) -> F) -> Found {
        let (mut rest, mut stranger) = (self.clone(), None);
        loop {
            let found = dial(rest.clone()).await;
            let Found::Machine(facts, _) = &found else { return stranger.unwrap_or(found) };
            if likeness(self.known.as_ref(), facts.identity().as_ref()) != Likeness::Other {
                return found;
            }
            let before = rest.candidates.len();
            rest.candidates.retain(|candidate| *candidate != facts.address);
            if !(1..before).contains(&rest.candidates.len()) {
                return stranger.unwrap_or(found);
            }
            stranger.get_or_insert(found);
        }
    }

    async fn in_order(self) -> Found {
        match &self.way {
            Way::Talos(expected) => match Maintenance::dial_in_order(&self.candidates, *expected).await {
                Ok(machine) => ask(&machine).await,
                Err(failures) => judge(&failures),
            },
            Way::Ssh(login, keys) => self.host(login, keys, ssh_host::DIAL).await,
        }
    }

    async fn at_once(self) -> Found {
        match &self.way {
            Way::Talos(expected) => {
                match Maintenance::dial_at_once(&self.candidates, *expected, GLANCE).await {
                    Ok(machine) => ask(&machine).await,
                    Err(failures) => judge(&failures),
                }
            }
            Way::Ssh(login, keys) => self.host(login, keys, ssh_host::GLANCE).await,
        }
    }

    async fn host(&self, login: &linux_host::Login, keys: &ssh::Login, budget: Duration) -> Found {
        match ssh_host::look(&self.candidates, login, keys, budget).await {
            Ok((_, seen)) if seen.delivery.is_some() => {
                Found::Refused(unseen(CONFIGURED, "a bootstrap payload was delivered to it".to_owned()))
            }
            Ok((host, seen)) => {
                Found::Machine(Box::new(seen.facts), Proof::HostKey(host.host_key().to_string()))
            }
            Err(missed @ Missed::Silent(_)) => Found::Silent(unseen("ProbeFailed", missed.to_string())),
            Err(missed @ Missed::Another(_)) => Found::Refused(unseen("Refused", missed.to_string())),
            Err(missed @ Missed::Unseen(_)) => {
                Found::Unknown(Verdict::new(DISCOVERED, Status::Unknown, "NotSeen", missed.to_string()))
            }
        }
    }
}

async fn ask(machine: &Maintenance) -> Found {
    match tokio::time::timeout(TELLS, machine.discover()).await {
        Ok(Ok(facts)) => Found::Machine(Box::new(facts), machine.fingerprint().into()),
        Ok(Err(error)) => Found::Silent(unseen("ProbeFailed", format!("failed to {}", chain(&error)))),
        Err(_) => {
            let text = format!("{} answered, and did not tell what it is in time", machine.address());
            Found::Silent(unseen("ProbeFailed", text))
        }
    }
}

/// An answer of "configured already" or of another kind is told apart from silence.
fn judge(failures: &Failures) -> Found {
    let text = failures
        .refusals()
        .iter()
        .map(|refusal| format!("{}: {}", refusal.address, refusal.error.fault()))
        .collect::<Vec<_>>()
        .join("; ");
    if failures.is_configured() {
        Found::Refused(unseen(CONFIGURED, text))
    } else if failures.is_transient() {
        Found::Silent(unseen("ProbeFailed", text))
    } else {
        Found::Refused(unseen("Refused", text))
    }
}

fn unseen(reason: &'static str, message: String) -> Verdict {
    Verdict::new(DISCOVERED, Status::False, reason, message)
}

/// Looks until the machine answers, refuses for good, or time is up; `None` when it was asked to stop.
pub(super) async fn until_found(
    what: &str,
    search: &Search,
    limit: Duration,
    stop: &CancellationToken,
) -> Option<Found> {
    let waiting = || tracing::info!(object = what, "Still waiting for the machine to answer");
    reminded(look_until_found(search, limit, stop), waiting).await
}

async fn look_until_found(search: &Search, limit: Duration, stop: &CancellationToken) -> Option<Found> {
    let start = Instant::now();
    let deadline = start + limit;
    let mut last = None;
    loop {
        let pause = if start.elapsed() < EAGER_FOR { EAGER } else { PATIENT };
        let next = Instant::now() + pause;
        let found = tokio::select! {
            () = stop.cancelled() => return None,
            found = tokio::time::timeout_at(deadline, search.look()) => found.ok(),
        };
        match found {
            Some(found @ (Found::Machine(..) | Found::Refused(_) | Found::Unknown(_))) => return Some(found),
            Some(silent @ Found::Silent(_)) => last = Some(silent),
            None => {
                let unanswered = || Found::Silent(unseen("ProbeFailed", "no candidate answered".to_owned()));
                return Some(last.unwrap_or_else(unanswered));
            }
        }
        tokio::select! {
            () = stop.cancelled() => return None,
            () = tokio::time::sleep_until(next.min(deadline)) => {}
        }
        if Instant::now() >= deadline {
            return last;
        }
    }
}
