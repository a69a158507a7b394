//! From a chart's text to objects: read, put into the release's namespace, marked as the release's, in groups that
//! are applied one after the other.

use serde_json::{Map, Value, json};
use yaml::{Typing, parse_documents};

use super::super::discovery::Kinds;
use super::super::error::{Cause, Error, Result};
use super::super::object::{Object, Reference};
use crate::domain::addon::values;

/// The label and the annotations by which Helm knows the objects of its releases.
const MANAGED_BY: (&str, &str) = ("app.kubernetes.io/managed-by", "Helm");
const RELEASE_NAME: &str = "meta.helm.sh/release-name";
const RELEASE_NAMESPACE: &str = "meta.helm.sh/release-namespace";
/// An object with this annotation outlives its release.
const RESOURCE_POLICY: (&str, &str) = ("helm.sh/resource-policy", "keep");

/// A release, as its objects know it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Owner {
    pub(super) release: String,
    pub(super) namespace: String,
}

impl Owner {
    /// Marks an object as this release's.
    pub(super) fn mark(&self, object: Object) -> Object {
        object
            .with_label(MANAGED_BY.0, MANAGED_BY.1)
            .with_annotation(RELEASE_NAME, &self.release)
            .with_annotation(RELEASE_NAMESPACE, &self.namespace)
    }

    /// Why an object that exists may not be taken over; nothing if it is this release's.
    pub(super) fn objection(&self, existing: &Object) -> Option<String> {
        let annotations = existing.annotations();
        let (release, namespace) = (annotations.get(RELEASE_NAME), annotations.get(RELEASE_NAMESPACE));
        match (release, namespace) {
            (Some(release), Some(namespace)) if *release == self.release && *namespace == self.namespace => {
                let marked = existing.labels().get(MANAGED_BY.0) == Some(&MANAGED_BY.1);
                (!marked).then(|| {
                    format!("{} lacks the label {}={}", existing.reference(), MANAGED_BY.0, MANAGED_BY.1)
                })
            }
            (Some(release), Some(namespace)) => Some(format!(
                "{} belongs to release {release} in namespace {namespace}",
                existing.reference()
            )),
            _ => {
                let who = last_writer(existing).map(|who| format!(" ({who:?} wrote it last)"));
                let reference = existing.reference();
                Some(format!("{reference} was made by someone else{}", who.unwrap_or_default()))
            }
        }
    }
}

/// Who wrote an object last, as its program calls itself. What controllers write of its state is no matter.
fn last_writer(existing: &Object) -> Option<&str> {
    let text = |entry: &Value, field: &str| entry.get(field).and_then(Value::as_str).map(str::to_owned);
    let entries = existing.at(&["metadata", "managedFields"])?.as_array()?;
    let whole = entries.iter().filter(|entry| text(entry, "subresource").is_none_or(|name| name.is_empty()));
    whole.max_by_key(|entry| text(entry, "time"))?.get("manager")?.as_str()
}

/// Whether an object is to stay when it leaves its chart.
pub(super) fn is_kept(existing: &Object) -> bool {
    existing.annotations().get(RESOURCE_POLICY.0) == Some(&RESOURCE_POLICY.1)
}

/// A document that stands for an object that is to go: which one it is, and whether it asks to stay.
pub(super) fn trace(object: &Object) -> String {
    let Reference { api_version, kind, namespace, name } = object.reference();
    let mut metadata = json!({"name": name});
    if let Some(namespace) = namespace {
        metadata["namespace"] = json!(namespace);
    }
    if is_kept(object) {
        metadata["annotations"] = json!({(RESOURCE_POLICY.0): RESOURCE_POLICY.1});
    }
    let json = json!({"apiVersion": api_version, "kind": kind, "metadata": metadata});
    format!("---\n# Source: an earlier attempt\n{json}\n")
}

/// The objects of a text of YAML documents, by their references.
///
/// # Errors
/// What is no YAML, or no object.
pub fn objects(text: &str) -> std::result::Result<Vec<Reference>, String> {
    Ok(read_objects(text)?.iter().map(|object| object.reference().clone()).collect())
}

/// The objects of a text of YAML documents.
///
/// # Errors
/// What is no YAML, or no object.
pub fn read_objects(text: &str) -> std::result::Result<Vec<Object>, String> {
    read("the text", text).map_err(|error| {
        if let Cause::Invalid(why) = error.cause() { why.clone() } else { error.cause().to_string() }
    })
}

/// The objects of a release as they stand in its record, each with a line break behind it: a block of lines at its end has that too.
pub(super) fn of_release(rendered: &helm::Rendered) -> Result<Vec<Object>> {
    let mut objects = Vec::new();
    for manifest in &rendered.manifests {
        objects.extend(read(&manifest.path, &format!("{}\n", manifest.text))?);
    }
    Ok(objects)
}

