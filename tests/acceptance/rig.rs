//! Everything that one run of a case needs.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::PoisonError;
use std::time::Duration;

use libtest_mimic::Failed;
use serde_json::Value;
use tempfile::TempDir;
use tokio::process::Command;
use tokio::runtime::Runtime;

use crate::client::Client;
use crate::lab;
use crate::process::{Ended, Kept, Running};
use crate::secrets::Secrets;
use crate::simulator::Simulator;
use crate::subnet::Subnet;

/// What comes before every root module.
const HEADER: &str = r#"terraform {
  required_providers {
    kontinuum = {
      source = "kontinuum/kontinuum"
    }
  }
}
"#;

/// A command that makes no cluster.
pub(crate) const QUICK: Duration = Duration::from_secs(60);
/// One that may make a cluster, on a busy machine.
pub(crate) const LONG: Duration = Duration::from_secs(300);

/// A network, a simulator, a root module with its state and inventory, and a client.
pub(crate) struct Rig {
    simulator: Option<Simulator>,
    runtime: Runtime,
    subnet: Subnet,
    folder: TempDir,
    client: Client,
    /// What differs from the environment that every client gets; none removes.
    environment: BTreeMap<String, Option<String>>,
    /// What each command showed and logged.
    shown: RefCell<Vec<Shown>>,
    /// What those showed that were started and had ended, by a signal or not.
    started: Kept,
    /// The secrets of what was destroyed.
    earlier: RefCell<Secrets>,
}

struct Shown {
    command: String,
    texts: [String; 3],
}

impl Rig {
    /// A rig without machines.
    pub(crate) fn new(client: Client) -> Result<Self, Failed> {
        let mut folder = tempfile::Builder::new().prefix("kontinuum-").tempdir()?;
        folder.disable_cleanup(std::env::var_os("KONTINUUM_KEEP").is_some());
        std::fs::create_dir_all(folder.path().join("module"))?;
        std::fs::create_dir_all(folder.path().join("home"))?;
        let rig = Self {
            simulator: None,
            runtime: tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?,
            subnet: Subnet::allot()?,
            folder,
            client,
            environment: BTreeMap::new(),
            shown: RefCell::default(),
            started: Kept::default(),
            earlier: RefCell::default(),
        };
        rig.use_provider()?;
        Ok(rig)
    }

    /// The address with that last number, in this run's network.
    pub(crate) fn address(&self, host: u8) -> Ipv4Addr {
        self.subnet.address(host)
    }

    /// Starts the simulator with these machines, written as in the world file.
    pub(crate) fn simulate(&mut self, machines: &[Value]) -> Result<&Simulator, Failed> {
        let simulator = Simulator::start(self.folder.path(), machines)?;
        Ok(self.simulator.insert(simulator))
    }

    /// The simulator.
    pub(crate) fn simulator(&self) -> Result<&Simulator, Failed> {
        self.simulator.as_ref().ok_or_else(|| "this rig simulates nothing".into())
    }

    /// Where anything of this run may be kept.
    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// The inventory.
    pub(crate) fn inventory(&self) -> PathBuf {
        self.folder.path().join("inventory/inventory.db")
    }

    /// Writes the root module; what every module with our provider needs comes before it.
    pub(crate) fn module(&self, text: &str) -> Result<(), Failed> {
        self.module_without_provider(&format!("{HEADER}\n{text}"))
    }

    /// Writes a root module that is for the client alone.
    pub(crate) fn module_without_provider(&self, text: &str) -> Result<(), Failed> {
        Ok(std::fs::write(self.folder.path().join("module/main.tf"), text)?)
    }

    /// Sets a variable of the client's environment, or removes it, from here on.
    pub(crate) fn environment(&mut self, name: &str, value: Option<&str>) {
        self.environment.insert(name.to_owned(), value.map(str::to_owned));
    }

    /// Plans. The exit code is 0 without changes, 2 with, 1 on errors.
    pub(crate) fn plan(&self, arguments: &[&str]) -> Result<Ended, Failed> {
        self.command(
            QUICK,
            &[&["plan", "-input=false", "-no-color", "-detailed-exitcode"], arguments].concat(),
        )
    }

