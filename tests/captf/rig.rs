//! Everything that one run of a case needs.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Failed;
use serde_json::Value;
use tempfile::TempDir;
use tokio::process::Command;
use tokio::runtime::Runtime;

use crate::client::Client;
use crate::contract;
use crate::images::Images;
use crate::process::{Ended, Running};
use crate::secrets::Secrets;
use crate::simulator::Simulator;
use crate::subnet::Subnet;

/// What comes before every root module that is not CAPTF's.
const HEADER: &str = r#"terraform {
  required_providers {
    kontinuum = {
      source = "registry.terraform.io/kontinuum/kontinuum"
    }
  }
}
"#;

/// A command that waits for no machine.
pub(crate) const QUICK: Duration = Duration::from_secs(60);
/// One that may wait for machines, on a busy machine.
pub(crate) const LONG: Duration = Duration::from_secs(300);

/// A network, a simulator, an inventory, and a client. What [`crate::genuine`] needs is called as in the acceptance tests' rig.
pub(crate) struct Rig {
    simulator: Option<Simulator>,
    runtime: Runtime,
    subnet: Subnet,
    folder: TempDir,
    client: Client,
    images: Arc<Images>,
    /// What an identity gives to a Job.
    identity: BTreeMap<&'static str, String>,
    /// What every command showed.
    shown: Mutex<Vec<Ended>>,
    /// The payloads of its machines, in base64.
    payloads: Mutex<Vec<String>>,
}

impl Rig {
    /// A rig without machines.
    pub(crate) fn new(client: Client, images: &Arc<Images>) -> Result<Self, Failed> {
        let mut folder = tempfile::Builder::new().prefix("kontinuum-").tempdir()?;
        folder.disable_cleanup(std::env::var_os("KONTINUUM_KEEP").is_some());
        std::fs::create_dir(folder.path().join("home"))?;
        let inside = |name: &str| folder.path().join(name).display().to_string();
        let identity = BTreeMap::from([
            ("KONTINUUM_INVENTORY", inside("inventory/inventory.db")),
            ("KONTINUUM_SSH_PRIVATE_KEY", inside("ssh-privatekey")),
        ]);
        Ok(Self {
            simulator: None,
            runtime: tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?,
            subnet: Subnet::allot()?,
            folder,
            client,
            images: Arc::clone(images),
            identity,
            shown: Mutex::default(),
            payloads: Mutex::default(),
        })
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

    /// The images.
    pub(crate) fn images(&self) -> &Images {
        &self.images
    }

    /// The program that runs modules.
    pub(crate) fn program(&self) -> Result<PathBuf, Failed> {
        self.client.program()
    }

    /// What an identity gives to a Job.
    pub(crate) fn identity(&self) -> &BTreeMap<&'static str, String> {
        &self.identity
    }

    /// Has the inventory in a namespace from here on.
    pub(crate) fn keep_inventory_in(&mut self, namespace: &str, kubeconfig: &Path) {
        self.identity.insert("KONTINUUM_INVENTORY", format!("kubernetes:{namespace}"));
        self.identity.insert("KUBECONFIG", kubeconfig.display().to_string());
    }

    /// Describes machines to the inventory in a state of their owner's, whose last description this replaces.
    pub(crate) fn register(&self, resources: &str) -> Result<(), Failed> {
        self.own("machines", resources, &["apply", "-input=false", "-no-color", "-auto-approve"]).map(drop)
    }

    /// What the inventory says of each machine: `stage`, `claimed_by`, and the rest of the data source's attributes.
    pub(crate) fn inventory(&self) -> Result<BTreeMap<String, Value>, Failed> {
        let module = "data \"kontinuum_instances\" \"all\" {}\n\noutput \"all\" {\n  value = \
                      data.kontinuum_instances.all.instances\n}\n";
        self.own("inventory-shown", module, &["apply", "-input=false", "-no-color", "-auto-approve"])?;
        let shown = self.own("inventory-shown", module, &["output", "-json", "all"])?;
        let machines: Vec<Value> = serde_json::from_str(&shown.stdout)?;
        let named = |machine: Value| Some((machine["name"].as_str()?.to_owned(), machine));
        Ok(machines.into_iter().filter_map(named).collect())
    }

