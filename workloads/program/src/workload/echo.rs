//! `echo`: nodes send back what they get. In the history, each echo is a register that is written and read at once.

use super::{Definition, Request, Workload};
use crate::message::Body;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

pub(super) const ECHO: Definition = Definition {
    name: "echo",
    about: "each answer repeats its request",
    judged_as: "rw-register",
    has_levels: false,
    weights: &[],
    settings: &[],
    create: |_| Box::new(Echo(0)),
};

/// Counts the echoes.
struct Echo(u64);

impl Workload for Echo {
    fn next(&mut self, _rng: &mut ChaCha8Rng) -> Request {
        self.last_write()
    }

    fn last_write(&mut self) -> Request {
        self.0 += 1;
        let text = format!("Please echo {}", self.0);
        let key = format!("echo-{}", self.0);
        let steps = json!([["w", key, text], ["r", key, null]]);
        Request { result, ..Request::new("txn", None, steps, json!({ "type": "echo", "echo": text })) }
    }
}

fn result(request: &Request, answer: &Body) -> Option<Value> {
    let mut steps = request.value.clone();
    steps[1][2] = answer.get("echo")?.clone();
    Some(steps)
}
