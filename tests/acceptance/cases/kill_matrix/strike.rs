//! Having witnesses hold acts, and what is done to whom while they do.

use std::path::Path;
use std::time::{Duration, Instant};

use libtest_mimic::Failed;

use super::acts::{Act, Witness, numbered};
use super::bench::{Bench, Position};
use super::cell::Disturbance;
use super::disturb::Relay;
use crate::cases::faults::{ended, providers};
use crate::process::{Running, signal};
use crate::rig::QUICK;

/// How long the API server does not answer.
const AWAY: Duration = Duration::from_secs(20);

/// Within how long requests arrive that were sent at once, and how often that is waited for.
const AT_ONCE: (Duration, usize) = (Duration::from_millis(250), 20);

impl Bench<'_> {
    /// Has the machines and the API server stop the awaited acts when they come. Answers from where on they are counted.
    pub(crate) fn hold(&self, relay: &Relay) -> Result<Position, Failed> {
        let armed = self.position()?;
        let is_lost = relay.disturbance == Disturbance::ReplyLost;
        let reply = relay.disturbance.is_after();
        self.audit.hold(relay.awaited_by(Witness::Kubernetes), armed.audit, reply || is_lost);
        for act in relay.awaited_by(Witness::Machine) {
            let (machine, method) = act.what.split_once(' ').ok_or("expected a machine and a method")?;
            let fault = if is_lost { "drop-reply" } else { "hold" };
            let skip = (act.number - 1).to_string();
            let mut arguments = vec!["fault", machine, fault, "--method", method, "--skip", &skip];
            arguments.extend(reply.then_some("--reply"));
            self.rig.wait(self.rig.simulator()?.command(&arguments))?;
        }
        Ok(armed)
    }

    /// The awaited acts at which the operation stands.
    pub(crate) fn reached(&self, relay: &Relay, armed: Position) -> Result<Vec<Act>, Failed> {
        let mut held = self.rig.simulator()?.picked_after(armed.events, |event| {
            let (_, method) = event["method"].as_str()?.rsplit_once('/')?;
            let machine = event["machine"].as_str()?;
            (event["event"] == "held" || event["fault"] == "drop-reply")
                .then(|| format!("{machine} {method}"))
        });
        held.extend(self.audit.held().into_iter().map(|act| act.what));
        held.extend(if relay.disturbance.is_before() {
            self.revisions.held()?
        } else {
            let committed = numbered(self.revisions.seen(armed.revisions)?);
            committed.into_iter().rfind(|act| relay.awaited.contains(act)).map(|act| act.what)
        });
        Ok(relay.awaited.iter().filter(|act| held.contains(&act.what)).cloned().collect())
    }

    /// Where the API server holds a request, waits for the awaited ones that were sent with it.
    pub(crate) fn gather(&self, relay: &Relay, armed: Position) {
        let mut before = 0;
        for _ in 0..AT_ONCE.1 {
            let held = self.audit.held().len();
            let come = numbered(self.audit.seen(armed.audit));
            if held == 0
                || (held == before && held >= come.iter().filter(|act| relay.awaited.contains(act)).count())
            {
                return;
            }
            before = held;
            self.pause(AT_ONCE.0);
        }
    }

    /// Stops a client's providers where they are. One that had nothing more to do may have ended by itself.
    pub(crate) fn freeze(&self, client: &Running) -> Vec<u32> {
        let providers = client.id().and_then(providers).unwrap_or_default();
        self.signal(&providers, "STOP");
        providers
    }

    /// Does what the relay is for.
    pub(crate) fn strike(
        &self,
        relay: &mut Relay,
        armed: Position,
        client: &Running,
        providers: &[u32],
    ) -> Result<(), Failed> {
        let simulator = self.rig.simulator()?;
        match relay.disturbance {
            Disturbance::KilledBefore
            | Disturbance::KilledAfter
            | Disturbance::GivenUp
            | Disturbance::GivenUpAfter => {
                self.signal(providers, "KILL");
                self.see_end(providers)?;
                let holding = simulator.picked_after(armed.events, |event| {
                    (event["event"] == "held").then(|| event["machine"].clone())
                });
                for machine in holding {
                    // It has heard that its caller is gone.
                    simulator.event_after(armed.events, QUICK, |event| {
                        event["fault"] == "hold" && event["machine"] == machine
                    })?;
                }
            }
            // It has written, and not answered yet. Its machine starts it again.
            Disturbance::ReplyLost if !self.audit.held().is_empty() => {
                self.signal(&self.api_servers()?, "KILL")
            }
            Disturbance::ReplyLost => {}
            Disturbance::Reboot => {
                let is_named = |name: &String| relay.struck.last().is_some_and(|act| act.what.contains(name));
                let machine = self.course.machines().into_iter().find(is_named);
                for switch in ["off", "on"] {
                    self.rig.wait(simulator.command(&[
                        "power",
                        switch,
                        machine.as_deref().unwrap_or("cp-1"),
                    ]))?;
                }
            }
            Disturbance::NoApiServer => {
                self.signal(&self.api_servers()?, "STOP");
                relay.away_until = Some(Instant::now() + AWAY);
            }
            Disturbance::ClientKilled => {
                self.signal(client.id().ok().as_slice(), "KILL");
                // It has to end by itself, though what it asked for is held still.
                self.signal(providers, "CONT");
                self.see_end(providers)?;
            }
        }
        Ok(())
    }

    /// Lets the machines and the API server go on, or drop what they held.
    pub(crate) fn let_go(&self, dropped: bool) -> Result<(), Failed> {
        self.audit.let_go(dropped);
        for machine in self.course.machines() {
            self.rig.wait(self.rig.simulator()?.command(&["clear-faults", &machine]))?;
        }
        Ok(())
    }

    /// Has the API server answer again, once its time is over.
    pub(crate) fn bring_back(&self, relay: &mut Relay) -> Result<(), Failed> {
        if let Some(until) = relay.away_until.take() {
            self.pause(until.saturating_duration_since(Instant::now()));
            self.signal(&self.api_servers()?, "CONT");
        }
        Ok(())
    }

    /// Waits for the end of providers that were killed, or whose client was.
    fn see_end(&self, providers: &[u32]) -> Result<(), Failed> {
        providers.iter().try_for_each(|provider| ended(self.rig, *provider))
    }

    /// Sends a signal to those of the processes that still live.
    pub(crate) fn signal(&self, processes: &[u32], name: &str) {
        for process in processes {
            drop(self.rig.wait(signal(*process, name)));
        }
    }

    /// Lets time pass, in which the rig's servers work.
    pub(crate) fn pause(&self, time: Duration) {
        self.rig.wait(async { tokio::time::sleep(time).await });
    }

    /// The API servers' processes on this rig.
    fn api_servers(&self) -> Result<Vec<u32>, Failed> {
        let (folder, mut found) = (self.rig.folder().display().to_string(), Vec::new());
        for entry in Path::new("/proc").read_dir()? {
            let path = entry?.path();
            let Some(id) = path.file_name().and_then(|name| name.to_str()?.parse().ok()) else { continue };
            let command = std::fs::read(path.join("cmdline")).unwrap_or_default();
            let command = String::from_utf8_lossy(&command).into_owned();
            let program = command.split('\0').next().unwrap_or_default();
            if program.ends_with("/kube-apiserver") && command.contains(&folder) {
                found.push(id);
            }
        }
        Ok(found)
    }
}
