//! `assay search`: many short and rough runs of one store.

use super::{
    RunArgs,
    effects::{Resolved, check_search, print_notes},
    open::{fresh_number, open},
    repeat,
    space::{space, width},
    typed::{self, OF_COORDINATOR, without},
};
use crate::{
    cli::{Failure, Format, colour, interrupt, log, out, output::tell_ci, print, print_json},
    search::{Outcome, Search},
    workers::{self, Crew},
};
use clap::Arg;
use harness::duration;
use std::{
    io::{self, Write},
    num::NonZeroUsize,
    time::{Duration, Instant},
};

const TIME_LIMIT: Duration = Duration::from_secs(300);
/// Flags with a value that a run does not get as they are.
const NOT_OF_RUNS: [&str; 7] =
    ["--vary", "--jobs", "--shrink-time", "--out", "--rough", "--fault-at", "--fault-time"];
/// The flags of `run` that the help shows, each with its text here.
const SHOWN: [(&str, &str); 15] = [
    ("program", "Search a program that speaks Maelstrom's protocol"),
    ("system_file", "Search the store that this file describes; `assay init` writes one"),
    ("store", "Search assay, etcd, or a ready store of `assay list`"),
    ("etcd_bin", "Folder with etcd's programs, for --store etcd"),
    ("workload", "Workloads to draw from"),
    (
        "faults",
        "Faults that the store must survive [default: those of the system file, or else crashes and faults of the network]",
    ),
    ("overlap", "Most faults at a time, if the faults are named"),
    ("nodes", "Number of nodes [default: drawn, or as in the system file]"),
    ("time_limit", "Time for all rounds [default: 5m]"),
    ("on", "Spread the rounds over workers: local:N, ssh:A,B,C or kubernetes:N"),
    ("seed", "Seed of all random choices [default: a new one]"),
    ("virtual_time", "Search on a virtual clock, so that findings repeat exactly"),
    ("out", "Folder for the results [default: store/search/TIME]"),
    ("format", "Output format"),
    ("verbose", "Print everything that was and was not tested"),
];

/// Arguments of `assay search`.
#[derive(Debug, clap::Args)]
#[command(after_help = "The other flags of `assay run` work too, and hold for every round.")]
pub(in crate::cli) struct SearchArgs {
    #[command(flatten)]
    pub(super) run: RunArgs,
    /// Let each round draw the value of a variable of the store; may be repeated.
    #[arg(long, value_name = "NAME=A,B", value_parser = values, help_heading = "Search")]
    pub(super) vary: Vec<(String, Vec<String>)>,
    /// Go on after a finding, and group the findings by kind.
    #[arg(long, help_heading = "Search")]
    pub(super) keep_going: bool,
    /// Most rounds side by side [default: as cores and memory allow].
    #[arg(long, value_name = "N", help_heading = "Search")]
    pub(super) jobs: Option<NonZeroUsize>,
    /// Further time to replay and shrink the findings.
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = duration::parse, help_heading = "Search")]
    pub(super) shrink_time: Duration,
    /// Arguments for a --program.
    #[arg(last = true, value_name = "ARGUMENT", requires = "program", help_heading = "Search")]
    words: Vec<String>,
}

fn values(text: &str) -> Result<(String, Vec<String>), &'static str> {
    let parts = text.split_once('=').filter(|(name, values)| !name.is_empty() && !values.is_empty());
    let (name, values) = parts.ok_or("write NAME=VALUE,VALUE,...")?;
    Ok((name.to_owned(), values.split(',').map(|value| value.trim().to_owned()).collect()))
}

/// Gives a flag of `run` the help that it has in `search`.
pub(in crate::cli) fn as_in_search(arg: Arg) -> Arg {
    match SHOWN.iter().position(|(id, _)| arg.get_id() == id) {
        Some(at) => arg.help(SHOWN[at].1).long_help(None).help_heading(None).display_order(at),
        None if arg.get_help_heading() == Some("Search") => arg,
        None => arg.hide(true),
    }
}

pub(in crate::cli) fn search(args: &SearchArgs, program: &str) -> Result<u8, Failure> {
    let start = Instant::now();
    let mut run = args.run.clone().in_plain_flags()?;
    run.bounds()?;
    run.choose_rights_of_pods(true)?;
    let run = &run;
    let unused = check_search(run)?;
    let typed = typed::flags("search")?;
    let seed = run.seed.unwrap_or_else(|| fresh_number() % 1_000_000_000);
    let mut outcome = Outcome::new(repeat::command(program, &typed::with_seed("search", &typed, seed)), seed);
    log();
    let out;
    if let Some(site) = run.of_workers.site(&run.remote)? {
        run.refuse_other_hosts()?;
        print_notes(&unused);
        let stop = interrupt::flag()?;
        let mut crew = Crew::start(&site, &stop)?;
        out = out::make(run.out.as_deref(), "search")?;
        workers::rounds(&mut crew, &without(&typed, &OF_COORDINATOR), (seed, &out), &mut outcome, &stop)?;
    } else {
        if run.virtual_time {
            cluster::virtual_time::choose();
        }
        let tested = open(run, &mut Vec::new())?;
        let mut space = space(run, &*tested, &args.vary)?;
        print_notes(&[unused, Resolved::of_search(run, &*tested, &space)?.check()?].concat());
        let flags = without(&typed, &NOT_OF_RUNS).into_iter().take_while(|word| word != "--");
        space.flags = flags.filter(|word| word != "--keep-going").collect();
        space
            .flags
            .extend(args.words.iter().map(|word| format!("--arg={word}")).chain(["--round".to_owned()]));
        let width = width(run, &*tested, args.jobs.map(usize::from))?;
        let stop = interrupt::catch(|_| {
            drop(writeln!(io::stderr(), "\nassay: interrupted; ending the rounds first"))
        })?;
        out = out::make(run.out.as_deref(), "search")?;
        let _ = writeln!(io::stderr(), "seed {seed}, results in {}", out.display());
        let time_limit = run.time_limit.unwrap_or(TIME_LIMIT);
        Search {
            space,
            time_limit,
            shrink_time: args.shrink_time,
            keeps_going: args.keep_going,
            hands_over: !run.virtual_time && tested.properties().runs_side_by_side,
            width,
            out: out.clone(),
            stop,
        }
        .run(&mut outcome)?;
    }
    outcome.duration_s = start.elapsed().as_secs_f64();
    outcome.conclude();
    let written = outcome.write(&out, program);
    tell_ci(&outcome.summary(&out, program));
    match run.format {
        Format::Text => print(&outcome.screen(&out, program, colour()).text(run.verbose))?,
        Format::Json => print_json(&outcome)?,
    }
    written?;
    Ok(outcome.verdict.exit_code())
}
