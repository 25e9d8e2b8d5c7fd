//! The server's settings, parsed once into a valid [`Config`], so that no other code has to check them.

pub use crate::api::tokens::JwtFiles;
use crate::client_port::web_access::{self, WebAccess};
use crate::cluster::{self, Roster};
use crate::compactor::Mode;
use crate::disk::IDENTITY;
use crate::flags::{CATCH_UP_ENTRIES, Flags, SNAPSHOT_COUNT};
use crate::telemetry::Logging;
use crate::tls::TlsVersions;
pub use crate::url::Url;
use crate::{api, duration};
use raft::types::NodeId;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;
pub use transport::{Certificate, Transport};
pub use values::AuthToken;

mod transport;
mod values;

/// A larger `--max-request-bytes` is lowered to this: entries must fit into the frames and queues between peers.
const REQUEST_BYTES_MAX: u64 = 32 << 20;
/// As in etcd.
const DEFAULT_PEER_URL: &str = "http://localhost:2380";
/// Maximum of `--election-timeout` in milliseconds. As in etcd.
const ELECTION_MS_MAX: u64 = 50_000;

/// The settings of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// Name of this member.
    pub name: String,
    /// The data directory.
    pub data_dir: PathBuf,
    /// URLs to listen on for peers.
    pub listen_peer: Vec<Url>,
    /// URLs to listen on for clients.
    pub listen_client: Vec<Url>,
    /// URLs to listen on for metrics and health checks only.
    pub listen_metrics: Vec<Url>,
    /// URLs at which clients reach this member.
    pub advertise_client_urls: Vec<String>,
    /// The cluster to create, join or continue.
    pub cluster: InitialCluster,
    /// A leader's heartbeat interval.
    pub heartbeat: Duration,
    /// The election timeout.
    pub election: Duration,
    /// Whether most of the first election timeout after a start counts as elapsed.
    pub election_head_start: bool,
    /// Entries applied between two snapshots.
    pub snapshot_count: u64,
    /// Applied entries that stay in memory for slow followers.
    pub catch_up_entries: u64,
    /// Maximum size of a request in bytes.
    pub max_request_bytes: usize,
    /// Maximum number of operations in a transaction.
    pub max_txn_ops: usize,
    /// Interval of progress notifications for watches.
    pub progress_interval: Duration,
    /// Whether membership changes that may cost the quorum are refused.
    pub strict_reconfig_check: bool,
    /// Maximum size of the store in bytes.
    pub quota_bytes: Option<u64>,
    /// The history that automatic compaction keeps; `None` if it is off.
    pub compaction: Option<Mode>,
    /// Whether to compare this member's data with the others' before it serves clients.
    pub initial_corrupt_check: bool,
    /// Interval at which the leader compares the members' data.
    pub corrupt_check_every: Option<Duration>,
    /// Whether this member, as a leader, uses and writes checkpoints of leases.
    pub lease_checkpoints: bool,
    /// The web origins and host names that the client ports answer.
    pub(crate) web_access: WebAccess,
    /// The kind of authentication tokens.
    pub auth_token: AuthToken,
    /// Time after which an unused simple token expires.
    pub auth_token_ttl: Duration,
    /// The bcrypt cost of password hashes.
    pub bcrypt_cost: u32,
    /// Encryption of client connections, for https URLs.
    pub client_tls: Option<Transport>,
    /// Encryption of connections between members, for https URLs.
    pub peer_tls: Option<Transport>,
    /// Allowed TLS versions and cipher suites.
    pub tls_spoken: TlsVersions,
    /// Keep-alive settings and stream limit of client connections.
    pub connections: api::ConnectionLimits,
    /// Which calls are logged as slow.
    pub slow_after: api::SlowAfter,
    /// Level, format and outputs of the log.
    pub log: Logging,
    /// Whether to flush to disk.
    pub fsync: bool,
    /// File for the trace of the Raft core, if enabled.
    pub trace: Option<PathBuf>,
    /// A planted bug.
    #[cfg(feature = "plant")]
    pub plant: Option<crate::plant::Plant>,
}

