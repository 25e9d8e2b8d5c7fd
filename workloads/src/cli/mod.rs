//! The command line, with one module per subcommand.
//!
//! Exit status: 0 valid, 1 anomaly, 2 usage or configuration, 3 unknown.

mod arguments;
mod bench;
mod check;
mod check_adapter;
mod clean;
mod compare;
mod containers;
mod events;
mod folder_store;
mod gallery;
mod help;
mod init;
mod interrupt;
mod levels;
mod list;
mod manual;
mod merge;
mod model;
#[cfg(feature = "plant")]
mod mutants;
mod rare;
mod report;
mod requirements;
mod run;
mod serve;
mod share;
mod shrink;
mod sim;
mod validate;

use crate::bench::request::BenchArgs;
use crate::workers;
use ::run::failure::{Failure, UNKNOWN, USAGE};
use ::run::folder::RunFolder;
use ::run::request::RunArgs;
use ::run::request::{ClockStart, DiskModel};
use ::run::{trial, virtual_time};
use clap::error::ErrorKind;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use remote::compose;
use std::ffi::OsString;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

/// Tests replicated stores as Jepsen does: sends requests, injects faults, and checks the answers.
#[derive(Debug, Parser)]
#[command(name = "assay", version, max_term_width = 100, args_conflicts_with_subcommands = true)]
struct Cli {
    /// The subcommand; `run` if there is none.
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    run: RunArgs,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Start a store, run workloads under faults, and check its answers.
    Run {
        #[command(flatten)]
        args: Box<RunArgs>,
        /// Arguments for a --program.
        #[arg(last = true, value_name = "ARGUMENT", requires = "program", help_heading = "Arguments")]
        words: Vec<String>,
    },
    /// Search a store for bugs, with many short runs under dense faults.
    #[command(mut_args = run::as_in_search)]
    Search(Box<run::SearchArgs>),
    /// Run a program with the command line and the defaults of `maelstrom test`.
    #[command(mut_args = run::as_in_maelstrom)]
    Test(Box<run::TestArgs>),
    /// List the messages, log lines and disk calls of a store, for the steps of a scenario.
    #[command(mut_args = events::as_in_events)]
    Events(Box<events::EventsArgs>),
    /// Write a system file with an example, and a workflow for CI.
    Init(init::InitArgs),
    /// Print the commands that install what a store needs.
    Requirements(requirements::RequirementsArgs),
    /// Measure latency and throughput of a store or an HTTP service, or compare two.
    Bench(Box<BenchArgs>),
    /// Compare two benchmarks, or follow more of them over time.
    Compare(compare::CompareArgs),
    /// Check stored histories.
    Check(check::CheckArgs),
    /// Check an adapter against a server that is absent, dies or loses its answer.
    CheckAdapter(check_adapter::CheckAdapterArgs),
    /// Find published bugs of etcd and other stores again.
    Gallery(gallery::GalleryArgs),
    /// Reduce a failing run to the fewest faults and operations that still fail.
    Shrink(shrink::ShrinkArgs),
    /// Write a finding up for the store's maintainers.
    Share(share::ShareArgs),
    /// Rebuild the report of a stored run or search.
    Report(report::ReportArgs),
    /// Browse the stored runs in a web page.
    Serve(serve::ServeArgs),
    /// Remove what killed runs have left: processes, rules, containers and pods.
    Clean(clean::CleanArgs),
    /// Show the available stores, workloads, faults and clusters.
    List(list::ListArgs),
    /// Model-check the Raft core, exhaustively within bounds or by random walks.
    Model(Box<model::ModelArgs>),
    /// Simulate clusters of Assay's server deterministically, one per seed.
    Sim(Box<sim::SimArgs>),
    /// Combine the results of a simulation's shards.
    Merge(merge::MergeArgs),
    /// Verify that the model and the simulation find the planted bugs.
    #[cfg(feature = "plant")]
    Mutants(mutants::MutantsArgs),
    /// Print a script with completions for a shell.
    Completions { shell: clap_complete::Shell },
    /// Print a topic of the manual; `assay manual topics` lists them.
    Manual {
        /// Such as `gate`. Without a topic, the man page with all flags is printed.
        topic: Option<String>,
    },
    /// Do what a run asks on standard input, on another machine.
    #[command(hide = true)]
    Agent {
        /// Keep an ephemeral container running until its agent has ended.
        #[arg(long)]
        wait: bool,
    },
    /// Do the run whose request is on standard input, as JSON.
    #[command(hide = true, name = trial::SUBCOMMAND)]
    Requested { out: PathBuf },
    /// Answer the requests of a node with a built-in driver, as an adapter does.
    #[command(hide = true)]
    Driver,
    /// Run as a machine of a compose cluster.
    #[command(hide = true)]
    Machine,
    /// Do a part of the work of a command with --on.
    #[command(hide = true)]
    Worker,
    /// Execute a run below the supervisor of virtual time.
    #[command(hide = true)]
    Supervise {
        folder: PathBuf,
        seed: u64,
        clock_start: ClockStart,
        disk_model: DiskModel,
        stop_at_ns: Option<u64>,
    },
    /// Monitor a run in containers.
    #[command(hide = true, name = compose::WATCHDOG)]
    Watchdog { compose: String, project: String },
    /// Hold the disk of a container for a run without root.
    #[command(hide = true, name = compose::DISK_HELPER)]
    DiskHelper,
}

