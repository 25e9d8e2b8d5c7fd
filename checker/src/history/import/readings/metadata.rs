//! Readings in which the store has added something to each value, such as an id or a version.

use std::collections::BTreeSet;

use serde_json::Value;

use super::reading::Reading;
use crate::history::{History, Operation, Outcome};
use crate::workloads::Spec;

/// Maximum number of parts of an answer that are each taken for the value.
const PARTS_MAX: usize = 8;

pub(super) fn all(history: &History) -> impl Iterator<Item = Reading> {
    let operations =
        if matches!(history.spec(), Spec::Register | Spec::Strings) { history.operations() } else { &[] };
    let calls = || operations.iter();
    let writes = calls().filter(|call| matches!(call.f.as_str(), "write" | "put"));
    let written: BTreeSet<String> = writes.flat_map(|write| part_names(&write.value.read())).collect();
    let answers =
        calls().filter(|call| is_read(call)).filter_map(Operation::answer).filter(|answer| !answer.is_null());
    // A part that only some answers have may be damage.
    let common = answers.map(|answer| part_names(&answer.read())).reduce(|one, other| &one & &other);
    let added = &common.unwrap_or_default() - &written;
    let are_written_whole = written.is_empty();
    let without_added = (!are_written_whole && !added.is_empty()).then(|| {
        reading(history, &|mut answer| {
            for name in &added {
                take_part(&mut answer, name);
            }
            answer
        })
    });
    let candidates = added.into_iter().take(if are_written_whole { PARTS_MAX } else { 0 });
    let single = candidates
        .map(|name| reading(history, &|mut answer| take_part(&mut answer, &name).unwrap_or_default()));
    without_added.into_iter().chain(single)
}

fn is_read(call: &Operation) -> bool {
    matches!(call.f.as_str(), "read" | "get")
}

/// The fields of an object, or the positions of a list that are not null.
fn part_names(value: &Value) -> BTreeSet<String> {
    match value {
        Value::Object(fields) => fields.keys().cloned().collect(),
        Value::Array(parts) => {
            (0..parts.len()).filter(|at| !parts[*at].is_null()).map(|at| at.to_string()).collect()
        }
        _ => BTreeSet::new(),
    }
}

fn take_part(value: &mut Value, name: &str) -> Option<Value> {
    match value {
        Value::Object(fields) => fields.remove(name),
        Value::Array(parts) => parts.get_mut(name.parse::<usize>().ok()?).map(Value::take),
        _ => None,
    }
}

fn reading(history: &History, value_of: &dyn Fn(Value) -> Value) -> Reading {
    let mut other = history.clone();
    for read in other.operations_mut().iter_mut().filter(|call| is_read(call)) {
        if let Outcome::Ok { value, .. } = &mut read.outcome {
            *value = value_of(std::mem::take(value).into()).into();
        }
    }
    Reading {
        history: other,
        assumes: "the store adds metadata, such as an id or a version, to each value that is read".to_owned(),
        remedy: "record only the value".to_owned(),
    }
}
