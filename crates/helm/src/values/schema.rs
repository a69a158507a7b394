//! `values.schema.json`: what a chart demands of its values.
//!
//! A schema may refer to others by URL, which Helm fetches. Nothing is fetched here: a chart says which it lacks
//! ([`Chart::missing_schemas`]), and is given them ([`Chart::add_schema`]).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use jsonschema::{Keyword, Retrieve, Uri, ValidationError, Validator};
use serde_json::{Map, Value as Json};

use super::tree::{Table, Tree, table_to_json};
use crate::chart::Chart;
use crate::effort;
use crate::render::Error;

/// How the values break the schemas, a chart and its violations at a time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violations(String);

impl fmt::Display for Violations {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

/// Schemas from elsewhere, by their URLs without a fragment.
pub(crate) type Schemas = Arc<BTreeMap<String, Json>>;

/// The scheme of references that name no place: a chart holds one schema, so nothing is there.
const NOWHERE: &str = "json-schema";

impl Chart {
    /// The URLs of the schemas that those of the chart and its sub-charts refer to and that it was not given.
    ///
    /// A schema that is given may refer to others: ask until nothing is missing. One that cannot be had may be replaced
    /// by `true`, which allows everything; rendering ends with [`Error::MissingSchemas`] otherwise.
    ///
    /// ```
    /// # fn fetch(url: &str) -> Option<serde_json::Value> { None }
    /// # fn complete(chart: &mut helm::Chart) {
    /// loop {
    ///     let missing = chart.missing_schemas();
    ///     if missing.is_empty() {
    ///         break;
    ///     }
    ///     for url in missing {
    ///         let schema = fetch(&url).unwrap_or(serde_json::Value::Bool(true));
    ///         chart.add_schema(&url, schema);
    ///     }
    /// }
    /// # }
    /// ```
    #[must_use]
    pub fn missing_schemas(&self) -> BTreeSet<String> {
        fn collect(chart: &Chart, schemas: &Schemas, missing: &mut BTreeSet<String>) {
            if let Some(schema) = &chart.schema
                && serde_json::from_slice(schema).is_ok_and(|schema| may_refer_outside(&schema))
                && let Err(Unusable::Missing(urls)) = compile(schema, schemas)
            {
                missing.extend(urls);
            }
            chart.dependencies.iter().for_each(|subchart| collect(subchart, schemas, missing));
        }
        let mut missing = BTreeSet::new();
        collect(self, &self.schemas, &mut missing);
        missing
    }

    /// Gives the chart, and with it its sub-charts, the schema that is at a URL.
    pub fn add_schema(&mut self, url: &str, schema: Json) {
        let url = url.split_once('#').map_or(url, |(document, _)| document);
        Arc::make_mut(&mut self.schemas).insert(url.to_owned(), schema);
    }
}

/// Checks the coalesced values against the schemas of the chart and its sub-charts.
pub(crate) fn validate(chart: &Chart, values: &Table) -> Result<(), Error> {
    let mut found = Found::default();
    found.collect(chart, &chart.schemas, values);
    if !found.missing.is_empty() {
        return Err(Error::MissingSchemas(found.missing.into_iter().collect()));
    }
    if found.text.is_empty() { Ok(()) } else { Err(Error::Schema(Violations(found.text))) }
}

#[derive(Default)]
struct Found {
    text: String,
    missing: BTreeSet<String>,
}

impl Found {
    fn collect(&mut self, chart: &Chart, schemas: &Schemas, values: &Table) {
        if let Some(schema) = &chart.schema {
            let violations = match compile(schema, schemas) {
                Ok(validator) => violations(&validator, values),
                Err(Unusable::Missing(urls)) => {
                    self.missing.extend(urls);
                    String::new()
                }
                Err(Unusable::Broken(why)) => why,
            };
            if !violations.is_empty() {
                self.text.push_str(&format!("{}:\n{violations}", chart.metadata.name));
            }
        }
        for subchart in &chart.dependencies {
            if let Some(Tree::Map(values)) = values.get(&subchart.metadata.name) {
                self.collect(subchart, schemas, values);
            }
        }
    }
}

/// A line for each violation, without the values themselves: they may be secret.
fn violations(validator: &Validator, values: &Table) -> String {
    let line = |error: ValidationError<'_>| format!("- at '{}': {}\n", error.instance_path(), error.masked());
    validator.iter_errors(&table_to_json(values)).map(line).collect()
}

/// Why a schema cannot be used.
enum Unusable {
    /// It refers to these, which are not there.
    Missing(BTreeSet<String>),
    /// It is none; the text is a line.
    Broken(String),
}

/// The keyword that is put into every part of a schema. Parts that refer to others twice are small, and holding values
/// against them may take longer than the earth has.
const STEP: &str = "helm:step";

/// Where an object is no part of a schema.
const DATA: [&str; 6] = ["$vocabulary", "const", "default", "dependentRequired", "enum", "examples"];

/// Where an object's keys are names that the schema's author chose, and its values are parts of the schema.
const NAMED: [&str; 6] =
    ["$defs", "definitions", "dependencies", "dependentSchemas", "patternProperties", "properties"];

/// The drafts of JSON Schema by their own names, the newest first. They are known without being fetched.
const DRAFTS: [&str; 5] = [
    "https://json-schema.org/draft/2020-12/schema",
    "https://json-schema.org/draft/2019-09/schema",
    "http://json-schema.org/draft-07/schema",
    "http://json-schema.org/draft-06/schema",
    "http://json-schema.org/draft-04/schema",
];

/// The draft that Helm takes a URL for: under either scheme, and the newest where it names none.
fn draft(url: &str) -> Option<&'static str> {
    fn place(url: &str) -> &str {
        url.trim_start_matches("https://").trim_start_matches("http://").trim_end_matches('#')
    }
    DRAFTS.into_iter().find(|draft| [place(draft), "json-schema.org/schema"].contains(&place(url)))
}

