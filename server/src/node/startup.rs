//! The steps of a member between its start and its first client.

use super::{Node, corruption};
use crate::backend::Backend;
use crate::cluster::Member;
use crate::error::ApiError;
use crate::proto::internal::MemberAttributes;
use crate::proto::internal::command::Request;
use crate::runtime;
use raft::LogIndex;
use std::time::Duration;

/// Interval at which the replay of the log is checked.
const REPLAY_POLL: Duration = Duration::from_millis(2);
/// Pause before a member publishes its attributes again.
const PUBLISH_PAUSE: Duration = Duration::from_millis(50);

/// Waits until this member may show its state to clients. `commit` is the last entry that it knew as committed before
/// its start. With `compares`, fails if its data differs from that of a peer.
pub(crate) async fn wait_until_ready(node: &Node, commit: LogIndex, compares: bool) -> Result<(), String> {
    while !node.has_recovered(commit) {
        runtime::sleep(REPLAY_POLL).await;
    }
    if compares {
        corruption::compare_at_start(node).await?;
    }
    // A member of a new cluster waits for the first leader, whose term begins with an entry.
    while node.status().applied == LogIndex::ZERO {
        runtime::sleep(REPLAY_POLL).await;
    }
    Ok(())
}

/// Publishes this member's name and client URLs in the cluster, unless they are known already. Returns false if the
/// member stops before that.
pub(crate) async fn publish(node: &Node, name: String, client_urls: Vec<String>) -> bool {
    let id = node.status().id;
    let attributes = MemberAttributes { member_id: id.0, name, client_urls };
    let is_known = || {
        let is_same = |own: &Member| own.name == attributes.name && own.client_urls == attributes.client_urls;
        node.roster().members.get(&id).is_some_and(is_same)
    };
    while !(node.read_index().await.is_ok() && is_known()) {
        match node.propose(Request::MemberAttributes(attributes.clone())).await {
            Ok(_) => break,
            Err(ApiError::Stopped) => return false,
            Err(error) => {
                tracing::debug!(?error, "cannot tell the cluster this member's attributes yet");
                runtime::sleep(PUBLISH_PAUSE).await;
            }
        }
    }
    true
}
