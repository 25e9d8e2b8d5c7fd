//! The steps of a run's scenario, and their part in its folder and its verdict.

use crate::report::{Anomaly, Check, Conclusion, FaultResult, Results};
use checker::render::visible;
use harness::scenario::{Played, Scenario};
use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

pub(super) const CHECK: &str = "scenario";
/// The name of the scenario in the folder of a run or a finding.
pub(crate) const SCENARIO: &str = "scenario.toml";
/// A line for each step, with its time and its result.
pub(crate) const TRAIL: &str = "steps.txt";
/// A line for each kind of call that `watch` steps have seen.
pub(crate) const DISK_CALLS: &str = "disk-calls.txt";
/// The keys of [`Played::situations`] and [`Played::reached_situations`] in the counts of the check.
pub(crate) const SITUATIONS: [&str; 2] = ["situations", "reached situations"];

#[derive(Clone, Debug)]
pub(crate) struct Steps {
    pub steps: Scenario,
    /// `None` for those of a test.
    pub text: Option<String>,
}

impl Steps {
    pub(super) fn write(&self, played: &Played, out: &Path) -> io::Result<()> {
        write_trail(played, out)?;
        let calls = played.disk_calls.examples();
        if !calls.is_empty() {
            fs::write(out.join(DISK_CALLS), lines(calls.into_iter().map(|(call, _)| call)))?;
        }
        self.text.iter().try_for_each(|text| fs::write(out.join(SCENARIO), text))
    }
}

fn write_trail(played: &Played, out: &Path) -> io::Result<()> {
    fs::write(out.join(TRAIL), lines(played.trail.iter().map(String::as_str)))
}

fn lines<'a>(all: impl Iterator<Item = &'a str>) -> String {
    all.map(|line| format!("{}\n", visible(line))).collect()
}

/// Whether every step was reached, and every `assert` held. Adds the skipped steps to the results.
pub(super) fn judge(played: &Played, faults: &[FaultResult], out: &Path, results: &mut Results) -> Check {
    let misses: BTreeMap<u64, &str> =
        faults.iter().filter_map(|fault| Some((fault.number, fault.miss()?))).collect();
    let played = &played.clone().with_misses(|number| misses.get(&number).copied());
    if let Err(error) = write_trail(played, out) {
        tracing::warn!(%error, "the steps cannot be written");
    }
    results.left_out.extend(played.skipped.clone());
    let anomaly = |sentence: &String| Anomaly {
        kind: "failed-assert".into(),
        sentence: sentence.clone(),
        ..Anomaly::default()
    };
    let verdict = match played {
        Played { violations, .. } if !violations.is_empty() => Conclusion::Anomaly,
        Played { doubts, .. } if !doubts.is_empty() => Conclusion::Unknown,
        Played { .. } => Conclusion::Valid,
    };
    let mut counts = BTreeMap::from([("steps".to_owned(), played.steps)]);
    if played.situations > 0 {
        counts.extend(
            SITUATIONS.map(str::to_owned).into_iter().zip([played.situations, played.reached_situations]),
        );
    }
    Check {
        name: CHECK.into(),
        verdict,
        reasons: played.doubts.clone(),
        anomalies: played.violations.iter().map(anomaly).collect(),
        counts,
        ..Check::default()
    }
}
