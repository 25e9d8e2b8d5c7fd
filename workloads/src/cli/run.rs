//! `assay run`: tests a cluster with workloads and faults.

mod args;
mod baseline;
mod bench;
mod counts;
mod effects;
mod etcd;
mod faults;
mod maelstrom;
mod open;
mod program;
mod program_args;
mod protocol;
mod repeat;
mod rights;
mod search;
mod series;
mod setting;
mod space;
mod statefulset;
mod store;
mod swarm;
mod test;
mod typed;
mod workloads;

use super::{Failure, Format, colour, containers, log, out, output::tell_ci, print, print_json};
use crate::{
    cluster::compose,
    report::{self, Conclusion, Results},
    runner::{self, Kept, RunError, Stop},
    virtual_time,
};
pub(super) use args::{Profile, RunArgs};
pub(super) use bench::SharedFlags;
use cluster::task::WaitFor;
pub(super) use effects::print_notes;
pub(super) use etcd::EtcdApi;
use open::{fresh_number, open};
pub(super) use open::{kind, own_prefix, set_variables, system};
pub(super) use program_args::{ProgramArgs, variable};
pub(super) use search::{SearchArgs, as_in_search, search};
use setting::Run;
pub(super) use setting::Setting;
use std::{
    io::Write,
    path::{Path, PathBuf},
};
pub(super) use store::StoreUnderTest;
pub(super) use test::{TestArgs, as_in_maelstrom};

pub(super) fn run(args: &RunArgs, program: &str) -> Result<u8, Failure> {
    let mut unused = effects::check_command(args)?;
    let mut args = args.clone().in_plain_flags()?;
    args.bounds()?;
    args.choose_rights_of_pods(false)?;
    if let Some(site) = args.of_workers.site(&args.remote)? {
        effects::print_notes(&unused);
        return series::soak_on_workers(&args, &site, program);
    }
    // The link `latest` will point to the new run.
    if let Some(path) = args.replay.as_ref().and_then(|path| path.canonicalize().ok()) {
        let folder = std::env::current_dir().unwrap_or_default();
        args.replay = Some(path.strip_prefix(&folder).map(Path::to_owned).unwrap_or(path));
    }
    let args = &args;
    let (baseline, mut notes) = (args.baseline()?, Vec::new());
    if args.virtual_time {
        cluster::virtual_time::choose();
    }
    let tested = open(args, &mut notes)?;
    let (faults, _) = args.faults(&*tested, &mut Vec::new())?;
    unused.extend(effects::Resolved::of_run(args, &*tested, faults.clone())?.check()?);
    if let Some(status) = tested.enter(args, &faults, program)? {
        return Ok(status);
    }
    if args.virtual_time && supervisor::is_supervised() {
        return supervised(args, &Setting { tested, notes, baseline, program: program.to_owned() });
    }
    effects::print_notes(&unused);
    notes.append(&mut unused);
    let setting = Setting { tested, notes, baseline, program: containers::program(program) };
    let seed = args.seed.unwrap_or_else(|| fresh_number() % 1_000_000_000);
    let outcome = match args.profile {
        None | Some(Profile::Smoke) => repeated(args, &setting, seed),
        Some(Profile::Regression) => series::regression(args, &setting),
        Some(Profile::Soak) => series::soak(args, &setting, seed),
    };
    if compose::inside() {
        containers::leave();
    }
    outcome
}

/// Does the one run that the process above the supervisor has planned, and has made the folder and the notes for.
fn supervised(args: &RunArgs, setting: &Setting) -> Result<u8, Failure> {
    let mut run = setting.run(args, args.seed.unwrap_or_default(), args.out.clone().unwrap_or_default())?;
    run.spec.notes.clear();
    log();
    with_runtime(async |stop| carry_out(run, stop, None).await.map(|_| 0))
}

/// Does the run as often as `--test-count` says, or until it is not valid.
fn repeated(args: &RunArgs, setting: &Setting, seed: u64) -> Result<u8, Failure> {
    let (count, mut status) = (args.maelstrom.test_count, 0);
    for number in 1..=count {
        let out =
            args.out.as_ref().map(|out| if count > 1 { out.join(number.to_string()) } else { out.clone() });
        status = once(&RunArgs { out, ..args.clone() }, setting, seed.wrapping_add(number - 1))?;
        if status != 0 {
            break;
        }
    }
    Ok(status)
}

