//! The results of a search, as stored in its `results.json`. Their size does not grow with the number of rounds.

use super::accepted::Accepted;
use super::cells::{CellMap, StoredTour};
use super::coverage::{Coverage, add};
use super::earlier::Earlier;
use super::finding::Finding;
use super::required::Required;
use super::time_use::TimeAccount;
use super::topics::Topic;
use judge::{Conclusion, Results};
use run::code_reach::Summary;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::{Path, PathBuf};
use std::{fs, io};

const VERSION: u32 = 1;
const FINDINGS_APART_MAX: usize = 40;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Outcome {
    v: u32,
    pub verdict: Conclusion,
    /// Why the verdict is not `valid`, one sentence each.
    pub(super) reasons: Vec<String>,
    /// Those of the reasons that do not follow from other fields. Early releases did not tell them apart.
    #[serde(default)]
    doubts: Option<Vec<String>>,
    /// The one of the doubts that says which promised faults the hosts cannot inject.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) unmet_promise: Option<String>,
    /// Repeats the search.
    pub(super) command: String,
    pub seed: u64,
    /// The store, and the start of its first run, as in the results of a run. Empty if the store never served.
    #[serde(default)]
    pub system: String,
    #[serde(default)]
    pub started: String,
    pub duration_s: f64,
    pub(super) findings: Vec<Finding>,
    /// The findings of earlier searches.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) earlier: Vec<Earlier>,
    #[serde(default)]
    pub(super) accepted: Accepted,
    /// The folder of the search and the name of the program, if each new finding is written at once.
    #[serde(skip)]
    early: Option<(PathBuf, String)>,
    pub coverage: Coverage,
    #[serde(default)]
    pub(super) named: Required,
    #[serde(default)]
    pub(super) cells: CellMap,
    #[serde(default, skip_serializing)]
    tour: StoredTour,
    /// A program's election and the causes of its messages, as a sentence.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) learnt: String,
    /// The code that never ran.
    #[serde(default, skip_serializing_if = "Summary::is_empty")]
    pub(super) reach: Summary,
    /// The time of the calm runs and the rounds, without that of shrinking.
    #[serde(default)]
    pub(super) time: TimeAccount,
    /// Whether no node was at the centre of the calm run's messages. The leaders that faults record are then only the busiest nodes.
    #[serde(skip)]
    pub(super) lacks_leader: bool,
    /// Whether the store has failed its probe of virtual time.
    #[serde(skip)]
    pub(super) needs_real_time: bool,
    /// The runs without a verdict, by the kind of their reason.
    pub(super) unknown: BTreeMap<String, Unknown>,
    /// The parts of a search that the store did not get, by the reason.
    pub(super) left_out: BTreeMap<String, Vec<String>>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Unknown {
    pub(super) runs: u64,
    /// Those of them that were the last run of their round.
    pub(super) rounds: u64,
    /// Of an example.
    pub(super) sentence: String,
    pub(super) folder: PathBuf,
}

impl Outcome {
    pub fn new(command: String, seed: u64) -> Outcome {
        Outcome { v: VERSION, command, seed, ..Outcome::default() }
    }

    pub fn read(folder: &Path) -> io::Result<Outcome> {
        let mut outcome: Outcome = serde_json::from_slice(&fs::read(folder.join(report::RESULTS))?)?;
        outcome.cells.add_tour(std::mem::take(&mut outcome.tour));
        match outcome.v {
            VERSION => Ok(outcome),
            other => {
                Err(io::Error::other(format!("version {other} of the format, this program knows {VERSION}")))
            }
        }
    }

    /// For each finding, the run that repeats exactly, or else the smallest one.
    pub fn clearest_runs(&self, folder: &Path) -> Vec<PathBuf> {
        self.findings
            .iter()
            .map(|finding| folder.join(finding.exact.as_ref().unwrap_or(&finding.smallest)))
            .collect()
    }

    /// Records that the search proves less than it should.
    pub fn doubt(&mut self, reason: impl Into<String>) {
        let reason = reason.into();
        self.doubts.get_or_insert_default().push(reason.clone());
        self.reasons.push(reason);
    }

    pub fn doubt_promise(&mut self, reason: String) {
        self.doubt(&reason);
        self.unmet_promise = Some(reason);
    }

    /// Adds a round with a verdict that has just ended. Returns whether it has the first anomaly of its kind.
    pub(super) fn add_round(&mut self, results: &Results, run: &Path, kind: &str) -> bool {
        self.add_round_at(results, run, kind, None)
    }

    /// The same for a round of cells, whose anomaly came in this situation. Only kills, pauses and cuts must reach a store in the short
    /// time of a cell.
    pub(super) fn add_round_of_cells(
        &mut self,
        results: &Results,
        run: &Path,
        cell: Option<String>,
        is_wound_up: bool,
    ) -> bool {
        let earlier = self.coverage.misses.clone();
        let is_first = self.add_round_at(results, run, Topic::Core.kind(), cell);
        let must_reach = |family: &str| !is_wound_up && ["kill", "pause", "partition"].contains(&family);
        self.coverage.misses.retain(|family, _| earlier.contains_key(family) || must_reach(family));
        is_first
    }

    pub(super) fn add_round_at(
        &mut self,
        results: &Results,
        run: &Path,
        kind: &str,
        cell: Option<String>,
    ) -> bool {
        self.coverage.add_round(results, self.duration_s);
        if !self.lacks_leader {
            let leaders: Vec<&str> =
                results.faults.iter().filter_map(|fault| fault.value["leader"].as_str()).collect();
            self.coverage.leader_changes +=
                leaders.array_windows().filter(|[one, next]| one != next).count() as u64;
        }
        add(&mut self.coverage.kinds, [(kind.to_owned(), 1)]);
        let found_s = Some(self.duration_s);
        self.name_store(&results.run.system, &results.run.started);
        // A frequent bug shows in many cells, and each finding keeps a folder.
        let cell = cell.filter(|cell| {
            self.findings.len() < FINDINGS_APART_MAX
                || self.findings.iter().any(|other| other.cell.as_ref() == Some(cell))
        });
        Finding::of(results, name(run))
            .is_some_and(|finding| self.group(Finding { found_s, cell, ..finding }))
    }

    /// The same for a round that the time limit has ended. Its last faults may have had no time to reach the store, so their misses do
    /// not count. The first line lists their family as not tested, unless another round has tested it.
    pub(super) fn add_wound_up_round(&mut self, results: &Results, run: &Path, kind: &str) -> bool {
        let misses = self.coverage.misses.clone();
        let is_first = self.add_round(results, run, kind);
        self.coverage.misses = misses;
        is_first
    }

    /// Adds the anomaly of a calm run, if it has one. Returns whether it is the first of its kind.
    pub(super) fn add_finding(&mut self, results: &Results, run: &Path) -> bool {
        self.add_finding_at(results, run, None)
    }

    /// The same for any run that is no round. See [`Finding::found_s`].
    pub(super) fn add_finding_at(&mut self, results: &Results, run: &Path, found_s: Option<f64>) -> bool {
        self.name_store(&results.run.system, &results.run.started);
        Finding::of(results, name(run)).is_some_and(|finding| self.group(Finding { found_s, ..finding }))
    }

    fn name_store(&mut self, system: &str, started: &str) {
        if self.system.is_empty() {
            system.clone_into(&mut self.system);
            started.clone_into(&mut self.started);
        }
    }

    pub(super) fn group(&mut self, finding: Finding) -> bool {
        let is_crowded = self.findings.len() >= FINDINGS_APART_MAX;
        let stands_for = |earlier: &&mut Finding| {
            earlier.is_like(&finding) && (is_crowded || earlier.shares_activities(&finding))
        };
        if let Some(earlier) = self.findings.iter_mut().find(stands_for) {
            earlier.rounds += finding.rounds;
            return false;
        }
        let at = self.findings.partition_point(|earlier| earlier.novelty() <= finding.novelty());
        self.findings.insert(at, finding);
        self.write_early();
        true
    }

    /// Has the files for CI written at each new finding, so that a job that is killed keeps them.
    pub fn write_at_each_finding(&mut self, out: &Path, program: &str) {
        self.early = Some((out.to_owned(), program.to_owned()));
    }

    pub(super) fn write_early(&self) {
        let Some((out, program)) = &self.early else { return };
        let write = || {
            let mut copy: Outcome = serde_json::from_value(serde_json::to_value(self)?)?;
            copy.doubt("this was written before the search had ended");
            copy.conclude();
            copy.write(out, program)
        };
        if !self.findings.is_empty()
            && let Err(error) = write()
        {
            tracing::warn!(%error, "the early results are not written");
        }
    }

    /// The first finding that is not accepted.
    pub(super) fn failing_finding(&self) -> Option<&Finding> {
        self.findings.iter().find(|finding| !finding.is_accepted())
    }

    /// That of the verdict without the accepted findings.
    pub fn exit_code(&self) -> u8 {
        self.as_checks().verdict_for_gate().exit_code()
    }

    /// The families of the promise that no round has tested.
    pub(super) fn untested_families(&self) -> Vec<&str> {
        self.named.untested_families(&self.coverage)
    }

    pub(super) fn new_findings(&self) -> usize {
        self.findings.iter().filter(|finding| finding.is_new()).count()
    }

    /// Counts a run without a verdict. Returns whether it is the example of its reason.
    pub(super) fn add_unknown(&mut self, kind: &str, sentence: String, run: &Path, is_last: bool) -> bool {
        self.count(kind.to_owned(), Unknown { runs: 1, rounds: is_last.into(), sentence, folder: name(run) })
    }

    fn count(&mut self, kind: String, new: Unknown) -> bool {
        let known = match self.unknown.entry(kind) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                place.insert(new);
                return true;
            }
        };
        let is_example = known.rounds == 0 && new.rounds > 0;
        known.runs += new.runs;
        known.rounds += new.rounds;
        if is_example {
            known.sentence = new.sentence;
            known.folder = new.folder;
        }
        is_example
    }

    /// Adds the search of a worker, whose folder is `below` this one's.
    pub fn adopt(&mut self, other: Outcome, below: &Path) {
        self.name_store(&other.system, &other.started);
        let is_in_doubt = other.verdict != Conclusion::Valid && other.failing_finding().is_none();
        self.accepted.entries.extend(other.accepted.entries);
        self.earlier.extend(other.earlier);
        for finding in other.findings {
            self.group(Finding {
                first: below.join(&finding.first),
                smallest: below.join(&finding.smallest),
                exact: finding.exact.as_ref().map(|run| below.join(run)),
                ..finding
            });
        }
        for (kind, unknown) in other.unknown {
            self.count(kind, Unknown { folder: below.join(&unknown.folder), ..unknown });
        }
        // The other reasons follow from the sums: another worker may have given a fault its turn.
        let doubts = other.doubts.unwrap_or(other.reasons);
        if is_in_doubt && !doubts.is_empty() {
            self.doubt(format!("{}: {}", below.display(), doubts.join("; ")));
        }
        self.unmet_promise = self.unmet_promise.take().or(other.unmet_promise);
        self.coverage.add(other.coverage);
        self.named.add(other.named);
        self.cells.add(other.cells);
        if self.learnt.is_empty() {
            self.learnt = other.learnt;
        }
        if self.reach.is_empty() {
            self.reach = other.reach;
            self.reach.file = below.join(&self.reach.file);
        }
        self.time.adopt(other.time, below);
        self.left_out.extend(other.left_out);
        self.left_out.retain(|_, parts| {
            parts.retain(|name| !self.coverage.has(name));
            !parts.is_empty()
        });
    }

    /// Decides the verdict: `valid` needs a round, that every round was, a turn for each named fault and workload, and no
    /// family of faults that always missed.
    pub fn conclude(&mut self) {
        self.doubts.get_or_insert_default();
        for (family, seen) in &self.coverage.misses {
            if !self.coverage.faults.keys().any(|fault| fault.starts_with(family)) {
                self.reasons.push(format!("every fault of the kind {family} missed the store: {seen}"));
            }
        }
        for (kind, Unknown { rounds, sentence, .. }) in
            self.unknown.iter().filter(|(_, unknown)| unknown.rounds > 0)
        {
            self.reasons.push(format!("{rounds} of the rounds got no verdict ({kind}): {sentence}"));
        }
        if self.coverage.rounds > 0 {
            let lacks = self.named.doubts(&self.coverage);
            if let Some(flag) = self.cells.time_limit_needed()
                && lacks.len() > self.coverage.only_failed().count()
            {
                self.reasons.push(format!(
                    "the time ended before each part of the promise was tested once; that needs about {flag}"
                ));
            }
            self.reasons.extend(lacks);
        } else if self.reasons.is_empty() {
            // The time has ended before the retries. A longer search may fail in the same way, so the cause comes first.
            for (kind, Unknown { sentence, .. }) in &self.unknown {
                self.reasons.push(format!("a round got no verdict ({kind}): {sentence}"));
            }
            self.reasons.extend(self.coverage.only_failed().map(|(name, failed)| failed.doubt(name)));
            self.doubt("no round came to its end; raise --time-limit");
        }
        self.verdict = self.as_checks().verdict;
        if self.failing_finding().is_some() {
            self.reasons = self.bugs().iter().map(|bug| bug.finding.headline()).collect();
        }
    }
}

