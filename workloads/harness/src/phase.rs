//! One phase of a run: some workloads at the same time, faults during their load, then healing and final reads.

use crate::activity::Runner;
use crate::coverage::Coverage;
use crate::open_loop::finished;
use crate::ordered::Orders;
use crate::scenario::{Scenario, Stage};
use crate::{Driver, Flag, Gap, GapKind, Job, Sent, Show, Unsettled};
use checker::history::event::What;
use checker::history::recorder::{Record, Recorder};
use cluster::faults::{self, Plan, Summary};
use cluster::testbed::{BackupLoad, Client, Testbed};
use cluster::{Crash, ProcessState};
use evidence::activity::Exercised;
use evidence::duration;
use evidence::steps::Played;
use futures_util::future::join_all;
use parking_lot::Mutex as SyncMutex;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

/// Time limit for the first audit, after which the first fault begins anyway.
const FIRST_AUDIT_LIMIT: Duration = Duration::from_secs(10);
/// Maximum time for which the load goes on after a rough plan, whose verdict relies on the final reads.
const ROUGH_RECOVERY_MAX: Duration = Duration::from_millis(300);
/// Time limit for answers after healing if a server has crashed, since it never answers...
const CRASHED_LIMIT: Duration = Duration::from_secs(2);
/// ...and if the nodes have already failed to agree. Nodes that still work answer quickly.
const UNSETTLED_LIMIT: Duration = Duration::from_secs(5);
/// Interval between checks whether the store has recovered from a fault.
const RECOVERY_POLL: Duration = Duration::from_millis(100);
const CRASH_POLL: Duration = Duration::from_millis(250);

/// The parts of a phase.
pub struct Phase<'a> {
    pub driver: &'a dyn Driver,
    /// At least one. All have the same nodes.
    pub jobs: Vec<Arc<dyn Job>>,
    pub plan: Plan,
    /// Minimum duration of the load. It lasts until the plan has ended.
    pub duration: Duration,
    /// Gets the steps of the phase, and its faults.
    pub show: Show,
    /// Interrupts the run: faults are healed, and nothing is read back.
    pub interrupt: &'a Flag,
    /// The flag in the settings of all jobs: a child of `interrupt`.
    pub stop: &'a Flag,
}

/// Result of a phase, apart from its histories.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct PhaseResult {
    /// For each job; `None` if its load was aborted.
    pub sent: Vec<Option<Sent>>,
    pub faults: Summary,
    pub gaps: Vec<Gap>,
    /// Whether the nodes agreed at the end.
    pub is_settled: bool,
    /// A sentence for each fault from which the store had not recovered within [`Driver::recovery_limit`].
    pub slow_recoveries: Vec<String>,
    /// Servers that crashed where a fault allowed them to refuse their files. The testbed does not list them.
    pub crashes_in_faults: Vec<Crash>,
    pub played: Option<Played>,
    /// How long the phase waited for data or service that never came.
    pub waited_in_vain: Option<Duration>,
    /// Whether one node served at a time, while the others turned all requests away.
    pub has_sole_server: bool,
    pub activities: Exercised,
    /// The sentence about the user's own check at the end, if that has failed.
    pub failed_check: Option<String>,
}

/// The clients and the activities that a phase shares with its steps.
struct Helpers<'a> {
    orders: Option<Arc<dyn Orders>>,
    runner: Option<&'a Arc<Runner>>,
}

