//! The results of a run, as stored in `results.json`.

use super::availability::{Availability, Impact};
use super::doubt::{Doubt, DoubtKind};
use super::entry::Acceptance;
use super::fact::Fact;
use super::latency::Percentiles;
use checker::Symptom;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Version of the format of `results.json`.
pub const VERSION: u32 = 1;
/// The `cluster` of a run with `--virtual-time`.
const VIRTUAL: &str = "virtual time";

/// The verdict of a run, a workload or a check. Several verdicts combine to the worst of them.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    strum::Display,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "kebab-case")]
pub enum Conclusion {
    /// Every guarantee that was checked held.
    #[default]
    Valid,
    /// The checks could not decide, or the run proves too little.
    Unknown,
    /// The store violated a guarantee.
    Anomaly,
}

impl Conclusion {
    /// The process's exit status.
    pub fn exit_code(self) -> u8 {
        match self {
            Conclusion::Valid => 0,
            Conclusion::Anomaly => 1,
            Conclusion::Unknown => 3,
        }
    }
}

/// The results of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Results {
    /// Version of the format: [`VERSION`].
    pub v: u32,
    /// The worst verdict of all workloads and checks.
    pub verdict: Conclusion,
    /// Why the verdict is not `valid`, one sentence per reason.
    pub reasons: Vec<String>,
    /// The reasons that are due to the run and not to the store, with their kinds.
    #[serde(default)]
    pub doubts: Vec<Doubt>,
    /// The configuration of the run.
    pub run: Run,
    /// Results per workload.
    pub workloads: Vec<WorkloadResult>,
    /// Checks of the run as a whole.
    #[serde(default)]
    pub checks: Vec<Check>,
    /// Availability of the store over the whole run, with and without active faults.
    #[serde(default)]
    pub availability: Availability,
    /// The faults, in order.
    pub faults: Vec<FaultResult>,
    /// Remarks on the run, such as faults that are unavailable on this machine, and why.
    #[serde(default)]
    pub notes: Vec<String>,
    /// Parts that the verdict does not cover: the system is known to fail there, or a model replaces their checks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
    /// The members.
    pub nodes: Vec<NodeResult>,
    /// Facts about the run, for programs. The words of `notes` and `reasons` may change.
    #[serde(default)]
    pub facts: Vec<Fact>,
}

/// The configuration of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Run {
    /// Command that repeats the run.
    pub command: String,
    /// Start time, RFC 3339 with milliseconds. All times in s count from it.
    pub started: String,
    /// Duration of the whole run, in s.
    pub duration_s: f64,
    /// Seed of all random choices.
    pub seed: u64,
    /// The system under test, with its version.
    pub system: String,
    /// How clients reached the members: `netns`, `local`, or `endpoints`.
    pub cluster: String,
    /// Requested faults.
    pub faults: Vec<String>,
    /// Operations per second of all workloads of a phase together.
    pub rate_per_s: u64,
    /// Client processes per workload.
    pub concurrency: usize,
    /// Time under load of all phases together, in s.
    pub time_limit_s: f64,
    /// Median time, in ms, of a fixed piece of work that does not use the store, measured during the run. It tells a
    /// slow machine from a slow store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub yardstick_ms: Option<f64>,
}

/// Results of one workload.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct WorkloadResult {
    /// Name of the workload.
    pub name: String,
    /// Phase in which the workload ran, counted from 1. Workloads of one phase run at the same time.
    #[serde(default)]
    pub phase: usize,
    /// File with the history, relative to the run's folder.
    pub history: PathBuf,
    /// The workload's share of the rate, in operations per second.
    pub rate_per_s: u64,
    /// Operations that were due but never sent because all client processes were busy.
    pub not_begun: u64,
    /// The worst verdict of the workload's checks.
    pub verdict: Conclusion,
    /// Results per check.
    pub checks: Vec<Check>,
    /// Number of operations by outcome, per function.
    pub counts: BTreeMap<String, Counts>,
    /// Number of errors per kind.
    pub errors: BTreeMap<String, u64>,
    /// Time from sending to the response of operations that ended in `ok`, per function.
    pub service: BTreeMap<String, Percentiles>,
    /// The same for operations that were sent when they were due. The others waited for a free process, for example in an
    /// outage, and were then sent all at once, which made them slow.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub punctual: BTreeMap<String, Percentiles>,
    /// Time from the due time to a success or a timeout, all functions together.
    pub response: Percentiles,
}

/// Number of operations by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Counts {
    /// Operations that took effect.
    pub ok: u64,
    /// Operations that had no effect.
    pub fail: u64,
    /// Operations with an unknown outcome, such as timeouts.
    pub info: u64,
}

