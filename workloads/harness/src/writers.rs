//! Tells a store whose nodes all take writes from one in which only a leader or an owner does.

use crate::Completion;
use crate::clients::is_service;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32};

/// Number of writes that every node must take in one streak. With one, a sharded store could do it by luck.
const STREAK_MIN: u32 = 3;

/// Looks for a streak of writes, spread over all nodes, none of which was turned away.
pub(crate) struct Writers {
    /// The successful writes of each node in the current streak.
    streaks: Vec<AtomicU32>,
    all_take_writes: AtomicBool,
}

impl Writers {
    pub(crate) fn new(nodes: usize, all_take_writes: bool) -> Writers {
        let streaks = (0..nodes).map(|_| AtomicU32::new(0)).collect();
        Writers { streaks, all_take_writes: all_take_writes.into() }
    }

    pub(crate) fn observe(&self, node: usize, write: &Completion) {
        if self.all_take_writes() {
            return;
        }
        if let Completion::Ok(..) = write {
            self.streaks[node].fetch_add(1, Relaxed);
        } else if !is_service(write) {
            self.streaks.iter().for_each(|streak| streak.store(0, Relaxed));
        }
        if self.streaks.iter().all(|streak| streak.load(Relaxed) >= STREAK_MIN) {
            self.all_take_writes.store(true, Relaxed);
        }
    }

    /// Whether there was such a streak at any time.
    pub(crate) fn all_take_writes(&self) -> bool {
        self.all_take_writes.load(Relaxed)
    }
}
