//! Checks that all members have the same data, which must hold for members that have applied the same entries.

use super::Node;
use super::questions::{Question, Standing};
use crate::backend::Backend;
use crate::proto::etcdserverpb::alarm_request::AlarmAction;
use crate::proto::etcdserverpb::{AlarmRequest, AlarmType};
use crate::proto::internal::command::Request;
use raft::types::{NodeId, Role};
use std::time::Duration;

/// A member whose data differs, and the difference.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Difference {
    member: NodeId,
    why: String,
}

/// Compares a member with this one, `own`. The hashes refer to this member's revision. Revisions never decrease, and
/// every entry has the same effect on each member. So a member that has applied at least as many entries must not lack
/// a revision, and one that has applied at most as many must not have additional ones.
fn compare(member: NodeId, own: Standing, theirs: Standing) -> Option<Difference> {
    let Standing { applied, revision, compact_revision, hash } = theirs;
    let differs = if applied >= own.applied && revision < own.revision {
        "lacks revisions"
    } else if applied <= own.applied && revision > own.revision {
        "has revisions that should not be"
    } else if applied == own.applied && compact_revision != own.compact_revision {
        "has another compaction"
    } else if compact_revision == own.compact_revision
        && matches!((hash, own.hash), (Some(theirs), Some(own)) if theirs != own)
    {
        "has another history"
    } else {
        return None;
    };
    let why = format!("member {:x} {differs}: it has {theirs:x?}, this one has {own:x?}", member.0);
    Some(Difference { member, why })
}

/// Asks all peers for their progress and for their hash at this member's revision. Peers that do not answer are
/// skipped.
async fn differences(node: &Node) -> Vec<Difference> {
    let (own, held) = {
        let state = node.state();
        // The maintained checksum, and a hash of the data in memory: they differ if the memory was damaged.
        (Standing::of(&state, 0), state.kv().hash())
    };
    let id = node.status().id;
    let mut found = Vec::new();
    if let Some(kept) = own.hash.filter(|kept| *kept != held) {
        let why = format!("this member's memory holds {held:08x}, and should hold {kept:08x}");
        found.push(Difference { member: id, why });
    }
    let peers: Vec<NodeId> = node.roster().members.keys().copied().filter(|peer| *peer != id).collect();
    for peer in peers {
        let Ok(answer) = node.ask(peer, Question::Standing(own.revision)).await else { continue };
        match Standing::decode(answer) {
            Ok(theirs) => found.extend(compare(peer, own, theirs)),
            Err(error) => tracing::warn!(%peer, %error, "a member does not tell how far it is"),
        }
    }
    found
}

/// Compares the members once, before this member serves clients.
///
/// # Errors
/// A description of the difference.
pub(crate) async fn compare_at_start(node: &Node) -> Result<(), String> {
    match differences(node).await.into_iter().next() {
        Some(difference) => Err(difference.why),
        None => Ok(()),
    }
}

/// Compares the members at this interval while this member leads, and raises the CORRUPT alarm for those that differ.
pub(crate) async fn compare_again_and_again(node: Node, every: Duration) {
    loop {
        crate::runtime::sleep(every).await;
        if node.status().role != Role::Leader {
            continue;
        }
        for Difference { member, why } in differences(&node).await {
            tracing::error!(%member, why, "members hold different data");
            let alarm = AlarmRequest {
                action: AlarmAction::Activate.into(),
                member_id: member.0,
                alarm: AlarmType::Corrupt.into(),
            };
            if let Err(error) = node.propose(Request::Alarm(alarm)).await {
                tracing::warn!(?error, "cannot raise the alarm; tried again at the next comparison");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft::types::LogIndex;

    fn of(applied: u64, revision: i64, compact_revision: i64, hash: Option<u32>) -> Standing {
        Standing { applied: LogIndex(applied), revision, compact_revision, hash }
    }

    #[test]
    fn members_with_different_data_are_found() {
        let own = of(10, 7, 3, Some(1));
        let differs = |theirs| compare(NodeId(7), own, theirs).map(|difference| difference.why);
        for (theirs, why) in [
            (of(10, 6, 3, None), "lacks revisions"),
            (of(11, 6, 3, None), "lacks revisions"),
            (of(10, 8, 3, Some(1)), "revisions that should not be"),
            (of(9, 8, 3, Some(1)), "revisions that should not be"),
            (of(10, 7, 4, Some(2)), "another compaction"),
            (of(10, 7, 3, Some(2)), "another history"),
            (of(12, 9, 3, Some(2)), "another history"),
        ] {
            let found = differs(theirs).unwrap_or_default();
            assert!(found.contains(why), "{theirs:?}: {found:?}");
        }
        for theirs in [
            own,
            // Members may normally be behind or ahead.
            of(9, 6, 3, None),
            of(9, 7, 3, Some(1)),
            of(11, 8, 3, Some(1)),
            // After different compactions, the hashes cannot be compared.
            of(11, 7, 6, Some(2)),
            of(9, 7, -1, Some(2)),
            of(12, 12, 12, None),
        ] {
            assert_eq!(differs(theirs), None, "{theirs:?}");
        }
    }
}
