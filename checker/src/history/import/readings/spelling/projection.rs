//! The ways to take a written value out of an answer.

use std::ops::Range;

use serde_json::Value;

/// Maximum depth of a value within an answer.
const DEPTH_MAX: usize = 4;
/// Maximum number of words before a value in a text, and after it.
const WORDS_MAX: usize = 4;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Projection {
    /// The value stands at this path of fields and positions, as in `{"type": "value", "value": 5}`.
    Part(Vec<String>),
    /// The value is an object or a list, and has got these fields or positions.
    Without(Vec<String>),
    /// The value stands between so many words of a text, as in `v5@rev:17`.
    Words { before: usize, after: usize },
}

impl Projection {
    /// Returns the projections of `answer` whose result `is_written`. `example` is one of the written values.
    pub(super) fn all(
        answer: &Value,
        example: &Value,
        is_written: &dyn Fn(&Value) -> bool,
    ) -> Vec<Projection> {
        let mut all = Vec::new();
        if answer.is_string() {
            for before in 0..=WORDS_MAX {
                all.extend((0..=WORDS_MAX).map(|after| Projection::Words { before, after }));
            }
        }
        add_paths(answer, &mut Vec::new(), &mut all);
        let added = parts(answer).into_iter().map(|(name, _)| name);
        all.push(Projection::Without(
            added.filter(|name| part(example, name).is_none_or(Value::is_null)).collect(),
        ));
        all.retain(|projection| projection.apply(answer).is_some_and(|value| is_written(&value)));
        all
    }

    /// Returns `None` if the answer has another shape.
    pub(super) fn apply(&self, answer: &Value) -> Option<Value> {
        match self {
            Projection::Part(path) => path.iter().try_fold(answer, |outer, name| part(outer, name)).cloned(),
            Projection::Without(names) => {
                let mut rest = answer.clone();
                for name in names {
                    match &mut rest {
                        Value::Object(fields) => _ = fields.remove(name)?,
                        Value::Array(parts) => _ = parts.get_mut(name.parse::<usize>().ok()?)?.take(),
                        _ => return None,
                    }
                }
                Some(rest)
            }
            Projection::Words { before, after } => {
                let text = answer.as_str()?;
                let words = words(text);
                let kept = words.get(*before..words.len().checked_sub(*after)?)?;
                Some(text[kept.first()?.start..kept.last()?.end].into())
            }
        }
    }

    /// The number of different values from which the projection is no chance. One text with a surplus may be a damaged value.
    pub(super) fn matches_min(&self) -> usize {
        match self {
            Projection::Part(_) | Projection::Without(_) => 1,
            Projection::Words { .. } => 2,
        }
    }
}

fn add_paths(value: &Value, path: &mut Vec<String>, all: &mut Vec<Projection>) {
    if path.len() == DEPTH_MAX {
        return;
    }
    for (name, inner) in parts(value) {
        path.push(name);
        all.push(Projection::Part(path.clone()));
        add_paths(inner, path, all);
        path.pop();
    }
}

/// The fields of an object, or the positions of a list, with their values.
fn parts(value: &Value) -> Vec<(String, &Value)> {
    match value {
        Value::Object(fields) => fields.iter().map(|(name, inner)| (name.clone(), inner)).collect(),
        Value::Array(parts) => parts.iter().enumerate().map(|(at, inner)| (at.to_string(), inner)).collect(),
        _ => Vec::new(),
    }
}

fn part<'a>(value: &'a Value, name: &str) -> Option<&'a Value> {
    value.get(name).or_else(|| value.get(name.parse::<usize>().ok()?))
}

/// The places of the runs of letters and digits.
fn words(text: &str) -> Vec<Range<usize>> {
    let mut words: Vec<Range<usize>> = Vec::new();
    for (at, letter) in text.char_indices().filter(|(_, letter)| letter.is_alphanumeric()) {
        let end = at + letter.len_utf8();
        match words.last_mut() {
            Some(word) if word.end == at => word.end = end,
            _ => words.push(at..end),
        }
    }
    words
}
