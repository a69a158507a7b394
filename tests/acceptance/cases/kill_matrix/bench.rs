//! Machines, a client and the three witnesses: operations go over them undisturbed or disturbed, and what they leave is
//! judged.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use libtest_mimic::Failed;
use serde_json::{Value, json};

use super::acts::{Act, Seen, Witness, numbered};
use super::audit::Audit;
use super::inventory::Revisions;
use super::operations::{Course, IMPORT, Operation, State, host};
use super::states::States;
use super::world::{World, difference, etcd_clusters, kubectl, objects, orphans, remembered};
use crate::process::Ended;
use crate::rig::{LONG, QUICK, Rig};

/// Talos' methods that change nothing. Whatever else is called is an act.
const QUESTIONS: [&str; 18] = [
    "Copy",
    "Disks",
    "Dmesg",
    "EtcdAlarmList",
    "EtcdMemberList",
    "EtcdStatus",
    "Events",
    "Get",
    "HealthCheck",
    "Hostname",
    "List",
    "Logs",
    "Read",
    "ServiceList",
    "Time",
    "TimeCheck",
    "Version",
    "Watch",
];

/// How long controllers have to tidy up after an operation.
const TIDY: Duration = Duration::from_secs(60);

/// The pause between two looks at what comes about by itself.
pub(crate) const LOOK: Duration = Duration::from_millis(30);

/// Where the witnesses' logs stood.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Position {
    pub(crate) revisions: i64,
    pub(crate) events: usize,
    pub(crate) audit: usize,
}

/// A rig on which operations follow one another.
pub(crate) struct Bench<'a> {
    pub(crate) rig: &'a Rig,
    pub(crate) course: Course,
    pub(crate) audit: Audit,
    pub(crate) revisions: Revisions,
    states: States,
    /// What the last operation left.
    pub(crate) at: State,
    known: &'a mut Known,
}

/// What undisturbed operations showed.
#[derive(Default)]
pub(crate) struct Known {
    /// The acts of each.
    pub(crate) acts: BTreeMap<Operation, Vec<Act>>,
    /// What there is in each state.
    pub(crate) worlds: BTreeMap<State, World>,
}

impl<'a> Bench<'a> {
    /// Starts the machines and the witnesses.
    pub(crate) fn new(rig: &'a mut Rig, course: Course, known: &'a mut Known) -> Result<Self, Failed> {
        let machine = |name: &String| json!({ "name": name, "addresses": [rig.address(host(name))] });
        let machines: Vec<Value> = course.machines().iter().map(machine).collect();
        rig.simulate(&machines)?;
        let mirror = mirror(rig)?;
        rig.environment("TF_LOG", Some("INFO"));
        rig.environment("TF_CLI_CONFIG_FILE", Some(&mirror));
        let audit = rig.wait(Audit::listen(rig.address(2), rig.folder()))?;
        let states = rig.wait(States::serve(rig.address(2)))?;
        let revisions = rig.wait(Revisions::of(&rig.inventory()))?;
        rig.module(&states.backend())?;
        rig.command(QUICK, &["init", "-input=false", "-no-color"])?.expect_code(0)?;
        let client = rig.folder().join("client.tfrc").display().to_string();
        rig.environment("TF_CLI_CONFIG_FILE", Some(&client));
        known.worlds.insert(State::Nothing, World::new());
        Ok(Self { rig, course, audit, revisions, states, at: State::Nothing, known })
    }

    /// Does an operation undisturbed.
    pub(crate) fn pass(&mut self, operation: Operation) -> Result<(), Failed> {
        self.prepare(operation)?;
        let position = self.position()?;
        self.run(operation)?.expect_code(0)?;
        let acts = numbered(self.seen(position)?).into_iter().filter(Act::is_certain).collect();
        self.known.acts.entry(operation).or_insert(acts);
        self.judge(operation, position)?;
        if !self.known.worlds.contains_key(&operation.to) {
            let world = self.world()?;
            self.known.worlds.insert(operation.to, world);
        }
        self.compare(operation)
    }

