//! The load generator as the job of a phase.

use crate::workers;
use crate::workers::Team;
use async_trait::async_trait;
use checker::history::event::What;
use checker::history::recorder::Recorder;
use checker::quorum_levels::QuorumLevel;
use cluster::task::WaitFor;
use cluster::testbed::Client;
use harness::{Flag, Gap, GapKind, Job, Sent, Settings};
use load::{Adapters, Bench, BenchResults, End, Flaw, FlawKind, Load, Measurement, Row, Timeline, Trace};
use run::failure::Failure;
use run::runner::Started;
use run::stores::bench::SharedRequests;
use std::collections::BTreeMap;
use std::io;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

pub(super) const JUDGED_AS: &str = "register";
/// Length of the measurement intervals with faults or a check, short enough to show short outages.
const INTERVAL: Duration = Duration::from_millis(250);
/// Interval between checks whether the load has started.
const BEGUN_POLL: Duration = Duration::from_millis(5);
/// Minimum time that lagging nodes get before the final reads, as in a run.
const CONVERGENCE_MIN: Duration = Duration::from_secs(10);

/// The load goes to the nodes in turn. If it begins with this many successes, all nodes take writes.
const STREAK_MIN: u64 = 30;

#[derive(Clone)]
pub(super) enum Route {
    /// Through the endpoints of the plan.
    Direct,
    Adapters(Arc<Adapters>, Arc<external::Store>),
    Workers(Arc<Mutex<Team>>, Box<workers::StoreAccess>),
}

/// A load with its way to a running store. Its methods block.
pub(super) struct Generator {
    pub bench: Bench,
    pub route: Route,
    /// Set for a workload that draws its own requests.
    pub requests: Option<SharedRequests>,
    /// The results that are known before the load. Its `invalid` names the detours of the route.
    pub base: BenchResults,
    pub stop: Arc<AtomicBool>,
    pub show: Box<dyn Fn(&Row) + Send + Sync>,
}

impl Generator {
    fn adapters(&self) -> Option<&Arc<Adapters>> {
        match &self.route {
            Route::Adapters(adapters, _) => Some(adapters),
            Route::Direct | Route::Workers(..) => None,
        }
    }

    /// Writes the initial keys. Workers begin their histories of `keys` keys.
    pub(super) fn prepare(&mut self, started: &Started, keys: Option<u64>) -> Result<(), Failure> {
        let workload = &self.bench.plan.workload;
        if workload.preload {
            let count = workload.key_count;
            let _ =
                writeln!(secrets::stderr(), "writing {count} keys first; --keys and --preload change that");
        }
        if let Route::Workers(team, store) = &self.route {
            let recording = keys.map(|keys| (started.header(JUDGED_AS), keys));
            return team.blocking_lock().prepare(&self.bench, store, recording, &self.stop);
        }
        let adapters = self.adapters().cloned();
        self.bench
            .prepare_through(adapters.as_deref(), &self.stop)
            .map_err(|error| Failure::Unknown(error.to_string()))
    }

    pub(super) fn generate(&self, dir: Option<&Path>) -> Result<Measured, Failure> {
        self.generate_until(&End::at(self.bench.plan.duration), dir)
    }

    fn generate_until(&self, end: &End, dir: Option<&Path>) -> Result<Measured, Failure> {
        let Generator { bench, route, base, stop, show, .. } = self;
        let (figures, flaws) = if let Route::Workers(team, _) = route {
            team.blocking_lock().measure(bench, dir, base.clone(), (end, stop), &**show)?
        } else {
            let outcome =
                bench.run_until(end, self.adapters().map(Arc::as_ref), dir, base.clone(), stop, &**show);
            let (figures, _) = outcome.map_err(|error| Failure::Unknown(error.to_string()))?;
            let flaws = figures.flaws_of_generator();
            (figures, flaws)
        };
        Ok(Measured {
            timeline: bench.timeline(&figures.rows),
            figures,
            flaws,
            proofs_s: BTreeMap::new(),
            written_bytes: bench.plan.budget.as_ref().map_or(0, |budget| budget.charged()),
            listeners: bench
                .watched
                .iter()
                .filter(|one| one.data.is_none())
                .filter_map(|one| one.pid)
                .collect(),
            deadline: bench.plan.deadline,
        })
    }

    /// Adds the reasons why the figures are those of the route, and gives each reason its kind. The figures must have their faults.
    pub(super) fn doubt_route(&self, Measured { figures, flaws, .. }: &mut Measured) {
        // First, because a search tells only one reason, and an overloaded machine also makes the generator late.
        let of_adapters = self.adapters().map(|adapters| adapters.flaws(figures)).unwrap_or_default();
        figures.invalid.splice(..0, of_adapters.iter().map(|flaw| flaw.sentence.clone()));
        flaws.extend(of_adapters);
        figures.invalid.extend_from_slice(&self.base.invalid);
        flaws.extend(self.base.invalid.iter().map(|detour| Flaw::new(FlawKind::Overhead, detour)));
        let failure = self.requests.as_ref().and_then(|requests| Some(requests.lock().failure()?.to_owned()));
        figures.invalid.splice(..0, failure);
        *flaws = figures.flaws(flaws);
    }
}

