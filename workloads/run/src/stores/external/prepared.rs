//! Programs that speak Maelstrom's protocol, and stores behind adapters that do, as the [`PreparedStore`] of a run.

use super::guest::Guest;
use crate::runner::collected::SharedCollected;
use crate::runner::kept::Kept;
use crate::runner::spec::{Recorded, RunSpec};
use crate::runner::store::{Api, PreparedStore, RunningStore, Workload, weight};
use crate::runner::{assertions, identity};
use async_trait::async_trait;
use checker::Options;
use checker::online::Check;
use cluster::NodeIndex;
use cluster::faults::{Fault, Plan, Planned};
use cluster::testbed::{Need, Testbed};
use external::{AssertionFile, Chosen, Complaint, CrashImages, Remarks, Subject};
use harness::activity::Activities;
use harness::scenario::Branching;
use harness::{Driver, Flag, Job, Settings};
use judge::words::counted;
use judge::{Answers, Breach, Ended, StoreTerms};
use judge::{Fact, NodeResult};
use report::{Progress, figures};
use serde_json::{Value, json};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

/// Programs have timers of a few seconds, and no file in which to say that they lack a failover.
const FAILOVER_LIMIT_OF_PROGRAMS: Duration = Duration::from_secs(15);

/// Minimum time for an answer after dense faults, which may have driven up the backoff of retries and elections.
const ROUGH_FINAL_LIMIT: Duration = Duration::from_secs(30);

/// A subject with workloads that run side by side.
#[derive(Clone, Debug)]
pub(crate) struct ProtocolStore {
    pub subject: Subject,
    pub workloads: Vec<Chosen>,
    /// Mean time between the starts and ends of faults, if it is not the usual one.
    pub fault_interval: Option<Duration>,
    pub quota: Option<u64>,
}

#[async_trait]
impl PreparedStore for ProtocolStore {
    fn hosts_name(&self) -> String {
        self.subject.hosts_name()
    }

    fn fault_name(&self, fault: Fault) -> String {
        self.subject.fault_name(fault)
    }

    fn phases(&self) -> Vec<Vec<Workload>> {
        let workload = |one: &Chosen| Workload {
            name: one.name(),
            judged_as: one.judged_as(),
            level: one.levels.first().copied(),
            further_levels: one.levels.iter().skip(1).map(|level| (*level).to_owned()).collect(),
            lasts: false,
            processes_min: 1,
            weight: weight(&one.mix),
        };
        vec![self.workloads.iter().map(workload).collect()]
    }

    /// With `--nemesis-interval`, the faults are those of Maelstrom.
    fn failover_limit(&self) -> Option<Duration> {
        let recovery = self.subject.system_file().and_then(|(file, _)| file.recovery_limit());
        let limit = match self.subject.lack(Need::Messages) {
            None => FAILOVER_LIMIT_OF_PROGRAMS,
            Some(_) => recovery.unwrap_or_default().max(crate::runner::store::FAILOVER_LIMIT),
        };
        (self.subject.nodes().len() > 1 && self.fault_interval.is_none()).then_some(limit)
    }

    fn own_fault_time(&self) -> Option<Duration> {
        self.subject.default_fault_time()
    }

    fn plan(
        &self,
        spec: &RunSpec,
        _phase: usize,
        duration: Duration,
        _: &[Planned],
    ) -> Result<Plan, Duration> {
        let mut turns = self.subject.turns();
        (turns.seed, turns.time_limit, turns.fault_time) = (spec.seed, duration, spec.fault_time);
        (turns.faults, turns.required, turns.overlap) =
            (spec.faults.clone(), spec.required.clone(), spec.overlap);
        turns.interval = self.fault_interval;
        turns.plan()
    }

