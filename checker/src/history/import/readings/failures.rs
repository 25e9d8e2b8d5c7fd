//! Calls that are recorded as `fail`. Many recorders write that for every exception, also if the store has had the request.

use super::super::hints::{Author, Hints};
use super::super::mapping::{Mapping, Stated, flag, meaning};
use super::super::words::{Named, is_absence, is_mismatch, is_refusal, is_state_of_lock, named};
use super::reading::Reading;
use crate::history::clients::only_reads;
use crate::history::event::OpError;
use crate::history::{History, OpId, Operation, Outcome};

/// As a word of `--map outcome.info`, it stands for all failures.
const FAIL: &str = "fail";

/// The failed calls may have taken effect, unless they were refused.
pub(crate) fn as_open(history: &History) -> Option<Reading> {
    let doubted: Vec<&Operation> =
        history.operations().iter().filter(|call| is_doubted(history, call)).collect();
    let first = &error(doubted.first()?)?.kind;
    let is_shared = doubted.iter().all(|call| error(call).is_some_and(|error| error.kind == *first));
    let word = if is_shared && first != "unknown" && !first.contains('"') { first } else { FAIL };
    let example = if word == FAIL { String::new() } else { format!(" with `{word}`") };
    let mut other = history.clone();
    other.leave_open(&doubted.iter().map(|call| call.id).collect::<Vec<_>>());
    Some(Reading {
        history: other,
        assumes: format!("calls that are recorded as `fail`{example} took effect"),
        remedy: format!("pass {}", flag("outcome.info", word)),
    })
}

/// The flag that leaves the outcome of every failed call open.
pub(crate) fn remedy_for_all() -> String {
    format!("pass {}", flag("outcome.info", FAIL))
}

/// Applies `--map outcome.info` to the errors of failed calls, in any format.
pub(in crate::history::import) fn apply(history: &mut History, mapping: &Mapping) {
    let is_open = |word: &str| meaning(&mapping.outcomes, word) == Some(&Stated::Info);
    if mapping.outcomes.is_empty() {
        return;
    }
    let Hints { author, stated, .. } = Hints::of(history);
    let is_named = |call: &&Operation| {
        error(call).is_some_and(|error| {
            is_open(&error.kind) || is_open(FAIL) && (*author == Author::Tool || is_doubted(history, call))
        })
    };
    let calls = history.operations().iter().filter(|call| !stated.contains(&call.id)).filter(is_named);
    let ids: Vec<OpId> = calls.map(|call| call.id).collect();
    history.leave_open(&ids);
}

fn error(call: &Operation) -> Option<&OpError> {
    match &call.outcome {
        Outcome::Fail { error, .. } => Some(error),
        Outcome::Ok { .. } | Outcome::Info { .. } => None,
    }
}

fn is_doubted(history: &History, call: &Operation) -> bool {
    error(call).is_some_and(|error| !is_answer(call, error))
        && !only_reads(call)
        && !Hints::of(history).stated.contains(&call.id)
}

/// Whether the store itself has refused the call.
fn is_answer(call: &Operation, error: &OpError) -> bool {
    let word = error.kind.trim_start_matches("status ");
    if word == "unknown" && error.text.is_empty() {
        // Jepsen's convention for a condition that did not hold, and for an empty queue.
        return matches!(&*call.f, "cas" | "acquire" | "release" | "transfer" | "dequeue" | "pop");
    }
    let code = word.split(' ').next().and_then(|code| code.parse::<u16>().ok());
    code.is_some_and(|code| (400..500).contains(&code) && code != 408)
        || named(word) == Some(Named::Fail) && !word.eq_ignore_ascii_case(FAIL)
        || is_absence(word, call.key.as_deref().unwrap_or_default())
        || [word, &error.text].into_iter().any(|text| is_refusal(text) || is_mismatch(text))
        || matches!(&*call.f, "acquire" | "release") && is_state_of_lock(word)
}
