//! Revokes expired leases, writes checkpoints, renews leases, and asks the leader about them.

use crate::error::ApiError;
use crate::lease::{BatchNumber, LeaseTime, Lessor, Outdated, Renewal};
use crate::proto::internal::command::Request;
use crate::proto::internal::{LeaseAnswer, LeaseCheckpoints, LeaseExpire, LeaseQuery, LeaseTime as WireTime};
use futures_util::future::{Either, select};
use raft::rare;
use raft::types::{LogIndex, NodeId, Term};
use std::future::Future;
use std::pin::pin;
use std::time::{Duration, Instant};

/// The functions of a member that the lease code needs.
pub(crate) trait Office: Sync {
    /// The term that this member leads, as far as it knows.
    fn leading(&self) -> Option<Term>;

    /// Maximum number of leases that one command revokes, or writes checkpoints of.
    fn expire_max(&self) -> usize;

    /// The last entry whose changes of leases the lessor has noted.
    fn applied(&self) -> LogIndex;

    /// A monotonic clock.
    fn now(&self) -> Instant;

    /// Calls `act` with the lessor of `term`, which this member leads. The lessor is initialised for the term if
    /// necessary.
    fn in_office<T>(&self, term: Term, act: impl FnOnce(&mut Lessor) -> T) -> T;

    /// Calls `act` with the lessor in its current state.
    fn lessor<T>(&self, act: impl FnOnce(&mut Lessor) -> T) -> T;

    /// Returns once a majority has confirmed that this member still led after the call.
    fn confirm(&self) -> impl Future<Output = Result<(), ApiError>> + Send;

    /// Replicates a command on behalf of the server, without the timeout and the size limit of clients' requests. May never
    /// return if this member loses its leadership.
    fn replicate(&self, request: Request) -> impl Future<Output = Result<(), ApiError>> + Send;

    /// Waits for a moment.
    ///
    /// # Errors
    /// [`ApiError::Stopped`].
    fn pause(&self) -> impl Future<Output = Result<(), ApiError>> + Send;

    /// Waits until a leader is known. Returns it, or `None` if it is this member.
    ///
    /// # Errors
    /// [`ApiError::NoLeader`] if there is no leader for too long, [`ApiError::Stopped`].
    fn leader_elsewhere(&self) -> impl Future<Output = Result<Option<NodeId>, ApiError>> + Send;

    /// Sends a question to a member. Returns `None` if it does not answer in time.
    fn ask(&self, leader: NodeId, query: LeaseQuery) -> impl Future<Output = Option<LeaseAnswer>> + Send;
}

/// Leases that have expired and are to be revoked.
#[derive(Debug)]
#[must_use = "nobody can renew them until they are ended or given back"]
pub(crate) struct Expired {
    term: Term,
    ids: Vec<i64>,
}

/// Returns the expired leases, if this member leads; `None` if there are none. Must be called again only after the
/// previous ones have been [revoked](Expired::end).
pub(crate) fn expired<O: Office>(office: &O) -> Option<Expired> {
    let Some(term) = office.leading() else {
        office.lessor(Lessor::demote);
        return None;
    };
    let now = office.now();
    let ids = office.in_office(term, |lessor| lessor.take_expired(now, office.expire_max()));
    (!ids.is_empty()).then_some(Expired { term, ids })
}

impl Expired {
    /// Revokes the leases.
    pub(crate) async fn end<O: Office>(self, office: &O) {
        let Expired { term, mut ids } = self;
        while !ids.is_empty() {
            let expire = LeaseExpire { term: term.0, ids: ids.clone() };
            // No timeout: a leader either refuses the command or appends it. Until then the leases must neither be
            // renewed nor be revoked by a second command, which could hit new leases with the same ids.
            match replicate_in(office, term, Request::LeaseExpire(expire)).await {
                Ok(()) => tracing::debug!(leases = ids.len(), "leases ran out"),
                // The outcome is unknown. The next leader restarts the leases that are left.
                Err(ApiError::LeaderChanged | ApiError::Stopped | ApiError::Timeout) => return,
                // The command was refused.
                Err(_) => return office.lessor(|lessor| lessor.give_back(&ids)),
            }
            // There may be more expired leases than one command can revoke.
            let full = ids.len() == office.expire_max() && office.leading() == Some(term);
            let now = office.now();
            ids = if full {
                office.in_office(term, |lessor| lessor.take_expired(now, office.expire_max()))
            } else {
                Vec::new()
            };
            rare!(ExpiryInBatches if !ids.is_empty());
            planted!(SecondExpiryLost => return);
        }
    }
}

/// Writes the checkpoints that are due, if this member leads. Must be called again only after it has returned.
pub(crate) async fn write_checkpoints<O: Office>(office: &O) {
    while let Some(term) = office.leading() {
        let applied = office.applied().0;
        let now = office.now();
        let max = office.expire_max();
        let checkpoints = office.in_office(term, |lessor| lessor.begin_batch(term.0, now, max));
        let count = checkpoints.len();
        if count == 0 {
            return;
        }
        let command = LeaseCheckpoints { term: term.0, applied, checkpoints, withdrawn: Vec::new() };
        let outcome = replicate_in(office, term, Request::LeaseCheckpoints(command)).await;
        office.lessor(|lessor| lessor.end_batch(term.0));
        // A missing checkpoint only extends a lease, and a later one makes up for it.
        if outcome.is_err() || count < max {
            return;
        }
    }
}