/// Does the run, or one for each workload if the store takes one at a time.
fn once(args: &RunArgs, setting: &Setting, seed: u64) -> Result<u8, Failure> {
    // All runs are checked before any folder is created.
    let mut runs = Vec::new();
    for one in setting.tested.runs(args)? {
        runs.push((setting.tested.folder_name(&one)?, setting.run(&one, seed, PathBuf::new())?));
    }
    let top = args.out.as_deref().filter(|_| runs.len() > 1);
    let (are_several, mut all, mut verdicts) = (runs.len() > 1, Results::default(), Vec::new());
    log();
    with_runtime(async |stop| {
        for (name, mut run) in runs {
            if stop.is_stopped() {
                verdicts.push((name, Conclusion::Unknown));
                continue;
            }
            let dir = out::make(top.map(|top| top.join(&name)).as_deref().or(args.out.as_deref()), &name)?;
            run.spec.out.clone_from(&dir);
            let _ = writeln!(std::io::stderr(), "seed {seed}, results in {}", dir.display());
            if let Some((earlier, event)) = args.replay.as_ref().zip(args.stop_at) {
                return virtual_time::stop_replay(&*run.store, &run.spec, earlier, event, &stop).await;
            }
            let mut kept = None;
            let results = if args.virtual_time {
                virtual_time::run(&*run.store, &run.spec, args.replay.as_deref(), &stop).await?
            } else {
                carry_out(run, stop.clone(), args.keep_cluster.map(|_| &mut kept)).await?
            };
            tell_ci(&report::summary(&results));
            print_results(args, &results, &dir)?;
            verdicts.push((name, results.verdict));
            if let Some(top) = top {
                add(&mut all, results);
                std::fs::write(top.join(report::JUNIT), report::junit(&all).map_err(std::io::Error::other)?)?;
            }
            if let Some((kept, time)) = kept.zip(args.keep_cluster) {
                kept.hold(time, &stop).await;
            }
        }
        Ok(())
    })?;
    if are_several {
        let all: Vec<String> = verdicts.iter().map(|(name, verdict)| format!("{name} {verdict}")).collect();
        let _ = writeln!(std::io::stderr(), "\nall workloads: {}", all.join(", "));
    }
    Ok(verdicts.into_iter().map(|(_, verdict)| verdict).max().unwrap_or(Conclusion::Unknown).exit_code())
}

/// Adds a run to the results of several, as far as `junit.xml` shows them.
fn add(all: &mut Results, run: Results) {
    let duration_s = all.run.duration_s + run.run.duration_s;
    all.run = report::Run { duration_s, ..run.run };
    all.verdict = all.verdict.max(run.verdict);
    all.workloads.extend(run.workloads);
    all.checks.extend(run.checks);
    all.doubts.extend(run.doubts);
    all.reasons.extend(run.reasons);
    all.faults.extend(run.faults);
    all.left_out.extend(run.left_out);
}

/// Prints the results of the run in the folder `dir`.
fn print_results(args: &RunArgs, results: &report::Results, dir: &Path) -> Result<(), Failure> {
    match args.format {
        Format::Text if args.is_terse() => print(&report::screen(results, dir, colour())),
        Format::Text => print(&report::text(results, dir, colour())),
        Format::Json => print_json(results),
    }
}

/// Runs asynchronous work that Ctrl-C can stop.
pub(super) fn with_runtime<T>(work: impl AsyncFnOnce(Stop) -> Result<T, Failure>) -> Result<T, Failure> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.wait_for(async {
        let stop = Stop::default();
        stop.on_signals(|times| {
            let text = if times == 1 {
                "interrupted; healing the faults and ending the nodes first"
            } else {
                "still cleaning up; this takes a few seconds"
            };
            let _ = writeln!(std::io::stderr(), "\nassay: {text}");
        })?;
        work(stop).await
    })
}

/// Executes one run.
async fn carry_out(
    Run { store, spec }: Run,
    stop: Stop,
    keep: Option<&mut Option<Kept>>,
) -> Result<report::Results, Failure> {
    let dir = spec.out.clone();

    runner::run_and_keep(store, spec, stop, keep).await.map_err(|error| match error {
        RunError::Usage(text) => {
            // Only empty folders are removed. The log of a server that did not start tells why.
            let _ = std::fs::remove_dir(dir.join("nodes"));
            let _ = std::fs::remove_dir(&dir);
            Failure::Usage(text)
        }
        RunError::Report(_) => Failure::Unknown(error.to_string()),
    })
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
