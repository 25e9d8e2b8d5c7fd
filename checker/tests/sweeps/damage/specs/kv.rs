//! `kv`: a whole store with revisions is linearizable, refusals included.

use serde_json::{Value, json};

use super::super::draw::Draw;
use super::super::operation::{Op, Outcome, Request, request};
use super::super::orders::linearizable;
use super::super::reference::{Guarantee, Reference};
use super::etcd::{Pair, Store, empty_store, header, int, keeps_types, list, same, text};

const COMPACTED: &str = "etcdserver: mvcc: required revision has been compacted";
const FUTURE: &str = "etcdserver: mvcc: required revision is a future revision";
const KEYS: [&str; 3] = ["a", "ab", "b"];

pub(crate) struct Kv;

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct State {
    store: Store,
    compacted: i64,
}

pub(crate) fn keys(draw: &mut Draw) -> Value {
    match draw.below(3) {
        0 => json!({"key": "a", "end": draw.pick(&["b", "c"])}),
        _ => json!({"key": draw.pick(&KEYS)}),
    }
}

pub(crate) fn compare(store: &Store, draw: &mut Draw) -> Value {
    let mut compare = keys(draw);
    compare["op"] = draw.pick(&["=", "=", "!=", "<", ">"]).into();
    let pair = store.now(&compare).pop().unwrap_or_default();
    let targets = [
        ("version", json!(pair.version)),
        ("create_revision", json!(pair.created)),
        ("mod_revision", json!(pair.modified)),
    ];
    let (target, operand) =
        draw.any(targets.into_iter().chain([("value", json!(pair.value))])).expect("a target");
    compare[target] = operand;
    compare
}

fn put(draw: &mut Draw) -> Value {
    json!({"put": {"key": draw.pick(&KEYS), "value": format!("v{}", draw.serial()), "prev_kv": draw.chance(60)}})
}

fn delete(draw: &mut Draw) -> Value {
    let mut delete = keys(draw);
    delete["prev_kv"] = draw.chance(60).into();
    json!({"delete": delete})
}

fn range(revision: usize, draw: &mut Draw) -> Value {
    let mut range = keys(draw);
    range["revision"] = revision.into();
    range["limit"] = draw.pick(&[0, 0, 1]).into();
    range[draw.pick(&["count_only", "keys_only"])] = draw.chance(25).into();
    json!({"range": range})
}

fn shown(pair: &Pair) -> Value {
    let Pair { key, value, created, modified, version, lease } = pair;
    json!({"key": key, "value": value, "create_revision": created, "mod_revision": modified, "version": version, "lease": lease})
}

impl State {
    /// Returns the answer or the refusal. Writes get the `next` revision.
    fn apply(&mut self, request: &Value, next: i64) -> Result<Value, &'static str> {
        let (f, asked) = request.as_object().and_then(|request| request.iter().next()).expect("a request");
        let revision = int(&asked["revision"]);
        let answer = match f.as_str() {
            _ if revision >= next => return Err(FUTURE),
            "compact" if revision <= self.compacted => return Err(COMPACTED),
            "compact" => {
                self.compacted = revision;
                json!({})
            }
            "range" if (1..self.compacted).contains(&revision) => return Err(COMPACTED),
            "range" => {
                let mut pairs = self.store.at(if revision == 0 { next } else { revision }, asked);
                let (count, limit) = (pairs.len(), int(&asked["limit"]) as usize);
                let more = asked["count_only"] != true && (1..count).contains(&limit);
                pairs.truncate(if asked["count_only"] == true {
                    0
                } else if more {
                    limit
                } else {
                    count
                });
                pairs.iter_mut().filter(|_| asked["keys_only"] == true).for_each(|pair| pair.value.clear());
                json!({"kvs": pairs.iter().map(shown).collect::<Value>(), "count": count, "more": more})
            }
            "put" => {
                let before = self.store.put(text(&asked["key"]), text(&asked["value"]), 0, next);
                json!({"prev": before.as_ref().filter(|_| asked["prev_kv"] == true).map(shown)})
            }
            "delete" => {
                let pairs = self.store.now(asked);
                self.store.delete(&pairs, next);
                let prevs: Value = pairs.iter().filter(|_| asked["prev_kv"] == true).map(shown).collect();
                json!({"deleted": pairs.len(), "prevs": prevs})
            }
            _ => {
                let (succeeded, branch) = self.store.branch(asked);
                let responses =
                    branch.iter().map(|part| self.apply(part, next)).collect::<Result<Value, _>>()?;
                json!({"succeeded": succeeded, "responses": responses})
            }
        };
        Ok(json!({f: answer}))
    }
}

