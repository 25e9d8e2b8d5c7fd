//! The seam between the import and the checks. A verdict that depends on a guess of the import becomes unknown here.
//!
//! The import offers other readings of a file, each as a plain history, and the checks judge them like any other.

use std::time::Duration;

use crate::checks::{self, Context, OddReads, ResultBuilder};
use crate::history::import::conditions::{self, Doubt, Findings};
use crate::history::import::readings::{self, Reading, failures};
use crate::history::import::{kinds, original};
use crate::history::lint::{self, Problem, ProblemKind};
use crate::history::{History, OpId};
use crate::options::Options;
use crate::render;
use crate::verdict::{Anomaly, AnomalyKind, CheckReport, CheckResult, Verdict, Why};

/// The flag that rules out all other readings.
const NO_DOUBTS: &str = "--map doubts=none";
/// The time for a second check that changes no verdict.
const REMARK_TIME: Duration = Duration::from_secs(2);

/// Returns a problem if the import handed on values that cannot be compared.
pub(crate) fn problem(history: &History) -> Option<Problem> {
    kinds::mismatch(history)
}

/// Runs all checks for the verdict. A stored history must also show that the writes were read back, whatever its format.
pub(crate) fn judged(context: Context<'_>) -> Result<Vec<CheckResult>, Vec<Problem>> {
    let mut odd = odd_reads(context.history);
    if context.options.ok_min > 0 && readings::must_show_receipts(context.history) {
        odd.are_due = true;
        odd.suspects = readings::suspect_reads(context.history);
    }
    checks::all(context, &odd)
}

/// Runs all checks to learn whether the answers are right.
pub(crate) fn checked(context: Context<'_>) -> Result<Vec<CheckResult>, Vec<Problem>> {
    checks::all(context, &odd_reads(context.history))
}

fn odd_reads(history: &History) -> OddReads {
    let absences = history.operations().iter().filter(|read| readings::is_checked_as_absence(history, read));
    OddReads {
        absences: absences.map(|read| read.id).collect(),
        scans: readings::scans(history).iter().map(|read| read.id).collect(),
        ..OddReads::default()
    }
}

/// Finds out whether the anomalies depend on the reading, and returns the reading that explains them. If other anomalies remain under the
/// mildest one, they replace the results.
pub(crate) fn acquittal(context: Context<'_>, results: &mut Vec<CheckResult>) -> Option<Reading> {
    let history = context.history;
    if !results.iter().any(is_anomaly) || readings::are_ruled_out(history) {
        return None;
    }
    if let Some(reading) = other_meaning(context) {
        return Some(reading);
    }
    let spellings = readings::spellings(history);
    if spellings.is_empty() {
        granted_doubts(context, results)
    } else {
        other_spelling(context, spellings, results)
    }
}

/// Like [`acquittal`], for the doubts about outcomes and about the start.
fn granted_doubts(context: Context<'_>, results: &mut Vec<CheckResult>) -> Option<Reading> {
    let history = context.history;
    let Some((mildest, doubts)) = readings::mildest(history) else {
        return other_start(context, history, results);
    };
    let mild = Context { history: &mildest.history, ..context };
    let mut remaining = checked(mild).ok()?;
    if !remaining.iter().any(is_anomaly) {
        let single = (doubts > 1).then(|| readings::mild(history).find(|one| has_no_anomaly(context, one)));
        return single.flatten().or(Some(mildest));
    }
    if let Some(further) = other_meaning(mild).or_else(|| other_start(mild, history, &mut remaining)) {
        return Some(mildest.and(further));
    }
    if first_culprit(results) != first_culprit(&remaining) {
        *results = as_recorded(remaining, history);
    }
    None
}

