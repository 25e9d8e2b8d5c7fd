//! Checks a stored history, and converts the verdict to results.

use super::spec::{Recorded, RunSpec};
use super::store::PreparedStore;
use checker::history::Operation;
use checker::isolation::levels;
use checker::{CheckReport, History, Options, Verdict, render};
use etcd::scenario::WorkloadName;
use external::Model;
use judge::{Anomaly, Check, Conclusion, Fact, Results, WorkloadResult};
use judge::{LACKING_ON, Part, Terms};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Time limit for all checks of one history.
pub(super) const CHECK_LIMIT: Duration = Duration::from_secs(60);
/// Minimum number of successful operations.
const OK_MIN: u64 = 30;
/// The same for workloads whose operations last for seconds.
const LASTING_OK_MIN: u64 = 10;
/// Maximum number of problems of a history that are listed.
const PROBLEMS_MAX: usize = 20;
/// Maximum number of drawn witnesses. Further ones are reported as text only.
const DRAWINGS_MAX: usize = 20;
/// At least one of this many operations must have succeeded.
const OK_SHARE: u64 = 20;

/// See [`Terms::needs_few_operations`].
fn report(history: &History, options: &Options, model: Option<&Model>, may_be_brief: bool) -> CheckReport {
    let least = match lasts(history) {
        _ if may_be_brief => 1,
        true => LASTING_OK_MIN,
        false => OK_MIN,
    };
    let options = Options {
        ok_min: (history.operations().len() as u64 / OK_SHARE).max(least),
        shared_store: !is_alone(history),
        ..options.clone()
    };
    model.map_or_else(|| checker::check(history, &options), |model| model.check(history, &options))
}

/// Checks a history with the minimums of its run, and also against the further levels of that run.
pub fn report_as_run(
    history: &History,
    options: &Options,
    model: Option<&Model>,
    (terms, part): (&Terms, &Part),
) -> CheckReport {
    let mut all = report(history, options, model, terms.needs_few_operations());
    for level in part.further_levels.iter().filter_map(|level| levels::named(level)) {
        let options = Options { model: Some(level), ..options.clone() };
        let one = report(history, &options, None, terms.needs_few_operations());
        all.verdict = all.verdict.merge(one.verdict);
        all.results.extend(one.results);
    }
    all
}

/// The same, with the witnesses drawn next to the history. Returns false after a panic of the checker.
pub(super) fn check_guarded(
    history: &History,
    options: &Options,
    spec: &RunSpec,
    run: (&Terms, &Part),
    workload: &mut WorkloadResult,
) -> bool {
    let checked = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        let mut checked = workload.clone();
        let report = report_as_run(history, options, spec.model.as_ref(), run);
        conclude(&report, &mut checked, None);
        draw(&report, &mut checked, &spec.out, run.1.history.parent().unwrap_or(Path::new("")));
        checked
    }));
    checked.map(|checked| *workload = checked).is_ok()
}

/// Tells which checks judge a run with a model, since the name of its workload suggests the usual ones.
pub(super) fn name_checks(store: &dyn PreparedStore, spec: &RunSpec, results: &mut Results) {
    if spec.recorded != Recorded::Nothing
        && let Some(model) = &spec.model
        && let Some(workload) = store.phases().iter().flatten().next()
    {
        let usual = format!("the usual checks of {}", workload.name);
        let name = model.text();
        let beside = model.keeps_checks().then(|| workload.name.to_owned());
        results.state(Fact::Model { name: name.to_owned(), beside });
        if model.replaces_checks() {
            results
                .left_out
                .push(format!("{usual}, which the model {name} replaces; --keep-checks runs both"));
        }
    }
}

/// Converts a check report to `result`. If the run's folder `out` is given, witnesses are drawn into files next to the history.
pub fn conclude(report: &CheckReport, result: &mut WorkloadResult, out: Option<&Path>) {
    result.verdict = conclusion(&report.verdict);
    result.checks = checks(report);
    if let Some(out) = out {
        let folder = PathBuf::from(&result.name);
        draw(report, result, out, &folder);
    }
}

