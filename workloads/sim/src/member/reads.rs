//! Checks each linearizable read where the member decides it. A client sees a stale read only if it happens to read a
//! key that was just written; this sees all of them.

use crate::time::Micros;
use raft::LogIndex;
use server::replica::Decided;
use std::collections::BTreeMap;

/// The reads of one incarnation of a member that have no answer yet, by their numbers.
#[derive(Default)]
pub(super) struct OpenReads(BTreeMap<u64, Read>);

struct Read {
    requested_us: Micros,
    /// The last entry that any member had found committed at that time.
    committed: LogIndex,
    /// The index for which the read waits, once the leader has named it.
    index: Option<LogIndex>,
}

impl OpenReads {
    pub(super) fn add(&mut self, number: u64, requested_us: Micros, committed: LogIndex) {
        self.0.insert(number, Read { requested_us, committed, index: None });
    }

    /// # Panics
    /// If the index is too old for one of the reads.
    pub(super) fn decide(&mut self, decided: &Decided) {
        for number in &decided.numbers {
            if let Some(read) = self.0.get_mut(number) {
                read.assert_sees(decided.index);
                read.index = Some(decided.index);
            }
        }
    }

    /// # Panics
    /// If the state is too old for the read.
    pub(super) fn serve(&mut self, number: u64, applied: LogIndex) {
        if let Some(read) = self.0.remove(&number) {
            read.assert_sees(applied);
        }
    }

    pub(super) fn refuse(&mut self, number: u64) {
        self.0.remove(&number);
    }

    /// # Panics
    /// If a read still waits for an index that is applied.
    pub(super) fn assert_served_up_to(&self, applied: LogIndex) {
        let overdue = self.0.values().find_map(|read| read.index.filter(|index| *index <= applied));
        if let Some(index) = overdue {
            panic!("a read still waits for entry {index}, though entry {applied} is applied");
        }
    }

    pub(super) fn has_older_than(&self, time_us: Micros) -> bool {
        self.0.values().any(|read| read.requested_us < time_us)
    }
}

impl Read {
    fn assert_sees(&self, index: LogIndex) {
        let (committed, at) = (self.committed, self.requested_us as f64 / 1e6);
        assert!(
            index >= committed,
            "a stale read: it may be served at entry {index}, but entry {committed} was committed when it began at {at} s"
        );
    }
}
