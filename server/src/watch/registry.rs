//! Records the watches and the keys that they watch.

use super::Block;
use super::intervals::{Edge, Intervals};
use super::outbox::{Item, Lagging, Outbox};
use bytes::Bytes;
use raft::rare;
use rustc_hash::FxHashMap;
use std::sync::Arc;

/// Identifies one registration of a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ticket {
    slot: u32,
    /// Distinguishes the successive users of a slot.
    generation: u32,
}

/// The kinds of events that a watch excludes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Filters {
    /// Exclude puts.
    pub no_put: bool,
    /// Exclude deletions.
    pub no_delete: bool,
}

impl Filters {
    /// Whether an event of this kind is sent.
    pub fn pass(self, is_delete: bool) -> bool {
        if is_delete { !self.no_delete } else { !self.no_put }
    }
}

/// The events that a watch requests.
#[derive(Clone, Debug)]
pub struct Interest {
    /// The key, as in a request.
    pub key: Bytes,
    /// The end of the range, as in a request. The range must not be empty.
    pub range_end: Bytes,
    /// The excluded kinds of events.
    pub filters: Filters,
    /// The first revision that the watch has not received yet.
    pub next: i64,
}

#[derive(Debug)]
struct Watcher {
    outbox: Arc<Outbox>,
    watch_id: i64,
    interest: Interest,
    /// Its position in the group of watches with the same key or range.
    place: u32,
}

#[derive(Debug, Default)]
struct Slot {
    generation: u32,
    watcher: Option<Watcher>,
}

/// All watches that receive new events.
#[derive(Debug, Default)]
pub(super) struct Registry {
    slots: Vec<Slot>,
    free: Vec<u32>,
    by_key: FxHashMap<Bytes, Vec<u32>>,
    by_range: Intervals,
    /// Every event up to this revision is in the outboxes, or its watchers know that they lag behind.
    pub(super) delivered: i64,
    /// Number of watches removed because their outbox was full.
    pub(super) overflows: u64,
    /// Buffer for the watchers of a block: slot and position of the event. Kept to avoid allocations.
    found: Vec<(u32, u32)>,
}

impl Registry {
    pub(super) fn new(revision: i64) -> Registry {
        Registry { delivered: revision, ..Registry::default() }
    }

    pub(super) fn len(&self) -> usize {
        self.slots.len() - self.free.len()
    }

    /// Adds a watch, unless events that it needs have already been distributed.
    pub(super) fn join(
        &mut self,
        outbox: &Arc<Outbox>,
        watch_id: i64,
        interest: &Interest,
    ) -> Option<Ticket> {
        if interest.next <= self.delivered {
            rare!(JoinTooLate);
            return None;
        }
        let slot = self.free.pop().unwrap_or_else(|| {
            self.slots.push(Slot::default());
            u32::try_from(self.slots.len() - 1).expect("fewer than 2^32 watches")
        });
        let group = match Range::of(interest) {
            Range::Key(key) => match self.by_key.get_mut(key) {
                Some(group) => group,
                None => self.by_key.entry(key.clone()).or_default(),
            },
            Range::Between(start, end) => self.by_range.group(start, &end),
        };
        let place = u32::try_from(group.len()).expect("fewer than 2^32 watches");
        group.push(slot);
        let entry = &mut self.slots[slot as usize];
        assert!(entry.watcher.is_none(), "the free slot {slot} holds a watch");
        entry.watcher =
            Some(Watcher { outbox: Arc::clone(outbox), watch_id, interest: interest.clone(), place });
        outbox.joined();
        Some(Ticket { slot, generation: entry.generation })
    }

    /// Removes a watch, if it is still registered.
    pub(super) fn leave(&mut self, ticket: Ticket) {
        if self.slots[ticket.slot as usize].generation == ticket.generation
            && let Some(watcher) = self.remove(ticket.slot)
        {
            watcher.outbox.left();
        }
    }

    /// Skips all revisions up to `until`. Removes the watches that miss events by that.
    pub(super) fn skip(&mut self, until: i64) {
        if until <= self.delivered {
            return;
        }
        let missed = self.delivered + 1;
        for slot in 0..self.slots.len() {
            let watcher = self.slots[slot].watcher.as_ref();
            if let Some(watcher) = watcher.filter(|watcher| watcher.interest.next <= until) {
                rare!(RevisionsSkipped);
                let next = watcher.interest.next.max(missed);
                self.add_lagging(u32::try_from(slot).expect("fewer than 2^32 watches"), next);
            }
        }
        self.delivered = until;
    }

    /// Puts the changes of the next revision into the outboxes of their watchers.
    pub(super) fn deliver(&mut self, block: &Arc<Block>, below_memory_limit: bool) {
        let (revision, delivered) = (block.revision, self.delivered);
        assert!(revision == delivered + 1, "revision {revision} is delivered after {delivered}");
        let mut found = std::mem::take(&mut self.found);
        for (at, event) in block.events.iter().enumerate() {
            let at = u32::try_from(at).expect("a revision has fewer than 2^32 writes");
            assert!(event.revision() == revision, "revision {revision} has an event of {}", event.revision());
            let mut find = |group: &Vec<u32>| found.extend(group.iter().map(|slot| (*slot, at)));
            if let Some(group) = self.by_key.get(event.key()) {
                find(group);
            }
            self.by_range.stab(event.key(), &mut find);
        }
        if block.events.len() > 1 {
            found.sort_unstable();
        }
        for hits in found.chunk_by(|(slot, _), (other, _)| slot == other) {
            self.offer(block, hits, below_memory_limit);
        }
        found.clear();
        self.found = found;
        self.delivered = block.revision;
    }

