//! The hosts of a site as those of a testbed. Each has one node, whose server is a child of the host's agent.

use super::{
    Agent, Host, Network, RemoteError, Seat, Site,
    protocol::{Paths, Request, Role},
    server::RemoteServer,
};
use crate::{
    ClusterError, Hindrance, Link, Node, NodeIndex, Probe,
    disk::work::Work,
    layout::make_folder,
    place::Place,
    testbed::{Hosts, Layout, Port, Script, Server},
};
use async_trait::async_trait;
use futures_util::future::try_join_all;
use serde_json::Value;
use std::{
    collections::BTreeMap,
    fs, io,
    net::{IpAddr, SocketAddr},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
};
use tokio::process::Child;

/// What a store needs on its hosts.
#[derive(Debug, Default)]
pub struct Order {
    /// The name of each node, with its client ports, the main one first.
    pub nodes: Vec<(String, Vec<u16>)>,
    /// Whether each node has its data on a disk of its own.
    pub disks: bool,
    /// Whether clients may connect from this machine's address. Through a tunnel they come from the node's own.
    pub may_connect_directly: bool,
    /// Programs of this machine that servers run, each with its file name on the hosts. This program is always there.
    pub programs: Vec<(PathBuf, &'static str)>,
    /// Files of this machine, each with its path below the working directory of scripts.
    pub files: Vec<(PathBuf, PathBuf)>,
}

#[derive(Debug)]
struct RemoteHosts {
    network: Network,
    /// Starts adapters that run on this machine.
    here: Place,
    has_disks: bool,
}

/// Starts an agent for each node. The nodes' logs are copied to `dir`; their data folders are paths on the hosts.
///
/// # Errors
/// If a host is of no use. Nothing is left on any then.
pub async fn lay_out(site: &dyn Site, order: &Order, dir: &Path) -> Result<Layout, ClusterError> {
    make_folder(dir)?;
    let seats = site.reserve(order.nodes.len()).await?;
    let equipped =
        try_join_all(seats.iter().enumerate().map(|(node, seat)| equip(seat, order, node))).await?;
    let hosts: Vec<Arc<Host>> = equipped.iter().map(|(host, ..)| Arc::clone(host)).collect();
    let network = Network::open_with(
        hosts,
        order.nodes.iter().map(|(_, ports)| ports.clone()).collect(),
        order.may_connect_directly,
    )
    .await?;
    let (mut nodes, mut servers) = (Vec::new(), Vec::new());
    for (index, (host, data, programs)) in (0..).map(NodeIndex).zip(equipped) {
        let (name, ports) = order.nodes[index.0].clone();
        let url = |port: &u16| format!("tcp://{}", SocketAddr::new(network.client_address(index), *port));
        let (client_url, log) = (ports.first().map(url).unwrap_or_default(), dir.join(format!("{name}.log")));
        let server = RemoteServer::new(host.agent(), Role::Server, &log, programs)
            .map_err(ClusterError::io(format!("opening {}", log.display())))?;
        let (peer_url, peer_listen_url) = Default::default();
        nodes.push(Node { index, name, client_url, peer_url, peer_listen_url, log, data });
        servers.push(Box::new(server) as Box<dyn Server>);
    }
    let here = Place::here("adapters").map_err(ClusterError::io("starting a thread"))?;
    let hosts = RemoteHosts { network, here, has_disks: order.disks };
    Ok(Layout::new(Arc::new(hosts), nodes, servers))
}

/// Returns the host, the node's data folder, and the paths of the programs there.
async fn equip(
    seat: &Seat,
    order: &Order,
    node: usize,
) -> Result<(Arc<Host>, PathBuf, BTreeMap<PathBuf, String>), ClusterError> {
    let mut programs = BTreeMap::new();
    for (path, name) in &order.programs {
        programs.insert(path.clone(), seat.shell.install(path, name).await?);
    }
    let host = Arc::new(Host::new(Agent::start(&seat.shell, &seat.program).await?, seat.address));
    let (agent, (name, ports)) = (host.agent(), &order.nodes[node]);
    // The run would otherwise write to a store that is not its own.
    for &port in ports {
        if host.knock(&host, port).await? == Port::Accepts {
            let remedy = "stop the server that listens there, or take other hosts";
            return Err(RemoteError::new(agent.host(), format!("port {port} is in use"), remedy).into());
        }
    }
    let reserved = ports.iter().map(|port| SocketAddr::new(seat.address, *port)).collect();
    let Paths { data, server } =
        agent.call(&Request::Prepare { name: name.clone(), disk: order.disks, reserved }).await?;
    programs.extend(std::env::current_exe().map(|own| (own, server.display().to_string())));
    for (from, path) in &order.files {
        let read = fs::read(from).and_then(|bytes| Ok((bytes, fs::metadata(from)?.permissions().mode())));
        let (bytes, mode) = read.map_err(ClusterError::io(format!("reading {}", from.display())))?;
        agent
            .open::<()>(&Request::File { path: path.clone(), mode, bytes: bytes.len() as u64 }, &bytes)
            .await?;
    }
    Ok((host, data, programs))
}

#[async_trait]
impl Hosts for RemoteHosts {
    fn address(&self, node: NodeIndex) -> IpAddr {
        self.network.host(node).address()
    }

    fn client_address(&self, node: NodeIndex) -> IpAddr {
        self.network.client_address(node)
    }

    async fn spawn(&self, _node: NodeIndex, command: Command) -> io::Result<Child> {
        self.here.spawn(command).await
    }

    fn adapter(&self, node: NodeIndex, log: &Path) -> Option<io::Result<Box<dyn Server>>> {
        let adapter = RemoteServer::new(self.network.host(node).agent(), Role::Adapter, log, BTreeMap::new());
        Some(adapter.map(|adapter| Box::new(adapter) as _))
    }

    async fn run(&self, node: NodeIndex, script: &Script) -> Result<String, String> {
        let (Script { text, variables, limit, .. }, is_logged) = (script.clone(), script.log.is_some());
        let request = Request::Script { text, variables, user: script.user_on_host(), limit, is_logged };
        self.network.host(node).agent().call(&request).await.map_err(|error| error.to_string())?
    }

    async fn apply(&self, all: &Hindrance) -> Result<(), ClusterError> {
        self.network.apply(all).await
    }

    async fn probe(&self, link: Link) -> Result<Probe, ClusterError> {
        self.network.probe(link).await
    }

    async fn dropped(&self) -> Result<BTreeMap<Link, u64>, ClusterError> {
        self.network.dropped().await
    }

    async fn knock(&self, node: &Node) -> Port {
        self.network.knock(node.index).await
    }

    async fn wipe(&self, node: &Node) -> Result<(), ClusterError> {
        Ok(self.network.host(node.index).agent().call(&Request::Wipe).await?)
    }

    fn has_disk(&self, _node: NodeIndex) -> bool {
        self.has_disks
    }

    async fn delegate(&self, node: NodeIndex, work: &Work) -> Option<Result<Value, ClusterError>> {
        Some(self.network.host(node).agent().call(&Request::Work(work.clone())).await.map_err(Into::into))
    }

    async fn lost(&self) -> ClusterError {
        self.network.lost().await.into()
    }

    async fn remove(&self) -> Vec<String> {
        self.network.end().await
    }
}
