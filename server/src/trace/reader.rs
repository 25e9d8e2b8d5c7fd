//! Reads a trace.

use super::format::{self, FORMAT, HEADER_BYTES, MAGIC, RECORD_BYTES_MAX, RECORD_HEADER_BYTES, Record};
use crate::codec::DecodeError;
use bytes::Bytes;

/// Why a file is not a valid trace.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TraceError {
    /// The file does not begin with a trace header.
    #[error("it is no trace: name a file that `assay-server --trace` wrote")]
    Foreign,
    #[error("it has format {0}; this program reads format {FORMAT}: use the one that wrote it")]
    Format(u32),
    #[error("the record at offset {offset} is damaged: its checksum does not match")]
    Checksum {
        /// Offset of the record in bytes.
        offset: usize,
    },
    /// A record's length is invalid.
    #[error("the record at offset {offset} is damaged: its length cannot be")]
    Length {
        /// Offset of the record in bytes.
        offset: usize,
    },
    /// A record is intact, but its content is invalid.
    #[error("the record at offset {offset} makes no sense: {error}")]
    Contents {
        /// Offset of the record in bytes.
        offset: usize,
        /// The decoding error.
        error: DecodeError,
    },
}

/// Reads the records of a trace in order. An incomplete last record ends the trace: the member was killed while writing
/// it.
#[derive(Debug)]
pub struct Reader {
    bytes: Bytes,
    at: usize,
}

impl Reader {
    /// Creates a reader for a file's content.
    ///
    /// # Errors
    /// [`TraceError::Foreign`], [`TraceError::Format`].
    pub fn new(bytes: Bytes) -> Result<Reader, TraceError> {
        let Some(header) = bytes.get(..HEADER_BYTES).filter(|header| &header[..8] == MAGIC) else {
            return Err(TraceError::Foreign);
        };
        let format = u32::from_le_bytes(header[8..12].try_into().expect("4 bytes"));
        if format != FORMAT {
            return Err(TraceError::Format(format));
        }
        Ok(Reader { bytes, at: HEADER_BYTES })
    }

    /// Offset of the next record in bytes.
    pub fn offset(&self) -> usize {
        self.at
    }

    /// Reads the next record; `None` after the last one.
    ///
    /// # Errors
    /// The error in the record and its offset.
    pub fn record(&mut self) -> Result<Option<Record>, TraceError> {
        let offset = self.at;
        let left = &self.bytes[offset..];
        if left.is_empty() {
            return Ok(None);
        }
        let Some(header) = left.get(..RECORD_HEADER_BYTES) else {
            return Ok(self.tear());
        };
        let len = u32::from_le_bytes(header[..4].try_into().expect("4 bytes")) as usize;
        let crc = u32::from_le_bytes(header[4..].try_into().expect("4 bytes"));
        if len == 0 || len > RECORD_BYTES_MAX {
            return Err(TraceError::Length { offset });
        }
        let begin = offset + RECORD_HEADER_BYTES;
        let Some(content) = self.bytes.get(begin..begin + len) else {
            return Ok(self.tear());
        };
        if format::checksum(content) != crc {
            return Err(TraceError::Checksum { offset });
        }
        let content = self.bytes.slice(begin..begin + len);
        self.at = begin + len;
        format::take(content).map(Some).map_err(|error| TraceError::Contents { offset, error })
    }

    fn tear(&mut self) -> Option<Record> {
        self.at = self.bytes.len();
        None
    }
}
