//! Compares a healed member's pages of health and metrics with its state.

use super::time::TICK_US;
use super::world::World;
use crate::stall::Stall;
use raft::Role;
use server::mvcc::Store;
use std::collections::BTreeMap;

const TICKS_MAX: u32 = 500;
/// The labels of the method `Put`.
const PUT: &str = r#"grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary""#;
/// The pages of a healthy member, with their status and the end of their text.
const PAGES: [(&str, u16, &str); 7] = [
    ("/health", 200, r#"{"health":"true","reason":""}"#),
    ("/health?serializable=true", 200, r#"{"health":"true","reason":""}"#),
    ("/livez", 200, "ok\n"),
    ("/readyz?verbose&exclude=non_learner", 200, "[+]serializable_read ok\n[+]linearizable_read ok\nok\n"),
    ("/readyz/non_learner?verbose", 200, "[+]non_learner ok\nok\n"),
    ("/version", 200, "\"}"),
    ("/absent", 404, "not found\n"),
];
/// Metrics that count something in [`service`](super::service), or in the pages before.
const COUNTED: [&str; 9] = [
    "etcd_mvcc_put_total",
    "etcd_mvcc_delete_total",
    "etcd_debugging_lease_granted_total",
    "etcd_debugging_lease_revoked_total",
    "etcd_debugging_mvcc_events_total",
    "etcd_network_client_grpc_received_bytes_total",
    "etcd_network_client_grpc_sent_bytes_total",
    "etcd_server_leader_changes_seen_total",
    "etcd_server_health_success",
];

type Samples<'a> = BTreeMap<&'a str, f64>;

/// The member must be a voter that has just offered all services. A change of the leader or a late entry may cause an error.
pub(super) fn check(world: &mut World, at: usize) -> Result<(), Stall> {
    for (path, status, end) in PAGES {
        let page = get(world, at, path)?;
        if page.0 != status || !page.1.ends_with(end) {
            return Err(format!("{path} is {page:?}").into());
        }
    }
    let (_, text) = get(world, at, "/metrics")?;
    let samples = parse(&text)?;
    let of_puts = |name: &str, code: &str| format!("grpc_server_{name}{{{code}{PUT}}}");
    let calls = ["started_total", "msg_received_total", "msg_sent_total", "handling_seconds_count"];
    let counted = calls
        .map(|name| of_puts(name, ""))
        .into_iter()
        .chain([of_puts("handled_total", "grpc_code=\"OK\",")]);
    for name in counted.chain(COUNTED.map(String::from)) {
        samples.get(name.as_str()).filter(|count| **count > 0.0).ok_or(format!("{name} counts nothing"))?;
    }
    let differs = |(name, value): &(&str, u64)| samples.get(name) != Some(&(*value as f64));
    let wrong = gauges(world, at).ok_or("it has stopped")?.into_iter().find(differs);
    wrong
        .map_or(Ok(()), |(name, value)| Err(format!("{name} is {:?}, not {value}", samples.get(name)).into()))
}

fn get(world: &mut World, at: usize, path: &str) -> Result<(u16, String), Stall> {
    let mut answer = world.members[at].node().ok_or("it has stopped")?.get(path);
    for _ in 0..TICKS_MAX {
        world.run_until(world.now + TICK_US);
        if let Ok((status, text)) = answer.try_recv() {
            return Ok((status, String::from_utf8_lossy(&text).into_owned()));
        }
    }
    Err(format!("{path} is not answered").into())
}

/// Reads Prometheus' text format. Each sample must belong to the family before it, and buckets must add up.
fn parse(text: &str) -> Result<Samples<'_>, Stall> {
    let mut samples = Samples::new();
    let mut family = "?";
    let mut bucket = 0.0;
    for line in text.lines().filter(|line| !line.starts_with("# HELP ")) {
        let bad = || format!("the metrics have the line {line:?}");
        let (name, value) = line.rsplit_once(' ').ok_or_else(bad)?;
        if let Some(name) = name.strip_prefix("# TYPE ") {
            family = name;
            continue;
        }
        let value = value.parse().map_err(|_| bad())?;
        let suffix = name.strip_prefix(family).ok_or_else(bad)?;
        let adds_up = match suffix.split('{').next() {
            Some("_bucket") => value >= std::mem::replace(&mut bucket, value),
            Some("_count") => value == std::mem::take(&mut bucket),
            _ => true,
        };
        if !adds_up || samples.insert(name, value).is_some() {
            return Err(bad().into());
        }
    }
    Ok(samples)
}

fn gauges(world: &World, at: usize) -> Option<Vec<(&'static str, u64)>> {
    let (raft, state) = world.members[at].raft().zip(world.members[at].state())?;
    let kv = state.kv();
    Some(vec![
        ("etcd_server_has_leader", 1),
        ("etcd_server_is_leader", (raft.role() == Role::Leader).into()),
        ("etcd_server_is_learner", 0),
        ("etcd_server_proposals_committed_total", raft.commit().0),
        ("etcd_server_proposals_applied_total", state.applied().0),
        ("etcd_server_proposals_pending", 0),
        ("etcd_server_snapshot_apply_in_progress_total", 0),
        ("etcd_debugging_auth_revision", state.auth().revision),
        ("etcd_debugging_mvcc_current_revision", kv.revision().cast_unsigned()),
        ("etcd_debugging_mvcc_keys_total", kv.key_count() as u64),
        ("etcd_debugging_mvcc_watcher_total", 0),
        ("etcd_debugging_mvcc_watch_stream_total", 0),
        ("etcd_mvcc_db_total_size_in_bytes", Store::EMPTY_BYTES + kv.size_bytes()),
        ("etcd_mvcc_db_total_size_in_use_in_bytes", Store::EMPTY_BYTES + kv.size_in_use_bytes()),
        ("assay_watch_retained_bytes", 0),
        ("assay_leases", state.leases().len() as u64),
    ])
}
