//! `assay share`: writes a finding up for the maintainers of the store.

use super::{Failure, interrupt, print, replay};
use crate::{
    cluster::faults::PlanFile,
    report::{self, Results},
    search::Outcome,
    share::Finding,
    shrink::run::{Effort, Shrinker},
    trial::Width,
};
use std::{
    io::{self, Write},
    path::{Path, PathBuf},
    time::Duration,
};

/// Only `--replays` and Ctrl-C end the replays.
const UNLIMITED: Duration = Duration::from_secs(u32::MAX as u64);

#[derive(Debug, clap::Args)]
pub(super) struct ShareArgs {
    /// Folder of a failing run or search
    dir: PathBuf,
    /// Replays that count how often the finding comes again
    #[arg(long, value_name = "N", default_value_t = 5)]
    replays: u32,
}

pub(super) fn share(args: &ShareArgs) -> Result<u8, Failure> {
    let refuse = |why: &str| {
        Failure::Usage(format!("{}: {why}; name the folder of a failing run or search", args.dir.display()))
    };
    // A link such as store/latest may move meanwhile.
    let dir = args.dir.canonicalize().map_err(|error| refuse(&error.to_string()))?;
    let runs = Outcome::read(&dir).map_or_else(|_| vec![dir.clone()], |search| search.clearest_runs(&dir));
    if runs.is_empty() {
        return Err(refuse("the search found nothing"));
    }
    for run in &runs {
        let results = &report::read(run).map_err(|error| refuse(&error.to_string()))?;
        let (workload, _, anomaly) =
            results.clearest_anomaly().ok_or_else(|| refuse("the run has no anomaly"))?;
        let plan = &replay::plan_file(run).map_err(Failure::Usage)?;
        let frequency = &frequency(run, results, plan, args.replays)?;
        let [page, archive] = Finding { run, results, plan, workload, anomaly, frequency }.write()?;
        print(&format!("{frequency}\npage     {}\narchive  {}\n\n", page.display(), archive.display()))?;
    }
    print("Possible secrets are hidden by their names and shapes. Read the files before you send them.\n")?;
    Ok(0)
}

fn frequency(run: &Path, results: &Results, plan: &PlanFile, replays: u32) -> Result<String, Failure> {
    // Writing a page must not put load on a cluster that Assay did not start.
    if replays == 0
        || plan.header.args.iter().any(|word| ["--endpoints", "--statefulset"].contains(&word.as_str()))
    {
        return Ok("The run was not replayed.".to_owned());
    }
    writeln!(io::stderr(), "replaying the run {replays} times, which Ctrl-C cuts short")?;
    let effort = Effort { tries: 1, budget: UNLIMITED, width: Width::ONE };
    let mut shrinker = Shrinker::new(results, plan, run.join("replays"), effort, &interrupt::catch(|_| {})?);
    let (failures, replays) = shrinker.count_failures(replays)?;
    Ok(format!("It came again in {failures} of {replays} replays."))
}
