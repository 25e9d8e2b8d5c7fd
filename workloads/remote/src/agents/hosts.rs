//! The hosts of a site as those of a testbed. Each has one node, whose server is a child of the host's agent.

use super::access::Access;
use super::protocol::{Paths, Request, Role};
use super::server::RemoteServer;
use super::service::DEFAULT_USER;
use super::{Agent, End, Host, Network, RemoteError, Seat, Site};
use async_trait::async_trait;
use cluster::hosts::layout::make_folder;
use cluster::linux::disk::work::Work;
use cluster::linux::place::Place;
use cluster::task::erased;
use cluster::testbed::{Hosts, Layout, Port, Script, Server};
use cluster::{ClusterError, Disturbed, Hindrance, Link, Node, NodeIndex, Probe};
use futures_util::future::{join_all, select_all, try_join_all};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::Write;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::{fs, io};
use tokio::io::AsyncReadExt;
use tokio::process::Child;

/// What a store needs on its hosts.
#[derive(Debug, Default)]
pub struct Order {
    /// The name of each node, with its client ports, the main one first.
    pub nodes: Vec<(String, Vec<u16>)>,
    /// The ports on which every node must reach every other one, if they are known.
    pub peer_ports: Vec<u16>,
    /// The user of each node's server, where the store names one.
    pub users: Vec<Option<String>>,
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
    /// The agent of each node, which need not be that of its network.
    agents: Vec<(Seat, Arc<Agent>)>,
    remarks: Vec<String>,
    /// Starts adapters that run on this machine.
    here: Place,
    has_disks: bool,
}

/// A host that is ready for its server.
struct Equipped {
    agent: Arc<Agent>,
    end: End,
    data: PathBuf,
    /// For programs of this machine, their paths on the host.
    programs: BTreeMap<PathBuf, String>,
    remarks: Vec<String>,
}

/// Starts an agent for each node. The nodes' logs are copied to `dir`; their data folders are paths on the hosts.
///
/// # Errors
/// If a host is of no use. Nothing is left on any then.
pub async fn lay_out(site: &dyn Site, order: &Order, dir: &Path) -> Result<Layout, ClusterError> {
    make_folder(dir)?;
    let seats = site.reserve(order.nodes.len()).await?;
    let equipping = seats.iter().enumerate().map(|(node, seat)| equip(site, seat, order, node));
    let mut equipped = try_join_all(Vec::from_iter(equipping)).await?;
    let hosts: Vec<Arc<Host>> = equipped.iter().map(|one| Arc::clone(&one.end.host)).collect();
    let access = Access {
        hosts: &hosts,
        guests: site.guests().await?,
        may_be_direct: order.may_connect_directly,
        needs_fence: site.needs_fence(),
    };
    let settled =
        try_join_all(Vec::from_iter(equipped.iter_mut().map(|one| access.settle(&mut one.end)))).await;
    let mut remarks = settled.map_err(|error| ClusterError::Spec(error.to_string()))?.concat();
    remarks.extend(equipped.iter().flat_map(|one| one.remarks.clone()));
    remarks.iter().for_each(|remark| tracing::warn!("{remark}"));
    let network = Network::join(equipped.iter().map(|one| one.end.clone()).collect()).await?;
    let agents = seats.into_iter().zip(equipped.iter().map(|one| Arc::clone(&one.agent))).collect();
    let (mut nodes, mut servers) = (Vec::new(), Vec::new());
    for (index, Equipped { agent, data, programs, .. }) in (0..).map(NodeIndex).zip(equipped) {
        let (name, ports) = order.nodes[index.0].clone();
        let url = |port: &u16| format!("tcp://{}", SocketAddr::new(network.client_address(index), *port));
        let client_url = ports.first().map(url).unwrap_or_default();
        let log = dir.join(format!("{name}.log"));
        let server = RemoteServer::new(agent, Role::Server, &log, programs)
            .map_err(ClusterError::io(format!("opening {}", log.display())))?;
        let (peer_url, peer_listen_url) = Default::default();
        nodes.push(Node { index, name, client_url, peer_url, peer_listen_url, log, data });
        servers.push(Box::new(server) as Box<dyn Server>);
    }
    let here = Place::here("adapters").map_err(ClusterError::io("starting a thread"))?;
    let hosts = RemoteHosts { network, agents, remarks, here, has_disks: order.disks };
    Ok(Layout::new(Arc::new(hosts), nodes, servers))
}

