//! `api`: the answers and events of a session are those of a store that only its client uses. The record of a session has
//! its requests too, so a change of those stands for an effect that is dropped, doubled or moved.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::super::draw::Draw;
use super::super::operation::{Op, Outcome, Request, ok, request};
use super::super::reference::{Guarantee, Reference};
use super::etcd::{Event, Pair, Store, covers, int, keeps_types, list, same, text};
use super::kv::{compare, keys};

const LEASES: [i64; 2] = [7, 8];

pub(crate) struct Sessions;

#[derive(Default)]
struct Session {
    store: Store,
    leases: BTreeSet<i64>,
}

fn shown(pair: &Pair) -> Value {
    let Pair { key, value, created, modified, version, lease } = pair;
    json!({"key": key, "value": value, "create": created, "mod": modified, "version": version, "lease": lease})
}

fn parts(request: &Value) -> (&str, &Value) {
    request
        .as_object()
        .and_then(|request| request.iter().next())
        .map_or(("", request), |(f, asked)| (f, asked))
}

impl Session {
    fn refusals(&self, request: &Value) -> Vec<&'static str> {
        let (f, asked) = parts(request);
        let keeps = asked["ignore_value"] == true || asked["ignore_lease"] == true;
        let writes = |part: &Value, key: &str| {
            matches!(parts(part), ("put", put) if text(&put["key"]) == key)
                || matches!(parts(part), ("delete", delete) if covers(&json!({"key": delete["key"], "end": delete["end"]}), key))
        };
        let has_duplicate = |branch: &[Value]| {
            let mut puts = branch.iter().filter_map(|part| part.get("put"));
            puts.any(|put| branch.iter().filter(|part| writes(part, text(&put["key"]))).count() > 1)
        };
        let reasons = match f {
            "put" => vec![
                (
                    int(&asked["lease"]) != 0 && !self.leases.contains(&int(&asked["lease"])),
                    "lease_not_found",
                ),
                (keeps && self.store.get(text(&asked["key"])).is_none(), "key_not_found"),
            ],
            "grant" => vec![(self.leases.contains(&int(asked)), "lease_exists")],
            "revoke" => vec![(!self.leases.contains(&int(asked)), "lease_not_found")],
            "txn" if has_duplicate(list(&asked["success"])) || has_duplicate(list(&asked["failure"])) => {
                vec![(true, "duplicate_key")]
            }
            "txn" => return self.store.branch(asked).1.iter().flat_map(|part| self.refusals(part)).collect(),
            _ => Vec::new(),
        };
        reasons.into_iter().filter(|(applies, _)| *applies).map(|(_, reason)| reason).collect()
    }

    /// Returns the right answer. A range of keys lacks the leases that the `recorded` answer lacks.
    fn apply(&mut self, request: &Value, revision: i64, recorded: &Value) -> Value {
        match parts(request) {
            ("range", asked) => {
                let mut pairs = self.store.now(&asked["keys"]);
                let (count, limit) = (pairs.len(), int(&asked["limit"]) as usize);
                pairs.truncate(if limit == 0 { count } else { limit });
                for (at, pair) in pairs.iter_mut().enumerate().filter(|_| asked["keys_only"] == true) {
                    pair.value.clear();
                    pair.lease *=
                        i64::from(recorded.is_null() || int(&recorded["range"]["pairs"][at]["lease"]) != 0);
                }
                json!({"range": {"pairs": pairs.iter().map(shown).collect::<Value>(), "count": count, "more": pairs.len() < count}})
            }
            ("put", asked) => {
                let old = self.store.get(text(&asked["key"])).unwrap_or_default();
                let value = if asked["ignore_value"] == true { &old.value } else { text(&asked["value"]) };
                let lease = if asked["ignore_lease"] == true { old.lease } else { int(&asked["lease"]) };
                let before = self.store.put(text(&asked["key"]), value, lease, revision);
                json!({"put": before.as_ref().filter(|_| asked["prev_kv"] == true).map(shown)})
            }
            ("delete", asked) => {
                let pairs = self.store.now(asked);
                self.store.delete(&pairs, revision);
                let prevs: Value = pairs.iter().filter(|_| asked["prev_kv"] == true).map(shown).collect();
                json!({"delete": {"deleted": pairs.len(), "prevs": prevs}})
            }
            ("txn", asked) => {
                let (succeeded, branch) = self.store.branch(asked);
                let answers = branch
                    .iter()
                    .enumerate()
                    .map(|(at, part)| self.apply(part, revision, &recorded["txn"]["answers"][at]));
                json!({"txn": {"succeeded": succeeded, "answers": answers.collect::<Value>()}})
            }
            (f, lease) => {
                if f == "grant" {
                    self.leases.insert(int(lease));
                } else {
                    self.leases.remove(&int(lease));
                    let mut pairs = self.store.now(&json!({"key": "", "end": "\u{10ffff}"}));
                    pairs.retain(|pair| pair.lease == int(lease));
                    self.store.delete(&pairs, revision);
                }
                json!("done")
            }
        }
    }

    /// Returns the events that a watch must receive, each with its revision.
    fn events(&self, log: &Value) -> Vec<(i64, Value)> {
        let watch = &log["watch"];
        let is_wanted = |event: &&Event| {
            watch[if event.deletes() { "no_delete" } else { "no_put" }] != true
                && event.pair.modified >= int(&log["from"])
                && covers(&watch["keys"], &event.pair.key)
        };
        let shown = |event: &Event| {
            let prev = event.before.as_ref().filter(|_| watch["prev_kv"] == true).map(shown);
            (
                event.pair.modified,
                json!({"deleted": event.deletes(), "pair": shown(&event.pair), "prev": prev}),
            )
        };
        self.store.events.iter().filter(is_wanted).map(shown).collect()
    }
}

