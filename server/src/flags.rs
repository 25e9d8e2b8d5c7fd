//! etcd's flags and `ETCD_*` variables that have an effect in this server.

mod connection;
mod peer;

pub use connection::ConnectionFlags;
pub use peer::PeerFlags;

use clap::Parser;
use std::path::PathBuf;
use std::time::Duration;

/// Default of `--snapshot-count`.
pub(crate) const SNAPSHOT_COUNT: u64 = 10_000;
/// Default of `--snapshot-catchup-entries`. As in etcd.
pub(crate) const CATCH_UP_ENTRIES: u64 = 5000;

/// Leaves in `-h` only the flags that start a cluster.
fn shorten_help(arg: clap::Arg) -> clap::Arg {
    let main =
        "name data-dir listen-peer-urls listen-client-urls advertise-client-urls initial-cluster config-file";
    let is_main = main.split(' ').any(|flag| arg.get_long() == Some(flag));
    arg.hide_short_help(!is_main)
}

/// A replicated key-value store that speaks etcd's v3 API.
///
/// Flags and ETCD_* variables are the same as etcd's; a flag takes precedence over its variable.
#[derive(Clone, Debug, Parser)]
#[command(
    name = "assay-server",
    disable_version_flag = true,
    args_override_self = true,
    max_term_width = 110,
    mut_args = shorten_help,
    after_help = "Examples:\n  assay-server --name n1 --data-dir n1.etcd\n  assay-server snapshot save backup.db"
)]
pub struct Flags {
    /// Name of this member.
    #[arg(long, env = "ETCD_NAME", default_value = "default")]
    pub name: String,

    /// Data directory of this member. Default: NAME.etcd.
    #[arg(long, env = "ETCD_DATA_DIR", value_name = "DIR")]
    pub data_dir: Option<PathBuf>,

    /// URLs to listen on for peers.
    #[arg(long, env = "ETCD_LISTEN_PEER_URLS", value_name = "URLS", default_value = "http://localhost:2380")]
    pub listen_peer_urls: String,