/// Whether a schema has to be compiled to learn what it lacks. That takes a quarter of a rendering, and few name any other.
fn may_refer_outside(schema: &Json) -> bool {
    let leads_out = |(key, part): (&String, &Json)| match (key.as_str(), part.as_str()) {
        ("$schema" | "$ref" | "$dynamicRef" | "$recursiveRef", Some(url)) => {
            !url.starts_with('#') && draft(url).is_none()
        }
        _ => may_refer_outside(part),
    };
    schema.as_object().is_some_and(|entries| entries.iter().any(leads_out))
        || schema.as_array().is_some_and(|parts| parts.iter().any(may_refer_outside))
}

/// Has each part count its steps, and name drafts as the library knows them.
fn prepare(schema: &mut Json, keys_are_names: bool) {
    if let Json::Object(entries) = schema {
        for (key, part) in entries.iter_mut() {
            if keys_are_names {
                prepare(part, false);
            } else if matches!(key.as_str(), "$schema" | "$ref")
                && let Some(draft) = part.as_str().and_then(draft)
            {
                *part = draft.into();
            } else if !DATA.contains(&key.as_str()) {
                prepare(part, NAMED.contains(&key.as_str()));
            }
        }
        if !keys_are_names {
            entries.insert(STEP.to_owned(), Json::Object(Map::new()));
        }
    } else if let Json::Array(parts) = schema {
        parts.iter_mut().for_each(|part| prepare(part, false));
    }
}

struct Step;

impl Step {
    fn take() {
        // The library has no other way to stop.
        if let Err(problem) = effort::spend(2 * effort::VALUE) {
            std::panic::resume_unwind(Box::new(Error::Schema(Violations(format!("{problem}\n")))));
        }
    }
}

