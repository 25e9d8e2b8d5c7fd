//! The judge: turns the observations of a run and its checked histories into a verdict. It does no IO.
//!
//! Passing the checks is not enough for `valid`: each rule below names evidence that must be present too. A rule is a function with its
//! own thresholds, the [`Rank`](findings::Rank) of its doubt, and its remedy. `docs/verdicts.md` states them for users.

mod activities;
mod audits;
mod blind_spots;
mod case;
mod cause;
mod crashes;
mod dead_keys;
mod early_timeout;
mod failovers;
mod faults;
mod findings;
mod harness;
mod observations;
mod old_data;
mod overload;
mod promise;
mod protocol;
mod reach;
mod results;
mod served;
mod steps;
#[cfg(test)]
mod tests;
pub mod words;
mod workload;
mod writes;

pub use activities::CHECK as ACTIVITIES;
pub use observations::{
    Answers, Bench, Breach, Ended, Fate, FaultOutcome, Incident, Machine, Observations, Part, Phase, Sent,
    StepTerms, StoreTerms, Terms, VERSION,
};
pub use reach::faults as faults_of;
pub use results::{
    Acceptance, Anomaly, Availability, Check, Conclusion, Counts, Doubt, DoubtKind, ERASING, Fact,
    FaultResult, Impact, LACKING_ON, NO_TICKET, NodeResult, ONLINE, Percentiles, Proposal, RESULTS_VERSION,
    Results, Run, Signature, UNTESTED, VersionChange, Versions, WorkloadResult, count_outcome, fault_label,
    has_effect_of, load_span, measure, set_impacts,
};
use results::{Service, recorded_faults};
pub use steps::{CHECK as STEPS, SITUATIONS, with_misses};

use case::{Case, Checked};
use checker::History;
use findings::Findings;