    async fn start(
        &self,
        spec: &Arc<RunSpec>,
        collected: &SharedCollected,
        progress: &Progress,
        stop: &Flag,
    ) -> Option<Box<dyn RunningStore>> {
        let subject = &self.subject;
        let folder = spec.out.join("nodes");
        let faults = spec.faults_to_prepare();
        if let Some(note) = subject.note_on_disks(faults.iter().copied()) {
            progress.note(&note);
        }
        let names = subject.nodes()[..subject.members()].to_vec();
        let verb = if subject.endpoints().is_some() { "connecting to" } else { "starting" };
        let mut doing = format!("{verb} {} of {}", counted(names.len(), "node"), subject.name());
        progress.phase(&doing, Vec::new());
        let node = |name: &String| NodeResult {
            name: name.clone(),
            url: subject.channel().name.to_owned(),
            log: subject.endpoints().is_none().then(|| format!("nodes/{name}.log").into()),
        };
        collected.lock().system = Some(subject.name().to_owned());
        collected.lock().set_nodes(names.iter().map(node).collect());
        collected.lock().observed.other_nodes = subject.nodes()[subject.members()..].to_vec();
        let refuse = |error: external::RunError| collected.lock().usage = Some(error.to_string());
        let images = match spec.scenario.as_ref().map(|scenario| &scenario.steps.branching) {
            Some(Branching { image: Some(image), .. }) => CrashImages::Restored(image),
            Some(Branching { branches, .. }) if !branches.is_empty() => CrashImages::Taken,
            Some(_) | None => CrashImages::Unused,
        };
        let create =
            external::Store::create_for(subject, &self.workloads, &faults, images, &folder, spec.seed);
        let store =
            stop.run_until_cancelled(progress.follow_start(&doing, create)).await?.map_err(refuse).ok()?;
        if let Some(namespace) = store.namespace() {
            doing = format!("creating {namespace} for the run's keys");
            progress.phase(&doing, Vec::new());
        }
        let store = Arc::new(store);
        store.abandon_backups_after(stop);
        let guest = Guest::new(&store, self.quota, collected, stop);
        let start = async {
            // Even the creation of a namespace could evict a key.
            if subject.channel().has_adapters
                && let Some(reason) = guest.guard().await.and_then(|guard| guard.refusal.as_ref())
            {
                return Err(external::RunError::Setting(format!(
                    "the store has no room for a load: {reason}"
                )));
            }
            store.start().await
        };
        let is_up =
            stop.run_until_cancelled(progress.follow_start(&doing, start)).await.transpose().map_err(refuse);
        let may_have_data = spec.recorded == Recorded::Nothing || spec.rate.per_s() == 0;
        let mut is_up = is_up == Ok(Some(true)) && (may_have_data || store.is_empty(spec.deadline).await);
        // A benchmark knows its keys better.
        if is_up && spec.recorded == Recorded::All {
            let requests = spec.rate.per_s().saturating_mul(spec.time_limit.as_secs());
            let found = stop.run_until_cancelled(store.read_before_run(requests, spec.deadline)).await;
            if let Some(obstacle) = found.flatten() {
                collected.lock().no_store(obstacle);
                is_up = false;
            }
            guest.guard().await;
        }
        if !stop.is_cancelled() {
            let notes = store.notes().await;
            collected.lock().notes.extend(notes);
        }
        if is_up
            && faults.iter().any(|fault| fault.waits_for_call())
            && let Some(testbed) = store.testbed()
            && let Some((node, way)) = testbed.untraced_io().await
        {
            let what = format!(
                "faults at the reads, writes and syncs that {} makes through {way}: no tracer sees them",
                node.name
            );
            collected.lock().state(Fact::Untested { what });
        }
        if is_up && let Some(found) = stop.run_until_cancelled(store.identity()).await {
            if let Some((_, version)) = found.versions.first() {
                collected.lock().system = Some(format!("{} ({version})", subject.name()));
            }
            identity::state(found, store.testbed().map(Arc::as_ref), collected).await;
        }
        let spec = Arc::clone(spec);
        let stop = stop.clone();
        let running = Box::new(RunningProtocol {
            activities: store.activities_with(spec.activities.clone(), spec.seed),
            store,
            guest,
            names_faults: subject.system_file().is_some_and(|(file, _)| file.default_faults().is_some()),
            workloads: self.workloads.clone(),
            names,
            spec,
            stop,
            begun: OnceLock::new(),
        });
        if is_up {
            return Some(running);
        }
        running.end(collected, progress).await;
        None
    }

