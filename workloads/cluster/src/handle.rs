//! A running cluster, and the operations that faults apply to it.

use super::{
    Block, ClusterError, Crash, Cuts, Disturbed, Ended, Hindrance, Kind, Link, MemberStatus, Node, NodeIndex,
    Probe, ProcessState, Spec, clocks,
    credentials::Credentials,
    netns::Why,
    network::{Network, remove_data},
    node_process::NodeProcess,
    process::Process,
    status::MemberClient,
};
use nix::sys::statvfs::statvfs;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    process::Command,
    sync::{Mutex as StdMutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};
use tokio::{
    net::TcpStream,
    sync::Mutex,
    time::{sleep, timeout},
};

/// Interval between polls while waiting for a condition.
const POLL: Duration = Duration::from_millis(20);

/// Timeout of a status request. A paused member never answers.
const LEADER_TIMEOUT: Duration = Duration::from_millis(500);

pub(super) fn lock<T>(mutex: &StdMutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Free disk space, in bytes, that a run needs for histories, logs and data of a few minutes.
const DISK_FREE_MIN: u64 = 512 << 20;

/// Fails before any process is started if the disk has too little free space for a run.
fn enough_disk(dir: &Path) -> Result<(), ClusterError> {
    let looking = || ClusterError::io(format!("looking for room in {}", dir.display()));
    let disk = statvfs(dir).map_err(|error| looking()(error.into()))?;
    let free = disk.blocks_available().saturating_mul(disk.fragment_size());
    if free >= DISK_FREE_MIN {
        return Ok(());
    }
    Err(looking()(std::io::Error::other(format!(
        "only {} MiB are free, of {} that a run may need: make room, or take a folder on another disk",
        free >> 20,
        DISK_FREE_MIN >> 20
    ))))
}

/// A running cluster. Its processes end when it is dropped, and when this process ends for any reason.
///
/// Calls on different nodes, and on nodes and links, may overlap.
#[derive(Debug)]
pub struct Cluster {
    spec: Spec,
    version: String,
    nodes: Vec<Node>,
    pub(super) processes: Vec<Mutex<NodeProcess>>,
    clients: Vec<MemberClient>,
    /// Node of each member id. Old ids are kept, because a member that is replaced gets a new id.
    member_ids: StdMutex<BTreeMap<u64, NodeIndex>>,
    /// Nodes that joined an existing cluster.
    joined: StdMutex<BTreeSet<NodeIndex>>,
    /// Additional machine uptime that the node's next process sees.
    pub(super) uptimes: StdMutex<BTreeMap<NodeIndex, Duration>>,
    cuts: Mutex<Cuts>,
    pub(super) network: Network,
}

impl Cluster {
    /// Starts a cluster with clean data, and waits until every node answers a linearizable read.
    ///
    /// For a `netns` cluster the process must have called [`enter`](super::netns::enter).
    ///
    /// # Errors
    /// If a node does not start serving. All processes are stopped in that case.
    pub async fn start(spec: Spec) -> Result<Cluster, ClusterError> {
        if !(1..=Spec::NODES_MAX).contains(&spec.nodes) {
            return Err(ClusterError::Spec(format!(
                "a cluster has 1 to {} nodes, not {}",
                Spec::NODES_MAX,
                spec.nodes
            )));
        }
        let making = || ClusterError::io(format!("creating {}", spec.dir.display()));
        fs::create_dir_all(&spec.dir).map_err(making())?;
        let dir = spec.dir.canonicalize().map_err(making())?;
        if spec.kind == Kind::Netns && dir.starts_with("/run") {
            return Err(ClusterError::Namespaces(Why::Hidden { path: dir }));
        }
        enough_disk(&dir)?;
        let (network, addresses) = Network::build(&spec).await?;
        let version = network.version(&spec.system).await?;
        let nodes: Vec<Node> = addresses.into_iter().map(|address| address.into_node(&spec.dir)).collect();
        let clients = nodes
            .iter()
            .map(|node| MemberClient::new(&node.client_url).map_err(ClusterError::Spec))
            .collect::<Result<Vec<_>, _>>()?;
        let processes = network.processes(spec.nodes, &spec.system).into_iter().map(Mutex::new).collect();
        let mut cluster = Cluster {
            spec,
            version,
            nodes,
            processes,
            clients,
            member_ids: StdMutex::default(),
            joined: StdMutex::default(),
            uptimes: StdMutex::default(),
            cuts: Mutex::new(Cuts::default()),
            network,
        };
        match cluster.bring_up().await {
            Ok(()) => Ok(cluster),
            Err(error) => {
                cluster.stop().await;
                Err(error)
            }
        }
    }

    async fn bring_up(&mut self) -> Result<(), ClusterError> {
        for node in &self.nodes {
            remove_data(node)?;
            self.start_node(node.index).await?;
        }
        self.wait_ready(self.spec.start_timeout).await?;
        self.are_servers().await?;
        for node in &self.nodes {
            let status =
                self.status(node.index).await.map_err(|e| self.not_ready(node, Duration::ZERO, e))?;
            self.know(status.member_id, node.index);
        }
        Ok(())
    }
}

/// Accessors.
impl Cluster {
    /// The specification from which the cluster was started.
    pub fn spec(&self) -> &Spec {
        &self.spec
    }

    /// The version that the system's program reports.
    pub fn version(&self) -> &str {
        &self.version
    }

    /// All nodes, by index.
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// All node indexes, in order.
    pub fn indexes(&self) -> impl Iterator<Item = NodeIndex> + use<> {
        (0..self.nodes.len()).map(NodeIndex)
    }

    /// The node with this index.
    pub fn node(&self, index: NodeIndex) -> &Node {
        &self.nodes[index.0]
    }

    /// The token for requests to a member.
    pub(super) fn credentials(&self, index: NodeIndex) -> &Credentials {
        &self.clients[index.0].credentials
    }

    /// The node whose current or former member id is `member_id`.
    pub fn node_of(&self, member_id: u64) -> Option<NodeIndex> {
        lock(&self.member_ids).get(&member_id).copied()
    }
}

/// Processes.
impl Cluster {
    /// Starts a node's process on its existing data. Does nothing if the process already runs.
    ///
    /// # Errors
    /// If the program cannot be run. If it starts and then ends, [`Cluster::state`] shows it.
    pub async fn start_node(&self, index: NodeIndex) -> Result<u32, ClusterError> {
        let node = self.node(index);
        let mut process = self.processes[index.0].lock().await;
        process.start(node, || self.command(node), &self.network).await
    }

    fn command(&self, node: &Node) -> Result<Command, ClusterError> {
        let Spec { system, token, tuning, clocks, .. } = &self.spec;
        let joins = lock(&self.joined).contains(&node.index);
        let mut command = system.node_command(node, &self.nodes, token, tuning, joins);
        if *clocks {
            clocks::follow_file(&mut command, node)?;
        }
        if let Some(&by) = lock(&self.uptimes).get(&node.index) {
            clocks::begin_later(&mut command, by);
        }
        Ok(command)
    }

    /// Sends SIGTERM to a node's process, and waits until it has ended.
    ///
    /// Returns the process that ended, or `None` if none was running.
    ///
    /// # Errors
    /// If the process does not end within ten seconds.
    pub async fn terminate(&self, index: NodeIndex) -> Result<Option<Ended>, ClusterError> {
        let node = self.node(index);
        self.processes[index.0].lock().await.terminate(node).await
    }

    /// Announces that a fault is about to make a node's process end by itself. Until the next [`Cluster::start_node`],
    /// its end is not a crash, and shows as [`ProcessState::Killed`].
    pub async fn expect_end(&self, index: NodeIndex) {
        self.processes[index.0].lock().await.expect_end();
    }

    /// How the process ended after [`Cluster::expect_end`]; `None` while it still runs.
    pub async fn expected_end(&self, index: NodeIndex) -> Option<Ended> {
        self.processes[index.0].lock().await.expected_end().await
    }

    /// Removes a node's data, and makes the node join the existing cluster at its next start. Its process must not run,
    /// and the node must not be a member.
    ///
    /// # Errors
    /// If a file cannot be removed.
    pub async fn wipe(&self, index: NodeIndex) -> Result<(), ClusterError> {
        self.network.wipe(self.node(index)).await?;
        lock(&self.joined).insert(index);
        Ok(())
    }

    /// Removes a node's data as if its disk had been replaced. The node is later started with its old flags. Its
    /// process must not run.
    ///
    /// # Errors
    /// If a file cannot be removed.
    pub async fn lose_data(&self, index: NodeIndex) -> Result<(), ClusterError> {
        self.network.wipe(self.node(index)).await
    }

    /// Records the member id of a node.
    pub fn know(&self, member_id: u64, index: NodeIndex) {
        lock(&self.member_ids).insert(member_id, index);
    }

    /// Ends a node's process with SIGKILL, paused or not, and waits until it has ended. Data that it had not written to
    /// a file is lost.
    ///
    /// Returns the process that ended, or `None` if none was running.
    ///
    /// # Errors
    /// If the process does not end.
    pub async fn kill(&self, index: NodeIndex) -> Result<Option<Ended>, ClusterError> {
        let node = self.node(index);
        let mut process = self.processes[index.0].lock().await;
        process.kill(node).await
    }

    /// Stops a node's process with SIGSTOP, and waits until the kernel reports it as stopped. Its connections stay
    /// open, and the kernel continues to acknowledge packets.
    ///
    /// # Errors
    /// If the process does not run, or does not stop.
    pub async fn pause(&self, index: NodeIndex) -> Result<ProcessState, ClusterError> {
        let mut process = self.processes[index.0].lock().await;
        process.pause().await
    }

    /// Resumes a paused process with SIGCONT. Does nothing if it is not paused.
    ///
    /// # Errors
    /// If the process stays stopped.
    pub async fn resume(&self, index: NodeIndex) -> Result<ProcessState, ClusterError> {
        let mut process = self.processes[index.0].lock().await;
        process.resume().await
    }

    /// Evidence of the state of a node's process: the kernel's data on the process, or docker's on the container.
    pub async fn evidence(&self, index: NodeIndex, state: &ProcessState) -> serde_json::Value {
        self.processes[index.0].lock().await.evidence(state)
    }

    /// The current state of a node's process.
    pub async fn state(&self, index: NodeIndex) -> ProcessState {
        self.processes[index.0].lock().await.state().await
    }

    /// Every process that has ended by itself since the start, even if it was started again. A server crash is a
    /// finding of its own, independent of the histories.
    pub async fn crashes(&self) -> Vec<Crash> {
        let mut all = Vec::new();
        for (node, process) in self.nodes.iter().zip(&self.processes) {
            all.extend(process.lock().await.crashes(node).await);
        }
        all
    }

    /// Whether the node's client port refuses connections, which shows that no process listens on it.
    pub async fn refuses(&self, index: NodeIndex) -> bool {
        let address = self.node(index).client_url.trim_start_matches("http://");
        match timeout(Duration::from_millis(500), TcpStream::connect(address)).await {
            Ok(Err(e)) => e.kind() == std::io::ErrorKind::ConnectionRefused,
            Ok(Ok(_)) | Err(_) => false,
        }
    }

    /// Whether the node's client port accepts a connection within 300 ms.
    pub async fn connects(&self, index: NodeIndex) -> bool {
        let address = self.node(index).client_url.trim_start_matches("http://");
        matches!(timeout(Duration::from_millis(300), TcpStream::connect(address)).await, Ok(Ok(_)))
    }

    /// Undoes every fault: opens all links, resumes paused processes, and starts stopped ones. It may be called at any
    /// time, and repeatedly.
    ///
    /// # Errors
    /// The first error. The remaining steps are still attempted.
    pub async fn heal(&self) -> Result<(), ClusterError> {
        let mut outcome = self.mend_all().await;
        lock(&self.uptimes).clear();
        for index in self.indexes() {
            if self.spec.clocks {
                outcome = outcome.and(self.set_time_of_day(index, 0));
            }
            outcome = outcome.and(self.unlimit_memory(index).await);
            outcome = outcome.and(self.resume(index).await.map(drop));
            outcome = outcome.and(self.start_node(index).await.map(drop));
        }
        outcome
    }

    /// Ends every process and removes the network between them.
    pub async fn stop(self) {
        for (node, process) in self.nodes.iter().zip(&self.processes) {
            if let Err(error) = process.lock().await.end(node).await {
                tracing::warn!(node = node.name, %error, "a node did not end");
            }
        }
    }
}

/// Status of the members.
impl Cluster {
    /// Asks a member for its status. Needs no quorum.
    ///
    /// # Errors
    /// The member's error, or a timeout after one second.
    pub async fn status(&self, index: NodeIndex) -> Result<MemberStatus, tonic::Status> {
        self.clients[index.0].status().await
    }

    /// The leader according to the member with the highest term; `None` if no member knows a leader. Takes up to half a
    /// second if a member does not answer.
    pub async fn leader(&self) -> Option<NodeIndex> {
        self.leader_of(&self.statuses().await)
    }

    /// The leader according to the member with the highest term in `statuses`.
    pub fn leader_of(&self, statuses: &BTreeMap<NodeIndex, MemberStatus>) -> Option<NodeIndex> {
        let knowing = statuses.values().filter(|status| status.leader.is_some());
        knowing.max_by_key(|status| status.raft_term)?.leader.and_then(|id| self.node_of(id))
    }

    /// The status of each member that answers within half a second.
    pub async fn statuses(&self) -> BTreeMap<NodeIndex, MemberStatus> {
        let mut answers = tokio::task::JoinSet::new();
        for (index, client) in self.clients.iter().enumerate() {
            let client = client.clone();
            answers.spawn(async move {
                let status = timeout(LEADER_TIMEOUT, client.status()).await.ok()?.ok()?;
                Some((NodeIndex(index), status))
            });
        }
        answers.join_all().await.into_iter().flatten().collect()
    }

    /// Waits until every node answers a linearizable read.
    ///
    /// # Errors
    /// [`ClusterError::Exited`] as soon as a process has ended by itself, [`ClusterError::NotReady`] after
    /// `limit`.
    pub async fn wait_ready(&self, limit: Duration) -> Result<(), ClusterError> {
        let start = Instant::now();
        for node in &self.nodes {
            loop {
                self.all_run().await?;
                match self.clients[node.index.0].linearizable_read().await {
                    Ok(()) => break,
                    Err(answer) if start.elapsed() >= limit => {
                        return Err(self.not_ready(node, start.elapsed(), answer));
                    }
                    Err(_) => sleep(POLL).await,
                }
            }
        }
        Ok(())
    }

    /// Fails if a node's program has started the server as another process, which signals to the program do not reach.
    async fn are_servers(&self) -> Result<(), ClusterError> {
        for node in &self.nodes {
            let ProcessState::Running { pid } = self.state(node.index).await else { continue };
            let children = std::fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"));
            if self.spec.kind != Kind::Compose && children.is_ok_and(|pids| !pids.trim().is_empty()) {
                return Err(ClusterError::Spec(
                    "the program runs the server as another process, which faults would not hit: in a script, write \
                     `exec` before the command"
                        .to_owned(),
                ));
            }
        }
        Ok(())
    }

    /// Fails if a process has ended by itself, because the other members may be waiting for it.
    async fn all_run(&self) -> Result<(), ClusterError> {
        for node in &self.nodes {
            if let ProcessState::Exited { status } = self.state(node.index).await {
                let log_tail = Process::log_tail(node);
                return Err(ClusterError::Exited { node: node.name.clone(), status, log_tail });
            }
        }
        Ok(())
    }

    fn not_ready(&self, node: &Node, after: Duration, answer: tonic::Status) -> ClusterError {
        ClusterError::NotReady {
            node: node.name.clone(),
            after,
            last_error: answer.message().to_owned(),
            log_tail: Process::log_tail(node),
        }
    }
}

/// Links.
impl Cluster {
    /// Blocks links on behalf of a fault. Links that other faults block stay blocked. The new rules take effect
    /// atomically.
    ///
    /// # Errors
    /// If the rules cannot be installed. The old rules stay in force then.
    pub async fn cut(&self, fault: u64, links: BTreeMap<Link, Block>) -> Result<(), ClusterError> {
        self.hinder(fault, Hindrance { links, ..Hindrance::default() }).await
    }

    /// Replaces the hindrance (blocked or disturbed traffic) of one fault. The hindrances of other faults stay. The new
    /// rules take effect atomically.
    ///
    /// # Errors
    /// If the rules cannot be installed, or this kind of cluster does not support them. The old rules stay in force
    /// then.
    pub async fn hinder(&self, fault: u64, hindrance: Hindrance) -> Result<(), ClusterError> {
        self.change_cuts(|cuts| cuts.insert(fault, hindrance)).await
    }

    /// Removes the hindrance of one fault. A link that another fault also blocks stays blocked.
    ///
    /// # Errors
    /// If the rules cannot be installed. The old rules stay in force then.
    pub async fn mend(&self, fault: u64) -> Result<(), ClusterError> {
        self.change_cuts(|cuts| cuts.remove(fault)).await
    }

    /// Removes the hindrances of all faults.
    ///
    /// # Errors
    /// If the rules cannot be installed. The old rules stay in force then.
    pub async fn mend_all(&self) -> Result<(), ClusterError> {
        self.change_cuts(Cuts::clear).await
    }

    async fn change_cuts(&self, change: impl FnOnce(&mut Cuts)) -> Result<(), ClusterError> {
        let mut cuts = self.cuts.lock().await;
        let mut changed = cuts.clone();
        change(&mut changed);
        self.network.apply(&changed.total()).await?;
        *cuts = changed;
        Ok(())
    }

    /// The links that are currently blocked, by all faults together.
    pub async fn blocked(&self) -> BTreeMap<Link, Block> {
        self.cuts.lock().await.total().links
    }

    /// The nodes that clients currently cannot reach.
    pub async fn unreachable(&self) -> BTreeSet<NodeIndex> {
        self.cuts.lock().await.total().unreachable
    }

    /// Counters of the packets on disturbed links since the start.
    pub fn disturbed(&self) -> BTreeMap<Link, Disturbed> {
        self.network.disturbed()
    }

    /// Sends a few bytes over a link, and reports whether they arrived. This does not involve the system under test, so
    /// it works while its process is paused or not running.
    ///
    /// # Errors
    /// If the probe cannot be sent.
    pub async fn probe(&self, link: Link) -> Result<Probe, ClusterError> {
        self.network.probe(link).await
    }

    /// Amount of traffic held back or dropped on each link since the start: packets in a `netns` cluster, bytes in a
    /// `local` one.
    ///
    /// # Errors
    /// If the counters cannot be read.
    pub async fn dropped(&self) -> Result<BTreeMap<Link, u64>, ClusterError> {
        self.network.dropped().await
    }
}
