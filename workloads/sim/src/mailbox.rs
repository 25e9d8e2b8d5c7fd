//! Items that clients leave for the world.

use parking_lot::Mutex;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// A list that is checked after every event and is nearly always empty, which takes no lock. A simulation has one thread;
/// the lock exists because the driver's traits demand `Sync`.
pub(super) struct Mailbox<T> {
    items: Mutex<Vec<T>>,
    has_items: AtomicBool,
}

impl<T> Default for Mailbox<T> {
    fn default() -> Mailbox<T> {
        Mailbox { items: Mutex::default(), has_items: AtomicBool::new(false) }
    }
}

impl<T> Mailbox<T> {
    pub(super) fn push(&self, item: T) {
        self.items.lock().push(item);
        self.has_items.store(true, Relaxed);
    }

    pub(super) fn has_items(&self) -> bool {
        self.has_items.load(Relaxed)
    }

    pub(super) fn take(&self) -> Vec<T> {
        if !self.has_items() {
            return Vec::new();
        }
        self.has_items.store(false, Relaxed);
        std::mem::take(&mut self.items.lock())
    }
}