    /// Writes the module of an operation.
    pub(crate) fn prepare(&self, operation: Operation) -> Result<(), Failed> {
        let module = self.course.module(self.rig, operation.to, &self.audit.patch())?;
        let mut module = format!("{}{module}", self.states.backend());
        if operation == IMPORT {
            self.states.forget();
            module += &self.course.imports(self.rig, None);
        }
        if operation.to == State::TakenOver {
            module += &self.course.imports(self.rig, Some(&self.lose()?));
        }
        if (self.at, operation.to) == (State::Whole, State::Smaller) {
            self.place_pod()?;
        }
        self.rig.module(&module)
    }

    /// Gives the machine that is to leave something to drain.
    fn place_pod(&self) -> Result<(), Failed> {
        let pod = json!({ "apiVersion": "v1", "kind": "Pod",
            "metadata": { "name": "work", "namespace": "kube-system" },
            "spec": { "nodeName": self.course.machines().last(), "containers": [{ "name": "work", "image": "work" }] } });
        let file = self.rig.folder().join("pod.json");
        std::fs::write(&file, pod.to_string())?;
        let apply = ["apply", "--server-side", "--validate=false", "--filename", &file.display().to_string()];
        kubectl(self.rig, &self.kubeconfig()?.ok_or("expected a cluster in the state")?, &apply).map(drop)
    }

    fn kubeconfig(&self) -> Result<Option<String>, Failed> {
        let cluster = self.states.attributes("kontinuum_talos_cluster")?;
        Ok(cluster.and_then(|cluster| cluster["kubeconfig"].as_str().map(str::to_owned)))
    }

    /// Loses the state and the inventory. What is left is the talosconfig, in this file.
    fn lose(&self) -> Result<PathBuf, Failed> {
        let file = self.rig.folder().join("talosconfig");
        let cluster = self.states.attributes("kontinuum_talos_cluster")?;
        let cluster = cluster.ok_or("expected a cluster in the state")?;
        let talosconfig = cluster["talosconfig"].as_str().ok_or("expected a talosconfig in the state")?;
        std::fs::write(&file, talosconfig)?;
        self.states.forget();
        self.revisions.forget()?;
        Ok(file)
    }

    /// The client's arguments for an operation.
    pub(crate) fn arguments(operation: Operation) -> [&'static str; 4] {
        let command = if operation.to == State::Nothing { "destroy" } else { "apply" };
        [command, "-input=false", "-no-color", "-auto-approve"]
    }

    /// Runs the client to the end of an operation.
    pub(crate) fn run(&self, operation: Operation) -> Result<Ended, Failed> {
        self.rig.command(LONG, &Self::arguments(operation))
    }

    pub(crate) fn position(&self) -> Result<Position, Failed> {
        let events = self.rig.simulator()?.event_count();
        Ok(Position { revisions: self.revisions.count()?, events, audit: self.audit.count() })
    }

    /// What all witnesses saw since then.
    pub(crate) fn seen(&self, since: Position) -> Result<Vec<Seen>, Failed> {
        let mut seen = self.rig.simulator()?.picked_after(since.events, call);
        seen.extend(self.revisions.seen(since.revisions)?);
        seen.extend(self.audit.seen(since.audit));
        Ok(seen)
    }

    /// Judges what an operation left, however it went: it is what an undisturbed one leaves.
    pub(crate) fn arrived(&mut self, operation: Operation, since: Position) -> Result<(), Failed> {
        self.judge(operation, since)?;
        self.compare(operation)
    }

