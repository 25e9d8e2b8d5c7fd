//! `g-counter` and `pn-counter`: counters that all nodes agree on in the end. Nodes may lack additions for a while, so
//! only reads after the faults are recorded.

use super::{Definition, Request, Workload};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::ops::RangeInclusive;

pub(super) const G_COUNTER: Definition = Definition {
    name: "g-counter",
    about: "every node has the sum of all additions after the faults",
    judged_as: "counter",
    has_levels: false,
    weights: &[],
    settings: &["amount"],
    create: |mix| Box::new(Counter { deltas: 0..=mix.amount(), sum: 0 }),
};

pub(super) const PN_COUNTER: Definition = Definition {
    name: "pn-counter",
    about: "the same with negative additions",
    create: |mix| Box::new(Counter { deltas: -mix.amount()..=mix.amount(), sum: 0 }),
    ..G_COUNTER
};

struct Counter {
    deltas: RangeInclusive<i64>,
    /// Sum of the acknowledged additions.
    sum: i64,
}

impl Workload for Counter {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        add(rng.random_range(self.deltas.clone()))
    }

    fn last_write(&mut self) -> Request {
        add(1)
    }

    fn on_ok(&mut self, request: &Request, _result: &Value) {
        self.sum += request.value.as_i64().unwrap_or(0);
    }

    fn final_reads(&self) -> Vec<Request> {
        vec![Request {
            read_only: true,
            result: |_, answer| answer.get("value").filter(|value| value.is_i64()).cloned(),
            ..Request::new("read", None, Value::Null, json!({ "type": "read" }))
        }]
    }

    /// Additions without an answer may be part of the sum. Then the nodes get the full time to agree.
    fn has_converged(&self, answers: &[Vec<Value>]) -> Option<bool> {
        Some(answers.iter().flatten().all(|answer| answer.as_i64() == Some(self.sum)))
    }
}

fn add(delta: i64) -> Request {
    Request::new("add", None, delta.into(), json!({ "type": "add", "delta": delta }))
}
