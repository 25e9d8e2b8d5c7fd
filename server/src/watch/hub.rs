//! Distributes events to watchers.

use super::registry::{Interest, Registry, Ticket};
use super::{Block, Limits, Outbox};
use crate::metrics::Counter;
use crate::proto::mvccpb::Event;
use crate::state_machine::RevisionEvents;
use parking_lot::{Condvar, Mutex};
use raft::rare;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicUsize};
use store::pool::Pool;
use tokio::sync::watch;

/// Accepts changes of the store and distributes them to the watchers. Shared by all threads.
#[derive(Debug)]
pub struct Hub {
    limits: Limits,
    inbox: Mutex<Inbox>,
    wake: Condvar,
    registry: Mutex<Registry>,
    /// Whether there are any watchers. If not, no events need to be created.
    watched: AtomicBool,
    delivered: watch::Sender<i64>,
    retained: Arc<AtomicUsize>,
    pool: Pool,
    /// Number of streams.
    pub streams: Counter,
    /// Number of watches that read history, over all streams.
    slow: Counter,
    /// Number of events that were put into outboxes or read from history.
    pub events: Counter,
}

#[derive(Debug, Default)]
struct Inbox {
    blocks: Vec<Arc<Block>>,
    bytes: usize,
    newest: i64,
    /// Whether there are watchers, so that the thread must wake up for a new value of `newest`.
    wanted: bool,
    stop: bool,
}

/// Counts a watch that reads history while this value exists.
#[derive(Debug)]
pub struct Slow(Arc<Hub>);

impl Drop for Slow {
    fn drop(&mut self) {
        self.0.slow.sub(1);
    }
}

impl Hub {
    /// Creates the hub of a store at this revision.
    pub fn new(revision: i64) -> Hub {
        Hub::with_limits(revision, Limits::default())
    }

    /// Like [`Hub::new`], with other limits than a server's.
    pub(crate) fn with_limits(revision: i64, limits: Limits) -> Hub {
        let registry = Registry::new(revision);
        Hub {
            limits,
            inbox: Mutex::new(Inbox { newest: revision, ..Inbox::default() }),
            wake: Condvar::new(),
            registry: Mutex::new(registry),
            watched: AtomicBool::new(false),
            delivered: watch::Sender::new(revision),
            retained: Arc::default(),
            pool: Pool::default(),
            streams: Counter::default(),
            slow: Counter::default(),
            events: Counter::default(),
        }
    }

    /// Counts the events that wait for streams in this pool.
    pub(crate) fn counted_in(self, pool: &Pool) -> Hub {
        Hub { pool: pool.clone(), ..self }
    }

    /// The limits of the hub and its streams.
    pub fn limits(&self) -> Limits {
        self.limits
    }

    /// Whether there are any watchers. Revisions published without events are read from history if necessary.
    pub(crate) fn is_watched(&self) -> bool {
        self.watched.load(Acquire)
    }

    /// Reports that the store has reached revision `newest`, with the changes of the revisions in between as far as
    /// they are known. Never waits for a watcher.
    ///
    /// # Panics
    /// If the revisions of the changes do not rise, or exceed `newest`.
    pub(crate) fn publish(&self, newest: i64, changes: Vec<RevisionEvents>) {
        assert!(
            changes
                .iter()
                .map(|changes| changes.revision - 1)
                .chain([newest])
                .is_sorted_by(|one, next| one < next),
            "the changes up to revision {newest} are out of order"
        );
        let block = |changes: RevisionEvents| {
            Arc::new(Block::new(changes.revision, changes.events, &self.retained, &self.pool))
        };
        let blocks: Vec<Arc<Block>> = changes.into_iter().map(block).collect();
        let bytes: usize = blocks.iter().map(|block| block.bytes()).sum();
        let mut inbox = self.inbox.lock();
        inbox.newest = newest;
        let wanted = inbox.wanted;
        if !wanted {
            inbox.blocks.clear();
            inbox.bytes = 0;
        } else if inbox.bytes + bytes <= self.limits.inbox_bytes {
            inbox.bytes += bytes;
            inbox.blocks.extend(blocks);
        } else {
            rare!(InboxFull);
        }
        drop(inbox);
        if wanted {
            self.wake.notify_one();
        }
    }

    /// Distributes published changes on the calling thread, until [`stop`](Self::stop).
    pub fn run(&self) {
        loop {
            let mut inbox = self.inbox.lock();
            while !(inbox.stop || self.is_due(&inbox)) {
                self.wake.wait(&mut inbox);
            }
            if inbox.stop {
                return;
            }
            drop(inbox);
            self.pass_on();
        }
    }

    /// Does the work that [`run`](Self::run) would wake up for, in place of its thread.
    pub(crate) fn pass_on_if_due(&self) {
        let is_due = self.is_due(&self.inbox.lock());
        if is_due {
            self.pass_on();
        }
    }

