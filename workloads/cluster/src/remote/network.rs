//! The links between hosts with agents, and the clients' way to each node.

use super::{
    Agent, Host, RemoteError,
    protocol::{Request, Rule},
    tunnel,
};
use crate::{
    Block, ClusterError, Hindrance, Link, NodeIndex, Probe,
    address::own_address,
    iptables,
    local::loopback_address,
    task::erased,
    testbed::{Port, lock},
};
use futures_util::future::{join_all, select_all, try_join_all};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
    sync::{Arc, Mutex},
    time::Instant,
};
use tokio::task::JoinSet;

/// The port of the discard service. A host refuses or accepts a connection there; both show that packets pass.
const DISCARD_PORT: u16 = 9;

#[derive(Debug)]
pub struct Network {
    ends: Vec<End>,
    /// The ports of the SSH servers. One host may be the way to another.
    spared: BTreeSet<u16>,
    /// The node that last had each address.
    owners: Mutex<BTreeMap<IpAddr, NodeIndex>>,
    /// Lost probes to a port of the store. The rules count their one packet as the store's.
    lost_probes: Mutex<BTreeMap<Link, u64>>,
    _tunnels: JoinSet<()>,
}

#[derive(Debug)]
struct End {
    host: Arc<Host>,
    /// The ports for clients, the main one first.
    ports: Vec<u16>,
    /// This machine's address, if clients connect directly.
    direct_from: Option<IpAddr>,
    probe_port: u16,
}

impl Network {
    /// Opens tunnels to these client ports of each host. No port is opened on a host.
    ///
    /// # Errors
    /// If an agent is lost, or a port of a tunnel is taken.
    pub async fn open(hosts: Vec<Arc<Host>>, ports: Vec<Vec<u16>>) -> Result<Network, RemoteError> {
        Network::open_with(hosts, ports, false).await
    }

    /// The same, but with `may_be_direct` only where this machine does not reach the ports.
    pub(super) async fn open_with(
        hosts: Vec<Arc<Host>>,
        ports: Vec<Vec<u16>>,
        may_be_direct: bool,
    ) -> Result<Network, RemoteError> {
        let ends = hosts.iter().zip(ports).map(|(host, ports)| End::find(host, ports, &hosts, may_be_direct));
        let (ends, mut tunnels) = (try_join_all(ends).await?, JoinSet::new());
        for (node, end) in ends.iter().enumerate().filter(|(_, end)| end.direct_from.is_none()) {
            for &port in &end.ports {
                let near = SocketAddr::new(loopback_address(NodeIndex(node)), port);
                tunnels.spawn(erased(tunnel::open(near, Arc::clone(&end.host)).await.map_err(|error| {
                    let cause = format!("the tunnel to it cannot listen on {near}: {error}");
                    let remedy = format!(
                        "stop the program that uses port {port} on this machine, or take another port"
                    );
                    RemoteError::new(end.host.agent().host(), cause, remedy)
                })?));
            }
        }
        let spared = hosts.iter().filter_map(|host| Some(host.agent().connection?.1.port())).collect();
        Ok(Network {
            ends,
            spared,
            owners: Mutex::default(),
            lost_probes: Mutex::default(),
            _tunnels: tunnels,
        })
    }

    pub fn host(&self, node: NodeIndex) -> &Arc<Host> {
        &self.ends[node.0].host
    }

    /// The address at which clients on this machine reach a node.
    pub fn client_address(&self, node: NodeIndex) -> IpAddr {
        self.ends[node.0].direct_from.map_or(loopback_address(node), |_| self.host(node).address())
    }

    /// Connects to a node's main port as its clients do.
    pub async fn knock(&self, node: NodeIndex) -> Port {
        let End { host, ports, direct_from, .. } = &self.ends[node.0];
        match (ports.first(), direct_from) {
            (None, _) => Port::Unknown,
            (Some(&port), Some(_)) => Port::of(tokio::net::TcpStream::connect((host.address(), port))).await,
            (Some(&port), None) => host.knock(host, port).await.unwrap_or(Port::Silent),
        }
    }

    /// The addresses from which only this node sends, for each node. Its store may use any of them.
    async fn senders(&self) -> Vec<BTreeSet<IpAddr>> {
        let asked = self.agents().into_iter().map(|agent| async move {
            // The agent in the image of an earlier version does not know the request.
            agent.call(&Request::Addresses).await.unwrap_or_else(|_| agent.facts.addresses.clone())
        });
        let all: Vec<Vec<IpAddr>> = join_all(asked).await;
        // Hosts have equal addresses on their inner networks, such as docker's.
        let is_own = |address: &IpAddr| {
            all.iter().filter(|of_host| of_host.contains(address)).count() == 1
                && self.ends.iter().all(|end| end.direct_from != Some(*address))
        };
        let of_node = |(end, all): (&End, &Vec<IpAddr>)| {
            all.iter().copied().filter(is_own).chain([end.host.address()]).collect()
        };
        let senders: Vec<BTreeSet<IpAddr>> = self.ends.iter().zip(&all).map(of_node).collect();
        for (node, addresses) in senders.iter().enumerate() {
            lock(&self.owners).extend(addresses.iter().map(|address| (*address, NodeIndex(node))));
        }
        senders
    }

