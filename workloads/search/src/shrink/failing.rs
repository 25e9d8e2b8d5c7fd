//! The input of each method of shrinking.

use std::path::Path;
use std::{fs, io};

use judge::Results;
use run::folder::{RecordedPlan, RunFolder};
use run::runner::SCENARIO;

/// The name of the shrunk scenario in the folder of a run that has steps of its own.
const SHRUNK: &str = "shrunk.toml";

pub(super) struct FailingRun<'a> {
    /// The scenario is written here, and the tries go into its subfolder `shrink`.
    pub(super) folder: &'a Path,
    pub(super) results: Results,
    pub(super) plan: RecordedPlan,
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