async fn equip(site: &dyn Site, seat: &Seat, order: &Order, node: usize) -> Result<Equipped, ClusterError> {
    let mut programs = BTreeMap::new();
    for (path, name) in &order.programs {
        programs.insert(path.clone(), seat.shell.install(path, name).await?);
    }
    let host = Arc::new(Host::new(Agent::start(&seat.shell, &seat.program).await?, seat.address));
    let agent = host.agent();
    agent.heal().await;
    let (name, client_ports) = &order.nodes[node];
    let ports = [&client_ports[..], &order.peer_ports].concat();
    // The run would otherwise write to a store that is not its own.
    for &port in &ports {
        if host.knock(&host, port).await? == Port::Accepts {
            let remedy = "stop the server that listens there, or take other hosts";
            return Err(RemoteError::new(agent.host(), format!("port {port} is in use"), remedy).into());
        }
    }
    let reserved = ports.iter().map(|port| SocketAddr::new(seat.address, *port)).collect();
    let user = order.users.get(node).cloned().flatten().or(Some(DEFAULT_USER.to_owned()));
    let copies = programs.values().map(PathBuf::from).collect();
    let prepare =
        Request::Prepare { name: name.clone(), disk: order.disks, reserved, user, programs: copies };
    let Paths { data, server, programs: offered } = agent.call(&prepare).await?;
    let remedy = "sudo may drop TMPDIR; add it to `env_keep` in sudoers, or allow `env`";
    let remarks = Vec::from_iter(agent.loses_tmpdir.then(|| format!("{}: {remedy}", agent.host())));
    for (path, offered) in programs.values_mut().zip(offered) {
        *path = offered.display().to_string();
    }
    programs.extend(std::env::current_exe().map(|own| (own, server.display().to_string())));
    for (from, path) in &order.files {
        let read = fs::read(from).and_then(|bytes| Ok((bytes, fs::metadata(from)?.permissions().mode())));
        let (bytes, mode) = read.map_err(ClusterError::io(format!("reading {}", from.display())))?;
        agent
            .open::<()>(&Request::File { path: path.clone(), mode, bytes: bytes.len() as u64 }, &bytes)
            .await?;
    }
    let mut end = End::new(host, client_ports.clone());
    end.peer_ports.clone_from(&order.peer_ports);
    if let Some(Seat { shell, program, address }) = site.network_seat(seat) {
        end.host.replace(Agent::start(&shell, &program).await?, address);
        end.host.agent().heal().await;
    }
    Ok(Equipped { agent, end, data, programs, remarks })
}

impl RemoteHosts {
    fn agent(&self, node: NodeIndex) -> Arc<Agent> {
        Arc::clone(&self.agents[node.0].1)
    }

    /// Ends the agents of a host. Returns a remark if they do not confirm that.
    async fn leave(&self, node: NodeIndex) -> Option<String> {
        let (seat, agent) = &self.agents[node.0];
        let of_network = self.network.host(node).agent();
        let mut ended = agent.end().await;
        if !Arc::ptr_eq(agent, &of_network) {
            ended = ended.and(of_network.end().await);
        }
        let mut error = ended.err()?;
        if let Some(command) = seat.shell.clean_command() {
            error.remedy = format!("`{command}` removes any rules, processes and folders that are left");
        }
        Some(format!("cleaning up was not confirmed: {error}"))
    }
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
        let adapter = RemoteServer::new(self.agent(node), Role::Adapter, log, BTreeMap::new());
        Some(adapter.map(|adapter| Box::new(adapter) as _))
    }

    async fn run(&self, node: NodeIndex, script: &Script) -> Result<String, String> {
        let (Script { text, variables, limit, .. }, is_logged) = (script.clone(), script.log.is_some());
        let failed = |error: io::Error| format!("its input or output cannot be copied: {error}");
        let stdin = script.stdin.as_ref().map(fs::read).transpose().map_err(failed)?;
        let request = Request::Script {
            text,
            variables,
            user: script.user_on_host(),
            limit,
            is_logged,
            is_of_server: script.user.is_some(),
            stdin_bytes: stdin.as_ref().map(|bytes| bytes.len() as u64),
            returns_stdout: script.stdout.is_some(),
        };
        let opened = self.agent(node).open(&request, &stdin.unwrap_or_default()).await;
        let (outcome, mut stream) = opened.map_err(|error| error.to_string())?;
        if let Some(mut file) = script.create_stdout().map_err(failed)? {
            let mut stdout = Vec::new();
            stream.read_to_end(&mut stdout).await.and_then(|_| file.write_all(&stdout)).map_err(failed)?;
        }
        outcome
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

    fn disturbed(&self) -> BTreeMap<Link, Disturbed> {
        self.network.disturbed()
    }

    async fn knock(&self, node: &Node) -> Port {
        self.network.knock(node.index).await
    }

    async fn wipe(&self, node: &Node) -> Result<(), ClusterError> {
        Ok(self.agent(node.index).call(&Request::Wipe).await?)
    }

    fn has_disk(&self, _node: NodeIndex) -> bool {
        self.has_disks
    }

    async fn delegate(&self, node: NodeIndex, work: &Work) -> Option<Result<Value, ClusterError>> {
        Some(self.agent(node).call(&Request::Work(work.clone())).await.map_err(Into::into))
    }

    async fn lost(&self) -> ClusterError {
        let of_nodes = self.agents.iter().map(|(_, agent)| erased(agent.lost()));
        select_all(of_nodes.chain([erased(self.network.lost())])).await.0.into()
    }

    async fn remove(&self) -> Vec<String> {
        let ends = join_all((0..self.agents.len()).map(|node| self.leave(NodeIndex(node)))).await;
        self.remarks.iter().cloned().chain(ends.into_iter().flatten()).collect()
    }
}
