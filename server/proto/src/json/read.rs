//! Reads messages from protobuf's JSON mapping. Accepts, ignores and rejects the same input, with the same errors, as
//! Go's protojson, which etcd's gateway uses.
//!
//! A message is first translated to protobuf's binary encoding, with a table generated from the definitions, and then
//! decoded. The input here is a value that `scan` has already found to be valid JSON.

use crate::table::{Field, Kind, fields};
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::{Engine as _, alphabet};
use prost::{Message, Name};
use std::borrow::Cow;
use tonic::Status;

/// Maximum nesting depth of messages, the same as in protobuf's decoder.
const DEPTH_MAX: usize = 100;

/// The type's name in error messages.
fn kind_name(kind: Kind) -> &'static str {
    match kind {
        Kind::Bool => "bool",
        Kind::Int64 => "int64",
        Kind::Uint32 => "uint32",
        Kind::Uint64 => "uint64",
        Kind::String => "string",
        Kind::Bytes => "bytes",
        Kind::Enum(_) => "enum",
        Kind::Message(_) => "message",
    }
}

/// Reads a JSON value as a message.
///
/// # Errors
/// The error text of protojson.
pub(super) fn message<T: Message + Name + Default>(text: &[u8]) -> Result<T, Status> {
    let mut reader = Reader { text, at: 0 };
    let mut encoded = Vec::new();
    reader.message(fields(&T::full_name()), &mut encoded, 0)?;
    crate::items::check::<T>(&encoded).map_err(|status| Status::invalid_argument(status.message()))?;
    T::decode(&*encoded).map_err(|error| Status::invalid_argument(format!("proto: {error}")))
}

enum TokenKind<'a> {
    Open,
    OpenList,
    Close,
    CloseList,
    Text(Cow<'a, str>),
    Number,
    Bool(bool),
    Null,
}

struct Token<'a> {
    kind: TokenKind<'a>,
    /// Offset of the token's first byte.
    start: usize,
    raw: &'a [u8],
}

struct Reader<'a> {
    text: &'a [u8],
    at: usize,
}

impl<'a> Reader<'a> {
    fn message(&mut self, fields: &[Field], to: &mut Vec<u8>, depth: usize) -> Result<(), Status> {
        if depth >= DEPTH_MAX {
            return Err(Status::invalid_argument("proto: exceeded max recursion depth"));
        }
        let open = self.token()?;
        if !matches!(open.kind, TokenKind::Open) {
            return Err(self.unexpected(&open));
        }
        let (mut seen, mut set) = (Vec::new(), Vec::new());
        loop {
            let token = self.token()?;
            let TokenKind::Text(name) = &token.kind else { return Ok(()) };
            let by_json = fields.iter().find(|field| field.json == name);
            let Some(field) = by_json.or_else(|| fields.iter().find(|field| field.name == name)) else {
                self.skip()?;
                continue;
            };
            if seen.contains(&field.number) {
                return Err(self.wrong(&token, &format!("duplicate field {}", shown(token.raw))));
            }
            seen.push(field.number);
            if self.peek() == Some(b'n') {
                // A null value is treated like a missing field.
                self.token()?;
                continue;
            }
            if field.is_list {
                self.list(field, to, depth)?;
                continue;
            }
            if let Some(one_of) = field.one_of {
                if set.contains(&one_of) {
                    let name = shown(token.raw);
                    let why = format!("error parsing {name}, oneof {one_of} is already set");
                    return Err(self.wrong(&token, &why));
                }
                set.push(one_of);
            }
            self.single(field, to, depth)?;
        }
    }

    fn list(&mut self, field: &Field, to: &mut Vec<u8>, depth: usize) -> Result<(), Status> {
        let open = self.token()?;
        if !matches!(open.kind, TokenKind::OpenList) {
            return Err(self.unexpected(&open));
        }
        while self.peek() != Some(b']') {
            self.single(field, to, depth)?;
        }
        self.token().map(drop)
    }

