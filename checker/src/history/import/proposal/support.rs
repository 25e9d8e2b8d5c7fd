//! Infers the fields of arguments, answers and keys from the values in a file: a read returns a value that was written to its key.

use std::collections::{BTreeMap, BTreeSet};

use super::Column;
use crate::history::import::function;
use crate::history::import::mapping::FUNCTIONS;
use crate::history::text::{parts, plain};

const READS: [&str; 4] = ["read", "get", "dequeue", "pop"];
/// Recorders in Go write these into the fields that a call does not use.
const ZEROS: [&str; 3] = ["\"\"", "0", "false"];
/// A broken store may mix up the keys of one read in this many.
const WRONG_KEY_ONE_IN: usize = 10;

/// The events whose functions are known.
pub(super) struct Calls {
    reads: BTreeSet<usize>,
    writes: BTreeSet<usize>,
}

/// The events of a value: those that wrote it, and those that read it.
pub(super) type Flow = [Vec<usize>; 2];

impl Calls {
    pub(super) fn of(functions: Option<&Column>) -> Calls {
        let mut calls = Calls { reads: BTreeSet::new(), writes: BTreeSet::new() };
        for (event, word) in functions.into_iter().flat_map(Column::entries) {
            match &*function::known(&plain(word)) {
                name if READS.contains(&name) => calls.reads.insert(event),
                name => FUNCTIONS.contains(&name) && calls.writes.insert(event),
            };
        }
        calls
    }

    /// Whether some write has the field, as far as the functions tell.
    pub(super) fn may_be_argument(&self, column: &Column) -> bool {
        !column.events.iter().all(|event| self.reads.contains(event)) || self.writes.is_empty()
    }

    /// Whether some read has the field, as far as the functions tell.
    pub(super) fn may_be_answer(&self, column: &Column) -> bool {
        !column.events.iter().all(|event| self.writes.contains(event)) || self.reads.is_empty()
    }

    /// The values that pass from one field to the other. Without known functions, the write must come first.
    pub(super) fn flows(&self, argument: &Column, answer: &Column) -> Vec<Flow> {
        let mut by_value: BTreeMap<&str, Flow> = BTreeMap::new();
        for (event, value) in argument.entries().filter(|(event, _)| !self.reads.contains(event)) {
            by_value.entry(value).or_default()[0].push(event);
        }
        for (event, value) in answer.entries().filter(|(event, _)| !self.writes.contains(event)) {
            for element in parts(value).into_iter().flatten().chain([value]) {
                by_value.entry(element).or_default()[1].push(event);
            }
        }
        let is_flow = |[writes, reads]: &Flow| {
            writes
                .first()
                .zip(reads.first())
                .is_some_and(|(write, read)| write < read || self.reads.contains(read))
        };
        by_value
            .into_iter()
            .filter(|(value, flow)| !ZEROS.contains(value) && is_flow(flow))
            .map(|(_, flow)| flow)
            .collect()
    }
}

/// Whether the reads have the same value in this field as the writes whose values they return.
pub(super) fn may_be_key(column: &Column, flows: &[Flow]) -> bool {
    let keys: BTreeMap<usize, &str> = column.entries().collect();
    let agreements = flows.iter().flat_map(|[writes, reads]| {
        reads.iter().map(|read| writes.iter().any(|write| keys.get(write) == keys.get(read)))
    });
    let agreements: Vec<bool> = agreements.collect();
    agreements.iter().filter(|agrees| !**agrees).count() * WRONG_KEY_ONE_IN <= agreements.len()
}
