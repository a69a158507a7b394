//! Lists and mappings whose indentation says what belongs to them.

use super::cursor::Place;
use super::pairs::Pairs;
use super::properties::Properties;
use super::{Reader, Written};
use crate::{Content, Error, Node};

/// What a value belongs to, with the column of its dashes or keys.
#[derive(Clone, Copy)]
pub(super) enum Within {
    Document,
    Sequence(usize),
    Mapping(usize),
}

impl Within {
    /// The first column of what belongs to the value.
    const fn margin(self) -> usize {
        match self {
            Self::Document => 0,
            Self::Sequence(column) | Self::Mapping(column) => column + 1,
        }
    }
}

/// What the beginning of a value shows it to be.
enum Beginning {
    Whole(Written),
    Sequence,
    /// With its first key, unless `?` announces that.
    Mapping(Option<Node>),
}

impl Reader<'_> {
    /// The value behind a dash or a colon, or that of a document.
    pub(super) fn block_node(&mut self, within: Within) -> Result<Node, Error> {
        let mut properties = Properties::default();
        let (start, beginning) = self.beginning(within, &mut properties)?;
        let written = match beginning {
            Beginning::Whole(written) => Ok(written),
            Beginning::Sequence => self.nested(Self::block_sequence),
            Beginning::Mapping(key) => self.nested(|reader| reader.block_mapping(start.column, key)),
        };
        written.and_then(|written| self.node(written, properties, start))
    }

    /// Reads as far as it takes to know what a value is. Properties on lines of their own are the value's; those on the line of
    /// a first key are the key's.
    fn beginning(
        &mut self,
        within: Within,
        properties: &mut Properties,
    ) -> Result<(Place, Beginning), Error> {
        let behind = self.cursor.place();
        loop {
            self.cursor.skip_space()?;
            let (start, indents) = (self.cursor.place(), self.cursor.indents);
            if !self.has_value(within) {
                return Ok((behind, Beginning::Whole(Written::Nothing)));
            }
            if indents && self.cursor.is_at(b'-') {
                return Ok((start, Beginning::Sequence));
            }
            if indents && self.cursor.is_at(b'?') {
                return Ok((start, Beginning::Mapping(None)));
            }
            let (nearest, written) = self.rest_of_line(within.margin())?;
            if indents && self.is_at_colon_of(start) {
                return Ok((start, Beginning::Mapping(Some(self.node(written, nearest, start)?))));
            }
            if !self.cursor.indents && self.cursor.is_at(b':') {
                return Err(self.cursor.wrong(
                    "no key can stand here: check the indentation, or put a text with `: ` in quotes",
                ));
            }
            properties.add(nearest)?;
            if !matches!(written, Written::Nothing) {
                return Ok((start, Beginning::Whole(written)));
            }
        }
    }

    /// Whether what stands here belongs to the value. A list may stand right below its key, and so may `|` and `>`.
    fn has_value(&self, within: Within) -> bool {
        let cursor = &self.cursor;
        let may_stand_below = matches!(cursor.byte(0), b'|' | b'>')
            || (matches!(within, Within::Mapping(_)) && cursor.is_at(b'-'));
        !cursor.is_between_documents() && cursor.column() + usize::from(may_stand_below) >= within.margin()
    }

    /// What begins here and may turn out to be a key, and the space behind it.
    fn rest_of_line(&mut self, margin: usize) -> Result<(Properties, Written), Error> {
        let properties = self.properties()?;
        let cursor = &mut self.cursor;
        let written =
            if properties.place.is_some() && (cursor.indents || cursor.is_at_end() || cursor.is_at(b':')) {
                Written::Nothing
            } else if matches!(cursor.byte(0), b'|' | b'>') {
                Written::Text(cursor.lines(margin)?)
            } else {
                self.written(margin)?
            };
        self.cursor.skip_space()?;
        Ok((properties, written))
    }

    fn is_at_colon_of(&self, key: Place) -> bool {
        self.cursor.is_at(b':') && self.cursor.reaches(key)
    }

    fn block_sequence(&mut self) -> Result<Content, Error> {
        let (column, mut items) = (self.cursor.column(), Vec::new());
        while self.goes_on(column)? && self.cursor.is_at(b'-') {
            self.cursor.take(1);
            items.push(self.block_node(Within::Sequence(column))?);
        }
        Ok(Content::Sequence(items))
    }

    fn block_mapping(&mut self, column: usize, mut first: Option<Node>) -> Result<Content, Error> {
        let mut pairs = Pairs::new(self.typing);
        while first.is_some() || self.goes_on(column)? {
            if self.cursor.is_at(b'?') {
                self.announced_pair(column, &mut pairs)?;
                continue;
            }
            let key = first.take().map_or_else(|| self.key(column), Ok)?;
            self.cursor.take(1);
            pairs.add(key, self.block_node(Within::Mapping(column))?)?;
        }
        pairs.finish().map(Content::Mapping)
    }

    /// A further key of a mapping, up to its colon.
    fn key(&mut self, column: usize) -> Result<Node, Error> {
        let start = self.cursor.place();
        if self.cursor.is_at(b'-') {
            return Err(start.wrong("expected a key, not an item of a list: check the indentation"));
        }
        let (properties, written) = self.rest_of_line(column + 1)?;
        if !self.is_at_colon_of(start) {
            return Err(start.wrong("expected a key, with a colon and a space behind it"));
        }
        self.node(written, properties, start)
    }

    /// `? key`, and below it `: value` unless that is left out.
    fn announced_pair(&mut self, column: usize, pairs: &mut Pairs) -> Result<(), Error> {
        let behind_sign = |reader: &mut Self| {
            reader.cursor.take(1);
            reader.cursor.skip_own_comment();
            reader.block_node(Within::Mapping(column))
        };
        let start = self.cursor.place();
        let key = behind_sign(self)?;
        let has_value = self.goes_on(column)? && self.cursor.is_at(b':');
        pairs.add(key, if has_value { behind_sign(self)? } else { self.nothing(start)? })
    }

    /// Whether something more stands in this column, before the text goes back to the left.
    fn goes_on(&mut self, column: usize) -> Result<bool, Error> {
        let cursor = &mut self.cursor;
        cursor.skip_space()?;
        if cursor.is_between_documents() || cursor.column() < column {
            Ok(false)
        } else if !cursor.indents {
            Err(cursor.wrong("expected nothing more behind the value: put the whole of a text in quotes"))
        } else if cursor.column() > column {
            Err(cursor.wrong("this line belongs to no list or mapping above it: check the indentation"))
        } else {
            Ok(true)
        }
    }
}
