//! A place in a text, and the space between what the text says.

use crate::{Error, Problem, Typing};

/// A key without `?` has its colon within so many characters, up to yaml.v3.
const LONGEST_KEY: usize = 1024;

/// What is said of a tab where spaces tell what belongs to what.
pub(super) const TAB: &str = "a tab cannot indent: use spaces";

#[derive(Debug, Clone, Copy)]
pub(super) struct Place {
    /// Counted from 1.
    pub(super) line: usize,
    /// How many characters stand before it in its line.
    pub(super) column: usize,
}

impl Place {
    pub(super) const fn error(self, problem: Problem) -> Error {
        Error { line: self.line, column: self.column + 1, problem }
    }

    /// A mistake of grammar. Its words are fixed, so that they never quote a secret.
    pub(super) fn wrong(self, words: &'static str) -> Error {
        self.error(Problem::Syntax(words.to_owned()))
    }
}

pub(super) struct Cursor<'text> {
    rest: &'text str,
    place: Place,
    pub(super) typing: Typing,
    /// Whether all before it in this line counts as indentation, `- ` and `? ` too: only there a list or a mapping begins.
    pub(super) indents: bool,
    /// How many brackets and braces are open.
    pub(super) brackets: usize,
}

impl<'text> Cursor<'text> {
    /// At the start of a text, all of which can be printed.
    pub(super) fn new(text: &'text str, typing: Typing) -> Result<Self, Error> {
        let rest = text.strip_prefix('\u{feff}').unwrap_or(text);
        let mut cursor =
            Self { rest, place: Place { line: 1, column: 0 }, typing, indents: true, brackets: 0 };
        let is_control = |letter| matches!(letter, '\0'..='\x08' | '\x0b' | '\x0c' | '\x0e'..='\x1f' | '\x7f'..='\u{84}' | '\u{86}'..='\u{9f}' | '\u{fffe}' | '\u{ffff}');
        let Some(control) = rest.find(is_control) else { return Ok(cursor) };
        cursor.rest = &rest[..control];
        while !cursor.is_at_end() {
            cursor.take_line();
            cursor.take_break();
        }
        Err(cursor.wrong("a control character can only be written as an escape, in double quotes"))
    }

    pub(super) const fn place(&self) -> Place {
        self.place
    }

    pub(super) const fn column(&self) -> usize {
        self.place.column
    }

    pub(super) fn wrong(&self, words: &'static str) -> Error {
        self.place.wrong(words)
    }

    /// The byte so far ahead; beyond the end zero, which no text holds.
    pub(super) fn byte(&self, ahead: usize) -> u8 {
        self.rest.as_bytes().get(ahead).copied().unwrap_or(0)
    }

    pub(super) const fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    /// Whether a line or the text ends so far ahead.
    pub(super) fn ends_line(&self, ahead: usize) -> bool {
        match self.byte(ahead) {
            0 | b'\n' | b'\r' => true,
            0xc2 | 0xe2 => self.rest[ahead..].starts_with(['\u{85}', '\u{2028}', '\u{2029}']),
            _ => false,
        }
    }

    pub(super) fn ends_word(&self, ahead: usize) -> bool {
        is_blank(self.byte(ahead)) || self.ends_line(ahead)
    }

    /// Whether this sign stands here as a word of its own.
    pub(super) fn is_at(&self, sign: u8) -> bool {
        self.byte(0) == sign && self.ends_word(1)
    }

    pub(super) fn is_at_marker(&self) -> bool {
        self.column() == 0
            && (self.rest.starts_with("---") || self.rest.starts_with("..."))
            && self.ends_word(3)
    }

    pub(super) fn is_at_directive(&self) -> bool {
        self.column() == 0 && self.byte(0) == b'%'
    }

    pub(super) fn is_between_documents(&self) -> bool {
        self.is_at_end() || self.is_at_marker() || self.is_at_directive()
    }

    /// Whether a colon here would make a key of what begins at `start`.
    pub(super) fn reaches(&self, start: Place) -> bool {
        self.place.line == start.line
            && (self.typing == Typing::V4 || self.column() <= start.column + LONGEST_KEY)
    }

    /// Takes so many bytes, which are whole characters of this line.
    pub(super) fn take(&mut self, bytes: usize) -> &'text str {
        let taken;
        (taken, self.rest) = self.rest.split_at(bytes);
        self.place.column += if taken.is_ascii() { bytes } else { taken.chars().count() };
        taken
    }

    /// Takes this sign, if it stands here.
    pub(super) fn take_sign(&mut self, sign: u8) -> bool {
        let is_there = self.byte(0) == sign;
        self.take(usize::from(is_there));
        is_there
    }

    /// Takes the ASCII characters of a kind that stand here.
    pub(super) fn take_while(&mut self, is_wanted: impl Fn(u8) -> bool) -> &'text str {
        self.take(self.rest.bytes().take_while(|byte| is_wanted(*byte)).count())
    }

    /// Takes the rest of the line, without its break.
    pub(super) fn take_line(&mut self) -> &'text str {
        self.take((0..).take_while(|ahead| !self.ends_line(*ahead)).count())
    }

    /// Takes a line break, and answers what it is within a value.
    pub(super) fn take_break(&mut self) -> Option<char> {
        let first = self.rest.chars().next().filter(|_| self.ends_line(0))?;
        self.rest = self.rest.strip_prefix("\r\n").unwrap_or_else(|| &self.rest[first.len_utf8()..]);
        self.place = Place { line: self.place.line + 1, column: 0 };
        Some(if matches!(first, '\u{2028}' | '\u{2029}') { first } else { '\n' })
    }

    /// Takes `---` or `...`, if that one stands here.
    pub(super) fn take_marker(&mut self, marker: &str) -> bool {
        let is_there = self.is_at_marker() && self.rest.starts_with(marker);
        if is_there {
            self.take(marker.len());
            self.indents = false;
        }
        is_there
    }

    /// Takes what is left of a line in which only a comment may follow.
    pub(super) fn finish_line(&mut self) -> Result<(), Error> {
        self.take_while(is_blank);
        if self.byte(0) != b'#' && !self.ends_line(0) {
            return Err(self.wrong("expected nothing more in this line but a comment"));
        }
        self.take_line();
        self.take_break();
        Ok(())
    }

    /// Goes on to the next thing that is neither space nor comment.
    pub(super) fn skip_space(&mut self) -> Result<(), Error> {
        loop {
            let takes_tabs = self.brackets > 0 || !self.indents;
            self.take_while(|byte| byte == b' ' || (takes_tabs && byte == b'\t'));
            match self.byte(0) {
                b'\t' => return Err(self.wrong(TAB)),
                b'#' => self.skip_comments(),
                _ => {}
            }
            if self.take_break().is_none() {
                return Ok(());
            }
            self.indents = true;
        }
    }

    /// From yaml.v3 on, tabs may stand between lines of comments.
    fn skip_comments(&mut self) {
        self.take_line();
        while self.typing != Typing::V2 && self.indents && self.is_comment_behind(&[' ', '\t', '\r', '\n']) {
            while self.take_break().is_some() || !self.take_while(is_blank).is_empty() {}
            self.take_line();
        }
    }

    /// From yaml.v3 on, they may also stand between `?` or `:` and its comment.
    pub(super) fn skip_own_comment(&mut self) {
        if self.typing != Typing::V2 && self.is_comment_behind(&[' ', '\t']) {
            self.take_line();
        }
    }

    fn is_comment_behind(&self, space: &[char]) -> bool {
        self.rest.trim_start_matches(space).starts_with('#')
    }
}

pub(super) const fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t')
}
