//! What an operation leaves, in a form that two runs of it have in common; and what must hold whatever happened.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::LazyLock;

use libtest_mimic::Failed;
use regex::Regex;
use serde_json::Value;
use tokio::process::Command;

use super::inventory::Record;
use crate::lab;
use crate::process::{Ended, Running};
use crate::rig::{QUICK, Rig};

/// Lines that say what there is.
pub(crate) type World = BTreeSet<String>;

/// Kinds of objects that tell whether everything was applied. Namespaces outlive what was in them.
const KINDS: &str = "nodes,configmaps,secrets,services,deployments";

/// What Kubernetes keeps in every namespace.
const EVERYWHERE: &str = "kube-root-ca.crt";

/// Fields of records in which runs may differ: how often an installation was tried and a record updated, charts that were taken
/// out, the schematic, which a machine knows once it was installed and reset, and which state began it, which an import doesn't say.
const LEFT_OUT: [&str; 6] =
    [".installs", ".updates", ".charts", ".chart_digests", ".facts.schematic", ".state = "];

/// The records and the machines' configurations.
pub(crate) fn remembered(rig: &Rig, machines: &[String], records: &[Record]) -> Result<World, Failed> {
    let mut world = World::new();
    for Record { kind, name, body, .. } in records {
        let mut fields = Vec::new();
        flattened(body, String::new(), &mut fields);
        fields.retain(|field| !LEFT_OUT.iter().any(|out| field.contains(out)));
        let text = alike(rig, &fields.join("\n"))?;
        world.extend(text.lines().map(|field| format!("{kind} {name}{field}")));
    }
    for machine in machines {
        let configuration = rig.folder().join("simulator/machines").join(machine).join("state/config.yaml");
        let text = alike(rig, &std::fs::read_to_string(configuration).unwrap_or_default())?;
        let lines = text.lines().enumerate();
        world.extend(lines.map(|(number, line)| format!("{machine} runs, line {number}: {line}")));
    }
    Ok(world)
}

/// A line for each value in a document. The order in which it stands there may be that of random names.
fn flattened(value: &Value, path: String, fields: &mut Vec<String>) {
    match value {
        Value::Object(object) => {
            object.iter().for_each(|(key, value)| flattened(value, format!("{path}.{key}"), fields));
        }
        Value::Array(array) => array.iter().for_each(|value| flattened(value, format!("{path}[]"), fields)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            fields.push(format!("{path} = {value}"))
        }
    }
}

/// Runs the lab's kubectl, which has to succeed.
pub(crate) fn kubectl(rig: &Rig, kubeconfig: &str, arguments: &[&str]) -> Result<Ended, Failed> {
    let file = rig.folder().join("kubeconfig");
    std::fs::write(&file, kubeconfig)?;
    let mut kubectl = Command::new(lab::program("kubectl")?);
    kubectl.args(arguments).env("KUBECONFIG", file).env("HOME", rig.folder().join("home"));
    rig.wait(async { Running::start(kubectl)?.end(QUICK).await })?.expect_code(0)
}

/// The objects of the cluster and the releases.
pub(crate) fn objects(rig: &Rig, kubeconfig: &str) -> Result<World, Failed> {
    let listed = kubectl(rig, kubeconfig, &["get", KINDS, "--all-namespaces", "--output", "json"])?;
    let listed: Value = serde_json::from_str(&listed.stdout)?;
    let mut world = World::new();
    let mut releases: BTreeMap<String, (u64, String)> = BTreeMap::new();
    for object in listed["items"].as_array().into_iter().flatten() {
        let text = |path: &str| object.pointer(path).and_then(Value::as_str).unwrap_or_default().to_owned();
        let (kind, name) = (text("/kind"), text("/metadata/name"));
        if text("/type") == "helm.sh/release.v1" {
            // An interrupted installation is a revision of its own: the last one counts.
            let revision = text("/metadata/labels/version").parse().unwrap_or_default();
            let last = releases.entry(text("/metadata/labels/name")).or_default();
            *last = last.clone().max((revision, text("/metadata/labels/status")));
            continue;
        }
        let more = match kind.as_str() {
            "Node" => {
                // Kubernetes takes its own off a while after a node is ready.
                let is_ours = |taint: &&Value| !taint["key"].to_string().contains("node.kubernetes.io/");
                let taints = object["spec"]["taints"].as_array().into_iter().flatten().filter(is_ours);
                let taints: Value = taints.cloned().collect();
                format!("{} {taints} {}", object["metadata"]["labels"], object["spec"]["unschedulable"])
            }
            "ConfigMap" | "Deployment" => format!("{}{}", object["data"], object["spec"]["replicas"]),
            _ => String::new(),
        };
        // What is on its way out is gone.
        if object["metadata"]["deletionTimestamp"].is_null() && name != EVERYWHERE {
            world.insert(format!(
                "{kind} {}/{} {}",
                text("/metadata/namespace"),
                alike(rig, &name)?,
                alike(rig, &more)?
            ));
        }
    }
    world.extend(releases.into_iter().map(|(name, (_, status))| format!("release {name} {status}")));
    Ok(world)
}