/// Draws the witnesses into `folder`, which is relative to `out`, and notes their files in the result.
pub fn draw(report: &CheckReport, result: &mut WorkloadResult, out: &Path, folder: &Path) {
    let anomalies = report.results.iter().flat_map(|result| result.verdict.anomalies());
    let evidence = result.checks.iter_mut().flat_map(|check| &mut check.anomalies);
    for (number, (anomaly, evidence)) in anomalies.zip(evidence).enumerate().take(DRAWINGS_MAX) {
        let file = folder.join(format!("witness-{}.svg", number + 1));
        match secrets::write(out.join(&file), standalone(&render::svg(&anomaly.witness))) {
            Ok(()) => evidence.drawing = Some(file),
            Err(error) => tracing::warn!(file = %file.display(), %error, "a witness is not drawn"),
        }
    }
}

/// Adds the XML namespace that an SVG file of its own needs.
fn standalone(svg: &str) -> String {
    if svg.contains("xmlns=") {
        svg.to_string()
    } else {
        svg.replacen("<svg", "<svg xmlns=\"http://www.w3.org/2000/svg\"", 1)
    }
}

/// Whether the operations of the history's workload last for seconds.
fn lasts(history: &History) -> bool {
    history.header().scenario.parse().is_ok_and(WorkloadName::lasts)
}

/// Whether the workload was the only writer to the store, as the runner recorded at the start of the history.
fn is_alone(history: &History) -> bool {
    let base = history.observations().iter().find(|observation| observation.f == "base");
    base.is_some_and(|base| base.value["alone"].as_bool() == Some(true))
}

fn conclusion(verdict: &Verdict) -> Conclusion {
    match verdict {
        Verdict::Valid => Conclusion::Valid,
        Verdict::Unknown(_) => Conclusion::Unknown,
        Verdict::Anomaly(_) => Conclusion::Anomaly,
    }
}

/// Names the consistency levels that are violated and those that remain, whichever level was asked for.
fn other_levels(result: &checker::CheckResult) -> Option<String> {
    let levels = result.levels.as_ref().filter(|levels| !levels.broken.is_empty())?;
    let possible = if levels.possible.is_empty() { "none".to_owned() } else { levels.possible.join(", ") };
    let broken = levels.broken.join(", ");
    Some(format!("weakest levels that are violated: {broken}; strongest that are not ruled out: {possible}"))
}

fn checks(report: &CheckReport) -> Vec<Check> {
    let mut checks: Vec<Check> = report
        .results
        .iter()
        .map(|result| Check {
            name: result.check.to_string(),
            verdict: conclusion(&result.verdict),
            decided_by: result.decided_by.to_string(),
            reasons: reasons(&result.verdict).into_iter().chain(other_levels(result)).collect(),
            anomalies: result.verdict.anomalies().iter().map(evidence).collect(),
            counts: counts(result),
            elapsed_ms: u64::try_from(result.elapsed.as_millis()).unwrap_or(u64::MAX),
        })
        .collect();
    let mut problems: Vec<String> =
        report.problems.iter().take(PROBLEMS_MAX).map(ToString::to_string).collect();
    if let Some(more) = report.problems.len().checked_sub(PROBLEMS_MAX).filter(|more| *more > 0) {
        problems.push(format!("and {more} more"));
    }
    let lint = if problems.is_empty() { Conclusion::Valid } else { Conclusion::Unknown };
    checks.insert(0, Check { name: "lint".into(), verdict: lint, reasons: problems, ..Check::default() });
    // The whole report can be worse than its checks, if no check could start.
    if checks.iter().all(|check| check.verdict == Conclusion::Valid) && !report.verdict.is_valid() {
        checks.push(Check {
            name: "report".into(),
            verdict: conclusion(&report.verdict),
            reasons: reasons(&report.verdict),
            ..Check::default()
        });
    }
    checks
}

fn counts(result: &checker::CheckResult) -> BTreeMap<String, u64> {
    let lacking = result.lacking.iter().map(|(node, count)| (format!("{LACKING_ON}{node}"), *count));
    result.counts.iter().map(|(what, count)| ((*what).to_owned(), *count)).chain(lacking).collect()
}

fn reasons(verdict: &Verdict) -> Vec<String> {
    match verdict {
        Verdict::Unknown(whys) => whys.iter().map(ToString::to_string).collect(),
        Verdict::Valid | Verdict::Anomaly(_) => Vec::new(),
    }
}

