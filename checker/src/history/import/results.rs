//! Finds out from all answers to a function what they mean: they may repeat the argument, or be yes and no as numbers.

use serde_json::Value;

use super::super::conventions::answered;
use super::super::event::OpError;
use super::super::{Json, OpId, Operation, Outcome};
use super::hints::Hints;
use super::line::tells_more;
use super::words::{Named, named};
use crate::workloads::Spec;

/// Converts the answers of normalized operations to the form that the decoders of a workload expect.
pub(super) fn settle(operations: &mut [Operation], spec: Spec, hints: &mut Hints) {
    if spec.is_counter() {
        sign_repeated_amounts(operations);
    }
    if !hints.has_exact_values {
        hints.rewrites.watch(operations, |operations| {
            operations.iter_mut().for_each(|operation| take_refusal(operation, spec));
            read_results(operations, spec);
        });
    }
}

/// The answer to a decrement may repeat its amount, which lacks the sign that the function implies. Any other answer stays as it is.
fn sign_repeated_amounts(operations: &mut [Operation]) {
    if operations
        .iter()
        .filter_map(answered)
        .all(|(amount, answer)| answer == amount || Some(answer) == amount.checked_abs())
    {
        for call in operations.iter_mut().filter(|call| answered(call).is_some()) {
            if let Outcome::Ok { value, .. } = &mut call.outcome {
                value.clone_from(&call.value);
            }
        }
    }
}

/// A change that was answered `false` was refused. What that means for the store depends on the function.
fn take_refusal(operation: &mut Operation, spec: Spec) {
    /// Marks the converted answers, which may mean something else if the user names another workload.
    const ANSWERED: &str = "answered false";
    if let Outcome::Fail { at, error } | Outcome::Info { at: Some(at), error: Some(error) } =
        &operation.outcome
        && error.text == ANSWERED
    {
        operation.outcome = Outcome::Ok { at: *at, value: Value::from(false).into(), rev: None };
    }
    let Outcome::Ok { at, value, .. } = &operation.outcome else { return };
    if value.as_bool() != Some(false) || operation.value.as_bool() == Some(false) {
        return;
    }
    let at = *at;
    let error = OpError { kind: "refused".to_owned(), text: ANSWERED.to_owned() };
    match operation.f.as_str() {
        "acquire" | "release" if matches!(spec, Spec::Mutex | Spec::TryLock) => {
            operation.outcome = Outcome::Fail { at, error }
        }
        "enqueue" | "push" | "transfer" => operation.outcome = Outcome::Fail { at, error },
        "delete" if spec == Spec::Register => {}
        // `false` may also mean that the value was there before.
        "write" | "put" | "delete" | "add" | "append" if !matches!(spec, Spec::Members | Spec::Log) => {
            operation.outcome = Outcome::Info { at: Some(at), error: Some(error) };
        }
        _ => {}
    }
}

fn read_results(operations: &mut [Operation], spec: Spec) {
    match spec {
        Spec::Log if all_repeat(operations, "append") => change(operations, "append", |_| Json::default()),
        Spec::Members => {
            for f in ["add", "remove", "contains"] {
                // Beside `true` and `false`, a number repeats the argument.
                let has_flags = answers(operations, f).any(|(_, answer)| answer.as_bool().is_some());
                if f == "contains" || !has_flags && !all_repeat(operations, f) {
                    read_flags(operations, f);
                }
            }
        }
        Spec::Register => {
            if all_repeat(operations, "getset") && answers(operations, "getset").next().is_some() {
                let writes = operations.iter_mut().filter(|operation| operation.f == "getset");
                writes.for_each(|write| "write".clone_into(&mut write.f));
            }
            // A 0 may also be the old value, and if it is the only answer, a status.
            if answers(operations, "delete").any(|(_, answer)| answer.as_i64() == Some(1))
                && !all_repeat(operations, "delete")
                && !operations.iter().any(writes_zero)
            {
                read_flags(operations, "delete");
            }
        }
        _ => {}
    }
}

/// Returns the calls of a function that were answered with something.
fn answers<'a>(operations: &'a [Operation], f: &'a str) -> impl Iterator<Item = (&'a Operation, &'a Json)> {
    let calls = operations.iter().filter(move |operation| operation.f == f);
    calls.filter_map(|call| Some((call, call.answer().filter(|answer| !answer.is_null())?)))
}

/// Returns whether each successful call of a function was answered with its argument, or with a word for success.
fn all_repeat(operations: &[Operation], f: &str) -> bool {
    let is_word = |answer: &Json| answer.as_str().is_some_and(|word| named(word) == Some(Named::Ok));
    let mut calls = operations.iter().filter(|operation| operation.f == f);
    calls.all(|call| call.answer().is_none_or(|answer| *answer == call.value || is_word(answer)))
}

pub(super) fn writes_zero(operation: &Operation) -> bool {
    let new = operation.value.parts().and_then(Iterator::last);
    operation.value.as_i64() == Some(0) || operation.f == "cas" && new == Some("0")
}

/// Converts the answers 1 and 0, as Redis and SQL give them, unless there are other numbers too.
fn read_flags(operations: &mut [Operation], f: &str) {
    if answers(operations, f).filter_map(|(_, answer)| answer.as_i64()).all(|number| matches!(number, 0 | 1))
    {
        change(operations, f, |answer| {
            answer.as_i64().map_or(answer, |number| Value::from(number == 1).into())
        });
    }
}

fn change(operations: &mut [Operation], f: &str, new: impl Fn(Json) -> Json) {
    for operation in operations.iter_mut().filter(|operation| operation.f == f) {
        if let Outcome::Ok { value, .. } = &mut operation.outcome {
            *value = new(std::mem::take(value));
        }
    }
}

/// The reads of a log whose answer has only their offset, in a file that has results in a field of their own.
#[derive(Default)]
pub(super) struct Offsets {
    has_results: bool,
    /// With whether the read has a result, which is null.
    repeated: Vec<(OpId, bool)>,
}

impl Offsets {
    /// Notes the value and the result of a call that succeeded.
    pub(super) fn note(&mut self, call: &Operation, value: &Json, result: Option<&Json>) {
        if !matches!(call.f.as_str(), "read" | "append") || value.is_null() {
            return;
        }
        match result.filter(|result| !result.is_null()) {
            Some(result) => self.has_results |= tells_more(result),
            None if call.f == "read" && value.as_i64().is_some() && *value == call.value => {
                self.repeated.push((call.id, result.is_some()))
            }
            None => {}
        }
    }

    /// Records that these reads found nothing.
    pub(super) fn clear_answers(&self, operations: &mut [Operation], has_appends: bool) {
        for (id, _) in self.repeated.iter().filter(|(_, is_null)| self.has_results || *is_null && has_appends)
        {
            if let Outcome::Ok { value, .. } = &mut operations[id.index()].outcome {
                *value = Json::default();
            }
        }
    }
}
