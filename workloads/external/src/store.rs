//! A subject that runs: its testbed, and the processes that speak the protocol.

use crate::form::{CrashImages, Ground, Parts};
use crate::load::first_reads;
use crate::load::requests::Requests;
use crate::load::support::Support;
use crate::nodes::adapter::Adapter;
use crate::nodes::crash_patterns;
use crate::nodes::scripts::Scripts;
use crate::transport::connections::Connections;
use crate::transport::journal::Journal;
use crate::transport::network::Network;
use crate::transport::sdk_files::{AssertionFile, SdkFiles};
use crate::workload::Sender;
use crate::{Chosen, Complaint, Generator, Loan, Mix, Program, RunError, Subject, WorkloadName};
use async_trait::async_trait;
use checker::isolation::levels::STRONGEST;
use cluster::faults::{Fault, Target};
use cluster::starting::Excerpt;
use cluster::task::erased;
use cluster::testbed::{Need, SPARES, Testbed};
use cluster::{Crash, Node, NodeIndex};
use evidence::complaint::ComplaintKind;
use harness::{Clients, Driver, Job, Settings};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::task::JoinSet;

/// Time limit for an answer after a load without faults.
const CALM_FINAL_LIMIT: Duration = Duration::from_secs(5);
/// Time for which the next fault waits for the recovery of servers.
const RECOVERY_LIMIT: Duration = Duration::from_secs(20);
/// Number of requests in a row without an answer from which on a node counts as silent.
const OPEN_MAX: u64 = 3;
/// Numbers of keys and of client processes that are reserved for each workload. All keys fit a signed integer of 32 bits.
const KEYS_EACH: u64 = 100_000_000;
const PROCESSES_EACH: u64 = 1_000_000;
/// The first of the keys that neither a workload nor a benchmark reaches.
const LAST_KEYS: u64 = 20 * KEYS_EACH;

/// A built-in driver, with the settings that it was opened with.
type OpenDriver = (Arc<dyn drivers::Driver>, drivers::Settings);

/// A store with the clients' way to it. [`Store::start`] starts it, and [`Store::end`] must follow in any case.
pub struct Store {
    pub(crate) subject: Subject,
    pub(crate) testbed: Arc<Testbed>,
    pub(crate) connections: Arc<Connections>,
    /// The scripts of a system file.
    pub(crate) scripts: Option<Arc<Scripts>>,
    pub(crate) containers: Option<Arc<remote::compose::Containers>>,
    /// Empty for a program.
    pub(crate) adapters: Vec<Arc<Adapter>>,
    /// Why they do not run beside their nodes, or may have found no store.
    pub(crate) adapters_note: OnceLock<String>,
    /// The version of a cluster that was already up.
    pub(crate) endpoint_version: OnceLock<String>,
    /// Whether a program was ever seen as the client of another server.
    pub(crate) had_outside_peer: AtomicBool,
    /// At least one. They run side by side.
    pub(crate) workloads: Vec<Chosen>,
    seed: u64,
    /// Holds the logs and the journal.
    folder: PathBuf,
    sdk_files: Arc<SdkFiles>,
    /// Delivers delayed messages, bounds the files of SDKs, and follows logs and the addresses of containers.
    _carrier: JoinSet<()>,
}

/// Observations of a store besides its answers.
#[derive(Clone, Debug, Default)]
pub struct Remarks {
    /// Violations of the protocol. A run with any proves nothing about the guarantees of the nodes.
    pub complaints: Vec<Complaint>,
    /// Servers or programs that ended by themselves, or whose logs say that they crashed.
    pub crashes: Vec<Crash>,
    /// Other services of compose files that failed, were restarted or are unhealthy.
    pub troubles: Vec<String>,
    /// Number of messages that nodes sent each other.
    pub messages: u64,
    /// Number of recorded operations, and of the messages among nodes and services until the last one ended.
    pub operations: u64,
    pub server_messages: u64,
    /// Number of answers to requests that had an answer.
    pub repeated_answers: u64,
    /// Number of requests of clients, and of those that were answered after their deadline.
    pub requests: u64,
    pub late_answers: u64,
    pub timely_answers: u64,
    /// Number of late acknowledgements of writes that are not in the history.
    pub unjudged_answers: u64,
    pub assertion_files: Vec<AssertionFile>,
}

impl Store {
    /// Creates the hosts, with what these faults need. Logs and data are in `folder`.
    ///
    /// # Errors
    /// If the hosts cannot be created. Nothing is left behind then.
    pub async fn create(
        subject: &Subject,
        (workload, mix): (WorkloadName, &Mix),
        faults: &[Fault],
        folder: &Path,
        seed: u64,
    ) -> Result<Store, RunError> {
        Store::create_for(
            subject,
            &[Chosen::new(workload, mix.clone())],
            faults,
            CrashImages::Unused,
            folder,
            seed,
        )
        .await
    }