    fn single(&mut self, field: &Field, to: &mut Vec<u8>, depth: usize) -> Result<(), Status> {
        if let Kind::Message(name) = field.kind {
            let mut inner = Vec::new();
            self.message(fields(name), &mut inner, depth + 1)?;
            put_bytes(to, field.number, &inner);
            return Ok(());
        }
        let token = self.token()?;
        match value(field.kind, &token) {
            Some(Value::Number(number)) => put_number(to, field.number, number),
            Some(Value::Bytes(bytes)) => put_bytes(to, field.number, &bytes),
            Some(Value::Nothing) => {}
            None => {
                let kind = kind_name(field.kind);
                let name = field.json;
                let raw = shown(token.raw);
                return Err(self.wrong(&token, &format!("invalid value for {kind} field {name}: {raw}")));
            }
        }
        Ok(())
    }

    /// Skips a value.
    fn skip(&mut self) -> Result<(), Status> {
        let mut depth = 0_usize;
        loop {
            match self.token()?.kind {
                TokenKind::Open | TokenKind::OpenList => depth += 1,
                TokenKind::Close | TokenKind::CloseList => depth -= 1,
                TokenKind::Text(_) | TokenKind::Number | TokenKind::Bool(_) | TokenKind::Null => {}
            }
            if depth == 0 {
                return Ok(());
            }
        }
    }

    /// The first byte of the next token. Separators can be skipped, because the value is known to be valid JSON.
    fn peek(&mut self) -> Option<u8> {
        while self.text.get(self.at).is_some_and(|byte| b" \t\r\n,:".contains(byte)) {
            self.at += 1;
        }
        self.text.get(self.at).copied()
    }

    fn token(&mut self) -> Result<Token<'a>, Status> {
        let first = self.peek();
        let start = self.at;
        let (kind, length) = match first {
            Some(b'{') => (TokenKind::Open, 1),
            Some(b'[') => (TokenKind::OpenList, 1),
            Some(b'}') => (TokenKind::Close, 1),
            Some(b']') => (TokenKind::CloseList, 1),
            Some(b'"') => (TokenKind::Text(self.string()?), self.at - start),
            Some(b't') => (TokenKind::Bool(true), 4),
            Some(b'f') => (TokenKind::Bool(false), 5),
            Some(b'n') => (TokenKind::Null, 4),
            Some(_) => {
                let number = self.text[start..]
                    .iter()
                    .take_while(|&byte| byte.is_ascii_digit() || b"+-.eE".contains(byte));
                (TokenKind::Number, number.count())
            }
            None => return Err(unexpected_end()),
        };
        self.at = start + length;
        Ok(Token { kind, start, raw: &self.text[start..self.at] })
    }

    /// Reads a string with its quotation marks.
    fn string(&mut self) -> Result<Cow<'a, str>, Status> {
        let start = self.at;
        let text = self.text;
        let bad = |why: &str| place(text, start, "syntax error ", why);
        let piece = |bytes: &'a [u8]| std::str::from_utf8(bytes).map_err(|_| bad("invalid UTF-8 in string"));
        let mut read = String::new();
        let mut from = start + 1;
        loop {
            let length = text[from..].iter().position(|byte| b"\"\\".contains(byte));
            let end = from + length.ok_or_else(unexpected_end)?;
            let plain = piece(&text[from..end])?;
            if text[end] == b'"' {
                self.at = end + 1;
                return Ok(if read.is_empty() { plain.into() } else { (read + plain).into() });
            }
            read.push_str(plain);
            let escape = text.get(end + 1).copied().ok_or_else(unexpected_end)?;
            from = end + 2;
            read.push(match escape {
                b'b' => '\u{8}',
                b'f' => '\u{c}',
                b'n' => '\n',
                b'r' => '\r',
                b't' => '\t',
                b'u' => {
                    let unit = hex(text.get(from..from + 4)).ok_or_else(unexpected_end)?;
                    from += 4;
                    if (0xd800..0xe000).contains(&unit) {
                        let next = text.get(from..from + 6).ok_or_else(unexpected_end)?;
                        let low = next.strip_prefix(br"\u").and_then(|low| hex(Some(low)));
                        let pair = low.map(|low| char::decode_utf16([unit, low]).next());
                        let Some(Some(Ok(character))) = pair else {
                            return Err(bad(&format!("invalid escape code {} in string", quoted(next))));
                        };
                        from += 6;
                        character
                    } else {
                        char::from_u32(unit.into()).unwrap_or(char::REPLACEMENT_CHARACTER)
                    }
                }
                // A quotation mark, a slash or a backslash.
                other => char::from(other),
            });
        }
    }

    fn unexpected(&self, token: &Token<'_>) -> Status {
        place(self.text, token.start, "syntax error ", &format!("unexpected token {}", shown(token.raw)))
    }

    fn wrong(&self, token: &Token<'_>, why: &str) -> Status {
        place(self.text, token.start, "", why)
    }
}

