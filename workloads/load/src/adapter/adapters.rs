//! The adapters of a running store, as the target of one load after the other.

use super::direct::{BuiltIn, Direct};
use super::inside::Inside;
use super::limit::{self, Waits};
use super::lin_kv::{self, LinKv};
use super::lines::{Generator, Lines, Ongoing};
use super::message::NOT_SUPPORTED;
use super::nodes::{ADAPTER_SUFFIX, Nodes, Requests};
use crate::drive::{Plan, run_workers};
use crate::end::End;
use crate::flaw::{Flaw, FlawKind};
use crate::http2::Failure;
use crate::interval::Interval;
use crate::mix::{Action, Workload};
use crate::part::Part;
use crate::resources::FindProcess;
use crate::source::Source;
use crate::summary::BenchResults;
use crate::trace::Tracer;
use drivers::{Driver, NamedRequest};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use parking_lot::{Mutex, MutexGuard};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use std::{fmt, thread};

/// Clients for each node that write the initial keys and read the final values. A simple adapter serves few at a time.
const SWEEP_CLIENTS: usize = 8;
/// Time after which the first write and the final reads are not repeated.
const SWEEP_LIMIT: Duration = Duration::from_secs(30);
/// Delay before they are repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Carries loads to a store through its adapters, or to nodes that speak the protocol themselves, with one worker. A built-in driver
/// takes the place of their pipes, and may have several workers.
pub struct Adapters {
    built_in: Option<BuiltIn>,
    nodes: Arc<dyn Nodes>,
    served: Arc<[AtomicU64]>,
    state: Mutex<(Ongoing, Option<Box<dyn Requests>>)>,
}

impl fmt::Debug for Adapters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Adapters").field("nodes", &self.nodes.names()).finish_non_exhaustive()
    }
}

impl Adapters {
    /// Values up to this size in bytes are sent as integers, which every adapter takes. Larger ones are strings.
    pub const INTEGER_BYTES: usize = lin_kv::INTEGER_BYTES;

    /// Without `requests`, the operations of a plan become the requests of `lin-kv`.
    pub fn new(nodes: Arc<dyn Nodes>, requests: Option<Box<dyn Requests>>) -> Adapters {
        let served: Arc<[AtomicU64]> = nodes.names().iter().map(|_| AtomicU64::default()).collect();
        let ongoing = Ongoing { served: Arc::clone(&served), ..Ongoing::default() };
        Adapters { built_in: None, nodes, served, state: Mutex::new((ongoing, requests)) }
    }

    /// Sends all loads through a driver. `requests` are those of its settings.
    #[must_use]
    pub fn with_driver(self, driver: Arc<dyn Driver>, requests: Vec<NamedRequest>) -> Adapters {
        // Each client has a connection, and the usual limit is 1,024 files. If this fails, the errors of the load tell.
        let _ = getrlimit(Resource::RLIMIT_NOFILE)
            .and_then(|(_, most)| setrlimit(Resource::RLIMIT_NOFILE, most, most));
        let served = Arc::clone(&self.served);
        let built_in =
            BuiltIn { driver, requests, nodes: self.nodes.names(), served, named: AtomicU64::new(0) };
        Adapters { built_in: Some(built_in), ..self }
    }

    pub(crate) fn has_driver(&self) -> bool {
        self.built_in.is_some()
    }

    /// The number of operations that each node has served so far.
    pub fn served_counts(&self) -> Vec<u64> {
        self.served.iter().map(|count| count.load(Ordering::Relaxed)).collect()
    }

