//! The settings of a node that flags choose.

use crate::cluster::Roster;
use crate::tls::PeerTls;
use raft::NodeId;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// The settings of a node.
#[derive(Clone, Debug)]
pub struct Options {
    /// This member.
    pub id: NodeId,
    pub cluster_id: u64,
    /// The initial members of the cluster.
    pub roster: Roster,
    /// Members to connect to before the replicated state contains them; given to a joining member.
    pub contacts: Roster,
    /// A leader's heartbeat interval.
    pub heartbeat: Duration,
    /// Time without a heartbeat after which a follower campaigns; a random time of up to twice as much is used.
    pub election: Duration,
    /// Whether most of the first election timeout after a start counts as elapsed.
    pub election_head_start: bool,
    /// Entries applied between two images.
    pub snapshot_count: u64,
    /// Number of entries that Raft keeps in memory before the newest image, for slow followers.
    pub catch_up_entries: u64,
    /// Maximum size of an encoded request in bytes.
    pub max_request_bytes: usize,
    /// Time after which a request without a known outcome fails.
    pub request_timeout: Duration,
    /// Seed of the election timeouts, and of the epoch that distinguishes the requests of this process from earlier
    /// ones.
    pub seed: u64,
    /// Certificates for peers with https URLs.
    pub peer_tls: Option<Arc<PeerTls>>,
    /// File for the trace of the Raft core, if enabled.
    pub trace: Option<PathBuf>,
    /// A planted bug.
    #[cfg(feature = "plant")]
    pub plant: Option<crate::plant::Plant>,
}