/// The objects of a text of YAML documents, lists taken apart, empty documents left out.
pub(super) fn read(path: &str, text: &str) -> Result<Vec<Object>> {
    let wrong = |problem: String| Error::new(format!("read what {path} renders to"), Cause::Invalid(problem));
    let mut objects = Vec::new();
    for json in documents(text).map_err(wrong)? {
        if json.is_null() || json.as_object().is_some_and(Map::is_empty) {
            continue;
        }
        for item in taken_apart(json) {
            objects.push(Object::new(item).map_err(|error| wrong(error.to_string()))?);
        }
    }
    Ok(objects)
}

/// As Kubernetes' reader has them: it takes JSON as JSON, and ends every line of YAML, the last one too.
fn documents(text: &str) -> std::result::Result<Vec<Value>, String> {
    if let Ok(object) = serde_json::from_str(text) {
        return Ok(vec![Value::Object(object)]);
    }
    let text = format!("{}\n", text.strip_suffix('\n').unwrap_or(text));
    let documents = parse_documents(&text, Typing::V2).map_err(|error| error.to_string())?.into_iter();
    documents
        .map(|document| values::json(document.root.into_value()).map_err(|error| error.to_string()))
        .collect()
}

/// The items of a list, of whatever kind, else the object itself. In a `ConfigMapList` they need not say that they are ConfigMaps.
fn taken_apart(mut json: Value) -> Vec<Value> {
    let of_items = json["kind"].as_str().and_then(|kind| kind.strip_suffix("List")).map(str::to_owned);
    // An `AllowList` without items is an object like any other.
    let has_items = matches!(json.get("items"), Some(Value::Array(_) | Value::Null));
    let Some(kind) = of_items.filter(|kind| kind.is_empty() || has_items) else {
        return vec![json];
    };
    let Value::Array(mut items) = json["items"].take() else { return Vec::new() };
    for item in items.iter_mut().filter_map(Value::as_object_mut) {
        if !item.contains_key("kind") && !item.contains_key("apiVersion") {
            item.insert("kind".to_owned(), kind.clone().into());
            item.insert("apiVersion".to_owned(), json["apiVersion"].clone());
        }
    }
    items.into_iter().flat_map(taken_apart).collect()
}

/// Puts an object where it lives: the release's namespace unless it names one, none for cluster-wide kinds. A kind
/// that is not served yet is what its definition among `objects` says, else namespaced.
pub(super) fn placed(objects: Vec<Object>, namespace: &str, kinds: &Kinds) -> Vec<Object> {
    let defined: Vec<_> = objects.iter().filter_map(definition).collect();
    let place = |object: Object| {
        let reference = object.reference();
        let served = kinds.find(&reference.api_version, &reference.kind).map(|kind| kind.namespaced);
        let defined =
            defined.iter().find(|(group, kind, _)| reference.group() == group && reference.kind == *kind);
        let namespaced = served.or_else(|| defined.map(|(_, _, namespaced)| *namespaced)).unwrap_or(true);
        match reference.namespace.clone() {
            _ if !namespaced => object.in_namespace(None),
            Some(_) => object,
            None => object.in_namespace(Some(namespace)),
        }
    };
    objects.into_iter().map(place).collect()
}

/// Neighbours of one kind, in order: a group is applied at once, and before the next.
pub(super) fn groups<T>(items: Vec<T>, object: impl Fn(&T) -> &Object) -> Vec<Vec<T>> {
    let mut groups: Vec<Vec<T>> = Vec::new();
    for item in items {
        let kind = &object(&item).reference().kind;
        match groups.last_mut() {
            Some(group) if object(&group[0]).reference().kind == *kind => group.push(item),
            Some(_) | None => groups.push(vec![item]),
        }
    }
    groups
}

/// Whether an object defines a kind.
pub(super) fn is_definition(reference: &Reference) -> bool {
    reference.kind == "CustomResourceDefinition" && reference.group() == "apiextensions.k8s.io"
}

/// Whether an object goes by itself: a Job with a time to live is deleted once it has ended, and is not to be made again.
pub(super) fn deletes_itself(object: &Object) -> bool {
    let reference = object.reference();
    let is_job = reference.kind == "Job" && reference.group() == "batch";
    is_job && object.at(&["spec", "ttlSecondsAfterFinished"]).is_some_and(Value::is_number)
}

