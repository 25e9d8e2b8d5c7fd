//! RESP2. Source: <https://redis.io/docs/latest/develop/reference/protocol-spec/>.
//!
//! The crate `redis-protocol` recurses without a bound, and parses a partial reply from its start after each read.

use crate::error::Error;
use core::fmt::NumBuffer;

/// Far more levels of arrays than any command returns.
const DEPTH_MAX: usize = 32;
/// Longest first line of a reply, in bytes.
const LINE_BYTES_MAX: usize = 64 << 10;

pub(super) fn write_command(out: &mut Vec<u8>, words: &[impl AsRef<[u8]>]) {
    write_header(out, b'*', words.len());
    for word in words {
        write_header(out, b'$', word.as_ref().len());
        out.extend_from_slice(word.as_ref());
        out.extend_from_slice(b"\r\n");
    }
}

fn write_header(out: &mut Vec<u8>, kind: u8, length: usize) {
    out.push(kind);
    out.extend_from_slice(length.format_into(&mut NumBuffer::new()).as_bytes());
    out.extend_from_slice(b"\r\n");
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Reply<'a> {
    Null,
    Integer(i64),
    Text(&'a [u8]),
    Error(&'a [u8]),
    List(Vec<Reply<'a>>),
}

impl<'a> Reply<'a> {
    /// Takes a whole reply from the start of `input`.
    pub(super) fn take(input: &mut &'a [u8]) -> Result<Reply<'a>, Error> {
        Reply::take_at(input, 0)
    }

    fn take_at(input: &mut &'a [u8], depth: usize) -> Result<Reply<'a>, Error> {
        match take_token(input)?.ok_or_else(malformed)? {
            Token::Single(reply) => Ok(reply),
            Token::List(_) if depth == DEPTH_MAX => Err(malformed()),
            Token::List(length) => (0..length)
                .map(|_| Reply::take_at(input, depth + 1))
                .collect::<Result<_, _>>()
                .map(Reply::List),
        }
    }

    pub(super) fn integer(&self) -> Result<i64, Error> {
        match self {
            Reply::Integer(number) => Ok(*number),
            Reply::Text(text) => number(text),
            Reply::Null | Reply::Error(_) | Reply::List(_) => Err(unexpected()),
        }
    }

    pub(super) fn bytes(&self) -> Result<&'a [u8], Error> {
        if let Reply::Text(text) = self { Ok(text) } else { Err(unexpected()) }
    }

    pub(super) fn text(&self) -> Result<&'a str, Error> {
        str::from_utf8(self.bytes()?).map_err(|_| unexpected())
    }

    pub(super) fn list(&self) -> Result<&[Reply<'a>], Error> {
        if let Reply::List(items) = self { Ok(items) } else { Err(unexpected()) }
    }

    pub(super) fn at(&self, index: usize) -> Result<&Reply<'a>, Error> {
        self.list()?.get(index).ok_or_else(unexpected)
    }

    /// The text after `name` in a list of names and values.
    pub(super) fn field(&self, name: &str) -> Option<&'a str> {
        let (pairs, _) = self.list().ok()?.as_chunks();
        pairs.iter().find(|[key, _]| *key == Reply::Text(name.as_bytes()))?[1].text().ok()
    }
}

/// Finds the end of some replies in an input that grows.
#[derive(Debug)]
pub(super) struct Scanner {
    /// Size of the whole tokens so far.
    bytes: usize,
    missing_tokens: usize,
}

impl Scanner {
    pub(super) fn new(replies: usize) -> Scanner {
        Scanner { bytes: 0, missing_tokens: replies }
    }

    /// The size of the replies, once `input` has all of them.
    pub(super) fn scan(&mut self, input: &[u8]) -> Result<Option<usize>, Error> {
        while self.missing_tokens > 0 {
            let mut rest = &input[self.bytes..];
            let Some(token) = take_token(&mut rest)? else { return Ok(None) };
            self.bytes = input.len() - rest.len();
            self.missing_tokens -= 1;
            if let Token::List(length) = token {
                self.missing_tokens = self.missing_tokens.checked_add(length).ok_or_else(malformed)?;
            }
        }
        Ok(Some(self.bytes))
    }
}

enum Token<'a> {
    Single(Reply<'a>),
    /// This many replies follow.
    List(usize),
}

/// `None` if the input ends within the token.
fn take_token<'a>(input: &mut &'a [u8]) -> Result<Option<Token<'a>>, Error> {
    let Some((&kind, rest)) = input.split_first() else { return Ok(None) };
    if !b"+-:$*".contains(&kind) {
        return Err(malformed());
    }
    let Some(end) = rest.iter().position(|byte| *byte == b'\n') else {
        return if rest.len() > LINE_BYTES_MAX { Err(malformed()) } else { Ok(None) };
    };
    let line = rest[..end].strip_suffix(b"\r").ok_or_else(malformed)?;
    let mut rest = &rest[end + 1..];
    let length = || usize::try_from(number(line)?).map_err(|_| malformed());
    let token = match kind {
        b'+' => Token::Single(Reply::Text(line)),
        b'-' => Token::Single(Reply::Error(line)),
        b':' => Token::Single(Reply::Integer(number(line)?)),
        _ if line == b"-1" => Token::Single(Reply::Null),
        b'*' => Token::List(length()?),
        _ => {
            let Some(text) = rest.split_off(..length()?.saturating_add(2)) else { return Ok(None) };
            Token::Single(Reply::Text(text.strip_suffix(b"\r\n").ok_or_else(malformed)?))
        }
    };
    *input = rest;
    Ok(Some(token))
}

