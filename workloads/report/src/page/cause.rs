//! Selects what happened around the operations of a witness: faults, changes of the leader, log lines and messages.

use super::super::progress::describe;
use super::super::time;
use super::excerpt::{LogLine, lines_around};
use super::focus::{Best, Focus, MARGIN_S};
use super::logs::shown;
use super::roles::{Roles, elections};
use super::traffic::{Message, leading_to, message_text};
use checker::{History, render};
use evidence::journal::{Fate, Journaled};
use judge::{Anomaly, Results};
use std::path::Path;

/// Difference between the clocks of the history and of the journal, at most, in s.
const SKEW_S: f64 = 0.000_02;
/// Faults, elections and messages are shown from this time before the witness on.
const BEFORE_S: f64 = 5.0;
/// The messages before the first fault and the witness seldom matter, except for those that were just under way.
const PRELUDE_MARGIN_S: f64 = 0.001;
/// Number of faults and of elections.
const EVENTS_MAX: usize = 8;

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
        is_late: bool,
        is_folded: bool,
    },
}

/// The events around one witness, in order of time.
#[derive(Debug, Default)]
pub(super) struct Cause {
    pub events: Vec<Event>,
    /// Number of messages of the run that the journal lacks.
    pub unjournaled: u64,
    /// Number of messages that could have led to the answers, and that are not among the events. `None` without a journal.
    pub hidden: Option<usize>,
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
    let span = |foci: &Vec<Focus<'_>>| {
        Some(foci.first()?.from - BEFORE_S..foci.iter().map(|focus| focus.to).fold(0.0, f64::max) + MARGIN_S)
    };
    let spans: Vec<_> = all.iter().filter_map(span).collect();
    if start.is_some() && !spans.is_empty() {
        let is_near = |at: f64| spans.iter().any(|span| span.contains(&at));
        (messages, unjournaled) =
            evidence::journal::read_journal(&dir.join("nodes"), |us| is_near(since_start(us)))
                .unwrap_or_default();
    }
    let cause = |foci: &[Focus<'_>], lines: Vec<LogLine>, anomaly: &Anomaly| {
        // The leader of a program is only guessed from its traffic.
        let knows_leader = messages.is_empty();
        let mut events =
            anomaly.span_s.map_or_else(Vec::new, |span| of_cluster(span, foci, results, roles, knows_leader));
        let prelude_end_s = results.faults.first().map_or(f64::NEG_INFINITY, |fault| {
            foci.iter().map(|focus| focus.from).fold(fault.act_s(), f64::min) - PRELUDE_MARGIN_S
        });
        let (drawn, hidden) = leading_to(foci, &messages, start.unwrap_or_default(), prelude_end_s);
        let hidden = (!messages.is_empty()).then_some(hidden);
        events.extend(drawn.iter().map(event_of));
        events.extend(foci.iter().flat_map(|focus| begin_and_end(focus, foci)));
        let logged = |LogLine { at, node, text }| Event { at, what: What::Line { node }, text: shown(&text) };
        events.extend(lines.into_iter().map(logged));
        events.sort_by(|one, other| one.at.total_cmp(&other.at));
        Cause { events, unjournaled, hidden }
    };
    let each = all.iter().zip(lines_around(&all, results, roles, dir)).zip(anomalies);
    each.map(|((foci, lines), (anomaly, _))| cause(foci, lines, anomaly)).collect()
}

fn event_of(drawn: &Message<'_>) -> Event {
    let Message { entry: Journaled { from, to, fate, message, .. }, at, is_late, is_folded, .. } = *drawn;
    let what = What::Message {
        from: from.clone(),
        to: to.clone(),
        fate: *fate,
        took_s: drawn.took_s(),
        is_late,
        is_folded,
    };
    Event { at, what, text: message_text(message) }
}

fn begin_and_end(&Focus { operation, from, to, .. }: &Focus<'_>, foci: &[Focus<'_>]) -> [Event; 2] {
    let id = operation.id;
    let begins = format!("{id} begins: {}, {}", render::invocation(operation), render::who(operation));
    let ends = format!("{id} ends: {}", render::answer(operation));
    // The skew must not make consecutive operations overlap.
    let earlier = foci.iter().filter(|other| other.to < from).map(|other| other.to.midpoint(from));
    let later = foci.iter().filter(|other| to < other.from).map(|other| to.midpoint(other.from));
    [(earlier.fold(from - SKEW_S, f64::max), begins), (later.fold(to + SKEW_S, f64::min), ends)]
        .map(|(at, text)| Event { at, what: What::Operation, text })
}

/// The faults and elections from shortly before a span to its end that are nearest to its operations, and the last election before it.
fn of_cluster(
    [from, to]: [f64; 2],
    foci: &[Focus<'_>],
    results: &Results,
    roles: &Roles,
    knows_leader: bool,
) -> Vec<Event> {
    // In µs.
    let distance = |start: f64, end: f64| {
        let each = foci.iter().map(|focus| (focus.from - end).max(start - focus.to).max(0.0));
        (each.reduce(f64::min).unwrap_or(to - end) * 1e6) as u64
    };
    let mut faults = Best::new(EVENTS_MAX);
    for fault in results.faults.iter().filter(|fault| fault.act_s() <= to) {
        let end = fault.end_s.unwrap_or(to);
        if end >= from - BEFORE_S {
            faults.offer(distance(fault.act_s(), end), || fault);
        }
    }
    let mut events = Vec::new();
    for (_, fault) in faults.events {
        let name = describe(&fault.f, &fault.value);
        let leader = fault.value["leader"].as_str().filter(|_| knows_leader);
        let leads = leader.map(|leader| format!("; {leader} leads")).unwrap_or_default();
        events.push(Event {
            at: fault.act_s(),
            what: What::Fault,
            text: format!("fault begins: {name}{leads}"),
        });
        let end = fault.end_s.filter(|end| *end <= to);
        // The nodes keep their versions.
        let text =
            format!("fault {}: {name}", if fault.f == "upgrade" { "is complete" } else { "is healed" });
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
