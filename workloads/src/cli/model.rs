//! `assay model`: model-checks the Raft core.

use super::interrupt;
use super::validate::validate;
use crate::usage::{cpu_s, memory_mib};
use evidence::duration;
use model::raft::{
    Bounds, Counterexample, End, Explored, Named, Progress, RaftModel, Replayed, Report, Script, Search,
    Walks, shrink,
};
use run::failure::{ANOMALY, Failure, UNKNOWN};
use run::output::print;
use stateright::Model as _;
use std::fmt::Write as _;
use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

const STOPPED: &str = "stopped at a limit; nothing is known of the rest";

/// Arguments of `assay model`.
#[derive(Debug, clap::Args)]
pub(super) struct ModelArgs {
    /// Named bounds, such as smoke, standard or deep. For exhaustive search: smoke (takes seconds) and standard (takes minutes). For random walks: deep,
    /// churn (frequent changes of leader), members (voters and learners are added and removed), growing (from one
    /// voter), five (members) and exchange (of two voters at once).
    #[arg(long, default_value_t = Named::Smoke)]
    config: Named,
    #[command(flatten)]
    bounds: BoundsArgs,
    /// Search strategy.
    #[arg(long, value_enum, default_value_t)]
    search: Strategy,
    /// Search engine: our own, or stateright (for bfs and dfs).
    #[arg(long, value_enum, default_value_t)]
    engine: Engine,
    /// Treat states that differ only by the names of up to three nodes as equal.
    #[arg(long, value_name = "BOOL", default_value_t = true, action = clap::ArgAction::Set)]
    symmetry: bool,
    /// Number of threads [default: all cores].
    #[arg(long, value_name = "N")]
    threads: Option<usize>,
    /// Stop after this number of distinct states; the rest is then unknown.
    #[arg(long, value_name = "COUNT")]
    states: Option<usize>,
    /// Stop at this number of steps from the initial state; the rest is then unknown.
    #[arg(long, value_name = "STEPS")]
    depth: Option<usize>,
    /// Stop after this time; the rest is then unknown.
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    time_limit: Option<Duration>,
    /// Seed of the random walks.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of random walks.
    #[arg(long, value_name = "COUNT", default_value_t = 100_000)]
    walks: u64,
    /// Number of steps per walk.
    #[arg(long, value_name = "STEPS", default_value_t = 120)]
    steps: usize,
    /// File for a counterexample, written as a golden script.
    #[arg(long, value_name = "FILE", default_value = "counterexample.script")]
    out: PathBuf,
    /// Execute an existing script instead of searching.
    #[arg(long, value_name = "FILE")]
    replay: Option<PathBuf>,
    /// Replay the recorded inputs of the members' Raft cores (`assay-server --trace`, `assay run --trace`), and check
    /// their outputs; name the traces of all members together.
    #[arg(long, value_name = "FILES", num_args = 1..)]
    validate: Vec<PathBuf>,
    /// Start stateright's explorer at this address instead of searching.
    #[arg(long, value_name = "ADDR")]
    explore: Option<SocketAddr>,
    /// Activate this bug in the core.
    #[cfg(feature = "plant")]
    #[arg(long, value_name = "MUTATION")]
    plant: Option<raft::Mutation>,
}

/// Single bounds that override those of the named configuration.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Bounds, in place of those of --config")]
struct BoundsArgs {
    /// Number of members.
    #[arg(long)]
    nodes: Option<u64>,
    /// Number of members that start as learners (the last ones).
    #[arg(long)]
    learners: Option<u64>,
    /// Highest term.
    #[arg(long)]
    terms: Option<u64>,
    /// Maximum length of the log.
    #[arg(long)]
    log: Option<u64>,
    /// Number of client writes, and also of client reads.
    #[arg(long, conflicts_with_all = ["puts", "reads"])]
    ops: Option<u8>,
    /// Number of writes.
    #[arg(long)]
    puts: Option<u8>,
    /// Number of linearizable reads.
    #[arg(long)]
    reads: Option<u8>,
    /// Number of crashes.
    #[arg(long)]
    crashes: Option<u8>,
    /// Number of snapshots.
    #[arg(long)]
    snapshots: Option<u8>,
    /// Number of membership changes.
    #[arg(long)]
    reconfigs: Option<u8>,
    /// Number of leadership transfers.
    #[arg(long)]
    transfers: Option<u8>,
    /// Number of heartbeat rounds without a read.
    #[arg(long)]
    beats: Option<u8>,
    /// Number of messages that a link holds. Older ones are lost; 0: all messages are kept.
    #[arg(long)]
    window: Option<u8>,
    /// Make disk writes separate steps.
    #[arg(long, value_name = "BOOL")]
    slow_disk: Option<bool>,
    /// With a slow disk, also delay writes that no other member knows of.
    #[arg(long, value_name = "BOOL")]
    unheard: Option<bool>,
    /// Deliver requests from terms that their receiver has already left, which it then refuses.
    #[arg(long, value_name = "BOOL")]
    late: Option<bool>,
    /// Start elections with a pre-vote.
    #[arg(long, value_name = "BOOL")]
    pre_vote: Option<bool>,
    /// Allow more than one entry per message.
    #[arg(long, value_name = "BOOL")]
    batches: Option<bool>,
}

