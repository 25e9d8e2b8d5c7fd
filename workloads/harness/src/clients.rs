//! The client processes of one workload, and their history.

use crate::completion::NOT_SENT;
use crate::coverage::{Coverage, Function};
use crate::{Completion, Flag, Gap, Invocation, Load, Waits};
use checker::history::event::{OpError, ProcessId, What};
use checker::history::recorder::Recorder;
use cluster::NodeIndex;
use cluster::testbed::Roster;
use parking_lot::Mutex;
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::Instant;

/// Number of further processes for each spare node. With two, a write without an answer does not keep all reads from it.
pub(crate) const PROCESSES_OF_SPARE: usize = 2;

/// Gets events as they are recorded, so that progress can be shown.
pub type Show = Arc<dyn Fn(&What) + Send + Sync>;

/// How the clients of one workload behave.
#[derive(Clone)]
#[non_exhaustive]
pub struct Settings {
    /// Names of the nodes that serve clients.
    pub nodes: Vec<String>,
    /// Its spare nodes follow `nodes`. They get requests while they take part, but no audit and no final read.
    pub roster: Arc<Roster>,
    pub recorder: Arc<Recorder>,
    pub show: Show,
    /// Ends the load and the final reads early.
    pub stop: Flag,
    /// Operations per second, at least 1.
    pub rate_per_s: u64,
    /// Number of operations in flight at most, at least 1.
    pub processes: usize,
    /// Timeout of each operation.
    pub deadline: Duration,
    /// The same for a third of the processes.
    pub impatient: Option<Duration>,
    /// Whether some operations begin early, together with the one before, so that they overlap even at a low rate.
    pub has_bursts: bool,
    /// The lowest number of a process, so that those of several workloads differ.
    pub first_process: ProcessId,
    /// Time after a deadline for which the final reads wait for the answer, if the load can still get one.
    pub late_limit: Duration,
    /// Whether every node is known to take writes. Otherwise the load shows it.
    pub all_take_writes: bool,
    pub waits: Waits,
}

impl Settings {
    /// One process that sends one operation per second.
    pub fn new(nodes: Vec<String>, recorder: Arc<Recorder>, show: Show, stop: Flag) -> Settings {
        let (deadline, has_bursts) = (Duration::from_secs(1), false);
        Settings {
            nodes,
            roster: Arc::default(),
            recorder,
            show,
            stop,
            rate_per_s: 1,
            processes: 1,
            deadline,
            impatient: None,
            has_bursts,
            first_process: 0,
            late_limit: Duration::ZERO,
            all_take_writes: false,
            waits: Waits::default(),
        }
    }
}

/// The clients of one workload.
pub struct Clients<L> {
    pub load: L,
    pub settings: Settings,
    /// Above the numbers of all processes so far.
    next_process: AtomicU64,
    pub(crate) coverage: Mutex<Coverage>,
    /// The evidence that the second audit left missing.
    pub(crate) audited: OnceCell<Vec<Gap>>,
}

/// An operation whose invocation is in the history.
pub(crate) struct Invoked {
    /// The `i` of its event.
    position: u64,
    pub(crate) function: Function,
    key: Option<String>,
    sent: Instant,
}

/// A client that sends one operation at a time to one node.
pub struct Process<L: Load> {
    pub(crate) id: ProcessId,
    pub(crate) node: usize,
    pub(crate) deadline: Duration,
    pub client: L::Client,
}

/// Number of processes of the load at a time.
fn slots(settings: &Settings) -> usize {
    settings.processes + settings.roster.spares().len() * PROCESSES_OF_SPARE
}

impl<L: Load> Clients<L> {
    pub fn new(load: L, settings: Settings) -> Clients<L> {
        let coverage = Mutex::new(Coverage::new(settings.nodes.len()));
        // The first processes of the load have the numbers of their slots.
        let next_process = AtomicU64::new(settings.first_process + slots(&settings) as ProcessId);
        Clients { load, settings, next_process, coverage, audited: OnceCell::new() }
    }

    pub(crate) fn process(&self, id: ProcessId, node: usize, deadline: Duration) -> Process<L> {
        Process { id, node, deadline, client: self.load.open(node, id, deadline) }
    }

    /// A process with the next free number.
    pub(crate) fn new_process(&self, node: usize, deadline: Duration) -> Process<L> {
        self.process(self.next_process.fetch_add(1, Relaxed), node, deadline)
    }

    /// A new process for operations after the load.
    pub fn late_process(&self, node: usize) -> Process<L> {
        self.new_process(node, self.settings.deadline.max(L::FINAL_DEADLINE))
    }

    /// Executes and records an operation after the load. A process whose operation has an unknown outcome is replaced.
    ///
    /// # Errors
    /// If the history cannot be written.
    pub async fn call(&self, process: &mut Process<L>, op: &L::Op) -> io::Result<Completion> {
        let invoked = self.invoke(process, op)?;
        let completion = self.load.execute(op, &mut process.client).await;
        self.complete(process, op, invoked, completion.clone())?;
        if let Completion::Info(_) = completion {
            *process = self.late_process(process.node);
        }
        Ok(completion)
    }

    pub(crate) fn invoke(&self, process: &Process<L>, op: &L::Op) -> io::Result<Invoked> {
        let Invocation { f, key, value } = L::invocation(op);
        let name = self.settings.nodes.get(process.node).cloned();
        let node = Some(name.unwrap_or_else(|| NodeIndex(process.node).to_string()));
        let what =
            What::Invoke { p: process.id, node, f: f.to_owned(), key: key.clone(), value: value.into() };
        Ok(Invoked {
            position: self.record(what)?,
            function: Function { name: f, is_write: L::is_write(op) },
            key,
            sent: Instant::now(),
        })
    }

    pub(crate) fn complete(
        &self,
        process: &mut Process<L>,
        op: &L::Op,
        Invoked { position, function, key, sent }: Invoked,
        completion: Completion,
    ) -> io::Result<()> {
        if process.node < self.settings.nodes.len() {
            let mut coverage = self.coverage.lock();
            coverage.observe(process.node, function, &completion);
            if function.is_write && matches!(completion, Completion::Ok(..)) {
                coverage.note_write(process.node, sent);
            }
        }
        self.record(completion.into_event(process.id, function.name, key))?;
        self.load.on_recorded(op, &mut process.client, position);
        Ok(())
    }

    fn record(&self, what: What) -> io::Result<u64> {
        (self.settings.show)(&what);
        self.settings.recorder.append(what)
    }

    /// Tells the load that an operation that it has drawn is not sent.
    pub(crate) fn abandon(&self, op: &L::Op) {
        let error = OpError { kind: NOT_SENT.to_owned(), text: String::new() };
        self.load.on_abandoned(op, &Completion::Fail(error));
    }

    /// Whether one node serves at a time, while the others turn all requests away.
    pub fn has_sole_server(&self) -> bool {
        L::IS_AUDITED && self.coverage.lock().has_sole_server()
    }
}

impl Function {
    pub(crate) fn of<L: Load>(op: &L::Op) -> Function {
        Function { name: L::invocation(op).f, is_write: L::is_write(op) }
    }
}
