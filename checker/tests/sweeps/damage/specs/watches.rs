//! `watch`: some order of the writes gives their answers and the events of all watches.

use serde_json::{Value, json};

use super::super::draw::Draw;
use super::super::operation::{Op, Outcome, Request, ok, request};
use super::super::reference::{Guarantee, Reference};
use super::etcd::{Event, Store, covers, header, int, keeps_types, list, same, text};

const KEYS: [&str; 2] = ["a", "ab"];

pub(crate) struct Watches;

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct State {
    store: Store,
    compacted: i64,
}

/// Returns for each change whether it changed its key.
fn write(store: &mut Store, changes: &Value, revision: i64) -> Value {
    let change = |change: &Value| match change.get("put") {
        Some(put) => {
            store.put(text(&put["key"]), &put["value"].to_string(), 0, revision);
            true
        }
        None => {
            let pairs = store.now(&change["delete"]);
            store.delete(&pairs, revision);
            !pairs.is_empty()
        }
    };
    list(changes).iter().map(change).collect()
}

/// Returns the events that a watch must receive from a revision on.
fn events(store: &Store, asked: &Value, from: i64) -> Vec<Value> {
    let is_wanted = |event: &&Event| {
        asked[if event.deletes() { "no_delete" } else { "no_put" }] != true
            && event.pair.modified >= from
            && covers(asked, &event.pair.key)
    };
    let shown = |event: &Event| {
        let fields = |pair: &super::etcd::Pair| json!({"value": pair.value.parse::<i64>().ok(), "create": pair.created, "mod": pair.modified, "version": pair.version});
        let mut shown = fields(&event.pair);
        (shown["type"], shown["key"]) =
            (if event.deletes() { "delete" } else { "put" }.into(), event.pair.key.clone().into());
        shown["prev"] = event.before.as_ref().filter(|_| asked["prev_kv"] == true).map(fields).into();
        shown
    };
    store.events.iter().filter(is_wanted).map(shown).collect()
}

impl Reference for Watches {
    type State = State;

    fn new(_: &'static str, _: &mut Draw) -> Watches {
        Watches
    }

    fn request(&self, state: &State, draw: &mut Draw) -> Request {
        let revision = 1 + draw.below(state.store.revision() as usize);
        match draw.below(12) {
            0 => request("compact", revision),
            1..5 => {
                let mut asked = json!({"key": draw.pick(&KEYS), "from": draw.pick(&[0, revision, revision, revision + 1])});
                for (option, value, percent) in [
                    ("end", json!("b"), 50),
                    ("prev_kv", json!(true), 60),
                    ("no_put", json!(true), 10),
                    ("no_delete", json!(true), 10),
                ] {
                    if draw.chance(percent) {
                        asked[option] = value;
                    }
                }
                request("watch", asked)
            }
            _ => {
                let mut keys = KEYS.to_vec();
                keys.rotate_left(draw.below(2));
                keys.truncate(draw.pick(&[1, 1, 2]));
                let change = |key: &&str| {
                    if draw.chance(70) {
                        json!({"put": {"key": key, "value": draw.serial()}})
                    } else {
                        json!({"delete": {"key": key}})
                    }
                };
                request("write", keys.iter().map(change).collect::<Value>())
            }
        }
    }

    fn outcomes(&self, state: &State, request: &Request) -> Vec<(Outcome, State)> {
        let mut next = state.clone();
        let asked = &request.value;
        let now = state.store.revision();
        let outcome = match request.f {
            "write" => Outcome::Ok(write(&mut next.store, asked, now + 1), Some(next.store.revision())),
            "compact" => {
                next.compacted = next.compacted.max(int(asked));
                ok(Value::Null)
            }
            // The final watch is served by a member that has not compacted yet.
            _ if asked["fragment"] != true && (1..state.compacted).contains(&int(&asked["from"])) => {
                ok(json!({"created": now, "responses": [], "stopped": {"compacted": state.compacted}}))
            }
            _ => {
                let events = events(
                    &state.store,
                    asked,
                    if asked["from"] == 0 { now + 1 } else { int(&asked["from"]) },
                );
                let batches = events.chunk_by(|one, other| one["mod"] == other["mod"]);
                let responses = batches.map(|events| json!({"rev": events[0]["mod"], "events": events}));
                ok(
                    json!({"created": now, "responses": responses.chain([json!({"rev": now, "events": []})]).collect::<Value>()}),
                )
            }
        };
        vec![(outcome, next)]
    }

    fn final_requests(&self) -> Vec<Request> {
        vec![request("watch", json!({"key": "a", "end": "b", "from": 1, "fragment": true}))]
    }

