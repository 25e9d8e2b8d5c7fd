//! Adds each run that has ended to the outcome.

use super::limit::tail;
use super::{Job, Round, Schedule};
use crate::attempts::{self, Failed};
use crate::doubt::{NoVerdict, OVERLOADED_MACHINE, has_doubt};
use crate::survey::{CALM, Calm};
use crate::topics::Topic;
use judge::{Conclusion, DoubtKind, Results};
use run::failure::Failure;
use run::request::Request;
use run::trial::{self, Ended, Order, Trial};
use std::path::Path;
use std::time::Duration;

/// A round without a verdict is run again so often, each time more gently.
const EASE_MAX: u32 = 3;

impl Schedule<'_> {
    /// Takes the results of a run. Returns whether the time limit has kept its faults from being judged.
    pub(super) fn add(
        &mut self,
        (Order { request, out, limit, tag: job, .. }, trial): Ended<Job>,
        is_overloaded: bool,
    ) -> bool {
        self.running.retain(|other| *other != job);
        self.arisen.remove(&out);
        self.exhausted.clear();
        self.outcome.duration_s = self.setting.start.elapsed().as_secs_f64();
        if let Job::Round(round) = job {
            let cost_s = trial.as_ref().ok().map(|trial| self.cost(trial).as_secs_f64());
            self.accounts.end(round.topic, cost_s);
            *self.outcome.time.families_s.entry(round.topic.name().to_owned()).or_default() +=
                cost_s.unwrap_or(0.0);
        }
        if let Ok(trial) = &trial {
            self.account(job, &request, trial, &out);
            if has_doubt(&trial.results, DoubtKind::StoreFull) {
                self.failure = Some(Failure::Unknown(trial.results.sentence()));
            }
        }
        let is_interrupted = trial.as_ref().ok().map(|Trial { results, .. }| {
            results.verdict != Conclusion::Anomaly && has_doubt(results, DoubtKind::Interrupted)
        });
        let is_cut_off = self.is_winding_up && is_interrupted != Some(false);
        let had_faults = trial.as_ref().is_ok_and(|trial| !trial.results.faults.is_empty());
        if let Job::Round(Round { is_confirmation: false, .. }) = job
            && let Ok(trial) = &trial
            && is_interrupted == Some(false)
        {
            self.note_failures(&trial.results, &out);
        }
        let is_kept = match job {
            Job::Probe(variant) if is_cut_off => {
                self.unprobed.push_back(variant);
                false
            }
            Job::Round(round) if is_cut_off => {
                self.cells.take_back(round.seed);
                trial.is_ok_and(|trial| self.doubt_recovery(&trial.results, &out))
            }
            _ if is_interrupted == Some(true) && self.take_back_overrun(job, limit, &out) => true,
            Job::Probe(variant) => self.add_probe(variant, trial, &out),
            Job::Round(round) if let Ok(Trial { results, has_unconfirmed_anomaly: true, .. }) = &trial => {
                let why = NoVerdict { kind: "shared-file", sentence: results.sentence(), may_repeat: false };
                self.add_unknown(round, why, &out)
            }
            Job::Round(round) if round.is_confirmation => trial.is_ok_and(|Trial { results, .. }| {
                // Other programs may still overload the machine.
                results.verdict == Conclusion::Anomaly
                    && NoVerdict::of(&request, &results, is_overloaded).is_none()
                    && self.add_verdict(round, &results, &out)
            }),
            Job::Round(round) if round.topic.has_cells() => {
                self.add_round_of_cells(round, &request, trial, &out, is_overloaded)
            }
            Job::Round(round) if round.topic == Topic::Images => {
                self.add_round_of_images(round, &request, trial, &out, is_overloaded)
            }
            Job::Round(round) => self.add_round(round, &request, trial, &out, is_overloaded),
        };
        if !is_kept {
            trial::remove(&out);
        }
        if let Job::Round(Round { seed, .. }) = job
            && self.again.iter().all(|retry| retry.seed != seed)
        {
            self.end_turns(seed);
        }
        is_cut_off && had_faults && matches!(job, Job::Round(_))
    }

    /// Takes note of the promised faults and the workloads that a round has tried in vain.
    fn note_failures(&mut self, results: &Results, out: &Path) {
        if results.verdict == Conclusion::Anomaly {
            return;
        }
        let covered = &mut self.outcome.coverage;
        for (fault, sentence) in attempts::failures(results, out) {
            if self.space.faults.contains(fault) {
                covered.add_failure(fault.to_string(), Failed { tries: 1, sentence });
            }
        }
        if results.verdict == Conclusion::Unknown && !self.is_winding_up {
            covered.unjudged.extend(results.workloads.iter().map(|workload| workload.name.clone()));
        }
    }

    pub(super) fn cost(&self, trial: &Trial) -> Duration {
        if self.setting.width.is_bound_by_cpu() { trial.cpu } else { trial.took }
    }

    /// Takes note of the time and the speed of any run.
    fn account(&mut self, job: Job, request: &Request, trial: &Trial, out: &Path) {
        let kind = match job {
            Job::Probe(_) => CALM,
            Job::Round(round) => round.topic.kind(),
        };
        self.outcome.time.add_run(kind, request, trial, out);
        self.capacity.learn(&trial.results);
        // The other families have long waits, which a round that is wound up leaves out.
        if matches!(job, Job::Round(Round { topic: Topic::Core | Topic::Mixed, .. }))
            && trial.results.verdict == Conclusion::Valid
            && let Some(tail) = tail(&trial.results)
        {
            self.budget.note_tail(tail);
        }
        self.cells.note_failovers(&trial.results.facts);
        self.space.rate_max = self.capacity.rate_max();
        if !self.space.shows_messages && !request.clock.virtual_time && trial.results.total().ok > 0 {
            let is_first = self.outcome.time.runs.len() == 1 || self.space.start_up.is_zero();
            self.note_start_up(if is_first {
                trial.start_up
            } else {
                (self.space.start_up + trial.start_up) / 2
            });
        }
    }

    pub(super) fn note_start_up(&mut self, start_up: Duration) {
        self.space.start_up = start_up;
        self.budget.note_start_up(start_up);
        self.calm.took = self.calm.took.max(Calm::after(start_up).took);
    }

    /// Repeats a round alone if a busy machine may have kept its store from recovering. Its doubt stays unless that shows a finding.
    pub(super) fn confirm_alone(&mut self, round: Round, request: &Request, why: &NoVerdict, took: Duration) {
        if why.kind == OVERLOADED_MACHINE && took < self.budget.left() {
            let mut order = self.order(Round { is_confirmation: true, ..round }, request.clone());
            order.out.as_mut_os_string().push("-alone");
            order.limit += took;
            self.unconfirmed.push(Order { is_alone: true, ..order });
        }
    }

    pub(super) fn add_verdict(&mut self, round: Round, results: &Results, out: &Path) -> bool {
        self.unknown_in_a_row = 0;
        if self.is_winding_up {
            self.outcome.add_wound_up_round(results, out, round.topic.kind())
        } else {
            self.outcome.add_round(results, out, round.topic.kind())
        }
    }

    pub(super) fn add_unknown(
        &mut self,
        round: Round,
        NoVerdict { kind, sentence, may_repeat }: NoVerdict,
        out: &Path,
    ) -> bool {
        if self.setting.stop.is_stopped() {
            return false;
        }
        let is_last = !may_repeat || round.ease == EASE_MAX;
        if is_last {
            self.unknown_in_a_row += 1;
        } else if round.topic.is_under_load() {
            self.again.push(Round { ease: round.ease + 1, topic: Topic::Mixed, ..round });
        }
        self.outcome.add_unknown(kind, sentence, out, is_last)
    }
}
