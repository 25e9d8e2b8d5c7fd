//! Invariants that hold after each step. They are cheap, so release builds check them too.

use crate::message::Body;
use crate::progress::ProgressState;
use crate::raft::{Raft, RoleState};
use crate::ready::Ready;
use crate::types::{LogIndex, NodeId, Payload, Role, Term};

/// The part of the previous state that is compared with the next one.
pub(crate) struct PreviousState {
    term: Term,
    vote: Option<NodeId>,
    leader: Option<NodeId>,
    commit: LogIndex,
    last: LogIndex,
    role: Role,
}

impl PreviousState {
    pub(crate) fn of(raft: &Raft) -> PreviousState {
        PreviousState {
            term: raft.term(),
            vote: raft.vote(),
            leader: raft.leader(),
            commit: raft.commit(),
            last: raft.last_index(),
            role: raft.role(),
        }
    }

    /// # Panics
    /// If the step broke an invariant.
    pub(crate) fn assert_followed_by(&self, raft: &Raft) {
        self.assert_promises_kept(raft);
        assert_log_in_order(raft);
        assert_role_fits(raft);
        assert_progress_in_order(raft);
        // Planted bugs test the searches. The assertions below would report many of them before any harm is done.
        planted!(raft.node => return);
        assert_log_has_its_sources(raft);
        assert_leader_in_order(raft);
        self.assert_commit_has_quorum(raft);
    }

    /// Counts again, in another way than the leader did. Raft paper, section 5.4.2.
    fn assert_commit_has_quorum(&self, raft: &Raft) {
        let (commit, term) = (raft.commit(), raft.term());
        if self.role != Role::Leader || raft.role() != Role::Leader || commit == self.commit {
            return;
        }
        let committed = raft.log().term_at(commit);
        assert!(
            committed == Some(term),
            "the leader of term {term} committed an entry of term {committed:?}"
        );
        let holds = |id| {
            let of_peer = raft.progress().find(|(peer, _)| *peer == id).map(|(_, peer)| peer.matched);
            (if id == raft.id() { Some(raft.persisted()) } else { of_peer }) >= Some(commit)
        };
        // The step may have ended a change, whose new voters are a part of the membership that committed.
        let membership = raft.membership();
        assert!(
            membership.majority_has(holds),
            "no majority of {membership} holds the committed entry {commit}"
        );
    }

    fn assert_promises_kept(&self, raft: &Raft) {
        let term = raft.term();
        let vote = raft.vote();
        let commit = raft.commit();
        assert!(term >= self.term, "term fell from {} to {term}", self.term);
        assert!(commit >= self.commit, "commit fell from {} to {commit}", self.commit);
        if term != self.term {
            return;
        }
        planted!(raft.node, VotesTwice => return);
        assert!(
            self.vote.is_none() || vote == self.vote,
            "vote in term {term} changed from {:?} to {vote:?}",
            self.vote
        );
        if let (Some(old), Some(new)) = (self.leader, raft.leader()) {
            assert!(old == new, "leader of term {term} changed from {old} to {new}");
        }
        if self.role == Role::Leader {
            let last = raft.last_index();
            assert!(raft.role() != Role::Candidate, "the leader of term {term} campaigns in it again");
            assert!(
                last >= self.last,
                "the log of the leader of term {term} shrank from {} to {last}",
                self.last
            );
        }
    }
}

fn assert_log_in_order(raft: &Raft) {
    let node = &raft.node;
    let base = node.log.base_index();
    let commit = node.commit;
    let last = node.log.last_index();
    assert!(
        base <= node.snapshot.index,
        "the log begins after {base}, the image ends at {}",
        node.snapshot.index
    );
    assert!(node.snapshot.index <= commit, "the image ends at {}, commit is {commit}", node.snapshot.index);
    assert!(commit <= last, "commit is {commit}, the log ends at {last}");
    let delivered = node.delivered;
    planted!(node, AckBeforeCommit => let delivered = commit);
    assert!(delivered <= commit, "{delivered} was given out for applying, commit is {commit}");
    let written = node.writes.written();
    assert!(base <= written && written <= last, "written up to {written}, the log is {base} to {last}");
    let persisted = node.writes.persisted();
    assert!(persisted <= written, "durable up to {persisted}, but written up to {written}");
    planted!(node, VoteNotPersisted => return);
    assert!(
        node.log.last_term() <= node.term,
        "the log's last term is {}, not {}",
        node.log.last_term(),
        node.term
    );
    let membership = node.memberships.current_index();
    assert!(membership <= last, "membership of entry {membership} is in force, the log ends at {last}");
}

