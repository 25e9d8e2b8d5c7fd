//! Lends the pipes of a store behind the protocol to the load generator.

use external::{Generator, Loan, Store};
use harness::Driver;
use load::{self, ADAPTER_SUFFIX, Adapters};
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::os::fd::BorrowedFd;
use std::path::Path;
use std::sync::Arc;
use tokio::runtime::Handle;

/// The adapters of the nodes with these names. Without `requests`, a mix of operations is mapped to those of `lin-kv`.
pub fn adapters(
    store: &Arc<Store>,
    names: Vec<String>,
    requests: Option<SharedRequests>,
    runtime: Handle,
) -> Adapters {
    let nodes = Nodes { store: Arc::clone(store), names, runtime, pids: Mutex::default() };
    Adapters::new(Arc::new(nodes), requests.map(|requests| Box::new(requests) as _))
}

struct Nodes {
    store: Arc<Store>,
    names: Vec<String>,
    runtime: Handle,
    /// The last known processes. Looking for them takes milliseconds, or a call of docker.
    pids: Mutex<BTreeMap<String, u32>>,
}

impl load::Nodes for Nodes {
    fn names(&self) -> Vec<String> {
        self.names.clone()
    }

    fn open(&self, node: usize) -> Option<Box<dyn load::Pipes>> {
        Some(Box::new(Pipes(self.store.lend(node)?)))
    }

    fn pid(&self, name: &str) -> Option<u32> {
        let mut known = self.pids.lock();
        if let Some(pid) = known.get(name).filter(|pid| Path::new(&format!("/proc/{pid}")).exists()) {
            return Some(*pid);
        }
        let pids = if let Some(node) = name.strip_suffix(ADAPTER_SUFFIX) {
            self.runtime.block_on(self.store.adapter_pids(self.names.iter().position(|other| other == node)?))
        } else {
            let testbed = self.store.testbed()?;
            self.runtime.block_on(testbed.pids(testbed.nodes().iter().find(|node| node.name == name)?.index))
        };
        known.insert(name.to_owned(), *pids.first()?);
        pids.first().copied()
    }
}

struct Pipes(Loan);

impl load::Pipes for Pipes {
    fn output(&self) -> BorrowedFd<'_> {
        self.0.output()
    }

    fn receive(&mut self, take: &mut dyn FnMut(&[u8]) -> bool) -> bool {
        self.0.receive(take)
    }

    fn is_ready(&self) -> bool {
        self.0.is_ready()
    }

    fn send(&mut self, lines: &[u8]) {
        self.0.send(lines);
    }

    fn buffered_bytes(&self) -> usize {
        self.0.buffered_bytes()
    }

    fn unread_bytes(&self) -> usize {
        self.0.unread_bytes()
    }
}

/// The workload of a store. The load draws from it, and its final reads follow.
#[derive(Clone)]
pub struct SharedRequests {
    pub store: Arc<Store>,
    generator: Arc<Mutex<Generator>>,
}

impl SharedRequests {
    pub fn new(store: &Arc<Store>) -> SharedRequests {
        SharedRequests { store: Arc::clone(store), generator: Arc::new(store.generator().into()) }
    }

    pub fn lock(&self) -> MutexGuard<'_, Generator> {
        self.generator.lock()
    }
}

impl load::Requests for SharedRequests {
    fn names(&self) -> Vec<&'static str> {
        self.lock().names().to_vec()
    }

    fn next(&mut self, client: usize, fields: &mut Vec<u8>) -> u8 {
        kind(self.lock().next(client, fields))
    }

    fn is_write(&self, client: usize) -> bool {
        self.lock().is_write(client)
    }

    fn skip(&mut self, client: usize) -> u8 {
        kind(self.lock().skip(client))
    }

    fn complete(&mut self, client: usize, body: Option<&[u8]>) -> bool {
        self.lock().complete(client, body)
    }

    fn lookup(&self) -> Option<load::Lookup> {
        let external::Lookup { is_hit, must_exist } = self.lock().lookup()?;
        Some(load::Lookup { is_hit, must_exist })
    }

    fn give_up(&mut self, client: usize, node: &str, id: u64) {
        self.lock().give_up(client, node, id);
    }

    fn complete_late(&mut self, id: u64, body: Option<&[u8]>) {
        self.lock().complete_late(id, body);
    }
}

fn kind(index: usize) -> u8 {
    u8::try_from(index).expect("a workload has few kinds of requests")
}
