//! The parts of a failing run that may show its anomaly alone, the most likely first.

use super::draft::Draft;
use super::steps;
use crate::episodes::{Episode, episodes_of};
use cluster::faults::PlanFile;
use harness::scenario::{Executed, Step, shrink};
use judge::SITUATIONS;
use judge::{FaultResult, Results};
use run::request::Request;

/// The most episodes, and the most faults, that a draft begins with.
const EPISODES_MAX: usize = 4;
const FAULTS_MAX: usize = 6;
/// The number of faults that are also tried alone.
const SINGLE_FAULTS: usize = 3;
/// A fault that ended so long before the witness may still have caused it, in s.
const AFTERMATH_S: f64 = 1.0;

/// Returns the drafts without a background load, and those that keep it.
pub(super) fn of(
    results: &Results,
    trail: &[Executed],
    request: &Request,
    plan: &PlanFile,
) -> [Vec<Draft>; 2] {
    let span_s = results.clearest_anomaly().and_then(|(.., anomaly)| anomaly.span_s);
    let span_s = span_s.unwrap_or([f64::INFINITY; 2]);
    let parts =
        if request.has_steps() { episodes(trail, request, span_s) } else { faults(results, plan, span_s) };
    let draft = |request: &Request, steps| Draft { is_optional: true, ..Draft::new(request, steps) };
    let as_found: Vec<Draft> = parts.into_iter().map(|steps| draft(request, steps)).collect();
    let has_own_requests = results.checks.iter().any(|check| check.counts.contains_key(SITUATIONS[0]));
    if has_own_requests || request.load.rate.is_none() {
        return [as_found, Vec::new()];
    }
    let calm = request.with(|run| run.load.rate = None);
    let with_requests = |found: &Draft| {
        let mut steps = shrink::with_requests(&found.steps, request.workload() == "lin-kv");
        // A repetition must find a whole cluster.
        steps.extend([Step::heal("all"), Step::recovery()]);
        draft(&calm, steps)
    };
    [as_found.iter().map(with_requests).collect(), as_found]
}

/// The load of a run whose wrong answer came before any fault, up to that answer; `None` for any other run.
pub(super) fn without_faults(results: &Results, request: &Request) -> Option<Draft> {
    let [_, end_s] = results.clearest_anomaly()?.2.span_s?;
    let is_calm = request.load.rate.is_some() && results.faults.iter().all(|fault| fault.start_s > end_s);
    let load = Step::sleep_ms((end_s + AFTERMATH_S).ceil() as u64 * 1000);
    is_calm.then(|| Draft::new(request, vec![load]))
}

/// All steps from the last fault or episode before a witness until its end.
pub(super) fn around(
    [from_s, to_s]: [f64; 2],
    results: &Results,
    trail: &[Executed],
    request: &Request,
    plan: &PlanFile,
) -> Vec<Step> {
    if request.has_steps() {
        let episodes = episodes_of(request);
        let [first, last] = episodes_at([from_s, to_s], trail, &episodes);
        let around = episodes.iter().take(last + 1).skip(first.saturating_sub(1));
        return around.flat_map(Episode::steps).cloned().collect();
    }
    let ends_s = results.faults.iter().filter(|fault| fault.is_proved()).filter_map(|fault| fault.end_s);
    let since_s = ends_s.filter(|end_s| *end_s < from_s).fold(0.0, f64::max);
    let mut faults = results.faults.clone();
    faults.retain(|fault| fault.act_s() <= to_s && fault.end_s.is_none_or(|end_s| end_s >= since_s));
    steps::of_run(&Results { faults, run: results.run.clone(), ..Results::default() }, plan, false)
}

/// The indexes of the episodes in which a witness begins and ends.
fn episodes_at(span_s: [f64; 2], trail: &[Executed], episodes: &[Episode]) -> [usize; 2] {
    let ends_s: Vec<f64> = trail.iter().filter_map(|step| step.ended_s).collect();
    let episode_of_step: Vec<usize> = episodes
        .iter()
        .enumerate()
        .flat_map(|(at, episode)| episode.steps().iter().map(move |_| at))
        .collect();
    span_s.map(|time_s| {
        let step = ends_s.partition_point(|end_s| *end_s <= time_s).min(ends_s.len().saturating_sub(1));
        episode_of_step.get(step).copied().unwrap_or(0)
    })
}

/// The episodes in which the witness begins and ends, alone and with their neighbours.
fn episodes(trail: &[Executed], request: &Request, span_s: [f64; 2]) -> Vec<Vec<Step>> {
    let episodes = episodes_of(request);
    let [first, last] = episodes_at(span_s, trail, &episodes);
    let previous = |episode: usize| episode.saturating_sub(1);
    let ranges = [
        first..=first,
        last..=last,
        previous(first)..=(first + 1).min(last),
        last.saturating_sub(EPISODES_MAX - 1)..=last,
    ];
    ranges.map(|range| episodes[range].iter().flat_map(Episode::steps).cloned().collect()).into()
}

/// No fault, each one during the witness, all of these, and the last ones before its end.
fn faults(results: &Results, plan: &PlanFile, [from_s, to_s]: [f64; 2]) -> Vec<Vec<Step>> {
    let begun: Vec<&FaultResult> =
        results.faults.iter().filter(|fault| fault.is_proved() && fault.start_s <= to_s).collect();
    let mut during = begun.clone();
    during.retain(|fault| fault.end_s.is_none_or(|end_s| end_s + AFTERMATH_S >= from_s));
    during.truncate(FAULTS_MAX);
    let last = &begun[begun.len().saturating_sub(FAULTS_MAX)..];
    let single = if during.is_empty() { last } else { &during }.chunks(1).rev().take(SINGLE_FAULTS);
    let steps_of = |faults: &[&FaultResult]| {
        let faults = faults.iter().copied().cloned().collect();
        steps::of_run(&Results { faults, run: results.run.clone(), ..Results::default() }, plan, false)
    };
    [&[][..]].into_iter().chain(single).chain([&during[..], last]).map(steps_of).collect()
}
