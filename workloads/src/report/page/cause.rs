//! Selects what happened around the operations of a witness: faults, changes of the leader, log lines and messages.

use super::super::progress::{describe, plain};
use super::super::results::{Anomaly, Results};
use super::super::time;
use super::budget::cut;
use super::logs::{Lines, shown};
use super::roles::{Roles, elections};
use checker::{History, history::Operation, render, sort::SharedSort};
use program::{Fate, Journaled};
use serde_json::Value;
use std::{cmp::Reverse, collections::BTreeSet, path::Path};

/// Number of operations of a witness whose surroundings are shown.
const OPERATIONS_MAX: usize = 6;
/// Number of messages during them, of later ones, and of log lines, for all of them together. Replies come on top.
const MESSAGES_MAX: usize = 30;
const LATER_MAX: usize = 12;
const LINES_MAX: usize = 24;
/// Times in s. Messages and lines belong to an operation if they come during it, or within this margin...
const MARGIN_S: f64 = 0.002;
/// ...or within this time after it, if they mention a value that it wrote.
const SPREAD_S: f64 = 2.0;
/// Difference between the clocks of the history and of the journal, at most.
const SKEW_S: f64 = 0.000_02;
/// Other log lines are shown up to this distance, if there is room.
const LINES_NEAR_S: f64 = 0.25;
/// Faults and elections are shown from this time before the witness on.
const BEFORE_S: f64 = 5.0;
/// Number of faults and of elections.
const EVENTS_MAX: usize = 8;
const MESSAGE_CHARS: usize = 160;

/// Something that happened, at a time in s from the start of the run.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Event {
    pub at: f64,
    pub what: What,
    pub text: String,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum What {
    /// An operation of the witness began or ended.
    Operation,
    Fault,
    Election,
    Line {
        node: String,
    },
    Message {
        from: String,
        to: String,
        fate: Fate,
        took_s: f64,
    },
}

/// The events around one witness, in order of time.
#[derive(Debug, Default)]
pub(super) struct Cause {
    pub events: Vec<Event>,
    /// Number of messages of the run that the journal lacks.
    pub unjournaled: u64,
    /// Number of messages that the nodes of the operations sent or got meanwhile, and that are not among the events. `None`
    /// without a journal.
    pub hidden: Option<usize>,
}

/// An operation of a witness, with the events that are most relevant to it so far.
struct Focus<'a> {
    operation: &'a Operation,
    from: f64,
    to: f64,
    /// The values that it wrote, as words.
    written: BTreeSet<String>,
    /// Positions in the journal: of messages during the operation, and of later ones that mention its values.
    messages: Best<usize>,
    later: Best<usize>,
    lines: Best<Event>,
}

/// The events with the least ranks, at most `room` of them.
struct Best<T> {
    room: usize,
    events: Vec<(Rank, T)>,
}

/// How relevant an event is, and then its distance in µs.
type Rank = (Reverse<Relevance>, u64);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Relevance {
    Near,
    During,
    /// During the operation, on its node.
    OnItsNode,
    MentionsValue,
    /// The request or the answer.
    Own,
}

/// Finds the events around each anomaly. The journal and each log are read once.
pub(super) fn causes(
    anomalies: &[(&Anomaly, Option<&History>)],
    results: &Results,
    roles: &Roles,
    dir: &Path,
) -> Vec<Cause> {
    let mut all: Vec<Vec<Focus<'_>>> =
        anomalies.iter().map(|(anomaly, history)| foci(anomaly, *history)).collect();
    let mut foci: Vec<&mut Focus<'_>> = all.iter_mut().flatten().collect();
    let (mut messages, mut unjournaled) = (Vec::new(), 0);
    let start = time::parse(&results.run.started);
    let since_start = |us: u64| us as f64 / 1e6 - start.unwrap_or_default();
    if let Some(start) = start.filter(|_| !foci.is_empty()) {
        let spans: Vec<_> = foci.iter().map(|focus| focus.from - LINES_NEAR_S..focus.to + SPREAD_S).collect();
        let is_near = |at: f64| spans.iter().any(|span| span.contains(&at));
        (messages, unjournaled) =
            program::read_journal(&dir.join("nodes"), |us| is_near(since_start(us))).unwrap_or_default();
        for (index, message) in messages.iter().enumerate() {
            foci.iter_mut().for_each(|focus| focus.see_message(since_start(message.sent), index, message));
        }
        for (node, log) in results.nodes.iter().filter_map(|node| Some((&node.name, node.log.as_ref()?))) {
            let see = |at, line: &str| foci.iter_mut().for_each(|focus| focus.see_line(at, node, line));
            // The section on the logs names a file that cannot be read.
            let _ = Lines::open(&dir.join(log), start).and_then(|lines| lines.for_each(see));
        }
    }
    let cause = |(foci, (anomaly, _)): (Vec<Focus<'_>>, &(&Anomaly, _))| {
        let mut events = anomaly.span_s.map_or_else(Vec::new, |span| of_cluster(span, results, roles));
        let chosen = foci.iter().flat_map(|focus| focus.messages.events.iter().chain(&focus.later.events));
        let mut chosen: BTreeSet<usize> = chosen.map(|(_, index)| *index).collect();
        chosen.extend(chosen.clone().into_iter().filter_map(|index| partner(&messages, index)));
        let is_hidden = |(index, message): &(usize, &Journaled)| {
            let at = since_start(message.sent);
            let is_of = |focus: &Focus<'_>| {
                (focus.from..=focus.to).contains(&at)
                    && (focus.is_on(&message.from) || focus.is_on(&message.to))
            };
            !chosen.contains(index) && foci.iter().any(is_of)
        };
        let hidden = (!messages.is_empty()).then(|| messages.iter().enumerate().filter(is_hidden).count());
        events.extend(
            chosen.iter().map(|index| event_of(since_start(messages[*index].sent), &messages[*index])),
        );
        for event in foci.into_iter().flat_map(Focus::into_events) {
            if !events.contains(&event) {
                events.push(event);
            }
        }
        events.shared_sort_by(|one, other| one.at.total_cmp(&other.at));
        Cause { events, unjournaled, hidden }
    };
    all.into_iter().zip(anomalies).map(cause).collect()
}

