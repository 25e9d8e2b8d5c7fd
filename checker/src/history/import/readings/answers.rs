//! Readings of what calls were answered.

use serde_json::Value;

use super::super::hints::{AdditionAnswers, Hints};
use super::super::mapping::flag;
use super::super::words::{Named, named};
use super::reading::Reading;
use crate::history::conventions::Totals;
use crate::history::event::OpError;
use crate::history::json::JsonKind;
use crate::history::{History, Json, Operation, Outcome};
use crate::workloads::Spec;

/// Maximum number of answers that are each taken for a refusal.
const REFUSALS_MAX: usize = 8;

pub(super) fn all(history: &History) -> impl Iterator<Item = Reading> {
    as_nothing(history)
        .chain(as_batches(history))
        .chain(as_decoded(history))
        .chain(as_totals(history))
        .chain(as_acknowledgements(history))
}

/// The answers to a function only tell whether it succeeded, and nothing about the state.
fn as_acknowledgements(history: &History) -> impl Iterator<Item = Reading> {
    let is_uniform = |f: &str| {
        let mut answers =
            history.operations().iter().filter(|call| call.f == f).filter_map(Operation::answer);
        answers.next().is_some_and(|first| answers.all(|answer| answer == first))
    };
    let doubtful = match history.spec() {
        Spec::Register => vec![("delete", is_uniform("delete")), ("getset", is_uniform("getset"))],
        Spec::Mutex | Spec::TryLock => vec![("acquire", !Hints::of(history).names_fences)],
        _ => Vec::new(),
    };
    doubtful.into_iter().filter(|(_, is_doubtful)| *is_doubtful).map(|(f, _)| {
        let mut other = history.clone();
        for operation in other.operations_mut().iter_mut().filter(|operation| operation.f == f) {
            match &mut operation.outcome {
                Outcome::Ok { at, value, .. } if value.as_bool() == Some(false) => {
                    operation.outcome = Outcome::Info { at: Some(*at), error: None };
                }
                Outcome::Ok { value, .. } => *value = Json::default(),
                Outcome::Fail { .. } | Outcome::Info { .. } => {}
            }
            if f == "getset" {
                "write".clone_into(&mut operation.f);
            }
        }
        let (assumes, remedy) = match f {
            "acquire" => ("are no fencing tokens", "leave them out, or else call their field `fence`"),
            "getset" => ("are not the old values", "call the function `write`"),
            _ => ("do not tell if there was a value", "leave them out"),
        };
        Reading {
            history: other,
            assumes: format!("the answers to `{f}` {assumes}"),
            remedy: remedy.to_owned(),
        }
    })
}

/// An answer that no operation wrote means that there was nothing: no such key, or an empty queue.
fn as_nothing(history: &History) -> impl Iterator<Item = Reading> {
    const NOTHINGS: [&str; 7] = ["\"\"", "-1", "0", "404", "false", "{}", "[]"];
    let reads = |operation: &Operation| matches!(operation.f.as_str(), "read" | "get" | "dequeue" | "pop");
    let has_objects = matches!(
        history.spec(),
        Spec::Register
            | Spec::Strings
            | Spec::Queue
            | Spec::TotalQueue
            | Spec::FifoQueue
            | Spec::UnorderedQueue
            | Spec::Stack
    );
    let candidates = NOTHINGS.into_iter().filter(move |_| has_objects);
    let found = candidates.filter(move |nothing| {
        let is_it = |value: &Json| value.to_string() == **nothing;
        let mut all = history.operations().iter();
        all.any(|operation| reads(operation) && operation.answer().is_some_and(is_it))
            && !history
                .operations()
                .iter()
                .any(|operation| !reads(operation) && operation.f != "delete" && is_it(&operation.value))
    });
    found.map(move |nothing| {
        let mut other = history.clone();
        for operation in other.operations_mut().iter_mut().filter(|operation| reads(operation)) {
            if let Outcome::Ok { value, .. } = &mut operation.outcome
                && value.to_string() == nothing
            {
                *value = Json::default();
            }
        }
        Reading {
            history: other,
            assumes: format!("the answer `{nothing}` means that there was nothing"),
            remedy: format!("pass {}", flag("result.absent", nothing)),
        }
    })
}

/// A queue gives out lists with at most one element.
fn as_batches(history: &History) -> impl Iterator<Item = Reading> {
    let takes = |operation: &Operation| matches!(operation.f.as_str(), "dequeue" | "pop");
    let single = |answer: &Json| {
        let mut elements = answer.parts()?;
        let element = elements.next().map(Json::from_text).unwrap_or_default();
        elements.next().is_none().then_some(element)
    };
    let mut taken =
        history.operations().iter().filter(|operation| takes(operation)).filter_map(Operation::answer);
    let is_batched = taken.clone().next().is_some() && taken.all(|answer| single(answer).is_some());
    is_batched
        .then(|| {
            let mut other = history.clone();
            for operation in other.operations_mut().iter_mut().filter(|operation| takes(operation)) {
                if let Outcome::Ok { value, .. } = &mut operation.outcome
                    && let Some(element) = single(value)
                {
                    *value = element;
                }
            }
            Reading {
                history: other,
                assumes: "the lists that came out hold the elements that were put in".to_owned(),
                remedy: "record each element by itself".to_owned(),
            }
        })
        .into_iter()
}

