//! `assay run`: tests a cluster with workloads and faults.

mod args;
mod baseline;
mod program;
mod program_args;
mod repeat;
mod series;

use super::{Failure, Format, colour, containers, log, out, output::tell_ci, print, replay::plan_file};
use crate::{
    cluster::{Kind, System, Tuning, compose, netns},
    report,
    runner::{self, Config, RunError, Stop, Target},
    scenario::WorkloadName,
    workload::TxnRevisions,
};
use args::{ClusterArg, TxnRewritesArg};
pub(super) use args::{Profile, RunArgs};
use repeat::{command, words};
use std::{
    io::Write,
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

/// The cheapest cost that etcd accepts. Otherwise each change of a password would hold up all writes for tens of
/// milliseconds, since etcd 3.4 hashes it while it applies the change.
const BCRYPT_COST: u32 = 4;

/// Selects the kind of cluster. If it needs namespaces, this process moves into them.
fn kind(arg: ClusterArg, notes: &mut Vec<String>) -> Result<Kind, Failure> {
    match arg {
        ClusterArg::Local => return Ok(Kind::Local),
        ClusterArg::Compose => return Ok(Kind::Compose),
        ClusterArg::Auto => {
            if let Err(why) = netns::available() {
                notes.push(format!("the cluster is local, for netns is not to be had here: {why}"));
                return Ok(Kind::Local);
            }
        }
        ClusterArg::Netns => {}
    }
    netns::enter().map_err(|why| Failure::Usage(format!("--cluster netns: {why}")))?;
    Ok(Kind::Netns)
}

/// The kind of cluster for `auto`: netns if it works, and otherwise local. Must be called before any thread starts.
pub(super) fn network(notes: &mut Vec<String>) -> Result<Kind, Failure> {
    kind(ClusterArg::Auto, notes)
}

pub(super) fn run(args: &RunArgs, program: &str) -> Result<u8, Failure> {
    args.bounds()?;
    if let Some(file) = args.of_program.subject() {
        return program::run(args, file, program);
    }
    // The link `latest` will point to the new run.
    let mut args = args.clone();
    if let Some(path) = args.replay.as_ref().and_then(|path| path.canonicalize().ok()) {
        let folder = std::env::current_dir().unwrap_or_default();
        args.replay = Some(path.strip_prefix(&folder).map(Path::to_owned).unwrap_or(path));
    }
    let args = &args;
    // All argument errors must be reported before any files are created.
    args.workloads()?;
    let baseline = args.baseline()?;
    let mut notes = Vec::new();
    let target = if args.endpoints.is_empty() {
        let system = args.system()?;
        Target::Start { kind: kind(args.cluster, &mut notes)?, system, nodes: args.nodes() }
    } else {
        Target::Running {
            members: args.access.members(&args.endpoints)?,
            prefix: own_prefix(),
            keep_keys: args.keep_keys,
            may_compact: args.allow_compaction,
        }
    };
    args.faults(&target, &mut Vec::new())?;
    if let Target::Start { kind: Kind::Compose, system, nodes } = &target
        && !compose::inside()
    {
        let store = args.out.as_deref().unwrap_or(Path::new(out::STORE));
        return containers::front(system, *nodes, store, program);
    }
    let setting = Setting { target, notes, baseline, program: containers::program(program) };
    let seed = args.seed.unwrap_or_else(|| fresh_number() % 1_000_000_000);
    let outcome = match args.profile {
        None | Some(Profile::Smoke) => once(args, &setting, seed),
        Some(Profile::Regression) => series::regression(args, &setting),
        Some(Profile::Soak) => series::soak(args, &setting, seed),
    };
    if compose::inside() {
        containers::leave();
    }
    outcome
}

/// State shared by all runs of one command.
pub(super) struct Setting {
    target: Target,
    notes: Vec<String>,
    baseline: Option<(Vec<report::Results>, report::Tolerance)>,
    program: String,
}

impl Setting {
    /// The configuration of a run with these arguments. The folder `out` must exist.
    pub(super) fn config(&self, args: &RunArgs, seed: u64, out: PathBuf) -> Result<Config, Failure> {
        let mut target = self.target.clone();
        if let (Target::Start { system: System::Assay { plant, .. }, .. }, Some(bug)) =
            (&mut target, &args.plant)
        {
            *plant = Some(bug.clone());
        }
        let workloads = args.workloads()?;
        let mut notes = self.notes.clone();
        notes.extend(args.without_effect(&target));
        let faults = args.faults(&target, &mut notes)?;
        let mut left_out = Vec::new();
        let txn_revisions = match workloads.contains(&WorkloadName::Kv) {
            true => args.txn_revisions(&target, &mut left_out),
            false => TxnRevisions::Any,
        };
        let txn_rewrites = args.txn_rewrites == Some(TxnRewritesArg::Any);
        let replay = args.replay.as_deref().map(plan_file).transpose();
        let replay = replay.map_err(|error| Failure::Usage(format!("--replay: {error}")))?;
        let system = match &target {
            Target::Start { system, .. } => Some(system),
            Target::Running { .. } => None,
        };
        let mut tuning = Tuning { trace: args.trace, ..args.settings.tuning(seed, system, &mut notes) };
        if args.auth {
            tuning.bcrypt_cost = Some(BCRYPT_COST);
        }
        Ok(Config {
            command: command(&self.program, &words(args, &target, seed)),
            args: words(&args.in_full(), &target, seed),
            faults_named: args.names_faults(),
            overlap: args.overlap,
            fault_time: args.fault_time,
            replay,
            tuning,
            auth: args.auth,
            target,
            workloads,
            faults,
            txn_revisions,
            txn_rewrites,
            time_limit: args.time_limit(),
            rate: args.rate(),
            concurrency: args.concurrency,
            deadline: args.deadline,
            impatient: args.impatient,
            seed,
            out,
            notes,
            left_out,
            baseline: self.baseline.clone(),
            online: !args.no_online,
            quiet: false,
        })
    }

    /// The command that repeats the run or the series.
    pub(super) fn command(&self, args: &RunArgs, seed: u64) -> String {
        command(&self.program, &words(args, &self.target, seed))
    }
}

fn once(args: &RunArgs, setting: &Setting, seed: u64) -> Result<u8, Failure> {
    let workloads = args.workloads()?;
    let name = if let Some(scenario) = args.scenario {
        scenario.name.to_string()
    } else if workloads == WorkloadName::ALL.into() {
        "all".to_string()
    } else {
        workloads.iter().map(|workload| workload.name()).collect::<Vec<_>>().join("+")
    };
    let dir = out::make(args.out.as_deref(), &name)?;
    log();
    let results = with_runtime(async |stop| carry_out(setting.config(args, seed, dir.clone())?, stop).await)?;
    tell_ci(&report::summary(&results));
    print_results(args.format, &results, &dir)?;
    Ok(results.verdict.exit_code())
}

/// Prints the results of the run in the folder `dir`.
fn print_results(format: Format, results: &report::Results, dir: &Path) -> Result<(), Failure> {
    match format {
        Format::Text => print(&report::text(results, dir, colour())),
        Format::Json => {
            let json = serde_json::to_string_pretty(results).map_err(std::io::Error::from)?;
            print(&format!("{json}\n"))
        }
    }
}

/// Runs asynchronous work that Ctrl-C can stop.
pub(super) fn with_runtime<T>(work: impl AsyncFnOnce(Stop) -> Result<T, Failure>) -> Result<T, Failure> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let stop = Stop::default();
        stop.on_signals(|times| {
            let text = if times == 1 {
                "told to stop: undoing everything first"
            } else {
                "still undoing; it will not take long"
            };
            let _ = writeln!(std::io::stderr(), "\nassay: {text}");
        })?;
        work(stop).await
    })
}

