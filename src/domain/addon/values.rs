//! Values of a chart, before a chart is there: the user's YAML, laid over the product's own values as
//! `helm install -f ours.yaml -f theirs.yaml` would.

use serde_json::{Map, Number, Value};

/// Values that cannot be used. Completes "failed to …".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ValuesError {
    /// No YAML.
    #[error("read the values")]
    Yaml(#[from] yaml::Error),
    /// YAML, and something else than a mapping.
    #[error("read the values: expected a mapping of chart values, got a {0}")]
    NotAMapping(&'static str),
    /// A value that JSON, in which Helm and Kubernetes keep them, cannot hold.
    #[error("read the values: {0} has no form in JSON")]
    NotJson(String),
}

/// Reads the user's values; an empty text is an empty mapping. Scalars are typed as Helm types them, and of several
/// documents the later ones are laid over the earlier.
///
/// # Errors
/// [`ValuesError`] with the place of what is wrong.
pub fn parse(text: &str) -> Result<Value, ValuesError> {
    let mut values = Value::Object(Map::new());
    for document in yaml::parse_documents(text, yaml::Typing::V2)? {
        let value = document.root.into_value();
        if value.as_mapping().is_some() {
            values = merge(values, json(value)?);
        } else if value != yaml::Value::Null {
            return Err(ValuesError::NotAMapping(value.kind()));
        }
    }
    Ok(values)
}

/// The value as JSON, keeping the order of keys. Keys that are no text become text as Go's YAML library makes them.
///
/// # Errors
/// [`ValuesError::NotJson`] for infinities, NaN and keys without a text form.
pub fn json(value: yaml::Value) -> Result<Value, ValuesError> {
    let value = value.with_string_keys().map_err(|error| ValuesError::NotJson(error.to_string()))?;
    convert(value)
}

/// Lays `over` onto `base`: mappings are merged, everything else is replaced. A null in `over` stays: it tells Helm
/// to drop the chart's own value.
#[must_use]
pub fn merge(base: Value, over: Value) -> Value {
    match (base, over) {
        (Value::Object(mut base), Value::Object(over)) => {
            for (key, value) in over {
                let merged = match base.remove(&key) {
                    Some(below) => merge(below, value),
                    None => value,
                };
                base.insert(key, merged);
            }
            Value::Object(base)
        }
        (_, over) => over,
    }
}

/// What has to be laid over `base` so that [`merge`] gives `whole`; what `base` has beyond it can't be taken away.
#[must_use]
pub fn beyond(base: &Value, whole: &Value) -> Map<String, Value> {
    let (Value::Object(base), Value::Object(whole)) = (base, whole) else { return Map::new() };
    let differing = whole.iter().filter(|(key, value)| base.get(*key) != Some(*value));
    differing
        .filter_map(|(key, value)| match base.get(key) {
            Some(below @ Value::Object(_)) if value.is_object() => {
                let inner = beyond(below, value);
                (!inner.is_empty()).then(|| (key.clone(), Value::Object(inner)))
            }
            Some(_) | None => Some((key.clone(), value.clone())),
        })
        .collect()
}

/// The text that `yamlencode` makes of these values, so that a configuration can say the same.
#[must_use]
pub fn as_encoded(values: &Map<String, Value>) -> String {
    let mut text = String::new();
    encode_entries(values, 0, &mut text);
    text
}

fn encode_entries(values: &Map<String, Value>, indent: usize, text: &mut String) {
    let mut sorted: Vec<_> = values.iter().collect();
    sorted.sort_by_key(|(key, _)| *key);
    for (index, (key, value)) in sorted.into_iter().enumerate() {
        if index > 0 || text.ends_with('\n') {
            text.push_str(&" ".repeat(indent));
        }
        text.push_str(&Value::from(key.as_str()).to_string());
        text.push(':');
        encode_value(value, indent, text);
    }
}

fn encode_value(value: &Value, indent: usize, text: &mut String) {
    if let Some(inner) = filled(value) {
        text.push('\n');
        encode_entries(inner, indent + 2, text);
    } else if let Some(items) = value.as_array().filter(|items| !items.is_empty()) {
        text.push('\n');
        for item in items {
            text.push_str(&" ".repeat(indent));
            text.push('-');
            if let Some(inner) = filled(item) {
                text.push(' ');
                encode_entries(inner, indent + 2, text);
            } else {
                encode_value(item, indent + 2, text);
            }
        }
    } else {
        text.push(' ');
        text.push_str(&value.to_string());
        text.push('\n');
    }
}

/// The entries of a map that has any.
fn filled(value: &Value) -> Option<&Map<String, Value>> {
    value.as_object().filter(|entries| !entries.is_empty())
}

fn convert(value: yaml::Value) -> Result<Value, ValuesError> {
    Ok(match value {
        yaml::Value::Null => Value::Null,
        yaml::Value::Bool(value) => Value::Bool(value),
        yaml::Value::Int(value) => Value::from(value),
        yaml::Value::Uint(value) => Value::from(value),
        yaml::Value::Float(value) => {
            Value::Number(Number::from_f64(value).ok_or_else(|| ValuesError::NotJson(value.to_string()))?)
        }
        yaml::Value::Timestamp(text) | yaml::Value::String(text) => Value::String(text),
        yaml::Value::Sequence(items) => {
            Value::Array(items.into_iter().map(convert).collect::<Result<_, _>>()?)
        }
        yaml::Value::Mapping(entries) => {
            let mut object = Map::new();
            for (key, value) in entries {
                let key = key
                    .as_str()
                    .map(str::to_owned)
                    .ok_or_else(|| ValuesError::NotJson(key.kind().to_owned()))?;
                object.insert(key, convert(value)?);
            }
            Value::Object(object)
        }
    })
}

/// The value at a path of keys.
pub(super) fn at<'value>(values: &'value Value, path: &str) -> Option<&'value Value> {
    path.split('.').try_fold(values, |value, key| value.get(key))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test fails by panicking")]
    use serde_json::json;

    use super::*;

    #[test]
    fn nothing_behind_the_first_document_is_lost() {
        let merged = parse("a: {b: 1, c: 1}\n---\n# nothing\n---\na: {c: 2}\n").unwrap();
        assert_eq!(merged.to_string(), r#"{"a":{"b":1,"c":2}}"#);
        assert!(matches!(parse("  a: 1\nb: 2\n"), Err(ValuesError::Yaml(yaml::Error { line: 2, .. }))));
    }

    #[test]
    fn the_users_values_win_key_by_key_and_lists_are_replaced() {
        let base = json!({"a": {"b": 1, "c": [1, 2]}, "d": true});
        let over = json!({"a": {"c": [3]}, "e": "x"});
        assert_eq!(merge(base, over), json!({"a": {"b": 1, "c": [3]}, "d": true, "e": "x"}));
    }

    #[test]
    fn what_was_laid_over_the_products_values_is_found_again() {
        let base = json!({"a": {"b": 1, "c": [1, 2]}, "d": true});
        for over in
            [json!({}), json!({"a": {"c": [3]}, "e": {"f": null}}), json!({"a": {"b": null}, "d": {"x": 1}})]
        {
            assert_eq!(Value::Object(beyond(&base, &merge(base.clone(), over.clone()))), over);
        }
    }

    #[test]
    fn values_are_written_as_yamlencode_writes_them() {
        let values =
            json!({"foo": [1, {"c": "d", "a": "b"}, 3], "bar": "baz", "x": {"y": {"z": true}, "e": {}}});
        let text = as_encoded(values.as_object().unwrap());
        assert_eq!(
            text,
            "\"bar\": \"baz\"\n\"foo\":\n- 1\n- \"a\": \"b\"\n  \"c\": \"d\"\n- 3\n\"x\":\n  \"e\": {}\n  \"y\":\n    \
             \"z\": true\n"
        );
        assert_eq!(parse(&text).unwrap(), values);
    }

    #[test]
    fn null_survives_so_that_helm_drops_the_default() {
        assert_eq!(merge(json!({"a": 1}), json!({"a": null})), json!({"a": null}));
    }

    #[test]
    fn scalars_are_typed_as_helm_types_them() {
        let values = parse("a: yes\nb: v1.2\nc: 012\nd: 1.5\n5: x\n").unwrap();
        assert_eq!(values, json!({"a": true, "b": "v1.2", "c": 10, "d": 1.5, "5": "x"}));
    }

    #[test]
    fn nothing_is_an_empty_mapping_and_a_list_is_refused() {
        assert_eq!(parse("").unwrap(), json!({}));
        assert_eq!(parse("# only a comment\n").unwrap(), json!({}));
        assert_eq!(parse("- a\n").unwrap_err(), ValuesError::NotAMapping("list"));
    }
}
