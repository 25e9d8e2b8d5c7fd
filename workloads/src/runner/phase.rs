//! One phase of a run: some workloads at the same time, faults during their load, then healing and final reads.

use super::{
    config::{Config, Target},
    job::{Job, JobPlan, Work},
    load::LoadOutcome,
    member::Member,
    online::{Online, OnlineOutcome},
    permissions::{self, Permissions},
    roles::observe_roles,
    settle::{newest_revision, settle_with},
    stop::Stop,
    users::Users,
};
use crate::{
    cluster::{Cluster, NodeIndex, ProcessState},
    generator::Rate,
    nemesis::{self, Family, Plan, PlanFile, Summary},
    recorder::{Record, Recorder},
    report::{Doubt, DoubtKind, Progress, Tally},
    scenario::{PhasePlan, WorkloadName},
    workload::{Setup, WatchPace},
};
use checker::history::event::{Header, VERSION, What};
use serde_json::json;
use std::{
    collections::BTreeSet,
    fs,
    future::Future,
    io,
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};
use tokio::task::JoinSet;

/// Timeout for a healed cluster until all members agree, and for the final reads.
const SETTLE_LIMIT: Duration = Duration::from_secs(30);
/// The same if a member has crashed.
const CRASHED_LIMIT: Duration = Duration::from_secs(2);
/// The same if the members have already failed to agree. Members that still work answer quickly.
const UNSETTLED_LIMIT: Duration = Duration::from_secs(5);
/// Timeout for reading the store's revision before the load.
const BASE_LIMIT: Duration = Duration::from_secs(5);

/// Interval between checks for crashed members.
const GONE_POLL: Duration = Duration::from_millis(200);

/// State shared by the phases of a run.
pub(super) struct Env {
    pub config: Arc<Config>,
    pub cluster: Option<Arc<Cluster>>,
    /// The members, as the harness reaches them.
    pub members: Vec<Member>,
    /// The users, if the cluster has any.
    pub users: Option<Users>,
    /// The system under test, with its version.
    pub system: String,
    /// Time 0 of the histories.
    pub start: Instant,
    pub progress: Arc<Progress>,
    pub stop: Stop,
    /// The faults of all phases.
    pub plan_file: Arc<Mutex<PlanFile>>,
}

/// Result of a phase, apart from its histories.
#[derive(Debug, Default)]
pub(super) struct PhaseOutcome {
    pub parts: Vec<Part>,
    /// Reasons why the phase proves less than it should.
    pub doubts: Vec<Doubt>,
    /// Families of faults that provably took effect.
    pub proved: BTreeSet<Family>,
    /// Number of changes of users and roles during the load.
    pub changes: u64,
    /// Whether the members agree on who may write, if the cluster has users.
    pub permissions: Option<Permissions>,
}

/// Result of one workload in a phase.
#[derive(Clone, Debug)]
pub(super) struct Part {
    pub workload: WorkloadName,
    /// Path of the history, relative to the run's folder.
    pub history: PathBuf,
    pub rate: Rate,
    /// `None` if the load was aborted.
    pub outcome: Option<LoadOutcome>,
    pub tally: Arc<Tally>,
    /// Result of the online check, if there was one.
    pub online: Option<OnlineOutcome>,
}

/// The jobs of a phase, with their index in its parts.
type Jobs = Vec<(usize, Job)>;

