//! For each kind of write: a request, and a way to count how often it took effect.

use super::caller::{Answer, Caller};
use super::outcome::{CheckError, Mistake};
use crate::protocol::error_code::{KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, is_definite};
use crate::{Mix, WorkloadName};
use serde_json::{Value, json};

/// An addition to a counter. The other writes of a trial add far less in all.
const DELTA: i64 = 100_000;
/// Balance of a new account.
const INITIAL: i64 = 20;
/// Maximum number of requests for reading a queue or a log to its end.
const READS_MAX: usize = 1000;
/// Number of values that one probe may use.
pub(super) const VALUES: u32 = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// The only read whose errors make a claim about the data.
    Read,
    Write,
    Cas,
    Assign,
    Append,
    Insert,
    Broadcast,
    Increment,
    Send,
    Commit,
    Enqueue,
    Dequeue {
        may_redeliver: bool,
    },
    Transfer,
    Acquire,
    Release,
}

/// Whether the workload has requests that the check applies to.
pub fn has_writes(workload: WorkloadName) -> bool {
    !Kind::all(workload).is_empty()
}

impl Kind {
    /// Each with its name in a mix.
    pub(super) fn all(workload: WorkloadName) -> Vec<(&'static str, Kind)> {
        match workload {
            WorkloadName::Echo | WorkloadName::UniqueIds | WorkloadName::Idempotency => vec![],
            WorkloadName::Broadcast => vec![("broadcast", Kind::Broadcast)],
            WorkloadName::GSet => vec![("add", Kind::Insert)],
            WorkloadName::GCounter | WorkloadName::PnCounter => vec![("add", Kind::Increment)],
            WorkloadName::LinKv => vec![("write", Kind::Write), ("cas", Kind::Cas), ("read", Kind::Read)],
            WorkloadName::TxnListAppend => vec![("append", Kind::Append)],
            WorkloadName::TxnRwRegister => vec![("w", Kind::Assign)],
            WorkloadName::Kafka => vec![("send", Kind::Send), ("commit_offsets", Kind::Commit)],
            WorkloadName::Queue | WorkloadName::TotalQueue => {
                let may_redeliver = workload == WorkloadName::TotalQueue;
                vec![("enqueue", Kind::Enqueue), ("dequeue", Kind::Dequeue { may_redeliver })]
            }
            WorkloadName::Bank => vec![("transfer", Kind::Transfer)],
            WorkloadName::Lock => vec![("acquire", Kind::Acquire), ("release", Kind::Release)],
        }
    }

    /// Whether a success promises an effect.
    pub(super) fn has_effect(self) -> bool {
        !matches!(self, Kind::Read | Kind::Dequeue { may_redeliver: true })
    }

    /// Whether the effect cannot be undone, and a second one changes nothing.
    pub(super) fn hides_repeats(self) -> bool {
        matches!(self, Kind::Insert | Kind::Broadcast | Kind::Commit)
    }
}

/// One request, whose precondition holds. Queues and logs have the key 0, because a store may have to declare them.
pub(super) struct Probe {
    kind: Kind,
    observer: Caller,
    /// The key, and the first of the values.
    number: u32,
    has_strings: bool,
    /// The counter's value, or the log's last offset, before the request.
    start: i64,
    /// Number of effects that the observer has undone.
    undone: usize,
    /// Number of elements that the observer has enqueued, and those that it has not got back.
    enqueued: u32,
    outstanding: Vec<Value>,
}

impl Probe {
    pub(super) async fn prepare(
        kind: Kind,
        number: u32,
        mix: &Mix,
        observer: &Caller,
    ) -> Result<Probe, CheckError> {
        let mut probe = Probe {
            kind,
            observer: observer.clone(),
            number,
            has_strings: mix.is_set("value-bytes"),
            start: 0,
            undone: 0,
            enqueued: 0,
            outstanding: Vec::new(),
        };
        match kind {
            Kind::Read | Kind::Cas => probe.reset_register().await?,
            Kind::Increment => probe.start = probe.read_counter().await?,
            Kind::Send | Kind::Commit => {
                probe.start = observer.demand(send(number + 1)).await?["offset"].as_i64().unwrap_or(0);
            }
            Kind::Enqueue | Kind::Dequeue { .. } => drop(probe.count_effects().await?),
            Kind::Release => drop(observer.demand(probe.lock("acquire")).await?),
            Kind::Write
            | Kind::Assign
            | Kind::Append
            | Kind::Insert
            | Kind::Broadcast
            | Kind::Transfer
            | Kind::Acquire => {}
        }
        Ok(probe)
    }

