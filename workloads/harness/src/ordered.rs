//! Operations of a workload that the steps of a scenario ask for, one by one.

use crate::{Clients, Completion, Flag, Impossible, Load, Process, Wanted};
use checker::history::event::{OpError, What};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Maximum number of operations that are drawn in search of a wanted one.
const DRAWS_MAX: usize = 5000;
/// The functions that stand for `write` in a workload without [`Load::last_write`].
const WRITES: [&str; 5] = ["write", "put", "add", "txn", "transfer"];

/// An operation that begins when it is first polled.
pub(crate) type Call = BoxFuture<'static, io::Result<Completion>>;

/// The clients of any workload.
pub trait Orders: Send + Sync {
    /// A read without a key is a call for each object that was written. `abort` ends the calls with an unknown outcome.
    fn calls(
        self: Arc<Self>,
        wanted: &Wanted,
        node: usize,
        deadline: Duration,
        abort: &Flag,
    ) -> Result<Vec<Call>, Impossible>;

    /// See [`Clients::adopt`].
    fn adopt(&self, events: Vec<What>) -> io::Result<()>;

    /// See [`Clients::has_sole_server`].
    fn has_sole_server(&self) -> bool;

    /// When the latest request with an unknown outcome ended, and whether a later write has been acknowledged.
    fn latest_unknown(&self) -> Option<(Instant, bool)>;
}

pub(crate) struct Ordered<L: Load> {
    clients: Arc<Clients<L>>,
    /// A node's requests share a process as long as they can, so that the guarantees of sessions apply to them.
    idle: Mutex<Vec<Process<L>>>,
    keys: Mutex<Keys>,
}

#[derive(Default)]
struct Keys {
    /// The drawn key that each name stands for.
    named: BTreeMap<String, Option<String>>,
    /// Those of earlier requests. A new name gets none of them.
    used: BTreeSet<String>,
}

impl Keys {
    /// Whether `drawn` is the key of this name, or becomes it now.
    fn claim(&mut self, name: &str, drawn: &Option<String>) -> bool {
        if !self.named.contains_key(name) && drawn.as_ref().is_none_or(|key| !self.used.contains(key)) {
            self.named.insert(name.to_owned(), drawn.clone());
        }
        self.named.get(name) == Some(drawn)
    }
}

impl<L: Load> Ordered<L> {
    pub(crate) fn new(clients: Arc<Clients<L>>) -> Ordered<L> {
        Ordered { clients, idle: Mutex::default(), keys: Mutex::default() }
    }

    fn operations(&self, wanted: &Wanted) -> Result<Vec<L::Op>, Impossible> {
        let load = &self.clients.load;
        if let Some(created) = load.create(wanted) {
            return created.map(|op| vec![op]);
        }
        if wanted.body.is_some() {
            return Err(Impossible(
                "only a model's workload takes whole requests; name a kind, such as \"write\"".into(),
            ));
        }
        let usual = match (wanted.kind.as_str(), &wanted.key) {
            ("write", None) => load.last_write().into_iter().collect(),
            ("read", None) => load.final_reads(),
            _ => Vec::new(),
        };
        if usual.is_empty() { self.draw(wanted).map(|op| vec![op]) } else { Ok(usual) }
    }

    fn draw(&self, Wanted { kind, key, .. }: &Wanted) -> Result<L::Op, Impossible> {
        let load = &self.clients.load;
        let mut keys = self.keys.lock();
        let mut functions = BTreeSet::new();
        for _ in 0..DRAWS_MAX {
            let op = load.next();
            let drawn = L::invocation(&op);
            functions.insert(drawn.f);
            let only_reads = drawn.f == "txn"
                && drawn.value.as_array().is_some_and(|steps| steps.iter().all(|step| step[0] == "r"));
            let is_write = WRITES.contains(&drawn.f) && !only_reads;
            let is_kind = kind == "any" || kind == drawn.f || kind == "write" && is_write;
            // Such a read may be stale, which is not what a step asks for.
            let is_weak = kind == "read" && drawn.value.get("serializable").is_some();
            if is_kind && !is_weak && key.as_ref().is_none_or(|name| keys.claim(name, &drawn.key)) {
                return Ok(op);
            }
            self.clients.abandon(&op);
        }
        Err(Impossible(match key {
            Some(_) if kind == "read" && !functions.contains("read") => {
                "this workload reads no single key; leave out `key`".to_owned()
            }
            Some(name) if keys.named.contains_key(name) => {
                format!(
                    "the workload draws no `{kind}` of the key `{name}` any more; raise `uses-per-key` in `load`"
                )
            }
            _ => format!(
                "the workload draws no `{kind}`, only {}",
                functions.into_iter().collect::<Vec<_>>().join(", ")
            ),
        }))
    }

    fn process(&self, node: usize, deadline: Duration) -> Process<L> {
        let mut idle = self.idle.lock();
        match idle.iter().position(|process| process.node == node && process.deadline == deadline) {
            Some(at) => idle.swap_remove(at),
            None => self.clients.new_process(node, deadline),
        }
    }

    async fn call(
        self: Arc<Self>,
        op: L::Op,
        node: usize,
        deadline: Duration,
        abort: Flag,
    ) -> io::Result<Completion> {
        let Clients { load, .. } = &*self.clients;
        let mut process = self.process(node, deadline);
        let invoked = self.clients.invoke(&process, &op)?;
        let answered = abort.run_until_cancelled(load.execute(&op, &mut process.client)).await;
        let aborted = || Completion::Info(OpError { kind: "aborted".to_owned(), text: String::new() });
        let completion = answered.clone().unwrap_or_else(aborted);
        self.clients.complete(&mut process, &op, invoked, completion.clone())?;
        match answered {
            None => load.on_abandoned(&op, &completion),
            Some(Completion::Info(_)) => {}
            Some(Completion::Ok(..) | Completion::Fail(_)) => self.idle.lock().push(process),
        }
        Ok(completion)
    }
}

impl<L: Load> Orders for Ordered<L> {
    fn calls(
        self: Arc<Self>,
        wanted: &Wanted,
        node: usize,
        deadline: Duration,
        abort: &Flag,
    ) -> Result<Vec<Call>, Impossible> {
        let call = |op| Box::pin(Arc::clone(&self).call(op, node, deadline, abort.clone())) as Call;
        let operations = self.operations(wanted)?;
        self.keys.lock().used.extend(operations.iter().filter_map(|op| L::invocation(op).key));
        Ok(operations.into_iter().map(call).collect())
    }

    fn adopt(&self, events: Vec<What>) -> io::Result<()> {
        self.clients.adopt(events)
    }

    fn has_sole_server(&self) -> bool {
        self.clients.has_sole_server()
    }

    fn latest_unknown(&self) -> Option<(Instant, bool)> {
        self.clients.coverage.lock().latest_unknown()
    }
}
