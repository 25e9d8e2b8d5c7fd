//! Decides whether a benchmark has met its objectives. The decision follows from the measurement alone.

use super::decision::{Decision, Despite, Measurement, Outcome};
use super::periods::{Periods, patience_s};
use super::sample::Sample;
use super::syntax::{Bound, Objective, Period};
use super::windows::Windows;
use super::{counts, implied, response_time, stalls};
use crate::files::{Cell, visit_cells};
use crate::http2::Failure;
use crate::summary::BenchResults;
use serde::Serialize;
use std::io;
use std::path::Path;

/// A shorter time without a connection may be a failover of the clients.
const RECONNECT_MS: f64 = 500.0;

/// The outcome of one objective.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Judged {
    pub objective: String,
    pub outcome: Outcome,
    /// The measured figure and its operations, or why there is none.
    pub sentence: String,
    /// Whether the user has not written it.
    pub is_implied: bool,
}

/// Like [`judge`], with the times of a histogram log.
pub(crate) fn judge_files(
    written: &[Objective],
    measurement: Measurement<'_>,
    hlog: &Path,
) -> io::Result<Vec<Judged>> {
    judge(written, measurement, |offer| visit_cells(hlog, &measurement.results.rows, offer))
}

/// Judges the objectives, and those that they imply. `visit` passes on each cell of the load.
pub(super) fn judge(
    written: &[Objective],
    measurement: Measurement<'_>,
    visit: impl FnOnce(&mut dyn FnMut(&Cell<'_>)) -> io::Result<()>,
) -> io::Result<Vec<Judged>> {
    let results = measurement.results;
    let periods = Periods::new(written, measurement);
    let of_errors = implied::errors(written, results);
    let mut samples: Vec<Sample<'_>> =
        written.iter().chain(&of_errors).map(|objective| Sample::new(objective, results, &periods)).collect();
    let narrow = periods.without_margins();
    let mut cores: Vec<Option<Sample<'_>>> = written
        .iter()
        .map(|one| {
            let has_core = one.period == Period::DuringFaults && one.window_ms.is_none();
            has_core.then(|| Sample::new(one, results, &narrow))
        })
        .collect();
    let mut windows: Vec<Option<Windows<'_>>> =
        written.iter().map(|one| Windows::new(one, measurement, &periods, decide)).collect();
    if !samples.is_empty() {
        visit(&mut |cell| {
            samples.iter_mut().chain(cores.iter_mut().flatten()).for_each(|sample| sample.offer(cell));
            windows.iter_mut().flatten().for_each(|windows| windows.offer(cell));
        })?;
    }

    let mut all = Vec::new();
    let mut add = |objective: &str, decision: Decision, is_implied| {
        let Decision { outcome, figure, remarks, .. } = if results.partial {
            Decision::new(Outcome::Undecided, "the load ended early")
        } else if results.all.ok == 0 && results.all.failed > 0 {
            Decision::new(Outcome::Missed, format!("none of {} operations succeeded", results.all.failed))
        } else if is_implied && decision.outcome == Outcome::Met {
            // The written objectives report the flaws.
            decision
        } else if let Some(missed) = &results.stopped_for_objective
            && decision.outcome == Outcome::Met
        {
            let remarks = vec![format!("but the load ended as soon as {missed} could no longer be met")];
            Decision { outcome: Outcome::Undecided, remarks, ..decision }
        } else {
            decision.blame_machine(results).weigh(measurement.flaws)
        };
        let sentence = [vec![figure], remarks].concat().join("; ");
        all.push(Judged { objective: objective.to_owned(), outcome, sentence, is_implied });
    };
    let (of_written, of_implied) = samples.split_at(written.len());
    for ((sample, core), windows) in of_written.iter().zip(&cores).zip(windows) {
        let miss = core
            .as_ref()
            .map(|core| decide(core, measurement))
            .filter(|core| core.outcome == Outcome::Missed);
        let decision = windows.map(Windows::finish).or(miss).unwrap_or_else(|| decide(sample, measurement));
        add(&sample.objective.text, decision, false);
    }
    for sample in of_implied.iter().filter(|sample| sample.failed > 0 || sample.objective.kind.is_none()) {
        let mut decision = decide(sample, measurement);
        if decision.outcome == Outcome::Missed {
            let remark = if written.is_empty() {
                "--require with a limit for `errors` allows more"
            } else {
                "no limit for `errors` allows that"
            };
            decision.remarks.push(remark.to_owned());
        }
        add(&sample.objective.text, decision, true);
    }
    if let Some(rate) = implied::rate(written, results) {
        let decision = counts::keeps_up(rate, implied::tolerated_ms(written), results);
        add("the due rate", if results.throttled { decision.blame_in_flight() } else { decision }, true);
    }
    // Only a load with written objectives lasts long enough after its last fault to decide a recovery.
    let recovery = if written.is_empty() { None } else { periods.recovery() };
    if let Some(decision) = recovery.or_else(|| counts::final_outage(patience_s(written), results)) {
        add("recovery", decision, true);
    }
    Ok(all)
}

fn decide(sample: &Sample<'_>, measurement: Measurement<'_>) -> Decision {
    let objective = sample.objective;
    let results = measurement.results;
    if let Some(kind) = objective.kind.as_ref().filter(|kind| !results.ops.contains_key(*kind)) {
        let names: Vec<&str> = results.ops.keys().map(String::as_str).collect();
        return Decision::new(
            Outcome::Undecided,
            format!("the load has no `{kind}`, only {}", names.join(", ")),
        );
    }
    if sample.count == 0 {
        let figure = format!("the run had {}; raise --time-limit or the load", sample.describe());
        return Decision::new(Outcome::Undecided, figure);
    }
    let mut decision = match objective.bound {
        Bound::Rate(least) => counts::rate(least, sample, results),
        Bound::Outage(limit_ms) => counts::outage(limit_ms, sample, results),
        _ if sample.failed.max(sample.quick_failures) == sample.count => {
            let despite = if sample.unanswered == 0 { Despite::Overhead } else { Despite::Lag };
            let figure = format!("none of {} succeeded", sample.describe());
            return Decision { despite, ..Decision::new(Outcome::Missed, figure) };
        }
        Bound::Errors(most) => counts::errors(most, sample, measurement),
        Bound::Mean(limit_ms) => response_time::mean(limit_ms, sample, measurement),
        Bound::Percentile(percent, limit_ms) => {
            response_time::percentile(percent, limit_ms, sample, measurement)
        }
    };
    if decision.outcome == Outcome::Met
        && results.target_per_s.is_none()
        && let Some(idle_ms) = unmeasured_wait_ms(sample)
    {
        decision.outcome = Outcome::Undecided;
        decision.remarks =
            vec![format!("but the clients waited {idle_ms:.0} ms for a connection, so use --rate")];
    }
    if decision.outcome == Outcome::Met
        && let Some(remark) = stalls::hidden_miss(sample)
    {
        decision.outcome = Outcome::Undecided;
        decision.remarks = vec![remark];
    }
    if results.throttled && may_be_met_unthrottled(sample, results) {
        decision = decision.blame_in_flight();
    }
    if let Some(remedy) = objective.ambiguity() {
        decision.outcome = Outcome::Undecided;
        decision.remarks = vec![remedy.to_owned()];
    }
    if sample.left_out > 0 {
        decision.remarks.push(format!("{} more were due in the warm-up and failed", sample.left_out));
    }
    decision.figure += &format!(", over {}", sample.describe());
    decision
}

/// Whether the operations meet the objective from the moment at which they were sent.
fn may_be_met_unthrottled(sample: &Sample<'_>, results: &BenchResults) -> bool {
    let service = &sample.service;
    match sample.objective.bound {
        Bound::Percentile(percent, limit_ms) => {
            service.at_ms(response_time::rank(percent, service.len())) < limit_ms
        }
        Bound::Mean(limit_ms) => service.mean_ms() < limit_ms,
        Bound::Errors(most) => {
            let not_sent = results.all.errors.get(&Failure::NotSent.kind()).copied().unwrap_or(0);
            (sample.failed - not_sent.min(sample.unanswered)) as f64 <= most * sample.count as f64
        }
        Bound::Rate(_) => true,
        Bound::Outage(_) => false,
    }
}

/// The clients of a closed loop begin no operation without a connection. Returns such a time if the objective is about it.
fn unmeasured_wait_ms(sample: &Sample<'_>) -> Option<f64> {
    let clients = sample.rows().map(|(row, _)| row.in_flight_max).max()?;
    let limit_ms = match (sample.objective.bound, sample.objective.period) {
        (Bound::Percentile(percent, limit_ms), _)
            if sample.count as f64 * (100.0 - percent) / 100.0 < clients as f64 =>
        {
            limit_ms
        }
        (Bound::Percentile(_, limit_ms) | Bound::Mean(limit_ms), Period::DuringFaults) => limit_ms,
        (Bound::Errors(_), Period::DuringFaults) => RECONNECT_MS,
        _ => return None,
    };
    Some(sample.longest_idle_ms()).filter(|idle_ms| *idle_ms >= limit_ms)
}