impl Counts {
    /// Number of operations of all outcomes.
    pub fn total(self) -> u64 {
        self.ok + self.fail + self.info
    }

    /// The sum of both.
    #[must_use]
    pub fn plus(self, other: Counts) -> Counts {
        Counts { ok: self.ok + other.ok, fail: self.fail + other.fail, info: self.info + other.info }
    }
}

/// The result of one check.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Check {
    /// Name of the check.
    pub name: String,
    /// Verdict of the check.
    pub verdict: Conclusion,
    /// Method that decided the verdict.
    #[serde(default)]
    pub decided_by: String,
    /// Why the check could not decide.
    #[serde(default)]
    pub reasons: Vec<String>,
    /// The anomalies that the check found.
    #[serde(default)]
    pub anomalies: Vec<Anomaly>,
    /// Amounts of checked data, such as numbers of operations.
    #[serde(default)]
    pub counts: BTreeMap<String, u64>,
    /// Duration of the check, in ms.
    #[serde(default)]
    pub elapsed_ms: u64,
}

/// Begins the name of the count of acknowledged writes that one node lacks. The name of the node follows.
pub const LACKING_ON: &str = "lacking on ";

/// Far below the time limit of a check.
const QUICK_MS: u64 = 5000;

impl Check {
    /// Whether it has seen too little. A check that has run out of time would not profit from more.
    pub fn lacks_evidence(&self) -> bool {
        self.verdict == Conclusion::Unknown && self.elapsed_ms < QUICK_MS
    }

    /// The nodes that lack writes which are not known to be lost, each with their number.
    pub fn lacking(&self) -> impl Iterator<Item = (&str, u64)> {
        self.counts.iter().filter_map(|(name, count)| Some((name.strip_prefix(LACKING_ON)?, *count)))
    }

    /// When the first and the last of the lost or lacking writes were acknowledged, in s from the start of the run.
    pub fn loss_span_s(&self) -> Option<[f64; 2]> {
        let seconds = |name: &str| self.counts.get(name).map(|ms| *ms as f64 / 1e3);
        Some([seconds("lost from ms")?, seconds("lost until ms")?])
    }
}

/// A violated guarantee, with its evidence.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Anomaly {
    /// Kind of the anomaly.
    pub kind: String,
    /// For a register, what all answers of its key show, such as `stale-read` or `lost-write`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub symptom: Option<Symptom>,
    /// For a user's model, the rules that the history breaks.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub rules: BTreeSet<String>,
    /// For a broken assertion or agreement of the store, its name.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub assertion: String,
    /// The guarantee and the observation that violates it, in one sentence.
    pub sentence: String,
    /// The witness (the operations that prove the anomaly) as text.
    #[serde(default)]
    pub text: String,
    /// Drawing of the witness with a lane per process: a file relative to the run's folder.
    #[serde(default)]
    pub drawing: Option<PathBuf>,
    /// Indexes of the witness's operations in the workload's history, in order of invocation.
    #[serde(default)]
    pub operations: Vec<u32>,
    /// Time of the witness's first invocation and of its last response, in s from the start of the run.
    #[serde(default)]
    pub span_s: Option<[f64; 2]>,
    /// For a difference of states, the activities since the last comparison without one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub activities: Vec<String>,
    /// The entry of the user's `findings.toml` that accepts it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted: Option<Acceptance>,
}

/// The families whose faults can also take older writes.
pub const ERASING: [&str; 11] = [
    "kill", "kill-all", "stop", "vanish", "disk", "file", "memory", "syscall", "member", "upgrade", "delete",
];

/// A fault that was injected, from its effect to its end.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct FaultResult {
    /// Phase in which the fault was injected, counted from 1.
    pub phase: usize,
    /// Number of the fault in the plan.
    pub number: u64,
    /// Name of the fault.
    pub f: String,
    /// Targets and parameters of the fault.
    #[serde(default)]
    pub value: Value,
    /// When the fault had taken effect, in s from the start of the run.
    pub start_s: f64,
    /// When the fault was undone, in s from the start of the run; missing if it was not.
    #[serde(default)]
    pub end_s: Option<f64>,
    /// Evidence that the fault took effect.
    #[serde(default)]
    pub proof: Value,
    /// Errors while the fault was injected or undone.
    #[serde(default)]
    pub errors: Vec<String>,
    /// Effect of the fault on the service.
    #[serde(default)]
    pub impact: Option<Impact>,
}

impl FaultResult {
    /// Whether there is evidence that the fault took effect. Its undoing may have failed.
    pub fn is_proved(&self) -> bool {
        !self.proof.is_null() && self.miss().is_none()
    }

