//! The settings of a run that apply to every store.

use super::own_findings::OwnFindings;
use super::steps::Steps;
use crate::ready_stores::Entry;
use crate::request::{ClockStart, DiskModel};
use cluster::Delays;
use cluster::faults::{Fault, FaultSet, PlanFile, Trigger};
use generator::Rate;
use judge::{Fact, Results};
use judge::{StepTerms, StoreTerms, Terms};
use report::Tolerance;
use std::path::PathBuf;
use std::time::Duration;

/// The operations that the histories of a run hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recorded {
    All,
    /// Those on some keys of a benchmark.
    Sample,
    /// A benchmark that only measures.
    Nothing,
}

/// The settings of a run. All values are validated before it is created.
#[derive(Clone, Debug)]
pub struct RunSpec {
    /// Faults that may be injected during the load; empty if the run does not start the store.
    pub faults: FaultSet,
    /// Whether the user named faults or families. If so, each family must take effect. Otherwise a short run may skip some.
    pub faults_named: bool,
    /// Why the hosts cannot inject all faults that the user has promised, with the flag that accepts less.
    pub unmet_promise: Option<String>,
    /// The faults that the user named one by one.
    pub required: FaultSet,
    /// Maximum number of faults that are active at the same time, at least 1.
    pub overlap: usize,
    /// Duration of each fault; `None` for one that follows from the time limit.
    pub fault_time: Option<Duration>,
    /// Mean time between the starts of faults, if they come at random times. The store need not serve while they last.
    pub rough: Option<Duration>,
    /// The event at which each fault begins: `message:TYPE` or `log:TEXT`.
    pub fault_at: Option<Trigger>,
    /// The steps that come before the load and the faults of the plan.
    pub scenario: Option<Steps>,
    /// The activities that run beside the load.
    pub activities: Vec<String>,
    /// Whether a search deletes the folder unless there is something to see. A valid run then writes only its results.
    pub is_round: bool,
    pub recorded: Recorded,
    /// Steady delays between servers during each phase.
    pub delays: Delays,
    /// Whether a crash, a failed restart and a store that does not serve after healing are anomalies.
    pub must_recover: bool,
    /// The time that the store gets after healing; `None` for the store's own limit.
    pub final_reads: Option<Duration>,
    /// Whether the store is meant to serve while a minority of its nodes is down.
    pub has_failover: bool,
    /// The ready store, whose catalogued findings the run recognises.
    pub ready_store: Option<&'static Entry>,
    /// What the store does not promise with its settings.
    pub caveats: Vec<external::Caveat>,
    /// Whether the store is the user's system file. Only the findings of such a store can be accepted.
    pub has_system_file: bool,
    /// The findings beside the user's system file, if there is one.
    pub own_findings: Option<OwnFindings>,
    /// Whether it accepts any. The run then goes on after an anomaly, and reports all that it can, since a later one may be another bug.
    pub accepts_findings: bool,
    /// Fault plan of an earlier run to repeat, instead of a new plan.
    pub replay: Option<PlanFile>,
    /// Time under load, shared by all phases. A phase lasts longer if its faults do.
    pub time_limit: Duration,
    /// Operations per second, shared by the workloads of a phase.
    pub rate: Rate,
    /// Client processes per workload, at least 1.
    pub concurrency: usize,
    /// Timeout of each operation.
    pub deadline: Duration,
    /// The same for a third of the client processes.
    pub impatient: Option<Duration>,
    pub seed: u64,
    /// On virtual time, which order of threads the seed gets; `None` on real time.
    pub schedule: Option<u64>,
    /// On virtual time, the time of day at the start.
    pub clock_start: ClockStart,
    pub disk_model: DiskModel,
    /// Output folder of the run. It exists and is empty.
    pub out: PathBuf,
    /// Command that repeats the run, and its arguments.
    pub command: String,
    pub args: Vec<String>,
    /// Remarks for the user on how the run was set up.
    pub notes: Vec<String>,
    /// The facts that are known before the start.
    pub facts: Vec<Fact>,
    /// Operations that workloads leave out because the system is known to fail there.
    pub left_out: Vec<String>,
    /// Earlier runs to compare with.
    pub baseline: Option<(Vec<Results>, Tolerance)>,
    /// Share of each workload's operations that must succeed.
    pub availability: Option<f64>,
    /// Whether a single write and a single read are enough for a verdict, as in Maelstrom.
    pub may_be_brief: bool,
    /// Judges the histories in place of the built-in checks.
    pub model: Option<external::Model>,
    /// Whether workloads that support it are checked during the load. The load then ends at the first anomaly.
    pub online: bool,
    /// Whether progress is hidden.
    pub quiet: bool,
    /// Whether faults are shown only while they are active, without a line each.
    pub is_terse: bool,
}

impl RunSpec {
    /// Whether faults come without regard to the store's service, and some of them may miss it.
    pub fn is_rough(&self) -> bool {
        self.rough.is_some() || self.scenario.as_ref().is_some_and(|scenario| scenario.steps.is_optional)
    }

    /// The settings on which the verdict depends.
    pub(super) fn terms(&self, store: StoreTerms) -> Terms {
        let steps = self.scenario.as_ref().map(|scenario| StepTerms {
            is_test: scenario.text.is_none(),
            is_optional: scenario.steps.is_optional,
            has_load_after: !self.ends_with_steps(),
        });
        Terms {
            faults: self.faults.clone(),
            planned: self.faults_to_inject().into_iter().collect(),
            required: self.required.clone(),
            faults_named: self.faults_named,
            unmet_promise: self.unmet_promise.clone(),
            prepares_disks: self.faults_to_prepare().into_iter().any(Fault::needs_disks),
            has_overlap: self.overlap > 1,
            has_trigger: self.fault_at.is_some(),
            has_rough_plan: self.rough.is_some(),
            is_replay: self.replay.is_some(),
            is_round: self.is_round,
            steps,
            must_recover: self.must_recover,
            has_failover: self.has_failover,
            may_be_brief: self.may_be_brief,
            has_model: self.model.is_some(),
            has_built_in_checks: self.model.as_ref().is_none_or(external::Model::keeps_built_in),
            deadline: self.deadline,
            availability: self.availability,
            store,
        }
    }

    /// Whether no load follows the steps of its scenario.
    pub(super) fn ends_with_steps(&self) -> bool {
        self.scenario.is_some() && self.time_limit.is_zero()
    }

    /// On virtual time, a run without some of its faults must begin exactly as with them.
    pub(crate) fn faults_to_prepare(&self) -> Vec<Fault> {
        let possible = self.faults.iter().filter(|_| self.schedule.is_some());
        let of_steps = self.scenario.iter().flat_map(|scenario| scenario.steps.faults.iter());
        possible.chain(self.faults_to_inject()).chain(of_steps).collect()
    }

    pub(crate) fn faults_to_inject(&self) -> Vec<Fault> {
        match &self.replay {
            Some(file) => file.lines.iter().map(|line| line.planned.fault).collect(),
            None => self.faults.iter().collect(),
        }
    }
}