/// An answer to some changes means that they were refused.
pub(super) fn as_refusals(history: &History) -> impl Iterator<Item = Reading> {
    const CHANGES: [&str; 8] = ["write", "put", "append", "enqueue", "push", "delete", "acquire", "release"];
    let changes = |operation: &&Operation| CHANGES.contains(&operation.f.as_str());
    let answers = || history.operations().iter().filter(changes).filter_map(Operation::answer);
    let mut refusals: Vec<Json> = Vec::new();
    for answer in answers() {
        // Other numbers tell revisions, lengths and tokens.
        let may_refuse = match answer.as_str() {
            Some(word) => named(word) != Some(Named::Ok) && !word.bytes().any(|byte| byte.is_ascii_digit()),
            None => answer.as_i64() == Some(0) || counts_nothing(answer),
        };
        if may_refuse && refusals.len() < REFUSALS_MAX && !refusals.contains(answer) {
            refusals.push(answer.clone());
        }
    }
    // An answer to every change tells nothing, and one that was written may be the value before.
    refusals.retain(|refusal| {
        let is_value = history.operations().iter().any(|operation| operation.value == *refusal);
        !is_value
            && answers().any(|answer| answer != refusal && answer.as_i64().is_none_or(|number| number == 1))
    });
    refusals.into_iter().map(move |refusal| {
        let mut other = history.clone();
        for operation in other.operations_mut().iter_mut().filter(|operation| changes(&&**operation)) {
            if let Outcome::Ok { at, value, .. } = &operation.outcome
                && *value == refusal
            {
                let error = OpError { kind: "refused".to_owned(), text: String::new() };
                operation.outcome = Outcome::Fail { at: *at, error };
            }
        }
        Reading {
            history: other,
            assumes: format!("calls that were answered with `{refusal}` were refused"),
            remedy: "record them as `fail`".to_owned(),
        }
    })
}

/// Whether an answer has counts, and all are zero, as in `{"matchedCount": 0}`.
fn counts_nothing(answer: &Json) -> bool {
    let counts = answer.fields().into_iter().flatten().filter_map(|(_, value)| value.parse::<u64>().ok());
    counts.max() == Some(0)
}

/// Reads returned what was written in another encoding: as JSON or Python's bytes in a text, with a line end, in an object,
/// or as another notation of the same number.
fn as_decoded(history: &History) -> impl Iterator<Item = Reading> {
    let is_affected = matches!(history.spec(), Spec::Register | Spec::Strings);
    let mut other = history.clone();
    let mut is_encoded = false;
    let values =
        || history.operations().iter().flat_map(|operation| [Some(&operation.value), operation.answer()]);
    let is_fraction = |value: &Json| value.kind() == JsonKind::Number && value.as_i64().is_none();
    let has_fractions = is_affected && values().flatten().any(is_fraction);
    if is_affected {
        for operation in other.operations_mut().iter_mut() {
            let value = match &mut operation.outcome {
                Outcome::Ok { value, .. } if matches!(operation.f.as_str(), "read" | "get") => value,
                _ => &mut operation.value,
            };
            if let Some(decoded) = decoded(value, has_fractions) {
                *value = decoded;
                is_encoded = true;
            }
        }
    }
    let reading = is_encoded.then(|| Reading {
        history: other,
        assumes: "reads returned what was written in another encoding".to_owned(),
        remedy: "record both in the same form".to_owned(),
    });
    reading.into_iter()
}

/// Returns the content of a value, if it has another form.
fn decoded(value: &Json, has_fractions: bool) -> Option<Json> {
    if let Some(fields) = value.fields() {
        let mut fields = fields.map(|(_, value)| value);
        let inner = Json::from_text(fields.next()?);
        return fields.next().is_none().then(|| decoded(&inner, has_fractions).unwrap_or(inner));
    }
    let text = value.as_str()?;
    let trimmed = text.trim();
    let bytes = trimmed.strip_prefix("b'").and_then(|rest| rest.strip_suffix('\''));
    let content = bytes.unwrap_or(trimmed);
    let parsed = serde_json::from_str::<Value>(content).ok();
    let parsed = parsed.filter(|value| has_fractions || !value.is_number()).map(Json::from);
    parsed.or_else(|| (content != text).then(|| Value::from(content).into()))
}

/// The values of additions are the new totals, and not what was added.
fn as_totals(history: &History) -> impl Iterator<Item = Reading> {
    let is_affected =
        history.spec() == Spec::Counter && Hints::of(history).addition_answers == AdditionAnswers::MayReplace;
    let reading = is_affected.then(|| {
        let mut other = history.clone();
        for operation in other.operations_mut().iter_mut().filter(|operation| operation.f == "add") {
            let Some(total) = operation.value.as_i64() else { continue };
            if let Outcome::Ok { value, .. } = &mut operation.outcome {
                *value = Value::from(total.saturating_abs()).into();
            }
            // The importer has changed the sign of what a decrement subtracts.
            operation.value = Value::from(if total < 0 { -1 } else { 1 }).into();
        }
        Reading {
            history: other.with_scenario("linearizable-counter"),
            assumes: "the values of additions are the new totals".to_owned(),
            remedy: "call their field `result`".to_owned(),
        }
    });
    reading.into_iter()
}

/// Additions that all returned 1 tell the number of changed rows, as databases do, and not the new total.
pub(super) fn as_row_counts(history: &History) -> Option<Reading> {
    let mut totals =
        history.operations().iter().filter_map(|addition| history.conventions.totals.after(addition));
    let is_affected = Hints::of(history).addition_answers < AdditionAnswers::Previous
        && totals.next() == Some(1)
        && totals.all(|total| total == 1);
    is_affected.then(|| {
        let mut other = history.clone();
        other.conventions.totals = Totals::Unknown;
        Reading {
            history: other,
            assumes:
                "additions, which all returned 1, return the number of changed rows and not the new total"
                    .to_owned(),
            remedy: "leave these answers out".to_owned(),
        }
    })
}
