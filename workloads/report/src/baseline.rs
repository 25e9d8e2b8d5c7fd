//! Check whether a run had worse availability or latency than earlier runs, within a stated tolerance.
//!
//! Two runs of the same program also differ, because of the faults that the seed draws and of other load on the
//! machine. So a run is compared with the spread of several baseline runs, and with the speed of the machine itself. A
//! difference that may be chance is undecided, never an anomaly.
//!
//! - Latency is the geometric mean of each function's median.
//! - The share of unserved operations must exceed the worst baseline run by more than the spread, and by 5 percentage points.
//! - The share of a function's calls that succeeded must be less than half of that in every baseline run.
//! - Every fault of a family must take longer to recover from than all in the baseline.

use super::spread::{Judgement, Level, chance_limit};
use judge::{Anomaly, Check, Conclusion, Counts, Impact, Results};
use std::collections::BTreeMap;
use std::slice;

/// Name of the check.
pub(crate) const CHECK: &str = "baseline";
/// Number of baseline runs from which their spread can be estimated.
const RUNS_MIN: usize = 3;
/// Allowed difference between runs in the share of operations not served, in percentage points, if their spread is
/// smaller...
const POINTS_MIN: f64 = 5.0;
/// ...and if their spread is unknown.
const POINTS_UNKNOWN: f64 = 25.0;
/// Minimum number of operations for a function's median time to be compared.
const OPERATIONS_MIN: u64 = 30;
/// If the machine is slower than in the baseline by more than this factor, the comparison is undecided.
const MACHINE_MAX: f64 = 1.5;
/// Differences between fault times up to this many seconds are ignored.
const SLACK_S: f64 = 0.25;

/// Allowed difference between a run and its baseline.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Tolerance {
    /// Allowed relative increase of times.
    pub share: f64,
}

/// The first setting that makes the two runs incomparable, as text; `None` if they are comparable.
pub fn differs(of: &Results, baseline: &Results) -> Option<String> {
    let (run, base) = (&of.run, &baseline.run);
    let system = |text: &str| text.split(' ').next().unwrap_or_default().to_string();
    let workloads = |results: &Results| -> Vec<String> {
        results.workloads.iter().map(|workload| workload.name.clone()).collect()
    };
    let pairs = [
        ("system", system(&run.system), system(&base.system)),
        ("cluster", run.cluster.clone(), base.cluster.clone()),
        ("nodes", of.nodes.len().to_string(), baseline.nodes.len().to_string()),
        ("workloads", workloads(of).join(","), workloads(baseline).join(",")),
        ("rate", run.rate_per_s.to_string(), base.rate_per_s.to_string()),
        ("concurrency", run.concurrency.to_string(), base.concurrency.to_string()),
        ("faults", run.faults.join(","), base.faults.join(",")),
    ];
    let different = pairs.into_iter().find(|(_, ours, theirs)| ours != theirs);
    different.map(|(what, ours, theirs)| format!("{what}: `{ours}` here, `{theirs}` there"))
}

/// Compares a run with one earlier run. [`compare_all`] can decide more cases, as it knows the spread of several runs.
pub fn compare(of: &Results, baseline: &Results, tolerance: Tolerance) -> Check {
    compare_all(of, slice::from_ref(baseline), tolerance)
}

