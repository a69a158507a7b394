//! Several machines that leave one after another, and for how many of them there is time: what runs on each may be held for a
//! while.

use futures::future::join_all;
use tokio::time::Instant;

use super::super::Clients;
use super::super::report::stopped_at;
use super::DIAL;
use super::afterwards::Left;
use crate::plugin::{Diagnostics, Operation};

/// The time in which machines are begun to be let go. A machine that was begun is let go to the end.
#[derive(Debug)]
pub(in super::super) struct Window {
    until: Instant,
    was_used: bool,
}

impl Window {
    /// It is open until then.
    pub(in super::super) fn until(until: Instant) -> Self {
        Self { until, was_used: false }
    }

    /// Whether another machine is begun. The first one is in any case, so that each apply comes further than the last.
    pub(in super::super) fn admits(&mut self) -> bool {
        !std::mem::replace(&mut self.was_used, true) || Instant::now() < self.until
    }
}

/// Lets machines go one after another, as `begin` does it, and waits for all of them together until they are seen clean.
///
/// # Errors
/// Those of `begin`, behind which no further machine is begun; and that there was no time for all.
pub(in super::super) async fn one_by_one<Machine, Begun>(
    clients: &Clients,
    what: &str,
    machines: Vec<Machine>,
    deadline: Instant,
    operation: &Operation<Clients>,
    mut begin: impl FnMut(Machine) -> Begun,
) -> Result<(), Diagnostics>
where
    Begun: Future<Output = Result<Option<Left>, Diagnostics>>,
{
    let (mut window, all) = (Window::until(deadline), machines.len());
    let (mut left, mut refused) = (Vec::new(), None);
    for (place, machine) in machines.into_iter().enumerate() {
        if operation.stop().is_cancelled() {
            refused = Some(stopped_at(
                what,
                &format!("Nothing was done to {} of {all} machines that are to go.", all - place),
            ));
            break;
        }
        if !window.admits() {
            refused = Some(late(what, all - place, all));
            break;
        }
        match begin(machine).await {
            Ok(leaving) => left.extend(leaving),
            Err(error) => {
                refused = Some(error);
                break;
            }
        }
    }
    // Also where one of them had to stay: the others are on their way. However late it is, each is looked at once: it may have
    // been clean for long.
    let until = deadline.max(Instant::now() + DIAL);
    let seen = join_all(left.into_iter().map(|leaving| leaving.seen_off(clients, what, until, operation)));
    let failed = seen.await.into_iter().filter_map(Result::err);
    refused.into_iter().chain(failed).flatten().collect::<Diagnostics>().into_result(())
}

fn late(what: &str, left: usize, all: usize) -> Diagnostics {
    Diagnostics::error(
        format!("{what}: there was no time for {left} of {all} machines that are to be let go"),
        "Each is drained first, which takes up to 90 s where a disruption budget holds a pod. Apply again to go on; `timeouts` \
         gives it more time.",
    )
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use std::time::Duration;

    use super::super::super::testing;
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn machines_that_are_held_take_no_more_than_the_time_that_there_is() {
        let folder = tempfile::tempdir().unwrap();
        let operation = testing::operation(&testing::inventory(&folder));
        let clients = operation.data().unwrap();
        let mut begun = 0;
        let held = |_: usize| {
            begun += 1;
            async {
                tokio::time::sleep(Duration::from_secs(90)).await;
                Ok(None)
            }
        };
        let (machines, deadline) = ((0..20).collect(), Instant::now() + Duration::from_secs(300));
        let refused = one_by_one(clients, "a pool", machines, deadline, &operation, held).await.unwrap_err();
        let said = refused.to_string();
        assert!(said.contains("a pool: there was no time for 16 of 20 machines"), "{said}");
        assert_eq!(begun, 4);
    }

    #[test]
    fn one_machine_is_let_go_however_little_time_there_is() {
        let mut window = Window::until(Instant::now());
        assert_eq!([window.admits(), window.admits()], [true, false]);
    }
}
