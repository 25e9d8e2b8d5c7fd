//! The settings of a node beside its options, mostly limits and batch sizes. Simulations draw small ones.

use super::options::Options;
use crate::watch;
use std::time::Duration;

/// Limits and batch sizes of a node.
#[derive(Clone, Debug)]
pub struct Tuning {
    /// Length of a Raft tick.
    pub tick: Duration,
    /// Configuration of the Raft core.
    pub raft: raft::Config,
    /// Maximum number of requests that wait for a leader.
    pub parked_max: usize,
    /// Maximum number of committed but unapplied entries; above it, proposals are refused.
    pub unapplied_max: u64,
    /// Number of entries applied under one lock; readers can run in between.
    pub batch_entries: usize,
    /// Maximum number of entries that the Raft thread applies itself, in less time than a flush takes.
    pub quick_entries: usize,
    /// Number of superseded versions freed under one lock.
    pub scrub_budget: usize,
    /// Size of an image's chunk in bytes: the data copied under one short read lock.
    pub chunk_bytes: usize,
    /// Whether a large image delays the next one; see [`ImagePolicy`](crate::replica::ImagePolicy).
    pub weighs_images: bool,
    /// Size of the applied entries that stay in memory; see [`LogWindow`](crate::replica::LogWindow).
    pub log_window_bytes: usize,
    /// Election timeouts for which a leader keeps the entries that a silent follower lacks.
    pub absence_elections: u64,
    /// Maximum number of leases that one command revokes, or writes checkpoints of.
    pub expire_max: usize,
    /// Whether this member, as a leader, uses and writes checkpoints of leases.
    pub lease_checkpoints: bool,
    /// Maximum number of connections on the peer ports.
    pub peer_connections_max: usize,
    /// Limits of watches.
    pub watches: watch::Limits,
    /// The peer URLs that this start was given, which the member announces beside those in its roster.
    pub advertised_urls: Vec<String>,
}

impl Tuning {
    /// The values of a server.
    pub fn of(options: &Options) -> Tuning {
        let tick = (options.heartbeat / 10).clamp(Duration::from_millis(1), Duration::from_millis(10));
        let ticks = |duration: Duration| {
            u32::try_from(duration.as_nanos() / tick.as_nanos()).unwrap_or(u32::MAX).max(1)
        };
        Tuning {
            tick,
            raft: raft::Config {
                election_ticks: ticks(options.election),
                heartbeat_ticks: ticks(options.heartbeat),
                #[cfg(feature = "plant")]
                mutation: options.plant.and_then(plant::mutation),
                ..raft::Config::new(options.id, options.seed)
            },
            parked_max: 10_000,
            // As in etcd.
            unapplied_max: 5000,
            batch_entries: 256,
            quick_entries: 32,
            scrub_budget: 1000,
            chunk_bytes: 256 << 10,
            weighs_images: true,
            // Small in tests, so that the window moves.
            log_window_bytes: if cfg!(test) { 4 << 10 } else { 8 << 20 },
            // Enough for a restart.
            absence_elections: if cfg!(test) { 1 } else { 10 },
            expire_max: 512,
            lease_checkpoints: true,
            peer_connections_max: crate::open_files::PEERS_MAX,
            watches: watch::Limits::default(),
            advertised_urls: Vec::new(),
        }
    }
}

#[cfg(feature = "plant")]
mod plant {
    use crate::plant::Plant;
    use raft::Mutation;

    /// The bug of the Raft core that stands for a bug of the server.
    pub(super) fn mutation(plant: Plant) -> Option<Mutation> {
        match plant {
            Plant::AckBeforeCommit => Some(Mutation::AckBeforeCommit),
            Plant::VoteNotPersisted => Some(Mutation::VoteNotPersisted),
            Plant::AckUnappended => Some(Mutation::AckWithoutAppend),
            _ => None,
        }
    }
}