fn body(message: &Value) -> &Value {
    message.get("body").unwrap_or(message)
}

/// The position of the reply to a message, or of the request that it answers.
fn partner(messages: &[Journaled], index: usize) -> Option<usize> {
    let one = &messages[index];
    let (own, of_other) = match body(&one.message).get("in_reply_to") {
        Some(request) => (request, "msg_id"),
        None => (body(&one.message).get("msg_id")?, "in_reply_to"),
    };
    messages.iter().position(|other| {
        (&other.from, &other.to) == (&one.to, &one.from) && body(&other.message).get(of_other) == Some(own)
    })
}

fn event_of(at: f64, Journaled { from, to, fate, message, sent, ended, .. }: &Journaled) -> Event {
    let took_s = ended.saturating_sub(*sent) as f64 / 1e6;
    let what = What::Message { from: from.clone(), to: to.clone(), fate: *fate, took_s };
    Event { at, what, text: message_text(body(message)) }
}

/// Of a long witness, the last operations count, since the contradiction shows there.
fn foci<'a>(anomaly: &Anomaly, history: Option<&'a History>) -> Vec<Focus<'a>> {
    let ids = &anomaly.operations[anomaly.operations.len().saturating_sub(OPERATIONS_MAX)..];
    let focus = |operation: &'a Operation| Focus {
        operation,
        from: operation.invoked.t as f64 / 1e9,
        to: operation.ended().unwrap_or(operation.invoked).t as f64 / 1e9,
        written: written(operation),
        messages: Best { room: MESSAGES_MAX / ids.len(), events: Vec::new() },
        later: Best { room: LATER_MAX / ids.len(), events: Vec::new() },
        lines: Best { room: LINES_MAX / ids.len(), events: Vec::new() },
    };
    ids.iter().filter_map(|id| history?.operations().get(*id as usize)).map(focus).collect()
}

/// Small numbers occur in too many other places to tell anything.
fn written(operation: &Operation) -> BTreeSet<String> {
    let value = operation.value.read();
    let values: Vec<&Value> = match (operation.f.as_str(), &*value) {
        ("txn", Value::Array(steps)) => steps.iter().map(|step| &step[2]).collect(),
        ("cas", pair) => vec![&pair[1]],
        ("write" | "add" | "send" | "enqueue", value) => vec![value],
        _ => Vec::new(),
    };
    values.into_iter().filter(|value| !value.is_null()).map(plain).filter(|word| word.len() > 1).collect()
}

/// The faults and elections from shortly before a span to its end, and the faults that were active in it.
fn of_cluster([from, to]: [f64; 2], results: &Results, roles: &Roles) -> Vec<Event> {
    let is_recent = |at: f64| (from - BEFORE_S..=to).contains(&at);
    let faults = results
        .faults
        .iter()
        .filter(|fault| fault.start_s <= to && fault.end_s.is_none_or(|end| end >= from - BEFORE_S));
    let mut events = Vec::new();
    for fault in faults.take(EVENTS_MAX) {
        let name = describe(&fault.f, &fault.value);
        events.push(Event { at: fault.start_s, what: What::Fault, text: format!("fault begins: {name}") });
        let end = fault.end_s.filter(|end| *end <= to);
        let text = format!("fault is healed: {name}");
        events.extend(end.map(|at| Event { at, what: What::Fault, text }));
    }
    let elections = elections(roles);
    let leader = elections.iter().rfind(|(at, ..)| *at < from - BEFORE_S);
    let elections = leader.into_iter().chain(elections.iter().filter(|(at, ..)| is_recent(*at)));
    let event = |(at, node, term): &(f64, String, u64)| Event {
        at: *at,
        what: What::Election,
        text: format!("{node} leads in term {term}"),
    };
    events.extend(elections.take(EVENTS_MAX).map(event));
    events
}

