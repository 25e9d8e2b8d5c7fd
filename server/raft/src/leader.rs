//! The leader's work: replication, commit, reads, membership changes and leadership transfer.
//!
//! Steps only record what has to be sent; [`Leader::flush`] sends it at the end of a turn, so that all proposals of a
//! turn share one append per peer, and all its reads share one round of heartbeats.

use crate::input::StepError;
use crate::membership::MembershipChange;
use crate::message::Body;
use crate::node::Node;
use crate::progress::{Progress, ProgressState};
use crate::read_index::ReadIndex;
use crate::ready::ReadState;
use crate::rename::Rename;
use crate::types::{Entry, LogIndex, NodeId, Payload, ReadId, Term};
use bytes::Bytes;
use std::cmp::Reverse;
use std::collections::BTreeMap;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Leader {
    /// Every other node of the current membership, and nodes whose removal is not committed yet.
    peers: BTreeMap<NodeId, Progress>,
    reads: ReadIndex,
    transfer: Option<Transfer>,
    /// Ticks since the last regular heartbeats.
    heartbeat_elapsed: u32,
    /// Size of the log after the commit index, in bytes.
    uncommitted_bytes: usize,
    /// Whether a step since the last flush may have made entries ready to send.
    unsent: bool,
}

/// A leadership transfer in progress. Raft thesis, section 3.10.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Transfer {
    to: NodeId,
    elapsed: u32,
    /// The target has the whole log and was told to campaign.
    timeout_sent: bool,
}

impl Leader {
    /// Begins a term as leader with an entry of its own: only entries of the current term can be committed by counting,
    /// and until one is, the commit index may be out of date. Raft thesis, section 6.4. The entry is empty, except for
    /// the first one of a log, which holds the initial membership for nodes that join later.
    pub(crate) fn elected(node: &mut Node) -> Leader {
        node.leader = Some(node.id());
        node.election_elapsed = 0;
        let tail = node.log.range(node.commit, node.log.last_index());
        let mut leader = Leader {
            peers: BTreeMap::new(),
            reads: ReadIndex::default(),
            transfer: None,
            heartbeat_elapsed: 0,
            uncommitted_bytes: tail.map(Entry::size_bytes).sum(),
            unsent: true,
        };
        rare!(ElectedWhileJoint if node.membership().is_joint());
        leader.follow_membership(node);
        let first = match node.log.last_index() {
            LogIndex::ZERO => {
                Payload::Membership { membership: node.membership().clone(), context: Bytes::new() }
            }
            _ => Payload::Empty,
        };
        planted!(node, NoFirstEntry if matches!(first, Payload::Empty) => return leader);
        leader.append(node, first);
        leader
    }

    /// Ends the leadership. Pending reads are reported as undecided.
    pub(crate) fn resign(self, decided: &mut Vec<ReadState>) {
        rare!(ReadsAbandoned if self.reads.has_rounds());
        self.reads.abandon(decided);
    }

    pub(crate) fn transferring_to(&self) -> Option<NodeId> {
        self.transfer.as_ref().map(|transfer| transfer.to)
    }

    pub(crate) fn progress(&self) -> impl Iterator<Item = (NodeId, &Progress)> {
        self.peers.iter().map(|(&id, progress)| (id, progress))
    }

    pub(crate) fn uncommitted_bytes(&self) -> usize {
        self.uncommitted_bytes
    }

    pub(crate) fn read_round(&self) -> u64 {
        self.reads.round()
    }

    // Proposals.

    pub(crate) fn propose(&mut self, node: &mut Node, command: Bytes) -> Result<(), StepError> {
        self.refuse_while_transferring()?;
        let payload = Payload::Command(command);
        let bytes = self.uncommitted_bytes.saturating_add(payload.entry_bytes());
        if self.uncommitted_bytes > 0 && bytes > node.config.max_uncommitted_bytes {
            rare!(UncommittedFull);
            return Err(StepError::TooManyUncommitted);
        }
        self.append(node, payload);
        Ok(())
    }

