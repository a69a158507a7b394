//! Anchors and tags, which stand before a value, and directives, which stand before a document.

use super::cursor::{Place, is_blank};
use super::{Reader, tags};
use crate::{Error, Typing};

/// What a handle stands for is copied into each tag that has it.
const LONGEST_PREFIX: usize = 1024;

/// What stands before a value.
#[derive(Default)]
pub(super) struct Properties {
    /// Where the first of them begins.
    pub(super) place: Option<Place>,
    /// Where the reader is to keep the value for aliases.
    pub(super) anchor: Option<usize>,
    /// Written out in full.
    pub(super) tag: Option<String>,
}

impl Properties {
    pub(super) fn add(&mut self, later: Self) -> Result<(), Error> {
        let Some(place) = later.place else { return Ok(()) };
        if (self.anchor.is_some() && later.anchor.is_some()) || (self.tag.is_some() && later.tag.is_some()) {
            return Err(place.wrong("a value has one anchor and one tag at most"));
        }
        self.place.get_or_insert(place);
        self.anchor = self.anchor.or(later.anchor);
        self.tag = self.tag.take().or(later.tag);
        Ok(())
    }
}

impl<'text> Reader<'text> {
    /// Those that stand here, and the space behind them; without brackets only those of this line.
    pub(super) fn properties(&mut self) -> Result<Properties, Error> {
        let mut properties = Properties::default();
        while let sign @ (b'&' | b'!') = self.cursor.byte(0) {
            let mut next = Properties { place: Some(self.cursor.place()), ..Properties::default() };
            if sign == b'&' {
                let name = self.anchor_name()?;
                next.anchor = Some(self.anchored.len());
                self.anchors.insert(name, self.anchored.len());
                self.anchored.push(None);
            } else {
                next.tag = Some(self.tag()?);
            }
            properties.add(next)?;
            self.cursor.indents = false;
            self.cursor.skip_space()?;
            if self.cursor.indents && self.cursor.brackets == 0 {
                break;
            }
        }
        Ok(properties)
    }

    /// The name behind `&` or `*`.
    pub(super) fn anchor_name(&mut self) -> Result<&'text str, Error> {
        let start = self.cursor.place();
        self.cursor.take(1);
        let name = match self.typing {
            Typing::V2 | Typing::V3 => self.cursor.take_while(is_of_a_name),
            Typing::V4 => {
                self.cursor.take_while(|byte| byte.is_ascii_graphic() && !b":,[]{}".contains(&byte))
            }
        };
        if name.is_empty() || !(self.cursor.ends_word(0) || b"?:,]}%@`".contains(&self.cursor.byte(0))) {
            return Err(start
                .wrong("expected the name of an anchor; a text that begins with `&` or `*` needs quotes"));
        }
        Ok(name)
    }

    fn tag(&mut self) -> Result<String, Error> {
        let start = self.cursor.place();
        let tag = if self.cursor.byte(1) == b'<' {
            self.cursor.take(2);
            self.uri(true).filter(|uri| !uri.is_empty() && self.cursor.take_sign(b'>'))
        } else {
            self.short_tag()
        };
        let tag = tag.filter(|_| self.cursor.ends_word(0));
        tag.ok_or_else(|| start.wrong("expected a tag; a text that begins with `!` needs quotes"))
    }

    fn short_tag(&mut self) -> Option<String> {
        let handle = self.handle()?;
        let name = self.uri(false)?;
        let prefix = match (self.handles.get(handle), handle) {
            _ if name.is_empty() => (handle == "!").then_some(handle)?,
            (Some(prefix), _) => prefix,
            (None, "!") => handle,
            (None, "!!") => tags::OWN,
            (None, _) => return None,
        };
        Some(format!("{prefix}{name}"))
    }

    /// `!`, `!!` or `!name!`.
    fn handle(&mut self) -> Option<&'text str> {
        let name = (1..).take_while(|ahead| is_of_a_name(self.cursor.byte(*ahead))).count();
        let length = if self.cursor.byte(1 + name) == b'!' { name + 2 } else { 1 };
        (self.cursor.byte(0) == b'!').then(|| self.cursor.take(length))
    }

    /// A URI or, unless `is_whole`, its end; none where an escape in it is wrong.
    fn uri(&mut self, is_whole: bool) -> Option<String> {
        let brackets: &[u8] = match self.typing {
            Typing::V2 | Typing::V3 => b",[]",
            Typing::V4 if is_whole => b",[]{}",
            Typing::V4 => b"",
        };
        let is_literal =
            |byte| is_of_a_name(byte) || b";/?:@&=+$.!~*'()".contains(&byte) || brackets.contains(&byte);
        let mut bytes = Vec::new();
        loop {
            bytes.extend(self.cursor.take_while(is_literal).bytes());
            if self.cursor.byte(0) != b'%' {
                return String::from_utf8(bytes).ok();
            }
            bytes.push(u8::try_from(self.cursor.hexadecimal(2)?).ok()?);
            self.cursor.take(3);
        }
    }

    /// The lines that begin with `%` before a document.
    pub(super) fn directives(&mut self) -> Result<(), Error> {
        self.handles.clear();
        let mut has_version = false;
        while self.cursor.is_at_directive() {
            let start = self.cursor.place();
            self.cursor.take(1);
            let name = self.cursor.take_while(is_of_a_name);
            let is_right = match (name, self.cursor.take_while(is_blank).is_empty()) {
                ("YAML", false) => self.is_known_version() && !std::mem::replace(&mut has_version, true),
                ("TAG", false) => self.define_handle().is_some(),
                _ => false,
            };
            if !is_right {
                return Err(start.wrong("expected `%YAML 1.1` or `%TAG !handle! prefix`, each once"));
            }
            self.cursor.finish_line()?;
            self.cursor.indents = false;
            self.cursor.skip_space()?;
        }
        Ok(())
    }

    fn is_known_version(&mut self) -> bool {
        let version = self.cursor.take_while(|byte| byte.is_ascii_digit() || byte == b'.');
        matches!(version.split_once('.'), Some(("1" | "01", "1" | "01")))
    }

    fn define_handle(&mut self) -> Option<()> {
        let handle = self.handle().filter(|_| !self.cursor.take_while(is_blank).is_empty())?;
        let prefix = self.uri(true).filter(|prefix| (1..=LONGEST_PREFIX).contains(&prefix.len()))?;
        (self.cursor.ends_word(0) && self.handles.insert(handle, prefix).is_none()).then_some(())
    }
}

const fn is_of_a_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-')
}
