//! What changes in a Kubernetes object, field by field, told without its secrets.

use std::fmt;

use serde_json::{Map, Value};

use super::secrets::{LAST_APPLIED, Naming, SENSITIVE, Secrets, follows_a_flag};

/// How much of a value is shown.
const LONGEST: usize = 60;

/// A step from a value into it.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Step {
    /// A field of a mapping.
    Field(String),
    /// The item of a list whose `name` is this.
    Named(String),
    /// The item of a list at this place, counted from 0.
    At(usize),
}

/// A field that differs. What is not there is `None`.
#[derive(Debug, Clone, PartialEq)]
pub struct FieldChange {
    path: Vec<Step>,
    before: Option<Value>,
    after: Option<Value>,
    /// Whether it is the value of a flag that names a secret.
    follows_a_flag: bool,
}

/// What is not part of what somebody wants of an object: the server keeps it.
const KEPT_BY_THE_SERVER: [&str; 6] =
    ["creationTimestamp", "generation", "managedFields", "resourceVersion", "selfLink", "uid"];

/// The fields in which two forms of an object differ, its status and what the server keeps left out.
#[must_use]
pub fn between(before: &Value, after: &Value) -> Vec<FieldChange> {
    let mut changes = Vec::new();
    fields(&mut Vec::new(), before, after, &mut changes);
    changes.retain(|change| !is_kept_by_the_server(&change.path));
    changes
}

fn is_kept_by_the_server(path: &[Step]) -> bool {
    let field = |place: usize| match path.get(place) {
        Some(Step::Field(name)) => name.as_str(),
        Some(Step::Named(_) | Step::At(_)) | None => "",
    };
    field(0) == "status" || (field(0) == "metadata" && KEPT_BY_THE_SERVER.contains(&field(1)))
}

fn fields(path: &mut Vec<Step>, before: &Value, after: &Value, changes: &mut Vec<FieldChange>) {
    match (before, after) {
        (Value::Object(old), Value::Object(new)) => mappings(path, old, new, changes),
        (Value::Array(old), Value::Array(new)) => lists(path, old, new, changes),
        (old, new) if is_same(old, new) => {}
        (old, new) => push(path, Some(old), Some(new), changes),
    }
}

/// Numbers are compared as such: JSON has no form of its own for whole ones.
fn is_same(old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Number(old), Value::Number(new)) => old == new || old.as_f64() == new.as_f64(),
        (old, new) => old == new,
    }
}

fn push(path: &[Step], before: Option<&Value>, after: Option<&Value>, changes: &mut Vec<FieldChange>) {
    changes.push(FieldChange {
        path: path.to_vec(),
        before: before.cloned(),
        after: after.cloned(),
        follows_a_flag: false,
    });
}

fn mappings(
    path: &mut Vec<Step>,
    old: &Map<String, Value>,
    new: &Map<String, Value>,
    changes: &mut Vec<FieldChange>,
) {
    let mut keys: Vec<_> = old.keys().chain(new.keys().filter(|key| !old.contains_key(*key))).collect();
    keys.sort();
    for key in keys {
        path.push(Step::Field(key.clone()));
        either(path, old.get(key), new.get(key), changes);
        path.pop();
    }
}

fn either(path: &mut Vec<Step>, old: Option<&Value>, new: Option<&Value>, changes: &mut Vec<FieldChange>) {
    match (old, new) {
        (Some(old), Some(new)) => fields(path, old, new, changes),
        // What is null is not set.
        (None | Some(Value::Null), None | Some(Value::Null)) => {}
        (old, new) => push(path, old, new, changes),
    }
}

fn lists(path: &mut Vec<Step>, old: &[Value], new: &[Value], changes: &mut Vec<FieldChange>) {
    if let (Some(before), Some(after)) = (names(old), names(new)) {
        let all = before.iter().chain(after.iter().filter(|name| !before.contains(*name)));
        for name in all {
            let item = |names: &[&str], items: &[Value]| {
                names.iter().position(|other| other == name).and_then(|place| items.get(place).cloned())
            };
            path.push(Step::Named((*name).to_owned()));
            either(path, item(&before, old).as_ref(), item(&after, new).as_ref(), changes);
            path.pop();
        }
        return;
    }
    for place in 0..old.len().max(new.len()) {
        let known = changes.len();
        path.push(Step::At(place));
        either(path, old.get(place), new.get(place), changes);
        path.pop();
        if follows_a_flag(old, place) || follows_a_flag(new, place) {
            changes[known..].iter_mut().for_each(|change| change.follows_a_flag = true);
        }
    }
}

