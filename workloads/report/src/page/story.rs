//! The few events of a diagram that a terminal has room for.

use super::super::{Priority, time};
use super::budget::without_middle;
use super::cause::{Event, What, causes};
use super::excerpt::reports_new_leader;
use super::focus::{Focus, MARGIN_S, values};
use super::roles::roles;
use super::sequence::label;
use super::trace;
use super::traffic::client;
use checker::History;
use checker::history::event::LOST_FILES;
use checker::render::visible;
use evidence::journal::Fate;
use judge::words::cut;
use judge::{Fact, FaultResult, Results};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;

const EVENTS_MAX: usize = 6;
const VALUE_EVENTS_MAX: usize = 12;
/// A message may have left so long before it arrives, in s.
const BEFORE_S: f64 = 30.0;
const LINE_CHARS: usize = 220;

/// A text with its time in s.
type Line = (f64, Priority, String);

/// Returns a line for each of the events before the last answer of the clearest anomaly; nothing if the run shows none.
pub fn story(results: &Results, dir: &Path) -> Vec<(Priority, String)> {
    let mut lines = tell(results, dir).unwrap_or_default();
    for fact in &results.facts {
        if let Fact::Rivals { nodes: [old, new], at_ms } = fact {
            let at = *at_ms as f64 / 1e3;
            let line = format!("at {at:.3} s, {old} and {new} both claim to lead; {old} is cut off");
            lines.push((at, Priority::Story, visible(&line).into_owned()));
        }
    }
    lines.extend(versions(results));
    lines.extend(lost_files(results));
    lines.sort_by(|one, other| one.0.total_cmp(&other.0));
    lines.into_iter().map(|(_, priority, line)| (priority, line)).collect()
}

/// The version of each node at the end of the clearest anomaly, or else of the run.
fn versions(results: &Results) -> Option<Line> {
    let (.., anomaly) = results.clearest_anomaly()?;
    let until_ms = anomaly.span_s.map_or(u64::MAX, |[_, end_s]| (end_s * 1e3) as u64);
    let nodes: Vec<&str> = results.nodes.iter().map(|node| node.name.as_str()).collect();
    let (at_ms, text) = results.facts.iter().find_map(|fact| match fact {
        Fact::Versions(versions) => versions.describe(&nodes, until_ms),
        _ => None,
    })?;
    let at = at_ms as f64 / 1e3;
    Some((at, Priority::High, visible(&format!("from {at:.3} s on, {text}")).into_owned()))
}

/// The files that lost data in the power losses that may explain the clearest anomaly: the first one after the operations of its
/// witness have begun, and the last one before its end.
fn lost_files(results: &Results) -> Vec<Line> {
    let Some((name, _, anomaly)) = results.clearest_anomaly() else { return Vec::new() };
    let phase =
        results.workloads.iter().find(|workload| workload.name == name).map(|workload| workload.phase);
    let [from_s, until_s] = anomaly.span_s.unwrap_or([f64::INFINITY; 2]);
    let losses = || {
        let all = results.faults.iter().filter(|fault| phase.is_none_or(|phase| phase == fault.phase));
        all.filter(|fault| fault.act_s() <= until_s && fault.proof[LOST_FILES].is_object())
    };
    let mut chosen: Vec<_> =
        losses().find(|fault| fault.act_s() >= from_s).into_iter().chain(losses().next_back()).collect();
    chosen.dedup_by_key(|fault| (fault.phase, fault.number));
    let line = |fault: &FaultResult| {
        let of_node = |(node, files): (&String, &Value)| {
            let files: Vec<&str> = files.as_array().into_iter().flatten().filter_map(Value::as_str).collect();
            format!("{node} loses unsynced data of {}", files.join(", "))
        };
        let nodes: Vec<String> =
            fault.proof[LOST_FILES].as_object().into_iter().flatten().map(of_node).collect();
        let text = format!("at {:.3} s, {}", fault.act_s(), nodes.join("; "));
        (fault.act_s(), Priority::High, visible(&cut(&text, LINE_CHARS).to_string()).into_owned())
    };
    chosen.into_iter().map(line).collect()
}

