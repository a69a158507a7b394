//! What CAPTF does with a module: the root that it generates around it, and the Jobs that it runs there.
//!
//! A Job starts with nothing but the image, the inputs and the state. Its commands, their flags and their environment are
//! those of CAPTF's runner.

use std::path::{Path, PathBuf};

use libtest_mimic::Failed;
use serde_json::{Map, Value, json};
use tokio::process::Command;

use crate::contract::{FLAGS, INPUTS, Role, installation};
use crate::pod::Pod;
use crate::process::{Ended, Running};
use crate::rig::{LONG, Rig};

/// What a Job is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    Apply,
    Destroy,
    Refresh,
}

/// A TerraformCluster or a TerraformMachine.
pub(crate) struct Object<'a> {
    rig: &'a Rig,
    role: Role,
    module: &'static str,
    folder: PathBuf,
    inputs: Map<String, Value>,
    variables: Map<String, Value>,
    /// Where its Jobs run as in a cluster; else they are plain programs.
    pod: Option<&'a Pod>,
    is_offline: bool,
}

impl<'a> Object<'a> {
    /// A cluster that is called `demo`, with variables of the module's own.
    pub(crate) fn cluster(rig: &'a Rig, variables: &Value) -> Result<Self, Failed> {
        Self::new(rig, Role::Cluster, "cluster", "demo", variables)
    }

    /// A machine of that name, for one of the machine modules. Its cluster's exports are those of the contract's example, which
    /// no module of ours made.
    pub(crate) fn machine(
        rig: &'a Rig,
        module: &'static str,
        name: &str,
        variables: &Value,
    ) -> Result<Self, Failed> {
        let mut machine = Self::new(rig, Role::Machine, module, name, variables)?;
        machine.set("machine_name", json!(name));
        Ok(machine)
    }

    fn new(
        rig: &'a Rig,
        role: Role,
        module: &'static str,
        name: &str,
        variables: &Value,
    ) -> Result<Self, Failed> {
        let mut inputs = role.inputs()?;
        inputs["captf_object"]["name"] = json!(name);
        inputs["captf_tags"]["captf.io/name"] = json!(name);
        let folder = rig.folder().join("objects").join(name);
        std::fs::create_dir_all(&folder)?;
        let variables = variables.as_object().cloned().unwrap_or_default();
        Ok(Self { rig, role, module, folder, inputs, variables, pod: None, is_offline: false })
    }

    /// The same, whose Jobs run in pods.
    pub(crate) fn in_pods(self, pod: &'a Pod) -> Self {
        Self { pod: Some(pod), ..self }
    }

    /// The same, whose Jobs have no network at all. Takes root.
    pub(crate) fn offline(self) -> Self {
        Self { is_offline: true, ..self }
    }

    /// Changes an input of the contract.
    pub(crate) fn set(&mut self, input: &str, value: Value) {
        if let ("bootstrap_data", Some(payload)) = (input, value.as_str()) {
            self.rig.keeps_secret(payload);
        }
        self.inputs.insert(input.to_owned(), value);
    }

    /// Changes a variable of the module's own.
    pub(crate) fn set_variable(&mut self, variable: &str, value: Value) {
        self.variables.insert(variable.to_owned(), value);
    }

    /// Where its state is, when its Jobs run in no pod.
    pub(crate) fn state(&self) -> PathBuf {
        self.folder.join("terraform.tfstate")
    }

    /// Runs a Job. Answers the last command that it ran: the first one that failed, or the last of all.
    pub(crate) fn job(&self, operation: Operation) -> Result<Ended, Failed> {
        match (operation, self.role) {
            (Operation::Apply, Role::Cluster) => self.apply_guarded(),
            (Operation::Apply, Role::Machine) | (Operation::Destroy | Operation::Refresh, _) => {
                match self.prepare(operation)? {
                    Err(failed) => Ok(failed),
                    Ok(running) => self.rig.end(running, LONG),
                }
            }
        }
    }

