//! The rounds of the tour. The first of them takes the place of a calm run, so that the first faults need only one start.

use super::{Job, Round, Schedule};
use crate::announce::announce;
use crate::doubt::{NoVerdict, lacks_evidence, malformed, shows_wrong_answer};
use crate::kinds::Kind;
use std::path::Path;
use std::time::Instant;

use judge::Conclusion;
use run::failure::Failure;
use run::request::Request;
use run::trial;
use run::trial::{Order, Trial};

/// Rounds of the tour have seeds of their own, so that those of the other rounds do not depend on them.
const SEEDS: u64 = 700_000;
/// The number of the tour's runs for each other run, while the tour lasts.
const RUNS_PER_OTHER: u64 = 2;

impl Schedule<'_> {
    /// Whether the first cluster is still starting. Its start tells how long the rounds should be.
    pub(super) fn awaits_first_start(&mut self) -> bool {
        if let Some((_, begun)) = self.first_start.take_if(|(out, _)| trial::has_started(out)) {
            let start_up = begun.elapsed();
            if self.toured == 1 {
                announce(&format!("the store has started in {} s; its faults begin now", start_up.as_secs()));
            }
            self.note_start_up(start_up);
        }
        self.first_start.is_some()
    }

    pub(super) fn is_tour_due(&self) -> bool {
        self.toured == 0
            || !self.has_served && self.running.is_empty()
            || !self.is_named_due()
                && self.toured <= RUNS_PER_OTHER * (self.under_load + self.of_situations + self.probes)
    }

    pub(super) fn round_of_tour(&mut self) -> Option<Order<Job>> {
        let left = self.budget.left();
        let blocks_named = self.setting.width.runs == Some(1) && self.lacks_named();
        let longest = if blocks_named { left / 2 } else { left }.saturating_sub(self.space.start_up);
        let round = Round { kind: Kind::Tour, ..self.new_round(SEEDS + self.toured) };
        let request = self.tour.as_mut()?.next_round(
            self.space,
            self.setting.user,
            [round.number, round.seed],
            longest,
        )?;
        self.toured += 1;
        let mut order = self.order(round, request);
        // On real time the round is wound up then. On virtual time it would be lost.
        order.limit = if order.request.clock.virtual_time { left + trial::OVERHEAD } else { left };
        if !self.has_served {
            self.first_start = Some((order.out.clone(), Instant::now()));
        }
        Some(order)
    }

    /// Returns whether the folder of the run is needed.
    pub(super) fn add_tour_round(
        &mut self,
        round: Round,
        request: &Request,
        trial: Result<Trial, Failure>,
        out: &Path,
        is_overloaded: bool,
    ) -> bool {
        self.first_start.take_if(|(first, _)| first == out);
        let is_served = trial.as_ref().is_ok_and(|Trial { results, .. }| {
            results.verdict == Conclusion::Anomaly && !results.workloads.is_empty()
                || results.total().ok > 0 && malformed(results).is_none()
        });
        let tour = self.tour.as_mut().expect("it has given the round");
        let is_unpromised = tour.is_unpromised(round.number);
        if !self.has_served && !is_served && !is_unpromised && !tour.drop_extremes(round.number) {
            self.failure = Some(trial.map_or_else(
                |failure| failure,
                |Trial { results, .. }| {
                    let why = results.sentence();
                    Failure::Unknown(format!("the first run got no verdict: {why}\nSee {}", out.display()))
                },
            ));
            return true;
        }
        self.has_served |= is_served;
        let results = match trial {
            Ok(trial) => trial.results,
            Err(failure) => {
                tour.learn(self.space, round.number, request, None, out);
                return self.add_unknown(round, NoVerdict::of_failure(&failure), out);
            }
        };
        self.planner.learn(request, &results, out);
        if is_unpromised {
            // The store may crash or refuse for good, and the fault may miss it.
            let is_finding = shows_wrong_answer(&results);
            let is_judged = is_finding || results.verdict == Conclusion::Valid;
            tour.learn(self.space, round.number, request, is_judged.then_some(&results), out);
            return is_finding && self.outcome.add_round(&results, out, round.kind.name());
        }
        let why = NoVerdict::of(request, &results, is_overloaded);
        tour.learn(self.space, round.number, request, why.is_none().then_some(&results), out);
        if why.is_some() && !lacks_evidence(&results) {
            tour.note_outage(self.space, self.setting.user, request);
        }
        match why {
            Some(why) => self.add_unknown(round, why, out),
            None => self.add_verdict(round, request, &results, out),
        }
    }
}
