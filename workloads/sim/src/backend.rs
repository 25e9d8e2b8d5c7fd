//! Connects the API of a simulated member with its replica. Requests wait here until the world processes them, and
//! responses until the client is polled. A member gets a new `SimBackend` at every start.

use super::{
    mailbox::Mailbox,
    plan::Plan,
    time::{Micros, SimTime, TICK_US},
};
use prost::Message as _;
use raft::{LogIndex, Membership, NodeId, Role, Term};
use server::{
    auth::Principal,
    backend::{Backend, LeaseTime, NodeStatus, Timer},
    cluster::Roster,
    error::ApiError,
    lease::Lessor,
    proto::internal::{LeaseAnswer, LeaseQuery, command::Request},
    replica::{Outgoing, PeerMessage, Tag, office::Office},
    state_machine::{AppliedEffects, Response, StateMachine},
    watch::Hub,
};
use std::{
    collections::BTreeMap,
    future::{Future, poll_fn},
    ops::Deref,
    pin::pin,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    task::Poll,
    time::{Duration, Instant},
};
use tokio::sync::watch;

/// Id of the cluster.
pub(super) const CLUSTER: u64 = 0xa55a;
/// Time until a lease query is sent to another leader.
const ASK_US: Micros = 1_000_000;
/// One in this many revocations of expired leases is refused.
const FULL_ONE_IN: u64 = 7;
/// How long to wait for a leader.
const LEADERLESS_US: Micros = 2_000_000;

/// A request from a client to a replica, with a unique number.
#[derive(Clone, Debug)]
pub(super) enum ClientRequest {
    /// Replicate a request on behalf of this user.
    Propose(u64, Request, Principal),
    /// Report when a linearizable read may be served.
    Read(u64),
}

/// The replica's response.
#[derive(Clone, Debug)]
pub(super) enum Reply {
    /// The request was applied.
    Applied(Response),
    /// The read may be served.
    Serve,
}

/// The connection between a member's API and its replica. All clones share the same state.
#[derive(Clone)]
pub(super) struct SimBackend(Arc<Inner>);

struct Inner {
    id: NodeId,
    epoch: u64,
    time: SimTime,
    state: RwLock<StateMachine>,
    /// Whether the member accepts requests: it is up, and has applied all entries that it knew to be committed at its
    /// start.
    serving: AtomicBool,
    /// Whether this incarnation of the member has ended.
    stopped: AtomicBool,
    pending: Mutex<Pending>,
    requests: Mailbox<ClientRequest>,
    /// Messages to peers.
    outgoing: Mailbox<Outgoing>,
    hub: Arc<Hub>,
    leader: watch::Sender<Option<NodeId>>,
    /// The term in which this member leads, or 0.
    leading: AtomicU64,
    lessor: Mutex<Lessor>,
    expire_max: usize,
    request_us: Micros,
    stall_us: Micros,
    safety_us: Micros,
}

#[derive(Default)]
struct Pending {
    next: u64,
    replies: BTreeMap<u64, Result<Reply, ApiError>>,
    /// The leaders' answers to lease queries.
    leases: BTreeMap<u64, LeaseAnswer>,
}

impl SimBackend {
    /// Creates the backend for incarnation `epoch` of a member, starting with `state`.
    pub(super) fn new(id: NodeId, epoch: u64, time: SimTime, plan: &Plan, state: StateMachine) -> SimBackend {
        SimBackend(Arc::new(Inner {
            id,
            epoch,
            time,
            hub: Arc::new(Hub::with_limits(state.kv().revision(), plan.watches)),
            state: RwLock::new(state),
            serving: AtomicBool::new(false),
            stopped: AtomicBool::new(false),
            pending: Mutex::default(),
            requests: Mailbox::default(),
            outgoing: Mailbox::default(),
            leader: watch::Sender::new(None),
            leading: AtomicU64::new(0),
            lessor: Mutex::default(),
            expire_max: plan.expire_max,
            request_us: plan.request_us,
            stall_us: plan.stall_us,
            safety_us: plan.safety_us,
        }))
    }

    fn pending(&self) -> MutexGuard<'_, Pending> {
        self.0.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn set_serving(&self, serving: bool) {
        self.0.serving.store(serving, Relaxed);
    }

    pub(super) fn is_serving(&self) -> bool {
        self.0.serving.load(Relaxed)
    }

    /// Ends this incarnation of the member. Waiting requests never learn their outcome.
    pub(super) fn stop(&self) {
        self.0.serving.store(false, Relaxed);
        self.0.stopped.store(true, Relaxed);
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.0.stopped.load(Relaxed)
    }

