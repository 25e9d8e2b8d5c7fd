//! A record of the log: the data that one turn made durable, as a unit.
//!
//! ```text
//! crc u32 | len u32 | number u64 | durable u32 | kind u8 | 3 zero bytes | payload, len bytes
//! ```
//! The checksum (CRC32C) covers everything after itself and starts from a seed derived from the segment's identity.
//! Records are numbered without gaps over all segments. So an old record from another file or position is never valid.
//! `durable` is the number of bytes of the segment that had been flushed when the record was written. It distinguishes
//! damage from a torn write: if a later record proves that a bad one had been flushed, the bad one is damage.

use crate::codec::{self, DecodeError, Decoder};
use bytes::{BufMut, Bytes};
use raft::ready::Write;
use raft::types::{Entry, HardState, LogIndex, SnapshotMeta};

/// Size of the header in bytes.
pub(crate) const HEADER_BYTES: usize = 24;
/// Maximum payload in bytes. A turn is limited by the node's queues to far less.
pub(crate) const PAYLOAD_BYTES_MAX: usize = 1 << 30;

const KIND_CHECKPOINT: u8 = 1;
const KIND_TURN: u8 = 2;

/// The content of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Record {
    /// The first record of each segment: a summary of all earlier segments, except for their entries.
    Checkpoint {
        /// The newest hard state.
        hard_state: HardState,
        /// The newest image that replaced the log, 0 for none. An image at least as new must exist.
        installed: LogIndex,
    },
    /// The data that one turn made durable, in this order.
    Turn {
        /// The log was replaced by this image.
        install: Option<SnapshotMeta>,
        /// Entries. They replace all entries of the log from the first one's index on.
        entries: Vec<Entry>,
        /// The new hard state.
        hard_state: Option<HardState>,
    },
}

/// The fields before the payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    /// Checksum of the rest of the record.
    pub crc: u32,
    /// Payload size in bytes.
    pub len: u32,
    /// The record's number over all segments.
    pub number: u64,
    /// Flushed bytes of the segment at the time of writing.
    pub durable: u32,
    /// The type of the payload.
    pub kind: u8,
}

/// Why the bytes at a position are not the expected record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InvalidRecord {
    /// The file ends within the record.
    Incomplete,
    /// The checksum does not match.
    Checksum,
    /// An intact record with another number.
    Number {
        /// The expected number.
        wanted: u64,
        /// The number found.
        got: u64,
    },
    /// The checksum matches, but the payload is invalid.
    Contents(DecodeError),
}

impl std::fmt::Display for InvalidRecord {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Incomplete => write!(f, "the record is incomplete"),
            Self::Checksum => write!(f, "the checksum does not match"),
            Self::Number { wanted, got } => write!(f, "record {wanted} belongs here, record {got} was found"),
            Self::Contents(error) => write!(f, "the contents make no sense: {error}"),
        }
    }
}

/// Appends a checkpoint record to `out`.
pub(crate) fn put_checkpoint(
    out: &mut Vec<u8>,
    seed: u32,
    number: u64,
    hard_state: &HardState,
    installed: LogIndex,
) {
    let start = begin(out, number, 0, KIND_CHECKPOINT);
    codec::put_hard_state(out, hard_state);
    out.put_u64_le(installed.0);
    end(out, start, seed);
}

/// Appends the record of one turn to `out`.
pub(crate) fn put_turn(out: &mut Vec<u8>, seed: u32, number: u64, durable: u32, write: &Write) {
    let start = begin(out, number, durable, KIND_TURN);
    out.put_u8(write.install.is_some().into());
    if let Some(meta) = &write.install {
        codec::put_snapshot_meta(out, meta);
    }
    out.put_u8(write.hard_state.is_some().into());
    if let Some(state) = &write.hard_state {
        codec::put_hard_state(out, state);
    }
    codec::put_entries(out, &write.entries);
    end(out, start, seed);
}

fn begin(out: &mut Vec<u8>, number: u64, durable: u32, kind: u8) -> usize {
    let start = out.len();
    out.put_u64_le(0); // checksum and length, filled in at the end
    out.put_u64_le(number);
    out.put_u32_le(durable);
    out.put_u32_le(u32::from(kind)); // the kind, then three zero bytes
    start
}

