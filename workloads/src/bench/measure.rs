//! One measurement, from the start of the store to its verdict and its files.

use super::job::{BenchJob, JUDGED_AS, Measured, Route};
use super::session::Session;
use super::setup::Setup;
use crate::bench;
use crate::bench::JudgedBench;
use checker::History;
use cluster::task::WaitFor;
use judge::{
    Anomaly, Availability, Check, Conclusion, Counts, Doubt, DoubtKind, Fact, FaultResult, Results,
    WorkloadResult,
};
use load::{self, BenchResults, Checked, FlawKind, Judged, Outcome};
use run::failure::Failure;
use run::output::{print_notes, tell_ci};
use run::runner;
use run::runner::{Evidence, Started};
use std::io;
use std::path::Path;
use std::sync::Arc;

/// The name of the check that sums up all objectives.
const OBJECTIVE: &str = "objective";

impl Session<'_> {
    /// `turn` names a run of a comparison.
    pub(crate) fn measure(
        &self,
        setup: &Setup,
        dir: &Path,
        turn: Option<&str>,
    ) -> Result<JudgedBench, Failure> {
        if turn.is_none() {
            print_notes(setup.extension().as_slice());
        }
        let started = self.runtime.wait_for(setup.start(dir, &self.stop))?;
        let mut evidence = Evidence::default();
        let outcome = self.run(setup, &started, turn, &mut evidence);
        report::StatusLine::clear();
        self.remove_keys(setup);
        let mut results = self.runtime.wait_for(started.end(evidence));
        let measured = outcome.map_err(|failure| {
            let text = [&[failure.to_string()], &results.reasons[..]].concat().join("; ");
            if let Failure::Unknown(why) = &failure {
                results.doubt(Doubt::new(DoubtKind::NoStore, why));
                // The failure is reported in any case.
                let _ = write_junit(dir, &results);
            }
            failure.map(|_| text)
        })?;
        let mut objectives = Vec::new();
        let mut judge_and_write = || {
            // The objectives of a comparison in slices have had runs of their own.
            let is_judged =
                if self.args.require.is_empty() { !measured.figures.partial } else { self.order.is_none() };
            if is_judged {
                objectives = self.args.required().unwrap_or_default().judge(measured.measurement(), dir)?;
            }
            let judged = self.join(&measured, results.clone(), objectives.clone());
            self.write(dir, &judged, &results).map(|()| judged)
        };
        judge_and_write().or_else(|error: io::Error| {
            results.doubt(Doubt::new(DoubtKind::HarnessError, load::files_not_written(dir, &error)));
            Ok(self.join(&measured, results, objectives))
        })
    }

    fn run(
        &self,
        setup: &Setup,
        started: &Started,
        turn: Option<&str>,
        evidence: &mut Evidence,
    ) -> Result<Measured, Failure> {
        let generator = self.generator(setup, started, turn)?;
        let job = Arc::new(BenchJob::new(generator, started, self.checked_keys, &self.runtime)?);
        self.runtime.wait_for(started.run(Arc::clone(&job) as _));
        let mut measured =
            job.measured.get().cloned().ok_or_else(|| Failure::Unknown("the load failed".into()))?;
        let file = job.recorder.path();
        let bench = &job.generator.bench;
        if let Some(began) = bench.plan.began.get()
            && !started.spec.faults.is_empty()
        {
            let history = History::load(file)
                .map_err(|error| Failure::Unknown(format!("{}: {error}", file.display())))?;
            let began_s = began.duration_since(job.origin).as_secs_f64();
            evidence.bench.faults = started.faults(&history);
            for fault in &mut evidence.bench.faults {
                measured.proofs_s.insert(fault.number, fault.start_s - fault.act_s());
                fault.start_s -= began_s;
                fault.end_s = fault.end_s.map(|end_s| end_s - began_s);
            }
            let timeline = &measured.timeline;
            measured.figures.faults = judge::set_impacts(timeline, &mut evidence.bench.faults, |from, to| {
                let sum = timeline.between(from, to);
                Availability { due: sum.due.max(sum.served) as u64, served: sum.served as u64 }
            });
            align_outages(&mut measured.figures, &mut evidence.bench.faults);
        }
        if measured.figures.stopped_for_quota.is_some()
            && measured.figures.all.ok + measured.figures.all.failed == 0
        {
            // The load has ended in its warm-up, so there is no figure to doubt.
            measured.figures.invalid.clear();
        }
        job.generator.doubt_route(&mut measured);
        let figures = &measured.figures;
        // Each objective takes account of the lag by itself.
        let flaws =
            measured.flaws.iter().filter(|flaw| self.args.require.is_empty() || flaw.kind != FlawKind::Lag);
        evidence.bench.flaws = flaws.map(|flaw| flaw.sentence.clone()).collect();
        evidence.store_full.clone_from(&figures.stopped_for_quota);
        evidence.bench.has_objectives = !self.args.require.is_empty();
        evidence.bench.load.name.clone_from(&bench.plan.workload.name);
        for (name, op) in &figures.ops {
            evidence.bench.load.counts.insert(name.clone(), Counts { ok: op.ok, fail: 0, info: op.failed });
        }
        evidence.bench.availability =
            Availability { due: figures.all.ok + figures.all.failed, served: figures.all.ok };
        let best_per_s = figures.rows.iter().map(|row| row.ok as f64 / row.length_s).fold(0.0, f64::max);
        evidence.bench.possible = (best_per_s * figures.measured_s) as u64;
        if self.checked_keys.is_some() && !figures.partial {
            let lost = || Failure::Unknown("the run ended before the final reads".into());
            evidence.histories = match &job.generator.route {
                _ if started.is_stopped() => vec![(JUDGED_AS.to_owned(), Err(lost()))],
                Route::Workers(team, _) => {
                    team.blocking_lock().histories(&started.spec.out, file, job.origin)
                }
                Route::Direct | Route::Adapters(..) => {
                    vec![(started.judged_as(JUDGED_AS).to_owned(), Ok(file.to_owned()))]
                }
            };
        }
        Ok(measured)
    }

    fn join(&self, measured: &Measured, mut results: Results, objectives: Vec<Judged>) -> JudgedBench {
        let failovers =
            results.facts.iter().find(|fact| matches!(fact, Fact::Failovers { .. })).map(Fact::to_string);
        let mut figures = measured.figures.clone();
        let lag =
            measured.flaws.iter().find(|flaw| flaw.kind == FlawKind::Lag).map(|flaw| flaw.sentence.clone());
        let of_route = measured.flaws.iter().filter(|flaw| flaw.kind != FlawKind::Other);
        let route_flaws = of_route.map(|flaw| flaw.sentence.clone()).collect();
        let doubts = results.doubts.iter().map(|doubt| &doubt.sentence);
        let failed = results.checks.iter().filter(|check| check.verdict != Conclusion::Valid);
        let invalid: Vec<String> = failed.flat_map(sentences).chain(doubts).cloned().collect();
        if !objectives.is_empty() {
            results.add_check(self.sum_up(&objectives, invalid.is_empty()));
        }
        figures.invalid.retain(|flaw| !invalid.contains(flaw));
        figures.invalid.splice(..0, invalid);
        figures.check = self.checked_keys.and_then(|keys| checked(&results.workloads[1..], keys));
        // They have lines of their own.
        let left_out = std::mem::take(&mut results.left_out);
        let sentence = match results.verdict {
            Conclusion::Valid if !figures.invalid.is_empty() => {
                "the objective is met even with the lag of the generator".to_owned()
            }
            Conclusion::Valid if figures.check.is_none() => {
                "the figures are those of the store; its answers were not checked".to_owned()
            }
            // An objective is missed, and not undecided, if no flaw can explain that. So it matters more than the flaws.
            Conclusion::Unknown
                if !results.doubts.is_empty()
                    && results
                        .doubts
                        .iter()
                        .all(|doubt| measured.flaws.iter().any(|flaw| flaw.sentence == doubt.sentence))
                    && let Some(missed) = objectives.iter().find(|one| one.outcome == Outcome::Missed) =>
            {
                format!("{}: {}", missed.objective, missed.sentence)
            }
            Conclusion::Valid | Conclusion::Unknown | Conclusion::Anomaly => results.sentence(),
        };
        let sentence = if results.lacks_failover() { format!("no failover; {sentence}") } else { sentence };
        let Results { verdict, reasons, checks, faults: proofs, notes, .. } = results;
        JudgedBench {
            verdict,
            sentence,
            reasons,
            checks,
            objectives,
            proofs,
            notes,
            left_out,
            lag,
            route_flaws,
            failovers,
            written_bytes: measured.written_bytes,
            listeners: measured.listeners.clone(),
            figures,
        }
    }

    /// Without `--require`, the user has named no promise that the store could break. A miss then only says that the store has not
    /// served the load.
    fn check_of(&self, Judged { objective, outcome, sentence, .. }: &Judged) -> Check {
        let check = Check { name: objective.clone(), ..Check::default() };
        match outcome {
            Outcome::Met => check,
            Outcome::Missed if !self.args.require.is_empty() => {
                let anomaly = Anomaly {
                    kind: "missed-objective".into(),
                    sentence: sentence.clone(),
                    ..Anomaly::default()
                };
                Check { verdict: Conclusion::Anomaly, anomalies: vec![anomaly], ..check }
            }
            Outcome::Undecided | Outcome::Missed => {
                Check { verdict: Conclusion::Unknown, reasons: vec![sentence.clone()], ..check }
            }
        }
    }

    /// `is_valid` tells whether the run around the load has no doubt.
    fn sum_up(&self, objectives: &[Judged], is_valid: bool) -> Check {
        let verdict = if is_valid { Conclusion::Valid } else { Conclusion::Unknown };
        let decided_by = self.args.required().unwrap_or_default().to_string();
        let mut all = Check { name: OBJECTIVE.into(), decided_by, verdict, ..Check::default() };
        for one in objectives {
            let check = self.check_of(&Judged {
                sentence: format!("{}: {}", one.objective, one.sentence),
                ..one.clone()
            });
            all.verdict = all.verdict.max(check.verdict);
            all.anomalies.extend(check.anomalies);
            all.reasons.extend(check.reasons);
        }
        all
    }

    /// `results` are those of the run around the load.
    fn write(&self, dir: &Path, judged: &JudgedBench, results: &Results) -> io::Result<()> {
        let objective = judged.checks.iter().filter(|check| check.name == OBJECTIVE);
        runner::amend(dir, |observed| observed.checks.extend(objective.cloned()));
        secrets::write(dir.join(report::RESULTS), serde_json::to_vec_pretty(judged)?)?;
        secrets::write(dir.join(report::PAGE), bench::judged_html(judged))?;
        let mut for_ci = results.clone();
        for objective in &judged.objectives {
            for_ci.add_check(self.check_of(objective));
        }
        write_junit(dir, &for_ci)?;
        if self.second.is_some() {
            return Ok(());
        }
        let summary = bench::judged_summary(judged, dir);
        tell_ci(&summary);
        secrets::write(dir.join(report::SUMMARY), summary)
    }
}

