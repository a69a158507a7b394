//! Objects of Kubernetes that a machine brings itself: manifests of control planes, and static pods. Talos reads them only once
//! it took the configuration (`manifest.go`, `manifest_apply.go` and `static_pod_config.go`), and tells nobody what is wrong.

use serde_json::Value as Json;
use yaml::{Problem, Typing, Value, parse_documents};

use super::{Verdict, list, text};
use crate::domain::addon::values;
use crate::domain::machine_configuration::Role;

pub(super) fn judge(main: &Value, role: Option<Role>, verdict: &mut Verdict) {
    list(main, &["machine", "pods"]).iter().for_each(|pod| static_pod(pod, verdict));
    // Workers bring none, whatever patches of all machines say.
    if role == Some(Role::ControlPlane) {
        list(main, &["cluster", "inlineManifests"]).iter().for_each(|manifest| inline(manifest, verdict));
    }
}

/// The kubelet gets all static pods in one list, with those of the control plane, and takes the whole of it or nothing.
fn static_pod(pod: &Value, verdict: &mut Verdict) {
    let is_named = |value: &Value, path: &[&str]| !text(value, path).is_empty();
    let has_namespace =
        pod.at(&["metadata", "namespace"]).is_none_or(|namespace| namespace.as_str().is_some());
    verdict.error_if(
        !is_named(pod, &["metadata", "name"]) || !has_namespace,
        "machine.pods",
        "kontinuum expects a text as `metadata.name` of each pod, and as `metadata.namespace` where it has one: else the \
         machine starts no static pod, none of the control plane either",
    );
    let containers = list(pod, &["spec", "containers"]);
    let is_whole = |container: &Value| is_named(container, &["name"]) && is_named(container, &["image"]);
    verdict.error_if(
        containers.is_empty() || !containers.iter().all(is_whole),
        "machine.pods",
        "kontinuum expects `spec.containers` of each pod, with a `name` and an `image` each: else the machine starts no static \
         pod, none of the control plane either",
    );
}

/// What is wrong with one object keeps those after it away, whatever manifest they are from.
fn inline(manifest: &Value, verdict: &mut Verdict) {
    let (place, name) = ("cluster.inlineManifests", text(manifest, &["name"]));
    let refused = |line: usize, why: &str| {
        format!(
            "kontinuum refuses manifest {name:?}, which would never arrive: line {line} of its contents: {why}"
        )
    };
    let documents = match documents(text(manifest, &["contents"])) {
        Ok(documents) => documents,
        Err((line, why)) => return verdict.error(place, refused(line, &why)),
    };
    for (line, document) in documents {
        let (objects, problem) = match document.get("items").and_then(Json::as_array) {
            // A list has no name, and its items may have a kind each.
            Some(items) => (items.as_slice(), kind_problem(&document)),
            None => (std::slice::from_ref(&document), None),
        };
        if let Some(why) = problem.or_else(|| objects.iter().find_map(object_problem)) {
            verdict.error(place, refused(line, why));
        } else if objects.iter().any(|object| !has_text(object, &["apiVersion"])) {
            let words =
                "kontinuum warns that Talos 1.13 applies no object without `apiVersion`, as in manifest";
            verdict.warning(place, format!("{words} {name:?}"));
        }
    }
}

fn object_problem(object: &Json) -> Option<&'static str> {
    let is_named = has_text(object, &["metadata", "name"]);
    kind_problem(object).or_else(|| (!is_named).then_some("expected a text as `metadata.name`"))
}

fn kind_problem(object: &Json) -> Option<&'static str> {
    (!has_text(object, &["kind"])).then_some("expected an object of Kubernetes, with its `kind`")
}

fn has_text(object: &Json, path: &[&str]) -> bool {
    let found = path.iter().try_fold(object, |value, key| value.get(key));
    found.and_then(Json::as_str).is_some_and(|text| !text.is_empty())
}

/// The documents of a manifest that hold something, each with its line, counted from 1. Kubernetes' reader takes the text apart
/// at lines that begin with `---`, and drops the space around each part, before any of it is read. Such a line with nothing
/// before it stays in its part.
fn documents(text: &str) -> Result<Vec<(usize, Json)>, (usize, String)> {
    let mut parts: Vec<Vec<(usize, &str)>> = vec![Vec::new()];
    for (line, written) in (1..).zip(text.lines()) {
        if let Some(rest) = written.strip_prefix("---").map(str::trim) {
            if !rest.is_empty() && !rest.starts_with('#') {
                return Err((line, "nothing but a comment may stand behind `---`".to_owned()));
            }
            if parts.last().is_some_and(|part| !part.is_empty()) {
                parts.push(Vec::new());
                continue;
            }
        }
        if let Some(part) = parts.last_mut() {
            part.push((line, written));
        }
    }
    let mut documents = Vec::new();
    for part in parts {
        let Some((first, _)) = part.iter().find(|(_, written)| !written.trim().is_empty()) else { continue };
        let whole: Vec<&str> = part.iter().map(|(_, written)| *written).collect();
        let document = read(whole.join("\n").trim()).map_err(|(line, why)| (first + line - 1, why))?;
        let is_empty = document.is_null() || document.as_object().is_some_and(serde_json::Map::is_empty);
        documents.extend((!is_empty).then_some((*first, document)));
    }
    Ok(documents)
}

/// One document; the error has its line, counted from 1.
fn read(text: &str) -> Result<Json, (usize, String)> {
    if text.starts_with('{') {
        let said = |error: serde_json::Error| {
            (error.line().max(1), "expected JSON, which it is taken for since it begins with `{`".to_owned())
        };
        return serde_json::from_str(text).map_err(said);
    }
    // All of it: Talos would drop what is indented less than the first line.
    let documents = parse_documents(text, Typing::V2).map_err(|error| {
        // Other problems quote values, which may be secrets.
        let words =
            if let Problem::Syntax(words) = error.problem { format!(": {words}") } else { String::new() };
        (error.line.max(1), format!("no YAML{words}"))
    })?;
    let value = documents.into_iter().next().map(|document| document.root.into_value()).unwrap_or_default();
    values::json(value).map_err(|_| (1, "it has keys or numbers that JSON does not have".to_owned()))
}
