//! Reads that wait until the leader is confirmed. Raft thesis, section 6.4.
//!
//! A leader may be deposed without knowing it. So a read records the commit index when it is accepted, and is answered
//! once a majority has replied to a heartbeat that was sent later. All reads of a turn share one round of heartbeats.
//! Rounds are numbered from 1 within a term, and a node leads a term only once, so replies to different rounds cannot
//! be confused. Heartbeats of an older term are answered with round 0.

use crate::ready::ReadState;
use crate::types::{LogIndex, ReadId};
use std::collections::VecDeque;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ReadIndex {
    /// Number of the newest round sent.
    round: u64,
    /// Reads accepted since the newest round was sent.
    waiting: Vec<(ReadId, LogIndex)>,
    /// Unconfirmed rounds, oldest first.
    rounds: VecDeque<Round>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Round {
    number: u64,
    reads: Vec<(ReadId, LogIndex)>,
}

impl ReadIndex {
    pub(crate) fn round(&self) -> u64 {
        self.round
    }

    pub(crate) fn accept(&mut self, id: ReadId, commit: LogIndex) {
        self.waiting.push((id, commit));
    }

    pub(crate) fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(crate) fn has_rounds(&self) -> bool {
        !self.rounds.is_empty()
    }

    pub(crate) fn begin_round(&mut self) {
        self.round += 1;
        self.rounds.push_back(Round { number: self.round, reads: std::mem::take(&mut self.waiting) });
    }

    /// A majority answered `round`, which also confirms all earlier rounds.
    pub(crate) fn confirmed(&mut self, round: u64, decided: &mut Vec<ReadState>) {
        while self.rounds.front().is_some_and(|oldest| oldest.number <= round) {
            let reads = self.rounds.pop_front().map(|oldest| oldest.reads).unwrap_or_default();
            decided.extend(reads.into_iter().map(|(id, index)| ReadState { id, index: Some(index) }));
        }
    }

    /// Leadership is lost: reports all reads as undecided.
    pub(crate) fn abandon(self, decided: &mut Vec<ReadState>) {
        let reads = self.rounds.into_iter().flat_map(|round| round.reads).chain(self.waiting);
        decided.extend(reads.map(|(id, _)| ReadState { id, index: None }));
    }
}
