//! The texts of scalars: plain, in quotes, and in blocks of lines. `margin` is the first column of what belongs to the value.

use super::cursor::{Cursor, TAB, is_blank};
use crate::{Error, Typing};

/// The line breaks between two parts of a text.
#[derive(Default)]
struct Breaks {
    /// The one that ends the line before.
    first: Option<char>,
    /// Those of empty lines.
    further: String,
}

impl Breaks {
    /// Where lines are folded, a single break is a space, and of several the first is left out.
    fn fold_into(&self, text: &mut String) {
        match self.first {
            Some('\n') if self.further.is_empty() => text.push(' '),
            Some('\n') => text.push_str(&self.further),
            Some(_) | None => self.keep_in(text),
        }
    }

    fn keep_in(&self, text: &mut String) {
        text.extend(self.first);
        text.push_str(&self.further);
    }
}

impl Cursor<'_> {
    /// A text without quotes, and the space behind it: only what follows tells that it has ended.
    pub(super) fn plain(&mut self, margin: usize) -> Result<String, Error> {
        let mut text = self.take(self.plain_in_line()).to_owned();
        loop {
            self.take_while(is_blank);
            let breaks = self.breaks(margin)?;
            self.indents = breaks.first.is_some();
            let is_outside = self.brackets == 0 && self.column() < margin;
            let goes_on = self.indents && !is_outside && !self.is_at_marker();
            let length = if goes_on { self.plain_in_line() } else { 0 };
            if length == 0 {
                return Ok(text);
            }
            breaks.fold_into(&mut text);
            text.push_str(self.take(length));
        }
    }

    /// How many bytes of this line belong to a plain text.
    fn plain_in_line(&self) -> usize {
        let mut length = 0;
        for ahead in 0.. {
            let ends = match self.byte(ahead) {
                b' ' | b'\t' => continue,
                b'#' => ahead == 0 || ahead > length,
                b':' => self.ends_word(ahead + 1),
                b',' | b'[' | b']' | b'{' | b'}' => self.brackets > 0,
                b'?' => self.brackets > 0 && self.is_key_sign(ahead),
                _ => self.ends_line(ahead),
            };
            if ends {
                break;
            }
            length = ahead + 1;
        }
        length
    }

    /// Whether there is a `?` that announces a key within brackets. Before yaml.v4 each does, also that of a URL.
    pub(super) fn is_key_sign(&self, ahead: usize) -> bool {
        self.byte(ahead) == b'?' && (self.typing != Typing::V4 || self.ends_word(ahead + 1))
    }

    /// The line breaks that stand here, with all space behind them.
    fn breaks(&mut self, margin: usize) -> Result<Breaks, Error> {
        let mut breaks = Breaks::default();
        while let Some(line_break) = self.take_break() {
            match breaks.first {
                None => breaks.first = Some(line_break),
                Some(_) => breaks.further.push(line_break),
            }
            self.take_while(|byte| byte == b' ');
            if self.byte(0) == b'\t' && self.column() < margin {
                return Err(self.wrong(TAB));
            }
            self.take_while(is_blank);
        }
        Ok(breaks)
    }

    /// A text in single or double quotes.
    pub(super) fn quoted(&mut self) -> Result<String, Error> {
        let (start, quote) = (self.place(), self.byte(0));
        let escape = if quote == b'"' { b'\\' } else { quote };
        self.take(1);
        let mut text = String::new();
        while !self.is_at_end() && !self.is_at_marker() {
            let is_literal =
                |ahead: &usize| ![quote, escape].contains(&self.byte(*ahead)) && !self.ends_line(*ahead);
            let literal = self.take((0..).take_while(is_literal).count());
            if self.ends_line(0) {
                text.push_str(literal.trim_end_matches([' ', '\t']));
                self.breaks(0)?.fold_into(&mut text);
                continue;
            }
            text.push_str(literal);
            match self.take(1) {
                "\\" if self.ends_line(0) => text.push_str(&self.breaks(0)?.further),
                "\\" => text.push(self.escaped()?),
                "'" if self.take_sign(b'\'') => text.push('\''),
                _ => return Ok(text),
            }
        }
        Err(start.wrong("this quote is never closed"))
    }

    /// What stands behind a backslash.
    fn escaped(&mut self) -> Result<char, Error> {
        const SIGNS: &str = "0abt\tnvfre \"'\\N_LP";
        const MEANINGS: &str = "\0\x07\x08\t\t\n\x0b\x0c\r\x1b \"'\\\u{85}\u{a0}\u{2028}\u{2029}";
        let digits = match self.byte(0) {
            b'x' => 2,
            b'u' => 4,
            b'U' => 8,
            _ => 0,
        };
        let meant = if digits == 0 {
            SIGNS
                .bytes()
                .zip(MEANINGS.chars())
                .find(|(sign, _)| *sign == self.byte(0))
                .map(|(_, meant)| meant)
        } else {
            self.hexadecimal(digits).and_then(char::from_u32)
        };
        let meant = meant.ok_or_else(|| {
            self.wrong("this escape is no character: write a backslash twice, or use single quotes")
        })?;
        self.take(1 + digits);
        Ok(meant)
    }

    /// The number of so many digits behind the sign that stands here.
    pub(super) fn hexadecimal(&self, digits: usize) -> Option<u32> {
        (1..=digits)
            .try_fold(0, |number, ahead| Some(number << 4 | char::from(self.byte(ahead)).to_digit(16)?))
    }

    /// The lines behind `|` or `>`.
    pub(super) fn lines(&mut self, margin: usize) -> Result<String, Error> {
        let folds = self.take(1) == ">";
        let (mut chomping, mut told) = (None, None);
        loop {
            match self.byte(0) {
                sign @ (b'+' | b'-') if chomping.is_none() => chomping = Some(sign),
                digit @ b'1'..=b'9' if told.is_none() => {
                    told = Some(margin.saturating_sub(1) + usize::from(digit - b'0'))
                }
                _ => break,
            }
            self.take(1);
        }
        self.finish_line()?;
        let (further, widest) = self.empty_lines(told.unwrap_or(usize::MAX))?;
        let indentation = told.unwrap_or_else(|| widest.max(margin).max(1));
        let (mut text, mut breaks, mut was_prose) = (String::new(), Breaks { first: None, further }, false);
        while self.column() == indentation && !self.is_at_end() {
            let is_prose = folds && !is_blank(self.byte(0));
            if is_prose && was_prose {
                breaks.fold_into(&mut text)
            } else {
                breaks.keep_in(&mut text)
            }
            was_prose = is_prose;
            text.push_str(self.take_line());
            breaks = Breaks { first: self.take_break(), further: self.empty_lines(indentation)?.0 };
        }
        match chomping {
            Some(b'+') => breaks.keep_in(&mut text),
            Some(_) => {}
            None => text.extend(breaks.first),
        }
        self.indents = true;
        Ok(text)
    }

    /// Takes empty lines and the indentation of the next one. Answers their breaks, and the most that one was indented.
    fn empty_lines(&mut self, indentation: usize) -> Result<(String, usize), Error> {
        let (mut breaks, mut widest) = (String::new(), 0);
        loop {
            let spaces = (0..indentation).take_while(|ahead| self.byte(*ahead) == b' ').count();
            self.take(spaces);
            widest = widest.max(spaces);
            if spaces < indentation && self.byte(0) == b'\t' {
                return Err(self.wrong(TAB));
            }
            let Some(line_break) = self.take_break() else { return Ok((breaks, widest)) };
            breaks.push(line_break);
        }
    }
}
