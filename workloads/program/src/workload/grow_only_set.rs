//! `broadcast` and `g-set`: elements that all nodes have in the end. Before that, a read may lack elements.

use super::{Mix, ProtocolWorkload, Request, Sender, Topology, field_or};
use crate::protocol::message::{Body, body};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use workload::generator::Source;

pub(super) const G_SET: ProtocolWorkload = ProtocolWorkload {
    name: "g-set",
    about: "every added element is on every node after the faults",
    judged_as: "g-set",
    has_levels: false,
    weights: &[],
    settings: &[],
    create: |mix| Box::new(GrowOnlySet::g_set(mix)),
};

pub(super) const BROADCAST: ProtocolWorkload = ProtocolWorkload {
    name: "broadcast",
    about: "every message reaches every node after the faults",
    judged_as: "broadcast",
    create: |mix| Box::new(GrowOnlySet::broadcast(mix)),
    ..G_SET
};

struct GrowOnlySet {
    source: Source,
    /// Elements whose addition was acknowledged.
    added: BTreeSet<u64>,
    /// Type and field of the request that adds an element.
    add: (&'static str, &'static str),
    result: fn(&Request, &Body) -> Option<Value>,
    /// Only a `broadcast` has one.
    topology: Option<Topology>,
    /// Whether an unanswered addition must end on all nodes or none. Stores with quorums do not promise that.
    must_agree: bool,
}

impl GrowOnlySet {
    fn broadcast(mix: &Mix) -> GrowOnlySet {
        let result = |_: &Request, answer: &Body| elements(answer, "messages");
        GrowOnlySet {
            add: ("broadcast", "message"),
            result,
            topology: Some(mix.topology),
            ..Self::g_set(mix)
        }
    }

    fn g_set(mix: &Mix) -> GrowOnlySet {
        let result = |_: &Request, answer: &Body| elements(answer, "value");
        let source = Source::new(mix.shape(&[]));
        GrowOnlySet {
            source,
            added: BTreeSet::new(),
            add: ("add", "element"),
            result,
            topology: None,
            must_agree: mix.quorum_level.is_none(),
        }
    }

    fn read(&self) -> Request {
        let read = Request::new("read", None, Value::Null, json!({ "type": "read" }));
        Request { read_only: true, result: self.result, ..read }
    }
}

fn elements(answer: &Body, field: &str) -> Option<Value> {
    field_or(answer, field, json!([])).filter(Value::is_array)
}

impl Sender for GrowOnlySet {
    fn setup(&self, nodes: &[String]) -> Option<Body> {
        Some(body(json!({ "type": "topology", "topology": self.topology?.of(nodes) })))
    }

    fn probe(&mut self, rng: &mut ChaCha8Rng) -> Option<Request> {
        self.source.reads_single_set(rng).then(|| self.read())
    }

    fn next(&mut self, _rng: &mut ChaCha8Rng) -> Request {
        self.last_write()
    }

    fn last_write(&mut self) -> Request {
        let element = self.source.value() - 1;
        let (kind, field) = self.add;
        Request::new("add", None, element.into(), json!({ "type": kind, field: element }))
    }

    fn on_ok(&mut self, request: &Request, _result: &Value) {
        self.added.extend(request.value.as_u64());
    }

    fn final_reads(&self) -> Vec<Request> {
        vec![self.read()]
    }

    fn is_read_once(&self) -> bool {
        true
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

    fn would_accuse(&self, answers: &[Vec<Value>]) -> bool {
        let compared = if self.must_agree { usize::MAX } else { 1 };
        answers.chunks(compared).any(|nodes| self.has_converged(nodes) == Some(false))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    #[test]
    fn nodes_converge_when_all_have_each_acknowledged_element() {
        let mut set = GrowOnlySet::g_set(&Mix::default());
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
}
