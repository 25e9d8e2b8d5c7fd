//! Relates a worker's monotonic clock to the coordinator's. No wall clock is ever read.

use std::time::{Duration, Instant};

/// Two clocks differ in speed by less than one part in this many. NTP changes a clock's speed by at most 0.05 %.
const DRIFT: u32 = 1000;

pub(super) fn ns(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// One reading of a worker's clock, by Cristian's algorithm.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reading {
    pub(super) asked: Instant,
    pub(super) round_trip: Duration,
    pub(super) worker_ns: u64,
}

impl Reading {
    /// The worker's time at `instant`, which is after the reading. The error is at most half of the round trip.
    pub(super) fn at(&self, instant: Instant) -> u64 {
        self.worker_ns.saturating_add(ns(instant.saturating_duration_since(self.asked + self.round_trip / 2)))
    }

    /// The earliest and the latest time that the worker's clock can have shown at `instant`.
    pub(super) fn bounds(&self, instant: Instant) -> (u64, u64) {
        let error = ns(self.round_trip + instant.saturating_duration_since(self.asked) / DRIFT);
        (self.at(instant).saturating_sub(error), self.at(instant).saturating_add(error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_hold_for_any_offset_delay_and_drift() {
        let asked = Instant::now();
        let round_trip = Duration::from_millis(80);
        let later = Duration::from_secs(3600);
        for offset in [Duration::ZERO, Duration::from_secs(300)] {
            for way_there in [Duration::ZERO, round_trip / 2, round_trip] {
                for speed in [0.9995, 1.0, 1.0005] {
                    let worker = |since: Duration| ns(offset + since.mul_f64(speed));
                    let (earliest, latest) =
                        Reading { asked, round_trip, worker_ns: worker(way_there) }.bounds(asked + later);
                    assert!((earliest..=latest).contains(&worker(later)), "{offset:?} {way_there:?} {speed}");
                }
            }
        }
    }
}