impl Env {
    /// Runs a phase whose load lasts `duration`. `number` counts from 1.
    ///
    /// # Errors
    /// If no history can be created. Nothing has been done then.
    pub(super) async fn phase(
        &self,
        plan: &PhasePlan,
        number: usize,
        duration: Duration,
    ) -> io::Result<PhaseOutcome> {
        let base = newest_revision(&self.members, BASE_LIMIT).await.map_err(io::Error::other)?;
        let mut phase = PhaseOutcome::default();
        let (mut jobs, mut recorders) = (Jobs::new(), Vec::new());
        let (load, mut checks) = (Stop::default(), Vec::new());
        let rate = self.config.rate.share(plan.workloads.len());
        for (index, workload) in plan.workloads.iter().copied().enumerate() {
            let history = PathBuf::from(workload.name()).join("history.jsonl");
            fs::create_dir_all(self.config.out.join(workload.name()))?;
            let path = self.config.out.join(&history);
            let recorder = Arc::new(Recorder::create_at(&path, &self.header(workload), self.start)?);
            let tally = Arc::new(Tally::default());
            let (outcome, online) = (None, None);
            let part = Part { workload, history, rate, outcome, tally, online };
            recorders.push(Arc::clone(&recorder));
            if self.config.online {
                let check = Online::begin(workload, &recorder, base, load.clone())?;
                checks.extend(check.map(|check| (index, check)));
            }
            jobs.push((index, self.job(&part, base, duration, recorder, load.clone())));
            phase.parts.push(part);
        }
        let steps = async {
            tokio::select! {
                steps = self.steps(jobs, &recorders, number, duration, base, &mut phase) => steps,
                // Stopping the run also stops the load.
                never = async { self.stop.stopped().await; load.stop(); std::future::pending().await } => never,
            }
        }
        .await;
        for (index, check) in checks {
            // The check may still be busy with its current window.
            phase.parts[index].online = tokio::task::spawn_blocking(|| check.end()).await.ok();
        }
        let flushed: io::Result<()> = recorders.iter().try_for_each(|recorder| recorder.flush());
        if let Err(error) = steps.and(flushed) {
            phase.doubts.push(Doubt::new(DoubtKind::HarnessError, error.to_string()));
        }
        Ok(phase)
    }

    fn job(&self, part: &Part, base: i64, duration: Duration, recorder: Arc<Recorder>, stop: Stop) -> Job {
        let config = &self.config;
        let Part { workload, rate, tally, .. } = part;
        let (workload, rate, tally) = (*workload, *rate, Arc::clone(tally));
        let (prefix, own_store, may_compact) = match &config.target {
            Target::Start { .. } => ("", true, true),
            Target::Running { prefix, may_compact, .. } => (prefix.as_str(), false, *may_compact),
        };
        let processes = config.concurrency.max(workload.processes_min());
        let members = match &self.users {
            // Only the role `root` may change roles.
            Some(users) if workload != WorkloadName::Roles => users.clients.clone(),
            Some(_) | None => self.members.clone(),
        };
        let setup = Setup {
            space: workload.space(prefix),
            seed: config.seed,
            own_store,
            may_compact,
            txn_revisions: config.txn_revisions,
            txn_rewrites: config.txn_rewrites,
            base,
            pace: WatchPace { per_s: rate.per_s(), processes },
        };
        let plan = JobPlan {
            workload,
            setup,
            rate,
            processes,
            duration,
            deadline: config.deadline,
            impatient: config.impatient,
            members,
            recorder,
            tally,
            stop,
        };
        plan.job()
    }

    fn header(&self, workload: WorkloadName) -> Header {
        Header {
            v: VERSION,
            seed: self.config.seed,
            scenario: workload.definition().judged_as.into(),
            faults: self.config.faults.iter().map(|fault| fault.to_string()).collect(),
            system: self.system.clone(),
            nodes: self.members.len(),
            clock: "monotonic_ns".into(),
        }
    }

    async fn steps(
        &self,
        jobs: Jobs,
        recorders: &[Arc<Recorder>],
        number: usize,
        duration: Duration,
        base: i64,
        phase: &mut PhaseOutcome,
    ) -> io::Result<()> {
        let tallies: Vec<Arc<Tally>> = phase.parts.iter().map(|part| Arc::clone(&part.tally)).collect();
        let names: Vec<&str> = phase.parts.iter().map(|part| part.workload.name()).collect();
        let name = format!("phase {number}: {}", names.join(", "));
        // If a workload runs alone on its own store, it creates every revision after the base.
        let alone = names.len() == 1 && matches!(self.config.target, Target::Start { .. });
        recorders.record(What::Observe {
            node: self.members[0].name.clone(),
            f: "base".into(),
            value: json!({ "revision": base, "alone": alone }),
        })?;

        recorders.record(What::Phase { f: "load".into() })?;
        self.progress.phase_of(&name, tallies, duration);
        let loads = self.each(jobs, |job| job.load());
        let (jobs, errors) = self.load_beside_faults(loads, recorders, number, duration, phase).await;

        // The cluster is healed even if the load failed.
        recorders.record(What::Phase { f: "heal".into() })?;
        self.progress.phase(&format!("{name}: healing"), Vec::new());
        self.heal(&mut phase.doubts).await;
        if self.stop.is_stopped() || !errors.is_empty() {
            phase.doubts.extend(harness_errors(errors));
            return Ok(());
        }
        let settled = self.settle(recorders, phase, SETTLE_LIMIT).await?;

        recorders.record(What::Phase { f: "final".into() })?;
        self.progress.phase(&format!("{name}: final reads"), Vec::new());
        let limit = if settled { SETTLE_LIMIT } else { UNSETTLED_LIMIT };
        let patience = self.patience(limit).await;
        let (_, errors, _) = self.each(jobs, move |job| job.final_reads(patience)).await;
        phase.doubts.extend(errors.into_iter().map(|error| Doubt::new(DoubtKind::NotSettled, error)));
        // The members must agree again, as the reads may have caused changes.
        let settled = self.settle(recorders, phase, limit).await?;
        if let Some(users) = self.users.as_ref().filter(|_| settled) {
            let compared = permissions::compare(&users.clients, &users.operators, number, &self.stop);
            phase.permissions = Some(compared.await);
        }
        Ok(())
    }

