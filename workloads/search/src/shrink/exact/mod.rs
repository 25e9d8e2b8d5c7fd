//! Shrinks a finding on virtual time, where a try is cheap and the result repeats exactly.
//!
//! ```text
//! the part of the run around its witness, as steps -> fewer and simpler steps -> new seeds confirm them -> a run to read
//! ```

mod contrast;
mod reduce;
mod trials;

use super::draft::{Draft, REPEATS};
use super::failing::{FailingRun, write_scenario};
use super::scenario::{Reliability, obstacle};
use super::starts;
use crate::episodes::forget_unused_rate;
use harness::scenario::{Step, shrink};
use judge::{Conclusion, Fact, Results};
use reduce::Reducer;
use report::StatusLine;
use run::failure::Failure;
use run::folder::RecordedPlan;
use run::request::Request;
use run::runner::Stop;
use run::trial::{Pool, Width};
use std::path::PathBuf;
use std::time::{Duration, Instant};
use trials::{Run, Trials};

/// The most steps that a draft executes, with its repetitions.
const EXECUTED_MAX: usize = 400;
/// The number of seeds that confirm the result.
const CONFIRMATIONS: u32 = 10;
/// A reliable scenario passes under at most so many of them.
const PASSES_MAX: u32 = 1;
/// The number of seeds under which a repeated draft is tried without its repetitions, for the report.
const SINGLE_TRIES: u32 = 5;
/// The last run is executed up to three times, and then compared with others.
const LAST_EXECUTIONS: u32 = 7;
/// The number of runs on real time that must fail, or else the scenario asks for virtual time.
const REAL_RUNS: u64 = 2;
/// For all of them. A run that outwaits the store's timers takes more than a minute.
const REAL_TIME_MAX: Duration = Duration::from_secs(60);

pub(crate) struct Shrunk {
    /// A failing run of the scenario.
    pub folder: PathBuf,
    pub results: Results,
    pub steps: usize,
    pub(crate) reliability: Reliability,
    pub tries: u64,
}

pub(crate) struct Task<'a> {
    pub(super) failing: &'a FailingRun<'a>,
    pub end: Instant,
    pub stop: &'a Stop,
    pub(crate) runs_on_three_nodes: bool,
}

/// Returns a further round of situations for a store with these settings, if there is any.
pub(crate) type Situations<'a> = &'a mut dyn FnMut(&Request) -> Option<Request>;

impl Task<'_> {
    /// The moment at which this share of the remaining time has passed.
    fn after(&self, share: f64) -> Instant {
        Instant::now() + self.end.saturating_duration_since(Instant::now()).mul_f64(share)
    }

    /// # Errors
    /// The reason why there is no scenario.
    pub(crate) fn run(&self, situations: Situations<'_>) -> Result<Shrunk, Failure> {
        let FailingRun { folder, results, plan: RecordedPlan { request, file: plan } } = self.failing;
        let finding = Run::new(folder, results.clone(), true);
        let request = request.with(|run| {
            forget_unused_rate(run);
            run.clock.virtual_time = true;
        });
        if let Some(why) = obstacle(&request, &finding.results) {
            return Err(Failure::Unknown(why.to_owned()));
        }
        let pool = Pool::new(Width::ONE, self.stop);
        let trials = &mut Trials::new(&finding.results, &request, folder.join("shrink/steps"), pool)?;
        let [without_load, with_load] = starts::of(&finding.results, &finding.trail, &request, plan);
        trials.end_at(self.after(if with_load.is_empty() { 0.4 } else { 0.15 }));
        let mut start = first_failing(trials, &without_load)?;
        trials.end_at(self.after(0.4));
        while start.is_none()
            && !trials.is_over()
            && let Some(round) = situations(&request)
        {
            if let Some(run) = trials.run_once(round.clone()).filter(|run| trials.shows_finding(run)) {
                let [drafts, _] = starts::of(&run.results, &run.trail, &round.with(forget_unused_rate), plan);
                start = first_failing(trials, &drafts)?;
            }
        }
        trials.end_at(self.after(0.3));
        if start.is_none() {
            start = first_failing(trials, &with_load)?;
        }
        let shrunk = start.and_then(|(draft, runs)| {
            let (draft, reliability) = self.reduce_reliably(trials, draft, &runs);
            self.conclude(trials, draft, reliability).transpose()
        });
        StatusLine::clear();
        shrunk.unwrap_or_else(|| {
            Err(Failure::Unknown("no tried part of it failed reliably on virtual time".to_owned()))
        })
    }

    /// Among many tries, one removes a useful step by luck. If the result shows that, a second reduction demands more seeds.
    fn reduce_reliably(&self, trials: &mut Trials<'_>, draft: Draft, runs: &[Run]) -> (Draft, Reliability) {
        let passes = |tried: &Reliability| tried.runs - tried.failures;
        let (first, of_first) = self.reduce(Reducer { trials, drafts: vec![draft.clone()] }, runs);
        if passes(&of_first) <= PASSES_MAX
            || Instant::now() + trials.pace * (CONFIRMATIONS + LAST_EXECUTIONS) > self.end
        {
            return (first, of_first);
        }
        trials.seeds *= 2;
        let (second, of_second) = self.reduce(Reducer { trials, drafts: vec![draft] }, runs);
        if of_second.failures > of_first.failures { (second, of_second) } else { (first, of_first) }
    }

    fn reduce(&self, mut reducer: Reducer<'_, '_>, runs: &[Run]) -> (Draft, Reliability) {
        let nodes = if self.runs_on_three_nodes { &runs[0].results.nodes[..] } else { &[] };
        reducer.trials.end_at(self.after(0.6));
        reducer.make_strict(runs);
        reducer.fewer_situations();
        reducer.fewer_settings(&nodes.iter().map(|node| node.name.clone()).collect::<Vec<_>>());
        reducer.fewer_steps(reducer.best().steps.len().div_ceil(5));
        reducer.trials.end_at(self.after(0.5));
        reducer.fewer_repetitions();
        reducer.simpler_steps();
        reducer.fewer_steps(1);
        reducer.trials.end_at(self.after(0.4));
        reducer.more_patience();
        let left = self.end.saturating_duration_since(Instant::now());
        reducer.trials.end_at(self.end - (reducer.trials.pace * LAST_EXECUTIONS).min(left / 2));
        let best = reducer.best().with_steps(shrink::with_plain_names(&reducer.best().steps));
        confirm(reducer.trials, best)
    }

    /// Makes the run that the user reads, and writes the scenario.
    fn conclude(
        &self,
        trials: &mut Trials<'_>,
        mut draft: Draft,
        reliability: Reliability,
    ) -> Result<Option<Shrunk>, Failure> {
        // Repetitions make a test reliable, but one failure is easier to read.
        let single = Draft { repeat: 1, ..draft.clone() };
        let seeds = |shown, count| (1..=u64::from(count)).map(move |seed| (shown, seed));
        let single_tries = if draft.repeat > 1 { SINGLE_TRIES } else { 0 };
        let failing =
            seeds(&single, single_tries).chain(seeds(&draft, CONFIRMATIONS)).find_map(|(shown, seed)| {
                // All the work would be lost without this run.
                trials.end_at(self.end.max(Instant::now()) + trials.pace * LAST_EXECUTIONS);
                Some((shown, seed, trials.run(shown.run("", seed)).filter(|run| trials.shows_finding(run))?))
            });
        let Some((shown, seed, mut run)) = failing else { return Ok(None) };
        let real_time = Duration::from_secs_f64(run.results.run.duration_s)
            * (draft.repeat / shown.repeat)
            * REAL_RUNS as u32;
        run.is_kept = true;
        trials.end_at(self.end);
        if let Some(contrast) = compare(trials, shown, seed, &run) {
            run.results.state(contrast);
            report::write_all(&run.folder, &run.results)?;
        }
        let fails_on_real_time = |seed| {
            let request = draft.run("", seed).with(|run| run.clock = Default::default());
            trials.run_once(request).is_some_and(|run| trials.shows_finding(&run))
        };
        draft.needs_virtual_time = real_time > REAL_TIME_MAX
            || Instant::now() + real_time > self.end
            || !(1..=REAL_RUNS).all(fails_on_real_time);
        let about = run.results.clearest_anomaly().map_or("", |(.., anomaly)| &anomaly.sentence);
        write_scenario(self.failing.folder, &draft.text(about))?;
        Ok(Some(Shrunk {
            folder: run.folder.clone(),
            results: run.results.clone(),
            steps: draft.steps.len(),
            reliability,
            tries: trials.count,
        }))
    }
}

