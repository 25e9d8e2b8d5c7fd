//! Reads a segment, and distinguishes a torn write from damage.
//!
//! A crash can tear all records that had not been flushed, which are at the end of the last segment. They were never
//! acknowledged and are cut off. A bad record that had been flushed is damage and is never cut off. It is known to have
//! been flushed if a later intact record says so, or if a later segment exists. A bad last record without anything
//! after it cannot be distinguished from a torn one.

use super::record::{self, InvalidRecord, Record};
use super::segment;

/// The result of reading a segment.
#[derive(Debug)]
pub(crate) struct Scan {
    /// The valid records with their offsets.
    pub records: Vec<(usize, Record)>,
    /// The state of the segment's end.
    pub end: End,
}

/// How a segment ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// The segment ends after its last record.
    Clean,
    /// Only zeros follow the last record: space that was reserved.
    Reserved {
        /// Offset of the first of them.
        at: usize,
    },
    /// The segment ends with invalid bytes, and nothing proves that they had been flushed.
    Torn {
        /// Offset of the invalid bytes.
        at: usize,
        /// The reason why they are invalid.
        why: InvalidRecord,
    },
    /// A record is bad that had been flushed.
    Damaged {
        /// Offset of the bad record.
        at: usize,
        /// The reason why it is invalid.
        why: InvalidRecord,
        /// Offset of the intact record that proves the flush.
        proof: usize,
    },
}

/// Reads the records of a segment; `bytes` includes its header.
pub(crate) fn scan(bytes: &[u8], header: &segment::Header) -> Scan {
    let seed = header.seed();
    let mut number = header.first_record;
    let mut at = segment::HEADER_BYTES;
    let mut records = Vec::new();
    while at < bytes.len() {
        let rest = &bytes[at..];
        let read = record::read(rest, seed, number);
        planted!(TornTailAccepted => let read = read.or_else(|why| record::plant::untorn(rest, number).ok_or(why)));
        match read {
            Ok((record, len)) => {
                records.push((at, record));
                at += len;
                number += 1;
            }
            Err(_) if is_zeros(rest) => {
                return Scan { records, end: End::Reserved { at } };
            }
            Err(why) => {
                let end = match flushed(bytes, at, seed, number) {
                    Some(proof) => End::Damaged { at, why, proof },
                    None => End::Torn { at, why },
                };
                return Scan { records, end };
            }
        }
    }
    Scan { records, end: End::Clean }
}

/// Has no early exit, so that the compiler checks many bytes at a time.
fn is_zeros(bytes: &[u8]) -> bool {
    bytes.iter().fold(0, |all, byte| all | byte) == 0
}

/// Searches after the bad record at offset `bad`, which should have number `number`, for an intact record that was
/// written after the bad one had been flushed.
fn flushed(bytes: &[u8], bad: usize, seed: u32, number: u64) -> Option<usize> {
    // At most this many records fit in between. Limiting the numbers makes accidental matches rare.
    let numbers = number + 1..=number + ((bytes.len() - bad) / record::HEADER_BYTES) as u64;
    // No record begins in the reserved zeros, which may be most of the segment.
    let reserved: usize = bytes.rchunks(256).take_while(|chunk| is_zeros(chunk)).map(<[u8]>::len).sum();
    (bad + 1..bytes.len() - reserved).find(|&at| {
        record::header(&bytes[at..]).is_some_and(|header| {
            let durable = header.durable as usize;
            numbers.contains(&header.number)
                && (bad + 1..=at).contains(&durable)
                && record::checksum_matches(&bytes[at..], &header, seed)
        })
    })
}
