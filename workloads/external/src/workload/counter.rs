//! `g-counter` and `pn-counter`: counters that all nodes agree on in the end. Before that, a read may lack additions.

use super::amounts::Amounts;
use super::{Mix, ProtocolWorkload, Request, Sender, field_or};
use checker::history::event::OpError;
use harness::Completion;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::ops::RangeInclusive;

pub(super) const G_COUNTER: ProtocolWorkload = ProtocolWorkload {
    name: "g-counter",
    about: "every node has the sum of all additions after the faults",
    judged_as: "g-counter",
    has_levels: false,
    weights: &[],
    settings: &["amount"],
    create: |mix| Box::new(Counter::new(mix, false)),
};

pub(super) const PN_COUNTER: ProtocolWorkload = ProtocolWorkload {
    name: "pn-counter",
    about: "the same with negative additions",
    judged_as: "pn-counter",
    create: |mix| Box::new(Counter::new(mix, true)),
    ..G_COUNTER
};

struct Counter {
    deltas: RangeInclusive<i64>,
    /// Take the place of `deltas` in a run, unless these are set.
    amounts: Option<Amounts>,
}

impl Counter {
    fn new(mix: &Mix, has_negatives: bool) -> Counter {
        let largest = mix.shape(&[]).amount;
        let is_set = mix.amount.is_some() || mix.is_maelstrom;
        Counter {
            deltas: if has_negatives { -largest..=largest } else { 0..=largest },
            amounts: (!is_set).then(|| Amounts::new(has_negatives, mix.is_linearizable)),
        }
    }

    fn settle(&mut self, request: &Request, has_effect: bool) {
        if let (Some(amounts), Some(amount)) = (&mut self.amounts, request.value.as_i64()) {
            amounts.settle(amount, has_effect);
        }
    }
}

impl Sender for Counter {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        add(rng.random_range(self.deltas.clone()))
    }

    fn next_for(&mut self, node: Option<usize>, rng: &mut ChaCha8Rng) -> Request {
        let amount = self.amounts.as_mut().and_then(|amounts| amounts.draw(node, rng));
        amount.map_or_else(|| self.next(rng), add)
    }

    fn probe(&mut self, rng: &mut ChaCha8Rng) -> Option<Request> {
        rng.random::<bool>().then(read)
    }

    fn last_write(&mut self) -> Request {
        add(1)
    }

    fn on_ok(&mut self, request: &Request, _result: &Value) {
        self.settle(request, true);
    }

    fn on_fail(&mut self, request: &Request, _error: &OpError) {
        self.settle(request, false);
    }

    fn on_info(&mut self, request: &Request) {
        if let (Some(amounts), Some(amount)) = (&mut self.amounts, request.value.as_i64()) {
            amounts.give_up(amount);
        }
    }

    fn observe(&mut self, node: usize, request: &Request, completion: &Completion) {
        // A node that is cut off may still serve reads.
        if let Some(amounts) = &mut self.amounts
            && !(request.read_only && harness::is_service(completion))
        {
            amounts.set_failing(node, !harness::is_service(completion));
        }
    }

    fn final_reads(&self) -> Vec<Request> {
        vec![read()]
    }

    fn is_read_once(&self) -> bool {
        true
    }
}

fn add(delta: i64) -> Request {
    Request::new("add", None, delta.into(), json!({ "type": "add", "delta": delta }))
}

fn read() -> Request {
    Request {
        read_only: true,
        result: |_, answer| field_or(answer, "value", 0.into()).filter(Value::is_i64),
        ..Request::new("read", None, Value::Null, json!({ "type": "read" }))
    }
}
