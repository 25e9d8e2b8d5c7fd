//! The interface between the API layers and a server. Implemented by a running node, and by a single in-memory store
//! for tests.

pub(crate) use crate::lease::LeaseTime;

use crate::auth::Principal;
use crate::cluster::Roster;
use crate::error::ApiError;
use crate::proto::internal::command::Request;
use crate::runtime;
use crate::state_machine::{Response, StateMachine};
use crate::watch::Hub;
use raft::types::{LogIndex, Membership, NodeId, Role, Term};
use std::future::Future;
use std::ops::Deref;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// The state of a member, including its view of Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    /// This member.
    pub id: NodeId,
    pub cluster_id: u64,
    /// The member's role in the current term.
    pub role: Role,
    /// The current term.
    pub term: Term,
    /// The leader, if known.
    pub leader: Option<NodeId>,
    /// Last entry known to be committed.
    pub committed: LogIndex,
    /// Last entry applied to the local state.
    pub applied: LogIndex,
    /// Whether this member has no vote.
    pub is_learner: bool,
}

/// A future that completes after some time.
pub type Timer = Pin<Box<dyn Future<Output = ()> + Send + Sync>>;

/// A server as seen by its API. A clone is another handle to the same server.
pub trait Backend: Clone + Send + Sync + 'static {
    /// Replicates a request on behalf of `principal` and waits until it is applied on this member.
    ///
    /// # Errors
    /// The error of the request itself, or why its outcome is unknown.
    fn propose_as(
        &self,
        request: Request,
        principal: Principal,
    ) -> impl Future<Output = Result<Response, ApiError>> + Send;

    /// Like [`propose_as`](Self::propose_as), on behalf of the server itself, which has all permissions.
    ///
    /// # Errors
    /// As [`propose_as`](Self::propose_as).
    fn propose(&self, request: Request) -> impl Future<Output = Result<Response, ApiError>> + Send {
        self.propose_as(request, Principal::Server)
    }

    /// A timer for `period` and up to a tenth more. The jitter spreads the work of timers that were started together.
    fn jittered_timer(&self, period: Duration) -> Timer {
        let percent = u32::try_from(runtime::random() % 100).unwrap_or(0);
        Box::pin(runtime::sleep(period + period / 10 * percent / 100))
    }

    /// Whether authentication is enabled, as far as this member knows.
    fn auth_enabled(&self) -> bool;

    /// Size of the store in bytes; may be slightly out of date.
    fn size_bytes(&self) -> u64;

    /// Returns once the local state includes everything that any member had committed when this was called.
    /// Linearizable reads must wait for this. Raft thesis, section 6.4.
    fn read_index(&self) -> impl Future<Output = Result<(), ApiError>> + Send;

    /// The local state, locked for reading. Hold the lock only for a single evaluation.
    fn state(&self) -> impl Deref<Target = StateMachine>;

    /// The state of this member and its view of Raft.
    fn status(&self) -> NodeStatus;

    /// The members that the cluster should have, as far as this member knows.
    fn roster(&self) -> Arc<Roster>;

    /// The time since which this peer has been connected; `None` if it is not.
    fn connected_since(&self, id: NodeId) -> Option<Instant>;

    /// Waits until Raft's membership is settled and fulfils the condition.
    fn membership_becomes(
        &self,
        wanted: impl Fn(&Membership) -> bool + Send + Sync,
    ) -> impl Future<Output = Result<(), ApiError>> + Send;

    /// Whether a learner holds nearly the whole log, so that it can be promoted.
    fn has_caught_up(&self, learner: NodeId) -> impl Future<Output = Result<bool, ApiError>> + Send;

    /// The hub that sends applied changes to watchers.
    fn hub(&self) -> &Arc<Hub>;

    /// The current leader and its changes; `None` while there is none.
    fn leader(&self) -> watch::Receiver<Option<NodeId>>;

    /// Returns the remaining time of leases, which only the leader knows; `None` for a lease that does not exist. With
    /// `renew`, each lease is restarted with its whole TTL, at or after the time of this call. The request goes to the
    /// leader from any member, and the leader answers after a majority has confirmed its leadership.
    ///
    /// # Errors
    /// Why there was no answer. Some leases may have been renewed nevertheless.
    fn lease_times(
        &self,
        ids: Vec<i64>,
        renew: bool,
    ) -> impl Future<Output = Result<Vec<Option<LeaseTime>>, ApiError>> + Send;

    /// Transfers leadership to another member, and waits until it leads.
    fn move_leader(&self, to: NodeId) -> impl Future<Output = Result<(), ApiError>> + Send;
}
