//! Drives a store with load: starts the workers, and merges their measurements.

use super::budget::WriteBudget;
use super::end::End;
use super::endpoint::Endpoint;
use super::gauge::WorkerGauge;
use super::grpc::Grpc;
use super::http2::Method;
use super::interval::Interval;
use super::keys::Distribution;
use super::mix::{Action, Kind, Mix, Workload};
use super::part::Part;
use super::schedule::{Arrivals, Schedule, Shape};
use super::slices::Slices;
use super::slo::Slo;
use super::source::{KeySpace, Source, Sweep};
use super::trace::Trace;
use super::transport::{Pace, Transport};
use super::worker::{Settings, Worker};
use super::written::Written;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::mpsc::{self, Receiver};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

/// How operations are generated.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum Load {
    /// Open loop: operations follow a schedule, independent of the server's speed.
    Open {
        /// Rate over time.
        shape: Shape,
        /// Distribution of the arrivals.
        arrivals: Arrivals,
    },
    /// Closed loop: each client sends its next operation after the response to the last one.
    Closed {
        /// Number of clients.
        clients: usize,
        /// Maximum number of operations of all clients together.
        operations_max: Option<u64>,
    },
}

impl Load {
    /// The same load, with a warm-up before its shape.
    pub fn after(self, warmup: Duration) -> Load {
        match self {
            Load::Open { shape, arrivals } => {
                Load::Open { shape: shape.after(warmup.as_secs_f64()), arrivals }
            }
            Load::Closed { .. } => self,
        }
    }
}

/// Configuration of a load.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The servers. Connections are spread over them.
    pub endpoints: Vec<Endpoint>,
    /// Kinds of operations.
    pub workload: Arc<Workload>,
    /// Amount of load.
    pub load: Load,
    /// Time during which operations start, including the warm-up.
    pub duration: Duration,
    /// Duration of the warm-up, which is excluded from the results.
    pub warmup: Duration,
    /// Maximum time until an operation is sent, and timeout of each of its calls.
    pub deadline: Duration,
    /// Length of a measurement interval.
    pub interval: Duration,
    /// Total number of connections. Each worker has at least one.
    pub connections: usize,
    /// Number of worker threads.
    pub workers: usize,
    /// Maximum number of in-flight calls on all connections together. By default, only rate and deadline bound them.
    pub in_flight_max: usize,
    /// Seed of all random choices.
    pub seed: u64,
    /// Recorder for the operations on some keys, if any.
    pub trace: Option<Arc<Trace>>,
    /// Ends the load before it fills a running store.
    pub budget: Option<Arc<WriteBudget>>,
    /// Set when the first operation is due. This is time 0 of all measurements.
    pub began: Arc<OnceLock<Instant>>,
    /// Set while the initial keys are written.
    pub sweep: Option<Arc<Sweep>>,
    /// Whether the store has acknowledged a write of each initial key.
    pub is_preloaded: bool,
    /// Whether the store's level lets a read miss a write that was just acknowledged.
    pub reads_may_lag: bool,
    /// Set if the load takes turns with that of another system. Only [`Kind::Calls`] can, and not through tonic.
    pub slices: Option<Slices>,
    /// The first number of `${unique}` above the keys, and the step to the next one.
    pub unique: [u64; 2],
    /// Ends the load as soon as it can no longer be met.
    pub objective: Option<Slo>,
    /// Whether faults may make the load last longer than its duration.
    pub may_be_extended: bool,
}

impl Plan {
    /// A plan with default settings.
    pub fn new(endpoints: Vec<Endpoint>, workload: Workload, load: Load, duration: Duration) -> Plan {
        Plan {
            endpoints,
            workload: Arc::new(workload),
            load,
            duration,
            deadline: Duration::from_secs(5),
            warmup: Duration::ZERO,
            interval: Duration::from_secs(1),
            connections: 8,
            workers: 1,
            in_flight_max: usize::MAX,
            seed: 0,
            trace: None,
            budget: None,
            began: Arc::default(),
            sweep: None,
            is_preloaded: false,
            reads_may_lag: false,
            slices: None,
            unique: [0, 1],
            objective: None,
            may_be_extended: false,
        }
    }

