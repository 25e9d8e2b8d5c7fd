//! `kafka`: logs with offsets. Clients send messages, poll from where they or others left off, and commit how far they
//! got. Nodes may return messages late, but not behind later ones.

use super::{Definition, Request, Workload, mix::Weights};
use crate::message::{Body, body};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub(super) const KAFKA: Definition = Definition {
    name: "kafka",
    about: "messages keep their offsets, and none is lost or passed over",
    judged_as: "kafka",
    has_levels: false,
    weights: &[("send", 5), ("poll", 3), ("commit_offsets", 1), ("list_committed_offsets", 1)],
    settings: &["keys"],
    create: |mix| {
        Box::new(Kafka {
            next: 0,
            logs: vec![Log::default(); mix.keys()],
            weights: mix.weights(KAFKA.weights),
        })
    },
};

/// Polls begin at most this many offsets before the highest known one, so that answers stay short.
const BACK_MAX: u64 = 50;

/// Generates the requests. Each message has a new content.
struct Kafka {
    next: u64,
    logs: Vec<Log>,
    weights: Weights,
}

#[derive(Clone, Default)]
struct Log {
    /// Acknowledged messages.
    sent: BTreeSet<u64>,
    /// The offset after the highest polled one.
    position: u64,
}

fn name(log: usize) -> String {
    format!("log-{log}")
}

impl Kafka {
    fn send(&mut self, key: String) -> Request {
        self.next += 1;
        let request = json!({ "type": "send", "key": key, "msg": self.next });
        let result = |_: &Request, answer: &Body| answer.get("offset").filter(|at| at.is_u64()).cloned();
        Request { result, ..Request::new("send", Some(key), self.next.into(), request) }
    }
}

impl Workload for Kafka {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        let at = rng.random_range(0..self.logs.len());
        let (key, position) = (name(at), self.logs[at].position);
        match self.weights.draw(rng) {
            "send" => self.send(key),
            "commit_offsets" if position > 0 => {
                let request = json!({ "type": "commit_offsets", "offsets": { &key: position - 1 } });
                Request::new("commit_offsets", Some(key), (position - 1).into(), request)
            }
            "list_committed_offsets" => {
                let request = json!({ "type": "list_committed_offsets", "keys": [key] });
                let result = |request: &Request, answer: &Body| {
                    let offset = answer.get("offsets")?.as_object()?.get(request.key.as_deref()?);
                    let offset = offset.cloned().unwrap_or_default();
                    (offset.is_null() || offset.is_i64()).then_some(offset)
                };
                let read = Request::new("list_committed_offsets", Some(key), Value::Null, request);
                Request { result, read_only: true, ..read }
            }
            "poll" if rng.random_ratio(1, 3) => {
                poll("poll", key, rng.random_range(position.saturating_sub(BACK_MAX)..=position))
            }
            _ => poll("poll", key, position),
        }
    }

    fn last_write(&mut self) -> Request {
        self.send(name(0))
    }

    fn on_ok(&mut self, request: &Request, result: &Value) {
        let Some(log) = (0..self.logs.len()).find(|log| request.key.as_deref() == Some(&name(*log))) else {
            return;
        };
        let log = &mut self.logs[log];
        match request.f {
            "send" => log.sent.extend(request.value.as_u64()),
            "poll" => log.position = log.position.max(next_offset(result).unwrap_or(0)),
            _ => {}
        }
    }

    fn final_reads(&self) -> Vec<Request> {
        let read = |log| {
            let more = |request: &Request, answer: &Body| {
                let from = request.body.get("offsets")?.get(request.key.as_deref()?)?.as_u64()?;
                // A node that ignores the requested offset would never come to an end.
                let next = next_offset(&messages(request, answer)?).filter(|next| *next > from)?;
                Some(poll_body(request.key.as_deref()?, next))
            };
            Request { more, ..poll("poll_to_end", name(log), 0) }
        };
        (0..self.logs.len()).map(read).collect()
    }

    fn has_converged(&self, answers: &[Vec<Value>]) -> Option<bool> {
        let complete = |(log, found): (&Log, &Value)| {
            let found = found.as_array().into_iter().flatten().filter_map(|message| message[1].as_u64());
            log.sent.is_subset(&found.collect())
        };
        let same = answers.windows(2).all(|pair| pair[0] == pair[1]);
        Some(same && answers.iter().all(|found| self.logs.iter().zip(found).all(complete)))
    }
}

fn poll(f: &'static str, key: String, offset: u64) -> Request {
    let request = poll_body(&key, offset);
    Request {
        body: request,
        read_only: true,
        result: messages,
        ..Request::new(f, Some(key), offset.into(), json!({}))
    }
}

fn poll_body(key: &str, offset: u64) -> Body {
    body(json!({ "type": "poll", "offsets": { key: offset } }))
}

/// The messages of an answer, each with its offset. A log without messages may be left out.
fn messages(request: &Request, answer: &Body) -> Option<Value> {
    let Some(found) = answer.get("msgs")?.as_object()?.get(request.key.as_deref()?) else {
        return Some(json!([]));
    };
    let is_pair = |pair: &Value| pair[0].is_u64() && pair.as_array().is_some_and(|pair| pair.len() == 2);
    found.as_array()?.iter().all(is_pair).then(|| found.clone())
}

/// The offset after the highest one.
fn next_offset(messages: &Value) -> Option<u64> {
    messages.as_array()?.iter().filter_map(|message| message[0].as_u64()).max().map(|offset| offset + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn polls_go_on_after_the_last_offset() {
        let read = &(KAFKA.create)(&Default::default()).final_reads()[0];
        let answer = |msgs: Value| body(json!({ "type": "poll_ok", "msgs": msgs }));
        let some = answer(json!({ "log-0": [[0, 7], [4, 9]] }));
        assert_eq!((read.result)(read, &some), Some(json!([[0, 7], [4, 9]])));
        assert_eq!((read.more)(read, &some), Some(poll_body("log-0", 5)));
        let again = Request { body: poll_body("log-0", 5), ..read.clone() };
        assert_eq!((again.more)(&again, &some), None, "the node ignores the offset");
        let none = answer(json!({}));
        assert_eq!(((read.result)(read, &none), (read.more)(read, &none)), (Some(json!([])), None));
        for wrong in [json!({ "log-0": [[4, 7, 1]] }), json!({ "log-0": [[1]] }), json!({ "log-0": 1 })] {
            assert_eq!((read.result)(read, &answer(wrong)), None);
        }
    }
}