/// The cluster as described by the flags.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitialCluster {
    /// This member.
    pub id: NodeId,
    /// All members.
    pub roster: Roster,
    /// Whether `--initial-cluster` was given.
    pub explicit: bool,
    /// Whether a new cluster may be created.
    pub may_create: bool,
}

impl InitialCluster {
    /// The members' peer URLs.
    fn urls(&self) -> impl Iterator<Item = Url> + '_ {
        let members = self.roster.members.values();
        members.flat_map(|member| &member.peer_urls).filter_map(|text| Url::parse(text).ok())
    }
}

/// An invalid flag. The message names the flag and the remedy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("--{flag}: {problem}")]
pub struct ConfigError {
    pub flag: &'static str,
    /// The problem and its remedy.
    pub problem: String,
}

/// Collects the errors of all flags.
#[derive(Default)]
struct Mistakes(Vec<ConfigError>);

impl Mistakes {
    fn add(&mut self, flag: &'static str, problem: impl Into<String>) {
        self.0.push(ConfigError { flag, problem: problem.into() });
    }

    fn check(&mut self, flag: &'static str, good: bool, problem: &str) {
        if !good {
            self.add(flag, problem);
        }
    }

    fn urls(&mut self, flag: &'static str, list: &str) -> Vec<Url> {
        let mut urls = Vec::new();
        for text in list.split(',') {
            match Url::parse(text.trim()) {
                Ok(url) => urls.push(url),
                Err(problem) => self.add(flag, problem),
            }
        }
        urls
    }

    fn items(
        &mut self,
        flag: &'static str,
        items: &[String],
        parse: fn(&str) -> Result<String, String>,
    ) -> Vec<String> {
        let items = items.iter().map(|item| item.trim()).filter(|item| !item.is_empty());
        items.filter_map(|item| parse(item).map_err(|problem| self.add(flag, problem)).ok()).collect()
    }
}

impl Config {
    /// Parses the flags. Those that describe a new cluster are ignored once the data directory holds a member.
    ///
    /// # Errors
    /// All mistakes, not only the first.
    pub fn from_flags(flags: &Flags) -> Result<Config, Vec<ConfigError>> {
        let dir = data_dir(flags);
        let has_data = dir.join(IDENTITY).exists() || dir.join("member").exists();
        Self::parse(flags, has_data)
    }

    /// Parses the flags for a member whose data directory does not exist yet.
    pub(crate) fn of_new_member(flags: &Flags) -> Result<Config, Vec<ConfigError>> {
        Self::parse(flags, false)
    }

