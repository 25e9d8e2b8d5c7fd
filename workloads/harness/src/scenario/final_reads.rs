//! Finds the final reads of a test's own client: the last read of each object at each node, if it began after the last fault
//! and the last writes to its objects.

use super::step::Invocation;
use std::collections::{BTreeMap, BTreeSet};

/// Operations are known by the positions of their invocations in the history.
#[derive(Default)]
pub(super) struct FinalReads {
    /// The position after that of the latest invocation.
    next: u64,
    /// The position from which no fault was in force.
    healed: u64,
    /// For each object, the position from which no write to it has begun or succeeded.
    at_rest: BTreeMap<String, u64>,
    /// The latest successful read of each object at each node, with all objects of that read.
    last_reads: BTreeMap<(String, Option<String>), (u64, Vec<String>)>,
}

impl Invocation {
    /// Each object that it touches, and whether it only reads that.
    fn objects(&self) -> Vec<(String, bool)> {
        match self.value.as_array() {
            Some(steps) if self.f == "txn" => steps
                .iter()
                .map(|step| (step[1].as_str().unwrap_or_default().to_owned(), step[0] == "r"))
                .collect(),
            _ => vec![(self.key.clone().unwrap_or_default(), self.f == "read")],
        }
    }
}

impl FinalReads {
    pub(super) fn on_invocation(&mut self, position: u64, invocation: &Invocation) {
        self.next = position + 1;
        for (object, _) in invocation.objects().into_iter().filter(|(_, is_read)| !is_read) {
            self.at_rest.insert(object, self.next);
        }
    }

    pub(super) fn on_success(&mut self, position: u64, invocation: &Invocation) {
        let objects = invocation.objects();
        let names: Vec<String> = objects.iter().map(|(object, _)| object.clone()).collect();
        for (object, is_read) in objects {
            if is_read {
                let last = self.last_reads.entry((object, invocation.to.clone())).or_default();
                if position >= last.0 {
                    *last = (position, names.clone());
                }
            } else {
                self.at_rest.insert(object, self.next);
            }
        }
    }

    pub(super) fn on_fault(&mut self) {
        self.healed = self.next;
    }

    pub(super) fn positions(&self) -> BTreeSet<u64> {
        let is_final = |(position, objects): &&(u64, Vec<String>)| {
            *position >= self.healed
                && objects.iter().filter_map(|object| self.at_rest.get(object)).all(|since| position >= since)
        };
        self.last_reads.values().filter(is_final).map(|(position, _)| *position).collect()
    }
}