/// Compares operation times, the served share, and the outage and recovery time of each kind of fault with those of
/// earlier runs.
pub fn compare_all(of: &Results, baselines: &[Results], tolerance: Tolerance) -> Check {
    let mut check = Check { name: CHECK.into(), ..Check::default() };
    check.decided_by =
        format!("within {:.0} % of {} baseline run(s)", tolerance.share * 100.0, baselines.len());
    if baselines.len() < RUNS_MIN {
        check.decided_by +=
            &format!("; shares of served operations are compared only with {RUNS_MIN} or more");
    }
    check.verdict = Conclusion::Unknown;
    if let Some(difference) = baselines.iter().find_map(|baseline| differs(of, baseline)) {
        check.reasons.push(format!("the runs cannot be compared: {difference}"));
        return check;
    }
    let machine = machine(of, baselines);
    let mut compared = 0;
    let findings = [slower(of, baselines, machine, tolerance), less_available(of, baselines, machine)];
    let others =
        more_errors(of, baselines, machine).into_iter().chain(faults(of, baselines, machine, tolerance));
    for finding in findings.into_iter().flatten().chain(others) {
        compared += 1;
        match finding {
            Judgement::Alike => {}
            Judgement::Undecided(why) => check.reasons.push(format!("undecided: {why}")),
            Judgement::Worse(kind, sentence) => {
                check.anomalies.push(Anomaly { kind: kind.into(), sentence, ..Anomaly::default() });
            }
        }
    }
    check.counts.insert("compared".into(), compared);
    if compared == 0 {
        check.reasons.push("the baseline has nothing to compare with".into());
    }
    check.verdict = match (check.anomalies.is_empty(), check.reasons.is_empty()) {
        (false, _) => Conclusion::Anomaly,
        (true, false) => Conclusion::Unknown,
        (true, true) => Conclusion::Valid,
    };
    check
}

/// Factor by which the machine was slower than in the baselines; `None` if a run did not measure it.
fn machine(of: &Results, baselines: &[Results]) -> Option<f64> {
    let theirs: Option<Vec<f64>> = baselines.iter().map(|baseline| baseline.run.yardstick_ms).collect();
    Some(of.run.yardstick_ms? / median(theirs?)?)
}

/// The finding if the machine's speed or the number of runs does not allow a decision.
fn undecided(what: &str, machine: Option<f64>, runs: usize) -> Judgement {
    let why = match machine {
        None => "a baseline run is of an older version, which did not measure the machine; make new ones"
            .to_owned(),
        Some(factor) if factor > MACHINE_MAX => {
            format!(
                "the machine itself was slower by a factor of {factor:.1}; run again when it has less to do"
            )
        }
        Some(_) if runs < 2 * RUNS_MIN => {
            format!(
                "runs of one program may differ as much; name more of them, as --baseline A,B,C (now {runs})"
            )
        }
        Some(_) => "the baseline runs differ among themselves as much".to_owned(),
    };
    Judgement::Undecided(format!("{what}, but {why}"))
}

/// Compares the median times of all functions as one number, their geometric mean. Dozens of separate comparisons would
/// fail by chance now and then.
fn slower(
    of: &Results,
    baselines: &[Results],
    machine: Option<f64>,
    tolerance: Tolerance,
) -> Option<Judgement> {
    let [punctual, all] = [true, false].map(|punctual| Medians::new(of, baselines, punctual));
    // On a busy machine few functions have enough punctual operations, and these all ran at the same moment.
    let Medians { ours, theirs, shared } =
        if 2 * punctual.shared.len() >= all.shared.len() { punctual } else { all };
    if shared.is_empty() {
        return None;
    }
    let level = |medians: &BTreeMap<String, f64>| {
        let sum: f64 = shared.iter().map(|f| medians[f].max(0.001).ln()).sum();
        sum / shared.len() as f64
    };
    let now = Level { ln_ms: level(&ours), ln_machine: of.run.yardstick_ms.map(f64::ln) };
    let before: Vec<Level> = baselines
        .iter()
        .zip(&theirs)
        .map(|(run, medians)| Level { ln_ms: level(medians), ln_machine: run.run.yardstick_ms.map(f64::ln) })
        .collect();
    let typical = median(before.iter().map(|level| level.ln_ms).collect())?;
    let (factor, excess) = ((now.ln_ms - typical).exp(), now.excess(&before));
    let most = 1.0 + tolerance.share;
    if factor <= most || excess.is_some_and(|excess| excess.exp() <= most) {
        return Some(Judgement::Alike);
    }
    let sentence = format!(
        "operations took {factor:.2} times as long: {:.1} ms, in the baseline {:.1} ms",
        now.ln_ms.exp(),
        typical.exp()
    );
    let surely = machine.is_some_and(|machine| machine <= MACHINE_MAX)
        && excess.is_some_and(|excess| excess > chance_limit(&before));
    Some(if surely {
        Judgement::Worse("slower", sentence)
    } else {
        undecided(&sentence, machine, baselines.len())
    })
}