/// Returns the first of the drafts that fails, with as few repetitions as possible, and its runs.
fn first_failing(trials: &mut Trials<'_>, drafts: &[Draft]) -> Result<Option<(Draft, Vec<Run>)>, Failure> {
    for repeat in REPEATS {
        for draft in drafts.iter().filter(|draft| draft.steps.len() * repeat as usize <= EXECUTED_MAX) {
            let draft = Draft { repeat, ..draft.clone() };
            if let Some(runs) = trials.failures(&draft) {
                return Ok(Some((draft, runs)));
            }
        }
        trials.obstacle.take().map_or(Ok(()), Err)?;
    }
    Ok(None)
}

/// Counts the failures under new seeds. A draft that passes under one of them has lost a step by luck, and makes up for it by repetitions.
fn confirm(trials: &mut Trials<'_>, mut draft: Draft) -> (Draft, Reliability) {
    let mut reliability = Reliability::default();
    while reliability.runs < CONFIRMATIONS
        && let Some(run) = trials.run_draft(&draft)
    {
        let fails = trials.shows_finding(&run);
        reliability.runs += 1;
        reliability.failures += u32::from(fails);
        if fails {
            continue;
        }
        let so_far = draft.repeat;
        for repeat in REPEATS.into_iter().filter(|repeat| *repeat > so_far) {
            let mut longer = Draft { repeat, ..draft.clone() };
            let has_faults = draft.steps.iter().any(|step| matches!(step, Step::Break(_)));
            if has_faults && !matches!(draft.steps.last(), Some(Step::Recovery(_))) {
                longer.steps.extend([Step::heal("all"), Step::recovery()]);
            }
            if let Some(runs) = trials.failures(&longer) {
                draft = longer;
                reliability =
                    Reliability { failures: runs.len() as u32, runs: runs.len() as u32, raised_repeat: None };
                break;
            }
        }
    }
    (draft, reliability)
}

/// Runs the seed of a failing run without one fault, the last one first. Compares it with the first such run that passes.
fn compare(trials: &mut Trials<'_>, draft: &Draft, seed: u64, failing: &Run) -> Option<Fact> {
    let mut faults = draft.steps.iter().enumerate().rev().filter(|(_, step)| matches!(step, Step::Break(_)));
    faults.find_map(|(at, step)| {
        let control = draft.with_steps(shrink::without(&draft.steps, &|other| other == at, false)?);
        let passing =
            trials.run_once(control.run("", seed)).filter(|run| run.results.verdict == Conclusion::Valid)?;
        let earlier = failing.trail.iter().take_while(|step| step.line != draft.line_of(at));
        let begun_s = earlier.filter_map(|step| step.ended_s).fold(0.0, f64::max);
        let difference = contrast::first_difference(failing, &passing, begun_s)?;
        Some(Fact::Contrast { number: at + 1, step: step.to_string(), difference })
    })
}
