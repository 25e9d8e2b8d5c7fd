//! Programs that speak Maelstrom's protocol, and stores behind adapters that do, as the [`Store`] of a run.

use super::collected::{SharedCollected, lock};
use super::crashes::{first_damage, may_be_refusal};
use super::kept::Kept;
use super::spec::{Recorded, RunSpec};
use super::store::{Api, Running, Store, Workload, weight};
use super::{assertions, identity};
use crate::cluster::Crash;
use crate::cluster::faults::{Fault, Plan, Planned, Target};
use crate::cluster::testbed::Testbed;
use crate::report::{
    Doubt, DoubtKind, ERASING, Fact, FaultResult, NodeResult, Progress, RunResults, WorkloadResult, figures,
};
use crate::words::counted;
use async_trait::async_trait;
use checker::history::Outcome as OpOutcome;
use checker::online::Check;
use checker::sort::SharedSort;
use checker::{History, Options};
use harness::{Driver, Flag, Job, Settings, duration};
use program::{AssertionFile, Chosen, ComplaintKind, Remarks, Subject};
use serde_json::{Value, json};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

/// Maximum length of a quoted error, in characters.
const CRASH_CHARS_MAX: usize = 240;

/// Follows the end of a process in a run with faults.
const CRASH_REMEDY: &str = "; if a server must survive these faults, --must-recover makes that an anomaly, and otherwise name other --faults";

/// Minimum time for an answer after dense faults, which may have driven up the backoff of retries and elections.
const ROUGH_FINAL_LIMIT: Duration = Duration::from_secs(30);

/// A subject with workloads that run side by side.
#[derive(Clone, Debug)]
pub(crate) struct ProtocolStore {
    pub subject: Subject,
    pub workloads: Vec<Chosen>,
    /// Mean time between the starts and ends of faults, if it is not the usual one.
    pub fault_interval: Option<Duration>,
}