    /// Runs a Job up to its last command, which is started. Answers it, or the command that failed before.
    pub(crate) fn prepare(&self, operation: Operation) -> Result<Result<Running, Ended>, Failed> {
        let last: &[&str] = match operation {
            Operation::Apply => &["apply", "-auto-approve", INPUTS],
            Operation::Destroy => &["destroy", "-auto-approve", INPUTS],
            Operation::Refresh => &["apply", "-refresh-only", "-auto-approve", INPUTS],
        };
        let mut before = vec![self.init()?];
        if operation == Operation::Apply {
            before.push(strings(&["validate", "-json", "-no-color"]));
        }
        for arguments in before {
            let ended = self.command(&arguments)?;
            if ended.code != Some(0) {
                return Ok(Err(ended));
            }
        }
        Ok(Ok(self.rig.start(self.program(&flagged(last))?)?))
    }

    /// What a drift check finds: the addresses of the resources that an apply would create, change or delete.
    pub(crate) fn drift(&self) -> Result<Vec<String>, Failed> {
        self.job(Operation::Refresh)?.expect_code(0)?;
        let plan = self.work().join("plan.tfplan");
        let out = format!("-out={}", self.within(&plan));
        let planned =
            self.command(&flagged(&["plan", "-detailed-exitcode", "-refresh=false", INPUTS, &out]))?;
        if planned.code == Some(0) { Ok(Vec::new()) } else { self.changes(&planned.expect_code(2)?, &plan) }
    }

    /// Applies as for a cluster: what would delete or replace something is never carried out.
    fn apply_guarded(&self) -> Result<Ended, Failed> {
        for arguments in [self.init()?, strings(&["validate", "-json", "-no-color"])] {
            let ended = self.command(&arguments)?;
            if ended.code != Some(0) {
                return Ok(ended);
            }
        }
        let plan = self.work().join("apply.tfplan");
        let out = format!("-out={}", self.within(&plan));
        let planned = self.command(&flagged(&["plan", "-detailed-exitcode", INPUTS, &out]))?;
        if planned.code != Some(2) {
            return Ok(planned);
        }
        self.changes(&planned, &plan)?;
        self.command(&flagged(&["apply", &self.within(&plan)]))
    }

    /// The resources that a saved plan touches. What it says in full is for the controller and stands in no log.
    fn changes(&self, planned: &Ended, plan: &Path) -> Result<Vec<String>, Failed> {
        let show = self.program(&strings(&["show", "-json", "-no-color", &self.within(plan)]))?;
        let shown = self.rig.wait(self.rig.start(show)?.end(LONG))?.expect_code(0)?;
        let shown: Value = serde_json::from_str(&shown.stdout)?;
        let mut touched = Vec::new();
        for resource in shown["resource_changes"].as_array().into_iter().flatten() {
            let acts = |act: &str| {
                resource["change"]["actions"]
                    .as_array()
                    .is_some_and(|actions| actions.iter().any(|one| one == act))
            };
            if acts("delete") && self.role == Role::Cluster {
                let address = &resource["address"];
                return Err(format!("a cluster's plan would delete {address}: {}", planned.stdout).into());
            }
            if ["create", "update", "delete"].into_iter().any(acts) {
                touched.extend(resource["address"].as_str().map(str::to_owned));
            }
        }
        Ok(touched)
    }

    /// What the controller reads after a Job; it has to be what the contract says.
    pub(crate) fn outputs(&self) -> Result<Value, Failed> {
        let shown = self.program(&strings(&["output", "-json"]))?;
        let shown = self.rig.wait(self.rig.start(shown)?.end(LONG))?.expect_code(0)?;
        let mut shown: Map<String, Value> = serde_json::from_str(&shown.stdout)?;
        // Clients keep none that is null.
        let mut value = |name: &str| shown.get_mut(name).map(|output| output["value"].take());
        let named = self.role.outputs().iter().map(|&name| (name, value(name).unwrap_or_default()));
        let outputs: Value = named.collect();
        self.role.accepts_outputs(&outputs)?;
        Ok(outputs)
    }

