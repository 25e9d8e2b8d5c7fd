//! The handle through which the API uses a node.

use super::lease_loop;
use super::peers::{QUEUED_BYTES_MAX, QUEUED_BYTES_MIN};
use super::questions::Question;
use super::shared::{Event, Shared};
use super::waiters::{Waiter, Waiters};
use crate::auth::Principal;
use crate::backend::{Backend, LeaseTime, NodeStatus};
use crate::cluster::Roster;
use crate::error::ApiError;
use crate::metrics::Metrics;
use crate::proto::internal::Command;
use crate::proto::internal::command::Request;
use crate::replica::{self, Input};
use crate::runtime::{self, timeout};
use crate::state_machine::{Response, StateMachine};
use crate::watch::Hub;
use bytes::Bytes;
use prost::Message as _;
use raft::types::{LogIndex, Membership, NodeId, Role};
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tokio::sync::{oneshot, watch};

/// A handle to a running member. The member runs as long as its [`Running`](super::Running) value exists.
#[derive(Clone)]
pub struct Node(pub(super) Arc<Shared>);

/// Removes a request's waiter if the caller stops waiting.
struct WaiterGuard<'a> {
    waiters: &'a Waiters,
    number: u64,
    answered: bool,
}

impl Drop for WaiterGuard<'_> {
    fn drop(&mut self) {
        if !self.answered {
            self.waiters.remove(self.number);
        }
    }
}

impl Node {
    /// The server's metrics.
    pub fn metrics(&self) -> &Arc<Metrics> {
        &self.0.metrics
    }

    /// Transfers leadership to a connected voter, if this member leads. Called before a planned stop, so that the
    /// cluster needs no election. Gives up after an election timeout.
    pub async fn resign(&self) {
        let own = self.0.options.id;
        let to = {
            let membership = self.0.membership.borrow();
            let reachable = self.0.reachable.lock();
            membership.voters.iter().copied().find(|id| *id != own && reachable.contains_key(id))
        };
        if let Some(to) = to.filter(|_| self.status().role == Role::Leader) {
            let moved = timeout(self.0.options.election, self.move_leader(to)).await;
            tracing::info!(node = %own, %to, moved = matches!(moved, Some(Ok(()))), "handed leadership over");
        }
    }

    /// Sends a question to a peer and waits for the answer.
    ///
    /// # Errors
    /// [`ApiError::Unhealthy`] if the peer does not answer.
    pub async fn ask(&self, peer: NodeId, question: Question) -> Result<Bytes, ApiError> {
        self.exchange(peer, question.encode()).await
    }

    /// Like [`ask`](Self::ask), for an encoded question.
    pub(super) async fn exchange(&self, peer: NodeId, question: Bytes) -> Result<Bytes, ApiError> {
        let shared = self.0.clone();
        match runtime::blocking(move || shared.ask_peer(peer, &question)).await {
            Some(Ok(answer)) => Ok(answer),
            Some(Err(error)) => {
                tracing::warn!(%peer, %error, "a peer does not answer a question");
                Err(ApiError::Unhealthy)
            }
            None => Err(ApiError::Stopped),
        }
    }

    /// Whether the state is recent enough for clients. A restarted member must not show a state older than `commit`, the
    /// last entry that it knew to be committed. A joining member must not show one in which it does not exist yet.
    pub(crate) fn has_recovered(&self, commit: LogIndex) -> bool {
        self.0.status.applied() >= commit && self.0.roster.read().members.contains_key(&self.0.options.id)
    }

    pub(super) fn number(&self) -> u64 {
        self.0.next_number.fetch_add(1, Relaxed)
    }

    /// Proposes a command of at most `bytes_max` bytes, and waits for its outcome.
    pub(super) async fn propose_within(
        &self,
        request: Request,
        principal: Principal,
        bytes_max: usize,
        limit: Duration,
    ) -> Result<Response, ApiError> {
        let shared = &self.0;
        let number = self.number();
        let origin = shared.options.id.0;
        let command = Command { origin, epoch: shared.epoch, number, ..replica::command(request, principal) };
        let command = Bytes::from(command.encode_to_vec());
        if command.len() > bytes_max {
            return Err(ApiError::RequestTooLarge);
        }
        let status = shared.status.get(&shared.options);
        if status.committed.0.saturating_sub(status.applied.0) > shared.tuning.unapplied_max {
            return Err(ApiError::TooManyRequests);
        }
        let pending = PendingCount::new(&shared.metrics);
        let (sender, receiver) = oneshot::channel();
        let weight = command.len();
        let input = Input::Propose { number, command };
        let result = self.wait(number, Waiter::Proposal(sender), receiver, input, weight, limit).await;
        pending.done(&result);
        result
    }

