//! Refuses an event that would fill the memory, in every format.

use std::io::{self, BufRead, Read};

pub(super) const EVENT_BYTES_MAX: usize = 64 << 20;
pub(super) const TOO_LONG: &str = "an event is longer than 64 MiB; look for a missing line end, quote or bracket, or record a hash of a large value";

/// Reads the next line into `line`, with its end. Returns false at the end of the input.
pub(super) fn read_line(input: &mut impl BufRead, line: &mut Vec<u8>) -> io::Result<bool> {
    line.clear();
    input.take(EVENT_BYTES_MAX as u64 + 1).read_until(b'\n', line)?;
    if line.len() > EVENT_BYTES_MAX { Err(io::Error::other(TOO_LONG)) } else { Ok(!line.is_empty()) }
}

/// The same for a line that must be UTF-8; `None` at the end of the input.
pub(super) fn read_text<'a>(input: &mut impl BufRead, line: &'a mut Vec<u8>) -> io::Result<Option<&'a str>> {
    if !read_line(input, line)? {
        return Ok(None);
    }
    std::str::from_utf8(line).map(Some).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// The input of a parser that finds the ends of events by itself.
pub(super) struct Limited<R> {
    input: R,
    /// Number of bytes since the last call of [`Limited::begin_event`]. The parser's buffer makes this inexact by some KiB.
    read: usize,
    has_ended: bool,
}

impl<R> Limited<R> {
    pub(super) fn new(input: R) -> Limited<R> {
        Limited { input, read: 0, has_ended: false }
    }

    /// Returns whether the parser has met the end of the input.
    pub(super) fn has_ended(&self) -> bool {
        self.has_ended
    }

    pub(super) fn begin_event(&mut self) {
        self.read = 0;
    }
}

impl<R: Read> Read for Limited<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.read > EVENT_BYTES_MAX {
            return Err(io::Error::other(TOO_LONG));
        }
        let read = self.input.read(buffer)?;
        self.read += read;
        self.has_ended = read == 0;
        Ok(read)
    }
}