    fn is_due(&self, inbox: &Inbox) -> bool {
        inbox.wanted && self.is_behind(inbox)
    }

    /// Ends [`run`](Self::run).
    pub fn stop(&self) {
        self.inbox.lock().stop = true;
        self.wake.notify_all();
    }

    /// Distributes all changes published so far.
    pub(crate) fn pass_on(&self) {
        let mut inbox = self.inbox.lock();
        let blocks = std::mem::take(&mut inbox.blocks);
        inbox.bytes = 0;
        let newest = inbox.newest;
        drop(inbox);
        for block in blocks {
            let below_memory_limit = self.retained.load(Relaxed) < self.limits.retained_bytes;
            rare!(RetainedFull if !below_memory_limit);
            let mut registry = self.registry.lock();
            if block.revision <= registry.delivered {
                continue;
            }
            planted!(HubIgnoresGap => registry.delivered = block.revision - 1);
            registry.skip(block.revision - 1);
            registry.deliver(&block, below_memory_limit);
            drop(registry);
            self.events.add(block.events.len() as u64);
        }
        let mut registry = self.registry.lock();
        registry.skip(newest);
        self.delivered.send_if_modified(|delivered| {
            let advanced = registry.delivered > *delivered;
            *delivered = registry.delivered;
            advanced
        });
    }

    /// Registers a watch: from now on, its events are put into the outbox. Returns `None` if events that it needs have
    /// already been distributed; then the caller must first read them from history.
    pub fn join(&self, outbox: &Arc<Outbox>, watch_id: i64, interest: &Interest) -> Option<Ticket> {
        let mut registry = self.registry.lock();
        let ticket = registry.join(outbox, watch_id, interest)?;
        if !self.watched.swap(true, Release) {
            self.inbox.lock().wanted = true;
            self.wake.notify_one();
        }
        Some(ticket)
    }

    /// Removes a watch from the hub, if it is still registered.
    pub fn leave(&self, ticket: Ticket) {
        let mut registry = self.registry.lock();
        registry.leave(ticket);
        planted!(HubIdleTooEarly if registry.len() == 1 => self.inbox.lock().wanted = false);
        if registry.len() == 0 {
            // This must happen before another watch can join.
            self.watched.store(false, Release);
            self.inbox.lock().wanted = false;
        }
    }

    /// The revision up to which all events are in the outboxes of the registered watches.
    pub(crate) fn delivered(&self) -> watch::Receiver<i64> {
        self.delivered.subscribe()
    }

    /// Creates a block of events that were read from history.
    pub fn block(&self, revision: i64, events: Vec<Event>) -> Arc<Block> {
        self.events.add(events.len() as u64);
        Arc::new(Block::new(revision, events, &self.retained, &self.pool))
    }

    /// Counts a watch that reads history, while the returned value exists.
    pub fn slow(self: &Arc<Self>) -> Slow {
        self.slow.inc();
        Slow(Arc::clone(self))
    }

    /// Number of watches that read history.
    pub(crate) fn slow_count(&self) -> u64 {
        self.slow.get()
    }

    /// Number of registered watches, and how often one was removed because its outbox was full.
    pub fn load(&self) -> (usize, u64) {
        let registry = self.registry.lock();
        (registry.len(), registry.overflows)
    }

    /// Bytes of events that are held for streams.
    pub fn retained_bytes(&self) -> usize {
        self.retained.load(Relaxed)
    }

    /// For searches and tests, while no other thread uses the hub.
    ///
    /// # Panics
    /// If an index, a count or a flag differs from the watches and events that it describes.
    pub fn audit(&self) {
        let registry = self.registry.lock();
        registry.audit();
        let inbox = self.inbox.lock();
        let bytes: usize = inbox.blocks.iter().map(|block| block.bytes()).sum();
        assert!(inbox.bytes == bytes, "the hub's inbox counts {} bytes, but holds {bytes}", inbox.bytes);
        let (limit, retained) = (self.limits.inbox_bytes, self.retained_bytes());
        assert!(bytes <= limit, "the hub's inbox holds {bytes} bytes, above its limit of {limit}");
        assert!(bytes <= retained, "the hub counts {retained} bytes in all, but its inbox holds {bytes}");
        let announced = *self.delivered.borrow();
        let delivered = registry.delivered;
        let newest = inbox.newest;
        assert!(
            announced == delivered && delivered <= newest,
            "the hub has announced revision {announced} and delivered {delivered}, the store is at {newest}"
        );
        assert!(
            inbox.wanted == self.is_watched(),
            "the hub and its inbox disagree on whether it has watches"
        );
        assert!(
            inbox.wanted || registry.len() == 0,
            "the hub ignores events, but has {} watches",
            registry.len()
        );
    }

    fn is_behind(&self, inbox: &Inbox) -> bool {
        !inbox.blocks.is_empty() || inbox.newest > *self.delivered.borrow()
    }
}
