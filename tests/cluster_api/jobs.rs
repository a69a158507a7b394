//! Runs of OpenTofu: those of CAPTF's Jobs, with the generated root around a module, and those of the machines' owner.
//!
//! `tests/captf` runs Jobs in containers and judges what they are given and answer; here they are plain processes.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Failed;
use serde_json::{Map, Value, json};
use tokio::process::Command;

use crate::contract::{FLAGS, INPUTS, Role, installation};
use crate::failure::Outcome;
use crate::kubernetes_rig::program;
use crate::secrets::Secrets;

/// As long as no machine takes on a busy processor.
const LIMIT: Duration = Duration::from_secs(900);

/// Where Jobs run.
pub(crate) struct Jobs {
    folder: PathBuf,
    /// What the identity gives to each Job.
    identity: Vec<(&'static str, PathBuf)>,
}

impl Jobs {
    /// Jobs whose states are kept in `folder`.
    pub(crate) fn new(folder: &Path, inventory: &Path, key: &Path) -> Outcome<Self> {
        let version = env!("CARGO_PKG_VERSION");
        let architecture = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
        let mirror = folder.join("providers");
        let package = mirror
            .join("registry.terraform.io/kontinuum/kontinuum")
            .join(version)
            .join(format!("linux_{architecture}"));
        std::fs::create_dir_all(&package)?;
        symlink(
            env!("CARGO_BIN_EXE_terraform-provider-kontinuum"),
            package.join(format!("terraform-provider-kontinuum_v{version}")),
        )?;
        std::fs::write(folder.join("cli.tfrc"), installation(&mirror))?;
        Ok(Self {
            folder: folder.to_owned(),
            identity: vec![
                ("KONTINUUM_INVENTORY", inventory.to_owned()),
                ("KONTINUUM_SSH_PRIVATE_KEY", key.to_owned()),
            ],
        })
    }

    /// Applies a machine's module.
    pub(crate) async fn apply(&self, role: Role, name: &str, inputs: &Map<String, Value>) -> Outcome {
        let root = self.begin(role, name, inputs).await?;
        self.run(&root, &["validate", "-json", "-no-color"], &[0]).await?;
        self.run(&root, &flagged(&["apply", "-auto-approve", INPUTS]), &[0]).await.map(drop)
    }

    /// Applies a cluster's module by a plan. Answers whether there was anything to do.
    pub(crate) async fn apply_planned(
        &self,
        role: Role,
        name: &str,
        inputs: &Map<String, Value>,
    ) -> Outcome<bool> {
        let root = self.begin(role, name, inputs).await?;
        self.run(&root, &["validate", "-json", "-no-color"], &[0]).await?;
        let plan = flagged(&["plan", "-detailed-exitcode", INPUTS, "-out=../apply.tfplan"]);
        let planned = self.run(&root, &plan, &[0, 2]).await?;
        if planned.status.code() == Some(0) {
            return Ok(false);
        }
        self.run(&root, &flagged(&["apply", "../apply.tfplan"]), &[0]).await?;
        Ok(true)
    }

    /// Looks again, and changes nothing but the state.
    pub(crate) async fn refresh(&self, role: Role, name: &str, inputs: &Map<String, Value>) -> Outcome {
        let root = self.begin(role, name, inputs).await?;
        self.run(&root, &flagged(&["apply", "-refresh-only", "-auto-approve", INPUTS]), &[0]).await.map(drop)
    }

    /// Destroys what the state holds.
    pub(crate) async fn destroy(&self, role: Role, name: &str, inputs: &Map<String, Value>) -> Outcome {
        let root = self.begin(role, name, inputs).await?;
        self.run(&root, &flagged(&["destroy", "-auto-approve", INPUTS]), &[0]).await.map(drop)
    }

    /// The outputs in an object's state, as the controller reads them; null where there is none.
    pub(crate) fn outputs(&self, role: Role, name: &str) -> Outcome<Value> {
        let state = std::fs::read_to_string(self.object(role, name).join("state"))?;
        let mut state: Value = serde_json::from_str(&state)?;
        let outputs = role.outputs().iter().map(|&output| {
            let value = state["outputs"][output]["value"].take();
            (output.to_owned(), value)
        });
        let outputs = Value::Object(outputs.collect());
        role.accepts_outputs(&outputs).map_err(|failed| failed.message().unwrap_or_default().to_owned())?;
        Ok(outputs)
    }

