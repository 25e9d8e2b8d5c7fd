//! The nodes of a run: their servers and links.

use super::shifts::Shifts;
use super::tracer::TracerSlot;
use super::{
    BackupLoad, Client, Database, Hosts, Launch, Port, Process, Roster, Server, Standing, Version,
    VersionChange, Versions,
};
use crate::linux::clocks;
use crate::linux::disk::work::Storage;
use crate::linux::process::log_tail;
use crate::{
    Block, ClusterError, Crash, Cuts, Disturbed, Ended, Hindrance, Link, Node, NodeIndex, Probe, ProcessState,
};
use parking_lot::Mutex as SyncMutex;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, SystemTime};
use tokio::sync::Mutex;

/// Hosts with their nodes, before any server has started.
#[derive(Debug)]
#[non_exhaustive]
pub struct Layout {
    pub hosts: Arc<dyn Hosts>,
    pub nodes: Vec<Node>,
    /// One for each node.
    pub servers: Vec<Box<dyn Server>>,
    /// Number of nodes that hold the store's data. They come first; the others are routers, monitors or applications.
    pub members: usize,
    /// Whether each server reads its time of day from a file, so that a fault can change it.
    pub clocks: bool,
    /// `nodes` and `members` include its spare nodes.
    pub roster: Arc<Roster>,
}

impl Layout {
    pub fn new(hosts: Arc<dyn Hosts>, nodes: Vec<Node>, servers: Vec<Box<dyn Server>>) -> Layout {
        Layout { hosts, members: nodes.len(), nodes, servers, clocks: false, roster: Arc::default() }
    }

    /// Keeps this number of the last nodes for a growth of the cluster. All nodes must hold data then.
    pub fn reserve_spares(&mut self, spares: usize) {
        self.roster = Arc::new(Roster::with_spares(self.nodes.len() - spares..self.nodes.len()));
    }

    /// Nodes whose servers are children of the harness.
    pub fn of_processes(hosts: Arc<dyn Hosts>, nodes: Vec<Node>) -> Layout {
        let servers = nodes.iter().map(|_| Box::new(Process::default()) as Box<dyn Server>).collect();
        Layout::new(hosts, nodes, servers)
    }
}

/// A store on hosts. Its processes end when it is dropped, and when this process ends for any reason.
///
/// Calls on different nodes, and on nodes and links, may overlap.
#[derive(Debug)]
pub struct Testbed {
    nodes: Vec<Node>,
    members: usize,
    roster: Arc<Roster>,
    /// Held during each change of the members.
    pub(crate) member_change: Mutex<()>,
    /// Before `hosts`, so that the servers end before their disks are removed.
    pub(super) servers: Vec<Mutex<Box<dyn Server>>>,
    database: Arc<dyn Database>,
    hosts: Arc<dyn Hosts>,
    pub(super) has_clocks: bool,
    /// Of the time of day.
    pub(super) offsets_us: SyncMutex<Shifts<i64>>,
    /// By which the monotonic clocks run fast.
    pub(super) rates_ppm: SyncMutex<Shifts<u32>>,
    /// Additional machine uptime that the node's next process sees.
    pub(super) uptimes: SyncMutex<BTreeMap<NodeIndex, Duration>>,
    cuts: Mutex<Cuts>,
    excused: SyncMutex<Vec<(NodeIndex, Range<u64>)>>,
    /// The nodes that a fault has restarted, and that have not answered since.
    unheard: SyncMutex<BTreeSet<NodeIndex>>,
    /// How often a fault has ended each node's server, or has announced that it may end.
    hits: SyncMutex<BTreeMap<NodeIndex, u64>>,
    pub(super) storages: Vec<Arc<Storage>>,
    pub(super) tracers: Vec<TracerSlot>,
    /// The node that was last seen to lead.
    pub(crate) last_leader: SyncMutex<Option<NodeIndex>>,
    /// The latest wait for a leader that outlasted an election.
    pub(crate) last_election: SyncMutex<Duration>,
    restores: SyncMutex<Vec<SystemTime>>,
    backup_loads: SyncMutex<Vec<Weak<dyn BackupLoad>>>,
    client: SyncMutex<Option<Weak<dyn Client>>>,
    pub(crate) versions: SyncMutex<Versions>,
    is_interrupted: AtomicBool,
}

