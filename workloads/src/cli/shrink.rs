//! `assay shrink`: reduces a failing run to the parts that are needed for the failure.

use super::interrupt;
use evidence::duration;
use judge::{Conclusion, Results};
use report::shell::quote;
use report::{Priority, Screen};
use run::failure::Failure;
use run::folder::RunFolder;
use run::output::print;
use run::runner::Stop;
use run::trial::Width;
use search::shrink;
use search::shrink::{Effort, Shrunk};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

/// Arguments of `assay shrink`.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct ShrinkArgs {
    /// Folder of the failing run.
    #[arg(value_name = "DIR")]
    dir: PathBuf,
    /// How often to play a candidate on real time before it counts as one that does not fail.
    #[arg(long, value_name = "N", default_value_t = 3)]
    tries: u32,
    /// Time limit for the whole search.
    #[arg(long, value_name = "DURATION", default_value = "20m", value_parser = duration::parse)]
    budget: Duration,
}

pub(super) fn shrink(args: &ShrinkArgs) -> Result<u8, Failure> {
    // The commands that are printed must still work when `assay-results/latest` is another run.
    let args = &ShrinkArgs { dir: without_links(&args.dir), ..args.clone() };
    let usage = |text: String| Failure::Usage(format!("{}: {text}", args.dir.display()));
    let results = RunFolder::at(&args.dir)
        .results()
        .map_err(|error| usage(format!("{error}; name the folder of a failing run")))?;
    if results.verdict != Conclusion::Anomaly {
        let verdict = &results.verdict;
        return Err(usage(format!("the verdict of this run is {verdict}; only a failing one can be shrunk")));
    }
    match fs::remove_dir_all(args.dir.join("shrink")) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
        Ok(()) | Err(_) => {}
    }
    interrupt::tell_how_far()?;
    interrupt::reached("no smaller run has failed yet");
    let effort = Effort {
        budget: args.budget,
        tries: args.tries,
        width: Width::ONE,
        stop: &Stop::default(),
        on_smaller: Some(|run| {
            interrupt::reached(format!("the smallest failing run so far is {}", run.display()))
        }),
        search: None,
    };
    let shrunk = shrink::shrink(&args.dir, effort)?;
    if let (None, Err(why)) = (&shrunk.smallest, &shrunk.scenario) {
        return Err(Failure::Unknown(why.clone()));
    }
    print(&describe(&shrunk, &results, &args.dir))?;
    shrunk.entry.iter().for_each(report::print_entry);
    Ok(Conclusion::Anomaly.exit_code())
}

fn describe(shrunk: &Shrunk, whole: &Results, dir: &Path) -> String {
    let (folder, results): (&Path, &Results) = match &shrunk.smallest {
        Some((folder, results)) => (folder, results),
        None => (dir, whole),
    };
    let tries = shrink::repeat_flag(shrunk.came_again, shrunk.replays);
    let mut screen = Screen::default();
    for reason in results.reasons.iter().take(3) {
        screen.always(report::inert_line(&format!("anomaly  {reason}")));
    }
    if let Some((.., anomaly)) = results.clearest_anomaly() {
        screen.add_witness(&anomaly.text.lines().map(report::inert_line).collect::<Vec<_>>().join("\n"));
    }
    screen.add_story(&report::story(results, folder));
    let mut rows =
        vec![String::new(), format!("faults      {} of {}", results.faults.len(), whole.faults.len())];
    rows.extend(shrunk.steps.map(|steps| format!("steps       {steps}")));
    rows.extend([
        format!("operations  {}", results.total().total()),
        format!(
            "witness     {} operations",
            results.clearest_anomaly().map_or(0, |(.., anomaly)| anomaly.operations.len())
        ),
        format!("tries       {}", shrunk.tries),
        format!("report      {}", folder.join(report::PAGE).display()),
        format!("repeat      assay run --replay {}{tries}", quote(&folder.to_string_lossy())),
        match &shrunk.scenario {
            Ok(tried) => format!(
                "scenario    {}, which {}",
                dir.join(shrink::scenario_name(dir)).display(),
                tried.sentence()
            ),
            Err(why) => format!("scenario    none: {why}"),
        },
    ]);
    screen.add(Priority::Always, rows.iter().map(|row| report::inert_line(row)));
    screen.text(false)
}

/// Resolves the symbolic links in a path, and returns it relative to the current folder if it lies there.
fn without_links(path: &Path) -> PathBuf {
    let Ok(full) = fs::canonicalize(path) else { return path.to_owned() };
    let here = std::env::current_dir().and_then(fs::canonicalize);
    here.ok().and_then(|here| full.strip_prefix(here).ok().map(Path::to_owned)).unwrap_or(full)
}
