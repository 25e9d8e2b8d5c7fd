//! The whole node: handles inputs, checks the terms of messages, and changes roles.

use crate::candidate::Candidate;
use crate::config::{Config, Durable, StartError};
use crate::follower;
use crate::input::{Input, StepError};
use crate::invariants::{PreviousState, assert_ready_in_order};
use crate::leader::Leader;
use crate::log::Log;
use crate::message::{Body, Message};
use crate::node::Node;
use crate::progress::Progress;
use crate::ready::{Mark, Ready};
use crate::types::{LogIndex, Membership, NodeId, Role, SnapshotMeta, Term};

/// One Raft node. Equal nodes stay equal if they get equal inputs.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Raft {
    pub(crate) node: Node,
    pub(crate) role_state: RoleState,
}

/// The state that a node keeps only in one role.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum RoleState {
    Follower,
    PreCandidate(Candidate),
    Candidate(Candidate),
    Leader(Box<Leader>),
}

impl Raft {
    /// Creates a node that continues from its durable state.
    ///
    /// # Errors
    /// All mistakes in `config`, or the damage found in `durable`.
    pub fn new(config: Config, durable: Durable) -> Result<Raft, StartError> {
        Ok(Raft { node: Node::new(config, durable)?, role_state: RoleState::Follower })
    }

    /// Handles one input. Deterministic: the same `Raft` and `Input` give the same next state and `Ready`.
    ///
    /// # Errors
    /// The input had no effect, except that a newer term in a message is adopted.
    ///
    /// # Panics
    /// If an invariant is broken; then the node must stop.
    pub fn step(&mut self, input: Input) -> Result<(), StepError> {
        let before = PreviousState::of(self);
        let result = self.dispatch(input);
        self.finish_change();
        before.assert_followed_by(self);
        result
    }

    fn dispatch(&mut self, input: Input) -> Result<(), StepError> {
        match input {
            Input::Tick => self.on_tick(),
            Input::Receive(message) => return self.on_receive(message),
            Input::Persisted(mark) => return self.on_persisted(mark),
            Input::Campaign => return self.on_campaign(),
            Input::SnapshotTaken { index, keep } => return self.node.snapshot_taken(index, keep),
            Input::Propose(command) => {
                let (node, leader) = self.as_leader()?;
                return leader.propose(node, command);
            }
            Input::ProposeMembership { change, context } => {
                let (node, leader) = self.as_leader()?;
                return leader.propose_membership(node, &change, context);
            }
            Input::Read(id) => {
                let (node, leader) = self.as_leader()?;
                return leader.read(node, id);
            }
            Input::Transfer(to) => {
                let (node, leader) = self.as_leader()?;
                return leader.transfer(node, to);
            }
            Input::SnapshotReport { to, ok } => {
                if let RoleState::Leader(leader) = &mut self.role_state {
                    leader.on_snapshot_report(to, ok);
                }
            }
            Input::Unreachable(to) => {
                if let RoleState::Leader(leader) = &mut self.role_state {
                    leader.on_unreachable(to);
                }
            }
        }
        Ok(())
    }

    fn as_leader(&mut self) -> Result<(&mut Node, &mut Leader), StepError> {
        match &mut self.role_state {
            RoleState::Leader(leader) => Ok((&mut self.node, leader)),
            RoleState::Follower | RoleState::PreCandidate(_) | RoleState::Candidate(_) => {
                Err(StepError::NotLeader { leader: self.node.leader })
            }
        }
    }

    /// Whether [`Raft::ready`] would return any output.
    pub fn has_ready(&self) -> bool {
        let unsent = match &self.role_state {
            RoleState::Leader(leader) => leader.has_unsent(&self.node),
            RoleState::Follower | RoleState::PreCandidate(_) | RoleState::Candidate(_) => false,
        };
        unsent || self.node.has_output(self.role())
    }

    /// Returns the output of all steps since the last call. It may be called again before earlier turns are durable.
    pub fn ready(&mut self) -> Ready {
        if let RoleState::Leader(leader) = &mut self.role_state {
            leader.flush(&mut self.node);
        }
        let role = self.role();
        let ready = self.node.take_ready(role);
        assert_ready_in_order(self, &ready);
        ready
    }

    // Inputs that are handled in any role.

