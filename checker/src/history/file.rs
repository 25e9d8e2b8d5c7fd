//! Reads histories from files: one JSON object per line, the header first.

use std::collections::BTreeSet;
use std::fmt;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use serde::Serialize;

use super::event::{Event, Header, HeaderLine, VERSION, What};
use super::text::{NULL, fields, plain};

/// Some editors write this at the beginning of UTF-8 files.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";
/// Maximum length of a line; longer lines are rejected.
const LINE_BYTES_MAX: usize = 64 << 20;

/// Reads the events of a history in order, without keeping the text in memory.
#[derive(Debug)]
pub struct Reader<R> {
    input: R,
    path: PathBuf,
    header: Header,
    pub(super) level: Option<String>,
    pub(super) unknown_fields: BTreeSet<String>,
    line: u64,
    buffer: Vec<u8>,
    accept_torn: bool,
    torn: Option<Torn>,
}

/// The last line of a file, if it was cut off in the middle of a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Torn {
    /// Its line number, from 1.
    pub line: u64,
    /// Its length in bytes.
    pub bytes: usize,
    /// Why it could not be parsed.
    pub reason: String,
}

impl Reader<BufReader<File>> {
    /// Opens a file and reads its header.
    ///
    /// # Errors
    /// [`ReadError`] if the file cannot be read or has no header of this version.
    pub fn open(path: &Path) -> Result<Self, ReadError> {
        let file = File::open(path).map_err(|error| ReadError::new(path, 0, ReadErrorKind::Io(error)))?;
        Reader::new(BufReader::with_capacity(1 << 20, file), path)
    }
}

impl<R: BufRead> Reader<R> {
    /// Reads the header from any input; `path` appears in error messages.
    ///
    /// # Errors
    /// [`ReadError`] if the input cannot be read or has no header of this version.
    pub fn new(input: R, path: &Path) -> Result<Self, ReadError> {
        let placeholder = Header { clock: String::new(), ..Header::new("", "") };
        let mut reader = Reader {
            input,
            path: path.to_owned(),
            header: placeholder,
            level: None,
            unknown_fields: BTreeSet::new(),
            line: 0,
            buffer: Vec::new(),
            accept_torn: false,
            torn: None,
        };
        if !reader.read_line()? {
            return Err(reader.error(ReadErrorKind::Empty));
        }
        let line = reader.buffer.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&reader.buffer);
        let HeaderLine { header, level } =
            serde_json::from_slice(line).map_err(|error| reader.error(ReadErrorKind::Header(error)))?;
        if header.v != VERSION {
            return Err(reader.error(ReadErrorKind::Version { found: header.v }));
        }
        (reader.header, reader.level) = (header, level);
        Ok(reader)
    }

    /// Accepts an incomplete last line, which is then available from [`Reader::torn`].
    #[must_use]
    pub fn accept_torn(mut self) -> Self {
        self.accept_torn = true;
        self
    }

    /// Returns the header.
    pub fn header(&self) -> &Header {
        &self.header
    }

    /// Returns the incomplete last line, once the end has been reached.
    pub fn torn(&self) -> Option<&Torn> {
        self.torn.as_ref()
    }

    /// Returns the next event with its line number (the header is line 1); `None` at the end.
    ///
    /// # Errors
    /// [`ReadError`] with the line.
    pub fn next_event(&mut self) -> Result<Option<(u64, Event)>, ReadError> {
        loop {
            if self.torn.is_some() || !self.read_line()? {
                return Ok(None);
            }
            if self.buffer.iter().all(u8::is_ascii_whitespace) {
                continue;
            }
            // Validate UTF-8 once for the whole line and not for each string.
            let event = match std::str::from_utf8(&self.buffer) {
                Ok(text) => serde_json::from_str(text),
                Err(_) => serde_json::from_slice(&self.buffer),
            };
            let error = match event {
                Ok(event) => {
                    self.note_unknown_fields(&event);
                    return Ok(Some((self.line, event)));
                }
                Err(error) => error,
            };
            // Only a line without a newline can be an interrupted write.
            if self.accept_torn && self.buffer.last() != Some(&b'\n') {
                let (line, bytes) = (self.line, self.buffer.len());
                self.torn = Some(Torn { line, bytes, reason: error.to_string() });
                return Ok(None);
            }
            let header: Result<Header, _> = serde_json::from_slice(&self.buffer);
            return Err(self.error(match header {
                Ok(_) => {
                    ReadErrorKind::Foreign("another history begins here; check each by itself".to_owned())
                }
                Err(_) => ReadErrorKind::Event(error),
            }));
        }
    }

    fn note_unknown_fields(&mut self, event: &Event) {
        const KNOWN: [&str; 8] = ["i", "t", "type", "p", "f", "node", "key", "value"];
        let What::Invoke { node, key, value, .. } = &event.what else { return };
        let absent = usize::from(node.is_none()) + usize::from(key.is_none()) + usize::from(value.is_null());
        // Each field has a colon, and counting them is faster than parsing the line again.
        if self.buffer.iter().map(|byte| u32::from(*byte == b':')).sum::<u32>() as usize + absent
            > KNOWN.len()
        {
            let all = fields(std::str::from_utf8(&self.buffer).unwrap_or_default().trim_start());
            let names =
                all.into_iter().flatten().filter(|(_, value)| *value != NULL).map(|(name, _)| plain(name));
            self.unknown_fields.extend(names.filter(|name| !KNOWN.contains(&&**name)).map(String::from));
        }
    }

    fn read_line(&mut self) -> Result<bool, ReadError> {
        self.buffer.clear();
        self.line += 1;
        let mut input = self.input.by_ref().take(LINE_BYTES_MAX as u64);
        input.read_until(b'\n', &mut self.buffer).map_err(|error| self.error(ReadErrorKind::Io(error)))?;
        if self.buffer.len() == LINE_BYTES_MAX && self.buffer.last() != Some(&b'\n') {
            return Err(self.error(ReadErrorKind::LineTooLong));
        }
        Ok(!self.buffer.is_empty())
    }

    fn error(&self, kind: ReadErrorKind) -> ReadError {
        ReadError::new(&self.path, self.line, kind)
    }
}