fn number(text: &[u8]) -> Result<i64, Error> {
    str::from_utf8(text).ok().and_then(|text| text.parse().ok()).ok_or_else(malformed)
}

fn malformed() -> Error {
    Error::unknown("the answer is not in Redis's protocol")
}

pub(super) fn unexpected() -> Error {
    Error::unknown("the answer does not fit the command")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replies_end_at_the_same_byte_however_they_arrive() {
        let input = b"*3\r\n$4\r\na\r\nb\r\n*2\r\n:-7\r\n$-1\r\n*0\r\n-ERR no\r\n+next";
        let size = input.len() - "+next".len();
        let mut scanner = Scanner::new(2);
        for end in 0..=input.len() {
            assert_eq!(scanner.scan(&input[..end]), Ok((end >= size).then_some(size)), "{end}");
        }
        let mut rest = &input[..size];
        let inner = Reply::List(vec![Reply::Integer(-7), Reply::Null]);
        let first = Reply::List(vec![Reply::Text(b"a\r\nb"), inner, Reply::List(Vec::new())]);
        assert_eq!(
            [Reply::take(&mut rest), Reply::take(&mut rest)],
            [Ok(first), Ok(Reply::Error(b"ERR no"))]
        );
    }

    #[test]
    fn hostile_replies_are_errors() {
        let endless = format!("+{}", "a".repeat(2 * LINE_BYTES_MAX));
        for input in ["HTTP/1.1 400", "$-2\r\n", "$1\r\nabc\r\n", ":1\n", "*x\r\n", &endless] {
            assert_eq!(Scanner::new(1).scan(input.as_bytes()), Err(malformed()), "{input:.20}");
        }
        let deep = "*1\r\n".repeat(100_000) + ":1\r\n";
        assert_eq!(Reply::take(&mut deep.as_bytes()), Err(malformed()));
    }

    #[test]
    fn line_ends_stay_within_their_word() {
        let mut out = Vec::new();
        write_command(&mut out, &["GET", "a\r\nPING"]);
        assert_eq!(out, b"*2\r\n$3\r\nGET\r\n$7\r\na\r\nPING\r\n");
    }
}