    fn on_tick(&mut self) {
        match &mut self.role_state {
            RoleState::Leader(leader) => {
                if !leader.tick(&mut self.node) {
                    rare!(QuorumLost);
                    self.become_follower(self.node.term, None);
                }
            }
            RoleState::Follower | RoleState::PreCandidate(_) | RoleState::Candidate(_) => {
                self.node.election_elapsed = self.node.election_elapsed.saturating_add(1);
                if self.node.election_elapsed >= self.node.election_timeout && self.node.may_campaign() {
                    self.campaign();
                }
            }
        }
    }

    fn on_campaign(&mut self) -> Result<(), StepError> {
        if self.role() == Role::Leader {
            return Ok(());
        }
        if !self.node.may_campaign() {
            return Err(StepError::NotVoter(self.node.id()));
        }
        self.campaign();
        Ok(())
    }

    fn on_persisted(&mut self, mark: Mark) -> Result<(), StepError> {
        // Most turns write nothing, and then nothing changes here.
        if !self.node.persisted(mark)? {
            return Ok(());
        }
        match &mut self.role_state {
            RoleState::Leader(leader) => leader.advance_commit(&mut self.node),
            RoleState::Candidate(candidate) => {
                candidate.count_own_vote(&self.node);
                self.tally();
            }
            RoleState::Follower | RoleState::PreCandidate(_) => {}
        }
        Ok(())
    }

    // Messages: first the term is checked, then the role handles them.

    fn on_receive(&mut self, message: Message) -> Result<(), StepError> {
        let from = message.from;
        message.check(self.node.id()).map_err(|why| StepError::Malformed { from, why })?;
        if message.term < self.node.term {
            planted!(self.node, StaleTermAccepted if plant::accept_append(self, &message) => return Ok(()));
            planted!(self.node, StaleVotesCounted if plant::count_vote(self, &message) => return Ok(()));
            planted!(self.node, StaleRoundConfirmed if plant::confirm_round(self, &message) => return Ok(()));
            self.reply_to_stale(message);
            return Ok(());
        }
        if message.term > self.node.term && !self.handle_newer_term(&message) {
            return Ok(());
        }
        self.on_current(message)
    }

    /// Moves to a newer term if the message requires it. Returns whether to handle the message.
    fn handle_newer_term(&mut self, message: &Message) -> bool {
        planted!(self.node, IgnoresNewerTerm if plant::is_reply_to_leader(self, message) => return false);
        planted!(self.node, TermNotRaisedByVote if plant::grant_vote(self, message) => return false);
        match &message.body {
            // Both carry a future term that may never begin.
            Body::PreVote { .. } | Body::PreVoteReply { granted: true } => {}
            // A removed or partitioned server must not depose a working leader. Raft thesis, section 4.2.3.
            Body::Vote { transfer: false, .. }
                if self.node.config.check_quorum && self.node.has_recent_leader() =>
            {
                rare!(VoteIgnoredForLeader);
                return false;
            }
            Body::Append { .. } | Body::Heartbeat { .. } | Body::InstallSnapshot { .. } => {
                self.become_follower(message.term, Some(message.from));
            }
            Body::PreVoteReply { granted: false }
            | Body::Vote { .. }
            | Body::VoteReply { .. }
            | Body::Appended { .. }
            | Body::AppendRejected { .. }
            | Body::HeartbeatReply { .. }
            | Body::TimeoutNow => self.become_follower(message.term, None),
        }
        true
    }

    /// Tells the sender of an outdated message about the current term. Otherwise a partitioned leader could go on, and
    /// a candidate could wait for votes that cannot come.
    fn reply_to_stale(&mut self, message: Message) {
        let to = message.from;
        match message.body {
            // By the time this reply arrives, the receiver may lead its term. Then the reply must neither reject one of
            // its current appends nor confirm one of its current read rounds.
            Body::Append { .. } | Body::Heartbeat { .. } | Body::InstallSnapshot { .. } => {
                self.node.send(to, Body::HeartbeatReply { round: 0 });
            }
            Body::PreVote { .. } => self.node.send(to, Body::PreVoteReply { granted: false }),
            Body::Vote { .. } => self.node.send(to, Body::VoteReply { granted: false }),
            Body::PreVoteReply { .. }
            | Body::VoteReply { .. }
            | Body::Appended { .. }
            | Body::AppendRejected { .. }
            | Body::HeartbeatReply { .. }
            | Body::TimeoutNow => {}
        }
    }