/// A text without what is random, tells a time or belongs to one rig.
fn alike(rig: &Rig, text: &str) -> Result<String, Failed> {
    let network = rig.address(0).to_string();
    let text = text
        .replace(network.trim_end_matches('0'), "10.0.0.")
        .replace(&rig.folder().display().to_string(), "FOLDER");
    let replaced =
        |text: String, (pattern, name): &(Regex, &str)| pattern.replace_all(&text, *name).into_owned();
    Ok(RANDOM.as_ref()?.iter().fold(text, replaced))
}

/// What differs from run to run, and what stands in its place.
static RANDOM: LazyLock<Result<Vec<(Regex, &str)>, regex::Error>> = LazyLock::new(|| {
    let patterns = [
        (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "UID"),
        (r"\d{4}-\d\d-\d\dT[0-9:.]+Z", "TIME"),
        // In both alphabets of Base64: which one a text is in shows in some of them only.
        (r"[A-Za-z0-9+/_-]{40,}={0,2}", "SECRET"),
        // The last line of a certificate is as long as it happens to be.
        (r"[A-Za-z0-9+/]*={0,2}\\n-----END", "-----END"),
        (r"\b[a-z0-9]{6}\.[a-z0-9]{16}\b", "TOKEN"),
        // Of a machine's addresses, among others.
        (r#"instance = "[0-9a-f]{16}""#, "instance = DIGEST"),
        (r"\bbootstrap-token-[a-z0-9]{6}\b", "bootstrap-token"),
    ];
    patterns.into_iter().map(|(pattern, name)| Ok((Regex::new(pattern)?, name))).collect()
});

/// What one world has and the other has not.
pub(crate) fn difference(expected: &World, found: &World) -> String {
    let missing = expected.difference(found).map(|line| format!("- {line}"));
    let more = found.difference(expected).map(|line| format!("+ {line}"));
    missing.chain(more).take(20).collect::<Vec<_>>().join("\n")
}

/// Claims of pools, and machines of clusters, that there are not.
pub(crate) fn orphans(records: &[Record]) -> Vec<String> {
    let uids = |kind: &str| -> BTreeSet<&str> {
        records.iter().filter(|record| record.kind == kind).map(|record| record.uid.as_str()).collect()
    };
    let (pools, clusters) = (uids("InstancePool"), uids("TalosCluster"));
    let mut orphans = Vec::new();
    for record in records {
        if record.kind == "Lease" {
            orphans.push(format!("a lease of {}", record.body["holder"]));
        }
        let owner = |path: &str| record.body.pointer(path).and_then(Value::as_str);
        if let Some(pool) = owner("/claim/pool").filter(|pool| !pools.contains(pool)) {
            orphans.push(format!("{} is claimed by {pool}", record.name));
        }
        if let Some(cluster) = owner("/work/Configured/cluster").filter(|cluster| !clusters.contains(cluster))
        {
            orphans.push(format!("{} is configured by {cluster}", record.name));
        }
    }
    orphans
}

/// The ids of all etcd clusters that the machines' logs tell of.
pub(crate) fn etcd_clusters(rig: &Rig, machines: &[String]) -> Result<BTreeSet<String>, Failed> {
    let id = Regex::new(r#""cluster-id":"([0-9a-f]+)""#)?;
    let mut found = BTreeSet::new();
    for machine in machines {
        let log = Path::new("simulator/machines").join(machine).join("ephemeral/logs/etcd.log");
        let log = std::fs::read(rig.folder().join(log)).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        found.extend(id.captures_iter(&log).map(|id| id[1].to_owned()));
    }
    Ok(found)
}