/// The timeline cuts an outage at the proofs of its fault. An objective has its whole length, and so must the table of faults.
fn align_outages(figures: &mut BenchResults, proofs: &mut [FaultResult]) {
    let starts_s: Vec<f64> = figures.faults.iter().map(|fault| fault.start_s).collect();
    for (at, start_s) in starts_s.iter().enumerate() {
        let next_s = starts_s.iter().copied().filter(|other| other > start_s).fold(f64::INFINITY, f64::min);
        let Some(outage_s) = figures.outage_s(*start_s, next_s) else { continue };
        let fault = &mut figures.faults[at];
        fault.silence_s = outage_s;
        let own = proofs.iter_mut().filter(|proof| proof.number == fault.number);
        own.filter_map(|proof| proof.impact.as_mut()).for_each(|impact| impact.outage_s = outage_s);
    }
}

pub(super) fn write_junit(dir: &Path, results: &Results) -> io::Result<()> {
    secrets::write(dir.join(report::JUNIT), report::junit(results).map_err(io::Error::other)?)
}

fn sentences(check: &Check) -> impl Iterator<Item = &String> {
    check.anomalies.iter().map(|anomaly| &anomaly.sentence).chain(&check.reasons)
}

/// Sums up the checks of the histories, if there are any.
fn checked(histories: &[WorkloadResult], keys: u64) -> Option<Checked> {
    let verdict = histories.iter().map(|history| history.verdict).max()?;
    let mut all =
        Checked { verdict: verdict.to_string(), status: verdict.exit_code(), keys, ..Checked::default() };
    for history in histories {
        all.operations += history.counts.values().map(|counts| counts.total()).sum::<u64>();
        for check in &history.checks {
            all.reasons
                .extend(sentences(check).map(|text| format!("{}: {}: {text}", history.name, check.name)));
        }
    }
    Some(all)
}
