//! The operations of a witness whose surroundings are shown, and how relevant an event is to each.

use super::super::progress::plain;
use checker::History;
use checker::history::Operation;
use judge::Anomaly;
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Of a long witness, so many operations count at its start, where the cause lies, and at its end, where the contradiction shows.
const FIRST_MAX: usize = 2;
const LAST_MAX: usize = 4;
/// Times in s. Messages and lines belong to an operation if they come during it, or within this margin...
pub(super) const MARGIN_S: f64 = 0.002;
/// ...or within this time after it, if they mention a value that it wrote.
pub(super) const SPREAD_S: f64 = 2.0;
/// Other log lines are shown up to this distance, if there is room.
pub(super) const NEAR_S: f64 = 0.25;

pub(super) struct Focus<'a> {
    pub operation: &'a Operation,
    pub from: f64,
    pub to: f64,
    /// The values that it wrote, without single digits: these occur in too many other places to tell anything.
    pub written: BTreeSet<String>,
}

/// How relevant an event is, and then its distance in µs.
pub(super) type Rank = (Reverse<Relevance>, u64);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Relevance {
    Near,
    During,
    /// During the operation, on its node.
    OnItsNode,
    MentionsValue,
}

impl<'a> Focus<'a> {
    pub(super) fn of(anomaly: &Anomaly, history: Option<&'a History>) -> Vec<Focus<'a>> {
        let (first, rest) = anomaly.operations.split_at(FIRST_MAX.min(anomaly.operations.len()));
        let ids = first.iter().chain(&rest[rest.len().saturating_sub(LAST_MAX)..]);
        let focus = |operation: &'a Operation| Focus {
            operation,
            from: operation.invoked.t as f64 / 1e9,
            to: operation.ended().unwrap_or(operation.invoked).t as f64 / 1e9,
            written: values(operation).into_iter().filter(|word| word.len() > 1).collect(),
        };
        ids.filter_map(|id| history?.operations().get(*id as usize)).map(focus).collect()
    }

    /// `None` if the event is of no interest.
    pub(super) fn rank(&self, at: f64, is_on_node: bool, mentions: impl FnOnce() -> bool) -> Option<Rank> {
        let distance = (self.from - at).max(at - self.to).max(0.0);
        let relevance = match distance <= MARGIN_S {
            _ if !self.written.is_empty() && (self.from..self.to + SPREAD_S).contains(&at) && mentions() => {
                Relevance::MentionsValue
            }
            true if is_on_node => Relevance::OnItsNode,
            true => Relevance::During,
            false if distance <= NEAR_S => Relevance::Near,
            false => return None,
        };
        Some((Reverse(relevance), ((at - self.from).abs() * 1e6) as u64))
    }

    pub(super) fn is_on(&self, node: &str) -> bool {
        self.operation.node.as_deref() == Some(node)
    }

    pub(super) fn is_mentioned_in(&self, line: &str) -> bool {
        line.split(|c: char| !c.is_alphanumeric() && c != '-').any(|word| self.written.contains(word))
    }
}

/// The values that an operation writes, as words.
pub(super) fn values(operation: &Operation) -> BTreeSet<String> {
    let value = operation.value.read();
    let values: Vec<&Value> = match (operation.f.as_str(), &*value) {
        ("txn", Value::Array(steps)) => steps.iter().map(|step| &step[2]).collect(),
        ("cas", pair) => vec![&pair[1]],
        ("write" | "add" | "send" | "enqueue", value) => vec![value],
        _ => Vec::new(),
    };
    values.into_iter().filter(|value| !value.is_null()).map(plain).collect()
}

/// The events with the least ranks, at most `room` of them.
pub(super) struct Best<R, T> {
    room: usize,
    pub events: Vec<(R, T)>,
}

impl<R: Ord, T> Best<R, T> {
    pub(super) fn new(room: usize) -> Self {
        Best { room, events: Vec::new() }
    }

    fn place(&self, rank: &R) -> usize {
        self.events.partition_point(|(other, _)| other <= rank)
    }

    pub(super) fn has_room_for(&self, rank: &R) -> bool {
        self.place(rank) < self.room
    }

    pub(super) fn offer(&mut self, rank: R, event: impl FnOnce() -> T) {
        if self.has_room_for(&rank) {
            self.events.insert(self.place(&rank), (rank, event()));
            self.events.truncate(self.room);
        }
    }
}
