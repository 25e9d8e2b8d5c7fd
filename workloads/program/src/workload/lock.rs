//! `lock`: locks that have one holder at a time, and never expire. Each attempt to acquire one has a new holder.

use super::{Definition, Request, Workload, keys::Keys, mix::Weights};
use crate::error_code::{PRECONDITION_FAILED, name};
use checker::history::event::OpError;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) const LOCK: Definition = Definition {
    name: "lock",
    about: "a lock has one holder at a time",
    judged_as: "try-lock",
    has_levels: false,
    weights: &[("acquire", 1), ("release", 1)],
    settings: &["keys", "uses-per-key"],
    create: |mix| {
        let weights = mix.weights(LOCK.weights);
        Box::new(Locks { keys: Keys::new(mix), weights, last_holder: 0, holders: BTreeMap::new() })
    },
};

/// One of so many holders releases a lock that it did not get, which the store must refuse.
const WRONG_RELEASE_EVERY: u64 = 8;

struct Locks {
    keys: Keys,
    weights: Weights,
    last_holder: u64,
    /// For each lock, the holders whose release is due.
    holders: BTreeMap<String, Vec<Value>>,
}

impl Locks {
    fn release_later(&mut self, request: &Request) {
        self.holders.entry(request.body["key"].to_string()).or_default().push(request.value.clone());
    }
}

impl Workload for Locks {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        let (key, kind) = (self.keys.pick(rng), self.weights.draw(rng));
        let holders = self.holders.get_mut(&key.to_string()).filter(|_| kind == "release");
        let (f, holder) = match holders.and_then(Vec::pop) {
            Some(holder) => ("release", holder),
            None => {
                self.last_holder += 1;
                ("acquire", self.last_holder.into())
            }
        };
        let message = json!({ "type": f, "key": key, "holder": holder });
        Request::new(f, Some(key.to_string()), holder, message)
    }

    fn on_ok(&mut self, request: &Request, _result: &Value) {
        if request.f == "acquire" {
            self.release_later(request);
        }
    }

    fn on_fail(&mut self, request: &Request, error: &OpError) {
        let is_due = match request.f {
            "release" => error.kind != name(PRECONDITION_FAILED),
            _ => request.value.as_u64().is_some_and(|holder| holder.is_multiple_of(WRONG_RELEASE_EVERY)),
        };
        if is_due {
            self.release_later(request);
        }
    }

    fn on_info(&mut self, request: &Request) {
        self.release_later(request);
    }
}