    fn on_current(&mut self, message: Message) -> Result<(), StepError> {
        let Message { from, term, body, to: _ } = message;
        match body {
            Body::PreVote { last_index, last_term } => {
                self.node.on_pre_vote(from, term, last_index, last_term);
            }
            Body::Vote { last_index, last_term, transfer: _ } => {
                self.node.on_vote(from, last_index, last_term);
            }
            Body::PreVoteReply { granted } => self.on_pre_vote_reply(from, term, granted),
            Body::VoteReply { granted } => self.on_vote_reply(from, granted),
            Body::Append { prev_index, prev_term, entries, commit } => {
                self.follow(from)?;
                let request = follower::Append { from, prev_index, prev_term, entries, commit };
                self.node.on_append(request);
            }
            Body::Heartbeat { commit, round } => {
                self.follow(from)?;
                return self.node.on_heartbeat(from, commit, round);
            }
            Body::InstallSnapshot { meta } => {
                self.follow(from)?;
                self.node.on_install(from, meta);
            }
            Body::TimeoutNow => self.on_timeout_now(),
            Body::Appended { matched } => {
                if let RoleState::Leader(leader) = &mut self.role_state {
                    return leader.on_appended(&mut self.node, from, matched);
                }
            }
            Body::AppendRejected { prev_index, hint_index, hint_term } => {
                if let RoleState::Leader(leader) = &mut self.role_state {
                    leader.on_rejected(&self.node, from, prev_index, hint_index, hint_term);
                }
            }
            Body::HeartbeatReply { round } => {
                if let RoleState::Leader(leader) = &mut self.role_state {
                    leader.on_heartbeat_reply(&mut self.node, from, round);
                }
            }
        }
        Ok(())
    }

    /// Accepts `from` as the leader of the current term.
    fn follow(&mut self, from: NodeId) -> Result<(), StepError> {
        if let Some(leader) = self.node.leader
            && leader != from
        {
            return Err(StepError::TwoLeaders { term: self.node.term, leader, other: from });
        }
        match &self.role_state {
            RoleState::PreCandidate(_) | RoleState::Candidate(_) => {
                self.become_follower(self.node.term, Some(from))
            }
            RoleState::Follower => self.node.leader = Some(from),
            RoleState::Leader(_) => unreachable!("a leader knows itself as the leader"),
        }
        self.node.election_elapsed = 0;
        Ok(())
    }

    fn on_timeout_now(&mut self) {
        match &self.role_state {
            RoleState::Follower if self.node.may_campaign() => {
                planted!(self.node, TransferVoteUnmarked => return self.become_candidate(false));
                self.become_candidate(true);
            }
            RoleState::Follower
            | RoleState::PreCandidate(_)
            | RoleState::Candidate(_)
            | RoleState::Leader(_) => {}
        }
    }

    // Roles.

    /// Steps down, or moves to a newer term, or both.
    pub(crate) fn become_follower(&mut self, term: Term, leader: Option<NodeId>) {
        if term > self.node.term {
            self.node.enter_term(term);
        }
        self.node.leader = leader;
        match std::mem::replace(&mut self.role_state, RoleState::Follower) {
            // A follower keeps its timer: only a message from the leader or a granted vote resets it. Otherwise
            // candidates that cannot win could keep others from campaigning. Raft paper, section 5.2.
            RoleState::Follower => {}
            RoleState::PreCandidate(_) | RoleState::Candidate(_) => self.node.reset_election_timeout(),
            RoleState::Leader(leader) => {
                self.node.reset_election_timeout();
                leader.resign(&mut self.node.outbox.reads);
            }
        }
    }

    pub(crate) fn become_leader(&mut self) {
        assert!(
            matches!(self.role_state, RoleState::Candidate(_)),
            "{} becomes leader, but was no candidate",
            self.role()
        );
        let leader = Leader::elected(&mut self.node);
        self.role_state = RoleState::Leader(Box::new(leader));
    }

    /// A leader that is no longer a voter leads until its removal is committed. Raft thesis, section 4.2.2.
    fn finish_change(&mut self) {
        let RoleState::Leader(leader) = &mut self.role_state else { return };
        if self.node.memberships.current_index() > self.node.commit
            || self.node.membership().is_voter(self.node.id())
        {
            return;
        }
        rare!(RemovedLeaderHandsOver);
        leader.hand_over(&mut self.node);
        self.become_follower(self.node.term, None);
    }

    // Accessors.

    /// This node.
    pub fn id(&self) -> NodeId {
        self.node.id()
    }

    /// The current term.
    pub fn term(&self) -> Term {
        self.node.term
    }

