//! Decodes queues, stacks, locks, sets by element, logs, strings, and registers with operations on several of
//! them. Without a key there is a single object.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::{Answered, Decoded, Start, Typed, decode, unknown, wrong};
use crate::history::codes::whole;
use crate::history::lint::ProblemKind;
use crate::history::{History, OpId, Operation, Outcome};
use crate::linearizability::Call;
use crate::spec::log::{LogAction, LogOp};
use crate::spec::members::{MembersAction, MembersOp};
use crate::spec::multi_register::{MultiRegisterOp, MultiRegisterStep};
use crate::spec::mutex::{MutexAction, MutexOp};
use crate::spec::queue::{QueueAction, QueueOp};
use crate::spec::strings::{StringAction, StringOp};

pub(super) fn op<Op>(op: Op) -> Result<Typed<Op>, ProblemKind> {
    Ok(Typed { op, serializable: false })
}

pub(super) fn key(operation: &Operation) -> Arc<str> {
    Arc::from(operation.key.as_deref().unwrap_or_default())
}

/// Decodes a history of queues or stacks: `enqueue` or `push`; `dequeue` or `pop`, which return `null` or fail with
/// `empty` if the queue was empty; and `drain`, which takes single elements until the queue is empty.
pub fn queue(history: &History) -> Decoded<QueueOp> {
    let codes = history.codes();
    let mut drained: FxHashMap<OpId, Vec<i64>> = FxHashMap::default();
    let mut decoded = decode(history, |operation, asked, answered| {
        let action = match (operation.f.as_str(), answered) {
            ("enqueue" | "push", _) if asked.is_null() => return Err(null_element(operation)),
            ("enqueue" | "push", _) => QueueAction::Put(codes.number(asked)),
            ("dequeue" | "pop" | "drain", Answered::No) if found_empty(operation) => QueueAction::Take(None),
            ("dequeue" | "pop" | "drain", Answered::No) => QueueAction::TakeUnknown,
            ("dequeue" | "pop" | "drain", Answered::Ok { value: Value::Null, .. }) => QueueAction::Take(None),
            ("dequeue" | "pop", Answered::Ok { value, .. }) => QueueAction::Take(Some(codes.number(value))),
            ("drain", Answered::Ok { value: Value::Array(elements), .. }) => {
                drained.insert(operation.id, elements.iter().map(|element| codes.number(element)).collect());
                QueueAction::Take(None)
            }
            ("drain", Answered::Ok { value, .. }) => {
                return Err(wrong(
                    operation,
                    format!("a drain answers the elements that it took, not {value}"),
                ));
            }
            _ => return Err(unknown(operation)),
        };
        op(QueueOp { key: key(operation), action })
    });
    let (emptied, failed): (Vec<_>, Vec<_>) =
        decoded.failed.into_iter().partition(|call| call.op.action == QueueAction::Take(None));
    decoded.failed = failed;
    if !emptied.is_empty() {
        decoded.calls.extend(emptied);
        decoded.calls.sort_by_key(|call| call.invoked);
    }
    if !drained.is_empty() {
        decoded.calls = expand(decoded.calls, &drained);
    }
    decoded
}

fn null_element(operation: &Operation) -> ProblemKind {
    wrong(operation, "the element is missing or null, which is the answer if there is no element")
}

/// Returns whether an operation failed because the queue was empty, according to its error.
pub(crate) fn found_empty(operation: &Operation) -> bool {
    const WORDS: [&str; 6] = ["empty", "exhausted", "eagain", "none", "nothing", "notfound"];
    const PHRASES: [&str; 6] = ["not found", "no message", "no element", "no item", "no job", "no more"];
    let Outcome::Fail { error, .. } = &operation.outcome else { return false };
    // These kinds of errors say that the queue was not asked, whatever their text is.
    if matches!(error.kind.as_str(), "unavailable" | "node_not_found" | "abort" | "txn_conflict") {
        return false;
    }
    let text = format!("{} {}", error.kind, error.text).to_ascii_lowercase();
    let words: Vec<&str> =
        text.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty()).collect();
    words.iter().any(|word| WORDS.contains(word))
        || PHRASES.iter().any(|phrase| words.join(" ").contains(phrase))
}