    pub(super) fn end(&self) -> End {
        End::at(self.duration)
    }

    /// The keys of one part of the load.
    pub(super) fn key_space(&self, part: Part) -> Arc<KeySpace> {
        let Workload { mix, key_count, .. } = &*self.workload;
        let preloaded = if self.is_preloaded { *key_count } else { 0 };
        let written = if mix.0.iter().any(|(action, _)| *action == Action::Delete) {
            Written::default()
        } else if self.reads_may_lag || mix.0.iter().all(|(action, _)| !action.writes()) {
            Written::before_load(preloaded)
        } else {
            Written::at_any_time(preloaded)
        };
        Arc::new(KeySpace::of_part(*key_count, part, self.sweep.clone(), written))
    }

    /// The real time that the warm-up takes.
    pub(super) fn warmup_ns(&self) -> u64 {
        let own_ns = u64::try_from(self.warmup.as_nanos()).unwrap_or(u64::MAX);
        self.slices.map_or(own_ns, |slices| slices.border_ns(own_ns))
    }

    /// The due time from which operations count. A closed loop has no later operations that would show a stall of its warm-up.
    pub(super) fn first_due_ns(&self) -> u64 {
        if matches!(self.load, Load::Open { .. }) { self.warmup_ns() } else { 0 }
    }

    /// Why the budget has ended the load, if it has.
    pub(super) fn refusal(&self) -> Option<String> {
        Some(self.budget.as_ref()?.refusal()?.to_owned())
    }

    /// Charges a request that prepares the load.
    pub(super) fn admit(&self, method: Method, request: &impl prost::Message) -> Result<(), String> {
        let Some(budget) = &self.budget else { return Ok(()) };
        budget.admit(method.path(), &request.encode_to_vec()).map_err(str::to_owned)
    }

    /// A closed loop that does `action` once on each of the first `keys` keys.
    pub(super) fn sweep(&self, action: Action, keys: u64, clients: usize) -> Plan {
        let workload = Workload {
            kind: Kind::Calls,
            watching: None,
            compact_every: None,
            mix: Mix::only(action),
            keys: Distribution::Sequential,
            ..(*self.workload).clone()
        };
        Plan {
            load: Load::Closed { clients, operations_max: Some(keys) },
            // No real limit: the load ends after the last key, or its caller stops it.
            duration: Duration::from_secs(24 * 3600),
            workload: Arc::new(workload),
            began: Arc::default(),
            // A sweep asks whether the store serves, and a history judges its answers.
            is_preloaded: false,
            slices: None,
            ..self.clone()
        }
    }
}

/// Drives a store with one part of `plan`, and passes on each interval after all workers have completed it.
///
/// Each part has the plan's workers and connections. `begin` is called after all preparation; it waits for time 0 of the schedule,
/// and returns it. Returns when the load has ended, or soon after `stop` is set. Not generic, so that the workers are optimised with
/// this crate.
///
/// # Panics
/// If there is no endpoint.
pub(super) fn drive_part(
    plan: &Plan,
    part: Part,
    begin: Box<dyn FnOnce() -> Instant + '_>,
    due_events: &Arc<AtomicU64>,
    end: &End,
    stop: &AtomicBool,
    each: &mut dyn FnMut(Interval),
) {
    assert!(!plan.endpoints.is_empty(), "a load needs an endpoint");
    let space = plan.key_space(part);
    let workers = plan.workers.max(1);
    let connections = plan.connections.max(workers);
    let transport = |number| {
        // Few clients use only the first connections of each part, so these must lead to different endpoints.
        let own = (0..connections).filter(|at| at % workers == number).map(|at| at * part.of + part.index);
        let endpoints = own.map(|at| at % plan.endpoints.len()).collect();
        let (number, all) = (number * part.of + part.index, workers * part.of);
        let source = Source::new(Arc::clone(&plan.workload), Arc::clone(&space), plan.seed, number, all);
        Grpc::new(endpoints, source.with_due_events(due_events), plan)
    };
    let transports = (0..workers).map(transport).collect();
    run_workers(plan, part, begin, transports, plan.workload.names().len(), (end, stop), each);
}