    pub(crate) fn propose_membership(
        &mut self,
        node: &mut Node,
        change: &MembershipChange,
        context: Bytes,
    ) -> Result<(), StepError> {
        self.refuse_while_transferring()?;
        // Without this check, two leaders could each change the membership without knowing of the other's change.
        // Source: Ongaro, "bug in single-server membership changes", raft-dev, 2015.
        let early = !node.has_committed_in_term();
        planted!(node, ChangeTooEarly => let early = false);
        if early {
            return Err(StepError::ChangeTooEarly);
        }
        let busy = node.membership().is_joint() || node.memberships.current_index() > node.commit;
        planted!(node, TwoChangesAtOnce => let busy = false);
        if busy {
            return Err(StepError::ChangeInProgress);
        }
        let membership = node.membership().changed(change).map_err(StepError::BadChange)?;
        self.append(node, Payload::Membership { membership, context });
        Ok(())
    }

    fn refuse_while_transferring(&self) -> Result<(), StepError> {
        match self.transferring_to() {
            Some(to) => Err(StepError::Transferring { to }),
            None => Ok(()),
        }
    }

    fn append(&mut self, node: &mut Node, payload: Payload) {
        let changes_membership = matches!(payload, Payload::Membership { .. });
        let entry = Entry { term: node.term, index: node.log.last_index().next(), payload };
        self.uncommitted_bytes += entry.size_bytes();
        node.append(entry);
        self.unsent = true;
        if changes_membership {
            self.follow_membership(node);
        }
    }

    /// Applies a membership as soon as it is in the log. Raft thesis, section 4.1.
    fn follow_membership(&mut self, node: &mut Node) {
        for id in node.membership().nodes().into_iter().filter(|&id| id != node.id()) {
            // Optimistic: most followers have the whole log. A new node rejects the append, and the leader backs up.
            self.peers.entry(id).or_insert_with(|| Progress::new(node.log.last_index().next()));
        }
        self.confirm_reads(node);
    }

    /// A removed node still receives entries until its removal is committed, so that it learns of it, but it does not
    /// count for any majority.
    fn forget_removed(&mut self, node: &mut Node) {
        let membership = node.memberships.current();
        let is_settled = node.memberships.current_index() <= node.commit;
        if is_settled && self.peers.keys().any(|&id| !membership.contains(id)) {
            self.flush(node);
            let membership = node.memberships.current();
            self.peers.retain(|&id, _| membership.contains(id));
        }
    }

    /// Ends a membership change once it is committed: both majorities know of it, so the new one may continue alone.
    /// Raft thesis, section 4.3. A pending transfer goes first, so that its target does not fall behind again.
    fn end_change(&mut self, node: &mut Node) {
        let is_committed = node.memberships.current_index() <= node.commit && node.has_committed_in_term();
        if is_committed && node.membership().is_joint() && self.transfer.is_none() {
            let membership = node.membership().settled();
            self.append(node, Payload::Membership { membership, context: Bytes::new() });
        }
    }

    // Commit.

    /// Commits the entries that the required majorities hold durably, if the last of them is of this term: an entry of
    /// an older term may still be replaced, however many nodes hold it. Raft paper, section 5.4.2 and figure 8.
    pub(crate) fn advance_commit(&mut self, node: &mut Node) {
        let index = self.index_on_majority(node);
        if index <= node.commit || !Self::may_commit(node, index) {
            rare!(OldTermOnMajority if index > node.commit);
            return;
        }
        self.uncommitted_bytes -= node.log.range(node.commit, index).map(Entry::size_bytes).sum::<usize>();
        node.commit_to(index);
        self.unsent = true;
        self.forget_removed(node);
        self.end_change(node);
    }

    fn may_commit(node: &Node, index: LogIndex) -> bool {
        planted!(node, CommitsOldTerm => return true);
        node.log.term_at(index) == Some(node.term)
    }

    fn index_on_majority(&self, node: &Node) -> LogIndex {
        // The leader writes in parallel with sending, and its own log counts like any other: only once it is durable.
        // Raft thesis, section 10.2.1.
        let own = node.writes.persisted();
        planted!(node, CountsUnsaved => let own = node.log.last_index());
        let matched = |id| {
            if id == node.id() { own.0 } else { self.peers.get(&id).map_or(0, |peer| peer.matched.0) }
        };
        let membership = node.membership();
        planted!(node, NewMajorityOnly => let membership = &membership.settled());
        planted!(node, CommitsByMinority => return plant::index_on_minority(node, matched));
        planted!(node, LearnerCounts => return plant::index_with_learners(node, matched));
        LogIndex(membership.majority_value(matched))
    }

