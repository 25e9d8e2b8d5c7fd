//! Expected responses. A pattern is a message in which some values are placeholders.
//!
//! A field that the pattern does not name must have its default value. So every field is compared, unless the reference
//! explicitly accepts [`ANY`] value.

use super::json::{list, number};
use serde_json::{Value, json};

pub(super) const ANY: &str = "<any>";
/// Any value but the default.
pub(super) const SOME: &str = "<some>";

/// A number from `least` to `most`, inclusive.
pub(super) fn between(least: impl Into<Value>, most: impl Into<Value>) -> Value {
    json!({ "<between>": [least.into(), most.into()] })
}

/// A list of these elements in any order. An element must not fit two of the patterns.
pub(super) fn unordered(elements: impl IntoIterator<Item = impl Into<Value>>) -> Value {
    json!({ "<unordered>": Value::from_iter(elements) })
}

pub(super) fn one_of(choices: impl IntoIterator<Item = impl Into<Value>>) -> Value {
    json!({ "<one of>": Value::from_iter(choices) })
}

/// The number if it is known, which 0 is not.
pub(super) fn known(number: impl Into<Value>) -> Value {
    Some(number.into()).filter(|number| *number != 0).unwrap_or(SOME.into())
}

/// Whether a value fits a pattern. Headers are left to [`Facts`](super::facts::Facts).
pub(super) fn fits(pattern: &Value, value: &Value) -> bool {
    match pattern {
        Value::String(text) if text == ANY => true,
        Value::String(text) if text == SOME => !is_default(value),
        Value::Array(patterns) => {
            patterns.len() == list(value).len() && patterns.iter().zip(list(value)).all(|(a, b)| fits(a, b))
        }
        Value::Object(fields) => match fields.iter().next().map(|(name, inner)| (name.as_str(), inner)) {
            Some(("<between>", ends)) => (number(&ends[0])..=number(&ends[1])).contains(&number(value)),
            Some(("<one of>", choices)) => list(choices).iter().any(|choice| fits(choice, value)),
            Some(("<unordered>", patterns)) => {
                let is_present = |pattern| list(value).iter().any(|element| fits(pattern, element));
                list(patterns).len() == list(value).len() && list(patterns).iter().all(is_present)
            }
            _ => {
                let is_expected = |(name, value): (&String, &Value)| {
                    fields.contains_key(name) || name == "header" || is_default(value)
                };
                fields.iter().all(|(name, pattern)| fits(pattern, &value[name]))
                    && value.as_object().into_iter().flatten().all(is_expected)
            }
        },
        _ => pattern == value || is_default(pattern) && is_default(value),
    }
}

fn is_default(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(flag) => !flag,
        Value::Number(_) => number(value) == 0,
        Value::String(text) => text.is_empty(),
        Value::Array(elements) => elements.is_empty(),
        Value::Object(_) => false,
    }
}