    /// The observation that the fault took effect without touching the store, and the remedy.
    pub fn miss(&self) -> Option<&str> {
        self.proof["missed"].as_str()
    }

    /// When the fault was caused, in s from the start of the run. Its proof took until `start_s`. Readers get this time, as in a witness.
    pub fn act_s(&self) -> f64 {
        self.start_s - self.proof["proved_after_ms"].as_f64().unwrap_or_default() / 1e3
    }
}

/// A member of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct NodeResult {
    /// Name of the member.
    pub name: String,
    /// URL at which clients reached the member.
    pub url: String,
    /// File with the member's log, relative to the run's folder; missing if the run did not start the member.
    #[serde(default)]
    pub log: Option<PathBuf>,
}

impl Anomaly {
    /// Less for a witness that is easier to follow.
    pub fn size(&self) -> usize {
        if self.operations.is_empty() { usize::MAX } else { self.operations.len() }
    }
}

impl Results {
    /// Adds a fact and its note, unless the results have it.
    pub fn state(&mut self, fact: Fact) {
        if !self.facts.contains(&fact) {
            self.notes.extend(fact.has_note().then(|| fact.to_string()));
            self.facts.push(fact);
        }
    }

    /// Whether the run is proved to repeat exactly, with the note that says so; `None` if it was executed once.
    pub fn exactness(&self) -> Option<(bool, String)> {
        self.facts.iter().find_map(|fact| match fact {
            Fact::Exactness { is_exact, .. } => Some((*is_exact, fact.to_string())),
            _ => None,
        })
    }

    pub fn tested_files(&self) -> impl Iterator<Item = &Path> {
        let files = self
            .facts
            .iter()
            .flat_map(|fact| if let Fact::Files { files } = fact { &files[..] } else { &[] });
        files.map(|(name, _)| Path::new(name))
    }

    /// Whether faults should have led to a failover, and none did.
    pub fn lacks_failover(&self) -> bool {
        self.facts.contains(&Fact::NoFailover)
    }

    /// Adds a note about something that a reader could take for tested, unless the results have it.
    pub fn note_untested(&mut self, what: &str) {
        self.state(Fact::Untested { what: what.to_owned() });
    }

    pub fn untested(&self) -> impl Iterator<Item = &str> {
        self.facts
            .iter()
            .filter_map(|fact| if let Fact::Untested { what } = fact { Some(&**what) } else { None })
    }

    /// See [`Fact::ImpossibleFaults`].
    pub fn impossible_faults(&self) -> BTreeSet<&str> {
        let lists = self
            .facts
            .iter()
            .map(|fact| if let Fact::ImpossibleFaults { names } = fact { &names[..] } else { &[] });
        lists.flatten().map(String::as_str).collect()
    }

    /// Computing takes no time in such a run, so its latencies are dropped.
    pub fn mark_virtual(&mut self) {
        VIRTUAL.clone_into(&mut self.run.cluster);
        self.notes.push("all times are virtual, and no measurements".to_owned());
        for workload in &mut self.workloads {
            workload.service.clear();
            workload.punctual.clear();
            workload.response = Percentiles::default();
            for check in &mut workload.checks {
                check.counts.retain(|name, _| !name.ends_with("_ms"));
            }
        }
    }

    pub fn is_virtual(&self) -> bool {
        self.run.cluster == VIRTUAL
    }

    /// The anomalies that are not accepted, or else all.
    pub fn decisive_anomalies(&self) -> impl Iterator<Item = (&str, &Check, &Anomaly)> {
        let are_all_accepted = self.anomalies().all(|(.., anomaly)| anomaly.accepted.is_some());
        self.anomalies().filter(move |(.., anomaly)| are_all_accepted || anomaly.accepted.is_none())
    }

    /// Makes the verdict `unknown`, because the harness may have caused the anomalies. `why` follows the clearest one.
    pub fn withdraw_anomalies(&mut self, why: &str) {
        let Some((.., anomaly)) = self.clearest_anomaly() else { return };
        let sentence = format!("unconfirmed {}: {why}", anomaly.kind);
        let of_workloads = self.workloads.iter_mut().flat_map(|workload| {
            workload.verdict = workload.verdict.min(Conclusion::Unknown);
            &mut workload.checks
        });
        for check in of_workloads.chain(&mut self.checks) {
            check.verdict = check.verdict.min(Conclusion::Unknown);
            check.reasons.extend(
                check.anomalies.drain(..).map(|anomaly| format!("unconfirmed: {}", anomaly.sentence)),
            );
        }
        self.verdict = Conclusion::Unknown;
        self.reasons.insert(0, sentence.clone());
        self.doubts.insert(0, Doubt::new(DoubtKind::HarnessError, sentence));
    }

