//! Lets the leader gather proposals, so that concurrent writers share one flush on each member.
//!
//! Without it, each proposal that arrives between two flushes begins a round of its own, and sixteen writers need three rounds.
//! The leader expects as many proposals as were open at the last commit, and waits a moment for them.

use crate::replica::Input;
use raft::types::LogIndex;
use std::time::{Duration, Instant};

/// Fewer writers never wait. PostgreSQL's `commit_siblings` has the same default.
const WRITERS_MIN: usize = 5;
/// A group of this size never waits: its share of a flush costs less than the rest of a write.
const GROUP_MAX: usize = 32;
/// Longest wait for the previous group, so that a slow network still carries several groups at once.
const COMMIT_WAIT_MAX: Duration = Duration::from_millis(1);
/// Longest wait after that for the writers that it has answered. With a quicker disk, it is the time that the group took.
const RETURN_WAIT_MAX: Duration = Duration::from_micros(500);

/// The end of a leader's log.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Tail {
    pub(super) commit: LogIndex,
    pub(super) last: LogIndex,
}

#[derive(Debug, Default)]
pub(super) struct GroupCommit {
    proposals: Vec<Input>,
    /// Proposals that were gathered or uncommitted just before the last commit.
    writers: usize,
    /// As of the last turn; `None` unless this member led.
    tail: Option<Tail>,
    /// When the previous group began.
    begun: Option<Instant>,
    /// The time from there to the last commit.
    round: Duration,
    deadline: Option<Instant>,
}

impl GroupCommit {
    pub(super) fn add(&mut self, proposal: Input) {
        self.proposals.push(proposal);
    }

    /// The number of further proposals that end the wait.
    pub(super) fn missing(&self) -> usize {
        let size = if self.writers < WRITERS_MIN { 0 } else { self.writers.min(GROUP_MAX) };
        size.saturating_sub(self.proposals.len())
    }

    /// When the gathered proposals stop waiting; `None` if there are none.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Returns the proposals for this turn: all or none. `tail` is `None` unless this member leads.
    pub(super) fn take(&mut self, tail: Option<Tail>, now: Instant) -> Vec<Input> {
        match (self.tail, tail) {
            (Some(before), Some(tail)) if tail.commit > before.commit => {
                self.writers = self.proposals.len() + tail.last.0.saturating_sub(before.commit.0) as usize;
                self.round = self.begun.map_or(Duration::ZERO, |begun| now.saturating_duration_since(begun));
                if tail.commit == tail.last {
                    self.deadline = None;
                }
            }
            (Some(_), Some(_)) => {}
            (None, _) | (_, None) => self.writers = 0,
        }
        self.tail = tail;
        if self.proposals.is_empty() {
            return Vec::new();
        }
        let is_committing = tail.is_some_and(|tail| tail.commit < tail.last);
        let wait = if is_committing { COMMIT_WAIT_MAX } else { self.round.min(RETURN_WAIT_MAX) };
        if self.missing() > 0 && now < *self.deadline.get_or_insert(now + wait) {
            return Vec::new();
        }
        (self.begun, self.deadline) = (Some(now), None);
        std::mem::take(&mut self.proposals)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    struct Leader {
        group: GroupCommit,
        tail: Tail,
        now: Instant,
    }

    impl Leader {
        /// A leader that has just committed a group of this size, in this time.
        fn after(writers: usize, round: Duration) -> Leader {
            let mut leader =
                Leader { group: GroupCommit::default(), tail: Tail::default(), now: Instant::now() };
            assert_eq!(leader.turn(writers, Duration::ZERO), writers, "a new leader expects nobody");
            leader.tail.commit = leader.tail.last;
            leader.turn(0, round);
            leader
        }

        /// Some time passes, and proposals arrive. Returns how many are appended.
        fn turn(&mut self, proposals: usize, time: Duration) -> usize {
            self.now += time;
            (0..proposals).for_each(|_| self.group.add(Input::Propose { number: 0, command: Bytes::new() }));
            let count = self.group.take(Some(self.tail), self.now).len();
            self.tail.last.0 += count as u64;
            count
        }
    }

    const MOMENT: Duration = Duration::from_micros(1);
    const SLOW: Duration = Duration::from_millis(50);

    #[test]
    fn only_several_writers_wait_for_each_other() {
        assert_eq!(Leader::after(WRITERS_MIN - 1, SLOW).turn(1, MOMENT), 1);
        for (writers, size) in [(WRITERS_MIN, WRITERS_MIN), (1000, GROUP_MAX)] {
            let mut leader = Leader::after(writers, SLOW);
            assert_eq!(leader.turn(size - 1, MOMENT), 0);
            assert_eq!(leader.group.missing(), 1);
            assert_eq!(leader.turn(1, MOMENT), size);
            assert_eq!(leader.group.deadline(), None);
        }
    }

    #[test]
    fn writers_that_do_not_return_cost_one_short_wait() {
        for (round, wait) in [(SLOW, RETURN_WAIT_MAX), (40 * MOMENT, 40 * MOMENT)] {
            let mut leader = Leader::after(16, round);
            assert_eq!(leader.turn(1, MOMENT), 0);
            assert_eq!(leader.group.deadline(), Some(leader.now + wait));
            assert_eq!(leader.turn(1, wait - MOMENT), 0);
            assert_eq!(leader.turn(0, MOMENT), 2);
            leader.tail.commit = leader.tail.last;
            assert_eq!(leader.turn(1, round), 1);
        }
    }

    #[test]
    fn late_writer_joins_the_next_group_unless_the_commit_is_slow() {
        let mut leader = Leader::after(8, SLOW);
        assert_eq!(leader.turn(8, MOMENT), 8);
        assert_eq!(leader.turn(1, MOMENT), 0);
        leader.tail.commit = leader.tail.last;
        assert_eq!(leader.turn(0, COMMIT_WAIT_MAX), 0);
        assert_eq!(leader.turn(7, MOMENT), 0);
        assert_eq!(leader.turn(1, MOMENT), 9);
        assert_eq!(leader.turn(1, MOMENT), 0);
        assert_eq!(leader.turn(0, COMMIT_WAIT_MAX), 1);
    }

    #[test]
    fn deposed_leader_keeps_nothing_back() {
        let mut leader = Leader::after(16, SLOW);
        assert_eq!(leader.turn(3, MOMENT), 0);
        assert_eq!(leader.group.take(None, leader.now).len(), 3);
        assert_eq!(leader.group.missing(), 0);
    }
}