fn end(out: &mut [u8], start: usize, seed: u32) {
    let len = out.len() - start - HEADER_BYTES;
    assert!(len <= PAYLOAD_BYTES_MAX, "a turn of {len} bytes passes the limit of {PAYLOAD_BYTES_MAX}");
    out[start + 4..start + 8].copy_from_slice(&(len as u32).to_le_bytes());
    let crc = crc32c::crc32c_append(seed, &out[start + 4..]);
    out[start..start + 4].copy_from_slice(&crc.to_le_bytes());
}

/// The header at the front of `bytes`, if they contain the whole record. The checksum is not verified.
pub(crate) fn header(bytes: &[u8]) -> Option<Header> {
    let word = |at: usize| Some(u32::from_le_bytes(bytes.get(at..at + 4)?.try_into().ok()?));
    let crc = word(0)?;
    let len = word(4)?;
    let durable = word(16)?;
    let kind = *bytes.get(20)?;
    let number = u64::from_le_bytes(bytes.get(8..16)?.try_into().ok()?);
    let fits = len as usize <= PAYLOAD_BYTES_MAX && bytes.len() >= HEADER_BYTES + len as usize;
    fits.then_some(Header { crc, len, number, durable, kind })
}

/// Whether the checksum of the record at the front of `bytes` matches.
pub(crate) fn checksum_matches(bytes: &[u8], header: &Header, seed: u32) -> bool {
    planted!(ChecksumIgnored => return true);
    let covered = &bytes[4..HEADER_BYTES + header.len as usize];
    crc32c::crc32c_append(seed, covered) == header.crc
}

/// Reads the record at the front of `bytes`. Returns it with its length.
///
/// # Errors
/// Why it is not record `number` of the segment with this seed.
pub(crate) fn read(bytes: &[u8], seed: u32, number: u64) -> Result<(Record, usize), InvalidRecord> {
    let header = header(bytes).ok_or(InvalidRecord::Incomplete)?;
    if !checksum_matches(bytes, &header, seed) {
        return Err(InvalidRecord::Checksum);
    }
    if header.number != number {
        return Err(InvalidRecord::Number { wanted: number, got: header.number });
    }
    let len = HEADER_BYTES + header.len as usize;
    // Copied, so that a remaining entry does not keep its whole segment in memory.
    let payload = Bytes::copy_from_slice(&bytes[HEADER_BYTES..len]);
    let record = decode(header.kind, payload).map_err(InvalidRecord::Contents)?;
    Ok((record, len))
}

fn decode(kind: u8, payload: Bytes) -> Result<Record, DecodeError> {
    let mut from = Decoder::new(payload);
    let record = match kind {
        KIND_CHECKPOINT => Record::Checkpoint { hard_state: from.hard_state()?, installed: from.index()? },
        KIND_TURN => {
            let install = if from.bool()? { Some(from.snapshot_meta()?) } else { None };
            let hard_state = if from.bool()? { Some(from.hard_state()?) } else { None };
            Record::Turn { install, hard_state, entries: from.entries()? }
        }
        other => return Err(DecodeError::Tag { what: "record", got: other.into() }),
    };
    from.end()?;
    Ok(record)
}

/// The longer parts of planted bugs.
#[cfg(feature = "plant")]
pub(super) mod plant {
    use super::*;

    /// Record `number`, if it is the last one and its missing bytes are taken as zeros, and the length of `bytes`.
    pub(crate) fn untorn(bytes: &[u8], number: u64) -> Option<(Record, usize)> {
        let head = bytes.get(..HEADER_BYTES)?;
        let len = u32::from_le_bytes(head[4..8].try_into().ok()?) as usize;
        let named = u64::from_le_bytes(head[8..16].try_into().ok()?);
        let is_last = HEADER_BYTES + len >= bytes.len() && len < 1 << 16;
        if named != number || !is_last {
            return None;
        }
        let mut payload = bytes[HEADER_BYTES..].to_vec();
        payload.resize(len, 0);
        Some((decode(head[20], payload.into()).ok()?, bytes.len()))
    }
}
