//! A single node in memory that applies requests at once, for tests and as a reference.
//!
//! It has no log, no disk and no other members. Errors can be injected, and leases expire only when the test advances
//! the time.

use crate::auth::Principal;
use crate::backend::{Backend, LeaseTime, NodeStatus};
use crate::cluster::{Member, Roster};
use crate::error::ApiError;
use crate::lease::{Lessor, Renewal};
use crate::proto::internal::command::Request;
use crate::proto::internal::{Command, LeaseExpire};
use crate::replica::command;
use crate::state_machine::{Outcome, Response, StateMachine};
use crate::watch::Hub;
use parking_lot::{Mutex, RwLock};
use prost::Message as _;
use raft::types::{LogIndex, Membership, NodeId, Role, Term};
use std::collections::VecDeque;
use std::ops::Deref;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// Id of the only member.
pub(crate) const MEMBER: NodeId = NodeId(0x8e9e_05c5_2164_694d);
/// Id of its cluster.
pub(crate) const CLUSTER_ID: u64 = 0xcdf8_1818_1818_1818;
/// Its term.
const TERM: u64 = 2;
/// Interval at which the leases are checked while time is advanced.
const SCAN: Duration = Duration::from_millis(500);

/// A store without a cluster. A clone is another handle to the same store.
#[derive(Clone, Debug)]
pub struct Fake(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    state: RwLock<StateMachine>,
    injected: Mutex<InjectedErrors>,
    hub: Arc<Hub>,
    leader: watch::Sender<Option<NodeId>>,
    clock: Mutex<Clock>,
}

/// Injected errors.
#[derive(Debug, Default)]
struct InjectedErrors {
    leaderless: bool,
    proposals: VecDeque<ApiError>,
}

/// The clock of the leases, which advances only on request.
#[derive(Debug)]
struct Clock {
    now: Instant,
    lessor: Lessor,
}

impl Fake {
    /// Creates an empty store at revision 1.
    pub fn new() -> Fake {
        let own = Member {
            name: "default".into(),
            peer_urls: vec!["http://127.0.0.1:2380".into()],
            client_urls: vec!["http://127.0.0.1:2379".into()],
            is_learner: false,
        };
        let roster = Roster { members: [(MEMBER, own)].into(), ..Roster::default() };
        let state = StateMachine::of_new_cluster(roster);
        let mut clock = Clock { now: Instant::now(), lessor: Lessor::default() };
        clock.lessor.promote(TERM, state.leases(), clock.now);
        Fake(Arc::new(Inner {
            hub: Arc::new(Hub::new(state.kv().revision())),
            state: RwLock::new(state),
            injected: Mutex::default(),
            leader: watch::Sender::new(Some(MEMBER)),
            clock: Mutex::new(clock),
        }))
    }

    /// Removes or restores the leader. Without a leader, proposals and linearizable reads fail.
    #[cfg(test)]
    pub(crate) fn set_leaderless(&self, leaderless: bool) {
        self.0.injected.lock().leaderless = leaderless;
        self.0.leader.send_replace((!leaderless).then_some(MEMBER));
    }

    /// Makes the next proposal fail without applying it. Several calls queue up.
    #[cfg(test)]
    pub(crate) fn fail_next_proposal(&self, error: ApiError) {
        self.0.injected.lock().proposals.push_back(error);
    }

    /// Replaces the state by an empty one, like an image from the leader replaces a member's state.
    #[cfg(test)]
    pub(crate) fn replace_state(&self) {
        *self.0.state.write() = StateMachine::new();
    }

    /// Advances the leases' clock and revokes the leases that expire.
    pub fn pass(&self, time: Duration) {
        let mut left = time;
        while !left.is_zero() {
            let step = left.min(SCAN);
            left -= step;
            let mut clock = self.0.clock.lock();
            clock.now += step;
            let now = clock.now;
            let ids = clock.lessor.take_expired(now, usize::MAX);
            drop(clock);
            if !ids.is_empty() {
                // The result does not matter: the leases are gone.
                let _ = self.apply(Request::LeaseExpire(LeaseExpire { term: TERM, ids }), Principal::Server);
            }
        }
    }