fn evidence(anomaly: &checker::Anomaly) -> Anomaly {
    let text = render::anomaly(anomaly);
    // The first line is the anomaly's sentence.
    let text = text.split_once('\n').map_or("", |(_, witness)| witness).to_string();
    let operations = &anomaly.witness.operations;
    let ended = |operation: &Operation| operation.ended().unwrap_or(operation.invoked).t;
    let from = operations.iter().map(|operation| operation.invoked.t).min();
    let span = from.zip(operations.iter().map(ended).max());
    Anomaly {
        kind: anomaly.kind.to_string(),
        symptom: anomaly.witness.symptom,
        rules: anomaly.witness.rules.clone(),
        sentence: anomaly.sentence.clone(),
        text,
        operations: operations.iter().map(|operation| operation.id.0).collect(),
        span_s: span.map(|(from, to)| [seconds(from), seconds(to)]),
        ..Anomaly::default()
    }
}

#[expect(clippy::cast_precision_loss, reason = "a run is far shorter than 2^52 ns")]
fn seconds(ns: u64) -> f64 {
    ns as f64 / 1e9
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::history::event::{Event, Header, What};
    use serde_json::{Value, json};
    use std::fs;

    fn history(whats: Vec<What>) -> History {
        let header = Header { seed: 1, nodes: 1, ..Header::new("set", "assay") };
        let observe = |f: &str, value: Value| What::Observe { node: "n1".into(), f: f.into(), value };
        let base = observe("base", json!({ "revision": 1, "alone": false }));
        let at_the_end = [
            What::Phase { f: "final".into() },
            observe("status", json!({ "revision": 61, "raft_applied_index": 70, "raft_term": 2 })),
            observe("hashkv", json!({ "revision": 61, "hash": 5, "compact_revision": 0 })),
        ];
        let events = [base].into_iter().chain(whats).chain(at_the_end).zip(0..);
        History::new(header, events.map(|(what, i)| Event { i, t: i * 1000, what }))
    }

    fn op(f: &str, key: &str, value: Value, answer: Value) -> [What; 2] {
        let key = Some(key.to_string());
        let invoke = What::Invoke { p: 0, node: None, f: f.into(), key: key.clone(), value: value.into() };
        [invoke, What::Ok { p: 0, f: f.into(), key, value: answer.into(), rev: None }]
    }

    /// Two sets with the same elements. The second read of `s1` returns `last`.
    fn two_sets(last: Value) -> History {
        let mut whats = Vec::new();
        for n in 1..=30 {
            whats.extend(op("add", "s0", json!(n), Value::Null));
            whats.extend(op("add", "s1", json!(n), Value::Null));
        }
        let all: Vec<u64> = (1..=30).collect();
        whats.extend(op("read", "s0", Value::Null, json!(all)));
        whats.extend(op("read", "s1", Value::Null, last));
        history(whats)
    }

    #[test]
    fn lost_element_is_found_and_drawn() {
        let out = tempfile::tempdir().unwrap();
        fs::create_dir(out.path().join("set")).unwrap();
        let judged = |last: Value| {
            let mut result = WorkloadResult { name: "set".into(), ..WorkloadResult::default() };
            conclude(
                &report(&two_sets(last), &Options::default(), None, false),
                &mut result,
                Some(out.path()),
            );
            result
        };
        let all: Vec<u64> = (1..=30).collect();
        let valid = judged(json!(all));
        assert_eq!(valid.verdict, Conclusion::Valid, "{valid:?}");
        let lost = judged(json!(all[1..]));
        assert_eq!(lost.verdict, Conclusion::Anomaly, "{lost:?}");
        let anomaly = lost.checks.iter().flat_map(|check| &check.anomalies).next().expect("an anomaly");
        assert!(anomaly.sentence.contains('1') && !anomaly.text.is_empty(), "{anomaly:?}");
        let drawing = fs::read_to_string(out.path().join(anomaly.drawing.as_ref().unwrap())).unwrap();
        assert!(drawing.starts_with("<svg") && drawing.contains("xmlns="), "{drawing}");
    }

    #[test]
    fn too_few_operations_are_no_verdict() {
        let mut result = WorkloadResult { name: "set".into(), ..WorkloadResult::default() };
        let few = history(op("add", "s0", json!(1), Value::Null).into());
        conclude(&report(&few, &Options::default(), None, false), &mut result, None);
        assert_eq!(result.verdict, Conclusion::Unknown, "{result:?}");
        let lint = &result.checks[0];
        assert!(lint.reasons.iter().any(|reason| reason.contains("needed")), "{lint:?}");
    }
}