    /// Injects the phase's faults during the load. Returns the remaining jobs and the errors of the load.
    async fn load_beside_faults(
        &self,
        loads: impl Future<Output = (Jobs, Vec<String>, Vec<(usize, LoadOutcome)>)>,
        recorders: &[Arc<Recorder>],
        number: usize,
        duration: Duration,
        phase: &mut PhaseOutcome,
    ) -> (Jobs, Vec<String>) {
        let loaded = Stop::default();
        let load = async {
            let done = loads.await;
            loaded.stop();
            done
        };
        let plan = self.plan(number, duration, phase.parts.iter().map(|part| part.workload));
        let administrate = async {
            let Some(users) = &self.users else { return 0 };
            users.administrate(self.config.seed.wrapping_add(number as u64), &loaded).await
        };
        let ((jobs, errors, outcomes), summary, (), changes) = tokio::join!(
            load,
            self.faults(recorders, (number, plan), &loaded),
            observe_roles(&self.members, recorders, &loaded),
            administrate
        );
        phase.changes = changes;
        phase.proved = summary.proved().into_keys().collect();
        phase.doubts.extend(self.doubts_of(summary));
        for (index, outcome) in outcomes {
            phase.parts[index].outcome = Some(outcome);
        }
        (jobs, errors)
    }

    /// Injects the phase's faults until the load ends or the run is stopped.
    async fn faults(
        &self,
        recorders: &[Arc<Recorder>],
        (number, plan): (usize, Plan),
        loaded: &Stop,
    ) -> Summary {
        let Some(cluster) = &self.cluster else { return Summary::default() };
        if plan.faults.is_empty() {
            return Summary::default();
        }
        self.note(|file| file.plan(number, &plan));
        let watched = self.progress.watch(recorders.to_vec());
        let sink: nemesis::Sink = Arc::new(move |what| {
            // The recorders report the error again when the phase ends.
            if let Err(error) = watched.record(what) {
                tracing::error!(%error, "a fault is missing from a history");
            }
        });
        let stop = async {
            tokio::select! {
                () = self.stop.stopped() => {}
                () = loaded.stopped() => {}
            }
        };
        let mut summary = nemesis::run(&plan, Arc::clone(cluster), sink, stop).await;
        // The load's end is the regular end of the plan.
        summary.stopped = false;
        self.note(|file| file.carried_out(number, &summary));
        summary
    }

    /// Reasons why the faults prove less than they should.
    fn doubts_of(&self, mut summary: Summary) -> Vec<Doubt> {
        let not_healed = std::mem::take(&mut summary.heal_errors).into_iter();
        let mut doubts: Vec<Doubt> =
            not_healed.map(|error| Doubt::new(DoubtKind::NotHealed, error)).collect();
        if !self.stop.is_stopped() {
            let vain = summary.doubts().into_iter();
            doubts.extend(vain.map(|error| Doubt::new(DoubtKind::FaultWithoutEffect, error)));
        }
        doubts
    }

    /// The fault plan of a phase with these workloads: the replayed one, or a new one from the seed.
    fn plan(
        &self,
        number: usize,
        duration: Duration,
        mut workloads: impl ExactSizeIterator<Item = WorkloadName>,
    ) -> Plan {
        if let Some(file) = &self.config.replay {
            return Plan::again(file.of_phase(number), duration);
        }
        // Each phase has a plan of its own, derived from the same seed.
        let seed = self.config.seed.wrapping_add(number as u64);
        // Random compactions would confuse a workload that runs alone, as it accounts for every revision, and `watch`
        // and `api`, which must know the compacted revisions.
        let counts = workloads.len() == 1
            || workloads.any(|workload| matches!(workload, WorkloadName::Watch | WorkloadName::Api));
        let faults = &self.config.faults;
        let faults = if counts { faults.without_compaction() } else { faults.clone() };
        let mut options = nemesis::Options::new(seed, duration, faults);
        options.overlap = self.config.overlap;
        if let Some(time) = self.config.fault_time {
            options.pace = options.pace.lasting(time);
        }
        let earlier: Vec<_> = {
            let file = self.plan_file.lock().unwrap_or_else(PoisonError::into_inner);
            file.lines.iter().map(|line| line.planned).collect()
        };
        Plan::draw_after(&options, &earlier)
    }

