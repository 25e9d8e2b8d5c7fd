//! Decides when applied entries leave the memory. Images are too rare for that: the entries between two images of a
//! large state have half its size.

use raft::progress::ProgressState;
use raft::{Entry, LogIndex, NodeId, Raft};
use std::collections::BTreeMap;

/// The applied entries that a member keeps in memory for slow followers. The log on disk is not affected.
#[derive(Debug)]
pub(crate) struct LogWindow {
    bytes: usize,
    entries_min: u64,
    absence_ticks: u64,
    /// Last applied entry when the window moved last. The next move releases the entries up to it.
    mark: LogIndex,
    /// Last entry in `counted_bytes`.
    counted: LogIndex,
    /// Memory of the applied entries after `mark`.
    counted_bytes: usize,
    /// Ticks for which each follower has been inactive. Empty unless this member leads.
    absences: BTreeMap<NodeId, u64>,
}

impl LogWindow {
    /// Keeps between `bytes` and twice as many, and at least `entries_min` entries. A leader also keeps the entries
    /// that a follower lacks, until the follower has been inactive for `absence_ticks`.
    pub(crate) fn new(bytes: usize, entries_min: u64, absence_ticks: u64) -> LogWindow {
        let (mark, counted, counted_bytes, absences) = Default::default();
        LogWindow { bytes, entries_min, absence_ticks, mark, counted, counted_bytes, absences }
    }

    /// Returns the last entry to release if the window moves at this tick.
    pub(super) fn tick(&mut self, raft: &Raft, applied: LogIndex) -> Option<LogIndex> {
        let slowest = self.tick_followers(raft);
        let uncounted = self.counted.max(raft.log().base_index()).0 + 1..=applied.0;
        for entry in uncounted.filter_map(|index| raft.log().get(LogIndex(index))) {
            self.counted_bytes += size_of::<Entry>() + entry.size_bytes();
        }
        self.counted = applied;
        if self.counted_bytes < self.bytes {
            return None;
        }
        let last = self.mark.min(LogIndex(applied.0.saturating_sub(self.entries_min)));
        (self.mark, self.counted_bytes) = (applied, 0);
        Some(slowest.map_or(last, |slowest| slowest.min(last)))
    }

    /// Counts the absences, and returns the last entry of the slowest follower that is still waited for.
    fn tick_followers(&mut self, raft: &Raft) -> Option<LogIndex> {
        self.absences.retain(|id, _| raft.progress().any(|(follower, _)| follower == *id));
        let awaited = raft.progress().filter(|(id, progress)| {
            let absence = self.absences.entry(*id).or_default();
            let is_active = progress.active || matches!(progress.state, ProgressState::Snapshot { .. });
            *absence = if is_active { 0 } else { *absence + 1 };
            *absence <= self.absence_ticks
        });
        awaited.map(|(_, progress)| progress.matched).min()
    }
}