impl Testbed {
    /// Starts nothing yet.
    pub fn new(layout: Layout, database: Arc<dyn Database>) -> Testbed {
        let Layout { hosts, nodes, servers, members, clocks, roster } = layout;
        let servers = servers.into_iter().map(Mutex::new).collect();
        let (uptimes, cuts, excused, unheard, hits) = Default::default();
        let storages = nodes.iter().map(Storage::of).collect();
        Testbed {
            tracers: nodes.iter().map(|_| TracerSlot::default()).collect(),
            last_leader: SyncMutex::default(),
            last_election: SyncMutex::default(),
            nodes,
            members,
            roster,
            member_change: Mutex::default(),
            servers,
            database,
            hosts,
            has_clocks: clocks,
            offsets_us: SyncMutex::default(),
            rates_ppm: SyncMutex::default(),
            uptimes,
            cuts,
            excused,
            unheard,
            hits,
            storages,
            restores: SyncMutex::default(),
            backup_loads: SyncMutex::default(),
            client: SyncMutex::default(),
            versions: SyncMutex::default(),
            is_interrupted: AtomicBool::default(),
        }
    }

    /// The nodes up to the last one that takes part in the run now.
    pub fn nodes(&self) -> &[Node] {
        &self.nodes[..self.nodes.len() - self.roster.idle_at_end()]
    }

    /// The same with all spare nodes.
    pub fn all_nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// The number of those [`Testbed::nodes`] that hold data; see [`Layout::members`].
    pub fn members(&self) -> usize {
        self.members - self.roster.idle_at_end()
    }

    /// Those among them that belong to the cluster now.
    pub fn current_members(&self) -> Vec<NodeIndex> {
        (0..self.members).map(NodeIndex).filter(|node| self.roster.is_member(*node)).collect()
    }

    pub fn roster(&self) -> &Arc<Roster> {
        &self.roster
    }

    /// The nodes that take part in the run now.
    pub fn indexes(&self) -> impl Iterator<Item = NodeIndex> + use<> {
        let roster = Arc::clone(&self.roster);
        (0..self.nodes.len()).map(NodeIndex).filter(move |node| roster.standing(*node) != Standing::Idle)
    }

    pub fn node(&self, index: NodeIndex) -> &Node {
        &self.nodes[index.0]
    }

    /// The times at which all nodes got the data of a crash image or a backup, and so forgot what came after it.
    pub fn restores(&self) -> Vec<SystemTime> {
        self.restores.lock().clone()
    }

    pub(crate) fn note_restore(&self) {
        self.restores.lock().push(SystemTime::now());
    }

    /// The caller keeps them alive for as long as its load runs.
    pub fn set_backup_loads(&self, loads: &[Arc<dyn BackupLoad>]) {
        *self.backup_loads.lock() = loads.iter().map(Arc::downgrade).collect();
    }

    pub(crate) fn backup_loads(&self) -> Vec<Arc<dyn BackupLoad>> {
        self.backup_loads.lock().iter().filter_map(Weak::upgrade).collect()
    }

    /// The caller keeps it alive for as long as its faults last.
    pub fn set_client(&self, client: &Arc<dyn Client>) {
        *self.client.lock() = Some(Arc::downgrade(client));
    }

    pub(crate) fn client(&self) -> Option<Arc<dyn Client>> {
        self.client.lock().as_ref()?.upgrade()
    }

    pub fn versions(&self) -> Versions {
        self.versions.lock().clone()
    }

    pub(crate) fn version_of(&self, node: NodeIndex) -> Version {
        self.versions.lock().of(node)
    }

    /// Makes a node whose server does not run start with this version from now on.
    pub(crate) async fn set_version(&self, node: NodeIndex, to: Version) -> Result<(), String> {
        self.database.set_version(self.node(node), to).await?;
        self.versions.lock().changes.push(VersionChange { at: SystemTime::now(), node, to });
        Ok(())
    }

    pub fn database(&self) -> &dyn Database {
        &*self.database
    }

    /// An interrupted run heals its faults, but gives no verdict on the recovery. So it need not wait for a server that stays silent.
    pub fn set_interrupted(&self, is_interrupted: bool) {
        self.is_interrupted.store(is_interrupted, Ordering::Relaxed);
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        self.is_interrupted.load(Ordering::Relaxed)
    }

