//! Logs of messages with offsets, in the three forms in which clients record them.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::damage::draw::Draw;
use crate::damage::operation::{Op, Outcome, Request, ok, request};
use crate::damage::reference::{Guarantee, Reference};

/// Most messages of a poll.
const BATCH: usize = 3;

#[derive(Clone, Copy, PartialEq)]
enum Form {
    /// The key of each operation is its log.
    Keys,
    /// Polls and commits have objects by log, as in a run.
    Objects,
    /// The steps of `jepsen.tests.kafka`, whose polls go on where the consumer's last one ended.
    Steps,
}

pub(crate) struct Kafka {
    form: Form,
    /// The distance between two offsets, which may have gaps.
    stride: usize,
    has_unique_messages: bool,
}

impl Reference for Kafka {
    /// The messages, and the committed offset.
    type State = (Vec<Value>, Option<u64>);

    fn new(_: &str, draw: &mut Draw) -> Kafka {
        let form = draw.pick(&[Form::Keys, Form::Objects, Form::Steps]);
        Kafka { form, stride: draw.pick(&[1, 1, 2]), has_unique_messages: draw.chance(80) }
    }

    fn keys(&self, draw: &mut Draw) -> Vec<Option<String>> {
        let count = 1 + draw.below(2);
        draw.keys[..count].iter().map(|key| Some((*key).to_owned())).collect()
    }

    fn request(&self, (log, _): &Self::State, draw: &mut Draw) -> Request {
        match draw.below(if self.form == Form::Steps { 8 } else { 10 }) {
            0..5 => request("send", if self.has_unique_messages { draw.fresh() } else { draw.value() }),
            5..8 => request("poll", draw.below(self.stride * log.len() + 1)),
            8 => request("commit_offsets", draw.below(self.stride * log.len() + 1)),
            _ => request("list_committed_offsets", ()),
        }
    }

    fn outcomes(&self, state: &Self::State, request: &Request) -> Vec<(Outcome, Self::State)> {
        let ((mut log, mut committed), offset) = (state.clone(), request.value.as_u64());
        let pairs = (0..).step_by(self.stride).zip(&state.0).filter(|(at, _)| Some(*at) >= offset);
        let pairs = pairs.map(|(at, message)| json!([at, message]));
        let answer = match request.f {
            "send" => {
                log.push(request.value.clone());
                json!(self.stride * state.0.len())
            }
            "poll" => pairs.take(BATCH).collect(),
            "poll_to_end" => pairs.collect(),
            "commit_offsets" => {
                committed = committed.max(offset);
                Value::Null
            }
            _ => json!(committed),
        };
        vec![(ok(answer), (log, committed))]
    }

    fn final_requests(&self) -> Vec<Request> {
        vec![request("poll_to_end", 0)]
    }

    fn reads_may_lag(&self) -> bool {
        true
    }

    fn acknowledged(&self) -> &'static [&'static str] {
        &["commit_offsets"]
    }

    /// Beside its argument, a call without a result looks like one that repeats the argument.
    fn needs_own_format(&self, ops: &[Op]) -> bool {
        ops.iter()
            .any(|op| op.outcome == ok(()) && !op.request.value.is_null() && op.request.f != "commit_offsets")
    }

    fn record(&self, ops: &mut [Op]) {
        if self.form == Form::Steps {
            separate_consumers(ops);
        }
        for op in ops {
            let log = op.key.clone().expect("a log");
            let asked = op.request.value.clone();
            let answer = op.answer().cloned().unwrap_or_default();
            let (f, asked, answer) = match (self.form, op.request.f) {
                (Form::Keys, _) | (Form::Objects, "send" | "poll_to_end") => continue,
                (Form::Objects, f @ "commit_offsets") => (f, json!({&log: asked}), answer),
                (Form::Objects, f @ "poll") => (f, json!({&log: asked}), json!({&log: answer})),
                (Form::Objects, f) => (f, json!([log]), json!({&log: answer})),
                (Form::Steps, "send") => {
                    ("send", json!([["send", log, asked]]), json!([["send", log, [answer, asked]]]))
                }
                (Form::Steps, _) => ("poll", json!([["poll"]]), json!([["poll", {&log: answer}]])),
            };
            (op.key, op.request) = (None, request(f, asked));
            if op.is_ok() {
                op.outcome = ok(answer);
            }
        }
    }
}

