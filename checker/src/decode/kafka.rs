//! Decodes `send`, `poll` and commits on logs of messages.
//!
//! `assay run` records an operation on one log with the log as its key, and one on several logs with objects by log.
//! `jepsen.tests.kafka` records lists of steps: `[:send log message]`, which is answered with `[:send log [offset message]]`,
//! and `[:poll]`, which is answered with `[:poll {log [[offset message] ...]}]`.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{unknown, wrong};
use crate::history::event::ProcessId;
use crate::history::lint::ProblemKind;
use crate::history::text::{Parts, parts, plain};
use crate::history::{History, Json, OpId, Operation};

/// A message as JSON text.
pub(crate) type Message = String;
pub(crate) type Logs = BTreeMap<String, Log>;
/// Offsets with their messages, as an answer has them. A client may not know an offset.
type Pairs = Option<Vec<(Option<i64>, Value)>>;

/// The operations on one log.
#[derive(Debug, Default)]
pub(crate) struct Log {
    /// All messages that were sent, with their `send`s in the order of invocation.
    pub sent: BTreeMap<Message, Vec<OpId>>,
    /// Acknowledged messages in the order of their invocation.
    pub acknowledged: Vec<(OpId, i64, Message)>,
    pub polls: Vec<Poll>,
    /// Offsets that clients committed, or may have.
    pub commits: Vec<(OpId, i64)>,
    /// Offsets that the log reported as committed; `None` if it had none.
    pub committed: Vec<(OpId, Option<i64>)>,
    pub consumers: Consumers,
}

/// How consumers share the messages of a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Consumers {
    /// Each poll names the offset at which it begins.
    #[default]
    Independent,
    /// A poll goes on where an earlier one ended, maybe that of another client. So together they get all messages.
    Group,
}

#[derive(Debug)]
pub(crate) struct Poll {
    pub id: OpId,
    /// The offset at which it had to begin.
    pub from: i64,
    /// The consumer's poll before, if that decides `from`.
    pub after: Option<OpId>,
    pub found: Vec<(i64, Message)>,
    /// Whether the log was read to its end, after it had time to show everything.
    pub whole: bool,
}

/// Where a consumer of `jepsen.tests.kafka` goes on in each log.
#[derive(Default)]
struct Consumer {
    positions: BTreeMap<String, Position>,
    /// After `subscribe`, the store may move logs between consumers at any time.
    is_subscribed: bool,
}

struct Position {
    /// The highest offset of the last poll, and that poll.
    offset: i64,
    poll: OpId,
    /// Whether an `assign` came since, which may seek to the beginning.
    may_go_back: bool,
}

/// Returns the operations of a history by log.
///
/// # Errors
/// If an operation has an unknown function, or a value that does not fit it.
pub(crate) fn logs(history: &History) -> Result<Logs, ProblemKind> {
    let (mut logs, mut consumers) = (Logs::new(), BTreeMap::<ProcessId, Consumer>::new());
    for operation in history.operations() {
        let (id, answer) = (operation.id, operation.answer());
        let consumer = consumers.entry(operation.process).or_default();
        match (operation.f.as_str(), &operation.key, operation.value.parts()) {
            ("crash" | "debug-topic-partitions", None, _) => consumer.positions.clear(),
            ("subscribe", None, _) => consumer.is_subscribed = true,
            ("assign", None, kept) => {
                let kept: Vec<_> =
                    kept.filter(|_| operation.is_ok()).into_iter().flatten().map(plain).collect();
                consumer.positions.retain(|name, _| kept.iter().any(|kept| kept == name));
                consumer.positions.values_mut().for_each(|position| position.may_go_back = true);
            }
            ("list_committed_offsets", None, Some(names)) => {
                let Some(answer) = answer else { continue };
                let mut found: BTreeMap<String, Option<i64>> = parse(operation, answer)?;
                names.for_each(|name| _ = found.entry(plain(name).into_owned()).or_default());
                found
                    .into_iter()
                    .for_each(|(name, at)| logs.entry(name).or_default().committed.push((id, at)));
            }
            (_, None, Some(steps)) => {
                if let Some(answer) =
                    answer.filter(|answer| !repeats(&operation.value.read(), &answer.read()))
                {
                    let why =
                        format!("the answer {answer} has other steps than the request {}", operation.value);
                    return Err(wrong(operation, why));
                }
                add_steps(&mut logs, consumer, operation, answer.and_then(Json::parts).unwrap_or(steps))?;
            }
            ("commit_offsets", None, _) if operation.value.fields().is_some() => {
                let offsets: BTreeMap<String, i64> = parse(operation, &operation.value)?;
                offsets
                    .into_iter()
                    .for_each(|(name, at)| logs.entry(name).or_default().commit(operation, at));
            }
            ("poll", None, _) if operation.value.fields().is_some() => {
                let Some(answer) = answer else { continue };
                let from: BTreeMap<String, i64> = parse(operation, &operation.value)?;
                for (name, found) in polled(operation, answer)? {
                    let from = from.get(&name).copied().unwrap_or(found[0].0);
                    logs.entry(name).or_default().polls.push(Poll {
                        id,
                        from,
                        after: None,
                        found,
                        whole: false,
                    });
                }
            }
            (_, key, _) => add(logs.entry(key.clone().unwrap_or_default()).or_default(), operation)?,
        }
    }
    Ok(logs)
}

