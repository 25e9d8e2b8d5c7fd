//! All that a run has observed besides its histories. `observations.json` in its folder holds it, so the folder alone gives the
//! verdict again.

use super::{Availability, Check, FaultResult, WorkloadResult};
use evidence::activity::Exercised;
use evidence::complaint::ComplaintKind;
use evidence::crash::Crash;
use evidence::faults::{Family, Fault, FaultSet, Reach, Takeover};
use evidence::gap::Gap;
use evidence::steps::Played;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

/// Version of the format. A new field has a default, and needs no new version.
pub const VERSION: u32 = 1;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Observations {
    pub v: u32,
    pub terms: Terms,
    /// The nodes that get requests.
    pub nodes: Vec<String>,
    /// The further nodes that faults may hit.
    pub other_nodes: Vec<String>,
    pub incidents: Vec<Incident>,
    pub phases: Vec<Phase>,
    /// The histories of all phases.
    pub parts: Vec<Part>,
    pub ended: Vec<Ended>,
    pub breaches: Vec<Breach>,
    pub answers: Answers,
    /// Checks of other things than histories, such as the store's assertions or a baseline.
    pub checks: Vec<Check>,
    pub bench: Option<Bench>,
    pub machine: Option<Machine>,
    /// Why the harness may have caused the anomalies.
    pub unconfirmed: Option<String>,
}

