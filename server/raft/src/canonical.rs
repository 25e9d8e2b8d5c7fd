//! Maps states that differ only in details without meaning for a model to one canonical form.

use crate::raft::{Raft, RoleState};
use crate::ready::Ready;
use crate::rename::Rename;
use crate::rng::Rng;
use crate::types::NodeId;

impl Raft {
    /// Normalises the state that depends on chance or on the number of turns: the random generator, the drawn election
    /// timeout, and the numbering of turns unless one still waits to be saved. Without check-quorum it also clears the
    /// record of recently active peers, which is then unused.
    ///
    /// Only for model checkers, which allow an election at any time and would otherwise treat equivalent states as
    /// different. A server must never call it: all nodes would draw the same timeouts.
    pub fn canonicalise(&mut self) {
        let ticks = self.node.config.election_ticks;
        self.node.rng = Rng::new(0);
        self.node.election_timeout = ticks * 2 - 1;
        self.node.election_elapsed = if self.node.election_elapsed < ticks { 0 } else { ticks };
        self.node.writes.renumber();
        if !self.node.config.check_quorum
            && let RoleState::Leader(leader) = &mut self.role_state
        {
            leader.clear_activity();
        }
    }
}

impl Ready {
    /// Sorts the messages by receiver and keeps the order of those to the same receiver. The order of sending to
    /// different peers depends only on their ids and has no meaning.
    ///
    /// For model checkers, in which equivalent states should be equal.
    pub fn canonicalise(&mut self) {
        self.messages.sort_by_key(|message| message.to);
        self.after_save.sort_by_key(|message| message.to);
    }

    /// Merges `later`, a turn that was made after this one and writes nothing, into this turn: it only has to wait
    /// until this one is saved. Duplicate messages are dropped.
    ///
    /// For model checkers: repeated messages would otherwise build ever longer queues of such turns.
    ///
    /// # Errors
    /// The later turn, unchanged, if it has something to write.
    pub fn join(&mut self, later: Ready) -> Result<(), Box<Ready>> {
        if !later.write.is_empty() {
            return Err(Box::new(later));
        }
        for message in later.after_save {
            if !self.after_save.contains(&message) {
                self.after_save.push(message);
            }
        }
        self.canonicalise();
        Ok(())
    }
}

impl Rename for Ready {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        self.messages.rename(name);
        self.committed.rename(name);
        self.write.rename(name);
        self.after_save.rename(name);
        if let Some(soft_state) = &mut self.soft_state {
            soft_state.leader.rename(name);
        }
        self.canonicalise();
    }
}

impl Rename for Raft {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        self.node.rename(name);
        match &mut self.role_state {
            RoleState::Follower => {}
            RoleState::PreCandidate(candidate) | RoleState::Candidate(candidate) => candidate.rename(name),
            RoleState::Leader(leader) => leader.rename(name),
        }
    }
}
