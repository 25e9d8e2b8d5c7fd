//! `lock`: locks that have one holder at a time, and never expire. Each attempt to acquire one has a new holder.

use super::{ProtocolWorkload, Request, Sender};
use crate::protocol::error_code::refuses_release;
use checker::history::event::OpError;
use generator::{KeyPool, Weights};
use harness::NOT_SENT;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const LOCK: ProtocolWorkload = ProtocolWorkload {
    name: "lock",
    about: "a lock has one holder at a time",
    judged_as: "try-lock",
    has_levels: false,
    weights: &[("acquire", 1), ("release", 1)],
    settings: &["keys", "uses-per-key"],
    create: |mix| {
        let shape = mix.shape(LOCK.weights);
        Box::new(Locks {
            keys: KeyPool::of(&shape),
            weights: shape.weights,
            last_holder: 0,
            holders: BTreeMap::new(),
            held: BTreeSet::new(),
            last_keys: BTreeSet::new(),
        })
    },
};

/// One of so many holders releases a lock that it did not get, which the store must refuse.
const WRONG_RELEASE_EVERY: u64 = 8;
/// One in this number of requests takes a new lock that stays held until the drain, so that its loss stays visible.
const KEEP_EVERY: u32 = 25;

struct Locks {
    keys: KeyPool<()>,
    weights: Weights,
    last_holder: u64,
    /// For each lock, the holders whose release is due.
    holders: BTreeMap<String, Vec<Value>>,
    /// The locks that are certainly held, with their holders.
    held: BTreeSet<(u64, u64)>,
    /// The locks that were asked for after healing. They stay held, so that each node can be asked for them.
    last_keys: BTreeSet<u64>,
}

impl Locks {
    fn acquire(&mut self, key: u64) -> Request {
        self.last_holder += 1;
        request("acquire", key, self.last_holder.into())
    }

    fn release_later(&mut self, request: &Request) {
        self.holders.entry(request.body["key"].to_string()).or_default().push(request.value.clone());
    }
}

impl Sender for Locks {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        let (key, kind) = (self.keys.pick(rng).0, self.weights.draw(rng));
        let holders = if kind == "release" { self.holders.get_mut(&key.to_string()) } else { None };
        match holders.and_then(Vec::pop) {
            Some(holder) => request("release", key, holder),
            None => self.acquire(key),
        }
    }

    fn probe(&mut self, rng: &mut ChaCha8Rng) -> Option<Request> {
        let key = rng.random_ratio(1, KEEP_EVERY).then(|| self.keys.fresh())?;
        Some(self.acquire(key))
    }

    fn rewrites(&mut self, key: u64) -> Vec<Request> {
        vec![self.acquire(key)]
    }

    fn last_write(&mut self) -> Request {
        let key = self.keys.fresh();
        self.last_keys.insert(key);
        self.acquire(key)
    }

    fn on_ok(&mut self, request: &Request, _result: &Value) {
        if request.f == "acquire" {
            self.held.insert(holding(request));
            self.release_later(request);
        } else {
            self.held.remove(&holding(request));
        }
    }

    fn on_fail(&mut self, request: &Request, error: &OpError) {
        let is_due = match request.f {
            "release" => !refuses_release(&error.kind),
            // The history does not know this holder.
            _ if error.kind == NOT_SENT => false,
            _ => request.value.as_u64().is_some_and(|holder| holder.is_multiple_of(WRONG_RELEASE_EVERY)),
        };
        if is_due {
            self.release_later(request);
        } else {
            self.held.remove(&holding(request));
        }
    }

    fn on_info(&mut self, request: &Request) {
        self.held.remove(&holding(request));
        self.release_later(request);
    }

    /// A store that forgot a lock refuses its release.
    fn drains(&self) -> Vec<Request> {
        let of_load = self.held.iter().filter(|(key, _)| !self.last_keys.contains(key));
        of_load.map(|&(key, holder)| request("release", key, holder.into())).collect()
    }

    /// A lock is read by an attempt to acquire it, which a node must refuse.
    fn final_reads(&self) -> Vec<Request> {
        let last = self.held.iter().filter(|(key, _)| self.last_keys.contains(key));
        last.map(|&(key, holder)| request("acquire", key, holder.into())).collect()
    }

    fn renew(&mut self, read: &Request) -> Request {
        self.acquire(holding(read).0)
    }
}

fn request(f: &'static str, key: u64, holder: Value) -> Request {
    let message = json!({ "type": f, "key": key, "holder": holder });
    Request::new(f, Some(key.to_string()), holder, message)
}

fn holding(request: &Request) -> (u64, u64) {
    let number = |field: &str| request.body[field].as_u64().expect("keys and holders are numbers");
    (number("key"), number("holder"))
}