/// The user's settings and the store's promise. `RunSpec` describes the fields of the same name.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Terms {
    pub faults: FaultSet,
    /// The same, or those of a replayed plan.
    pub planned: FaultSet,
    pub required: FaultSet,
    pub faults_named: bool,
    pub unmet_promise: Option<String>,
    pub prepares_disks: bool,
    pub has_overlap: bool,
    pub has_trigger: bool,
    pub has_rough_plan: bool,
    pub is_replay: bool,
    pub is_round: bool,
    pub steps: Option<StepTerms>,
    pub must_recover: bool,
    pub has_failover: bool,
    pub may_be_brief: bool,
    pub has_model: bool,
    pub has_built_in_checks: bool,
    pub deadline: Duration,
    pub availability: Option<f64>,
    pub store: StoreTerms,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StepTerms {
    /// Whether the steps come from a test, and not from a scenario file.
    pub is_test: bool,
    pub is_optional: bool,
    pub has_load_after: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StoreTerms {
    /// Whether it has etcd's API. Its members then show by their hashes that they have recovered.
    pub has_etcd_api: bool,
    pub is_crash_an_anomaly: bool,
    pub has_adapters: bool,
    pub has_system_file: bool,
    /// The file name suffix of the logs of the answering processes, such as `adapter.log`.
    pub log: String,
    /// Whether only requests show that a server serves, and no script of a system file.
    pub lacks_ready_script: bool,
    /// Whether the fault named `kill` hits only some nodes.
    pub kills_some: bool,
    /// Whether transactions of `kv` may delete a key and put it again.
    pub has_txn_rewrites: bool,
    /// Whether it is etcd itself, with its known bugs.
    pub is_etcd: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Incident {
    /// The store did not start, or a phase did not begin.
    NoStore(String),
    /// A host was lost with its server and its data. That was no planned fault, so nothing is judged.
    LostHost(String),
    /// The load was stopped before it could fill a running store.
    StoreFull(String),
    HarnessFailed(String),
    Interrupted,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Phase {
    pub faults: Vec<FaultOutcome>,
    /// By the number of the fault: what the nemesis has seen on the store's side, and the time from its proof until its undoing.
    pub reaches: BTreeMap<u64, Reach>,
    pub in_force: BTreeMap<u64, Duration>,
    /// By the number of the fault, for those that may have hit the leader.
    pub takeovers: BTreeMap<u64, Takeover>,
    /// The faults that the test of failovers still lacks.
    pub spared: Vec<Fault>,
    /// The evidence that the audits and the nemesis lack.
    pub gaps: Vec<Gap>,
    pub has_sole_server: bool,
    pub slow_recoveries: Vec<String>,
    pub waited_in_vain: Option<Duration>,
    /// Servers that crashed where a fault allowed them to refuse their files.
    pub crashes_in_faults: Vec<Crash>,
    pub played: Option<Played>,
    pub activities: Exercised,
    /// The sentence about the user's own check at the end, if that has failed.
    pub failed_check: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FaultOutcome {
    pub number: u64,
    pub fault: Fault,
    pub fate: Fate,
    /// The planned start, from the start of the plan.
    pub start_ms: u64,
    /// Whether a step has ordered it.
    pub is_ordered: bool,
    /// Whether the run has added it to test a failover.
    #[serde(default)]
    pub is_added: bool,
    /// Indexes of the nodes that it hit; empty if it selected them at its start.
    pub nodes: Vec<usize>,
    /// Those whose processes ended when it started them again.
    pub ended_at_start: Vec<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fate {
    Proved,
    Failed,
    Skipped,
    NotReached,
}

/// One workload in a phase, or one history of a benchmark.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Part {
    pub name: String,
    /// Counted from 1.
    pub phase: usize,
    /// Relative to the run's folder.
    pub history: PathBuf,
    /// Why a benchmark has no such file.
    pub missing: Option<String>,
    /// Whether its operations last for seconds by design.
    pub lasts: bool,
    pub rate_per_s: u64,
    /// The levels to check besides that of the history's header.
    pub further_levels: Vec<String>,
    /// `None` if the load was aborted.
    pub sent: Option<Sent>,
    /// Number of answers that broke the contract of etcd's API.
    pub malformed: u64,
    /// The check during the load, or why it has not covered everything.
    pub online: Option<Check>,
    pub online_lack: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Sent {
    pub due: u64,
    pub invoked: u64,
    pub took_s: f64,
}

/// A server that ended by itself.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Ended {
    pub crash: Crash,
    /// The reason for `unknown`, if the store has not promised to stay up.
    pub sentence: String,
}

/// A violation of the protocol.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Breach {
    pub kind: ComplaintKind,
    pub sentence: String,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Answers {
    pub requests: u64,
    pub timely: u64,
    pub late: u64,
}

/// The results of a benchmark's own load.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Bench {
    /// Its name and its counts.
    pub load: WorkloadResult,
    pub faults: Vec<FaultResult>,
    pub availability: Availability,
    /// Number of due operations within the store's throughput.
    pub possible: u64,
    /// Reasons why the figures are not those of the store.
    pub flaws: Vec<String>,
    pub has_objectives: bool,
}

/// The median load of the machine during the run.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Machine {
    pub runnable_threads: usize,
    pub cores: usize,
}

impl Observations {
    pub fn has_lost_host(&self) -> bool {
        self.incidents.iter().any(|incident| matches!(incident, Incident::LostHost(_)))
    }

    /// Whether the run has ended before its final reads, so that its histories are not judged.
    pub fn is_stopped(&self) -> bool {
        let stops = |incident: &Incident| matches!(incident, Incident::Interrupted | Incident::StoreFull(_));
        self.has_lost_host() || self.incidents.iter().any(stops)
    }

    pub(super) fn gaps(&self) -> impl Iterator<Item = (usize, &Gap)> {
        (1..).zip(&self.phases).flat_map(|(number, phase)| phase.gaps.iter().map(move |gap| (number, gap)))
    }

    pub(super) fn fault_outcomes(&self) -> impl Iterator<Item = &FaultOutcome> {
        self.phases.iter().flat_map(|phase| &phase.faults)
    }

    /// The faults that may have damaged the files of this node.
    pub fn damages(&self, node: Option<usize>) -> impl Iterator<Item = &FaultOutcome> {
        self.fault_outcomes().filter(move |outcome| {
            outcome.damages_files()
                && (outcome.nodes.is_empty() || node.is_some_and(|node| outcome.nodes.contains(&node)))
        })
    }
}

impl Terms {
    /// Whether faults come without regard to the store's service, and some of them may miss it.
    pub(super) fn is_rough(&self) -> bool {
        self.has_rough_plan || self.steps.is_some_and(|steps| steps.is_optional)
    }

    /// Whether a single write and a single read are enough for a verdict. Steps choose their requests on purpose.
    pub fn needs_few_operations(&self) -> bool {
        self.may_be_brief || self.steps.is_some()
    }
}

impl FaultOutcome {
    pub(super) fn damages_files(&self) -> bool {
        matches!(self.fate, Fate::Proved | Fate::Failed) && self.fault.family() == Family::File
    }
}

impl Sent {
    /// Operations per second that were really sent.
    pub(super) fn per_s(self) -> u64 {
        (self.invoked as f64 / self.took_s.max(1.0)) as u64
    }
}
