//! The type of a scalar, by how it is written and by its tag.

use crate::resolve::old_boolean;
use crate::{Problem, Scalar, Typing, Value, resolve};

/// How YAML's own tags begin, for which `!!` stands.
pub(super) const OWN: &str = "tag:yaml.org,2002:";

/// A scalar with its value; `tag` is written out in full.
pub(super) fn scalar(
    text: String,
    plain: bool,
    tag: Option<&str>,
    typing: Typing,
) -> Result<Scalar, Problem> {
    let value = match tag.map(|tag| tag.strip_prefix(OWN)) {
        None if plain => resolve(&text, typing),
        Some(Some(own)) => tagged(&text, own, typing)?,
        None | Some(None) => Value::string(&*text),
    };
    Ok(Scalar { value, plain: plain && tag.is_none(), text })
}

/// A scalar with one of YAML's own tags, which must fit.
fn tagged(text: &str, tag: &str, typing: Typing) -> Result<Value, Problem> {
    let refused = || Problem::Tag { text: text.to_owned(), tag: format!("!!{tag}") };
    let resolved = resolve(text, typing);
    match (tag, resolved) {
        ("null", value @ Value::Null)
        | ("bool", value @ Value::Bool(_))
        | ("int", value @ (Value::Int(_) | Value::Uint(_)))
        | ("float", value @ Value::Float(_))
        | ("timestamp", value @ Value::Timestamp(_)) => Ok(value),
        ("float", value @ (Value::Int(_) | Value::Uint(_))) => {
            value.as_f64().map(Value::Float).ok_or_else(refused)
        }
        // v2 keeps times as texts.
        ("timestamp", value @ Value::String(_))
            if typing == Typing::V2
                && matches!(resolve(text, Typing::V3), Value::Timestamp(_))
                && old_boolean(text).is_none() =>
        {
            Ok(value)
        }
        ("null" | "bool" | "int" | "float" | "timestamp", _) => Err(refused()),
        ("binary", _) => decode_base64(text)
            .and_then(|bytes| String::from_utf8(bytes).ok())
            .map(Value::String)
            .ok_or_else(refused),
        _ => Ok(Value::string(text)),
    }
}

/// Standard base64 with padding; line breaks are skipped, as Go's decoder does.
fn decode_base64(text: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    let symbols: Vec<u8> = text.bytes().filter(|byte| !matches!(byte, b'\n' | b'\r')).collect();
    if !symbols.len().is_multiple_of(4) {
        return None;
    }
    let last = symbols.len() / 4;
    for (index, group) in symbols.chunks(4).enumerate() {
        let padding = group.iter().rev().take_while(|symbol| **symbol == b'=').count();
        if padding > 2 || (padding > 0 && index + 1 != last) {
            return None;
        }
        let mut bits = 0_u32;
        for symbol in &group[..4 - padding] {
            let value = match symbol {
                b'A'..=b'Z' => symbol - b'A',
                b'a'..=b'z' => symbol - b'a' + 26,
                b'0'..=b'9' => symbol - b'0' + 52,
                b'+' => 62,
                b'/' => 63,
                _ => return None,
            };
            bits = bits << 6 | u32::from(value);
        }
        bits <<= 6 * padding;
        bytes.extend_from_slice(&bits.to_be_bytes()[1..4 - padding]);
    }
    Some(bytes)
}