    fn keys(&self, _: &mut Draw) -> Vec<Option<String>> {
        vec![None]
    }

    fn acknowledged(&self) -> &'static [&'static str] {
        &["compact"]
    }

    fn is_well_formed(&self, changed: &Op, before: &Op) -> bool {
        keeps_types(changed, before)
    }

    fn needs_own_format(&self, _: &[Op]) -> bool {
        true
    }
}

/// Returns the newest revision that an answer tells of.
fn newest(op: &Op) -> i64 {
    let seen = op.answer().filter(|_| op.request.f == "watch").unwrap_or(&Value::Null);
    let headers = list(&seen["responses"]).iter().map(|response| int(&response["rev"]));
    headers.chain(header(op)).fold(int(&seen["created"]), i64::max)
}

/// Returns whether a watch received what the store's events demand.
fn watch_fits(store: &Store, asked: &Value, seen: &Value, compacted: i64) -> bool {
    let responses = list(&seen["responses"]);
    let received: Vec<&Value> = responses.iter().flat_map(|response| list(&response["events"])).collect();
    // Without a start revision, a watch may begin before the revision that its creation reports.
    let first = match int(&asked["from"]) {
        0 => int(&seen["created"]) + 1,
        from => from,
    };
    let earlier = received.first().filter(|_| asked["from"] == 0).map(|event| int(&event["mod"]));
    let mut complete = 0;
    let in_order = responses.iter().all(|response| {
        let (events, header) = (list(&response["events"]), int(&response["rev"]));
        let last = events.last().map_or(header, |event| int(&event["mod"]));
        let before = std::mem::replace(&mut complete, last);
        before <= last && last <= header && events.iter().all(|event| int(&event["mod"]) > before)
    });
    let mut right = events(store, asked, earlier.unwrap_or(first).min(first));
    right.retain(|event| int(&event["mod"]) <= complete);
    let fits = |(event, right): (&&Value, &Value)| {
        let mut right = right.clone();
        if event["prev"].is_null() && compacted >= int(&right["mod"]) {
            right["prev"] = Value::Null;
        }
        same(event, &right) && event["value"].is_null() == right["value"].is_null()
    };
    let next = received.last().map_or(first, |event| int(&event["mod"]) + 1);
    let may_stop =
        seen["stopped"]["compacted"].as_i64().is_none_or(|oldest| next < oldest && oldest <= compacted);
    in_order && may_stop && received.len() == right.len() && received.iter().zip(&right).all(fits)
}

/// Returns whether the history is right if the writes have these revisions.
fn fits(ops: &[Op], writes: &[(i64, &Op)]) -> bool {
    let is_idle = |op: &Op| op.answer().is_some_and(|changed| !list(changed).contains(&json!(true)));
    let mut writes = writes.to_vec();
    writes.sort_by_key(|(revision, op)| (*revision, is_idle(op)));
    let mut store = Store::default();
    let answers_fit = writes.iter().all(|(revision, op)| {
        let is_new = store.revision() < *revision;
        let changed = write(&mut store, &op.request.value, *revision);
        let mut earlier = ops.iter().filter(|other| other.is_ok() && other.precedes(op));
        let in_time = if is_idle(op) {
            earlier.filter_map(header).all(|other| other <= *revision)
        } else {
            is_new && earlier.all(|other| newest(other) < *revision)
        };
        in_time && op.answer().is_none_or(|answer| *answer == changed)
    });
    let compacted = ops.iter().filter(|op| op.request.f == "compact").map(|op| int(&op.request.value)).max();
    let mut watches = ops.iter().filter(|op| op.request.f == "watch");
    answers_fit
        && watches.all(|op| {
            op.answer().is_none_or(|seen| watch_fits(&store, &op.request.value, seen, compacted.unwrap_or(0)))
        })
}

/// Tries every revision for each write without an answer. Other clients may have made the remaining revisions.
fn completes<'a>(ops: &[Op], placed: &mut Vec<(i64, &'a Op)>, open: &[&'a Op]) -> bool {
    let Some((op, open)) = open.split_first() else { return fits(ops, placed) };
    completes(ops, placed, open)
        || (2..=ops.iter().map(newest).max().unwrap_or(0).min(30)).any(|revision| {
            placed.push((revision, op));
            let completes = completes(ops, placed, open);
            placed.pop();
            completes
        })
}

impl Guarantee for Watches {
    fn allows(&self, ops: &[Op]) -> bool {
        let writes = || ops.iter().filter(|op| op.request.f == "write");
        let open: Vec<&Op> = writes().filter(|op| op.outcome == Outcome::Info).collect();
        completes(ops, &mut writes().filter_map(|op| Some((header(op)?, op))).collect(), &open)
    }
}