/// Group, kind and scope that a definition makes known.
pub(super) fn definition(object: &Object) -> Option<(String, String, bool)> {
    if !is_definition(object.reference()) {
        return None;
    }
    let group = object.text_at(&["spec", "group"])?.to_owned();
    let kind = object.text_at(&["spec", "names", "kind"])?.to_owned();
    Some((group, kind, object.text_at(&["spec", "scope"]) == Some("Namespaced")))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test fails by panicking")]
    use super::*;

    fn owner() -> Owner {
        Owner { release: "web".to_owned(), namespace: "apps".to_owned() }
    }

    #[test]
    fn documents_of_comments_and_lists_are_taken_apart() {
        let text = "---\n# Source: a\n---\n# only a comment\n---\napiVersion: v1\nkind: List\nitems:\n- apiVersion: v1\n  \
                    kind: ConfigMap\n  metadata: {name: a}\n---\napiVersion: v1\nkind: Secret\nmetadata: {name: b}\n";
        let names: Vec<_> =
            read("a", text).unwrap().iter().map(|object| object.reference().to_string()).collect();
        assert_eq!(names, ["ConfigMap a", "Secret b"]);
    }

    #[test]
    fn lists_of_one_kind_and_lists_in_lists_are_taken_apart_too() {
        let text = "{apiVersion: v1, kind: List, items: [{apiVersion: v1, kind: ConfigMapList, items: [metadata: {name: a}]}]}\n\
                    --- {apiVersion: v1, kind: SecretList, items: null}\n\
                    --- {apiVersion: x.y/v1, kind: AllowList, metadata: {name: b}, items: {c: d}}\n";
        let names: Vec<_> =
            read("a", text).unwrap().iter().map(|object| object.reference().to_string()).collect();
        assert_eq!(names, ["ConfigMap a", "AllowList b"]);
    }

    #[test]
    fn an_object_in_json_may_have_all_its_escapes() {
        let text = r#"{"apiVersion": "x.y\/v1", "kind": "Widget", "metadata": {"name": "a"}}"#;
        assert_eq!(read("a", text).unwrap()[0].reference().api_version, "x.y/v1");
    }

    #[test]
    fn a_foreign_object_is_refused_and_our_own_is_not() {
        let object = read("a", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: apps}")
            .unwrap()
            .remove(0);
        let foreign = owner().objection(&object).unwrap();
        assert_eq!(foreign, "ConfigMap apps/a was made by someone else");
        let managed = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "managedFields": [
            {"manager": "argocd", "operation": "Apply", "time": "2026-01-02T00:00:00Z"},
            {"manager": "kubectl-create", "operation": "Update", "time": "2026-01-01T00:00:00Z"},
            {"manager": "kubelet", "operation": "Update", "time": "2026-01-03T00:00:00Z", "subresource": "status"}]}});
        let foreign = owner().objection(&Object::new(managed).unwrap()).unwrap();
        assert_eq!(foreign, "Pod a was made by someone else (\"argocd\" wrote it last)");
        let marked = owner().mark(object);
        assert_eq!(owner().objection(&marked), None);
        let other = Owner { release: "api".to_owned(), namespace: "apps".to_owned() };
        assert_eq!(
            other.objection(&marked).unwrap(),
            "ConfigMap apps/a belongs to release web in namespace apps"
        );
    }

    #[test]
    fn a_kind_that_the_chart_itself_defines_is_placed_by_its_definition() {
        let text = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {name: w.x.y}\n\
                    spec: {group: x.y, scope: Cluster, names: {kind: Widget}}\n---\napiVersion: x.y/v1\nkind: Widget\n\
                    metadata: {name: a}\n---\napiVersion: x.y/v1\nkind: Other\nmetadata: {name: b}\n";
        let placed = placed(read("a", text).unwrap(), "apps", &Kinds::default());
        assert_eq!(placed[1].reference().namespace, None);
        assert_eq!(placed[2].reference().namespace.as_deref(), Some("apps"));
    }

    #[test]
    fn what_is_left_of_an_object_that_is_to_go_is_read_as_that_object() {
        let text = "apiVersion: v1\nkind: Secret\nmetadata: {name: a, namespace: x}\nstringData: {password: hunter2}\n---\n\
                    apiVersion: v1\nkind: Namespace\nmetadata: {name: b, annotations: {helm.sh/resource-policy: keep}}\n";
        let objects = read("a", text).unwrap();
        let traces: String = objects.iter().map(trace).collect();
        assert!(!traces.contains("hunter2"), "{traces}");
        let told = |objects: &[Object]| -> Vec<_> {
            objects.iter().map(|object| (object.reference().clone(), is_kept(object))).collect()
        };
        assert_eq!(told(&read("b", &traces).unwrap()), told(&objects));
    }

    #[test]
    fn groups_follow_the_order_of_kinds() {
        let text = "apiVersion: v1\nkind: A\nmetadata: {name: a}\n---\napiVersion: v1\nkind: A\nmetadata: {name: b}\n---\n\
                    apiVersion: v1\nkind: B\nmetadata: {name: c}\n";
        let sizes: Vec<_> = groups(read("a", text).unwrap(), |object| object).iter().map(Vec::len).collect();
        assert_eq!(sizes, [2, 1]);
    }
}
