//! `assay search`: many short runs of one store.

use super::typed;
use crate::cli::interrupt;
use crate::workers;
use crate::workers::{Crew, Site, request_of_worker};
use clap::Arg;
use cluster::testbed::Need;
use evidence::duration;
use run::failure::Failure;
use run::out;
use run::output::{colour, log, print, print_json, print_notes, tell_ci};
use run::request::{Format, Given, Request, RunArgs};
use run::setup;
use run::setup::{Resolved, check_bounds, choose_rights_of_pods, resolve, steps_of};
use run::stores;
use search::{Outcome, Search};
use std::any::Any;
use std::io::Write;
use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

const TIME_LIMIT: Duration = Duration::from_secs(300);
/// The flags of `run` that the help shows, each with its text here.
const SHOWN: [(&str, &str); 19] = [
    ("program", "Search a program that speaks Maelstrom's protocol"),
    ("system_file", "Search the store that this file describes; `assay init` writes one"),
    ("compose_file", "Search the store in this compose file"),
    ("env", "Set a variable of the store; may be repeated"),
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
    ("scenario", "Begin each round with the steps of this file, and draw what they leave open"),
    ("virtual_time", "Search on a virtual clock, so that findings repeat exactly"),
    ("disk_model", "What a power loss on virtual time may lose [default: ext4]"),
    ("out", "Folder for the results [default: assay-results/search/TIME]"),
    ("format", "Output format"),
    ("verbose", "Print everything that was and was not tested"),
];

/// Arguments of `assay search`.
#[derive(Debug, clap::Args)]
#[command(after_help = "The other flags of `assay run` work too, and hold for every round.")]
pub(crate) struct SearchArgs {
    #[command(flatten)]
    run: RunArgs,
    /// Let each round draw the value of a variable of the store. May be repeated.
    #[arg(long, value_name = "NAME=A,B", value_parser = values, help_heading = "Search")]
    pub(crate) vary: Vec<(String, Vec<String>)>,
    /// Leave these faults or families out of the store's promise, separated by commas.
    #[arg(long, value_name = "FAULTS", help_heading = "Search")]
    pub(crate) without: Option<String>,
    /// Go on after a finding, and group the findings by kind.
    #[arg(long, help_heading = "Search")]
    pub(crate) keep_going: bool,
    /// Most rounds side by side [default: as cores and memory allow].
    #[arg(long, value_name = "N", help_heading = "Search")]
    pub(crate) jobs: Option<NonZeroUsize>,
    /// Further time to replay and shrink the findings, and to write them as scenarios.
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = duration::parse, help_heading = "Search")]
    pub(crate) shrink_time: Duration,
    /// Name the lines that differ from this revision of git, and that never ran, or never under faults.
    #[arg(long, value_name = "REV", conflicts_with = "on", help_heading = "Search")]
    pub(crate) changed: Option<String>,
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

impl SearchArgs {
    pub(crate) fn request(&self) -> Result<(Request, Given), Failure> {
        let (request, given) = self.run.clone().with_arguments(&self.words).into_request()?;
        Ok((resolve(request)?, given))
    }

    /// The flags that a run does not have.
    fn own_flags(&self) -> Vec<String> {
        let varied = self.vary.iter().map(|(name, values)| format!("--vary={name}={}", values.join(",")));
        varied
            .chain(self.without.iter().map(|names| format!("--without={names}")))
            .chain(self.keep_going.then(|| "--keep-going".to_owned()))
            .chain(self.jobs.map(|jobs| format!("--jobs={jobs}")))
            .chain([format!("--shrink-time={}", duration::format(self.shrink_time))])
            .collect()
    }
}

pub(in crate::cli) fn search(args: &SearchArgs, program: &str) -> Result<u8, Failure> {
    let start = Instant::now();
    let (mut request, given) = args.request()?;
    check_bounds(&request)?;
    choose_rights_of_pods(&mut request)?;
    let request = &request;
    let unused = setup::check_search(request, &given)?;
    let seed = request.seed.unwrap_or_else(stores::fresh_seed);
    let mut outcome = Outcome::new(setup::command(program, &typed::with_seed("search", seed)?), seed);
    log();
    let memory = || {
        std::env::var_os(workers::ledger::VARIABLE).map_or_else(|| search::open_ledger(request), Into::into)
    };
    let out;
    if let Some(site) = Site::of(request.series.on.as_ref(), &request.hosts.remote)? {
        let flags = [request_of_worker(request)?.flags(), args.own_flags()].concat();
        print_notes(&unused);
        let stop = interrupt::flag()?;
        let mut crew = Crew::start(&site, &stop)?;
        out = out::make(request.output.out.as_deref(), "search")?;
        workers::rounds(&mut crew, &flags, !args.keep_going, (seed, &out, &memory()), &mut outcome, &stop)?;
    } else {
        if request.clock.virtual_time {
            cluster::virtual_time::choose();
        }
        let mut tested = stores::open(request, &mut Vec::new())?;
        // The search has calm runs of its own, but they come too late to choose virtual time for power losses.
        if tested.lack(Need::Disks).is_some() && request.workload() != "all" {
            tested = setup::assume_promise(request, tested)?;
        }
        let mut request = request.clone();
        print_notes(setup::choose_clock(&mut request, &*tested, args.without.as_deref())?.as_slice());
        let request = &request;
        let steps = steps_of(request, &tested, &Default::default(), seed)?;
        let space = setup::space(request, &*tested, &args.vary, args.without.as_deref())?;
        print_notes(&[unused, Resolved::of_search(request, &*tested, &space)?.check(&given)?].concat());
        if let Some(subject) = (&*tested as &dyn Any).downcast_ref::<external::Subject>() {
            print_notes(subject.note_on_disks(space.faults.iter()).as_slice());
        }
        let width = setup::width(request, &*tested, args.jobs.map(usize::from))?;
        let stop = interrupt::catch(|_| {
            drop(writeln!(secrets::stderr(), "\nassay: interrupted; ending the rounds first"))
        })?;
        let memory = memory();
        run::code_reach::begin(tested.start_script(), args.changed.as_deref(), &memory)?;
        out = out::make(request.output.out.as_deref(), "search")?;
        let _ = writeln!(secrets::stderr(), "seed {seed}, results in {}", out.display());
        outcome.write_at_each_finding(&out, program);
        let time_limit = request.load.time_limit.unwrap_or(TIME_LIMIT);
        Search {
            request: request.clone(),
            space,
            time_limit,
            shrink_time: args.shrink_time,
            keeps_going: args.keep_going,
            tries_virtual_time: !request.clock.virtual_time
                && steps.is_none_or(|steps| steps.places_to_reach().is_empty())
                && tested.properties().runs_side_by_side
                && !tested.properties().is_of_compose_files
                && cluster::netns::allows_virtual_time(),
            width,
            out: out.clone(),
            memory: Some(memory),
            stop,
        }
        .run(&mut outcome)?;
        let impossible = outcome.coverage.impossible_faults.iter();
        if let Some(sentence) = setup::unmet_in_search(request, &*tested, args.without.as_deref(), impossible)
        {
            outcome.doubt_promise(sentence);
        }
    }
    outcome.duration_s = start.elapsed().as_secs_f64();
    outcome.conclude();
    let written = outcome.write(&out, program);
    tell_ci(&outcome.summary(&out, program));
    match request.output.format {
        Format::Text => print(&outcome.screen(&out, program, colour()).text(request.output.verbose))?,
        Format::Json => print_json(&outcome)?,
    }
    outcome.print_entries();
    written?;
    Ok(outcome.exit_code())
}