fn simple(draw: &mut Draw) -> Value {
    match draw.below(6) {
        0..3 => json!({"put": {
            "key": draw.pick(&["a", "ab", "b"]), "value": format!("v{}", draw.serial()), "lease": draw.pick(&[0, LEASES[0], LEASES[1]]),
            "prev_kv": draw.chance(50), "ignore_value": draw.chance(10), "ignore_lease": false,
        }}),
        3 => json!({"delete": {"key": "a", "end": draw.pick(&["ab", "c"]), "prev_kv": draw.chance(50)}}),
        _ => {
            json!({"range": {"keys": keys(draw), "limit": draw.pick(&[0, 0, 1]), "keys_only": draw.chance(30)}})
        }
    }
}

impl Reference for Sessions {
    type State = ();

    fn new(_: &'static str, _: &mut Draw) -> Sessions {
        Sessions
    }

    fn request(&self, (): &(), draw: &mut Draw) -> Request {
        let mut requests = vec![json!({"grant": LEASES[0]})];
        requests.extend((0..2 + draw.below(5)).map(|_| match draw.below(10) {
            0 => json!({draw.pick(&["grant", "revoke"]): draw.pick(&LEASES)}),
            1 | 2 => json!({"txn": {
                "compare": [compare(&Store::default(), draw)], "success": [simple(draw), simple(draw)], "failure": [simple(draw)],
            }}),
            _ => simple(draw),
        }));
        let no_put = draw.chance(10);
        let no_delete = draw.chance(10);
        let prev_kv = draw.chance(60);
        let watch = json!({"id": 1, "keys": keys(draw), "no_put": no_put, "no_delete": no_delete, "prev_kv": prev_kv});
        request("session", json!({"requests": requests, "watch": watch}))
    }

    fn outcomes(&self, (): &(), request: &Request) -> Vec<(Outcome, ())> {
        let mut session = Session::default();
        // Other clients write between the requests.
        let exchanges = list(&request.value["requests"]).iter().zip((2..).step_by(2)).map(|(request, revision)| {
            match session.refusals(request).first() {
                Some(refusal) => json!({"request": request, "answer": {"refused": refusal}}),
                None => json!({"request": request, "answer": session.apply(request, revision, &Value::Null), "rev": revision}),
            }
        });
        let exchanges: Value = exchanges.collect();
        let mut log =
            json!({"watch": request.value["watch"], "from": 2, "complete_to": session.store.revision()});
        let batch =
            |events: &[(i64, Value)]| events.iter().map(|(_, event)| event.clone()).collect::<Value>();
        log["batches"] = session.events(&log).chunk_by(|one, other| one.0 == other.0).map(batch).collect();
        vec![(ok(json!({"exchanges": exchanges, "watches": [log], "compacted": 0})), ())]
    }

    fn keys(&self, _: &mut Draw) -> Vec<Option<String>> {
        vec![None]
    }

    fn is_well_formed(&self, changed: &Op, before: &Op) -> bool {
        // Sessions are independent, so one that fails or is replaced as a whole shows nothing.
        let requests = |op: &Op| op.answer().map(|record| record["watches"][0]["watch"].clone());
        keeps_types(changed, before) && requests(changed) == requests(before)
    }

    fn needs_own_format(&self, _: &[Op]) -> bool {
        true
    }
}

fn is_right(record: &Value) -> bool {
    let (mut session, mut newest) = (Session::default(), 0);
    let answers_fit = list(&record["exchanges"]).iter().all(|exchange| {
        let answer = &exchange["answer"];
        let revision = int(&exchange["rev"]);
        let known = session.store.events.len();
        let refusals = session.refusals(&exchange["request"]);
        if !refusals.is_empty() {
            return refusals.contains(&text(&answer["refused"]));
        }
        let right = session.apply(&exchange["request"], revision, answer);
        let least = std::mem::replace(&mut newest, revision) + i64::from(session.store.events.len() > known);
        parts(answer).0 == parts(&right).0 && same(answer, &right) && revision >= least
    });
    // A watch received a prefix of its events in whole revisions, at least up to its last progress notification.
    let events_fit = |log: &Value| {
        let (right, mut next) = (session.events(log), 0);
        let batches_fit = list(&log["batches"]).iter().all(|batch| {
            let first = next;
            next += list(batch).len();
            let fits = |(event, (revision, right)): (&Value, &(i64, Value))| {
                let may_lack_prev =
                    record["compacted"].as_i64().is_none_or(|compacted| compacted >= *revision);
                let lacks_prev = event["prev"].is_null() && may_lack_prev;
                ["deleted", "pair", "prev"]
                    .iter()
                    .all(|field| same(&event[field], &right[field]) || *field == "prev" && lacks_prev)
            };
            next <= right.len()
                && list(batch).iter().zip(&right[first..]).all(fits)
                && (next == first || right.get(next).is_none_or(|event| event.0 != right[next - 1].0))
        });
        batches_fit && right.get(next).is_none_or(|(revision, _)| *revision > int(&log["complete_to"]))
    };
    answers_fit && list(&record["watches"]).iter().all(events_fit)
}

impl Guarantee for Sessions {
    fn allows(&self, ops: &[Op]) -> bool {
        ops.iter().filter_map(Op::answer).all(is_right)
    }
}
