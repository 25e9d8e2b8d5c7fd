//! The parts of a failing run that may show its anomaly alone, the most likely first.

use super::draft::Draft;
use super::failing::FailingRun;
use super::steps;
use crate::episodes::{Episode, episodes_of};
use evidence::steps::Executed;
use generator::Rate;
use harness::scenario::{Step, shrink};
use judge::{ACTIVITIES, Anomaly, FaultResult, Results, SITUATIONS, WorkloadResult};
use run::request::Request;
use run::setup::scenario_file::ScenarioFile;

/// The most episodes, and the most faults, that a draft begins with.
const EPISODES_MAX: usize = 4;
const FAULTS_MAX: usize = 6;
/// The number of faults that are also tried alone.
const SINGLE_FAULTS: usize = 3;
/// A fault that ended so long before the witness may still have caused it, in s.
const AFTERMATH_S: f64 = 1.0;

/// For the clearest anomaly: the drafts without a background load, and those that keep it.
pub(super) fn of(run: &FailingRun) -> [Vec<Draft>; 2] {
    let as_found =
        run.results.clearest_anomaly().map(|(.., anomaly)| around(run, anomaly)).unwrap_or_default();
    let has_own_requests = run.results.checks.iter().any(|check| check.counts.contains_key(SITUATIONS[0]));
    if has_own_requests || as_found.iter().all(|found| found.request.load.rate.is_none()) {
        return [as_found, Vec::new()];
    }
    let with_requests = |found: &Draft| {
        let request = found.with_activities(&[]).request.with(|run| run.load.rate = None);
        let steps = shrink::with_requests(&found.steps, request.workload() == "lin-kv");
        Draft { request, steps, ..found.clone() }.with_recovery()
    };
    [as_found.iter().map(with_requests).collect(), as_found]
}

/// The parts around one of the run's anomalies, with the run's load.
pub(crate) fn around(run: &FailingRun, anomaly: &Anomaly) -> Vec<Draft> {
    let span_s = anomaly.span_s.unwrap_or([f64::INFINITY; 2]);
    drafts(run, anomaly, |results| {
        let is_calm = results.faults.iter().all(|fault| fault.start_s > span_s[1]);
        let episodes = episodes_of(&run.plan.request);
        let file = followed_file(run, anomaly);
        let has_load = file.as_ref().is_none_or(ScenarioFile::has_load);
        match file {
            Some(file) if episodes.is_empty() => vec![file.paragraphs().flatten().collect()],
            _ if has_load && is_calm && span_s[1].is_finite() => {
                vec![vec![Step::sleep_ms((span_s[1] + AFTERMATH_S).ceil() as u64 * 1000)]]
            }
            Some(_) => of_episodes(&episodes, &run.trail, span_s),
            None => of_faults(results, run, span_s),
        }
    })
}

/// All steps or faults up to one of the run's anomalies.
pub(crate) fn whole(run: &FailingRun, anomaly: &Anomaly) -> Vec<Draft> {
    let end_s = anomaly.span_s.map_or(f64::INFINITY, |[_, end_s]| end_s);
    drafts(run, anomaly, |results| {
        if followed_file(run, anomaly).is_some() {
            let episodes = episodes_of(&run.plan.request);
            let [_, last] = episodes_at([end_s; 2], &run.trail, &episodes);
            return vec![episodes.iter().take(last + 1).flat_map(Episode::steps).cloned().collect()];
        }
        let mut results = results.clone();
        results.faults.retain(|fault| fault.act_s() <= end_s);
        [true, false]
            .map(|waits_for_messages| steps::of_run(&results, &run.plan.file, waits_for_messages))
            .into()
    })
}

/// The scenario of the run, unless the anomaly has begun under the random faults after it.
fn followed_file(run: &FailingRun, anomaly: &Anomaly) -> Option<ScenarioFile> {
    let request = &run.plan.request;
    let end_s = run.trail.iter().filter_map(|step| step.ended_s).fold(0.0, f64::max);
    let has_random_faults = request.faults.names.as_ref().is_some_and(|names| names != "none");
    let is_later = has_random_faults && anomaly.span_s.is_some_and(|[from_s, _]| from_s > end_s);
    if is_later { None } else { ScenarioFile::parse("", request.load.scenario_text.as_ref()?).ok() }
}

/// Steps have one workload: that of the anomaly, or for a crash each of the last phase. `parts` gets the faults of its phase.
fn drafts(run: &FailingRun, anomaly: &Anomaly, parts: impl Fn(&Results) -> Vec<Vec<Step>>) -> Vec<Draft> {
    let all = &run.results.workloads;
    let has_anomaly =
        |workload: &&WorkloadResult| workload.checks.iter().any(|check| check.anomalies.contains(anomaly));
    let last_phase = all.iter().map(|workload| workload.phase).max();
    let suspects: Vec<&WorkloadResult> = match all.iter().find(has_anomaly) {
        Some(workload) => vec![workload],
        None => all.iter().filter(|workload| Some(workload.phase) == last_phase).collect(),
    };
    let mut drafts = Vec::new();
    for workload in suspects {
        let mut request = run.plan.request.clone();
        let mut faults = run.results.faults.clone();
        request.load.activities = mixed_activities(&request, &run.results);
        if all.len() > 1 {
            request.load.workload = Some(workload.name.clone());
            request.load.rate = Rate::new(workload.rate_per_s.max(1));
            faults.retain(|fault| fault.phase == workload.phase.max(1));
        }
        // Every record has a rate.
        if followed_file(run, anomaly).is_some_and(|file| !file.has_load()) {
            request.load.rate = None;
        }
        let parts = parts(&Results { faults, run: run.results.run.clone(), ..Results::default() });
        let parts = parts.into_iter().filter(|steps| !steps.is_empty());
        drafts.extend(parts.map(|steps| Draft::new(&request, steps, &run.results)));
    }
    drafts
}

/// The value of `--activities` that names those beside the load of a run. Without the flag, a run has had the user's own.
pub(super) fn mixed_activities(request: &Request, results: &Results) -> Option<String> {
    let checks = results.checks.iter().filter(|check| check.name == ACTIVITIES);
    let tried: Vec<&str> = checks.flat_map(|check| check.counts.keys()).map(String::as_str).collect();
    if request.has_steps() || tried.is_empty() {
        request.load.activities.clone()
    } else {
        Some(tried.join(","))
    }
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
fn of_episodes(episodes: &[Episode], trail: &[Executed], span_s: [f64; 2]) -> Vec<Vec<Step>> {
    let [first, last] = episodes_at(span_s, trail, episodes);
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
fn of_faults(results: &Results, run: &FailingRun, [from_s, to_s]: [f64; 2]) -> Vec<Vec<Step>> {
    let begun: Vec<&FaultResult> =
        results.faults.iter().filter(|fault| fault.is_proved() && fault.start_s <= to_s).collect();
    let mut during = begun.clone();
    during.retain(|fault| fault.end_s.is_none_or(|end_s| end_s + AFTERMATH_S >= from_s));
    during.truncate(FAULTS_MAX);
    let last = &begun[begun.len().saturating_sub(FAULTS_MAX)..];
    let single = if during.is_empty() { last } else { &during }.chunks(1).rev().take(SINGLE_FAULTS);
    let steps_of = |faults: &[&FaultResult]| {
        let faults = faults.iter().copied().cloned().collect();
        steps::of_run(
            &Results { faults, run: results.run.clone(), ..Results::default() },
            &run.plan.file,
            false,
        )
    };
    [&[][..]].into_iter().chain(single).chain([&during[..], last]).map(steps_of).collect()
}
