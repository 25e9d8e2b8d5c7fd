//! Where the calls of each spec have the values that they write and find.

use serde_json::Value;

use crate::history::{History, Operation, Outcome, accesses};
use crate::workloads::Spec;

/// Returns the values and elements that a call may have written, with their keys.
pub(super) fn written(call: &Operation) -> Vec<(String, Value)> {
    let mut all = match call.f.as_str() {
        "enqueue" | "push" | "append" => vec![(key(call), call.value.read().into_owned())],
        _ => accesses::writes(call),
    };
    all.retain(|(_, value)| !value.is_null());
    all
}

/// Returns the values and elements in the answer of a call, with their keys. `None` if answers of this spec are not what was written.
pub(super) fn found(history: &History, call: &Operation) -> Option<Vec<(String, Value)>> {
    use Spec::*;
    let returns_values = match history.spec() {
        Register | MultiRegister | RwRegister | Append | LongFork | Set | GSet | Members | Log | Stack => {
            true
        }
        Strings => call.f != "append",
        spec => spec.is_queue(),
    };
    if !returns_values {
        return None;
    }
    let mut answer = call.answer().map(|answer| answer.read().into_owned());
    let places = answer.iter_mut().flat_map(|answer| places(history, call, answer));
    Some(places.map(|(key, value)| (key, value.take())).collect())
}

/// Replaces the values that [`found`] returns. Returns `None` and changes nothing if `new` does so for one of them.
pub(super) fn change_found(
    history: &History,
    call: &mut Operation,
    new: &dyn Fn(&str, &Value) -> Option<Value>,
) -> Option<()> {
    let Some(mut answer) = call.answer().map(|answer| answer.read().into_owned()) else { return Some(()) };
    for (key, value) in places(history, call, &mut answer) {
        *value = new(&key, value)?;
    }
    if let Outcome::Ok { value, .. } = &mut call.outcome {
        *value = answer.into();
    }
    Some(())
}

/// Returns whether the whole answer of a call is one value.
pub(super) fn is_whole(history: &History, call: &Operation) -> bool {
    let has_elements = matches!(history.spec(), Spec::Set | Spec::GSet | Spec::Members);
    !has_elements && matches!(call.f.as_str(), "read" | "get" | "getset" | "dequeue" | "pop")
}

fn places<'a>(history: &History, call: &Operation, answer: &'a mut Value) -> Vec<(String, &'a mut Value)> {
    let mut places = Vec::new();
    let mut add = |key: String, found: &'a mut Value, has_elements: bool| {
        if has_elements {
            places.extend(found.as_array_mut().into_iter().flatten().map(|element| (key.clone(), element)));
        } else {
            places.push((key, found));
        }
    };
    match call.f.as_str() {
        _ if is_whole(history, call) => add(key(call), answer, false),
        "read" | "drain" => add(key(call), answer, true),
        "txn" => {
            for step in answer.as_array_mut().into_iter().flatten() {
                if let Some([name, Value::String(key), found]) = step.as_array_mut().map(Vec::as_mut_slice)
                    && *name == "r"
                {
                    add(key.clone(), found, history.spec() == Spec::Append);
                }
            }
        }
        _ => {}
    }
    places.retain(|(_, value)| !value.is_null() && **value != "");
    places
}

fn key(call: &Operation) -> String {
    call.key.clone().unwrap_or_default()
}
