//! Ends the rounds so that the search keeps its time limit.

use super::{CELLS_FIRST_MIN, Job, Schedule, Setting};
use crate::budget::{KEPT_LIMIT_MIN, last_moment};
use judge::Results;
use run::trial;
use std::path::Path;
use std::time::{Duration, Instant};

/// The shares of the time limit after which the rounds end their faults: at the earliest, and at the latest.
const WIND_UP: [f64; 2] = [0.5, 1.02];
/// The least time for their end: to heal, to elect a leader, to read everything back, and to check.
const ENDING_MIN: Duration = Duration::from_secs(5);

/// The time from the last start or end of a fault to the end of a run; `None` without faults, and on virtual time.
pub(super) fn tail(results: &Results) -> Option<Duration> {
    let changes_s = results.faults.iter().map(|fault| fault.end_s.unwrap_or(fault.start_s));
    let last_s = changes_s.reduce(f64::max)?;
    (!results.is_virtual()).then(|| Duration::from_secs_f64((results.run.duration_s - last_s).max(0.0)))
}

impl Schedule<'_> {
    /// A search without a round has no result. So its first round under load is not wound up, and the shortest searches may retry it.
    pub(super) fn owes_round(&self) -> bool {
        let is_first =
            |job: &Job| matches!(job, Job::Round(round) if round.number == 1 && round.topic.is_under_load());
        let may_retry = !self.again.is_empty() && self.setting.start.elapsed() < CELLS_FIRST_MIN;
        self.outcome.coverage.rounds == 0
            && (self.under_load + self.of_cells == 0 || may_retry || self.running.iter().any(is_first))
    }

    /// The usual time from the end of a round's faults to its verdict.
    fn ending(&self) -> Duration {
        let guess = self.budget.overhead() + self.space.failover.unwrap_or_default();
        if self.setting.time_limit < KEPT_LIMIT_MIN {
            guess
        } else {
            guess.max(self.budget.tail()).max(ENDING_MIN)
        }
    }

    /// A slow store needs its time to recover from the last faults, so these end before the limit.
    pub(super) fn wind_up_time(&self) -> Instant {
        let Setting { start, time_limit, .. } = self.setting;
        let [earliest, latest] = WIND_UP.map(|share| time_limit.mul_f64(share));
        start + (last_moment(start, time_limit) - start).saturating_sub(self.ending()).clamp(earliest, latest)
    }

    /// A store that may be stuck must not pass because the time is over. Returns whether the round in this folder leaves that doubt.
    pub(super) fn doubt_recovery(&mut self, results: &Results, out: &Path) -> bool {
        // A server that does not come back holds its round up before any wait.
        let is_overdue = tail(results).is_some_and(|tail| tail >= self.ending() * 2);
        let is_stuck = trial::has_waited(out) || is_overdue;
        let is_first = is_stuck && !self.setting.stop.is_stopped() && !self.has_doubted_recovery;
        if is_first {
            self.has_doubted_recovery = true;
            self.outcome.doubt(format!(
                "the time ended while a round waited for the store to recover; see whether it does with `assay run --replay {}`",
                out.display()
            ));
        }
        is_first
    }
}
