//! Follows the value of a witness through the messages of a program, and through the faults of the nodes that held it.
//!
//! A message *carries* a write if it has its value near its key. That needs no knowledge of the store's fields.

use super::super::cut;
use super::super::progress::describe;
use super::super::results::{FaultResult, Results};
use super::focus::{Focus, MARGIN_S};
use super::traffic::{client, message_text};
use checker::render;
use program::{Fate, Journaled};
use serde_json::Value;
use std::collections::BTreeSet;

/// A key and its value are at most so many words apart, with the names of their fields.
const WORDS_APART: usize = 8;
/// Copies of a message to several nodes leave within this time, in s.
const BROADCAST_S: f64 = 0.005;
const MESSAGE_CHARS: usize = 110;
/// The families of faults that end a process or change its files.
const ERASING: [&str; 6] = ["kill", "stop", "disk", "file", "syscall", "vanish"];

/// How much a line explains. The lowest ones are left out first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Weight {
    /// The value travels on, in a way that it has taken before.
    Repetition,
    Context,
    /// The value takes a new way, or a node that has it restarts.
    Turn,
    /// The write enters the cluster, or is acknowledged.
    Origin,
}

pub(super) struct Line {
    /// In s from the start of the run.
    pub(super) at: f64,
    pub(super) weight: Weight,
    pub(super) text: String,
}

/// The copies of one message.
struct Carrier<'a> {
    first: &'a Journaled,
    at: f64,
    delivered: BTreeSet<&'a str>,
    dropped: BTreeSet<&'a str>,
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '-' && letter != '_')
        .filter(|word| !word.is_empty())
}

/// The key and the value of each write of an operation.
fn writes(focus: &Focus<'_>) -> Vec<(Option<String>, String)> {
    let asked = focus.operation.value.read();
    let key_of = |value: &String| match &*asked {
        Value::Array(steps) if focus.operation.f == "txn" => {
            let step = steps.iter().find(|step| words(&step[2].to_string()).eq([&**value]))?;
            words(&step[1].to_string()).next().map(str::to_owned)
        }
        _ => focus.operation.key.clone(),
    };
    focus.written.iter().map(|value| (key_of(value), value.clone())).collect()
}

fn carries(message: &Value, writes: &[(Option<String>, String)]) -> bool {
    let text = message.get("body").unwrap_or(message).to_string();
    let all: Vec<&str> = words(&text).collect();
    writes.iter().any(|(key, value)| {
        let has_key = |at: usize| {
            let mut near = (at.saturating_sub(WORDS_APART)..all.len().min(at + WORDS_APART + 1))
                .filter(|other| *other != at);
            key.as_ref().is_none_or(|key| near.any(|other| all[other] == key))
        };
        (0..all.len()).any(|at| all[at] == value && has_key(at))
    })
}

fn kind(entry: &Journaled) -> &Value {
    &entry.message["body"]["type"]
}

fn listed(nodes: &BTreeSet<&str>) -> String {
    nodes.iter().copied().collect::<Vec<_>>().join(", ")
}

/// `start_s` is the start of the run after 1970.
fn carriers<'a>(write: &Focus<'_>, journal: &'a [Journaled], start_s: f64, end_s: f64) -> Vec<Carrier<'a>> {
    let writes = writes(write);
    let mut all: Vec<Carrier<'a>> = Vec::new();
    for entry in journal.iter().filter(|entry| client(&entry.from).or(client(&entry.to)).is_none()) {
        let at = entry.ended as f64 / 1e6 - start_s;
        if !(write.from - MARGIN_S..=end_s).contains(&at) || !carries(&entry.message, &writes) {
            continue;
        }
        let is_copy = |other: &Carrier<'_>| {
            other.first.from == entry.from && kind(other.first) == kind(entry) && at - other.at <= BROADCAST_S
        };
        if !all.last().is_some_and(is_copy) {
            all.push(Carrier { first: entry, at, delivered: BTreeSet::new(), dropped: BTreeSet::new() });
        }
        let carrier = all.last_mut().expect("it has one now");
        let has_arrived = matches!(entry.fate, Fate::Delivered | Fate::Held);
        if has_arrived { &mut carrier.delivered } else { &mut carrier.dropped }.insert(&entry.to);
    }
    all
}