/// Search strategies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
enum Strategy {
    /// Breadth-first; finds the shortest counterexample.
    #[default]
    Bfs,
    /// Depth-first, with one thread.
    Dfs,
    /// Random walks; deep, but not exhaustive.
    Walk,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
enum Engine {
    /// Assay's own.
    #[default]
    Assay,
    /// stateright's.
    Stateright,
}

impl BoundsArgs {
    fn apply(&self, bounds: &mut Bounds) {
        fn put<T: Copy>(to: &mut T, value: Option<T>) {
            if let Some(value) = value {
                *to = value;
            }
        }
        put(&mut bounds.nodes, self.nodes);
        put(&mut bounds.learners, self.learners);
        put(&mut bounds.terms, self.terms);
        put(&mut bounds.log, self.log);
        put(&mut bounds.puts, self.ops.or(self.puts));
        put(&mut bounds.reads, self.ops.or(self.reads));
        put(&mut bounds.crashes, self.crashes);
        put(&mut bounds.snapshots, self.snapshots);
        put(&mut bounds.reconfigs, self.reconfigs);
        put(&mut bounds.transfers, self.transfers);
        put(&mut bounds.beats, self.beats);
        put(&mut bounds.window, self.window);
        put(&mut bounds.slow_disk, self.slow_disk);
        put(&mut bounds.unheard, self.unheard);
        put(&mut bounds.late, self.late);
        put(&mut bounds.pre_vote, self.pre_vote);
        put(&mut bounds.batches, self.batches);
    }
}

pub(super) fn model(args: &ModelArgs) -> Result<u8, Failure> {
    let mut bounds = args.config.bounds();
    args.bounds.apply(&mut bounds);
    #[cfg(feature = "plant")]
    {
        bounds.mutation = args.plant;
    }
    bounds.validate().map_err(|errors| Failure::Usage(errors.join("; ")))?;
    if let Some(file) = &args.replay {
        return replay(file, &bounds);
    }
    // A failed assertion panics in the core, and is a finding here. It is reported once, at the end.
    std::panic::set_hook(Box::new(|_| {}));
    if !args.validate.is_empty() {
        return validate(&args.validate);
    }
    if let Some(address) = args.explore {
        // Checked here, because the explorer would panic.
        if let Err(error) = TcpListener::bind(address) {
            return Err(Failure::Usage(format!("--explore {address}: {error}; name another address")));
        }
        print(&format!("the explorer is at http://{address}/ until Ctrl-C\n"))?;
        RaftModel { bounds }.checker().serve(address);
        return Ok(0);
    }
    print(&format!("bounds: {}\n", bounds.flags()))?;
    print(&ignored_limits(args))?;
    interrupt::tell_how_far()?;
    interrupt::reached("no counter-example was found until then");
    match (args.search, args.engine) {
        (Strategy::Walk, _) => walk(args, bounds),
        (_, Engine::Stateright) => with_stateright(args, bounds),
        (Strategy::Bfs | Strategy::Dfs, Engine::Assay) => search(args, bounds),
    }
}

/// A note for each limit that the chosen search cannot apply.
fn ignored_limits(args: &ModelArgs) -> String {
    let is_walk = args.search == Strategy::Walk;
    let is_own_dfs = args.search == Strategy::Dfs && matches!(args.engine, Engine::Assay);
    let notes = [
        (is_walk && args.states.is_some(), "--states has no effect: limit random walks with --walks"),
        (is_walk && args.depth.is_some(), "--depth has no effect: limit random walks with --steps"),
        (
            is_own_dfs && args.depth.is_some(),
            "--depth has no effect: use --search bfs, or --engine stateright",
        ),
    ];
    notes.iter().filter(|(applies, _)| *applies).map(|(_, note)| format!("note: {note}\n")).collect()
}

/// Shows the elapsed time during work that has no figures until its end.
fn ticking<T>(doing: &str, work: impl FnOnce() -> T) -> T {
    let progress = report::Progress::new(std::time::Instant::now(), false);
    progress.update(doing.to_owned());
    work()
}

fn threads(args: &ModelArgs) -> usize {
    args.threads.unwrap_or_else(|| std::thread::available_parallelism().map_or(1, usize::from)).max(1)
}

fn search_settings(args: &ModelArgs, bounds: Bounds) -> Search {
    Search {
        bounds,
        symmetry: args.symmetry,
        depth_first: args.search == Strategy::Dfs,
        threads: threads(args),
        states_max: args.states,
        time_max: args.time_limit,
        depth_max: args.depth,
    }
}

fn search(args: &ModelArgs, bounds: Bounds) -> Result<u8, Failure> {
    let search = search_settings(args, bounds);
    let mut ticks = 0_u32;
    let report = search.run(|progress| {
        ticks += 1;
        let Progress { distinct, depth, .. } = progress;
        interrupt::reached(format!("no counter-example in {distinct} states, to depth {depth}"));
        // Every second at first, and then every ten seconds.
        if ticks <= 5 || ticks.is_multiple_of(10) {
            let _ = print(&progress_line(progress));
        }
    });
    print(&report_text(&report))?;
    if let Some(found) = &report.counterexample {
        tell_counterexample(args, &search.bounds, found)?;
        return Ok(ANOMALY);
    }
    let missing = report.sometimes.iter().any(|(_, seen)| !seen);
    match report.end {
        End::Exhausted if !missing => Ok(0),
        End::Exhausted => {
            Err(Failure::Unknown("the model is empty where it should not be: see above".into()))
        }
        End::Broken | End::Limit => Ok(UNKNOWN),
        End::TooManyMessages => Err(Failure::Unknown(
            "the bounds allow more than 65536 different messages; make them smaller, or walk".into(),
        )),
    }
}

fn progress_line(progress: &Progress) -> String {
    let Progress { distinct, generated, depth, waiting, elapsed } = progress;
    format!(
        "{:>4} s  depth {depth:>3}  {distinct} distinct, {generated} generated, {waiting} waiting, {:.0}k \
         distinct per CPU-second, {} MiB\n",
        elapsed.as_secs(),
        *distinct as f64 / cpu_s() / 1e3,
        memory_mib()
    )
}

fn report_text(report: &Report) -> String {
    let Report { progress, end, sometimes, mirrors, parts, .. } = report;
    let cpu = cpu_s();
    let Progress { distinct, generated, depth, .. } = progress;
    let end = match end {
        End::Exhausted => "exhausted",
        End::Broken => "broken",
        End::Limit => STOPPED,
        End::TooManyMessages => "stopped",
    };
    let mut text = format!(
        "{end}: {distinct} distinct states ({mirrors} mirror images each at most), {generated} generated, depth {depth}\n"
    );
    let _ = writeln!(
        text,
        "{:.1} s, {cpu:.1} CPU-seconds, {:.0} distinct and {:.0} generated per CPU-second, {} MiB; the core ran \
         on {} states of a node",
        progress.elapsed.as_secs_f64(),
        progress.distinct as f64 / cpu,
        progress.generated as f64 / cpu,
        memory_mib(),
        parts[0]
    );
    text + &sometimes_text(sometimes)
}

fn sometimes_text(sometimes: &[(&'static str, bool)]) -> String {
    let line = |(name, seen): &(&str, bool)| {
        format!("  {} {name}\n", if *seen { "seen:      " } else { "NEVER SEEN:" })
    };
    sometimes.iter().map(line).collect()
}

fn walk(args: &ModelArgs, bounds: Bounds) -> Result<u8, Failure> {
    let walks = Walks {
        bounds,
        seed: args.seed,
        steps_max: args.steps,
        walks_max: args.walks,
        time_max: args.time_limit,
        threads: threads(args),
    };
    let report = ticking("walking", || walks.run());
    let cpu = cpu_s();
    print(&format!(
        "{} walks, {} steps in {:.1} s and {cpu:.1} CPU-seconds: {:.0} steps per CPU-second\n{}",
        report.walks,
        report.steps,
        report.elapsed.as_secs_f64(),
        report.steps as f64 / cpu,
        sometimes_text(&report.sometimes)
    ))?;
    let Some((number, found)) = &report.counterexample else {
        return without_counterexample(report.walks >= args.walks);
    };
    print(&format!("walk {number} of seed {}:\n", args.seed))?;
    tell_counterexample(args, &walks.bounds, found)?;
    Ok(ANOMALY)
}

/// The exit status of a search that has found no violation.
fn without_counterexample(is_finished: bool) -> Result<u8, Failure> {
    if is_finished {
        return Ok(0);
    }
    print(&format!("{STOPPED}\n"))?;
    Ok(UNKNOWN)
}

fn tell_counterexample(args: &ModelArgs, bounds: &Bounds, found: &Counterexample) -> Result<(), Failure> {
    let found = shrink(bounds, found);
    let script = Script::write(bounds, &found);
    let mut parsed = Script::parse(&script).map_err(|error| Failure::Unknown(error.to_string()))?;
    parsed.keep_mutation(bounds);
    print(&story(&parsed))?;
    fs::write(&args.out, &script)
        .map_err(|error| Failure::Unknown(format!("{}: {error}", args.out.display())))?;
    let file = args.out.display();
    let plant = found_plant(bounds);
    print(&format!("\n{}\nwritten to {file}\nassay model --replay {file}{plant}\n", found.broken))
}

#[cfg(feature = "plant")]
fn found_plant(bounds: &Bounds) -> String {
    bounds.mutation.map_or_else(String::new, |mutation| format!(" --plant {mutation}"))
}

#[cfg(not(feature = "plant"))]
fn found_plant(_: &Bounds) -> String {
    String::new()
}

/// Describes a script as a sequence of events and their effects.
fn story(script: &Script) -> String {
    let (done, replay) = script.play();
    let mut text = String::new();
    for (number, (action, Replayed { lines, .. })) in (1..).zip(&done) {
        let _ = writeln!(text, "{number:>3}. {action}");
        for line in lines {
            let _ = writeln!(text, "       {line}");
        }
    }
    for line in replay.status() {
        let _ = writeln!(text, "{line}");
    }
    text
}

fn replay(file: &Path, bounds: &Bounds) -> Result<u8, Failure> {
    let text = fs::read_to_string(file).map_err(|error| {
        Failure::Usage(format!("{}: {error}; name a script that `assay model` wrote", file.display()))
    })?;
    let mut script =
        Script::parse(&text).map_err(|error| Failure::Usage(format!("{}: {error}", file.display())))?;
    script.keep_mutation(bounds);
    let (done, _) = script.play();
    print(&story(&script))?;
    if let Some(broken) = done.last().and_then(|(_, replayed)| replayed.broken.as_ref()) {
        print(&format!("\n{broken}\n"))?;
        return Ok(ANOMALY);
    }
    print("\nevery property holds\n")?;
    Ok(0)
}

fn with_stateright(args: &ModelArgs, bounds: Bounds) -> Result<u8, Failure> {
    let search = search_settings(args, bounds);
    let Explored { distinct, generated, depth, is_finished, found } =
        ticking("searching", || Explored::search(&search));
    let cpu = cpu_s();
    print(&format!(
        "stateright: {distinct} distinct states, {generated} generated, depth {depth}, {cpu:.1} CPU-seconds, \
         {:.0} distinct per CPU-second, {} MiB\n",
        distinct as f64 / cpu,
        memory_mib()
    ))?;
    let Some(actions) = found else { return without_counterexample(is_finished) };
    let mut replay = model::raft::Replay::new(&search.bounds);
    let broken = actions.iter().find_map(|action| replay.step(action)?.broken);
    let broken = broken.ok_or_else(|| Failure::Unknown("its counterexample breaks nothing".into()))?;
    tell_counterexample(args, &search.bounds, &Counterexample { actions, broken })?;
    Ok(ANOMALY)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        args: ModelArgs,
    }

    fn status(check: fn(&ModelArgs, Bounds) -> Result<u8, Failure>, flags: &str) -> u8 {
        let Command { args } = Command::parse_from(format!("model --threads 1 {flags}").split_whitespace());
        let mut bounds = args.config.bounds();
        args.bounds.apply(&mut bounds);
        check(&args, bounds).unwrap()
    }

    #[test]
    fn limit_without_effect_gets_a_note() {
        for (flags, notes) in [
            ("--depth 2 --states 9", 0),
            ("--search dfs --depth 2 --states 9", 1),
            ("--search dfs --depth 2 --engine stateright", 0),
            ("--search walk --depth 2 --states 9", 2),
        ] {
            let Command { args } = Command::parse_from(format!("model {flags}").split_whitespace());
            assert_eq!(ignored_limits(&args).lines().count(), notes, "{flags}");
        }
    }

    #[test]
    fn only_a_finished_check_is_valid() {
        for engine in [search, with_stateright] {
            for limit in
                ["--states 100", "--depth 2", "--depth 0", "--search dfs --states 100", "--time-limit 1ms"]
            {
                assert_eq!(status(engine, limit), UNKNOWN, "{limit}");
            }
            assert_eq!(
                status(engine, "--nodes 2 --terms 1 --states 1000000 --depth 1000 --time-limit 1h"),
                0
            );
        }
        assert_eq!(status(walk, "--walks 1000000000 --time-limit 1ms"), UNKNOWN);
        assert_eq!(status(walk, "--walks 3 --time-limit 1h"), 0);
    }
}
