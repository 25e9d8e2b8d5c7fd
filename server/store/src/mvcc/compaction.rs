//! Compaction: hides old history from readers at once, and frees its memory step by step.

use super::Store;
use super::history::Dropped;
use super::write::header;
use crate::error::ApiError;
use crate::proto::etcdserverpb::CompactionResponse;
use raft::rare;
use std::sync::Arc;

/// The progress of a scrub.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scrub {
    /// All superseded versions are freed.
    Done,
    /// There is more to free.
    More,
    /// Nothing was freed, because an image is being written.
    Pinned,
}

impl Store {
    /// Makes `revision` the oldest readable one. Superseded versions stay in memory until they are scrubbed, but they
    /// appear in no response, hash or image.
    ///
    /// # Errors
    /// [`ApiError::Compacted`] at or below the last compaction, [`ApiError::FutureRevision`] above the newest
    /// revision.
    pub fn compact(&mut self, revision: i64) -> Result<CompactionResponse, ApiError> {
        if revision <= self.compacted {
            return Err(ApiError::Compacted);
        }
        if revision > self.revision() {
            return Err(ApiError::FutureRevision);
        }
        rare!(CompactionDuringScrub if !self.compaction_done());
        if self.scrub_next.0 == self.compacted {
            // Keys deleted at this revision were kept until now and can be freed.
            self.scrub_next.1 = 0;
        }
        self.compacted = revision;
        Ok(CompactionResponse { header: header(self.revision()) })
    }

    /// Whether all versions superseded by the last compaction are freed.
    pub fn compaction_done(&self) -> bool {
        self.scrubbed == self.compacted
    }

    /// Frees superseded versions, in up to `budget` steps. It must be called between writes, with a budget that they
    /// can wait for: a step takes 0.1 to 3 microseconds, more in a larger store.
    ///
    /// The work is proportional to the compacted revisions and the versions that they superseded, not to the store's
    /// size.
    pub fn scrub(&mut self, budget: usize) -> Scrub {
        if self.compaction_done() {
            return Scrub::Done;
        }
        planted!(ScrubIgnoresImage => return self.scrub_unpinned(budget));
        if Arc::strong_count(&self.pin) > 1 {
            rare!(ScrubPinned);
            return Scrub::Pinned;
        }
        self.scrub_unpinned(budget)
    }

    fn scrub_unpinned(&mut self, budget: usize) -> Scrub {
        let mut left = budget;
        let until = self.compacted;
        loop {
            let (revision, place) = self.scrub_next;
            if revision > until {
                break;
            }
            if left == 0 {
                return Scrub::More;
            }
            left -= 1;
            match self.log.keys_at(revision).get(place) {
                None => {
                    self.scrub_next = (revision + 1, 0);
                    self.log.forget_below((revision + 1).min(until));
                }
                Some(key) => {
                    let key = key.clone();
                    if self.scrub_key(&key, &mut left) {
                        self.scrub_next = (revision, place + 1);
                    }
                }
            }
        }
        // Tombstones of the compacted revision stay for now; the next compaction frees them.
        self.scrub_next = (self.oldest(), 0);
        self.scrubbed = self.compacted;
        self.assert_scrubbed();
        Scrub::Done
    }

    /// The scrub counts the versions that it frees; the log has summed those that the compaction drops.
    fn assert_scrubbed(&self) {
        planted!(CompactionFreesOneMore => return);
        let (held, in_use) = (self.size_bytes(), self.size_in_use_bytes());
        assert!(held == in_use, "the store holds {held} bytes after a scrub, but {in_use} are in use");
    }

    /// Frees superseded versions of one key. Returns false if some are left.
    fn scrub_key(&mut self, key: &[u8], left: &mut usize) -> bool {
        let Some((_, history)) = self.keys.get_mut(key) else {
            // The scrub of a later write has already removed the key.
            return true;
        };
        let until = self.compacted;
        planted!(CompactionFreesOneMore => let until = until + 1);
        loop {
            match history.drop_oldest(until) {
                Dropped::Nothing => return true,
                Dropped::Version(version) => {
                    self.written.freed += 1;
                    self.held_bytes -= version.bytes(key);
                }
                Dropped::Last => {
                    rare!(KeyScrubbed);
                    self.written.freed += 1;
                    self.held_bytes -= history.newest.bytes(key);
                    self.keys.remove(key);
                    return true;
                }
            }
            if *left == 0 {
                return false;
            }
            *left -= 1;
        }
    }
}