    pub(super) fn request(&self) -> Value {
        let number = self.number;
        match self.kind {
            Kind::Read => json!({ "type": "read", "key": number }),
            Kind::Write | Kind::Assign => self.write(self.value(0)),
            Kind::Cas => json!({ "type": "cas", "key": number, "from": self.value(1), "to": self.value(0) }),
            Kind::Append => self.txn("append", self.value(0)),
            Kind::Insert => json!({ "type": "add", "element": number }),
            Kind::Broadcast => json!({ "type": "broadcast", "message": number }),
            Kind::Increment => json!({ "type": "add", "delta": DELTA }),
            Kind::Send => send(number),
            Kind::Commit => json!({ "type": "commit_offsets", "offsets": { "0": self.start } }),
            Kind::Enqueue => enqueue(self.value(0)),
            Kind::Dequeue { .. } => dequeue(),
            Kind::Transfer => {
                json!({ "type": "transfer", "from": number + 1, "to": number, "amount": 1, "initial": INITIAL })
            }
            Kind::Acquire => self.lock("acquire"),
            Kind::Release => self.lock("release"),
        }
    }

    /// How often the request has taken effect so far. Undoes an effect that would hide the next one.
    pub(super) async fn count_effects(&mut self) -> Result<usize, CheckError> {
        let value = self.value(0);
        let copies =
            |list: &Value| list.as_array().into_iter().flatten().filter(|one| **one == value).count();
        let growth = |now: i64, before: i64| usize::try_from(now.saturating_sub(before)).unwrap_or(0);
        Ok(match self.kind {
            Kind::Read => 0,
            Kind::Write | Kind::Cas | Kind::Assign => {
                if self.read_key().await? == value {
                    self.reset_register().await?;
                    self.undone += 1;
                }
                self.undone
            }
            Kind::Append => copies(&self.read_key().await?),
            Kind::Insert => copies(&self.read_all().await?["value"]),
            Kind::Broadcast => copies(&self.read_all().await?["messages"]),
            Kind::Increment => growth(self.read_counter().await?, self.start) / DELTA as usize,
            Kind::Send => copies(&self.read_log().await?.into()),
            Kind::Commit => {
                let request = json!({ "type": "list_committed_offsets", "keys": ["0"] });
                usize::from(self.observer.query(request).await?["offsets"]["0"] == self.start)
            }
            Kind::Enqueue => {
                self.undone += copies(&self.drain().await?.into());
                self.undone
            }
            Kind::Dequeue { .. } => self.refill().await?,
            Kind::Transfer => {
                let request = json!({ "type": "balances", "accounts": [self.number], "initial": INITIAL });
                growth(self.observer.demand(request).await?["balances"][0].as_i64().unwrap_or(0), INITIAL)
            }
            Kind::Acquire | Kind::Release => {
                let inverse = self.lock(if self.kind == Kind::Acquire { "release" } else { "acquire" });
                self.undone += usize::from(!self.observer.query(inverse).await?.is_null());
                self.undone
            }
        })
    }

    /// Compares an answer with the number of effects.
    pub(super) fn mistake(&self, answer: &Answer, effects: usize) -> Option<Mistake> {
        let denied = (effects > 0).then_some(Mistake::Denied);
        let is_conditional =
            matches!(self.kind, Kind::Read | Kind::Cas | Kind::Transfer | Kind::Acquire | Kind::Release);
        if effects > 1 {
            return Some(Mistake::Repeated(effects));
        }
        match answer {
            Answer::Ok(body) if self.kind == Kind::Read => {
                (body["value"] != self.value(1)).then_some(Mistake::Untrue)
            }
            Answer::Ok(body) if matches!(self.kind, Kind::Dequeue { .. }) && body["element"].is_null() => {
                denied
            }
            Answer::Ok(_) => (effects == 0 && self.kind.has_effect()).then_some(Mistake::Invented),
            Answer::Error(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED, _) if is_conditional => {
                denied.or(Some(Mistake::Untrue))
            }
            Answer::Error(code, _) => denied.filter(|_| is_definite(*code)),
            Answer::Malformed(_) | Answer::Missing => None,
        }
    }

