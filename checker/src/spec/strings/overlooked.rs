//! Finds reads of a string that miss a write, if it is unknown which write each piece comes from.
//!
//! Between the write of the string's first piece and the read of the string there was no other put, and every append is
//! part of the string. So an operation that began after every write of that first piece had returned, and returned
//! before the read began, must be in the string and must not be a put. If a piece has only one write, a string read
//! earlier that starts with it must be a prefix of later ones. An empty string means that no write came before. The
//! check compares only two operations at a time, so it finds few contradictions; but an illegal history usually
//! contains such a pair.

use rustc_hash::FxHashMap;

use super::{StringAction, StringOp, Strings};
use crate::history::OpId;
use crate::linearizability::Call;

/// Maximum number of pairs of reads and writes; larger histories are not checked.
const PAIRS_MAX: usize = 10_000_000;

struct PieceWrite<'a> {
    call: &'a Call<StringOp>,
    piece: &'a str,
    put: bool,
}

struct TextRead<'a> {
    call: &'a Call<StringOp>,
    found: &'a str,
    returned: u64,
    first: Option<&'a str>,
}

/// Returns operations on one key that contradict each other, with all writes of the first pieces involved.
pub(super) fn overlooked(spec: &Strings, calls: &[Call<StringOp>]) -> Option<Vec<OpId>> {
    let (mut writes, mut reads) = (Vec::new(), Vec::new());
    for call in calls {
        match &call.op.action {
            // After a put of the empty string, the first piece says nothing about the last put.
            StringAction::Put(piece) if piece.is_empty() => return None,
            StringAction::Append(piece) if piece.is_empty() => {}
            StringAction::Put(piece) => writes.push(PieceWrite { call, piece, put: true }),
            StringAction::Append(piece) => writes.push(PieceWrite { call, piece, put: false }),
            StringAction::Get(found) => {
                if let Some(returned) = call.returned {
                    let first = spec.taken_apart(found)?.first().map(|(piece, _)| *piece);
                    reads.push(TextRead { call, found, returned, first });
                }
            }
        }
    }
    if reads.len().saturating_mul(writes.len()) > PAIRS_MAX {
        return None;
    }
    let by_reads = reads.iter().find_map(|read| missing(spec, read, &writes));
    by_reads.or_else(|| shrunk(&mut reads, &writes))
}

/// Finds a write that a read should have shown.
fn missing(spec: &Strings, read: &TextRead<'_>, writes: &[PieceWrite<'_>]) -> Option<Vec<OpId>> {
    let before =
        |write: &&PieceWrite<'_>| write.call.returned.is_some_and(|returned| returned < read.call.invoked);
    let Some(first) = read.first else {
        let write = writes.iter().find(before)?;
        return Some(vec![write.call.id, read.call.id]);
    };
    let beginning = |write: &&PieceWrite<'_>| write.piece == first && write.call.invoked <= read.returned;
    // A write without a return may have started the string at any time.
    let begun =
        writes.iter().filter(beginning).try_fold(0, |last, write| Some(last.max(write.call.returned?)))?;
    let pieces = spec.taken_apart(read.found)?;
    let absent = |write: &&PieceWrite<'_>| {
        write.call.invoked > begun && (write.put || pieces.iter().all(|(piece, _)| *piece != write.piece))
    };
    let write = writes.iter().filter(before).find(absent)?;
    let begin = writes.iter().filter(beginning).map(|write| write.call.id);
    Some(begin.chain([write.call.id, read.call.id]).collect())
}

/// Finds two reads of strings that the same write started, of which the later one lacks content of the earlier one.
fn shrunk(reads: &mut [TextRead<'_>], writes: &[PieceWrite<'_>]) -> Option<Vec<OpId>> {
    let mut begun: FxHashMap<&str, Vec<OpId>> = FxHashMap::default();
    for write in writes {
        begun.entry(write.piece).or_default().push(write.call.id);
    }
    reads.sort_by_key(|read| read.returned);
    let mut later: Vec<&TextRead<'_>> = reads.iter().collect();
    later.sort_by_key(|read| read.call.invoked);
    let mut longest: FxHashMap<&str, &TextRead<'_>> = FxHashMap::default();
    let mut earlier = reads.iter().peekable();
    for read in later {
        while let Some(done) = earlier.next_if(|done| done.returned < read.call.invoked) {
            let Some(first) = done.first else { continue };
            let known = longest.entry(first).or_insert(done);
            if known.found.len() < done.found.len() {
                *known = done;
            }
        }
        let Some(first) = read.first else { continue };
        if let (Some(known), Some([one])) = (longest.get(first), begun.get(first).map(Vec::as_slice))
            && !read.found.starts_with(known.found)
        {
            return Some(vec![*one, known.call.id, read.call.id]);
        }
    }
    None
}
