//! `assay sim`: simulates clusters, one per seed.

use super::rare::RareCounts;
use super::{interrupt, merge};
use crate::shrink_simulation::{Change, Less, shrink};
use crate::usage::cpu_s;
use crate::workers;
use crate::workers::{Crew, Ending, Site};
use etcd::scenario::WorkloadName;
use judge::Conclusion;
use parking_lot::Mutex;
use raft::rare::reached_by;
use report::Progress;
use run::failure::{ANOMALY, Failure, UNKNOWN};
use run::output::print;
use run::request::{On, Remote};
use sim::{EVENTS_SHOWN, Outcome, Plan, WORKLOADS, run, run_showing};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;
use std::str::FromStr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::thread;
use std::time::Instant;

/// Maximum number of reported failures, after which the simulation ends.
const FAILURES_MAX: usize = 5;

/// Arguments of `assay sim`.
#[derive(Debug, clap::Args)]
#[command(mut_arg("hosts", |arg| arg.hide(true)), mut_arg("storage_class", |arg| arg.hide(true)))]
pub(super) struct SimArgs {
    /// Simulate only this seed, and show its plan and events.
    #[arg(long, conflicts_with_all = ["seeds", "shard", "on"])]
    seed: Option<u64>,
    /// Number of seeds to simulate, starting at --first. Ends early after five failures.
    #[arg(long, value_name = "COUNT", default_value_t = 100)]
    seeds: u64,
    /// The first seed.
    #[arg(long, value_name = "SEED", default_value_t = 1)]
    first: u64,
    /// Simulate only every Nth seed, starting at the Ith (from 1): `I/N`.
    #[arg(long, value_name = "I/N", default_value = "1/1", conflicts_with = "on")]
    shard: Shard,
    /// Divide the load or the seeds among workers: local:N processes, one on each host of ssh:A,B,C, or kubernetes:N pods.
    #[arg(long, value_name = "WORKERS")]
    on: Option<On>,
    #[command(flatten)]
    remote: Remote,
    /// Number of failures after which the simulation ends.
    #[arg(long, hide = true, default_value_t = FAILURES_MAX)]
    failures_max: usize,
    /// Number of threads; with --on, of each worker [default: all cores].
    #[arg(long, value_name = "N")]
    threads: Option<usize>,
    /// Simulate each seed twice, and check that both runs are identical.
    #[arg(long)]
    check_determinism: bool,
    /// Workload for all seeds: kv, register, append, set, watch, lease, txn, roles or api [default: random for each
    /// seed].
    #[arg(long, value_name = "NAME", value_parser = simulated)]
    workload: Option<WorkloadName>,
    /// Number of events to show before a failure; the last ones.
    #[arg(long, value_name = "COUNT", default_value_t = EVENTS_SHOWN, requires = "seed")]
    events: usize,
    /// Remove these faults from the plan, by number: `2,5`.
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', requires = "seed")]
    without: Vec<usize>,
    /// Change options of the plan: `seconds=4,clients=2,loss=0`. The options are seconds, clients, rate, loss, twice
    /// and late.
    #[arg(long = "with", value_name = "OPTIONS", value_delimiter = ',', requires = "seed")]
    changes: Vec<Change>,
    /// Write the results to this file as JSON, for `assay merge`.
    #[arg(long, value_name = "FILE")]
    out: Option<std::path::PathBuf>,
    /// Bug to activate in the server.
    #[cfg(feature = "plant")]
    #[arg(long, value_name = "BUG")]
    plant: Option<server::plant::Plant>,
    /// Bug to activate in the Raft core.
    #[cfg(feature = "plant")]
    #[arg(long, value_name = "MUTATION")]
    mutation: Option<raft::Mutation>,
}

fn simulated(name: &str) -> Result<WorkloadName, String> {
    name.parse().ok().filter(|workload| WORKLOADS.contains(workload)).ok_or_else(|| {
        let names: Vec<&str> = WORKLOADS.iter().map(|workload| workload.name()).collect();
        format!("the simulator has the workloads {}", names.join(", "))
    })
}

#[derive(Clone, Copy, Debug)]
struct Shard {
    this: u64,
    of: u64,
}

impl std::fmt::Display for Shard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.this, self.of)
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, Self::Err> {
        let wrong = || format!("`{text}` is no shard: write I/N, with I from 1 to N");
        let (this, of) = text.split_once('/').ok_or_else(wrong)?;
        let shard = Shard { this: this.parse().map_err(|_| wrong())?, of: of.parse().map_err(|_| wrong())? };
        if (1..=shard.of).contains(&shard.this) { Ok(shard) } else { Err(wrong()) }
    }
}

#[derive(Default)]
struct Total {
    seeds: u64,
    virtual_us: u64,
    events: u64,
    ok: u64,
    failed: BTreeMap<u64, String>,
    rare: RareCounts,
}