    /// Changes the rules of all hosts in parallel, even if one fails. Each host drops what arrives on a blocked link.
    ///
    /// # Errors
    /// The first failure.
    pub async fn apply(&self, all: &Hindrance) -> Result<(), ClusterError> {
        if !all.disturbed.is_empty() || all.links.values().any(|block| *block == Block::Payload) {
            return Err(ClusterError::Spec("agents drop whole links only".to_owned()));
        }
        let senders = if all.links.is_empty() { Vec::new() } else { self.senders().await };
        let change = async |(to, end): (usize, &End)| {
            let cuts_ipv6 = end.host.agent().facts.cuts_ipv6 || end.host.address().is_ipv6();
            let mut rules = BTreeSet::new();
            for (link, block) in all.links.iter().filter(|(link, _)| link.to.0 == to) {
                let port = end.ports.first().copied().filter(|_| *block == Block::ClientPort);
                let addresses = senders[link.from.0].iter().filter(|from| cuts_ipv6 || from.is_ipv4());
                rules.extend(addresses.map(|&from| Rule { from, port }));
            }
            if all.unreachable.contains(&NodeIndex(to)) {
                let from = end.direct_from.unwrap_or(end.host.address());
                rules.extend(end.ports.iter().map(|&port| Rule { from, port: Some(port) }));
            }
            end.host.agent().call::<()>(&Request::Block { rules, spared: self.spared.clone() }).await
        };
        let begun = Instant::now();
        let changes = join_all(Vec::from_iter(self.ends.iter().enumerate().map(&change))).await;
        tracing::debug!(took = ?begun.elapsed(), links = all.links.len(), "changed the rules of all hosts");
        Ok(changes.into_iter().collect::<Result<(), RemoteError>>()?)
    }

    /// # Errors
    /// If the sender's agent is lost.
    pub async fn probe(&self, link: Link) -> Result<Probe, ClusterError> {
        let to = &self.ends[link.to.0];
        let port = self.host(link.from).knock(&to.host, to.probe_port).await?;
        if to.probe_port != DISCARD_PORT && !answers(port) {
            *lock(&self.lost_probes).entry(link).or_default() += 1;
        }
        Ok(if answers(port) { Probe::Arrived } else { Probe::NotConnected })
    }

    /// # Errors
    /// If an agent is lost.
    pub async fn dropped(&self) -> Result<BTreeMap<Link, u64>, ClusterError> {
        let agents = self.agents();
        let readings = agents.iter().map(|agent| agent.call::<BTreeMap<IpAddr, u64>>(&Request::Dropped));
        let (readings, mut all) = (try_join_all(readings.collect::<Vec<_>>()).await?, BTreeMap::new());
        let owners = lock(&self.owners);
        for (to, counters) in readings.iter().enumerate() {
            let of_link = |(from, packets): (&IpAddr, &u64)| {
                Some((Link::new(*owners.get(from)?, NodeIndex(to)), *packets))
            };
            iptables::add(&mut all, counters.iter().filter_map(of_link));
        }
        for (link, probes) in lock(&self.lost_probes).iter() {
            all.entry(*link).and_modify(|packets| *packets = packets.saturating_sub(*probes));
        }
        Ok(all)
    }

    /// Waits until one of the present agents is lost.
    pub async fn lost(&self) -> RemoteError {
        select_all(self.agents().into_iter().map(|agent| Box::pin(async move { agent.lost().await }))).await.0
    }

    /// Ends all agents, and returns a remark for each that did not confirm it.
    pub async fn end(&self) -> Vec<String> {
        let ends = join_all(self.agents().into_iter().map(|agent| async move { agent.end().await })).await;
        ends.into_iter()
            .filter_map(|end| Some(format!("cleaning up was not confirmed: {}", end.err()?)))
            .collect()
    }

    fn agents(&self) -> Vec<Arc<Agent>> {
        self.ends.iter().map(|end| end.host.agent()).collect()
    }
}

impl End {
    async fn find(
        host: &Arc<Host>,
        ports: Vec<u16>,
        all: &[Arc<Host>],
        may_be_direct: bool,
    ) -> Result<End, RemoteError> {
        // Behind a proxy, the node's address may name a stranger's machine here. From a node, partitions would hit clients.
        let mut direct_from =
            host.agent().connection.filter(|_| may_be_direct).and_then(|(client, server)| {
                let is_plain = server.ip() == host.address() && own_address(server.ip()) == Some(client.ip());
                (is_plain && all.iter().all(|node| node.address() != client.ip())).then_some(client.ip())
            });
        for &port in &ports {
            if direct_from.is_some()
                && !answers(Port::of(tokio::net::TcpStream::connect((host.address(), port))).await)
            {
                direct_from = None;
            }
        }
        // Some stores count connections without a request against the sender, so their port is the second choice.
        let mut probe_port = DISCARD_PORT;
        for other in all {
            if probe_port == DISCARD_PORT && !answers(other.knock(host, DISCARD_PORT).await?) {
                probe_port = ports.first().copied().unwrap_or(DISCARD_PORT);
            }
        }
        Ok(End { host: Arc::clone(host), ports, direct_from, probe_port })
    }
}

fn answers(port: Port) -> bool {
    matches!(port, Port::Accepts | Port::Refuses)
}