    /// Makes the empty folder that a Job starts with, with the generated root in it. Answers the first command.
    fn init(&self) -> Result<Vec<String>, Failed> {
        self.role.accepts_inputs(&Value::Object(self.inputs.clone()))?;
        let (work, module) = (self.work(), self.folder.join("captf/module"));
        if work.exists() {
            std::fs::remove_dir_all(&work)?;
        }
        std::fs::create_dir_all(work.join("root"))?;
        if !module.exists() {
            std::fs::create_dir(&module)?;
            for file in self.rig.images().module(self.module)?.read_dir()? {
                let file = file?;
                std::fs::copy(file.path(), module.join(file.file_name()))?;
            }
        }
        let (backend, flags) = match self.pod {
            Some(pod) => ("kubernetes", pod.backend(&self.inputs["captf_object"])),
            None => ("local", vec![format!("-backend-config=path={}", self.state().display())]),
        };
        let mut values = self.inputs.clone();
        values.extend(self.variables.clone());
        for (name, content) in [
            ("main.tf.json", self.role.root(backend, &values)),
            ("terraform.tfvars.json", Value::Object(values)),
        ] {
            std::fs::write(work.join("root").join(name), serde_json::to_string_pretty(&content)?)?;
        }
        let providers = match self.pod {
            Some(_) => PathBuf::from("/captf/providers"),
            None => self.rig.images().providers()?,
        };
        std::fs::write(work.join("cli.tfrc"), installation(&providers))?;
        if let Some(pod) = self.pod {
            pod.own(&work)?;
        }
        Ok([flagged(&["init"]), flags].concat())
    }

    fn command(&self, arguments: &[String]) -> Result<Ended, Failed> {
        self.rig.run(LONG, self.program(arguments)?)
    }

    /// The runtime with the environment that CAPTF's runner leaves of a Job's.
    fn program(&self, arguments: &[String]) -> Result<Command, Failed> {
        let (work, temporary) = (self.work(), self.folder.join("tmp"));
        std::fs::create_dir_all(&temporary)?;
        let mut command = match self.pod {
            Some(pod) => pod.command(&work, &temporary)?,
            None => {
                let mut command = if self.is_offline {
                    let mut command = Command::new("unshare");
                    command.arg("--net").arg(self.rig.program()?);
                    command
                } else {
                    Command::new(self.rig.program()?)
                };
                command.current_dir(work.join("root")).env_clear().envs(self.rig.identity());
                command.env("TMPDIR", temporary);
                command
            }
        };
        command
            .args(arguments)
            .env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
            .env("TF_IN_AUTOMATION", "1")
            .env("TF_INPUT", "0")
            .env("KUBE_NAMESPACE", "default")
            .env("CHECKPOINT_DISABLE", "1")
            .env("HOME", self.within(&work))
            .env("TF_DATA_DIR", self.within(&work.join(".terraform")))
            .env("TF_CLI_CONFIG_FILE", self.within(&work.join("cli.tfrc")));
        Ok(command)
    }

    fn work(&self) -> PathBuf {
        self.folder.join("captf/work")
    }

    /// A path in the work folder, as the programs of a Job see it.
    fn within(&self, path: &Path) -> String {
        match (self.pod, path.strip_prefix(self.work())) {
            (Some(_), Ok(below)) => Path::new("/captf/work").join(below).display().to_string(),
            (None, _) | (_, Err(_)) => path.display().to_string(),
        }
    }
}

fn strings(arguments: &[&str]) -> Vec<String> {
    arguments.iter().map(|&argument| argument.to_owned()).collect()
}

/// A command with what it always carries right behind its name.
fn flagged(arguments: &[&str]) -> Vec<String> {
    let (name, rest) = arguments.split_at(1);
    strings(&[name, &FLAGS, rest].concat())
}
