//! The time that a situation takes on each clock, and the choice between them.

use std::time::Duration;

/// The first guess of a situation's real time in s: on real time, and on virtual time.
const GUESS_S: [f64; 2] = [3.0, 0.7];
/// The weight of the latest round in a mean.
const SMOOTHING: f64 = 0.3;

#[derive(Clone, Copy, Default)]
struct Means {
    real_s: Option<f64>,
    /// In the unit of [`super::Schedule::cost`], for each situation that arose.
    cost_s: Option<f64>,
}

/// For real time, and for virtual time.
#[derive(Default)]
pub(super) struct Clocks {
    means: [Means; 2],
    has_tried_virtual_time: bool,
    /// Whether a round on virtual time has overrun, and none on real time has taken its place.
    is_real_round_due: bool,
}

fn add(mean: &mut Option<f64>, latest: f64) {
    let mean = mean.get_or_insert(latest);
    *mean += (latest - *mean) * SMOOTHING;
}

impl Clocks {
    /// With its share of the checks of its round.
    pub(super) fn each(&self, is_virtual: bool) -> Duration {
        let at = usize::from(is_virtual);
        Duration::from_secs_f64(self.means[at].real_s.unwrap_or(GUESS_S[at]))
    }

    pub(super) fn note(
        &mut self,
        is_virtual: bool,
        [played, arose]: [u64; 2],
        served: Duration,
        cost: Duration,
    ) {
        let means = &mut self.means[usize::from(is_virtual)];
        add(&mut means.real_s, served.as_secs_f64() / played.max(1) as f64);
        add(&mut means.cost_s, cost.as_secs_f64() / arose.max(1) as f64);
    }

    /// Whether the next round of servers should use virtual time. The supervisor costs a server more than some waits do, so one round
    /// has to tell.
    pub(super) fn choose_virtual_time(&mut self) -> bool {
        match self.means.map(|means| means.cost_s) {
            [Some(real_s), Some(virtual_s)] => virtual_s < real_s,
            [Some(_), None] => !std::mem::replace(&mut self.has_tried_virtual_time, true),
            [None, _] => false,
        }
    }

    /// Takes note of a round on virtual time that was given up after this time. If only the machine was slow, the next one gets longer.
    pub(super) fn note_overrun(&mut self, situations: u32, took: Duration) {
        self.note(true, [situations.into(), 0], took, took);
        self.is_real_round_due = true;
    }

    /// Whether the next round must use real time, in place of one that has overrun.
    pub(super) fn take_real_round(&mut self) -> bool {
        std::mem::take(&mut self.is_real_round_due)
    }

    pub(super) fn has_measured_virtual_time(&self) -> bool {
        self.means[1].real_s.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overrun_gives_one_round_to_real_time_and_more_time_to_the_next() {
        let mut clocks = Clocks::default();
        let before = clocks.each(true);
        clocks.note_overrun(20, Duration::from_secs(30));
        assert_eq!([clocks.take_real_round(), clocks.take_real_round()], [true, false]);
        assert!(clocks.each(true) > before);
    }

    #[test]
    fn one_round_tells_whether_virtual_time_is_cheaper() {
        for (cost_s, is_cheaper) in [(2, true), (9, false)] {
            let mut clocks = Clocks::default();
            assert!(!clocks.choose_virtual_time());
            clocks.note(false, [10, 10], Duration::from_secs(30), Duration::from_secs(5));
            assert_eq!([clocks.choose_virtual_time(), clocks.choose_virtual_time()], [true, false]);
            clocks.note(true, [10, 10], Duration::from_secs(cost_s), Duration::from_secs(cost_s));
            assert_eq!(clocks.choose_virtual_time(), is_cheaper);
        }
    }
}
