//! The parts of a request that concern only stores with etcd's API, or only a store that already runs.

use super::settings::Settings;
use super::text;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// In bytes. A transaction of 128 padded puts stays below etcd's limit of 1.5 MiB for a request.
const PADDING_MAX: i64 = 10_000;

/// The settings of etcd and of Assay's server, and of their workloads.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Server {
    /// Folder with etcd's programs; needed for --store etcd.
    #[arg(long, value_name = "PATH")]
    #[serde(with = "text")]
    pub etcd_bin: Option<PathBuf>,
    /// Begin with this older program, of etcd or of Assay as in --store, and upgrade the members one by one under load.
    #[arg(long, value_name = "PATH", conflicts_with = "endpoints")]
    #[serde(with = "text")]
    pub upgrade_from: Option<PathBuf>,
    /// Which transactions of `kv` may read ranges at past, compacted and future revisions; default: any. The members of etcd
    /// differ after some (etcd-io/etcd#18667), so it gets those only in a further run, if no --workload is named.
    #[arg(long, value_enum, value_name = "WHICH")]
    pub txn_revisions: Option<Transactions>,
    /// Whether a transaction of `kv` may delete a key and put it again. etcd can lose such a key (etcd-io/etcd#22376).
    /// If any may, only crashes and differences between members count as anomalies of `kv`; default: none, but
    /// etcd gets them in a further run, if no --workload is named.
    #[arg(long, value_enum, value_name = "WHICH")]
    pub txn_rewrites: Option<Rewrites>,
    /// Settings of the nodes: `default`, `swarm` for random ones from the seed, or NAME=VALUE,... with the names
    /// snapshot-count, heartbeat, election, batch-interval, batch-limit, compaction-batch, catch-up, progress,
    /// pre-vote. `swarm` also draws --rate, --concurrency, --value-padding and --fault-time, unless they are given
    /// [default: default].
    #[arg(long, value_name = "SETTINGS")]
    #[serde(with = "text")]
    pub settings: Option<Settings>,
    /// Make each value longer by up to this many bytes. Reads check the padding; histories leave it out [default: 0].
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(u16).range(..=PADDING_MAX))]
    pub value_padding: Option<u16>,
    /// Give the cluster users: the workloads log in as a user without the role `root`, while an administrator changes
    /// other users, roles and permissions. At the end, all members must have the same permissions.
    #[arg(long, conflicts_with = "endpoints")]
    pub auth: bool,
    /// Record the inputs and outputs of each member's Raft core, for `assay model --validate`; not with containers.
    #[arg(long)]
    pub trace: bool,
    /// Bug to activate in the nodes; only in a build with the feature `plant`.
    #[arg(long, value_name = "NAME")]
    pub plant: Option<String>,
}

/// The transactions that may read ranges at other revisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Transactions {
    Any,
    ReadOnly,
}

/// The transactions that may delete a key and put it again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Rewrites {
    Any,
    None,
}

/// A store that is already running.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Running {
    /// Test a running store: the endpoints of its members, separated by commas. No faults are injected. The run writes
    /// only below its own prefix, and removes its keys at the end. With a ready --store or a --system-file, write HOST:PORT.
    #[arg(long, value_name = "URLS", value_delimiter = ',', conflicts_with_all = ["cluster", "hosts", "etcd_bin", "nodes", "plant"])]
    pub endpoints: Vec<String>,
    /// Leave the run's keys in a running store.
    #[arg(long, requires = "endpoints")]
    pub keep_keys: bool,
    /// Allow workloads to compact a running store. The history of all its keys is lost then.
    #[arg(long, requires = "endpoints")]
    pub allow_compaction: bool,
    #[command(flatten)]
    pub access: Access,
}

/// The certificates and the user for a running store.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Access {
    /// File with the trusted CA certificates for https endpoints, in PEM
    #[arg(long, value_name = "FILE", requires = "endpoints")]
    #[serde(with = "text")]
    pub cacert: Option<PathBuf>,
    /// File with the client's certificate for https endpoints, in PEM
    #[arg(long, value_name = "FILE", requires = "key")]
    #[serde(with = "text")]
    pub cert: Option<PathBuf>,
    /// File with the key of the client's certificate, in PEM
    #[arg(long, value_name = "FILE", requires = "cert")]
    #[serde(with = "text")]
    pub key: Option<PathBuf>,
    /// Accept any certificate of an https endpoint
    #[arg(long, requires = "endpoints", conflicts_with = "cacert")]
    pub insecure_skip_tls_verify: bool,
    /// User for all requests; the password is read from ASSAY_PASSWORD if it is not given here
    #[arg(long, value_name = "NAME[:PASSWORD]", requires = "endpoints")]
    pub user: Option<String>,
    /// Size in bytes that a running store can take. Assay stops writing at 75 % of it [default: the quota that the store tells;
    /// else a load through adapters writes 2 MB]
    #[arg(long, value_name = "BYTES")]
    pub quota: Option<u64>,
}

impl super::Request {
    /// `--quota`, if the store may be one that Assay does not start.
    pub fn quota(&self) -> Option<u64> {
        let may_run_already = !self.running.endpoints.is_empty()
            || self.store.program.is_some()
            || self.pods.statefulset.is_some();
        if may_run_already { self.running.access.quota } else { None }
    }
}

impl Access {
    pub fn without_password(&self) -> Access {
        let name = self.user.as_deref().and_then(|user| user.split(':').next());
        Access { user: name.map(str::to_owned), ..self.clone() }
    }
}
