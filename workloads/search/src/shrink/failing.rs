//! The stored run that is shrunk.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use evidence::steps::Executed;
use judge::Results;
use run::failure::Failure;
use run::folder::{RecordedPlan, RunFolder};
use run::runner::{IMAGE, OwnFindings, SCENARIO};
use run::trial;

/// The name of the shrunk scenario in the folder of a run that has steps of its own.
const SHRUNK: &str = "shrunk.toml";

pub(crate) struct FailingRun {
    /// The scenario is written here, and the tries go into its subfolder `shrink`.
    pub(super) folder: PathBuf,
    pub(crate) results: Results,
    pub(super) plan: RecordedPlan,
    pub(super) trail: Vec<Executed>,
}

impl FailingRun {
    pub(crate) fn read(folder: &Path) -> Result<FailingRun, Failure> {
        if folder.join(IMAGE).is_dir() {
            let why = "the run begins at a crash image, so it is short already; repeat it with `assay run --replay`";
            return Err(Failure::Usage(why.to_owned()));
        }
        let stored = RunFolder::at(folder);
        let mut results = stored.results()?;
        let scratch = folder.join("shrink/0");
        let limit = Duration::from_secs_f64(results.run.time_limit_s) + trial::OVERHEAD;
        let plan =
            stored.plan_with_faults(&scratch, |request| trial::run(request, &scratch, limit).map(drop))?;
        // The tries get today's entries, which the run may not have had.
        OwnFindings::of(&plan.request)?.iter().for_each(|own| own.judge(folder, &mut results));
        Ok(FailingRun { folder: folder.to_owned(), results, plan, trail: stored.steps() })
    }

    /// Why steps cannot stand for it.
    pub(crate) fn obstacle(&self) -> Option<&'static str> {
        if !self.plan.request.running.endpoints.is_empty() {
            Some("steps need a store that Assay starts")
        } else if self.results.workloads.is_empty() {
            Some("the run has failed before its first request")
        } else {
            let fails_assert =
                self.results.decisive_anomalies().any(|(_, check, _)| check.name == judge::STEPS);
            fails_assert.then_some("an `assert` has failed, and fewer steps may fail it on a sound store too")
        }
    }
}

/// Writes the shrunk scenario into the folder of the failing run. The run's own scenario stays, since its `steps.txt` describes that.
pub(super) fn write_scenario(folder: &Path, text: &str) -> io::Result<()> {
    fs::write(folder.join(if RunFolder::at(folder).steps().is_empty() { SCENARIO } else { SHRUNK }), text)
}

/// The name of the smallest scenario in the folder of a failing run.
pub fn scenario_name(folder: &Path) -> &'static str {
    if folder.join(SHRUNK).is_file() { SHRUNK } else { SCENARIO }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_keeps_the_scenario_that_its_steps_describe() {
        let folder = tempfile::tempdir().unwrap();
        let read = |name| fs::read_to_string(folder.path().join(name)).unwrap();
        write_scenario(folder.path(), "of a plan").unwrap();
        assert_eq!(read(SCENARIO), "of a plan");
        fs::write(folder.path().join("steps.txt"), "   2.097 s  line 5, { sleep = \"1ms\" } -> done\n")
            .unwrap();
        write_scenario(folder.path(), "of steps").unwrap();
        assert_eq!([read(SCENARIO), read(scenario_name(folder.path()))], ["of a plan", "of steps"]);
    }
}