fn name(run: &Path) -> PathBuf {
    run.file_name().unwrap_or_default().into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Anomaly, Check, Fact, FaultResult, Results};
    use serde_json::json;

    #[test]
    fn valid_needs_rounds_and_a_verdict_for_each() {
        for (rounds, is_last, verdict) in
            [(0, false, Conclusion::Unknown), (9, false, Conclusion::Valid), (9, true, Conclusion::Unknown)]
        {
            let mut outcome = Outcome::default();
            outcome.coverage.rounds = rounds;
            outcome.add_unknown("hardly-served", String::new(), Path::new("round-1"), is_last);
            outcome.conclude();
            assert_eq!(outcome.verdict, verdict, "{outcome:?}");
        }
    }

    #[test]
    fn search_without_time_for_a_retry_names_the_cause_of_its_failure() {
        let mut outcome = Outcome::default();
        outcome.add_unknown("not-healed", "the backup is corrupt".into(), Path::new("round-1"), false);
        outcome.conclude();
        assert!(outcome.reasons[0].ends_with("the backup is corrupt"), "{outcome:?}");
    }

    #[test]
    fn miss_in_a_wound_up_round_is_no_doubt() {
        let mut results = Results::default();
        results.faults.push(FaultResult {
            value: json!({"fault": "cpu-one"}),
            proof: json!({"missed": "the node was idle"}),
            ..FaultResult::default()
        });
        let verdicts = [Outcome::add_round, Outcome::add_wound_up_round].map(|add| {
            let mut outcome = Outcome::default();
            add(&mut outcome, &results, Path::new("round"), "mixed");
            outcome.conclude();
            outcome.verdict
        });
        assert_eq!(verdicts, [Conclusion::Unknown, Conclusion::Valid]);
    }

    #[test]
    fn findings_of_one_kind_are_grouped() {
        let mut outcome = Outcome::default();
        let are_new = ["crash", "stale-read", "crash"].map(|kind| {
            let anomalies = vec![Anomaly { kind: kind.into(), ..Anomaly::default() }];
            let results =
                Results { checks: vec![Check { anomalies, ..Check::default() }], ..Results::default() };
            outcome.add_finding(&results, Path::new("round"))
        });
        assert_eq!(are_new, [true, true, false]);
        assert_eq!(outcome.findings[0].rounds, 2);
    }

    #[test]
    fn findings_of_different_cells_stay_apart() {
        let mut outcome = Outcome::default();
        let are_kept = ["a write", "an election", "a write"].map(|cell| {
            let anomalies = vec![Anomaly { kind: "lost-write".into(), ..Anomaly::default() }];
            let results =
                Results { checks: vec![Check { anomalies, ..Check::default() }], ..Results::default() };
            outcome.add_round_of_cells(&results, Path::new("round"), Some(cell.to_owned()), false)
        });
        assert_eq!(are_kept, [true, true, false]);
    }

    #[test]
    fn finding_is_not_hidden_by_one_that_resembles_a_catalogued_bug() {
        let mut outcome = Outcome::default();
        let are_kept = [Some("store/a"), None, Some("store/b"), Some("store/a")].map(|similar| {
            let anomalies = vec![Anomaly { kind: "stale-read".into(), ..Anomaly::default() }];
            let results =
                Results { checks: vec![Check { anomalies, ..Check::default() }], ..Results::default() };
            let facts = similar.map(|name| Fact::Similar { name: name.into() }).into_iter().collect();
            outcome.add_finding(&Results { facts, ..results }, Path::new("round"))
        });
        assert_eq!(are_kept, [true, true, true, false]);
    }

    #[test]
    fn named_faults_and_workloads_need_a_turn_on_some_worker() {
        let worker = |fault: &str, workload: &str| {
            let mut outcome = Outcome::default();
            for family in ["kill", "pause"] {
                outcome
                    .named
                    .faults
                    .insert(family.into(), [format!("{family}-one"), format!("{family}-all")].into());
            }
            outcome.named.workloads = ["bank".into(), "lock".into()].into();
            outcome.coverage.rounds = 1;
            outcome.coverage.faults.insert(fault.into(), 1);
            outcome.coverage.workloads.insert(workload.into(), 1);
            outcome.conclude();
            assert_eq!(outcome.verdict, Conclusion::Unknown);
            outcome
        };
        for (fault, workload, reason) in [
            ("pause-all", "lock", ""),
            ("kill-all", "lock", "the fault pause"),
            ("pause-one", "bank", "the workload lock"),
        ] {
            let mut all = Outcome::default();
            all.adopt(worker("kill-one", "bank"), Path::new("worker-1"));
            all.adopt(worker(fault, workload), Path::new("worker-2"));
            all.conclude();
            assert_eq!(all.verdict == Conclusion::Valid, reason.is_empty(), "{all:?}");
            assert!(all.reasons.concat().starts_with(reason), "{all:?}");
        }
    }
}