/// An error with line and column.
fn place(text: &[u8], at: usize, kind: &str, why: &str) -> Status {
    let before = &text[..at];
    let line = before.iter().filter(|&&byte| byte == b'\n').count() + 1;
    let begin = before.iter().rposition(|&byte| byte == b'\n').map_or(0, |end| end + 1);
    let column = String::from_utf8_lossy(&before[begin..]).chars().count() + 1;
    Status::invalid_argument(format!("proto: {kind}(line {line}:{column}): {why}"))
}

fn unexpected_end() -> Status {
    Status::invalid_argument("proto: unexpected EOF")
}

fn shown(raw: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(raw)
}

/// Quotes bytes that may not be valid UTF-8, like Go.
fn quoted(bytes: &[u8]) -> String {
    let mut text = "\"".to_string();
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            match character {
                '"' | '\\' => text.extend(['\\', character]),
                '\t' => text.push_str(r"\t"),
                '\n' => text.push_str(r"\n"),
                '\r' => text.push_str(r"\r"),
                _ if character.is_control() => text.push_str(&format!(r"\x{:02x}", u32::from(character))),
                _ => text.push(character),
            }
        }
        chunk.invalid().iter().for_each(|byte| text.push_str(&format!(r"\x{byte:02x}")));
    }
    text + "\""
}

fn hex(digits: Option<&[u8]>) -> Option<u16> {
    u16::from_str_radix(std::str::from_utf8(digits?).ok()?, 16).ok()
}

/// A field's value in protobuf's binary encoding.
enum Value<'a> {
    Number(u64),
    Bytes(Cow<'a, [u8]>),
    /// Nothing is written: the field keeps its default.
    Nothing,
}

/// Converts a token to a value of the field's type; `None` if it does not fit.
fn value<'a>(kind: Kind, token: &'a Token<'_>) -> Option<Value<'a>> {
    let text = if let TokenKind::Text(text) = &token.kind { Some(&**text) } else { None };
    let number = match kind {
        Kind::Bool => {
            let TokenKind::Bool(value) = token.kind else { return None };
            u64::from(value)
        }
        Kind::Int64 => i64::try_from(integer(token)?).ok()?.cast_unsigned(),
        Kind::Uint32 => u32::try_from(integer(token)?).ok()?.into(),
        Kind::Uint64 => u64::try_from(integer(token)?).ok()?,
        Kind::String => return Some(Value::Bytes(text?.as_bytes().into())),
        Kind::Bytes => return Some(Value::Bytes(base64(text?)?.into())),
        Kind::Enum(values) => {
            let number = match text {
                Some(text) => values.iter().find(|(name, _)| *name == text).map(|(_, number)| *number),
                None => Some(i32::try_from(integer(token)?).ok()?),
            };
            // An unknown enum name is ignored, like an unknown field.
            let Some(number) = number else { return Some(Value::Nothing) };
            i64::from(number).cast_unsigned()
        }
        Kind::Message(_) => return None,
    };
    Some(Value::Number(number))
}