    /// The node that this node voted for in the current term.
    pub fn vote(&self) -> Option<NodeId> {
        self.node.vote
    }

    /// This node's role.
    pub fn role(&self) -> Role {
        match &self.role_state {
            RoleState::Follower => Role::Follower,
            RoleState::PreCandidate(_) => Role::PreCandidate,
            RoleState::Candidate(_) => Role::Candidate,
            RoleState::Leader(_) => Role::Leader,
        }
    }

    /// Leader of the current term, if known.
    pub fn leader(&self) -> Option<NodeId> {
        self.node.leader
    }

    /// Last entry known to be committed.
    pub fn commit(&self) -> LogIndex {
        self.node.commit
    }

    /// Index of the first entry held, or of the next one if the log is empty.
    pub fn first_index(&self) -> LogIndex {
        self.node.log.first_index()
    }

    /// Last entry of the log.
    pub fn last_index(&self) -> LogIndex {
        self.node.log.last_index()
    }

    /// Last entry known to be durable.
    pub(crate) fn persisted(&self) -> LogIndex {
        self.node.writes.persisted()
    }

    /// The log.
    pub fn log(&self) -> &Log {
        &self.node.log
    }

    /// The current membership, committed or not.
    pub fn membership(&self) -> &Membership {
        self.node.membership()
    }

    /// Whether this node has no part in the current membership, nor in the committed one. Before that, the others may
    /// need its log and its vote to complete its removal.
    pub fn has_left(&self) -> bool {
        let id = self.node.id();
        !self.membership().contains(id) && !self.committed_membership().contains(id)
    }

    /// The latest membership that this node knows as committed.
    pub fn committed_membership(&self) -> &Membership {
        self.node.memberships.at(self.node.commit)
    }

    /// The newest state image.
    pub fn snapshot(&self) -> &SnapshotMeta {
        &self.node.snapshot
    }

    /// This node's configuration.
    pub fn config(&self) -> &Config {
        &self.node.config
    }

    /// The target of a leadership transfer in progress.
    pub fn transferring_to(&self) -> Option<NodeId> {
        match &self.role_state {
            RoleState::Leader(leader) => leader.transferring_to(),
            RoleState::Follower | RoleState::PreCandidate(_) | RoleState::Candidate(_) => None,
        }
    }

    /// The leader's record of each peer, ordered by id; empty in other roles.
    pub fn progress(&self) -> impl Iterator<Item = (NodeId, &Progress)> {
        let leader = match &self.role_state {
            RoleState::Leader(leader) => Some(leader),
            RoleState::Follower | RoleState::PreCandidate(_) | RoleState::Candidate(_) => None,
        };
        leader.into_iter().flat_map(|leader| leader.progress())
    }
}

/// The longer parts of planted bugs.
#[cfg(feature = "plant")]
mod plant {
    use super::*;

    pub(super) fn is_reply_to_leader(raft: &Raft, message: &Message) -> bool {
        raft.role() == Role::Leader
            && matches!(message.body, Body::AppendRejected { .. } | Body::HeartbeatReply { .. })
    }

    // Each of these handles one kind of message regardless of its term, and returns whether it did so.

    pub(super) fn accept_append(raft: &mut Raft, message: &Message) -> bool {
        let (Role::Follower, Body::Append { prev_index, prev_term, entries, commit }) =
            (raft.role(), message.body.clone())
        else {
            return false;
        };
        raft.node.on_append(follower::Append { from: message.from, prev_index, prev_term, entries, commit });
        true
    }

    pub(super) fn count_vote(raft: &mut Raft, message: &Message) -> bool {
        let Body::VoteReply { granted } = message.body else { return false };
        raft.on_vote_reply(message.from, granted);
        true
    }

    pub(super) fn confirm_round(raft: &mut Raft, message: &Message) -> bool {
        let Body::Heartbeat { round, .. } = message.body else { return false };
        raft.node.send(message.from, Body::HeartbeatReply { round });
        true
    }

    pub(super) fn grant_vote(raft: &mut Raft, message: &Message) -> bool {
        let Body::Vote { last_index, last_term, .. } = message.body else { return false };
        if raft.node.is_up_to_date(last_index, last_term) {
            let body = Body::VoteReply { granted: true };
            let reply = Message { from: raft.id(), to: message.from, term: message.term, body };
            raft.node.outbox.after_save.push(reply);
        }
        true
    }
}