    fn judge(&self, operation: Operation, since: Position) -> Result<(), Failed> {
        let machines = self.course.machines();
        if operation.to != State::Nothing {
            self.rig
                .plan(&[])?
                .expect_code(0)
                .map_err(|why| explained("the second plan is not empty", why))?;
            let clusters = etcd_clusters(self.rig, &machines)?;
            expect(clusters.len() == 1, || format!("expected one etcd cluster ever, but got {clusters:?}"))?;
        }
        let asked = self.rig.simulator()?.picked_after(since.events, |call| {
            (call["method"] == "machine.MachineService/Bootstrap").then(|| call["machine"].to_string())
        });
        let asked = BTreeSet::from_iter(asked);
        let most = usize::from(operation.from == State::Nothing || operation.to == State::Nothing);
        expect(asked.len() <= most, || {
            format!("expected {most} machines to bootstrap, but {asked:?} were asked")
        })?;
        let secrets = self.revisions.secrets(since.revisions)?;
        expect(secrets <= 1, || format!("expected one authority, but the cluster had {secrets}"))?;
        let risen = self.revisions.undead()?;
        expect(risen.is_none(), || format!("{risen:?} was buried and lives"))?;
        let orphans = orphans(&self.revisions.records()?);
        expect(orphans.is_empty(), || orphans.join("\n"))
    }

    /// What undisturbed operations showed so far.
    pub(crate) fn known(&self) -> &Known {
        self.known
    }

    /// Waits until there is what an undisturbed operation left.
    fn compare(&mut self, operation: Operation) -> Result<(), Failed> {
        let deadline = Instant::now() + TIDY;
        loop {
            let expected =
                self.known.worlds.get(&operation.to).ok_or("expected an undisturbed operation before")?;
            let differs = match self.world() {
                Ok(found) if found == *expected => {
                    self.at = operation.to;
                    return Ok(());
                }
                Ok(found) => difference(expected, &found),
                // An API server may be on its way.
                Err(why) => why.message().unwrap_or_default().to_owned(),
            };
            expect(Instant::now() < deadline, || {
                format!("another world than after an undisturbed operation:\n{differs}")
            })?;
            self.pause(LOOK * 50);
            // Where whoever waited for a machine's reset died, it is the next refresh that sees it clean.
            if differs.contains(".work.Fenced.") {
                self.rig.plan(&[])?.expect_code(0)?;
            }
        }
    }

    fn world(&self) -> Result<World, Failed> {
        let mut world = remembered(self.rig, &self.course.machines(), &self.revisions.records()?)?;
        if let Some(kubeconfig) = self.kubeconfig()? {
            world.extend(objects(self.rig, &kubeconfig)?);
        }
        Ok(world)
    }
}

/// The act that an event of the simulator tells of.
fn call(event: &Value) -> Option<Seen> {
    let (service, method) = event["method"].as_str()?.rsplit_once('/')?;
    let is_act = event["event"] == "request" && event["code"] == "OK" && !QUESTIONS.contains(&method);
    (is_act && event["dry_run"] != true && service.starts_with("machine.")).then(|| Seen {
        at: event["time"].as_str().and_then(|time| time.parse().ok()).unwrap_or_default(),
        witness: Witness::Machine,
        what: format!("{} {method}", event["machine"].as_str().unwrap_or_default()),
    })
}

pub(crate) fn expect(holds: bool, why: impl FnOnce() -> String) -> Result<(), Failed> {
    if holds { Ok(()) } else { Err(why().into()) }
}

pub(crate) fn explained(what: &str, why: Failed) -> Failed {
    format!("{what}: {}", why.message().unwrap_or_default()).into()
}

/// A client whose state is not local has to be initialised, for which it looks for the provider; overridden, it is run
/// from elsewhere afterwards.
fn mirror(rig: &Rig) -> Result<String, Failed> {
    let mirror = rig.folder().join("mirror");
    let platform = if cfg!(target_arch = "aarch64") { "linux_arm64" } else { "linux_amd64" };
    for host in ["registry.opentofu.org", "registry.terraform.io"] {
        let folder = mirror.join(host).join("kontinuum/kontinuum/0.0.1").join(platform);
        std::fs::create_dir_all(&folder)?;
        std::fs::write(folder.join("terraform-provider-kontinuum_v0.0.1"), "")?;
    }
    let file = rig.folder().join("mirror.tfrc");
    let text = format!(
        "provider_installation {{\n  filesystem_mirror {{\n    path = \"{}\"\n  }}\n}}\n",
        mirror.display()
    );
    std::fs::write(&file, text)?;
    Ok(file.display().to_string())
}
