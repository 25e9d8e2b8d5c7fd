//! Reads the elements of an EDN or JSON file one at a time.
//!
//! A file is a sequence of elements, or a single list or vector of them. In both cases each element is dropped before
//! the next is read, so the size of the file does not matter.

use std::fmt;
use std::io::{self, Read};

use serde_json::Value;

use super::event_limit::{EVENT_BYTES_MAX, TOO_LONG};
use super::output::Output;
use super::parse::{Field, Parser, shown, syntax};

/// Number of bytes that are read at once, unless an element is longer.
const CHUNK_BYTES: usize = 1 << 18;

/// The notation of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notation {
    /// Clojure's EDN, as in Jepsen's `history.edn`.
    Edn,
    /// JSON: one array, or a sequence of values.
    Json,
}

/// The reason why a file cannot be read further.
#[derive(Debug)]
pub enum ElementError {
    /// The input failed.
    Io(io::Error),
    /// The file ends inside an element.
    Torn,
    /// There is a syntax error.
    Syntax(String),
}

impl fmt::Display for ElementError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ElementError::Io(error) => error.fmt(f),
            ElementError::Torn => f.write_str("the file ends in the middle of an element"),
            ElementError::Syntax(why) => f.write_str(why),
        }
    }
}

impl From<io::Error> for ElementError {
    fn from(error: io::Error) -> ElementError {
        ElementError::Io(error)
    }
}

/// Reads the elements of a file.
#[derive(Debug)]
pub struct Elements<R> {
    input: R,
    notation: Notation,
    place: Place,
    /// Number of lists that have ended.
    lists: u32,
    /// The part of the file that holds the current element.
    chunk: Vec<u8>,
    /// Current position in `chunk`.
    at: usize,
    /// Whether `chunk` ends with the file.
    is_last: bool,
    /// The length of the element in which the file has ended, if it has no line end.
    torn_bytes: Option<usize>,
    /// Line of the current position, from 1.
    line: u64,
    /// The current element as JSON text.
    text: Output,
    fields: Vec<Field>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Element<'a> {
    /// Its first line.
    pub(super) line: u64,
    pub(super) text: &'a str,
    fields: &'a [Field],
}

#[derive(Debug)]
pub(super) struct KeptElement {
    line: u64,
    text: String,
    fields: Vec<Field>,
}

impl KeptElement {
    pub(super) fn element(&self) -> Element<'_> {
        Element { line: self.line, text: &self.text, fields: &self.fields }
    }
}

impl<'a> Element<'a> {
    pub(super) fn keep(&self) -> KeptElement {
        KeptElement { line: self.line, text: self.text.to_owned(), fields: self.fields.to_vec() }
    }

    /// Returns names and values of the fields in the order of the file; `None` if the element is not a map.
    pub(super) fn fields(&self) -> Option<impl Iterator<Item = (&'a str, &'a str)> + use<'a>> {
        let text = self.text;
        let fields = self.fields.iter();
        text.starts_with('{')
            .then(|| fields.map(move |field| (&text[field.name.clone()], &text[field.value.clone()])))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    Start,
    Sequence,
    /// Inside a list that ends with this byte.
    Within(u8),
    /// After the end of a list.
    After,
    /// Inside a list that is a field of a map.
    Entered,
    /// After the end of that list.
    Left,
}

impl<R: Read> Elements<R> {
    /// Reads the elements of an input.
    pub fn new(input: R, notation: Notation) -> Elements<R> {
        Elements {
            input,
            notation,
            place: Place::Start,
            lists: 0,
            chunk: Vec::new(),
            at: 0,
            is_last: false,
            torn_bytes: None,
            line: 1,
            text: Output::default(),
            fields: Vec::new(),
        }
    }

    /// Returns the current line, from 1.
    pub fn line(&self) -> u64 {
        self.line
    }

    /// Returns how many lists of elements ended before the current one.
    pub(super) fn lists(&self) -> u32 {
        self.lists
    }

