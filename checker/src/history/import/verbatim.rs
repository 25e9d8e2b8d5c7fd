//! The operations for a user's model, which knows their meaning: no workload is guessed, and no value is converted.

use serde_json::Value;

use super::super::event::OpError;
use super::super::{History, Json, Operation, Outcome};
use super::columns::Columns;

/// Returns the input or output in an event: its value, or an object of `value` and the further fields. `call` is the operation
/// that the event completes.
pub(super) fn content(
    mut value: Json,
    result: Option<Box<Json>>,
    further: &mut Vec<(String, String)>,
    call: Option<&Operation>,
) -> Json {
    match result {
        Some(result) if value.is_null() || call.is_some_and(|call| repeats(&value, &call.value)) => {
            value = *result
        }
        Some(result) if !result.is_null() => further.push(("result".to_owned(), result.to_string())),
        Some(_) | None => {}
    }
    if further.is_empty() {
        return value;
    }
    let fields = further.iter().map(|(name, text)| format!("{}:{text},", Value::from(name.as_str())));
    Json::from_parts(format!("{{{}\"value\":{value}}}", fields.collect::<String>()))
}

fn repeats(value: &Json, input: &Json) -> bool {
    value == input || input.read().get("value") == Some(&value.read())
}

/// Names the further fields in the output, because they change the form of the operations.
pub(super) fn describe(history: &mut History, further: &Columns) {
    const NAMED_MAX: usize = 24;
    "unknown".clone_into(&mut history.header.scenario);
    let origin = history.origin_mut();
    "a model judges it".clone_into(&mut origin.workload_reason);
    let names = Vec::from_iter(further.counts().take(NAMED_MAX).map(|(name, _)| name)).join(",");
    if !names.is_empty() {
        let note = format!(
            "the model gets further fields in an object with `value` (--map ignore={names} drops them)"
        );
        origin.assumptions.push(note);
    }
}

/// Restores the events of Jepsen's etcd test of 2014. There, a `cas` fails only if its comparison does.
pub(super) fn restore_log(mut history: History) -> History {
    for operation in history.operations_mut() {
        operation.key = None;
        match &mut operation.outcome {
            Outcome::Ok { at, value, .. } if value.mentions("false") => {
                let error = OpError { kind: "precondition_failed".to_owned(), text: String::new() };
                operation.outcome = Outcome::Fail { at: *at, error };
            }
            Outcome::Ok { value, .. } if operation.f != "read" => value.clone_from(&operation.value),
            _ => {}
        }
    }
    describe(&mut history, &Columns::default());
    history
}
