//! An operator moves one member after the other: changes its peer URLs, and restarts it at the new one.

use super::World;
use crate::time::{SECOND, TICK_US};
use raft::NodeId;
use rand::RngExt as _;
use rand::seq::IteratorRandom as _;
use server::proto::internal::MemberUpdate;
use server::proto::internal::command::Request;

impl World {
    /// Takes the operator's next step, at a member's tick.
    pub(super) fn move_members(&mut self, at: usize) {
        if !self.shell.moves_members || self.healed {
            return;
        }
        if self.pending_move.as_ref().is_some_and(|update| self.has_applied(at, update)) {
            self.pending_move.take().inspect(|update| self.restart_moved(update));
        } else if self.now % (2 * SECOND) < TICK_US && self.leads(at) {
            self.pending_move = self.pending_move.take().or_else(|| self.draw_move());
            self.propose(at, self.pending_move.iter().cloned().map(Request::MemberUpdate).collect());
        }
    }

    fn draw_move(&mut self) -> Option<MemberUpdate> {
        let member = &self.members[self.participants().into_iter().choose(&mut self.rng)?];
        // With few ports, members also return to a former one.
        let url = format!("http://{}:{}", member.id, self.rng.random_range(2380..2383));
        // The present URL stays in the list, because the run may heal before the restart.
        Some(MemberUpdate { member_id: member.id.0, peer_urls: vec![url, member.peer_url.clone()] })
    }

    pub(super) fn has_applied(&self, at: usize, update: &MemberUpdate) -> bool {
        let Some(state) = self.members[at].state() else { return false };
        let moved = state.roster().members.get(&NodeId(update.member_id));
        moved.is_some_and(|moved| moved.peer_urls == update.peer_urls)
    }

    pub(super) fn restart_moved(&mut self, update: &MemberUpdate) {
        let at = (update.member_id - 1) as usize;
        self.log(|| format!("n{} moves to {}", at + 1, update.peer_urls[0]));
        self.members[at].peer_url.clone_from(&update.peer_urls[0]);
        if self.members[at].is_up() {
            self.crash(at);
            self.start(at);
        }
    }
}