    /// Applies or destroys a root module that is not CAPTF's; its state stays beside it.
    pub(crate) async fn own(&self, name: &str, module: &str, act: &str) -> Outcome {
        let root = self.folder.join(name);
        std::fs::create_dir_all(&root)?;
        std::fs::write(root.join("main.tf"), module)?;
        self.run(&root, &["init", "-input=false", "-no-color"], &[0]).await?;
        self.run(&root, &[act, "-input=false", "-no-color", "-auto-approve"], &[0]).await.map(drop)
    }

    fn object(&self, role: Role, name: &str) -> PathBuf {
        self.folder.join(role.name()).join(name)
    }

    /// Makes what a Job starts with: the generated root and the inputs, and nothing of the Job before. Answers the root.
    async fn begin(&self, role: Role, name: &str, inputs: &Map<String, Value>) -> Outcome<PathBuf> {
        let object = self.object(role, name);
        let (work, module) = (object.join("work"), object.join("module"));
        if work.exists() {
            std::fs::remove_dir_all(&work)?;
        }
        let root = work.join("root");
        std::fs::create_dir_all(&root)?;
        if !module.exists() {
            symlink(Path::new(env!("CARGO_MANIFEST_DIR")).join("modules/captf").join(role.name()), &module)?;
        }
        for (file, content) in
            [("main.tf.json", role.root("local", inputs)), ("terraform.tfvars.json", json!(inputs))]
        {
            std::fs::write(root.join(file), content.to_string())?;
        }
        let backend = format!("-backend-config=path={}", object.join("state").display());
        self.run(&root, &flagged(&["init", &backend]), &[0]).await?;
        Ok(root)
    }

    /// Runs a command to its end, which has to be one of these exit codes.
    async fn run(&self, root: &Path, arguments: &[&str], codes: &[i32]) -> Outcome<Output> {
        let work = root.parent().unwrap_or(root);
        let mut command = Command::new(program("tofu"));
        command
            .args(arguments)
            .current_dir(root)
            .env_clear()
            .env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
            .env("TF_IN_AUTOMATION", "1")
            .env("TF_INPUT", "0")
            .env("CHECKPOINT_DISABLE", "1")
            .env("KUBE_NAMESPACE", "default")
            .env("HOME", work)
            .env("TF_CLI_CONFIG_FILE", self.folder.join("cli.tfrc"))
            .envs(self.identity.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .kill_on_drop(true);
        let act = arguments.first().copied().unwrap_or_default();
        let ended = tokio::time::timeout(LIMIT, command.output())
            .await
            .map_err(|_| format!("`tofu {act}` in {} did not end within {LIMIT:?}", root.display()))??;
        let said = [&*ended.stdout, &*ended.stderr].map(String::from_utf8_lossy).concat();
        shows_no_secret(root, &said)
            .map_err(|failed| format!("`tofu {act}`: {}", failed.message().unwrap_or_default()))?;
        if ended.status.code().is_some_and(|code| codes.contains(&code)) {
            return Ok(ended);
        }
        Err(format!("`tofu {act}` in {} ended with {}:\n{said}", root.display(), ended.status).into())
    }
}

/// Fails if a text has any private key, or the payload among a root's inputs, or a secret that is in it.
fn shows_no_secret(root: &Path, said: &str) -> Result<(), Failed> {
    let inputs = std::fs::read(root.join("terraform.tfvars.json")).unwrap_or_default();
    let inputs: Value = serde_json::from_slice(&inputs).unwrap_or_default();
    let mut secrets = Secrets::default();
    if let Some(payload) = inputs["bootstrap_data"].as_str() {
        secrets.collect(&format!(
            "secret: {payload}\n{}",
            String::from_utf8_lossy(&STANDARD.decode(payload)?)
        ))?;
    }
    let found = secrets.shown_in(said)?;
    if found.is_empty() { Ok(()) } else { Err(format!("it shows {}", found.join(", ")).into()) }
}

/// A command with what it always carries right behind its name.
fn flagged<'a>(arguments: &[&'a str]) -> Vec<&'a str> {
    let (name, rest) = arguments.split_at(1);
    [name, &FLAGS, rest].concat()
}
