//! `assay shrink`: reduces a failing run to the parts that are needed for the failure.

use super::{Failure, interrupt, print};
use crate::campaigns::shrink::exact::{Shrunk, Task};
use crate::campaigns::shrink::run::{self, Effort};
use crate::cluster::faults::PlanFile;
use crate::report::{self, Conclusion, Priority, Results, Screen};
use crate::run::runner::{SCENARIO, Stop};
use crate::run::{replay, trial};
use crate::words::quote;
use harness::duration;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io};

/// Arguments of `assay shrink`.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct ShrinkArgs {
    /// Folder of the failing run.
    #[arg(value_name = "DIR")]
    dir: PathBuf,
    /// How often to execute a candidate before it counts as one that does not fail.
    #[arg(long, value_name = "N", default_value_t = 3)]
    tries: u32,
    /// Time limit for the whole search.
    #[arg(long, value_name = "DURATION", default_value = "20m", value_parser = duration::parse)]
    budget: Duration,
}

pub(super) fn shrink(args: &ShrinkArgs) -> Result<u8, Failure> {
    // The commands that are printed must still work when `store/latest` is another run.
    let args = &ShrinkArgs { dir: without_links(&args.dir), ..args.clone() };
    let usage = |text: String| Failure::Usage(format!("{}: {text}", args.dir.display()));
    let results = report::read(&args.dir)
        .map_err(|error| usage(format!("{error}; name the folder of a failing run")))?;
    if results.verdict != Conclusion::Anomaly {
        let verdict = &results.verdict;
        return Err(usage(format!("the verdict of this run is {verdict}; only a failing one can be shrunk")));
    }
    let folder = args.dir.join("shrink");
    match fs::remove_dir_all(&folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
        Ok(()) | Err(_) => {}
    }
    interrupt::tell_how_far()?;
    interrupt::reached("no smaller run has failed yet");
    let mut file = replay::plan_file(&args.dir).map_err(Failure::Usage)?;
    let end = Instant::now() + args.budget;
    let task = Task { folder: &args.dir, end, stop: &Stop::default(), runs_on_three_nodes: false };
    match task.run(&mut |_| None) {
        Ok(shrunk) => {
            print(&describe(&shrunk, &results, &args.dir))?;
            return Ok(Conclusion::Anomaly.exit_code());
        }
        Err(why) => {
            writeln!(io::stderr(), "{}; replaying the whole run", report::inert_line(&why.to_string()))?
        }
    }
    if file.lines.is_empty() && !results.faults.is_empty() {
        // An earlier version wrote no plan, so the run is repeated to get one.
        let again = folder.join("0");
        let limit = Duration::from_secs_f64(results.run.time_limit_s) + trial::OVERHEAD;
        trial::run(replay::request(&args.dir)?, &again, limit)
            .map_err(|failure| Failure::Unknown(failure.to_string()))?;
        file = PlanFile::read(&again).map_err(Failure::Unknown)?;
    }
    let on_smaller =
        |run: &Path| interrupt::reached(format!("the smallest failing run so far is {}", run.display()));
    let budget = end.saturating_duration_since(Instant::now());
    let effort = Effort { tries: args.tries, budget, width: trial::Width::ONE };
    print(&run::shrink(&results, &file, folder, effort, on_smaller)?)?;
    Ok(Conclusion::Anomaly.exit_code())
}

fn describe(
    Shrunk { folder, results, steps, reliability, tries }: &Shrunk,
    whole: &Results,
    dir: &Path,
) -> String {
    let mut screen = Screen::default();
    for reason in results.reasons.iter().take(3) {
        screen.always(report::inert_line(&format!("anomaly  {reason}")));
    }
    if let Some((.., anomaly)) = results.clearest_anomaly() {
        screen.add_witness(&anomaly.text.lines().map(report::inert_line).collect::<Vec<_>>().join("\n"));
    }
    screen.add_story(&report::story(results, folder));
    let rows = [
        String::new(),
        format!("faults      {} of {}", results.faults.len(), whole.faults.len()),
        format!("steps       {steps}"),
        format!("operations  {}", results.total().total()),
        format!(
            "witness     {} operations",
            results.clearest_anomaly().map_or(0, |(.., anomaly)| anomaly.operations.len())
        ),
        format!("tries       {tries}"),
        format!("report      {}", folder.join(report::PAGE).display()),
        format!("repeat      assay run --replay {}", quote(&folder.to_string_lossy())),
        format!("scenario    {}, which {}", dir.join(SCENARIO).display(), reliability.sentence()),
    ];
    screen.add(Priority::Always, rows.iter().map(|row| report::inert_line(row)));
    screen.text(false)
}

/// Resolves the symbolic links in a path, and returns it relative to the current folder if it lies there.
fn without_links(path: &Path) -> PathBuf {
    let Ok(full) = fs::canonicalize(path) else { return path.to_owned() };
    let here = std::env::current_dir().and_then(fs::canonicalize);
    here.ok().and_then(|here| full.strip_prefix(here).ok().map(Path::to_owned)).unwrap_or(full)
}
