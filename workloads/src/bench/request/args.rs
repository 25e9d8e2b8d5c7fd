//! The arguments of `assay bench`, and their validation.

use super::shared::SharedFlags;
use super::url::UrlArgs;
use clap::builder::{StringValueParser, TypedValueParser};
use clap::{ValueEnum, value_parser};
use evidence::duration;
use load::statistics::Sizes;
use load::{
    Adapters, Arrivals, Bench, Client, Distribution, Kind, Load, Mix, Plan, Shape, Size, Slo, Watching,
    Workload,
};
use run::failure::Failure;
use run::request;
use run::request::{Access, Given, Guarantee, Network, Remote, StoreName};
use std::path::Path;
use std::time::Duration;

const STORE: &str = "The store: assay, etcd, or a ready store of `assay list`. Other builds are \
                     assay:PROGRAM and etcd:FOLDER [default: that of ./store.toml, or else assay]";
const WORKLOAD: &str = "A name from `--workload list`, or a TOML file. The default is put, or the system file's first workload \
                        if it has none for lin-kv";
const FAULTS: &str =
    "Faults during the load, separated by commas, or `all`. The names are those of `assay run`";

/// For a switch that `assay run` shares with this command.
fn only_unset(value: &str) -> Result<bool, &'static str> {
    if value == "false" { Ok(false) } else { Err("a bench has its own load; leave it out") }
}

/// Lets `--url` serve the flags that need `--endpoints` in `assay run`.
fn allow_beside_url(arg: clap::Arg) -> clap::Arg {
    match arg.get_id().as_str() {
        "cacert" | "insecure_skip_tls_verify" | "user" => {
            arg.requires(clap::builder::Resettable::Reset).requires("running")
        }
        _ => arg,
    }
}

