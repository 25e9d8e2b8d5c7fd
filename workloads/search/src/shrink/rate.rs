//! How often a finding comes again, and how many replays its reader needs to see it.

use crate::doubt::has_doubt;
use cluster::faults::PlanFile;
use judge::{DoubtKind, Results};
use run::failure::Failure;
use run::folder::RunFolder;
use run::trial::{self, Order, Pool};
use serde::{Deserialize, Serialize};
use std::fs;
use std::path::Path;
use std::time::Duration;

/// The accepted chance that all replays of a command pass although the bug is still there.
const MISS: f64 = 0.05;
const TRIES_MAX: f64 = 50.0;

/// How often a scenario showed the anomaly of its run.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Reliability {
    pub(super) failures: u32,
    pub(super) runs: u32,
    /// Set if the file repeats its steps more often than these runs did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) raised_repeat: Option<u32>,
}

impl Reliability {
    pub fn sentence(self) -> String {
        let Reliability { failures, runs, raised_repeat } = self;
        if runs == 0 {
            return "may fail only now and then: the time for shrinking ended before it was confirmed"
                .to_owned();
        }
        let raised = raised_repeat.map(|times| format!(", and so now repeats its steps {times} times"));
        format!("failed in {failures} of {runs} runs with new seeds{}", raised.unwrap_or_default())
    }
}

/// Replays a plan so often into `folder`, or until the pool stops. Returns the numbers of the replays that have shown the finding, and of
/// all.
///
/// # Errors
/// If the plan cannot be written, or its flags are refused.
pub fn count_replays(
    finding: &Results,
    plan: &PlanFile,
    folder: &Path,
    count: u32,
    mut pool: Pool<()>,
) -> Result<(u32, u32), Failure> {
    let mut plan = plan.clone();
    plan.lines.retain(|line| line.outcome["result"] != "not_reached");
    fs::create_dir_all(folder)?;
    plan.write(folder)?;
    let mut request = RunFolder::at(folder).replay()?;
    request.series.is_of_search = true;
    request.load.activities = super::starts::mixed_activities(&request, finding);
    let limit = Duration::from_secs_f64(finding.run.time_limit_s) + trial::OVERHEAD;
    let order = |number: u32| Order {
        request: request.clone(),
        out: folder.join(number.to_string()),
        limit,
        is_alone: false,
        tag: (),
    };
    let mut orders = (1..=count).map(order);
    let mut tally = Reliability::default();
    while let Some((order, trial)) = pool.next(|| orders.next()) {
        if let Ok(trial) = trial
            && !has_doubt(&trial.results, DoubtKind::Interrupted)
        {
            tally.runs += 1;
            tally.failures += u32::from(trial.results.shares_anomaly(finding));
        }
        trial::remove(&order.out);
    }
    Ok((tally.failures, tally.runs))
}

/// The end of a command `assay run --replay` that shows a finding which `failures` of `replays` have shown. Empty if one replay suffices, or
/// if none was counted.
pub fn repeat_flag(failures: u32, replays: u32) -> String {
    if failures >= replays {
        return String::new();
    }
    // If no replay has failed, the original run is the one failure.
    let rate =
        if failures == 0 { 1.0 / f64::from(replays + 1) } else { f64::from(failures) / f64::from(replays) };
    format!(" --test-count {}", MISS.log(1.0 - rate).ceil().clamp(2.0, TRIES_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_finding_gets_more_tries() {
        for (failures, replays, tries) in
            [(0, 0, ""), (3, 3, ""), (2, 3, "3"), (1, 8, "23"), (0, 3, "11"), (0, 99, "50")]
        {
            assert_eq!(repeat_flag(failures, replays).trim_start_matches(" --test-count "), tries);
        }
    }
}