/// The figures of a load, with all else that its objectives need.
#[derive(Clone)]
pub(super) struct Measured {
    pub figures: BenchResults,
    pub flaws: Vec<Flaw>,
    pub timeline: Timeline,
    /// See [`Measurement::proofs_s`].
    pub proofs_s: BTreeMap<u64, f64>,
    pub written_bytes: u64,
    pub listeners: Vec<u32>,
    deadline: Duration,
}

impl Measured {
    pub(super) fn measurement(&self) -> Measurement<'_> {
        Measurement {
            results: &self.figures,
            timeline: &self.timeline,
            proofs_s: &self.proofs_s,
            flaws: &self.flaws,
            deadline: self.deadline,
        }
    }
}

pub(super) struct BenchJob {
    pub generator: Generator,
    pub recorder: Arc<Recorder>,
    /// Time 0 of the recorder.
    pub origin: Instant,
    pub measured: OnceLock<Measured>,
    dir: PathBuf,
    nodes: Vec<String>,
    has_faults: bool,
    /// Whether the final reads must wait for the nodes to converge.
    is_eventual: bool,
    /// The workload, if the history has all its operations.
    recorded: Option<SharedRequests>,
    /// The store, if the history has the operations on some keys that the load sent through its adapters.
    traced: Option<Arc<external::Store>>,
    /// The clients that follow the load of a checked store behind the protocol.
    after_load: OnceLock<Option<Arc<dyn Job>>>,
    stop: Flag,
}

impl BenchJob {
    /// Writes the initial keys, and begins the history of the first `keys` of them.
    pub(super) fn new(
        mut generator: Generator,
        started: &Started,
        keys: Option<u64>,
        runtime: &Runtime,
    ) -> Result<BenchJob, Failure> {
        let has_faults = !started.spec.faults.is_empty();
        generator.bench.plan.may_be_extended = has_faults;
        if has_faults || keys.is_some() {
            generator.bench.plan.interval = generator.bench.plan.interval.min(INTERVAL);
        }
        let own_keys = keys.filter(|_| !matches!(generator.route, Route::Workers(..)));
        let dir = started.spec.out.clone();
        let file = dir.join(if own_keys.is_some() { "history.jsonl" } else { "events.jsonl" });
        let origin = Instant::now();
        let header = started.header(started.judged_as(JUDGED_AS));
        let recorder = Arc::new(Recorder::create_with_level(&file, &header, origin, started.level())?);
        let is_eventual = keys.is_some()
            && started.level().and_then(QuorumLevel::named).is_some_and(QuorumLevel::allows_lag);
        let recorded = if keys.is_some() { generator.requests.clone() } else { None };
        recorded.iter().for_each(|requests| requests.lock().record(Arc::clone(&recorder)));
        let own_keys = if recorded.is_none() { own_keys } else { None };
        let nodes = started.running.nodes();
        let new = if generator.adapters().is_some() { Trace::without_revisions } else { Trace::new };
        generator.bench.plan.trace = own_keys.map(|keys| Arc::new(new(Arc::clone(&recorder), keys)));
        // Through adapters, the history begins with an empty store and includes the initial keys.
        if generator.adapters().is_some() {
            let value = runtime.wait_for(started.running.begin(1, 1)).map_err(Failure::Unknown)?;
            recorder.append(What::Observe { node: nodes[0].clone(), f: "base".into(), value })?;
        }
        generator.prepare(started, keys)?;
        if let (Route::Direct, Some(trace)) = (&generator.route, &generator.bench.plan.trace) {
            let stop = started.flag();
            let written =
                runtime.wait_for(stop.run_until_cancelled(trace.write_initial_values(&generator.bench.plan)));
            let interrupted = || Err("interrupted while the checked keys got their first values".to_owned());
            written.unwrap_or_else(interrupted).map_err(Failure::Unknown)?;
        }
        let traced = match &generator.route {
            Route::Adapters(_, store) if own_keys.is_some() => Some(Arc::clone(store)),
            Route::Adapters(..) | Route::Direct | Route::Workers(..) => None,
        };
        let stop = started.flag().child_token();
        Ok(BenchJob {
            generator,
            recorder,
            origin,
            measured: OnceLock::new(),
            dir,
            nodes,
            has_faults,
            is_eventual,
            recorded,
            traced,
            after_load: OnceLock::new(),
            stop,
        })
    }

    fn after_load(&self) -> Option<Arc<dyn Job>> {
        let create = || {
            let recorder = Arc::clone(&self.recorder);
            let mut settings =
                Settings::new(self.nodes.clone(), recorder, Arc::new(|_| {}), self.stop.clone());
            let rows = self.measured.get().into_iter().flat_map(|measured| &measured.figures.rows);
            let streak: u64 = rows.take_while(|row| row.failed == 0).map(|row| row.ok).sum();
            settings.all_take_writes = streak >= STREAK_MIN;
            match &self.recorded {
                Some(requests) => Some(requests.store.job_after(&mut requests.lock(), settings)),
                None => Some(self.traced.as_ref()?.job_beyond(settings)),
            }
        };
        self.after_load.get_or_init(create).clone()
    }

