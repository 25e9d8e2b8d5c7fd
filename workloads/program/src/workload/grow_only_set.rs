//! `broadcast` and `g-set`: elements that all nodes have in the end. Nodes may lack elements for a while, so only reads
//! after the faults are recorded.

use super::{Definition, Request, Workload};
use crate::message::{Body, body};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub(super) const G_SET: Definition = Definition {
    name: "g-set",
    about: "every added element is on every node after the faults",
    judged_as: "set",
    has_levels: false,
    weights: &[],
    settings: &[],
    create: |_| Box::new(GrowOnlySet::g_set()),
};

pub(super) const BROADCAST: Definition = Definition {
    name: "broadcast",
    about: "every message reaches every node after the faults",
    create: |_| Box::new(GrowOnlySet::broadcast()),
    ..G_SET
};

struct GrowOnlySet {
    next: u64,
    /// Elements whose addition was acknowledged.
    added: BTreeSet<u64>,
    /// Type and field of the request that adds an element.
    add: (&'static str, &'static str),
    result: fn(&Request, &Body) -> Option<Value>,
}

impl GrowOnlySet {
    fn broadcast() -> GrowOnlySet {
        let result = |_: &Request, answer: &Body| elements(answer, "messages");
        GrowOnlySet { next: 0, added: BTreeSet::new(), add: ("broadcast", "message"), result }
    }

    fn g_set() -> GrowOnlySet {
        let result = |_: &Request, answer: &Body| elements(answer, "value");
        GrowOnlySet { next: 0, added: BTreeSet::new(), add: ("add", "element"), result }
    }
}

fn elements(answer: &Body, field: &str) -> Option<Value> {
    answer.get(field).filter(|elements| elements.is_array()).cloned()
}

/// The neighbours of each node in a grid that is as square as possible. Nodes have to pass messages on, since some are no
/// neighbours.
fn grid(nodes: &[String]) -> serde_json::Map<String, Value> {
    let width = (1..).find(|width| width * width >= nodes.len()).unwrap_or(1);
    let are_neighbours = |one: usize, other: usize| {
        let (low, high) = (one.min(other), one.max(other));
        high - low == width || (high - low == 1 && high % width != 0)
    };
    let neighbours = |at| {
        let all = nodes.iter().enumerate().filter(|(other, _)| are_neighbours(at, *other));
        all.map(|(_, node)| node.clone()).collect::<Vec<_>>()
    };
    nodes.iter().enumerate().map(|(at, node)| (node.clone(), neighbours(at).into())).collect()
}

impl Workload for GrowOnlySet {
    fn setup(&self, nodes: &[String]) -> Option<Body> {
        (self.add.0 == "broadcast").then(|| body(json!({ "type": "topology", "topology": grid(nodes) })))
    }

    fn next(&mut self, _rng: &mut ChaCha8Rng) -> Request {
        self.last_write()
    }

    fn last_write(&mut self) -> Request {
        let element = self.next;
        self.next += 1;
        let (kind, field) = self.add;
        Request::new("add", None, element.into(), json!({ "type": kind, field: element }))
    }

    fn on_ok(&mut self, request: &Request, _result: &Value) {
        self.added.extend(request.value.as_u64());
    }

    fn final_reads(&self) -> Vec<Request> {
        vec![Request {
            read_only: true,
            result: self.result,
            ..Request::new("read", None, Value::Null, json!({ "type": "read" }))
        }]
    }

    fn has_converged(&self, answers: &[Vec<Value>]) -> Option<bool> {
        let sets: Vec<BTreeSet<String>> = answers
            .iter()
            .map(|answer| answer.iter().filter_map(Value::as_array).flatten().map(Value::to_string).collect())
            .collect();
        let complete =
            |set: &BTreeSet<String>| self.added.iter().all(|element| set.contains(&element.to_string()));
        Some(sets.windows(2).all(|pair| pair[0] == pair[1]) && sets.iter().all(complete))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    #[test]
    fn nodes_converge_when_all_have_each_acknowledged_element() {
        let mut set = GrowOnlySet::g_set();
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let (first, _second) = (set.next(&mut rng), set.next(&mut rng));
        set.on_ok(&first, &Value::Null);
        for (answers, converged) in [
            ([json!([0]), json!([0])], true),
            ([json!([0, 1]), json!([1, 0])], true),
            ([json!([0, 1]), json!([0])], false),
            ([json!([1]), json!([1])], false),
        ] {
            let answers = answers.map(|answer| vec![answer]);
            assert_eq!(set.has_converged(&answers), Some(converged), "{answers:?}");
        }
    }

    #[test]
    fn nodes_of_a_broadcast_form_a_grid() {
        let nodes: Vec<String> = (1..=5).map(|number| format!("n{number}")).collect();
        let want = json!({
            "n1": ["n2", "n4"], "n2": ["n1", "n3", "n5"], "n3": ["n2"], "n4": ["n1", "n5"], "n5": ["n2", "n4"],
        });
        assert_eq!(Value::from(grid(&nodes)), want);
        assert_eq!(Value::from(grid(&nodes[..1])), json!({ "n1": [] }));
    }
}
