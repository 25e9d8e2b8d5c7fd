//! The seam between the import and the checks. A verdict that depends on a guess of the import becomes unknown here.
//!
//! The import offers other readings of a file, each as a plain history, and the checks judge them like any other.

use crate::checks::{self, Context, OddReads, ResultBuilder};
use crate::history::History;
use crate::history::import::conditions::{self, Doubt, Findings};
use crate::history::import::kinds;
use crate::history::import::readings::{self, Reading};
use crate::history::lint::{self, Problem};
use crate::verdict::{AnomalyKind, CheckResult, Verdict, Why};

/// Returns a problem if the import handed on values that cannot be compared.
pub(crate) fn problem(history: &History) -> Option<Problem> {
    kinds::mismatch(history)
}

/// Runs all checks, and tells them what the import knows of the reads.
pub(crate) fn checked(context: Context<'_>) -> Result<Vec<CheckResult>, Vec<Problem>> {
    let history = context.history;
    let absences = history.operations().iter().filter(|read| readings::is_checked_as_absence(history, read));
    let odd = OddReads {
        absences: absences.map(|read| read.id).collect(),
        scans: readings::scans(history).iter().map(|read| read.id).collect(),
    };
    checks::all(context, &odd)
}

/// Replaces the results that another reading of the file would change by unknown ones.
pub(crate) fn review(context: Context<'_>, results: &mut Vec<CheckResult>) {
    if results.iter().any(is_anomaly)
        && let Some(Reading { assumes, remedy, .. }) = explaining(context)
    {
        for result in results.iter_mut() {
            let Some(anomaly) = result.verdict.anomalies().first() else { continue };
            result.verdict = unknown(format!(
                "whether {assumes}. If so, every answer is right: {remedy}. Otherwise, {}",
                anomaly.sentence
            ));
        }
    }
    if !results.iter().any(is_anomaly)
        && let Some(what) = doubting(context)
    {
        results.push(ResultBuilder::new("readings").end("nothing", unknown(what)));
    }
    let anomalies = || results.iter().flat_map(|result| result.verdict.anomalies());
    let findings = Findings {
        any: anomalies().next().is_some(),
        phantom: anomalies().any(|anomaly| anomaly.kind == AnomalyKind::PhantomValue),
        culprits: anomalies().flat_map(|anomaly| anomaly.witness.culprits.iter().copied()).collect(),
    };
    let mut verdict = Verdict::Valid;
    for Doubt { what, explains } in conditions::doubts(context.history, &findings) {
        if explains {
            results.retain(|result| !is_anomaly(result));
        }
        verdict = verdict.merge(unknown(what));
    }
    if !verdict.is_valid() {
        results.push(ResultBuilder::new("conditions").end("nothing", verdict));
    }
}

fn is_anomaly(result: &CheckResult) -> bool {
    !result.verdict.anomalies().is_empty()
}

fn unknown(what: String) -> Verdict {
    Verdict::unknown(Why::NotObserved { what })
}

fn explaining(context: Context<'_>) -> Option<Reading> {
    let Context { history, options, .. } = context;
    let every_result = |history: &History, holds: fn(&CheckResult) -> bool| {
        checked(Context { history, ..context }).is_ok_and(|results| results.iter().all(holds))
    };
    let is_valid = |Reading { history, .. }: &Reading| {
        lint::check(history, options.shared_store).is_empty()
            && problem(history).is_none()
            && lint::too_few(history, options.ok_min).is_empty()
            && every_result(history, |result| result.verdict.is_valid())
    };
    readings::likely(history)
        .find(|reading| every_result(&reading.history, |result| !is_anomaly(result)))
        .or_else(|| readings::possible(history).find(is_valid))
}

/// Describes a stricter reading that is not valid, although the usual one is.
fn doubting(context: Context<'_>) -> Option<String> {
    readings::stricter(context.history).find_map(|Reading { history, assumes, remedy }| {
        let results = checked(Context { history: &history, ..context }).ok()?;
        let wrong = results.iter().find_map(|result| match &result.verdict {
            Verdict::Anomaly(anomalies) => Some(anomalies.first()?.sentence.clone()),
            Verdict::Unknown(doubts) => doubts.iter().find_map(|doubt| match doubt {
                Why::NotObserved { what } => Some(format!("nothing shows {what}")),
                _ => None,
            }),
            Verdict::Valid => None,
        })?;
        Some(format!("whether {assumes}. If so, {wrong}; {remedy}"))
    })
}