    /// Updates the plan file, and writes it to disk.
    pub(super) fn note(&self, what: impl FnOnce(&mut PlanFile)) {
        let mut file = self.plan_file.lock().unwrap_or_else(PoisonError::into_inner);
        what(&mut file);
        if let Err(error) = file.write(&self.config.out) {
            tracing::warn!(%error, "{} cannot be written", PlanFile::NAME);
        }
    }

    /// Runs `work` for all jobs in parallel. A job that panics is dropped, and leaves an error.
    async fn each<T: Send + 'static>(
        &self,
        jobs: Jobs,
        work: impl for<'a> Fn(&'a mut Job) -> Work<'a, T> + Copy + Send + 'static,
    ) -> (Jobs, Vec<String>, Vec<(usize, T)>) {
        let mut tasks = JoinSet::new();
        for (index, mut job) in jobs {
            tasks.spawn(async move {
                let outcome = work(&mut job).await;
                (index, job, outcome)
            });
        }
        let (mut jobs, mut errors, mut outcomes) = (Jobs::new(), Vec::new(), Vec::new());
        while let Some(done) = tasks.join_next().await {
            match done {
                Ok((index, job, outcome)) => {
                    jobs.push((index, job));
                    match outcome {
                        Ok(outcome) => outcomes.push((index, outcome)),
                        Err(error) => errors.push(error.to_string()),
                    }
                }
                Err(error) => errors.push(format!("the harness failed: {error}")),
            }
        }
        jobs.sort_by_key(|(index, _)| *index);
        (jobs, errors, outcomes)
    }

    async fn heal(&self, doubts: &mut Vec<Doubt>) {
        if let Some(cluster) = &self.cluster
            && let Err(error) = cluster.heal().await
        {
            doubts.push(Doubt::new(DoubtKind::NotHealed, format!("healing failed: {error}")));
        }
    }

    /// Timeout for requests to all members, at most `limit`. It is short if a member has crashed, because that member
    /// never answers.
    async fn patience(&self, limit: Duration) -> Duration {
        match self.gone().await {
            Some(_) => limit.min(CRASHED_LIMIT),
            None => limit,
        }
    }

    /// Waits until the members agree, for at most `limit`, and records their status. Returns whether they agreed.
    async fn settle(
        &self,
        recorders: &[Arc<Recorder>],
        phase: &mut PhaseOutcome,
        limit: Duration,
    ) -> io::Result<bool> {
        let absent = self.config.target.absent_key();
        let settled = tokio::select! {
            settled = settle_with(&self.members, &absent, limit, &self.stop) => settled,
            gone = self.member_gone() => Err(format!("{gone} has ended by itself")),
        };
        match settled {
            Ok(observations) => {
                observations.into_iter().try_for_each(|what| recorders.record(what))?;
                Ok(true)
            }
            Err(missing) => {
                let sentence = format!("the members did not come to agree after healing: {missing}");
                phase.doubts.push(Doubt::new(DoubtKind::NotSettled, sentence));
                Ok(false)
            }
        }
    }

    /// Returns when a member has crashed. Crashed members are not restarted.
    async fn member_gone(&self) -> NodeIndex {
        loop {
            if let Some(gone) = self.gone().await {
                return gone;
            }
            tokio::time::sleep(GONE_POLL).await;
        }
    }

    /// A member that has crashed, if there is one.
    pub(super) async fn gone(&self) -> Option<NodeIndex> {
        let cluster = self.cluster.as_ref()?;
        for index in cluster.indexes() {
            if let ProcessState::Exited { .. } = cluster.state(index).await {
                return Some(index);
            }
        }
        None
    }
}

fn harness_errors(errors: Vec<String>) -> impl Iterator<Item = Doubt> {
    errors.into_iter().map(|error| Doubt::new(DoubtKind::HarnessError, error))
}
