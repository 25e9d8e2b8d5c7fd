//! Compares a wrong answer with a state of the model, if both are lists. A witness cuts long texts off, which may hide the
//! elements that matter.

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::steps::State;
use crate::history::Operation;
use crate::render::{listed_briefly, plain};

/// The elements in which an answer differs from the most similar state.
#[derive(Default)]
pub(super) struct Difference {
    missing: Vec<String>,
    surplus: Vec<String>,
}

/// Returns the elements of a list, or of the only list in an object.
fn elements(value: &Value) -> Option<Vec<String>> {
    let fields = value.as_object().into_iter().flat_map(|fields| fields.values());
    let mut lists = fields.chain([value]).filter_map(Value::as_array);
    lists.next().filter(|_| lists.next().is_none()).map(|list| list.iter().map(plain).collect())
}

/// The library for Python sends a state as its `repr`, such as `frozenset({'a', 'b'})`.
fn elements_of_state(state: &Value) -> Option<Vec<String>> {
    let Some(text) = state.as_str() else { return elements(state) };
    let inner = text.trim_start_matches(char::is_alphabetic).strip_prefix(['[', '(', '{'])?;
    let inner = inner.trim_matches(['[', '(', '{', '}', ')', ']']);
    let all = inner.split(',').map(|element| element.trim().trim_matches('\'').to_owned());
    (!inner.contains([':', '[', '(', '{'])).then(|| all.filter(|element| !element.is_empty()).collect())
}

fn without(all: &[String], others: &[String]) -> Vec<String> {
    let others = FxHashSet::from_iter(others);
    all.iter().filter(|element| !others.contains(element)).cloned().collect()
}

impl Difference {
    pub(super) fn new(culprit: &Operation, states: &[State]) -> Difference {
        let Some(found) = culprit.answer().and_then(|answer| elements(&answer.read())) else {
            return Difference::default();
        };
        let compare = |state: &State| {
            let held = elements_of_state(&serde_json::from_str(state).ok()?)?;
            let difference = Difference { missing: without(&held, &found), surplus: without(&found, &held) };
            // Lists without a common element may mean different things.
            (found.is_empty() || difference.surplus.len() < found.len()).then_some(difference)
        };
        let size = |difference: &Difference| difference.missing.len() + difference.surplus.len();
        states.iter().filter_map(compare).min_by_key(size).unwrap_or_default()
    }

    /// The number of missing elements, if the answer differs in nothing else.
    pub(super) fn only_missing(&self) -> Option<usize> {
        (self.surplus.is_empty() && !self.missing.is_empty()).then_some(self.missing.len())
    }

    /// Returns whether a request has one of the elements as its argument, or as a field of that.
    pub(super) fn concerns(&self, write: &Operation) -> bool {
        if self.missing.is_empty() && self.surplus.is_empty() {
            return false;
        }
        let input = write.value.read();
        let fields = input.as_object().into_iter().flatten().filter(|(name, _)| *name != "key");
        let mut texts = fields.map(|(_, value)| value).chain([&*input]).map(plain);
        texts.any(|text| self.missing.contains(&text) || self.surplus.contains(&text))
    }

    pub(super) fn describe(&self) -> Option<String> {
        let parts = [("lacks", &self.missing), ("also has", &self.surplus)];
        let parts = parts.iter().filter(|(_, elements)| !elements.is_empty());
        let parts =
            Vec::from_iter(parts.map(|(verb, elements)| format!("{verb} {}", listed_briefly(*elements))));
        (!parts.is_empty()).then(|| {
            format!("compared with the most similar possible state, the answer {}", parts.join(", and "))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn flat_collections_have_elements() {
        for state in [json!([1, "a"]), json!("[1, 'a']"), json!("frozenset({1, 'a'})"), json!("(1, 'a',)")] {
            assert_eq!(elements_of_state(&state).unwrap(), ["1", "a"], "{state}");
        }
        for state in [json!(1), json!("None"), json!("{1: 2}"), json!("([1], [2])")] {
            assert_eq!(elements_of_state(&state), None, "{state}");
        }
    }
}