fn add(log: &mut Log, operation: &Operation) -> Result<(), ProblemKind> {
    let id = operation.id;
    match (operation.f.as_str(), operation.answer()) {
        ("send", answer) => {
            let message = operation.value.read().to_string();
            log.send(id, message, answer.map(|answer| parse(operation, answer)).transpose()?);
        }
        (f @ ("poll" | "poll_to_end"), Some(answer)) => {
            let from = parse(operation, &operation.value)?;
            let found = messages(parse(operation, answer)?);
            log.polls.push(Poll { id, from, after: None, found, whole: f == "poll_to_end" });
        }
        ("commit_offsets", _) => log.commit(operation, parse(operation, &operation.value)?),
        ("list_committed_offsets", Some(answer)) => log.committed.push((id, parse(operation, answer)?)),
        ("poll" | "poll_to_end" | "list_committed_offsets", None) => {}
        (_, _) => return Err(unknown(operation)),
    }
    Ok(())
}

/// Returns whether an answer has the steps of its request, and a whole offset or none for each message.
fn repeats(asked: &Value, answer: &Value) -> bool {
    let (Some(steps), Some(answered)) = (asked.as_array(), answer.as_array()) else {
        return answer.is_null();
    };
    let is_same = |(step, answered): (&Value, &Value)| {
        let has_offset = || match answered[2].as_array().map(Vec::as_slice) {
            Some([offset, message]) => *message == step[2] && (offset.is_i64() || offset.is_null()),
            _ => false,
        };
        step[0] == answered[0]
            && (step[0] != "send" || step[1] == answered[1] && (step == answered || has_offset()))
    };
    steps.len() == answered.len() && steps.iter().zip(answered).all(is_same)
}

/// Adds an operation that consists of steps on several logs.
fn add_steps(
    logs: &mut Logs,
    consumer: &mut Consumer,
    operation: &Operation,
    steps: Parts<'_>,
) -> Result<(), ProblemKind> {
    for step in steps {
        let step = parts(step).map(Vec::from_iter).unwrap_or_default();
        match step[..] {
            ["\"send\"", log, message] => {
                let answered = parts(message).map(Vec::from_iter).filter(|_| operation.is_ok());
                let (offset, message) = match answered.as_deref() {
                    Some([offset, message]) => (offset.parse().ok(), *message),
                    _ => (None, message),
                };
                let log: &mut Log = logs.entry(plain(log).into_owned()).or_default();
                log.consumers = Consumers::Group;
                log.send(operation.id, Json::from_text(message).read().to_string(), offset);
            }
            ["\"poll\"", found] if operation.is_ok() => {
                for (name, found) in polled(operation, &Json::from_text(found))? {
                    let (from, after) = consumer.advance(&name, operation.id, &found);
                    let log = logs.entry(name).or_default();
                    log.consumers = Consumers::Group;
                    log.polls.push(Poll { id: operation.id, from, after, found, whole: false });
                }
            }
            // A poll without an answer may have moved the consumer.
            ["\"poll\""] | ["\"poll\"", _] => consumer.positions.clear(),
            _ => return Err(wrong(operation, "a step is [:send log message] or [:poll]")),
        }
    }
    Ok(())
}

impl Consumer {
    /// Notes a poll with at least one message. Returns where it had to begin, and the poll that decides this.
    fn advance(&mut self, log: &str, poll: OpId, found: &[(i64, Message)]) -> (i64, Option<OpId>) {
        let (first, offset) = (found[0].0, found[found.len() - 1].0);
        let before = self.positions.insert(log.to_owned(), Position { offset, poll, may_go_back: false });
        match before.filter(|before| !self.is_subscribed && (first > before.offset || !before.may_go_back)) {
            Some(before) => (before.offset.saturating_add(1), Some(before.poll)),
            None => (first, None),
        }
    }
}

/// The messages of a poll by log, for the logs that have some.
fn polled(
    operation: &Operation,
    answer: &Json,
) -> Result<BTreeMap<String, Vec<(i64, Message)>>, ProblemKind> {
    let logs: Option<BTreeMap<String, Pairs>> = parse(operation, answer)?;
    let found = logs.into_iter().flatten().map(|(name, pairs)| (name, messages(pairs)));
    Ok(found.filter(|(_, found)| !found.is_empty()).collect())
}

fn messages(pairs: Pairs) -> Vec<(i64, Message)> {
    pairs.into_iter().flatten().filter_map(|(offset, message)| Some((offset?, message.to_string()))).collect()
}

fn parse<T: DeserializeOwned>(operation: &Operation, value: &Json) -> Result<T, ProblemKind> {
    value.parse().map_err(|error| wrong(operation, error.to_string()))
}

impl Log {
    fn send(&mut self, id: OpId, message: Message, offset: Option<i64>) {
        self.sent.entry(message.clone()).or_default().push(id);
        self.acknowledged.extend(offset.map(|offset| (id, offset, message)));
    }

    fn commit(&mut self, operation: &Operation, offset: i64) {
        self.commits.extend((!operation.is_fail()).then_some((operation.id, offset)));
    }

    /// Whether polls would have shown a loss: one has read the log to its end, or they have all acknowledged messages.
    pub(crate) fn is_read(&self) -> bool {
        let polled: BTreeSet<i64> = self.polled().map(|(_, offset, _)| offset).collect();
        self.polls.iter().any(|poll| poll.whole)
            || self.acknowledged.iter().all(|(_, offset, _)| polled.contains(offset))
    }

    /// Where operations saw messages: the offset, the message and the operation.
    pub(crate) fn places(&self) -> impl Iterator<Item = (i64, &Message, OpId)> {
        let sent = self.acknowledged.iter().map(|(id, offset, message)| (*offset, message, *id));
        sent.chain(self.polled().map(|(poll, offset, message)| (offset, message, poll.id)))
    }

    pub(crate) fn polled(&self) -> impl Iterator<Item = (&Poll, i64, &Message)> {
        self.polls
            .iter()
            .flat_map(|poll| poll.found.iter().map(move |(offset, message)| (poll, *offset, message)))
    }
}