    pub fn hosts(&self) -> &dyn Hosts {
        &*self.hosts
    }
}

pub(crate) struct DoubtfulStart {
    index: NodeIndex,
    /// The node's hits before this start.
    hits: u64,
    pid: u32,
}

/// Servers. See [`Server`] for the details of each call.
impl Testbed {
    /// Starts a node's server on its data, unless it runs.
    ///
    /// # Errors
    /// If the program cannot be run. If it starts and then ends, [`Testbed::state`] shows it.
    pub async fn start_node(&self, index: NodeIndex) -> Result<u32, ClusterError> {
        self.start_server(index, &mut **self.servers[index.0].lock().await).await
    }

    async fn start_server(&self, index: NodeIndex, server: &mut dyn Server) -> Result<u32, ClusterError> {
        let written = self.log_bytes(index);
        for (_, bytes) in self.excused.lock().iter_mut().filter(|(of, _)| *of == index) {
            bytes.end = bytes.end.min(written);
        }
        let pid = self.start_traced(index, server).await?;
        // It may learn of its removal, and end.
        if self.roster.is_outside(index) {
            self.excused.lock().push((index, written..u64::MAX));
            server.expect_end();
        }
        Ok(pid)
    }

    /// Starts a server, so that the failpoints of its node apply to it.
    async fn start_traced(&self, index: NodeIndex, server: &mut dyn Server) -> Result<u32, ClusterError> {
        let node = self.node(index);
        let pid = server.start(node, &|| self.launch(node), self.hosts()).await?;
        if server.is_started_by_daemon() {
            self.tracers[index.0].adopt(server.pids()).await;
        }
        Ok(pid)
    }

    /// Starts a server that may refuse to run: its end is no crash, however early it comes.
    pub(crate) async fn start_doubtful(&self, index: NodeIndex) -> Result<DoubtfulStart, ClusterError> {
        self.excused.lock().push((index, self.log_bytes(index)..u64::MAX));
        let mut server = self.servers[index.0].lock().await;
        let hits = self.hits(index);
        let pid = self.start_traced(index, &mut **server).await?;
        server.expect_end();
        Ok(DoubtfulStart { index, hits, pid })
    }

    /// Whether another fault has hit the node since a start. The steps of a scenario can do that while the server still starts.
    pub(crate) fn is_superseded(&self, start: &DoubtfulStart) -> bool {
        self.hits(start.index) != start.hits
    }

    /// Like [`Testbed::start_node`], but leaves the node alone if the start is superseded.
    pub(crate) async fn complete_start(&self, start: &DoubtfulStart) -> Result<u32, ClusterError> {
        // A fault is counted before it takes this lock, so it either shows here or acts after the start.
        let mut server = self.servers[start.index.0].lock().await;
        if self.is_superseded(start) {
            return Ok(start.pid);
        }
        self.start_server(start.index, &mut **server).await
    }

    fn hits(&self, index: NodeIndex) -> u64 {
        self.hits.lock().get(&index).copied().unwrap_or_default()
    }

    fn note_hit(&self, index: NodeIndex) {
        *self.hits.lock().entry(index).or_default() += 1;
    }

    fn launch(&self, node: &Node) -> Result<Launch, ClusterError> {
        self.storages[node.index.0].note_start();
        let mut launch = self.database.launch(node)?;
        let extra_uptime = self.uptimes.lock().get(&node.index).copied();
        if self.hosts().has_virtual_time() {
            supervisor::Request::Serve { extra_uptime: extra_uptime.unwrap_or_default() }
                .send_from(&mut launch.command);
            return Ok(launch);
        }
        if self.has_clocks {
            let offsets = self.offsets_us.lock();
            clocks::follow_file(&mut launch.command, launch.preload, node, offsets.of(node.index))?;
        }
        if let Some(by) = extra_uptime {
            clocks::begin_later(&mut launch.command, by);
        }
        self.tracers[node.index.0].follow(&mut launch.command);
        Ok(launch)
    }

    pub async fn state(&self, index: NodeIndex) -> ProcessState {
        self.servers[index.0].lock().await.state().await
    }

    pub async fn pids(&self, index: NodeIndex) -> Vec<u32> {
        self.servers[index.0].lock().await.pids()
    }