/// Runs the program with these arguments. The first one is the program's name.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let args = arguments::with_secrets_hidden(args.into_iter().collect());
    let program = args.first().cloned().unwrap_or_else(|| "assay".into()).to_string_lossy().into_owned();
    let with_store = folder_store::added_to(&args, Cli::command);
    let cli = match parse_with_replay(with_store.as_ref().unwrap_or(&args)) {
        Ok(cli) => cli,
        Err(Replay::Arguments(error)) => return refuse(&error),
        Err(Replay::Folder(text)) => return fail(&text, USAGE),
    };
    let run =
        |parsed: Result<_, Failure>| parsed.and_then(|(request, given)| run::run(request, &given, &program));
    let is_child = matches!(cli.command, Some(Command::Requested { .. } | Command::Supervise { .. }));
    if !is_child && !supervisor::is_supervised() {
        cluster::linux::process::janitor::enable();
    }
    let outcome = match cli.command {
        None => run(cli.run.into_request()),
        Some(Command::Run { args, words }) => run(args.with_arguments(&words).into_request()),
        Some(Command::Test(args)) => run(args.into_request()),
        Some(Command::Requested { out }) => run::requested(out, &program),
        Some(Command::Search(args)) => run::search(&args, &program),
        Some(Command::Events(args)) => events::events(&args),
        Some(Command::Init(args)) => init::init(&args),
        Some(Command::Requirements(args)) => requirements::requirements(&args),
        Some(Command::Bench(args)) => bench::bench(&args, &program),
        Some(Command::Compare(args)) => compare::compare_dirs(&args),
        Some(Command::Check(args)) => check::check(args),
        Some(Command::CheckAdapter(args)) => check_adapter::check_adapter(&args),
        Some(Command::Gallery(args)) => gallery::gallery(&args),
        Some(Command::Shrink(args)) => shrink::shrink(&args),
        Some(Command::Share(args)) => share::share(&args),
        Some(Command::Report(args)) => report::report(&args, &program),
        Some(Command::Serve(args)) => serve::serve(&args),
        Some(Command::Clean(args)) => clean::clean(&args),
        Some(Command::List(args)) => list::list(&args),
        Some(Command::Model(args)) => model::model(&args),
        Some(Command::Sim(args)) => sim::sim(&args),
        Some(Command::Merge(args)) => merge::merge(&args),
        #[cfg(feature = "plant")]
        Some(Command::Mutants(args)) => mutants::mutants(&args),
        Some(Command::Completions { shell }) => help::completions(definition(), shell),
        Some(Command::Manual { topic: None }) => help::manual(definition()),
        Some(Command::Manual { topic: Some(topic) }) => manual::print_topic(&topic),
        Some(Command::Agent { wait }) => {
            let served = if wait { remote::wait_for_agent() } else { remote::serve() };
            served.map(|()| 0).map_err(|error| Failure::Unknown(error.to_string()))
        }
        Some(Command::Driver) => {
            drivers::serve().map(|()| 0).map_err(|error| Failure::Unknown(error.to_string()))
        }
        Some(Command::Machine) => containers::machine(),
        Some(Command::Supervise { folder, seed, clock_start, disk_model, stop_at_ns }) => {
            virtual_time::supervise(&folder, seed, clock_start, disk_model, stop_at_ns)
        }
        Some(Command::Worker) => workers::serve().map(|()| 0),
        Some(Command::DiskHelper) => containers::serve_disk(),
        Some(Command::Watchdog { compose, project }) => containers::watch(&compose, &project),
    };
    secrets::seal_pending();
    cluster::linux::process::janitor::dismiss();
    remote::compose::end_sharing();
    match outcome {
        Ok(code) => ExitCode::from(code),
        Err(Failure::Usage(text)) if with_store.is_some() => {
            fail(&format!("{text}\n{}", folder_store::REMARK), USAGE)
        }
        Err(Failure::Usage(text)) => fail(&text, USAGE),
        Err(Failure::Unknown(text)) => fail(&text, UNKNOWN),
    }
}

