//! A run whose caller brings the load, as a benchmark does. Start, faults and verdict are those of every run.

use super::collected::{Collected, SharedCollected};
use super::observed;
use super::phase::header;
use super::run::{fault_names, plans, skeleton, start_store, while_hosts_last};
use super::spec::RunSpec;
use super::stop::Stop;
use super::store::{PreparedStore, RunningStore};
use super::verdict::judge_run;
use crate::failure::Failure;
use checker::History;
use checker::history::event::Header;
use cluster::faults::{self, Plan};
use harness::{Flag, Job, Phase};
use judge::{Bench, Incident, Part};
use judge::{FaultResult, Results};
use report::Progress;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

/// A store that serves. [`Started::end`] must follow.
pub struct Started {
    pub spec: Arc<RunSpec>,
    pub running: Box<dyn RunningStore>,
    store: Arc<dyn PreparedStore>,
    plan: Plan,
    collected: SharedCollected,
    progress: Progress,
    stop: Stop,
    /// Keeps the latency between the servers.
    delays: Option<Box<dyn Send>>,
}

/// The results of the caller's load that the verdict needs.
#[derive(Default)]
pub struct Evidence {
    pub bench: Bench,
    /// Why the load was stopped before it could fill a running store.
    pub store_full: Option<String>,
    /// The name of each history, with its file or the reason why it is missing.
    pub histories: Vec<(String, Result<PathBuf, Failure>)>,
}

impl Started {
    /// Starts the store. After an error nothing is left running. The faults leave the load a `calm` time at its end, if they can.
    pub async fn new(
        store: Arc<dyn PreparedStore>,
        spec: RunSpec,
        calm: Duration,
        stop: &Stop,
    ) -> Result<Started, Failure> {
        let plan = plan(&*store, &spec, calm)?;
        let spec = Arc::new(spec);
        let collected = Collected::new(&*store, &spec);
        let progress = Progress::new(Instant::now(), true);
        let stop = Stop::of(&stop.flag().child_token());
        let Some(running) = start_store(&*store, &spec, &collected, &progress, &stop).await else {
            let mut collected = std::mem::take(&mut *collected.lock());
            return Err(collected.usage.take().map(Failure::Usage).unwrap_or_else(|| {
                let results = verdict(&*store, &spec, collected, &stop, Evidence::default());
                Failure::Unknown(results.reasons.join("; "))
            }));
        };
        let mut delays = None;
        if let Some(testbed) = running.testbed().cloned() {
            match testbed.delay_links(&spec.delays).await {
                Ok(guard) => delays = Some(Box::new(guard) as _),
                Err(error) => {
                    running.end(&collected, &progress).await;
                    return Err(Failure::Unknown(format!("--latency did not take effect: {error}")));
                }
            }
        }
        Ok(Started { spec, running, store, plan, collected, progress, stop, delays })
    }

    /// The system with its version.
    pub fn system(&self) -> String {
        self.collected.lock().system.clone().unwrap_or_default()
    }

    /// The header of a history for the checks of this workload.
    pub fn header(&self, judged_as: &str) -> Header {
        let faults = fault_names(&*self.store, &self.spec);
        Header {
            scenario: judged_as.into(),
            ..header(self.spec.seed, faults, self.system(), self.running.observed_nodes())
        }
    }

    /// The workload for that header: the usual one, unless only a model judges.
    pub fn judged_as(&self, usual: &'static str) -> &'static str {
        self.spec.model.as_ref().map_or(usual, |model| model.scenario(usual))
    }

    /// The level for that header.
    pub fn level(&self) -> Option<&'static str> {
        self.store.phases().first()?.first()?.level
    }

    pub fn flag(&self) -> &Flag {
        self.stop.flag()
    }

    /// Runs the only phase.
    pub async fn run(&self, job: Arc<dyn Job>) {
        let phase = Phase {
            driver: &*self.running,
            jobs: vec![job],
            plan: self.plan.clone(),
            duration: self.spec.time_limit,
            show: Arc::new(|_| {}),
            interrupt: self.stop.flag(),
            stop: &self.stop.flag().child_token(),
        };
        let work = async {
            let outcome = phase.run().await;
            self.collected.lock().observed.phases.push(super::observed::of_phase(outcome));
        };
        while_hosts_last(work, self.running.testbed(), &self.collected, &self.stop).await;
    }

    /// The faults in the history of the phase, with their proofs.
    pub fn faults(&self, history: &History) -> Vec<FaultResult> {
        judge::faults_of(&self.collected.lock().observed, 1, history)
    }

    /// Whether the user or the loss of a host has stopped the run.
    pub fn is_stopped(&self) -> bool {
        self.stop.is_stopped()
    }

    /// Ends the store, and judges the run. The first workload of the results stands for the load, and the others for the
    /// histories.
    pub async fn end(self, evidence: Evidence) -> Results {
        if !self.is_stopped() {
            // Notes a host that was lost outside of a phase.
            while_hosts_last(async {}, self.running.testbed(), &self.collected, &self.stop).await;
        }
        drop(self.delays);
        self.running.end(&self.collected, &self.progress).await;
        let collected = std::mem::take(&mut *self.collected.lock());
        verdict(&*self.store, &self.spec, collected, &self.stop, evidence)
    }
}

/// The calm time takes at most half of the load, and never the place of a family of faults or of a named one.
fn plan(store: &dyn PreparedStore, spec: &RunSpec, calm: Duration) -> Result<Plan, Failure> {
    let whole = plans(store, spec).map_err(Failure::Usage)?.swap_remove(0);
    let earlier = RunSpec { time_limit: spec.time_limit - calm.min(spec.time_limit / 2), ..spec.clone() };
    let Ok(mut shorter) = plans(store, &earlier).map(|mut plans| plans.swap_remove(0)) else {
        return Ok(whole);
    };
    let [wanted, kept] = [&whole, &shorter]
        .map(|plan| plan.faults.iter().map(|planned| planned.fault).collect::<faults::FaultSet>());
    let has_all = kept.families() == wanted.families()
        && spec.required.iter().all(|fault| kept.contains(fault) || !wanted.contains(fault));
    // A fault that begins late is still injected.
    shorter.time_limit_ms = whole.time_limit_ms;
    Ok(if has_all { shorter } else { whole })
}

fn verdict(
    store: &dyn PreparedStore,
    spec: &RunSpec,
    collected: Collected,
    stop: &Stop,
    Evidence { bench, store_full, histories }: Evidence,
) -> Results {
    let mut results = skeleton(store, spec, &collected, SystemTime::now());
    let mut observed = collected.observed;
    observed.bench = Some(bench);
    observed.incidents.extend(store_full.map(Incident::StoreFull));
    if stop.is_stopped() && !observed.has_lost_host() {
        observed.incidents.push(Incident::Interrupted);
    }
    for (name, file) in histories {
        let missing = file.as_ref().err().map(|failure| format!("keys are unchecked: {failure}"));
        let file = file.unwrap_or_default();
        let history = file.strip_prefix(&spec.out).unwrap_or(&file).to_owned();
        observed.parts.push(Part { name, history, missing, ..Part::default() });
    }
    observed::write(&spec.out, &observed);
    judge_run(spec, &observed, &checker::Cancel::default(), &mut results);
    results
}