    /// The node's client address, if a process listens there that is no part of its server.
    pub async fn foreign_listener(&self, index: NodeIndex) -> Option<SocketAddr> {
        let port = self.node(index).client_url.rsplit(':').next()?.parse().ok()?;
        let address = SocketAddr::new(self.hosts.address(index), port);
        (!self.servers[index.0].lock().await.owns_listener(address).await?).then_some(address)
    }

    /// The addresses on which a server of this machine listens, unless one of them is its node's.
    pub async fn other_addresses(&self, index: NodeIndex) -> BTreeSet<SocketAddr> {
        if self.knock(index).await != Port::Refuses {
            return BTreeSet::new();
        }
        crate::linux::process::tcp_listeners(&self.pids(index).await).collect()
    }

    pub(crate) async fn program(&self, index: NodeIndex) -> Option<std::path::PathBuf> {
        self.servers[index.0].lock().await.program()
    }

    /// The last lines of a node's log.
    pub fn log_tail(&self, index: NodeIndex) -> String {
        log_tail(&self.node(index).log)
    }

    fn log_bytes(&self, index: NodeIndex) -> u64 {
        std::fs::metadata(&self.node(index).log).map_or(0, |metadata| metadata.len())
    }

    /// The parts of a node's log, in bytes, from the times when a fault was meant to end its server.
    pub fn excused(&self, index: NodeIndex) -> Vec<Range<u64>> {
        self.excused.lock().iter().filter(|(of, _)| *of == index).map(|(_, bytes)| bytes.clone()).collect()
    }

    /// Every server that has ended by itself since the start, even if it was started again.
    pub async fn crashes(&self) -> Vec<Crash> {
        let mut all = Vec::new();
        for (node, server) in self.nodes.iter().zip(&self.servers) {
            all.extend(server.lock().await.crashes(node).await);
        }
        all
    }

    /// Undoes every fault: opens all links, resumes paused servers, and starts stopped ones. It may be called at any time,
    /// and repeatedly.
    ///
    /// # Errors
    /// The first error. The remaining steps are still attempted.
    pub async fn heal(&self) -> Result<(), ClusterError> {
        let mut outcome = self.mend_all().await.and(self.reset_clocks());
        for index in self.indexes() {
            outcome = outcome.and(self.unlimit_memory(index).await);
            outcome = outcome.and(self.resume(index).await.map(drop));
            if self.database.limits().restarts_crashed
                || !matches!(self.state(index).await, ProcessState::Exited { .. })
            {
                outcome = outcome.and(self.start_node(index).await.map(drop));
            }
        }
        outcome
    }

    /// Ends every server, and removes the hosts. Returns their remarks for the user.
    pub async fn stop(&self) -> Vec<String> {
        for (node, server) in self.nodes.iter().zip(&self.servers) {
            if let Err(error) = server.lock().await.end(node).await {
                tracing::warn!(node = node.name, %error, "a node did not end");
            }
        }
        self.hosts.remove().await
    }

    pub async fn answers(&self, index: NodeIndex) -> Result<(), String> {
        self.database.answers(self.node(index)).await?;
        self.unheard.lock().remove(&index);
        Ok(())
    }

    /// Notes that a fault has restarted a node, which owes an answer from now on.
    pub(crate) fn expect_answer(&self, index: NodeIndex) {
        self.unheard.lock().insert(index);
    }

    /// The nodes that have not answered since a fault restarted them.
    pub fn unheard(&self) -> BTreeSet<NodeIndex> {
        self.unheard.lock().clone()
    }

    pub(crate) async fn delete(&self, index: NodeIndex) -> Result<serde_json::Value, ClusterError> {
        self.servers[index.0].lock().await.delete().await
    }

    pub(crate) async fn identity(&self, index: NodeIndex) -> serde_json::Value {
        self.servers[index.0].lock().await.identity()
    }

    pub async fn kill(&self, index: NodeIndex) -> Result<Option<Ended>, ClusterError> {
        self.note_hit(index);
        self.servers[index.0].lock().await.kill(self.node(index)).await
    }

    pub(crate) async fn terminate(&self, index: NodeIndex) -> Result<Option<Ended>, ClusterError> {
        self.note_hit(index);
        let (node, limits) = (self.node(index), self.database.limits());
        let mut server = self.servers[index.0].lock().await;
        match server.terminate(node, limits.stop).await {
            Err(_) if limits.kills_after_stop => server.kill(node).await,
            ended => ended,
        }
    }