    // Replies of followers.

    pub(crate) fn on_appended(
        &mut self,
        node: &mut Node,
        from: NodeId,
        matched: LogIndex,
    ) -> Result<(), StepError> {
        let last = node.log.last_index();
        let Some(peer) = self.peers.get_mut(&from) else { return Ok(()) };
        if matched > last {
            return Err(StepError::Malformed { from, why: "it acknowledges what was never sent" });
        }
        peer.active = true;
        self.unsent = true;
        if peer.acknowledged(matched) {
            self.advance_commit(node);
            self.send_timeout_now(node);
        }
        Ok(())
    }

    pub(crate) fn on_rejected(
        &mut self,
        node: &Node,
        from: NodeId,
        prev_index: LogIndex,
        hint_index: LogIndex,
        hint_term: Term,
    ) {
        let Some(peer) = self.peers.get_mut(&from) else { return };
        peer.active = true;
        planted!(node, AckWithoutAppend => peer.matched = peer.matched.min(hint_index));
        let stale = match peer.state {
            ProgressState::Probe { .. } => prev_index.next() != peer.next,
            ProgressState::Replicate { .. } => prev_index <= peer.matched,
            ProgressState::Snapshot { .. } => true,
        };
        planted!(node, StaleRejectionBelieved => let stale = false);
        if stale {
            rare!(StaleRejection);
            return;
        }
        self.unsent = true;
        // The follower's hint skips its entries of newer terms than ours at `prev_index`; this skips our entries of
        // newer terms than the hint's.
        let agreed = node.log.last_at_most(hint_index, hint_term);
        planted!(node, NoBacktrack => return peer.probe(prev_index.next(), false));
        peer.rejected(agreed.next().min(prev_index), node.config.max_inflight);
    }

    pub(crate) fn on_heartbeat_reply(&mut self, node: &mut Node, from: NodeId, round: u64) {
        let last = node.log.last_index();
        let Some(peer) = self.peers.get_mut(&from) else { return };
        peer.active = true;
        if round <= self.reads.round() {
            peer.round = peer.round.max(round);
        }
        planted!(node, LossNotRepaired => peer.may_resend = false);
        if std::mem::take(&mut peer.may_resend) {
            match &mut peer.state {
                ProgressState::Probe { sent } => *sent = false,
                ProgressState::Replicate { .. } => {
                    peer.resend = peer.matched < last && peer.matched == peer.matched_at_heartbeat;
                }
                ProgressState::Snapshot { .. } => {}
            }
            self.unsent = true;
        }
        self.confirm_reads(node);
    }

    /// In both cases the follower is probed once it responds: if the image did not arrive, it rejects the probe, and
    /// another image is sent.
    pub(crate) fn on_snapshot_report(&mut self, from: NodeId, ok: bool) {
        let Some(peer) = self.peers.get_mut(&from) else { return };
        if let ProgressState::Snapshot { index } = peer.state {
            rare!(ImageFailed if !ok);
            let next = if ok { index.next() } else { peer.matched.next() };
            peer.probe(next, true);
        }
    }

    pub(crate) fn on_unreachable(&mut self, to: NodeId) {
        let Some(peer) = self.peers.get_mut(&to) else { return };
        if let ProgressState::Replicate { .. } = peer.state {
            // Wait for a sign of life, or an unreachable peer would be retried in a tight loop.
            peer.probe(peer.matched.next(), true);
        }
    }

    // Reads.

    pub(crate) fn read(&mut self, node: &mut Node, id: ReadId) -> Result<(), StepError> {
        let early = !node.has_committed_in_term();
        planted!(node, ReadTooEarly => let early = false);
        if early {
            rare!(ReadTooEarly);
            return Err(StepError::ReadTooEarly);
        }
        let alone = node.membership().majority_has(|voter| voter == node.id());
        planted!(node, ReadWithoutQuorum => let alone = true);
        if alone {
            node.outbox.reads.push(ReadState { id, index: Some(node.commit) });
        } else {
            let index = node.commit;
            planted!(node, ReadIndexForgotten => let index = LogIndex::ZERO);
            self.reads.accept(id, index);
        }
        Ok(())
    }

