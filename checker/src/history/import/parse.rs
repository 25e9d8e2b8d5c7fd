//! Converts EDN and JSON values to JSON text, without a tree of values.
//!
//! EDN types without a JSON counterpart are converted to the closest one: keywords, symbols and characters become
//! strings (`:read` is `"read"`), sets and lists become arrays, and the keys of maps become strings. Tags, metadata and
//! values discarded with `#_` are dropped. The elements of sets are sorted, and integers beyond 64 bits become strings of
//! digits. The text has no spaces, and the fields of objects are sorted, so that equal values have equal texts.
//! Source: <https://github.com/edn-format/edn>; RFC 8259.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::Range;

use serde::Serialize;

use super::super::text::{fields, find, plain};
use super::elements::{ElementError, Notation};
use super::output::Output;
use super::{number, number_list};

/// Maximum nesting depth; deeper values would overflow the stack.
const DEPTH_MAX: usize = 64;

/// Parses values at the start of an input.
///
/// [`ElementError::Torn`] means that `bytes` ends within a value. If it is not the end of the file, the caller reads
/// more and parses the value again.
pub(super) struct Parser<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) at: usize,
    /// Whether the file ends after `bytes`.
    pub(super) is_last: bool,
    pub(super) notation: Notation,
    pub(super) text: &'a mut Output,
    /// If the next map is an event: where to record its fields. They stay in the order of the file.
    pub(super) event: Option<&'a mut Vec<Field>>,
}

/// The places of an event's field in the JSON text.
#[derive(Clone, Debug)]
pub(super) struct Field {
    /// The name, without its quotes.
    pub(super) name: Range<usize>,
    pub(super) value: Range<usize>,
}

impl<'a> Parser<'a> {
    #[inline]
    pub(super) fn skip_space(&mut self) -> Result<(), ElementError> {
        while let Some(b' ' | b',') = self.bytes.get(self.at) {
            self.at += 1;
        }
        match self.bytes.get(self.at) {
            Some(byte) if is_plain_token(*byte) && !matches!(byte, b'#' | b'/' | b'`') => Ok(()),
            Some(b'[' | b']' | b'{' | b'}' | b'"') => Ok(()),
            _ => self.skip_any_space(),
        }
    }

    fn skip_any_space(&mut self) -> Result<(), ElementError> {
        while let Some(byte) = self.bytes.get(self.at) {
            match byte {
                b'\t'..=b'\r' | 0x1c..=b' ' | b',' => self.at += 1,
                b';' | b'#' | b'/' | b'`' if self.begins_comment() => {
                    self.at += self.length(|byte| !matches!(byte, b'\n' | b'\r'))?;
                }
                _ => return Ok(()),
            }
        }
        if self.is_last { Ok(()) } else { Err(ElementError::Torn) }
    }

    fn begins_comment(&self) -> bool {
        match &self.bytes[self.at..] {
            [b';', ..] => self.is_edn(),
            // Neither notation has such comments, but scripts write them.
            [b'#', b' ' | b'!', ..] | [b'/', b'/', ..] | [b'`', b'`', ..] => true,
            _ => false,
        }
    }

    /// Parses the value at the current position. Returns whether there is one, and not a tag, metadata or a discarded value.
    #[inline]
    pub(super) fn value(&mut self, depth: usize) -> Result<bool, ElementError> {
        // Most values are keywords, strings and numbers.
        if depth <= DEPTH_MAX {
            match self.peek()? {
                b':' if self.is_edn() => return self.keyword().map(|()| true),
                b'0'..=b'9' => return self.number().map(|()| true),
                b'"' => return self.string().map(|()| true),
                _ => {}
            }
        }
        self.any_value(depth)
    }

    fn any_value(&mut self, depth: usize) -> Result<bool, ElementError> {
        if depth > DEPTH_MAX {
            return Err(syntax(format!("values are nested more than {DEPTH_MAX} deep")));
        }
        let edn = self.is_edn();
        match self.peek()? {
            b'{' => self.map(depth, None)?,
            b'[' => self.list(b']', depth)?,
            b'(' if edn => self.list(b')', depth)?,
            b'\\' if edn => self.character()?,
            b'^' if edn => return self.discard(depth).map(|()| false),
            // Source code quotes its lists.
            b'\'' if edn && matches!(self.bytes.get(self.at + 1), Some(b'(' | b'[' | b'{')) => {
                self.at += 1;
                return Ok(false);
            }
            b'#' if edn => return self.dispatch(depth),
            b'-' | b'+' => self.number()?,
            byte if is_token(byte) => self.word()?,
            byte => return Err(syntax(format!("{} begins no value", shown(byte)))),
        }
        Ok(true)
    }