    /// Sends writes, which are not recorded, until every node has served one or `limit` has passed. After the first
    /// successful write, reads count too. Returns the nodes that have not served.
    pub fn silent_nodes(&self, plan: &Plan, limit: Duration, stop: &AtomicBool) -> Vec<String> {
        let until = Instant::now() + limit;
        let before = self.served_counts();
        let clients = self.sweep_clients();
        let mut actions = [Action::Get, Action::Put].into_iter().cycle();
        loop {
            let action = actions.next().filter(|_| self.served_counts() != before).unwrap_or(Action::Put);
            let action = plan.workload.mix.first_if_named().unwrap_or(action);
            let sweep = plan.sweep(action, clients as u64, clients);
            self.drive(&Plan { trace: None, duration: RETRY_PAUSE, ..sweep }, stop, &mut drop);
            let counts = self.nodes.names().into_iter().zip(self.served_counts()).zip(&before);
            let silent: Vec<String> =
                counts.filter_map(|((node, now), then)| (now == *then).then_some(node)).collect();
            if silent.is_empty() || Instant::now() >= until || stop.load(Ordering::Relaxed) {
                return silent;
            }
            thread::sleep(RETRY_PAUSE);
        }
    }

    /// Checks that `lin-kv`, or a driver, can express a workload.
    ///
    /// # Errors
    /// A text for the user that names the part that needs etcd's API.
    pub fn check(workload: &Workload, has_driver: bool) -> Result<(), String> {
        lin_kv::check(workload, has_driver)
    }

