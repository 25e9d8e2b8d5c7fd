//! Ends streams when the server stops or the leader is lost.

use super::Api;
use crate::backend::Backend;
use crate::error::ApiError;
use crate::runtime::timeout;
use raft::types::NodeId;
use std::future::Future;
use std::pin::Pin;
use std::time::Duration;
use tokio::sync::watch;

/// Completes when a stream must end: the server stops, or there has been no leader for too long and the client requires
/// one.
pub(crate) struct End(Pin<Box<dyn Future<Output = ApiError> + Send>>);

impl End {
    /// `wants_leader` says whether the client requires a leader.
    pub(crate) fn new<B: Backend>(api: &Api<B>, wants_leader: bool) -> End {
        let mut closing = api.closing.subscribe();
        let leader = wants_leader.then(|| (api.backend.leader(), api.limits.leaderless_max));
        End(Box::pin(async move {
            let closed = async {
                // An error means that the sender is gone, so the server has stopped too.
                let _ = closing.wait_for(|closing| *closing).await;
            };
            tokio::select! {
                biased;
                () = closed => ApiError::Stopped,
                () = wait_until_leaderless(leader) => ApiError::NoLeader,
            }
        }))
    }

    /// Waits for the end of the stream and returns the reason.
    pub(crate) async fn wait(&mut self) -> ApiError {
        (&mut self.0).await
    }
}

/// Returns once there has been no leader for the given time. Never returns if `leader` is `None`.
async fn wait_until_leaderless(leader: Option<(watch::Receiver<Option<NodeId>>, Duration)>) {
    let Some((mut leader, limit)) = leader else { return std::future::pending().await };
    loop {
        if leader.wait_for(Option::is_none).await.is_err() {
            // The node has stopped, which ends the stream in another way.
            return std::future::pending().await;
        }
        if timeout(limit, leader.wait_for(Option::is_some)).await.is_none() {
            return;
        }
    }
}
