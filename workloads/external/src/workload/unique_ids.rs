//! `unique-ids`: nodes generate ids.

use super::{ProtocolWorkload, Request, Sender};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

pub(super) const UNIQUE_IDS: ProtocolWorkload = ProtocolWorkload {
    name: "unique-ids",
    about: "no id is generated twice",
    judged_as: "unique-ids",
    has_levels: false,
    weights: &[],
    settings: &[],
    create: |_| Box::new(UniqueIds),
};

struct UniqueIds;

impl Sender for UniqueIds {
    fn next(&mut self, _rng: &mut ChaCha8Rng) -> Request {
        self.last_write()
    }

    fn last_write(&mut self) -> Request {
        Request {
            result: |_, answer| answer.get("id").cloned(),
            ..Request::new("generate", None, Value::Null, json!({ "type": "generate" }))
        }
    }
}
