//! A value that was written after a fault does not show what the fault has erased. So a test must read an older one.

use std::collections::BTreeMap;

use rustc_hash::FxHashSet;

use crate::checks::receipts::{keys, values};
use crate::history::{History, Operation};

/// The families of faults after which a server starts from its files.
const RESTARTS: [&str; 4] = ["kill", "stop", "vanish", "disk"];

/// Faults that overlap, between two positions of the history.
struct Outage<'a> {
    start: u64,
    end: u64,
    restarted: Vec<&'a str>,
}

/// The fate of the values that were written before some position.
#[derive(PartialEq)]
enum Fate {
    OneRead,
    Unread,
    /// All were replaced, or there were none.
    Gone,
}

/// `answered` has the successful operations, in the order of their answers.
pub(super) fn lack(history: &History, answered: &[&Operation]) -> Option<String> {
    let outages = outages(history);
    let fate = |since, until| fate(history, answered, since, until);
    let mut has_kept_data = BTreeMap::<&str, bool>::new();
    // An unread value passes the duty of these nodes on to the next outage.
    let mut pending = Vec::new();
    for (at, Outage { start, end, restarted }) in outages.iter().enumerate() {
        if fate(*end, *end) != Fate::Gone {
            pending.extend(restarted);
        }
        let next = outages.get(at + 1).map_or(u64::MAX, |next| next.start);
        let after = fate(*end, next);
        let is_read = after == Fate::OneRead || fate(*start, *end) == Fate::OneRead;
        if is_read || after == Fate::Gone {
            pending.drain(..).for_each(|node| *has_kept_data.entry(node).or_default() |= is_read);
        }
    }
    let fault = match fate(outages.last()?.end, u64::MAX) {
        Fate::OneRead => format!("the restart of {}", has_kept_data.iter().find(|(_, has)| !**has)?.0),
        Fate::Unread | Fate::Gone => "the end of the last fault".to_owned(),
    };
    Some(format!(
        "the test has read no value from before {fault}; write one only before the faults, and read it after them"
    ))
}

fn outages(history: &History) -> Vec<Outage<'_>> {
    let mut all: Vec<Outage<'_>> = Vec::new();
    for fault in history.faults() {
        let start = fault.start.i;
        let end = fault.end.unwrap_or(fault.start).i;
        let nodes = if RESTARTS.contains(&fault.f.as_str()) { fault.value["nodes"].as_array() } else { None };
        let restarted = nodes.into_iter().flatten().filter_map(|node| node.as_str());
        match all.last_mut().filter(|last| start < last.end) {
            Some(last) => {
                last.end = last.end.max(end);
                last.restarted.extend(restarted);
            }
            None => all.push(Outage { start, end, restarted: restarted.collect() }),
        }
    }
    all
}

fn fate(history: &History, answered: &[&Operation], since: u64, until: u64) -> Fate {
    let spec = history.spec();
    let ended = |operation: &Operation| operation.ended().map_or(u64::MAX, |at| at.i);
    // Objects, and single elements of sets, since the read of a set may lag.
    let mut old = FxHashSet::default();
    for &operation in answered.iter().take_while(|operation| ended(operation) < until) {
        let is_element = operation.f == "add" && !spec.is_counter();
        for (key, is_read) in keys(spec, operation) {
            if !is_read {
                let element = is_element.then(|| history.codes().number(&operation.value.read()));
                if ended(operation) < since {
                    old.insert((key, element));
                } else if is_element || operation.f == "write" {
                    old.remove(&(key, element));
                }
            } else if operation.invoked.i > since {
                let mut parts = values(history, operation, &key, true).into_iter().map(Some).chain([None]);
                if parts.any(|part| old.contains(&(key.clone(), part))) {
                    return Fate::OneRead;
                }
            }
        }
    }
    if old.is_empty() { Fate::Gone } else { Fate::Unread }
}
