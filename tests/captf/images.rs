//! The images that Jobs run: those of `make captf-image`, else one that is packed here around the provider under test.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use flate2::read::GzDecoder;
use libtest_mimic::Failed;
use serde_json::Value;
use tempfile::TempDir;

use crate::lab;

/// The folder of the modules.
pub(crate) fn modules() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("modules/captf")
}

/// Where `make captf-image` has put its layouts, when `make captf-check` runs this.
pub(crate) fn released() -> Option<PathBuf> {
    std::env::var_os("KONTINUUM_CAPTF_IMAGES").map(PathBuf::from)
}

/// The images by their modules, each made and unpacked when it is first asked for. They go with the last case.
#[derive(Debug, Default)]
pub(crate) struct Images {
    unpacked: Mutex<BTreeMap<&'static str, TempDir>>,
}

impl Images {
    /// The root of the file system of the module `machine`.
    pub(crate) fn root(&self) -> Result<PathBuf, Failed> {
        self.root_of("machine")
    }

    /// A module's files: those in its image, where it was released.
    pub(crate) fn module(&self, module: &'static str) -> Result<PathBuf, Failed> {
        Ok(if released().is_some() {
            self.root_of(module)?.join("captf/module")
        } else {
            modules().join(module)
        })
    }

    fn root_of(&self, module: &'static str) -> Result<PathBuf, Failed> {
        let mut unpacked = self.unpacked.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(folder) = unpacked.get(module) {
            return Ok(folder.path().join("root"));
        }
        let folder = tempfile::Builder::new().prefix("kontinuum-image-").tempdir()?;
        let layout = match released() {
            Some(images) => images.join(module),
            None => pack(folder.path())?,
        };
        let root = folder.path().join("root");
        unpack(&layout, &root)?;
        unpacked.insert(module, folder);
        Ok(root)
    }

    /// The mirror in it, from which every client installs the provider.
    pub(crate) fn providers(&self) -> Result<PathBuf, Failed> {
        Ok(self.root()?.join("captf/providers"))
    }

    /// The same for modules that leave it to the client which registry is meant.
    pub(crate) fn providers_of_any_registry(&self, folder: &Path) -> Result<PathBuf, Failed> {
        let of = |registry: &str| format!("{registry}/kontinuum/kontinuum");
        let package = self.providers()?.join(of("registry.terraform.io"));
        for registry in ["registry.terraform.io", "registry.opentofu.org"] {
            let into = folder.join(of(registry));
            std::fs::create_dir_all(&into)?;
            for file in package.read_dir()? {
                let file = file?;
                std::fs::copy(file.path(), into.join(file.file_name()))?;
            }
        }
        Ok(folder.to_owned())
    }
}

/// This machine's architecture, as images name it.
fn architecture() -> &'static str {
    if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" }
}

/// Packs the provider under test; its debugging information would be unpacked again by each Job.
fn pack(folder: &Path) -> Result<PathBuf, Failed> {
    let (stripped, layout) = (folder.join("provider"), folder.join("layout"));
    run(Command::new("strip").arg("-o").arg(&stripped).arg(lab::provider()))?;
    let programs = format!("{}={},{}", architecture(), stripped.display(), lab::program("tofu")?.display());
    run(Command::new(lab::program("captf-image")?)
        .arg("-module")
        .arg(modules().join("machine"))
        .args(["-role", "machine", "-version", env!("CARGO_PKG_VERSION")])
        .args(["-runtime", "tofu", "-runtime-version", "0.0.0", "-output"])
        .arg(&layout)
        .arg(programs))?;
    Ok(layout)
}

/// Lays the layers of a layout's image for this machine onto each other.
fn unpack(layout: &Path, root: &Path) -> Result<(), Failed> {
    let read = |name: &Path| -> Result<Value, Failed> {
        Ok(serde_json::from_slice(&std::fs::read(layout.join(name))?)?)
    };
    let blob = |of: &Value| -> Result<PathBuf, Failed> {
        let digest = of["digest"].as_str().ok_or("expected a digest")?;
        Ok(Path::new("blobs").join(digest.replace(':', "/")))
    };
    let index = read(&blob(&read(Path::new("index.json"))?["manifests"][0])?)?;
    let of_this_machine = |one: &&Value| one["platform"]["architecture"] == architecture();
    let manifest = index["manifests"].as_array().into_iter().flatten().find(of_this_machine);
    let manifest = read(&blob(manifest.ok_or("there is no image for this machine's architecture")?)?)?;
    for layer in manifest["layers"].as_array().into_iter().flatten() {
        let layer = std::fs::File::open(layout.join(blob(layer)?))?;
        tar::Archive::new(GzDecoder::new(layer)).unpack(root)?;
    }
    Ok(())
}

/// Runs a program that takes no longer than it computes.
pub(crate) fn run(command: &mut Command) -> Result<String, Failed> {
    let ended = command.output().map_err(|error| format!("failed to start {command:?}: {error}"))?;
    let said = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
    if ended.status.success() { Ok(said) } else { Err(format!("{command:?} failed: {said}").into()) }
}
