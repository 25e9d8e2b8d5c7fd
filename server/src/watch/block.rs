//! Changes that are sent to many watchers but encoded only once.

use crate::proto::mvccpb::Event;
use crate::proto::mvccpb::event::EventType;
use bytes::Bytes;
use prost::Message as _;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use store::pool::{Claim, Pool};

/// Estimated memory overhead of an event in bytes, in addition to its keys and values.
const EVENT_BYTES: usize = 256;
/// Bytes that an event has at most beside its encoding. Larger values share the memory of the store.
const COPIED_BYTES_MAX: usize = 8 << 10;

/// Consecutive changes: those of one revision, or a piece of history.
#[derive(Debug)]
pub struct Block {
    /// The newest revision in the block.
    pub revision: i64,
    /// The changes.
    pub events: Box<[Shared]>,
    bytes: usize,
    retained: Arc<AtomicUsize>,
    _claim: Claim,
}

impl Block {
    /// Creates a block. Its size is added to `retained` while the block exists.
    pub(super) fn new(revision: i64, events: Vec<Event>, retained: &Arc<AtomicUsize>, pool: &Pool) -> Block {
        let events: Box<[Shared]> = events.into_iter().map(Shared::new).collect();
        let bytes = events.iter().map(Shared::bytes).sum();
        retained.fetch_add(bytes, Relaxed);
        let _claim = pool.count(bytes + (events.len() * COPIED_BYTES_MAX).min(bytes));
        Block { revision, events, bytes, _claim, retained: Arc::clone(retained) }
    }

    /// Estimated memory use in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

impl Drop for Block {
    fn drop(&mut self) {
        self.retained.fetch_sub(self.bytes, Relaxed);
    }
}

/// A single change.
#[derive(Debug)]
pub struct Shared {
    event: Event,
    bare: OnceLock<Bytes>,
    with_prev: OnceLock<Bytes>,
}

impl Shared {
    fn new(event: Event) -> Shared {
        Shared { event, bare: OnceLock::new(), with_prev: OnceLock::new() }
    }

    /// The changed key.
    pub fn key(&self) -> &[u8] {
        self.event.kv.as_ref().map_or(&[], |kv| &kv.key)
    }

    /// The revision of the change.
    pub fn revision(&self) -> i64 {
        self.event.kv.as_ref().map_or(0, |kv| kv.mod_revision)
    }

    /// Whether the key was deleted.
    pub(crate) fn is_delete(&self) -> bool {
        self.event.r#type == i32::from(EventType::Delete)
    }

    /// The event, with or without the previous pair.
    pub fn event(&self, prev_kv: bool) -> Event {
        let mut event = self.event.clone();
        event.prev_kv = event.prev_kv.filter(|_| prev_kv);
        event
    }

    /// The encoded event, with or without the previous pair. It is encoded on first use.
    pub fn wire(&self, prev_kv: bool) -> &Bytes {
        let cell = if prev_kv && self.event.prev_kv.is_some() { &self.with_prev } else { &self.bare };
        cell.get_or_init(|| self.event(prev_kv).encode_to_vec().into())
    }

    fn bytes(&self) -> usize {
        self.event.encoded_len() + EVENT_BYTES
    }
}
