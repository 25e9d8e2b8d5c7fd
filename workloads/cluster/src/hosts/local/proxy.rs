//! The proxies of a `local` cluster.

use super::owner::owner;
use crate::linux::address::Address;
use crate::linux::place::Place;
use crate::linux::probe::{ACCEPT_RETRY, Responder};
use crate::task::erased;
use crate::testbed::Hosts;
use crate::{Block, ClusterError, Hindrance, Link, NodeIndex, Probe};
use async_trait::async_trait;
use held_port::HeldPort;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::process::Command;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::process::Child;
use tokio::sync::watch;
use tokio::task::{JoinSet, spawn_blocking};

const ANY_PORT: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0);

/// Maximum number of bytes that a proxy reads before forwarding them.
const CHUNK_BYTES: usize = 64 * 1024;

#[derive(Debug)]
pub(crate) struct Loopback {
    place: Place,
    responder: Responder,
    proxies: Vec<SocketAddrV4>,
    shared: Arc<Shared>,
    _tasks: JoinSet<()>,
    _ports: Vec<HeldPort>,
}

#[derive(Debug)]
struct Shared {
    blocked: watch::Sender<BTreeMap<Link, Block>>,
    /// Process ids of the nodes, to identify who connects.
    processes: Mutex<BTreeMap<NodeIndex, u32>>,
    /// Local ports of active probes, and the node for which each one stands.
    probes: Mutex<BTreeMap<u16, NodeIndex>>,
    /// Number of bytes held back.
    held: Mutex<BTreeMap<Link, u64>>,
    /// Destination of probes.
    responder: SocketAddr,
}

impl Loopback {
    /// Reserves ports for `nodes` nodes, and starts their proxies. With `direct`, the nodes do not use the proxies.
    pub(crate) async fn build(nodes: usize, direct: bool) -> Result<(Loopback, Vec<Address>), ClusterError> {
        Loopback::try_build(nodes, direct).await.map_err(ClusterError::io("making the loopback network"))
    }

    async fn try_build(nodes: usize, direct: bool) -> io::Result<(Loopback, Vec<Address>)> {
        let mut responder = Responder::default();
        let listener = TcpListener::bind(ANY_PORT).await?;
        let shared = Arc::new(Shared {
            blocked: watch::Sender::default(),
            processes: Mutex::default(),
            probes: Mutex::default(),
            held: Mutex::default(),
            responder: listener.local_addr()?,
        });
        responder.listen(listener);
        let mut proxies = Vec::new();
        let mut ports = Vec::new();
        let mut addresses = Vec::new();
        let mut tasks = JoinSet::new();
        for node in (0..nodes).map(NodeIndex) {
            let (client, peer) = (HeldPort::any()?, HeldPort::any()?);
            let listener = TcpListener::bind(ANY_PORT).await?;
            let proxy = SocketAddrV4::new(Ipv4Addr::LOCALHOST, listener.local_addr()?.port());
            tasks.spawn(erased(serve(Arc::clone(&shared), listener, proxy, node, peer.address())));
            addresses.push(Address {
                index: node,
                client_url: format!("http://{}", client.address()),
                peer_url: format!("http://{}", if direct { peer.address() } else { proxy }),
                peer_listen_url: format!("http://{}", peer.address()),
                data: None,
            });
            proxies.push(proxy);
            ports.extend([client, peer]);
        }
        let place = Place::here("nodes")?;
        Ok((Loopback { place, responder, proxies, shared, _tasks: tasks, _ports: ports }, addresses))
    }
}

#[async_trait]
impl Hosts for Loopback {
    fn address(&self, _node: NodeIndex) -> std::net::IpAddr {
        Ipv4Addr::LOCALHOST.into()
    }

    /// Starts a process, and registers it as that of `node`.
    async fn spawn(&self, node: NodeIndex, command: Command) -> io::Result<Child> {
        let child = self.place.spawn(command).await?;
        if let Some(pid) = child.id() {
            self.shared.processes.lock().insert(node, pid);
        }
        Ok(child)
    }

    async fn apply(&self, all: &Hindrance) -> Result<(), ClusterError> {
        if !all.unreachable.is_empty() || !all.disturbed.is_empty() {
            return Err(ClusterError::Spec(
                "such a cluster cannot block clients or disturb packets".to_owned(),
            ));
        }
        self.shared.blocked.send_replace(all.links.clone());
        Ok(())
    }

