//! How long the loop pauses between two looks, when nothing wakes it.

use std::time::Duration;

use tokio::time::Instant;

use crate::domain::cluster::step::Waiting;

/// While something happens, the next change is near …
const EAGER: Duration = Duration::from_millis(250);
/// … which is taken to last this long after the last act; …
const EAGER_FOR: Duration = Duration::from_secs(60);
/// … or, where machines and API servers are up and can be watched, this long after the last news: what no watch sees, as a
/// webhook's first answer, follows closely on what one does; …
const EAGER_BESIDE_A_WATCH: Duration = Duration::from_secs(5);
/// … later a look costs more than it brings.
const PATIENT: Duration = Duration::from_secs(2);

/// The pace of one loop.
#[derive(Debug)]
pub(super) struct Pace {
    since: Instant,
    is_stalled: bool,
    /// Since when the same is waited for, where a watch tells of it.
    watched_since: Option<Instant>,
}

impl Pace {
    pub(super) fn new() -> Self {
        Self { since: Instant::now(), is_stalled: false, watched_since: None }
    }

    pub(super) fn progressed(&mut self) {
        self.since = Instant::now();
        self.watched_since = None;
    }

    /// Something else is waited for than before.
    pub(super) fn waits_for(&mut self, waiting: &Waiting) {
        let must_be_asked = matches!(
            waiting,
            Waiting::Installing { .. }
                | Waiting::Silent { .. }
                | Waiting::Clock { .. }
                | Waiting::Endpoint { .. }
                | Waiting::EtcdUnknown { .. }
                | Waiting::EtcdMajority { .. }
                | Waiting::EtcdJoin { .. }
                | Waiting::ApiServer { .. }
        );
        self.watched_since = (!must_be_asked).then(Instant::now);
    }

    /// Nothing is to be had by hurrying.
    pub(super) fn stalled(&mut self) {
        self.is_stalled = true;
    }

    pub(super) fn pause(&mut self) -> Duration {
        if std::mem::take(&mut self.is_stalled) {
            return PATIENT;
        }
        let is_quiet = self.watched_since.is_some_and(|since| since.elapsed() >= EAGER_BESIDE_A_WATCH);
        if self.since.elapsed() < EAGER_FOR && !is_quiet { EAGER } else { PATIENT }
    }
}
