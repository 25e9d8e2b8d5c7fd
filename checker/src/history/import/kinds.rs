//! Recognizes histories whose client records what it reads in another form than what it writes, such as rows instead of
//! numbers. To compare them would blame the store. Registers are left out, since they may begin with a value of any kind.

use std::collections::BTreeSet;
use std::fmt;

use memchr::memchr_iter;
use rustc_hash::FxHashMap;
use serde_json::Value;

use super::super::codes::whole;
use super::super::lint::{Problem, ProblemKind};
use super::super::numbers::{exact_text, is_integer};
use super::super::text::triple;
use super::super::{History, Json, Operation};
use super::rewrites::SWITCH;
use crate::workloads::Spec;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum JsonType {
    Number,
    Text,
    Bool,
    /// With the names of its fields.
    Map(Vec<String>),
}

impl fmt::Display for JsonType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            JsonType::Number => "numbers",
            JsonType::Text => "text",
            JsonType::Bool => "booleans",
            JsonType::Map(names) => return write!(f, "maps of {}", names.join(", ")),
        })
    }
}

/// Returns a problem if the values that were written and those that reads found have no kind in common.
pub(crate) fn mismatch(history: &History) -> Option<Problem> {
    if !history.origin().is_foreign() {
        return None;
    }
    let spec = history.spec();
    let operations = || history.operations().iter();
    if matches!(spec, Spec::Register | Spec::Strings) {
        let mut writes =
            operations().filter(|operation| matches!(operation.f.as_str(), "write" | "put")).peekable();
        let is_blank = writes.peek().is_some() && writes.all(|write| write.value.is_null());
        let mut reads = operations().filter(|operation| matches!(operation.f.as_str(), "read" | "get"));
        let found = reads.find_map(|read| kind(&read.answer()?.read())).filter(|_| is_blank)?;
        let kind = ProblemKind::OtherKind { written: "no values".to_owned(), found: found.to_string() };
        return Some(Problem { line: None, kind });
    }
    let written = || operations().filter_map(|operation| kind(&written(spec, operation)?));
    let found = || operations().filter_map(|operation| kind(&found(spec, operation)?));
    // Usually the first two values are of one kind.
    let first = written().next()?;
    if found().any(|kind| kind == first) {
        return None;
    }
    let written = BTreeSet::from_iter(written());
    let found = BTreeSet::from_iter(found());
    let told =
        |kinds: BTreeSet<JsonType>| Vec::from_iter(kinds.iter().map(JsonType::to_string)).join(" and ");
    (!found.is_empty() && written.is_disjoint(&found)).then(|| {
        let kind = ProblemKind::OtherKind { written: told(written), found: told(found) };
        Problem { line: None, kind }
    })
}

/// A quick test for a text that begins like a number, at any depth.
#[inline]
pub(super) fn has_quoted_digits(value: &Json) -> bool {
    let is_number = |text: &[u8]| matches!(text, [b'0'..=b'9' | b'-', ..]);
    match value.text() {
        Some(text) => memchr_iter(b'"', text.as_bytes()).any(|at| is_number(&text.as_bytes()[at + 1..])),
        None => value.as_str().is_some_and(|text| is_number(text.as_bytes())),
    }
}

/// Returns the assumption about a value that the file has both as a number and as a text, if there is one.
pub(super) fn text_for_number(history: &History) -> Option<String> {
    fn add(value: &Value, seen: &mut FxHashMap<i64, bool>) -> Option<i64> {
        match value {
            Value::Array(parts) => parts.iter().find_map(|part| add(part, seen)),
            Value::Object(fields) => fields.values().find_map(|part| add(part, seen)),
            _ => whole(value)
                .filter(|number| *seen.entry(*number).or_insert(value.is_string()) != value.is_string()),
        }
    }
    let mut seen = FxHashMap::default();
    let number = history.operations().iter().find_map(|call| {
        [Some(&call.value), call.answer()].into_iter().flatten().find_map(|value| match &*value.read() {
            // The keys of steps have become texts.
            Value::Array(steps) if call.f == "txn" => steps.iter().find_map(|step| add(&step[2], &mut seen)),
            value => add(value, &mut seen),
        })
    })?;
    Some(format!("texts such as \"{number}\" stand for numbers {SWITCH}"))
}

fn kind(value: &Value) -> Option<JsonType> {
    Some(match value {
        // An element may have its key beside it in one of the two. Other tools compare such lists as they are.
        Value::Null | Value::Array(_) => return None,
        value if whole(value).is_some() => JsonType::Number,
        Value::Number(_) => JsonType::Number,
        Value::String(text) if is_integer(text) || exact_text(text).is_some() => JsonType::Number,
        Value::String(_) => JsonType::Text,
        Value::Bool(_) => JsonType::Bool,
        Value::Object(fields) => JsonType::Map(fields.keys().cloned().collect()),
    })
}

fn written(spec: Spec, operation: &Operation) -> Option<Value> {
    match (spec, operation.f.as_str()) {
        (Spec::Set, "add" | "write")
        | (Spec::Queue | Spec::TotalQueue | Spec::FifoQueue | Spec::UnorderedQueue, "enqueue")
        | (Spec::Stack, "push") => Some(operation.value.read().into_owned()),
        (Spec::Append, "txn") => argument(&operation.value, "\"append\""),
        _ => None,
    }
}

fn found(spec: Spec, operation: &Operation) -> Option<Value> {
    let answer = operation.answer()?;
    match (spec, operation.f.as_str()) {
        (Spec::Queue | Spec::TotalQueue | Spec::FifoQueue | Spec::UnorderedQueue, "dequeue")
        | (Spec::Stack, "pop") => Some(answer.read().into_owned()),
        (Spec::Set, "read") => first(answer),
        (Spec::Append, "txn") => first(&argument(answer, "\"r\"")?.into()),
        _ => None,
    }
}

/// Returns the first element of a list that is not null.
fn first(list: &Json) -> Option<Value> {
    list.parts()?.find(|element| *element != "null").map(|element| Json::from_text(element).into())
}

/// Returns the argument of the first step with this name, if it is not null.
fn argument(txn: &Json, name: &str) -> Option<Value> {
    let steps = txn.parts()?.filter_map(triple);
    let mut arguments = steps.filter(|[step, _, argument]| *step == name && *argument != "null");
    arguments.next().map(|[.., argument]| Json::from_text(argument).into())
}
