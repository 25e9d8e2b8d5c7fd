//! Lets the loads of two systems take turns in short slices of time, so that a slow phase of the machine hits both alike.
//!
//! A load's own clock runs only during its slices. Its schedule, its intervals and its rates follow that clock, so both systems get the
//! same requests. Response times are real times.

use std::time::{Duration, Instant};

/// Before each interval, neither load sends. The readings of the CPU times fit in this time.
const PAUSE_NS: u64 = 15_000_000;
/// Two of them make an interval, and eight intervals a second.
const LENGTH_MIN: Duration = Duration::from_micros(62_500);
const LENGTH_MAX: Duration = Duration::from_millis(500);
/// A slice holds so many response times, so that few requests reach into the other system's slice.
const RESPONSES_MIN: f64 = 5.0;

/// The slices of one of two loads. An interval has two slices of each.
#[derive(Clone, Copy, Debug)]
pub struct Slices {
    pub is_second: bool,
    /// The same for both loads. It draws their order anew for each two slices, so no periodic event favours one of them.
    pub seed: u64,
    pub length: Duration,
    /// Waits for the time 0 that both loads share, and returns it.
    pub begin: fn() -> Instant,
}

impl Slices {
    /// The length of a slice for a system with this median response time.
    pub fn length_for(median_ms: f64) -> Duration {
        let mut length = LENGTH_MIN;
        while length < LENGTH_MAX && length.as_secs_f64() * 1000.0 < RESPONSES_MIN * median_ms {
            length *= 2;
        }
        length
    }

    /// The length of an interval on the load's clock.
    pub fn interval(&self) -> Duration {
        2 * self.length
    }

    fn length_ns(&self) -> u64 {
        self.length.as_nanos() as u64
    }

    fn real_interval_ns(&self) -> u64 {
        PAUSE_NS + 4 * self.length_ns()
    }

    /// The real time at which the load's slice with this number starts.
    fn start_ns(&self, number: u64) -> u64 {
        // Source: Steele et al., SplitMix64.
        let mixed = self.seed.wrapping_add(number.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        let place = 2 * (number % 2) + ((mixed >> 63) ^ u64::from(self.is_second));
        (number / 2)
            .saturating_mul(self.real_interval_ns())
            .saturating_add(PAUSE_NS + place * self.length_ns())
    }

    /// The real time of a moment on the load's clock.
    pub(crate) fn due_ns(&self, own_ns: u64) -> u64 {
        self.start_ns(own_ns / self.length_ns()).saturating_add(own_ns % self.length_ns())
    }

    /// The real time at which both loads have had this time, in whole intervals.
    pub(crate) fn border_ns(&self, own_ns: u64) -> u64 {
        own_ns.div_ceil(2 * self.length_ns()).saturating_mul(self.real_interval_ns())
    }

    /// The first real time from `now_ns` on at which the load may send.
    pub(crate) fn next_turn_ns(&self, now_ns: u64) -> u64 {
        let starts = (now_ns / self.real_interval_ns() * 2..).map(|number| self.start_ns(number));
        let mut unfinished = starts.skip_while(|start_ns| start_ns + self.length_ns() <= now_ns);
        unfinished.next().expect("the slices have no end").max(now_ns)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    fn both() -> [Slices; 2] {
        [false, true].map(|is_second| Slices { is_second, seed: 7, length: LENGTH_MIN, begin: Instant::now })
    }

    #[test]
    fn loads_never_send_at_the_same_time_and_lead_equally_often() {
        let [one, other] = both();
        let mut leads = 0;
        for own_ns in (0..60_000).map(|ms| ms * MS) {
            let dues = [one, other].map(|slices| slices.due_ns(own_ns));
            assert_eq!(dues[0].abs_diff(dues[1]), one.length_ns());
            assert_eq!(one.next_turn_ns(dues[0]), dues[0]);
            assert!(other.next_turn_ns(dues[0]) > dues[0] && one.due_ns(own_ns + MS) > dues[0]);
            assert_eq!(dues[0] / one.real_interval_ns(), own_ns / (125 * MS));
            leads += u64::from(dues[0] < dues[1]);
        }
        assert!((27_000..33_000).contains(&leads), "{leads}");
        assert_eq!(one.border_ns(1000 * MS), 8 * 265 * MS);
    }

    #[test]
    fn slow_system_gets_longer_slices() {
        assert_eq!([0.2, 20.0, 5000.0].map(|ms| Slices::length_for(ms).as_millis()), [62, 125, 500]);
    }
}
