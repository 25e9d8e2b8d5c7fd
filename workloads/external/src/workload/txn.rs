//! `txn-list-append` and `txn-rw-register`: transactions of a few reads and writes.

use super::{Mix, ProtocolWorkload, Request, Sender, as_written};
use crate::protocol::message::{Body, body};
use generator::{Source, Step};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) const LIST_APPEND: ProtocolWorkload = ProtocolWorkload {
    name: "txn-list-append",
    about: "transactions on lists are strictly serializable",
    judged_as: "append",
    has_levels: true,
    weights: &[("append", 1), ("r", 1)],
    settings: &["keys", "uses-per-key", "steps", "value-bytes"],
    create: |mix| create(mix, &LIST_APPEND),
};

pub(super) const RW_REGISTER: ProtocolWorkload = ProtocolWorkload {
    name: "txn-rw-register",
    about: "transactions on registers are strictly serializable",
    judged_as: "rw-register",
    weights: &[("w", 1), ("r", 1)],
    create: |mix| create(mix, &RW_REGISTER),
    ..LIST_APPEND
};

/// One in this number of transactions on registers writes a key that no later one overwrites, so that its loss stays visible.
const WRITE_ONCE_EVERY: u32 = 20;

struct Txn {
    source: Source,
    mix: Mix,
    /// The kind of step that writes.
    write: &'static str,
    backup_keys: BTreeMap<usize, u64>,
}

fn create(mix: &Mix, ProtocolWorkload { weights, .. }: &ProtocolWorkload) -> Box<dyn Sender> {
    Box::new(Txn {
        source: Source::new(mix.shape(weights)),
        mix: mix.clone(),
        write: weights[0].0,
        backup_keys: BTreeMap::new(),
    })
}

impl Txn {
    fn request(&self, steps: &[Step]) -> Request {
        let step = |step: &Step| match step.written {
            Some(number) => json!([self.write, step.key, self.mix.value(number)]),
            None => json!(["r", step.key, null]),
        };
        request(steps.iter().map(step).collect())
    }
}

impl Sender for Txn {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        let steps = self.source.transaction(rng);
        self.request(&steps)
    }

    fn next_read(&mut self, rng: &mut ChaCha8Rng) -> Option<Request> {
        let key = self.source.keys.draw(rng, false).0;
        self.mix.sends("r").then(|| self.request(&[Step::read(key)]))
    }

    fn probe(&mut self, rng: &mut ChaCha8Rng) -> Option<Request> {
        let is_due = self.overwrites() && !self.mix.is_maelstrom && rng.random_ratio(1, WRITE_ONCE_EVERY);
        is_due.then(|| self.last_write())
    }

    fn revisit(&mut self, rng: &mut ChaCha8Rng) -> Option<Request> {
        Some(self.request(&[Step::read(self.source.keys.any(rng)?)]))
    }

    fn last_write(&mut self) -> Request {
        let step = Step { key: self.source.keys.fresh(), written: Some(self.source.value()) };
        self.request(&[step])
    }

    /// The read is the receipt of the old value.
    fn rewrites(&mut self, key: u64) -> Vec<Request> {
        let write = Step { key, written: Some(self.source.value()) };
        vec![self.request(&[Step::read(key), write])]
    }

    fn overwrites(&self) -> bool {
        self.write == RW_REGISTER.weights[0].0
    }

    /// The write also changes the next key, since a weak level forbids only a backup that has a part of a transaction.
    fn read_and_write_for_backup(&mut self, number: usize) -> Option<[Request; 2]> {
        let count = if self.mix.steps == Some(1) { 1 } else { 2 };
        let mut reads = Vec::new();
        let mut writes = Vec::new();
        for number in (number..).take(count) {
            let key = *self.backup_keys.entry(number).or_insert_with(|| self.source.keys.fresh());
            reads.push(Step::read(key));
            writes.push(Step { key, written: Some(self.source.value()) });
        }
        Some([self.request(&reads), self.request(&writes)])
    }

    fn read_of(&self, key: u64) -> Option<Request> {
        Some(self.request(&[Step::read(key)]))
    }

    fn final_reads(&self) -> Vec<Request> {
        self.source.final_transactions().iter().map(|steps| self.request(steps)).collect()
    }
}

fn request(steps: Vec<Value>) -> Request {
    Request {
        is_verbatim: false,
        f: "txn",
        key: None,
        read_only: steps.iter().all(|step| step[0] == "r"),
        value: recorded(&steps).expect("the steps of a request have three parts"),
        body: body(json!({ "type": "txn", "txn": steps })),
        result,
        more: |_, _| None,
        known_end: 0,
    }
}

fn result(request: &Request, answer: &Body) -> Option<Value> {
    let steps = recorded(answer.get("txn")?.as_array()?)?;
    let same = |(asked, answered): (&Value, &Value)| {
        asked[0] == answered[0] && asked[1] == answered[1] && (asked[0] == "r" || asked[2] == answered[2])
    };
    let (asked, answered) = (request.value.as_array()?, steps.as_array()?);
    (asked.len() == answered.len() && asked.iter().zip(answered).all(same)).then_some(steps)
}

/// Converts steps to those of a history, whose keys are strings.
fn recorded(steps: &[Value]) -> Option<Value> {
    let step = |step: &Value| match step.as_array()?.as_slice() {
        [name, Value::String(key), value] => Some(json!([name, key, as_written(value.clone())?])),
        [name, key, value] => Some(json!([name, key.to_string(), as_written(value.clone())?])),
        _ => None,
    };
    steps.iter().map(step).collect::<Option<Vec<Value>>>().map(Value::Array)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_must_repeat_the_steps_of_their_request() {
        let asked = request(vec![json!(["r", 1, null]), json!(["append", 1, 6])]);
        assert_eq!(asked.value, json!([["r", "1", null], ["append", "1", 6]]));
        for (txn, fits) in [
            (json!([["r", 1, [5]], ["append", 1, 6]]), true),
            (json!([["r", 1, null], ["append", 1, 7]]), false),
            (json!([["r", 2, null], ["append", 1, 6]]), false),
            (json!([["r", 1, null]]), false),
            (json!([["r", 1], ["append", 1, 6]]), false),
            (json!("x"), false),
        ] {
            let answer = body(json!({ "txn": txn }));
            assert_eq!(result(&asked, &answer).is_some(), fits, "{txn}");
        }
    }
}