/// The names of a list's items, where each has one of its own.
fn names(items: &[Value]) -> Option<Vec<&str>> {
    let names: Vec<&str> =
        items.iter().map(|item| item.get("name").and_then(Value::as_str)).collect::<Option<_>>()?;
    let is_unique = names.iter().enumerate().all(|(place, name)| !names[..place].contains(name));
    is_unique.then_some(names)
}

impl FieldChange {
    /// The change of an object of this kind in a line, without what may be secret: `secrets` are those of its release.
    #[must_use]
    pub fn line(&self, kind: &str, secrets: &Secrets) -> String {
        let is_secret = self.may_hold_a_secret(kind, secrets);
        let show = |value: &Value| if is_secret { SENSITIVE.to_owned() } else { shown(value) };
        let place = Place(&self.path);
        match (&self.before, &self.after) {
            // Files mostly differ behind what is shown of them.
            (Some(whole @ Value::String(before)), Some(other @ Value::String(after)))
                if !is_secret && shown(whole) == shown(other) =>
            {
                let lines = before.split_inclusive('\n').zip(after.split_inclusive('\n'));
                format!(
                    "{place}: changes, first in its line {}",
                    lines.take_while(|(old, new)| old == new).count() + 1
                )
            }
            (Some(before), Some(after)) => format!("{place}: {} -> {}", show(before), show(after)),
            (None, Some(after)) => format!("{place}: set to {}", show(after)),
            (Some(before), None) => format!("{place}: was {}, is unset", show(before)),
            (None, None) => place.to_string(),
        }
    }

    /// The contents of Secrets, wherever they stand; values of containers' environments; what stands under the name of a
    /// secret or after a flag of such a name; and wholes that may contain one of these.
    fn may_hold_a_secret(&self, kind: &str, secrets: &Secrets) -> bool {
        let fields: Vec<&str> = self
            .path
            .iter()
            .filter_map(|step| match step {
                Step::Field(name) => Some(name.as_str()),
                Step::Named(_) | Step::At(_) => None,
            })
            .collect();
        let in_secret = kind == "Secret" && matches!(fields.first(), Some(&("data" | "stringData")));
        let applied = fields.contains(&LAST_APPLIED);
        let in_environment = fields.contains(&"env") && fields.last() != Some(&"name");
        let mut item = None;
        let naming = self.path.iter().fold(Naming::Plain, |naming, step| match step {
            Step::Field(field) => naming.below(field, item.take()),
            Step::Named(name) => {
                item = Some(name.as_str());
                naming
            }
            Step::At(_) => naming,
        });
        let holds = |value: &Option<Value>| value.as_ref().is_some_and(|value| secrets.are_in(value, naming));
        let is_known = in_secret || applied || in_environment || self.follows_a_flag;
        is_known || holds(&self.before) || holds(&self.after)
    }
}

fn shown(value: &Value) -> String {
    let text = value.to_string();
    if text.chars().count() <= LONGEST {
        return text;
    }
    let start: String = text.chars().take(LONGEST).collect();
    format!("{start}…")
}

struct Place<'path>(&'path [Step]);

