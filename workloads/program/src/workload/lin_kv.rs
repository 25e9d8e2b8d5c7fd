//! `lin-kv`: a linearizable key-value store.

use super::{
    Definition, Request, Workload,
    keys::Keys,
    mix::{Values, Weights},
};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) const LIN_KV: Definition = Definition {
    name: "lin-kv",
    about: "reads, writes and compare-and-sets are linearizable",
    judged_as: "register",
    has_levels: false,
    weights: &[("write", 3), ("read", 5), ("cas", 2)],
    settings: &["keys", "uses-per-key", "value-bytes"],
    create: |mix| {
        let weights = mix.weights(LIN_KV.weights);
        Box::new(LinKv { keys: Keys::new(mix), values: mix.values(), weights, last: BTreeMap::new() })
    },
};

struct LinKv {
    keys: Keys,
    values: Values,
    weights: Weights,
    /// The value of each key that was acknowledged last, as a guess for the next compare-and-set.
    last: BTreeMap<String, Value>,
}

impl Workload for LinKv {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        let key = self.keys.pick(rng);
        let kind = self.weights.draw(rng);
        if kind == "read" {
            return read(key);
        }
        let (value, name) = (self.values.next(), key.to_string());
        let Some(from) = self.last.get(&name).filter(|_| kind == "cas") else {
            return write(key, value);
        };
        let message = json!({ "type": "cas", "key": key, "from": from, "to": value });
        Request {
            result: |_, _| Some(Value::Bool(true)),
            ..Request::new("cas", Some(name), json!([from, value]), message)
        }
    }

    fn last_write(&mut self) -> Request {
        write(self.keys.fresh(), self.values.next())
    }

    fn on_ok(&mut self, request: &Request, _result: &Value) {
        let written = if request.f == "cas" { &request.value[1] } else { &request.value };
        if let (false, Some(key)) = (request.read_only, &request.key) {
            self.last.insert(key.clone(), written.clone());
        }
    }

    fn final_reads(&self) -> Vec<Request> {
        self.keys.all().map(read).collect()
    }
}

fn write(key: u64, value: Value) -> Request {
    let message = json!({ "type": "write", "key": key, "value": value });
    Request::new("write", Some(key.to_string()), value, message)
}

fn read(key: u64) -> Request {
    Request {
        read_only: true,
        result: |_, answer| answer.get("value").cloned(),
        ..Request::new("read", Some(key.to_string()), Value::Null, json!({ "type": "read", "key": key }))
    }
}