/// A history could not be read.
#[derive(Debug)]
pub struct ReadError {
    /// The file.
    pub path: PathBuf,
    /// The line, from 1; 0 if the error concerns the whole file.
    pub line: u64,
    /// The cause.
    pub kind: ReadErrorKind,
}

/// The reason why a history could not be read.
#[derive(Debug)]
pub enum ReadErrorKind {
    /// The file could not be read.
    Io(io::Error),
    /// The file is empty.
    Empty,
    /// The first line is not a header.
    Header(serde_json::Error),
    /// The header has another version of the format.
    Version {
        /// The version found.
        found: u32,
    },
    /// A line is not an event.
    Event(serde_json::Error),
    /// A line is longer than any event.
    LineTooLong,
    /// A line in another tool's format could not be parsed.
    Foreign(String),
}

impl ReadError {
    pub(crate) fn new(path: &Path, line: u64, kind: ReadErrorKind) -> ReadError {
        ReadError { path: path.to_owned(), line, kind }
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.path.display())?;
        if self.line > 0 {
            write!(f, ":{}", self.line)?;
        }
        match &self.kind {
            ReadErrorKind::Io(error) if error.kind() == io::ErrorKind::InvalidData => {
                write!(f, ": {error}; text must be UTF-8 or UTF-16")
            }
            ReadErrorKind::Io(error) => write!(f, ": {error}"),
            ReadErrorKind::Empty => write!(f, ": the file is empty"),
            ReadErrorKind::Header(error) => write!(f, ": not a history's header: {error}"),
            ReadErrorKind::Version { found } => {
                write!(f, ": format version {found}, this build reads version {VERSION}")
            }
            ReadErrorKind::Event(error) => write!(f, ": not an event: {error}"),
            ReadErrorKind::LineTooLong => write!(f, ": the line is longer than {LINE_BYTES_MAX} bytes"),
            ReadErrorKind::Foreign(why) => write!(f, ": {why}"),
        }
    }
}

impl std::error::Error for ReadError {}
