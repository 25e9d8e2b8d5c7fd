//! The machines (containers for a node's network and disk) of a run, as seen by the harness on the same network.

use super::engine::{Engine, Inspection};
use super::inside::inside;
use super::machine::Machine;
use super::{labels, server};
use crate::agents::{End, Network};
use async_trait::async_trait;
use cluster::linux::address::Address;
use cluster::testbed::{self, Hosts, Script};
use cluster::{ClusterError, Hindrance, Link, Node, NodeIndex, Probe, System};
use futures_util::future::try_join_all;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io};
use tokio::process::Child;
use tokio::time::sleep;

/// Maximum number of nodes: docker-compose.yml defines this many machines.
pub const NODES_MAX: usize = 5;

/// Time limit until all machines run. Compose starts them before the harness.
const MACHINES_TIMEOUT: Duration = Duration::from_secs(20);

const CLIENT_PORT: u16 = 2379;

/// The machines of a run.
#[derive(Debug)]
pub(crate) struct Fleet {
    engine: Engine,
    project: String,
    owner: String,
    machines: Vec<Machine>,
    network: Network,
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
        let addresses = machines.iter().enumerate().map(|(index, machine)| {
            let peer_url = format!("http://{}:2380", machine.address);
            Address {
                index: NodeIndex(index),
                client_url: format!("http://{}:{CLIENT_PORT}", machine.address),
                peer_listen_url: peer_url.clone(),
                peer_url,
                // A path on the machine's disk, which is not visible in this container.
                data: Some(PathBuf::from("/data").join(&machine.node)),
            }
        });
        let addresses = addresses.collect();
        let owner = own.label(labels::OWNER).unwrap_or("compose").to_owned();
        let own = own.address().ok_or_else(|| {
            ClusterError::Spec("the harness's container must be on just one network, the nodes'".to_owned())
        })?;
        let ends = machines.iter().map(|machine| async {
            machine.clear_disk(&engine).await?;
            let mut end = End::new(Arc::new(machine.start_agent(&engine).await?), vec![CLIENT_PORT]);
            end.direct_from = Some(own.into());
            Ok::<End, ClusterError>(end)
        });
        let network = Network::join(try_join_all(Vec::from_iter(ends)).await?).await?;
        Ok((Fleet { engine, project, owner, machines, network }, addresses))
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

    async fn run(&self, node: NodeIndex, script: &Script) -> Result<String, String> {
        self.machines[node.0].run(&self.engine, script).await.map_err(|error| error.to_string())
    }

    async fn apply(&self, all: &Hindrance) -> Result<(), ClusterError> {
        self.network.apply(all).await
    }

    async fn dropped(&self) -> Result<BTreeMap<Link, u64>, ClusterError> {
        self.network.dropped().await
    }

    async fn wipe(&self, node: &Node) -> Result<(), ClusterError> {
        self.machines[node.index.0].clear_disk(&self.engine).await
    }

    async fn probe(&self, link: Link) -> Result<Probe, ClusterError> {
        self.network.probe(link).await
    }

    async fn lost(&self) -> ClusterError {
        self.network.lost().await.into()
    }

    async fn remove(&self) -> Vec<String> {
        self.network.end().await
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