    /// Bytes held back on each link since the start. A connection that could not be established counts as one byte.
    async fn dropped(&self) -> Result<BTreeMap<Link, u64>, ClusterError> {
        Ok(self.shared.held.lock().clone())
    }

    /// Sends a few bytes through the proxy of one node, on behalf of another.
    async fn probe(&self, link: Link) -> Result<Probe, ClusterError> {
        let probe = async {
            let socket = TcpSocket::new_v4()?;
            socket.bind(SocketAddr::V4(ANY_PORT))?;
            let port = socket.local_addr()?.port();
            self.shared.probes.lock().insert(port, link.from);
            let outcome = self.responder.probe(socket, SocketAddr::V4(self.proxies[link.to.0])).await;
            self.shared.probes.lock().remove(&port);
            outcome
        };
        probe.await.map_err(ClusterError::io(format!("probing {link}")))
    }
}

/// Accepts connections for `node` as long as the cluster exists.
async fn serve(
    shared: Arc<Shared>,
    listener: TcpListener,
    proxy: SocketAddrV4,
    node: NodeIndex,
    target: SocketAddrV4,
) {
    let mut connections = JoinSet::new();
    loop {
        let Ok((stream, from)) = listener.accept().await else {
            // Too many open files, which would be a busy loop, or a connection that is already closed.
            tokio::time::sleep(ACCEPT_RETRY).await;
            continue;
        };
        let SocketAddr::V4(from) = from else { continue };
        let probing = shared.probes.lock().remove(&from.port());
        let shared = Arc::clone(&shared);
        connections.spawn(erased(async move {
            let (source, target) = match probing {
                Some(source) => (source, shared.responder),
                None => {
                    // The search takes tens of milliseconds if the machine has many sockets, and the peers of a dead
                    // node connect all the time. A probe that waited for their searches would time out.
                    let processes = shared.processes.lock().clone();
                    let found = spawn_blocking(move || owner(from, proxy, &processes)).await;
                    // Connections from other processes belong to no link, and are dropped.
                    let Ok(Some(source)) = found else { return };
                    (source, SocketAddr::V4(target))
                }
            };
            // Broken connections are normal here, and both ends notice them.
            let _ = carry(&shared, Link::new(source, node), stream, target).await;
        }));
        while connections.try_join_next().is_some() {}
    }
}

/// Forwards a connection until both sides have closed it or it breaks.
async fn carry(shared: &Shared, link: Link, stream: TcpStream, target: SocketAddr) -> io::Result<()> {
    let back = Link::new(link.to, link.from);
    // A handshake needs packets in both directions, but no payload.
    let shakes = |blocked: &BTreeMap<Link, Block>| {
        [link, back].iter().all(|way| blocked.get(way) != Some(&Block::Packets))
    };
    let is_counted = target != shared.responder;
    shared.pass(link, usize::from(is_counted), shakes).await?;
    let onward = TcpStream::connect(target).await?;
    stream.set_nodelay(true)?;
    onward.set_nodelay(true)?;
    let (from_source, to_source) = stream.into_split();
    let (from_target, to_target) = onward.into_split();
    tokio::try_join!(
        pump(shared, link, is_counted, from_source, to_target),
        pump(shared, back, is_counted, from_target, to_source)
    )?;
    Ok(())
}

/// Forwards one direction of a connection.
async fn pump(
    shared: &Shared,
    link: Link,
    is_counted: bool,
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        let length = from.read(&mut chunk).await?;
        shared
            .pass(link, if is_counted { length } else { 0 }, |blocked| !blocked.contains_key(&link))
            .await?;
        if length == 0 {
            return to.shutdown().await;
        }
        to.write_all(&chunk[..length]).await?;
    }
}

impl Shared {
    /// Waits until `length` bytes may pass. Records them if they had to wait.
    async fn pass(
        &self,
        link: Link,
        length: usize,
        mut open: impl FnMut(&BTreeMap<Link, Block>) -> bool,
    ) -> io::Result<()> {
        if open(&self.blocked.borrow()) {
            return Ok(());
        }
        *self.held.lock().entry(link).or_insert(0) += length as u64;
        let mut blocked = self.blocked.subscribe();
        blocked.wait_for(|blocked| open(blocked)).await.map_err(io::Error::other)?;
        Ok(())
    }
}
