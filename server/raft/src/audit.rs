//! Compares the derived state of a node with its log. Too slow for each step of a server.

use crate::progress::ProgressState;
use crate::raft::{Raft, RoleState};
use crate::types::{Entry, Payload};

impl Raft {
    /// For searches and tests: takes time in proportion to the log in memory.
    ///
    /// # Panics
    /// If the memberships, the leader's peers or its counts differ from the log.
    pub fn audit(&self) {
        audit_log(self);
        audit_memberships(self);
        audit_leader(self);
    }
}

fn audit_log(raft: &Raft) {
    let log = raft.log();
    let mut before = (log.base_index(), log.term_at(log.base_index()));
    for Entry { index, term, .. } in log.entries() {
        let follows = *index == before.0.next() && Some(*term) >= before.1;
        assert!(follows, "entry {index} of term {term} follows entry {} of term {:?}", before.0, before.1);
        before = (*index, Some(*term));
    }
}

fn audit_memberships(raft: &Raft) {
    let (image, memberships) = (raft.snapshot(), &raft.node.memberships);
    let (known, wanted) = (memberships.at(image.index), &image.membership);
    assert!(
        known == wanted,
        "the membership at entry {} is {known}, but the image has {wanted}",
        image.index
    );
    let of_log = raft.log().range(image.index, raft.last_index()).filter_map(|entry| match &entry.payload {
        Payload::Membership { membership, .. } => Some((entry.index, membership)),
        Payload::Empty | Payload::Command(_) => None,
    });
    assert!(
        of_log.eq(memberships.after(image.index)),
        "the memberships after entry {} differ from those in the log: {memberships:?}",
        image.index
    );
}

fn audit_leader(raft: &Raft) {
    let RoleState::Leader(leader) = &raft.role_state else { return };
    let bytes: usize = raft.log().range(raft.commit(), raft.last_index()).map(Entry::size_bytes).sum();
    let counted = leader.uncommitted_bytes();
    assert!(counted == bytes, "the leader counts {counted} uncommitted bytes, but its log has {bytes}");
    let membership = raft.membership();
    for id in membership.nodes().into_iter().filter(|id| *id != raft.id()) {
        assert!(raft.progress().any(|(peer, _)| peer == id), "the leader sends nothing to its member {id}");
    }
    let is_committed = raft.node.memberships.current_index() <= raft.commit();
    for (id, peer) in raft.progress() {
        assert!(membership.contains(id) || !is_committed, "the leader keeps {id} after its removal");
        if let ProgressState::Replicate { inflight } = &peer.state {
            let ends = [&peer.matched].into_iter().chain(inflight).chain([&peer.next]);
            assert!(
                ends.is_sorted_by(|one, next| one < next),
                "the appends to {id} are out of order: {peer:?}"
            );
        }
    }
}
