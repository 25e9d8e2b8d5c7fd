//! Fits the rounds of a search into its time limit.

use std::time::{Duration, Instant};

/// The last rounds are shortened to fit the time limit, down to this.
const LENGTH_MIN: Duration = Duration::from_secs(4);
/// The weight of the latest round in the pace.
const SMOOTHING: f64 = 0.3;

pub(super) struct Budget {
    end: Instant,
    /// On virtual time, the real seconds that a second of a round takes. A busy store may take many.
    pace: Option<f64>,
}

impl Budget {
    pub(super) fn new(start: Instant, time_limit: Duration, pace: Option<f64>) -> Budget {
        // On real time, a slow start must leave most of the time to the rounds.
        let least = if pace.is_some() { Duration::ZERO } else { time_limit * 3 / 4 };
        Budget { end: (start + time_limit).max(Instant::now() + least), pace }
    }

    fn left(&self) -> Duration {
        self.end.saturating_duration_since(Instant::now())
    }

    /// The longest load, in whole seconds, of a round that starts now; `None` if there is no time for one.
    pub(super) fn longest_round(&self, is_first: bool) -> Option<Duration> {
        let left_s = self.left().as_secs_f64() / self.pace.unwrap_or(1.0).max(f64::EPSILON);
        let longest = Duration::from_secs(left_s as u64);
        (longest >= LENGTH_MIN || is_first).then_some(longest.max(LENGTH_MIN))
    }

    pub(super) fn allows_retry(&self) -> bool {
        self.pace.is_none() || self.longest_round(false).is_some()
    }

    /// The time after which a round is interrupted. The first one may end, so that the search has a result.
    pub(super) fn limit(&self, usual: Duration, is_first: bool) -> Duration {
        if self.pace.is_none() || is_first { usual } else { usual.min(self.left()) }
    }

    pub(super) fn has_cut_off_rounds(&self) -> bool {
        self.pace.is_some() && self.left().is_zero()
    }

    pub(super) fn note(&mut self, took: Duration, length: Duration) {
        if let Some(pace) = &mut self.pace {
            *pace += (took.div_duration_f64(length) - *pace) * SMOOTHING;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_virtual_rounds_are_shortened_and_cut_off() {
        let hours = |count: u64| Duration::from_secs(count * 3600);
        let budget = |pace| Budget::new(Instant::now(), hours(10), pace);
        assert!(budget(Some(10.0)).longest_round(false).is_some_and(|longest| longest <= hours(1)));
        assert_eq!(
            [false, true].map(|is_first| budget(Some(1e5)).longest_round(is_first)),
            [None, Some(LENGTH_MIN)]
        );
        assert!(budget(Some(1.0)).limit(hours(20), false) <= hours(10));
        assert_eq!(budget(None).limit(hours(20), false), hours(20));
    }
}
