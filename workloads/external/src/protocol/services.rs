//! The services that nodes can use: `lin-kv`, `seq-kv`, `lww-kv` and `lin-tso`. They answer as those in Maelstrom's
//! `service.clj`, also in the texts of errors, which some programs read.

use super::calls::{error, reply};
use super::error_code::{KEY_DOES_NOT_EXIST, NOT_SUPPORTED, PRECONDITION_FAILED};
use super::message::{Body, body};
use super::wide;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::{BTreeMap, VecDeque};

/// The names of the services.
const NAMES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];
/// Number of past states that `seq-kv` may still show.
const PAST_MAX: usize = 31;
/// Number of replicas of `lww-kv`.
const REPLICAS: usize = 2;
/// One in this many requests makes the replicas of `lww-kv` exchange their values.
const GOSSIP_EVERY: u32 = 20;
/// Maximum clock difference between the replicas of `lww-kv`, in requests.
const SKEW: u64 = 20;

pub(crate) fn is_service(name: &str) -> bool {
    NAMES.contains(&name)
}

#[derive(Debug, Default)]
pub(crate) struct Services {
    linearizable: BTreeMap<String, Value>,
    sequential: Sequential,
    last_write_wins: LastWriteWins,
    timestamp: u64,
}

impl Services {
    /// Maelstrom's `lww-kv` drops the result of each merge, so its replicas never learn of each other's writes.
    pub(crate) fn new(is_maelstrom: bool) -> Services {
        let last_write_wins = LastWriteWins { gossips: !is_maelstrom, ..LastWriteWins::default() };
        Services { last_write_wins, ..Services::default() }
    }

    pub(crate) fn answer(
        &mut self,
        service: &str,
        client: &str,
        request: &Body,
        rng: &mut ChaCha8Rng,
    ) -> Body {
        if service == "lin-tso" {
            return reply(request, self.next_timestamp(request));
        }
        let answer = Operation::parse(request).map(|operation| match service {
            "lin-kv" => {
                let found = self.linearizable.get(&operation.key).cloned();
                let answer = operation.answer(found.as_ref());
                if let Ok(Some(value)) = &answer {
                    self.linearizable.insert(operation.key.clone(), value.clone());
                }
                operation.body(found, &answer)
            }
            "seq-kv" => self.sequential.answer(client, &operation, rng),
            _ => self.last_write_wins.answer(operation, rng),
        });
        reply(request, answer.unwrap_or_else(|refusal| refusal))
    }

    fn next_timestamp(&mut self, request: &Body) -> Body {
        if request.get("type").and_then(Value::as_str) != Some("ts") {
            return error(NOT_SUPPORTED, "lin-tso answers `ts` only");
        }
        self.timestamp += 1;
        body(json!({ "type": "ts_ok", "ts": self.timestamp - 1 }))
    }
}

struct Operation {
    /// The key as JSON text, since a key may be any value.
    key: String,
    action: Action,
}

enum Action {
    Read,
    Write(Value),
    Cas { from: Value, to: Value, create: bool },
}

impl Operation {
    /// Parses a request, in which a missing field is null. The error is the answer to a request of another type.
    fn parse(request: &Body) -> Result<Operation, Body> {
        let field = |name: &str| request.get(name).cloned().unwrap_or_default();
        let action = match request.get("type").and_then(Value::as_str) {
            Some("read") => Action::Read,
            Some("write") => Action::Write(field("value")),
            Some("cas") => {
                let create = !matches!(field("create_if_not_exists"), Value::Null | Value::Bool(false));
                Action::Cas { from: field("from"), to: field("to"), create }
            }
            other => {
                let asked = other.unwrap_or("this");
                let text = format!("a key-value service answers read, write and cas, not {asked}");
                return Err(error(NOT_SUPPORTED, &text));
            }
        };
        Ok(Operation { key: field("key").to_string(), action })
    }

    /// Returns the new value, if there is one, or the code of the error.
    fn answer(&self, found: Option<&Value>) -> Result<Option<Value>, i64> {
        match (&self.action, found) {
            (Action::Read, None) => Err(KEY_DOES_NOT_EXIST),
            (Action::Read, Some(_)) => Ok(None),
            (Action::Write(value), _) => Ok(Some(value.clone())),
            (Action::Cas { to, create: true, .. }, None) => Ok(Some(to.clone())),
            (Action::Cas { .. }, None) => Err(KEY_DOES_NOT_EXIST),
            (Action::Cas { from, to, .. }, Some(found)) if from == found => Ok(Some(to.clone())),
            (Action::Cas { .. }, Some(_)) => Err(PRECONDITION_FAILED),
        }
    }