/// Parses a command line without running it. The first argument is the program's name. The flags `--help` and
/// `--version` are accepted.
///
/// # Errors
/// The error message that the program would print.
pub fn parse_arguments<T: Into<OsString> + Clone>(args: &[T]) -> Result<(), String> {
    match parse(args.iter().cloned().map(Into::into).collect()) {
        Err(error) if error.use_stderr() => Err(error.to_string()),
        Ok(_) | Err(_) => Ok(()),
    }
}

fn parse(args: Vec<OsString>) -> Result<Cli, clap::Error> {
    // The layout of the help takes half of the time to start, and only help and errors show it.
    if let Ok(cli) = Cli::try_parse_from(&args) {
        return Ok(cli);
    }
    let mut command = definition();
    if args.iter().any(|arg| arg == "-h") {
        command = help::without_headings(command);
    }
    let matches = command.try_get_matches_from_mut(args)?;
    Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
}

/// Why the arguments cannot be used.
enum Replay {
    /// Its folder does not contain the arguments.
    Folder(String),
    /// The stored or the additional arguments are invalid.
    Arguments(clap::Error),
}

/// With `--replay`, uses the arguments of the earlier run. Additional arguments are appended, and take precedence.
fn parse_with_replay(args: &[OsString]) -> Result<Cli, Replay> {
    let typed = parse(args.to_vec());
    // A flag such as --env needs a store, which only the recorded arguments name.
    let lacks_recorded = |error: &clap::Error| error.kind() == ErrorKind::MissingRequiredArgument;
    let folder = if typed.as_ref().err().is_none_or(lacks_recorded) { replayed_folder(args) } else { None };
    let Some(folder) = folder else { return typed.map_err(Replay::Arguments) };
    let plan = RunFolder::at(&folder).plan().map_err(|error| Replay::Folder(format!("--replay: {error}")))?;
    let own = args.iter().skip(1).skip_while(|word| *word == "run").cloned();
    let mut recorded = plan.file.header.args;
    // Another scenario replaces the recorded steps too.
    if args.iter().any(|word| word == "--scenario" || word.as_encoded_bytes().starts_with(b"--scenario="))
        && let Some(at) = recorded.iter().position(|word| word == "--scenario-text")
    {
        recorded.drain(at..recorded.len().min(at + 2));
    }
    let words = args.first().cloned().into_iter().chain(recorded.into_iter().map(OsString::from)).chain(own);
    parse(words.collect()).map_err(Replay::Arguments)
}

fn replayed_folder(args: &[OsString]) -> Option<PathBuf> {
    if !args.iter().any(|word| word.as_encoded_bytes().starts_with(b"--replay")) {
        return None;
    }
    let matches = definition().ignore_errors(true).try_get_matches_from(args).ok()?;
    let of_run = if matches.subcommand().is_some() { matches.subcommand_matches("run")? } else { &matches };
    of_run.get_one("replay").cloned()
}

/// Prints clap's message. Help and version are no errors; everything else is a usage error.
fn refuse(error: &clap::Error) -> ExitCode {
    // There is no way to report a failure to print.
    let _ = if error.use_stderr() { write!(secrets::stderr(), "{error}") } else { error.print() };
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => ExitCode::SUCCESS,
        _ => ExitCode::from(USAGE),
    }
}

fn fail(text: &str, code: u8) -> ExitCode {
    let text = text.lines().map(::report::inert_line).collect::<Vec<_>>().join("\n");
    let _ = writeln!(secrets::stderr(), "{}{text}", ::run::failure::PREFIX);
    ExitCode::from(code)
}

fn definition() -> clap::Command {
    help::laid_out(Cli::command())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_definition_is_sound() {
        definition().debug_assert();
    }

    #[test]
    fn without_a_subcommand_it_is_a_run() {
        let parse = |words: &[&str]| parse(words.iter().map(Into::into).collect()).unwrap();
        let Some(Command::Run { args: defaults, .. }) = parse(&["assay", "run"]).command else {
            panic!("not a run")
        };
        let bare = parse(&["assay"]);
        assert!(bare.command.is_none());
        assert_eq!(bare.run, *defaults);
        let Some(Command::Run { args: seeded, .. }) = parse(&["assay", "run", "--seed", "7"]).command else {
            panic!("not a run");
        };
        assert_eq!(parse(&["assay", "--seed", "7"]).run, *seeded);
        assert_ne!(*seeded, *defaults);
    }
}
