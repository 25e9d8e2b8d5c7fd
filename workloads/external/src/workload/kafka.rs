//! `kafka`: logs with offsets. Clients send messages, poll from where they or others left off, and commit how far they
//! got. Nodes may return messages late, but not behind later ones.

use super::commits::Commits;
use super::{ProtocolWorkload, Request, Sender, as_written};
use crate::protocol::message::{Body, body};
use generator::{KeyPool, Weights};
use harness::Completion;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

pub(super) const KAFKA: ProtocolWorkload = ProtocolWorkload {
    name: "kafka",
    about: "messages keep their offsets, and none is lost or passed over",
    judged_as: "kafka",
    has_levels: false,
    weights: &[("send", 5), ("poll", 3), ("commit_offsets", 1), ("list_committed_offsets", 1)],
    settings: &["keys"],
    create: |mix| {
        let mut shape = mix.shape(KAFKA.weights);
        // Logs are replaced only if a flag asks for it.
        shape.writes_per_key.get_or_insert(u32::MAX);
        Box::new(Kafka {
            next: 0,
            keys: KeyPool::of(&shape),
            logs: BTreeMap::new(),
            weights: shape.weights,
            has_listings: false,
        })
    },
};

/// Polls begin at most this many offsets before the highest known one, so that answers stay short.
const BACK_MAX: u64 = 50;
/// Maximum number of logs in one request.
const LOGS_MAX: usize = 3;
/// One in this number of reads also names a log without messages.
const ABSENT_EVERY: u32 = 10;

/// Generates the requests. Each message has a new content.
struct Kafka {
    next: u64,
    keys: KeyPool<()>,
    /// By name. As in Maelstrom, names are numbers.
    logs: BTreeMap<String, Log>,
    weights: Weights,
    /// A workload file may leave these requests out.
    has_listings: bool,
}

#[derive(Clone, Default)]
struct Log {
    /// The offset after the highest polled one.
    position: u64,
    /// The offset after the highest acknowledged one.
    end: u64,
    /// Whether a commit was acknowledged.
    has_commit: bool,
    commits: Commits,
}

impl Kafka {
    fn send(&mut self, key: u64) -> Request {
        self.next += 1;
        let request = json!({ "type": "send", "key": key.to_string(), "msg": self.next });
        let result = |_: &Request, answer: &Body| answer.get("offset").filter(|at| at.is_u64()).cloned();
        Request { result, ..Request::new("send", Some(key.to_string()), self.next.into(), request) }
    }

    /// Draws some logs, each with its position.
    fn positions(&mut self, rng: &mut ChaCha8Rng) -> BTreeMap<String, u64> {
        let mut keys: Vec<u64> =
            (0..rng.random_range(1..=LOGS_MAX)).map(|_| self.keys.draw(rng, false).0).collect();
        keys.extend(rng.random_ratio(1, ABSENT_EVERY).then(|| self.keys.all().end));
        let position = |name: String| (self.logs.get(&name).map_or(0, |log| log.position), name);
        keys.iter().map(u64::to_string).map(position).map(|(position, name)| (name, position)).collect()
    }
}