    /// URLs to listen on for clients: gRPC, JSON, /health and /metrics on one port.
    #[arg(
        long,
        env = "ETCD_LISTEN_CLIENT_URLS",
        value_name = "URLS",
        default_value = "http://localhost:2379"
    )]
    pub listen_client_urls: String,

    /// URLs to listen on for monitoring: serve only /metrics, /health, /livez and /readyz, without encryption for http
    /// URLs. The client port serves these pages too.
    #[arg(long, env = "ETCD_LISTEN_METRICS_URLS", value_name = "URLS", default_value = "")]
    pub listen_metrics_urls: String,

    /// URLs at which peers reach this member. Default: the URLs of NAME in --initial-cluster, else
    /// http://localhost:2380.
    #[arg(long, env = "ETCD_INITIAL_ADVERTISE_PEER_URLS", value_name = "URLS")]
    pub initial_advertise_peer_urls: Option<String>,

    /// URLs at which clients reach this member. Default: --listen-client-urls.
    #[arg(long, env = "ETCD_ADVERTISE_CLIENT_URLS", value_name = "URLS")]
    pub advertise_client_urls: Option<String>,

    /// The initial members of the cluster: NAME=URL,NAME=URL. A name may have several URLs. Default: only this member.
    #[arg(long, env = "ETCD_INITIAL_CLUSTER", value_name = "MEMBERS")]
    pub initial_cluster: Option<String>,

    /// `new`: create the cluster; `existing`: join it, after `etcdctl member add`. Ignored if the data directory
    /// already holds a member, which then continues.
    #[arg(long, env = "ETCD_INITIAL_CLUSTER_STATE", value_name = "STATE", default_value = "new")]
    pub initial_cluster_state: String,

    /// Distinguishes clusters that have the same members.
    #[arg(long, env = "ETCD_INITIAL_CLUSTER_TOKEN", value_name = "TOKEN", default_value = "etcd-cluster")]
    pub initial_cluster_token: String,

    /// Interval of the leader's heartbeats in milliseconds.
    #[arg(long, env = "ETCD_HEARTBEAT_INTERVAL", value_name = "MS", default_value_t = 100)]
    pub heartbeat_interval: u64,

    /// Time in milliseconds without a heartbeat after which a follower campaigns; a random time of up to twice as much
    /// is used. At least 5 heartbeats, at most 50000.
    #[arg(long, env = "ETCD_ELECTION_TIMEOUT", value_name = "MS", default_value_t = 1000)]
    pub election_timeout: u64,

    /// After a start, treat most of the first election timeout as already elapsed.
    #[arg(long, env = "ETCD_INITIAL_ELECTION_TICK_ADVANCE", value_name = "BOOL", default_value_t = true, num_args = 0..=1, require_equals = true, default_missing_value = "true", action = clap::ArgAction::Set)]
    pub initial_election_tick_advance: bool,

    /// Number of applied entries between two snapshots. More if the log since the last snapshot is less than half as
    /// large as that snapshot.
    #[arg(long, env = "ETCD_SNAPSHOT_COUNT", value_name = "ENTRIES", default_value_t = SNAPSHOT_COUNT)]
    pub snapshot_count: u64,

    /// Number of applied entries that stay in memory for slow followers. A follower that lacks older ones gets a
    /// snapshot.
    #[arg(
        long,
        aliases = [
            "snapshot-catch-up-entries",
            "experimental-snapshot-catchup-entries",
            "experimental-snapshot-catch-up-entries"
        ],
        env = "ETCD_SNAPSHOT_CATCHUP_ENTRIES",
        value_name = "ENTRIES",
        default_value_t = CATCH_UP_ENTRIES
    )]
    pub snapshot_catchup_entries: u64,

    /// Maximum size of a request in bytes; more than 32 MiB counts as 32 MiB.
    #[arg(long, env = "ETCD_MAX_REQUEST_BYTES", value_name = "BYTES", default_value_t = 1_572_864)]
    pub max_request_bytes: u64,

    /// Maximum number of operations in a transaction.
    #[arg(long, env = "ETCD_MAX_TXN_OPS", value_name = "OPS", default_value_t = 128)]
    pub max_txn_ops: u64,

    /// Interval of progress notifications for idle watches that request them, such as 10m or 500ms; at least 100ms.
    #[arg(
        long = "experimental-watch-progress-notify-interval",
        alias = "watch-progress-notify-interval",
        env = "ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL",
        value_name = "DURATION",
        default_value = "10m",
        value_parser = crate::duration::parse
    )]
    pub watch_progress_notify_interval: Duration,
    /// Log reads and writes that take longer than this.
    #[arg(
        long = "experimental-warning-apply-duration",
        alias = "warning-apply-duration",
        env = "ETCD_EXPERIMENTAL_WARNING_APPLY_DURATION",
        value_name = "DURATION",
        default_value = "100ms",
        value_parser = crate::duration::parse
    )]
    pub warning_apply_duration: Duration,
    /// Log other calls that take longer than this.
    #[arg(
        long = "experimental-warning-unary-request-duration",
        alias = "warning-unary-request-duration",
        env = "ETCD_EXPERIMENTAL_WARNING_UNARY_REQUEST_DURATION",
        value_name = "DURATION",
        default_value = "300ms",
        value_parser = crate::duration::parse
    )]
    pub warning_unary_request_duration: Duration,
    /// Refuse membership changes that may cost the quorum.
    #[arg(long, env = "ETCD_STRICT_RECONFIG_CHECK", value_name = "BOOL", default_value_t = true, num_args = 0..=1, require_equals = true, default_missing_value = "true", action = clap::ArgAction::Set)]
    pub strict_reconfig_check: bool,

    /// Log level: debug, info, warn or error.
    #[arg(long, env = "ETCD_LOG_LEVEL", value_name = "LEVEL", default_value = "info")]
    pub log_level: String,

    /// Log format: `console` for text, or `json` with etcd's names for the common fields.
    #[arg(long, env = "ETCD_LOG_FORMAT", value_name = "FORMAT", default_value = "console")]
    pub log_format: String,

    /// Log outputs: stderr (also called default), stdout, or files. The log is written to each of them.
    #[arg(
        long,
        env = "ETCD_LOG_OUTPUTS",
        value_name = "OUTPUTS",
        value_delimiter = ',',
        default_value = "default"
    )]
    pub log_outputs: Vec<String>,

    /// Size of the store in bytes above which it refuses writes and raises the NOSPACE alarm. 0: 2 GiB; negative: no
    /// limit.
    #[arg(
        long,
        env = "ETCD_QUOTA_BACKEND_BYTES",
        value_name = "BYTES",
        default_value_t = 0,
        allow_hyphen_values = true
    )]
    pub quota_backend_bytes: i64,

    /// Unit of --auto-compaction-retention: `periodic` for time, `revision` for revisions.
    #[arg(long, env = "ETCD_AUTO_COMPACTION_MODE", value_name = "MODE", default_value = "periodic")]
    pub auto_compaction_mode: String,

    /// History to keep: a duration such as 30m, a number of hours, or a number of revisions. 0: keep everything.
    #[arg(long, env = "ETCD_AUTO_COMPACTION_RETENTION", value_name = "RETENTION", default_value = "0")]
    pub auto_compaction_retention: String,

    /// Compare this member's data with the other members' before serving clients; if they differ, do not start.
    #[arg(
        long,
        alias = "initial-corrupt-check",
        env = "ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK",
        value_name = "BOOL",
        default_value_t = false,
        num_args = 0..=1, require_equals = true, default_missing_value = "true", action = clap::ArgAction::Set
    )]
    pub experimental_initial_corrupt_check: bool,

    /// Interval at which the leader compares the members' data and raises the CORRUPT alarm if they differ, such as
    /// 10m. 0: never.
    #[arg(
        long,
        alias = "corrupt-check-time",
        env = "ETCD_EXPERIMENTAL_CORRUPT_CHECK_TIME",
        value_name = "DURATION",
        default_value = "0s"
    )]
    pub experimental_corrupt_check_time: String,

    /// As a leader, write the remaining time of leases to the log, so that a change of leader or a restart does not give
    /// them their whole TTL again.
    #[arg(
        long,
        alias = "enable-lease-checkpoint",
        env = "ETCD_EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT",
        value_name = "BOOL", default_value_t = true, num_args = 0..=1, require_equals = true, default_missing_value = "true", action = clap::ArgAction::Set
    )]
    pub experimental_enable_lease_checkpoint: bool,

    /// Type of authentication tokens: `simple`, or `jwt,pub-key=FILE,priv-key=FILE,sign-method=RS256,ttl=10m`.
    #[arg(long, env = "ETCD_AUTH_TOKEN", value_name = "SPEC", default_value = "simple")]
    pub auth_token: String,

    /// Time in seconds after which an unused simple token expires.
    #[arg(long, env = "ETCD_AUTH_TOKEN_TTL", value_name = "S", default_value_t = 300)]
    pub auth_token_ttl: u64,

    /// Cost of a password hash: the base-2 logarithm of its rounds, from 4 to 31.
    #[arg(long, env = "ETCD_BCRYPT_COST", value_name = "COST", default_value_t = 10)]
    pub bcrypt_cost: u32,

    /// The server's certificate chain for clients, and the key of its first certificate: PEM files, reloaded when they
    /// change.
    #[arg(long, env = "ETCD_CERT_FILE", value_name = "FILE")]
    pub cert_file: Option<PathBuf>,

    /// See --cert-file.
    #[arg(long, env = "ETCD_KEY_FILE", value_name = "FILE")]
    pub key_file: Option<PathBuf>,

    /// Accept only clients with a certificate signed by one of these authorities. As in etcd, this applies even without
    /// --client-cert-auth.
    #[arg(long, env = "ETCD_TRUSTED_CA_FILE", value_name = "FILE")]
    pub trusted_ca_file: Option<PathBuf>,

    /// Use the common name of a client's certificate as its user, unless the client sends a token. Needs
    /// --trusted-ca-file.
    #[arg(long, env = "ETCD_CLIENT_CERT_AUTH", value_name = "BOOL", default_value_t = false, num_args = 0..=1, require_equals = true, default_missing_value = "true", action = clap::ArgAction::Set)]
    pub client_cert_auth: bool,

    /// Generate a self-signed certificate for clients in the data directory.
    #[arg(long, env = "ETCD_AUTO_TLS", value_name = "BOOL", default_value_t = false, num_args = 0..=1, require_equals = true, default_missing_value = "true", action = clap::ArgAction::Set)]
    pub auto_tls: bool,

    /// Validity in years of the certificates generated by --auto-tls or --peer-auto-tls.
    #[arg(
        long,
        env = "ETCD_SELF_SIGNED_CERT_VALIDITY",
        value_name = "YEARS",
        default_value_t = 1,
        value_parser = clap::value_parser!(u32).range(1..=100)
    )]
    pub self_signed_cert_validity: u32,

    /// Revoked client certificates: a list in PEM or DER format.
    #[arg(long, env = "ETCD_CLIENT_CRL_FILE", value_name = "FILE")]
    pub client_crl_file: Option<PathBuf>,

    /// Accept only clients whose certificate is valid for one of these hosts.
    #[arg(long, env = "ETCD_CLIENT_CERT_ALLOWED_HOSTNAME", value_name = "HOSTS", value_delimiter = ',')]
    pub client_cert_allowed_hostname: Vec<String>,

    /// Cipher suites of TLS 1.2 to allow for clients and members, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256.
    /// Default: all secure ones; insecure ones are never allowed.
    #[arg(long, env = "ETCD_CIPHER_SUITES", value_name = "SUITES", value_delimiter = ',')]
    pub cipher_suites: Vec<String>,

    /// Oldest allowed version of TLS: TLS1.2 or TLS1.3.
    #[arg(long, env = "ETCD_TLS_MIN_VERSION", value_name = "VERSION", default_value = "TLS1.2")]
    pub tls_min_version: String,

    /// Newest allowed version of TLS: TLS1.2 or TLS1.3, which is the default.
    #[arg(long, env = "ETCD_TLS_MAX_VERSION", value_name = "VERSION", default_value = "")]
    pub tls_max_version: String,

    /// Connections of clients.
    #[command(flatten)]
    pub connections: ConnectionFlags,

    /// Encryption between members.
    #[command(flatten)]
    pub peer: PeerFlags,

    /// Read all settings from this YAML file instead; its fields have the flags' names.
    #[arg(long, env = "ETCD_CONFIG_FILE", value_name = "FILE")]
    pub config_file: Option<PathBuf>,

    /// Never flush to disk: a crash of the machine then loses acknowledged writes.
    #[arg(long, env = "ETCD_UNSAFE_NO_FSYNC", value_name = "BOOL", default_value_t = false, num_args = 0..=1, require_equals = true, default_missing_value = "true", action = clap::ArgAction::Set)]
    pub unsafe_no_fsync: bool,

    /// Write the inputs and outputs of the Raft core to this file, for `assay model --validate`.
    #[arg(long, value_name = "FILE")]
    pub trace: Option<PathBuf>,

    /// Plant this bug, to prove that checkers detect it. Only in builds with the feature `plant`.
    #[arg(long, value_name = "NAME")]
    pub plant: Option<String>,

    /// Print the etcd version that this server follows, then the server's own version.
    #[arg(long)]
    pub version: bool,
}