    /// Whether a later count may clear the adapter: a write may show late, and an element may return to its queue late.
    pub(super) fn may_pass(&self, mistake: Mistake) -> bool {
        matches!(mistake, Mistake::Invented) || matches!(self.kind, Kind::Dequeue { .. })
    }

    /// Whether a chunk of traffic contains the written value, as text or as a binary integer.
    pub(super) fn is_in(&self, chunk: &[u8]) -> bool {
        let contains = |form: &[u8]| chunk.windows(form.len()).any(|window| window == form);
        contains(self.number.to_string().as_bytes())
            || contains(&self.number.to_le_bytes())
            || contains(&self.number.to_be_bytes())
    }

    fn value(&self, index: u32) -> Value {
        let number = self.number + index;
        if self.has_strings { format!("v{number}").into() } else { number.into() }
    }

    fn txn(&self, step: &str, value: Value) -> Value {
        json!({ "type": "txn", "txn": [[step, self.number, value]] })
    }

    fn lock(&self, name: &str) -> Value {
        json!({ "type": name, "key": self.number, "holder": self.number })
    }

    fn write(&self, value: Value) -> Value {
        if self.kind == Kind::Assign {
            return self.txn("w", value);
        }
        json!({ "type": "write", "key": self.number, "value": value })
    }

    async fn read_key(&self) -> Result<Value, CheckError> {
        if matches!(self.kind, Kind::Assign | Kind::Append) {
            return Ok(self.observer.demand(self.txn("r", Value::Null)).await?["txn"][0][2].clone());
        }
        Ok(self.observer.query(json!({ "type": "read", "key": self.number })).await?["value"].clone())
    }

    /// Writes the other value and reads it back, because a stale read would count as a further effect.
    async fn reset_register(&self) -> Result<(), CheckError> {
        self.observer.demand(self.write(self.value(1))).await?;
        if self.read_key().await? == self.value(1) { Ok(()) } else { Err(CheckError::Missed) }
    }

    async fn read_all(&self) -> Result<Value, CheckError> {
        self.observer.query(json!({ "type": "read" })).await
    }

    async fn read_counter(&self) -> Result<i64, CheckError> {
        Ok(self.read_all().await?["value"].as_i64().unwrap_or(0))
    }

    async fn read_log(&self) -> Result<Vec<Value>, CheckError> {
        let mut messages = Vec::new();
        let mut next = self.start;
        for _ in 0..READS_MAX {
            let answer = self.observer.query(json!({ "type": "poll", "offsets": { "0": next } })).await?;
            let known = messages.len();
            for pair in answer["msgs"]["0"].as_array().into_iter().flatten() {
                if let Some(offset) = pair[0].as_i64().filter(|offset| *offset >= next) {
                    next = offset.saturating_add(1);
                    messages.push(pair[1].clone());
                }
            }
            if messages.len() == known {
                return Ok(messages);
            }
        }
        Err(CheckError::Missed)
    }

    async fn drain(&self) -> Result<Vec<Value>, CheckError> {
        let mut elements = Vec::new();
        for _ in 0..READS_MAX {
            match &self.observer.query(dequeue()).await?["element"] {
                Value::Null => return Ok(elements),
                element => elements.push(element.clone()),
            }
        }
        Err(CheckError::Missed)
    }

    /// Replaces the queue's content by two new elements. Returns how many of the earlier ones are gone.
    async fn refill(&mut self) -> Result<usize, CheckError> {
        let found = self.drain().await?;
        self.outstanding.retain(|element| !found.contains(element));
        let gone = self.outstanding.len();
        for _ in 0..2 {
            self.enqueued += 1;
            let element = self.value(self.enqueued);
            self.observer.demand(enqueue(element.clone())).await?;
            self.outstanding.push(element);
        }
        Ok(gone)
    }
}

fn send(message: u32) -> Value {
    json!({ "type": "send", "key": "0", "msg": message })
}

fn enqueue(element: Value) -> Value {
    json!({ "type": "enqueue", "key": 0, "element": element })
}

fn dequeue() -> Value {
    json!({ "type": "dequeue", "key": 0 })
}
