//! Creates a store from the bytes of an image. The input is not trusted: data that no store could have written is
//! refused.

use super::codec::{Malformed, Reader};
use super::history::KeyHistory;
use super::image::{TAG_KEY, TAG_PUT, Totals};
use super::key_map::KeyMap;
use super::log::{Delta, Keys, RevisionLog, Sum};
use super::store::{FIRST_REVISION, NOT_COMPACTED};
use super::version::Version;
use super::{Key, Revision, Store};
use bytes::Bytes;

/// Maximum of counters in an image. No real store reaches it, and larger ones could overflow with the next writes.
const COUNTER_MAX: i64 = 1 << 62;

/// Why records are not a valid image of a store.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    /// A record cannot be read.
    #[error("a record cannot be read: {0}")]
    Malformed(Malformed),
    /// A record's tag has unknown bits, or the first record has no key.
    #[error("a record has the unknown tag {0}")]
    Tag(u8),
    /// The two revisions are inconsistent.
    #[error("no store stands at revision {revision} and is compacted at {compacted}")]
    Revisions {
        /// The newest revision.
        revision: i64,
        /// The oldest readable revision.
        compacted: i64,
    },
    /// A key does not follow the one before it, or is empty.
    #[error("key {0:?} is out of order")]
    KeyOrder(Bytes),
    /// A version of the key is not possible at this revision after the previous ones.
    #[error("key {key:?} cannot have been written at revision {}.{}", .modified.main, .modified.sub)]
    Version {
        key: Bytes,
        /// The version's revision.
        modified: Revision,
    },
    /// The write with this revision is missing.
    #[error("nothing was written at revision {}.{}", .0.main, .0.sub)]
    Gap(Revision),
    /// The records do not match the totals at the image's end.
    #[error("the records do not add up to what the end says")]
    Totals,
}

impl From<Malformed> for Damage {
    fn from(malformed: Malformed) -> Damage {
        Damage::Malformed(malformed)
    }
}

#[derive(Debug)]
pub(crate) struct Builder {
    revision: i64,
    compacted: i64,
    keys: Vec<(Key, KeyHistory)>,
    totals: Totals,
}

/// One write with its data for the log.
struct Written {
    at: Revision,
    key: Key,
    added: Sum,
    /// As counted in [`Delta::tombstones`].
    tombstone: Sum,
}

impl Builder {
    pub(crate) fn new(revision: i64, compacted: i64) -> Result<Builder, Damage> {
        let ordered = NOT_COMPACTED <= compacted && compacted <= revision;
        if !ordered || !(FIRST_REVISION..COUNTER_MAX).contains(&revision) {
            return Err(Damage::Revisions { revision, compacted });
        }
        Ok(Builder { revision, compacted, keys: Vec::new(), totals: Totals::default() })
    }

    pub(crate) fn read_records(&mut self, reader: &mut Reader<'_>) -> Result<(), Damage> {
        let mut with_key = true;
        while !reader.is_empty() {
            let [tag] = reader.array()?;
            if tag & !(TAG_KEY | TAG_PUT) != 0 || (with_key && tag & TAG_KEY == 0) {
                return Err(Damage::Tag(tag));
            }
            with_key = false;
            let new_key = if tag & TAG_KEY != 0 { Some(reader.bytes()?) } else { None };
            let at = Revision { main: reader.i64()?, sub: reader.u32()? };
            let (numbers, value) = if tag & TAG_PUT != 0 {
                ([reader.i64()?, reader.i64()?, reader.i64()?], reader.bytes()?)
            } else {
                ([0; 3], &[][..])
            };
            if tag & TAG_PUT != 0 && numbers[1] <= 0 {
                let key = Bytes::copy_from_slice(new_key.unwrap_or_default());
                return Err(Damage::Version { key, modified: at });
            }
            self.add(new_key, at, numbers, value)?;
        }
        Ok(())
    }