/// Replaces each drain by single takes between its call and its response.
fn expand(calls: Vec<Call<QueueOp>>, drained: &FxHashMap<OpId, Vec<i64>>) -> Vec<Call<QueueOp>> {
    // Make room for two positions per element between any two events.
    let most = drained.values().map(Vec::len).max().unwrap_or(0) as u64;
    let room = 2 * (most + 1);
    let mut expanded = Vec::new();
    for call in calls {
        let alone = call.returned == Some(call.invoked + 1);
        let (from, to) = (call.invoked * room, call.returned.map(|at| at * room));
        let Some(elements) = drained.get(&call.id) else {
            expanded.push(Call { invoked: from, returned: to, ..call });
            continue;
        };
        let actions = elements.iter().map(|element| QueueAction::Take(Some(*element)));
        for (at, action) in (0..).zip(actions.chain([QueueAction::Take(None)])) {
            // If other events lie in between, the order of the single takes within the drain is unknown.
            let (invoked, returned) =
                if alone { (from + 2 * at, Some(from + 2 * at + 1)) } else { (from, to) };
            let op = QueueOp { key: call.op.key.clone(), action };
            expanded.push(Call { id: call.id, op, invoked, returned });
        }
    }
    expanded
}

/// Decodes a history of locks: `acquire` and `release`.
pub fn mutex(history: &History) -> Decoded<MutexOp> {
    decode(history, |operation, _, _| {
        let action = match operation.f.as_str() {
            "acquire" => MutexAction::Acquire,
            "release" => MutexAction::Release,
            _ => return Err(unknown(operation)),
        };
        op(MutexOp { key: key(operation), action })
    })
}

/// Decodes a history of sets by element: `add` and `remove`, which may return whether they changed the set, and
/// `contains`.
pub fn members(history: &History) -> Decoded<MembersOp> {
    let codes = history.codes();
    decode(history, |operation, asked, answered| {
        let action = members_action(operation, asked, answered)?;
        op(MembersOp { element: member(&key(operation), codes.number(asked)), action })
    })
}

/// Returns the name of an element of a set. A number has no slash, so no two elements share a name.
pub(super) fn member(set: &str, element: i64) -> String {
    if set.is_empty() { element.to_string() } else { format!("{set}/{element}") }
}

pub(super) fn members_action(
    operation: &Operation,
    asked: &Value,
    answered: Answered<'_>,
) -> Result<MembersAction, ProblemKind> {
    let changed = match answered {
        Answered::Ok { value: Value::Bool(changed), .. } => Some(*changed),
        Answered::Ok { value: Value::Null | Value::Number(_), .. } | Answered::No => None,
        // Some clients repeat the argument.
        Answered::Ok { value, .. } if value == asked => None,
        Answered::Ok { value, .. } => {
            return Err(wrong(operation, format!("the answer is true, false or nothing, not {value}")));
        }
    };
    Ok(match (operation.f.as_str(), changed) {
        ("add", changed) => MembersAction::Add(changed),
        ("remove", changed) => MembersAction::Remove(changed),
        ("contains", Some(found)) => MembersAction::Contains(found),
        ("contains", None) if !operation.is_ok() => MembersAction::Contains(false),
        ("contains", None) => return Err(wrong(operation, "`contains` answers true or false")),
        _ => return Err(unknown(operation)),
    })
}

/// Decodes a history of logs. `append` takes an element and returns its offset or nothing; `read` takes an offset and
/// returns the element or `null`.
pub fn log(history: &History) -> Decoded<LogOp> {
    let offset = |operation: &Operation, value: &Value| {
        let offset = whole(value).and_then(|offset| u64::try_from(offset).ok());
        offset.ok_or_else(|| wrong(operation, format!("{value} is no offset, which counts from 0")))
    };
    let codes = history.codes();
    decode(history, |operation, asked, answered| {
        let answer = match answered {
            Answered::Ok { value: Value::Null, .. } | Answered::No => None,
            Answered::Ok { value, .. } => Some(value),
        };
        let action = match operation.f.as_str() {
            "append" if asked.is_null() => return Err(null_element(operation)),
            "append" => LogAction::Append {
                element: codes.number(asked),
                offset: answer.map(|answer| offset(operation, answer)).transpose()?,
            },
            "read" => LogAction::Read {
                offset: offset(operation, asked)?,
                found: answer.map(|answer| codes.number(answer)),
            },
            _ => return Err(unknown(operation)),
        };
        op(LogOp { key: key(operation), action })
    })
}

