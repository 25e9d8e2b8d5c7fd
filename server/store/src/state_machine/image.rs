//! Writes the state as bytes, in chunks, while entries are applied.
//!
//! The same state gives the same bytes on every member, independently of commands applied later and of the scrub's
//! progress. A chunk contains its own length, but no checksum; the code that stores chunks must detect damage.
//!
//! ```text
//! chunk   magic "ASIM" | version u16 | kind u8 | number u32 | length u32 | payload     (little-endian)
//! head    applied, revision, compact revision; members and more: a protocol buffer; leases: count, ids with TTLs
//! records the store's, see mvcc::image
//! end     count of versions, sum of their digests
//! ```

use super::StateMachine;
use crate::mvcc::Pinned;
use crate::mvcc::codec::{put_bytes, put_i64, put_u64};
use crate::proto::etcdserverpb::AlarmType;
use crate::proto::internal::ClusterState;
use prost::Message as _;
use raft::types::LogIndex;
use std::mem;

pub(super) const MAGIC: [u8; 4] = *b"ASIM";
pub(super) const VERSION: u16 = 2;
pub(super) const KIND_HEAD: u8 = 1;
pub(super) const KIND_RECORDS: u8 = 2;
pub(super) const KIND_END: u8 = 3;
/// Size of a chunk's header in bytes.
pub(super) const HEADER_LEN: usize = 15;
/// The most bytes that image files and the frames between peers hold at once. A longer chunk, which has a huge value or
/// very many users or leases, is cut into pieces of this size and a rest.
const PIECE_BYTES: usize = (64 << 20) - 1;

/// An image that is being written. While it exists, superseded versions are not freed.
#[derive(Debug)]
pub struct Image {
    applied: LogIndex,
    kv: Pinned,
    number: u32,
    stage: Stage,
    /// The pieces of the last chunk that were not returned yet.
    rest: Vec<u8>,
}

#[derive(Debug)]
enum Stage {
    /// The head, encoded when the image began, because its small parts have no versions.
    Head(Vec<u8>),
    Records,
    End,
    Done,
}

impl Image {
    /// Index of the last entry that the image contains.
    pub fn applied(&self) -> LogIndex {
        self.applied
    }
}

impl StateMachine {
    /// Pins the current state in constant time. Later commands do not affect the image.
    pub fn begin_image(&self) -> Image {
        let kv = self.kv.pin();
        let mut head = Vec::new();
        put_u64(&mut head, self.applied.0);
        put_i64(&mut head, kv.revision());
        let compacted = kv.compact_revision();
        planted!(ImageForgetsCompaction => let compacted = -1);
        put_i64(&mut head, compacted);
        let cluster = ClusterState { leases: self.leases.records(), ..self.cluster_state() };
        put_bytes(&mut head, &cluster.encode_to_vec());
        put_u64(&mut head, u64::try_from(self.leases.len()).expect("counts fit 64 bits"));
        for (id, lease) in self.leases.iter() {
            put_i64(&mut head, id);
            put_i64(&mut head, lease.ttl_s);
        }
        Image { applied: self.applied, kv, number: 0, stage: Stage::Head(head), rest: Vec::new() }
    }

    /// The part of the state beside keys and leases.
    pub(super) fn cluster_state(&self) -> ClusterState {
        let removed = self.roster.removed.iter().map(|id| id.0).collect();
        planted!(ImageForgetsRemoved => let removed = Vec::new());
        let members = self.roster.records();
        planted!(ImageForgetsLearners => let members = plant::all_voters(members));
        let alarms = self.alarms.list(AlarmType::None);
        planted!(ImageForgetsAlarms => let alarms = Vec::new());
        ClusterState {
            members,
            removed,
            alarms,
            auth: Some(self.auth.record()),
            downgrade: self.downgrade.clone(),
            leases: Vec::new(),
        }
    }

    /// Returns the next chunk, or `None` after the last one. A chunk has about `max_bytes`; only its last record may
    /// exceed that. The time is proportional to `max_bytes`, and to the number of keys in between that were created
    /// since the image began. A chunk of 64 MiB or more is returned in pieces.
    ///
    /// # Panics
    /// If the image was begun on another state, for example on one that this state has replaced.
    pub fn image_chunk(&self, image: &mut Image, max_bytes: usize) -> Option<Vec<u8>> {
        let mut piece = if image.rest.is_empty() {
            self.whole_chunk(image, max_bytes)?
        } else {
            mem::take(&mut image.rest)
        };
        image.rest = piece.split_off(piece.len().min(PIECE_BYTES));
        Some(piece)
    }

    fn whole_chunk(&self, image: &mut Image, max_bytes: usize) -> Option<Vec<u8>> {
        match mem::replace(&mut image.stage, Stage::Records) {
            Stage::Head(head) => {
                Some(image.chunk(KIND_HEAD, Vec::with_capacity(HEADER_LEN + head.len()), &head))
            }
            Stage::Records => {
                let mut out = Vec::with_capacity(max_bytes.saturating_add(HEADER_LEN).min(1 << 20));
                out.resize(HEADER_LEN, 0);
                if !self.kv.write_records(&mut image.kv, max_bytes.saturating_add(HEADER_LEN), &mut out) {
                    image.stage = Stage::End;
                }
                Some(image.chunk(KIND_RECORDS, out, &[]))
            }
            Stage::End => {
                image.stage = Stage::Done;
                let totals = image.kv.totals();
                let mut end = Vec::new();
                put_u64(&mut end, totals.versions);
                put_u64(&mut end, totals.digest);
                Some(image.chunk(KIND_END, Vec::new(), &end))
            }
            Stage::Done => {
                image.stage = Stage::Done;
                None
            }
        }
    }

    /// Whether the image was begun on this state.
    pub fn owns(&self, image: &Image) -> bool {
        self.kv.owns(&image.kv)
    }
}

/// Whether these are the first pieces of a chunk, but not all.
pub(super) fn lacks_pieces(bytes: &[u8]) -> bool {
    let Some(&[.., a, b, c, d]) = bytes.first_chunk::<HEADER_LEN>() else { return false };
    bytes.len().is_multiple_of(PIECE_BYTES)
        && bytes.len() - HEADER_LEN < u32::from_le_bytes([a, b, c, d]) as usize
}

impl Image {
    /// Completes a chunk. `out` is either empty or begins with space for the header.
    fn chunk(&mut self, kind: u8, mut out: Vec<u8>, payload: &[u8]) -> Vec<u8> {
        if out.is_empty() {
            out.resize(HEADER_LEN, 0);
        }
        out.extend_from_slice(payload);
        let len = u32::try_from(out.len() - HEADER_LEN).expect("a chunk is smaller than 4 GiB");
        out[0..4].copy_from_slice(&MAGIC);
        out[4..6].copy_from_slice(&VERSION.to_le_bytes());
        out[6] = kind;
        out[7..11].copy_from_slice(&self.number.to_le_bytes());
        out[11..15].copy_from_slice(&len.to_le_bytes());
        self.number = self.number.checked_add(1).expect("an image has fewer than 2^32 chunks");
        out
    }
}

/// The longer parts of planted bugs.
#[cfg(feature = "plant")]
mod plant {
    use crate::proto::internal::MemberRecord;

    pub(super) fn all_voters(members: Vec<MemberRecord>) -> Vec<MemberRecord> {
        members.into_iter().map(|member| MemberRecord { is_learner: false, ..member }).collect()
    }
}