    fn parse(flags: &Flags, has_data: bool) -> Result<Config, Vec<ConfigError>> {
        let mut mistakes = Mistakes::default();
        mistakes.check("name", !flags.name.is_empty(), "must not be empty");
        let listen_peer = mistakes.urls("listen-peer-urls", &flags.listen_peer_urls);
        let listen_client = mistakes.urls("listen-client-urls", &flags.listen_client_urls);
        let listen_metrics = match flags.listen_metrics_urls.as_str() {
            "" => Vec::new(),
            list => mistakes.urls("listen-metrics-urls", list),
        };
        let advertise_client = match &flags.advertise_client_urls {
            Some(list) => mistakes.urls("advertise-client-urls", list),
            None => listen_client.clone(),
        };
        let web_access = WebAccess {
            origins: mistakes.items("cors", &flags.connections.cors, web_access::parse_origin),
            hosts: mistakes.items(
                "host-whitelist",
                &flags.connections.host_whitelist,
                web_access::parse_host,
            ),
            own_names: own_names(listen_client.iter().chain(&listen_metrics).chain(&advertise_client)),
        };
        let mut about_cluster = Mistakes::default();
        let cluster = initial_cluster(flags, &mut about_cluster);
        let initial_urls: Vec<Url> = if has_data { Vec::new() } else { cluster.urls().collect() };
        if !has_data {
            mistakes.0.append(&mut about_cluster.0);
        }
        let client_tls = transport::client(flags, &listen_client, &listen_metrics, &mut mistakes);
        let peer_urls: Vec<_> = (listen_peer.iter().map(|url| ("listen-peer-urls", url.clone())))
            .chain(initial_urls.into_iter().map(|url| ("initial-cluster", url)))
            .collect();
        let peer_tls = transport::peer(flags, &peer_urls, &mut mistakes);
        let corrupt_check_every = duration::parse(&flags.experimental_corrupt_check_time)
            .map_err(|problem| mistakes.add("experimental-corrupt-check-time", problem))
            .unwrap_or_default();
        let auth_token = values::auth_token(&flags.auth_token)
            .map_err(|problem| mistakes.add("auth-token", problem))
            .unwrap_or(AuthToken::Simple);
        let compaction = values::compaction(&flags.auto_compaction_mode, &flags.auto_compaction_retention)
            .map_err(|(flag, problem)| mistakes.add(flag, problem))
            .unwrap_or_default();
        let suites: Vec<String> =
            flags.cipher_suites.iter().filter(|name| !name.is_empty()).cloned().collect();
        let tls_spoken = TlsVersions::parse(&suites, &flags.tls_min_version, &flags.tls_max_version)
            .map_err(|(flag, problem)| mistakes.add(flag, problem))
            .unwrap_or_default();
        check_numbers(flags, &mut mistakes);
        let log = values::logging(flags).map_err(|(flag, problem)| mistakes.add(flag, problem)).ok();
        #[cfg(feature = "plant")]
        let plant = plant(flags, &mut mistakes);
        #[cfg(not(feature = "plant"))]
        mistakes.check(
            "plant",
            flags.plant.is_none(),
            "this program has no planted bugs; build one with `cargo build --features plant`",
        );
        let (Some(log), []) = (log, &mistakes.0[..]) else { return Err(mistakes.0) };
        Ok(Config {
            data_dir: data_dir(flags),
            name: flags.name.clone(),
            listen_peer,
            listen_client,
            listen_metrics,
            advertise_client_urls: advertise_client.into_iter().map(|url| url.text).collect(),
            cluster,
            heartbeat: Duration::from_millis(flags.heartbeat_interval),
            election: Duration::from_millis(flags.election_timeout),
            election_head_start: flags.initial_election_tick_advance,
            // As in etcd, 0 stands for the default.
            snapshot_count: if flags.snapshot_count == 0 { SNAPSHOT_COUNT } else { flags.snapshot_count },
            catch_up_entries: match flags.snapshot_catchup_entries {
                0 => CATCH_UP_ENTRIES,
                entries => entries,
            },
            max_request_bytes: flags.max_request_bytes.min(REQUEST_BYTES_MAX) as usize,
            max_txn_ops: flags.max_txn_ops as usize,
            progress_interval: flags.watch_progress_notify_interval,
            slow_after: api::SlowAfter {
                kv: flags.warning_apply_duration,
                others: flags.warning_unary_request_duration,
            },
            strict_reconfig_check: flags.strict_reconfig_check,
            quota_bytes: match flags.quota_backend_bytes {
                0 => Some(api::QUOTA_BYTES),
                quota => u64::try_from(quota).ok(),
            },
            compaction,
            initial_corrupt_check: flags.experimental_initial_corrupt_check,
            corrupt_check_every: Some(corrupt_check_every).filter(|every| !every.is_zero()),
            lease_checkpoints: flags.experimental_enable_lease_checkpoint,
            web_access,
            auth_token,
            auth_token_ttl: Duration::from_secs(flags.auth_token_ttl),
            bcrypt_cost: flags.bcrypt_cost,
            client_tls,
            peer_tls,
            tls_spoken,
            connections: connection_limits(flags),
            log,
            fsync: !flags.unsafe_no_fsync,
            trace: flags.trace.clone(),
            #[cfg(feature = "plant")]
            plant,
        })
    }