    /// Offers events of a block to one watcher. `hits` contains its slot with the position of each event.
    fn offer(&mut self, block: &Arc<Block>, hits: &[(u32, u32)], below_memory_limit: bool) {
        let slot = hits[0].0;
        let entry = &self.slots[slot as usize];
        let Some(watcher) = &entry.watcher else { return };
        if watcher.interest.next > block.revision {
            return;
        }
        let wanted =
            |at: u32| watcher.interest.filters.pass(block.events[at as usize].is_delete()).then_some(at);
        let count = hits.iter().filter_map(|(_, at)| wanted(*at)).count();
        if count == 0 {
            return;
        }
        let picks = (count < block.events.len())
            .then(|| hits.iter().filter_map(|(_, at)| wanted(*at)).collect::<Box<[u32]>>());
        let ticket = Ticket { slot, generation: entry.generation };
        let item = Item::new(ticket, watcher.watch_id, Arc::clone(block), picks);
        if watcher.outbox.push(item, below_memory_limit).is_err() {
            rare!(OutboxFull);
            self.overflows += 1;
            self.add_lagging(slot, block.revision);
        }
    }

    fn add_lagging(&mut self, slot: u32, next: i64) {
        let ticket = Ticket { slot, generation: self.slots[slot as usize].generation };
        if let Some(Watcher { outbox, watch_id, .. }) = self.remove(slot) {
            outbox.add_lagging(Lagging { ticket, watch_id, next });
        }
    }

    fn remove(&mut self, slot: u32) -> Option<Watcher> {
        let entry = &mut self.slots[slot as usize];
        let watcher = entry.watcher.take()?;
        entry.generation = entry.generation.wrapping_add(1);
        self.free.push(slot);
        let range = Range::of(&watcher.interest);
        let group = match &range {
            Range::Key(key) => self.by_key.get_mut(*key).expect("a watcher has its group"),
            Range::Between(start, end) => self.by_range.group(start, end),
        };
        let place = watcher.place as usize;
        assert_eq!(group.swap_remove(place), slot, "a watcher knows its place");
        if let Some(moved) = group.get(place) {
            let moved = self.slots[*moved as usize].watcher.as_mut();
            moved.expect("a group holds watchers").place = watcher.place;
        }
        if group.is_empty() {
            match range {
                Range::Key(key) => drop(self.by_key.remove(key)),
                Range::Between(start, end) => self.by_range.remove(start, &end),
            }
        }
        Some(watcher)
    }

    /// # Panics
    /// If the groups, the free slots or the counts of an outbox differ from the watches.
    pub(super) fn audit(&self) {
        let mut grouped = 0;
        let mut audit_group = |range: Range<'_>, group: &[u32]| {
            assert!(!group.is_empty(), "the hub keeps {range:?} without a watch");
            for (place, slot) in (0..).zip(group) {
                let watcher = self.slots[*slot as usize].watcher.as_ref();
                let fits = watcher.is_some_and(|it| it.place == place && Range::of(&it.interest) == range);
                assert!(fits, "slot {slot} is at place {place} of {range:?}, but holds no such watch");
            }
            grouped += group.len();
        };
        self.by_key.iter().for_each(|(key, group)| audit_group(Range::Key(key), group));
        self.by_range.audit(&mut |start, end, group| audit_group(Range::Between(start, end.clone()), group));
        let mut outboxes: Vec<&Arc<Outbox>> =
            self.slots.iter().filter_map(|slot| Some(&slot.watcher.as_ref()?.outbox)).collect();
        let (watches, counted) = (outboxes.len(), self.len());
        assert!(
            grouped == watches && counted == watches,
            "the hub has {watches} watches, but counts {counted} and finds {grouped} by their keys"
        );
        for slot in &self.free {
            assert!(self.slots[*slot as usize].watcher.is_none(), "the free slot {slot} holds a watch");
        }
        outboxes.sort_unstable_by_key(|outbox| Arc::as_ptr(outbox));
        for same in outboxes.chunk_by(|one, other| Arc::ptr_eq(one, other)) {
            same[0].audit(same.len());
        }
    }
}

/// The keys of a watch.
#[derive(Debug, PartialEq)]
enum Range<'a> {
    Key(&'a Bytes),
    Between(&'a Bytes, Edge),
}

impl Range<'_> {
    fn of(interest: &Interest) -> Range<'_> {
        planted!(OpenRangeUnwatched if interest.range_end[..] == [0] => return Range::Key(&interest.key));
        match &interest.range_end[..] {
            [] => Range::Key(&interest.key),
            [0] => Range::Between(&interest.key, Edge::End),
            _ => Range::Between(&interest.key, Edge::Key(interest.range_end.clone())),
        }
    }
}