impl Sender for Kafka {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        self.next_for(None, rng)
    }

    fn next_for(&mut self, node: Option<usize>, rng: &mut ChaCha8Rng) -> Request {
        let kind = self.weights.draw(rng);
        if kind == "send" {
            let key = self.keys.pick(rng).0;
            return self.send(key);
        }
        let mut positions = self.positions(rng);
        let mut logs = positions.keys().filter_map(|name| self.logs.get(name));
        let must_list = self.has_listings && logs.any(|log| log.commits.needs_listing(node));
        match kind {
            "commit_offsets" if must_list => return list(json!(positions.keys().collect::<Vec<_>>())),
            "commit_offsets" if positions.values().any(|position| *position > 0) => {
                return commit(&positions);
            }
            "list_committed_offsets" => return list(json!(Vec::from_iter(positions.keys()))),
            "poll" if rng.random_ratio(1, 3) => {
                for position in positions.values_mut() {
                    *position = rng.random_range(position.saturating_sub(BACK_MAX)..=*position);
                }
            }
            _ => {}
        }
        let poll =
            Request::new("poll", None, json!(positions), json!({ "type": "poll", "offsets": positions }));
        Request { read_only: true, result: |_, answer| messages(answer).map(Value::Object), ..poll }
    }

    fn last_write(&mut self) -> Request {
        self.send(self.keys.all().start)
    }

    fn rewrites(&mut self, key: u64) -> Vec<Request> {
        vec![self.send(key)]
    }

    fn observe(&mut self, node: usize, request: &Request, completion: &Completion) {
        match (request.f, completion) {
            ("commit_offsets", Completion::Ok(..)) => {
                for (name, offset) in request.value.as_object().into_iter().flatten() {
                    let log = self.logs.entry(name.clone()).or_default();
                    log.commits.note_acknowledged(node, offset.as_u64().unwrap_or(0));
                }
            }
            ("list_committed_offsets", Completion::Ok(offsets, _)) => {
                for name in request.value.as_array().into_iter().flatten().filter_map(Value::as_str) {
                    if let Some(log) = self.logs.get_mut(name) {
                        log.commits.note_listing(node, &offsets[name]);
                    }
                }
            }
            _ if harness::is_service(completion) => {}
            _ => self.logs.values_mut().for_each(|log| log.commits.note_failure(node)),
        }
    }

    fn on_ok(&mut self, request: &Request, result: &Value) {
        if let ("send", Some(name)) = (request.f, &request.key) {
            let log = self.logs.entry(name.clone()).or_default();
            log.end = log.end.max(result.as_u64().map_or(0, |offset| offset.saturating_add(1)));
        }
        self.has_listings |= request.f == "list_committed_offsets";
        if let ("commit_offsets", Value::Object(offsets)) = (request.f, &request.value) {
            offsets.keys().for_each(|name| self.logs.entry(name.clone()).or_default().has_commit = true);
        }
        let polled = result.as_object().filter(|_| request.f == "poll").into_iter().flatten();
        for (name, messages) in polled.filter(|(name, _)| request.value.get(name).is_some()) {
            let log = self.logs.entry(name.clone()).or_default();
            log.position = log.position.max(next_offset(messages).unwrap_or(0));
        }
    }

    fn final_reads(&self) -> Vec<Request> {
        let read = |key: u64| {
            // A node may starve a log if a poll names several. So the logs next to it are polled too, at their ends.
            let name = key.to_string();
            let is_written = |(_, log): &(&String, &Log)| log.end > 0;
            let before = self.logs.range(..name.clone()).rfind(is_written);
            let after = self.logs.range(name.clone()..).filter(is_written).find(|(other, _)| **other != name);
            let others = before.into_iter().chain(after).map(|(other, log)| (other.clone(), log.end.into()));
            let known_end = self.logs.get(&name).map_or(0, |log| log.end.max(log.position));
            Request { known_end, ..poll_to_end(name.clone(), others.collect()) }
        };
        let committed: Vec<_> = self
            .logs
            .iter()
            .filter(|(_, log)| log.has_commit && self.has_listings)
            .map(|(name, _)| name)
            .collect();
        self.keys.all().map(read).chain(committed.chunks(LOGS_MAX).map(|names| list(json!(names)))).collect()
    }
}

/// Commits the highest polled offset of each log that has one.
fn commit(positions: &BTreeMap<String, u64>) -> Request {
    let polled = positions.iter().filter_map(|(name, position)| Some((name, position.checked_sub(1)?)));
    let offsets = json!(polled.collect::<BTreeMap<_, _>>());
    let message = json!({ "type": "commit_offsets", "offsets": offsets });
    Request::new("commit_offsets", None, offsets, message)
}

fn list(keys: Value) -> Request {
    let message = json!({ "type": "list_committed_offsets", "keys": keys });
    let result = |_: &Request, answer: &Body| {
        let offsets = answer.get("offsets")?;
        offsets.as_object()?.values().all(|at| at.is_null() || at.is_i64()).then(|| offsets.clone())
    };
    Request { read_only: true, result, ..Request::new("list_committed_offsets", None, keys, message) }
}

/// Reads one log from its start, with as many polls as it takes. They also name the other logs in `offsets`.
fn poll_to_end(key: String, mut offsets: Map<String, Value>) -> Request {
    fn of_log(request: &Request, answer: &Body) -> Option<Value> {
        Some(messages(answer)?.remove(request.key.as_deref()?).unwrap_or_else(|| json!([])))
    }
    let more = |request: &Request, answer: &Body| {
        let before = request.body.get("offsets")?.as_object()?;
        let found = messages(answer)?;
        let advanced = |(name, from): (&String, &Value)| {
            (name.clone(), json!(from.as_u64().max(found.get(name).and_then(next_offset))))
        };
        // A node that ignores the requested offsets would never come to an end.
        let offsets: Map<String, Value> = before.iter().map(advanced).collect();
        // A poll may be empty although messages wait.
        let is_early = of_log(request, answer)? == json!([])
            && before[request.key.as_deref()?].as_u64() < Some(request.known_end);
        (offsets != *before || is_early).then(|| poll_body(offsets.into()))
    };
    offsets.insert(key.clone(), 0.into());
    let message = poll_body(offsets.into()).into();
    Request {
        read_only: true,
        result: of_log,
        more,
        ..Request::new("poll_to_end", Some(key), 0.into(), message)
    }
}

fn poll_body(offsets: Value) -> Body {
    body(json!({ "type": "poll", "offsets": offsets }))
}

