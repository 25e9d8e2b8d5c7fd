//! `broadcast` and `g-set`: elements that all nodes have in the end. Before that, a read may lack elements.

use super::repeats::Repeats;
use super::{Mix, ProtocolWorkload, Request, Sender, Topology, field_or};
use crate::protocol::message::{Body, body};
use generator::Source;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

pub(super) const G_SET: ProtocolWorkload = ProtocolWorkload {
    name: "g-set",
    about: "every added element is on every node after the faults",
    judged_as: "g-set",
    has_levels: false,
    weights: &[],
    settings: &["adds-per-element"],
    create: |mix| Box::new(GrowOnlySet::g_set(mix)),
};

pub(super) const BROADCAST: ProtocolWorkload = ProtocolWorkload {
    name: "broadcast",
    about: "every message reaches every node after the faults",
    judged_as: "broadcast",
    settings: &[],
    create: |mix| Box::new(GrowOnlySet::broadcast(mix)),
    ..G_SET
};

pub(super) struct GrowOnlySet {
    repeats: Repeats,
    source: Source,
    /// Type and field of the request that adds an element.
    add: (&'static str, &'static str),
    result: fn(&Request, &Body) -> Option<Value>,
    /// Only a `broadcast` has one.
    topology: Option<Topology>,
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

    pub(super) fn without_repeats(mix: &Mix) -> GrowOnlySet {
        let mut mix = mix.clone();
        mix.adds_per_element = None;
        GrowOnlySet::g_set(&mix)
    }

    fn g_set(mix: &Mix) -> GrowOnlySet {
        let result = |_: &Request, answer: &Body| elements(answer, "value");
        let source = Source::new(mix.shape(&[]));
        GrowOnlySet { repeats: Repeats::new(mix), source, add: ("add", "element"), result, topology: None }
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
        self.source.reads_single_set(rng).then(|| self.read()).or_else(|| self.repeats.take())
    }

    fn next(&mut self, _rng: &mut ChaCha8Rng) -> Request {
        self.last_write()
    }

    fn on_ok(&mut self, request: &Request, _result: &Value) {
        if !request.read_only {
            self.repeats.note_acknowledged(request);
        }
    }

    fn last_write(&mut self) -> Request {
        let element = self.source.value() - 1;
        let (kind, field) = self.add;
        Request::new("add", None, element.into(), json!({ "type": kind, field: element }))
    }

    fn final_reads(&self) -> Vec<Request> {
        vec![self.read()]
    }

    fn is_read_once(&self) -> bool {
        true
    }
}