    /// Minimum TTL of a lease in seconds: one and a half election timeouts, rounded up. As in etcd.
    pub(crate) fn lease_ttl_s_min(&self) -> i64 {
        let ms = self.election.as_millis() * 3 / 2;
        i64::try_from(ms.div_ceil(1000)).unwrap_or(i64::MAX).max(1)
    }

    /// Time after which a request without a known outcome fails. As in etcd: 5 s plus two election timeouts.
    pub(crate) fn request_timeout(&self) -> Duration {
        Duration::from_secs(5) + 2 * self.election
    }
}

/// The hosts of the URLs, and the name of this machine, which many systems resolve to a loopback address.
fn own_names<'a>(urls: impl Iterator<Item = &'a Url>) -> Vec<String> {
    let machine =
        nix::sys::utsname::uname().ok().map(|system| system.nodename().to_string_lossy().into_owned());
    let hosts = urls.filter(|url| !url.unix).map(|url| url.address.clone()).chain(machine);
    hosts.filter_map(|host| web_access::parse_host(&host).ok()).collect()
}

fn data_dir(flags: &Flags) -> PathBuf {
    flags.data_dir.clone().unwrap_or_else(|| format!("{}.etcd", flags.name).into())
}

/// As in etcd, 0 stands for the default.
fn connection_limits(flags: &Flags) -> api::ConnectionLimits {
    let default = api::ConnectionLimits::default();
    let given = &flags.connections;
    let or = |given: Duration, default| if given.is_zero() { default } else { given };
    api::ConnectionLimits {
        keep_alive_interval: or(given.grpc_keepalive_interval, default.keep_alive_interval),
        keep_alive_timeout: or(given.grpc_keepalive_timeout, default.keep_alive_timeout),
        streams_max: if given.max_concurrent_streams == 0 { u32::MAX } else { given.max_concurrent_streams },
    }
}

fn check_numbers(flags: &Flags, mistakes: &mut Mistakes) {
    let heartbeat = flags.heartbeat_interval;
    let election = flags.election_timeout;
    mistakes.check("heartbeat-interval", heartbeat > 0, "must be at least 1 (milliseconds)");
    if election / 5 < heartbeat {
        let problem = format!(
            "{election} is less than 5 times --heartbeat-interval, {heartbeat}: raise it to {} or more, or \
             lower the other",
            heartbeat.saturating_mul(5)
        );
        mistakes.add("election-timeout", problem);
    }
    mistakes.check("election-timeout", election <= ELECTION_MS_MAX, "must be at most 50000 (milliseconds)");
    mistakes.check(
        "experimental-watch-progress-notify-interval",
        flags.watch_progress_notify_interval >= Duration::from_millis(100),
        "must be at least 100ms",
    );
    mistakes.check("max-request-bytes", flags.max_request_bytes > 0, "must be at least 1");
    mistakes.check("auth-token-ttl", flags.auth_token_ttl > 0, "must be at least 1 (seconds)");
    mistakes.check("bcrypt-cost", (4..=31).contains(&flags.bcrypt_cost), "must be from 4 to 31");
    mistakes.check(
        "max-txn-ops",
        (1..=u64::from(u32::MAX)).contains(&flags.max_txn_ops),
        "must be at least 1, and less than 2^32",
    );
}

#[cfg(feature = "plant")]
fn plant(flags: &Flags, mistakes: &mut Mistakes) -> Option<crate::plant::Plant> {
    match flags.plant.as_ref()?.parse() {
        Ok(plant) => Some(plant),
        Err(error) => {
            mistakes.add("plant", format!("{error}"));
            None
        }
    }
}

impl InitialCluster {
    /// The peer URLs that the flags give this member. The default is left out: it names another server on each machine.
    pub(crate) fn advertised_urls(&self) -> Vec<String> {
        let urls = self.roster.members.get(&self.id).into_iter().flat_map(|own| &own.peer_urls);
        urls.filter(|url| *url != DEFAULT_PEER_URL).cloned().collect()
    }
}