    pub async fn create_for(
        subject: &Subject,
        workloads: &[Chosen],
        faults: &[Fault],
        images: CrashImages<'_>,
        folder: &Path,
        seed: u64,
    ) -> Result<Store, RunError> {
        let folder = &std::path::absolute(folder)?;
        let mut subject = subject.clone();
        if let Some(form) = subject.form.for_run(folder)? {
            subject.form = form;
        }
        let form = &subject.form;
        let spares =
            if faults.iter().any(|fault| fault.needs().contains(&Need::Spares)) { SPARES } else { 0 };
        let members = subject.members + spares;
        let mut all_ids = subject.ids.clone();
        all_ids.extend((subject.members..members).map(|at| NodeIndex(at).to_string()));
        let ids = all_ids[..members].to_vec();
        let network = Arc::new(Network::new(&ids, form.routed().unwrap_or(&Program::default()), seed));
        let setup = workloads
            .iter()
            .filter(|one| one.built_in().is_some())
            .find_map(|one| one.create(seed, &ids).setup(&ids));
        let sdk_files = Arc::new(SdkFiles::new(folder, &all_ids));
        let connections = Connections::new(Arc::clone(&network), ids, setup, form.start_limit());
        let connections = Arc::new(connections.with_sdk_files(form.routed().map(|_| Arc::clone(&sdk_files))));
        let mut workloads = workloads.to_vec();
        for (at, Chosen { mix, .. }) in (0..).zip(&mut workloads) {
            // The pods hold the data of earlier runs.
            if subject.stateful_set().is_some() {
                *mix = mix.with_fresh_keys();
            }
            mix.first_key += at * KEYS_EACH;
        }
        let ground = Ground {
            ids: &all_ids,
            members,
            spares,
            faults,
            workloads: &workloads,
            images,
            folder,
            connections: &connections,
            sdk_files: &sdk_files,
        };
        let mut carrier = JoinSet::new();
        let Parts { layout, database, mut adapters, scripts, containers } =
            form.create(&ground, &mut carrier).await?;
        carrier.spawn(erased(Arc::clone(&sdk_files).keep_bounded()));
        if subject.has_own_client {
            adapters.clear();
        }
        if !adapters.is_empty() {
            network.calls.refuse_repeats();
        }
        network.replace_journal(layout.hosts.traffic().map(|_| Journal::new()));
        carrier.spawn(erased(async move { network.carry().await }));
        let testbed = Arc::new(Testbed::new(layout, database));
        Ok(Store {
            subject,
            testbed,
            connections,
            scripts,
            containers,
            adapters: adapters.into_iter().map(Arc::new).collect(),
            adapters_note: OnceLock::new(),
            endpoint_version: OnceLock::new(),
            had_outside_peer: AtomicBool::new(false),
            workloads,
            seed,
            folder: folder.clone(),
            sdk_files,
            _carrier: carrier,
        })
    }

    /// Whether the store is empty, as far as some reads show. Complains if it is not.
    pub async fn is_empty(&self, limit: Duration) -> bool {
        if self.subject.has_own_client {
            return true;
        }
        for at in 0..self.workloads.len() {
            let reads = self.new_workload(at).first_reads();
            let Connections { network, ids, .. } = &*self.connections;
            let model = self.workloads[at].model.as_ref();
            if let Some(found) = first_reads::find_data(network, &ids[0], reads, model, limit).await {
                network.complaints.add("the store", ComplaintKind::HasData, None, &found);
                return false;
            }
        }
        true
    }

    /// The clients of the workload.
    pub fn job(&self, settings: Settings) -> Arc<dyn Job> {
        self.job_at(0, settings)
    }

    /// The same for one of several workloads.
    pub fn job_at(&self, at: usize, mut settings: Settings) -> Arc<dyn Job> {
        settings.first_process = at as u64 * PROCESSES_EACH;
        settings.has_bursts = self.subject.channel().has_bursts
            || self.workloads[at].built_in().is_some_and(crate::WorkloadName::needs_races);
        self.job_of(at, self.new_workload(at), settings)
    }

    /// Number of nodes that have an adapter. They come first.
    pub fn adapter_count(&self) -> usize {
        if self.subject.channel().has_adapters { self.subject.members() } else { 0 }
    }

    /// The system file's driver, for a benchmark that calls it directly. It has connected to nothing yet.
    ///
    /// # Errors
    /// If a setting is wrong.
    pub fn driver(&self) -> Result<Option<OpenDriver>, drivers::Error> {
        let scripts = self.scripts.as_ref().filter(|scripts| scripts.file.has_driver());
        scripts.map(|scripts| scripts.open_driver(NodeIndex(0))).transpose()
    }