fn assert_log_has_its_sources(raft: &Raft) {
    let image = raft.snapshot();
    let changed = raft.node.memberships.current_index();
    let term = raft.log().term_at(image.index);
    assert!(term == Some(image.term), "the image ends in term {}, its entry has term {term:?}", image.term);
    if changed > image.index {
        let payload = raft.log().get(changed).map(|entry| &entry.payload);
        let is_membership = matches!(payload, Some(Payload::Membership { .. }));
        assert!(is_membership, "the membership in force comes from entry {changed}, which holds none");
    }
}

fn assert_leader_in_order(raft: &Raft) {
    let RoleState::Leader(leader) = &raft.role_state else { return };
    let term = raft.term();
    let commit = raft.commit();
    let last = raft.last_index();
    assert!(raft.log().last_term() == term, "the leader of term {term} has no entry of it");
    let bytes = leader.uncommitted_bytes();
    assert!((bytes == 0) == (commit == last), "{bytes} bytes are uncommitted at commit {commit} of {last}");
    assert!(leader.transferring_to() != Some(raft.id()), "the leader of term {term} transfers to itself");
    for (id, peer) in leader.progress() {
        assert!(peer.commit_sent <= commit, "{id} was told commit {}, which is {commit}", peer.commit_sent);
        assert!(peer.round <= leader.read_round(), "{id} confirmed round {} before it began", peer.round);
    }
}

/// # Panics
/// If a turn promises more than its node has.
pub(crate) fn assert_ready_in_order(raft: &Raft, ready: &Ready) {
    planted!(raft.node => return);
    for message in &ready.messages {
        let is_promise = matches!(
            message.body,
            Body::Vote { .. } | Body::VoteReply { granted: true } | Body::Appended { .. }
        );
        assert!(!is_promise, "{:?} is sent before the turn is durable", message.body);
    }
    let (commit, write) = (raft.commit(), ready.write());
    let applied = ready.committed.last().map(|entry| entry.index);
    for index in ready.reads.iter().filter_map(|read| read.index).chain(applied) {
        assert!(index <= commit, "entry {index} is applied or read, but commit is {commit}");
    }
    let changes_log = write.install.is_some() || !write.entries.is_empty();
    assert!(write.must_sync || !changes_log, "a turn changes the log without a flush");
}

fn assert_role_fits(raft: &Raft) {
    let id = raft.id();
    let role = raft.role();
    let term = raft.term();
    match role {
        Role::Leader => {
            assert!(
                raft.leader() == Some(id),
                "{id} leads term {term}, but takes {:?} for its leader",
                raft.leader()
            );
            assert!(raft.vote() == Some(id), "{id} leads term {term}, but voted for {:?}", raft.vote());
        }
        Role::Candidate | Role::PreCandidate => {
            assert!(raft.leader().is_none(), "{id} is a {role} in term {term}, but has a leader");
            let voted = role == Role::PreCandidate || raft.vote() == Some(id);
            assert!(voted, "{id} is a candidate in term {term}, but voted for {:?}", raft.vote());
        }
        Role::Follower => {
            assert!(raft.leader() != Some(id), "{id} follows itself in term {term}");
        }
    }
}

fn assert_progress_in_order(raft: &Raft) {
    let (last, window) = (raft.last_index(), raft.config().max_inflight);
    for (id, peer) in raft.progress() {
        let (matched, next) = (peer.matched, peer.next);
        assert!(id != raft.id(), "{id} keeps progress for itself");
        assert!(
            matched < next && next <= last.next(),
            "{id} matched {matched}, next is {next}, last is {last}"
        );
        assert!(
            peer.window_reduction < window,
            "{} appends to {id} are held back, of {window}",
            peer.window_reduction
        );
        match &peer.state {
            ProgressState::Replicate { inflight } => {
                assert!(
                    inflight.len() <= window,
                    "{} appends to {id} are out, limit {window}",
                    inflight.len()
                );
            }
            ProgressState::Probe { .. } => {}
            ProgressState::Snapshot { index } => {
                let newest = raft.snapshot().index;
                assert!(*index <= newest, "{id} gets the image at {index}, the newest is at {newest}");
            }
        }
    }
}
