//! How long a cluster waits for the provider: machines that need no time, and from their log and the API server's the time
//! from an event that makes a step possible to the request that takes it.

mod steps;

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use jiff::SignedDuration;
use serde_json::{Value, json};

use super::table::{Table, lab};
use super::tofu::{HEADER, Modules};
use steps::{ASIDE, BACK, Logs, Wait};

const RUNS: usize = 3;
const WHAT: &str = "waits of a cluster";
const BUDGET: &str = "sum < 3 s";

pub(crate) fn measure(table: &mut Table) {
    let mut lines = Vec::new();
    for run in 0..RUNS {
        match once(run) {
            Ok(measured) => lines.push(measured),
            Err(error) => return table.row(WHAT, format!("failed: {error}"), String::new(), BUDGET),
        }
    }
    lines.sort_by_key(|(_, waits)| sum(waits));
    let (whole, waits) = &lines[lines.len() / 2];
    let parts: Vec<String> =
        waits.iter().map(|wait| format!("{} {} ms", wait.what, wait.time.as_millis())).collect();
    let measured = format!("{} ms ({})", sum(waits).as_millis(), parts.join(", "));
    table.row(WHAT, measured, format!("of an apply of {:.1} s", whole.as_secs_f64()), BUDGET);
    let back: Vec<String> = lines
        .iter()
        .filter_map(|(_, waits)| waits.iter().find(|wait| wait.what == BACK))
        .map(|wait| format!("{} ms", wait.time.as_millis()))
        .collect();
    table.row("reaction to a machine that is back", back.join(", "), String::new(), "< 500 ms");
}

fn sum(waits: &[Wait]) -> SignedDuration {
    let counted = waits.iter().filter(|wait| wait.what != ASIDE);
    counted.fold(SignedDuration::ZERO, |sum, wait| sum + wait.time)
}

/// One cluster, from nothing.
fn once(run: usize) -> std::io::Result<(Duration, Vec<Wait>)> {
    let modules = Modules::new()?;
    // Addresses of no other run, also where an earlier one's connections are still being forgotten.
    let network = format!("127.4{run}.{}", std::process::id() % 250);
    let machines = [("cp", format!("{network}.11")), ("worker", format!("{network}.21"))];
    let simulator = Simulator::start(modules.folder(), &machines)?;
    modules.write("cluster", &module(&machines))?;
    let whole = modules.run("cluster", &["apply", "-auto-approve"], &[])?;
    Ok((whole, simulator.logs()?.waits()?))
}

fn module(machines: &[(&str, String); 2]) -> String {
    let mut text = HEADER.to_owned();
    for (name, address) in machines {
        text.push_str(&format!(
            "resource \"kontinuum_instance\" \"{name}\" {{\n  name = \"{name}\"\n  interfaces = [\"{address}\"]\n  \
             labels = {{ role = \"{name}\" }}\n}}\nresource \"kontinuum_instance_pool\" \"{name}\" {{\n  name = \
             \"{name}\"\n  instances = {{ one = kontinuum_instance.{name} }}\n  selector = {{ match_labels = {{ role = \
             \"{name}\" }} }}\n  replicas = 1\n}}\n"
        ));
    }
    let chart = |name: &str| lab("charts").join(name).display().to_string();
    text.push_str(&format!(
        "resource \"kontinuum_talos_cluster\" \"cluster\" {{\n  name = \"figures\"\n  talos_version = \"v1.13.9\"\n  \
         kubernetes_version = \"1.36.3\"\n  control_plane = {{ pool = kontinuum_instance_pool.cp }}\n  workers = {{ general = \
         {{ pool = kontinuum_instance_pool.worker }} }}\n  cilium = {{ repository = \"{}\" }}\n  cert_manager = {{ \
         repository = \"{}\" }}\n}}\n",
        chart("cilium-1.20.2.tgz"),
        chart("cert-manager-v1.21.2.tgz")
    ));
    text
}

/// The simulator, as users run it.
struct Simulator {
    child: Child,
    folder: PathBuf,
}

/// Where it writes its events, and its machines' disks.
const EVENTS: &str = "events.jsonl";
const DATA: &str = "simulator";

impl Simulator {
    fn start(folder: &Path, machines: &[(&str, String); 2]) -> std::io::Result<Self> {
        let program = std::env::var_os("KONTINUUM_SIMULATOR").map(PathBuf::from);
        let program =
            program.ok_or_else(|| std::io::Error::other("no simulator is named: run `make bench`"))?;
        let world = folder.join("world.yaml");
        let machines: Vec<Value> = machines
            .iter()
            .map(|(name, address)| {
                json!({ "name": name, "addresses": [address], "boot_time": "0s", "install_time": "0s" })
            })
            .collect();
        // JSON is YAML.
        std::fs::write(&world, json!({ "machines": machines }).to_string())?;
        let mut child = Command::new(&program)
            .arg("run")
            .arg(&world)
            .arg("--data")
            .arg(folder.join(DATA))
            .arg("--events")
            .arg(folder.join(EVENTS))
            .env("KONTINUUM_LAB", lab(""))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .map_err(|error| std::io::Error::other(format!("{}: {error}", program.display())))?;
        let output = child.stdout.take().ok_or_else(|| std::io::Error::other("it has no output"))?;
        let simulator = Self { child, folder: folder.to_owned() };
        // It says a line when all machines listen.
        let mut line = String::new();
        if BufReader::new(output).read_line(&mut line)? == 0 {
            return Err(std::io::Error::other("the simulator did not start"));
        }
        Ok(simulator)
    }

    fn logs(&self) -> std::io::Result<Logs> {
        let audit = "machines/cp/ephemeral/logs/kube-apiserver-audit.log";
        Logs::read(&self.folder.join(EVENTS), &self.folder.join(DATA).join(audit))
    }
}

impl Drop for Simulator {
    /// It ends the cluster that it started.
    fn drop(&mut self) {
        drop(Command::new("kill").args(["-s", "TERM", &self.child.id().to_string()]).status());
        drop(self.child.wait());
    }
}