    fn body(&self, found: Option<Value>, answer: &Result<Option<Value>, i64>) -> Body {
        match (answer, &self.action) {
            (Err(PRECONDITION_FAILED), Action::Cas { from, .. }) => {
                let [found, from] = [&found.unwrap_or_default(), from].map(|value| match value {
                    Value::Null => "nil".to_owned(),
                    value => wide::unwrap(value.to_string()),
                });
                error(PRECONDITION_FAILED, &format!("current value {found} is not {from}"))
            }
            (Err(code), _) => error(*code, "key does not exist"),
            (Ok(_), Action::Read) => body(json!({ "type": "read_ok", "value": found })),
            (Ok(_), Action::Write(_)) => body(json!({ "type": "write_ok" })),
            (Ok(_), Action::Cas { .. }) => body(json!({ "type": "cas_ok" })),
        }
    }
}

/// A sequentially consistent store: an operation runs on a past state if it changes nothing there, but never on one before
/// the last state that its client saw.
#[derive(Debug, Default)]
struct Sequential {
    current: BTreeMap<String, Value>,
    /// The last changes, oldest first: the key and its value before.
    changes: VecDeque<(String, Option<Value>)>,
    /// Number of all changes.
    version: usize,
    /// The newest version that each client saw.
    seen: BTreeMap<String, usize>,
}

impl Sequential {
    fn answer(&mut self, client: &str, operation: &Operation, rng: &mut ChaCha8Rng) -> Body {
        let oldest = self.version - self.changes.len();
        let seen = self.seen.get(client).copied().unwrap_or(0).max(oldest);
        let version = rng.random_range(seen..=self.version);
        let found = self.value_at(&operation.key, version);
        let answer = operation.answer(found.as_ref());
        if !matches!(&answer, Ok(Some(value)) if Some(value) != found.as_ref()) {
            self.seen.insert(client.to_owned(), version);
            return operation.body(found, &answer);
        }
        let found = self.current.get(&operation.key).cloned();
        let answer = operation.answer(found.as_ref());
        if let Ok(Some(value)) = &answer {
            self.current.insert(operation.key.clone(), value.clone());
        }
        self.changes.push_back((operation.key.clone(), found.clone()));
        if self.changes.len() > PAST_MAX {
            self.changes.pop_front();
        }
        self.version += 1;
        self.seen.insert(client.to_owned(), self.version);
        operation.body(found, &answer)
    }

    /// The value of a key after the first `version` changes.
    fn value_at(&self, key: &str, version: usize) -> Option<Value> {
        let oldest = self.version - self.changes.len();
        let mut later = self.changes.iter().skip(version - oldest);
        match later.find(|(changed, _)| changed == key) {
            Some((_, before)) => before.clone(),
            None => self.current.get(key).cloned(),
        }
    }
}

/// A store of several replicas that answer alone. When they exchange their values, the highest timestamp wins, so
/// concurrent writes get lost.
#[derive(Debug, Default)]
struct LastWriteWins {
    replicas: [BTreeMap<String, (u64, Value)>; REPLICAS],
    clock: u64,
    gossips: bool,
}

impl LastWriteWins {
    fn answer(&mut self, mut operation: Operation, rng: &mut ChaCha8Rng) -> Body {
        // Maelstrom's service ignores the field.
        if let Action::Cas { create, .. } = &mut operation.action {
            *create = false;
        }
        self.clock += 1;
        if self.gossips && rng.random_ratio(1, GOSSIP_EVERY) {
            self.exchange();
        }
        let replica = &mut self.replicas[rng.random_range(0..REPLICAS)];
        let found = replica.get(&operation.key).map(|(_, value)| value.clone());
        let answer = operation.answer(found.as_ref());
        if let Ok(Some(value)) = &answer {
            let timestamp = self.clock + rng.random_range(0..SKEW);
            replica.insert(operation.key.clone(), (timestamp, value.clone()));
        }
        operation.body(found, &answer)
    }

