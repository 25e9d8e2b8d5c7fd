//! A folder of scenarios as a regression suite.

use super::Series;
use crate::failure::Failure;
use crate::report::Conclusion;
use crate::request::{Output, Request, ScenarioName};
use crate::run::runner::Stop;
use crate::run::trial::{Order, Pool};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// The name and the request of each scenario.
pub(crate) struct Suite(Vec<(String, Request)>);

impl Suite {
    /// Reads all files of the folder whose names end in `.toml`, in the order of their names.
    pub(crate) fn read(folder: &Path, request: &Request, seed: u64) -> Result<Suite, Failure> {
        let refuse =
            |why: &dyn std::fmt::Display| Failure::Usage(format!("--scenario {}: {why}", folder.display()));
        let paths = fs::read_dir(folder).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
        let paths: BTreeSet<_> = paths.map_err(|error| refuse(&error))?;
        let mut runs = Vec::new();
        for path in paths
            .into_iter()
            .filter(|path| path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("toml")))
        {
            let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            let one = request.with(|one| {
                one.load.scenario = Some(ScenarioName::File(path));
                one.seed = Some(seed);
                one.output = Output::default();
            });
            runs.push((name, one.resolved()?));
        }
        if runs.is_empty() {
            return Err(refuse(&"the folder has no file *.toml; name a folder of scenarios"));
        }
        Ok(Suite(runs))
    }

    /// Runs all scenarios, whatever their verdicts.
    pub(crate) fn run(self, series: &mut Series, stop: &Stop) -> Result<(), Failure> {
        for (name, request) in self.0 {
            // Each step has its own limit.
            let mut order =
                Some(Order { request, out: series.begin_run(&name)?, limit: Duration::MAX, tag: () });
            match Pool::in_foreground(stop).next(|| order.take()) {
                Some((_, Ok(trial))) => series.end_run(&name, &trial.results, None)?,
                Some((_, Err(usage @ Failure::Usage(_)))) => return Err(usage),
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