/// Executes one run.
pub(super) async fn carry_out(config: Config, stop: Stop) -> Result<report::Results, Failure> {
    let dir = config.out.clone();
    let _ = writeln!(std::io::stderr(), "seed {}, results in {}", config.seed, dir.display());
    runner::run(config, stop).await.map_err(|error| match error {
        RunError::Usage(text) => {
            // Nothing was run, so the empty folders are removed.
            let _ = std::fs::remove_dir_all(dir.join("nodes"));
            let _ = std::fs::remove_dir(&dir);
            Failure::Usage(text)
        }
        RunError::Report(_) => Failure::Unknown(error.to_string()),
    })
}

/// Prefix of a run's keys in a running store.
pub(super) fn own_prefix() -> String {
    format!("assay-{:08x}/", fresh_number() as u32)
}

/// A number that is very unlikely to be repeated by another run.
fn fresh_number() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let ns = u64::try_from(since.as_nanos() & u128::from(u64::MAX)).unwrap_or_default();
    // Mixes the bits, so that similar times give very different numbers. Source: Steele et al., SplitMix64.
    let mixed = (ns ^ (ns >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed ^ (mixed >> 27) ^ u64::from(std::process::id())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn fresh_numbers_differ() {
        let numbers: BTreeSet<u64> = (0..100).map(|_| fresh_number()).collect();
        assert!(numbers.len() > 90, "{}", numbers.len());
    }
}