/// Decodes base64 in the standard or the URL alphabet, but not a mixture. The padding must be complete or absent; line
/// breaks are ignored, except in the length that decides whether padding is expected. Unused trailing bits may have any
/// value.
fn base64(text: &str) -> Option<Vec<u8>> {
    let alphabet = if text.contains(['-', '_']) { &alphabet::URL_SAFE } else { &alphabet::STANDARD };
    let padding = if text.len().is_multiple_of(4) {
        DecodePaddingMode::RequireCanonical
    } else {
        DecodePaddingMode::RequireNone
    };
    let config =
        GeneralPurposeConfig::new().with_decode_padding_mode(padding).with_decode_allow_trailing_bits(true);
    let engine = GeneralPurpose::new(alphabet, config);
    if text.contains(['\r', '\n']) {
        engine.decode(text.replace(['\r', '\n'], "")).ok()
    } else {
        engine.decode(text).ok()
    }
}

/// A whole number in any notation, also as a string. In a string, anything after a character that ends the number is
/// ignored.
fn integer(token: &Token<'_>) -> Option<i128> {
    match &token.kind {
        TokenKind::Number => whole(std::str::from_utf8(token.raw).ok()?),
        TokenKind::Text(text) => {
            if text.trim() != text {
                return None;
            }
            let is_number_part = |c: char| c.is_ascii_alphanumeric() || "-+._".contains(c);
            let number = &text[..text.find(|c| !is_number_part(c)).unwrap_or(text.len())];
            let range = super::scan::first(number.as_bytes()).ok()??;
            let is_number = number.starts_with(|c: char| c == '-' || c.is_ascii_digit());
            (is_number && range == (0..number.len())).then(|| whole(number)).flatten()
        }
        TokenKind::Open
        | TokenKind::OpenList
        | TokenKind::Close
        | TokenKind::CloseList
        | TokenKind::Bool(_)
        | TokenKind::Null => None,
    }
}

/// The value of a JSON number, if it has no fraction and at most twenty digits.
fn whole(number: &str) -> Option<i128> {
    const DIGITS_MAX: usize = 20;
    let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let (sign, mantissa) = mantissa.strip_prefix('-').map_or((1, mantissa), |rest| (-1, rest));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let whole = whole.trim_start_matches('0');
    let fraction = fraction.trim_end_matches('0');
    if whole.is_empty() && fraction.is_empty() {
        return Some(0);
    }
    let exponent: i32 = exponent.parse().ok()?;
    let shift = usize::try_from(exponent.unsigned_abs()).ok()?;
    let digits = if exponent >= 0 {
        if fraction.len() > shift || whole.len().saturating_add(shift) > DIGITS_MAX {
            return None;
        }
        format!("{whole}{fraction}{}", "0".repeat(shift - fraction.len()))
    } else {
        let (digits, rest) = whole.split_at(whole.len().checked_sub(shift)?);
        if !fraction.is_empty() || rest.bytes().any(|digit| digit != b'0') || digits.len() > DIGITS_MAX {
            return None;
        }
        digits.to_string()
    };
    if digits.is_empty() {
        return Some(0);
    }
    digits.parse::<i128>().ok().map(|value| sign * value)
}

fn put_varint(to: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        to.push(value as u8 | 0x80);
        value >>= 7;
    }
    to.push(value as u8);
}

fn put_number(to: &mut Vec<u8>, field: u32, value: u64) {
    put_varint(to, u64::from(field) << 3);
    put_varint(to, value);
}

fn put_bytes(to: &mut Vec<u8>, field: u32, bytes: &[u8]) {
    put_varint(to, u64::from(field) << 3 | 2);
    put_varint(to, bytes.len() as u64);
    to.extend_from_slice(bytes);
}