/// The rules for each history that was checked.
const HISTORY_RULES: [fn(&mut Checked<'_>, &mut Findings); 7] = [
    workload::online_check_counts,
    workload::availability_was_met,
    workload::rewrites_are_distrusted,
    writes::each_function_succeeded,
    dead_keys::no_key_is_dead,
    blind_spots::of_adapter,
    blind_spots::of_workload,
];

/// The rules for the run as a whole. Some ask what the earlier ones have found.
const RUN_RULES: [fn(&Case<'_>, &mut Findings); 20] = [
    harness::run_was_completed,
    protocol::answers_followed_it,
    protocol::answers_came_in_time,
    crashes::nodes_stayed_up,
    faults::each_took_effect,
    faults::each_was_undone,
    audits::first_was_served,
    audits::second_was_served,
    steps::each_was_reached,
    activities::each_succeeded,
    activities::state_was_kept,
    activities::final_check_passed,
    faults::each_family_touched_the_store,
    faults::each_had_its_turn,
    served::enough_was_served,
    harness::figures_are_the_stores,
    promise::was_testable,
    failovers::are_told,
    blind_spots::of_faults,
    blind_spots::of_bench,
];

/// What the histories of one phase have in common.
#[derive(Default)]
struct PhaseLoad {
    service: Service,
    faults: Vec<FaultResult>,
    not_begun: u64,
}

/// Takes the histories one at a time, since each may fill the memory.
pub struct Judge<'a> {
    observed: &'a Observations,
    findings: Findings,
    workloads: Vec<WorkloadResult>,
    loads: Vec<PhaseLoad>,
}

impl<'a> Judge<'a> {
    pub fn new(observed: &'a Observations) -> Judge<'a> {
        Judge {
            observed,
            findings: Findings::default(),
            workloads: observed.bench.iter().map(|bench| bench.load.clone()).collect(),
            loads: observed.phases.iter().map(|_| PhaseLoad::default()).collect(),
        }
    }

    /// Takes the history of one of [`Observations::parts`]. `check` runs the checker on it, and returns false if that has failed.
    pub fn examine(
        &mut self,
        part: &Part,
        history: Result<&History, &str>,
        check: impl FnOnce(&History, &mut WorkloadResult) -> bool,
    ) -> Conclusion {
        let mut workload = WorkloadResult {
            name: part.name.clone(),
            phase: part.phase,
            history: part.history.clone(),
            rate_per_s: part.rate_per_s,
            not_begun: part.sent.map_or(0, |sent| sent.due - sent.invoked),
            verdict: Conclusion::Unknown,
            ..WorkloadResult::default()
        };
        match history {
            _ if self.observed.bench.is_some() => {
                examine_sample(self.observed, history, check, &mut workload)
            }
            Ok(history) => self.examine_load(part, history, check, &mut workload),
            Err(error) => {
                harness::history_is_unreadable(part, error, &mut self.findings);
                workload::keep_online_anomaly(part, &mut workload);
            }
        }
        if self.observed.lacks_answers() && self.observed.bench.is_none() {
            workload.verdict = workload.verdict.max(Conclusion::Unknown);
        }
        let verdict = workload.verdict;
        self.workloads.push(workload);
        verdict
    }

    fn examine_load(
        &mut self,
        part: &Part,
        history: &History,
        check: impl FnOnce(&History, &mut WorkloadResult) -> bool,
        workload: &mut WorkloadResult,
    ) {
        let Judge { observed, findings, loads, .. } = self;
        let Some(load) = loads.get_mut(part.phase.wrapping_sub(1)) else { return };
        let seen = history.as_clients_saw_it();
        measure(&seen, workload);
        if observed.terms.steps.is_some() {
            // Response times count from a schedule, which the requests of steps and tests lack.
            workload.response = Percentiles::default();
        }
        // Long operations are limited by the number of processes, so due operations that could not start are no outage.
        load.service.add(&seen, if part.lasts { part.sent.map_or(0, Sent::per_s) } else { part.rate_per_s });
        load.not_begun += if part.lasts { 0 } else { workload.not_begun };
        // All histories of a phase have the same faults.
        if load.faults.is_empty() {
            load.faults = reach::faults(observed, part.phase, &seen);
        }
        if observed.is_stopped() {
            return;
        }
        cause::diagnose(&seen, history, &load.faults, observed.terms.deadline, findings);
        if !old_data::store_was_empty(part, history, findings)
            || !writes::enough_succeeded(observed, part, history, findings)
        {
            return;
        }
        if !check(history, workload) {
            harness::checker_has_failed(part, findings);
        }
        reach::credit_losses(observed, &mut load.faults, seen.operations(), workload);
        let mut checked = Checked { observed, part, history, workload };
        HISTORY_RULES.iter().for_each(|rule| rule(&mut checked, findings));
    }

    /// The results of the histories so far, without the rules for the run.
    pub fn so_far(&self, results: &mut Results) {
        results.workloads.clone_from(&self.workloads);
        results.faults = self.loads.iter().flat_map(|load| load.faults.clone()).collect();
        Findings::default().conclude(results);
    }

    /// Completes `results`, which have only the description of the run.
    pub fn conclude(self, results: &mut Results) {
        let Judge { observed, mut findings, workloads, loads } = self;
        let mut possible = 0;
        for PhaseLoad { service, mut faults, not_begun } in loads {
            service.impacts(&mut faults);
            results.faults.extend(faults);
            results.availability = results.availability.plus(service.availability(not_begun));
            possible += service.possible(not_begun);
        }
        if let Some(bench) = &observed.bench {
            results.faults.clone_from(&bench.faults);
            results.availability = bench.availability;
            possible = bench.possible;
        }
        if !observed.has_lost_host() {
            findings.checks.extend_from_slice(&observed.checks);
        }
        let Results { faults, availability, .. } = &*results;
        let case = Case { observed, workloads: &workloads, faults, availability: *availability, possible };
        RUN_RULES.iter().for_each(|rule| rule(&case, &mut findings));
        cause::explain_lack_of_service(&case, &mut findings);
        results.workloads = workloads;
        findings.facts.drain(..).for_each(|fact| results.state(fact));
        findings.conclude(results);
        observed.machine.iter().for_each(|machine| overload::explain(results, observed, machine));
        observed.unconfirmed.iter().for_each(|why| results.withdraw_anomalies(why));
    }
}

/// A benchmark measures its load itself, and records only the operations on some keys.
fn examine_sample(
    observed: &Observations,
    history: Result<&History, &str>,
    check: impl FnOnce(&History, &mut WorkloadResult) -> bool,
    workload: &mut WorkloadResult,
) {
    let lack = match history {
        Ok(history) => {
            measure(history, workload);
            if check(history, workload) {
                // A load of reads writes each key only once.
                writes::missing(history, false, true).filter(|_| observed.terms.has_built_in_checks)
            } else {
                Some(harness::CHECKER_FAILED.to_owned())
            }
        }
        Err(error) => Some(error.to_owned()),
    };
    if let Some(reason) = lack {
        let verdict = Conclusion::Unknown;
        workload.verdict = workload.verdict.max(verdict);
        workload.checks.push(Check {
            name: "history".into(),
            verdict,
            reasons: vec![reason],
            ..Check::default()
        });
    }
}