    /// Queues a request for the Raft thread and waits for its outcome.
    async fn wait<T>(
        &self,
        number: u64,
        waiter: Waiter,
        receiver: oneshot::Receiver<Result<T, ApiError>>,
        input: Input,
        weight: usize,
        limit: Duration,
    ) -> Result<T, ApiError> {
        let shared = &self.0;
        if shared.stopping.load(Relaxed) {
            return Err(ApiError::Stopped);
        }
        shared.waiters.add(number, waiter);
        let mut guard = WaiterGuard { waiters: &shared.waiters, number, answered: false };
        let weight = weight + QUEUED_BYTES_MIN;
        if shared.offer(input, weight, QUEUED_BYTES_MAX).is_err() {
            return Err(ApiError::TooManyRequests);
        }
        match timeout(limit, receiver).await {
            Some(Ok(outcome)) => {
                guard.answered = true;
                outcome
            }
            Some(Err(_)) => Err(ApiError::Stopped),
            None => Err(ApiError::Timeout),
        }
    }
}

impl Backend for Node {
    async fn propose_as(&self, request: Request, principal: Principal) -> Result<Response, ApiError> {
        let options = &self.0.options;
        self.propose_within(request, principal, options.max_request_bytes, options.request_timeout).await
    }

    async fn read_index(&self) -> Result<(), ApiError> {
        planted!(self.0.options, LocalRead => return Ok(()));
        let number = self.number();
        let (sender, receiver) = oneshot::channel();
        let input = Input::Read { number };
        let limit = self.0.options.request_timeout;
        let result = self.wait(number, Waiter::Read(sender), receiver, input, 0, limit).await;
        if result.is_err() {
            self.0.metrics.read_indexes_failed.inc();
        }
        result
    }

    fn state(&self) -> impl Deref<Target = StateMachine> {
        self.0.state.read()
    }

    fn status(&self) -> NodeStatus {
        let status = self.0.status.get(&self.0.options);
        let is_learner = self.0.roster.read().members.get(&status.id).is_some_and(|own| own.is_learner);
        NodeStatus { is_learner, ..status }
    }

    fn auth_enabled(&self) -> bool {
        self.0.auth_enabled.load(Relaxed)
    }

    fn size_bytes(&self) -> u64 {
        self.0.size_bytes.load(Relaxed)
    }

    fn roster(&self) -> Arc<Roster> {
        self.0.roster.read().clone()
    }

    fn connected_since(&self, id: NodeId) -> Option<Instant> {
        self.0.reachable.lock().get(&id).copied()
    }

    async fn membership_becomes(
        &self,
        wanted: impl Fn(&Membership) -> bool + Send + Sync,
    ) -> Result<(), ApiError> {
        let mut membership = self.0.membership.subscribe();
        let becomes = membership.wait_for(|membership| !membership.is_joint() && wanted(membership));
        match timeout(self.0.options.request_timeout, becomes).await {
            Some(Ok(_)) => Ok(()),
            Some(Err(_)) => Err(ApiError::Stopped),
            None => Err(ApiError::Timeout),
        }
    }

    async fn has_caught_up(&self, learner: NodeId) -> Result<bool, ApiError> {
        let leader = self.status().leader.ok_or(ApiError::NoLeader)?;
        if leader == self.0.options.id {
            return Ok(self.0.caught_up.lock().contains(&learner));
        }
        let answer = self.ask(leader, Question::CaughtUp(learner)).await?;
        Ok(answer[..] == [1])
    }

    fn hub(&self) -> &Arc<Hub> {
        &self.0.hub
    }

    fn leader(&self) -> watch::Receiver<Option<NodeId>> {
        self.0.leader.subscribe()
    }

    async fn lease_times(&self, ids: Vec<i64>, renew: bool) -> Result<Vec<Option<LeaseTime>>, ApiError> {
        lease_loop::lease_times(self, ids, renew).await
    }

    async fn move_leader(&self, to: NodeId) -> Result<(), ApiError> {
        let shared = &self.0;
        let status = self.status();
        if status.role != Role::Leader {
            return Err(ApiError::NotLeader);
        }
        if !shared.membership.borrow().voters.contains(&to) {
            return Err(ApiError::BadLeaderTransferee);
        }
        if to == status.id {
            return Ok(());
        }
        let mut leader = shared.leader.subscribe();
        shared.events.push(Event::Input(Input::Transfer(to)));
        let moved = leader.wait_for(|leader| *leader == Some(to));
        match timeout(shared.options.request_timeout, moved).await {
            Some(Ok(_)) => Ok(()),
            Some(Err(_)) => Err(ApiError::Stopped),
            None => Err(ApiError::Timeout),
        }
    }
}

/// Counts a proposal as pending while this value exists.
struct PendingCount<'a>(&'a Metrics);

impl<'a> PendingCount<'a> {
    fn new(metrics: &'a Metrics) -> PendingCount<'a> {
        metrics.proposals_pending.inc();
        PendingCount(metrics)
    }

    fn done(&self, result: &Result<Response, ApiError>) {
        let failed = match result {
            Err(
                ApiError::Timeout
                | ApiError::LeaderChanged
                | ApiError::Stopped
                | ApiError::NoLeader
                | ApiError::TooManyRequests,
            ) => true,
            // Results and errors of the state machine.
            Ok(_) | Err(_) => false,
        };
        if failed {
            self.0.proposals_failed.inc();
        }
    }
}

impl Drop for PendingCount<'_> {
    fn drop(&mut self) {
        self.0.proposals_pending.sub(1);
    }
}
