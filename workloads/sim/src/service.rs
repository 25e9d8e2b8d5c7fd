//! Checks that a member of a healed cluster offers every service: writes, leases and watches.
//!
//! The final reads of a workload show none of this. During faults, any of these requests may rightly fail.

use super::{backend::CLUSTER, plan::Plan, time::TICK_US};
use serde_json::Value;
use server::proto::etcdserverpb::{LeaseTimeToLiveRequest, PutRequest, WatchCreateRequest, WatchResponse};
use std::{error::Error, time::Duration};
use workload::{
    Completion, Generator, Invocation, Operation, Workload,
    driver::{Client, Clock, WatchStream},
    operations,
};

/// Outside the keys of all workloads.
const KEY: &str = "service";
const TTL_S: i64 = 60;
/// Time limit for a response of a watch.
const WATCH_LIMIT: Duration = Duration::from_secs(1);

/// Returns an operation that succeeds if its member offers all services.
pub(super) fn operation(plan: &Plan) -> Operation {
    operations(Service { awaits_progress: plan.progress_us == TICK_US }, plan.seed).next()
}

#[derive(Clone, Copy)]
struct Service {
    /// Whether periodic progress notifications are frequent enough to wait for one.
    awaits_progress: bool,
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
        match self.try_all(client).await {
            Ok(()) => Completion::Ok { value: Value::Null, rev: None },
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
        let granted = client.lease_grant(TTL_S).await?;
        let (lease, header) = (granted.id, granted.header.unwrap_or_default());
        require(
            header.cluster_id == CLUSTER && header.member_id != 0,
            "a header does not name cluster and member",
        )?;
        require(client.lease_keep_alive(lease).await? == TTL_S, "a renewal does not return the TTL")?;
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
        // The end of another watch must not affect this one.
        receive(&mut client.watch(create).await?, &clock, "no creation", |response| response.created).await?;
        client.put(PutRequest { key: KEY.into(), lease, ..PutRequest::default() }).await?;
        receive(&mut watch, &clock, "no event of a put", |response| !response.events.is_empty()).await?;
        if self.awaits_progress {
            receive(&mut watch, &clock, "no progress notification", |response| response.events.is_empty())
                .await?;
        }

        client.lease_revoke(lease).await?;
        require(client.lease_keep_alive(lease).await? == 0, "a renewal of a revoked lease does not return 0")
    }
}

/// Waits for a response that is `wanted`.
async fn receive(
    watch: &mut WatchStream,
    clock: &Clock,
    missing: &str,
    wanted: fn(&WatchResponse) -> bool,
) -> Result<(), Failure> {
    let until = clock.now() + WATCH_LIMIT;
    while let Some(response) = clock.timeout_at(until, watch.next()).await.transpose()?.flatten() {
        if wanted(&response) {
            return Ok(());
        }
    }
    Err(format!("a watch receives {missing}").into())
}
