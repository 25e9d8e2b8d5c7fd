//! The check before the servers start: which machines reach the store's ports, and which must not.
//!
//! The agents listen in place of the servers, since a firewall that rejects a connection looks like a closed port.

use super::network::End;
use super::protocol::{Fence, Request};
use super::{Host, RemoteError};
use cluster::linux::address::own_address;
use cluster::testbed::Port;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use tokio::net::TcpStream;

/// Attempts before a port counts as blocked. The first may wait for ARP.
const ATTEMPTS: usize = 3;

#[derive(Debug)]
pub(super) struct Access<'a> {
    pub(super) hosts: &'a [Arc<Host>],
    /// The addresses of clients on further machines; `None` if they are unknown.
    pub(super) guests: Option<Vec<IpAddr>>,
    pub(super) may_be_direct: bool,
    /// See [`Site::needs_fence`](super::Site::needs_fence).
    pub(super) needs_fence: bool,
}

impl Access<'_> {
    /// Chooses the clients' way to a node, and closes its ports to strangers. Returns remarks for the user.
    pub(super) async fn settle(&self, end: &mut End) -> Result<Vec<String>, RemoteError> {
        let host = Arc::clone(&end.host);
        let ports = [&end.ports[..], &end.peer_ports].concat();
        let open = host.listen(&ports).await;
        if let Some(port) = end.ports.iter().find(|port| self.may_be_direct && open.contains(port))
            && let Some(own) = self.direct_login(&host)
            && Port::of(TcpStream::connect((host.address(), *port))).await == Port::Accepts
        {
            end.direct_from = Some(own);
        }
        if let Some(gap) = self.fence(end, &ports).await.filter(|_| self.needs_fence) {
            let cause = format!("other machines could reach the server, which may have no password: {gap}");
            let remedy =
                "if a firewall protects the hosts, or you trust their network, add --allow-open-ports";
            return Err(RemoteError::new(host.agent().host(), cause, remedy));
        }
        let mut remarks = Vec::new();
        for port in open {
            let Some(other) = first_blocked(self.hosts, &host, port).await? else { continue };
            let cause = format!("{other} does not reach its TCP port {port} at {}", host.address());
            let remedy = "let the firewall pass it between the nodes, or name another address as in --hosts HOST=ADDRESS";
            if end.peer_ports.contains(&port) {
                return Err(RemoteError::new(host.agent().host(), cause, remedy));
            }
            remarks.extend(
                end.peer_ports.is_empty().then(|| format!("{cause}; if the store needs that, {remedy}")),
            );
        }
        host.listen(&[]).await;
        Ok(remarks.iter().map(|remark| format!("{}: {remark}", host.agent().host())).collect())
    }

    /// This machine's address, if the login came straight from it. Behind a proxy, the node's address may name a stranger's
    /// machine here. From a node, partitions would hit clients.
    fn direct_login(&self, host: &Host) -> Option<IpAddr> {
        let (client, server) = host.agent().connection?;
        let is_plain = server.ip() == host.address() && own_address(server.ip()) == Some(client.ip());
        (is_plain && self.hosts.iter().all(|node| node.address() != client.ip())).then_some(client.ip())
    }

    /// Returns the reason if the fence has a gap.
    async fn fence(&self, end: &End, ports: &[u16]) -> Option<String> {
        let agent = end.host.agent();
        let gap = |why: &str| Some(why.to_owned());
        if end.host.address().is_loopback() {
            return None;
        }
        if agent.powers().no_links.is_some() {
            return gap("closing its ports needs iptables, and root or sudo without a password");
        }
        let Some(guests) = self.guests.clone() else { return gap("the workers' addresses are unknown") };
        let nodes = self.hosts.iter().flat_map(|host| host.agent().facts.addresses.clone());
        let fence = Fence {
            admitted: nodes.chain(end.direct_from).chain(guests).collect(),
            ports: ports.iter().map(|&port| SocketAddr::new(end.host.address(), port)).collect(),
        };
        match agent.call::<bool>(&Request::Fence(fence)).await {
            Ok(is_whole) if is_whole || !end.peer_ports.is_empty() => None,
            Ok(_) => gap(
                "ports besides its `port` may be open, since iptables cannot match groups or replies there",
            ),
            Err(error) => gap(&error.cause),
        }
    }
}

/// The name of a host that cannot connect to a port on which `to` listens.
pub(super) async fn first_blocked(
    all: &[Arc<Host>],
    to: &Host,
    port: u16,
) -> Result<Option<String>, RemoteError> {
    'hosts: for from in all.iter().filter(|from| from.address() != to.address()) {
        for _ in 0..ATTEMPTS {
            if from.knock(to, port).await? == Port::Accepts {
                continue 'hosts;
            }
        }
        return Ok(Some(from.agent().host().to_owned()));
    }
    Ok(None)
}
