//! The client processes of one workload, and their history.

use crate::{Completion, Flag, Invocation, Load, is_answer};
use checker::history::event::{ProcessId, What};
use checker::history::recorder::Recorder;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::{io, time::Duration};

/// Gets events as they are recorded, so that progress can be shown.
pub type Show = Arc<dyn Fn(&What) + Send + Sync>;

/// How the clients of one workload behave.
#[derive(Clone)]
#[non_exhaustive]
pub struct Settings {
    /// Names of the nodes that serve clients.
    pub nodes: Vec<String>,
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
    #[doc(hidden)]
    pub first_process: ProcessId,
}

impl Settings {
    /// One process that sends one operation per second.
    pub fn new(nodes: Vec<String>, recorder: Arc<Recorder>, show: Show, stop: Flag) -> Settings {
        let (deadline, has_bursts) = (Duration::from_secs(1), false);
        Settings {
            nodes,
            recorder,
            show,
            stop,
            rate_per_s: 1,
            processes: 1,
            deadline,
            impatient: None,
            has_bursts,
            first_process: 0,
        }
    }
}

/// The clients of one workload.
pub struct Clients<L> {
    pub load: L,
    pub settings: Settings,
    /// Above the numbers of all processes so far.
    next_process: AtomicU64,
    /// Number of recorded operations that each node has served.
    served: Vec<AtomicU64>,
}

/// A client that sends one operation at a time to one node.
pub struct Process<L: Load> {
    pub(crate) id: ProcessId,
    pub(crate) node: usize,
    pub(crate) deadline: Duration,
    pub client: L::Client,
}

impl<L: Load> Clients<L> {
    pub fn new(load: L, settings: Settings) -> Clients<L> {
        let served = settings.nodes.iter().map(|_| AtomicU64::new(0)).collect();
        Clients { load, next_process: AtomicU64::new(settings.first_process), settings, served }
    }

    pub(crate) fn process(&self, id: ProcessId, node: usize, deadline: Duration) -> Process<L> {
        self.next_process.fetch_max(id + 1, Relaxed);
        Process { id, node, deadline, client: self.load.open(node, id, deadline) }
    }

    /// A new process for operations after the load.
    pub fn late_process(&self, node: usize) -> Process<L> {
        let deadline = self.settings.deadline.max(L::FINAL_DEADLINE);
        self.process(self.next_process.fetch_add(1, Relaxed), node, deadline)
    }

    /// Executes and records an operation after the load. A process whose operation has an unknown outcome is replaced.
    ///
    /// # Errors
    /// If the history cannot be written.
    pub async fn call(&self, process: &mut Process<L>, op: &L::Op) -> io::Result<Completion> {
        let invoked = self.invoke(process, op)?;
        let completion = self.load.execute(op, &mut process.client).await;
        self.complete(process, invoked, completion.clone())?;
        if let Completion::Info(_) = completion {
            *process = self.late_process(process.node);
        }
        Ok(completion)
    }

    /// Records an invocation, and returns its function and key.
    pub(crate) fn invoke(
        &self,
        process: &Process<L>,
        op: &L::Op,
    ) -> io::Result<(&'static str, Option<String>)> {
        let Invocation { f, key, value } = L::invocation(op);
        let node = Some(self.settings.nodes[process.node].clone());
        let value = value.into();
        self.record(What::Invoke { p: process.id, node, f: f.to_owned(), key: key.clone(), value })?;
        Ok((f, key))
    }

    pub(crate) fn complete(
        &self,
        process: &Process<L>,
        (f, key): (&str, Option<String>),
        completion: Completion,
    ) -> io::Result<()> {
        if is_service(&completion) {
            self.served[process.node].fetch_add(1, Relaxed);
        }
        self.record(completion.into_event(process.id, f, key))
    }

    fn record(&self, what: What) -> io::Result<()> {
        (self.settings.show)(&what);
        self.settings.recorder.append(what).map(drop)
    }

    pub(crate) fn served_by(&self, node: usize) -> u64 {
        self.served[node].load(Relaxed)
    }
}

/// Whether the store itself has answered.
pub(crate) fn is_service(completion: &Completion) -> bool {
    match completion {
        Completion::Ok(..) => true,
        Completion::Fail(error) => is_answer(&error.kind),
        Completion::Info(_) => false,
    }
}

impl Completion {
    #[doc(hidden)]
    pub fn into_event(self, p: ProcessId, f: &str, key: Option<String>) -> What {
        let f = f.to_owned();
        match self {
            Completion::Ok(value, rev) => What::Ok { p, f, key, value: value.into(), rev },
            Completion::Fail(error) => What::Fail { p, f, key, error },
            Completion::Info(error) => What::Info { p, f, key, error },
        }
    }
}