#[async_trait]
impl Store for ProtocolStore {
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
            lasts: false,
            processes_min: 1,
            weight: weight(&one.mix),
        };
        vec![self.workloads.iter().map(workload).collect()]
    }

    fn further_levels(&self, workload: &str) -> &[&'static str] {
        self.workloads[position(&self.workloads, workload)].levels.get(1..).unwrap_or_default()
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
    ) -> Option<Box<dyn Running>> {
        let subject = &self.subject;
        let folder = spec.out.join("nodes");
        let faults = spec.faults_to_prepare();
        let names = subject.nodes()[..subject.members()].to_vec();
        let verb = if subject.endpoints().is_some() { "connecting to" } else { "starting" };
        progress.phase(&format!("{verb} {} of {}", counted(names.len(), "node"), subject.name()), Vec::new());
        let node = |name: &String| NodeResult {
            name: name.clone(),
            url: subject.channel().name.to_owned(),
            log: subject.endpoints().is_none().then(|| format!("nodes/{name}.log").into()),
        };
        lock(collected).system = Some(subject.name().to_owned());
        lock(collected).nodes = names.iter().map(node).collect();
        let refuse = |error: program::RunError| lock(collected).usage = Some(error.to_string());
        let create = program::Store::create_for(subject, &self.workloads, &faults, &folder, spec.seed);
        let store = stop.run_until_cancelled(create).await?.map_err(refuse).ok()?;
        if let Some(namespace) = store.namespace() {
            progress.phase(&format!("creating {namespace} for the run's keys"), Vec::new());
        }
        let is_up = stop.run_until_cancelled(store.start()).await.transpose().map_err(refuse);
        let may_have_data = spec.recorded == Recorded::Nothing || spec.rate.per_s() == 0;
        let is_up = is_up == Ok(Some(true)) && (may_have_data || store.is_empty(spec.deadline).await);
        if !stop.is_cancelled() {
            let notes = store.notes().await;
            lock(collected).notes.extend(notes);
        }
        if is_up && let Some(found) = stop.run_until_cancelled(store.identity()).await {
            if let Some((_, version)) = found.versions.first() {
                lock(collected).system = Some(format!("{} ({version})", subject.name()));
            }
            identity::state(found, store.testbed().map(Arc::as_ref), collected).await;
        }
        let spec = Arc::clone(spec);
        let stop = stop.clone();
        let running = Box::new(RunningProtocol {
            store: Arc::new(store),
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

    fn review(
        &self,
        spec: &RunSpec,
        history: &History,
        _: &[FaultResult],
        workload: &mut WorkloadResult,
        results: &mut RunResults,
    ) {
        results.notes.extend(first_crash(history, self.subject.channel().log));
        if self.subject.channel().has_adapters {
            super::refused_write::advise(workload, &mut results.notes);
            if spec.is_round && super::early_timeout::is_seen(history) {
                results.left_out.extend([super::early_timeout::LATE_EFFECTS.to_owned()]);
            }
        }
        if self.subject.system_file().is_some_and(|(file, _)| !file.asks_servers())
            && let Some(note) = super::bypass::note(history)
        {
            results.note_untested(&note);
        }
        let has_writes = results.doubts.iter().all(|doubt| doubt.kind != DoubtKind::HardlyAnyWrite);
        if let Some(missing) = never_succeeded(workload, spec)
            && has_writes
        {
            results.doubt(Doubt::new(DoubtKind::HardlyAnyWrite, format!("{}: {missing}", workload.name)));
        }
        let faults_ns =
            history.faults().iter().map(|fault| fault.start.t..fault.end.map_or(u64::MAX, |end| end.t));
        if results.doubts.is_empty()
            && let Some(dead) = super::dead_requests::find(history.operations(), faults_ns)
        {
            results.doubt(Doubt::new(DoubtKind::NotSettled, format!("{}: {dead}", workload.name)));
        }
        let at = position(&self.workloads, &workload.name);
        let chosen = &self.workloads[at];
        let what =
            if chosen.built_in().is_some_and(|name| name.has_levels()) { "transactions" } else { "reads" };
        if chosen.has_built_in_checks() {
            for level in &chosen.levels {
                results.state(Fact::Level { of: what.into(), level: (*level).into() });
            }
        }
        if workload.name == "pn-counter" && history.faults().iter().any(|fault| ERASING.contains(&&*fault.f))
        {
            results.note_untested(
                "durability, since lost additions of `pn-counter` may cancel each other; use `g-counter`",
            );
        }
        // Such nodes may be shards, of which each has its own data.
        if at == 0 && !spec.has_failover && !spec.is_round && spec.scenario.is_none() {
            let spared = never_killed(history, &self.subject.nodes()[..self.subject.members()]);
            if !spared.is_empty() {
                results.note_untested(&format!("a kill of {}; raise --time-limit", spared.join(", ")));
            }
        }
        let kills_some = at == 0 && spec.faults.iter().any(|fault| self.fault_name(fault) == "kill");
        if kills_some && !spec.faults.contains(Fault::Kill(Target::All)) && self.subject.members() > 1 {
            let remedy = "`--faults kill-all` tells whether the data survives that";
            results.note_untested(&format!("`kill` never hits all nodes at once; {remedy}"));
        }
    }
}

fn position(workloads: &[Chosen], name: &str) -> usize {
    workloads.iter().position(|one| one.name() == name).expect("the store has listed it")
}

struct RunningProtocol {
    store: Arc<program::Store>,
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
        let damaged = |node| self.begun.get()?.checked_add(first_damage(node, &lock(collected))?);
        let files: Vec<_> = files.iter().map(|file| (file.clone(), damaged(file.node))).collect();
        let out = self.spec.out.clone();
        let judged = tokio::task::spawn_blocking(move || assertions::judge(&files, &out)).await;
        if let Some((check, notes)) = judged.expect("the check of assertions does not panic") {
            let mut collected = lock(collected);
            collected.checks.push(check);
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
impl Running for RunningProtocol {
    fn nodes(&self) -> Vec<String> {
        self.names.clone()
    }

    fn api(&self) -> Api<'_> {
        Api::Protocol(&self.store)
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
        let kept = self.testbed().filter(|_| lock(collected).wants_cluster()).cloned();
        let remarks = self.store.finish(!self.stop.is_cancelled(), kept.is_some()).await;
        if let Some(testbed) = kept {
            let mut clients = Vec::new();
            for node in testbed.indexes().take(testbed.members()) {
                clients.extend(self.store.client(node).await);
            }
            lock(collected).kept = Some(Kept { testbed, clients, _owner: self.store.clone() });
        }
        self.judge_assertions(&remarks.assertion_files, collected).await;
        let mut collected = lock(collected);
        let mut complaints = remarks.complaints.clone();
        // A store that has not come up was given nothing to recover from.
        let has_run = !collected.phases.is_empty();
        let is_promised = self.store.is_crash_an_anomaly();
        let must_recover = self.spec.must_recover && has_run;
        let is_anomaly = |crash: &Crash| is_promised || must_recover && !may_be_refusal(crash, &collected);
        let (anomalies, others): (Vec<Crash>, _) = remarks.crashes.iter().cloned().partition(is_anomaly);
        collected.crashes = (is_promised || must_recover).then_some(anomalies);
        // The final reads have shown whether a silent node serves.
        let has_outage = collected.phases.iter().flat_map(|(_, phase)| &phase.gaps).any(|gap| gap.is_outage);
        if has_run && self.is_rough() || must_recover && has_outage {
            complaints.retain(|complaint| complaint.kind != ComplaintKind::Silent);
        }
        complaints.extend(self.store.complaints_of(&others));
        collected.lacks_answers = !complaints.is_empty();
        collected.is_foreign =
            complaints.iter().any(|complaint| complaint.kind == ComplaintKind::NotSupported);
        // The end of a process explains its silence, and the half of a line that it left.
        complaints.shared_sort_by_key(|complaint| complaint.kind != ComplaintKind::Ended);
        let has_faults = !self.spec.faults.is_empty() && !self.spec.must_recover;
        for complaint in &complaints {
            let is_symptom = has_run && complaint.kind == ComplaintKind::Silent;
            let list = if is_symptom { &mut collected.symptoms } else { &mut collected.doubts };
            let remedy = if has_run && complaint.kind == ComplaintKind::Ended && has_faults {
                CRASH_REMEDY
            } else {
                ""
            };
            list.push(Doubt::new(doubt_kind(complaint.kind), format!("{complaint}{remedy}")));
        }
        if let Some(traffic) = self.testbed().and_then(|testbed| testbed.hosts().traffic())
            && complaints.is_empty()
            && remarks.operations > 0
        {
            collected.checks.push(figures::of_messages(
                remarks.server_messages,
                remarks.operations,
                traffic.types(),
            ));
        }
        let Remarks {
            requests,
            late_answers,
            timely_answers,
            unjudged_answers,
            messages,
            repeated_answers,
            troubles,
            ..
        } = remarks;
        if late_answers > timely_answers {
            let fact = Fact::MostlyLate {
                late: late_answers,
                answers: late_answers + timely_answers,
                deadline: duration::format(self.spec.deadline),
            };
            if late_answers * 4 > requests * 3 && !self.is_rough() {
                collected.doubts.push(Doubt::new(DoubtKind::HardlyServed, fact.to_string()));
            } else {
                collected.state(fact);
            }
        }
        if unjudged_answers > 0 {
            collected.notes.push(format!(
                "{unjudged_answers} writes count as timed out although they were acknowledged later; see \
                 docs/verdicts.md#late-answers"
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

/// Empty for a run without kills.
fn never_killed<'a>(history: &History, members: &'a [String]) -> Vec<&'a str> {
    let kills = history.faults().iter().filter(|fault| fault.f.starts_with("kill"));
    let killed: Vec<_> = kills.filter_map(|fault| fault.value["nodes"].as_array()).flatten().collect();
    let is_spared = |member: &&str| !killed.is_empty() && killed.iter().all(|node| *node != member);
    members.iter().map(String::as_str).filter(is_spared).collect()
}

/// Describes a function that was called often and never succeeded. The history then says nothing about it.
fn never_succeeded(workload: &WorkloadResult, spec: &RunSpec) -> Option<String> {
    let calls_min = if spec.may_be_brief { 5 } else { 50 };
    // Among dense faults, the value to compare with may always be out of date.
    let mut expected = workload.counts.iter().filter(|(f, _)| !spec.is_rough() || *f != "cas");
    let (f, counts) = expected.find(|(_, counts)| counts.ok == 0 && counts.total() >= calls_min)?;
    Some(format!("none of {} calls of `{f}` succeeded", counts.total()))
}

/// Quotes the first answer with the error `crash`, which is usually an exception in the program.
fn first_crash(history: &History, log: &str) -> Option<String> {
    let (operation, error) = history.operations().iter().find_map(|operation| match &operation.outcome {
        OpOutcome::Fail { error, .. } | OpOutcome::Info { error: Some(error), .. } => {
            (error.kind == "crash" && !error.text.is_empty()).then_some((operation, error))
        }
        OpOutcome::Ok { .. } | OpOutcome::Info { error: None, .. } => None,
    })?;
    let (node, f) = (operation.node.as_deref()?, &operation.f);
    let text: String = error.text.chars().take(CRASH_CHARS_MAX).collect();
    Some(format!(
        "the first error with code 13 (outcome unknown) was {node}'s answer to `{f}`: {text:?}; see nodes/{node}.{log}"
    ))
}

fn doubt_kind(kind: ComplaintKind) -> DoubtKind {
    match kind {
        ComplaintKind::Silent | ComplaintKind::Ended | ComplaintKind::HasData => DoubtKind::NoStore,
        ComplaintKind::NoMessage
        | ComplaintKind::LongLine
        | ComplaintKind::WrongSource
        | ComplaintKind::UnknownDestination
        | ComplaintKind::AnswersNothing
        | ComplaintKind::AnsweredTwice
        | ComplaintKind::AnsweredAnother
        | ComplaintKind::WrongAnswer
        | ComplaintKind::NotSupported
        | ComplaintKind::Flood => DoubtKind::MalformedAnswers,
    }
}
