//! Released items that this workspace no longer uses.
#![expect(deprecated, reason = "defines the deprecated items")]

use std::thread;
use std::time::{Duration, Instant};

/// Interval at which the number of writes is checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// Maximum pause, so that the work always makes progress.
const PAUSE_MAX: Duration = Duration::from_millis(5);

/// Pauses after each piece of work while writes arrive, which leaves them most of a processor.
#[deprecated(note = "backups run at full speed")]
#[derive(Debug)]
pub struct Pace<F> {
    /// Returns a number that grows with each write.
    applied: F,
    last: u64,
    last_check: Instant,
    is_busy: bool,
    /// The time at which the current piece of work began.
    begun: Instant,
}

impl<F: Fn() -> u64> Pace<F> {
    /// Starts to work. Assumes concurrent writes until the first check.
    pub fn beside(applied: F) -> Pace<F> {
        let now = Instant::now();
        Pace { last: applied(), applied, last_check: now, is_busy: true, begun: now }
    }

    /// Pauses for `times` the duration of the last piece of work if writes arrive, and begins the next piece.
    pub fn rest(&mut self, times: u32) {
        if self.last_check.elapsed() >= CHECK_INTERVAL {
            let applied = (self.applied)();
            self.is_busy = applied != self.last;
            (self.last, self.last_check) = (applied, Instant::now());
        }
        if self.is_busy {
            thread::sleep((self.begun.elapsed() * times).min(PAUSE_MAX));
        }
        self.begin();
    }

    /// Begins a piece of work. The time since the last one was spent waiting and does not count as work.
    pub fn begin(&mut self) {
        self.begun = Instant::now();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[test]
    fn background_work_pauses_only_during_writes() {
        let applied = Cell::new(7);
        let mut pace = Pace::beside(|| applied.get());
        let mut is_busy_after = |writes: u64| {
            applied.set(applied.get() + writes);
            thread::sleep(CHECK_INTERVAL);
            pace.rest(1);
            pace.is_busy
        };
        assert_eq!([0, 1, 3, 0].map(&mut is_busy_after), [false, true, true, false]);
    }
}
