//! Follows the value of a witness through the messages of a program, and through the faults of the nodes that held it.

use super::super::progress::describe;
use super::carried::Carried;
use super::focus::{Focus, MARGIN_S};
use super::traffic::{client, fields, message_text};
use checker::history::Operation;
use checker::render;
use evidence::journal::{Fate, Journaled};
use judge::FaultResult;
use judge::words::cut;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Copies of a message to several nodes leave within this time, in s.
const BROADCAST_S: f64 = 0.005;
/// The types that are sent within this time of a write belong to every write, in s. An election takes longer.
const REPLICATION_S: f64 = 0.05;
/// A type with so many messages is routine, if at least one of [`ROUTINE_ONE_IN`] messages has it.
const ROUTINE_MIN: usize = 10;
const ROUTINE_ONE_IN: usize = 20;
const MESSAGE_CHARS: usize = 130;
/// The families of faults that end a process or change its files.
const ERASING: [&str; 6] = ["kill", "stop", "disk", "file", "syscall", "vanish"];

/// How much a line explains. The lowest ones are left out first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Weight {
    /// The value travels on, in a way that it has taken before.
    Repetition,
    Context,
    /// The value takes a new way, a node that has it restarts, or a message lacks it.
    Turn,
    /// The write enters the cluster or is answered, or the node of the wrong answer restarts or answers.
    Origin,
}

pub(super) struct Line {
    /// In s from the start of the run.
    pub(super) at: f64,
    pub(super) weight: Weight,
    pub(super) text: String,
}

/// What a run has recorded.
pub(super) struct Records<'a> {
    pub(super) operations: &'a [Operation],
    pub(super) faults: &'a [FaultResult],
    pub(super) journal: &'a [Journaled],
    /// The start of the run after 1970.
    pub(super) start_s: f64,
}

/// The copies of one message.
struct Carrier<'a> {
    first: &'a Journaled,
    at: f64,
    delivered: BTreeSet<&'a str>,
    dropped: BTreeSet<&'a str>,
}

struct Trace<'a> {
    records: &'a Records<'a>,
    /// Those between nodes.
    messages: Vec<&'a Journaled>,
    write: &'a Focus<'a>,
    wrong: &'a Focus<'a>,
    carried: Carried,
    carriers: Vec<Carrier<'a>>,
}

/// The way of a write up to the wrong answer; empty if no message carries it. `older` are the witness's writes before it.
pub(super) fn of_write<'a>(
    write: &'a Focus<'a>,
    older: &[&Focus<'_>],
    wrong: &'a Focus<'a>,
    records: &'a Records<'a>,
) -> Vec<Line> {
    let messages: Vec<_> =
        records.journal.iter().filter(|entry| client(&entry.from).or(client(&entry.to)).is_none()).collect();
    let carried = Carried::new(write.operation, records.operations, &messages);
    let mut trace = Trace { records, messages, write, wrong, carried, carriers: Vec::new() };
    trace.carriers = trace.carriers_since(write.from - MARGIN_S, |entry| trace.carried.is_in(entry));
    if trace.carriers.is_empty() {
        return Vec::new();
    }
    let mut lines = trace.ways();
    lines.extend(trace.requests());
    lines.extend(trace.faults());
    // Any other write is in the witness because it took effect, so its absence explains nothing.
    if write.operation.is_ok() {
        lines.extend(trace.messages_without_it());
        lines.extend(trace.replacement());
    }
    lines.extend(older.iter().flat_map(|older| trace.return_of(older)));
    lines
}

fn kind(entry: &Journaled) -> &str {
    entry.message["body"]["type"].as_str().unwrap_or("a message")
}

fn has_arrived(entry: &Journaled) -> bool {
    matches!(entry.fate, Fate::Delivered | Fate::Held)
}

/// Whether a message has a collection of entries, as a log or a snapshot is. A pair of plain values is rather a ballot. The journal
/// keeps a long collection as text.
fn has_room_for_writes(entry: &Journaled) -> bool {
    let is_nested = |value: &Value| value.is_array() || value.is_object();
    fields(&entry.message["body"]).any(|(_, value)| match value {
        Value::Array(all) => all.len() != 2 || all.iter().any(is_nested),
        Value::Object(all) => all.len() != 2 || all.values().any(is_nested),
        Value::String(text) => text.starts_with(['[', '{']),
        _ => false,
    })
}

