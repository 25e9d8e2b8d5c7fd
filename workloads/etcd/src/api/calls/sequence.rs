//! Sends the calls of a turn, and records them.

use super::draw::log_in_as_root;
use super::episode::Episode;
use super::knowledge::Knowledge;
use super::messages::{decode, encode, method};
use super::stream::Stream;
use crate::driver::{Answer, Certainty, Client, Credentials, DriverError};
use crate::{Scope, Space};
use bytes::Bytes;
use checker::calls::{Call, Caller, Failure, Turn};
use generator::{Purpose, rng};
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::ops::RangeInclusive;
use std::time::Duration;

const STEPS: RangeInclusive<u32> = 2..=8;
/// Time after which a call counts as waiting, and the call that releases it is sent.
const PATIENCE: Duration = Duration::from_millis(60);
/// Number of writes of unknown outcome after which only restoring ones may concern the whole cluster. No time is long
/// enough to rule out that such a write still takes effect.
const GLOBAL_DOUBTS_MAX: u32 = 5;
/// With a quota to fill, one turn of this many ends with ballast.
const BALLAST_ONE_IN: u32 = 12;
/// Upper bound of the space that any other write takes, in bytes.
const WRITE_BYTES_MAX: u64 = 400;

pub(super) struct Sequence {
    space: Space,
    scope: Scope,
    rng: ChaCha8Rng,
    episode: Option<Episode>,
    knowledge: Knowledge,
    global_doubts: u32,
    writes: u64,
    /// Whether ballast has an unknown outcome. A second one in flight could fill the store beyond its quota.
    is_ballast_in_doubt: bool,
    /// Whether a final turn has begun, or the writes have used up their part of the quota. Later turns only read.
    is_closed: bool,
    turns: u64,
    /// The turns that no operation has returned yet. The last one is in progress.
    unreported: Vec<Turn>,
    stream: Stream,
}

impl Sequence {
    pub(super) fn new(space: Space, seed: u64, scope: Scope) -> Sequence {
        Sequence {
            space,
            scope,
            rng: rng(seed, Purpose::Workload("api calls")),
            episode: None,
            knowledge: Knowledge::default(),
            global_doubts: 0,
            writes: 0,
            is_ballast_in_doubt: false,
            is_closed: false,
            turns: 0,
            unreported: Vec::new(),
            stream: Stream::default(),
        }
    }

    /// Fails if the member did not serve the turn. Its calls are then returned with the next one.
    pub(super) async fn take_turn(
        &mut self,
        client: &mut Client,
        is_final: bool,
    ) -> Result<Vec<Turn>, DriverError> {
        self.is_closed |=
            is_final || (1..=3 * WRITE_BYTES_MAX * self.writes).contains(&self.scope.quota_bytes);
        let now = client.clock().now();
        if self.episode.as_ref().is_none_or(|episode| episode.is_over(now, self.is_closed)) {
            let number = self.episode.as_ref().map_or(0, |episode| episode.number + 1);
            self.episode = Some(Episode::new(&self.space, number, self.scope, self.rng.random(), now));
            self.knowledge.begin_episode();
        }
        let (episode, first) = (self.episode().number, self.episode().read_keys());
        self.unreported.push(Turn { number: self.turns, episode, scope: self.scope, calls: Vec::new() });
        self.turns += 1;
        self.exchange(first, None, client).await?;
        let served = match (is_final, self.is_closed) {
            (true, _) => self.conclude(client).await,
            (false, true) => Ok(()),
            // The error is recorded, and the member has served the first call.
            (false, false) => self.take_steps(client).await.or(Ok(())),
        };
        self.stream = Stream::default();
        served.map(|()| std::mem::take(&mut self.unreported))
    }

    fn episode(&mut self) -> &mut Episode {
        self.episode.as_mut().expect("a turn begins with an episode")
    }

    async fn take_steps(&mut self, client: &mut Client) -> Result<(), DriverError> {
        for _ in 0..self.rng.random_range(STEPS) {
            let may_affect_all = self.global_doubts < GLOBAL_DOUBTS_MAX;
            let step = self.episode.as_mut().and_then(|it| it.next_step(&self.knowledge, may_affect_all));
            self.exchange_all(step.unwrap_or_default(), client).await?;
        }
        let ballast = self.draw_ballast();
        self.exchange_all(ballast.into_iter().collect(), client).await
    }

    /// Puts three fifths of the quota, at times.
    fn draw_ballast(&mut self) -> Option<Call> {
        // A refusal raises an alarm for the member, whose id the check takes from a header.
        let is_member_known = self.unreported.last()?.calls[0].response.is_some();
        let is_possible =
            is_member_known && !self.is_ballast_in_doubt && self.global_doubts < GLOBAL_DOUBTS_MAX;
        (self.scope.quota_bytes > 0 && is_possible && self.rng.random_ratio(1, BALLAST_ONE_IN)).then(|| {
            let value = format!("*{}", self.scope.quota_bytes / 5 * 3);
            Call::new("Put", json!({ "key": self.space.key("ballast"), "value": value }))
        })
    }