impl Focus<'_> {
    /// `None` if the event is of no interest.
    fn rank(&self, at: f64, is_on_node: bool, mentions: impl FnOnce() -> bool) -> Option<Rank> {
        let distance = (self.from - at).max(at - self.to).max(0.0);
        let relevance = match distance <= MARGIN_S {
            _ if !self.written.is_empty() && (self.from..self.to + SPREAD_S).contains(&at) && mentions() => {
                Relevance::MentionsValue
            }
            true if is_on_node => Relevance::OnItsNode,
            true => Relevance::During,
            false if distance <= LINES_NEAR_S => Relevance::Near,
            false => return None,
        };
        Some((Reverse(relevance), ((at - self.from).abs() * 1e6) as u64))
    }

    fn is_on(&self, node: &str) -> bool {
        self.operation.node.as_deref() == Some(node)
    }

    fn see_line(&mut self, at: f64, node: &str, line: &str) {
        let mentions =
            || line.split(|c: char| !c.is_alphanumeric() && c != '-').any(|word| self.written.contains(word));
        if let Some(rank) = self.rank(at, self.is_on(node), mentions).filter(|_| !line.trim().is_empty()) {
            let event = || Event { at, what: What::Line { node: node.to_owned() }, text: shown(line) };
            self.lines.offer(rank, event);
        }
    }

    fn see_message(&mut self, at: f64, index: usize, Journaled { from, to, message, .. }: &Journaled) {
        let body = body(message);
        let Some((Reverse(relevance), distance)) =
            self.rank(at, self.is_on(from) || self.is_on(to), || self.is_in(body))
        else {
            return;
        };
        let number = |name: &str| name.strip_prefix('c')?.parse::<u64>().ok();
        // Client 0 is the harness.
        let relevance = match number(from).or(number(to)) {
            Some(client)
                if client == self.operation.process + 1
                    && (self.from - SKEW_S..self.to + SKEW_S).contains(&at) =>
            {
                Relevance::Own
            }
            None if relevance >= Relevance::OnItsNode => relevance,
            Some(_) | None => return,
        };
        let best = if at > self.to + MARGIN_S { &mut self.later } else { &mut self.messages };
        best.offer((Reverse(relevance), distance), || index);
    }

    /// Whether a body holds a written value, apart from the numbers of messages.
    fn is_in(&self, value: &Value) -> bool {
        match value {
            Value::Array(all) => all.iter().any(|one| self.is_in(one)),
            Value::Object(all) => all.iter().any(|(name, one)| !is_bookkeeping(name) && self.is_in(one)),
            value => self.written.contains(&plain(value)),
        }
    }

    fn into_events(self) -> impl Iterator<Item = Event> {
        let Focus { operation, from, to, lines, .. } = self;
        let event = |at, text| Event { at, what: What::Operation, text };
        let (from, to) = (from - SKEW_S, to + SKEW_S);
        let text =
            format!("{} begins: {}, {}", operation.id, render::invocation(operation), render::who(operation));
        let begins = event(from, text);
        let ends = event(to, format!("{} ends: {}", operation.id, render::answer(operation)));
        [begins, ends].into_iter().chain(lines.events.into_iter().map(|(_, event)| event))
    }
}

impl<T> Best<T> {
    fn offer(&mut self, rank: Rank, event: impl FnOnce() -> T) {
        let at = self.events.partition_point(|(other, _)| *other <= rank);
        if at < self.room {
            self.events.insert(at, (rank, event()));
            self.events.truncate(self.room);
        }
    }
}

fn is_bookkeeping(field: &str) -> bool {
    matches!(field, "msg_id" | "in_reply_to")
}

fn message_text(body: &Value) -> String {
    let Value::Object(fields) = body else { return cut(&plain(body), MESSAGE_CHARS) };
    let others = fields.iter().filter(|(name, _)| *name != "type" && !is_bookkeeping(name));
    let others = others.map(|(name, value)| format!("{name}={value}"));
    let words = fields.get("type").map(plain).into_iter().chain(others);
    cut(&words.collect::<Vec<_>>().join(" "), MESSAGE_CHARS)
}