    fn lock(&self) -> MutexGuard<'_, (Ongoing, Option<Box<dyn Requests>>)> {
        self.state.lock()
    }

    pub(crate) fn names(&self, plan: &Plan) -> Vec<&'static str> {
        self.lock().1.as_ref().map_or_else(|| plan.workload.names(), |requests| requests.names())
    }

    pub(crate) fn sweep_clients(&self) -> usize {
        SWEEP_CLIENTS * self.nodes.names().len()
    }

    pub(crate) fn find_process(&self) -> FindProcess {
        let nodes = Arc::clone(&self.nodes);
        Box::new(move |name| nodes.pid(name))
    }

    /// Drives the store according to `plan`, and passes on each interval.
    pub(crate) fn drive(&self, plan: &Plan, stop: &AtomicBool, each: &mut dyn FnMut(Interval)) {
        self.carry(plan, &plan.end(), stop, each);
    }

    /// The same for the load whose [flaws](Adapters::flaws) are judged. Sweeps may follow before that.
    pub(crate) fn measure(&self, plan: &Plan, end: &End, stop: &AtomicBool, each: &mut dyn FnMut(Interval)) {
        self.carry(plan, end, stop, each);
        let names = self.names(plan);
        let ongoing = &mut self.lock().0;
        ongoing.measured = (std::mem::take(&mut ongoing.waits), ongoing.inside.times(&names));
    }

    fn carry(&self, plan: &Plan, end: &End, stop: &AtomicBool, each: &mut dyn FnMut(Interval)) {
        let ops = self.names(plan).len();
        let nodes = self.nodes.names().len();
        let (ongoing, requests) = &mut *self.lock();
        if let Some(built_in) = &self.built_in {
            let space = plan.key_space(Part::WHOLE);
            // A workload draws its requests one after the other.
            let workers = if requests.is_some() { 1 } else { plan.workers.max(1) };
            let mut own = requests.as_deref_mut().map(|requests| requests as &mut dyn Requests);
            let transport = |number| {
                let source =
                    Source::new(Arc::clone(&plan.workload), Arc::clone(&space), plan.seed, number, workers);
                Direct::new(built_in, plan, source, own.take())
            };
            return match (0..workers).map(transport).collect() {
                Ok(transports) => {
                    run_workers(plan, Part::WHOLE, Instant::now, transports, ops, (end, stop), each)
                }
                Err(error) => {
                    let mut interval = Interval::new(0, ops);
                    interval.error = Some(format!("the generator cannot start: {error}"));
                    each(interval);
                }
            };
        }
        ongoing.waits = Waits::new(nodes);
        ongoing.inside = Inside::new(nodes, plan.warmup_ns());
        let generator = match requests {
            Some(requests) => Generator::Own(&mut **requests),
            None => {
                let space = plan.key_space(Part::WHOLE);
                let source = Source::new(Arc::clone(&plan.workload), space, plan.seed, 0, 1);
                Generator::LinKv(Box::new(LinKv::new(source)))
            }
        };
        let tracer = plan.trace.clone().map(|trace| Tracer::new(trace, nodes));
        let mut lines = Lines::new(&*self.nodes, generator, ongoing, tracer);
        lines.budget.clone_from(&plan.budget);
        run_workers(plan, Part::WHOLE, Instant::now, vec![lines], ops, (end, stop), each);
    }

    /// Waits until the store takes a write, since it may still elect a leader.
    pub(crate) fn wait_for_service(&self, plan: &Plan, stop: &AtomicBool) -> Result<(), String> {
        self.sweep(plan, Action::Put, 1, stop)
    }

    /// Reads every key of the plan's trace.
    ///
    /// # Errors
    /// A text for the user.
    pub fn read_final_values(&self, plan: &Plan, stop: &AtomicBool) -> Result<(), String> {
        let keys = plan.trace.as_ref().map_or(0, |trace| trace.keys());
        self.sweep(plan, Action::Get, keys, stop).map_err(|why| format!("the final reads failed: {why}"))
    }

    /// Does `action` on the first `keys` keys, again and again until it succeeds on all.
    fn sweep(&self, plan: &Plan, action: Action, keys: u64, stop: &AtomicBool) -> Result<(), String> {
        let plan = plan.sweep(action, keys, self.sweep_clients());
        let until = Instant::now() + SWEEP_LIMIT;
        loop {
            let (mut sum, give_up) = (Interval::new(0, 1), AtomicBool::new(false));
            self.drive(&plan, &give_up, &mut |interval| {
                sum.add_serial(&interval);
                let is_stuck = interval.ok() == 0 && Instant::now() >= until;
                give_up.store(is_stuck || stop.load(Ordering::Relaxed), Ordering::Relaxed);
            });
            if sum.ok() == keys {
                return Ok(());
            }
            if let Some(refusal) = plan.refusal() {
                return Err(refusal);
            }
            let is_hopeless = sum.all().errors.contains_key(&Failure::of_adapter(NOT_SUPPORTED));
            if is_hopeless || Instant::now() >= until || stop.load(Ordering::Relaxed) {
                return Err(sum.error.unwrap_or_else(|| "no answer in time".to_owned()));
            }
            thread::sleep(RETRY_PAUSE);
        }
    }

    /// The reasons why the results of the last load are not those of the store; empty if there are none. Faults must be in
    /// the results, and each adapter among their servers.
    pub fn doubts(&self, results: &BenchResults) -> Vec<String> {
        self.flaws(results).into_iter().map(|flaw| flaw.sentence).collect()
    }

    /// The same with their kinds.
    pub fn flaws(&self, results: &BenchResults) -> Vec<Flaw> {
        let ongoing = &mut self.lock().0;
        let mut doubts = Vec::new();
        if let Some((count, first)) = ongoing.strays.take() {
            doubts.push(format!(
                "{count} answers had the `in_reply_to` or `dest` of no request; the first is of {first}"
            ));
        }
        if results.all.errors.contains_key(&Failure::of_adapter(NOT_SUPPORTED).kind()) {
            doubts.push(
                "a request is not supported; name a --workload that the adapter, driver or program knows"
                    .to_owned(),
            );
        }
        let mut flaws: Vec<Flaw> =
            doubts.into_iter().map(|doubt| Flaw::new(FlawKind::Other, doubt)).collect();
        // Otherwise the nodes themselves are the store.
        if results.servers.keys().any(|name| name.ends_with(ADAPTER_SUFFIX)) {
            let (waits, inside) = &ongoing.measured;
            flaws.extend(limit::flaws(&self.nodes.names(), waits, inside.clone(), results));
        }
        flaws
    }
}