impl Carrier<'_> {
    fn text(&self, is_again: bool) -> String {
        let again = if is_again { " again" } else { "" };
        let way = match [&self.delivered, &self.dropped].map(listed) {
            [delivered, dropped] if dropped.is_empty() => format!("to {delivered}"),
            [delivered, dropped] if delivered.is_empty() => format!("in vain to {dropped}"),
            [delivered, dropped] => format!("to {delivered}, and in vain to {dropped}"),
        };
        format!(
            "{} sends it{again} {way}: {}",
            self.first.from,
            cut(&message_text(&self.first.message), MESSAGE_CHARS)
        )
    }
}

fn hit(fault: &FaultResult) -> impl Iterator<Item = &str> {
    let nodes = fault.value.get("nodes").unwrap_or(&fault.value["groups"][0]);
    nodes.as_array().into_iter().flatten().filter_map(Value::as_str)
}

/// The way of a write up to the wrong answer; empty if no message carries it.
pub(super) fn of_write(
    write: &Focus<'_>,
    wrong: &Focus<'_>,
    journal: &[Journaled],
    start_s: f64,
    results: &Results,
) -> Vec<Line> {
    let carriers = carriers(write, journal, start_s, wrong.to + MARGIN_S);
    if carriers.is_empty() {
        return Vec::new();
    }
    let holders = |until: f64| -> BTreeSet<&str> {
        let so_far = carriers.iter().take_while(|carrier| carrier.at <= until + MARGIN_S);
        so_far.flat_map(|carrier| carrier.delivered.iter().copied().chain([&*carrier.first.from])).collect()
    };
    let mut lines = Vec::new();
    let mut ways = BTreeSet::new();
    for (number, carrier) in carriers.iter().enumerate() {
        let way = |to: &str| (&carrier.first.from, kind(carrier.first).as_str(), to.to_owned());
        let is_again = carrier.delivered.iter().any(|to| ways.contains(&way(to)));
        let is_new = carrier.delivered.iter().any(|to| !ways.contains(&way(to))) || number == 0;
        ways.extend(carrier.delivered.iter().map(|to| way(to)));
        let is_acknowledged = write.operation.is_ok() && carrier.at > write.to;
        let weight = if !is_new {
            Weight::Repetition
        } else if !is_acknowledged && number < 2 {
            Weight::Origin
        } else {
            Weight::Turn
        };
        lines.push(Line { at: carrier.at, weight, text: carrier.text(is_again) });
    }
    let operation = write.operation;
    let node = operation.node.as_deref().unwrap_or("a node");
    let call = format!("{} `{}`", operation.id, render::invocation(operation));
    lines.push(Line { at: write.from, weight: Weight::Origin, text: format!("{node} gets {call}") });
    if operation.is_ok() && write.to <= wrong.to {
        let text = format!("{node} acknowledges it; it has been at {}", listed(&holders(write.to)));
        lines.push(Line { at: write.to, weight: Weight::Origin, text });
    }
    for fault in results
        .faults
        .iter()
        .filter(|fault| fault.act_s() <= wrong.to && fault.end_s.is_none_or(|end| end >= write.from))
    {
        let had_it: BTreeSet<&str> =
            hit(fault).filter(|node| holders(fault.act_s()).contains(node)).collect();
        let name = fault.value["fault"].as_str().unwrap_or(&fault.f);
        let is_erasing = ERASING.iter().any(|family| name.starts_with(family));
        let leader =
            fault.value["leader"].as_str().map(|leader| format!("; {leader} led")).unwrap_or_default();
        let what = describe(&fault.f, &fault.value);
        if fault.act_s() >= write.from && !had_it.is_empty() {
            let weight = if is_erasing { Weight::Turn } else { Weight::Context };
            lines.push(Line {
                at: fault.act_s(),
                weight,
                text: format!("{what} hits {}, which had it{leader}", listed(&had_it)),
            });
        }
    }
    lines.extend(of_holders(write, wrong, journal, start_s, &holders));
    lines
}

