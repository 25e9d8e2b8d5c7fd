//! The turns of the `api` workload. An operation returns its own turn, and those that failed operations left behind.

use super::context::{Context, ResultBuilder, not_observed, wrong_value};
use crate::calls::{Call, Candidates, Objection, Turn};
use crate::history::Operation;
use crate::history::lint::Problem;
use crate::verdict::{AnomalyKind, CheckResult, Progress, Verdict, Why};
use std::collections::BTreeSet;

pub(super) const FUNCTION: &str = "calls";

/// Returns `None` if the history has only sessions.
pub(super) fn check(context: Context<'_>) -> Result<Option<CheckResult>, Vec<Problem>> {
    let mut builder = ResultBuilder::new("calls");
    let operations = || context.history.operations().iter().filter(|operation| operation.f == FUNCTION);
    if operations().next().is_none() {
        return Ok(None);
    }
    let mut turns: Vec<(Turn, &Operation)> = Vec::new();
    for (operation, answer) in operations().filter_map(|operation| Some((operation, operation.answer()?))) {
        let own: Vec<Turn> = answer.parse().map_err(|error| wrong_value(operation, error))?;
        turns.extend(own.into_iter().map(|turn| (turn, operation)));
    }
    turns.sort_by_key(|(turn, _)| turn.number);
    let calls = || turns.iter().flat_map(|(turn, _)| &turn.calls);
    let answered = || calls().filter(|call| call.is_answered());
    builder.count("answers", answered().count());
    builder.count("refusals", answered().filter(|call| call.response.is_none()).count());
    builder.count("methods", answered().map(|call| &call.method).collect::<BTreeSet<_>>().len());
    builder.count("unknown outcomes", calls().filter(|call| call.is_in_doubt()).count());
    let has_written = calls().any(|call: &Call| call.writes() && call.response.is_some());
    let evidence =
        if has_written { Verdict::Valid } else { not_observed("a single call that changed the store") };
    Ok(Some(builder.end("replay of possible states", replay(context, &turns).merge(evidence))))
}

fn replay(context: Context<'_>, turns: &[(Turn, &Operation)]) -> Verdict {
    let mut candidates = Candidates::default();
    for (done, (turn, operation)) in (0..).zip(turns) {
        let reached = || Progress { done, of: turns.len() as u64, ..Progress::default() };
        if turn.number != done {
            return not_observed(format!("turn {done} of the calls, on which all later ones depend"));
        }
        if let Err(stop) = context.budget.go_on() {
            return Verdict::unknown(context.budget.why(stop, reached()));
        }
        match candidates.follow(turn) {
            Ok(()) => {}
            Err(Objection::TooManyCandidates) => {
                return Verdict::unknown(Why::Ambiguous { reached: reached() });
            }
            Err(Objection::WrongAnswer(text)) => {
                let sentence = format!("{text}: turn {done}, in {}", context.cite(operation.id));
                return Verdict::of(vec![context.anomaly(
                    AnomalyKind::WrongAnswer,
                    sentence,
                    &[operation.id],
                )]);
            }
        }
    }
    Verdict::Valid
}