fn quoted(entry: &Journaled) -> String {
    cut(&message_text(&entry.message), MESSAGE_CHARS).to_string()
}

fn listed(nodes: &BTreeSet<&str>) -> String {
    nodes.iter().copied().collect::<Vec<_>>().join(", ")
}

fn hit(fault: &FaultResult) -> impl Iterator<Item = &str> {
    let nodes = fault.value.get("nodes").unwrap_or(&fault.value["groups"][0]);
    nodes.as_array().into_iter().flatten().filter_map(Value::as_str)
}

fn is_erasing(fault: &FaultResult) -> bool {
    let name = fault.value["fault"].as_str().unwrap_or(&fault.f);
    ERASING.iter().any(|family| name.starts_with(family))
}

impl Carrier<'_> {
    fn text(&self, what: &str) -> String {
        let way = match [&self.delivered, &self.dropped].map(listed) {
            [delivered, dropped] if dropped.is_empty() => format!("to {delivered}"),
            [delivered, dropped] if delivered.is_empty() => format!("in vain to {dropped}"),
            [delivered, dropped] => format!("to {delivered}, and in vain to {dropped}"),
        };
        format!("{} sends {what} {way}: {}", self.first.from, quoted(self.first))
    }

    fn is_like(&self, entry: &Journaled) -> bool {
        self.first.from == entry.from && kind(self.first) == kind(entry)
    }
}

impl<'a> Trace<'a> {
    fn seconds(&self, us: u64) -> f64 {
        us as f64 / 1e6 - self.records.start_s
    }