/// Median service times of a run and its baselines.
struct Medians {
    ours: BTreeMap<String, f64>,
    theirs: Vec<BTreeMap<String, f64>>,
    /// Functions that all runs have.
    shared: Vec<String>,
}

impl Medians {
    fn new(of: &Results, baselines: &[Results], punctual: bool) -> Medians {
        let ours = medians(of, punctual);
        let theirs: Vec<BTreeMap<String, f64>> =
            baselines.iter().map(|baseline| medians(baseline, punctual)).collect();
        let is_shared = |f: &&String| theirs.iter().all(|medians| medians.contains_key(*f));
        let shared = ours.keys().filter(is_shared).cloned().collect();
        Medians { ours, theirs, shared }
    }
}

/// Median service times in ms, by workload and function; with `punctual`, only of operations that were sent when they
/// were due. How many were not follows from the faults of the run.
fn medians(results: &Results, punctual: bool) -> BTreeMap<String, f64> {
    let all = results.workloads.iter().flat_map(|workload| {
        let times = if punctual { &workload.punctual } else { &workload.service };
        let often = times.iter().filter(|(_, times)| times.count >= OPERATIONS_MIN);
        often.map(|(f, times)| (format!("{} {f}", workload.name), times.p50_ms))
    });
    all.collect()
}

fn less_available(of: &Results, baselines: &[Results], machine: Option<f64>) -> Option<Judgement> {
    let lost = |results: &Results| results.availability.share().map(|share| (1.0 - share) * 100.0);
    let ours = lost(of)?;
    let theirs: Vec<f64> = baselines.iter().map(lost).collect::<Option<_>>()?;
    let least = theirs.iter().copied().fold(f64::INFINITY, f64::min);
    let most = theirs.iter().copied().fold(0.0, f64::max);
    let known = theirs.len() >= RUNS_MIN;
    let spread = if known { (most - least).max(POINTS_MIN) } else { POINTS_UNKNOWN };
    // Whether a fault hits the leader is chance, so a few faults may cost one run much more than another.
    if ours <= (most + spread).max(POINTS_MIN + by_chance(of, baselines)) {
        return Some(Judgement::Alike);
    }
    let sentence = format!("the share not served was {ours:.1} %, in the baseline {least:.1} to {most:.1} %");
    Some(if known && machine.is_some_and(|machine| machine <= MACHINE_MAX) {
        Judgement::Worse("less-available", sentence)
    } else {
        undecided(&sentence, machine, baselines.len())
    })
}

/// Finds functions that succeeded less than half as often as in every baseline run, beyond the loss of the whole run. The
/// share that was not served hides that for a rare function.
fn more_errors(of: &Results, baselines: &[Results], machine: Option<f64>) -> Vec<Judgement> {
    let served = |results: &Results| results.availability.share().unwrap_or(1.0);
    let share = |counts: &Counts| counts.ok as f64 / counts.total().max(1) as f64;
    let functions = of.workloads.iter().enumerate().flat_map(|(at, workload)| {
        workload.counts.iter().map(move |(f, counts)| (at, &workload.name, f, counts))
    });
    let findings = functions.filter_map(|(at, workload, f, counts)| {
        let before = baselines.iter().map(|baseline| {
            let ok = baseline.workloads.get(at).and_then(|theirs| theirs.counts.get(f)).map_or(0.0, share);
            (ok * (served(of) / served(baseline)).min(1.0), ok)
        });
        let (expected, least) = before.min_by(|one, other| one.0.total_cmp(&other.0))?;
        if expected * (counts.total() as f64) < OPERATIONS_MIN as f64 || share(counts) >= expected / 2.0 {
            return None;
        }
        let (ours, theirs) = (100.0 * share(counts), 100.0 * least);
        let sentence = format!("{ours:.1} % of `{f}` in {workload} succeeded, in the baseline {theirs:.1} %");
        Some(if baselines.len() >= RUNS_MIN && machine.is_some_and(|machine| machine <= MACHINE_MAX) {
            Judgement::Worse("more-errors", sentence)
        } else {
            undecided(&sentence, machine, baselines.len())
        })
    });
    findings.collect()
}