    /// The requests of the workload, for a benchmark. It ends the journal of messages.
    pub fn generator(&self) -> Generator {
        self.connections.network.replace_journal(None);
        Generator::of(&self.workloads[0], self.seed, &self.connections.ids)
    }

    /// The clients that do the final reads after the load of a benchmark.
    pub fn job_after(&self, generator: &mut Generator, mut settings: Settings) -> Arc<dyn Job> {
        settings.first_process = PROCESSES_EACH;
        self.job_of(0, std::mem::replace(&mut generator.workload, self.new_workload(0)), settings)
    }

    /// The clients that prove the recovery after a benchmark that has sent its own requests of `lin-kv`. Their keys and
    /// processes lie beyond the benchmark's.
    pub fn job_beyond(&self, mut settings: Settings) -> Arc<dyn Job> {
        settings.first_process = u64::from(u32::MAX);
        let mut chosen = Chosen::new(WorkloadName::LinKv, Mix::default());
        chosen.mix.first_key = LAST_KEYS;
        chosen.levels.clone_from(&self.workloads[0].levels);
        self.job_of(0, chosen.create(self.seed, &self.connections.ids), settings)
    }

    pub(crate) fn new_workload(&self, at: usize) -> Box<dyn Sender> {
        self.workloads[at].create(self.seed, &self.connections.ids)
    }

    fn job_of(&self, at: usize, workload: Box<dyn Sender>, mut settings: Settings) -> Arc<dyn Job> {
        let has_own_limit = self.subject.final_limit().is_some();
        // A store that promises current reads is wrong at once. A model has its own setting.
        let chosen = &self.workloads[at];
        let guarantee = chosen.guarantee();
        settings.waits.for_data &=
            chosen.built_in().is_none() || !has_own_limit && !chosen.levels.contains(&STRONGEST);
        settings.waits.for_service &= !has_own_limit;
        let write = self.new_workload(at).last_write();
        let support = Support::new(write, self.subject.members, settings.stop.clone());
        // With the final reads of a lagging node, the checks may report that lag in place of an earlier anomaly.
        if guarantee.decides && !guarantee.may_lag() {
            settings.waits.watch(&settings.recorder);
        }
        let connections = Arc::clone(&self.connections);
        let requests = Requests::new(connections, workload, guarantee, support, self.seed, &settings);
        Arc::new(Clients::new(requests, settings))
    }

    /// Lends the pipes of a node's program or adapter to a benchmark; `None` while no process runs. After the first loan,
    /// only benchmarks get answers.
    pub fn lend(&self, node: usize) -> Option<Loan> {
        self.connections.lend(node)
    }

    /// The ids of the processes of a node's adapter, the first one first.
    pub async fn adapter_pids(&self, node: usize) -> Vec<u32> {
        match self.adapters.get(node) {
            Some(adapter) => adapter.process.lock().await.pids(),
            None => Vec::new(),
        }
    }

    /// Whether an adapter has a request that it has not answered, even if its client has given up.
    pub fn has_open_requests(&self) -> bool {
        let mut served = self.connections.ids.iter().map(|id| self.connections.network.calls.served(id));
        served.any(|served| served.asked > served.answered + served.late)
    }

    /// Whether the system file says that a crash is an anomaly.
    pub fn is_crash_an_anomaly(&self) -> bool {
        self.subject.system_file().is_some_and(|(file, _)| file.is_crash_an_anomaly())
    }

    /// Ends all processes, and removes the hosts. After a run that `is_complete`, complains about nodes that fell silent.
    pub async fn end(&self, is_complete: bool) -> Remarks {
        self.finish(is_complete, false).await
    }

    /// Lets this flag cut a backup or a restore short, which may take as long as the start of a store.
    pub fn abandon_backups_after(&self, interrupt: &harness::Flag) {
        if let Some(scripts) = &self.scripts {
            scripts.interrupt.get_or_init(|| interrupt.clone());
        }
    }

    /// The command of the store's own client for a node.
    pub async fn client(&self, node: NodeIndex) -> Option<String> {
        self.scripts.as_ref()?.client(node).await
    }

