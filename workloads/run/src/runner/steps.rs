//! The steps of a run's scenario, and their files in its folder.

use crate::folder::STEPS_TEXT;
use checker::render::visible;
use evidence::steps::Played;
use harness::scenario::Scenario;
use judge::FaultResult;
use judge::{Observations, with_misses};
use std::io;
use std::path::Path;

/// The name of the scenario in the folder of a run or a finding.
pub const SCENARIO: &str = "scenario.toml";
/// A line for each kind of call that `watch` steps have seen.
pub const DISK_CALLS: &str = "disk-calls.txt";

#[derive(Clone, Debug)]
pub struct Steps {
    pub steps: Scenario,
    /// `None` for those of a test.
    pub text: Option<String>,
}

impl Steps {
    pub(super) fn write(&self, played: &Played, out: &Path) -> io::Result<()> {
        write_trail(played, out)?;
        let calls = played.disk_calls.examples();
        if !calls.is_empty() {
            secrets::write(out.join(DISK_CALLS), lines(calls.into_iter().map(|(call, _)| call)))?;
        }
        self.text.iter().try_for_each(|text| secrets::write(out.join(SCENARIO), secrets::conceal_text(text)))
    }
}

fn write_trail(played: &Played, out: &Path) -> io::Result<()> {
    secrets::seal(&evidence::steps::Executed::write(&played.executed, out)?);
    secrets::write(out.join(STEPS_TEXT), lines(played.trail.iter().map(String::as_str)))
}

fn lines<'a>(all: impl Iterator<Item = &'a str>) -> String {
    all.map(|line| format!("{}\n", visible(line))).collect()
}

/// Adds the faults that have missed the store to the trail. A run with steps has one phase.
pub(super) fn write_misses(observed: &Observations, faults: &[FaultResult], out: &Path) {
    if let Some(played) = observed.phases.last().and_then(|phase| phase.played.as_ref())
        && let Err(error) = write_trail(&with_misses(played, faults), out)
    {
        tracing::warn!(%error, "the steps cannot be written");
    }
}