    fn confirm_reads(&mut self, node: &mut Node) {
        if !self.reads.has_rounds() {
            return;
        }
        let newest = self.reads.round();
        let round_of =
            |id| if id == node.id() { newest } else { self.peers.get(&id).map_or(0, |peer| peer.round) };
        let confirmed = node.membership().majority_value(round_of);
        planted!(node, ReadByMinority => let confirmed = plant::newest_round(self).unwrap_or(confirmed));
        self.reads.confirmed(confirmed, &mut node.outbox.reads);
    }

    // Time.

    /// Returns whether this node still leads. A leader that does not hear from a majority may have been deposed without
    /// knowing it and would only block its clients. Raft thesis, section 6.2.
    pub(crate) fn tick(&mut self, node: &mut Node) -> bool {
        if let Some(transfer) = &mut self.transfer {
            transfer.elapsed += 1;
            let ends = transfer.elapsed >= node.config.election_ticks;
            planted!(node, TransferNeverEnds => let ends = false);
            if ends {
                rare!(TransferTimedOut);
                self.transfer = None;
                self.end_change(node);
            }
        }
        node.election_elapsed += 1;
        if node.election_elapsed >= node.config.election_ticks {
            node.election_elapsed = 0;
            if node.config.check_quorum && !self.has_active_majority(node) {
                return false;
            }
        }
        self.heartbeat_elapsed += 1;
        if self.heartbeat_elapsed >= node.config.heartbeat_ticks {
            self.heartbeat_elapsed = 0;
            for (&to, peer) in &mut self.peers {
                peer.note_heartbeat();
                send_heartbeat(node, to, peer, self.reads.round());
            }
        }
        true
    }

    fn has_active_majority(&mut self, node: &Node) -> bool {
        let active = |id| id == node.id() || self.peers.get(&id).is_some_and(|peer| peer.active);
        let majority = node.membership().majority_has(active);
        planted!(node, ActiveForever => return majority);
        for peer in self.peers.values_mut() {
            peer.active = false;
        }
        majority
    }

    // Leadership transfer.

    pub(crate) fn transfer(&mut self, node: &mut Node, to: NodeId) -> Result<(), StepError> {
        if !node.membership().voters.contains(&to) {
            return Err(StepError::NotVoter(to));
        }
        if to != node.id() && self.transferring_to() != Some(to) {
            self.transfer = Some(Transfer { to, elapsed: 0, timeout_sent: false });
            self.send_timeout_now(node);
        }
        Ok(())
    }

    fn send_timeout_now(&mut self, node: &mut Node) {
        let Some(transfer) = &mut self.transfer else { return };
        let up_to_date =
            self.peers.get(&transfer.to).is_some_and(|peer| peer.matched == node.log.last_index());
        planted!(node, UnsafeTransfer => let up_to_date = self.peers.contains_key(&transfer.to));
        if !transfer.timeout_sent && up_to_date {
            transfer.timeout_sent = true;
            node.send(transfer.to, Body::TimeoutNow);
        }
    }

    /// The last acts of a leader that is no longer a member: sends the final commit index, and tells the most
    /// up-to-date voter to campaign, which saves an election timeout.
    pub(crate) fn hand_over(&mut self, node: &mut Node) {
        self.flush(node);
        let voters = &node.membership().voters;
        let best = self.peers.iter().filter(|(id, _)| voters.contains(id));
        let best = best.max_by_key(|(id, peer)| (peer.matched, Reverse(**id))).map(|(&id, _)| id);
        if let Some(to) = best {
            node.send(to, Body::TimeoutNow);
        }
    }

    // Sending.

    /// Whether [`Leader::flush`] would send anything.
    pub(crate) fn has_unsent(&self, node: &Node) -> bool {
        self.reads.has_waiting() || (self.unsent && self.peers.values().any(|peer| is_due(node, peer)))
    }

