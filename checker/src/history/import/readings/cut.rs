//! The reading that a last line without an end was cut off.

use std::collections::BTreeSet;

use serde_json::Value;

use super::super::hints::Hints;
use super::reading::Reading;
use crate::history::text::plain;
use crate::history::{History, Json, Operation, Outcome};

/// This is not the usual reading, since many editors and scripts write no line end after a whole line.
pub(super) fn as_open(history: &History) -> Option<Reading> {
    let cut = &Hints::of(history).cut;
    let first = cut.first()?;
    let mut other = history.clone();
    for id in cut {
        let call = &mut other.operations_mut()[id.index()];
        call.outcome = Outcome::Info { at: None, error: None };
        if let Some(value) = whole_value(history, call) {
            call.value = value;
        }
    }
    Some(Reading {
        history: other,
        assumes: format!("the last line, with {first}, was cut off, since it has no line end"),
        remedy: "complete or delete that line".to_owned(),
    })
}

/// Returns a value that was read and never written, and that begins like the argument of the cut call.
fn whole_value(history: &History, cut: &Operation) -> Option<Json> {
    let text =
        |value: &Json| if value.is_null() { String::new() } else { plain(&value.to_string()).into_owned() };
    let begin = text(&cut.value);
    let calls = || history.operations().iter().filter(|call| call.key == cut.key && call.id != cut.id);
    let is_read = |call: &Operation| matches!(call.f.as_str(), "read" | "get" | "dequeue" | "pop" | "drain");
    if is_read(cut) {
        return None;
    }
    let written: BTreeSet<String> =
        calls().filter(|call| !is_read(call)).map(|call| text(&call.value)).collect();
    let answers = calls().filter(|call| is_read(call)).filter_map(Operation::answer);
    let mut found = answers.flat_map(|answer| match answer.read().into_owned() {
        Value::Array(elements) => elements,
        value => vec![value],
    });
    let is_whole = |text: String| !text.is_empty() && text.starts_with(&begin) && !written.contains(&text);
    found.find(|value| is_whole(text(&value.clone().into()))).map(Json::from)
}