/// Arguments of `assay bench`.
#[derive(Clone, Debug, PartialEq, clap::Args)]
#[command(mut_group("subject", |group| group.conflicts_with("suite")))]
#[command(group(clap::ArgGroup::new("running").args(["endpoints", "url"])))]
#[command(mut_args(allow_beside_url))]
#[command(mut_arg("level", |arg| arg.help("Consistency level for --check, such as read-after-write [default: what the system file promises for lin-kv, or linearizable]")))]
#[command(mut_arg("store", |arg| arg.help(STORE).value_parser(StringValueParser::new().map(StoreName::named))))]
#[command(mut_arg("own_client", |arg| arg.hide(true).value_parser(only_unset)))]
#[command(mut_arg("etcd_bin", |arg| arg.help("Folder with etcd's programs")))]
#[command(mut_arg("endpoints", |arg| arg.help("Benchmark a running store: the endpoints of its members, separated by commas").conflicts_with_all(["etcd_bin", "nodes"])))]
#[command(mut_arg("cluster", |arg| arg.help("Where the nodes run, as in `assay run`. Only etcd and Assay's server can run on other machines")))]
#[command(mut_arg("nodes", |arg| arg.help("Number of nodes to start [default: 3, or as in the system file]").value_parser(value_parser!(usize))))]
#[command(mut_arg("workload", |arg| arg.help(WORKLOAD).value_name("NAME|FILE")))]
#[command(mut_arg("time_limit", |arg| arg.help("Duration of the measurement. With --vs or --slo it is that of each run, and shorter by default").default_value("10s")))]
#[command(mut_arg("deadline", |arg| arg.help("Timeout of an operation").default_value("5s")))]
#[command(mut_arg("seed", |arg| arg.help("Seed of all random choices").default_value("1")))]
#[command(mut_arg("faults", |arg| arg.help(FAULTS).conflicts_with_all(["endpoints", "slo", "suite"])))]
#[command(mut_arg("activities", |arg| arg.help("Activities during the load, separated by commas, or `all` [default: none]").conflicts_with_all(["endpoints", "slo", "suite"])))]
#[command(mut_arg("fault_time", |arg| arg.help("Duration of each fault [default: as in `assay run`]")))]
#[command(mut_arg("verbose", |arg| arg.help("Print the figures of each interval, and all of them at the end").conflicts_with("suite")))]
#[command(mut_arg("out", |arg| arg.help("Folder for the results; default: assay-results/bench/TIME")))]
pub(crate) struct BenchArgs {
    #[command(flatten)]
    pub(crate) given: Given,
    #[command(flatten)]
    pub(crate) run: SharedFlags,
    #[command(flatten)]
    pub(crate) store: request::Store,
    #[command(flatten)]
    pub(crate) http: UrlArgs,
    #[command(flatten)]
    pub(crate) network: Network,
    #[command(flatten)]
    pub(crate) guarantee: Guarantee,
    /// Operations and their weights for --workload mix, or of the [requests] of a system file: get=95,put=5.
    #[arg(long, value_name = "MIX")]
    pub(crate) mix: Option<String>,
    /// Open loop: operations per second. Examples: 5000, steps:1000,2000:10s, ramp:1000-9000:30s, sine:5000,2000:10s,
    /// trace:FILE.
    #[arg(long, value_name = "RATE", default_value = "1000", allow_hyphen_values = true)]
    pub(crate) rate: String,
    /// Distribution of the arrivals.
    #[arg(long, value_enum, default_value = "uniform")]
    pub(crate) arrivals: ArrivalsArg,
    /// Closed loop instead, with this number of clients. Each sends its next request after the last response.
    #[arg(long, value_name = "N", conflicts_with = "rate")]
    pub(crate) clients: Option<usize>,
    /// Warm-up before the measurement, in whole seconds, at the rate with which --rate begins. Its operations do not count.
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = duration::parse)]
    pub(crate) warmup: Duration,
    /// Number of connections, spread over the nodes; with --on, of each worker.
    #[arg(long, value_name = "N", default_value_t = 8)]
    pub(crate) connections: usize,
    /// Number of threads that generate the load; with --on, in each worker.
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub(crate) threads: usize,
    #[command(flatten)]
    pub(crate) remote: Remote,
    /// Maximum number of in-flight calls in an open loop. Further due operations wait in the backlog [default: no limit, but 64 for a
    /// built-in driver, which needs a connection for each].
    #[arg(long, value_name = "N")]
    pub(crate) in_flight: Option<usize>,
    /// Client that sends the requests.
    #[arg(long, value_enum, default_value = "raw")]
    pub(crate) client: ClientArg,
    /// Send all requests to the leader.
    #[arg(long)]
    pub(crate) target_leader: bool,
    /// Number of keys.
    #[arg(long, value_name = "N")]
    pub(crate) keys: Option<u64>,
    /// Distribution of the keys: uniform, sequential, zipfian, scrambled, latest, hotspot, exponential. Three take the exponent of Zipf's law,
    /// which is 0.99 by default: zipfian:1.2, scrambled:0.8, latest:1.
    #[arg(long, value_name = "NAME")]
    pub(crate) key_distribution: Option<Distribution>,
    /// Length of a key in bytes.
    #[arg(long, value_name = "BYTES")]
    pub(crate) key_size: Option<usize>,
    /// Prefix of all keys. In a running store, the default is a new prefix, whose keys are removed at the end. Keys
    /// with a prefix given here stay in the store.
    #[arg(long, value_name = "TEXT")]
    pub(crate) prefix: Option<String>,
    /// Size of values in bytes: 256, uniform:1-1000, zipfian:1-1000, histogram:FILE. Adapters get integers for
    /// sizes up to 8, which is their default, and otherwise strings.
    #[arg(long, value_name = "SIZE")]
    pub(crate) value_size: Option<Size>,
    /// Compressible share of a value, 0 to 1.
    #[arg(long, value_name = "SHARE")]
    pub(crate) compressible: Option<f64>,
    /// Number of puts in a transaction.
    #[arg(long, value_name = "N")]
    pub(crate) txn_ops: Option<u64>,
    /// Write all keys before the load; default: depends on the workload.
    #[arg(long, value_name = "BOOL")]
    pub(crate) preload: Option<bool>,
    /// Watches during the load: STREAMSxWATCHES, each for one key, or STREAMSxWATCHES:all, each for all keys. With
    /// `:prev`, events include the previous value. 0x0 for none.
    #[arg(long, value_name = "WATCHES")]
    pub(crate) watch: Option<Watching>,
    /// Interval of compactions, which keep the latest 1000 revisions; 0s for never. A running store is compacted only
    /// if this is given.
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    pub(crate) compact_every: Option<Duration>,
    #[command(flatten)]
    pub(crate) access: Access,
    /// Exit with 1 unless the store keeps up with --rate and meets these objectives. Example: p95<20ms,errors<0.1%. There are also mean,
    /// max, outage<2s and rate>900; and p99{get}, p99{during-faults}, p99{outside-faults}, p99{every=10s}. Without a limit for errors, no operation may fail.
    /// The flag may be repeated.
    #[arg(long, value_name = "OBJECTIVE", conflicts_with_all = ["slo", "suite"])]
    pub(crate) require: Vec<Slo>,
    /// Search for the highest rate that meets an objective, starting at --rate. Example: p99<10ms,errors<0.1%.
    #[arg(long, value_name = "OBJECTIVE", conflicts_with_all = ["clients", "vs", "suite"])]
    pub(crate) slo: Option<Slo>,
    /// Compare with another system, under the same requests in alternating slices. It is assay, etcd, etcd:FOLDER, assay:PROGRAM,
    /// store:NAME, system-file:FILE, program:FILE, compose-file:FILE, or the first one with a change: url:URL, endpoints:ADDRESSES,
    /// env:NAME=VALUE, image:SERVICE=IMAGE.
    #[arg(long, value_name = "STORE", conflicts_with = "suite")]
    pub(crate) vs: Option<String>,
    /// Number of pairs of runs for --vs [default: until the comparison is decided, for up to 10 minutes].
    #[arg(long, value_name = "N")]
    pub(crate) rounds: Option<usize>,
    /// With --vs: exit with 1 if a figure of the second system is worse by more than this share, and with 3 if that is not ruled out. Or
    /// name the figures that count, as in p50:5%,p99:25%,cpu:10% [default: 5%].
    #[arg(long, value_name = "SIZES", requires = "vs")]
    pub(crate) fail_on_regression: Option<Sizes>,
    /// With --vs: exit with 3 if anything is undecided, and with 1 if anything is worse.
    #[arg(long, requires = "vs")]
    pub(crate) fail_on_undecided: bool,
    /// Run a fixed set of benchmarks: etcd (this server next to the etcd in --etcd-bin), or large (the same with a
    /// gigabyte of data: memory, stalls, backup, restart).
    #[arg(long, value_enum, value_name = "SUITE")]
    pub(crate) suite: Option<Suite>,
    /// Record the operations on this number of keys, or `all`, and check them like `assay run`. The workload of a --model is
    /// recorded whole.
    #[arg(long, value_name = "KEYS", num_args = 0..=1, default_missing_value = CHECKED_KEYS,
        conflicts_with_all = ["endpoints", "slo", "suite", "vs"])]
    pub(crate) check: Option<String>,
    /// Show live charts; needs a terminal.
    #[arg(long, conflicts_with = "suite")]
    pub(crate) tui: bool,
    /// Serve live metrics in Prometheus' text format at HOST:PORT.
    #[arg(long, value_name = "ADDRESS", conflicts_with = "suite")]
    pub(crate) metrics: Option<String>,
    /// On the flags that have no effect.
    #[arg(skip)]
    pub(crate) notes: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Suite {
    Etcd,
    Large,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ArrivalsArg {
    Uniform,
    Poisson,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ClientArg {
    Raw,
    Tonic,
}

/// Upper limits that are reasonable on one machine.
const CONNECTIONS_MAX: usize = 10_000;
const THREADS_MAX: usize = 64;
const CLIENTS_MAX: usize = 1_000_000;
/// Each call of a driver needs a connection, so a stall must not open them without end. PostgreSQL takes 100 by default.
const DRIVER_IN_FLIGHT: usize = 64;
/// The value of a bare `--check`.
const CHECKED_KEYS: &str = "100";

impl BenchArgs {
    pub(crate) fn seed(&self) -> u64 {
        self.run.seed.expect("the flag has a default")
    }

    pub(crate) fn first_system(&self) -> String {
        if self.run.running.endpoints.is_empty() {
            self.store.store_with_etcd_api().unwrap_or("assay").to_owned()
        } else {
            format!("endpoints:{}", self.run.running.endpoints.join(","))
        }
    }

    /// The systems of this command that need no adapter, as `--store` names them.
    pub(crate) fn systems_with_etcd_api(&self) -> Result<Vec<String>, Failure> {
        let first = (!self.store.speaks_protocol()).then(|| self.first_system());
        let second = if self.second_store()?.is_none() { self.vs.clone() } else { None };
        Ok(first.into_iter().chain(second).collect())
    }

    pub(crate) fn starts_store(&self) -> bool {
        let is_running = |system: &String| system.starts_with("endpoints:") || system.starts_with("url:");
        !self.vs.iter().chain([&self.first_system()]).all(is_running)
    }

    /// Whether `--latency` applies to servers. After `--program` it applies only to programs.
    pub(crate) fn delays_servers(&self) -> bool {
        self.network.other_latency().is_some() && self.store.program.is_none()
    }

    /// The objectives of all flags `--require` as one; `None` without any.
    pub(crate) fn required(&self) -> Option<Slo> {
        self.require.iter().map(ToString::to_string).collect::<Vec<_>>().join(",").parse().ok()
    }

    pub(crate) fn objective(&self) -> Option<Slo> {
        self.required().or_else(|| self.slo.clone())
    }

    pub(crate) fn uses_tonic(&self) -> bool {
        self.client == ClientArg::Tonic
    }

    pub(crate) fn workload_name(&self) -> &str {
        self.run.load.workload.as_deref().unwrap_or("put")
    }

    pub(crate) fn workload(&self) -> Result<Workload, Failure> {
        let usage = |flag: &str, error: String| Failure::Usage(format!("{flag}: {error}"));
        let name = self.workload_name();
        let named = match name.to_ascii_lowercase().ends_with(".toml") {
            true => Workload::read(Path::new(name)),
            // It draws its own requests, so only its name counts.
            false if self.own_workload().is_some() => {
                Workload::named("put").map(|put| Workload { name: name.to_owned(), ..put })
            }
            false => Workload::named(name).map(|named| self.with_integers(named)),
        };
        let mut workload = named.map_err(|error| usage("--workload", error))?;
        match (&self.mix, name) {
            (Some(mix), "mix") => {
                workload.mix =
                    Mix::parse(mix, &self.named_requests()).map_err(|error| usage("--mix", error))?;
                workload.preload &= workload.mix.first_if_named().is_none();
            }
            (None, "mix") => {
                return Err(Failure::Usage("--workload mix needs --mix, such as --mix get=95,put=5".into()));
            }
            (Some(_), _) => return Err(Failure::Usage("--mix belongs to --workload mix".into())),
            (None, _) => {}
        }
        workload.key_count = self.keys.unwrap_or(workload.key_count);
        workload.keys = self.key_distribution.unwrap_or(workload.keys);
        workload.key_bytes = self.key_size.unwrap_or(workload.key_bytes);
        workload.prefix = self.prefix.clone().unwrap_or(workload.prefix);
        workload.values = self.value_size.clone().unwrap_or(workload.values);
        workload.preload = self.preload.unwrap_or(workload.preload) && workload.kind != Kind::Store;
        workload.compressible = self.compressible.unwrap_or(workload.compressible);
        workload.txn_ops = self.txn_ops.unwrap_or(workload.txn_ops);
        if let Some(watching) = self.watch {
            workload.watching = Some(watching).filter(|watching| !watching.is_none());
        }
        if let Some(every) = self.compact_every {
            workload.compact_every = Some(every).filter(|every| !every.is_zero());
        }
        if self.has_adapters() {
            Adapters::check(&workload, self.has_drivers()).map_err(|error| usage("--workload", error))?;
        }
        if !(1..=1_000_000_000).contains(&workload.key_count) {
            return Err(Failure::Usage("--keys: choose 1 to 1000000000".into()));
        }
        if !(0.0..=1.0).contains(&workload.compressible) {
            return Err(Failure::Usage("--compressible: choose 0 to 1".into()));
        }
        let stamped = workload.watching.is_none() || workload.values.min() >= Watching::VALUE_BYTES_MIN;
        if !stamped {
            return Err(Failure::Usage(format!(
                "--value-size: with watches values have at least {} bytes, to carry their times",
                Watching::VALUE_BYTES_MIN
            )));
        }
        let beside = workload.watching.is_some() || workload.compact_every.is_some();
        if workload.kind == Kind::Store && (self.threads > 1 || beside) {
            let text = "--workload mvcc-put has no server: it goes with neither --threads, --watch nor --compact-every";
            return Err(Failure::Usage(text.into()));
        }
        if workload.key_bytes > 1024 || workload.prefix.len() > 1024 {
            return Err(Failure::Usage("--key-size, --prefix: choose at most 1024 bytes".into()));
        }
        if !(1..=128).contains(&workload.txn_ops) || workload.txn_ops > workload.key_count {
            return Err(Failure::Usage("--txn-ops: choose 1 to 128, and at most as many as --keys".into()));
        }
        Ok(workload)
    }

    /// Number of keys to record, if any.
    pub(crate) fn check_keys(&self, workload: &Workload) -> Result<Option<u64>, Failure> {
        let Some(text) = &self.check else { return Ok(None) };
        if self.own_workload().is_some() {
            let refusal =
                || Failure::Usage("--check: a model needs every operation; write --check all".into());
            // Its keys are not counted.
            return ["all", CHECKED_KEYS].contains(&&**text).then_some(Some(0)).ok_or_else(refusal);
        }
        let keys = match text.as_str() {
            "all" => workload.key_count,
            number => number.parse().ok().filter(|keys| *keys > 0).ok_or_else(|| {
                Failure::Usage(format!("--check {text}: write how many keys are to be recorded, or all"))
            })?,
        };
        if self.client == ClientArg::Tonic {
            return Err(Failure::Usage("--check: only --client raw records a history".into()));
        }
        if workload.values.min() < Watching::VALUE_BYTES_MIN && !self.has_adapters() {
            return Err(Failure::Usage(format!(
                "--check: values have at least {} bytes, to say which they are; see --value-size",
                Watching::VALUE_BYTES_MIN
            )));
        }
        Ok(Some(keys.min(workload.key_count)))
    }

    pub(crate) fn load(&self) -> Result<Load, Failure> {
        if let Some(clients) = self.clients {
            if !(1..=CLIENTS_MAX).contains(&clients) {
                return Err(Failure::Usage(format!("--clients: choose 1 to {CLIENTS_MAX}")));
            }
            return Ok(Load::Closed { clients, operations_max: None });
        }
        let shape: Shape = self.rate.parse().map_err(|error| Failure::Usage(format!("--rate: {error}")))?;
        if self.slo.is_some() && !matches!(shape, Shape::Constant { .. }) {
            return Err(Failure::Usage("--slo begins at a constant --rate, such as --rate 1000".into()));
        }
        let arrivals = match self.arrivals {
            ArrivalsArg::Uniform => Arrivals::Uniform,
            ArrivalsArg::Poisson => Arrivals::Poisson,
        };
        Ok(Load::Open { shape, arrivals })
    }

    pub(crate) fn bounds(&self) -> Result<(), Failure> {
        let refuse = |text: String| Err(Failure::Usage(text));
        if self.run.time_limit() < Duration::from_secs(1) || self.run.deadline().is_zero() {
            return refuse("--time-limit must be at least 1s, and --deadline longer than 0".into());
        }
        if self.warmup.subsec_nanos() != 0 || self.run.time_limit().subsec_nanos() != 0 {
            return refuse("--warmup and --time-limit are whole seconds".into());
        }
        if !(1..=CONNECTIONS_MAX).contains(&self.connections) || !(1..=THREADS_MAX).contains(&self.threads) {
            return refuse(format!(
                "--connections: choose 1 to {CONNECTIONS_MAX}; --threads: choose 1 to {THREADS_MAX}"
            ));
        }
        if self.in_flight == Some(0) {
            return refuse("--in-flight 0 would never do anything: choose 1 or more".into());
        }
        if self.client == ClientArg::Tonic && self.threads > 1 {
            return refuse("--client tonic has one thread".into());
        }
        if self.vs.is_some() && self.rounds.is_some_and(|rounds| !(1..=100).contains(&rounds)) {
            return refuse("--rounds: choose 1 to 100".into());
        }
        if self.run.faults.fault_time.is_some_and(|time| time.is_zero() || time > self.run.time_limit()) {
            return refuse("--fault-time must be longer than 0, and fit into --time-limit".into());
        }
        Ok(())
    }

    /// The workload for a running store: with the run's own prefix and without compaction, unless flags request
    /// otherwise.
    pub(crate) fn as_guest(&self, workload: &Workload, own_prefix: &str) -> Workload {
        Workload {
            prefix: self.prefix.clone().unwrap_or_else(|| own_prefix.to_owned()),
            compact_every: workload.compact_every.filter(|_| self.compact_every.is_some()),
            ..workload.clone()
        }
    }

    /// The benchmark, still without its servers.
    pub(crate) fn bench(&self, workload: Workload, load: Load) -> Bench {
        let mut plan =
            Plan::new(Vec::new(), workload, load.after(self.warmup), self.warmup + self.run.time_limit());
        plan.deadline = self.run.deadline();
        plan.connections = self.connections;
        plan.workers = self.threads;
        let of_driver = (self.clients.is_none() && self.has_drivers()).then_some(DRIVER_IN_FLIGHT);
        plan.in_flight_max = self.in_flight.or(of_driver).unwrap_or(plan.in_flight_max);
        plan.seed = self.seed();
        let client = match self.client {
            ClientArg::Raw => Client::Raw,
            ClientArg::Tonic => Client::Tonic,
        };
        Bench { plan: Plan { warmup: self.warmup, ..plan }, client, watched: Vec::new() }
    }
}