/// Returns the spelling that explains the anomalies. Failing that, the mildest one gives the results.
fn other_spelling(
    context: Context<'_>,
    spellings: Vec<Reading>,
    results: &mut Vec<CheckResult>,
) -> Option<Reading> {
    for spelling in spellings {
        let respelled = Context { history: &spelling.history, ..context };
        let Ok(mut remaining) = checked(respelled) else { return Some(spelling) };
        if !remaining.iter().any(is_anomaly) {
            return Some(spelling);
        }
        if let Some(further) = granted_doubts(respelled, &mut remaining) {
            return Some(spelling.and(further));
        }
        let note = format!("the values suggest that {}", spelling.assumes);
        anomalies_mut(&mut remaining).for_each(|anomaly| anomaly.witness.because.push(note.clone()));
        *results = as_recorded(remaining, context.history);
    }
    None
}

/// Returns the start of a counter that explains the anomalies. Failing that, the start that explains the most answers gives the results.
fn other_start(context: Context<'_>, recorded: &History, results: &mut Vec<CheckResult>) -> Option<Reading> {
    let mut best: Option<Vec<CheckResult>> = None;
    for reading in readings::with_counter_starts(context.history) {
        let mut remaining = checked(Context { history: &reading.history, ..context }).ok()?;
        if !remaining.iter().any(is_anomaly) {
            return Some(reading);
        }
        if first_culprit(&remaining) > first_culprit(best.as_ref().unwrap_or(results)) {
            let note = format!("the earlier answers suggest that {}", reading.assumes);
            anomalies_mut(&mut remaining).for_each(|anomaly| anomaly.witness.because.push(note.clone()));
            best = Some(remaining);
        }
    }
    best.into_iter().for_each(|best| *results = as_recorded(best, recorded));
    None
}

/// The last operation that the first anomaly blames.
fn first_culprit(results: &[CheckResult]) -> Option<OpId> {
    anomalies(results).next()?.witness.culprits.iter().max().copied()
}

/// Gives the witnesses of another reading the operations as the file has them.
fn as_recorded(mut results: Vec<CheckResult>, history: &History) -> Vec<CheckResult> {
    for call in anomalies_mut(&mut results).flat_map(|anomaly| &mut anomaly.witness.operations) {
        call.clone_from(history.operation(call.id));
    }
    results
}