    /// The messages that meet their fate in this time.
    fn between(&self, from: f64, to: f64) -> impl Iterator<Item = &'a Journaled> {
        self.messages.iter().copied().filter(move |entry| (from..=to).contains(&self.seconds(entry.ended)))
    }

    fn carriers_since(&self, since: f64, carries: impl Fn(&Journaled) -> bool) -> Vec<Carrier<'a>> {
        let mut all: Vec<Carrier<'a>> = Vec::new();
        for entry in self.between(since, self.wrong.to + MARGIN_S).filter(|entry| carries(entry)) {
            let at = self.seconds(entry.ended);
            if !all.last().is_some_and(|other| other.is_like(entry) && at - other.at <= BROADCAST_S) {
                all.push(Carrier { first: entry, at, delivered: BTreeSet::new(), dropped: BTreeSet::new() });
            }
            let carrier = all.last_mut().expect("it has one now");
            if has_arrived(entry) { &mut carrier.delivered } else { &mut carrier.dropped }.insert(&entry.to);
        }
        all
    }

    fn holders(&self, until: f64) -> BTreeSet<&'a str> {
        let so_far = self.carriers.iter().take_while(|carrier| carrier.at <= until + MARGIN_S);
        so_far.flat_map(|carrier| carrier.delivered.iter().copied().chain([&*carrier.first.from])).collect()
    }

    /// The name of a node, which says whether the value has been there.
    fn named(&self, node: &str, at: f64) -> String {
        if self.holders(at).contains(node) { format!("{node}, which had it,") } else { node.to_owned() }
    }

    /// The message that replicates the write before its answer: the first copy of the last one that goes to the most nodes.
    fn replication(&self) -> Option<&Carrier<'a>> {
        let in_time = self.carriers.iter().filter(|carrier| carrier.at <= self.write.to);
        let widest = in_time.max_by_key(|carrier| carrier.delivered.union(&carrier.dropped).count())?;
        self.carriers.iter().find(|carrier| carrier.is_like(widest.first))
    }

    /// The types of the messages that reach a node in this time, with their senders.
    fn heard(&self, node: &str, from: f64, to: f64) -> String {
        let mut senders: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for entry in self.between(from, to).filter(|entry| entry.to == node && has_arrived(entry)) {
            senders.entry(kind(entry)).or_default().insert(&entry.from);
        }
        let each: Vec<String> =
            senders.iter().map(|(kind, nodes)| format!("{kind} from {}", listed(nodes))).collect();
        if each.is_empty() { "no message".to_owned() } else { each.join(" and ") }
    }

    fn call(&self) -> String {
        format!("{} `{}`", self.write.operation.id, render::invocation(self.write.operation))
    }

    fn ways(&self) -> Vec<Line> {
        let mut lines = Vec::new();
        let mut ways = BTreeSet::new();
        let call = self.call();
        for (number, carrier) in self.carriers.iter().enumerate() {
            let way = |to: &&'a str| (&carrier.first.from, kind(carrier.first), *to);
            let is_again = carrier.delivered.iter().any(|to| ways.contains(&way(to)));
            let is_new = carrier.delivered.iter().any(|to| !ways.contains(&way(to))) || number == 0;
            ways.extend(carrier.delivered.iter().map(way));
            let is_acknowledged = self.write.operation.is_ok() && carrier.at > self.write.to;
            let weight = if !is_new {
                Weight::Repetition
            } else if !is_acknowledged && number < 2 {
                Weight::Origin
            } else {
                Weight::Turn
            };
            let what = match number {
                0 => &call,
                _ if is_again => "it again",
                _ => "it",
            };
            lines.push(Line { at: carrier.at, weight, text: carrier.text(what) });
        }
        lines
    }

    /// The write's answer and the wrong one, each with the messages on which it could rest.
    fn requests(&self) -> Vec<Line> {
        let (write, wrong) = (self.write, self.wrong);
        let node_of = |focus: &'a Focus<'a>| focus.operation.node.as_deref().unwrap_or("a node");
        let node = node_of(write);
        let mut lines = Vec::new();
        if !write.operation.is_info() && write.to <= wrong.to {
            let answer = if write.operation.is_ok() { "acknowledges" } else { "refuses" };
            let holders = self.holders(write.to);
            let mut text = if holders.is_empty() {
                // The journal keeps only the ends of a long message.
                format!("{node} {answer} {}; no message shows it so far", self.call())
            } else {
                format!("{node} {answer} it; it has been at {}", listed(&holders))
            };
            if let Some(Carrier { first, at, .. }) = self.replication() {
                let heard = self.heard(&first.from, *at, write.to);
                text += &format!("; since sending it, {} has got {heard}", first.from);
            }
            lines.push(Line { at: write.to, weight: Weight::Origin, text });
        }
        let node = node_of(wrong);
        let heard = self.heard(node, wrong.from, wrong.to);
        let text = format!(
            "{} answers {}; since that request, it has got {heard}",
            self.named(node, wrong.to),
            wrong.operation.id
        );
        lines.push(Line { at: wrong.to, weight: Weight::Origin, text });
        lines
    }

    /// Those during the value's way, and the last restart before it.
    fn faults(&self) -> Vec<Line> {
        let begun = self.records.faults.iter().filter(|fault| fault.act_s() <= self.wrong.to);
        let (past, present): (Vec<_>, Vec<_>) =
            begun.partition(|fault| fault.end_s.is_some_and(|end| end < self.write.from));
        let line = |fault: &FaultResult| {
            let at = fault.act_s();
            let holders = if at >= self.write.from { self.holders(at) } else { BTreeSet::new() };
            let had_it: BTreeSet<&str> = hit(fault).filter(|node| holders.contains(node)).collect();
            let what = describe(&fault.f, &fault.value);
            let leader =
                fault.value["leader"].as_str().map(|leader| format!("; {leader} led")).unwrap_or_default();
            if had_it.is_empty() {
                return Line { at, weight: Weight::Context, text: format!("fault begins: {what}{leader}") };
            }
            let hits_witness = had_it.iter().any(|node| self.wrong.is_on(node));
            let weight = match (is_erasing(fault), hits_witness) {
                (true, true) => Weight::Origin,
                (true, false) => Weight::Turn,
                (false, _) => Weight::Context,
            };
            Line { at, weight, text: format!("{what} hits {}, which had it{leader}", listed(&had_it)) }
        };
        past.into_iter().rfind(|fault| is_erasing(fault)).into_iter().chain(present).map(line).collect()
    }

    /// The types of replication, and frequent ones such as heartbeats.
    fn routine_types(&self) -> BTreeSet<&'a str> {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for entry in &self.messages {
            *counts.entry(kind(entry)).or_default() += 1;
        }
        counts.retain(|_, count| *count >= ROUTINE_MIN && *count * ROUTINE_ONE_IN >= self.messages.len());
        let replication = self.between(self.write.from, self.write.to.min(self.write.from + REPLICATION_S));
        let of_carriers = self.replication().map(|carrier| kind(carrier.first));
        replication.map(kind).chain(of_carriers).chain(counts.into_keys()).collect()
    }

    /// The messages without the value that reach or leave a node with it, as far as they may have removed it: those that are older than
    /// the write, and the first of each rare type, such as a vote or a transfer of state.
    fn messages_without_it(&self) -> Vec<Line> {
        let routine = self.routine_types();
        let mut seen = BTreeSet::new();
        let mut lines = Vec::new();
        let delivered =
            self.between(self.write.from, self.wrong.to).filter(|entry| entry.fate == Fate::Delivered);
        for entry @ Journaled { from, to, .. } in delivered.filter(|entry| !self.carried.is_in(entry)) {
            let [sent, at] = [entry.sent, entry.ended].map(|us| self.seconds(us));
            let holders = self.holders(at - 2.0 * MARGIN_S);
            let [is_from_holder, is_to_holder] = [from, to].map(|node| holders.contains(&**node));
            if sent < self.write.from && at > self.write.to && is_to_holder {
                let text = format!(
                    "{to}, which had it, gets an old message of {from} from {sent:.3} s: {}",
                    quoted(entry)
                );
                lines.push(Line { at, weight: Weight::Turn, text });
            } else if (is_from_holder || is_to_holder)
                && !routine.contains(kind(entry))
                && seen.insert((kind(entry), is_from_holder))
            {
                let (weight, text) = if has_room_for_writes(entry) {
                    (
                        Weight::Turn,
                        format!("{} sends to {to} without it", self.named(from, at - 2.0 * MARGIN_S)),
                    )
                } else {
                    (Weight::Context, format!("{from} sends to {to}"))
                };
                lines.push(Line { at, weight, text: format!("{text}: {}", quoted(entry)) });
            }
        }
        lines
    }

    /// A message of another node that takes the write's place, such as its index in a log. The place is a field whose content was new
    /// when the write was replicated.
    fn replacement(&self) -> Option<Line> {
        let Carrier { first, at, .. } = self.replication()?;
        let has =
            |entry: &Journaled, (name, value): &(&String, &Value)| entry.message["body"][name] == **value;
        let of_type = |entry: &&Journaled| kind(entry) == kind(first) && !self.carried.is_in(entry);
        let earlier: Vec<_> = self.between(f64::MIN, *at).filter(of_type).collect();
        let mut place: Vec<_> =
            fields(&first.message["body"]).filter(|(_, value)| value.is_number()).collect();
        place.retain(|field| !earlier.iter().any(|entry| has(entry, field)));
        let shared = |entry: &Journaled| place.iter().filter(|field| has(entry, field)).collect::<Vec<_>>();
        let later = self.between(*at, self.wrong.to).filter(of_type);
        let rivals =
            later.filter(|entry| entry.from != first.from && has_arrived(entry) && !shared(entry).is_empty());
        let rival = rivals.min_by_key(|entry| place.len() - shared(entry).len())?;
        let same: Vec<String> = shared(rival).iter().map(|(name, value)| format!("{name}={value}")).collect();
        let text = format!(
            "{} sends the same {} to {} without it: {}",
            rival.from,
            same.join(" "),
            rival.to,
            quoted(rival)
        );
        Some(Line { at: self.seconds(rival.ended), weight: Weight::Turn, text })
    }

    /// The first messages that bring an older write back, and lack the newer one.
    fn return_of(&self, older: &Focus<'_>) -> Vec<Line> {
        let carried = Carried::new(older.operation, self.records.operations, &self.messages);
        let since = self.carriers[0].at.max(older.to);
        let carriers = self.carriers_since(since, |entry| carried.is_in(entry) && !self.carried.is_in(entry));
        let what = format!("the older {}", older.operation.id);
        let line =
            |carrier: &Carrier<'_>| Line { at: carrier.at, weight: Weight::Turn, text: carrier.text(&what) };
        carriers.iter().filter(|carrier| !carrier.delivered.is_empty()).take(2).map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::super::carried::tests::write;
    use super::*;
    use serde_json::json;

    /// The story of `write k4=33` from 1 s to 4 s, after `write k4=22`. The wrong answer comes at 9 s. Messages are quoted by their type.
    fn story(messages: &[(u64, &str, &str, &str, Value)], faults: &[FaultResult]) -> Vec<String> {
        let message = |(at_s, from, to, fate, body): &(u64, &str, &str, &str, Value)| {
            let us = at_s * 1_000_000;
            let entry = json!({"sent": us, "ended": us, "from": from, "to": to, "fate": fate, "message": {"body": body}});
            serde_json::from_value(entry).unwrap()
        };
        let journal: Vec<Journaled> = messages.iter().map(message).collect();
        let operations = [write(4, 4, 22), write(5, 4, 33), write(6, 4, 44)];
        let focus =
            |at: usize, from, to| Focus { operation: &operations[at], from, to, written: BTreeSet::new() };
        let records = Records { operations: &operations, faults, journal: &journal, start_s: 0.0 };
        let mut lines = of_write(&focus(1, 1.0, 4.0), &[&focus(0, 0.0, 0.5)], &focus(2, 8.0, 9.0), &records);
        lines.sort_by(|one, other| one.at.total_cmp(&other.at));
        let short = |line: &Line| match line.text.split_once(": ") {
            Some((head, rest)) => format!("{head}: {}", rest.split(' ').next().unwrap()),
            None => line.text.clone(),
        };
        lines.iter().map(short).collect()
    }

    #[test]
    fn story_has_what_touched_the_value() {
        let kill = |node| FaultResult {
            f: "kill".into(),
            start_s: 6.0,
            value: json!({"nodes": [node]}),
            ..FaultResult::default()
        };
        let messages = [
            (2, "n1", "n2", "delivered", json!({"type": "append", "entry": [4, 33]})),
            (2, "n1", "n3", "cut", json!({"type": "append", "entry": [4, 33]})),
            (3, "n1", "n2", "delivered", json!({"type": "append", "index": 33})),
            (5, "n2", "n3", "delivered", json!({"type": "vote", "log": []})),
            (5, "n2", "n1", "delivered", json!({"type": "vote", "log": []})),
            (7, "n1", "n2", "delivered", json!({"type": "append", "log": "[{op:1...{key:4,value:33}]"})),
        ];
        assert_eq!(
            story(&messages, &[kill("n2"), kill("n3")]),
            [
                "n1 sends #5 `write k4=33` to n2, and in vain to n3: append",
                "n1 acknowledges it; it has been at n1, n2; since sending it, n1 has got no message",
                "n2, which had it, sends to n3 without it: vote",
                "kill [n2] hits n2, which had it",
                "fault begins: kill",
                "n1 sends it again to n2: append",
                "n1, which had it, answers #6; since that request, it has got no message",
            ]
        );
    }

    #[test]
    fn story_has_the_votes_and_what_took_the_place_of_the_value() {
        let messages = [
            (0, "n1", "n2", "delivered", json!({"type": "accept", "ballot": 1, "slot": 6, "op": [4, 22]})),
            (2, "n1", "n2", "delivered", json!({"type": "accept", "ballot": 1, "slot": 7, "op": [4, 33]})),
            (3, "n2", "n1", "delivered", json!({"type": "accepted", "slot": 7})),
            (5, "n3", "n2", "delivered", json!({"type": "accept", "ballot": 1, "slot": 8, "op": [4, 22]})),
            (6, "n3", "n2", "delivered", json!({"type": "accept", "ballot": 2, "slot": 7, "op": null})),
        ];
        assert_eq!(
            story(&messages, &[])[1..],
            [
                "n2 sends to n1: accepted",
                "n1 acknowledges it; it has been at n1, n2; since sending it, n1 has got accepted from n2",
                "n3 sends the older #4 to n2: accept",
                "n3 sends the same slot=7 to n2 without it: accept",
                "n1, which had it, answers #6; since that request, it has got no message",
            ]
        );
    }
}