/// Gives a client a new process whenever its poll does not begin where its last one ended.
fn separate_consumers(ops: &mut [Op]) {
    let mut clients: BTreeMap<usize, (usize, BTreeMap<Option<String>, u64>)> = BTreeMap::new();
    for (index, op) in ops.iter_mut().enumerate() {
        let (process, positions) = clients.entry(op.process).or_insert((index, BTreeMap::new()));
        if op.request.f != "send" {
            if positions.get(&op.key).is_some_and(|next| op.request.value != *next) {
                (*process, *positions) = (index, BTreeMap::new());
            }
            let last = op.answer().and_then(|pairs| pairs.as_array()?.last()?[0].as_u64());
            positions.extend(last.map(|last| (op.key.clone(), last + 1)));
        }
        op.process = *process;
    }
}

/// The operations on one log, whatever their form.
#[derive(Default)]
struct Log<'a> {
    /// With the message, and its offset if that was told.
    sends: Vec<(&'a Op, &'a Value, Option<i64>)>,
    polls: Vec<Poll<'a>>,
    commits: Vec<(&'a Op, i64)>,
    lists: Vec<(&'a Op, i64)>,
}

struct Poll<'a> {
    op: &'a Op,
    from: i64,
    found: Vec<(i64, &'a Value)>,
}

/// Returns the messages of a poll whose offsets are told; `None` if the answer is malformed.
fn pairs(answer: &Value) -> Option<Vec<(i64, &Value)>> {
    let pairs = if answer.is_null() { &[] } else { &answer.as_array()?[..] };
    let told = pairs.iter().filter(|pair| !pair.is_array() || !pair[0].is_null());
    told.map(|pair| Some((pair[0].as_i64()?, pair.get(1)?))).collect()
}

/// Returns the parts of a value by log.
fn by_log<'a>(op: &'a Op, value: &'a Value) -> Vec<(&'a str, &'a Value)> {
    match &op.key {
        Some(log) => vec![(log, value)],
        None => value.as_object().into_iter().flatten().map(|(log, part)| (log.as_str(), part)).collect(),
    }
}

/// `None` if an answer is malformed.
fn logs(ops: &[Op]) -> Option<BTreeMap<&str, Log<'_>>> {
    let mut logs: BTreeMap<&str, Log<'_>> = BTreeMap::new();
    // The next offset of each consumer in each log.
    let mut positions: BTreeMap<(usize, &str), i64> = BTreeMap::new();
    for op in ops {
        let asked = &op.request.value;
        let has_steps = op.request.value[0].is_array();
        match (op.request.f, op.answer()) {
            ("send", answer) if has_steps => {
                let offset = answer.map_or(&Value::Null, |answer| &answer[0][2][0]);
                logs.entry(asked[0][1].as_str()?).or_default().sends.push((
                    op,
                    &asked[0][2],
                    offset.as_i64(),
                ));
            }
            ("send", answer) => {
                logs.entry(op.key.as_deref()?).or_default().sends.push((
                    op,
                    asked,
                    answer.and_then(Value::as_i64),
                ));
            }
            ("commit_offsets", _) => {
                for (log, offset) in by_log(op, asked) {
                    logs.entry(log).or_default().commits.push((op, offset.as_i64()?));
                }
            }
            ("list_committed_offsets", Some(answer)) => {
                for (log, offset) in by_log(op, answer).into_iter().filter(|(_, offset)| !offset.is_null()) {
                    logs.entry(log).or_default().lists.push((op, offset.as_i64()?));
                }
            }
            (_, None | Some(Value::Null)) if has_steps => {
                positions.retain(|(process, _), _| *process != op.process)
            }
            (_, None) => {}
            (_, Some(answer)) => {
                for (log, found) in by_log(op, if has_steps { &answer[0][1] } else { answer }) {
                    let found = pairs(found)?;
                    let next = found
                        .last()
                        .filter(|_| has_steps)
                        .and_then(|(last, _)| positions.insert((op.process, log), last + 1));
                    let from = next
                        .or(asked.as_i64())
                        .or(asked[log].as_i64())
                        .or(found.first().map(|(first, _)| *first));
                    logs.entry(log).or_default().polls.push(Poll { op, from: from.unwrap_or(0), found });
                }
            }
        }
    }
    Some(logs)
}