    /// Of the anomalies like the first one, that with the smallest witness.
    pub fn clearest_anomaly(&self) -> Option<(&str, &Check, &Anomaly)> {
        let (workload, _, first) = self.decisive_anomalies().next()?;
        let like = self
            .decisive_anomalies()
            .filter(|(other, _, anomaly)| *other == workload && anomaly.kind == first.kind);
        like.min_by_key(|(.., anomaly)| anomaly.size())
    }

    /// Records that the run proves less than it should. The verdict is no longer `valid` then.
    pub fn doubt(&mut self, doubt: Doubt) {
        self.verdict = self.verdict.max(Conclusion::Unknown);
        // An interruption explains all other doubts.
        let is_first = doubt.kind == DoubtKind::Interrupted && self.verdict == Conclusion::Unknown;
        self.reasons.insert(if is_first { 0 } else { self.reasons.len() }, doubt.sentence.clone());
        self.doubts.insert(if is_first { 0 } else { self.doubts.len() }, doubt);
    }

    /// Adds a check of the run as a whole, and merges its verdict and reasons into those of the run.
    pub fn add_check(&mut self, check: Check) {
        self.verdict = self.verdict.max(check.verdict);
        let found = check.anomalies.iter().map(|anomaly| (anomaly.kind.as_str(), &anomaly.sentence));
        self.reasons.extend(found.map(|(kind, sentence)| format!("{} ({kind}): {sentence}", check.name)));
        self.reasons.extend(check.reasons.iter().map(|reason| format!("{}: {reason}", check.name)));
        self.checks.push(check);
    }

    /// The verdict and the main reason for it, in one sentence.
    pub fn sentence(&self) -> String {
        let more = |first: &str, count: usize| match count {
            0 | 1 => first.to_string(),
            count => format!("{first} (and {} more)", count - 1),
        };
        match self.verdict {
            Conclusion::Valid => self.valid_sentence(),
            Conclusion::Anomaly => match self.clearest_anomaly() {
                Some((name, _, anomaly)) => more(
                    &format!("{} in {name}: {}", anomaly.kind, anomaly.sentence),
                    self.anomalies().count(),
                ),
                None => "a promise was broken".into(),
            },
            Conclusion::Unknown => match self.reasons.first() {
                Some(first) => more(first, self.reasons.len()),
                None => "nothing can be said".into(),
            },
        }
    }

    fn valid_sentence(&self) -> String {
        let all = self.faults.len();
        let proved = self.faults.iter().filter(|fault| fault.is_proved()).count();
        let mut text = match all {
            0 => "every check passed; there were no faults".to_owned(),
            _ if proved == all => {
                "every check passed, and every fault is proved to have taken effect".to_owned()
            }
            _ => format!("every check passed, and {proved} of {all} faults are proved to have taken effect"),
        };
        if let Some(share) = Availability::during(&self.faults).share() {
            text.push_str(&format!("; availability during faults {:.0} %", share * 100.0));
        }
        for what in &self.left_out {
            text.push_str(&format!("; not tested: {what}"));
        }
        text
    }

    /// Every anomaly with the check that found it and the name of the workload, or "the run".
    pub fn anomalies(&self) -> impl Iterator<Item = (&str, &Check, &Anomaly)> {
        let of_workloads = self.workloads.iter().map(|workload| (workload.name.as_str(), &workload.checks));
        of_workloads
            .chain([("the run", &self.checks)])
            .flat_map(|(name, checks)| checks.iter().map(move |check| (name, check)))
            .flat_map(|(name, check)| check.anomalies.iter().map(move |anomaly| (name, check, anomaly)))
    }

    /// Number of operations of all workloads, by outcome.
    pub fn total(&self) -> Counts {
        let all = self.workloads.iter().flat_map(|workload| workload.counts.values());
        all.fold(Counts::default(), |sum, counts| sum.plus(*counts))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_verdict_wins_and_has_its_exit_code() {
        use Conclusion::{Anomaly, Unknown, Valid};
        assert!(Valid < Unknown && Unknown < Anomaly);
        assert_eq!([Valid, Anomaly, Unknown].map(Conclusion::exit_code), [0, 1, 3]);
        let mut results = Results { verdict: Anomaly, ..Results::default() };
        results.doubt(Doubt::new(DoubtKind::FaultWithoutEffect, "a fault did not take effect"));
        assert_eq!((results.verdict, results.reasons.len(), results.doubts.len()), (Anomaly, 1, 1));
    }
}
