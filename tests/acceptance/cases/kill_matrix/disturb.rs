//! Disturbing an operation at some of its acts, one after the other, and going on after each.

use std::collections::BTreeSet;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use libtest_mimic::Failed;

use super::acts::{Act, Witness};
use super::bench::{Bench, LOOK, Position, expect};
use super::cell::Disturbance;
use super::operations::{Operation, State, host};
use super::world::kubectl;
use crate::cluster::RESOURCE;
use crate::process::{Ended, Running};
use crate::rig::{LONG, QUICK};

/// How long the next act may take. An API server that died before it had established a definition does that only when it goes
/// through all of them again, five minutes after its start (Kubernetes 1.36).
const PATIENCE: Duration = Duration::from_secs(600);

/// What a run warns of that succeeds, and leaves something to the next one.
const UNFINISHED: &str = "a cluster is Ready, but not everything has joined";

/// One way through an operation, on which the same thing happens at each of some acts.
pub(crate) struct Relay {
    pub(crate) operation: Operation,
    pub(crate) disturbance: Disturbance,
    /// Where it is still to happen; no two of one name.
    pub(crate) awaited: Vec<Act>,
    /// Where it has happened, in that order.
    pub(crate) struck: Vec<Act>,
    /// When the API server is to answer again.
    pub(crate) away_until: Option<Instant>,
}

impl Relay {
    /// One for the first so many of these acts that can be told apart on one way.
    pub(crate) fn new(operation: Operation, disturbance: Disturbance, acts: Vec<Act>, most: usize) -> Self {
        let mut names = BTreeSet::new();
        let most = if disturbance.is_given_up() { 1 } else { most };
        let awaited = acts.into_iter().filter(|act| names.insert(act.what.clone())).take(most).collect();
        Self { operation, disturbance, awaited, struck: Vec::new(), away_until: None }
    }

    /// The awaited acts that a witness sees.
    pub(crate) fn awaited_by(&self, witness: Witness) -> Vec<Act> {
        self.awaited.iter().filter(|act| act.witness == witness).cloned().collect()
    }
}

