//! The values of `--scenario`.

use etcd::scenario::Scenario;
use std::convert::Infallible;
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

/// A scenario by its name, or the source of its steps.
#[derive(Clone, Debug, PartialEq)]
pub enum ScenarioName {
    /// A combination of workloads and faults of `assay list`.
    BuiltIn(Scenario),
    /// A file of steps, a folder of such files, or the name of a ready store's own file.
    File(PathBuf),
    /// A test writes steps to standard input.
    Test,
}

impl FromStr for ScenarioName {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<ScenarioName, Infallible> {
        Ok(match text.parse() {
            Ok(scenario) => ScenarioName::BuiltIn(scenario),
            Err(_) if text == "-" => ScenarioName::Test,
            Err(_) => ScenarioName::File(text.into()),
        })
    }
}

impl fmt::Display for ScenarioName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ScenarioName::BuiltIn(scenario) => f.write_str(scenario.name),
            ScenarioName::File(path) => path.display().fmt(f),
            ScenarioName::Test => f.write_str("-"),
        }
    }
}
