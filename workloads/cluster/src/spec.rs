//! The configuration of a cluster.

use super::System;
use crate::ClusterError;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;
use strum::VariantArray;

/// Index of a node in its cluster, from 0. The node's name counts from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeIndex(pub usize);

impl NodeIndex {
    /// The number in the node's name and address, from 1.
    pub fn number(self) -> usize {
        self.0 + 1
    }
}

impl fmt::Display for NodeIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.number())
    }
}

/// How the nodes run, and how their traffic is carried. The order is that of preference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, strum::Display, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Kind {
    /// A network namespace for every node, with iptables between them.
    Netns,
    /// Processes on 127.0.0.1, with a proxy in front of every node.
    Local,
    /// Containers on a docker network.
    Compose,
}

impl FromStr for Kind {
    type Err = String;

    fn from_str(name: &str) -> Result<Kind, String> {
        Kind::VARIANTS
            .iter()
            .copied()
            .find(|kind| kind.to_string() == name)
            .ok_or_else(|| format!("unknown cluster {name:?}; known are netns, local and compose"))
    }
}

/// Settings that every node gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tuning {
    /// Time between a leader's heartbeats.
    pub heartbeat: Duration,
    /// Time without a heartbeat after which a follower starts an election.
    pub election: Duration,
    /// Number of applied entries between two snapshots; `None` for the system's default.
    pub snapshot_count: Option<u64>,
    /// Maximum delay before etcd's backend writes applied changes; `None` for etcd's default. Our own server has no
    /// such setting.
    pub batch_interval: Option<Duration>,
    /// Number of changes after which the backend writes at the latest; otherwise as above.
    pub batch_limit: Option<u64>,
    /// Maximum number of revisions that etcd's compaction removes at a time; `None` for etcd's default. Our own server
    /// has no such setting.
    pub compaction_batch: Option<u64>,
    /// Number of entries that a member keeps after a snapshot for followers that lag; `None` for the system's default.
    /// Older releases of etcd have no such setting.
    pub catch_up: Option<u64>,
    /// Interval of progress notifications on idle watches; `None` for the system's default.
    pub progress_interval: Option<Duration>,
    /// Whether etcd's candidates ask for votes before they raise their term; `None` for the release's default. Our own
    /// server always does so.
    pub pre_vote: Option<bool>,
    /// Cost of password hashes, as bcrypt counts it; `None` for the system's default of 10, which takes tens of
    /// milliseconds for each login and each new password.
    pub bcrypt_cost: Option<u32>,
    /// Whether our own server records the inputs and outputs of its Raft core in a file next to its log.
    pub trace: bool,
}

impl Default for Tuning {
    fn default() -> Tuning {
        Tuning {
            heartbeat: Duration::from_millis(100),
            election: Duration::from_millis(1000),
            snapshot_count: None,
            batch_interval: None,
            batch_limit: None,
            compaction_batch: None,
            catch_up: None,
            progress_interval: None,
            pre_vote: None,
            bcrypt_cost: None,
            trace: false,
        }
    }
}

/// The configuration of a cluster.
#[derive(Clone, Debug)]
pub struct Spec {
    /// How the nodes run, and how their traffic is carried. The order is that of preference.
    pub kind: Kind,
    /// The system under test.
    pub system: System,
    /// Number of nodes: 1 to [`Spec::NODES_MAX`].
    pub nodes: usize,
    /// Number of further nodes, which start only when a fault adds them.
    pub spares: usize,
    /// Folder for logs (`n1.log`) and data (`n1.data`). Existing data is removed at the start; existing logs are
    /// continued.
    pub dir: PathBuf,
    /// Token of this cluster. Nodes with another token cannot join it.
    pub token: String,
    /// Settings of every node.
    pub tuning: Tuning,
    /// Time limit for the start, until every node answers a linearizable read.
    pub start_timeout: Duration,
    /// Whether the nodes of a `local` cluster connect without proxies, for benchmarks. Links cannot be cut then.
    pub direct: bool,
    /// Whether each node has its data on its own disk, so that a fault can fill it or cut its power.
    pub disks: bool,
    /// Whether each node reads its time of day from a file, so that a fault can change it.
    pub clocks: bool,
}

impl Spec {
    /// Checks the number of nodes.
    ///
    /// # Errors
    /// If no cluster can have that many.
    pub fn check_size(&self) -> Result<(), ClusterError> {
        if (1..=Spec::NODES_MAX).contains(&self.nodes) {
            return Ok(());
        }
        Err(ClusterError::Spec(format!("a cluster has 1 to {} nodes, not {}", Spec::NODES_MAX, self.nodes)))
    }

    /// Maximum number of nodes, limited by the addresses of `netns`.
    pub const NODES_MAX: usize = 99;

    /// Number of all nodes, spare ones included.
    pub fn hosts(&self) -> usize {
        self.nodes + self.spares
    }

    /// A configuration with default settings for `nodes` nodes, with files in `dir`.
    pub fn new(kind: Kind, system: System, nodes: usize, dir: PathBuf) -> Spec {
        Spec {
            kind,
            system,
            nodes,
            spares: 0,
            dir,
            token: "assay".to_owned(),
            tuning: Tuning::default(),
            start_timeout: Duration::from_secs(30),
            direct: false,
            disks: false,
            clocks: false,
        }
    }
}

/// A node and its addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// Index in the cluster.
    pub index: NodeIndex,
    /// Its name: `n1`, `n2`, ...
    pub name: String,
    /// URL for clients, such as `http://10.99.0.11:2379`. In a `netns` cluster, it is reachable only from this
    /// process's own network namespace.
    pub client_url: String,
    /// URL that it announces to its peers.
    pub peer_url: String,
    /// URL on which it listens for peers. It differs from `peer_url` if there is a proxy.
    pub peer_listen_url: String,
    /// File with its output from all starts.
    pub log: PathBuf,
    /// Its data directory.
    pub data: PathBuf,
}
