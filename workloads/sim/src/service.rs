//! Checks that a member of a healed cluster offers every service: writes, leases and watches.
//!
//! The final reads of a workload show none of this. During faults, any of these requests may rightly fail.

use super::plan::Plan;
use super::time::TICK_US;
use etcd::driver::{Client, Clock, DriverError, WatchStream};
use etcd::{Completion, Generator, Invocation, Operation, Workload, operations};
use serde_json::Value;
use server::proto::etcdserverpb::request_op::Request;
use server::proto::etcdserverpb::response_op::Response;
use server::proto::etcdserverpb::{
    DeleteRangeRequest, LeaseGrantRequest, LeaseTimeToLiveRequest, PutRequest, RangeRequest, RequestOp,
    TxnRequest, WatchCreateRequest, WatchResponse,
};
use server::proto::mvccpb::Event;
use server::proto::mvccpb::event::EventType;
use std::error::Error;
use std::time::Duration;

/// After the keys of all workloads.
const KEY: &str = "~service";
/// The id of a watch whose start revision is never reached.
const FUTURE_WATCH: i64 = 1;
const TTL_S: i64 = 60;
/// A lease without keys that is granted at the start of a run, and outlasts it.
pub(super) const OLD_LEASE: LeaseGrantRequest = LeaseGrantRequest { id: 1, ttl: 100_000 };
const WATCH_LIMIT: Duration = Duration::from_secs(1);

/// Returns an operation that succeeds if its member offers all services.
pub(super) fn operation(plan: &Plan, has_old_lease: bool) -> Operation {
    let awaits_progress = plan.progress_us == TICK_US;
    operations(Service { awaits_progress, has_old_lease, is_learner: false }, plan.seed).next()
}

/// Returns an operation that succeeds if its member serves what a learner may, and no more.
pub(super) fn of_learner(plan: &Plan) -> Operation {
    operations(Service { awaits_progress: false, has_old_lease: false, is_learner: true }, plan.seed).next()
}

#[derive(Clone, Copy)]
struct Service {
    /// Whether periodic progress notifications are frequent enough to wait for one.
    awaits_progress: bool,
    has_old_lease: bool,
    is_learner: bool,
}

impl Generator for Service {
    type Op = ();

    fn next(&mut self) {}

    fn final_reads(&self) -> Vec<()> {
        Vec::new()
    }
}

impl Workload for Service {
    type Op = ();
    type Generator = Service;

    fn generator(&self, _: u64) -> Service {
        *self
    }

    fn invocation(&self, (): &()) -> Invocation {
        Invocation { f: "service", key: None, value: Value::Null }
    }

    async fn execute(&self, (): &(), client: &mut Client) -> Completion {
        match if self.is_learner { try_learner(client).await } else { self.try_all(client).await } {
            Ok(()) => Completion::Ok(Value::Null, None),
            Err(why) => Completion::Fail(checker::history::event::OpError {
                kind: "service".into(),
                text: why.to_string(),
            }),
        }
    }
}

type Failure = Box<dyn Error + Send + Sync>;

fn require(holds: bool, otherwise: &str) -> Result<(), Failure> {
    if holds { Ok(()) } else { Err(otherwise.into()) }
}

impl Service {
    async fn try_all(self, client: &mut Client) -> Result<(), Failure> {
        let (clock, begun) = (client.clock(), client.clock().now());
        let lease = client.lease_grant(TTL_S).await?.id;
        if self.has_old_lease {
            let ttl_s = client.lease_keep_alive(OLD_LEASE.id).await?;
            require(ttl_s == OLD_LEASE.ttl, "a lease from before the faults cannot be renewed")?;
        }
        let left_s = client.lease_time_to_live(LeaseTimeToLiveRequest { id: lease, keys: false }).await?.ttl;
        let passed_s = (clock.now() - begun).as_secs().cast_signed();
        require(
            (TTL_S - passed_s - 1..=TTL_S).contains(&left_s),
            "the remaining time of a new lease is wrong",
        )?;

        let create =
            WatchCreateRequest { key: KEY.into(), progress_notify: true, ..WatchCreateRequest::default() };
        let mut watch = client.watch(create.clone()).await?;
        receive(&mut watch, &clock, "no creation", |response| response.created).await?;
        // The end of another watch must not affect this one, which is then the member's last.
        receive(&mut client.watch(create.clone()).await?, &clock, "no creation", |response| response.created)
            .await?;
        let put = client.put(PutRequest { key: KEY.into(), lease, ..PutRequest::default() }).await?;
        receive(&mut watch, &clock, "no event of a put", |response| !response.events.is_empty()).await?;
        let start_revision = i64::from(i32::MAX);
        watch.create(WatchCreateRequest { start_revision, watch_id: FUTURE_WATCH, ..create.clone() });
        receive(&mut watch, &clock, "no creation", |response| response.created).await?;
        if self.awaits_progress {
            receive(&mut watch, &clock, "no progress notification", |response| response.events.is_empty())
                .await?;
        }
        try_rewrite(client, &mut watch, create, put.header.unwrap_or_default().revision).await?;

        client.lease_revoke(lease).await?;
        Ok(())
    }
}