    /// [`Store::end`]. A caller that `keeps_servers` must stop the testbed later.
    pub async fn finish(&self, is_complete: bool, keeps_servers: bool) -> Remarks {
        let network = &self.connections.network;
        let mut remarks = Remarks { crashes: self.testbed.crashes().await, ..Remarks::default() };
        for Adapter { node, process, .. } in self.adapters.iter().map(Arc::as_ref) {
            for crash in process.lock().await.crashes(node).await {
                network.complaints.add(&node.name, ComplaintKind::Ended, None, &crash_text(&crash));
            }
        }
        remarks.troubles.extend(self.clean_up_pods().await);
        for Adapter { node, process, .. } in self.adapters.iter().map(Arc::as_ref) {
            // It has got its signal, and ends as soon as the kernel can do it.
            let _ = process.lock().await.kill(node).await;
        }
        if let Some((file, _)) = self.subject.system_file() {
            for crash in &mut remarks.crashes {
                let node = self.testbed.all_nodes().iter().find(|node| node.name == crash.node);
                crash.cause = node
                    .and_then(|node| crash_patterns::cause(&file.crash_patterns, &node.log, &crash.log_tail));
            }
            let uncrashed = |node: &&Node| remarks.crashes.iter().all(|crash| crash.node != node.name);
            let find = |node: &Node| {
                crash_patterns::find(&file.crash_patterns, node, &self.testbed.excused(node.index))
            };
            let logged: Vec<Crash> =
                self.testbed.all_nodes().iter().filter(uncrashed).filter_map(find).collect();
            remarks.crashes.extend(logged);
        }
        remarks.troubles.extend(self.remove_namespace().await);
        if !keeps_servers {
            remarks.troubles.extend(self.testbed.stop().await);
        }
        remarks.assertion_files = self.assertion_files();
        if let Some(Err(error)) = network.replace_journal(None).map(|journal| journal.write(&self.folder)) {
            remarks.troubles.push(format!("the journal of messages is incomplete: {error}"));
        }
        for (at, id) in self.connections.ids.iter().enumerate() {
            let served = network.calls.served(id);
            // A spare node owes no answer at the end.
            if is_complete
                && at < self.subject.members
                && (served.open >= OPEN_MAX || (served.asked > 0 && served.answered + served.late == 0))
            {
                let text = format!(
                    "of {} requests of clients, the last {} had no answer",
                    served.asked, served.open
                );
                network.complaints.add(id, ComplaintKind::Silent, None, &text);
            }
            remarks.requests += served.asked;
            remarks.late_answers += served.late;
            remarks.timely_answers += served.answered;
        }
        (remarks.messages, remarks.repeated_answers) = (network.sent(), network.calls.repeated());
        (remarks.operations, remarks.server_messages) = (network.cost().operations, network.cost().messages);
        remarks.unjudged_answers = network.calls.unjudged();
        remarks.complaints = network.complaints.take();
        let of_adapter =
            |complaint: &&mut Complaint| self.adapters.iter().any(|one| one.node.name == complaint.node);
        remarks.complaints.iter_mut().filter(of_adapter).for_each(|complaint| complaint.node += "'s adapter");
        remarks
    }

    fn assertion_files(&self) -> Vec<AssertionFile> {
        let of_node = |node: &Node| AssertionFile::log(node, node.name.clone());
        let of_adapter =
            |Adapter { node, .. }: &Adapter| AssertionFile::log(node, format!("{}'s adapter", node.name));
        let logs = self
            .testbed
            .all_nodes()
            .iter()
            .map(of_node)
            .chain(self.adapters.iter().map(Arc::as_ref).map(of_adapter));
        logs.chain(self.sdk_files.finish()).collect()
    }

    /// Crashes as violations of the protocol, for stores whose crashes are no anomalies.
    pub fn complaints_of(&self, crashes: &[Crash]) -> Vec<Complaint> {
        let complaints = crate::protocol::complaint::Complaints::default();
        for crash in crashes {
            let node = self.subject.form.process_name(&crash.node);
            complaints.add(&node, ComplaintKind::Ended, None, &crash_text(crash));
        }
        complaints.take()
    }
}

#[async_trait]
impl Driver for Store {
    fn testbed(&self) -> Option<&Arc<Testbed>> {
        self.namespace().is_none().then_some(&self.testbed)
    }

    fn final_limit(&self, had_faults: bool) -> Duration {
        let usual = if had_faults { self.subject.channel().final_limit } else { CALM_FINAL_LIMIT };
        self.subject.final_limit().unwrap_or(usual)
    }

    fn recovery_limit(&self) -> Option<Duration> {
        self.subject.system_file().map(|(file, _)| file.recovery_limit().unwrap_or(RECOVERY_LIMIT))
    }

    async fn recovered(&self) -> Result<(), String> {
        let Some(scripts) = &self.scripts else { return Ok(()) };
        let Some(text) = &scripts.file.recovered else { return Ok(()) };
        for node in self.testbed.current_members() {
            scripts.look(node, "recovered", text).await?;
        }
        Ok(())
    }

    fn event_name(&self, fault: Fault) -> String {
        if fault == Fault::Kill(Target::All) { fault.to_string() } else { fault.family().to_string() }
    }
}

pub(crate) fn crash_text(crash: &Crash) -> String {
    match crash.cause {
        Some(_) => {
            format!("{}; its log has: {}", crash.status, cluster::testbed::last_lines(&crash.reason()))
        }
        None => format!("{}; {}", crash.status, Excerpt::of(&crash.log_tail)),
    }
}
