//! The entry point: runs all checks of a history's workload.

use std::time::Instant;

use crate::beside::beside;
use crate::budget::Budget;
use crate::checks::Context;
use crate::history::History;
use crate::history::file::Torn;
use crate::history::lint::{self, Problem, ProblemKind};
use crate::history::restores::Restores;
use crate::history::text::cut_middle;
use crate::imported;
use crate::isolation::levels;
use crate::options::Options;
use crate::outlook;
use crate::symptom::add_symptoms;
use crate::verdict::{Anomaly, CheckReport, CheckResult, Verdict, Why};
use crate::witness::{PREMISES_TIME, add_premises, add_writes, fold_repeats};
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
        model: options.model.or(history.level()).and_then(levels::named).or(options.model),
        ..options.clone()
    };
    let budget = Budget::new(options);
    let context = Context { history, options, budget: &budget };
    let mut problems = history.problems().to_vec();
    let mut results = Vec::new();
    if problems.is_empty() {
        problems = lint::check(history, options.shared_store);
        problems.extend(imported::problem(history));
    }
    let find_too_few = || lint::too_few(history, options.ok_min);
    let mut too_few = None;
    if problems.is_empty() {
        let checked;
        (checked, too_few) = beside(history, options, find_too_few, || imported::judged(context));
        match checked {
            Ok(all) => results = all,
            Err(found) => problems = found,
        }
    }
    let mut is_acquitted = false;
    if problems.is_empty() {
        let acquittal = imported::acquittal(context, &mut results);
        is_acquitted = acquittal.is_some();
        outlook::allow_for_lag(context, &mut results);
        explain(context, &mut results);
        imported::review(context, &mut results, acquittal);
    }
    if !is_acquitted {
        results.extend(imported::verdict_with_start(context, &problems, &results, check));
    }
    // An anomaly counts even in a small history; the absence of anomalies does not.
    if problems.is_empty() {
        problems = too_few.unwrap_or_else(find_too_few);
    }
    conclude(history, problems, results, started)
}

/// Completes the witnesses. This changes no verdict.
fn explain(Context { history, options, budget }: Context<'_>, results: &mut [CheckResult]) {
    for anomalies in results.iter_mut().filter_map(|result| result.verdict.anomalies_mut()) {
        fold_repeats(history, anomalies);
    }
    // The rest would take the writes that a restore has undone for missed ones.
    if !Restores::of(history).is_empty() {
        return;
    }
    for anomalies in results.iter_mut().filter_map(|result| result.verdict.anomalies_mut()) {
        add_writes(history, anomalies, budget);
    }
    let options = &Options { threads: 1, ..options.clone() };
    let budget = &budget.part(PREMISES_TIME);
    for anomaly in results.iter_mut().filter_map(|result| result.verdict.anomalies_mut()).flatten() {
        add_premises(history, anomaly, budget, |history| anomalies(Context { history, options, budget }));
    }
    add_symptoms(history, results);
}

fn anomalies(context: Context<'_>) -> Vec<Anomaly> {
    unexplained(context).iter().flat_map(|result| result.verdict.anomalies()).cloned().collect()
}

/// The results with incomplete witnesses; none if the history cannot be judged.
pub(crate) fn unexplained(context: Context<'_>) -> Vec<CheckResult> {
    if !lint::check(context.history, context.options.shared_store).is_empty() {
        return Vec::new();
    }
    imported::checked(context).unwrap_or_default()
}

/// Why the checks cannot read an operation of this history, whatever the other operations are.
pub fn misfit(history: &History) -> Option<String> {
    let options = &Options { threads: 1, ..Options::default() };
    let problems = imported::checked(Context { history, options, budget: &Budget::new(options) }).err()?;
    problems.into_iter().find_map(|problem| match problem.kind {
        ProblemKind::WrongValue { why, .. } => Some(why),
        kind @ ProblemKind::UnknownFunction { .. } => Some(kind.to_string()),
        _ => None,
    })
}

pub(crate) fn conclude(
    history: &History,
    mut problems: Vec<Problem>,
    mut results: Vec<CheckResult>,
    started: Instant,
) -> CheckReport {
    problems.extend(history.torn().filter(|_| !results.is_empty()).map(torn));
    let doubts = problems.iter().take(PROBLEMS_TOLD).cloned().map(Why::Assumption).collect();
    let mut verdict = if problems.is_empty() { Verdict::Valid } else { Verdict::Unknown(doubts) };
    for result in &mut results {
        result.verdict.each_text(|text| {
            history.codes().spell_out(text);
            cut_middle(text);
        });
    }
    for result in &results {
        verdict = verdict.merge(result.verdict.clone());
    }
    CheckReport { verdict, problems, results, elapsed: started.elapsed() }
}

/// An incomplete last line may have contained the anomaly.
fn torn(torn: &Torn) -> Problem {
    let kind = ProblemKind::TornLine { bytes: torn.bytes, why: torn.reason.clone() };
    Problem { line: Some(torn.line), kind }
}