    fn apply(&self, request: Request, principal: Principal) -> Outcome {
        // As through a log, so that the state shares no buffer with the request.
        let encoded = command(request, principal).encode_to_vec();
        let command = Command::decode(&encoded[..]).map_err(|_| ApiError::Timeout)?;
        let mut state = self.0.state.write();
        state.record_events(self.0.hub.is_watched());
        let index = state.applied().next();
        let outcome = state.apply(index, &command);
        let news = state.take_effects();
        let mut clock = self.0.clock.lock();
        let now = clock.now;
        clock.lessor.note(&news.leases, now);
        drop(clock);
        // The state is still locked, so that the hub receives the revisions in order.
        self.0.hub.publish(state.kv().revision(), news.events);
        self.0.hub.pass_on();
        state.scrub(usize::MAX);
        outcome
    }
}

impl Default for Fake {
    fn default() -> Fake {
        Fake::new()
    }
}

impl Backend for Fake {
    async fn propose_as(&self, request: Request, principal: Principal) -> Result<Response, ApiError> {
        self.read_index().await?;
        if let Some(error) = self.0.injected.lock().proposals.pop_front() {
            return Err(error);
        }
        self.apply(request, principal)
    }

    fn auth_enabled(&self) -> bool {
        self.0.state.read().auth().enabled
    }

    fn size_bytes(&self) -> u64 {
        self.0.state.read().kv().size_bytes()
    }

    async fn read_index(&self) -> Result<(), ApiError> {
        if self.0.injected.lock().leaderless { Err(ApiError::NoLeader) } else { Ok(()) }
    }

    fn state(&self) -> impl Deref<Target = StateMachine> {
        self.0.state.read()
    }

    fn status(&self) -> NodeStatus {
        let applied: LogIndex = self.0.state.read().applied();
        let leaderless = self.0.injected.lock().leaderless;
        NodeStatus {
            id: MEMBER,
            cluster_id: CLUSTER_ID,
            role: if leaderless { Role::Follower } else { Role::Leader },
            term: Term(TERM),
            leader: (!leaderless).then_some(MEMBER),
            committed: applied,
            applied,
            is_learner: false,
        }
    }

    fn roster(&self) -> Arc<Roster> {
        Arc::new(self.0.state.read().roster().clone())
    }

    /// There are no other members.
    fn connected_since(&self, _: NodeId) -> Option<Instant> {
        None
    }

    async fn membership_becomes(
        &self,
        _: impl Fn(&Membership) -> bool + Send + Sync,
    ) -> Result<(), ApiError> {
        Ok(())
    }

    async fn has_caught_up(&self, _: NodeId) -> Result<bool, ApiError> {
        Ok(false)
    }

    fn hub(&self) -> &Arc<Hub> {
        &self.0.hub
    }

    fn leader(&self) -> watch::Receiver<Option<NodeId>> {
        self.0.leader.subscribe()
    }

    async fn lease_times(&self, ids: Vec<i64>, renew: bool) -> Result<Vec<Option<LeaseTime>>, ApiError> {
        self.read_index().await?;
        let mut clock = self.0.clock.lock();
        let now = clock.now;
        let times = ids.into_iter().map(|id| {
            if renew && clock.lessor.renew(TERM, id, now) == Renewal::Unknown {
                return None;
            }
            let (granted_ttl_s, remaining) = clock.lessor.remaining(id, now)?;
            Some(LeaseTime { granted_ttl_s, remaining })
        });
        Ok(times.collect())
    }

    async fn move_leader(&self, to: NodeId) -> Result<(), ApiError> {
        if to == MEMBER { Ok(()) } else { Err(ApiError::BadLeaderTransferee) }
    }
}