    #[inline]
    fn is_edn(&self) -> bool {
        self.notation == Notation::Edn
    }

    #[inline]
    pub(super) fn peek(&self) -> Result<u8, ElementError> {
        self.bytes.get(self.at).copied().ok_or(ElementError::Torn)
    }

    #[inline]
    pub(super) fn next(&mut self) -> Result<u8, ElementError> {
        let byte = self.peek()?;
        self.at += 1;
        Ok(byte)
    }

    /// Returns the number of bytes from the current position that are `within` something that may continue in the file.
    fn length(&self, within: impl Fn(u8) -> bool) -> Result<usize, ElementError> {
        let rest = &self.bytes[self.at..];
        match rest.iter().position(|byte| !within(*byte)) {
            Some(length) => Ok(length),
            None if self.is_last => Ok(rest.len()),
            None => Err(ElementError::Torn),
        }
    }

    fn keyword(&mut self) -> Result<(), ElementError> {
        self.at += 1;
        let rest = &self.bytes[self.at..];
        let length = rest.iter().position(|byte| !is_plain_token(*byte)).unwrap_or(rest.len());
        if rest.get(length).is_none_or(|byte| is_token(*byte)) {
            let token = self.token()?;
            return self.write_string(token);
        }
        self.text.push_quoted(length, rest);
        self.at += length;
        Ok(())
    }

    /// Copies bytes from the current position on.
    #[inline]
    pub(super) fn copy(&mut self, length: usize) {
        self.text.push_first(length, &self.bytes[self.at..]);
        self.at += length;
    }

