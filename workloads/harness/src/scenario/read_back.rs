//! The evidence that a test's own client must give.
//!
//! No workload reads the store back then. So a verdict needs the test's own reads of all that it wrote, after the last fault.

use super::step::Invocation;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

const KEYS_SHOWN: usize = 5;

/// Operations are known by the positions of their invocations in the history.
#[derive(Default)]
pub(super) struct ReadBack {
    /// Whether a repeated `add` has an effect of its own.
    is_counter: bool,
    /// The position after that of the latest invocation.
    next: u64,
    /// For each object that was written and not read since, the position from which a read counts.
    unread: BTreeMap<String, u64>,
    written: BTreeSet<String>,
    /// The objects whose values are from before the last fault. `None` if there was none, or one of them was read since.
    survivors: Option<BTreeSet<String>>,
    /// The nodes whose restart the survivors have lived through.
    restarted: BTreeSet<String>,
    /// For each node that was restarted earlier, whether a value from before one of its restarts was read.
    has_kept_data: BTreeMap<String, bool>,
    /// The elements of sets that were added since the last fault, and those from before it that were not added again.
    elements: BTreeMap<String, BTreeSet<String>>,
    old_elements: BTreeMap<String, BTreeSet<String>>,
    /// The position from which no fault was in force.
    healed: u64,
    /// For each object, the position from which no write to it has begun or succeeded.
    at_rest: BTreeMap<String, u64>,
    /// The latest successful read of each object at each node, with all objects of that read.
    last_reads: BTreeMap<(String, Option<String>), (u64, Vec<String>)>,
}

impl Invocation {
    /// Each object that it touches, and whether it only reads that.
    pub(super) fn objects(&self) -> Vec<(String, bool)> {
        match self.value.as_array() {
            Some(steps) if self.f == "txn" => steps
                .iter()
                .map(|step| (step[1].as_str().unwrap_or_default().to_owned(), step[0] == "r"))
                .collect(),
            _ => vec![(self.key.clone().unwrap_or_default(), self.f == "read")],
        }
    }
}

/// `1` and `"1"` are the same element.
pub(super) fn text(element: &Value) -> String {
    element.as_str().map_or_else(|| element.to_string(), str::to_owned)
}

impl ReadBack {
    pub(super) fn of_spec(spec: &str) -> ReadBack {
        ReadBack { is_counter: spec.ends_with("counter"), ..ReadBack::default() }
    }

    pub(super) fn on_invocation(&mut self, position: u64, invocation: &Invocation) {
        self.next = position + 1;
        for (object, _) in invocation.objects().into_iter().filter(|(_, is_read)| !is_read) {
            self.at_rest.insert(object, self.next);
        }
    }

    pub(super) fn on_success(&mut self, position: u64, invocation: &Invocation, result: &Value) {
        let objects = invocation.objects();
        let names: Vec<String> = objects.iter().map(|(object, _)| object.clone()).collect();
        for (object, is_read) in objects {
            if is_read {
                if self.unread.get(&object).is_some_and(|since| position >= *since) {
                    self.unread.remove(&object);
                }
                if position >= self.healed
                    && self.may_show_old_data(&object, result)
                    && self.survivors.take_if(|objects| objects.contains(&object)).is_some()
                {
                    self.has_kept_data
                        .extend(std::mem::take(&mut self.restarted).into_iter().map(|node| (node, true)));
                }
                let last = self.last_reads.entry((object, invocation.to.clone())).or_default();
                if position >= last.0 {
                    *last = (position, names.clone());
                }
            } else {
                if self.replaces_old_data(&object, invocation)
                    && let Some(objects) = &mut self.survivors
                {
                    objects.remove(&object);
                }
                self.unread.insert(object.clone(), self.next);
                self.at_rest.insert(object.clone(), self.next);
                self.written.insert(object);
            }
        }
    }

    /// The read of a set may lag, so the checks allow one without the old elements.
    fn may_show_old_data(&self, object: &str, result: &Value) -> bool {
        let mut found = result.as_array().into_iter().flatten();
        self.is_counter
            || self
                .old_elements
                .get(object)
                .is_none_or(|old| found.any(|element| old.contains(&text(element))))
    }

    /// Takes note of a write, and returns whether its object now looks the same whatever the last fault has erased.
    fn replaces_old_data(&mut self, object: &str, write: &Invocation) -> bool {
        if write.f != "add" {
            return write.f == "write";
        }
        let element = text(&write.value);
        let is_last =
            self.old_elements.get_mut(object).is_some_and(|old| old.remove(&element) && old.is_empty());
        self.elements.entry(object.to_owned()).or_default().insert(element);
        is_last && !self.is_counter
    }

    /// A fault begins while no other is in force. Call this before [`ReadBack::on_fault`].
    pub(super) fn on_first_fault(&mut self, restarted: Vec<String>) {
        if self.survivors.as_ref().is_some_and(BTreeSet::is_empty) {
            for node in std::mem::take(&mut self.restarted) {
                self.has_kept_data.entry(node).or_default();
            }
        }
        if !self.written.is_empty() {
            self.restarted.extend(restarted);
        }
    }

    /// Earlier reads say nothing about what a fault has done.
    pub(super) fn on_fault(&mut self) {
        self.unread = self.written.iter().map(|object| (object.clone(), self.next)).collect();
        self.survivors = Some(self.written.clone());
        for (object, mut elements) in std::mem::take(&mut self.elements) {
            self.old_elements.entry(object).or_default().append(&mut elements);
        }
        self.healed = self.next;
    }

    /// The last read of each object at each node, if it began after the last fault and the last writes to its objects.
    pub(super) fn final_reads(&self) -> BTreeSet<u64> {
        let is_final = |(position, objects): &&(u64, Vec<String>)| {
            *position >= self.healed
                && objects.iter().filter_map(|object| self.at_rest.get(object)).all(|since| position >= since)
        };
        self.last_reads.values().filter(is_final).map(|(position, _)| *position).collect()
    }

    /// The missing evidence, as a sentence.
    pub(super) fn lack(&self) -> Option<String> {
        if self.written.is_empty() {
            return Some("the test has recorded no successful write".to_owned());
        }
        let name = |key: &String| if key.is_empty() { "the store".to_owned() } else { format!("`{key}`") };
        let shown: Vec<String> = self.unread.keys().take(KEYS_SHOWN).map(name).collect();
        if !shown.is_empty() {
            return Some(format!(
                "the test has not read {} since its last write and the end of the last fault; heal, and then read all that it wrote, without writing",
                shown.join(", ")
            ));
        }
        let fault = match self.survivors {
            Some(_) => "the end of the last fault".to_owned(),
            None => format!("the restart of {}", self.has_kept_data.iter().find(|(_, has)| !**has)?.0),
        };
        Some(format!(
            "the test has read no value from before {fault}; write one only before the faults, and read it after them"
        ))
    }
}
