//! The forms of Clojure that begin with `#`, `^` or `\`. Source: Clojure's `EdnReader.java`; `LispReader.java` for patterns
//! and vars, and `core_print.clj` for `#object`.

use super::super::text::parts;
use super::elements::ElementError;
use super::parse::{Parser, is_token, syntax};

impl Parser<'_> {
    /// Parses the form after a `#`. Returns whether it is a value.
    pub(super) fn dispatch(&mut self, depth: usize) -> Result<bool, ElementError> {
        self.at += 1;
        match self.peek()? {
            b'{' => self.set(depth)?,
            b'_' | b'^' => return self.discard(depth).map(|()| false),
            b'#' | b'\'' => {
                self.at += 1;
                let name = self.token()?;
                self.write_string(name)?;
            }
            b'"' => self.pattern()?,
            byte if is_token(byte) => {
                let tag = self.token()?;
                self.skip_space()?;
                match (tag, self.peek()?) {
                    ([b':', namespace @ ..], b'{') => self.map(depth, Some(namespace))?,
                    (b"object", b'[') => self.object(depth)?,
                    _ => return Ok(false),
                }
            }
            byte => return Err(syntax(format!("`#{}` begins no value", byte.escape_ascii()))),
        }
        Ok(true)
    }

    /// Skips a `_` or `^`, and the value after it.
    pub(super) fn discard(&mut self, depth: usize) -> Result<(), ElementError> {
        self.at += 1;
        let start = self.text.len();
        self.skip_space()?;
        while !self.value(depth + 1)? {
            self.skip_space()?;
        }
        self.text.truncate(start);
        Ok(())
    }

    pub(super) fn character(&mut self) -> Result<(), ElementError> {
        self.at += 1;
        let start = self.at;
        // The character itself may be one that normally ends a token.
        self.next()?;
        self.token()?;
        let name = &self.bytes[start..self.at];
        match named_character(name) {
            Some(letter) => self.write(&letter),
            None => self.write_string(name)?,
        }
        Ok(())
    }

    /// Gives the keyword or symbol from `start` on the namespace of its map, unless it has its own. `_` stands for none.
    pub(super) fn qualify(&mut self, start: usize, namespace: &[u8]) -> Result<(), ElementError> {
        let Ok(name) = serde_json::from_slice::<String>(&self.text[start..]) else { return Ok(()) };
        self.text.truncate(start);
        if name.contains('/') || namespace.is_empty() {
            return self.write_string(name.strip_prefix("_/").unwrap_or(&name).as_bytes());
        }
        self.write_string(&[namespace, b"/", name.as_bytes()].concat())
    }

    /// Sorts the elements, so that equal sets become equal arrays.
    fn set(&mut self, depth: usize) -> Result<(), ElementError> {
        let set = self.list_text(b'}', depth)?;
        let mut elements: Vec<(Option<i64>, &str)> =
            parts(&set).into_iter().flatten().map(|element| (element.parse().ok(), element)).collect();
        // Numbers come first.
        elements.sort_by_key(|(number, element)| (number.is_none(), *number, *element));
        let elements: Vec<&str> = elements.into_iter().map(|(_, element)| element).collect();
        self.text.push_all(format!("[{}]", elements.join(",")).as_bytes());
        Ok(())
    }

    /// Keeps the content of `#object[CLASS ADDRESS CONTENT]`, because equal objects have different addresses.
    fn object(&mut self, depth: usize) -> Result<(), ElementError> {
        let object = self.list_text(b']', depth)?;
        self.text.push_all(parts(&object).into_iter().flatten().nth(2).unwrap_or(&object).as_bytes());
        Ok(())
    }

    /// Returns the JSON text of a list instead of writing it.
    fn list_text(&mut self, end: u8, depth: usize) -> Result<String, ElementError> {
        // The places of fields would be wrong after the text has moved.
        self.event = None;
        let start = self.text.len();
        self.list(end, depth)?;
        Ok(String::from_utf8_lossy(&self.text.split_off(start)).into_owned())
    }

    /// Converts a regular expression to a string, with its backslashes.
    fn pattern(&mut self) -> Result<(), ElementError> {
        self.at += 1;
        let start = self.at;
        loop {
            match self.next()? {
                b'"' => return self.write_string(&self.bytes[start..self.at - 1]),
                b'\\' => _ = self.next()?,
                _ => {}
            }
        }
    }
}

fn named_character(name: &[u8]) -> Option<char> {
    let code =
        |digits, radix| char::from_u32(u32::from_str_radix(std::str::from_utf8(digits).ok()?, radix).ok()?);
    match name {
        b"newline" => Some('\n'),
        b"space" => Some(' '),
        b"tab" => Some('\t'),
        b"return" => Some('\r'),
        b"backspace" => Some('\x08'),
        b"formfeed" => Some('\x0c'),
        [b'u', digits @ ..] => code(digits, 16),
        [b'o', digits @ ..] => code(digits, 8),
        _ => None,
    }
}
