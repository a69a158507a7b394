//! Keys that stand twice, and mappings that are merged into others.

use std::collections::BTreeMap;

use crate::{Content, Error, Node, Problem, Typing, Value};

/// The pairs of one mapping under one typing's rules for merges and repeated keys.
pub(super) struct Pairs {
    typing: Typing,
    pairs: Vec<(Node, Node)>,
    places: BTreeMap<(u8, String), usize>,
    /// v3 merges when all keys are known.
    merges: Vec<Node>,
}

impl Pairs {
    pub(super) const fn new(typing: Typing) -> Self {
        Self { typing, pairs: Vec::new(), places: BTreeMap::new(), merges: Vec::new() }
    }

    pub(super) fn add(&mut self, key: Node, value: Node) -> Result<(), Error> {
        let Some(scalar) = key.as_scalar() else { return Err(error_at(&key, Problem::CompositeKey)) };
        if self.typing.merges() && scalar.plain && scalar.text == "<<" {
            // A list of mappings has to stand here: an alias, whose value has an earlier place, names one mapping.
            if value.as_sequence().is_some() && (value.line, value.column) < (key.line, key.column) {
                return Err(error_at(&key, Problem::MergeOfNoMapping));
            }
            if self.typing == Typing::V2 {
                // As v2 does: what is merged replaces what stands before it.
                for source in sources(value)?.into_iter().rev() {
                    source.into_iter().try_for_each(|(key, value)| self.put(key, value))?;
                }
            } else {
                self.merges.push(value);
            }
            return Ok(());
        }
        self.put(key, value)
    }

    fn put(&mut self, key: Node, value: Node) -> Result<(), Error> {
        let identity = identity(&key, self.typing)?;
        let Some(place) = self.places.get(&identity) else {
            self.places.insert(identity, self.pairs.len());
            self.pairs.push((key, value));
            return Ok(());
        };
        if self.typing.refuses_duplicates() {
            let first_line = self.pairs[*place].0.line;
            let name = key.text().unwrap_or_default().to_owned();
            return Err(error_at(&key, Problem::DuplicateKey { key: name, first_line }));
        }
        self.pairs[*place].1 = value;
        Ok(())
    }

    pub(super) fn finish(mut self) -> Result<Vec<(Node, Node)>, Error> {
        for merge in std::mem::take(&mut self.merges) {
            for (key, value) in sources(merge)?.into_iter().flatten() {
                if !self.places.contains_key(&identity(&key, self.typing)?) {
                    self.put(key, value)?;
                }
            }
        }
        Ok(self.pairs)
    }
}

/// What tells keys apart: in v2 their typed value, later their text.
fn identity(key: &Node, typing: Typing) -> Result<(u8, String), Error> {
    let scalar = key.as_scalar().ok_or_else(|| error_at(key, Problem::CompositeKey))?;
    if typing.refuses_duplicates() {
        return Ok((0, scalar.text.clone()));
    }
    Ok(match &scalar.value {
        Value::String(text) => (0, text.clone()),
        other @ (Value::Null
        | Value::Bool(_)
        | Value::Int(_)
        | Value::Uint(_)
        | Value::Float(_)
        | Value::Timestamp(_)
        | Value::Sequence(_)
        | Value::Mapping(_)) => (1, format!("{other:?}")),
    })
}

/// The mappings that a merge names, the first one the strongest.
fn sources(merge: Node) -> Result<Vec<Vec<(Node, Node)>>, Error> {
    let (line, column) = (merge.line, merge.column);
    let refused = || Error { line, column, problem: Problem::MergeOfNoMapping };
    match merge.content {
        Content::Mapping(pairs) => Ok(vec![pairs]),
        Content::Sequence(items) => items
            .into_iter()
            .map(|item| match item.content {
                Content::Mapping(pairs) => Ok(pairs),
                Content::Scalar(_) | Content::Sequence(_) => Err(refused()),
            })
            .collect(),
        Content::Scalar(_) => Err(refused()),
    }
}

const fn error_at(node: &Node, problem: Problem) -> Error {
    Error { line: node.line, column: node.column, problem }
}