/// The messages without the value that reach or leave a node with it, as far as they may have removed it: those that are older than the
/// write, and the first of each type that the write has not seen in use, such as a vote or a transfer of state.
fn of_holders<'a>(
    write: &Focus<'_>,
    wrong: &Focus<'_>,
    journal: &'a [Journaled],
    start_s: f64,
    holders: &dyn Fn(f64) -> BTreeSet<&'a str>,
) -> Vec<Line> {
    let writes = writes(write);
    let seconds = |us: u64| us as f64 / 1e6 - start_s;
    let between_nodes = || journal.iter().filter(|entry| client(&entry.from).or(client(&entry.to)).is_none());
    let during =
        |focus: &Focus<'_>, entry: &Journaled| (focus.from..=focus.to).contains(&seconds(entry.sent));
    let usual = between_nodes().filter(|entry| during(write, entry) && seconds(entry.ended) <= write.to);
    let mut seen: BTreeSet<_> = usual.map(|entry| kind(entry).as_str()).collect();
    let mut lines = Vec::new();
    for entry @ Journaled { from, to, .. } in between_nodes().filter(|entry| entry.fate == Fate::Delivered) {
        let [sent, at] = [entry.sent, entry.ended].map(seconds);
        if at <= write.to || at > wrong.to || carries(&entry.message, &writes) {
            continue;
        }
        let holders = holders(at);
        let message = || cut(&message_text(&entry.message), MESSAGE_CHARS);
        if sent < write.from && holders.contains(&**to) {
            let text =
                format!("{to}, which had it, gets an old message of {from} from {sent:.3} s: {}", message());
            lines.push(Line { at, weight: Weight::Turn, text });
        } else if (holders.contains(&**from) || holders.contains(&**to)) && seen.insert(kind(entry).as_str())
        {
            lines.push(Line {
                at,
                weight: Weight::Context,
                text: format!("{from} sends to {to} without it: {}", message()),
            });
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::history::{Moment, OpId, Operation, Outcome};
    use checker::sort::SharedSort;
    use serde_json::json;

    #[test]
    fn story_has_only_what_touched_the_value() {
        let message = |(at_s, from, to, fate, body): (u64, &str, &str, &str, Value)| {
            let us = at_s * 1_000_000;
            let entry = json!({"sent": us, "ended": us, "from": from, "to": to, "fate": fate, "message": {"body": body}});
            serde_json::from_value(entry).unwrap()
        };
        let journal: Vec<Journaled> = [
            (2, "n1", "n2", "delivered", json!({"type": "append", "entry": [4, 33]})),
            (2, "n1", "n3", "cut", json!({"type": "append", "entry": [4, 33]})),
            (3, "n1", "n2", "delivered", json!({"type": "append", "index": 33})),
            (5, "n2", "n3", "delivered", json!({"type": "vote"})),
            (5, "n2", "n1", "delivered", json!({"type": "vote"})),
            (7, "n1", "n2", "delivered", json!({"type": "append", "log": "[{op:1...{key:4,value:33}]"})),
        ]
        .map(message)
        .into();
        let at = Moment { i: 0, t: 0 };
        let operation = &Operation {
            id: OpId(5),
            process: 0,
            node: Some("n1".into()),
            f: "write".into(),
            key: Some("4".into()),
            value: json!(33).into(),
            invoked: at,
            outcome: Outcome::Ok { at, value: Value::Null.into(), rev: None },
        };
        let focus = |from, to| Focus { operation, from, to, written: ["33".to_owned()].into() };
        let kill = |node| FaultResult {
            f: "kill".into(),
            start_s: 6.0,
            value: json!({"nodes": [node]}),
            ..FaultResult::default()
        };
        let results = Results { faults: vec![kill("n2"), kill("n3")], ..Results::default() };
        let mut lines = of_write(&focus(1.0, 4.0), &focus(8.0, 9.0), &journal, 0.0, &results);
        lines.shared_sort_by(|one, other| one.at.total_cmp(&other.at));
        assert_eq!(
            lines.iter().map(|line| line.text.split(':').next().unwrap()).collect::<Vec<_>>(),
            [
                "n1 gets #5 `write k4=33`",
                "n1 sends it to n2, and in vain to n3",
                "n1 acknowledges it; it has been at n1, n2",
                "n2 sends to n3 without it",
                "kill [n2] hits n2, which had it",
                "n1 sends it again to n2",
            ]
        );
    }
}