    /// Updates the leader that the member knows, and the term in which it leads itself, if it does.
    pub(super) fn set_leader(&self, leader: Option<NodeId>, leading: Option<Term>) {
        self.0.leading.store(leading.map_or(0, |term| term.0), Relaxed);
        self.0.leader.send_if_modified(|known| std::mem::replace(known, leader) != leader);
    }

    /// Whether the hub or a stream stands still, so that events queue up before it. Until the faults end, each does so in
    /// one of three periods, which its `number` selects.
    pub(super) fn is_stalled(&self, number: u64) -> bool {
        let now = self.0.time.us();
        now < self.0.safety_us
            && now.checked_div(self.0.stall_us).is_some_and(|period| period % 3 == number % 3)
    }

    /// Whether there are any watchers.
    pub(super) fn is_watched(&self) -> bool {
        self.0.hub.is_watched()
    }

    /// Passes applied changes on to the lessor (the keeper of lease deadlines) and to watchers.
    pub(super) fn publish(&self, news: AppliedEffects, revision: i64) {
        self.lessor(|lessor| lessor.note(&news.leases, self.now()));
        self.0.hub.publish(revision, news.events);
    }

    /// Whether there are requests or messages to take.
    pub(super) fn has_output(&self) -> bool {
        self.0.requests.has_items() || self.0.outgoing.has_items()
    }

    /// Takes the messages to peers that were queued since the last call.
    pub(super) fn take_outgoing(&self) -> Vec<Outgoing> {
        self.0.outgoing.take()
    }

    pub(super) fn send(&self, to: NodeId, message: PeerMessage) {
        self.0.outgoing.push(Outgoing { to, message });
    }

    /// Stores a leader's answer to a lease query.
    pub(super) fn on_lease_answer(&self, number: u64, answer: LeaseAnswer) {
        self.pending().leases.insert(number, answer);
    }

    /// A new, unused lease id.
    pub(super) fn fresh_lease(&self) -> i64 {
        (self.0.epoch << 24 | self.number()).cast_signed()
    }

    /// A new number for a request.
    pub(super) fn number(&self) -> u64 {
        let mut pending = self.pending();
        pending.next += 1;
        pending.next
    }

    pub(super) fn state(&self) -> RwLockReadGuard<'_, StateMachine> {
        self.0.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn state_mut(&self) -> RwLockWriteGuard<'_, StateMachine> {
        self.0.state.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the requests that arrived since the last call.
    pub(super) fn take_requests(&self) -> Vec<ClientRequest> {
        self.0.requests.take()
    }

    pub(super) fn reply(&self, number: u64, reply: Result<Reply, ApiError>) {
        self.pending().replies.entry(number).or_insert(reply);
    }

    fn ask(
        &self,
        make: impl FnOnce(u64) -> ClientRequest,
    ) -> impl Future<Output = Result<Reply, ApiError>> + Send {
        let number = self.number();
        self.0.requests.push(make(number));
        let backend = self.clone();
        poll_fn(move |_| match backend.pending().replies.remove(&number) {
            Some(reply) => Poll::Ready(reply),
            None if backend.is_stopped() => Poll::Ready(Err(ApiError::Stopped)),
            None => Poll::Pending,
        })
    }
}

impl Backend for SimBackend {
    async fn propose_as(&self, request: Request, principal: Principal) -> Result<Response, ApiError> {
        match self.ask(|number| ClientRequest::Propose(number, request, principal)).await? {
            Reply::Applied(response) => Ok(response),
            Reply::Serve => panic!("a proposal was answered as a read"),
        }
    }

    fn jittered_timer(&self, period: Duration) -> Timer {
        let time = self.0.time.clone();
        let at = time.us() + Micros::try_from(period.as_micros()).expect("the period is short");
        time.wake(at);
        Box::pin(poll_fn(move |_| if time.us() >= at { Poll::Ready(()) } else { Poll::Pending }))
    }

    fn auth_enabled(&self) -> bool {
        SimBackend::state(self).auth().enabled
    }

    fn size_bytes(&self) -> u64 {
        SimBackend::state(self).kv().size_bytes()
    }

    async fn read_index(&self) -> Result<(), ApiError> {
        self.ask(ClientRequest::Read).await.map(drop)
    }

    fn state(&self) -> impl Deref<Target = StateMachine> {
        SimBackend::state(self)
    }

    fn status(&self) -> NodeStatus {
        // Simulated clients only use the field that tells whether the member votes.
        NodeStatus {
            id: self.0.id,
            cluster_id: CLUSTER,
            role: Role::Follower,
            term: Term::ZERO,
            leader: None,
            committed: LogIndex::ZERO,
            applied: SimBackend::state(self).applied(),
            is_learner: false,
        }
    }