    /// Returns the length of the last line if the file, a sequence of lines, has ended within the element on that line.
    pub(super) fn torn_bytes(&self) -> Option<usize> {
        if self.place == Place::Sequence { self.torn_bytes } else { None }
    }

    /// If the file is one map that has the elements in a list, moves to the first of them. `find` parses from the `{` to there, or
    /// returns `None`.
    pub(super) fn enter<T>(
        &mut self,
        find: impl Fn(&mut Parser<'_>) -> Result<Option<T>, ElementError>,
    ) -> Result<Option<T>, ElementError> {
        let found = self.parse(|parser| {
            let start = parser.at;
            parser.skip_space()?;
            let found = match parser.bytes.get(parser.at) {
                Some(b'{') => find(parser),
                _ => Ok(None),
            };
            match found {
                Ok(Some(_)) => found,
                Err(ElementError::Torn) if !parser.is_last => found,
                // The usual reading reports any error.
                Ok(None) | Err(_) => {
                    parser.at = start;
                    Ok(None)
                }
            }
        })?;
        if found.is_some() {
            self.place = Place::Entered;
        }
        Ok(found)
    }

    /// Parses the rest of the map after the list that [`Elements::enter`] has found. The file must end there.
    pub(super) fn leave<T>(
        &mut self,
        rest: impl Fn(&mut Parser<'_>) -> Result<T, ElementError>,
    ) -> Result<T, ElementError> {
        let parsed = self.parse(rest)?;
        self.parse(|parser| parser.skip_space())?;
        self.peek().map_or(Ok(parsed), |byte| Err(after_the_list(byte)))
    }

    /// Returns the next element with its first line; `None` at the end.
    ///
    /// # Errors
    /// [`ElementError`]; [`Elements::line`] tells the position. Nothing can be read after an error.
    pub fn next_element(&mut self) -> Result<Option<(u64, Value)>, ElementError> {
        let element = self.next_text()?;
        element.map(|element| Ok((element.line, tree(element.text)?))).transpose()
    }

    /// Returns the next element as JSON text; `None` at the end.
    pub(super) fn next_text(&mut self) -> Result<Option<Element<'_>>, ElementError> {
        loop {
            self.parse(|parser| parser.skip_space())?;
            let line = self.line;
            let byte = match (self.peek(), self.place) {
                (None, Place::Within(_) | Place::Entered) => return Err(ElementError::Torn),
                (None, _) | (_, Place::Left) => return Ok(None),
                (Some(byte), _) => byte,
            };
            let list = match byte {
                b'[' => Some(Place::Within(b']')),
                b'(' if self.notation == Notation::Edn => Some(Place::Within(b')')),
                _ => None,
            };
            match self.place {
                // Several lists are concatenated logs.
                Place::Start | Place::After if list.is_some() => {
                    self.at += 1;
                    self.place = list.unwrap_or(Place::Sequence);
                    continue;
                }
                Place::Within(end) if byte == end => {
                    self.at += 1;
                    self.place = Place::After;
                    self.lists += 1;
                    continue;
                }
                Place::Entered if byte == b']' => {
                    self.at += 1;
                    self.place = Place::Left;
                    continue;
                }
                Place::After if byte != b'#' => return Err(after_the_list(byte)),
                Place::Start
                | Place::Sequence
                | Place::Within(_)
                | Place::After
                | Place::Entered
                | Place::Left => {}
            }
            if self.parse(|parser| parser.value(0))? {
                match self.place {
                    Place::Start => self.place = Place::Sequence,
                    Place::After => return Err(after_the_list(byte)),
                    Place::Sequence | Place::Within(_) | Place::Entered | Place::Left => {}
                }
                return Ok(Some(Element { line, text: utf8(&self.text)?, fields: &self.fields }));
            }
        }
    }

    /// Returns what `parse` makes of the next element, with its first line. If that is `None`, or the element is not in
    /// memory yet, it stays unread.
    #[inline]
    pub(super) fn try_next<T>(
        &mut self,
        parse: impl FnOnce(&mut Parser<'_>) -> Option<T>,
    ) -> Option<(u64, T)> {
        if matches!(self.place, Place::Start | Place::After | Place::Left) {
            return None;
        }
        while let Some(byte @ (b'\n' | b'\r' | b' ' | b',')) = self.peek() {
            self.line += u64::from(byte == b'\n');
            self.at += 1;
        }
        let Elements { at, is_last, notation, line, .. } = *self;
        let mut parser =
            Parser { bytes: &self.chunk, at, is_last, notation, text: &mut self.text, event: None };
        let parsed = parse(&mut parser)?;
        self.at = parser.at;
        self.line += newlines(&self.chunk[at..self.at]);
        Some((line, parsed))
    }

    /// Returns the next value, even if it is a list; `None` at the end.
    pub(super) fn next_value(&mut self) -> Result<Option<Value>, ElementError> {
        loop {
            self.parse(|parser| parser.skip_space())?;
            if self.peek().is_none() {
                return Ok(None);
            }
            if self.parse(|parser| parser.value(0))? {
                return tree(utf8(&self.text)?).map(Some);
            }
        }
    }

    /// Parses from the current position on. If the chunk ends too early, reads more and parses again.
    fn parse<T>(
        &mut self,
        parse: impl Fn(&mut Parser<'_>) -> Result<T, ElementError>,
    ) -> Result<T, ElementError> {
        loop {
            self.text.clear();
            self.fields.clear();
            let mut parser = Parser {
                bytes: &self.chunk,
                at: self.at,
                is_last: self.is_last,
                notation: self.notation,
                text: &mut self.text,
                event: Some(&mut self.fields),
            };
            let parsed = parse(&mut parser);
            let mut end = parser.at;
            if matches!(parsed, Err(ElementError::Torn)) {
                if !self.is_last {
                    self.read_more()?;
                    continue;
                }
                end = self.chunk.len();
                let torn = &self.chunk[self.at..];
                self.torn_bytes = (newlines(torn) == 0).then_some(torn.len());
            }
            self.line += newlines(&self.chunk[self.at..end]);
            self.at = end;
            return parsed;
        }
    }

    /// Returns the byte after [`Parser::skip_space`]; `None` at the end of the file.
    fn peek(&self) -> Option<u8> {
        self.chunk.get(self.at).copied()
    }

    /// Drops what is before the current position, and reads as much again as is left, at least [`CHUNK_BYTES`].
    fn read_more(&mut self) -> Result<(), ElementError> {
        self.chunk.drain(..self.at);
        self.at = 0;
        if self.chunk.len() > EVENT_BYTES_MAX {
            return Err(syntax(TOO_LONG));
        }
        let more = self.chunk.len().max(CHUNK_BYTES).min(EVENT_BYTES_MAX + 1 - self.chunk.len());
        let read = self.input.by_ref().take(more as u64).read_to_end(&mut self.chunk)?;
        self.is_last = read < more;
        Ok(())
    }
}

fn after_the_list(byte: u8) -> ElementError {
    syntax(format!("{} stands after the end of the list", shown(byte)))
}

fn newlines(bytes: &[u8]) -> u64 {
    /// So few that a byte can hold their number, which lets the compiler use vector instructions.
    const AT_ONCE: usize = 128;
    let count = |chunk: &[u8]| chunk.iter().map(|byte| u8::from(*byte == b'\n')).sum::<u8>();
    bytes.chunks(AT_ONCE).map(|chunk| u64::from(count(chunk))).sum()
}

fn utf8(text: &[u8]) -> Result<&str, ElementError> {
    std::str::from_utf8(text).map_err(|error| syntax(error.to_string()))
}

fn tree(text: &str) -> Result<Value, ElementError> {
    serde_json::from_str(text).map_err(|error| syntax(error.to_string()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn all(text: &str, notation: Notation) -> Result<Vec<Value>, (u64, String)> {
        let mut elements = Elements::new(text.as_bytes(), notation);
        let mut values = Vec::new();
        loop {
            match elements.next_element() {
                Ok(Some((_, value))) => values.push(value),
                Ok(None) => return Ok(values),
                Err(broken) => return Err((elements.line(), broken.to_string())),
            }
        }
    }

    #[test]
    fn edn_is_converted_to_json() {
        for (edn, want) in [
            ("{:type :ok, :value nil}", json!([{"type": "ok", "value": null}])),
            ("[1 -2 3N 1.5 1.5M 2e3 nil true]", json!([1, -2, 3, 1.5, 1.5, 2000.0, null, true])),
            ("#{2 1 :b \"a\"}", json!([[1, 2, "a", "b"]])),
            ("([1 20 300] [0 10] [1 007] [5,6])", json!([[1, 20, 300], [0, 10], [1, 7], [5, 6]])),
            ("1/2 -3/4 12345678901234567890123N", json!(["1/2", "-3/4", "12345678901234567890123"])),
            ("{0 10, [1 2] :x}", json!([{"0": 10, "[1,2]": "x"}])),
            ("#jepsen.history.Op{:f :read}", json!([{"f": "read"}])),
            ("#inst \"2020\" #_ (a b) #_ #_ x y :z", json!(["2020", "z"])),
            ("; a comment\n(:a b \\c \\( \"\\u00e9\\n\")", json!(["a", "b", "c", "(", "\u{e9}\n"])),
            ("[] ", json!([])),
            ("{:a {:b [{}]}}", json!([{"a": {"b": [{}]}}])),
            ("##Inf -", json!(["Inf", "-"])),
        ] {
            assert_eq!(all(edn, Notation::Edn).map(Value::Array), Ok(want), "{edn}");
        }
    }

    #[test]
    fn json_is_read_from_an_array_or_from_lines() {
        for text in ["[{\"a\":1},\n{\"a\":[null,\"\\ud83d\\ude00\"]}]", "{\"a\":1}\n{\"a\":[null,\"😀\"]}\n"]
        {
            let want = json!([{"a": 1}, {"a": [null, "😀"]}]);
            assert_eq!(all(text, Notation::Json).map(Value::Array), Ok(want), "{text}");
        }
    }

    #[test]
    fn syntax_errors_are_reported_with_their_line() {
        for (text, notation, line, why) in [
            ("{:a 1}\n{:a", Notation::Edn, 2, "the file ends in the middle of an element"),
            ("[{:a 1}\n", Notation::Edn, 2, "the file ends in the middle of an element"),
            ("[1] [3]\n2", Notation::Edn, 2, "`2` stands after the end of the list"),
            ("{:a}", Notation::Edn, 1, "the field \"a\" has no value"),
            ("\n]", Notation::Edn, 2, "`]` begins no value"),
            ("\"\\q\"", Notation::Edn, 1, "\\q is no escape"),
            ("{\"a\" 1}", Notation::Json, 1, "a colon must follow the name of a field"),
            ("nil", Notation::Json, 1, "`nil` is no value"),
            ("{\"a\"::", Notation::Json, 1, "`:` begins no value"),
            ("1.2.3", Notation::Json, 1, "`1.2.3` is no number"),
            ("\"\\ud800x\"", Notation::Json, 1, "half of a surrogate pair stands alone"),
        ] {
            assert_eq!(all(text, notation), Err((line, why.to_owned())), "{text}");
        }
        let deep = "[".repeat(100_000);
        let want = Err("values are nested more than 64 deep".into());
        assert_eq!(all(&deep, Notation::Edn).map_err(|(_, why)| why), want);
    }

    proptest! {
        #[test]
        fn any_bytes_cause_no_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200), json in any::<bool>()) {
            let notation = if json { Notation::Json } else { Notation::Edn };
            let mut elements = Elements::new(bytes.as_slice(), notation);
            while let Ok(Some(_)) = elements.next_element() {}
        }

        #[test]
        fn any_edn_like_text_causes_no_panic(text in "[\\[\\](){}#_:;\"\\\\a018xruM./^' ,\n-]{0,60}") {
            let _ = all(&text, Notation::Edn);
        }
    }
}
