//! From a text to documents.
//!
//! The grammar is the one that Go's packages take, which is not that of YAML 1.2: within brackets and quotes indentation does not
//! count, a comment needs no space before it behind a quote, and tabs have rules of their own. Charts rely on all of it.
//! `tests/grammar.rs` holds it against these packages.

mod block;
mod cursor;
mod flow;
mod pairs;
mod properties;
mod scalars;
mod tags;

use std::collections::BTreeMap;

use crate::{Content, Document, Error, Node, Problem, Typing};
use block::Within;
use cursor::{Cursor, Place};
use properties::Properties;

/// A text of this many bytes is refused: the largest index of a chart repository is a fraction of it.
const LARGEST_TEXT: usize = 64 << 20;

/// Deeper nesting is refused: the deepest schemas of Kubernetes stay below a hundred levels, and a stack of two
/// megabytes holds this many.
const DEEPEST: usize = 256;

/// What aliases may add in values, over all documents of a text. Real anchors add a few hundred.
const MOST_ALIASED: usize = 100_000;

/// The values of a text, those under an anchor counted again for each anchor around them, since a copy is kept for each.
/// One takes some hundred bytes of memory; the largest index of a chart repository has a million.
const MOST_VALUES: usize = 4_000_000;

/// Reads all documents of a text. Documents of comments only are null.
///
/// # Errors
/// The first thing that is wrong, with its place.
pub fn parse_documents(text: &str, typing: Typing) -> Result<Vec<Document>, Error> {
    let mut reader = Reader::new(text, typing)?;
    let mut documents = Vec::new();
    while let Some(document) = reader.document()? {
        documents.push(document);
    }
    Ok(documents)
}

/// Reads the first document of a text and looks no further, as Go's `Unmarshal` does; `None` for an empty text.
///
/// # Errors
/// The first thing that is wrong in that document, with its place.
pub fn parse_document(text: &str, typing: Typing) -> Result<Option<Document>, Error> {
    Reader::new(text, typing)?.document()
}

struct Reader<'text> {
    cursor: Cursor<'text>,
    typing: Typing,
    /// Whether a document was begun before: only the first needs no `---`.
    has_begun: bool,
    /// What the document's `%TAG` lines say that handles stand for.
    handles: BTreeMap<&'text str, String>,
    /// Where in `anchored` the latest anchor of each name has its value.
    anchors: BTreeMap<&'text str, usize>,
    /// The value of each anchor, once it is complete.
    anchored: Vec<Option<Node>>,
    depth: usize,
    values: usize,
    aliased: usize,
}

/// A value as it is written, before it is known whose the anchor and the tag before it are.
enum Written {
    Nothing,
    Plain(String),
    /// In quotes, or in a block of lines.
    Text(String),
    Collection(Content),
    Alias(Node),
}

impl<'text> Reader<'text> {
    fn new(text: &'text str, typing: Typing) -> Result<Self, Error> {
        if text.len() > LARGEST_TEXT {
            return Err(Error { line: 1, column: 1, problem: Problem::TooLarge(LARGEST_TEXT) });
        }
        Ok(Self {
            cursor: Cursor::new(text, typing)?,
            typing,
            has_begun: false,
            handles: BTreeMap::new(),
            anchors: BTreeMap::new(),
            anchored: Vec::new(),
            depth: 0,
            values: 0,
            aliased: 0,
        })
    }

    fn document(&mut self) -> Result<Option<Document>, Error> {
        let is_first = !std::mem::replace(&mut self.has_begun, true);
        self.cursor.skip_space()?;
        while !is_first && self.cursor.take_marker("...") {
            self.cursor.skip_space()?;
        }
        if self.cursor.is_at_end() {
            return Ok(None);
        }
        if !is_first || self.cursor.is_between_documents() {
            self.directives()?;
            if !self.cursor.take_marker("---") {
                return Err(self
                    .cursor
                    .wrong("expected `---`: this belongs to no document, check its indentation"));
            }
            self.cursor.skip_space()?;
        }
        if self.typing == Typing::V2 {
            self.anchors.clear();
        }
        let root = self.block_node(Within::Document)?;
        Ok(Some(Document { line: root.line, root }))
    }

    /// Reads a list or a mapping, one level deeper.
    fn nested(&mut self, read: impl FnOnce(&mut Self) -> Result<Content, Error>) -> Result<Written, Error> {
        if self.depth == DEEPEST {
            return Err(self.cursor.place().error(Problem::TooDeep(DEEPEST)));
        }
        self.depth += 1;
        let content = read(self)?;
        self.depth -= 1;
        Ok(Written::Collection(content))
    }

    /// The node that begins with its properties, or at `place` where it has none.
    fn node(&mut self, written: Written, properties: Properties, place: Place) -> Result<Node, Error> {
        let place = properties.place.unwrap_or(place);
        self.take(1, place)?;
        let scalar = |text, plain| {
            let typed = tags::scalar(text, plain, properties.tag.as_deref(), self.typing);
            typed.map(Content::Scalar).map_err(|problem| place.error(problem))
        };
        let content = match written {
            Written::Nothing => scalar(String::new(), true)?,
            Written::Plain(text) => scalar(text, true)?,
            Written::Text(text) => scalar(text, false)?,
            Written::Collection(content) => content,
            Written::Alias(node) if properties.place.is_none() => return Ok(node),
            Written::Alias(_) => return Err(place.wrong("an alias can have no anchor or tag of its own")),
        };
        let node = Node { content, line: place.line, column: place.column + 1 };
        if let Some(anchor) = properties.anchor {
            self.take(count(&node), place)?;
            self.anchored[anchor] = Some(node.clone());
        }
        Ok(node)
    }

    /// A value that was left out.
    fn nothing(&mut self, place: Place) -> Result<Node, Error> {
        self.node(Written::Nothing, Properties::default(), place)
    }

    fn take(&mut self, values: usize, place: Place) -> Result<(), Error> {
        self.values += values;
        if self.values > MOST_VALUES { Err(place.error(Problem::TooManyValues(MOST_VALUES))) } else { Ok(()) }
    }

    /// A copy of what the alias names.
    fn alias(&mut self) -> Result<Written, Error> {
        let place = self.cursor.place();
        let name = self.anchor_name()?;
        let Some(anchor) = self.anchors.get(name) else {
            return Err(place.wrong("this alias names no anchor; a text that begins with `*` needs quotes"));
        };
        let Some(node) = &self.anchored[*anchor] else { return Err(place.error(Problem::Recursive)) };
        self.aliased += count(node);
        if self.aliased > MOST_ALIASED {
            return Err(place.error(Problem::TooManyAliases(MOST_ALIASED)));
        }
        if self.depth + levels(node) > DEEPEST {
            return Err(place.error(Problem::TooDeep(DEEPEST)));
        }
        Ok(Written::Alias(node.clone()))
    }
}

/// What a copy of a node costs, in values: a long text counts as the many that would take its memory.
fn count(node: &Node) -> usize {
    match &node.content {
        Content::Scalar(scalar) => 1 + scalar.text.len() / 128,
        Content::Sequence(items) => 1 + items.iter().map(count).sum::<usize>(),
        Content::Mapping(pairs) => {
            1 + pairs.iter().map(|(key, value)| count(key) + count(value)).sum::<usize>()
        }
    }
}

fn levels(node: &Node) -> usize {
    match &node.content {
        Content::Scalar(_) => 0,
        Content::Sequence(items) => 1 + items.iter().map(levels).max().unwrap_or(0),
        Content::Mapping(pairs) => 1 + pairs.iter().map(|(_, value)| levels(value)).max().unwrap_or(0),
    }
}