    fn read_back(&self, limit: Duration) -> io::Result<Vec<Gap>> {
        let Generator { bench: Bench { plan, .. }, route, stop, .. } = &self.generator;
        let failure = match (route, &plan.trace) {
            (Route::Workers(team, _), _) => {
                team.blocking_lock().read_final(stop);
                None
            }
            (Route::Adapters(adapters, _), Some(_)) => adapters.read_final_values(plan, stop).err(),
            (Route::Direct, Some(trace)) => {
                tokio::runtime::Handle::current().block_on(trace.read_final_values(plan)).err()
            }
            (Route::Adapters(..) | Route::Direct, None) => None,
        };
        let mut gaps = Vec::from_iter(failure.map(|why| Gap::new(GapKind::NotSettled, why)));
        if let Some(adapters) = self.generator.adapters()
            && self.has_faults
            && self.traced.is_none()
        {
            for node in adapters.silent_nodes(plan, limit, stop) {
                let sentence = format!(
                    "{node} served no request after healing and the end of the load; the first one must be a write"
                );
                gaps.push(Gap::new(GapKind::Unread(node), sentence));
            }
        }
        plan.trace.as_ref().and_then(|trace| trace.failure()).map_or(Ok(gaps), Err)
    }
}

#[async_trait]
impl Job for BenchJob {
    fn recorder(&self) -> &Arc<Recorder> {
        &self.recorder
    }

    fn served(&self) -> Vec<(&str, bool)> {
        self.nodes.iter().zip(self.served_counts()).map(|(node, count)| (node.as_str(), count > 0)).collect()
    }

    /// Members with etcd's API are not counted: the driver asks each of them at the start and after healing.
    fn served_counts(&self) -> Vec<u64> {
        let Some(adapters) = self.generator.adapters() else { return Vec::new() };
        let nodes = self.nodes.len();
        match self.generator.bench.plan.load {
            // So few clients may leave a node without requests.
            Load::Closed { clients, .. } if clients.div_ceil(nodes) * (nodes - 1) >= clients => Vec::new(),
            Load::Closed { .. } | Load::Open { .. } => adapters.served_counts(),
        }
    }

    fn waits_for_plan(&self) -> bool {
        self.has_faults
    }

    /// An objective may need all the time that the plan has left for the recovery.
    fn rest_max(&self) -> Duration {
        Duration::MAX
    }

    async fn warm_up(&self) {
        while self.generator.bench.plan.began.get().is_none() {
            sleep(BEGUN_POLL).await;
        }
        sleep(self.generator.bench.plan.warmup).await;
    }

    async fn load(self: Arc<Self>, _: Duration, may_end: Flag) -> io::Result<Sent> {
        let plan = &self.generator.bench.plan;
        let end = End::at(if self.waits_for_plan() { Duration::MAX } else { plan.duration });
        let job = Arc::clone(&self);
        let until = end.clone();
        let mut generating = spawn_blocking(move || job.generator.generate_until(&until, Some(&job.dir)));
        let measured = tokio::select! {
            measured = &mut generating => measured,
            () = may_end.cancelled(), if self.waits_for_plan() => {
                // The current interval is completed, so that it is measured. Workers learn of the end with their next report.
                let elapsed = plan.began.get().map(Instant::elapsed).unwrap_or_default();
                let intervals = elapsed.div_duration_f64(plan.interval) as u32 + 2;
                // An objective may have ended the load.
                if end.time().is_none() {
                    end.set(plan.duration.max(plan.interval * intervals));
                }
                generating.await
            }
        };
        let measured = measured?.map_err(|why| io::Error::other(why.to_string()))?;
        self.measured.get_or_init(|| measured);
        // The figures have the counts.
        Ok(Sent::default())
    }

    async fn audit_after_healing(self: Arc<Self>, limit: Duration) -> io::Result<()> {
        let Some(job) = self.after_load() else { return Ok(()) };
        job.audit_after_healing(limit).await
    }

    async fn finish(self: Arc<Self>, limit: Duration) -> io::Result<Vec<Gap>> {
        let mut gaps = Vec::new();
        if self.recorded.is_none() {
            if self.is_eventual {
                self.stop.run_until_cancelled(sleep(limit.max(CONVERGENCE_MIN))).await;
            }
            let job = Arc::clone(&self);
            gaps = spawn_blocking(move || job.read_back(limit)).await??;
        }
        if let Some(job) = self.after_load() {
            gaps.extend(job.finish(limit).await?);
        }
        Ok(gaps)
    }

    fn fault_client(self: Arc<Self>) -> Option<Arc<dyn Client>> {
        let Route::Adapters(_, store) = &self.generator.route else { return None };
        Some(Arc::new(external::Reader {
            store: Arc::clone(store),
            deadline: self.generator.bench.plan.deadline,
        }))
    }
}
