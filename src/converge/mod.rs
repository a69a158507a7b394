//! THE LOOP: look, decide, act, pause, until done, blocked or out of time. It knows neither Terraform nor Talos.

mod pace;
mod world;

use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::domain::cluster::step::{Action, Blocker, Step, Waiting};
use pace::Pace;
pub use world::{ActError, Turn, World};

/// How long a shortcoming that is no failure is waited for at most: a worker that did not join within this time
/// after everything else was ready needs somebody to look at it.
const SOFT_LIMIT: Duration = Duration::from_secs(10 * 60);

/// How often it is said again what is waited for, and why it is not there yet.
const REMINDER: Duration = Duration::from_secs(30);

/// How long a look lasts at least before it is spoken of.
const GLANCE: Duration = Duration::from_secs(1);

/// How the loop came to a good end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ended {
    /// All gates are passed.
    Done,
    /// All but soft ones; the act that keeps being refused, where it is not a wait that is left.
    Short(Option<ActError>),
}

/// Why the loop ended early.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Stalled {
    /// No waiting helps.
    Blocked(Blocker),
    /// An act was refused for good.
    Failed(ActError),
    /// Time is up.
    TimedOut {
        /// What was waited for.
        waiting: Option<Waiting>,
        /// The last act that failed, if none succeeded since.
        failure: Option<ActError>,
        /// The last act, when nothing was waited for after it.
        acted: Option<Box<Action>>,
        /// What there is to say of the wait beyond its text.
        explanation: Vec<String>,
    },
    /// It was asked to end.
    Stopped,
}

/// Drives a world until all gates are passed, or the whole operation's time is over.
///
/// # Errors
///
/// [`Stalled`], in the order of its variants' urgency.
pub async fn converge<W: World>(
    world: &mut W,
    deadline: Instant,
    stop: &CancellationToken,
) -> Result<Ended, Stalled> {
    let mut pace = Pace::new();
    let mut waiting: Option<Waiting> = None;
    let mut failure: Option<ActError> = None;
    let mut acted: Vec<Action> = Vec::new();
    let mut soft_since: Option<Instant> = None;
    let mut told = Instant::now();
    loop {
        let saying = || match &waiting {
            Some(waiting) => tracing::info!("Still looking, and waiting for {waiting}"),
            None => tracing::info!("Still looking at what stands"),
        };
        let look = reminded_from((told + REMINDER).max(Instant::now() + GLANCE), world.look(), saying);
        let turn = tokio::select! {
            () = stop.cancelled() => return Err(Stalled::Stopped),
            turn = tokio::time::timeout_at(deadline, look) => turn,
        };
        let Ok(Turn { step, soft }) = turn else {
            return out_of_time(world, waiting, failure, &acted, soft_since.is_some()).await;
        };
        soft_since = soft_since.filter(|_| soft);
        match step {
            Step::Done => return Ok(Ended::Done),
            Step::Blocked(blocker) => return Err(Stalled::Blocked(blocker)),
            Step::Act(actions) => {
                // The same acts once more: they had no effect yet, and doing them faster gives them none.
                let again = acted == actions;
                if again {
                    pace.stalled();
                } else {
                    pace.progressed();
                }
                acted.clone_from(&actions);
                waiting = None;
                for action in actions {
                    tracing::info!("Going to {action}");
                    told = Instant::now();
                    // An act that has begun is carried to its end: only between acts is a stop heard here. Whoever drives
                    // the loop may drop it, which is no worse than a crash.
                    let doing = action.to_string();
                    let act = reminded(world.act(action), || tracing::info!("Still going to {doing}"));
                    match tokio::time::timeout_at(deadline, act).await {
                        Ok(Ok(())) => failure = None,
                        Ok(Err(error)) if error.is_final => return Err(Stalled::Failed(error)),
                        Ok(Err(error)) => {
                            tracing::warn!(error = error.text, "Failed to act; looking again");
                            failure = Some(error);
                        }
                        Err(_) => {
                            return out_of_time(world, waiting, failure, &acted, soft_since.is_some()).await;
                        }
                    }
                    if stop.is_cancelled() {
                        return Err(Stalled::Stopped);
                    }
                }
                if failure.is_none() && !again {
                    continue;
                }
            }
            Step::Wait(now) => {
                acted.clear();
                if waiting.as_ref() != Some(&now) {
                    tracing::info!("Waiting for {now}");
                    pace.waits_for(&now);
                    waiting = Some(now.clone());
                }
                if told.elapsed() >= REMINDER {
                    let explanation = world.explain(&now).await;
                    tracing::info!("Still waiting for {}", now.explained(&explanation));
                    told = Instant::now();
                }
            }
        }
        let is_short = soft && (waiting.is_some() || failure.is_some());
        if is_short && soft_since.get_or_insert_with(Instant::now).elapsed() >= SOFT_LIMIT {
            return out_of_time(world, waiting, failure, &acted, true).await;
        }
        let pause = (Instant::now() + pace.pause()).min(deadline);
        tokio::select! {
            () = stop.cancelled() => return Err(Stalled::Stopped),
            () = world.changed() => {}
            () = tokio::time::sleep_until(pause) => {}
        }
        if Instant::now() >= deadline {
            return out_of_time(world, waiting, failure, &acted, soft_since.is_some()).await;
        }
    }
}