fn initial_cluster(flags: &Flags, mistakes: &mut Mistakes) -> InitialCluster {
    const FLAG: &str = "initial-cluster";
    let advertised = flags.initial_advertise_peer_urls.as_ref().map(|list| {
        let urls = mistakes.urls("initial-advertise-peer-urls", list);
        urls.into_iter().map(|url| url.text).collect::<Vec<_>>()
    });
    let mut members = match &flags.initial_cluster {
        Some(list) => parse_members(list, mistakes),
        None => {
            let urls = advertised.clone().unwrap_or_else(|| vec![DEFAULT_PEER_URL.into()]);
            BTreeMap::from([(flags.name.clone(), urls)])
        }
    };
    for urls in members.values_mut() {
        urls.sort();
    }
    let mut seen = BTreeMap::new();
    for (name, urls) in &members {
        for url in urls {
            if let Some(other) = seen.insert(url, name) {
                mistakes.add(FLAG, format!("{url} is given to {other} and to {name}; give each its own"));
            }
        }
    }
    let own = members.get(&flags.name);
    match (own, advertised) {
        (None, _) => {
            let names: Vec<&str> = members.keys().map(String::as_str).collect();
            let problem = format!(
                "it has no member {:?}, which is this one's --name; it has {}",
                flags.name,
                names.join(", ")
            );
            mistakes.add(FLAG, problem);
        }
        (Some(own), Some(mut advertised)) => {
            advertised.sort();
            if *own != advertised {
                let problem = format!(
                    "it has {} for {}, but --initial-advertise-peer-urls is {}; they must be the same",
                    own.join(","),
                    flags.name,
                    advertised.join(",")
                );
                mistakes.add(FLAG, problem);
            }
        }
        (Some(_), None) => {}
    }
    let state = flags.initial_cluster_state.as_str();
    mistakes.check(
        "initial-cluster-state",
        matches!(state, "new" | "existing"),
        &format!("{state:?} is neither `new` nor `existing`"),
    );
    let token = &flags.initial_cluster_token;
    let id = cluster::member_id(own.map_or(&[][..], Vec::as_slice), token);
    InitialCluster {
        id,
        roster: Roster::of_new_cluster(&members, token),
        explicit: flags.initial_cluster.is_some(),
        may_create: state == "new",
    }
}

