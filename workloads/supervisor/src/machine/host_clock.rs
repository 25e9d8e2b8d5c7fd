//! How the clocks of one host differ from the virtual clock. Times are in ns.

use crate::ClockState;
use crate::kernel::time::NEVER;

const MILLION: i128 = 1_000_000;

#[derive(Default)]
pub(crate) struct HostClock {
    /// Added to the time of day.
    pub offset: i64,
    /// The monotonic clock runs fast by this rate. It never runs slow, since it would then step back between two turns.
    fast_ppm: u32,
    /// When that rate was set, and the lead of the monotonic clock then.
    since: i64,
    lead_before: i64,
    shifted_reads: u64,
    fast_reads: u64,
}

impl HostClock {
    /// The lead of the monotonic clock over the virtual one. It never shrinks.
    pub(crate) fn lead(&self, now: i64) -> i64 {
        self.lead_before + (i128::from(now - self.since) * i128::from(self.fast_ppm) / MILLION) as i64
    }

    /// The time at which the monotonic clock will have advanced from `now` by as much as the virtual one at `deadline`.
    pub(crate) fn reaches(&self, now: i64, deadline: i64) -> i64 {
        if deadline == NEVER || deadline <= now {
            return deadline;
        }
        let span = i128::from(deadline - now) * MILLION / (MILLION + i128::from(self.fast_ppm));
        now + (span as i64).max(1)
    }

    pub(crate) fn set_rate(&mut self, now: i64, fast_ppm: u32) {
        self.lead_before = self.lead(now);
        self.since = now;
        self.fast_ppm = fast_ppm;
    }

    /// Counts the turn of a server, by the clocks that it has read.
    pub(crate) fn note_turn(&mut self, has_read_time_of_day: bool, has_read_monotonic: bool) {
        self.shifted_reads += u64::from(has_read_time_of_day && self.offset != 0);
        self.fast_reads += u64::from(has_read_monotonic && self.fast_ppm != 0);
    }

    pub(crate) fn state(&self, now: i64) -> ClockState {
        let &HostClock { offset, fast_ppm, shifted_reads, fast_reads, .. } = self;
        ClockState { offset_ns: offset, fast_ppm, lead_ns: self.lead(now), shifted_reads, fast_reads }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_clock_keeps_its_lead_and_only_reads_of_wrong_clocks_count() {
        let mut clock = HostClock::default();
        clock.note_turn(true, true);
        clock.set_rate(1000, 100_000);
        clock.note_turn(true, true);
        assert_eq!([2100, NEVER].map(|deadline| clock.reaches(1000, deadline)), [2000, NEVER]);
        clock.set_rate(5000, 0);
        assert_eq!(clock.state(9000), ClockState { lead_ns: 400, fast_reads: 1, ..ClockState::default() });
    }
}
