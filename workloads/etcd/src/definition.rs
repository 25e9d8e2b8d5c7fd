//! Describes workloads to the harness. The file of each workload contains its [`Definition`].

use crate::{Operations, Space};
use checker::Options;
use checker::online::Check;

/// A workload as `assay list` and the runner see it.
#[derive(Clone, Copy, Debug)]
pub struct Definition {
    /// The name on the command line and in folder names.
    pub name: &'static str,
    /// One-line description.
    pub about: &'static str,
    /// The checks that judge its histories: a name in `checker::checks::all`.
    pub judged_as: &'static str,
    /// Whether `all` selects it. Otherwise it runs only if it is named.
    pub by_default: bool,
    pub phase: Phase,
    /// Whether its operations last for seconds by design, such as the renewal of a lease. Then only some of the due
    /// operations can start, however well the store performs.
    pub lasts: bool,
    /// Minimum number of processes for useful results in a few seconds.
    pub processes_min: usize,
    /// The check during the run, if there is one.
    pub online: Option<OnlineCheck>,
    /// Creates its operations.
    pub operations: fn(Setup) -> Box<dyn Operations>,
}

/// The phase of a run in which a workload takes part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// It accounts for every revision of the store, so there must be no other writer. This phase is the first, because
    /// requests of other workloads with an unknown outcome might still take effect later.
    Alone,
    /// Only reads and writes, during which the store may be compacted.
    Writes,
    /// With watches and leases.
    Streams,
}

impl Phase {
    pub(crate) const ALL: [Phase; 3] = [Phase::Alone, Phase::Writes, Phase::Streams];
}

/// A check during the run.
#[derive(Clone, Copy, Debug)]
pub struct OnlineCheck {
    /// Name of the method, for the results.
    pub decided_by: &'static str,
    /// Creates the check for a store at the given revision.
    pub create: fn(&Options, i64) -> Box<dyn Check>,
}

/// The circumstances under which a workload runs.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The key space.
    pub space: Space,
    /// The run's seed.
    pub seed: u64,
    /// Whether the run started the store, so the store was empty at first.
    pub own_store: bool,
    /// Whether a workload may compact the store.
    pub may_compact: bool,
    /// Which transactions of `kv` may read past revisions.
    pub txn_revisions: TxnRevisions,
    /// Whether a transaction of `kv` may delete a key and put it again.
    pub txn_rewrites: bool,
    /// The store's revision at the start.
    pub base: i64,
    pub pace: WatchPace,
}

/// Which transactions of `kv` may contain ranges at past, compacted or future revisions.
///
/// If such a revision is unavailable, the whole transaction fails. In etcd (at least up to 3.5.30), members that need
/// not respond skip the ranges, so they execute transactions that the responding member rejected. The members then
/// differ permanently (<https://github.com/etcd-io/etcd/issues/18667>).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TxnRevisions {
    /// All transactions.
    Any,
    /// Only transactions without writes.
    ReadOnly,
}

/// The rate and the concurrency of a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WatchPace {
    /// Operations per second.
    pub per_s: u64,
    /// Maximum number of simultaneous operations.
    pub processes: usize,
}
