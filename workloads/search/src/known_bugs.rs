//! The runs for known bugs that would hide all others in a round.

use crate::announce::announce;
use crate::{Outcome, Search};
use judge::Conclusion;
use run::setup::known_bugs::avoid_known_bugs;
use run::trial::{self, OVERHEAD, Order, Pool};
use std::time::Duration;

/// The time of each such run. The machine may have room for only one at a time.
const RUN_TIME: Duration = Duration::from_secs(15);

impl Search {
    /// Marks the known bugs as tested, though not by the rounds, and takes the time of their runs from the rounds.
    pub(super) fn keep_known_bugs_out_of_rounds(&mut self) {
        if !self.space.runs_for_known_bugs.is_empty() {
            avoid_known_bugs(&mut self.request);
            // A shorter search gives them further time.
            if self.time_limit >= RUN_TIME * 4 {
                let needed = RUN_TIME * self.space.runs_for_known_bugs.len() as u32;
                self.time_limit -= needed.min(self.time_limit / 4);
            }
        }
    }

    pub(super) fn test_known_bugs(&mut self, outcome: &mut Outcome) {
        let runs = std::mem::take(&mut self.space.runs_for_known_bugs);
        if runs.is_empty() || outcome.new_findings() > 0 && !self.keeps_going {
            return;
        }
        announce("testing the known bugs of the store");
        let seed = outcome.seed;
        let mut orders = (1..).zip(runs).map(|(number, mut request)| {
            request.seed = Some(seed);
            request.series.is_of_search = true;
            let out = self.out.join(format!("known-bug-{number}"));
            Order { limit: request.time_limit() + OVERHEAD, request, out, is_alone: false, tag: () }
        });
        let mut pool = Pool::new(self.width, &self.stop);
        while let Some((order, trial)) = pool.next(|| orders.next()) {
            match trial.map(|trial| trial.results) {
                Ok(results) if results.verdict == Conclusion::Anomaly => {
                    _ = outcome.add_finding(&results, &order.out)
                }
                Ok(results) if results.verdict == Conclusion::Valid => trial::remove(&order.out),
                Ok(results) => {
                    outcome.doubt(format!("the run for a known bug got no verdict: {}", results.sentence()))
                }
                Err(failure) => outcome.doubt(format!("the run for a known bug failed: {failure}")),
            }
        }
    }
}
