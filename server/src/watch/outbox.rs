//! The queue of events that a stream has not sent yet.

use super::registry::Ticket;
use super::{Block, Limits};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use store::pool::{Claim, Pool};
use tokio::sync::Notify;

/// Additional number of queued items for each watch of the stream.
const ITEMS_PER_WATCH: usize = 4;

/// The bounded queue between the hub and one stream. The hub never waits for it.
#[derive(Debug, Default)]
pub struct Outbox {
    limits: Limits,
    state: Mutex<Backlog>,
    ready: Notify,
}

#[derive(Debug, Default)]
struct Backlog {
    items: VecDeque<Item>,
    bytes: usize,
    watches: usize,
    lagging: Vec<Lagging>,
    /// For the queue itself; blocks have their own claims.
    claim: Option<Claim>,
}

impl Backlog {
    fn count_queue(&mut self) {
        if let Some(claim) = &mut self.claim {
            claim.set(self.items.capacity() * size_of::<Item>());
        }
    }

    fn remove_watch(&mut self) {
        self.watches = self.watches.checked_sub(1).expect("a watch that leaves has joined");
    }
}

/// Events for one watch.
#[derive(Debug)]
pub struct Item {
    /// The registration of the watch.
    pub ticket: Ticket,
    /// The stream's id of the watch.
    pub watch_id: i64,
    /// The block that contains the events.
    pub block: Arc<Block>,
    /// Positions of the events in the block; `None` for all.
    pub picks: Option<Box<[u32]>>,
    bytes: usize,
}

impl Item {
    pub(super) fn new(ticket: Ticket, watch_id: i64, block: Arc<Block>, picks: Option<Box<[u32]>>) -> Item {
        Item { ticket, watch_id, block, picks, bytes: 0 }
    }
}

/// A watch that was removed from the hub because it lags behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lagging {
    /// The previous registration of the watch.
    pub ticket: Ticket,
    /// The stream's id of the watch.
    pub watch_id: i64,
    /// The first revision that the watch has missed.
    pub next: i64,
}

impl Outbox {
    /// Creates an empty queue. [`Outbox::default`] has the limits of a server.
    pub fn new(limits: Limits) -> Outbox {
        Outbox { limits, ..Outbox::default() }
    }

    /// Like [`new`](Self::new), for a queue that counts in the pool.
    pub(crate) fn counted(limits: Limits, pool: &Pool) -> Outbox {
        let state = Backlog { claim: Some(pool.count(0)), ..Backlog::default() };
        Outbox { state: Mutex::new(state), ..Outbox::new(limits) }
    }

    /// Queues an item, or returns it if the queue is full. `below_memory_limit` is false if all streams
    /// together hold too much; then only an empty outbox accepts an item.
    pub(super) fn push(&self, mut item: Item, below_memory_limit: bool) -> Result<(), Item> {
        let mut state = self.state.lock();
        let full = state.items.len() >= self.limits.queued_items + ITEMS_PER_WATCH * state.watches
            || state.bytes >= self.limits.queued_bytes
            || !(below_memory_limit || state.items.is_empty());
        if full {
            return Err(item);
        }
        // A block that several watches of the stream wait for is counted once.
        let known = state.items.back().is_some_and(|last| Arc::ptr_eq(&last.block, &item.block));
        let last = state.items.back().map(|last| last.block.revision);
        let next = item.block.revision;
        assert!(last <= Some(next), "revision {next} is queued behind {last:?}");
        item.bytes = if known { 0 } else { item.block.bytes() };
        state.bytes += item.bytes;
        state.items.push_back(item);
        state.count_queue();
        drop(state);
        self.ready.notify_one();
        Ok(())
    }

    pub(super) fn joined(&self) {
        self.state.lock().watches += 1;
    }

    pub(super) fn left(&self) {
        self.state.lock().remove_watch();
    }

    pub(super) fn add_lagging(&self, lagging: Lagging) {
        let mut state = self.state.lock();
        state.remove_watch();
        state.lagging.push(lagging);
        drop(state);
        self.ready.notify_one();
    }

    /// Takes the oldest item and the following ones for the same watch, up to a total of `max_bytes`.
    pub fn take(&self, max_bytes: usize, into: &mut Vec<Item>) {
        let mut state = self.state.lock();
        let mut bytes = 0;
        while let Some(item) = state.items.front() {
            let more = into.last().is_none_or(|last| last.ticket == item.ticket && bytes < max_bytes);
            planted!(WatchesMixed => let more = true);
            if !more {
                planted!(MergeDropsEvents => plant::drop_next_of_same_watch(&mut state, into));
                break;
            }
            bytes += item.block.bytes();
            let item = state.items.pop_front().expect("there is a first item");
            state.bytes -= item.bytes;
            into.push(item);
        }
        if state.items.is_empty() {
            let kept = ITEMS_PER_WATCH * (state.watches + 1);
            state.items.shrink_to(kept);
            state.count_queue();
        }
        assert!(!state.items.is_empty() || state.bytes == 0, "an empty outbox counts {} bytes", state.bytes);
    }

    /// Returns the watches that were removed from the hub. Must be called only after all items were taken, because
    /// those precede the missed events.
    pub(crate) fn take_lagging(&self) -> Vec<Lagging> {
        let mut state = self.state.lock();
        if state.items.is_empty() { std::mem::take(&mut state.lagging) } else { Vec::new() }
    }

    /// Whether the queue is empty.
    pub fn is_empty(&self) -> bool {
        let state = self.state.lock();
        state.items.is_empty() && state.lagging.is_empty()
    }

    /// # Panics
    /// If the counts differ from the items, or from the number of registered `watches`.
    pub(super) fn audit(&self, watches: usize) {
        let state = self.state.lock();
        assert!(state.watches == watches, "an outbox counts {} watches, but has {watches}", state.watches);
        let bytes: usize = state.items.iter().map(|item| item.bytes).sum();
        assert!(state.bytes == bytes, "an outbox counts {} bytes, but holds {bytes}", state.bytes);
    }

    /// Returns once an item is queued. Only one task may wait at a time.
    pub async fn ready(&self) {
        while self.is_empty() {
            self.ready.notified().await;
        }
    }
}

/// The longer parts of planted bugs.
#[cfg(feature = "plant")]
mod plant {
    use super::*;

    pub(super) fn drop_next_of_same_watch(state: &mut Backlog, taken: &[Item]) {
        if taken.last().zip(state.items.front()).is_some_and(|(last, next)| last.ticket == next.ticket) {
            state.bytes -= state.items.pop_front().map_or(0, |dropped| dropped.bytes);
        }
    }
}
