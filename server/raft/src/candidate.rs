//! Elections: requesting votes and granting them.

use crate::message::Body;
use crate::node::Node;
use crate::quorum::Tally;
use crate::raft::{Raft, RoleState};
use crate::rename::Rename;
use crate::types::{LogIndex, NodeId, Term};
use std::collections::BTreeMap;

/// The votes of an election or of a pre-vote.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Candidate {
    votes: BTreeMap<NodeId, bool>,
}

impl Candidate {
    /// Counts only the first reply of each voter.
    fn count(&mut self, from: NodeId, granted: bool) {
        self.votes.entry(from).or_insert(granted);
    }

    /// A candidate's own vote is a promise like any other: it counts only once it is durable.
    pub(crate) fn count_own_vote(&mut self, node: &Node) {
        planted!(node, OwnVoteCountsUnsaved => self.count(node.id(), true));
        if node.writes.holds_vote(node.term, node.id()) {
            self.count(node.id(), true);
        }
    }

    fn tally(&self, node: &Node) -> Tally {
        planted!(node, ElectedByMinority if plant::has_half(node, &self.votes) => return Tally::Won);
        let membership = node.membership();
        planted!(node, NewMajorityElects => let membership = &membership.settled());
        membership.tally(|id| self.votes.get(&id).copied())
    }
}

impl Rename for Candidate {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        self.votes = self.votes.iter().map(|(id, granted)| (name(*id), *granted)).collect();
    }
}

impl Raft {
    pub(crate) fn campaign(&mut self) {
        planted!(self.node, PreVoteSkipped => return self.become_candidate(false));
        if self.node.config.pre_vote { self.become_pre_candidate() } else { self.become_candidate(false) }
    }

    /// Starts a pre-vote. Raft thesis, section 9.6.
    fn become_pre_candidate(&mut self) {
        self.node.leader = None;
        self.node.reset_election_timeout();
        let mut candidate = Candidate::default();
        candidate.count(self.node.id(), true);
        self.role_state = RoleState::PreCandidate(candidate);
        let last_index = self.node.log.last_index();
        let last_term = self.node.log.last_term();
        let term = self.node.term.next();
        // A pre-vote promises nothing, so the requests need not wait for the disk.
        for peer in self.node.voting_peers() {
            self.node.send_in(term, peer, Body::PreVote { last_index, last_term });
        }
        self.tally();
    }

    /// Starts an election. Raft paper, section 5.2.
    pub(crate) fn become_candidate(&mut self, transfer: bool) {
        self.node.enter_term(self.node.term.next());
        self.node.vote = Some(self.node.id());
        self.node.reset_election_timeout();
        let mut candidate = Candidate::default();
        candidate.count_own_vote(&self.node);
        self.role_state = RoleState::Candidate(candidate);
        let last_index = self.node.log.last_index();
        let last_term = self.node.log.last_term();
        // Vote requests wait for the disk, too. Otherwise this node could crash and ask again in the same term with a
        // shorter log, and mistake late replies to the first request for replies to the second.
        for peer in self.node.voting_peers() {
            self.node.send_after_save(peer, Body::Vote { last_index, last_term, transfer });
        }
        self.tally();
    }

    pub(crate) fn on_pre_vote_reply(&mut self, from: NodeId, term: Term, granted: bool) {
        // A granted pre-vote carries the next term, a refusal the current one.
        let expected = if granted { self.node.term.next() } else { self.node.term };
        if let RoleState::PreCandidate(candidate) = &mut self.role_state
            && term == expected
        {
            candidate.count(from, granted);
            self.tally();
        }
    }

    pub(crate) fn on_vote_reply(&mut self, from: NodeId, granted: bool) {
        if let RoleState::Candidate(candidate) = &mut self.role_state {
            candidate.count(from, granted);
            self.tally();
        }
    }

    /// Moves on once the election is won or lost.
    pub(crate) fn tally(&mut self) {
        match &self.role_state {
            RoleState::PreCandidate(candidate) => match candidate.tally(&self.node) {
                Tally::Won => self.become_candidate(false),
                Tally::Lost => self.become_follower(self.node.term, None),
                Tally::Pending => {}
            },
            RoleState::Candidate(candidate) => match candidate.tally(&self.node) {
                Tally::Won => self.become_leader(),
                Tally::Lost => {
                    rare!(ElectionLost);
                    self.become_follower(self.node.term, None);
                }
                Tally::Pending => {}
            },
            RoleState::Follower | RoleState::Leader(_) => {}
        }
    }
}

impl Node {
    fn voting_peers(&self) -> Vec<NodeId> {
        let membership = self.membership();
        let voters = membership.voters.union(&membership.outgoing);
        voters.copied().filter(|&id| id != self.id()).collect()
    }

    /// Whether a candidate for the current term could have this node's vote.
    fn could_vote_for(&self, from: NodeId) -> bool {
        planted!(self, VotesTwice => return self.leader.is_none());
        self.vote == Some(from) || (self.vote.is_none() && self.leader.is_none())
    }

    fn log_allows(&self, last_index: LogIndex, last_term: Term) -> bool {
        planted!(self, VoteWithoutLogCheck => return true);
        self.is_up_to_date(last_index, last_term)
    }

    /// Replies whether this node would vote for the sender, without changing any state. It does not matter whether the
    /// sender is a voter in this node's membership: a node may not know yet that it was made a voter.
    pub(crate) fn on_pre_vote(&mut self, from: NodeId, term: Term, last_index: LogIndex, last_term: Term) {
        let free = !self.has_recent_leader() && (term > self.term || self.could_vote_for(from));
        planted!(self, PreVoteDespiteLeader if term > self.term => let free = true);
        let granted = free && self.log_allows(last_index, last_term);
        // A refusal carries this node's own term, so that a candidate that is behind catches up.
        let reply_term = if granted { term } else { self.term };
        self.send_in(reply_term, from, Body::PreVoteReply { granted });
    }

    /// Grants or refuses a vote in the current term. Raft paper, sections 5.2 and 5.4.1.
    pub(crate) fn on_vote(&mut self, from: NodeId, last_index: LogIndex, last_term: Term) {
        if self.could_vote_for(from) && self.log_allows(last_index, last_term) {
            self.vote = Some(from);
            self.election_elapsed = 0;
            self.send_after_save(from, Body::VoteReply { granted: true });
        } else {
            rare!(VoteRefusedForLog if self.could_vote_for(from));
            self.send(from, Body::VoteReply { granted: false });
        }
    }
}

/// The longer parts of planted bugs.
#[cfg(feature = "plant")]
mod plant {
    use super::*;

    pub(super) fn has_half(node: &Node, votes: &BTreeMap<NodeId, bool>) -> bool {
        votes.values().filter(|granted| **granted).count() >= node.membership().voters.len() / 2
    }
}