impl fmt::Display for Place<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (place, step) in self.0.iter().enumerate() {
            match step {
                Step::Field(name) if name.contains(['.', '/', '"']) => write!(f, "[{name:?}]")?,
                Step::Field(name) if place == 0 => f.write_str(name)?,
                Step::Field(name) => write!(f, ".{name}")?,
                Step::Named(name) => write!(f, "[{name}]")?,
                Step::At(index) => write!(f, "[{index}]")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn lines(kind: &str, before: &Value, after: &Value) -> Vec<String> {
        between(before, after).iter().map(|change| change.line(kind, &Secrets::default())).collect()
    }

    #[test]
    fn each_field_is_told_where_it_stands() {
        let before = json!({"spec": {"replicas": 1, "template": {"spec": {"containers": [
            {"name": "a", "image": "x:1", "args": ["--one"]}, {"name": "b"}]}}},
            "metadata": {"annotations": {"checksum/config": "1"}}});
        let after = json!({"spec": {"replicas": 2.0, "paused": true, "template": {"spec": {"containers": [
            {"name": "c"}, {"name": "a", "image": "x:2", "args": ["--one", "--two"]}]}}},
            "metadata": {"annotations": {"checksum/config": "2"}}});
        assert_eq!(
            lines("Deployment", &before, &after),
            [
                "metadata.annotations[\"checksum/config\"]: \"1\" -> \"2\"",
                "spec.paused: set to true",
                "spec.replicas: 1 -> 2.0",
                "spec.template.spec.containers[a].args[1]: set to \"--two\"",
                "spec.template.spec.containers[a].image: \"x:1\" -> \"x:2\"",
                "spec.template.spec.containers[b]: was {\"name\":\"b\"}, is unset",
                "spec.template.spec.containers[c]: set to {\"name\":\"c\"}",
            ]
        );
    }

    #[test]
    fn what_the_server_keeps_and_what_is_null_is_no_change() {
        let before = json!({"metadata": {"uid": "a", "generation": 1, "labels": null}, "status": {"a": 1}, "spec": {"n": 1}});
        let after = json!({"metadata": {"resourceVersion": "5", "managedFields": []}, "spec": {"n": 1.0}});
        assert_eq!(lines("ConfigMap", &before, &after), [""; 0]);
    }

    #[test]
    fn secrets_are_never_shown_and_what_is_none_is() {
        let planted = "hunter2";
        let pod = |env: Value| json!({"spec": {"containers": [{"name": "a", "env": env}]}});
        let parameter =
            |value: &str| json!({"spec": {"parameters": [{"name": "adminPassword", "value": value}]}});
        let hidden = [
            ("Secret", json!({"data": {"a": "x"}}), json!({"data": {"a": planted}})),
            ("Secret", json!({}), json!({"stringData": {"a": planted}})),
            ("Pod", pod(json!([{"name": "A", "value": "x"}])), pod(json!([{"name": "A", "value": planted}]))),
            ("Pod", pod(json!([])), pod(json!([{"name": "A", "value": planted}]))),
            ("Pod", json!({}), pod(json!([{"name": "A", "value": planted}]))),
            ("ConfigMap", json!({}), json!({"metadata": {"annotations": {LAST_APPLIED: planted}}})),
            ("Widget", parameter("x"), parameter(planted)),
            ("Widget", json!({}), parameter(planted)),
        ];
        for (kind, before, after) in hidden {
            for (before, after) in [(&before, &after), (&after, &before)] {
                let said = lines(kind, before, after).join("\n");
                assert!(said.contains(SENSITIVE) && !said.contains(planted), "{said}");
            }
        }
        let said = lines("ConfigMap", &json!({"data": {"a": "x"}}), &json!({"data": {"a": "harmless"}}));
        assert_eq!(said, ["data.a: \"x\" -> \"harmless\""]);
    }

    #[test]
    fn a_secret_of_the_release_is_hidden_wherever_the_chart_puts_it() {
        let mut secrets = Secrets::of_values(&json!({"login": {"password": "hunter2"}}));
        secrets.add_object(&json!({"kind": "Secret", "data": {"a": "c3dvcmRmaXNo"}}));
        let before = json!({"data": {"a": "x", "url": "x"}, "spec": {
            "args": ["--v=2", "--user", "me", "--token", "old"], "replicas": 1, "auth": {"apiKey": "old"}}});
        let after = json!({"data": {"a": "is hunter2", "url": "http://swordfish.example", "sizes": "big"}, "spec": {
            "args": ["--v=3", "--user", "you", "--token", "new"], "replicas": 2, "auth": {"apiKey": "new"},
            "tolerations": [{"key": "a", "operator": "Exists"}], "connection": "amqp://u:p@queue"}});
        let lines: Vec<_> =
            between(&before, &after).iter().map(|change| change.line("Widget", &secrets)).collect();
        assert_eq!(
            lines,
            [
                "data.a: (sensitive) -> (sensitive)",
                "data.sizes: set to \"big\"",
                "data.url: (sensitive) -> (sensitive)",
                "spec.args[0]: \"--v=2\" -> \"--v=3\"",
                "spec.args[2]: \"me\" -> \"you\"",
                "spec.args[4]: (sensitive) -> (sensitive)",
                "spec.auth.apiKey: (sensitive) -> (sensitive)",
                "spec.connection: set to (sensitive)",
                "spec.replicas: 1 -> 2",
                "spec.tolerations: set to [{\"key\":\"a\",\"operator\":\"Exists\"}]",
            ]
        );
    }

    #[test]
    fn of_a_file_that_begins_as_before_the_first_line_that_differs_is_named() {
        let with = |end: &str| json!({"data": {"a": format!("{}{end}\n", "the same\n".repeat(20))}});
        assert_eq!(lines("ConfigMap", &with("old"), &with("new")), ["data.a: changes, first in its line 21"]);
    }

    #[test]
    fn long_values_are_cut() {
        let said = lines("ConfigMap", &json!({}), &json!({"data": {"a": "ä".repeat(500)}})).join("");
        assert!(said.chars().count() < 100 && said.ends_with('…'), "{said}");
    }
}
