//! The origin of a history, and how its file was read.

use std::collections::{BTreeMap, BTreeSet};

use super::event::ProcessId;

/// The origin of a history, and how its file was read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Origin {
    pub(crate) foreign: bool,
    pub(crate) stored: bool,
    pub(crate) workload_reason: String,
    pub(crate) start_known: bool,
    pub(crate) rest: BTreeMap<String, u64>,
    pub(crate) clients: BTreeMap<ProcessId, String>,
    pub(crate) has_dates: bool,
    pub(crate) assumptions: Vec<String>,
    pub(crate) unjudged: Vec<String>,
    /// The fields of invocations that the format of `history.jsonl` does not have.
    pub(crate) unknown_fields: BTreeSet<String>,
}

impl Origin {
    /// Returns whether another tool recorded the history. Such a history does not name its workload nor, usually, the
    /// initial state of the store.
    pub fn is_foreign(&self) -> bool {
        self.foreign
    }

    /// Returns why this workload is assumed, as the end of a sentence.
    pub fn workload_reason(&self) -> &str {
        if self.workload_reason.is_empty() { "its header says so" } else { &self.workload_reason }
    }

    /// Returns whether the store is known to have been empty at the start.
    pub(crate) fn starts_empty(&self) -> bool {
        !self.foreign || self.start_known
    }

    /// Returns whether the times are those of a calendar, so that several files of one run can be joined.
    pub fn has_dates(&self) -> bool {
        self.has_dates
    }

    /// Returns what the import assumed about the file beside its workload: settings of a mapping, and clauses.
    pub fn assumptions(&self) -> &[String] {
        &self.assumptions
    }

    /// Returns the parts of the file that have no effect on the verdict, beside those that [`Origin::rest`] counts.
    pub fn unjudged(&self) -> &[String] {
        &self.unjudged
    }

    /// Returns the number of lines that are neither operations nor faults, by kind.
    pub fn rest(&self) -> &BTreeMap<String, u64> {
        &self.rest
    }

    /// Returns the clients that have names in the file, by their assigned number.
    pub fn clients(&self) -> &BTreeMap<ProcessId, String> {
        &self.clients
    }
}
