//! Finds the end of the first JSON value of a text, or the syntax error in it, with the error texts of Go's
//! encoding/json, which etcd's gateway uses to split a body into values.

use std::ops::Range;
use tonic::Status;

/// Maximum nesting depth of values.
const DEPTH_MAX: usize = 10_000;

/// The range of the first value; `None` if the text is blank. Anything after the value is ignored.
///
/// # Errors
/// The error text of encoding/json.
pub(super) fn first(text: &[u8]) -> Result<Option<Range<usize>>, Status> {
    let mut scan = Scan { text, at: 0 };
    scan.skip_whitespace();
    if scan.at == text.len() {
        return Ok(None);
    }
    let start = scan.at;
    scan.value()?;
    Ok(Some(start..scan.at))
}

struct Scan<'a> {
    text: &'a [u8],
    at: usize,
}

impl Scan<'_> {
    /// Scans one value. Uses an explicit stack instead of recursion, because the client chooses the depth.
    fn value(&mut self) -> Result<(), Status> {
        let mut open_brackets = Vec::new();
        loop {
            self.skip_whitespace();
            match self.next()? {
                open @ (b'{' | b'[') => {
                    open_brackets.push(open);
                    if open_brackets.len() > DEPTH_MAX {
                        return Err(invalid(open, "exceeded max depth"));
                    }
                    self.skip_whitespace();
                    // In ASCII, each closing bracket is its opening one plus 2.
                    if self.peek()? == open + 2 {
                        self.at += 1;
                        open_brackets.pop();
                    } else {
                        if open == b'{' {
                            self.name()?;
                        }
                        continue;
                    }
                }
                b'"' => self.string()?,
                first @ (b'-' | b'0'..=b'9') => self.number(first)?,
                b't' => self.literal("true")?,
                b'f' => self.literal("false")?,
                b'n' => self.literal("null")?,
                other => return Err(invalid(other, "looking for beginning of value")),
            }
            if self.end_values(&mut open_brackets)? {
                return Ok(());
            }
        }
    }

    /// Handles the text after a value. Returns whether the outermost value has ended; otherwise another value follows.
    fn end_values(&mut self, open_brackets: &mut Vec<u8>) -> Result<bool, Status> {
        while let Some(&open) = open_brackets.last() {
            self.skip_whitespace();
            match (open, self.next()?) {
                (b'{', b',') => {
                    self.skip_whitespace();
                    self.name()?;
                    return Ok(false);
                }
                (_, b',') => return Ok(false),
                (open, close) if close == open + 2 => drop(open_brackets.pop()),
                (b'{', other) => return Err(invalid(other, "after object key:value pair")),
                (_, other) => return Err(invalid(other, "after array element")),
            }
        }
        Ok(true)
    }

    fn name(&mut self) -> Result<(), Status> {
        match self.next()? {
            b'"' => self.string()?,
            other => return Err(invalid(other, "looking for beginning of object key string")),
        }
        self.skip_whitespace();
        match self.next()? {
            b':' => Ok(()),
            other => Err(invalid(other, "after object key")),
        }
    }

    fn string(&mut self) -> Result<(), Status> {
        loop {
            match self.next()? {
                b'"' => return Ok(()),
                b'\\' => match self.next()? {
                    b'b' | b'f' | b'n' | b'r' | b't' | b'\\' | b'/' | b'"' => {}
                    b'u' => {
                        for _ in 0..4 {
                            let digit = self.next()?;
                            if !digit.is_ascii_hexdigit() {
                                return Err(invalid(digit, r"in \u hexadecimal character escape"));
                            }
                        }
                    }
                    other => return Err(invalid(other, "in string escape code")),
                },
                control @ 0..=0x1f => return Err(invalid(control, "in string literal")),
                _ => {}
            }
        }
    }

    fn number(&mut self, first: u8) -> Result<(), Status> {
        let first = match first {
            b'-' => match self.next()? {
                digit @ b'0'..=b'9' => digit,
                other => return Err(invalid(other, "in numeric literal")),
            },
            digit => digit,
        };
        if first != b'0' {
            self.digits();
        }
        if self.take_any(b".") {
            match self.next()? {
                b'0'..=b'9' => self.digits(),
                other => return Err(invalid(other, "after decimal point in numeric literal")),
            }
        }
        if self.take_any(b"eE") {
            let _ = self.take_any(b"+-");
            match self.next()? {
                b'0'..=b'9' => self.digits(),
                other => return Err(invalid(other, "in exponent of numeric literal")),
            }
        }
        Ok(())
    }

    fn digits(&mut self) {
        while self.take_any(b"0123456789") {}
    }

    fn literal(&mut self, literal: &str) -> Result<(), Status> {
        for expected in literal.bytes().skip(1) {
            let next = self.next()?;
            if next != expected {
                let expected = char::from(expected);
                return Err(invalid(next, &format!("in literal {literal} (expecting '{expected}')")));
            }
        }
        Ok(())
    }

    fn skip_whitespace(&mut self) {
        while self.take_any(b" \t\r\n") {}
    }

    fn take_any(&mut self, any_of: &[u8]) -> bool {
        let taken = self.text.get(self.at).is_some_and(|byte| any_of.contains(byte));
        self.at += usize::from(taken);
        taken
    }

    fn peek(&self) -> Result<u8, Status> {
        self.text.get(self.at).copied().ok_or_else(|| Status::invalid_argument("unexpected EOF"))
    }

    fn next(&mut self) -> Result<u8, Status> {
        let byte = self.peek()?;
        self.at += 1;
        Ok(byte)
    }
}

/// Shows the byte as the character with that code, like Go.
fn invalid(byte: u8, context: &str) -> Status {
    let shown = match byte {
        b'\'' => r"\'".to_string(),
        b'"' => "\"".to_string(),
        b'\\' => r"\\".to_string(),
        0x07 => r"\a".to_string(),
        0x08 => r"\b".to_string(),
        b'\t' => r"\t".to_string(),
        b'\n' => r"\n".to_string(),
        0x0b => r"\v".to_string(),
        0x0c => r"\f".to_string(),
        b'\r' => r"\r".to_string(),
        0..=0x1f | 0x7f => format!(r"\x{byte:02x}"),
        // These are invisible: control characters, the no-break space and the soft hyphen.
        0x80..=0xa0 | 0xad => format!(r"\u{byte:04x}"),
        _ => char::from(byte).to_string(),
    };
    Status::invalid_argument(format!("invalid character '{shown}' {context}"))
}