pub(super) fn sim(args: &SimArgs) -> Result<u8, Failure> {
    if !args.remote.hosts.is_empty() {
        return Err(Failure::Usage(
            "--hosts: a simulation has no nodes on hosts; write --on ssh:HOST,HOST".into(),
        ));
    }
    // A failed assertion panics in the server, and is a finding here.
    std::panic::set_hook(Box::new(|_| {}));
    match (args.seed, Site::of(args.on.as_ref(), &args.remote)?) {
        (Some(seed), _) => one(args, seed),
        (None, Some(site)) => on_workers(args, &site),
        (None, None) => many(args),
    }
}

fn plan(args: &SimArgs, seed: u64) -> Plan {
    let mut plan = Plan::of(seed);
    if let Some(workload) = args.workload {
        plan.set_workload(workload);
    }
    #[cfg(feature = "plant")]
    {
        plan.plant = args.plant;
        plan.core.mutation = args.mutation;
    }
    plan
}

/// The flags that change the plan of every seed.
fn plan_flags(args: &SimArgs) -> Vec<String> {
    let flags = [
        args.workload.map(|workload| ("--workload", workload.name().to_owned())),
        #[cfg(feature = "plant")]
        args.plant.map(|plant| ("--plant", plant.to_string())),
        #[cfg(feature = "plant")]
        args.mutation.map(|mutation| ("--mutation", mutation.to_string())),
    ];
    flags.into_iter().flatten().flat_map(|(flag, value)| [flag.to_owned(), value]).collect()
}

fn command(args: &SimArgs, seed: u64, less: &Less) -> String {
    let mut text = format!("assay sim --seed {seed}");
    for word in plan_flags(args) {
        let _ = write!(text, " {word}");
    }
    if !less.without.is_empty() {
        let list: Vec<String> = less.without.iter().map(ToString::to_string).collect();
        let _ = write!(text, " --without {}", list.join(","));
    }
    if !less.changes.is_empty() {
        let list: Vec<String> = less.changes.iter().map(ToString::to_string).collect();
        let _ = write!(text, " --with {}", list.join(","));
    }
    text
}

fn one(args: &SimArgs, seed: u64) -> Result<u8, Failure> {
    let full = plan(args, seed);
    let faults = full.faults.len();
    if let Some(number) = args.without.iter().find(|number| !(1..=faults).contains(number)) {
        return Err(Failure::Usage(format!(
            "--without {number}: seed {seed} has {faults} faults; name them by their numbers, from 1"
        )));
    }
    let less = Less { without: args.without.clone(), changes: args.changes.clone() };
    let plan = less.of(&full);
    print(&plan.to_string())?;
    let (outcome, reached) = reached_by(|| run_showing(&plan, args.events));
    let again = args.check_determinism.then(|| run(&plan, false));
    if let Some(again) = again
        && again.trace != outcome.trace
    {
        print(&format!("seed {seed} is not deterministic: {:x}, then {:x}\n", outcome.trace, again.trace))?;
        return Ok(ANOMALY);
    }
    print(&format!(
        "{:.1} s of virtual time, {} events, {} operations succeeded, trace {:016x}\n",
        outcome.virtual_us as f64 / 1e6,
        outcome.events,
        outcome.ok,
        outcome.trace
    ))?;
    if !reached.is_empty() {
        let names: Vec<&str> = reached.iter().map(|situation| situation.name()).collect();
        print(&format!("rare situations: {}\n", names.join(", ")))?;
    }
    let Some(failure) = &outcome.failure else {
        print("every promise is kept\n")?;
        return Ok(0);
    };
    print(&format!("{}\n{failure}\n", outcome.diagram))?;
    let less = shrink(&full, less, failure.finder());
    print(&format!("{}\n", command(args, seed, &less)))?;
    Ok(ANOMALY)
}