    /// Fails unless everything is as the last command left it: nothing to do, and nothing seen that moved by itself.
    pub(crate) fn is_settled(&self) -> Result<(), Failed> {
        self.plan(&[])?.expect_code(0)?;
        let refreshed = self.plan(&["-refresh-only"])?;
        let said = refreshed.said();
        // Terraform 1.11 ends with 2 also where nothing changed: it compares two caches of the same state.
        let code = if self.client == Client::Terraform && refreshed.code == Some(2) { 2 } else { 0 };
        refreshed.expect_code(code)?;
        match said.contains("No changes. Your infrastructure still matches the configuration.") {
            true => Ok(()),
            false => Err(format!("expected a refresh to see no changes, but it said {said}").into()),
        }
    }

    /// The same by one plan. What the provider keeps beside the state, which nobody sees, may have moved.
    pub(crate) fn is_unchanged(&self) -> Result<(), Failed> {
        let planned = self.plan(&["-json"])?.expect_code(0)?;
        let messages = planned.stdout.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let moved: Vec<String> = messages
            .filter(|message| message["type"] == "resource_drift")
            .map(|message| message["@message"].to_string())
            .collect();
        if moved.is_empty() { Ok(()) } else { Err(format!("expected no drift, but saw {moved:?}").into()) }
    }

    /// Applies.
    pub(crate) fn apply(&self, arguments: &[&str]) -> Result<Ended, Failed> {
        // An apply may destroy, too.
        self.earlier.replace(self.secrets()?);
        self.command(LONG, &[&["apply", "-input=false", "-no-color", "-auto-approve"], arguments].concat())
    }

    /// Destroys all that the state holds, or a part of it.
    pub(crate) fn destroy(&self, arguments: &[&str]) -> Result<Ended, Failed> {
        self.earlier.replace(self.secrets()?);
        self.command(LONG, &[&["destroy", "-input=false", "-no-color", "-auto-approve"], arguments].concat())
    }

    /// The attributes of a resource in the state, by its address (`kontinuum_instance.node["a"]`).
    pub(crate) fn attributes(&self, address: &str) -> Result<Value, Failed> {
        // Read here: a client would start the provider to show it.
        let file = self.folder.path().join("module/terraform.tfstate");
        let state: Value =
            if file.exists() { serde_json::from_slice(&std::fs::read(file)?)? } else { Value::Null };
        let resources = state["resources"].as_array().into_iter().flatten();
        resources
            .flat_map(instances)
            .find(|(found, _)| found == address)
            .map(|(_, attributes)| attributes.clone())
            .ok_or_else(|| format!("expected {address} in the state, but got {state}").into())
    }

    /// Runs the client with its log, and keeps what it showed for [`Self::shows_no_secret`].
    pub(crate) fn command(&self, limit: Duration, arguments: &[&str]) -> Result<Ended, Failed> {
        let ended = self.run(limit, arguments)?;
        let log = self.folder.path().join("client.log");
        let logged = std::fs::read(&log)?;
        std::fs::remove_file(&log)?;
        self.shown.borrow_mut().push(Shown {
            command: ended.command.clone(),
            texts: [
                ended.stdout.clone(),
                ended.stderr.clone(),
                String::from_utf8_lossy(&logged).into_owned(),
            ],
        });
        Ok(ended)
    }

    /// The logs of all commands so far.
    pub(crate) fn logs(&self) -> String {
        self.shown.borrow().iter().map(|shown| shown.texts[2].as_str()).collect()
    }

    /// Starts the client without waiting for its end. What it shows is kept for [`Self::shows_no_secret`], its log with the
    /// next command's.
    pub(crate) fn start(&self, arguments: &[&str]) -> Result<Running, Failed> {
        Ok(self.launch(arguments)?.kept_in(&self.started))
    }

