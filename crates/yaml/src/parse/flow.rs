//! Lists in brackets and mappings in braces, and the values that may stand both within and without them.

use super::cursor::Place;
use super::pairs::Pairs;
use super::properties::Properties;
use super::{Reader, Written};
use crate::{Content, Error, Node, Typing};

/// What stands between two commas: a value, or a key and what is behind its colon.
struct Entry {
    start: Place,
    first: Node,
    second: Option<Node>,
}

// What calls itself is kept apart from what doesn't, so that a level of nesting takes little of the stack.
impl Reader<'_> {
    /// The value that begins here, behind its properties.
    pub(super) fn written(&mut self, margin: usize) -> Result<Written, Error> {
        match self.cursor.byte(0) {
            b'[' => self.nested(|reader| {
                reader.entries(b']', margin).and_then(|entries| reader.sequence_of(entries))
            }),
            b'{' => self
                .nested(|reader| reader.entries(b'}', margin).and_then(|entries| reader.mapping_of(entries))),
            _ => self.single(margin),
        }
    }

    fn single(&mut self, margin: usize) -> Result<Written, Error> {
        let cursor = &mut self.cursor;
        cursor.indents = false;
        let is_reserved = b",]}|>%@`".contains(&cursor.byte(0))
            || cursor.is_at(b'?')
            || cursor.is_at(b':')
            || (cursor.brackets > 0 && cursor.is_key_sign(0));
        match cursor.byte(0) {
            b'*' => self.alias(),
            b'"' | b'\'' => cursor.quoted().map(Written::Text),
            b'-' if cursor.ends_word(1) => {
                Err(cursor
                    .wrong("no list can begin here: give it a line of its own, or put the text in quotes"))
            }
            _ if is_reserved => {
                Err(cursor.wrong("expected a value; a text that begins with this character needs quotes"))
            }
            _ => cursor.plain(margin).map(Written::Plain),
        }
    }

    fn sequence_of(&mut self, entries: Vec<Entry>) -> Result<Content, Error> {
        let items = entries.into_iter().map(|entry| {
            if entry.second.is_none() {
                return Ok(entry.first);
            }
            let (start, pair) = (entry.start, self.mapping_of(vec![entry])?);
            self.node(Written::Collection(pair), Properties::default(), start)
        });
        items.collect::<Result<_, _>>().map(Content::Sequence)
    }

    fn mapping_of(&mut self, entries: Vec<Entry>) -> Result<Content, Error> {
        let mut pairs = Pairs::new(self.typing);
        for Entry { start, first, second } in entries {
            pairs.add(first, second.map_or_else(|| self.nothing(start), Ok)?)?;
        }
        pairs.finish().map(Content::Mapping)
    }

    /// All from the opening sign to the closing one.
    fn entries(&mut self, closing: u8, margin: usize) -> Result<Vec<Entry>, Error> {
        let (opening, mut entries) = (self.cursor.place(), Vec::new());
        self.cursor.take(1);
        self.cursor.brackets += 1;
        while self.has_entry(opening, closing, entries.is_empty())? {
            entries.push(self.entry(margin)?);
        }
        self.cursor.brackets -= 1;
        self.cursor.indents = false;
        Ok(entries)
    }

    /// Goes on to the next entry, or behind the closing sign.
    fn has_entry(&mut self, opening: Place, closing: u8, is_first: bool) -> Result<bool, Error> {
        let (cursor, is_list) = (&mut self.cursor, closing == b']');
        let is_parted = is_first || cursor.take_sign(b',');
        cursor.skip_space()?;
        // yaml.v4 takes `[::1]`, and such a text behind any comma.
        let takes_colon = self.typing == Typing::V4 && (is_list || !is_first);
        if cursor.take_sign(closing) {
            Ok(false)
        } else if cursor.is_between_documents() {
            Err(opening.wrong(if is_list { "this `[` is never closed" } else { "this `{` is never closed" }))
        } else if !is_parted {
            Err(cursor.wrong(if is_list { "expected `,` or `]`" } else { "expected `,` or `}`" }))
        } else if cursor.byte(0) == b':' && !takes_colon {
            Err(cursor.wrong("a text that begins with `:` needs quotes here"))
        } else {
            Ok(true)
        }
    }

    fn entry(&mut self, margin: usize) -> Result<Entry, Error> {
        let start = self.cursor.place();
        let is_announced = self.cursor.is_key_sign(0);
        self.cursor.take(usize::from(is_announced));
        let first = self.flow_node(margin, is_announced)?;
        let second = if (is_announced || self.cursor.reaches(start)) && self.cursor.take_sign(b':') {
            Some(self.flow_node(margin, true))
        } else {
            is_announced.then(|| self.nothing(start))
        };
        second.transpose().map(|second| Entry { start, first, second })
    }

    /// A value within brackets, and the space around it.
    fn flow_node(&mut self, margin: usize, may_be_left_out: bool) -> Result<Node, Error> {
        self.cursor.skip_space()?;
        let start = self.cursor.place();
        let properties = self.properties()?;
        let is_left_out = self.cursor.is_between_documents()
            || ((may_be_left_out || properties.place.is_some()) && b",:]}".contains(&self.cursor.byte(0)));
        let written = if is_left_out { Written::Nothing } else { self.written(margin)? };
        self.cursor.skip_space()?;
        self.node(written, properties, start)
    }
}
