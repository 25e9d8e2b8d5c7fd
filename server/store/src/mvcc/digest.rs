//! Hashes of the store's contents.
//!
//! The hash of a set of versions is derived from the sum of the versions' digests. A sum does not depend on the order,
//! so it can be updated with each write: for every revision, `log` contains the sum of all versions written up to it,
//! and the sum of all versions that a compaction at it would drop. The versions visible between a compaction and a
//! revision are the difference of two such sums, independently of the scrub's progress.

use super::Store;
use super::checksum::{checksum, digest};
use crate::error::ApiError;

/// A hash of the visible history, as `HashKV` reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HashKv {
    /// Equal on all members with the same history between the compaction and the requested revision.
    pub hash: u32,
    /// Oldest readable revision; -1 before the first compaction. Hashes can only be compared if this is equal.
    pub compact_revision: i64,
    /// Newest revision of the store.
    pub revision: i64,
}

impl Store {
    /// Hashes the history visible at `revision` (0 or less: the newest), in constant time, because the sums are updated
    /// with each write. Later damage of the memory is only detected by [`Store::hash`].
    ///
    /// # Errors
    /// [`ApiError::Compacted`] below the compaction revision, [`ApiError::FutureRevision`] above the newest.
    pub fn hash_kv(&self, revision: i64) -> Result<HashKv, ApiError> {
        let current = self.revision();
        if revision > current {
            return Err(ApiError::FutureRevision);
        }
        let at = if revision > 0 { revision } else { current };
        if at < self.compact_revision() {
            return Err(ApiError::Compacted);
        }
        let sum = self.log.added_at(at).wrapping_sub(self.log.dropped_at(self.oldest()).digest);
        Ok(HashKv { hash: finish(sum), compact_revision: self.compact_revision(), revision: current })
    }

    /// Hashes the whole visible store from its content. Equals `hash_kv` of the newest revision, unless memory was
    /// damaged.
    ///
    /// The time is proportional to the store's size, about half a second for a million versions of 256 bytes, and
    /// writers must wait.
    pub fn hash(&self) -> u32 {
        let mut sum = 0_u64;
        for (key, history) in self.keys.iter() {
            for version in history.visible(self.compacted, i64::MAX, None) {
                let crc = checksum(key, version.main, version.sub, &version.numbers(), version.value());
                sum = sum.wrapping_add(digest(version.main, crc));
            }
        }
        finish(sum)
    }
}

fn finish(sum: u64) -> u32 {
    crc32c::crc32c(&sum.to_le_bytes())
}
