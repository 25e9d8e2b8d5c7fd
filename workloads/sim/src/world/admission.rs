//! The connections between members. Before any message they exchange the identities of their data directories.

use super::World;
use raft::NodeId;
use server::cluster::Roster;

impl World {
    pub(super) fn connect_peers(&mut self, at: usize) {
        let Some(running) = &mut self.members[at].running else { return };
        let peers = running.node.peers();
        running.connected.retain(|peer| peers.contains(peer));
        for peer in peers {
            self.connect(at, (peer.0 - 1) as usize);
        }
    }

    /// Whether one member has a connection to another, or can open one now.
    pub(super) fn connect(&mut self, from: usize, to: usize) -> bool {
        // The workload `api` adds learners that never start.
        let (caller, Some(called)) = (&self.members[from], self.members.get(to)) else { return false };
        if caller.node().zip(called.node()).is_some_and(|(caller, called)| !caller.knows_address_of(called)) {
            return false;
        }
        if caller.running.as_ref().is_some_and(|running| running.connected.contains(&called.id)) {
            return true;
        }
        let is_cut = self.blocked_links.contains(&(from, to)) || self.blocked_links.contains(&(to, from));
        let agree =
            || caller.node().zip(called.node()).is_some_and(|(caller, called)| caller.connect(called));
        if is_cut || self.paused.contains_key(&to) || !agree() {
            return false;
        }
        let id = called.id;
        self.members[from].running.as_mut().is_some_and(|running| running.connected.insert(id))
    }

    /// Resets the connections to a member that has started or crashed. In some runs the others notice a crash at once.
    pub(super) fn reset_connections(&mut self, at: usize) {
        let (id, is_up) = (self.members[at].id, self.members[at].is_up());
        if !is_up && !self.plan.notices_disconnects {
            return;
        }
        for running in self.members.iter_mut().filter_map(|member| member.running.as_mut()) {
            running.node.set_refused(id, !is_up);
            if running.connected.remove(&id) {
                running.node.with_receiver(|receiver| receiver.unreachable(id));
            }
        }
    }

    /// Checks that a member that begins to take part still has the state that it had acknowledged to others.
    pub(super) fn on_admission(&mut self, at: usize) {
        if let Some(raft) = self.members[at].raft()
            && let Err(broken) = self.observer.started(&raft.view())
        {
            self.violation.get_or_insert(broken.to_string());
        }
    }

    /// The members that a joining one is told of; `None` until it is one of them.
    pub(super) fn contacts_of(&self, id: NodeId) -> Option<Roster> {
        self.newest_roster().filter(|roster| roster.members.contains_key(&id))
    }
}