    /// Sends everything that has become due since the last call.
    pub(crate) fn flush(&mut self, node: &mut Node) {
        if self.reads.has_waiting() {
            self.reads.begin_round();
            for (&to, peer) in &self.peers {
                if node.membership().is_voter(to) {
                    send_heartbeat(node, to, peer, self.reads.round());
                }
            }
        }
        if std::mem::take(&mut self.unsent) {
            for (&to, peer) in &mut self.peers {
                while is_due(node, peer) {
                    send_append(node, to, peer);
                }
            }
        }
    }
}

impl Leader {
    /// Clears the record of active peers since the last quorum check.
    pub(crate) fn clear_activity(&mut self) {
        self.peers.values_mut().for_each(|peer| peer.active = false);
    }
}

impl Rename for Leader {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        let peers = std::mem::take(&mut self.peers);
        self.peers = peers.into_iter().map(|(id, progress)| (name(id), progress)).collect();
        if let Some(transfer) = &mut self.transfer {
            transfer.to.rename(name);
        }
    }
}

/// Sends a commit index only up to the follower's known log, because the follower could not check a higher one.
fn send_heartbeat(node: &mut Node, to: NodeId, peer: &Progress, round: u64) {
    let commit = node.commit.min(peer.matched);
    planted!(node, HeartbeatCommitNotClamped => let commit = node.commit);
    node.send(to, Body::Heartbeat { commit, round });
}

/// Whether an append, or an image instead of it, has to be sent now.
fn is_due(node: &Node, peer: &Progress) -> bool {
    match &peer.state {
        ProgressState::Probe { sent } => !sent,
        ProgressState::Snapshot { .. } => false,
        ProgressState::Replicate { .. } => {
            let news = peer.next <= node.log.last_index() || peer.commit_sent < node.commit;
            peer.resend || (news && peer.has_room(node.config.max_inflight))
        }
    }
}

fn send_append(node: &mut Node, to: NodeId, peer: &mut Progress) {
    let prev_index = peer.next.previous().expect("next is past what matched");
    let Some(prev_term) = node.log.term_at(prev_index) else {
        let meta = node.snapshot.clone();
        planted!(node, NoImageSent => return peer.probe(peer.next, true));
        peer.state = ProgressState::Snapshot { index: meta.index };
        node.send(to, Body::InstallSnapshot { meta });
        return;
    };
    let bytes_max = node.config.max_append_bytes;
    let has_room = peer.has_room(node.config.max_inflight);
    let entries = match &mut peer.state {
        ProgressState::Probe { sent } => {
            *sent = true;
            node.log.batch(peer.next, bytes_max)
        }
        ProgressState::Replicate { inflight } if has_room => {
            let entries = node.log.batch(peer.next, bytes_max);
            if let Some(last) = entries.last() {
                inflight.push_back(last.index);
                peer.next = last.index.next();
            }
            entries
        }
        ProgressState::Replicate { .. } | ProgressState::Snapshot { .. } => Vec::new(),
    };
    rare!(AppendResent if peer.resend);
    peer.resend = false;
    peer.commit_sent = node.commit;
    node.send(to, Body::Append { prev_index, prev_term, entries, commit: node.commit });
}

/// The longer parts of planted bugs.
#[cfg(feature = "plant")]
mod plant {
    use super::*;

    /// The last index that one voter fewer than a majority holds.
    pub(super) fn index_on_minority(node: &Node, matched: impl Fn(NodeId) -> u64) -> LogIndex {
        if node.membership().voters.len() <= 1 {
            return LogIndex(node.membership().majority_value(matched));
        }
        let mut all: Vec<u64> = node.membership().voters.iter().map(|id| matched(*id)).collect();
        all.sort_unstable_by_key(|value| Reverse(*value));
        LogIndex(all[all.len() / 2 - 1])
    }

    /// The last index that as many nodes hold as a majority has voters, learners included.
    pub(super) fn index_with_learners(node: &Node, matched: impl Fn(NodeId) -> u64) -> LogIndex {
        let mut all: Vec<u64> = node.membership().nodes().into_iter().map(matched).collect();
        all.sort_unstable_by_key(|value| Reverse(*value));
        LogIndex(all.get(node.membership().voters.len() / 2).copied().unwrap_or(0))
    }

    /// The newest round of reads that any peer has confirmed.
    pub(super) fn newest_round(leader: &Leader) -> Option<u64> {
        leader.progress().map(|(_, peer)| peer.round).max()
    }
}