/// Withdraws the checkpoints of renewed leases. Returns whether that is committed.
async fn withdraw<O: Office>(office: &O, term: Term, checkpoints: &[(i64, BatchNumber)]) -> bool {
    let withdrawn = checkpoints.iter().map(|(id, _)| *id).collect();
    let command = LeaseCheckpoints { term: term.0, withdrawn, ..LeaseCheckpoints::default() };
    let is_committed = replicate_in(office, term, Request::LeaseCheckpoints(command)).await.is_ok();
    if is_committed {
        office.lessor(|lessor| lessor.note_withdrawn(term.0, checkpoints));
    }
    is_committed
}

/// Replicates a command, and waits for its outcome while this member leads `term`.
async fn replicate_in<O: Office>(office: &O, term: Term, request: Request) -> Result<(), ApiError> {
    match select(pin!(office.replicate(request)), pin!(term_ends(office, term))).await {
        Either::Left((outcome, _)) => outcome,
        Either::Right(_) => Err(ApiError::LeaderChanged),
    }
}

/// Returns once this member no longer leads `term`, or stops.
async fn term_ends<O: Office>(office: &O, term: Term) {
    while office.leading() == Some(term) && office.pause().await.is_ok() {}
}

/// Answers a peer's question about leases.
pub(crate) async fn answer<O: Office>(office: &O, query: LeaseQuery) -> LeaseAnswer {
    let LeaseQuery { renew, ids } = query;
    let times = match office.leading() {
        Some(term) => times_here(office, term, &ids, renew).await.ok().flatten(),
        None => None,
    };
    let wire = |time: Option<LeaseTime>| {
        time.map_or_else(WireTime::default, |time| WireTime {
            granted_ttl_s: time.granted_ttl_s,
            remaining_ms: i64::try_from(time.remaining.as_millis()).unwrap_or(i64::MAX),
        })
    };
    LeaseAnswer { leads: times.is_some(), leases: times.unwrap_or_default().into_iter().map(wire).collect() }
}

/// Returns the remaining time of leases; see `Backend::lease_times`. Retries until the caller stops waiting.
///
/// # Errors
/// As for `Backend::lease_times`.
pub(crate) async fn times<O: Office>(
    office: &O,
    ids: &[i64],
    renew: bool,
) -> Result<Vec<Option<LeaseTime>>, ApiError> {
    loop {
        let times = match office.leading() {
            Some(term) => times_here(office, term, ids, renew).await?,
            None => match office.leader_elsewhere().await? {
                Some(leader) => times_of(office, leader, ids, renew).await,
                None => None,
            },
        };
        if let Some(times) = times {
            return Ok(times);
        }
        office.pause().await?;
    }
}

/// Reads the times on this member, as the leader of `term`. Returns `None` if the member no longer leads it.
async fn times_here<O: Office>(
    office: &O,
    term: Term,
    ids: &[i64],
    renew: bool,
) -> Result<Option<Vec<Option<LeaseTime>>>, ApiError> {
    // A majority must confirm the leadership after the question arrived. If this member had lost it in between, it
    // could not lead the same term again.
    if !planted!(RenewedUnconfirmed) {
        office.confirm().await?;
    }
    let mut times = vec![None; ids.len()];
    let mut open: Vec<usize> = (0..ids.len()).collect();
    loop {
        if office.leading() != Some(term) {
            return Ok(None);
        }
        let now = office.now();
        // The positions of the leases whose checkpoints must be withdrawn, and those checkpoints.
        let mut checkpointed = Vec::new();
        let mut outdated = Vec::new();
        let leads = office.in_office(term, |lessor| {
            for at in std::mem::take(&mut open) {
                let id = ids[at];
                planted!(FirstRenewalOnly if at > 0 => let renew = false);
                if renew {
                    match lessor.renew(term.0, id, now) {
                        Renewal::NotLeader => return false,
                        Renewal::Unknown | Renewal::Renewed { .. } => {}
                        // A command about the lease is in flight, and will probably be applied in a moment.
                        Renewal::Ending | Renewal::Checkpointed(Outdated::InFlight) => open.push(at),
                        Renewal::Checkpointed(Outdated::Written(batch)) => {
                            checkpointed.push(at);
                            outdated.push((id, batch));
                        }
                    }
                }
                times[at] = lessor
                    .remaining(id, now)
                    .map(|(granted_ttl_s, remaining)| LeaseTime { granted_ttl_s, remaining });
            }
            true
        });
        if !leads {
            return Ok(None);
        }
        // Checkpoints that are written meanwhile include this renewal.
        if !outdated.is_empty() && !withdraw(office, term, &outdated).await {
            open.extend(checkpointed);
        }
        if open.is_empty() {
            return Ok(Some(times));
        }
        office.pause().await?;
    }
}

/// Asks the leader. Returns `None` if it does not answer in time or does not lead.
async fn times_of<O: Office>(
    office: &O,
    leader: NodeId,
    ids: &[i64],
    renew: bool,
) -> Option<Vec<Option<LeaseTime>>> {
    planted!(TimeToLiveRenews => let renew = true);
    let answer = office.ask(leader, LeaseQuery { renew, ids: ids.to_vec() }).await?;
    planted!(FollowerNeverRenews if renew => return None);
    if !answer.leads || answer.leases.len() != ids.len() {
        return None;
    }
    let time = |time: WireTime| {
        (time.granted_ttl_s != 0).then(|| LeaseTime {
            granted_ttl_s: time.granted_ttl_s,
            remaining: Duration::from_millis(u64::try_from(time.remaining_ms).unwrap_or(0)),
        })
    };
    Some(answer.leases.into_iter().map(time).collect())
}