    pub(crate) async fn expect_end(&self, index: NodeIndex) {
        self.note_hit(index);
        self.excused.lock().push((index, self.log_bytes(index)..u64::MAX));
        self.servers[index.0].lock().await.expect_end();
    }

    pub(crate) async fn expected_end(&self, index: NodeIndex) -> Option<Ended> {
        self.servers[index.0].lock().await.expected_end().await
    }

    pub async fn pause(&self, index: NodeIndex) -> Result<ProcessState, ClusterError> {
        self.servers[index.0].lock().await.pause().await
    }

    pub async fn resume(&self, index: NodeIndex) -> Result<ProcessState, ClusterError> {
        self.servers[index.0].lock().await.resume().await
    }

    pub(crate) async fn evidence(&self, index: NodeIndex, state: &ProcessState) -> serde_json::Value {
        self.servers[index.0].lock().await.evidence(state)
    }

    /// Removes the data of a node whose server does not run, and prepares it as for its first start.
    pub async fn wipe(&self, index: NodeIndex) -> Result<(), ClusterError> {
        self.storages[index.0].note_wipe();
        self.hosts.wipe(self.node(index)).await?;
        self.database.prepare(self.node(index)).await.map_err(ClusterError::Spec)?;
        self.sync_disk(index).await
    }

    pub(crate) async fn knock(&self, index: NodeIndex) -> Port {
        self.hosts.knock(self.node(index)).await
    }
}

/// Links. New rules take effect atomically; after an error the old ones stay in force.
impl Testbed {
    /// Blocks links on behalf of a fault.
    pub async fn cut(&self, fault: u64, links: BTreeMap<Link, Block>) -> Result<(), ClusterError> {
        self.hinder(fault, Hindrance { links, ..Hindrance::default() }).await
    }

    /// Replaces the hindrance of one fault. Those of other faults stay.
    pub(crate) async fn hinder(&self, fault: u64, hindrance: Hindrance) -> Result<(), ClusterError> {
        self.change_cuts(|cuts| cuts.insert(fault, hindrance)).await
    }

    /// Removes the hindrance of one fault. A link that another fault also blocks stays blocked.
    pub async fn mend(&self, fault: u64) -> Result<(), ClusterError> {
        self.change_cuts(|cuts| cuts.remove(fault)).await
    }

    pub(crate) async fn mend_all(&self) -> Result<(), ClusterError> {
        self.change_cuts(Cuts::clear).await
    }

    async fn change_cuts(&self, change: impl FnOnce(&mut Cuts)) -> Result<(), ClusterError> {
        let mut cuts = self.cuts.lock().await;
        let mut changed = cuts.clone();
        change(&mut changed);
        if changed != *cuts {
            self.hosts.apply(&changed.total()).await?;
            *cuts = changed;
        }
        Ok(())
    }

    /// The links that are blocked, by all faults together.
    pub async fn blocked(&self) -> BTreeMap<Link, Block> {
        self.cuts.lock().await.total().links
    }

    /// The members whose links leave them in a minority, if another member reaches a majority.
    pub async fn cut_off(&self) -> Vec<NodeIndex> {
        let blocked = self.blocked().await;
        let is_cut = |from, to| blocked.get(&Link::new(from, to)) == Some(&Block::Packets);
        let current = self.current_members();
        let members = || current.iter().copied();
        let (minority, majority): (Vec<_>, Vec<_>) = members().partition(|&node| {
            let lost = members().filter(|&other| other != node && is_cut(node, other) && is_cut(other, node));
            lost.count() * 2 >= current.len()
        });
        if majority.is_empty() { Vec::new() } else { minority }
    }

    pub(crate) async fn unreachable(&self) -> BTreeSet<NodeIndex> {
        self.cuts.lock().await.total().unreachable
    }

    pub(crate) fn disturbed(&self) -> BTreeMap<Link, Disturbed> {
        self.hosts.disturbed()
    }

    pub(crate) async fn probe(&self, link: Link) -> Result<Probe, ClusterError> {
        self.hosts.probe(link).await
    }

    pub(crate) async fn dropped(&self) -> Result<BTreeMap<Link, u64>, ClusterError> {
        self.hosts.dropped().await
    }
}
