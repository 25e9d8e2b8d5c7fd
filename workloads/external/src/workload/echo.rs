//! `echo`: nodes send back what they get.

use super::{ProtocolWorkload, Request, Sender};
use rand_chacha::ChaCha8Rng;
use serde_json::json;

pub(super) const ECHO: ProtocolWorkload = ProtocolWorkload {
    name: "echo",
    about: "each answer repeats its request",
    judged_as: "echo",
    has_levels: false,
    weights: &[],
    settings: &[],
    create: |_| Box::new(Echo(0)),
};

struct Echo(u64);

impl Sender for Echo {
    fn next(&mut self, _rng: &mut ChaCha8Rng) -> Request {
        self.last_write()
    }

    fn last_write(&mut self) -> Request {
        self.0 += 1;
        let text = format!("Please echo {}", self.0);
        let echo = Request::new("echo", None, text.as_str().into(), json!({ "type": "echo", "echo": text }));
        Request { result: |_, answer| answer.get("echo").cloned(), ..echo }
    }
}
