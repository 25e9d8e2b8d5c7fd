//! The names and headers of the log's files.
//!
//! A segment's header identifies its owner and its position, in 64 bytes:
//! ```text
//! "ASSAYLOG" | version u32 | 0 u32 | cluster u64 | node u64 | seq u64 | first record u64 | first index u64 | 0 u32 | crc u32
//! ```
//! A segment is created under another name and renamed once its header and first record are flushed. So a file with a
//! segment's name is complete up to there.

use super::{Identity, OpenError};
use bytes::BufMut;
use std::path::Path;

/// Size of the header in bytes.
pub(crate) const HEADER_BYTES: usize = 64;
/// Size in bytes at which a new segment is begun.
pub(crate) const SEGMENT_BYTES: u64 = 64 << 20;
/// Version of the log format.
pub(crate) const VERSION: u32 = 1;

const MAGIC: &[u8; 8] = b"ASSAYLOG";
const SUFFIX: &str = ".log";

/// The owner and the position of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    /// The cluster and the member.
    pub identity: Identity,
    /// Sequence number of the segment, from 1, without gaps.
    pub seq: u64,
    /// Number of its first record.
    pub first_record: u64,
    /// Index after the last entry of the segments before it.
    pub first_index: u64,
}

impl Header {
    /// Appends the header's bytes.
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        let start = out.len();
        out.put_slice(MAGIC);
        out.put_u32_le(VERSION);
        out.put_u32_le(0);
        for word in
            [self.identity.cluster, self.identity.node.0, self.seq, self.first_record, self.first_index]
        {
            out.put_u64_le(word);
        }
        out.put_u32_le(0);
        let crc = crc32c::crc32c(&out[start..]);
        out.put_u32_le(crc);
    }

    /// The seed of its records' checksums.
    pub(crate) fn seed(&self) -> u32 {
        let words = [self.identity.cluster, self.identity.node.0, self.seq];
        crc32c::crc32c(words.map(u64::to_le_bytes).as_flattened())
    }

    /// Reads the header of the segment `path`, which should have sequence number `seq`.
    ///
    /// # Errors
    /// Damage, an unsupported version, or a file of another cluster or member.
    pub(crate) fn read(bytes: &[u8], path: &Path, seq: u64, identity: Identity) -> Result<Header, OpenError> {
        let damaged = |why: &str| OpenError::Damaged { file: path.into(), offset: 0, why: why.into() };
        let Some(bytes) = bytes.get(..HEADER_BYTES) else {
            return Err(damaged("the header is incomplete"));
        };
        let u32_at = |at: usize| u32::from_le_bytes(bytes[at..at + 4].try_into().expect("4 bytes"));
        let u64_at = |at: usize| u64::from_le_bytes(bytes[at..at + 8].try_into().expect("8 bytes"));
        if &bytes[..8] != MAGIC {
            return Err(damaged("it does not start as a log segment does"));
        }
        // The version precedes the checksum, so that a later format may change the checksum.
        if u32_at(8) != VERSION {
            let got = u32_at(8);
            return Err(OpenError::Version { file: path.into(), wanted: VERSION, got });
        }
        if crc32c::crc32c(&bytes[..HEADER_BYTES - 4]) != u32_at(HEADER_BYTES - 4) {
            return Err(damaged("the checksum of the header does not match"));
        }
        identity.check(path, u64_at(16), Some(u64_at(24)))?;
        let header = Header { identity, seq: u64_at(32), first_record: u64_at(40), first_index: u64_at(48) };
        if header.seq != seq {
            return Err(damaged(&format!("it is segment {}, renamed", header.seq)));
        }
        Ok(header)
    }
}

/// The name of segment `seq`.
pub(crate) fn name(seq: u64) -> String {
    format!("{seq:016x}{SUFFIX}")
}

/// The sequence number in a segment's name; `None` for other files.
pub(crate) fn parse_name(name: &str) -> Option<u64> {
    let digits = name.strip_suffix(SUFFIX)?;
    if digits.len() != 16 { None } else { u64::from_str_radix(digits, 16).ok() }
}