/// Percentage of a run's operations that are not served if each of its faults is as bad as the worst one of its kind in the
/// baseline. Worse faults are found by [`faults`].
fn by_chance(of: &Results, baselines: &[Results]) -> f64 {
    let cost = |results: &Results, impact: &Impact| {
        let per_s = results.availability.due as f64 / results.run.time_limit_s.max(1.0);
        let unserved = impact.during.due.saturating_sub(impact.during.served) as f64;
        unserved + per_s * impact.recovery_s.unwrap_or(impact.outage_s)
    };
    let mut worst: BTreeMap<&str, f64> = BTreeMap::new();
    for baseline in baselines {
        for (f, impacts) in by_kind(baseline) {
            let most = worst.entry(f).or_default();
            *most = impacts.iter().map(|impact| cost(baseline, impact)).fold(*most, f64::max);
        }
    }
    let unserved: f64 = of.faults.iter().filter_map(|fault| worst.get(&fault.f[..])).sum();
    100.0 * unserved / of.availability.due.max(1) as f64
}

/// Compares the times of each kind of fault. A kind is worse only if all its faults took longer than every earlier one,
/// and if that cannot be chance.
fn faults(of: &Results, baselines: &[Results], machine: Option<f64>, tolerance: Tolerance) -> Vec<Judgement> {
    let mut before: BTreeMap<&str, Vec<Impact>> = BTreeMap::new();
    for (f, impacts) in baselines.iter().flat_map(by_kind) {
        before.entry(f).or_default().extend(impacts);
    }
    let outage = |impact: &Impact| Some(impact.outage_s);
    let recovery = |impact: &Impact| impact.recovery_s;
    type Time<'a> = &'a dyn Fn(&Impact) -> Option<f64>;
    let times: [(&str, &str, Time<'_>); 2] =
        [("longer-outage", "outage", &outage), ("slower-recovery", "recovery", &recovery)];
    let mut findings = Vec::new();
    for (f, now) in by_kind(of) {
        for (kind, what, time) in times {
            let ours: Vec<f64> = now.iter().filter_map(time).collect();
            let theirs: Vec<f64> = before.get(f).into_iter().flatten().filter_map(time).collect();
            if ours.is_empty() || !Judgement::could_be_told(ours.len(), theirs.len()) {
                continue;
            }
            let shortest = ours.iter().copied().fold(f64::INFINITY, f64::min);
            let longest = theirs.iter().copied().fold(0.0, f64::max);
            let is_worse = shortest > longest * (1.0 + tolerance.share) + SLACK_S;
            let sentence = format!(
                "{f}: {what} of {shortest:.2} s or more in all {} faults, in the baseline {longest:.2} s at most",
                ours.len()
            );
            findings.push(match (is_worse, machine.is_some_and(|machine| machine <= MACHINE_MAX)) {
                (false, _) => Judgement::Alike,
                (true, true) => Judgement::Worse(kind, sentence),
                (true, false) => undecided(&sentence, machine, baselines.len()),
            });
        }
    }
    findings
}

/// Effect of one kind of fault on the service: medians over all its faults.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct FaultService {
    /// Longest time without a response to any client, in s.
    pub outage_s: Option<f64>,
    /// Time from the end of a fault until service had recovered, in s.
    pub recovery_s: Option<f64>,
}

/// [`FaultService`] of each kind of fault.
pub fn service_by_fault(results: &Results) -> BTreeMap<&str, FaultService> {
    let medians = |impacts: &[Impact]| FaultService {
        outage_s: median(impacts.iter().map(|impact| impact.outage_s).collect()),
        recovery_s: median(impacts.iter().filter_map(|impact| impact.recovery_s).collect()),
    };
    by_kind(results).into_iter().map(|(f, impacts)| (f, medians(&impacts))).collect()
}

fn by_kind(results: &Results) -> BTreeMap<&str, Vec<Impact>> {
    let mut all: BTreeMap<&str, Vec<Impact>> = BTreeMap::new();
    for fault in &results.faults {
        all.entry(&fault.f).or_default().extend(fault.impact);
    }
    all
}

fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied()
}

#[cfg(test)]
mod tests;