    /// Adds the next version: of `key`, or, without one, of the previous key.
    pub(super) fn add(
        &mut self,
        key: Option<&[u8]>,
        at: Revision,
        numbers: [i64; 3],
        value: &[u8],
    ) -> Result<(), Damage> {
        let last = self.keys.last_mut();
        let (key, history) = match (key, last) {
            // A key's history may continue in the next piece, which repeats the key.
            (None, Some((key, history))) => (key.clone(), Some(history)),
            (Some(key), Some((last, history))) if *key == last[..] => (last.clone(), Some(history)),
            (Some(key), Some((last, _))) if *key < last[..] => {
                return Err(Damage::KeyOrder(Bytes::copy_from_slice(key)));
            }
            (key, _) => (Key::from(key.unwrap_or_default()), None),
        };
        if key.is_empty() {
            return Err(Damage::KeyOrder(Bytes::new()));
        }
        let version = Version::restored(&key, at, numbers, value);
        let before = history.as_deref().map(|history| &history.newest);
        if !is_possible(self.revision, self.compacted, before, &version) {
            return Err(Damage::Version { key: Bytes::copy_from_slice(&key), modified: at });
        }
        self.totals.versions += 1;
        self.totals.digest = self.totals.digest.wrapping_add(version.digest());
        match history {
            Some(history) => history.push(version),
            None => self.keys.push((key, KeyHistory::new(version))),
        }
        Ok(())
    }

    pub(super) fn totals(&self) -> Totals {
        self.totals
    }

    /// Completes the store, if the records match the totals.
    pub(crate) fn finish(self, totals: Totals) -> Result<Store, Damage> {
        if totals != self.totals {
            return Err(Damage::Totals);
        }
        let base = self.compacted.max(FIRST_REVISION);
        let (written, dropped) = self.writes();
        let mut written = written.into_iter().peekable();
        let mut dropped = dropped.into_iter().peekable();
        let (mut kept, mut keys) = (Delta::default(), Vec::new());
        while let Some(write) = written.next_if(|write| write.at.main <= base) {
            kept.added += write.added;
            kept.tombstones += write.tombstone;
            if write.at.main == base {
                keys.push(write.key);
            }
        }
        let mut log = RevisionLog::new(base, Keys::from(keys), kept.added, kept.tombstones);
        // Each iteration consumes a write or ends the loop, even if a damaged `revision` is huge.
        for main in base + 1..=self.revision {
            let (mut delta, mut keys) = (Delta::default(), Vec::new());
            while let Some(write) = written.next_if(|write| write.at.main == main) {
                if Ok(write.at.sub) != u32::try_from(keys.len()) {
                    return Err(Damage::Gap(write.at));
                }
                delta.added += write.added;
                delta.tombstones += write.tombstone;
                keys.push(write.key);
            }
            while let Some((_, sum)) = dropped.next_if(|(dropped_at, _)| *dropped_at == main) {
                delta.dropped += sum;
            }
            if keys.is_empty() {
                return Err(Damage::Gap(Revision { main, sub: 0 }));
            }
            log.push(Keys::from(keys), delta);
        }
        Ok(Store::from_parts(KeyMap::from_sorted(self.keys), log, self.compacted))
    }

    /// All writes in order, and the versions that each revision supersedes, ordered by revision.
    fn writes(&self) -> (Vec<Written>, Vec<(i64, Sum)>) {
        let (mut written, mut dropped) = (Vec::new(), Vec::new());
        for (key, history) in &self.keys {
            let mut versions = history.visible(NOT_COMPACTED, i64::MAX, None).peekable();
            while let Some(version) = versions.next() {
                let added = Sum { digest: version.digest(), bytes: version.bytes(key) };
                let successor = versions.peek().map(|successor| successor.main);
                let is_tombstone = version.is_tombstone() && successor != Some(version.main);
                let tombstone = if is_tombstone { added } else { Sum::default() };
                if let Some(successor) = successor
                    && !is_tombstone
                {
                    dropped.push((successor, added));
                }
                written.push(Written { at: version.modified(), key: key.clone(), added, tombstone });
            }
        }
        written.sort_unstable_by_key(|write| write.at);
        dropped.sort_unstable_by_key(|(main, _)| *main);
        (written, dropped)
    }
}

/// Whether a store at `revision`, compacted at `compacted`, can contain `version` directly after `before` of the same
/// key.
pub(super) fn is_possible(
    revision: i64,
    compacted: i64,
    before: Option<&Version>,
    version: &Version,
) -> bool {
    if version.main <= FIRST_REVISION || version.main > revision || version.number() >= COUNTER_MAX {
        return false;
    }
    let [created, number, _] = version.numbers();
    let is_first = created == version.main && number == 1;
    match before {
        Some(before) if before.modified() >= version.modified() || version.main <= compacted => false,
        Some(before) if version.is_tombstone() => !before.is_tombstone(),
        Some(before) if before.is_tombstone() => is_first,
        Some(before) => created == before.created() && before.number().checked_add(1) == Some(number),
        // Earlier versions may have been removed by the compaction.
        None if version.main <= compacted => {
            if version.is_tombstone() {
                version.main == compacted
            } else {
                created > FIRST_REVISION && created <= version.main
            }
        }
        None => is_first,
    }
}
