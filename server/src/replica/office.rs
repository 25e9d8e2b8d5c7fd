//! Revokes expired leases, renews leases, and asks the leader about them. Written against the trait [`Office`], so that
//! the node and the simulator run the same code.

use crate::error::ApiError;
use crate::lease::{LeaseTime, Lessor, Renewal};
use crate::proto::internal::command::Request;
use crate::proto::internal::{LeaseAnswer, LeaseExpire, LeaseQuery, LeaseTime as WireTime};
use futures_util::future::{Either, select};
use raft::rare;
use raft::types::{NodeId, Term};
use std::future::Future;
use std::pin::pin;
use std::time::{Duration, Instant};

/// The functions of a member that the lease code needs.
pub trait Office: Sync {
    /// The term that this member leads, as far as it knows.
    fn leading(&self) -> Option<Term>;

    /// Maximum number of leases that one command revokes.
    fn expire_max(&self) -> usize {
        512
    }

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
pub struct Expired {
    term: Term,
    ids: Vec<i64>,
}

/// Returns the expired leases, if this member leads; `None` if there are none. Must be called again only after the
/// previous ones have been [revoked](Expired::end).
pub fn expired<O: Office>(office: &O) -> Option<Expired> {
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
    pub async fn end<O: Office>(self, office: &O) {
        let Expired { term, mut ids } = self;
        while !ids.is_empty() {
            let expire = LeaseExpire { term: term.0, ids: ids.clone() };
            // No timeout: a leader either refuses the command or appends it. Until then the leases must neither be
            // renewed nor be revoked by a second command, which could hit new leases with the same ids.
            let revocation = office.replicate(Request::LeaseExpire(expire));
            let outcome = match select(pin!(revocation), pin!(term_ends(office, term))).await {
                Either::Left((outcome, _)) => outcome,
                Either::Right(_) => Err(ApiError::LeaderChanged),
            };
            match outcome {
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

/// Returns once this member no longer leads `term`, or stops.
async fn term_ends<O: Office>(office: &O, term: Term) {
    while office.leading() == Some(term) && office.pause().await.is_ok() {}
}

/// Answers a peer's question about leases.
pub async fn answer<O: Office>(office: &O, query: LeaseQuery) -> LeaseAnswer {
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
pub async fn times<O: Office>(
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
    let mut ending: Vec<usize> = (0..ids.len()).collect();
    loop {
        if office.leading() != Some(term) {
            return Ok(None);
        }
        let now = office.now();
        let still_ending = office.in_office(term, |lessor| {
            let mut still_ending = Vec::new();
            for at in std::mem::take(&mut ending) {
                let id = ids[at];
                planted!(FirstRenewalOnly if at > 0 => let renew = false);
                if renew {
                    match lessor.renew(term.0, id, now) {
                        Renewal::NotLeader => return None,
                        Renewal::Unknown | Renewal::Renewed { .. } => {}
                        Renewal::Ending => still_ending.push(at),
                    }
                }
                times[at] = lessor
                    .remaining(id, now)
                    .map(|(granted_ttl_s, remaining)| LeaseTime { granted_ttl_s, remaining });
            }
            Some(still_ending)
        });
        match still_ending {
            None => return Ok(None),
            Some(none) if none.is_empty() => return Ok(Some(times)),
            // These leases have expired and are being revoked, so they will probably be gone in a moment.
            Some(some) => ending = some,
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
