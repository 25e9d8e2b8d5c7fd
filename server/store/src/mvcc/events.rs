//! Reads the changes of revisions for watchers.

use super::history::KeyHistory;
use super::key_range::KeyRange;
use super::version::Version;
use super::{Revision, Store};
use crate::error::ApiError;
use crate::proto::mvccpb::event::EventType;
use crate::proto::mvccpb::{Event, KeyValue};
use raft::rare;

/// Maximum number of revisions that one call checks, which limits the delay of readers and writers. Each takes about 30
/// ns.
const REVISIONS_MAX: i64 = 10_000;

/// A piece of history.
#[derive(Clone, Debug, PartialEq)]
pub struct Changes {
    /// The events, ordered by revision and by the writes within it.
    pub events: Vec<Event>,
    /// The first revision that was not checked.
    pub next: i64,
}

impl Store {
    /// The changes of one revision in the order of its writes, with the previous pairs if they are still readable. They
    /// are calculated only on request.
    ///
    /// # Errors
    /// [`ApiError::Compacted`] below the compaction revision, [`ApiError::FutureRevision`] above the newest.
    pub fn events(&self, revision: i64) -> Result<Vec<Event>, ApiError> {
        if revision < self.oldest() {
            return Err(ApiError::Compacted);
        }
        if revision > self.revision() {
            return Err(ApiError::FutureRevision);
        }
        Ok(self.events_within(revision, KeyRange::From(b"")))
    }

    /// The changes of a range (`key` and `range_end` as in a request) from revision `from` on. Stops after a whole
    /// revision once the events have `max_bytes`, or after many revisions; then `next` says where to continue. A
    /// revision is never split.
    ///
    /// # Errors
    /// [`ApiError::Compacted`] if `from` is below the compaction revision.
    pub fn changes(
        &self,
        key: &[u8],
        range_end: &[u8],
        from: i64,
        max_bytes: usize,
    ) -> Result<Changes, ApiError> {
        if from < self.oldest() {
            rare!(HistoryCompacted);
            return Err(ApiError::Compacted);
        }
        let range = KeyRange::new(key, range_end);
        if let KeyRange::One(key) = range {
            return Ok(self.changes_of_key(key, from, max_bytes));
        }
        let mut changes = Changes { events: Vec::new(), next: from };
        let mut bytes = 0;
        let end = self.revision().min(from.saturating_add(REVISIONS_MAX));
        while changes.next <= end && bytes < max_bytes {
            let revision = changes.next;
            changes.next += 1;
            if self.log.keys_at(revision).iter().any(|key| range.contains(key)) {
                let events = self.events_within(revision, range);
                bytes += events.iter().map(size).sum::<usize>();
                changes.events.extend(events);
            }
        }
        rare!(HistoryInPages if changes.next <= end);
        planted!(GapBetweenPages if changes.next <= end => changes.next += 1);
        Ok(changes)
    }

    /// [`Store::changes`] for a single key, from the key's own history.
    fn changes_of_key(&self, key: &[u8], from: i64, max_bytes: usize) -> Changes {
        let end = self.revision().max(from - 1) + 1;
        let mut changes = Changes { events: Vec::new(), next: end };
        let Some((key, history)) = self.keys.get(key) else { return changes };
        let mut last = history.written_at(from - 1);
        let mut before = last;
        let mut bytes = 0;
        let after = Revision { main: from - 1, sub: u32::MAX };
        for version in history.visible(self.compacted, i64::MAX, Some(after)) {
            if last.is_some_and(|last| last.main < version.main) {
                if bytes >= max_bytes {
                    changes.next = version.main;
                    break;
                }
                before = last;
            }
            let event = self.event(key, version, before);
            bytes += size(&event);
            changes.events.push(event);
            last = Some(version);
        }
        changes
    }

    /// The changes of one revision in the log that fall into a range.
    fn events_within(&self, revision: i64, range: KeyRange<'_>) -> Vec<Event> {
        let mut found: Vec<(u32, Event)> = Vec::new();
        for key in self.log.keys_at(revision).iter().filter(|key| range.contains(key)) {
            let Some((_, history)) = self.keys.get(key) else { continue };
            self.events_of_key(key, history, revision, &mut found);
        }
        found.sort_by_key(|(sub, _)| *sub);
        planted!(EventsInKeyOrder => found.sort_by_key(|(_, event)| event.kv.as_ref().map(|kv| kv.key.clone())));
        found.dedup_by_key(|(sub, _)| *sub);
        planted!(OneEventPerRevision => found.truncate(1));
        found.into_iter().map(|(_, event)| event).collect()
    }

    fn events_of_key(&self, key: &[u8], history: &KeyHistory, revision: i64, found: &mut Vec<(u32, Event)>) {
        let before = history.written_at(revision - 1);
        planted!(PrevKvTooOld => let before = before.and_then(|before| history.written_at(before.main - 1)));
        for version in history.versions_at(revision, self.compacted) {
            planted!(TombstoneLostAtCompaction if version.is_tombstone() && revision == self.compacted => continue);
            found.push((version.sub, self.event(key, version, before)));
        }
    }

    /// The event of a write. `before` is the key's last version of an earlier revision: as in etcd, earlier writes of
    /// the same transaction do not count, and a newly created pair has no previous one.
    fn event(&self, key: &[u8], version: &Version, before: Option<&Version>) -> Event {
        let is_new = !version.is_tombstone() && version.created() == version.main;
        let readable =
            before.filter(|before| !is_new && !before.is_tombstone() && version.main > self.oldest());
        planted!(LargePrevKvOmitted => let readable = readable.filter(|before| before.shared_value().is_none()));
        let prev_kv = readable.map(|before| before.to_kv(key));
        let kind = if version.is_tombstone() { EventType::Delete } else { EventType::Put };
        planted!(DeletionToldAsPut => let kind = EventType::Put);
        Event { r#type: kind.into(), kv: Some(version.to_kv(key)), prev_kv }
    }
}

/// Size of an event's keys and values in bytes.
fn size(event: &Event) -> usize {
    let pair = |kv: &Option<KeyValue>| kv.as_ref().map_or(0, |kv| kv.key.len() + kv.value.len());
    pair(&event.kv) + pair(&event.prev_kv)
}
