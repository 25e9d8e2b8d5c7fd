//! Turns a shrunk run into a scenario, and tries that under other seeds.
//!
//! A seed repeats a run only as long as the store's code stays the same. Steps wait for roles and events, so they reach the same
//! situation after a change. If the failure needs luck besides, the scenario repeats its steps.

use super::draft::{Draft, REPEATS};
use super::failing::write_scenario;
use super::steps;
use crate::episodes::{Episode, episodes_of, forget_unused_rate};
use harness::scenario::Step;
use judge::{DoubtKind, Results};
use run::failure::Failure;
use run::folder::{RecordedPlan, RunFolder};
use run::request::Request;
use run::trial;
use run::trial::{Order, Pool};
use serde::{Deserialize, Serialize};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const SEEDS: u32 = 3;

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
        if self.runs == 0 {
            return "may fail only now and then: the time for shrinking ended before it was confirmed"
                .to_owned();
        }
        let raised = self.raised_repeat.map(|times| format!(", and so now repeats its steps {times} times"));
        format!(
            "failed in {} of {} runs with new seeds{}",
            self.failures,
            self.runs,
            raised.unwrap_or_default()
        )
    }

    /// Makes up for a draft that has passed in some run, where a longer one would be too dear to try.
    pub(super) fn make_up(&mut self, draft: &mut Draft) {
        if self.failures < self.runs {
            draft.repeat = REPEATS[2];
            self.raised_repeat = Some(draft.repeat);
        }
    }
}

/// Why a run cannot become a scenario.
pub(super) fn obstacle(request: &Request, results: &Results) -> Option<&'static str> {
    if request.has_steps() && episodes_of(request).is_empty() {
        Some("the run follows a scenario of yours")
    } else if results.workloads.len() != 1 {
        Some("steps have one workload, and the run has not exactly one")
    } else {
        (!request.running.endpoints.is_empty()).then_some("steps need a store that Assay starts")
    }
}

/// Writes the scenario of the run in `smallest` into `folder`.
///
/// # Errors
/// The reason why there is none.
pub(crate) fn write(
    smallest: &Path,
    folder: &Path,
    mut pool: Pool<()>,
    budget: Duration,
) -> Result<Reliability, Failure> {
    let end = Instant::now() + budget;
    let results = RunFolder::at(smallest).results()?;
    let RecordedPlan { request, file: plan } = RunFolder::at(smallest).plan()?;
    let request = request.with(forget_unused_rate);
    let about = results.clearest_anomaly().map_or("", |(.., anomaly)| &anomaly.sentence);
    let drawn: Vec<Step> = episodes_of(&request).iter().flat_map(Episode::steps).cloned().collect();
    if let Some(why) = obstacle(&request, &results) {
        return Err(Failure::Unknown(why.to_owned()));
    }
    pool.end_at(end);
    let mut variants = if drawn.is_empty() {
        vec![steps::of_run(&results, &plan, true), steps::of_run(&results, &plan, false)]
    } else {
        vec![drawn]
    };
    variants.dedup();
    let mut best = (Reliability::default(), String::new());
    for (number, (repeat, steps)) in
        REPEATS.iter().flat_map(|repeat| variants.iter().map(move |steps| (*repeat, steps))).enumerate()
    {
        let draft = Draft {
            repeat,
            needs_virtual_time: request.clock.virtual_time,
            ..Draft::new(&request, steps.clone())
        };
        fs::create_dir_all(folder.join("shrink"))?;
        let (reliability, failing) =
            try_out(&draft, &results, &folder.join(format!("shrink/scenario-{number}")), &mut pool, budget);
        failing.iter().for_each(|(run, _)| trial::remove(run));
        if reliability.failures > best.0.failures {
            best = (reliability, draft.text(about));
        }
        if best.0.failures == SEEDS {
            break;
        }
    }
    if best.0.failures == 0 {
        return Err(Failure::Unknown("no steps showed the anomaly within the time for shrinking".to_owned()));
    }
    write_scenario(folder, &best.1)?;
    Ok(best.0)
}

/// Runs a draft under new seeds, into folders whose names begin with `stem`. Keeps only the first run that shows the finding.
pub(super) fn try_out(
    draft: &Draft,
    finding: &Results,
    stem: &Path,
    pool: &mut Pool<()>,
    limit: Duration,
) -> (Reliability, Option<(PathBuf, Results)>) {
    let order = |seed: u32| {
        let mut out = stem.as_os_str().to_owned();
        out.push(format!("-{seed}"));
        Order { request: draft.run("", seed.into()), out: out.into(), limit, is_alone: false, tag: () }
    };
    let mut orders = (1..=SEEDS).map(order);
    let mut reliability = Reliability::default();
    let mut failing = None;
    while let Some((Order { out, .. }, trial)) = pool.next(|| orders.next()) {
        let results = trial.ok().map(|trial| trial.results);
        let results =
            results.filter(|run| run.doubts.iter().all(|doubt| doubt.kind != DoubtKind::Interrupted));
        reliability.runs += u32::from(results.is_some());
        let results = results.filter(|run| run.shares_anomaly(finding));
        reliability.failures += u32::from(results.is_some());
        match results {
            Some(results) if failing.is_none() => failing = Some((out, results)),
            Some(_) | None => trial::remove(&out),
        }
    }
    (reliability, failing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenario_that_needs_luck_repeats_its_steps_and_says_so() {
        for (failures, repeat, ending) in [(3, 1, "new seeds"), (1, 16, "its steps 16 times")] {
            let mut draft = Draft::new(&Request::default(), vec![Step::sleep_ms(1)]);
            let mut reliability = Reliability { failures, runs: 3, raised_repeat: None };
            reliability.make_up(&mut draft);
            assert!(draft.repeat == repeat && reliability.sentence().ends_with(ending), "{reliability:?}");
        }
    }
}