/// Carries out work that may take long; `say` is called every thirty seconds until it is done.
pub async fn reminded<T>(work: impl Future<Output = T>, say: impl FnMut()) -> T {
    reminded_from(Instant::now() + REMINDER, work, say).await
}

async fn reminded_from<T>(first: Instant, work: impl Future<Output = T>, mut say: impl FnMut()) -> T {
    tokio::pin!(work);
    let mut reminders = tokio::time::interval_at(first, REMINDER);
    loop {
        tokio::select! {
            done = &mut work => return done,
            _ = reminders.tick() => say(),
        }
    }
}

async fn out_of_time<W: World>(
    world: &mut W,
    waiting: Option<Waiting>,
    failure: Option<ActError>,
    acted: &[Action],
    soft: bool,
) -> Result<Ended, Stalled> {
    match (waiting, failure) {
        (Some(_), _) if soft => Ok(Ended::Short(None)),
        (None, Some(failure)) if soft => Ok(Ended::Short(Some(failure))),
        (waiting, failure) => {
            let acted = if waiting.is_none() { acted.last().cloned().map(Box::new) } else { None };
            let explanation = match &waiting {
                Some(waiting) => world.explain(waiting).await,
                None => Vec::new(),
            };
            Err(Stalled::TimedOut { waiting, failure, acted, explanation })
        }
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use std::sync::{Arc, Mutex};

    use tracing_subscriber::Layer;
    use tracing_subscriber::layer::{Context, SubscriberExt as _};

    use super::*;
    use crate::domain::names::{Label, Uid};

    /// A world that answers from a list, and says `last` for ever after.
    struct Scripted {
        steps: Vec<Turn>,
        last: Turn,
        acted: usize,
        refuse: Option<ActError>,
        start: Instant,
        /// When it was asked to explain.
        explained: Vec<Duration>,
        /// How long one look takes.
        look: Duration,
    }

    impl World for Scripted {
        async fn look(&mut self) -> Turn {
            if !self.look.is_zero() {
                tokio::time::sleep(self.look).await;
            }
            if self.steps.is_empty() { self.last.clone() } else { self.steps.remove(0) }
        }

        async fn act(&mut self, _: Action) -> Result<(), ActError> {
            self.acted += 1;
            self.refuse.clone().map_or(Ok(()), Err)
        }

        async fn explain(&mut self, _: &Waiting) -> Vec<String> {
            self.explained.push(self.start.elapsed());
            vec!["- a reason".to_owned()]
        }

        async fn changed(&mut self) {
            std::future::pending().await
        }
    }

    fn within(seconds: u64) -> Instant {
        Instant::now() + Duration::from_secs(seconds)
    }

    fn waiting() -> Waiting {
        Waiting::ApiServer { why: "connection refused".into() }
    }

    fn turn(step: Step, soft: bool) -> Turn {
        Turn { step, soft }
    }

    fn world(steps: Vec<Turn>, last: Turn) -> Scripted {
        Scripted {
            steps,
            last,
            acted: 0,
            refuse: None,
            start: Instant::now(),
            explained: Vec::new(),
            look: Duration::ZERO,
        }
    }

    fn bootstrap() -> Step {
        Step::Act(vec![Action::BootstrapEtcd(Uid::new("a"))])
    }

    #[tokio::test(start_paused = true)]
    async fn acts_and_waits_until_all_gates_are_passed() {
        let steps = vec![turn(bootstrap(), false), turn(Step::Wait(waiting()), false)];
        let mut world = world(steps, turn(Step::Done, false));
        let ended = converge(&mut world, within(60), &CancellationToken::new()).await;
        assert_eq!((ended, world.acted), (Ok(Ended::Done), 1));
    }

    #[tokio::test(start_paused = true)]
    async fn ends_on_the_deadline_and_says_what_was_waited_for() {
        let start = Instant::now();
        let mut world = world(vec![], turn(Step::Wait(waiting()), false));
        let ended = converge(&mut world, within(600), &CancellationToken::new()).await;
        let explanation = vec!["- a reason".to_owned()];
        let stalled = Stalled::TimedOut { waiting: Some(waiting()), failure: None, acted: None, explanation };
        assert_eq!(ended, Err(stalled));
        assert_eq!(start.elapsed(), Duration::from_secs(600));
    }

    #[tokio::test(start_paused = true)]
    async fn what_is_waited_for_is_explained_every_thirty_seconds_even_when_its_text_changes() {
        let texts = (0..2_000).map(|number| {
            let why = format!("refused by process {}", number % 2);
            turn(Step::Wait(Waiting::ApiServer { why }), false)
        });
        let mut world = world(texts.collect(), turn(Step::Wait(waiting()), false));
        drop(converge(&mut world, within(100), &CancellationToken::new()).await);
        let seconds: Vec<_> = world.explained.iter().map(Duration::as_secs).collect();
        // Between two looks there are up to two seconds; the last word is that of the end.
        assert_eq!(seconds.len(), 4, "{seconds:?}");
        for (seconds, due) in seconds.iter().zip([30, 60, 90, 100]) {
            assert!((due..due + 7).contains(seconds), "{seconds} is not about {due}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn long_work_is_spoken_of_every_thirty_seconds() {
        let mut said = 0;
        reminded(tokio::time::sleep(Duration::from_secs(100)), || said += 1).await;
        assert_eq!(said, 3);
    }

    /// Keeps when a line was logged.
    struct Lines(Arc<Mutex<Vec<Duration>>>, Instant);

    impl<S: tracing::Subscriber> Layer<S> for Lines {
        fn on_event(&self, _: &tracing::Event<'_>, _: Context<'_, S>) {
            self.0.lock().unwrap().push(self.1.elapsed());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_person_who_watches_hears_something_twice_a_minute_however_long_a_look_takes() {
        for look in [100, 29] {
            let lines: Arc<Mutex<Vec<Duration>>> = Arc::default();
            let layer = Lines(Arc::clone(&lines), Instant::now());
            let _logging = tracing::subscriber::set_default(tracing_subscriber::registry().with(layer));
            let mut world = world(vec![turn(bootstrap(), false)], turn(Step::Wait(waiting()), false));
            world.look = Duration::from_secs(look);
            drop(converge(&mut world, within(400), &CancellationToken::new()).await);
            let said = lines.lock().unwrap().clone();
            let longest = said.windows(2).map(|two| (two[1] - two[0]).as_secs()).max();
            assert!(longest.is_some_and(|longest| longest <= 33) && said.len() > 10, "{said:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_soft_shortcoming_ends_well_within_its_own_limit() {
        let start = Instant::now();
        let node = Waiting::Node { hostname: label("w"), why: "silent".into() };
        let mut world = world(vec![], turn(Step::Wait(node), true));
        let ended = converge(&mut world, within(3600), &CancellationToken::new()).await;
        assert_eq!(ended, Ok(Ended::Short(None)));
        assert!(start.elapsed() < SOFT_LIMIT + Duration::from_secs(5));
    }

    #[tokio::test(start_paused = true)]
    async fn an_act_that_keeps_being_refused_is_a_shortcoming_where_its_gate_is_soft() {
        let refused = ActError { text: "refused".into(), remedy: String::new(), is_final: false };
        let mut world = world(vec![], turn(bootstrap(), true));
        world.refuse = Some(refused.clone());
        let stop = CancellationToken::new();
        let start = Instant::now();
        let ended = converge(&mut world, within(3600), &stop).await;
        assert_eq!(ended, Ok(Ended::Short(Some(refused.clone()))));
        assert!(start.elapsed() < SOFT_LIMIT + Duration::from_secs(5));
        world.last.soft = false;
        let ended = converge(&mut world, within(3600), &stop).await;
        assert!(matches!(ended, Err(Stalled::TimedOut { failure: Some(failure), .. }) if failure == refused));
    }

    #[tokio::test(start_paused = true)]
    async fn a_transient_failure_is_another_look_and_a_final_one_the_end() {
        let error = |is_final| ActError { text: "refused".into(), remedy: String::new(), is_final };
        let mut world = world(vec![turn(bootstrap(), false)], turn(Step::Done, false));
        world.refuse = Some(error(false));
        let stop = CancellationToken::new();
        assert_eq!(converge(&mut world, within(60), &stop).await, Ok(Ended::Done));
        world.steps = vec![turn(bootstrap(), false)];
        world.refuse = Some(error(true));
        let ended = converge(&mut world, within(60), &stop).await;
        assert_eq!(ended, Err(Stalled::Failed(error(true))));
    }

    #[tokio::test(start_paused = true)]
    async fn an_act_without_effect_is_not_repeated_without_a_pause() {
        let mut world = world(vec![turn(Step::Wait(waiting()), false)], turn(bootstrap(), false));
        let ended = converge(&mut world, within(60), &CancellationToken::new()).await;
        let acted = Some(Box::new(Action::BootstrapEtcd(Uid::new("a"))));
        assert_eq!(
            ended,
            Err(Stalled::TimedOut { waiting: None, failure: None, acted, explanation: Vec::new() })
        );
        assert!(world.acted < 100, "it acted {} times in a minute", world.acted);
    }

    #[tokio::test(start_paused = true)]
    async fn what_a_watch_tells_of_is_looked_at_less_often_than_what_must_be_asked() {
        let node = Waiting::Node { hostname: label("w"), why: "silent".into() };
        for (waiting, looks) in [(waiting(), 240), (node, 48)] {
            let mut world = world(vec![turn(Step::Wait(waiting), false); 1000], turn(Step::Done, false));
            drop(converge(&mut world, within(60), &CancellationToken::new()).await);
            assert_eq!(1000 - world.steps.len(), looks);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_stop_is_heard_while_waiting() {
        let stop = CancellationToken::new();
        stop.cancel();
        let mut world = world(vec![], turn(Step::Wait(waiting()), false));
        assert_eq!(converge(&mut world, within(60), &stop).await, Err(Stalled::Stopped));
    }

    fn label(text: &str) -> Label {
        Label::parse(text).unwrap()
    }
}