impl Bench<'_> {
    /// Goes a relay's way, from the operation's beginning to the world after it. Only a run that was disturbed may fail,
    /// or say that it left something undone.
    pub(crate) fn disturb(&mut self, relay: &mut Relay) -> Result<(), Failed> {
        self.prepare(relay.operation)?;
        let since = self.position()?;
        loop {
            let so_far = relay.struck.len();
            let ended = self.run_disturbed(relay, since)?;
            let was_struck = relay.struck.len() > so_far;
            if was_struck && relay.disturbance.is_given_up() {
                return self.give_up(relay.operation, since);
            }
            let left = ended.said().split_once(UNFINISHED).map(|(_, left)| left.to_owned());
            left.iter().for_each(|left| eprintln!("left to the next apply:{left}"));
            if !was_struck || (ended.code == Some(0) && left.is_none()) {
                ended.expect_code(0)?;
                return self.arrived(relay.operation, since);
            }
            self.pass_over_seen(relay, since)?;
            if relay.disturbance == Disturbance::Reboot && relay.operation.from != State::Nothing {
                self.wait_until_back()?;
            }
        }
    }

    /// Waits for all machines and the API server: without them, an import and the leaving of a control plane are refused.
    fn wait_until_back(&self) -> Result<(), Failed> {
        let kubeconfig = std::fs::read_to_string(self.rig.folder().join("kubeconfig"))?;
        let listens = |machine: &String| {
            TcpStream::connect_timeout(&(self.rig.address(host(machine)), 50000).into(), QUICK).is_ok()
        };
        let deadline = Instant::now() + LONG;
        while !self.course.machines().iter().all(listens)
            || kubectl(self.rig, &kubeconfig, &["get", "--raw=/readyz"]).is_err()
        {
            expect(Instant::now() < deadline, || "the machines did not come back".to_owned())?;
            self.pause(LOOK * 50);
        }
        Ok(())
    }

    /// Runs the client once.
    fn run_disturbed(&self, relay: &mut Relay, since: Position) -> Result<Ended, Failed> {
        self.revisions.hold(&relay.awaited_by(Witness::Inventory), relay.disturbance.is_before())?;
        let mut armed = self.hold(relay)?;
        let mut client = self.rig.start(&Self::arguments(relay.operation))?;
        while self.wait_for_act(relay, armed, &mut client)? {
            let providers = self.freeze(&client);
            let reached = self.reached(relay, armed)?;
            let is_held = |act: &Act| relay.disturbance.is_before() || act.witness == Witness::Kubernetes;
            expect(!(providers.is_empty() && reached.iter().any(is_held)), || {
                "no provider was found".to_owned()
            })?;
            relay.awaited.retain(|act| !reached.contains(act));
            relay.struck.extend(reached);
            self.strike(relay, armed, &client, &providers)?;
            self.let_go(relay.disturbance.is_before())?;
            if relay.disturbance.is_deadly() {
                break;
            }
            self.pass_over_seen(relay, since)?;
            armed = self.hold(relay)?;
            self.signal(&providers, "CONT");
        }
        let ended = self.rig.wait(client.end(LONG))?;
        self.bring_back(relay)?;
        self.let_go(false)?;
        self.revisions.hold(&[], false)?;
        Ok(ended)
    }

    /// Leaves those acts to another relay of whose name one went by: after a disturbance it may come again, and nobody could
    /// tell which one that is.
    fn pass_over_seen(&self, relay: &mut Relay, since: Position) -> Result<(), Failed> {
        let seen = self.seen(since)?;
        relay.awaited.retain(|act| seen.iter().all(|seen| seen.what != act.what));
        Ok(())
    }

    /// Waits for an awaited act; false when the client ends without one.
    fn wait_for_act(&self, relay: &mut Relay, armed: Position, client: &mut Running) -> Result<bool, Failed> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            self.pause(LOOK);
            if relay.away_until.is_some_and(|until| Instant::now() >= until) {
                self.bring_back(relay)?;
            }
            let is_over = client.has_ended()?;
            if !self.reached(relay, armed)?.is_empty() {
                self.gather(relay, armed);
                return Ok(true);
            }
            if is_over {
                return Ok(false);
            }
            expect(Instant::now() < deadline, || {
                format!("the client neither ended nor went on within {PATIENCE:?}")
            })?;
        }
    }

    /// Goes back to where an interrupted operation came from.
    fn give_up(&mut self, operation: Operation, since: Position) -> Result<(), Failed> {
        let back = Operation { from: operation.to, to: operation.from, ..operation };
        // A cluster that is gone by now is followed by another one.
        let is_gone = self.seen(since)?.iter().any(|seen| seen.what == "TalosCluster lab deleted");
        let since = if is_gone { self.position()? } else { since };
        self.prepare(back)?;
        let ended = self.run(back)?;
        if back.to == State::Nothing {
            if ended.said().contains("there is no cluster") {
                // It was Ready, and is in no state: that one goes by an import.
                let import = ["import", "-input=false", "-no-color", RESOURCE, "lab"];
                self.rig.command(QUICK, &import)?.expect_code(0)?;
                self.run(back)?.expect_code(0)?;
            } else {
                ended.expect_code(0)?;
            }
            // What was begun and is in no state waits for whoever begins it again.
            self.revisions.forget_begun()?;
            return self.arrived(back, since);
        }
        // Once the last control plane was reset there is no way back.
        if operation.to == State::Nothing && ended.said().contains("etcd was seen before") {
            self.prepare(operation)?;
            self.run(operation)?.expect_code(0)?;
            return self.arrived(operation, since);
        }
        if ended.expect_code(0)?.said().contains("No changes.") || is_gone {
            // Nobody had a reason to take the dead holder's over.
            self.revisions.forget_leases()?;
        }
        self.arrived(back, since)
    }
}
