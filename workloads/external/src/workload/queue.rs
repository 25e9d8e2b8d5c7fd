//! `queue` and `total-queue`: every acknowledged element comes out, in any order.

use super::{Mix, ProtocolWorkload, Request, Sender, as_written};
use generator::Source;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub(super) const QUEUE: ProtocolWorkload = ProtocolWorkload {
    name: "queue",
    about: "every enqueued element is dequeued, and only once",
    judged_as: "queue",
    has_levels: false,
    weights: &[("enqueue", 11), ("dequeue", 10)],
    settings: &["keys", "value-bytes"],
    create: |mix| {
        let shape = mix.shape(QUEUE.weights);
        Box::new(Queues {
            first: mix.first_key as usize,
            all: vec![Queue::default(); shape.keys],
            mix: mix.clone(),
            source: Source::new(shape),
        })
    },
};

pub(super) const TOTAL_QUEUE: ProtocolWorkload = ProtocolWorkload {
    name: "total-queue",
    about: "the same, but an element may be delivered again",
    judged_as: "total-queue",
    ..QUEUE
};

struct Queues {
    first: usize,
    all: Vec<Queue>,
    mix: Mix,
    source: Source,
}

/// The acknowledged operations on a queue. Elements are kept as JSON text.
#[derive(Clone, Default)]
struct Queue {
    enqueued: BTreeSet<String>,
    dequeued: BTreeSet<String>,
    /// Whether it was found empty after the last of these. Otherwise it may still hold a second copy of an element.
    is_emptied: bool,
}

impl Queues {
    fn queue(&mut self, request: &Request) -> &mut Queue {
        &mut self.all[request.body["key"].as_u64().expect("keys are numbers") as usize - self.first]
    }
}

impl Sender for Queues {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        let key = self.first + rng.random_range(0..self.all.len());
        if self.source.shape.weights.draw(rng) == "dequeue" {
            return dequeue(key);
        }
        enqueue(key, self.mix.value(self.source.value()))
    }

    fn last_write(&mut self) -> Request {
        enqueue(self.first, self.mix.value(self.source.value()))
    }

    fn rewrites(&mut self, key: u64) -> Vec<Request> {
        vec![enqueue(key as usize, self.mix.value(self.source.value()))]
    }

    fn round_trip(&mut self) -> Option<[Request; 2]> {
        Some([self.last_write(), dequeue(self.first)])
    }

    fn on_ok(&mut self, request: &Request, result: &Value) {
        let queue = self.queue(request);
        queue.is_emptied = request.f == "dequeue" && result.is_null();
        match request.f {
            "enqueue" => queue.enqueued.insert(request.value.to_string()),
            _ => queue.dequeued.insert(result.to_string()),
        };
    }

    fn drains(&self) -> Vec<Request> {
        let is_done = |queue: &Queue| queue.is_emptied && queue.enqueued.is_subset(&queue.dequeued);
        let incomplete = self.all.iter().enumerate().filter(|(_, queue)| !is_done(queue));
        incomplete.map(|(at, _)| dequeue(self.first + at)).collect()
    }
}

fn enqueue(key: usize, element: Value) -> Request {
    let message = json!({ "type": "enqueue", "key": key, "element": element });
    Request::new("enqueue", Some(key.to_string()), element, message)
}

fn dequeue(key: usize) -> Request {
    let message = json!({ "type": "dequeue", "key": key });
    Request {
        result: |_, answer| as_written(answer.get("element")?.clone()),
        ..Request::new("dequeue", Some(key.to_string()), Value::Null, message)
    }
}
