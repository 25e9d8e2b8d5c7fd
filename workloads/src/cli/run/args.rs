//! The arguments of `assay run`, and their validation.

use super::counts::{self, Concurrency, Nodes};
use super::{baseline, maelstrom::MaelstromArgs, program_args::ProgramArgs, statefulset::StatefulSetArgs};
use crate::cli::{
    ClusterArg, Failure, Format, access::AccessArgs, remote::RemoteArgs, settings::Settings,
    workers::WorkerArgs,
};
use crate::cluster::{SERVER_ARGV0, Spec, System, compose, etcd_dir};
use crate::runner::{Deployment, RATE_PER_S};
use crate::{
    cli::given::Given, generator::Rate, report, scenario::Scenario, virtual_time::StopAt,
    workload::TxnRevisions,
};
use clap::ValueEnum;
use harness::duration;
use std::{path::PathBuf, time::Duration};

/// In bytes. A transaction of 128 padded puts stays below etcd's limit of 1.5 MiB for a request.
const PADDING_MAX: i64 = 10_000;

/// Arguments of `assay run`.
#[derive(Clone, Debug, PartialEq, clap::Args)]
#[command(args_override_self = true)]
pub(in crate::cli) struct RunArgs {
    #[command(flatten)]
    pub(super) given: Given,
    /// Kind of cluster: where the nodes run; auto: netns if it works, otherwise local.
    #[arg(long, value_enum, value_name = "KIND", default_value = "auto")]
    pub(super) cluster: ClusterArg,
    /// The released name of --store. It is no alias, since `--system assay` is accepted beside any other store.
    #[arg(long, value_enum, hide = true)]
    pub(super) system: Option<SystemArg>,
    /// Folder with etcd's programs; needed for --store etcd.
    #[arg(long, value_name = "PATH")]
    pub(super) etcd_bin: Option<PathBuf>,
    /// Begin with this older program, of etcd or of Assay as in --store, and upgrade the members one by one under load.
    #[arg(long, value_name = "PATH", conflicts_with = "endpoints")]
    pub(super) upgrade_from: Option<PathBuf>,
    /// Number of nodes. A --program also takes their names [default: 3, one for each of --hosts, or as in the --system-file].
    #[arg(long, value_name = "N")]
    pub(super) nodes: Option<Nodes>,
    /// Workloads of `assay list`, separated by commas. Programs and adapters get a run for each; a+b runs two side by side.
    #[arg(long, short_alias = 'w', value_name = "NAMES", default_value = "all")]
    pub(super) workload: String,
    /// Which transactions of `kv` may read ranges at past, compacted and future revisions; default: any, but only
    /// read-only ones for etcd, whose members differ after some others (etcd-io/etcd#18667).
    #[arg(long, value_enum, value_name = "WHICH")]
    pub(super) txn_revisions: Option<TxnRevisionsArg>,
    /// Whether a transaction of `kv` may delete a key and put it again. etcd can lose such a key (etcd-io/etcd#22376).
    /// If any may, only crashes and differences between members count as anomalies of `kv`; default: none.
    #[arg(long, value_enum, value_name = "WHICH")]
    pub(super) txn_rewrites: Option<TxnRewritesArg>,
    /// Faults of `assay list`, separated by commas; `all`, or `none`. A family, such as `clock`, stands for its faults. For
    /// etcd and Assay's server that also holds for `kill`, `pause` and `partition`. For all other stores, each of these
    /// three and `delete` is one fault, which hits a minority: `kill` is `kill-minority`, or `kill-one` with fewer than
    /// three nodes. Write `kill-*` for the whole family. Default: kill, pause and partition for etcd and Assay's server;
    /// those of the system file; otherwise none.
    #[arg(long, alias = "nemesis", value_name = "NAMES")]
    pub(super) faults: Option<String>,
    /// Maximum number of simultaneous faults. Without --rough, they are of different families.
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub(super) overlap: usize,
    /// Duration of each fault; default: random, within limits that depend on the length of the run.
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    pub(super) fault_time: Option<Duration>,
    /// Inject faults at random times, this far apart on average, as the rounds of `assay search` do.
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, conflicts_with = "nemesis_interval")]
    pub(super) rough: Option<Duration>,
    /// Begin each fault at the next such event: message:TYPE between the nodes of a --program, or log:TEXT in a node's log.
    #[arg(long, value_name = "EVENT")]
    pub(super) fault_at: Option<String>,
    /// Count a dead store as an anomaly: a crash, a node that cannot start again, or no service after healing.
    #[arg(long)]
    pub(super) must_recover: bool,
    /// Check only after the load. Otherwise, workloads that support it are also checked during the
    /// load, and end at the first anomaly.
    #[arg(long)]
    pub(super) no_online: bool,
    /// Settings of the nodes: `default`, `swarm` for random ones from the seed, or NAME=VALUE,... with the names
    /// snapshot-count, heartbeat, election, batch-interval, batch-limit, compaction-batch, catch-up, progress,
    /// pre-vote. `swarm` also draws --rate, --concurrency, --value-padding and --fault-time, unless they are given.
    #[arg(long, value_name = "SETTINGS", default_value = "default")]
    pub(super) settings: Settings,
    /// Make each value longer by up to this many bytes. Reads check the padding; histories leave it out [default: 0].
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(u16).range(..=PADDING_MAX))]
    pub(super) value_padding: Option<u16>,
    /// Give the cluster users: the workloads log in as a user without the role `root`, while an administrator changes
    /// other users, roles and permissions. At the end, all members must have the same permissions.
    #[arg(long, conflicts_with = "endpoints")]
    pub(super) auth: bool,
    /// Repeat the run in this folder. It gets the same seed, faults and targets; additional flags take precedence.
    #[arg(long, value_name = "DIR")]
    pub(in crate::cli) replay: Option<PathBuf>,
    /// Run on a virtual clock, so that a seed repeats exactly. It needs x86-64 Linux, and no root for any fault.
    #[arg(long)]
    pub(super) virtual_time: bool,
    /// Keep the seed's operations and faults, but draw another order of threads and other random bytes [default: 0].
    #[arg(long, value_name = "N")]
    pub(super) schedule: Option<u64>,
    /// Stop a replay on virtual time, and leave the nodes for a debugger: at `anomaly`, at call:N or answer:N of the operation
    /// #N, or at a time.
    #[arg(long, value_name = "EVENT", requires = "replay")]
    pub(super) stop_at: Option<StopAt>,
    /// Named combination of workloads and faults; `assay list` shows which bugs each one catches. --workload replaces
    /// its workloads.
    #[arg(long, value_name = "NAME", conflicts_with = "faults")]
    pub(super) scenario: Option<Scenario>,
    /// Purpose of the run, which sets its duration, and whether there are several runs.
    #[arg(long, value_enum)]
    pub(super) profile: Option<Profile>,
    #[command(flatten)]
    pub(super) of_workers: WorkerArgs,
    /// Time under load, such as 60s or 1m30s [default: 25s]. A profile has its own default. The load goes on until the last
    /// fault has ended.
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    pub(super) time_limit: Option<Duration>,
    /// Operations per second [default: 300].
    #[arg(long, value_name = "PER_S", value_parser = counts::rate)]
    pub(super) rate: Option<Rate>,
    /// Number of client processes per workload; 2n is two for each node [default: 9, or one for each node if there are more].
    #[arg(long, alias = "clients", value_name = "N")]
    pub(super) concurrency: Option<Concurrency>,
    /// Timeout of an operation, after which its outcome counts as unknown [default: 1s].
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    pub(super) deadline: Option<Duration>,
    /// Timeout of an operation for a third of the client processes, which then give up earlier than others.
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    pub(super) impatient: Option<Duration>,
    /// Seed of all random choices; default: a new one.
    #[arg(long)]
    pub(super) seed: Option<u64>,
    /// Folder for the results; default: store/NAME/TIME.
    #[arg(long, value_name = "DIR")]
    pub(super) out: Option<PathBuf>,
    /// Compare with earlier runs, and report if this one has worse availability or latency: their folders, separated by
    /// commas, or a folder that contains them. Several runs, preferably five, show the random variation; with a single
    /// one, differences may stay undecided.
    #[arg(long, value_name = "DIR")]
    pub(super) baseline: Option<PathBuf>,
    /// Accepted difference from the baseline, in percent of the times.
    #[arg(long, value_name = "PERCENT", default_value_t = 25, requires = "baseline")]
    pub(super) baseline_tolerance: u32,
    /// Unless the run is valid, leave its cluster up for this long, healed, and print how to reach each node [default: 30m].
    #[arg(long, value_name = "DURATION", num_args = 0..=1, default_missing_value = "30m", value_parser = duration::parse)]
    pub(super) keep_cluster: Option<Duration>,
    /// Output format.
    #[arg(long, value_enum, default_value_t)]
    pub(super) format: Format,
    /// Print every check, fault and anomaly.
    #[arg(long, short)]
    pub(super) verbose: bool,
    /// Record the inputs and outputs of each member's Raft core, for `assay model --validate`; not with containers.
    #[arg(long)]
    pub(super) trace: bool,
    /// Bug to activate in the nodes; only in a build with the feature `plant`.
    #[arg(long, value_name = "NAME")]
    pub(super) plant: Option<String>,
    /// Test a running store: the endpoints of its members, separated by commas. No faults are injected. The run writes
    /// only below its own prefix, and removes its keys at the end. With a ready --store or a --system-file, write HOST:PORT.
    #[arg(long, value_name = "URLS", value_delimiter = ',', conflicts_with_all = ["cluster", "hosts", "system", "etcd_bin", "nodes", "plant"])]
    pub(super) endpoints: Vec<String>,
    /// Leave the run's keys in a running store.
    #[arg(long, requires = "endpoints")]
    pub(super) keep_keys: bool,
    /// Allow workloads to compact a running store. The history of all its keys is lost then.
    #[arg(long, requires = "endpoints")]
    pub(super) allow_compaction: bool,
    #[command(flatten)]
    pub(super) access: AccessArgs,
    #[command(flatten)]
    pub(in crate::cli) remote: RemoteArgs,
    #[command(flatten)]
    pub(super) pods: StatefulSetArgs,
    #[command(flatten)]
    pub(super) of_program: ProgramArgs,
    #[command(flatten)]
    pub(super) maelstrom: MaelstromArgs,
    /// Write no report unless the run fails.
    #[arg(long = "round", hide = true)]
    pub(super) is_of_search: bool,
    /// Whether this is one run of a soak.
    #[arg(skip)]
    pub(super) is_round: bool,
    /// A benchmark leaves out an impossible fault with a note, as long as another one remains.
    #[arg(skip)]
    pub(super) is_of_bench: bool,
}