async fn try_learner(client: &mut Client) -> Result<(), Failure> {
    let range = |serializable| RangeRequest { key: KEY.into(), serializable, ..RangeRequest::default() };
    client.range(range(true)).await?;
    let put = client.put(PutRequest { key: KEY.into(), ..PutRequest::default() }).await.err();
    let errors = [put, client.range(range(false)).await.err()];
    require(
        errors.iter().all(|error| matches!(error, Some(DriverError::Unavailable { .. }))),
        "it is no learner",
    )
}

/// Deletes and puts the key in one revision. The watch of the key, and one that reads history, must get both events.
/// A range in the same transaction must find the key as it was put at `revision`.
async fn try_rewrite(
    client: &mut Client,
    watch: &mut WatchStream,
    create: WatchCreateRequest,
    revision: i64,
) -> Result<(), Failure> {
    // Only a range without an upper end is accepted beside a put of one of its keys.
    let delete = DeleteRangeRequest { key: KEY.into(), range_end: "\0".into(), prev_kv: false };
    let put = PutRequest { key: KEY.into(), ..PutRequest::default() };
    let range = RangeRequest { key: KEY.into(), revision, ..RangeRequest::default() };
    let success =
        [Request::RequestDeleteRange(delete), Request::RequestPut(put), Request::RequestRange(range)];
    let success = success.map(|request| RequestOp { request: Some(request) }).into();
    let mut answer = client.txn(TxnRequest { success, ..TxnRequest::default() }).await?;
    let Some(Response::ResponseRange(past)) = answer.responses.pop().and_then(|last| last.response) else {
        return Err("a transaction does not answer its range".into());
    };
    let is_past = past.kvs.iter().map(|pair| pair.mod_revision).eq([revision]);
    require(is_past, "a range at a past revision sees the writes of its transaction")?;
    let start_revision = answer.header.unwrap_or_default().revision;
    let mut late = client.watch(WatchCreateRequest { start_revision, ..create }).await?;
    let is_of_txn = |event: &Event| event.kv.as_ref().is_some_and(|pair| pair.mod_revision == start_revision);
    for stream in [watch, &mut late] {
        let has_events = |response: &WatchResponse| response.events.iter().any(is_of_txn);
        let events = receive(stream, &client.clock(), "no event of a transaction", has_events).await?.events;
        let kinds = events.iter().filter(|event| is_of_txn(event)).map(Event::r#type);
        require(
            kinds.eq([EventType::Delete, EventType::Put]),
            "a watch does not receive a deletion and a put in order",
        )?;
    }
    Ok(())
}

async fn receive(
    watch: &mut WatchStream,
    clock: &Clock,
    missing: &str,
    wanted: impl Fn(&WatchResponse) -> bool,
) -> Result<WatchResponse, Failure> {
    let until = clock.now() + WATCH_LIMIT;
    while let Some(response) = clock.timeout_at(until, watch.next()).await.transpose()?.flatten() {
        let is_unwanted = response.watch_id == FUTURE_WATCH && !response.created;
        require(!is_unwanted, "a watch is notified before its start revision")?;
        if wanted(&response) {
            return Ok(response);
        }
    }
    Err(format!("a watch receives {missing}").into())
}