    #[inline]
    pub(super) fn token(&mut self) -> Result<&'a [u8], ElementError> {
        // In JSON a colon ends the name of a field.
        let edn = self.is_edn();
        let start = self.at;
        self.at += self.length(|byte| is_token(byte) && (edn || byte != b':'))?;
        Ok(&self.bytes[start..self.at])
    }

    pub(super) fn list(&mut self, end: u8, depth: usize) -> Result<(), ElementError> {
        self.at += 1;
        self.text.push(b'[');
        if let Some(length) = number_list::convert(&self.bytes[self.at..], end, self.text) {
            self.at += length;
            return Ok(());
        }
        let start = self.text.len();
        loop {
            self.skip_space()?;
            if self.peek()? == end {
                self.at += 1;
                self.text.push(b']');
                return Ok(());
            }
            let before = self.text.len();
            if before > start {
                self.text.push(b',');
            }
            // Most lists consist of numbers.
            if let Some(length) = integer_length(&self.bytes[self.at..]) {
                self.copy(length);
            } else if !self.value(depth + 1)? {
                self.text.truncate(before);
            }
        }
    }

    pub(super) fn map(&mut self, depth: usize, namespace: Option<&[u8]>) -> Result<(), ElementError> {
        let mut is_sorted = true;
        let mut event = self.event.take();
        self.at += 1;
        let start = self.text.len();
        self.text.push(b'{');
        let mut last = None;
        loop {
            self.skip_space()?;
            if self.peek()? == b'}' {
                self.at += 1;
                self.text.push(b'}');
                if !is_sorted && event.is_none() {
                    self.sort_fields(start);
                }
                return Ok(());
            }
            let before = self.text.len();
            if before > start + 1 {
                self.text.push(b',');
            }
            let name = self.text.len();
            let first = self.peek()?;
            if !self.value(depth + 1)? {
                self.text.truncate(before);
                continue;
            }
            if let Some(namespace) = namespace
                && !matches!(first, b'"' | b'\\' | b'#' | b'0'..=b'9')
            {
                // The fields of an event are known by their plain names.
                self.qualify(name, if event.is_some() { &[] } else { namespace })?;
            }
            self.quote(name)?;
            let name = name + 1..self.text.len() - 1;
            if event.is_none() {
                // The order of escaped characters differs from that of their text.
                let text = &self.text[name.clone()];
                is_sorted &=
                    last.is_none_or(|last: Range<usize>| self.text[last] < *text) && !text.contains(&b'\\');
            }
            self.skip_space()?;
            if !self.is_edn() && self.next()? != b':' {
                return Err(syntax("a colon must follow the name of a field"));
            }
            self.text.push(b':');
            let value = self.text.len();
            self.skip_space()?;
            loop {
                if self.peek()? == b'}' {
                    let name = String::from_utf8_lossy(&self.text[name.start - 1..=name.end]);
                    return Err(syntax(format!("the field {name} has no value")));
                }
                if self.value(depth + 1)? {
                    break;
                }
                self.skip_space()?;
            }
            if let Some(fields) = &mut event {
                self.refuse_repetition(fields, &name)?;
                fields.push(Field { name: name.clone(), value: value..self.text.len() });
            }
            last = Some(name);
        }
    }

    /// A line that was cut off and continued by the next one may still be a map, but has lost an event. JSON allows repeated names.
    fn refuse_repetition(&self, earlier: &[Field], name: &Range<usize>) -> Result<(), ElementError> {
        let name = &self.text[name.clone()];
        let is_single = self.is_edn() && matches!(name, b"type" | b"f" | b"process");
        if is_single && earlier.iter().any(|field| self.text[field.name.clone()] == *name) {
            let name = String::from_utf8_lossy(name);
            return Err(syntax(format!("the event has two fields `{name}`; two lines may have been merged")));
        }
        Ok(())
    }

    /// Converts the value from `start` on to a string, if it is none.
    #[inline]
    fn quote(&mut self, start: usize) -> Result<(), ElementError> {
        if self.text[start] != b'"' {
            let value = self.text.split_off(start);
            self.write_string(&value)?;
        }
        Ok(())
    }

    /// Sorts the fields of the object from `start` on. Of fields with the same name, the last one counts.
    fn sort_fields(&mut self, start: usize) {
        let object = self.text.split_off(start);
        let object = String::from_utf8_lossy(&object);
        let sorted: BTreeMap<_, _> =
            fields(&object).into_iter().flatten().map(|(name, value)| (plain(name), (name, value))).collect();
        let fields: Vec<String> = sorted.values().map(|(name, value)| format!("{name}:{value}")).collect();
        self.text.push_all(format!("{{{}}}", fields.join(",")).as_bytes());
    }

    fn string(&mut self) -> Result<(), ElementError> {
        let rest = &self.bytes[self.at + 1..];
        let length = find(rest, |byte| !is_plain(byte)).ok_or(ElementError::Torn)?;
        if rest[length] == b'"' {
            self.copy(length + 2);
            return Ok(());
        }
        self.at += 1 + length;
        let mut decoded = rest[..length].to_vec();
        loop {
            match self.next()? {
                b'"' => return self.write_string(&decoded),
                b'\\' => self.escape(&mut decoded)?,
                byte => decoded.push(byte),
            }
        }
    }

    fn escape(&mut self, decoded: &mut Vec<u8>) -> Result<(), ElementError> {
        let code = match self.next()? {
            b'n' => '\n'.into(),
            b't' => '\t'.into(),
            b'r' => '\r'.into(),
            b'b' => 8,
            b'f' => 12,
            b'u' => self.unicode()?,
            first @ b'0'..=b'7' if self.is_edn() => self.octal(first)?,
            byte @ (b'"' | b'\\' | b'/') => byte.into(),
            byte => return Err(syntax(format!("\\{} is no escape", byte as char))),
        };
        match char::from_u32(code) {
            Some(letter) => decoded.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes()),
            // A string of Java may hold half of a surrogate pair. UTF-8 cannot, so the escape stays.
            None if self.is_edn() => decoded.extend_from_slice(format!("\\u{code:04x}").as_bytes()),
            None => return Err(syntax("half of a surrogate pair stands alone")),
        }
        Ok(())
    }

    /// Parses up to two more digits of an octal escape.
    fn octal(&mut self, first: u8) -> Result<u32, ElementError> {
        let mut code = u32::from(first - b'0');
        for _ in 0..2 {
            let Some(digit) = char::from(self.peek()?).to_digit(8) else { break };
            code = code * 8 + digit;
            self.at += 1;
        }
        Ok(code)
    }

    /// Parses the digits after `\u`, and the second half of a surrogate pair.
    fn unicode(&mut self) -> Result<u32, ElementError> {
        let code = self.four_digits()?;
        let end = self.at;
        if (0xD800..0xDC00).contains(&code)
            && self.next()? == b'\\'
            && self.next()? == b'u'
            && let low @ 0xDC00..0xE000 = self.four_digits()?
        {
            return Ok(0x10000 + ((code - 0xD800) << 10) + (low - 0xDC00));
        }
        self.at = end;
        Ok(code)
    }

    fn four_digits(&mut self) -> Result<u32, ElementError> {
        let mut code = 0;
        for _ in 0..4 {
            let digit = (self.next()? as char).to_digit(16);
            code = code * 16 + digit.ok_or_else(|| syntax("\\u takes four hexadecimal digits"))?;
        }
        Ok(code)
    }

    fn number(&mut self) -> Result<(), ElementError> {
        if let Some(length) = integer_length(&self.bytes[self.at..]) {
            self.copy(length);
            return Ok(());
        }
        let start = self.at;
        // Another form may follow a number without a space.
        let token = self.token()?.split(|byte| matches!(byte, b'#' | b'^')).next().unwrap_or_default();
        self.at = start + token.len();
        let token = &*String::from_utf8_lossy(token);
        let number = if self.is_edn() { number::of_edn(token) } else { number::of_json(token) };
        self.write(&number.map_err(|error| syntax(format!("`{token:.40}` {error}")))?);
        Ok(())
    }

    fn word(&mut self) -> Result<(), ElementError> {
        let token = self.token()?;
        match token {
            b"nil" if self.is_edn() => self.text.push_all(b"null"),
            b"true" | b"false" => self.text.push_all(token),
            b"null" if !self.is_edn() => self.text.push_all(token),
            _ if self.is_edn() => self.write_string(token)?,
            // JSON has no such numbers, but Python and C write them.
            b"Infinity" | b"Inf" | b"inf" | b"NaN" | b"nan" => self.write_string(token)?,
            [] => return Err(syntax(format!("{} begins no value", shown(self.peek()?)))),
            _ => return Err(syntax(format!("`{:.40}` is no value", String::from_utf8_lossy(token)))),
        }
        Ok(())
    }

    pub(super) fn write_string(&mut self, content: &[u8]) -> Result<(), ElementError> {
        if content.iter().all(|byte| is_plain(*byte)) {
            self.text.push_quoted(content.len(), content);
            return Ok(());
        }
        let content = std::str::from_utf8(content)
            .map_err(|_| syntax("the text is not UTF-8; save the file as UTF-8 or UTF-16"))?;
        self.write(content);
        Ok(())
    }

    pub(super) fn write(&mut self, value: &(impl Serialize + Display + ?Sized)) {
        serde_json::to_writer(&mut *self.text, value).expect("text and numbers can be written to memory");
    }
}

