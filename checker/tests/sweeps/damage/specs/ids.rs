//! Things that may happen only once: an id is given, one of two rows is inserted.

use std::cell::Cell;

use serde_json::{Value, json};

use crate::damage::draw::Draw;
use crate::damage::operation::{Op, Outcome, Request, by_key, ok, request};
use crate::damage::reference::{Guarantee, Reference};

pub(crate) struct UniqueIds {
    ids: Vec<Value>,
}

impl Reference for UniqueIds {
    /// The number of ids that were given.
    type State = usize;

    fn new(_: &str, draw: &mut Draw) -> UniqueIds {
        let is_nested = draw.chance(30);
        let id = |_| if is_nested { json!(["n1", draw.fresh()]) } else { draw.fresh() };
        UniqueIds { ids: (0..16).map(id).collect() }
    }

    fn request(&self, _: &usize, _: &mut Draw) -> Request {
        request("generate", ())
    }

    fn outcomes(&self, given: &usize, _: &Request) -> Vec<(Outcome, usize)> {
        vec![(ok(self.ids[*given].clone()), given + 1)]
    }
}

impl Guarantee for UniqueIds {
    fn allows(&self, ops: &[Op]) -> bool {
        by_key(ops).iter().all(|ops| {
            let ids: Vec<&Value> = ops.iter().filter_map(Op::answer).collect();
            (0..ids.len()).all(|place| !ids[..place].contains(&ids[place]))
        })
    }
}

/// Pairs of inserts, as in `jepsen.tests.adya`.
pub(crate) struct ExclusiveRows {
    keys: Vec<Value>,
    requests: Cell<usize>,
}

impl Reference for ExclusiveRows {
    /// The keys that have a row.
    type State = Vec<Value>;

    fn new(_: &str, draw: &mut Draw) -> ExclusiveRows {
        ExclusiveRows { keys: (0..8).map(|_| draw.fresh()).collect(), requests: Cell::new(0) }
    }

    fn keys(&self, _: &mut Draw) -> Vec<Option<String>> {
        vec![None]
    }

    fn request(&self, _: &Vec<Value>, _: &mut Draw) -> Request {
        let id = self.requests.replace(self.requests.get() + 1);
        let rows = if id.is_multiple_of(2) { json!([id, null]) } else { json!([null, id]) };
        request("insert", json!([self.keys[id / 2], rows]))
    }

    fn outcomes(&self, keys: &Vec<Value>, request: &Request) -> Vec<(Outcome, Vec<Value>)> {
        let key = &request.value[0];
        vec![if keys.contains(key) {
            (Outcome::Fail("too_late"), keys.clone())
        } else {
            (ok(()), [&keys[..], std::slice::from_ref(key)].concat())
        }]
    }

    fn acknowledged(&self) -> &'static [&'static str] {
        &["insert"]
    }
}

impl Guarantee for ExclusiveRows {
    fn allows(&self, ops: &[Op]) -> bool {
        self.keys
            .iter()
            .all(|key| ops.iter().filter(|op| op.is_ok() && op.request.value[0] == *key).count() < 2)
    }
}
