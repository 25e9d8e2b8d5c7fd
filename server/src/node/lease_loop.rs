//! The thread that checks leases for expiry and answers questions about them.
//!
//! On the leader, it checks every 100 ms which leases have expired, and proposes their revocation in batches, one at a
//! time. It writes checkpoints in the same way.
//! Reading the remaining time of a lease and renewing it always involve the leader: directly if this member
//! leads, otherwise by a message to the leader.

use super::announce;
use super::handle::Node;
use super::peers::{QUEUED_BYTES_MAX, QUEUED_BYTES_MIN};
use super::queue::Wake;
use super::shared::Event;
use super::shared_leases::{LeaseQuestion, SharedLeases};
use crate::auth::Principal;
use crate::backend::{Backend as _, LeaseTime};
use crate::error::ApiError;
use crate::lease::Lessor;
use crate::proto::internal::command::Request;
use crate::proto::internal::{LeaseAnswer, LeaseQuery};
use crate::replica::office::{self, Office};
use crate::replica::{Outgoing, PeerMessage, Tag};
use crate::runtime::{self, sleep, timeout};
use bytes::Bytes;
use prost::Message as _;
use raft::types::{LogIndex, NodeId, Term};
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, oneshot};

/// Interval at which leases are checked for expiry.
const SCAN_INTERVAL: Duration = Duration::from_millis(100);
/// Pause before a question is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// Answers peers, revokes expired leases and announces this member, until the node stops.
pub(super) async fn run(node: Node, mut questions: mpsc::Receiver<LeaseQuestion>) {
    let mut stopped = node.0.leases.stopped.subscribe();
    let answer_peers = async {
        while let Some(question) = questions.recv().await {
            let node = node.clone();
            runtime::spawn(async move { answer(&node, question).await });
        }
    };
    let revoke_expired = async {
        loop {
            sleep(SCAN_INTERVAL).await;
            if let Some(expired) = office::expired(&node) {
                expired.end(&node).await;
            }
        }
    };
    let write_checkpoints = async {
        loop {
            // A new leader must repeat the inherited checkpoints before its own term ends.
            timeout(SCAN_INTERVAL, node.0.leases.term_begun.notified()).await;
            office::write_checkpoints(&node).await;
        }
    };
    tokio::select! {
        biased;
        _ = stopped.wait_for(|stopped| *stopped) => {}
        () = revoke_expired => {}
        () = answer_peers => {}
        () = write_checkpoints => {}
        () = announce::run(&node) => {}
    }
}

/// Answers a question of a peer.
async fn answer(node: &Node, LeaseQuestion { from, tag, query }: LeaseQuestion) {
    let Ok(query) = LeaseQuery::decode(query) else {
        tracing::warn!(peer = %from, "a question about leases cannot be read");
        return;
    };
    let renew = query.renew;
    let answer = office::answer(node, query).await;
    if renew && answer.leads {
        let renewed = answer.leases.iter().filter(|time| time.granted_ttl_s != 0);
        node.0.metrics.leases_renewed.add(renewed.count() as u64);
    }
    let message = PeerMessage::LeaseAnswer { tag, answer: answer.encode_to_vec().into() };
    node.0.events.push(Event::Send(Outgoing { to: from, message }));
}

/// See [`Backend::lease_times`](crate::backend::Backend::lease_times).
pub(super) async fn lease_times(
    node: &Node,
    ids: Vec<i64>,
    renew: bool,
) -> Result<Vec<Option<LeaseTime>>, ApiError> {
    let lookup = timeout(node.0.options.request_timeout, office::times(node, &ids, renew));
    let times = lookup.await.unwrap_or(Err(ApiError::Timeout))?;
    // If another member leads, that member counts the renewals.
    if renew && node.0.status.leading().is_some() {
        node.0.metrics.leases_renewed.add(times.iter().flatten().count() as u64);
    }
    Ok(times)
}

impl Office for Node {
    fn leading(&self) -> Option<Term> {
        self.0.status.leading()
    }

    fn expire_max(&self) -> usize {
        self.0.tuning.expire_max
    }

    fn applied(&self) -> LogIndex {
        self.0.status.applied()
    }

    fn now(&self) -> Instant {
        runtime::now()
    }

    fn in_office<T>(&self, term: Term, act: impl FnOnce(&mut Lessor) -> T) -> T {
        let shared = &self.0;
        let mut lessor = shared.leases.lessor.lock();
        // A caller that was delayed may name a past term. The timers of the current one must survive that.
        if lessor.term() < Some(term.0) {
            // The lessor is locked, so changes that are applied from now on are recorded after the promotion.
            let state = shared.state.read();
            lessor.promote(term.0, state.leases(), runtime::now());
            tracing::info!(node = %shared.options.id, term = term.0, leases = state.leases().len(), "keeps the time of leases");
        }
        if shared.tuning.lease_checkpoints && !lessor.has_inherited() {
            let state = shared.state.read();
            if state.begun_term().map(|begun| begun.0) == lessor.term() {
                lessor.inherit(state.leases(), runtime::now());
            }
        }
        act(&mut lessor)
    }

    fn lessor<T>(&self, act: impl FnOnce(&mut Lessor) -> T) -> T {
        act(&mut self.0.leases.lessor.lock())
    }

    async fn confirm(&self) -> Result<(), ApiError> {
        self.read_index().await
    }

    async fn replicate(&self, request: Request) -> Result<(), ApiError> {
        let expired = if let Request::LeaseExpire(expire) = &request { expire.ids.len() } else { 0 };
        self.propose_within(request, Principal::Server, usize::MAX, Duration::MAX).await?;
        self.0.metrics.leases_expired.add(expired as u64);
        Ok(())
    }

    async fn pause(&self) -> Result<(), ApiError> {
        if *self.0.leases.stopped.borrow() {
            return Err(ApiError::Stopped);
        }
        sleep(RETRY_PAUSE).await;
        Ok(())
    }

    async fn leader_elsewhere(&self) -> Result<Option<NodeId>, ApiError> {
        let mut leader = self.0.leader.subscribe();
        let wait = 2 * self.0.options.election;
        let known = match timeout(wait, leader.wait_for(Option::is_some)).await {
            Some(Ok(known)) => *known,
            Some(Err(_)) => return Err(ApiError::Stopped),
            None => return Err(ApiError::NoLeader),
        };
        Ok(known.filter(|leader| *leader != self.0.options.id))
    }

    async fn ask(&self, leader: NodeId, query: LeaseQuery) -> Option<LeaseAnswer> {
        let shared = &self.0;
        let number = self.number();
        let (sender, receiver) = oneshot::channel();
        shared.leases.waiting.lock().insert(number, sender);
        let _guard = QuestionGuard { leases: &shared.leases, number };
        let query = Bytes::from(query.encode_to_vec());
        let weight = query.len() + QUEUED_BYTES_MIN;
        let message = PeerMessage::LeaseQuery { tag: Tag { epoch: shared.epoch, number }, query };
        let send = Event::Send(Outgoing { to: leader, message });
        shared.events.offer(send, weight, QUEUED_BYTES_MAX, Wake::Now).ok()?;
        timeout(shared.options.election, receiver).await?.ok()
    }
}

/// Removes a question's waiter if the caller stops waiting.
struct QuestionGuard<'a> {
    leases: &'a SharedLeases,
    number: u64,
}

impl Drop for QuestionGuard<'_> {
    fn drop(&mut self) {
        self.leases.waiting.lock().remove(&self.number);
    }
}