/// Returns whether a byte stands for itself in a JSON string.
#[inline]
fn is_plain(byte: u8) -> bool {
    matches!(byte, b' '..=b'~') && byte != b'"' && byte != b'\\'
}

/// Returns whether a byte can be part of a number, symbol or keyword.
#[inline]
pub(super) fn is_token(byte: u8) -> bool {
    TOKENS[usize::from(byte)] != 0
}

/// Returns whether a byte can be part of a token, and also stands for itself in a JSON string.
#[inline]
fn is_plain_token(byte: u8) -> bool {
    TOKENS[usize::from(byte)] == 2
}

/// For each byte 0 if it ends a token, 2 if it also stands for itself in a JSON string, otherwise 1. A table takes less
/// time than comparisons.
const TOKENS: [u8; 256] = {
    const ENDS: &[u8] = b" \t\r\n\x0b\x0c\x1c\x1d\x1e\x1f,{}[]()\";\\";
    let mut tokens = [1; 256];
    let mut byte = b' ';
    while byte <= b'~' {
        tokens[byte as usize] = 2;
        byte += 1;
    }
    let mut at = 0;
    while at < ENDS.len() {
        tokens[ENDS[at] as usize] = 0;
        at += 1;
    }
    tokens
};

/// Returns the length of the integer at the start of `bytes`, if it is one of 64 bits in the only form that JSON has
/// for it, and ends there.
#[inline]
pub(super) fn integer_length(bytes: &[u8]) -> Option<usize> {
    const DIGITS_MAX: usize = 18;
    let sign = usize::from(bytes.first() == Some(&b'-'));
    let digits = bytes[sign..].iter().position(|byte| !byte.is_ascii_digit())?;
    let length = sign + digits;
    let is_json = (1..=DIGITS_MAX).contains(&digits) && (bytes[sign] != b'0' || length == 1);
    (is_json && !is_token(bytes[length])).then_some(length)
}

pub(super) fn syntax(why: impl Into<String>) -> ElementError {
    ElementError::Syntax(why.into())
}

pub(super) fn shown(byte: u8) -> String {
    if byte.is_ascii_graphic() { format!("`{}`", byte as char) } else { format!("byte {byte}") }
}
