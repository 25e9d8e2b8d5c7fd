//! Makes the run that the user reads of a finding on virtual time. It repeats exactly, and says where it differs from one that passes.

use super::contrast;
use super::draft::Draft;
use super::reduce::Reduced;
use super::trials::{LAST_EXECUTIONS, Run, Trials};
use harness::scenario::{Step, shrink};
use judge::{Conclusion, Fact};
use std::time::{Duration, Instant};

/// The number of seeds under which a draft is tried without its repetitions, and with them.
const SEEDS: [u64; 2] = [5, 10];
/// The number of runs on real time that must fail, or else the scenario asks for virtual time.
const REAL_RUNS: u32 = 2;
/// For all of them. A run that outwaits the store's timers takes more than a minute.
const REAL_TIME_MAX: Duration = Duration::from_secs(60);

pub(super) fn examine(trials: &mut Trials<'_>, mut reduced: Reduced) -> Reduced {
    reduced.draft.needs_virtual_time = true;
    let draft = &Draft { needs_virtual_time: false, ..reduced.draft.clone() };
    // Repetitions make a test reliable, but one failure is easier to read.
    let single = Draft { repeat: 1, ..draft.clone() };
    let seeds = |shown, count| (1..=count).map(move |seed| (shown, seed));
    let single_seeds = if draft.repeat > 1 { SEEDS[0] } else { 0 };
    trials.end_at(trials.end.max(Instant::now() + trials.pace * LAST_EXECUTIONS));
    let failing = seeds(&single, single_seeds).chain(seeds(draft, SEEDS[1])).find_map(|(shown, seed)| {
        Some((shown, seed, trials.run(shown.run("", seed)).filter(|run| trials.shows_finding(run))?))
    });
    let Some((shown, seed, mut run)) = failing else { return reduced };
    trials.end_at(trials.end);
    if let Some(contrast) = compare(trials, shown, seed, &run) {
        run.results.state(contrast);
        if let Err(error) = report::write_all(&run.folder, &run.results) {
            tracing::warn!(%error, "the report lacks the comparison with a run that passes");
        }
    }
    let real_time =
        Duration::from_secs_f64(run.results.run.duration_s) * (draft.repeat / shown.repeat) * REAL_RUNS;
    let is_too_slow = real_time > REAL_TIME_MAX.min(trials.left());
    let fails_on_real_time = |seed: u32| {
        let request = draft.run("", seed.into()).with(|run| run.clock = Default::default());
        trials.run_once(request).is_some_and(|run| trials.shows_finding(&run))
    };
    reduced.draft.needs_virtual_time = is_too_slow || !(1..=REAL_RUNS).all(fails_on_real_time);
    Reduced { run, ..reduced }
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