/// Runs a worker for each transport. `ops` is the number of kinds of operations.
pub(super) fn run_workers<T: Transport + Send>(
    plan: &Plan,
    part: Part,
    begin: impl FnOnce() -> Instant,
    transports: Vec<T>,
    ops: usize,
    (end, stop): (&End, &AtomicBool),
    mut each: impl FnMut(Interval),
) {
    let (mut workers, mut inboxes) = (Vec::new(), Vec::new());
    let (totals, count) = (Totals::default(), transports.len());
    for (number, transport) in transports.into_iter().enumerate() {
        let (sender, inbox) = mpsc::channel();
        let (settings, pace) = plan.share(number * part.of + part.index, count * part.of, &totals, end);
        workers.push(Worker::new(settings, transport, pace, ops, sender, stop));
        inboxes.push(inbox);
    }
    // Taken after all preparation. Generating the values takes time, in which no operation may be due.
    let start = plan.slices.map_or_else(begin, |slices| (slices.begin)());
    // If a plan is driven again, the time of its first load stays.
    let _ = plan.began.set(start);
    thread::scope(|scope| {
        for worker in workers {
            scope.spawn(move || worker.run(start));
        }
        merge(&inboxes, &mut each);
    });
}

#[derive(Default)]
struct Totals {
    backlog: Arc<AtomicU64>,
    in_flight: Arc<AtomicU64>,
}

/// Merges the intervals of all workers, in order, until all workers have ended.
fn merge(inboxes: &[Receiver<Interval>], each: &mut impl FnMut(Interval)) {
    loop {
        let mut held: BTreeMap<u64, Interval> = BTreeMap::new();
        for inbox in inboxes {
            // Each worker sends one interval per round, so a round completes one interval unless some workers have
            // ended.
            let Ok(interval) = inbox.recv() else { continue };
            match held.get_mut(&interval.index) {
                Some(sum) => sum.add_parallel(&interval),
                None => drop(held.insert(interval.index, interval)),
            }
        }
        if held.is_empty() {
            return;
        }
        held.into_values().for_each(&mut *each);
    }
}

impl Plan {
    /// The part of the load for one of `workers` workers.
    fn share(&self, number: usize, workers: usize, totals: &Totals, end: &End) -> (Settings, Pace) {
        let share = |whole: usize| whole / workers + usize::from(number < whole % workers);
        let ns = |duration: Duration| u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX / 4);
        let interval_ns = ns(self.interval).max(1);
        let settings = Settings {
            interval_ns: self.slices.map_or(interval_ns, |slices| slices.border_ns(interval_ns)),
            slices: self.slices,
            end: end.clone(),
            deadline_ns: ns(self.deadline),
            first_due_ns: self.first_due_ns(),
            in_flight_max: share(self.in_flight_max).max(1),
            budget: self.budget.clone(),
            sweep: self.sweep.clone(),
            backlog: WorkerGauge::new(&totals.backlog),
            in_flight: WorkerGauge::new(&totals.in_flight),
        };
        let pace = match &self.load {
            Load::Open { shape, arrivals } => {
                let schedule = Schedule::new(shape.clone(), *arrivals, self.seed, number, workers);
                let mut schedule = Box::new(schedule.in_slices(self.slices));
                Pace::Open { next_ns: schedule.next(), schedule, backlog: Default::default() }
            }
            Load::Closed { clients, operations_max } => Pace::Closed {
                idle: share(*clients) as u64,
                left: operations_max.map_or(u64::MAX, |max| {
                    let share = share(usize::try_from(max).unwrap_or(usize::MAX));
                    share as u64
                }),
            },
        };
        (settings, pace)
    }
}
