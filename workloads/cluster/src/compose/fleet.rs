//! The machines (containers for a node's network and disk) of a run, as seen by the harness on the same network.

use super::{
    engine::{Engine, Inspection},
    inside::inside,
    labels,
    protocol::{Ask, Response},
    remote_rules::{RemoteRules, ask_once},
    server,
};
use crate::{
    Block, ClusterError, Hindrance, Link, Node, NodeIndex, Probe, System,
    address::Address,
    task::erased,
    testbed::{self, Hosts},
};
use async_trait::async_trait;
use std::{
    collections::BTreeMap,
    fs, io,
    net::{IpAddr, Ipv4Addr},
    path::PathBuf,
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::{process::Child, task::JoinSet, time::sleep};

/// Maximum number of nodes: docker-compose.yml defines this many machines.
pub const NODES_MAX: usize = 5;

/// Time limit until all machines answer. Compose starts them before the harness.
const MACHINES_TIMEOUT: Duration = Duration::from_secs(20);

/// A container that holds a node's network and disk.
#[derive(Clone, Debug)]
pub(super) struct Machine {
    /// The node's name.
    pub(super) node: String,
    /// The container's id.
    pub(super) id: String,
    /// The container's name.
    pub(super) name: String,
    pub(super) address: Ipv4Addr,
}

/// The machines of a run.
#[derive(Debug)]
pub(crate) struct Fleet {
    engine: Engine,
    project: String,
    owner: String,
    machines: Vec<Machine>,
    rules: Vec<Arc<RemoteRules>>,
    probes: AtomicU64,
    /// The harness's own address, which clients use.
    own: Ipv4Addr,
}

impl Fleet {
    /// Finds the machines for `nodes` nodes in this container's own compose project, removes the leftovers of an
    /// earlier run, and clears the machines' disks.
    pub(crate) async fn muster(nodes: usize) -> Result<(Fleet, Vec<Address>), ClusterError> {
        if nodes > NODES_MAX {
            return Err(ClusterError::Spec(format!(
                "a compose cluster has 1 to {NODES_MAX} nodes, not {nodes}"
            )));
        }
        if !inside() {
            return Err(ClusterError::Spec("a compose cluster is run from among its machines".to_owned()));
        }
        let engine = Engine::mounted();
        let own = own_container(&engine).await?;
        let project = project_of(&own)?;
        server::remove_leftovers(&engine, &project).await?;
        let mut machines = Vec::new();
        for index in (0..nodes).map(NodeIndex) {
            machines.push(find(&engine, &project, index).await?);
        }
        for machine in &machines {
            empty(machine).await?;
        }
        let addresses = machines.iter().enumerate().map(|(index, machine)| {
            let peer_url = format!("http://{}:2380", machine.address);
            Address {
                index: NodeIndex(index),
                client_url: format!("http://{}:2379", machine.address),
                peer_listen_url: peer_url.clone(),
                peer_url,
                // A path on the machine's disk, which is not visible in this container.
                data: Some(PathBuf::from("/data").join(&machine.node)),
            }
        });
        let addresses = addresses.collect();
        let rules_of = |machine: &Machine| Arc::new(RemoteRules::new(machine.node.clone(), machine.address));
        let rules = machines.iter().map(rules_of).collect();
        let owner = own.label(labels::OWNER).unwrap_or("compose").to_owned();
        let own = own.address().ok_or_else(|| {
            ClusterError::Spec("the harness's container must be on just one network, the nodes'".to_owned())
        })?;
        let probes = AtomicU64::new(0);
        Ok((Fleet { engine, project, owner, machines, rules, probes, own }, addresses))
    }

    /// The version that a system's program reports, run from the image that the servers use.
    pub(crate) async fn version(&self, system: &System) -> Result<String, ClusterError> {
        server::version(&self.engine, &self.labels(), system).await
    }

    /// Creates a server for each node, without starting it.
    pub(crate) fn servers(&self, system: &System) -> Vec<Box<dyn testbed::Server>> {
        let server = |machine: &Machine| server::on_machine(&self.engine, machine, self.labels(), system);
        self.machines.iter().map(|machine| Box::new(server(machine)) as _).collect()
    }

    fn labels(&self) -> BTreeMap<String, String> {
        BTreeMap::from([
            (labels::PROJECT.to_owned(), self.project.clone()),
            (labels::OWNER.to_owned(), self.owner.clone()),
        ])
    }
}

#[async_trait]
impl Hosts for Fleet {
    fn address(&self, node: NodeIndex) -> IpAddr {
        self.machines[node.0].address.into()
    }

    async fn spawn(&self, _node: NodeIndex, _command: Command) -> io::Result<Child> {
        Err(io::Error::other("a node of this cluster is a container"))
    }

    /// Installs the given hindrances, atomically on each machine, and on all machines in parallel.
    async fn apply(&self, all: &Hindrance) -> Result<(), ClusterError> {
        if !all.disturbed.is_empty() {
            return Err(ClusterError::Spec("such a cluster cannot delay or lose packets".to_owned()));
        }
        let mut changes = JoinSet::new();
        for (index, remote) in self.rules.iter().enumerate() {
            let into = all.links.iter().filter(|(link, _)| link.to.0 == index);
            let mut rules: BTreeMap<Ipv4Addr, Block> =
                into.map(|(link, &block)| (self.machines[link.from.0].address, block)).collect();
            if all.unreachable.contains(&NodeIndex(index)) {
                // The harness controls the machine through another port, which stays open.
                rules.insert(self.own, Block::ClientPort);
            }
            let remote = Arc::clone(remote);
            changes.spawn(erased(async move { remote.block(&rules).await }));
        }
        // All machines are changed, even if one fails.
        changes.join_all().await.into_iter().collect()
    }

    /// Number of dropped packets per link since the machines started.
    async fn dropped(&self) -> Result<BTreeMap<Link, u64>, ClusterError> {
        let mut dropped = BTreeMap::new();
        for (to, remote) in self.rules.iter().enumerate() {
            for (address, packets) in remote.dropped().await? {
                let from = self.machines.iter().position(|machine| machine.address == address);
                dropped.extend(from.map(|from| (Link::new(NodeIndex(from), NodeIndex(to)), packets)));
            }
        }
        Ok(dropped)
    }

    /// Clears a machine's disk.
    async fn wipe(&self, node: &Node) -> Result<(), ClusterError> {
        empty(&self.machines[node.index.0]).await
    }

    /// Sends a few bytes from one machine to another.
    async fn probe(&self, link: Link) -> Result<Probe, ClusterError> {
        let number = self.probes.fetch_add(1, Ordering::Relaxed);
        let (from, to) = (self.machines[link.from.0].address, self.machines[link.to.0].address);
        let probe = async {
            if !is(ask_once(from, Ask::Send { to, number }).await?)? {
                return Ok(Probe::NotConnected);
            }
            let arrived = is(ask_once(to, Ask::Arrived(number)).await?)?;
            Ok(if arrived { Probe::Arrived } else { Probe::Lost })
        };
        probe.await.map_err(ClusterError::io(format!("probing {link}")))
    }
}

fn is(answer: Response) -> io::Result<bool> {
    match answer {
        Response::Is(yes) => Ok(yes),
        Response::Failed(message) => Err(io::Error::other(message)),
        other => Err(io::Error::other(format!("an answer to another question: {other:?}"))),
    }
}

/// The compose project of this container.
pub(super) async fn own_project(engine: &Engine) -> Result<String, ClusterError> {
    project_of(&own_container(engine).await?)
}

fn project_of(container: &Inspection) -> Result<String, ClusterError> {
    let project = container.label(labels::COMPOSE_PROJECT).map(str::to_owned);
    project.ok_or_else(|| ClusterError::Spec("this container was not made by compose".to_owned()))
}

/// The container in which this process runs.
async fn own_container(engine: &Engine) -> Result<Inspection, ClusterError> {
    let hostname = "/etc/hostname";
    let name = fs::read_to_string(hostname).map_err(ClusterError::io(format!("reading {hostname}")))?;
    engine.inspect(name.trim()).await.map_err(|e| e.during("looking for the harness's own container"))
}

/// Waits for the machine of a node to run, and returns it.
async fn find(engine: &Engine, project: &str, index: NodeIndex) -> Result<Machine, ClusterError> {
    let node = index.to_string();
    let labels =
        [format!("{}={project}", labels::COMPOSE_PROJECT), format!("{}={node}", labels::COMPOSE_SERVICE)];
    let begin = Instant::now();
    loop {
        let looking = || format!("looking for the machine of {node}");
        for id in engine.list(&labels).await.map_err(|e| e.during(looking()))? {
            let found = engine.inspect(&id).await.map_err(|e| e.during(looking()))?;
            if found.state.running
                && let Some(address) = found.address()
            {
                let name = found.name.trim_start_matches('/').to_owned();
                return Ok(Machine { node, id: found.id, name, address });
            }
        }
        if begin.elapsed() > MACHINES_TIMEOUT {
            return Err(ClusterError::Docker {
                doing: looking(),
                message: format!("none runs in project {project}"),
                remedy: format!("see `docker ps -a`, and `docker logs` of the container of {node}"),
            });
        }
        sleep(Duration::from_millis(100)).await;
    }
}

/// Waits for a machine to answer, and clears its disk.
async fn empty(machine: &Machine) -> Result<(), ClusterError> {
    let begin = Instant::now();
    loop {
        let error = match ask_once(machine.address, Ask::Clear).await {
            Ok(Response::Done) => return Ok(()),
            Ok(Response::Failed(message)) => {
                return Err(ClusterError::io(format!("emptying the disk of {}", machine.node))(
                    io::Error::other(message),
                ));
            }
            Ok(other) => io::Error::other(format!("an answer to another question: {other:?}")),
            Err(error) => error,
        };
        if begin.elapsed() > MACHINES_TIMEOUT {
            return Err(ClusterError::Docker {
                doing: format!("waiting for the machine of {}", machine.node),
                message: error.to_string(),
                remedy: format!("see `docker logs {}`", machine.name),
            });
        }
        sleep(Duration::from_millis(50)).await;
    }
}