    fn terms(&self, spec: &RunSpec) -> StoreTerms {
        let file = self.subject.system_file().map(|(file, _)| file);
        StoreTerms {
            is_crash_an_anomaly: file.is_some_and(|file| file.is_crash_an_anomaly()),
            has_adapters: self.subject.channel().has_adapters,
            log: self.subject.channel().log.to_owned(),
            has_system_file: file.is_some(),
            lacks_ready_script: file.is_some_and(|file| !file.asks_servers()),
            kills_some: spec.faults.iter().any(|fault| self.fault_name(fault) == "kill"),
            ..StoreTerms::default()
        }
    }

    fn levels(&self) -> Vec<Fact> {
        let of_workload = |chosen: &Chosen| {
            let of = if chosen.built_in().is_some_and(|name| name.has_levels()) {
                "transactions"
            } else {
                "reads"
            };
            chosen
                .levels
                .iter()
                .map(|level| Fact::Level { of: of.into(), level: (*level).into() })
                .collect::<Vec<_>>()
        };
        self.workloads.iter().filter(|chosen| chosen.has_built_in_checks()).flat_map(of_workload).collect()
    }
}

fn position(workloads: &[Chosen], name: &str) -> usize {
    workloads.iter().position(|one| one.name() == name).expect("the store has listed it")
}

struct RunningProtocol {
    store: Arc<external::Store>,
    activities: Option<Arc<Activities>>,
    guest: Guest,
    /// Whether the system file lists its faults. It promises to survive them only one at a time.
    names_faults: bool,
    workloads: Vec<Chosen>,
    names: Vec<String>,
    spec: Arc<RunSpec>,
    stop: Flag,
    /// When the phase began. Its plan starts a little later.
    begun: OnceLock<SystemTime>,
}

impl RunningProtocol {
    async fn judge_assertions(&self, files: &[AssertionFile], collected: &SharedCollected) {
        let damaged = |NodeIndex(node)| {
            let first_ms = collected.lock().observed.damages(Some(node)).map(|fault| fault.start_ms).min()?;
            self.begun.get()?.checked_add(Duration::from_millis(first_ms))
        };
        let files: Vec<_> = files.iter().map(|file| (file.clone(), damaged(file.node))).collect();
        let out = self.spec.out.clone();
        let restores = self.testbed().map(|testbed| testbed.restores()).unwrap_or_default();
        let judged = tokio::task::spawn_blocking(move || assertions::judge(&files, &restores, &out)).await;
        if let Some((check, notes)) = judged.expect("the check of assertions does not panic") {
            let mut collected = collected.lock();
            collected.observed.checks.push(check);
            collected.notes.extend(notes);
        }
    }

    fn is_rough(&self) -> bool {
        self.spec.is_rough()
    }
}

#[async_trait]
impl Driver for RunningProtocol {
    fn testbed(&self) -> Option<&Arc<Testbed>> {
        self.store.testbed()
    }

    fn final_limit(&self, had_faults: bool) -> Duration {
        // A peer that doubles its pauses may try again only as long after the end of a fault as that has lasted.
        let backoff = self.spec.fault_time.unwrap_or_default();
        let least = if self.is_rough() { ROUGH_FINAL_LIMIT + backoff } else { Duration::ZERO };
        self.spec.final_reads.unwrap_or_else(|| self.store.final_limit(had_faults).max(least))
    }

    fn recovery_limit(&self) -> Option<Duration> {
        self.store.recovery_limit().filter(|_| !self.is_rough() || self.names_faults)
    }

    fn activities(&self) -> Option<Arc<Activities>> {
        self.activities.clone()
    }

    fn final_check(&self) -> Option<&str> {
        self.store.own_check()
    }

    fn ends_at_crash(&self) -> bool {
        self.spec.must_recover
    }