fn many(args: &SimArgs) -> Result<u8, Failure> {
    let seeds: Range<u64> = args.first..args.first + args.seeds;
    let threads =
        args.threads.unwrap_or_else(|| thread::available_parallelism().map_or(1, usize::from)).max(1);
    let next = AtomicU64::new(seeds.start + args.shard.this - 1);
    let over = AtomicBool::new(false);
    let total = Mutex::new(Total::default());
    let begun = Instant::now();
    // A seed takes a fraction of a second, so only a second Ctrl-C ends the process at once.
    let stop = interrupt::catch(|times| {
        if times > 1 {
            std::process::exit(UNKNOWN.into());
        }
    })?;
    let progress = Progress::new(begun, false);
    let count = (args.seeds + args.shard.of - args.shard.this) / args.shard.of;
    thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(args.shard.of, Relaxed);
                    if seed >= seeds.end || over.load(Relaxed) || stop.is_stopped() {
                        return;
                    }
                    let (found, reached) = reached_by(|| simulate(args, seed));
                    let mut total = total.lock();
                    total.add(seed, found);
                    total.rare.add(&RareCounts::of_seed(&reached));
                    let failed = total.failed.len();
                    if failed >= args.failures_max {
                        over.store(true, Relaxed);
                    }
                    progress.update(format!("{} of {count} seeds, {failed} failed", total.seeds));
                }
            });
        }
    });
    drop(progress);
    let total = total.into_inner();
    let (wall, cpu) = (begun.elapsed().as_secs_f64(), cpu_s());
    let hours = total.virtual_us as f64 / 3.6e9;
    let mut text = String::new();
    for (seed, failure) in &total.failed {
        let first: String = failure.lines().take(6).collect::<Vec<_>>().join("\n    ");
        let _ = writeln!(text, "seed {seed}: {first}\n  {}", command(args, *seed, &Less::default()));
    }
    if total.failed.is_empty() {
        text += &total.rare.text();
    }
    if total.failed.len() >= args.failures_max {
        let _ = writeln!(text, "ended early, after {} failures", args.failures_max);
    }
    if stop.is_stopped() {
        let _ = writeln!(text, "interrupted after {} of {count} seeds", total.seeds);
    }
    let _ = writeln!(
        text,
        "{} seeds in {wall:.1} s and {cpu:.1} CPU-seconds: {} failed; {hours:.1} simulated hours, {:.0} a \
         CPU-hour; {} operations succeeded, {} events",
        total.seeds,
        total.failed.len(),
        hours / (cpu / 3600.0),
        total.ok,
        total.events
    );
    print(&text)?;
    if let Some(file) = &args.out {
        let shard = merge::Shard {
            version: env!("CARGO_PKG_VERSION").into(),
            first: args.first,
            count: args.seeds,
            shard: (args.shard.this, args.shard.of),
            seeds: total.seeds,
            virtual_us: total.virtual_us,
            events: total.events,
            ok: total.ok,
            cpu_s: cpu,
            failed: total.failed.clone(),
            rare: total.rare,
        };
        shard.write(file)?;
    }
    match (total.failed.is_empty(), total.seeds) {
        (false, _) => Ok(ANOMALY),
        (true, seeds) if seeds == 0 || stop.is_stopped() => Ok(UNKNOWN),
        (true, _) => Ok(0),
    }
}

/// Simulates one shard on each worker, until the first failure.
fn on_workers(args: &SimArgs, site: &Site) -> Result<u8, Failure> {
    const OUT: &str = "shard.json";
    let stop = interrupt::flag()?;
    let mut crew = Crew::start(site, &stop)?;
    let count = crew.len();
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let threads = args.threads.or(site.is_local().then(|| cores.div_ceil(count)));
    let words = |worker: usize| {
        let first = args.first;
        let seeds = args.seeds;
        let this = worker + 1;
        let mut words = plan_flags(args);
        words.extend([format!("--first={first}"), format!("--seeds={seeds}")]);
        words.extend([format!("--shard={this}/{count}"), "--failures-max=1".to_owned()]);
        words.extend(threads.map(|threads| format!("--threads={threads}")));
        words.extend(args.check_determinism.then(|| "--check-determinism".to_owned()));
        words
    };
    let endings = workers::search(&mut crew, ("sim", OUT), words, &stop)?;
    let folder = tempfile::tempdir()?;
    let is_found = endings.iter().any(|ending| ending.verdict() == Conclusion::Anomaly);
    let mut unfetched = crew.fetch(folder.path(), |_| vec![OUT.into()]);
    let (mut shards, mut lost) = (Vec::new(), Vec::new());
    for (worker, ending) in endings.into_iter().enumerate() {
        match (merge::Shard::read(&folder.path().join(Crew::folder(worker)).join(OUT)), ending) {
            (Ok(shard), _) => shards.push(shard),
            (Err(_), Ending::Stopped) => {}
            (Err(_), Ending::Lost(why)) => lost.push(why),
            (Err(_), Ending::Finished(verdict, last_line)) => lost.push(match unfetched.remove(&worker) {
                Some(failure) => failure.to_string(),
                None => {
                    format!("{}: {verdict}, but no results; its last line: {last_line}", crew.name(worker))
                }
            }),
        }
    }
    if shards.is_empty() && !is_found {
        return Err(Failure::Unknown(format!("no worker has results\n{}", lost.join("\n"))));
    }
    let (sum, missing) = if shards.is_empty() {
        Default::default()
    } else {
        merge::merged(&shards).map_err(Failure::Unknown)?
    };
    // After a failure, the other shards are incomplete on purpose.
    lost.extend(missing.into_iter().filter(|_| !is_found));
    let status = merge::tell(&sum, count, &lost, |seed| command(args, seed, &Less::default()))?;
    args.out.iter().try_for_each(|file| sum.write(file))?;
    Ok(match status {
        _ if is_found => ANOMALY,
        0 if sum.seeds == 0 => UNKNOWN,
        status => status,
    })
}

fn simulate(args: &SimArgs, seed: u64) -> Outcome {
    let plan = plan(args, seed);
    let mut outcome = run(&plan, false);
    if args.check_determinism {
        let again = run(&plan, false);
        if again.trace != outcome.trace {
            let text = format!("not deterministic: {:x}, then {:x}", outcome.trace, again.trace);
            outcome.failure = Some(sim::Failure::Safety(text));
        }
    }
    outcome
}

impl Total {
    fn add(&mut self, seed: u64, outcome: Outcome) {
        self.seeds += 1;
        self.virtual_us += outcome.virtual_us;
        self.events += outcome.events;
        self.ok += outcome.ok;
        if let Some(failure) = outcome.failure {
            self.failed.insert(seed, failure.to_string());
        }
    }
}
