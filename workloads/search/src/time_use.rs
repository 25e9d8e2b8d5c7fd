//! Where the time of a search has gone, in sum and for each of its first runs.

use crate::episode_run::EpisodeRun;
use evidence::steps::Reach;
use judge::{Conclusion, FaultResult};
use run::request::Request;
use run::runner::may_be_secret;
use run::trial::Trial;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

const RUNS_MAX: usize = 200;

/// Real time in s. Runs side by side each count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct TimeUse {
    pub(super) starts_s: f64,
    /// Under faults, or in the steps of a situation.
    pub(super) faults_s: f64,
    /// Calm load, waits for events that did not come, healing and final reads.
    pub(super) waits_s: f64,
    pub(super) checks_s: f64,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct TimeAccount {
    #[serde(flatten)]
    pub(super) sum: TimeUse,
    pub(super) runs: Vec<RunRow>,
    /// The cost of the rounds of each family: their CPU time if `counts_cpu`, and else their real time.
    pub(super) families_s: BTreeMap<String, f64>,
    pub(super) counts_cpu: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct RunRow {
    /// Relative to the folder of the search. Most are removed.
    pub(super) folder: PathBuf,
    pub(super) kind: String,
    pub(super) workload: String,
    pub(super) settings: Vec<String>,
    pub(super) faults: usize,
    pub(super) verdict: Conclusion,
    #[serde(flatten)]
    pub(super) spent: TimeUse,
}

impl TimeUse {
    fn of(Trial { results, took, start_up, .. }: &Trial, episodes: &[EpisodeRun]) -> TimeUse {
        let starts_s = start_up.as_secs_f64();
        let served_s = took.as_secs_f64() - starts_s;
        let checks = results.workloads.iter().flat_map(|workload| &workload.checks).chain(&results.checks);
        let checks_s = served_s.min(checks.map(|check| check.elapsed_ms).sum::<u64>() as f64 / 1e3);
        let steps = episodes.iter().flat_map(|episode| &episode.played);
        let steps_s: f64 =
            steps.filter(|(_, result)| *result != Reach::Skipped).map(|(took_s, _)| took_s).sum();
        let mut faults_s = if episodes.is_empty() { covered_s(&results.faults) } else { steps_s };
        if results.is_virtual() {
            faults_s *= (served_s - checks_s) / results.run.duration_s.max(faults_s).max(f64::EPSILON);
        }
        let faults_s = faults_s.min(served_s - checks_s);
        TimeUse { starts_s, faults_s, waits_s: served_s - checks_s - faults_s, checks_s }
    }

    fn add(&mut self, other: TimeUse) {
        self.starts_s += other.starts_s;
        self.faults_s += other.faults_s;
        self.waits_s += other.waits_s;
        self.checks_s += other.checks_s;
    }

    pub(super) fn parts(self) -> [(&'static str, f64); 4] {
        [
            ("starts", self.starts_s),
            ("faults", self.faults_s),
            ("waits", self.waits_s),
            ("checks", self.checks_s),
        ]
    }

    /// Empty if there was no run.
    pub(super) fn shares(self) -> String {
        let all_s: f64 = self.parts().iter().map(|(_, part_s)| part_s).sum();
        let shares = self.parts().map(|(name, part_s)| format!("{:.0} % {name}", 100.0 * part_s / all_s));
        if all_s > 0.0 {
            format!("{}, of {all_s:.0} s in all runs", shares.join(", "))
        } else {
            String::new()
        }
    }
}

/// The time in s during which at least one of the faults was in force.
fn covered_s(faults: &[FaultResult]) -> f64 {
    let proved = faults.iter().filter(|fault| fault.is_proved());
    let mut spans: Vec<[f64; 2]> = proved.filter_map(|fault| Some([fault.start_s, fault.end_s?])).collect();
    spans.sort_by(|one, other| one[0].total_cmp(&other[0]));
    let mut sum_s = 0.0;
    let mut until_s = 0.0;
    for [start_s, end_s] in spans {
        sum_s += (end_s - start_s.max(until_s)).max(0.0);
        until_s = end_s.max(until_s);
    }
    sum_s
}

impl TimeAccount {
    /// Adds a run whose folder still exists.
    pub(super) fn add_run(&mut self, kind: &str, request: &Request, trial: &Trial, folder: &Path) {
        let spent = TimeUse::of(trial, &EpisodeRun::all(request, folder));
        self.sum.add(spent);
        let results = &trial.results;
        let settings = request.store.env.iter().filter(|(name, value)| !may_be_secret(name, value));
        self.runs.push(RunRow {
            folder: folder.file_name().unwrap_or_default().into(),
            kind: kind.to_owned(),
            workload: request.workload().to_owned(),
            settings: settings.map(|(name, value)| format!("{name}={value}")).collect(),
            faults: results.faults.iter().filter(|fault| fault.is_proved()).count(),
            verdict: results.verdict,
            spent,
        });
        self.runs.truncate(RUNS_MAX);
    }

    /// Adds the account of a worker, whose folder is `below` this one's.
    pub(super) fn adopt(&mut self, other: TimeAccount, below: &Path) {
        self.sum.add(other.sum);
        self.counts_cpu |= other.counts_cpu;
        for (family, spent_s) in other.families_s {
            *self.families_s.entry(family).or_default() += spent_s;
        }
        self.runs.extend(other.runs.into_iter().map(|run| RunRow { folder: below.join(&run.folder), ..run }));
        self.runs.truncate(RUNS_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::Check;
    use serde_json::json;
    use std::time::Duration;

    #[test]
    fn overlapping_faults_count_once_and_the_rest_is_waiting() {
        let mut results = judge::Results::default();
        for [start_s, end_s] in [[6.0, 9.0], [5.0, 8.0], [7.0, 7.5], [12.0, 13.0]] {
            results.faults.push(FaultResult {
                start_s,
                end_s: Some(end_s),
                proof: json!("dead"),
                ..FaultResult::default()
            });
        }
        results.checks.push(Check { elapsed_ms: 1000, ..Check::default() });
        let trial = Trial {
            has_unconfirmed_anomaly: false,
            results,
            took: Duration::from_secs(20),
            start_up: Duration::from_secs(4),
            cpu: Duration::ZERO,
        };
        assert_eq!(
            TimeUse::of(&trial, &[]).shares(),
            "20 % starts, 25 % faults, 50 % waits, 5 % checks, of 20 s in all runs"
        );
    }
}
