//! Draws the events around a witness as a sequence diagram: time runs down, and each node has a line. It is plain HTML, so its
//! texts wrap on a phone and can be searched.

use super::cause::{Cause, Event, What};
use checker::render::visible;
use checker::sort::SharedSort;
use maud::{Markup, html};
use program::Fate;

/// A pause between two events is named from this length on, in s.
const PAUSE_MIN_S: f64 = 0.5;

pub(super) fn sequence(Cause { events, unjournaled, hidden }: &Cause) -> Markup {
    let columns = columns(events);
    html! { @if events.iter().any(|event| event.what != What::Operation) {
        h3 { "What happened around it" }
        div.sequence style=(format!("--columns:{}", columns.len().max(1))) {
            @if !columns.is_empty() {
                div.step.heads { span {} div.track { @for name in &columns { b { (visible(name)) } } } span {} }
            }
            @for (number, event) in events.iter().enumerate() {
                @let pause = event.at - events[number.saturating_sub(1)].at;
                @if pause >= PAUSE_MIN_S { div.pause { (format!("{pause:.1} s later")) } }
                (step(event, &columns))
            }
        }
        p.note {
            "These are the events that are nearest to the operations, or that mention their values, and the "
            "last change of leader before them. The folder "
            code { "nodes" } " has all logs and messages."
            @match hidden {
                Some(0) if *unjournaled == 0 => " During each operation, its node sent and got no other message.",
                Some(0) | None => {}
                Some(hidden) => { " Not shown: " (hidden) " more messages of the operations' nodes at that time." }
            }
            @if *unjournaled > 0 { " Its journal lacks " (unjournaled) " messages from the middle of the run." }
        }
    } }
}

/// The senders and receivers of messages: clients, nodes, and then services.
fn columns(events: &[Event]) -> Vec<&str> {
    let ends = events.iter().filter_map(|event| match &event.what {
        What::Message { from, to, .. } => Some([from.as_str(), to]),
        What::Operation | What::Fault | What::Election | What::Line { .. } => None,
    });
    let mut names: Vec<&str> = ends.flatten().map(column).collect();
    names.shared_sort_by_key(|name| (*name != CLIENTS, name.contains('-'), name.len(), *name));
    names.dedup();
    names
}

const CLIENTS: &str = "clients";

/// The name of a sender or receiver in the history. Client 0 is the harness.
fn party(name: &str) -> String {
    match name.strip_prefix('c').and_then(|number| number.parse::<u64>().ok()) {
        Some(0) => "Assay".to_owned(),
        Some(client) => format!("process {}", client - 1),
        None => name.to_owned(),
    }
}

fn column(name: &str) -> &str {
    if name.strip_prefix('c').is_some_and(|number| number.parse::<u64>().is_ok()) { CLIENTS } else { name }
}

fn step(Event { at, what, text }: &Event, columns: &[&str]) -> Markup {
    // The middle of a column, in percent of the width.
    let x = |name: &str| {
        let at = columns.iter().position(|other| *other == column(name))?;
        Some((at as f64 + 0.5) * 100.0 / columns.len() as f64)
    };
    let (class, mark, label) = match what {
        What::Operation => ("operation", html! {}, String::new()),
        What::Fault | What::Election => ("cluster", html! {}, String::new()),
        What::Line { node } => (
            "line",
            html! { @if let Some(x) = x(node) { i.dot style=(format!("left:{x:.1}%")) {} } },
            format!("{node} logs"),
        ),
        What::Message { from, to, fate, took_s } => {
            let (start, end) = (x(from).unwrap_or_default(), x(to).unwrap_or_default());
            let style = format!("left:{:.1}%;width:{:.1}%", start.min(end), (end - start).abs());
            let outcome = match fate {
                Fate::Delivered if *took_s >= 0.001 => format!(", arrives after {:.0} ms", took_s * 1e3),
                Fate::Delivered => String::new(),
                Fate::Cut => ", dropped by a partition".to_owned(),
                Fate::Lost => ", lost".to_owned(),
                Fate::Held => format!(", waits for {to} to start"),
                _ => format!(", dropped: {to} is down"),
            };
            let class =
                if matches!(fate, Fate::Delivered | Fate::Held) { "message" } else { "message dropped" };
            let arrow = html! { i.arrow.back[end < start] style=(style) {} };
            (class, arrow, format!("{} → {}{outcome}", party(from), party(to)))
        }
    };
    html! { div class=(format!("step {class}")) {
        span.when { (format!("{at:.4} s")) }
        @if !columns.is_empty() { div.track { (mark) } }
        span.what { @if !label.is_empty() { b { (visible(&label)) ": " } } (visible(text)) }
    } }
}