/// The purposes of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(in crate::cli) enum Profile {
    /// One short run of everything, under a minute in total.
    Smoke,
    /// Every scenario once, each with its own fixed seed. A build with planted bugs must also find these.
    Regression,
    /// Consecutive runs for hours, each with a new seed and load, until the first anomaly.
    Soak,
}

impl Profile {
    /// One-line description.
    pub(in crate::cli) fn about(self) -> &'static str {
        match self {
            Profile::Smoke => "one short run of everything, under a minute in all",
            Profile::Regression => {
                "every scenario once, with seeds that stay the same: all must be valid, and planted bugs must be found \
                 by a build that carries them; about five minutes"
            }
            Profile::Soak => {
                "run after run until --time-limit (2h) has passed or something is found, each checked as it ends; \
                 memory and disk stay bounded"
            }
        }
    }

    fn time_limit(self) -> Duration {
        match self {
            Profile::Smoke => Duration::from_secs(20),
            // In half of this time, a few elections in a row leave too little service for a verdict.
            Profile::Regression => Duration::from_secs(20),
            Profile::Soak => Duration::from_secs(7200),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum TxnRevisionsArg {
    Any,
    ReadOnly,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum TxnRewritesArg {
    Any,
    None,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum SystemArg {
    Assay,
    Etcd,
}

impl RunArgs {
    /// The program of a cluster with etcd's API.
    pub(super) fn server(&self) -> SystemArg {
        self.system.or(self.server_of_store()).unwrap_or(SystemArg::Assay)
    }

    pub(super) fn server_of_store(&self) -> Option<SystemArg> {
        SystemArg::from_str(self.of_program.store_with_etcd_api()?, true).ok()
    }

    pub(super) fn nodes(&self) -> usize {
        self.given_nodes().unwrap_or(3)
    }

    pub(super) fn given_nodes(&self) -> Option<usize> {
        self.nodes.as_ref().map(Nodes::count)
    }

    pub(super) fn deadline(&self) -> Duration {
        self.deadline.unwrap_or(Duration::from_secs(1))
    }

    /// Whether the output is one screen for a person.
    pub(super) fn is_terse(&self) -> bool {
        !self.verbose
    }

    /// Adds arguments for the program.
    pub(in crate::cli) fn with_arguments(mut self, words: Vec<String>) -> RunArgs {
        self.maelstrom.arguments.extend(words);
        self
    }

    pub(super) fn concurrency(&self, nodes: usize) -> usize {
        self.concurrency.map_or(nodes.max(9), |given| given.processes(nodes))
    }

    /// The program that the nodes begin with, if they are upgraded.
    pub(super) fn upgrade_from(&self) -> Result<Option<System>, Failure> {
        let Some(path) = &self.upgrade_from else { return Ok(None) };
        let usage = |text: String| Failure::Usage(format!("--upgrade-from: {text}"));
        let path = std::path::absolute(path)?;
        let old = match self.server() {
            SystemArg::Assay => System::Assay { program: path, plant: None },
            SystemArg::Etcd => System::Etcd { dir: etcd_dir(&path) },
        };
        old.version().map_err(|error| usage(error.to_string()))?;
        Ok(Some(old))
    }

    pub(super) fn rate(&self) -> Rate {
        self.rate.or(Rate::new(RATE_PER_S)).expect("the default is not 0")
    }

    pub(super) fn time_limit(&self) -> Duration {
        const ONE_RUN: Duration = Duration::from_secs(25);
        self.time_limit.unwrap_or_else(|| self.profile.map_or(ONE_RUN, Profile::time_limit))
    }

    /// The arguments for one run of a scenario.
    pub(in crate::cli) fn of_scenario(&self, scenario: Scenario, plant: Option<&str>) -> RunArgs {
        RunArgs {
            scenario: Some(scenario),
            plant: plant.map(String::from),
            // A planted bug may need several faults before it shows.
            ..self.of_round(if plant.is_some() { self.time_limit() * 2 } else { self.time_limit() })
        }
    }

    /// The arguments for one run of a soak.
    pub(super) fn of_soak(&self, time_limit: Duration) -> RunArgs {
        RunArgs { is_round: true, ..self.of_round(time_limit) }
    }

    /// The arguments for one run of this duration.
    fn of_round(&self, time_limit: Duration) -> RunArgs {
        RunArgs { profile: None, time_limit: Some(time_limit), ..self.clone() }
    }

    /// The same arguments as a single run, with scenario and profile replaced by their meaning.
    pub(super) fn in_full(&self) -> RunArgs {
        let mut full = RunArgs { time_limit: Some(self.time_limit()), profile: None, ..self.clone() };
        if let Some(scenario) = full.scenario.take() {
            full.workload = scenario.workloads.to_owned();
            full.faults = Some(scenario.faults.to_owned());
        }
        full
    }

    /// Reads the baseline before anything is started, because the run would be useless without it.
    pub(super) fn baseline(&self) -> Result<Option<(Vec<report::Results>, report::Tolerance)>, Failure> {
        let Some(folders) = &self.baseline else { return Ok(None) };
        let results = baseline::read(folders).map_err(Failure::Usage)?;
        Ok(Some((results, report::Tolerance { share: f64::from(self.baseline_tolerance) / 100.0 })))
    }

    pub(super) fn system(&self) -> Result<System, Failure> {
        if let Some(plant) = &self.plant {
            known_plant(plant)?;
        }
        if self.cluster == ClusterArg::Compose {
            return self.system_in_image();
        }
        match (self.server(), &self.etcd_bin) {
            (SystemArg::Etcd, Some(path)) => {
                let system = System::Etcd { dir: etcd_dir(path) };
                // Checks the program before any files are created.
                system.version().map_err(|error| Failure::Usage(error.to_string()))?;
                Ok(system)
            }
            (SystemArg::Etcd, None) => {
                Err(Failure::Usage("--store etcd needs --etcd-bin PATH, the folder that holds `etcd`".into()))
            }
            (SystemArg::Assay, Some(_)) => {
                Err(Failure::Usage("--etcd-bin belongs to --store etcd; add that".into()))
            }
            (SystemArg::Assay, None) => {
                Ok(System::Assay { program: std::env::current_exe()?, plant: self.plant.clone() })
            }
        }
    }

    /// The system, if its programs are in a container image.
    fn system_in_image(&self) -> Result<System, Failure> {
        match (self.server(), &self.etcd_bin, &self.plant) {
            (_, Some(_), _) => Err(Failure::Usage(
                "--etcd-bin: --cluster compose takes etcd out of an image; leave out --etcd-bin, and name one in \
                 ETCD_IMAGE, or make one with `.docker/build-images etcd DIR`"
                    .into(),
            )),
            (SystemArg::Etcd, None, _) => Ok(System::Etcd { dir: PathBuf::new() }),
            (SystemArg::Assay, None, plant) => {
                Ok(System::Assay { program: SERVER_ARGV0.into(), plant: plant.clone() })
            }
        }
    }

    /// Leaves out transactions that are known to break etcd, if the store is or may be etcd, unless they are requested.
    pub(super) fn txn_revisions(&self, deployment: &Deployment, left_out: &mut Vec<String>) -> TxnRevisions {
        let spared = !matches!(deployment, Deployment::Start { system: System::Assay { .. }, .. });
        match self.txn_revisions {
            Some(TxnRevisionsArg::Any) => TxnRevisions::Any,
            Some(TxnRevisionsArg::ReadOnly) => TxnRevisions::ReadOnly,
            None if spared => {
                left_out.push(
                    "transactions that write and range at revisions, after which members of etcd are known to differ \
                     (etcd-io/etcd#18667); --txn-revisions any tests them"
                        .into(),
                );
                TxnRevisions::ReadOnly
            }
            None => TxnRevisions::Any,
        }
    }

    /// Checks the numeric arguments.
    pub(super) fn bounds(&self) -> Result<(), Failure> {
        let refuse = |text: String| Err(Failure::Usage(text));
        let is_fleet = self.cluster == ClusterArg::Compose && self.of_program.subject().is_none();
        let nodes_max = if is_fleet { compose::NODES_MAX } else { Spec::NODES_MAX };
        if !(1..=nodes_max).contains(&self.nodes()) {
            return refuse(format!("--nodes {}: such a cluster has 1 to {nodes_max} nodes", self.nodes()));
        }
        let processes = self.concurrency(self.nodes());
        if !(1..=1000).contains(&processes) {
            return refuse(format!("--concurrency {processes}: choose 1 to 1000 processes"));
        }
        if [self.deadline(), self.time_limit(), self.impatient.unwrap_or(Duration::MAX)]
            .contains(&Duration::ZERO)
        {
            return refuse("--time-limit, --deadline and --impatient must be longer than 0".into());
        }
        if self.rough.is_some_and(|gap| gap < Duration::from_millis(10)) {
            return refuse("--rough: choose 10ms or more".into());
        }
        if !(1..=8).contains(&self.overlap) {
            return refuse(format!("--overlap {}: choose 1 to 8 faults at a time", self.overlap));
        }
        Ok(())
    }
}

/// Checks that this program contains the planted bug.
#[cfg(feature = "plant")]
fn known_plant(name: &str) -> Result<(), Failure> {
    use server::plant::Plant;
    let known = || Plant::ALL.iter().map(|plant| plant.name()).collect::<Vec<_>>().join(", ");
    match name.parse::<Plant>() {
        Ok(_) => Ok(()),
        Err(_) => Err(Failure::Usage(format!("--plant: there is no bug `{name}`; known are {}", known()))),
    }
}

/// Always fails, because an ordinary build contains no planted bugs.
#[cfg(not(feature = "plant"))]
fn known_plant(_name: &str) -> Result<(), Failure> {
    let text = "--plant: this program carries no planted bugs; build it with `--features plant`";
    Err(Failure::Usage(text.into()))
}
#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use clap::Parser;

    /// The arguments of `assay run` without any flag.
    pub(in crate::cli::run) fn defaults() -> RunArgs {
        #[derive(Parser)]
        struct Alone {
            #[command(flatten)]
            args: RunArgs,
        }
        Alone::parse_from(["assay"]).args
    }

    #[test]
    fn invalid_arguments_are_refused_with_a_remedy() {
        let usage = |args: RunArgs| match (args.bounds(), args.workloads(), args.system()) {
            (Err(Failure::Usage(text)), _, _)
            | (_, Err(Failure::Usage(text)), _)
            | (_, _, Err(Failure::Usage(text))) => text,
            _ => panic!("taken: {args:?}"),
        };
        for (args, say) in [
            (RunArgs { workload: "bnak".into(), ..defaults() }, "`assay list`"),
            (RunArgs { workload: ",".into(), ..defaults() }, "names none"),
            (RunArgs { system: Some(SystemArg::Etcd), ..defaults() }, "--etcd-bin PATH"),
            (RunArgs { etcd_bin: Some("/x".into()), ..defaults() }, "--store etcd"),
            (RunArgs { nodes: Some(Nodes::Count(0)), ..defaults() }, "1 to 99"),
            (RunArgs { concurrency: Some(Concurrency::InAll(0)), ..defaults() }, "1 to 1000"),
            (RunArgs { time_limit: Some(Duration::ZERO), ..defaults() }, "longer than 0"),
        ] {
            let text = usage(args);
            assert!(text.contains(say), "{text}");
        }
    }
}
