//! The virtual time of a simulation.

use super::mailbox::Mailbox;
use etcd::driver::VirtualTime;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Virtual time, in microseconds.
pub(super) type Micros = u64;

pub(super) const SECOND: Micros = 1_000_000;
pub(super) const TICK_US: Micros = 20_000;

/// A virtual clock. All clones share the same time.
#[derive(Clone)]
pub(super) struct SimTime(Arc<Inner>);

struct Inner {
    now_us: AtomicU64,
    /// Times at which the tasks that were polled last must be polled again.
    wakes: Mailbox<Micros>,
}

impl SimTime {
    pub(super) fn new() -> SimTime {
        let inner = Inner { now_us: AtomicU64::new(0), wakes: Mailbox::default() };
        SimTime(Arc::new(inner))
    }

    pub(super) fn set(&self, now: Micros) {
        self.0.now_us.store(now, Relaxed);
    }

    pub(super) fn us(&self) -> Micros {
        self.0.now_us.load(Relaxed)
    }

    /// Requests that the current task is polled again at time `at`.
    pub(super) fn wake(&self, at: Micros) {
        self.0.wakes.push(at);
    }

    /// Takes the times requested since the last call.
    pub(super) fn take_wakes(&self) -> Vec<Micros> {
        self.0.wakes.take()
    }
}

impl VirtualTime for SimTime {
    fn now(&self) -> Duration {
        Duration::from_micros(self.us())
    }

    fn wake_at(&self, at: Duration) {
        // Rounded up, so that the time has passed when the task is polled.
        self.wake(u64::try_from(at.as_nanos().div_ceil(1000)).unwrap_or(u64::MAX));
    }
}
