//! Decodes `read`, `write`, `cas`, `getset` and `delete` by key.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::{Answered, Decoded, Refusal, Start, Typed, decode, read, unknown, wrong};
use crate::history::lint::ProblemKind;
use crate::history::{History, Operation};
use crate::linearizability::Call;
use crate::spec::register::{Action, Found, RegisterOp};

/// Decodes a history of the `register` workload.
pub fn register(history: &History) -> Decoded<RegisterOp> {
    register_from(history).0
}

/// Like [`register`], with the registers' initial value; `None` if they are initially absent.
pub(crate) fn register_from(history: &History) -> (Decoded<RegisterOp>, Option<i64>) {
    let bare = history.conventions().bare_reads;
    Start::of(history).decode(|start| {
        let mut keys: FxHashMap<String, Arc<str>> = FxHashMap::default();
        let mut decoded = decode(history, |operation, asked, answered| {
            let name = operation.key.as_deref().ok_or_else(|| wrong(operation, "has no key"))?;
            let key = match keys.get(name) {
                Some(key) => key.clone(),
                None => keys.entry(name.to_owned()).or_insert_with(|| Arc::from(name)).clone(),
            };
            typed(operation, asked, &answered, key, &mut Values { start, bare })
        });
        let refusal = |call: &Call<RegisterOp>| {
            Some(Call { op: refusal_op(history.operation(call.id), &call.op, start)?, ..*call })
        };
        let refusals: Vec<Call<RegisterOp>> = decoded.failed.iter().filter_map(refusal).collect();
        if !refusals.is_empty() {
            decoded.calls.extend(refusals);
            decoded.calls.sort_by_key(|call| call.id);
        }
        decoded
    })
}

/// Returns what the error of a failed operation says about its register, if anything. `op` is its request.
pub(crate) fn refusal_op(operation: &Operation, op: &RegisterOp, start: &Start) -> Option<RegisterOp> {
    let action = match (Refusal::of(operation)?, &op.action) {
        (Refusal::PreconditionFailed, &Action::Cas { old, new, .. }) => {
            Action::Cas { old, new, swapped: Some(false), rev: None }
        }
        (Refusal::KeyDoesNotExist, Action::Cas { .. }) => absent(start),
        (Refusal::KeyDoesNotExist, _) if operation.f == "delete" => absent(start),
        // An argument may ask for a serializable read.
        (Refusal::KeyDoesNotExist, Action::Read(_)) if operation.value.is_null() => absent(start),
        _ => return None,
    };
    Some(RegisterOp { key: op.key.clone(), action })
}

fn absent(start: &Start) -> Action {
    Action::Read(start.found(&Value::Null).map(|value| Found { value, mod_revision: None, version: None }))
}

/// Decodes one operation on a register; `None` for a serializable read, which need not be linearizable. `start` must be
/// the same for all operations of a history.
///
/// # Errors
/// The reason if the operation does not fit the workload.
pub(crate) fn register_op(
    operation: &Operation,
    start: &mut Start,
) -> Result<Option<RegisterOp>, ProblemKind> {
    let name = operation.key.as_deref().ok_or_else(|| wrong(operation, "has no key"))?;
    let values = &mut Values { start, bare: false };
    let Typed { op, serializable } =
        read(operation, |asked, answered| typed(operation, asked, &answered, Arc::from(name), values))?;
    Ok((!serializable).then_some(op))
}

struct Values<'a> {
    start: &'a mut Start,
    /// Whether a response is the value itself, of any type.
    bare: bool,
}

fn typed(
    operation: &Operation,
    asked: &Value,
    answered: &Answered<'_>,
    key: Arc<str>,
    values: &mut Values<'_>,
) -> Result<Typed<RegisterOp>, ProblemKind> {
    let reads = matches!(operation.f.as_str(), "read" | "get");
    let action = match operation.f.as_str() {
        "read" | "get" => found(operation, answered, values)?,
        "write" | "put" => Action::Write { value: values.start.wrote(asked), rev: rev(answered) },
        "getset" => match *answered {
            Answered::Ok { value, rev } => Action::Cas {
                old: values.start.found(value),
                new: values.start.wrote(asked),
                swapped: Some(true),
                rev,
            },
            Answered::No => Action::Write { value: values.start.wrote(asked), rev: None },
        },
        "delete" if matches!(answered, Answered::Ok { value: Value::Bool(false), .. }) => {
            absent(values.start)
        }
        // An absent register reads as null, so a deletion is a write of null.
        "delete" => Action::Write { value: values.start.wrote(&Value::Null), rev: rev(answered) },
        "cas" => cas(operation, asked, answered, values.start)?,
        _ => return Err(unknown(operation)),
    };
    let serializable = reads && !values.bare && asks_serializable(operation, asked)?;
    Ok(Typed { op: RegisterOp { key, action }, serializable })
}

/// Returns whether the argument of a read allows a stale response.
pub(super) fn asks_serializable(operation: &Operation, asked: &Value) -> Result<bool, ProblemKind> {
    match asked {
        Value::Null => Ok(false),
        Value::Object(fields) => match fields.get("serializable") {
            None => Ok(false),
            Some(Value::Bool(serializable)) => Ok(*serializable),
            Some(other) => Err(wrong(operation, format!("`serializable` is {other}, not a boolean"))),
        },
        other => Err(wrong(operation, format!("a read takes nothing or an object, not {other}"))),
    }
}

fn found(operation: &Operation, answered: &Answered<'_>, values: &Values<'_>) -> Result<Action, ProblemKind> {
    let Answered::Ok { value, .. } = answered else { return Ok(Action::Read(None)) };
    let found = match value {
        Value::Object(fields) if !values.bare => {
            let field = |name| fields.get(name).map(|value| number(operation, value)).transpose();
            let value = fields.get("value").ok_or_else(|| wrong(operation, "the answer has no `value`"))?;
            let (mod_revision, version) = (field("mod_revision")?, field("version")?);
            values.start.found(value).map(|value| Found { value, mod_revision, version })
        }
        value => values.start.found(value).map(|value| Found { value, mod_revision: None, version: None }),
    };
    Ok(Action::Read(found))
}

fn cas(
    operation: &Operation,
    asked: &Value,
    answered: &Answered<'_>,
    start: &mut Start,
) -> Result<Action, ProblemKind> {
    let Some([old, new]) = asked.as_array().map(Vec::as_slice) else {
        return Err(wrong(
            operation,
            format!("a cas takes [old, new], or the fields `expected` and `new`, not {asked}"),
        ));
    };
    let (old, new) = (start.found(old), start.wrote(new));
    let swapped = match answered {
        Answered::No => None,
        Answered::Ok { value: Value::Bool(swapped), .. } => Some(*swapped),
        Answered::Ok { value, .. } => match value.get("swapped") {
            Some(Value::Bool(swapped)) => Some(*swapped),
            Some(_) | None => {
                return Err(wrong(operation, format!("a cas answers {{\"swapped\": bool}}, not {value}")));
            }
        },
    };
    // The response to a failed swap has the revision of the store, not of this register.
    let rev = if swapped == Some(true) { rev(answered) } else { None };
    Ok(Action::Cas { old, new, swapped, rev })
}

fn rev(answered: &Answered<'_>) -> Option<i64> {
    match answered {
        Answered::Ok { rev, .. } => *rev,
        Answered::No => None,
    }
}

fn number(operation: &Operation, value: &Value) -> Result<i64, ProblemKind> {
    value.as_i64().ok_or_else(|| wrong(operation, format!("{value} is not a whole number of 64 bits")))
}