impl Phase<'_> {
    /// Runs the phase. The store is healed when it returns, whatever has failed.
    pub async fn run(&self) -> PhaseResult {
        self.run_after(None).await
    }

    /// The same, but the plan and its load begin after the steps of a scenario.
    pub async fn run_after(&self, scenario: Option<&Scenario>) -> PhaseResult {
        let mut outcome = PhaseResult::default();
        let orders = Arc::clone(&self.jobs[0]).orders();
        let has_own_client = scenario.is_some_and(|scenario| scenario.vocabulary.has_own_client);
        let runner = self.runner(if has_own_client { None } else { orders.clone() });
        let steps = self.steps(scenario, Helpers { orders, runner: runner.as_ref() }, &mut outcome);
        let steps = self.passing_on_interrupt(steps).await;
        outcome.activities = runner.map(|runner| runner.take_record()).unwrap_or_default();
        if let Some(played) = &mut outcome.played
            && let Some(traffic) = self.driver.testbed().and_then(|testbed| testbed.hosts().traffic())
        {
            played.sent_types = traffic.types().into_keys().collect();
        }
        outcome.waited_in_vain = self.jobs.iter().find_map(|job| job.waits().in_vain());
        outcome.has_sole_server = self.has_sole_server();
        self.jobs.iter().for_each(|job| job.waits().close());
        let flushed = self.jobs.iter().try_for_each(|job| job.recorder().flush());
        if let Err(error) = steps.and(flushed) {
            outcome.gaps.push(Gap::new(GapKind::Harness, error.to_string()));
        }
        outcome
    }

    /// Tells the testbed of an interrupt during `work`, which still runs to its end.
    async fn passing_on_interrupt<T>(&self, work: impl Future<Output = T>) -> T {
        let tell = |is_interrupted| {
            if let Some(testbed) = self.driver.testbed() {
                testbed.set_interrupted(is_interrupted);
            }
        };
        tell(false);
        let mut work = Box::pin(work);
        if let Some(result) = self.interrupt.run_until_cancelled(&mut work).await {
            return result;
        }
        tell(true);
        work.await
    }

    async fn steps(
        &self,
        scenario: Option<&Scenario>,
        helpers: Helpers<'_>,
        outcome: &mut PhaseResult,
    ) -> io::Result<()> {
        let runner = helpers.runner.map(Arc::as_ref);
        if let Some(runner) =
            runner.filter(|runner| runner.needs_control(scenario.map(Scenario::use_of_state)))
        {
            runner.control().await;
        }
        self.step("load")?;
        let errors = self.load_beside_faults(scenario, helpers, outcome).await;
        let was_wound_up = self.wind_up().is_cancelled();
        self.wind_up().cancel();
        let marked = self.step("heal");
        if let Some(testbed) = self.driver.testbed()
            && let Err(error) = testbed.heal().await
        {
            outcome.gaps.push(Gap::new(GapKind::NotHealed, format!("healing failed: {error}")));
        }
        errors.into_iter().try_for_each(Err).and(marked)?;
        if self.interrupt.is_cancelled() {
            return Ok(());
        }
        if let Some(runner) = runner
            && !was_wound_up
        {
            self.compare_across_restart(runner, outcome).await;
        }
        let mut limit = self.driver.final_limit(!self.plan.faults.is_empty() || scenario.is_some());
        if !self.settle(limit, outcome).await? {
            limit = limit.min(UNSETTLED_LIMIT);
        }
        // A test with its own client has done its own final reads.
        let jobs = if scenario.is_some_and(|scenario| scenario.vocabulary.has_own_client) {
            &[][..]
        } else {
            &self.jobs
        };
        let patience = self.patience(limit).await;
        let audits = jobs.iter().map(|job| tokio::spawn(Arc::clone(job).audit_after_healing(patience)));
        join_all(audits).await.into_iter().try_for_each(finished)?;
        self.step("final")?;
        let patience = self.patience(limit).await;
        let ends = jobs.iter().map(|job| tokio::spawn(Arc::clone(job).finish(patience)));
        for gaps in join_all(ends).await {
            outcome.gaps.extend(finished(gaps)?);
        }
        // The nodes must agree again, as the reads may have caused changes.
        outcome.is_settled = self.settle(limit, outcome).await?;
        if let Some(testbed) = self.driver.testbed() {
            self.hear_restarted(testbed, patience, outcome).await;
            self.describe_outages(testbed, outcome);
        }
        self.await_last_recovery(patience, outcome).await;
        self.ask_store_at_end(runner, patience, outcome).await;
        Ok(())
    }

    /// Clients may be served by a store that could not survive another fault. Any other gap has its own report.
    async fn await_last_recovery(&self, limit: Duration, outcome: &mut PhaseResult) {
        if outcome.faults.outcomes.is_empty() || !self.is_whole(outcome).await {
            return;
        }
        let limit = limit.max(self.driver.recovery_limit().unwrap_or_default());
        let mut wait = self.jobs[0].waits().service(limit, self.stop);
        while let Err(lack) = self.driver.recovered().await {
            if !wait.goes_on(&lack, true).await {
                let sentence = format!(
                    "the store has not recovered after healing: {lack}; if it needs longer, raise `recovery` in [time-limits]"
                );
                outcome.gaps.extend((!wait.is_cut_short()).then(|| Gap::new(GapKind::NotSettled, sentence)));
                return;
            }
        }
    }

    fn wind_up(&self) -> Flag {
        self.jobs[0].waits().wind_up
    }

    async fn patience(&self, limit: Duration) -> Duration {
        if self.crashed().await.is_empty() { limit } else { limit.min(CRASHED_LIMIT) }
    }

    /// Waits for the servers that have not answered since their last restart. The requests of clients do not show that,
    /// since an adapter may turn to another server.
    async fn hear_restarted(&self, testbed: &Testbed, limit: Duration, outcome: &mut PhaseResult) {
        let waits = self.jobs[0].waits();
        let mut wait = waits.service(limit, self.stop);
        for index in testbed.unheard() {
            let name = &testbed.node(index).name;
            let kind = GapKind::Unread(name.clone());
            // A crash has its own report, and a server that was removed from the cluster does not run.
            while outcome.gaps.iter().all(|gap| gap.kind != kind)
                && matches!(testbed.state(index).await, ProcessState::Running { .. })
                && let Err(why) = testbed.answers(index).await
            {
                let sentence = format!("{name} has not answered since its restart: {why}");
                if !wait.goes_on(&sentence, waits.for_service).await {
                    outcome.gaps.push(Gap::new(kind, sentence).outage_if(true, Some(name)));
                    break;
                }
            }
        }
    }

    /// Adds the logs.
    fn describe_outages(&self, testbed: &Testbed, outcome: &mut PhaseResult) {
        for gap in outcome.gaps.iter_mut().filter(|gap| gap.is_outage) {
            // The waits have ended early then.
            gap.is_outage = !self.stop.is_cancelled() && self.jobs[0].waits().proved().is_none();
            let named = testbed.nodes().iter().find(|node| gap.node.as_ref() == Some(&node.name));
            gap.log_tail = named.map(|node| testbed.log_tail(node.index)).unwrap_or_default();
        }
    }

    pub(crate) fn recorders(&self) -> Vec<Arc<Recorder>> {
        self.jobs.iter().map(|job| Arc::clone(job.recorder())).collect()
    }

    fn step(&self, name: &str) -> io::Result<()> {
        let what = What::Phase { f: name.to_owned() };
        (self.show)(&what);
        self.recorders().record(what)
    }

    /// Returns the errors of the load.
    async fn load_beside_faults(
        &self,
        scenario: Option<&Scenario>,
        helpers: Helpers<'_>,
        outcome: &mut PhaseResult,
    ) -> Vec<io::Error> {
        let may_begin = Flag::new();
        let may_end = Flag::new();
        let loaded = Flag::new();
        let recorders = self.recorders();
        let _client = self.lend_client(scenario);
        let load = async {
            let mut done: Vec<_> = self.jobs.iter().map(|_| Ok(Ok(Sent::default()))).collect();
            tokio::select! {
                biased;
                () = may_begin.cancelled() => {
                    let _backup_loads = self.lend_backup_loads();
                    let loads = self.jobs.iter().map(|job| tokio::spawn(Arc::clone(job).load(self.duration, may_end.clone())));
                    done = join_all(loads).await;
                }
                () = may_end.cancelled() => {}
            }
            loaded.cancel();
            done
        };
        // A backup or a restore could fail on the tables that an activity is changing.
        let has_backup = self.plan.faults.iter().any(|planned| planned.fault == faults::Fault::BACKUP);
        let activities = async {
            if let Some(runner) = helpers.runner
                && loaded.run_until_cancelled(may_begin.cancelled()).await.is_some()
            {
                runner.mix(has_backup, &loaded).await;
            }
        };
        let mut unserved = None;
        let slow_recoveries = Mutex::default();
        let crashes = Arc::default();
        let faults = async {
            let mut summary = Summary::default();
            if let Some(scenario) = scenario {
                if scenario.has_load {
                    may_begin.cancel();
                }
                let (played, of_steps) =
                    self.play(scenario, &helpers, self.sink(Arc::clone(&crashes)), &mut unserved).await;
                summary = of_steps;
                if !outcome.played.insert(played).is_complete() || self.duration.is_zero() {
                    may_end.cancel();
                    return summary;
                }
            }
            may_begin.cancel();
            let begun = Instant::now();
            summary.merge(
                self.faults(self.sink(Arc::clone(&crashes)), &mut unserved, &slow_recoveries, &loaded).await,
            );
            let planned_end = self.plan.faults.iter().map(|planned| planned.end_ms()).max();
            let rest = planned_end.map(|end| self.duration.saturating_sub(Duration::from_millis(end)));
            let most = if self.plan.is_rough { ROUGH_RECOVERY_MAX } else { self.jobs[0].rest_max() };
            let mut rest = rest.unwrap_or_default().min(most);
            // A load that began beside the steps has used up some of its time.
            if scenario.is_some() {
                rest = rest.max(self.duration.saturating_sub(begun.elapsed()));
            }
            self.wind_up().run_until_cancelled(loaded.run_until_cancelled(sleep(rest))).await;
            may_end.cancel();
            summary
        };
        let watch = loaded.run_until_cancelled(async {
            let nodes = self.driver.testbed().map_or(usize::MAX, |testbed| testbed.nodes().len());
            let fatal = if self.driver.ends_at_crash() { 1 } else { nodes };
            while self.crashed().await.len() < fatal {
                sleep(CRASH_POLL).await;
            }
            self.stop.cancel();
        });
        let (done, summary, (), (), _) =
            tokio::join!(load, faults, activities, self.driver.beside_load(&recorders, &loaded), watch);
        let when = if unserved.is_some() { "before the first fault" } else { "during the load" };
        let unserved = unserved.unwrap_or_else(|| self.end_first_audit());
        if !self.stop.is_cancelled() && !self.has_sole_server() {
            for node in unserved {
                outcome.gaps.push(Gap::new(GapKind::NotServed, format!("{node} served no request {when}")));
            }
        }
        self.note_faults(summary, outcome);
        outcome.slow_recoveries = slow_recoveries.into_inner();
        outcome.crashes_in_faults.append(&mut crashes.lock());
        let mut errors = Vec::new();
        outcome.sent =
            done.into_iter().map(|sent| finished(sent).map_err(|error| errors.push(error)).ok()).collect();
        errors
    }

    /// The faults get this client until it is dropped. A test with its own client has no adapters.
    fn lend_client(&self, scenario: Option<&Scenario>) -> Option<Arc<dyn Client>> {
        if scenario.is_some_and(|scenario| scenario.vocabulary.has_own_client) {
            return None;
        }
        let client = Arc::clone(&self.jobs[0]).fault_client()?;
        self.driver.testbed()?.set_client(&client);
        Some(client)
    }

    /// Each backup gets these loads until they are dropped.
    fn lend_backup_loads(&self) -> Vec<Arc<dyn BackupLoad>> {
        let Some(testbed) = self.driver.testbed().filter(|testbed| testbed.database().backups().is_some())
        else {
            return Vec::new();
        };
        let loads: Vec<_> = self.jobs.iter().filter_map(|job| Arc::clone(job).backup_load()).collect();
        testbed.set_backup_loads(&loads);
        loads
    }

    /// Notes the nodes that had not served before the first step.
    async fn play(
        &self,
        scenario: &Scenario,
        helpers: &Helpers<'_>,
        sink: faults::Sink,
        unserved: &mut Option<Vec<String>>,
    ) -> (Played, Summary) {
        let (Some(testbed), Some(orders)) = (self.driver.testbed(), helpers.orders.clone()) else {
            return (Played::doubted("steps need a store that the run has started"), Summary::default());
        };
        let wind_up = self.wind_up();
        let stop = self.stop.child_token();
        let stage = Stage {
            recovery: &|| Box::pin(async { self.driver.recovered().await.err() }),
            testbed,
            orders,
            runner: helpers.runner.cloned(),
            recorder: Arc::clone(self.jobs[0].recorder()),
            sink,
            written: self.written(),
            first_fault: self.plan.faults.iter().map(|planned| planned.number + 1).max().unwrap_or(0),
            stop: &stop,
            wind_up: &wind_up,
            interrupt: self.interrupt,
        };
        let unserved = unserved.insert(Vec::new());
        let mut play = std::pin::pin!(scenario.play(stage, || *unserved = self.end_first_audit()));
        if let Some(played) = wind_up.run_until_cancelled(&mut play).await {
            return played;
        }
        stop.cancel();
        play.await
    }

    /// Injects every fault of the plan, unless the load is stopped. Notes the nodes that had not served before the first.
    async fn faults(
        &self,
        sink: faults::Sink,
        unserved: &mut Option<Vec<String>>,
        slow_recoveries: &Mutex<Vec<String>>,
        loaded: &Flag,
    ) -> Summary {
        let Some(testbed) = self.driver.testbed().filter(|_| !self.plan.faults.is_empty()) else {
            return Summary::default();
        };
        loaded.run_until_cancelled(join_all(self.jobs.iter().map(|job| job.warm_up()))).await;
        let mut plan = self.plan.clone();
        if !plan.is_rough && self.jobs.iter().all(|job| job.waits_for_plan()) {
            plan.time_limit_ms = u64::MAX;
        }
        let first_audit = async {
            let _ = timeout(FIRST_AUDIT_LIMIT, self.first_audit()).await;
            unserved.get_or_insert_with(|| self.end_first_audit());
        };
        let wind_up = self.wind_up();
        let stop = self.stop.run_until_cancelled(loaded.run_until_cancelled(wind_up.cancelled()));
        let recovery = |fault| async move {
            let Err(why) = self.recover().await else { return self.crashed().await.is_empty() };
            slow_recoveries.lock().await.push(format!("after {fault}, {why}"));
            false
        };
        faults::run(&plan, Arc::clone(testbed), sink, self.written(), first_audit, recovery, async {
            stop.await;
        })
        .await
    }

    fn written(&self) -> faults::Written {
        let jobs = self.jobs.clone();
        Arc::new(move |node, since| jobs.iter().map(|job| job.has_written(node.0, since)).max().flatten())
    }

    fn coverages(&self) -> impl Iterator<Item = parking_lot::MutexGuard<'_, Coverage>> {
        self.jobs.iter().filter_map(|job| job.coverage()).map(|coverage| coverage.lock())
    }

    /// Waits until each node has served, and the load has sent each function through each node. The faults of a rough plan begin
    /// before the load has drawn all functions.
    async fn first_audit(&self) {
        const POLL: Duration = Duration::from_millis(10);
        while !self.unserved().is_empty() {
            sleep(POLL).await;
        }
        if !self.plan.is_rough {
            self.coverages().for_each(|mut coverage| coverage.begin_first_audit());
        }
        while !self.coverages().all(|coverage| coverage.is_first_audit_complete()) {
            sleep(POLL).await;
        }
    }

    /// Returns the nodes that have not served.
    fn end_first_audit(&self) -> Vec<String> {
        self.coverages().for_each(|mut coverage| coverage.end_first_audit());
        self.unserved()
    }

    fn has_sole_server(&self) -> bool {
        self.jobs.iter().all(|job| job.coverage().is_some_and(|coverage| coverage.lock().has_sole_server()))
    }

    /// Waits until the store has recovered from the fault that has just ended. A crashed server would never do so.
    async fn recover(&self) -> Result<(), String> {
        let Some(limit) = self.driver.recovery_limit() else { return Ok(()) };
        let (begun, before) = (Instant::now(), self.served_counts());
        while self.crashed().await.is_empty() {
            sleep(RECOVERY_POLL).await;
            let now = self.served_counts();
            let idle = now.iter().zip(&before).position(|(now, then)| now == then);
            let lack = match idle {
                Some(node) if now == before || !self.has_sole_server() => {
                    Err(format!("{} served no request", self.jobs[0].served()[node].0))
                }
                _ => self.driver.recovered().await,
            };
            let Err(lack) = lack else { break };
            if begun.elapsed() >= limit {
                return Err(format!("the next fault waited {} in vain: {lack}", duration::format(limit)));
            }
        }
        Ok(())
    }

    /// The number of operations of all workloads that each node has served.
    fn served_counts(&self) -> Vec<u64> {
        let add =
            |sum: Vec<u64>, more: Vec<u64>| sum.iter().zip(more).map(|(sum, more)| sum + more).collect();
        self.jobs.iter().map(|job| job.served_counts()).reduce(add).unwrap_or_default()
    }

    /// Records the events of faults, and collects the crashes in their proofs.
    pub(crate) fn sink(&self, crashes: Arc<SyncMutex<Vec<Crash>>>) -> faults::Sink {
        let name = |planned: &faults::Planned| (planned.number, self.driver.event_name(planned.fault));
        let names: Vec<(u64, String)> = self.plan.faults.iter().map(name).collect();
        let (recorders, show) = (self.recorders(), Arc::clone(&self.show));
        Arc::new(move |mut what| {
            if let What::NemesisStart { f, fault, .. }
            | What::NemesisEnd { f, fault, .. }
            | What::NemesisError { f, fault, .. } = &mut what
                && let Some((_, name)) = names.iter().find(|(number, _)| number == fault)
            {
                f.clone_from(name);
            }
            if let What::NemesisStart { proof, .. } | What::NemesisEnd { proof, .. } = &what {
                let mut all = crashes.lock();
                for crash in Crash::in_proof(proof) {
                    if !all.contains(&crash) {
                        all.push(crash);
                    }
                }
            }
            show(&what);
            // The recorders report the error again when the phase ends.
            if let Err(error) = recorders.record(what) {
                tracing::error!(%error, "a fault is missing from a history");
            }
        })
    }

    pub(crate) fn note_faults(&self, mut summary: Summary, outcome: &mut PhaseResult) {
        // A load ends early only for a reason that is reported elsewhere.
        summary.stopped = false;
        let not_healed = std::mem::take(&mut summary.heal_errors);
        outcome.gaps.extend(not_healed.into_iter().map(|error| Gap::new(GapKind::NotHealed, error)));
        if !self.interrupt.is_cancelled() {
            outcome.gaps.extend(summary.outcomes.iter().filter_map(|record| {
                let gap = Gap::new(GapKind::FaultFailed, record.failure()?);
                Some(Gap { fault: Some(record.planned.number), ..gap })
            }));
        }
        outcome.faults = summary;
    }

    /// The nodes that have served no operation of any workload.
    fn unserved(&self) -> Vec<String> {
        let all: Vec<Vec<(&str, bool)>> = self.jobs.iter().map(|job| job.served()).collect();
        let nodes = all[0].iter().enumerate().filter(|(node, _)| all.iter().all(|job| !job[*node].1));
        nodes.map(|(_, (name, _))| (*name).to_owned()).collect()
    }

    /// The nodes whose servers have ended by themselves, and do not run.
    pub(crate) async fn crashed(&self) -> Vec<&str> {
        let mut crashed = Vec::new();
        let Some(testbed) = self.driver.testbed() else { return crashed };
        // Records the crashes, so that a later fault cannot pass them off as its effect.
        if !testbed.crashes().await.is_empty() {
            for node in testbed.nodes() {
                if let ProcessState::Exited { .. } = testbed.state(node.index).await {
                    crashed.push(&*node.name);
                }
            }
        }
        crashed
    }

    /// Waits until the nodes agree, and records what they show. Returns whether they agreed.
    async fn settle(&self, limit: Duration, outcome: &mut PhaseResult) -> io::Result<bool> {
        let crash = async {
            loop {
                if let Some(node) = self.crashed().await.first() {
                    let why = format!("{node} has ended by itself");
                    return Err(Unsettled { why, node: Some((*node).to_owned()) });
                }
                sleep(CRASH_POLL).await;
            }
        };
        let settle = async {
            let waits = self.jobs[0].waits();
            let mut wait = waits.service(limit, self.stop);
            loop {
                match self.driver.settle(limit).await {
                    // Each try has taken the usual limit.
                    Err(lack) if waits.for_service && wait.goes_on(&lack.why, true).await => {}
                    settled => return settled,
                }
            }
        };
        let settled = tokio::select! {
            biased;
            settled = settle => settled,
            crash = crash => crash,
        };
        match settled {
            Ok(observed) => {
                observed.into_iter().try_for_each(|what| self.recorders().record(what)).map(|()| true)
            }
            Err(Unsettled { why, node }) => {
                let sentence = format!("the members did not come to agree after healing: {why}");
                outcome.gaps.push(Gap::new(GapKind::NotSettled, sentence).outage_if(true, node.as_deref()));
                Ok(false)
            }
        }
    }
}