    /// Runs a command in a root module that is not CAPTF's.
    fn own(&self, name: &str, text: &str, arguments: &[&str]) -> Result<Ended, Failed> {
        let folder = self.folder.path().join(name);
        let command = |arguments: &[&str]| -> Result<Command, Failed> {
            let mut command = self.equipped(&self.program()?)?;
            command.args(arguments).current_dir(&folder);
            Ok(command)
        };
        if !folder.exists() {
            std::fs::create_dir(&folder)?;
            std::fs::write(folder.join("main.tf"), HEADER)?;
            self.run(QUICK, command(&["init", "-input=false", "-no-color"])?)?.expect_code(0)?;
        }
        std::fs::write(folder.join("main.tf"), format!("{HEADER}\n{text}"))?;
        self.run(LONG, command(arguments)?)?.expect_code(0)
    }

    /// A program of somebody who runs a client himself, with this run's inventory and the provider under test.
    pub(crate) fn equipped(&self, program: &Path) -> Result<Command, Failed> {
        let installation = self.folder.path().join("client.tfrc");
        if !installation.exists() {
            std::fs::write(&installation, contract::installation(&self.images.providers()?))?;
        }
        let mut command = Command::new(program);
        command
            .env_clear()
            .env("GOGC", "400")
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", self.folder.path().join("home"))
            .env("TF_CLI_CONFIG_FILE", installation)
            .env("CHECKPOINT_DISABLE", "1")
            .envs(self.identity());
        Ok(command)
    }

    /// Runs a command, and keeps what it showed.
    pub(crate) fn run(&self, limit: Duration, command: Command) -> Result<Ended, Failed> {
        let running = self.start(command)?;
        self.end(running, limit)
    }

    /// Starts a command.
    pub(crate) fn start(&self, command: Command) -> Result<Running, Failed> {
        // Its output is read by the runtime.
        let _entered = self.runtime.enter();
        Running::start(command)
    }

    /// Waits for a command's end, and keeps what it showed.
    pub(crate) fn end(&self, running: Running, limit: Duration) -> Result<Ended, Failed> {
        let ended = self.wait(running.end(limit))?;
        self.shown.lock().unwrap_or_else(PoisonError::into_inner).push(ended.clone());
        Ok(ended)
    }

    /// Waits for a future: the rig's programs run on its own runtime.
    pub(crate) fn wait<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(future)
    }

    /// What every command so far was called with and showed.
    pub(crate) fn shown(&self) -> Vec<String> {
        let shown = self.shown.lock().unwrap_or_else(PoisonError::into_inner);
        shown.iter().map(|ended| [&*ended.command, &*ended.stdout, &*ended.stderr].join("\n")).collect()
    }

    /// Has a payload, in base64, searched for by [`Self::shows_no_secret`].
    pub(crate) fn keeps_secret(&self, payload: &str) {
        self.payloads.lock().unwrap_or_else(PoisonError::into_inner).push(payload.to_owned());
    }

    /// Fails if any command so far showed a secret of a payload, a state or an inventory, or the simulator's events tell one.
    pub(crate) fn shows_no_secret(&self) -> Result<(), Failed> {
        let mut secrets = Secrets::default().and_below(self.folder())?;
        let token = self.folder().join("account/token");
        if token.exists() {
            secrets.collect(&format!("token: {}", std::fs::read_to_string(token)?))?;
        }
        let payloads = self.payloads.lock().unwrap_or_else(PoisonError::into_inner);
        for payload in payloads.iter() {
            secrets.collect(&String::from_utf8_lossy(&STANDARD.decode(payload)?))?;
        }
        let search = |place: &str, text: &str| -> Result<(), Failed> {
            let mut found = secrets.shown_in(text)?;
            found.extend(
                payloads.iter().any(|payload| text.contains(payload)).then(|| "a payload".to_owned()),
            );
            if found.is_empty() { Ok(()) } else { Err(format!("{place} shows {}", found.join(", ")).into()) }
        };
        for ended in self.shown.lock().unwrap_or_else(PoisonError::into_inner).iter() {
            search("the command line of a Job", &ended.command)?;
            search(&format!("the standard output of {}", ended.command), &ended.stdout)?;
            search(&format!("the standard error of {}", ended.command), &ended.stderr)?;
        }
        let events = self.simulator.iter().flat_map(Simulator::events);
        search("the simulator's event file", &events.map(|event| format!("{event}\n")).collect::<String>())
    }
}
