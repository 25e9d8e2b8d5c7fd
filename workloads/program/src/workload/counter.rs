//! `g-counter` and `pn-counter`: counters that all nodes agree on in the end. Before that, a read may lack additions.

use super::{ProtocolWorkload, Request, Sender, field_or};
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
    create: |mix| Box::new(Counter { deltas: 0..=mix.shape(&[]).amount }),
};

pub(super) const PN_COUNTER: ProtocolWorkload = ProtocolWorkload {
    name: "pn-counter",
    about: "the same with negative additions",
    judged_as: "pn-counter",
    create: |mix| Box::new(Counter { deltas: -mix.shape(&[]).amount..=mix.shape(&[]).amount }),
    ..G_COUNTER
};

struct Counter {
    deltas: RangeInclusive<i64>,
}

impl Sender for Counter {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        add(rng.random_range(self.deltas.clone()))
    }

    fn probe(&mut self, rng: &mut ChaCha8Rng) -> Option<Request> {
        rng.random::<bool>().then(read)
    }

    fn last_write(&mut self) -> Request {
        add(1)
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
