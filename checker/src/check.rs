//! The entry point: runs all checks of a history's workload.

use std::time::Instant;

use crate::budget::Budget;
use crate::checks::{self, Context, ResultBuilder};
use crate::history::file::Torn;
use crate::history::kinds;
use crate::history::lint::{self, Problem, ProblemKind};
use crate::history::origin::Condition;
use crate::history::{History, Json};
use crate::isolation::levels;
use crate::options::Options;
use crate::readings;
use crate::verdict::{Anomaly, AnomalyKind, CheckReport, CheckResult, Verdict, Why};
#[cfg(doc)]
use crate::workloads;

/// Maximum number of problems repeated in the verdict; the report has all of them.
const PROBLEMS_TOLD: usize = 5;

/// Runs all checks of a history's workload (`header.scenario`, one of [`workloads::ALL`]).
///
/// Never panics, whatever the history contains, and never takes much longer than `options.time_limit`. A history that
/// violates an assumption of the checks, or in which too few operations succeeded, is never reported as valid.
pub fn check(history: &History, options: &Options) -> CheckReport {
    let started = Instant::now();
    let options = &Options {
        shared_store: options.shared_store || history.is_shared(),
        model: options.model.or_else(|| history.level().and_then(levels::named)),
        ..options.clone()
    };
    let budget = Budget::new(options);
    let mut problems = history.problems().to_vec();
    let mut results = Vec::new();
    if problems.is_empty() {
        problems = lint::check(history, options.shared_store);
        problems.extend(kinds::mismatch(history));
    }
    if problems.is_empty() {
        match checks::all(Context { history, options, budget: &budget }) {
            Ok(all) => results = all,
            Err(found) => problems = found,
        }
    }
    if results.iter().any(is_anomaly)
        && let Some([assumes, remedy]) = readings::explaining(history, options, &budget)
    {
        for result in &mut results {
            let Some(anomaly) = result.verdict.anomalies().first() else { continue };
            result.verdict = Verdict::unknown(Why::NotObserved {
                what: format!(
                    "whether {assumes}. If so, every answer is right: {remedy}. Otherwise, {}",
                    anomaly.sentence
                ),
            });
        }
    }
    if !results.iter().any(is_anomaly)
        && problems.is_empty()
        && let Some([assumes, remedy, sentence]) = readings::doubting(history, options, &budget)
    {
        let what = format!("whether {assumes}. If so, {sentence}; {remedy}");
        let doubt = Verdict::unknown(Why::NotObserved { what });
        results.push(ResultBuilder::new("readings").end("nothing", doubt));
    }
    let anomalies: Vec<&Anomaly> = results.iter().flat_map(|result| result.verdict.anomalies()).collect();
    if problems.is_empty()
        && let Some((why, explains)) = condition_unknown(history, &anomalies)
    {
        if explains {
            results.retain(|result| !is_anomaly(result));
        }
        results.push(ResultBuilder::new("conditions").end("nothing", Verdict::unknown(why)));
    }
    // An anomaly counts even in a small history; the absence of anomalies does not.
    if problems.is_empty() {
        problems = lint::too_few(history, options.ok_min);
        problems.extend(history.torn().map(torn));
    }
    let doubts = problems.iter().take(PROBLEMS_TOLD).cloned().map(Why::Assumption).collect();
    let mut verdict = if problems.is_empty() { Verdict::Valid } else { Verdict::Unknown(doubts) };
    results.iter_mut().for_each(|result| result.verdict.each_text(|text| history.codes().spell_out(text)));
    for result in &results {
        verdict = verdict.merge(result.verdict.clone());
    }
    CheckReport { verdict, problems, results, elapsed: started.elapsed() }
}

fn is_anomaly(result: &CheckResult) -> bool {
    !result.verdict.anomalies().is_empty()
}

/// Returns a doubt if a field says that calls depend on something that no check knows, and whether that may also explain
/// anomalies.
fn condition_unknown(history: &History, anomalies: &[&Anomaly]) -> Option<(Why, bool)> {
    let (what, explains) = match history.origin().condition.as_ref()? {
        // Only what is not there can have expired.
        Condition::Expiry(field) if anomalies.iter().any(|anomaly| found_nothing(history, anomaly)) => {
            (format!("which values had expired: no check knows `{field}`"), true)
        }
        // A write that was refused cannot be read.
        Condition::Guard(field) => (
            format!("whether writes kept to `{field}`, which no check knows; a `cas` is compared"),
            anomalies.iter().all(|anomaly| anomaly.kind != AnomalyKind::PhantomValue),
        ),
        Condition::Licence(field) if !anomalies.is_empty() => (
            format!(
                "whether `{field}` allows the answers, which would otherwise be wrong: no check knows it"
            ),
            true,
        ),
        Condition::Answers(field) => {
            (format!("what reads found; if `{field}` holds it, call that field `result`"), true)
        }
        Condition::Expiry(_) | Condition::Licence(_) => return None,
    };
    Some((Why::NotObserved { what }, explains))
}

/// Returns whether the wrong answer is that there was nothing, or that a lock was free.
fn found_nothing(history: &History, anomaly: &Anomaly) -> bool {
    let mut answers = anomaly.witness.culprits.iter().filter_map(|id| history.operation(*id).answer());
    history.header().scenario == "mutex" || answers.any(Json::is_null)
}

/// An incomplete last line may have contained the anomaly.
fn torn(torn: &Torn) -> Problem {
    let kind = ProblemKind::TornLine { bytes: torn.bytes, why: torn.reason.clone() };
    Problem { line: Some(torn.line), kind }
}
