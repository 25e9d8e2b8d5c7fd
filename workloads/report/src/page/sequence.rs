//! Draws the events around a witness as a sequence diagram: time runs down, and each node has a line. It is plain HTML, so its
//! texts wrap on a phone and can be searched.

use super::cause::{Cause, Event, What};
use super::traffic::client;
use checker::render::visible;
use evidence::journal::Fate;
use judge::words::cut;
use maud::{Html, html};
use std::collections::BTreeSet;

/// A pause between two events is named from this length on, in s.
const PAUSE_MIN_S: f64 = 0.5;
const FOLDED_CHARS: usize = 100;

pub(super) fn sequence(Cause { events, unjournaled, hidden }: &Cause) -> Html {
    let columns = columns(events);
    let is_folded = |event: &Event| matches!(event.what, What::Message { is_folded: true, .. });
    let groups: Vec<&[Event]> = events.chunk_by(|one, next| is_folded(one) && is_folded(next)).collect();
    html! { @if events.iter().any(|event| event.what != What::Operation) {
        h3 { "What happened around it" }
        div.sequence style=(format!("--columns:{}", columns.len().max(1))) {
            @if !columns.is_empty() {
                div.step.heads { span {} div.track { @for name in &columns { b { (visible(name)) } } } span {} }
            }
            @for (number, group) in groups.iter().enumerate() {
                @let previous = groups[number.saturating_sub(1)];
                @let pause = group[0].at - previous[previous.len() - 1].at;
                @if pause >= PAUSE_MIN_S { div.pause { (format!("{pause:.1} s later")) } }
                @let steps = html! { @for event in *group { (step(event, &columns)) } };
                @if group.len() > 1 { details { summary { (folded(group)) } (steps) } } @else { (steps) }
            }
        }
        p.note {
            @match hidden {
                None => "These are the events that are nearest to the operations, or that mention their values, and the changes of leader. ",
                Some(hidden) => {
                    "These are the messages that could have led to the answers, from a few seconds before the first request, each at its arrival. "
                    @if *hidden > 0 { "There is no room for " (hidden) " more. " }
                }
            }
            "The folder " code { "nodes" } " has all logs and messages."
            @if *unjournaled > 0 { " Its journal lacks " (unjournaled) " messages from the middle of the run." }
        }
    } }
}

/// The number of some messages, and their types.
fn folded(messages: &[Event]) -> String {
    let types: BTreeSet<&str> = messages.iter().filter_map(|event| event.text.split(' ').next()).collect();
    visible(&cut(
        &format!("{} messages: {}", messages.len(), types.into_iter().collect::<Vec<_>>().join(", ")),
        FOLDED_CHARS,
    ))
    .into_owned()
}

/// The senders and receivers of messages: clients, nodes, and then services.
fn columns(events: &[Event]) -> Vec<&str> {
    let ends = events.iter().filter_map(|event| match &event.what {
        What::Message { from, to, .. } => Some([from.as_str(), to]),
        What::Operation | What::Fault | What::Election | What::Line { .. } => None,
    });
    let mut names: Vec<&str> = ends.flatten().map(column).collect();
    names.sort_by_key(|name| (*name != CLIENTS, name.contains('-'), name.len(), *name));
    names.dedup();
    names
}

const CLIENTS: &str = "clients";

/// The name of a sender or receiver in the history.
fn party(name: &str) -> String {
    match client(name) {
        Some(0) => "Assay".to_owned(),
        Some(client) => format!("process {}", client - 1),
        None => name.to_owned(),
    }
}

fn column(name: &str) -> &str {
    if client(name).is_some() { CLIENTS } else { name }
}

/// The words before the text of an event.
pub(super) fn label(what: &What) -> Option<String> {
    match what {
        What::Operation | What::Fault | What::Election => None,
        What::Line { node } => Some(format!("{node} logs")),
        What::Message { from, to, fate, took_s, .. } => {
            let outcome = match fate {
                Fate::Delivered if *took_s >= 0.001 => format!(", sent {:.0} ms earlier", took_s * 1e3),
                Fate::Delivered => String::new(),
                Fate::Cut => ", dropped by a partition".to_owned(),
                Fate::Lost => ", lost".to_owned(),
                Fate::Held => format!(", waits for {to} to start"),
                _ => format!(", dropped: {to} is down"),
            };
            Some(format!("{} → {}{outcome}", party(from), party(to)))
        }
    }
}

fn step(Event { at, what, text }: &Event, columns: &[&str]) -> Html {
    // The middle of a column, in percent of the width.
    let x = |name: &str| {
        let at = columns.iter().position(|other| *other == column(name))?;
        Some((at as f64 + 0.5) * 100.0 / columns.len() as f64)
    };
    let (class, mark) = match what {
        What::Operation => ("operation", html! {}),
        What::Fault | What::Election => ("cluster", html! {}),
        What::Line { node } => {
            ("line", html! { @if let Some(x) = x(node) { i.dot style=(format!("left:{x:.1}%")) {} } })
        }
        What::Message { from, to, fate, .. } => {
            let (start, end) = (x(from).unwrap_or_default(), x(to).unwrap_or_default());
            let style = format!("left:{:.1}%;width:{:.1}%", start.min(end), (end - start).abs());
            let class =
                if matches!(fate, Fate::Delivered | Fate::Held) { "message" } else { "message dropped" };
            let arrow = html! { i.arrow.back[end < start] style=(style) {} };
            (class, arrow)
        }
    };
    html! { div class=(format!("step {class}")) {
        span.when { (format!("{at:.4} s")) }
        @if !columns.is_empty() { div.track { (mark) } }
        span.what { @if let Some(label) = label(what) { b { (visible(&label)) ": " } } (visible(text)) }
    } }
}
