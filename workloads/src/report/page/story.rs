//! The few events of a diagram that a terminal has room for.

use super::super::results::Results;
use super::budget::cut;
use super::cause::{Event, What, causes};
use super::excerpt::reports_new_leader;
use super::focus::Focus;
use super::roles::roles;
use super::sequence::label;
use super::traffic::client;
use checker::History;
use checker::render::visible;
use program::Fate;
use std::collections::BTreeSet;
use std::path::Path;

const EVENTS_MAX: usize = 6;
const LINE_CHARS: usize = 140;

/// Returns a line for each of the events before the last answer of the clearest anomaly; nothing if the run shows none.
pub(crate) fn story(results: &Results, dir: &Path) -> Vec<String> {
    tell(results, dir).unwrap_or_default()
}

fn tell(results: &Results, dir: &Path) -> Option<Vec<String>> {
    let (name, _, anomaly) =
        results.clearest_anomaly().filter(|(.., anomaly)| !anomaly.operations.is_empty())?;
    let workload = results.workloads.iter().find(|workload| workload.name == name)?;
    let history = History::load(&dir.join(&workload.history)).ok()?;
    let last =
        Focus::of(anomaly, Some(&history)).into_iter().max_by(|one, other| one.to.total_cmp(&other.to))?;
    let mut events =
        causes(&[(anomaly, Some(&history))], results, &roles([&history].into_iter()), dir).pop()?.events;
    events.retain(|event| event.at <= last.to);
    let is_fault = |event: &Event| event.what == What::Fault;
    let is_takeover = |event: &Event| match event.what {
        What::Line { .. } => reports_new_leader(&event.text),
        _ => event.what == What::Election,
    };
    let is_late = |event: &Event| matches!(event.what, What::Message { is_late: true, is_folded: false, .. });
    let is_heard = |event: &Event| matches!(&event.what, What::Message { from, to, fate: Fate::Delivered, .. } if client(from).is_none() && last.is_on(to));
    let latest = |is_wanted: &dyn Fn(&Event) -> bool, count: usize| -> Vec<usize> {
        (0..events.len()).rev().filter(|at| is_wanted(&events[*at])).take(count).collect()
    };
    let by_priority =
        [latest(&is_heard, 3), latest(&is_late, 1), latest(&is_takeover, 1), latest(&is_fault, EVENTS_MAX)];
    let mut chosen = BTreeSet::new();
    for at in by_priority.concat() {
        if chosen.len() < EVENTS_MAX {
            chosen.insert(at);
        }
    }
    let line = |at: &usize| {
        let Event { at, what, text } = &events[*at];
        let label = label(what).map(|label| label + ": ").unwrap_or_default();
        visible(&cut(&format!("at {at:.3} s, {label}{text}"), LINE_CHARS)).into_owned()
    };
    Some(chosen.iter().map(line).collect())
}
