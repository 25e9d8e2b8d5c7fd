//! Selects what happened around the operations of a witness: faults, changes of the leader, log lines and messages.

use super::super::progress::{describe, plain};
use super::super::results::{Anomaly, Results};
use super::super::time;
use super::budget::cut;
use super::excerpt::{LogLine, lines_around};
use super::focus::{Best, Focus, MARGIN_S, NEAR_S, Rank, Relevance, SPREAD_S};
use super::logs::shown;
use super::roles::{Roles, elections};
use checker::sort::SharedSort;
use checker::{History, render};
use program::{Fate, Journaled};
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::Path;

/// Number of messages during the operations of a witness, and of later ones, for all of them together. Replies come on top.
const MESSAGES_MAX: usize = 30;
const LATER_MAX: usize = 12;
/// Difference between the clocks of the history and of the journal, at most, in s.
const SKEW_S: f64 = 0.000_02;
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

/// The messages that are most relevant to an operation so far, as positions in the journal.
struct Traffic<'a> {
    focus: &'a Focus<'a>,
    during: Best<Rank, usize>,
    /// Those that mention its values.
    later: Best<Rank, usize>,
}

/// Finds the events around each anomaly. The journal and each log are read once.
pub(super) fn causes(
    anomalies: &[(&Anomaly, Option<&History>)],
    results: &Results,
    roles: &Roles,
    dir: &Path,
) -> Vec<Cause> {
    let all: Vec<_> = anomalies.iter().map(|(anomaly, history)| Focus::of(anomaly, *history)).collect();
    let (mut messages, mut unjournaled) = (Vec::new(), 0);
    let start = time::parse(&results.run.started);
    let since_start = |us: u64| us as f64 / 1e6 - start.unwrap_or_default();
    let spans: Vec<_> = all.iter().flatten().map(|focus| focus.from - NEAR_S..focus.to + SPREAD_S).collect();
    if start.is_some() && !spans.is_empty() {
        let is_near = |at: f64| spans.iter().any(|span| span.contains(&at));
        (messages, unjournaled) =
            program::read_journal(&dir.join("nodes"), |us| is_near(since_start(us))).unwrap_or_default();
    }
    let cause = |foci: &[Focus<'_>], lines: Vec<LogLine>, anomaly: &Anomaly| {
        let mut events = anomaly.span_s.map_or_else(Vec::new, |span| of_cluster(span, foci, results, roles));
        let mut chosen = BTreeSet::new();
        for focus in foci {
            let [during, later] = [MESSAGES_MAX, LATER_MAX].map(|room| Best::new(room / foci.len()));
            let mut traffic = Traffic { focus, during, later };
            for (index, message) in messages.iter().enumerate() {
                traffic.see(since_start(message.sent), index, message);
            }
            chosen.extend(traffic.during.events.iter().chain(&traffic.later.events).map(|(_, index)| *index));
        }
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
        events.extend(foci.iter().flat_map(begin_and_end));
        let logged = |LogLine { at, node, text }| Event { at, what: What::Line { node }, text: shown(&text) };
        events.extend(lines.into_iter().map(logged));
        events.shared_sort_by(|one, other| one.at.total_cmp(&other.at));
        Cause { events, unjournaled, hidden }
    };
    let each = all.iter().zip(lines_around(&all, results, roles, dir)).zip(anomalies);
    each.map(|((foci, lines), (anomaly, _))| cause(foci, lines, anomaly)).collect()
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

fn begin_and_end(&Focus { operation, from, to, .. }: &Focus<'_>) -> [Event; 2] {
    let id = operation.id;
    let begins = format!("{id} begins: {}, {}", render::invocation(operation), render::who(operation));
    let ends = format!("{id} ends: {}", render::answer(operation));
    [(from - SKEW_S, begins), (to + SKEW_S, ends)].map(|(at, text)| Event { at, what: What::Operation, text })
}

/// The faults and elections from shortly before a span to its end that are nearest to its operations, and the last election before it.
fn of_cluster([from, to]: [f64; 2], foci: &[Focus<'_>], results: &Results, roles: &Roles) -> Vec<Event> {
    // In µs.
    let distance = |start: f64, end: f64| {
        let each = foci.iter().map(|focus| (focus.from - end).max(start - focus.to).max(0.0));
        (each.reduce(f64::min).unwrap_or(to - end) * 1e6) as u64
    };
    let mut faults = Best::new(EVENTS_MAX);
    for fault in results.faults.iter().filter(|fault| fault.start_s <= to) {
        let end = fault.end_s.unwrap_or(to);
        if end >= from - BEFORE_S {
            faults.offer(distance(fault.start_s, end), || fault);
        }
    }
    let mut events = Vec::new();
    for (_, fault) in faults.events {
        let name = describe(&fault.f, &fault.value);
        events.push(Event { at: fault.start_s, what: What::Fault, text: format!("fault begins: {name}") });
        let end = fault.end_s.filter(|end| *end <= to);
        let text = format!("fault is healed: {name}");
        events.extend(end.map(|at| Event { at, what: What::Fault, text }));
    }
    let elections = elections(roles);
    let last = elections.iter().rfind(|(at, ..)| *at < from).map(|(at, ..)| *at);
    let mut chosen = Best::new(EVENTS_MAX);
    for (at, node, term) in elections {
        let event = || Event { at, what: What::Election, text: format!("{node} leads in term {term}") };
        if Some(at) == last {
            chosen.offer(None, event);
        } else if (from - BEFORE_S..=to).contains(&at) {
            chosen.offer(Some(distance(at, at)), event);
        }
    }
    events.extend(chosen.events.into_iter().map(|(_, event)| event));
    events
}

impl Traffic<'_> {
    fn see(&mut self, at: f64, index: usize, Journaled { from, to, message, .. }: &Journaled) {
        let focus = self.focus;
        let Some((Reverse(relevance), distance)) =
            focus.rank(at, focus.is_on(from) || focus.is_on(to), || self.is_in(body(message)))
        else {
            return;
        };
        let number = |name: &str| name.strip_prefix('c')?.parse::<u64>().ok();
        // Client 0 is the harness.
        let relevance = match number(from).or(number(to)) {
            Some(client)
                if client == focus.operation.process + 1
                    && (focus.from - SKEW_S..focus.to + SKEW_S).contains(&at) =>
            {
                Relevance::Own
            }
            None if relevance >= Relevance::OnItsNode => relevance,
            Some(_) | None => return,
        };
        let best = if at > focus.to + MARGIN_S { &mut self.later } else { &mut self.during };
        best.offer((Reverse(relevance), distance), || index);
    }

    /// Whether a body holds a written value, apart from the numbers of messages.
    fn is_in(&self, value: &Value) -> bool {
        match value {
            Value::Array(all) => all.iter().any(|one| self.is_in(one)),
            Value::Object(all) => all.iter().any(|(name, one)| !is_bookkeeping(name) && self.is_in(one)),
            value => self.focus.written.contains(&plain(value)),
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
