//! Fits the rounds of a search into its time limit.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use run::request::Request;

/// The last rounds are shortened to fit the time limit, down to this.
const LENGTH_MIN: Duration = Duration::from_secs(4);
/// The weight of the latest round in the pace.
const SMOOTHING: f64 = 0.3;
/// The limits of the time to which rounds are lengthened.
const LENGTHENED: [Duration; 2] = [Duration::from_secs(20), Duration::from_secs(80)];

/// Where starts are dear, a round lasts as long as this number of starts, up to this limit of its load.
const STARTS: u32 = 3;
const LOAD_MAX: Duration = Duration::from_secs(180);

/// A shorter limit leaves no room for a calm run and a round, so these get their time anyway.
pub(super) const KEPT_LIMIT_MIN: Duration = Duration::from_secs(25);
/// The least time in which interrupted runs end, and the results are written. On a busy machine that takes several seconds.
const EXIT_MIN: Duration = Duration::from_secs(1);

/// When the runs must be interrupted, so that the search ends within a tenth of its limit.
pub(super) fn last_moment(start: Instant, time_limit: Duration) -> Instant {
    let overtime = time_limit / 10;
    start + time_limit + overtime.saturating_sub(EXIT_MIN.max(overtime / 2))
}

pub(super) struct Budget {
    end: Instant,
    /// The time of a start of servers.
    start_up: Duration,
    pace: Pace,
    /// The usual time from the end of the last fault of a round to its verdict, on real time.
    tail: Option<Duration>,
    /// The least time of load for the workloads that have needed more than they got, such as for a lease to expire.
    needs: BTreeMap<String, Duration>,
}

/// How the real time of a round follows from the length of its load.
#[derive(Clone, Copy, Debug)]
pub(super) enum Pace {
    /// On real time, a round takes so many seconds longer: to start, to heal and to check.
    Plus(f64),
    /// On virtual time, each second takes so many real ones. A busy store may take many.
    Times(f64),
}

impl Pace {
    pub(super) fn of(took: Duration, length: Duration, is_virtual: bool) -> Pace {
        if is_virtual {
            Pace::Times(took.div_duration_f64(length))
        } else {
            Pace::Plus(took.saturating_sub(length).as_secs_f64())
        }
    }
}

impl Budget {
    pub(super) fn new(end: Instant, pace: Pace) -> Budget {
        Budget { end, start_up: Duration::ZERO, pace, tail: None, needs: BTreeMap::new() }
    }

    pub(super) fn note_start_up(&mut self, start_up: Duration) {
        self.start_up = start_up;
        if let Pace::Plus(extra_s) = &mut self.pace {
            *extra_s = extra_s.max(start_up.as_secs_f64());
        }
    }

    pub(super) fn left(&self) -> Duration {
        self.end.saturating_duration_since(Instant::now())
    }

    /// The longest load, in whole seconds, of a round that starts now; `None` if there is no time for one. The first round
    /// always starts, so that the search has a result.
    pub(super) fn longest_round(&self, is_first: bool) -> Option<Duration> {
        let left_s = self.left().as_secs_f64();
        let longest_s = match self.pace {
            // The rounds of a program fill the cores, and slow each other down when they end together.
            Pace::Plus(extra_s) if self.start_up.is_zero() => left_s - 2.0 * extra_s,
            Pace::Plus(extra_s) => left_s - extra_s,
            Pace::Times(factor) => left_s / factor.max(f64::EPSILON),
        };
        let longest = Duration::from_secs(longest_s as u64);
        (longest >= LENGTH_MIN || is_first).then_some(longest.max(LENGTH_MIN))
    }

    /// The time that is left for the steps of a round that starts now.
    pub(super) fn time_for_steps(&self) -> Duration {
        self.left().saturating_sub(self.overhead())
    }

    /// The usual time of a round on real time beside its load: for a start, which the end of a kill needs too, and for its checks.
    pub(super) fn overhead(&self) -> Duration {
        match self.pace {
            Pace::Plus(extra_s) => Duration::from_secs_f64(extra_s),
            Pace::Times(_) => Duration::ZERO,
        }
    }