impl Reference for Kv {
    type State = State;

    fn new(_: &'static str, _: &mut Draw) -> Kv {
        Kv
    }

    fn request(&self, state: &State, draw: &mut Draw) -> Request {
        let revision = 1 + draw.below(state.store.revision() as usize + 1);
        match draw.below(12) {
            0..4 => request("put", put(draw)),
            4 => request("delete", delete(draw)),
            // Refusals are judged by bounds: earlier users may have compacted the first revision, and a compaction
            // without an answer may have succeeded.
            5 if (2..=state.store.revision()).contains(&(revision as i64)) => {
                request("compact", json!({"compact": {"revision": revision}}))
            }
            5..9 => request("range", range(draw.pick(&[0, revision]), draw)),
            _ => {
                let mut branch = || {
                    let write = if draw.chance(70) { put(draw) } else { delete(draw) };
                    let mut parts = vec![range(0, draw), write, range(0, draw)];
                    parts.retain(|_| draw.chance(60));
                    parts
                };
                let (success, mut failure) = (branch(), branch());
                // A transaction without requests would be a serializable read.
                failure.extend(success.is_empty().then(|| range(0, draw)));
                request(
                    "txn",
                    json!({"txn": {"compare": [compare(&state.store, draw)], "success": success, "failure": failure}}),
                )
            }
        }
    }

    fn outcomes(&self, state: &State, request: &Request) -> Vec<(Outcome, State)> {
        let mut next = state.clone();
        vec![match next.apply(&request.value, state.store.revision() + 1) {
            Ok(answer) => (Outcome::Ok(answer, Some(next.store.revision())), next),
            Err(refusal) => (Outcome::Fail(refusal), state.clone()),
        }]
    }

    fn final_requests(&self) -> Vec<Request> {
        vec![request("range", json!({"range": {"key": "a", "end": "c"}}))]
    }

    fn keys(&self, _: &mut Draw) -> Vec<Option<String>> {
        vec![None]
    }

    fn refusals(&self, _: &str) -> &'static [&'static str] {
        &[COMPACTED, FUTURE]
    }

    /// etcd fills the header of a compaction later, so it may have a newer revision.
    fn agrees(&self, op: &Op, right: &Outcome) -> bool {
        match (&op.outcome, right) {
            (Outcome::Ok(answer, header), Outcome::Ok(right, revision)) => {
                same(answer, right) && (header == revision || op.request.f == "compact" && header > revision)
            }
            (outcome, _) => outcome == right,
        }
    }

    fn is_well_formed(&self, changed: &Op, before: &Op) -> bool {
        let txn = |op: &Op| {
            op.answer()
                .map(|answer| (answer["txn"]["succeeded"].clone(), list(&answer["txn"]["responses"]).len()))
        };
        keeps_types(changed, before) && txn(changed).zip(txn(before)).is_none_or(|(one, other)| one == other)
    }

    fn needs_own_format(&self, _: &[Op]) -> bool {
        true
    }

    fn preamble(&self) -> Vec<Value> {
        empty_store()
    }
}

impl Guarantee for Kv {
    fn allows(&self, ops: &[Op]) -> bool {
        // The header of a compaction is like that of a read during it.
        let header = |op: &Op| {
            let read = request("range", json!({"range": {"key": "absent"}}));
            Op {
                request: read,
                outcome: Outcome::Ok(json!({"range": {"count": 0}}), header(op)),
                ..op.clone()
            }
        };
        let headers = ops.iter().filter(|op| op.request.f == "compact" && op.is_ok()).map(header);
        linearizable(self, &ops.iter().cloned().chain(headers).collect::<Vec<Op>>())
    }
}