    fn launch(&self, arguments: &[&str]) -> Result<Running, Failed> {
        // Its output is read by the runtime.
        let _entered = self.runtime.enter();
        let mut command = Command::new(self.client.program()?);
        command
            .args(arguments)
            .current_dir(self.folder.path().join("module"))
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", self.folder.path().join("home"))
            .env("TF_CLI_CONFIG_FILE", self.folder.path().join("client.tfrc"))
            .env("CHECKPOINT_DISABLE", "1")
            // It lives for seconds: to collect its memory costs more than to have it.
            .env("GOGC", "off")
            .env("GOMEMLIMIT", "1GiB")
            .env("TF_LOG", "TRACE")
            .env("TF_LOG_PATH", self.folder.path().join("client.log"))
            .env("KONTINUUM_INVENTORY", self.inventory());
        for (name, value) in &self.environment {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        Running::start(command)
    }

    /// Waits for a future: the rig's programs and servers run on its own runtime.
    pub(crate) fn wait<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(future)
    }

    /// Fails if any client so far showed or logged a secret, or the simulator's events tell one.
    pub(crate) fn shows_no_secret(&self) -> Result<(), Failed> {
        let secrets = self.secrets()?;
        let search = |place: &str, text: &str| -> Result<(), Failed> {
            match secrets.shown_in(text)?.as_slice() {
                [] => Ok(()),
                found => Err(format!("the {place} shows {}", found.join(", ")).into()),
            }
        };
        for Shown { command, texts } in self.shown.borrow().iter() {
            for (text, place) in texts.iter().zip(["standard output", "standard error", "log"]) {
                search(&format!("{place} of {command}"), text)?;
            }
        }
        for ended in self.started.lock().unwrap_or_else(PoisonError::into_inner).iter() {
            search(&format!("standard output of {}", ended.command), &ended.stdout)?;
            search(&format!("standard error of {}", ended.command), &ended.stderr)?;
        }
        let last = self.folder.path().join("client.log");
        if last.exists() {
            search("log of the last client", &String::from_utf8_lossy(&std::fs::read(last)?))?;
        }
        let events = self.simulator.iter().flat_map(Simulator::events);
        search("simulator's event file", &events.map(|event| format!("{event}\n")).collect::<String>())
    }

    /// Every secret that a state or an inventory of this run holds, or held before something was destroyed.
    pub(crate) fn secrets(&self) -> Result<Secrets, Failed> {
        self.earlier.borrow().and_below(self.folder.path())
    }

    fn run(&self, limit: Duration, arguments: &[&str]) -> Result<Ended, Failed> {
        let running = self.launch(arguments)?;
        self.wait(running.end(limit))
    }

    /// Has the client take the provider under test, whose own folder holds other programs too.
    fn use_provider(&self) -> Result<(), Failed> {
        let plugins = self.folder.path().join("plugins");
        std::fs::create_dir_all(&plugins)?;
        std::os::unix::fs::symlink(lab::provider(), plugins.join("terraform-provider-kontinuum"))?;
        let overrides = ["registry.opentofu.org", "registry.terraform.io"]
            .map(|host| format!("    \"{host}/kontinuum/kontinuum\" = \"{}\"\n", plugins.display()))
            .concat();
        std::fs::write(
            self.folder.path().join("client.tfrc"),
            format!("provider_installation {{\n  dev_overrides {{\n{overrides}  }}\n  direct {{}}\n}}\n"),
        )?;
        Ok(())
    }
}

/// What a state has of a resource: the address and the attributes of each instance.
fn instances(resource: &Value) -> impl Iterator<Item = (String, &Value)> {
    let text = |field: &str| resource[field].as_str().unwrap_or_default();
    let data = if text("mode") == "data" { "data." } else { "" };
    let address = format!("{data}{}.{}", text("type"), text("name"));
    resource["instances"].as_array().into_iter().flatten().map(move |instance| {
        // JSON writes a key as the language does.
        let key = instance.get("index_key").map(|key| format!("[{key}]")).unwrap_or_default();
        (format!("{address}{key}"), &instance["attributes"])
    })
}