    async fn recovered(&self) -> Result<(), String> {
        self.store.recovered().await
    }

    fn event_name(&self, fault: Fault) -> String {
        self.store.event_name(fault)
    }
}

#[async_trait]
impl RunningStore for RunningProtocol {
    fn nodes(&self) -> Vec<String> {
        self.names.clone()
    }

    fn api(&self) -> Api<'_> {
        Api::Protocol(&self.store)
    }

    async fn write_budget(&self) -> Option<Arc<load::WriteBudget>> {
        Some(Arc::clone(&self.guest.guard().await?.budget))
    }

    fn observed_nodes(&self) -> usize {
        0
    }

    async fn begin(&self, _phase: usize, _workloads: usize) -> Result<Value, String> {
        self.begun.get_or_init(SystemTime::now);
        let mut base = json!({ "alone": true });
        // One of Maelstrom's challenges relies on transactions whose nodes share nothing.
        if self.spec.may_be_brief
            && self.workloads.iter().filter_map(Chosen::built_in).any(|name| name.has_levels())
        {
            base["may_diverge"] = true.into();
        }
        Ok(base)
    }

    fn online(
        &self,
        workload: &Workload,
        _: &Value,
        options: &Options,
    ) -> Option<(&'static str, Box<dyn Check>)> {
        // With hundreds of unknown outcomes it takes seconds of CPU, and the check after the load only milliseconds.
        self.workloads[position(&self.workloads, workload.name)]
            .built_in()?
            .online(&Options { model: workload.level, ..options.clone() })
            .filter(|_| !self.is_rough())
    }

    fn job(&self, workload: &Workload, _: &Value, settings: Settings) -> Arc<dyn Job> {
        self.store.job_at(position(&self.workloads, workload.name), settings)
    }

    async fn end(self: Box<Self>, collected: &SharedCollected, _: &Progress) {
        let kept = self.testbed().filter(|_| collected.lock().wants_cluster()).cloned();
        let remarks = self.store.finish(!self.stop.is_cancelled(), kept.is_some()).await;
        if let Some(testbed) = kept {
            let mut clients = Vec::new();
            for node in testbed.indexes().take(testbed.members()) {
                clients.extend(self.store.client(node).await);
            }
            collected.lock().kept = Some(Kept { testbed, clients, _owner: self.store.clone() });
        }
        self.judge_assertions(&remarks.assertion_files, collected).await;
        let mut collected = collected.lock();
        let observed = &mut collected.observed;
        let breach = |complaint: &Complaint| Breach { kind: complaint.kind, sentence: complaint.to_string() };
        observed.breaches = remarks.complaints.iter().map(breach).collect();
        for crash in &remarks.crashes {
            let as_breach = self.store.complaints_of(std::slice::from_ref(crash));
            observed.ended.extend(
                as_breach.iter().map(|one| Ended { crash: crash.clone(), sentence: one.to_string() }),
            );
        }
        observed.answers = Answers {
            requests: remarks.requests,
            timely: remarks.timely_answers,
            late: remarks.late_answers,
        };
        if let Some(traffic) = self.testbed().and_then(|testbed| testbed.hosts().traffic())
            && !observed.lacks_answers()
            && remarks.operations > 0
        {
            observed.checks.push(figures::of_messages(
                remarks.server_messages,
                remarks.operations,
                traffic.types(),
            ));
        }
        let Remarks { unjudged_answers, messages, repeated_answers, troubles, .. } = remarks;
        if unjudged_answers > 0 {
            collected.notes.push(format!(
                "{unjudged_answers} writes count as timed out although they were acknowledged later; see \
                 `assay manual verdicts`"
            ));
        }
        collected.notes.extend(troubles);
        collected
            .notes
            .extend((messages > 0).then(|| format!("the nodes sent each other {messages} messages")));
        collected.notes.extend((repeated_answers > 0).then(|| {
            format!("answers to requests that already had one: {repeated_answers}; only the first one counts")
        }));
    }
}
