//! Adapts Raft's membership to the roster.

use super::{Member, Roster};
use raft::Raft;
use raft::membership::MembershipChange;
use raft::types::{LogIndex, Membership, NodeId, Role};
use std::collections::BTreeMap;

/// Maximum number of missing entries with which a new member gets its vote.
const VOTE_LAG_MAX: u64 = 1000;

/// The next membership change that this member should propose to adapt Raft's membership to the roster, if it leads and
/// a change is possible; see [`next_change`].
pub fn change_to_propose(roster: &Roster, raft: &Raft) -> Option<MembershipChange> {
    if raft.role() != Role::Leader || raft.transferring_to().is_some() {
        return None;
    }
    let membership = raft.membership();
    if membership.learners.is_empty()
        && membership.voters.union(&membership.outgoing).eq(roster.members.keys())
    {
        return None;
    }
    let matched: BTreeMap<NodeId, LogIndex> =
        raft.progress().map(|(id, progress)| (id, progress.matched)).collect();
    let last = raft.last_index();
    let may_vote = |id: NodeId| {
        let matched = matched.get(&id).copied().unwrap_or_default();
        planted!(UnstartedVotes => let matched = matched.max(LogIndex(1)));
        matched > LogIndex::ZERO && last.0 - matched.0.min(last.0) <= VOTE_LAG_MAX
    };
    next_change(roster, membership, may_vote)
}

/// The next membership change that the leader should propose to adapt Raft's membership to the roster; `None` if they
/// match, or if no change is possible yet. `caught_up` says which learners hold (nearly) the whole log.
///
/// A new voter is first added as a learner, and gets its vote once it has caught up. So a member that was not started,
/// or is far behind, never counts towards a majority (Raft thesis, section 4.2.1). Additions and promotions are made
/// before removals, so that the removals have the majority that they need.
pub(crate) fn next_change(
    roster: &Roster,
    membership: &Membership,
    caught_up: impl Fn(NodeId) -> bool,
) -> Option<MembershipChange> {
    if membership.is_joint() {
        return None;
    }
    let mut change = MembershipChange::default();
    for (&id, member) in &roster.members {
        if !membership.contains(id) {
            change.add_learners.insert(id);
        } else if !stays_learner(member) && membership.learners.contains(&id) && caught_up(id) {
            change.add_voters.insert(id);
        }
    }
    planted!(RemovedStaysVoter => return (change != MembershipChange::default()).then_some(change));
    if change == MembershipChange::default() {
        change.remove =
            membership.nodes().into_iter().filter(|id| !roster.members.contains_key(id)).collect();
        let left = membership.voters.difference(&change.remove).count();
        if left == 0 {
            // The last voters stay until another member can replace them.
            change.remove.retain(|id| !membership.voters.contains(id));
        }
    }
    (change != MembershipChange::default()).then_some(change)
}

fn stays_learner(member: &Member) -> bool {
    planted!(LearnerGetsVote => return false);
    member.is_learner
}

#[cfg(test)]
mod tests {
    use super::*;

    fn roster(voters: &[u64], learners: &[u64]) -> Roster {
        let member = |is_learner| Member { is_learner, ..Member::default() };
        let voters = voters.iter().map(|id| (NodeId(*id), member(false)));
        let learners = learners.iter().map(|id| (NodeId(*id), member(true)));
        Roster { members: voters.chain(learners).collect(), ..Roster::default() }
    }

    fn membership(voters: &[u64], outgoing: &[u64], learners: &[u64]) -> Membership {
        let set = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
        Membership { voters: set(voters), outgoing: set(outgoing), learners: set(learners) }
    }

    #[test]
    fn roster_changes_add_then_promote_then_remove() {
        let set = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
        for (roster, membership, caught_up, learners, voters, remove, why) in [
            (
                roster(&[1], &[]),
                membership(&[1], &[], &[]),
                false,
                &[][..],
                &[][..],
                &[][..],
                "nothing to do",
            ),
            (
                roster(&[1, 2], &[]),
                membership(&[1], &[], &[]),
                true,
                &[2],
                &[],
                &[],
                "a voter is a learner first",
            ),
            (roster(&[1, 2], &[]), membership(&[1], &[], &[2]), false, &[], &[], &[], "it has not caught up"),
            (roster(&[1, 2], &[]), membership(&[1], &[], &[2]), true, &[], &[2], &[], "it has caught up"),
            (roster(&[1], &[2]), membership(&[1], &[], &[2]), true, &[], &[], &[], "a learner stays one"),
            (roster(&[1, 3], &[]), membership(&[1, 2], &[], &[]), true, &[3], &[], &[], "additions first"),
            (roster(&[1], &[]), membership(&[1, 2], &[], &[3]), true, &[], &[], &[2, 3], "removals"),
            (roster(&[2], &[]), membership(&[1], &[], &[2]), false, &[], &[], &[], "the last voter stays"),
            (
                roster(&[2], &[]),
                membership(&[1, 2], &[1], &[]),
                true,
                &[],
                &[],
                &[],
                "a change is in progress",
            ),
        ] {
            let want = MembershipChange {
                add_learners: set(learners),
                add_voters: set(voters),
                remove: set(remove),
            };
            let want = (want != MembershipChange::default()).then_some(want);
            assert_eq!(next_change(&roster, &membership, |_| caught_up), want, "{why}");
        }
    }
}
