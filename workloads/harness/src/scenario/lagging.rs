//! Notices a node whose last read of a set or a list lacked an acknowledged element. Reads may lag, so that is no anomaly, but
//! a node that never catches up looks the same.

use super::read_back::text;
use super::step::Invocation;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct Lagging {
    /// For each object, its elements with the id of the first operation after their acknowledgement.
    elements: BTreeMap<String, BTreeMap<String, u64>>,
    /// A missing element, by node and object.
    missing: BTreeMap<(String, String), String>,
}

impl Lagging {
    pub(super) fn on_success(&mut self, id: u64, next_id: u64, invocation: &Invocation, result: &Value) {
        let key = invocation.key.as_deref().unwrap_or_default();
        let accesses: Vec<_> = match (&*invocation.f, result) {
            ("add", _) => vec![("append", key, &invocation.value)],
            ("read", Value::Array(_)) => vec![("r", key, result)],
            ("txn", Value::Array(steps)) => steps
                .iter()
                .filter_map(|step| Some((step[0].as_str()?, step[1].as_str()?, &step[2])))
                .collect(),
            _ => return,
        };
        for (kind, object, value) in accesses {
            let elements = self.elements.entry(object.to_owned()).or_default();
            if kind == "append" {
                elements.entry(text(value)).or_insert(next_id);
            } else if let Some(node) = &invocation.to {
                let found: BTreeSet<String> = value.as_array().into_iter().flatten().map(text).collect();
                let place = (node.clone(), object.to_owned());
                match elements.iter().find(|(element, since)| id >= **since && !found.contains(*element)) {
                    Some((element, _)) => self.missing.insert(place, element.clone()),
                    None => self.missing.remove(&place),
                };
            }
        }
    }

    /// The missing evidence, as a sentence.
    pub(super) fn lack(&self) -> Option<String> {
        let ((node, _), element) = self.missing.first_key_value()?;
        Some(format!(
            "the last read through {node} lacked the acknowledged element {element}; read there again until it has caught up"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_the_same_node_shows_that_it_has_caught_up() {
        let mut lagging = Lagging::default();
        let calls = [
            ("add", "n1", Value::Null, false),
            ("read", "n2", json!([]), true),
            ("read", "n1", json!([1]), true),
            ("read", "n2", json!(["1"]), false),
        ];
        for (id, (f, node, result, lags)) in (0..).zip(calls) {
            let invocation =
                Invocation { f: f.into(), key: None, value: 1.into(), to: Some(node.into()), session: None };
            lagging.on_success(id, id + 1, &invocation, &result);
            assert_eq!(lagging.lack().is_some(), lags, "after operation {id}");
        }
    }
}