/// The messages of an answer by log, each with its offset. A log without messages may be left out, or null.
fn messages(answer: &Body) -> Option<Map<String, Value>> {
    let mut logs = answer.get("msgs")?.as_object()?.clone();
    logs.retain(|_, found| !found.is_null());
    let is_pair = |pair: &Value| pair[0].is_u64() && pair.as_array().is_some_and(|pair| pair.len() == 2);
    for found in logs.values_mut() {
        *found = as_written(found.take())?;
    }
    logs.values().all(|found| found.as_array().is_some_and(|found| found.iter().all(is_pair))).then_some(logs)
}

/// The offset after the highest one.
fn next_offset(messages: &Value) -> Option<u64> {
    let offsets = messages.as_array()?.iter().filter_map(|message| message[0].as_u64());
    offsets.max().map(|offset| offset.saturating_add(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn final_poll_also_names_the_ends_of_other_logs() {
        let mut kafka = (KAFKA.create)(&Default::default());
        let send = kafka.last_write();
        kafka.on_ok(&send, &6.into());
        let read = &kafka.final_reads()[1];
        assert_eq!(read.body, poll_body(json!({ "0": 7, "1": 0 })));
        let other = body(json!({ "msgs": { "0": [[7, 2]] } }));
        assert_eq!((read.more)(read, &other), Some(poll_body(json!({ "0": 8, "1": 0 }))));
    }

    #[test]
    fn acknowledged_commits_are_read_back() {
        let mut kafka = (KAFKA.create)(&Default::default());
        kafka.on_ok(&list(json!(["0", "1"])), &json!({}));
        kafka.on_ok(&commit(&[("1".to_owned(), 4)].into()), &Value::Null);
        assert_eq!(kafka.final_reads().pop().unwrap().body, list(json!(["1"])).body);
    }

    #[test]
    fn commit_that_a_restart_has_lost_is_not_replaced() {
        use checker::history::event::OpError;
        use rand::SeedableRng;
        let mut kafka = (KAFKA.create)(&toml::from_str("keys = 1").unwrap());
        let commits = |kafka: &mut dyn Sender, node| {
            let rng = &mut ChaCha8Rng::seed_from_u64(1);
            (0..200).any(|_| kafka.next_for(Some(node), rng).f == "commit_offsets")
        };
        let (listing, ok) = (list(json!(["0"])), |result| Completion::Ok(result, None));
        kafka.on_ok(&listing, &json!({}));
        kafka.on_ok(
            &Request { f: "poll", value: json!({ "0": 0 }), ..listing.clone() },
            &json!({ "0": [[4, 1]] }),
        );
        kafka.observe(0, &commit(&[("0".to_owned(), 5)].into()), &ok(Value::Null));
        kafka.observe(
            0,
            &listing,
            &Completion::Fail(OpError { kind: "refused".into(), text: String::new() }),
        );
        assert!(!commits(&mut *kafka, 0) && commits(&mut *kafka, 1), "the node must list first");
        kafka.observe(0, &listing, &ok(json!({ "0": 2 })));
        kafka.observe(1, &listing, &ok(json!({ "0": 4 })));
        assert!(!commits(&mut *kafka, 0) && !commits(&mut *kafka, 1));
        kafka.observe(0, &listing, &ok(json!({ "0": 4 })));
        assert!(commits(&mut *kafka, 0), "the node has only lagged");
    }

    #[test]
    fn empty_poll_is_repeated_before_the_known_end() {
        let mut kafka = (KAFKA.create)(&Default::default());
        let send = kafka.last_write();
        kafka.on_ok(&send, &6.into());
        let read = &kafka.final_reads()[0];
        let empty = body(json!({ "msgs": {} }));
        assert_eq!((read.more)(read, &empty).as_ref(), Some(&read.body));
        let at_end = Request { body: poll_body(json!({ "0": 7 })), ..read.clone() };
        assert_eq!((at_end.more)(&at_end, &empty), None);
    }

    #[test]
    fn polls_go_on_after_the_last_offset() {
        let read = &(KAFKA.create)(&Default::default()).final_reads()[0];
        let answer = |msgs: Value| body(json!({ "type": "poll_ok", "msgs": msgs }));
        let some = answer(json!({ "0": [[0, 7], [4, 9]] }));
        assert_eq!((read.result)(read, &some), Some(json!([[0, 7], [4, 9]])));
        assert_eq!((read.more)(read, &some), Some(poll_body(json!({ "0": 5 }))));
        let again = Request { body: poll_body(json!({ "0": 5 })), ..read.clone() };
        assert_eq!((again.more)(&again, &some), None, "the node ignores the offset");
        for none in [json!({}), json!({ "0": null })].map(answer) {
            assert_eq!(((read.result)(read, &none), (read.more)(read, &none)), (Some(json!([])), None));
        }
        for wrong in [json!({ "0": [[4, 7, 1]] }), json!({ "0": [[1]] }), json!({ "0": 1 })] {
            assert_eq!((read.result)(read, &answer(wrong)), None);
        }
    }
}