fn tell(results: &Results, dir: &Path) -> Option<Vec<Line>> {
    let (name, _, anomaly) =
        results.clearest_anomaly().filter(|(.., anomaly)| !anomaly.operations.is_empty())?;
    let workload = results.workloads.iter().find(|workload| workload.name == name)?;
    let history = History::load(&dir.join(&workload.history)).ok()?;
    let mut foci = Focus::of(anomaly, Some(&history));
    foci.sort_by(|one, other| one.to.total_cmp(&other.to));
    // A request without an answer may time out long after the wrong answer.
    if let Some(answered) = foci.iter().rposition(|focus| !focus.operation.is_info()) {
        foci.truncate(answered + 1);
    }
    let last = foci.pop()?;
    let of_value = follow_value(&foci, &last, &history, results, dir);
    if !of_value.is_empty() {
        return Some(of_value);
    }
    let mut events =
        causes(&[(anomaly, Some(&history))], results, &roles([&history].into_iter()), dir).pop()?.events;
    events.retain(|event| event.at <= last.to);
    let is_fault = |event: &Event| event.what == What::Fault;
    let is_takeover = |event: &Event| match event.what {
        What::Line { .. } => reports_new_leader(&event.text),
        _ => event.what == What::Election,
    };
    let is_late = |event: &Event| matches!(event.what, What::Message { is_late: true, is_folded: false, .. });
    let latest = |is_wanted: &dyn Fn(&Event) -> bool, count: usize| -> Vec<usize> {
        (0..events.len()).rev().filter(|at| is_wanted(&events[*at])).take(count).collect()
    };
    // The mistake often lies in the answer before the wrong one, such as a write that was acknowledged too early.
    let earlier = foci.iter().rfind(|focus| focus.operation.ended().is_some() && !focus.operation.is_info());
    let before_earlier = latest(&|event| earlier.is_some_and(|focus| is_heard(event, focus)), 1);
    // A write is mostly lost in the first fault after it, however many follow.
    let next_fault =
        earlier.and_then(|focus| events.iter().position(|event| is_fault(event) && event.at >= focus.to));
    let by_priority = [
        latest(&is_late, 1),
        before_earlier.clone(),
        next_fault.into_iter().collect(),
        latest(&is_takeover, 2),
        latest(&|event| is_heard(event, &last), 2),
        latest(&is_fault, EVENTS_MAX),
    ];
    let mut chosen = BTreeSet::new();
    for at in by_priority.concat() {
        if chosen.len() < EVENTS_MAX {
            chosen.insert(at);
        }
    }
    let line = |position: &usize| {
        let Event { at, what, text } = &events[*position];
        let label = label(what).map(|label| label + ": ").unwrap_or_default();
        let mut line =
            visible(&without_middle(&format!("at {at:.3} s, {label}{text}"), LINE_CHARS)).into_owned();
        if let Some(focus) = earlier
            && before_earlier.contains(position)
        {
            line += &format!("; the last message before the answer to {}", focus.operation.id);
        }
        (*at, Priority::Story, line)
    };
    Some(chosen.iter().map(line).collect())
}

/// The story of the write that the wrong answer has missed or repeated; empty if no message carries one.
fn follow_value(
    earlier: &[Focus<'_>],
    wrong: &Focus<'_>,
    history: &History,
    results: &Results,
    dir: &Path,
) -> Vec<Line> {
    let writes = || earlier.iter().rev().filter(|focus| !values(focus.operation).is_empty());
    let Some((write, start_s)) = writes()
        .find(|focus| focus.operation.is_ok())
        .or(writes().next())
        .zip(time::parse(&results.run.started))
    else {
        return Vec::new();
    };
    let span = write.from - BEFORE_S..wrong.to + MARGIN_S;
    let (journal, _) =
        evidence::journal::read_journal(&dir.join("nodes"), |us| span.contains(&(us as f64 / 1e6 - start_s)))
            .unwrap_or_default();
    let older: Vec<_> = writes().filter(|other| other.from < write.from).collect();
    let records = trace::Records {
        operations: history.operations(),
        faults: &results.faults,
        journal: &journal,
        start_s,
    };
    let mut lines = trace::of_write(write, &older, wrong, &records);
    // Among equals, the first lines have the cause and the last ones its effect.
    lines.sort_by(|one, other| {
        let edge = |line: &trace::Line| (line.at - write.from).min(wrong.to - line.at);
        other.weight.cmp(&one.weight).then(edge(one).total_cmp(&edge(other)))
    });
    let line = |(rank, trace::Line { at, text, .. })| {
        (
            at,
            Priority::Way(rank),
            visible(&without_middle(&format!("at {at:.3} s, {text}"), LINE_CHARS)).into_owned(),
        )
    };
    lines.into_iter().take(VALUE_EVENTS_MAX).enumerate().map(line).collect()
}

/// Whether the event is a message that the node of an operation got from a peer while that operation was open.
fn is_heard(event: &Event, focus: &Focus<'_>) -> bool {
    let What::Message { from, to, fate: Fate::Delivered, .. } = &event.what else { return false };
    client(from).is_none() && focus.is_on(to) && (focus.from..=focus.to).contains(&event.at)
}
