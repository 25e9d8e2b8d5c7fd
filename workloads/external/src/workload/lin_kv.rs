//! `lin-kv`: a linearizable key-value store.

use super::{Mix, ProtocolWorkload, Request, Sender, as_written};
use generator::{Act, Source};
use harness::{Impossible, Wanted};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) const LIN_KV: ProtocolWorkload = ProtocolWorkload {
    name: "lin-kv",
    about: "reads, writes and compare-and-sets are linearizable",
    judged_as: "register",
    has_levels: false,
    weights: &[("write", 3), ("read", 5), ("cas", 2)],
    settings: &["keys", "uses-per-key", "value-bytes"],
    create: |mix| {
        let source = Source::new(mix.shape(LIN_KV.weights));
        Box::new(LinKv {
            source,
            mix: mix.clone(),
            last: BTreeMap::new(),
            unsealed: None,
            named: BTreeMap::new(),
            backup_keys: BTreeMap::new(),
        })
    },
};

/// One in this number of requests is a compare-and-set that the store should refuse.
const REFUSAL_EVERY: u32 = 12;
/// One in this number of requests writes a key that is sealed, or seals it.
const SEAL_EVERY: u32 = 10;

struct LinKv {
    source: Source,
    mix: Mix,
    /// The value of each key that was acknowledged last, as a guess for the next compare-and-set, and the one before.
    last: BTreeMap<u64, (Value, Option<Value>)>,
    /// The key that is sealed next, with its only write.
    unsealed: Option<(u64, Value)>,
    /// The keys of a scenario, by its names for them.
    named: BTreeMap<String, u64>,
    backup_keys: BTreeMap<usize, u64>,
}

impl LinKv {
    fn value(&mut self) -> Value {
        self.mix.value(self.source.value())
    }

    /// Writes a new key, or seals it: replaces that value by a compare-and-set, without waiting for the answer to the write.
    /// The key is only read afterwards, so a write that takes effect twice stays visible.
    fn seal(&mut self) -> Request {
        let value = self.value();
        if let Some((key, first)) = self.unsealed.take() {
            return cas(key, first, value);
        }
        let key = self.source.keys.fresh();
        self.unsealed = Some((key, value.clone()));
        write(key, value)
    }

    /// Compares with an absent key, an overwritten value, or a value that was never written.
    fn refusal(&mut self, rng: &mut ChaCha8Rng) -> Request {
        let key =
            if rng.random_ratio(1, 3) { self.source.keys.all().end } else { self.source.keys.pick(rng).0 };
        let overwritten = self.last.get(&key).and_then(|(_, before)| before.clone());
        let from = overwritten.filter(|_| rng.random()).unwrap_or_else(|| self.value());
        cas(key, from, self.value())
    }
}

impl Sender for LinKv {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        let (key, act) = self.source.register(rng);
        match (act, self.last.get(&key)) {
            (Act::Read { .. }, _) => read(key),
            (Act::Cas { new, .. }, Some((from, _))) => cas(key, from.clone(), self.mix.value(new)),
            (Act::Cas { new, .. } | Act::Write(new), _) => write(key, self.mix.value(new)),
        }
    }

    fn next_read(&mut self, rng: &mut ChaCha8Rng) -> Option<Request> {
        self.mix.sends("read").then(|| read(self.source.keys.draw(rng, false).0))
    }

    fn probe(&mut self, rng: &mut ChaCha8Rng) -> Option<Request> {
        if !self.mix.sends("cas") {
            return None;
        }
        if rng.random_ratio(1, REFUSAL_EVERY) {
            return Some(self.refusal(rng));
        }
        rng.random_ratio(1, SEAL_EVERY).then(|| self.seal())
    }

    fn revisit(&mut self, rng: &mut ChaCha8Rng) -> Option<Request> {
        self.source.keys.any(rng).map(read)
    }

    fn last_write(&mut self) -> Request {
        write(self.source.keys.fresh(), self.value())
    }

    /// The read is the receipt of the old value. A scenario's keys keep theirs.
    fn rewrites(&mut self, key: u64) -> Vec<Request> {
        if self.named.values().any(|named| *named == key) {
            return Vec::new();
        }
        let mut requests = vec![read(key), write(key, self.value())];
        if self.mix.sends("cas") {
            requests.push(cas(key, self.value(), self.value()));
        }
        requests
    }

    fn overwrites(&self) -> bool {
        true
    }

    fn create(&mut self, wanted: &Wanted) -> Option<Result<Request, Impossible>> {
        let key = *self.named.entry(wanted.key.clone()?).or_insert_with(|| self.source.keys.fresh());
        Some(match (wanted.kind.as_str(), self.last.get(&key).cloned()) {
            ("read", _) => Ok(read(key)),
            ("write", _) => Ok(write(key, self.value())),
            ("cas", Some((from, _))) => Ok(cas(key, from, self.value())),
            ("cas", None) => Ok(cas(key, self.value(), self.value())),
            (other, _) => {
                Err(Impossible(format!("a key of lin-kv takes read, write and cas, but no `{other}`")))
            }
        })
    }

    fn read_and_write_for_backup(&mut self, number: usize) -> Option<[Request; 2]> {
        let key = *self.backup_keys.entry(number).or_insert_with(|| self.source.keys.fresh());
        Some([read(key), write(key, self.value())])
    }

    fn on_ok(&mut self, request: &Request, _result: &Value) {
        let written = if request.f == "cas" { &request.value[1] } else { &request.value };
        if let (false, Some(key)) = (request.read_only, request.body["key"].as_u64()) {
            let before = self.last.remove(&key).map(|(last, _)| last);
            self.last.insert(key, (written.clone(), before));
        }
    }

    fn read_of(&self, key: u64) -> Option<Request> {
        Some(read(key))
    }

    fn final_reads(&self) -> Vec<Request> {
        self.source.keys.all().map(read).collect()
    }
}

fn write(key: u64, value: Value) -> Request {
    let message = json!({ "type": "write", "key": key, "value": value });
    Request::new("write", Some(key.to_string()), value, message)
}

fn cas(key: u64, from: Value, to: Value) -> Request {
    let message = json!({ "type": "cas", "key": key, "from": from, "to": to });
    Request {
        result: |_, _| Some(Value::Bool(true)),
        ..Request::new("cas", Some(key.to_string()), json!([from, to]), message)
    }
}

fn read(key: u64) -> Request {
    Request {
        read_only: true,
        result: |_, answer| as_written(answer.get("value")?.clone()),
        ..Request::new("read", Some(key.to_string()), Value::Null, json!({ "type": "read", "key": key }))
    }
}
