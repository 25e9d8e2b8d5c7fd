//! The server's counters, updated where events happen and rendered by `/metrics`.

use parking_lot::Mutex;
use raft::types::NodeId;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// A counter or gauge.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    /// Adds one.
    pub(crate) fn inc(&self) {
        self.add(1);
    }

    /// Adds `n`.
    pub fn add(&self, n: u64) {
        self.0.fetch_add(n, Relaxed);
    }

    /// Subtracts `n`.
    pub(crate) fn sub(&self, n: u64) {
        self.0.fetch_sub(n, Relaxed);
    }

    /// Sets the value.
    pub fn set(&self, n: u64) {
        self.0.store(n, Relaxed);
    }

    /// The current value.
    pub fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }
}

/// A histogram of durations with `BUCKETS` buckets. The first upper bound is `FIRST_NS` nanoseconds, and each further
/// one is twice the previous. The default ranges from 1 ms to 8.192 s, like etcd's disk metrics.
#[derive(Debug)]
pub struct Histogram<const BUCKETS: usize = 14, const FIRST_NS: u64 = 1_000_000> {
    buckets: [Counter; BUCKETS],
    above: Counter,
    sum_ns: Counter,
}

impl<const BUCKETS: usize, const FIRST_NS: u64> Default for Histogram<BUCKETS, FIRST_NS> {
    fn default() -> Self {
        let buckets = std::array::from_fn(|_| Counter::default());
        Histogram { buckets, above: Counter::default(), sum_ns: Counter::default() }
    }
}

impl<const BUCKETS: usize, const FIRST_NS: u64> Histogram<BUCKETS, FIRST_NS> {
    /// Upper bound of bucket `at`, in seconds.
    pub(crate) fn bound_s(at: usize) -> f64 {
        // Calculated from whole nanoseconds, so that the value is printed like etcd's.
        (FIRST_NS << at) as f64 / 1e9
    }

    /// Counts one duration.
    pub fn observe(&self, duration: Duration) {
        let ns = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        let at = (0..BUCKETS).find(|at| ns <= FIRST_NS << at);
        at.map_or(&self.above, |at| &self.buckets[at]).inc();
        self.sum_ns.add(ns);
    }

    /// For each bound, the number of durations at or below it.
    pub(crate) fn cumulative(&self) -> [u64; BUCKETS] {
        let mut total = 0;
        std::array::from_fn(|at| {
            total += self.buckets[at].get();
            total
        })
    }

    /// The number of durations.
    pub fn count(&self) -> u64 {
        self.buckets.iter().map(Counter::get).sum::<u64>() + self.above.get()
    }

    /// The sum of the durations in seconds.
    pub(crate) fn sum_s(&self) -> f64 {
        self.sum_ns.get() as f64 / 1e9
    }
}

/// All counters of a server.
#[derive(Debug, Default)]
pub struct Metrics {
    /// Last entry known to be committed (`etcd_server_proposals_committed_total`).
    pub proposals_committed: Counter,
    /// Last entry applied (`etcd_server_proposals_applied_total`).
    pub proposals_applied: Counter,
    /// Proposals of this member that wait for their outcome (`etcd_server_proposals_pending`).
    pub proposals_pending: Counter,
    /// Proposals of this member that were refused or timed out (`etcd_server_proposals_failed_total`).
    pub proposals_failed: Counter,
    /// 1 if a leader is known (`etcd_server_has_leader`).
    pub has_leader: Counter,
    /// 1 on the leader (`etcd_server_is_leader`).
    pub is_leader: Counter,
    /// Leaders seen (`etcd_server_leader_changes_seen_total`).
    pub leader_changes_seen: Counter,
    /// Linearizable reads that were refused or timed out (`etcd_server_read_indexes_failed_total`).
    pub read_indexes_failed: Counter,
    /// Batches whose applying took 100 ms or more (`etcd_server_slow_apply_total`).
    pub slow_apply: Counter,
    /// Messages to peers that could not be sent (`etcd_server_heartbeat_send_failures_total`).
    pub peer_send_failures: Counter,
    /// Flushes of the log (`etcd_disk_wal_fsync_duration_seconds`).
    pub wal_fsync: Histogram,
    /// Flushes of state images (`etcd_disk_backend_commit_duration_seconds`).
    pub image_fsync: Histogram,
    /// Bytes received on client connections (`etcd_network_client_grpc_received_bytes_total`).
    pub client_received_bytes: Counter,
    /// Bytes sent on client connections (`etcd_network_client_grpc_sent_bytes_total`).
    pub client_sent_bytes: Counter,
    /// Traffic with each peer.
    pub peers: Peers,
    /// Leases granted here (`etcd_debugging_lease_granted_total`).
    pub leases_granted: Counter,
    /// Leases that were revoked or expired (`etcd_debugging_lease_revoked_total`).
    pub leases_revoked: Counter,
    /// Leases that expired while this member was the leader (`etcd_debugging_server_lease_expired_total`).
    pub leases_expired: Counter,
    /// Leases that this member renewed as the leader (`etcd_debugging_lease_renewed_total`).
    pub leases_renewed: Counter,
    /// State images from a leader that are currently being installed (`etcd_server_snapshot_apply_in_progress_total`).
    pub image_installs: Counter,
    /// Bytes written to the log (`etcd_disk_wal_write_bytes_total`).
    pub wal_write_bytes: Counter,
    /// Durations of writing state images (`etcd_snap_db_save_total_duration_seconds`).
    pub snapshot_save: Histogram,
}

/// The traffic with each peer, by its id.
#[derive(Debug, Default)]
pub struct Peers(Mutex<BTreeMap<NodeId, Arc<Traffic>>>);

/// Round-trip times from 0.1 ms to 3.2768 s, with etcd's buckets.
pub type RoundTrips = Histogram<16, 100_000>;

/// The traffic with one peer.
#[derive(Debug, Default)]
pub struct Traffic {
    /// `etcd_network_peer_sent_bytes_total`.
    pub sent: Counter,
    /// `etcd_network_peer_received_bytes_total`.
    pub received: Counter,
    /// Messages that could not be sent (`etcd_network_peer_sent_failures_total`).
    pub failures: Counter,
    /// Round-trip times of periodic probes (`etcd_network_peer_round_trip_time_seconds`).
    pub round_trips: RoundTrips,
}

impl Peers {
    /// The traffic counters of a peer.
    pub fn of(&self, peer: NodeId) -> Arc<Traffic> {
        self.0.lock().entry(peer).or_default().clone()
    }

    /// The traffic counters of all peers.
    pub fn all(&self) -> Vec<(NodeId, Arc<Traffic>)> {
        self.0.lock().iter().map(|(peer, traffic)| (*peer, traffic.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_fall_into_the_bucket_that_bounds_them() {
        let histogram = <Histogram>::default();
        for us in [10, 1000, 1001, 9_000_000] {
            histogram.observe(Duration::from_micros(us));
        }
        let cumulative = histogram.cumulative();
        assert_eq!((cumulative[0], cumulative[1], cumulative[13]), (2, 3, 3));
        assert_eq!(histogram.count(), 4);
        assert!((histogram.sum_s() - 9.002_011).abs() < 1e-9);
        assert_eq!([0, 1, 13].map(<Histogram>::bound_s), [0.001, 0.002, 8.192]);
        assert_eq!([0, 1, 15].map(RoundTrips::bound_s), [0.0001, 0.0002, 3.2768]);
    }
}