    fn roster(&self) -> Arc<Roster> {
        Arc::new(SimBackend::state(self).roster().clone())
    }

    fn connected_since(&self, _: NodeId) -> Option<Instant> {
        None
    }

    async fn membership_becomes(
        &self,
        _: impl Fn(&Membership) -> bool + Send + Sync,
    ) -> Result<(), ApiError> {
        Err(ApiError::Unimplemented("the simulation changes no membership"))
    }

    async fn has_caught_up(&self, _: NodeId) -> Result<bool, ApiError> {
        Err(ApiError::Unimplemented("the simulation changes no membership"))
    }

    fn hub(&self) -> &Arc<Hub> {
        &self.0.hub
    }

    fn leader(&self) -> watch::Receiver<Option<NodeId>> {
        self.0.leader.subscribe()
    }

    async fn lease_times(&self, ids: Vec<i64>, renew: bool) -> Result<Vec<Option<LeaseTime>>, ApiError> {
        server::replica::office::times(self, &ids, renew).await
    }

    async fn move_leader(&self, _: NodeId) -> Result<(), ApiError> {
        Err(ApiError::Unimplemented("the simulation's clients move no leader"))
    }
}

impl Office for SimBackend {
    fn leading(&self) -> Option<Term> {
        let term = self.0.leading.load(Relaxed);
        (term != 0).then_some(Term(term))
    }

    fn expire_max(&self) -> usize {
        self.0.expire_max
    }

    fn now(&self) -> Instant {
        self.0.time.instant()
    }

    fn in_office<T>(&self, term: Term, act: impl FnOnce(&mut Lessor) -> T) -> T {
        let mut lessor = self.0.lessor.lock().unwrap_or_else(PoisonError::into_inner);
        if lessor.term() != Some(term.0) {
            lessor.promote(term.0, SimBackend::state(self).leases(), self.now());
        }
        act(&mut lessor)
    }

    fn lessor<T>(&self, act: impl FnOnce(&mut Lessor) -> T) -> T {
        act(&mut self.0.lessor.lock().unwrap_or_else(PoisonError::into_inner))
    }

    async fn confirm(&self) -> Result<(), ApiError> {
        self.with_timeout(self.read_index()).await
    }

    async fn replicate(&self, request: Request) -> Result<(), ApiError> {
        // The queue of a real member may be full at any time.
        if self.number().is_multiple_of(FULL_ONE_IN) {
            return Err(ApiError::TooManyRequests);
        }
        self.propose(request).await.map(drop)
    }

    async fn pause(&self) -> Result<(), ApiError> {
        self.wait_until(self.0.time.us() + TICK_US, || None).await.unwrap_or(Ok(()))
    }

    async fn leader_elsewhere(&self) -> Result<Option<NodeId>, ApiError> {
        let known = || *self.0.leader.borrow();
        let known = self.wait_until(self.0.time.us() + LEADERLESS_US, || known().map(Ok)).await;
        let leader = known.unwrap_or(Err(ApiError::NoLeader))?;
        Ok(Some(leader).filter(|leader| *leader != self.0.id))
    }

    async fn ask(&self, leader: NodeId, query: LeaseQuery) -> Option<LeaseAnswer> {
        let number = self.number();
        let tag = Tag { epoch: self.0.epoch, number };
        self.send(leader, PeerMessage::LeaseQuery { tag, query: query.encode_to_vec().into() });
        let answer = || self.pending().leases.remove(&number).map(Ok);
        self.wait_until(self.0.time.us() + ASK_US, answer).await?.ok()
    }
}

impl SimBackend {
    /// Applies the request timeout, as a real member does.
    async fn with_timeout<T>(
        &self,
        request: impl Future<Output = Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        let deadline = self.0.time.us() + self.0.request_us;
        self.0.time.wake(deadline);
        let mut request = pin!(request);
        poll_fn(|cx| match request.as_mut().poll(cx) {
            Poll::Pending if self.0.time.us() >= deadline => Poll::Ready(Err(ApiError::Timeout)),
            answer => answer,
        })
        .await
    }

    /// Waits for a condition until time `at`, and then returns `None`. Fails if the member stops.
    async fn wait_until<T>(
        &self,
        at: Micros,
        mut there: impl FnMut() -> Option<Result<T, ApiError>>,
    ) -> Option<Result<T, ApiError>> {
        self.0.time.wake(at);
        poll_fn(move |_| {
            if let Some(there) = there() {
                return Poll::Ready(Some(there));
            }
            if self.is_stopped() {
                return Poll::Ready(Some(Err(ApiError::Stopped)));
            }
            if self.0.time.us() >= at { Poll::Ready(None) } else { Poll::Pending }
        })
        .await
    }
}