    async fn conclude(&mut self, client: &mut Client) -> Result<(), DriverError> {
        let reads = self.episode().read_all();
        self.exchange_all(reads, client).await?;
        let mut writes = self.knowledge.restoring_calls();
        writes.extend(self.episode().revoke_leases());
        self.exchange_all(writes, client).await
    }

    async fn exchange_all(&mut self, calls: Vec<Call>, client: &mut Client) -> Result<(), DriverError> {
        let mut calls = calls.into_iter();
        while let Some(call) = calls.next() {
            if call.caller == Caller::Harness && self.knowledge.needs_root_token() {
                self.exchange(log_in_as_root(), None, client).await?;
            }
            let releasing = call.overlaps_next.then(|| calls.next()).flatten();
            self.exchange(call, releasing, client).await?;
        }
        Ok(())
    }

    /// Sends a call, and `releasing` too if the first has to wait. Fails unless the store has answered.
    async fn exchange(
        &mut self,
        mut call: Call,
        releasing: Option<Call>,
        client: &mut Client,
    ) -> Result<(), DriverError> {
        if call.on_stream {
            // A stream has the credentials of the client.
            let Some(answer) = self.stream.exchange(&call.request, client).await else { return Ok(()) };
            return self.record(call, answer, client);
        }
        let (clock, mut first) = (client.clock(), self.send(&mut call, client));
        call.overlaps_next = false;
        let Some(mut releasing) = releasing else {
            let answer = first.await;
            return self.record_encoded(call, answer, client);
        };
        if let Some(answer) = clock.timeout_at(clock.now() + PATIENCE, &mut first).await {
            return self.record_encoded(call, answer, client);
        }
        call.overlaps_next = true;
        let (waited, released) = tokio::join!(first, self.send(&mut releasing, client));
        self.record_encoded(call, waited, client).and(self.record_encoded(releasing, released, client))
    }

    fn send(&self, call: &mut Call, client: &Client) -> Answer<Bytes> {
        if let (Caller::Harness, Some(token)) = (call.caller, self.knowledge.root_token) {
            call.caller = Caller::Token(token);
        }
        let forged;
        let credentials = match call.caller {
            Caller::Harness => Credentials::Operator,
            Caller::Nobody => Credentials::None,
            Caller::Token(number) => Credentials::Token(self.knowledge.token(number)),
            Caller::Forged => {
                forged = self.knowledge.forged_token();
                Credentials::Token(&forged)
            }
        };
        let method = method(&call.method);
        client.call_encoded(method.path, encode(method.request, &call.request).into(), credentials)
    }

    fn record_encoded(
        &mut self,
        call: Call,
        answer: Result<Bytes, DriverError>,
        client: &mut Client,
    ) -> Result<(), DriverError> {
        let malformed =
            || DriverError::Malformed { text: format!("the response to {} cannot be decoded", call.method) };
        let answer =
            answer.and_then(|bytes| decode(method(&call.method).response, &bytes).ok_or_else(malformed));
        self.record(call, answer, client)
    }

    fn record(
        &mut self,
        mut call: Call,
        answer: Result<Value, DriverError>,
        client: &mut Client,
    ) -> Result<(), DriverError> {
        let error = match answer.and_then(unless_watch_is_refused) {
            Ok(mut response) => {
                self.episode().keep_own_names(&call.method, &mut response);
                call.response = Some(response);
                None
            }
            Err(error) => {
                client.after(&error);
                call.error = Some(failure(&error));
                // The harness renews its token by itself, and the next calls would fail too.
                let is_locked_out = self.scope.has_auth
                    && call.caller == Caller::Harness
                    && matches!(error, DriverError::Denied { .. });
                (is_locked_out || !call.is_answered()).then_some(error)
            }
        };
        self.knowledge.learn(&mut call, self.scope);
        self.writes += u64::from(call.writes());
        self.is_ballast_in_doubt |= call.is_ballast() && call.is_in_doubt();
        // The alarm after a refusal of ballast has an unknown outcome.
        match (call.is_in_doubt() || call.is_ballast() && call.error.is_some(), call.is_global()) {
            (true, true) => self.global_doubts += 1,
            (true, false) => self.episode().note_doubt(),
            (false, _) => {}
        }
        self.unreported.last_mut().expect("a turn is in progress").calls.push(call);
        error.map_or(Ok(()), Err)
    }
}

/// A store refuses a watch in a response.
fn unless_watch_is_refused(response: Value) -> Result<Value, DriverError> {
    match response["cancel_reason"]
        .as_str()
        .filter(|_| response["created"] == true && response["canceled"] == true)
    {
        Some(reason) => Err(DriverError::Unavailable { text: reason.into() }),
        None => Ok(response),
    }
}

fn failure(error: &DriverError) -> Failure {
    let (code, text) = match error {
        DriverError::Rejected { code, text }
        | DriverError::Denied { code, text }
        | DriverError::Status { code, text } => (Some(format!("{code:?}")), text.clone()),
        other => (None, other.to_string()),
    };
    Failure { code, text, definite: error.certainty() == Certainty::Definite }
}
