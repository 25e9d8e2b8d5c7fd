//! Determines when Raft's ticks are due.

use std::time::{Duration, Instant};

/// Converts elapsed time to ticks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ticker {
    tick: Duration,
    ticks_max: u32,
    next: Instant,
}

/// The result of [`Ticker::due`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Due {
    /// Number of ticks to make now.
    pub ticks: u32,
    /// Elapsed time for which no ticks are made.
    pub missed: Duration,
}

impl Ticker {
    /// Ticks every `tick`, beginning at `now`. After a delay, at most `ticks_max` ticks are made up for: if the process
    /// was paused for longer, messages of its peers may still wait in its sockets, and it must read them before it
    /// campaigns.
    pub(crate) fn new(tick: Duration, ticks_max: u32, now: Instant) -> Ticker {
        Ticker { tick, ticks_max, next: now + tick }
    }

    /// Restarts at `now`: no tick is due for the time before.
    pub(crate) fn restart(&mut self, now: Instant) {
        self.next = now + self.tick;
    }

    /// Time of the next tick.
    pub(crate) fn next(&self) -> Instant {
        self.next
    }

    /// Returns the ticks that are due and schedules the next one.
    pub(crate) fn due(&mut self, now: Instant) -> Due {
        let Some(late) = now.checked_duration_since(self.next) else {
            return Due { ticks: 0, missed: Duration::ZERO };
        };
        let due = late.as_nanos() / self.tick.as_nanos() + 1;
        match u32::try_from(due) {
            Ok(ticks) if ticks <= self.ticks_max => {
                self.next += self.tick * ticks;
                Due { ticks, missed: Duration::ZERO }
            }
            _more => {
                self.next = now + self.tick;
                Due { ticks: self.ticks_max, missed: late.saturating_sub(self.tick * self.ticks_max) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_ticker_makes_up_for_few_ticks() {
        let start = Instant::now();
        let ms = Duration::from_millis;
        let mut ticker = Ticker::new(ms(10), 5, start);
        for (at_ms, ticks, missed_ms, next_ms) in [
            (3, 0, 0, 10),
            (10, 1, 0, 20),
            (12, 0, 0, 20),
            (45, 3, 0, 50),
            (99, 5, 0, 100),
            // After a pause of two seconds.
            (2100, 5, 1950, 2110),
            (2110, 1, 0, 2120),
        ] {
            let due = ticker.due(start + ms(at_ms));
            assert_eq!(due, Due { ticks, missed: ms(missed_ms) }, "at {at_ms} ms");
            assert_eq!(ticker.next() - start, ms(next_ms), "at {at_ms} ms");
        }
    }
}
