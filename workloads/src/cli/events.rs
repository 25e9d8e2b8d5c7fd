//! `assay events`: lists the events of a store, for the steps of a scenario.

use super::interrupt;
use clap::Arg;
use run::failure::Failure;
use run::folder::RunFolder;
use run::out;
use run::output::{print, print_json};
use run::request::{Format, RunArgs};
use run::trial::{Order, Pool};
use search::events::{Events, request_of_tour};
use std::path::PathBuf;
use std::time::Duration;

/// The flags of `run` that the help shows.
const SHOWN: [&str; 9] =
    ["dir", "store", "program", "system_file", "env", "workload", "virtual_time", "out", "format"];

/// Arguments of `assay events`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "It runs the store for some seconds, and restarts its nodes. The other flags of `assay run` work too."
)]
pub(super) struct EventsArgs {
    #[command(flatten)]
    run: RunArgs,
    /// Folder of a run. The list is then about its store, and includes its own messages and logs.
    #[arg(value_name = "DIR", conflicts_with = "subject")]
    dir: Option<PathBuf>,
}

pub(super) fn as_in_events(arg: Arg) -> Arg {
    if SHOWN.contains(&arg.get_id().as_str()) { arg.help_heading(None) } else { arg.hide(true) }
}

pub(super) fn events(args: &EventsArgs) -> Result<u8, Failure> {
    let (typed, _) = args.run.clone().into_request()?;
    let mut events = Events::default();
    let tour = match &args.dir {
        Some(dir) => {
            events.add_run(dir);
            request_of_tour(&RunFolder::at(dir).replay()?)
        }
        None => request_of_tour(&typed),
    };
    let mut out = out::make(typed.output.out.as_deref(), "events")?;
    if typed.output.out.is_some() {
        // This process has claimed the named folder, so the child needs another.
        out.push("run");
    }
    let mut order =
        Some(Order { request: tour, out: out.clone(), limit: Duration::MAX, is_alone: false, tag: () });
    let stop = interrupt::catch(|_| {})?;
    let (_, trial) = Pool::in_foreground(&stop)
        .next(|| order.take())
        .ok_or_else(|| Failure::Unknown("interrupted".to_owned()))?;
    // The verdict does not matter: the store need not survive the restart of all nodes.
    let results = trial?.results;
    if results.workloads.is_empty() {
        return Err(Failure::Unknown(results.sentence()));
    }
    events.add_run(&out);
    match typed.output.format {
        Format::Text => print(&events.text()),
        Format::Json => print_json(&events.json()),
    }
    .map(|()| 0)
}