impl Log<'_> {
    fn polled(&self) -> impl Iterator<Item = (i64, &Value, &Op)> {
        self.polls.iter().flat_map(|poll| poll.found.iter().map(|(at, message)| (*at, *message, poll.op)))
    }

    fn acknowledged(&self) -> impl Iterator<Item = (i64, &Op)> {
        self.sends.iter().filter_map(|(send, _, offset)| Some(((*offset)?, *send)))
    }

    /// Returns whether each of the offsets has a `send` of its own, among those that are not `used`, which agrees with all
    /// that is known of the offset.
    fn has_senders(&self, offsets: &[i64], used: &[usize]) -> bool {
        let Some((&offset, others)) = offsets.split_first() else { return true };
        self.sends.iter().enumerate().any(|(index, (send, message, told))| {
            let mut polled = self.polled().filter(|(at, ..)| *at == offset);
            !used.contains(&index)
                && !send.is_fail()
                && told.is_none_or(|told| told == offset)
                && self.acknowledged().all(|(at, other)| at != offset || other == *send)
                && polled.all(|(_, found, poll)| found == *message && send.may_affect(poll))
                && self.has_senders(others, &[used, &[index]].concat())
        })
    }

    fn is_right(&self, is_group: bool) -> bool {
        let mut offsets: Vec<i64> =
            self.polled().map(|(at, ..)| at).chain(self.acknowledged().map(|(at, _)| at)).collect();
        offsets.sort_unstable();
        offsets.dedup();
        let is_complete = |poll: &Poll<'_>| {
            let found: Vec<i64> = poll.found.iter().map(|(at, _)| *at).collect();
            let is_passed = |at: &&i64| **at >= poll.from && Some(*at) <= found.last();
            let is_due = |(at, send): &(i64, &Op)| {
                poll.op.request.f == "poll_to_end" && *at >= 0 && send.precedes(poll.op)
            };
            offsets.iter().filter(is_passed).eq(&found)
                && self.acknowledged().filter(is_due).all(|(at, _)| found.contains(&at))
        };
        let grows = |(at, send): (i64, &Op)| {
            self.acknowledged()
                .all(|(later, other)| other.process != send.process || !send.precedes(other) || at < later)
        };
        // The consumers of a group together get every message up to the last one that they get.
        let is_shared = |(at, _): (i64, &Op)| {
            self.polled().any(|(other, ..)| other == at) || self.polled().all(|(other, ..)| other < at)
        };
        // A store returns the last processed offset or the next one, and 0 or less for none.
        let was_committed = |(list, offset): &(&Op, i64)| {
            *offset <= 0
                || self
                    .commits
                    .iter()
                    .any(|(commit, at)| commit.may_affect(list) && (0..=1).contains(&(offset - at)))
        };
        self.has_senders(&offsets, &[])
            && self.polls.iter().all(is_complete)
            && self.acknowledged().all(grows)
            && (!is_group || self.acknowledged().all(is_shared))
            && self.lists.iter().all(was_committed)
    }
}

impl Guarantee for Kafka {
    fn allows(&self, ops: &[Op]) -> bool {
        logs(ops).is_some_and(|logs| logs.values().all(|log| log.is_right(self.form == Form::Steps)))
    }
}