    /// Gives a round the time that its workload needs, as far as `longest` allows. Random faults also last as long as the rest of the round,
    /// and longer than a few starts, so that a slow store spends most of its time under them.
    pub(super) fn lengthen(&self, round: &mut Request, longest: Duration) {
        let overhead = match self.pace {
            Pace::Plus(extra_s) if !round.has_steps() => {
                let of_starts = Duration::from_secs((self.start_up * STARTS).as_secs()).min(LOAD_MAX);
                Duration::from_secs(extra_s as u64).min(LENGTHENED[1]).max(of_starts)
            }
            Pace::Plus(_) | Pace::Times(_) => Duration::ZERO,
        };
        let least =
            self.needs.get(round.workload()).map_or(overhead, |need| overhead.max(*need)).min(longest);
        if least > round.load.time_limit.unwrap_or_default() {
            round.load.time_limit = Some(least);
        }
    }

    /// Takes note of a round whose checks had too little evidence.
    pub(super) fn note_too_short(&mut self, round: &Request) {
        let doubled = (round.load.time_limit.unwrap_or_default() * 2).clamp(LENGTHENED[0], LENGTHENED[1]);
        let need = self.needs.entry(round.workload().to_owned()).or_default();
        *need = doubled.max(*need);
    }

    pub(super) fn tail(&self) -> Duration {
        self.tail.unwrap_or_default()
    }

    pub(super) fn note_tail(&mut self, latest: Duration) {
        let smoothed = |mean: Duration| mean.mul_f64(1.0 - SMOOTHING) + latest.mul_f64(SMOOTHING);
        self.tail = Some(self.tail.map_or(latest, smoothed));
    }

    pub(super) fn note(&mut self, took: Duration, length: Duration) {
        let is_virtual = matches!(self.pace, Pace::Times(_));
        let (Pace::Plus(latest) | Pace::Times(latest)) = Pace::of(took, length, is_virtual);
        let (Pace::Plus(mean) | Pace::Times(mean)) = &mut self.pace;
        *mean += (latest - *mean) * SMOOTHING;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_grow_for_a_slow_start_and_for_evidence() {
        let mut budget = Budget::new(Instant::now(), Pace::Plus(15.0));
        let round = |workload: &str| {
            Request::default().with(|round| {
                round.load.workload = Some(workload.to_owned());
                round.load.time_limit = Some(Duration::from_secs(12));
            })
        };
        budget.note_too_short(&round("fencing"));
        for (workload, longest_s, expected_s) in [("lock", 99, 15), ("fencing", 99, 24), ("fencing", 20, 20)]
        {
            let longer = round(workload).with(|round| budget.lengthen(round, Duration::from_secs(longest_s)));
            assert_eq!(longer.time_limit().as_secs(), expected_s, "{workload}");
        }
    }

    #[test]
    fn dear_start_is_shared_by_a_longer_load() {
        let mut budget = Budget::new(Instant::now() + Duration::from_secs(3600), Pace::Plus(0.0));
        for (start_s, load_s) in [(1, 3), (40, 120), (100, 180)] {
            budget.note_start_up(Duration::from_secs(start_s));
            let round = Request::default().with(|round| budget.lengthen(round, Duration::MAX));
            assert_eq!(round.time_limit().as_secs(), load_s);
        }
    }

    #[test]
    fn servers_get_a_round_as_long_as_one_fits() {
        let mut budget = Budget::new(Instant::now() + Duration::from_secs(3600), Pace::Plus(2000.0));
        assert_eq!(budget.longest_round(false), None);
        budget.note_start_up(Duration::from_secs(5));
        assert!(budget.longest_round(false).is_some());
    }

    #[test]
    fn last_rounds_are_shortened() {
        let hours = |count: u64| Duration::from_secs(count * 3600);
        let budget = |pace| Budget::new(Instant::now() + hours(10), pace);
        for pace in [Pace::Times(10.0), Pace::Plus(4.5 * 3600.0)] {
            assert!(budget(pace).longest_round(false).is_some_and(|longest| longest <= hours(1)));
        }
        assert_eq!(
            [false, true].map(|is_first| budget(Pace::Times(1e5)).longest_round(is_first)),
            [None, Some(LENGTH_MIN)]
        );
    }
}