/// Replaces the results that another reading of the file would change by unknown ones. Their witnesses must be complete.
pub(crate) fn review(context: Context<'_>, results: &mut Vec<CheckResult>, acquittal: Option<Reading>) {
    quote_file(context.history, results);
    if let Some(reading @ Reading { assumes, remedy, .. }) = &acquittal {
        let budget = &context.budget.part(REMARK_TIME);
        let is_valid = is_valid(Context { budget, ..context }, reading);
        let then = if is_valid { "every answer is right" } else { "no answer is known to be wrong" };
        for result in results.iter_mut() {
            let Some(anomaly) = result.verdict.anomalies().first() else { continue };
            let what = format!(
                "whether {assumes}. If so, {then}: {remedy}. Otherwise {NO_DOUBTS} gives this anomaly:"
            );
            let witness = render::anomaly(anomaly);
            let lines = witness.lines().map(|line| Why::EngineCannot { what: line.to_owned() });
            result.verdict = Verdict::Unknown([Why::NotObserved { what }].into_iter().chain(lines).collect());
        }
    }
    if results.iter().any(is_anomaly) {
        tell_of_failures(context, results);
    } else if let Some(what) = doubting(context) {
        results.push(ResultBuilder::new("readings").end("nothing", unknown(what)));
    }
    let findings = Findings {
        any: anomalies(results).next().is_some(),
        phantom: anomalies(results).any(|anomaly| anomaly.kind == AnomalyKind::PhantomValue),
        culprits: anomalies(results).flat_map(|anomaly| anomaly.witness.culprits.iter().copied()).collect(),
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

/// Tells the verdict that the likely initial value would give, if only that value is missing. `check` judges a whole history.
pub(crate) fn verdict_with_start(
    Context { history, options, .. }: Context<'_>,
    problems: &[Problem],
    results: &[CheckResult],
    check: impl FnOnce(&History, &Options) -> CheckReport,
) -> Option<CheckResult> {
    let lacks_something = |result: &CheckResult| matches!(&result.verdict, Verdict::Unknown(whys) if matches!(whys.first(), Some(Why::NotObserved { .. })));
    let is_filled = problems.iter().any(|problem| matches!(problem.kind, ProblemKind::StartsNonEmpty { .. }));
    if results.iter().any(is_anomaly) || !is_filled && !results.iter().any(lacks_something) {
        return None;
    }
    let what = match &readings::likely_starts(history)[..] {
        [] => return None,
        [start] => {
            let flag = readings::flag_for_start(start);
            match check(&history.clone().with_initial(start.clone()), options).verdict {
                Verdict::Valid => format!("with {flag}, the verdict is `valid`"),
                Verdict::Anomaly(found) => {
                    format!("with {flag}, the verdict is `anomaly`: {}", found[0].sentence)
                }
                Verdict::Unknown(_) => return None,
            }
        }
        [one, other, ..] => format!(
            "no single initial value fits, since one register began with {one} and another with {other}; record a first write of each"
        ),
    };
    Some(ResultBuilder::new("start").end("nothing", Verdict::unknown(Why::EngineCannot { what })))
}

fn is_anomaly(result: &CheckResult) -> bool {
    !result.verdict.anomalies().is_empty()
}

fn anomalies(results: &[CheckResult]) -> impl Iterator<Item = &Anomaly> {
    results.iter().flat_map(|result| result.verdict.anomalies())
}

fn anomalies_mut(results: &mut [CheckResult]) -> impl Iterator<Item = &mut Anomaly> {
    results.iter_mut().filter_map(|result| result.verdict.anomalies_mut()).flatten()
}

fn unknown(what: String) -> Verdict {
    Verdict::unknown(Why::NotObserved { what })
}

fn has_no_anomaly(context: Context<'_>, Reading { history, .. }: &Reading) -> bool {
    checked(Context { history, ..context }).is_ok_and(|results| !results.iter().any(is_anomaly))
}

fn is_valid(context: Context<'_>, Reading { history, .. }: &Reading) -> bool {
    lint::check(history, context.options.shared_store).is_empty()
        && problem(history).is_none()
        && lint::too_few(history, context.options.ok_min).is_empty()
        && checked(Context { history, ..context })
            .is_ok_and(|results| results.iter().all(|result| result.verdict.is_valid()))
}

fn other_meaning(context: Context<'_>) -> Option<Reading> {
    readings::likely(context.history)
        .find(|reading| has_no_anomaly(context, reading))
        .or_else(|| readings::possible(context.history).find(|reading| is_valid(context, reading)))
}

/// Adds the file's own words for the operations of each witness that the import has rewritten.
fn quote_file(history: &History, results: &mut [CheckResult]) {
    for Anomaly { witness, .. } in anomalies_mut(results) {
        let originals =
            witness.operations.iter().filter_map(|call| Some((call.id, original(history, call.id)?)));
        let lines =
            originals.rev().take(render::LISTED_MAX).map(|(id, said)| format!("in the file, {id} {said}"));
        witness.because.extend(lines);
    }
}

/// Says so if an anomaly holds only as long as a call that is recorded as `fail` had no effect.
fn tell_of_failures(context: Context<'_>, results: &mut [CheckResult]) {
    if !readings::is_of_tool(context.history) {
        return;
    }
    let budget = &context.budget.part(REMARK_TIME);
    let for_all =
        failures::as_open(context.history).filter(|open| is_valid(Context { budget, ..context }, open));
    for anomaly in anomalies_mut(results) {
        let is_of_failure = matches!(anomaly.kind, AnomalyKind::FailedOpObserved | AnomalyKind::G1a);
        let remedy = for_all.as_ref().map(|open| open.remedy.clone());
        if let Some(remedy) = remedy.or_else(|| is_of_failure.then(failures::remedy_for_all)) {
            anomaly.sentence +=
                &format!("; this rests on a `fail` in the file. If such a call may take effect, {remedy}");
        }
    }
}

/// Describes a stricter reading that is not valid, although the usual one is.
fn doubting(context: Context<'_>) -> Option<String> {
    if readings::are_ruled_out(context.history) {
        return None;
    }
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
        Some(format!(
            "whether {assumes}. If not, pass {NO_DOUBTS}. If so, {remedy}, which shows this: {wrong}"
        ))
    })
}
