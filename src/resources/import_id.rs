//! What an import is told: the object's name, and where a thing that runs already is to be taken over from.

use std::collections::BTreeMap;

use crate::domain::names::Label;
use crate::plugin::Diagnostics;

/// `NAME`, or `NAME?key=value&key=value`; `%26` and the like stand for characters that mean something here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ImportId {
    /// The object's name.
    pub(super) name: String,
    given: BTreeMap<String, String>,
}

/// A longer text is taken for a file's content: the shortest talosconfig has about 2,000 characters in base64.
const LONGEST: usize = 1024;

impl ImportId {
    /// Reads the id of an import of `resource`, of which `example` shows the whole form.
    ///
    /// # Errors
    /// A key that is not among `known`, and what is no `key=value`. Values are not repeated: they may be secrets.
    pub(super) fn parse(
        resource: &str,
        id: &str,
        known: &[&str],
        example: &str,
    ) -> Result<Self, Diagnostics> {
        let refused = |why: String| {
            Diagnostics::error(
                format!("the id of this import of {resource} can't be read: {why}"),
                format!(
                    "Expected the name of an object that the inventory has, or, to take over what runs already, \
                     {example}. Nothing was changed."
                ),
            )
        };
        let (name, rest) = id.split_once('?').unwrap_or((id, ""));
        let mut given = BTreeMap::new();
        for pair in rest.split('&').filter(|pair| !pair.is_empty()) {
            let Some((key, value)) = pair.split_once('=') else {
                return Err(refused("a part after the `?` is no key=value".to_owned()));
            };
            if !known.contains(&key) {
                return Err(refused(format!("expected {} after the `?`, got {key:?}", known.join(", "))));
            }
            let value = decoded(value).ok_or_else(|| refused(format!("{key} has a % that is no code")))?;
            if value.is_empty() {
                return Err(refused(format!("{key} is empty")));
            }
            if value.len() > LONGEST || value.contains(['\n', '\0']) {
                return Err(refused(format!("{key} is no path but a content, which would be logged")));
            }
            drop(given.insert(key.to_owned(), value));
        }
        Ok(Self { name: name.to_owned(), given })
    }

    /// What a key says.
    pub(super) fn given(&self, key: &str) -> Option<&str> {
        self.given.get(key).map(String::as_str)
    }

    /// The name of something that is new to the inventory.
    ///
    /// # Errors
    /// A name that is no DNS label.
    pub(super) fn label(&self, what: &str) -> Result<Label, Diagnostics> {
        Label::parse(&self.name).map_err(|error| {
            Diagnostics::error(format!("{what} can't be imported by this name"), format!("{error}."))
        })
    }
}

fn decoded(text: &str) -> Option<String> {
    let mut bytes = Vec::new();
    let mut rest = text.bytes();
    while let Some(byte) = rest.next() {
        if byte != b'%' {
            bytes.push(byte);
            continue;
        }
        let digits = [rest.next()?, rest.next()?];
        bytes.push(u8::from_str_radix(std::str::from_utf8(&digits).ok()?, 16).ok()?);
    }
    String::from_utf8(bytes).ok()
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::*;

    fn parse(id: &str) -> Result<ImportId, Diagnostics> {
        ImportId::parse(
            "kontinuum_instance",
            id,
            &["address", "talosconfig"],
            "NAME?address=IP&talosconfig=PATH",
        )
    }

    #[test]
    fn a_name_alone_and_a_name_with_places_are_read() {
        assert_eq!(parse("a").unwrap().name, "a");
        let id = parse("a?address=10.0.0.1&talosconfig=~/my%26co%2Fconfig").unwrap();
        assert_eq!((id.name.as_str(), id.given("address")), ("a", Some("10.0.0.1")));
        assert_eq!(id.given("talosconfig"), Some("~/my&co/config"));
        assert_eq!(id.given("context"), None);
        assert!(parse("not a label").unwrap().label("it").is_err());
    }

    #[test]
    fn what_is_wrong_is_named_and_no_value_is_repeated() {
        for (id, why) in [
            ("a?adress=10.0.0.1", "expected address, talosconfig after the `?`, got \"adress\""),
            ("a?10.0.0.1", "is no key=value"),
            ("a?address=", "address is empty"),
            ("a?address=%4", "address has a % that is no code"),
            ("a?talosconfig=context: c\ncontexts: hunter2", "talosconfig is no path but a content"),
            (&format!("a?talosconfig={}", "hunter2".repeat(250)), "talosconfig is no path but a content"),
        ] {
            let said = parse(id).unwrap_err().to_string();
            assert!(said.contains(why) && said.contains("NAME?address=IP&talosconfig=PATH"), "{said}");
            assert!(!said.contains("hunter2"), "{said}");
        }
    }
}
