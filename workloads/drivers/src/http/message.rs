//! The bytes of a request, with a slot for each placeholder. Every slot has the encoding of its place.

use crate::error::Error;
use crate::named::Argument;
use crate::template::{Part, Template};
use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, percent_encode};
use serde_json::Value;

/// All but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// The characters that a request line cannot hold.
const NOT_IN_TARGET: &AsciiSet = &CONTROLS.add(b' ');

/// The value of a placeholder.
#[derive(Clone, Copy, Debug)]
pub(super) enum Field<'a> {
    Integer(i64),
    Text(&'a str),
    Json(&'a Value),
}

impl<'a> From<Argument<'a>> for Field<'a> {
    fn from(argument: Argument<'a>) -> Field<'a> {
        match argument {
            Argument::Integer(number) => Field::Integer(number),
            Argument::Text(text) => Field::Text(text),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Encoding {
    /// In a path, a query or a form.
    Url,
    Header,
    JsonValue,
    /// Between the quotes of a string.
    JsonString,
    /// The whole body, or a number in it.
    Plain,
}

impl Field<'_> {
    pub(super) fn write(self, encoding: Encoding, out: &mut Vec<u8>) {
        let mut escape = |text: &str, set| {
            percent_encode(text.as_bytes(), set).for_each(|part| out.extend(part.as_bytes()))
        };
        match (self, encoding) {
            (Field::Integer(number), _) => Argument::Integer(number).write(out),
            (Field::Text(text), Encoding::Url) => escape(text, RESERVED),
            (Field::Text(text), Encoding::Header) => escape(text, CONTROLS),
            (Field::Text(text), Encoding::Plain) => out.extend(text.as_bytes()),
            (Field::Text(text), Encoding::JsonValue) => {
                serde_json::to_writer(out, text).expect("a vector takes any text")
            }
            (Field::Text(_), Encoding::JsonString) => {
                let quote = out.len();
                self.write(Encoding::JsonValue, out);
                out.pop();
                out.remove(quote);
            }
            (Field::Json(Value::String(text)), _) => Field::Text(text).write(encoding, out),
            (Field::Json(Value::Array(items)), Encoding::Url | Encoding::Header | Encoding::JsonString) => {
                for (at, item) in items.iter().enumerate() {
                    out.extend((at > 0).then_some(b','));
                    Field::Json(item).write(encoding, out);
                }
            }
            (Field::Json(value), Encoding::JsonValue) => out.extend(value.to_string().bytes()),
            (Field::Json(value), _) => Field::Text(&value.to_string()).write(encoding, out),
        }
    }
}

#[derive(Debug)]
enum Piece {
    Bytes(Vec<u8>),
    Slot(usize, Encoding),
}

#[derive(Debug, Default)]
pub(super) struct Pieces(Vec<Piece>);

/// Parses a text of the user's.
pub(super) type Parse<'a> = &'a dyn Fn(&str) -> Result<Template, Error>;

impl Pieces {
    fn bytes(&mut self) -> &mut Vec<u8> {
        if !matches!(self.0.last(), Some(Piece::Bytes(_))) {
            self.0.push(Piece::Bytes(Vec::new()));
        }
        match self.0.last_mut() {
            Some(Piece::Bytes(bytes)) => bytes,
            Some(Piece::Slot(..)) | None => unreachable!("the last piece has bytes"),
        }
    }

    pub(super) fn push_text(&mut self, text: &str) {
        self.bytes().extend(text.as_bytes());
    }

    /// The user's own text stays as it is.
    pub(super) fn push(&mut self, part: &Part, encoding: Encoding) {
        match part {
            Part::Text(text) => self.push_text(text),
            Part::Argument(index) => self.0.push(Piece::Slot(*index, encoding)),
            Part::Variable(value) => Field::Text(value).write(encoding, self.bytes()),
        }
    }

    pub(super) fn push_target(&mut self, Template(parts): &Template) {
        for part in parts {
            match part {
                Part::Text(text) => {
                    self.push_text(&percent_encode(text.as_bytes(), NOT_IN_TARGET).to_string())
                }
                Part::Argument(_) | Part::Variable(_) => self.push(part, Encoding::Url),
            }
        }
    }

    /// A string that is only a placeholder gets the type of its value.
    pub(super) fn push_json(&mut self, value: &Value, parse: Parse<'_>) -> Result<(), Error> {
        match value {
            Value::String(text) => match &parse(text)?.0[..] {
                [only @ Part::Argument(_)] => self.push(only, Encoding::JsonValue),
                parts => self.push_string(parts),
            },
            Value::Array(items) => {
                self.push_text("[");
                for (at, item) in items.iter().enumerate() {
                    self.push_text(if at > 0 { "," } else { "" });
                    self.push_json(item, parse)?;
                }
                self.push_text("]");
            }
            Value::Object(fields) => {
                self.push_text("{");
                for (at, (name, field)) in fields.iter().enumerate() {
                    self.push_text(if at > 0 { "," } else { "" });
                    self.push_string(&parse(name)?.0);
                    self.push_text(":");
                    self.push_json(field, parse)?;
                }
                self.push_text("}");
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => self.push_text(&value.to_string()),
        }
        Ok(())
    }

    fn push_string(&mut self, parts: &[Part]) {
        self.push_text("\"");
        for part in parts {
            match part {
                Part::Text(text) => Field::Text(text).write(Encoding::JsonString, self.bytes()),
                Part::Argument(_) | Part::Variable(_) => self.push(part, Encoding::JsonString),
            }
        }
        self.push_text("\"");
    }

    /// For JSON that the user has written as text. A placeholder is a value, or a part of the string around it.
    pub(super) fn push_json_text(&mut self, Template(parts): &Template) {
        let mut is_in_string = false;
        for part in parts {
            if let Part::Text(text) = part {
                let mut bytes = text.bytes();
                while let Some(byte) = bytes.next() {
                    is_in_string ^= byte == b'"';
                    if byte == b'\\' {
                        bytes.next();
                    }
                }
            }
            self.push(part, if is_in_string { Encoding::JsonString } else { Encoding::JsonValue });
        }
    }

    pub(super) fn slots(&self) -> impl Iterator<Item = usize> {
        self.0.iter().filter_map(|piece| match piece {
            Piece::Slot(index, _) => Some(*index),
            Piece::Bytes(_) => None,
        })
    }

    /// `field` must have a value for each of the slots.
    pub(super) fn write<'a>(&self, field: &impl Fn(usize) -> Field<'a>, out: &mut Vec<u8>) {
        for piece in &self.0 {
            match piece {
                Piece::Bytes(bytes) => out.extend_from_slice(bytes),
                Piece::Slot(index, encoding) => field(*index).write(*encoding, out),
            }
        }
    }
}
