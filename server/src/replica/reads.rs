//! Linearizable reads: all reads that wait in a turn share one ReadIndex round.
//!
//! A round begins after all its reads were requested. Its number is never reused, so a late answer cannot be mistaken
//! for that of another round. Raft thesis, section 6.4.

use super::peer::Tag;
use raft::rare;
use raft::types::{LogIndex, NodeId, ReadId};
use std::collections::{BTreeMap, VecDeque};

/// Reads with a known index; they may be served once that index is applied on this member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decided {
    /// The index that must be applied.
    pub index: LogIndex,
    /// The callers' numbers.
    pub numbers: Vec<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Reads {
    next: u64,
    /// Reads that are not part of a round yet: number and tick of arrival.
    waiting: VecDeque<(u64, u64)>,
    /// Rounds that peers have requested from this member as their leader, and that are not part of its own rounds yet.
    peer_requests: Vec<(NodeId, Tag)>,
    rounds: BTreeMap<ReadId, Round>,
    /// Rounds that Raft refused because no entry of its term is committed yet.
    deferred: Vec<ReadId>,
}

#[derive(Debug)]
struct Round {
    numbers: Vec<u64>,
    /// Peers' rounds that are part of this one.
    foreign: Vec<(NodeId, Tag)>,
    /// Tick at which the round began.
    begun: u64,
    /// The leader that was asked; `None` if it is this member.
    asked_leader: Option<NodeId>,
}

/// The result of a round; empty if the round was abandoned before.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Resolved {
    /// Reads of this member whose index is known.
    pub own: Option<Decided>,
    /// Peers that wait for an answer.
    pub foreign: Vec<(NodeId, Tag)>,
}

impl Reads {
    pub(super) fn add_read(&mut self, number: u64, now: u64) {
        self.waiting.push_back((number, now));
    }

    /// Adds a peer's request, which shares the next round of this member with all others. When the members of a busy
    /// cluster each had rounds of their own, the leader had to be confirmed several times as often.
    pub(super) fn add_peer_request(&mut self, from: NodeId, tag: Tag) {
        // A repeated request replaces the peer's previous one.
        self.peer_requests.retain(|(peer, _)| *peer != from);
        self.peer_requests.push((from, tag));
    }

    pub(super) fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(super) fn has_peer_requests(&self) -> bool {
        !self.peer_requests.is_empty()
    }

    /// Removes and returns the requests of peers that wait for a round, because this member can no longer answer them.
    pub(super) fn take_peer_requests(&mut self) -> Vec<(NodeId, Tag)> {
        std::mem::take(&mut self.peer_requests)
    }

    pub(super) fn rounds(&self) -> usize {
        self.rounds.len()
    }

    /// Begins a round with all waiting reads. Peers' requests are included only if no other member is asked.
    pub(super) fn begin(&mut self, now: u64, asked_leader: Option<NodeId>) -> ReadId {
        self.next += 1;
        let id = ReadId(self.next);
        let numbers = self.waiting.drain(..).map(|(number, _)| number).collect();
        let foreign = if asked_leader.is_none() { self.take_peer_requests() } else { Vec::new() };
        let replaced = self.rounds.insert(id, Round { numbers, foreign, begun: now, asked_leader });
        assert!(replaced.is_none(), "round {} of reads begins twice", id.0);
        id
    }

    pub(super) fn defer_round(&mut self, id: ReadId) {
        self.deferred.push(id);
    }

    pub(super) fn take_deferred(&mut self) -> Vec<ReadId> {
        std::mem::take(&mut self.deferred)
    }

    /// Ends a round. Without an index, this member's reads wait for another round, and the peers are informed.
    pub(super) fn resolve(&mut self, id: ReadId, index: Option<LogIndex>, now: u64) -> Resolved {
        let Some(Round { numbers, foreign, .. }) = self.rounds.remove(&id) else {
            return Resolved::default();
        };
        planted!(ReadJoinsRound if index.is_some() => return Resolved { own: self.add_late(index, numbers), foreign });
        match index {
            Some(_) if numbers.is_empty() => Resolved { own: None, foreign },
            Some(index) => Resolved { own: Some(Decided { index, numbers }), foreign },
            None => {
                self.waiting.extend(numbers.into_iter().map(|number| (number, now)));
                Resolved { own: None, foreign }
            }
        }
    }

    /// Abandons rounds that were requested from another member: all, or those that began before tick `before`.
    pub(super) fn abandon(&mut self, before: Option<u64>, now: u64) {
        let lost: Vec<ReadId> = self
            .rounds
            .iter()
            .filter(|(_, round)| round.asked_leader.is_some() && before.is_none_or(|tick| round.begun < tick))
            .map(|(id, _)| *id)
            .collect();
        for id in lost {
            rare!(ReadRoundTimedOut if before.is_some());
            let Resolved { foreign, .. } = self.resolve(id, None, now);
            assert!(foreign.is_empty(), "a round with requests of peers was sent to another member");
            planted!(RetryReusesRound if before.is_some() => self.next = id.0 - 1);
        }
    }

    /// Removes and returns the reads that have waited for a leader since before tick `before`.
    pub(super) fn expire(&mut self, before: u64) -> Vec<u64> {
        let count = self.waiting.iter().take_while(|(_, tick)| *tick < before).count();
        self.waiting.drain(..count).map(|(number, _)| number).collect()
    }
}

/// The longer parts of planted bugs.
#[cfg(feature = "plant")]
mod plant {
    use super::*;

    impl Reads {
        /// Decides the reads of a round together with those that arrived after it began.
        pub(super) fn add_late(&mut self, index: Option<LogIndex>, mut numbers: Vec<u64>) -> Option<Decided> {
            numbers.extend(self.waiting.drain(..).map(|(number, _)| number));
            Some(Decided { index: index?, numbers })
        }
    }
}
