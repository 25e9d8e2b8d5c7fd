//! Writes the store as bytes, piece by piece while the store changes.
//!
//! There is a record for every version visible between the compaction and the pinned revision, ordered by key, then by
//! revision. A record consists of a tag byte; the key, unless it is the same as in the previous record of the piece;
//! main and sub revision; and, for a put, creation revision, version number, lease and value.

use super::codec::{put_bytes, put_i64, put_u64};
use super::version::Version;
use super::{Key, Revision, Store};
use std::ops::Bound;
use std::sync::Arc;

/// Tag bit: the record contains its key.
pub(super) const TAG_KEY: u8 = 1;
/// Tag bit: the record is a put, not a tombstone.
pub(super) const TAG_PUT: u8 = 2;

/// A pinned state of the store, from which an image is written. While it exists, the data that it contains is not
/// freed.
#[derive(Debug)]
pub(crate) struct Pinned {
    /// Shared with the store; while it exists, the store is not scrubbed.
    pin: Arc<()>,
    revision: i64,
    compacted: i64,
    totals: Totals,
    place: ImagePosition,
}

/// Totals of an image, which are stored at its end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Totals {
    pub(crate) versions: u64,
    /// Sum of the versions' digests.
    pub(crate) digest: u64,
}

#[derive(Debug)]
enum ImagePosition {
    Start,
    /// The versions of this key up to this revision are written.
    Behind(Key, Revision),
    End,
}

impl Pinned {
    pub(crate) fn revision(&self) -> i64 {
        self.revision
    }

    pub(crate) fn compact_revision(&self) -> i64 {
        self.compacted
    }

    pub(crate) fn totals(&self) -> Totals {
        self.totals
    }
}

impl Store {
    pub(crate) fn pin(&self) -> Pinned {
        Pinned {
            pin: Arc::clone(&self.pin),
            revision: self.revision(),
            compacted: self.compacted,
            totals: Totals::default(),
            place: ImagePosition::Start,
        }
    }

    /// Whether the state was pinned on this store.
    pub(crate) fn owns(&self, pinned: &Pinned) -> bool {
        Arc::ptr_eq(&self.pin, &pinned.pin)
    }

    /// Appends the next records to `out` until it has at least `max_bytes`; at most the last record exceeds that.
    /// Returns false once there are none left. The state must have been pinned on this store.
    pub(crate) fn write_records(&self, pinned: &mut Pinned, max_bytes: usize, out: &mut Vec<u8>) -> bool {
        assert!(self.owns(pinned), "the image was begun on another store");
        let (start, mut after) = match &pinned.place {
            ImagePosition::Start => (None, None),
            ImagePosition::Behind(key, after) => (Some(key.clone()), Some(*after)),
            ImagePosition::End => return false,
        };
        let start = start.as_deref().map_or(Bound::Unbounded, Bound::Included);
        for (key, history) in self.keys.range((start, Bound::Unbounded)) {
            let mut with_key = TAG_KEY;
            for version in history.visible(pinned.compacted, pinned.revision, after.take()) {
                write_record(out, with_key, key, version);
                with_key = 0;
                pinned.totals.versions += 1;
                pinned.totals.digest = pinned.totals.digest.wrapping_add(version.digest());
                if out.len() >= max_bytes {
                    pinned.place = ImagePosition::Behind(key.clone(), version.modified());
                    return true;
                }
            }
        }
        pinned.place = ImagePosition::End;
        false
    }
}

fn write_record(out: &mut Vec<u8>, with_key: u8, key: &[u8], version: &Version) {
    let put = if version.is_tombstone() { 0 } else { TAG_PUT };
    out.push(with_key | put);
    if with_key != 0 {
        put_bytes(out, key);
    }
    put_i64(out, version.main);
    put_u64(out, u64::from(version.sub));
    if put != 0 {
        version.numbers().into_iter().for_each(|number| put_i64(out, number));
        put_bytes(out, version.value());
    }
}
