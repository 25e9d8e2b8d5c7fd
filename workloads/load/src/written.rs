//! The keys that a read must find.

use std::sync::atomic::{AtomicU64, Ordering};

/// Writes during the load are noted for the keys below this number. That takes 512 KiB.
const NOTED_KEYS: u64 = 1 << 22;

/// The keys whose write the store has acknowledged. It is shared by all workers of a process.
#[derive(Debug, Default)]
pub(super) struct Written {
    /// All keys below this number were written before the load.
    preloaded: u64,
    /// One bit for each key that was written during the load.
    bits: Vec<AtomicU64>,
}

impl Written {
    /// For a store whose reads may lag behind its writes.
    pub(super) fn before_load(preloaded: u64) -> Written {
        Written { preloaded, bits: Vec::new() }
    }

    pub(super) fn at_any_time(preloaded: u64) -> Written {
        Written { preloaded, bits: (0..NOTED_KEYS / 64).map(|_| AtomicU64::default()).collect() }
    }

    fn word(&self, key: u64) -> Option<&AtomicU64> {
        self.bits.get(usize::try_from(key / 64).ok()?)
    }

    pub(super) fn insert(&self, key: u64) {
        if !self.contains(key)
            && let Some(word) = self.word(key)
        {
            word.fetch_or(1 << (key % 64), Ordering::Relaxed);
        }
    }

    pub(super) fn is_preloaded(&self, key: u64) -> bool {
        key < self.preloaded
    }

    pub(super) fn contains(&self, key: u64) -> bool {
        self.is_preloaded(key)
            || self.word(key).is_some_and(|word| word.load(Ordering::Relaxed) >> (key % 64) & 1 == 1)
    }
}