/// Decodes a history of strings: `get`, `put`, `append`.
pub fn strings(history: &History) -> Decoded<StringOp> {
    let text = |operation: &Operation, value: &Value| match value {
        Value::String(text) => Ok(text.clone()),
        Value::Number(number) => Ok(number.to_string()),
        Value::Null => Ok(String::new()),
        other => Err(wrong(operation, format!("{other} is not text"))),
    };
    decode(history, |operation, asked, answered| {
        let action = match (operation.f.as_str(), answered) {
            ("get", Answered::Ok { value, .. }) => StringAction::Get(text(operation, value)?),
            ("get", Answered::No) => StringAction::Get(String::new()),
            ("put", _) => StringAction::Put(text(operation, asked)?),
            ("append", _) => StringAction::Append(text(operation, asked)?),
            _ => return Err(unknown(operation)),
        };
        op(StringOp { key: key(operation), action })
    })
}

/// Decodes a history of transactions with reads `["r", key, found]` and writes `["w", key, value]`.
pub fn multi_register(history: &History) -> Decoded<MultiRegisterOp> {
    multi_register_from(history).0
}

/// Like [`multi_register`], with the registers' initial value; `None` if they are initially absent or the value is
/// unknown.
pub(crate) fn multi_register_from(history: &History) -> (Decoded<MultiRegisterOp>, Option<i64>) {
    Start::of(history).decode(|start| {
        decode(history, |operation, asked, answered| {
            let steps = match answered {
                Answered::Ok { value, .. } if value.is_array() => {
                    repeats_steps(operation, asked, value)?;
                    value
                }
                Answered::Ok { value, .. } if asked.as_array().into_iter().flatten().any(is_open_read) => {
                    return Err(wrong(
                        operation,
                        format!("a transaction answers its steps with the values read, not {value}"),
                    ));
                }
                Answered::Ok { .. } | Answered::No => asked,
            };
            let steps =
                steps.as_array().ok_or_else(|| wrong(operation, "a transaction is an array of steps"))?;
            let answered = operation.is_ok();
            let steps: Result<_, _> =
                steps.iter().map(|step| register_step(operation, step, answered, start)).collect();
            op(MultiRegisterOp(steps?))
        })
    })
}

fn is_open_read(step: &Value) -> bool {
    step[0] == "r" && step[2].is_null()
}

/// Requires that the answer to a transaction has the steps of its request, if the request has steps.
pub(crate) fn repeats_steps(operation: &Operation, asked: &Value, answer: &Value) -> Result<(), ProblemKind> {
    let (Some(steps), Some(answered)) = (asked.as_array(), answer.as_array()) else { return Ok(()) };
    let is_same = |(step, answered): (&Value, &Value)| {
        step == answered || step[0] == "r" && answered[0] == "r" && step[1] == answered[1]
    };
    if !steps.iter().all(Value::is_array)
        || steps.len() == answered.len() && steps.iter().zip(answered).all(is_same)
    {
        return Ok(());
    }
    Err(wrong(operation, format!("the answer {answer} has other steps than the request {asked}")))
}

fn register_step(
    operation: &Operation,
    step: &Value,
    answered: bool,
    start: &mut Start,
) -> Result<MultiRegisterStep, ProblemKind> {
    match step.as_array().map(Vec::as_slice) {
        Some([Value::String(name), Value::String(key), value]) if name == "w" => {
            let key = Arc::from(key.as_str());
            Ok(MultiRegisterStep::Write { key, value: start.wrote(value) })
        }
        Some([Value::String(name), Value::String(key), value]) if name == "r" => {
            let key = Arc::from(key.as_str());
            Ok(MultiRegisterStep::Read { key, found: answered.then(|| start.found(value)) })
        }
        Some(_) | None => {
            Err(wrong(operation, format!("a step is [\"r\" or \"w\", key, value], not {step}")))
        }
    }
}
