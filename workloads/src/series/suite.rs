//! A folder of scenarios as a regression suite.

use super::Series;
use checker::text_file;
use judge::Conclusion;
use run::failure::Failure;
use run::request::{Output, Request, ScenarioName};
use run::runner::Stop;
use run::setup::resolve;
use run::setup::scenario_file::{BYTES_MAX, ScenarioFile};
use run::trial::{Order, Pool};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// Levels of subfolders in which scenarios are looked for. The limit also ends a cycle of links.
const DEPTH_MAX: usize = 6;

pub(crate) struct Suite {
    /// The name of each scenario, and its request or the reason why it can have no verdict.
    runs: Vec<(String, Result<Request, Failure>)>,
    /// The other entries of the folder that look like scenarios, each with its remedy.
    not_run: Vec<String>,
}

impl Suite {
    /// Reads all files of the folder whose names end in `.toml`, in the order of their names.
    pub(crate) fn read(folder: &Path, request: &Request, seed: u64) -> Result<Suite, Failure> {
        let refuse =
            |why: &dyn std::fmt::Display| Failure::Usage(format!("--scenario {}: {why}", folder.display()));
        let paths = fs::read_dir(folder).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
        let paths: BTreeSet<_> = paths.map_err(|error| refuse(&error))?;
        let mut runs = Vec::new();
        let mut not_run = Vec::new();
        for path in paths {
            if path.is_dir() || !is_toml(&path) {
                not_run.extend(why_not_run(&path));
                continue;
            }
            let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            let one = request.with(|one| {
                one.load.scenario = Some(ScenarioName::File(path));
                one.seed = Some(seed);
                one.output = Output::default();
            });
            match resolve(one) {
                Err(usage @ Failure::Usage(_)) => return Err(usage),
                resolved => runs.push((name, resolved)),
            }
        }
        if runs.is_empty() {
            let others: String = not_run.iter().map(|part| format!("\n  not run: {part}")).collect();
            return Err(refuse(&format!(
                "the folder has no file *.toml; name a folder of scenarios{others}"
            )));
        }
        Ok(Suite { runs, not_run })
    }

    /// Runs all scenarios, whatever their verdicts.
    pub(crate) fn run(self, series: &mut Series, stop: &Stop) -> Result<(), Failure> {
        series.not_run = self.not_run;
        for (name, request) in self.runs {
            let request = match request {
                Ok(request) => request,
                Err(failure) => {
                    series.doubt(Conclusion::Unknown, failure.to_string());
                    continue;
                }
            };
            // Each step has its own limit.
            let mut order = Some(Order {
                request,
                out: series.begin_run(&name)?,
                limit: Duration::MAX,
                is_alone: false,
                tag: (),
            });
            match Pool::in_foreground(stop).next(|| order.take()) {
                Some((_, Ok(trial))) => series.end_run(&name, &trial.results, None)?,
                // The run has printed its own message.
                Some((_, Err(Failure::Usage(_)))) => {
                    return Err(Failure::Usage(format!(
                        "the scenario {name} was refused, and the later ones have not run"
                    )));
                }
                Some((_, Err(failure))) => series.doubt(Conclusion::Unknown, format!("{name}: {failure}")),
                None => {
                    series.doubt(Conclusion::Unknown, format!("the suite was interrupted before {name}"));
                    break;
                }
            }
        }
        Ok(())
    }
}

fn is_toml(path: &Path) -> bool {
    path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("toml"))
}

/// `None` if this entry of the suite's folder has no steps.
fn why_not_run(path: &Path) -> Option<String> {
    let name = path.display();
    has_steps(path, DEPTH_MAX).then(|| {
        if path.is_dir() {
            format!("the subfolder {name}; move its scenarios up, or name it with --scenario")
        } else {
            format!("{name}, whose name does not end in .toml; rename it, or name it with --scenario")
        }
    })
}

fn has_steps(path: &Path, depth: usize) -> bool {
    if path.is_dir() {
        // The folder of a run or a search has copies of scenarios.
        let is_result = [report::RESULTS, report::JUNIT].iter().any(|file| path.join(file).exists());
        let mut entries = fs::read_dir(path).into_iter().flatten().flatten();
        return depth > 0 && !is_result && entries.any(|entry| has_steps(&entry.path(), depth - 1));
    }
    // Reading a pipe would not end.
    let is_small_file =
        path.metadata().is_ok_and(|file| file.is_file() && file.len() <= 2 * BYTES_MAX as u64);
    is_small_file
        && text_file::read_configuration(path).is_ok_and(|text| {
            ScenarioFile::parse("", &text).is_ok() || is_toml(path) && text.contains("steps")
        })
}