fn parse_members(list: &str, mistakes: &mut Mistakes) -> BTreeMap<String, Vec<String>> {
    let mut members: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for member in list.split(',') {
        match member.trim().split_once('=') {
            Some((name, url)) if !name.is_empty() => match Url::parse(url) {
                Ok(url) => members.entry(name.into()).or_default().push(url.text),
                Err(problem) => mistakes.add("initial-cluster", problem),
            },
            _ => mistakes.add("initial-cluster", format!("{member:?} is not NAME=URL")),
        }
    }
    members
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    fn parse(args: &[&str]) -> Result<Config, String> {
        let flags = Flags::try_parse_from([&["assay-server"], args].concat()).expect("clap takes them");
        Config::from_flags(&flags)
            .map_err(|errors| errors.iter().map(ConfigError::to_string).collect::<Vec<_>>().join("\n"))
    }

    #[test]
    fn without_flags_it_is_etcds_default_member() {
        let config = parse(&[]).unwrap();
        assert_eq!(config.data_dir, PathBuf::from("default.etcd"));
        assert_eq!(config.listen_client[0].address, "localhost:2379");
        assert_eq!(config.advertise_client_urls, ["http://localhost:2379"]);
        assert_eq!(format!("{:x}", config.cluster.id.0), "8e9e05c52164694d");
        assert_eq!(config.request_timeout(), Duration::from_secs(7));
        assert!(config.fsync && config.cluster.may_create && !config.cluster.explicit);
    }

    #[test]
    fn all_invalid_flags_are_reported_together() {
        let text = parse(&[
            "--name=n4",
            "--initial-cluster=n1=http://a:1,n2=http://a:1,n3",
            "--listen-peer-urls=https://a:1",
            "--listen-client-urls=unix://,http://a,ftp://b",
            "--heartbeat-interval=100",
            "--election-timeout=400",
            "--max-request-bytes=0",
            "--max-txn-ops=0",
            "--log-level=loud",
            "--initial-cluster-state=old",
            "--plant=no-such-bug",
            "--client-cert-auth",
            "--cert-file=c.pem",
            "--auto-compaction-retention=soon",
            "--auth-token=magic",
            "--bcrypt-cost=99",
            "--cors=https://a.example,a.example",
            "--host-whitelist=*.example",
        ])
        .unwrap_err();
        for part in [
            "--initial-cluster: \"n3\" is not NAME=URL",
            "--initial-cluster: http://a:1 is given to n1 and to n2",
            "--initial-cluster: it has no member \"n4\"",
            "--listen-peer-urls: https://a:1 needs --peer-cert-file and --peer-key-file, or --peer-auto-tls",
            "--listen-client-urls: \"unix://\" names no file",
            "--listen-client-urls: \"ftp://b\"",
            "--listen-client-urls: \"http://a\" is not",
            "--election-timeout: 400 is less than 5 times --heartbeat-interval, 100: raise it to 500",
            "--max-request-bytes",
            "--max-txn-ops",
            "--log-level: \"loud\"",
            "--initial-cluster-state: \"old\"",
            "--plant: ",
            "--client-cert-auth: --trusted-ca-file",
            "--key-file: it belongs to --cert-file",
            "--auto-compaction-retention: \"soon\"",
            "--auth-token: \"magic\"",
            "--bcrypt-cost",
            "--cors: \"a.example\" is no origin",
            "--host-whitelist: \"*.example\" is no host",
        ] {
            assert!(text.contains(part), "{part:?} is not in:\n{text}");
        }
    }

    #[test]
    fn the_systems_authorities_are_the_default_between_members() {
        let url = "https://a:1";
        let flags = ["--name=n1", "--peer-cert-file=c", "--peer-key-file=k"].map(str::to_owned);
        let urls = ["--listen-peer-urls=", "--initial-advertise-peer-urls=", "--initial-cluster=n1="];
        let flags: Vec<String> = flags.into_iter().chain(urls.map(|flag| format!("{flag}{url}"))).collect();
        let parsed = parse(&flags.iter().map(String::as_str).collect::<Vec<_>>());
        assert_eq!(parsed.is_ok(), crate::tls::system_authorities().is_some(), "{parsed:?}");
    }

    #[test]
    fn members_may_have_several_urls_in_any_order() {
        let list = "--initial-cluster=n1=http://b:1,n2=http://c:1,n1=http://a:1/";
        let config =
            parse(&["--name=n1", list, "--initial-advertise-peer-urls=http://a:1,http://b:1"]).unwrap();
        assert_eq!(config.cluster.roster.members[&config.cluster.id].peer_urls, ["http://a:1", "http://b:1"]);
        assert_eq!(config.cluster.roster.members.len(), 2);
        let other = parse(&["--name=n1", list, "--initial-advertise-peer-urls=http://z:1"]).unwrap_err();
        assert!(other.contains("must be the same"), "{other}");
    }

    #[test]
    fn flags_without_a_value_and_with_one_are_the_same() {
        assert!(!parse(&["--unsafe-no-fsync"]).unwrap().fsync);
        assert!(!parse(&["--unsafe-no-fsync=true"]).unwrap().fsync);
        assert!(parse(&["--unsafe-no-fsync=false"]).unwrap().fsync);
        assert_eq!(parse(&["--quota-backend-bytes=-1"]).unwrap().quota_bytes, None);
        assert_eq!(parse(&["--quota-backend-bytes=5"]).unwrap().quota_bytes, Some(5));
    }
}