    fn exchange(&mut self) {
        let [one, other] = &mut self.replicas;
        for (key, entry) in &*other {
            if one.get(key).is_none_or(|held| held.0 < entry.0) {
                one.insert(key.clone(), entry.clone());
            }
        }
        other.clone_from(one);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    struct Asked(Services, ChaCha8Rng);

    impl Asked {
        fn new() -> Asked {
            Asked(Services::new(false), ChaCha8Rng::seed_from_u64(5))
        }

        fn ask(&mut self, service: &str, client: &str, request: Value) -> Value {
            self.0.answer(service, client, &body(request), &mut self.1).into()
        }
    }

    #[test]
    fn lin_kv_reads_writes_and_compares() {
        let mut asked = Asked::new();
        for (request, answer) in [
            (
                json!({ "type": "read", "key": 1, "msg_id": 4 }),
                json!({ "type": "error", "code": 20, "text": "key does not exist", "in_reply_to": 4 }),
            ),
            (json!({ "type": "write", "key": 1, "value": 2 }), json!({ "type": "write_ok" })),
            (
                json!({ "type": "cas", "key": 1, "from": 3, "to": 4 }),
                json!({ "type": "error", "code": 22, "text": "current value 2 is not 3" }),
            ),
            (json!({ "type": "cas", "key": 1, "from": 2, "to": 4 }), json!({ "type": "cas_ok" })),
            (json!({ "type": "read", "key": 1 }), json!({ "type": "read_ok", "value": 4 })),
            (
                json!({ "type": "cas", "key": "x", "to": 9, "create_if_not_exists": true }),
                json!({ "type": "cas_ok" }),
            ),
            (json!({ "type": "read", "key": "x" }), json!({ "type": "read_ok", "value": 9 })),
        ] {
            assert_eq!(asked.ask("lin-kv", "n1", request.clone()), answer, "{request}");
        }
        assert_eq!(asked.ask("lin-kv", "n1", json!({ "type": "append" }))["code"], 10);
    }

    #[test]
    fn seq_kv_may_be_stale_but_never_goes_back() {
        let mut asked = Asked::new();
        let (mut stale, mut last) = (0, 0);
        for n in 1..500 {
            asked.ask("seq-kv", "n1", json!({ "type": "write", "key": "k", "value": n }));
            let own_read = asked.ask("seq-kv", "n1", json!({ "type": "read", "key": "k" }));
            assert_eq!(own_read["value"], n, "own writes are seen");
            let seen = asked.ask("seq-kv", "n2", json!({ "type": "read", "key": "k" }))["value"]
                .as_i64()
                .unwrap_or(0);
            assert!(seen >= last && seen <= n, "{last} {seen} {n}");
            stale += u32::from(seen < n);
            last = seen;
        }
        assert!(stale > 50, "{stale}");
    }

    #[test]
    fn only_a_change_makes_the_next_read_of_seq_kv_fresh() {
        for (changes, is_always_fresh) in [(true, true), (false, false)] {
            let mut asked = Asked::new();
            let mut is_fresh = |n: u64| {
                asked.ask("seq-kv", "n1", json!({ "type": "write", "key": "k", "value": n }));
                let barrier = if changes { n } else { 0 };
                asked.ask("seq-kv", "n2", json!({ "type": "write", "key": "barrier", "value": barrier }));
                asked.ask("seq-kv", "n2", json!({ "type": "read", "key": "k" }))["value"] == n
            };
            assert_eq!((1..100).all(&mut is_fresh), is_always_fresh);
        }
    }

    #[test]
    fn lww_kv_loses_writes_and_lin_tso_counts() {
        let mut asked = Asked::new();
        let mut lost = 0;
        for n in 0..200 {
            asked.ask("lww-kv", "n1", json!({ "type": "write", "key": "k", "value": n }));
            lost += u32::from(asked.ask("lww-kv", "n1", json!({ "type": "read", "key": "k" }))["value"] != n);
        }
        assert!(lost > 50, "{lost}");
        let create = json!({ "type": "cas", "key": "new", "to": 1, "create_if_not_exists": true });
        assert_eq!(asked.ask("lww-kv", "n1", create)["code"], 20);
        assert_eq!(asked.ask("lin-tso", "n1", json!({ "type": "ts" }))["ts"], 0);
        assert_eq!(asked.ask("lin-tso", "n2", json!({ "type": "ts" }))["ts"], 1);
    }
}
