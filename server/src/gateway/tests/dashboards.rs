//! The metrics page has every series that etcd's alerts and Grafana dashboard (`contrib/mixin`) use.

use crate::api::MethodCounters;
use crate::fake::Fake;
use crate::gateway::exposition;
use crate::metrics::Metrics;
use raft::types::NodeId;

/// Series names, and the labels that the expressions select or group by.
const SERIES: [(&str, &[&str]); 25] = [
    ("etcd_network_peer_sent_failures_total", &["To="]),
    ("etcd_server_has_leader", &[]),
    ("etcd_server_leader_changes_seen_total", &[]),
    ("grpc_server_handled_total", &["grpc_code=\"Unavailable\"", "grpc_type=\"unary\"", "grpc_method="]),
    ("grpc_server_handled_total", &["grpc_service=\"etcdserverpb.Watch\"", "grpc_type=\"bidi_stream\""]),
    ("grpc_server_handled_total", &["grpc_service=\"etcdserverpb.Lease\"", "grpc_type=\"bidi_stream\""]),
    ("grpc_server_started_total", &["grpc_type=\"unary\""]),
    ("grpc_server_started_total", &["grpc_service=\"etcdserverpb.Watch\"", "grpc_type=\"bidi_stream\""]),
    ("grpc_server_started_total", &["grpc_service=\"etcdserverpb.Lease\"", "grpc_type=\"bidi_stream\""]),
    ("grpc_server_handling_seconds_bucket", &["grpc_type=\"unary\"", "grpc_method=", "le="]),
    ("etcd_network_peer_round_trip_time_seconds_bucket", &["To=", "le="]),
    ("etcd_server_proposals_failed_total", &[]),
    ("etcd_server_proposals_pending", &[]),
    ("etcd_server_proposals_committed_total", &[]),
    ("etcd_server_proposals_applied_total", &[]),
    ("etcd_disk_wal_fsync_duration_seconds_bucket", &["le="]),
    ("etcd_disk_backend_commit_duration_seconds_bucket", &["le="]),
    ("etcd_mvcc_db_total_size_in_bytes", &[]),
    ("etcd_mvcc_db_total_size_in_use_in_bytes", &[]),
    ("etcd_server_quota_backend_bytes", &[]),
    ("process_resident_memory_bytes", &[]),
    ("etcd_network_client_grpc_received_bytes_total", &[]),
    ("etcd_network_client_grpc_sent_bytes_total", &[]),
    ("etcd_network_peer_received_bytes_total", &["From="]),
    ("etcd_network_peer_sent_bytes_total", &["To="]),
];

#[test]
fn every_series_of_alerts_and_dashboard_is_shown() {
    let metrics = Metrics::default();
    metrics.peers.of(NodeId(2));
    let page = exposition::render(&Fake::new(), &metrics, &MethodCounters::default(), [0, 0], None);
    for (name, labels) in SERIES {
        let is_sample = |line: &&str| {
            let rest = line.strip_prefix(name);
            rest.is_some_and(|rest| {
                rest.starts_with(['{', ' ']) && labels.iter().all(|label| rest.contains(label))
            })
        };
        assert!(page.lines().any(|line| is_sample(&line)), "no {name} with {labels:?} in\n{page}");
    }
    assert!(page.contains("\netcd_server_quota_backend_bytes -1\n"), "there is no limit");
}
