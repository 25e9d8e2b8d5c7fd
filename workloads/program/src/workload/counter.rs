//! `g-counter` and `pn-counter`: counters that all nodes agree on in the end. Before that, a read may lack additions.

use super::{ProtocolWorkload, Request, Sender, field_or};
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
    create: |mix| Box::new(Counter { deltas: 0..=mix.shape(&[]).amount, sum: 0, unanswered: Vec::new() }),
};

pub(super) const PN_COUNTER: ProtocolWorkload = ProtocolWorkload {
    name: "pn-counter",
    about: "the same with negative additions",
    judged_as: "pn-counter",
    create: |mix| {
        Box::new(Counter {
            deltas: -mix.shape(&[]).amount..=mix.shape(&[]).amount,
            sum: 0,
            unanswered: Vec::new(),
        })
    },
    ..G_COUNTER
};

struct Counter {
    deltas: RangeInclusive<i64>,
    /// Sum of the acknowledged additions.
    sum: i64,
    unanswered: Vec<i64>,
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

    fn on_ok(&mut self, request: &Request, _result: &Value) {
        self.sum += request.value.as_i64().unwrap_or(0);
    }

    fn on_info(&mut self, request: &Request) {
        self.unanswered.extend(request.value.as_i64());
    }

    fn learn_late(&mut self, request: &Request, completion: &Completion) -> bool {
        if let Some(at) = self.unanswered.iter().rposition(|delta| request.value == *delta) {
            self.unanswered.swap_remove(at);
        }
        self.learn(request, completion);
        true
    }

    fn final_reads(&self) -> Vec<Request> {
        vec![read()]
    }

    fn is_read_once(&self) -> bool {
        true
    }

    /// Additions without an answer may be part of the sum. Then the nodes get the full time to agree.
    fn has_converged(&self, answers: &[Vec<Value>]) -> Option<bool> {
        Some(answers.iter().flatten().all(|answer| answer.as_i64() == Some(self.sum)))
    }

    fn would_accuse(&self, answers: &[Vec<Value>]) -> bool {
        let [least, most] = [i64::min, i64::max]
            .map(|part| self.sum + self.unanswered.iter().map(|delta| part(*delta, 0)).sum::<i64>());
        answers.windows(2).any(|pair| pair[0] != pair[1])
            || answers.iter().flatten().filter_map(Value::as_i64).any(|total| total < least || total > most)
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
