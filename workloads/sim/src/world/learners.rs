//! Checks that new members get no rights too early.

use super::World;
use crate::faults::FaultKind;
use crate::plan::Plan;
use raft::Role;

/// The members that join as learners and are never promoted.
pub(super) fn lasting(plan: &Plan) -> Vec<usize> {
    let is_promoted = |at| plan.faults.iter().any(|fault| fault.kind == FaultKind::Promote(at));
    let learners = plan.faults.iter().filter_map(|fault| match fault.kind {
        FaultKind::Join { at, learner: true } if !is_promoted(at) => Some(at),
        _ => None,
    });
    learners.collect()
}

impl World {
    /// Checks a member's Raft state after a step.
    pub(super) fn check_newcomers(&self, at: usize) -> Result<(), String> {
        let Some(raft) = self.members[at].raft() else { return Ok(()) };
        let own = raft.id();
        for newcomer in self.plan.nodes as usize..self.members.len() {
            let id = self.members[newcomer].id;
            let is_learner = self.learners.contains(&newcomer);
            if is_learner && id == own && raft.role() != Role::Follower {
                return Err(format!("the learner {id} campaigns"));
            }
            if is_learner && raft.transferring_to() == Some(id) {
                return Err(format!("{own} hands over to the learner {id}"));
            }
            if self.members[newcomer].incarnation == 0 && raft.membership().is_voter(id) {
                return Err(format!("{own} counts {id} as a voter, though it was never started"));
            }
        }
        Ok(())
    }
}