impl<'value> Keyword<'value> for Step {
    fn validate(&self, _: &'value Json) -> Result<(), ValidationError<'value>> {
        Self::take();
        Ok(())
    }

    fn is_valid(&self, _: &'value Json) -> bool {
        Self::take();
        true
    }
}

fn compile(schema: &[u8], schemas: &Schemas) -> Result<Validator, Unusable> {
    let mut schema: Json = serde_json::from_slice(schema)
        .map_err(|error| Unusable::Broken(format!("the schema is not JSON: {error}\n")))?;
    prepare(&mut schema, false);
    let missing = Arc::default();
    let given = Given { schemas: Arc::clone(schemas), missing: Arc::clone(&missing) };
    let options = jsonschema::options().with_retriever(given);
    let built = options.with_keyword(STEP, |_, _, _| Ok(Box::new(Step))).build(&schema);
    let missing = std::mem::take(&mut *missing.lock().unwrap_or_else(PoisonError::into_inner));
    if !missing.is_empty() {
        return Err(Unusable::Missing(missing));
    }
    built.map_err(|error| Unusable::Broken(format!("the schema cannot be used: {error}\n")))
}

/// References outside the schema: to what was given, and to URNs, which allow everything where nobody knows them, as in
/// Helm.
struct Given {
    schemas: Schemas,
    missing: Arc<Mutex<BTreeSet<String>>>,
}

impl Retrieve for Given {
    fn retrieve(&self, uri: &Uri<String>) -> Result<Json, Box<dyn std::error::Error + Send + Sync>> {
        if let Some(schema) = self.schemas.get(uri.as_str()) {
            let mut schema = schema.clone();
            prepare(&mut schema, false);
            return Ok(schema);
        }
        let scheme = uri.scheme().as_str();
        if scheme == NOWHERE {
            return Err(format!("it refers to a file beside it, {}, and has none", uri.path()).into());
        }
        if scheme != "urn" {
            self.missing.lock().unwrap_or_else(PoisonError::into_inner).insert(uri.as_str().to_owned());
        }
        // Allows everything, so that all that is missing is found at once.
        Ok(Json::Bool(true))
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;
    use crate::Values;

    fn chart(schema: &str) -> Chart {
        let files = [("Chart.yaml", "name: c\nversion: 1.0.0"), ("values.schema.json", schema)];
        let files: BTreeMap<_, _> =
            files.iter().map(|(name, text)| ((*name).to_owned(), text.as_bytes().to_vec())).collect();
        Chart::from_files(files).unwrap()
    }

    fn violations(schema: &str, values: &str) -> String {
        of(&chart(schema), values)
    }

    fn of(chart: &Chart, values: &str) -> String {
        match validate(chart, &Values::from_yaml(values).unwrap().0) {
            Ok(()) => String::new(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn violations_name_the_chart_and_the_path() {
        let text = violations(
            r#"{"properties": {"a": {"properties": {"b": {"type": "integer"}}}}}"#,
            "a: {b: hunter2}",
        );
        assert!(text.contains("c:\n- at '/a/b': ") && !text.contains("hunter2"), "{text}");
    }

    #[test]
    fn all_parts_of_a_schema_are_counted_whatever_they_are_called() {
        let mut schema = json!({
            "$defs": {"default": {"allOf": [{"type": "string"}]}},
            "properties": {"enum": {"properties": {"const": true, "properties": {"type": "string"}}}},
            "default": {"type": "string"},
        });
        prepare(&mut schema, false);
        let counted = |place: &str| schema.pointer(place).and_then(|part| part.get(STEP)).is_some();
        for part in [
            "",
            "/$defs/default",
            "/$defs/default/allOf/0",
            "/properties/enum",
            "/properties/enum/properties/properties",
        ] {
            assert!(counted(part), "{part}");
        }
        for other in ["/$defs", "/properties", "/properties/enum/properties", "/default"] {
            assert!(!counted(other), "{other}");
        }
    }

    #[test]
    fn only_a_schema_that_names_another_is_compiled_to_learn_what_it_lacks() {
        assert!(!may_refer_outside(&json!({"$schema": DRAFTS[2], "items": {"$ref": "#/definitions/a"}})));
        assert!(may_refer_outside(&json!({"$schema": "https://example.com/own-draft"})));
        assert!(may_refer_outside(&json!({"properties": {"$ref": {"anyOf": [{"$ref": "other.json"}]}}})));
    }

    #[test]
    fn whole_floats_are_integers() {
        assert_eq!(violations(r#"{"properties": {"a": {"type": "integer"}}}"#, "a: 3"), "");
    }

    #[test]
    fn what_a_schema_refers_to_is_asked_for_until_it_is_there() {
        let mut chart = chart(
            r#"{"properties": {"a": {"$ref": "https://example.com/x.json#/definitions/a"}, "b": {"$ref": "urn:x:y"}}}"#,
        );
        assert_eq!(chart.missing_schemas(), ["https://example.com/x.json".to_owned()].into());
        assert!(matches!(
            validate(&chart, &Table::new()),
            Err(Error::MissingSchemas(urls)) if urls == ["https://example.com/x.json"]
        ));
        chart.add_schema("https://example.com/x.json", json!({"definitions": {"a": {"$ref": "y.json"}}}));
        assert_eq!(chart.missing_schemas(), ["https://example.com/y.json".to_owned()].into());
        chart.add_schema("https://example.com/y.json#", json!({"type": "integer"}));
        assert_eq!(chart.missing_schemas(), BTreeSet::new());
        assert_eq!(of(&chart, "a: 3\nb: x"), "");
        assert!(of(&chart, "a: x").contains("c:\n- at '/a': "));
    }

    #[test]
    fn a_schema_that_cannot_be_had_may_be_replaced_by_one_that_allows_everything() {
        let mut chart = chart(r#"{"$ref": "https://example.com/x.json"}"#);
        chart.add_schema("https://example.com/x.json", Json::Bool(true));
        assert_eq!(of(&chart, "a: 3"), "");
    }

    #[test]
    fn a_schema_that_is_no_json_is_an_error() {
        assert!(violations("{", "a: 3").contains("not JSON"));
    }
}
