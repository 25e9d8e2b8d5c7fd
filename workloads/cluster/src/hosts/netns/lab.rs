//! The network of a `netns` cluster: a hub that routes, and a network namespace for every node.

use super::Why;
use super::enter::entered;
use super::holder::Holder;
use super::rules::{self, PROBE_PORT};
use super::shaper::Shaper;
use crate::linux::disk::Disk;
use crate::linux::iptables;
use crate::linux::place::Place;
use crate::linux::probe::Responder;
use crate::linux::subnet::{HUB, address};
use crate::linux::tool::{run, run_in};
use crate::testbed::{Hosts, Port, Tap};
use crate::{ClusterError, Disturbance, Disturbed, Hindrance, Link, Node, NodeIndex, Probe};
use async_trait::async_trait;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::future::pending;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};
use std::process::Command;
use std::time::Duration;
use std::{fs, io};
use tokio::net::TcpSocket;
use tokio::process::Child;
use tokio::sync::{Mutex, OnceCell};
use tokio::time::sleep;

/// Time between two looks for a lost probe. The kernel mostly queues its packet before the call that sends it returns.
const LOSS_POLL: Duration = Duration::from_millis(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clients {
    InHub,
    /// In the namespace of their node.
    Beside,
}

/// Makes the loopback addresses work in the namespace that [`super::enter`] created. Does nothing outside of it.
pub(crate) async fn raise_loopback() -> Result<(), ClusterError> {
    if entered() {
        run(Command::new("ip").args(["link", "set", "lo", "up"]), "").await?;
    }
    Ok(())
}

/// A hub, and a network namespace for every node.
#[derive(Debug)]
pub(crate) struct Lab {
    places: Vec<Place>,
    ports: Vec<u16>,
    clients: Clients,
    /// The nodes with a rule against the clients beside them.
    unreachable: Mutex<BTreeSet<NodeIndex>>,
    responder: Responder,
    counters: Mutex<Counters>,
    /// `None` if the kernel has no packet queues.
    holder: parking_lot::Mutex<Option<Holder>>,
    /// Created at the first use.
    shaper: OnceCell<Shaper>,
    /// One per node, or empty.
    disks: Vec<Disk>,
}

#[derive(Debug, Default)]
struct Counters {
    /// Those of the rules that have been replaced.
    earlier: BTreeMap<Link, u64>,
    has_blocked_links: bool,
}

impl Counters {
    /// Those of the rules in force.
    async fn current(&self) -> Result<BTreeMap<Link, u64>, ClusterError> {
        if !self.has_blocked_links {
            return Ok(BTreeMap::new());
        }
        let text = run(Command::new("iptables-save").args(["-c", "-t", "filter"]), "").await?;
        Ok(rules::counters(&text))
    }
}

impl Lab {
    /// Sets up this process's network namespace as the hub, and creates a namespace for every node. The process must
    /// run in a namespace that [`super::enter`] created.
    pub(crate) async fn build(
        ports: Vec<u16>,
        clients: Clients,
        disks: Vec<Disk>,
    ) -> Result<Lab, ClusterError> {
        let nodes = ports.len();
        if !entered() {
            return Err(ClusterError::Namespaces(Why::NotEntered));
        }
        // Closed sockets can keep the namespaces of an earlier run of this process alive, and with them their links. An
        // error means that there are none.
        let stale: String = (1..=nodes).map(|number| format!("link delete v{number}\n")).collect();
        let _ = run(Command::new("ip").args(["-force", "-batch", "-"]), &stale).await;
        let mut places = Vec::new();
        let mut hub = String::from("link set lo up\n");
        for node in (0..nodes).map(NodeIndex) {
            let place = Place::apart(&node.to_string())
                .map_err(ClusterError::io(format!("making the network namespace of {node}")))?;
            let (veth, address) = (format!("v{}", node.number()), address(node));
            let namespace = place.namespace().display();
            writeln!(hub, "link add {veth} type veth peer name eth0 netns {namespace}").expect("to a string");
            writeln!(hub, "addr add {HUB}/32 dev {veth}").expect("to a string");
            writeln!(hub, "link set {veth} up").expect("to a string");
            writeln!(hub, "route add {address}/32 dev {veth} src {HUB}").expect("to a string");
            places.push(place);
        }
        run(Command::new("ip").args(["-batch", "-"]), &hub).await?;
        let forwarding = "/proc/sys/net/ipv4/ip_forward";
        fs::write(forwarding, "1").map_err(ClusterError::io(format!("writing {forwarding}")))?;
        run(Command::new("iptables-restore").args(["-w", "-n"]), rules::INSTALL).await?;

        let mut responder = Responder::default();
        for (node, place) in places.iter().enumerate() {
            let address = address(NodeIndex(node));
            // With `noprefixroute` the subnet gets no direct route, which would lead to no peer. Source: ip-address(8).
            let inside = format!(
                "link set lo up\naddr add {address}/24 dev eth0 noprefixroute\nlink set eth0 up\n\
                 route add {HUB}/32 dev eth0\nroute add 10.99.0.0/24 via {HUB} dev eth0\n"
            );
            run_in(place, Command::new("ip").args(["-batch", "-"]), &inside).await?;
            let listening = ClusterError::io("listening for probes");
            let listen = async {
                let socket = place.run(TcpSocket::new_v4).await?;
                socket.bind(SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), PROBE_PORT))?;
                socket.listen(64)
            };
            responder.listen(listen.await.map_err(listening)?);
        }
        let counters = Mutex::default();
        let shaper = OnceCell::new();
        let unreachable = Mutex::default();
        let holder = Holder::open().ok().into();
        Ok(Lab { places, ports, clients, unreachable, responder, counters, holder, shaper, disks })
    }

    /// Starts a second shaper in the hub, for steady delays. Its rules have no effect after it has ended.
    pub(crate) async fn start_delays(delays: &BTreeMap<Link, Disturbance>) -> Result<Shaper, ClusterError> {
        if !entered() {
            return Err(ClusterError::Namespaces(Why::NotEntered));
        }
        let shaper = Shaper::start(rules::DELAY_QUEUE)?;
        let rules = rules::render_delays(delays.keys().copied());
        shaper.shape(delays);
        run(Command::new("iptables-restore").arg("-w"), &rules).await?;
        Ok(shaper)
    }

    /// Lets probes skip the delays of [`Lab::start_delays`]. Otherwise a slow link would count as blocked.
    pub(crate) async fn exempt_probes() -> Result<(), ClusterError> {
        run(Command::new("iptables-restore").args(["-w", "-n"]), &rules::render_exemption(PROBE_PORT))
            .await
            .map(drop)
    }

    async fn replace_rules(&self, all: &Hindrance) -> Result<(), ClusterError> {
        let restore = async |holds| {
            let rules = rules::render(all, &self.ports, holds);
            run(Command::new("iptables-restore").args(["-w", "-n"]), &rules).await.map(drop)
        };
        let holds = self.holder.lock().is_some();
        if !holds || restore(true).await.is_err() {
            // A kernel may have queues, and lack the target of iptables for them.
            restore(false).await?;
            *self.holder.lock() = None;
        }
        self.holder.lock().iter_mut().for_each(|holder| holder.release(&all.links));
        Ok(())
    }

    /// Waits until a rule has stopped a probe from this address.
    async fn loss(&self, sender: SocketAddrV4) -> Probe {
        loop {
            let loss = self.holder.lock().as_mut().map(|holder| holder.take_loss(sender));
            match loss {
                Some(Some(probe)) => return probe,
                Some(None) => sleep(LOSS_POLL).await,
                None => return pending().await,
            }
        }
    }

    /// Blocks the clients beside these nodes, and no others.
    async fn block_inside(&self, nodes: &BTreeSet<NodeIndex>) -> Result<(), ClusterError> {
        let mut blocked = self.unreachable.lock().await;
        for node in blocked.symmetric_difference(nodes) {
            let rules = rules::render_inside(nodes.contains(node).then(|| self.ports[node.0]));
            run_in(&self.places[node.0], Command::new("iptables-restore").arg("-w"), &rules).await?;
        }
        blocked.clone_from(nodes);
        Ok(())
    }
}

#[async_trait]
impl Hosts for Lab {
    fn address(&self, node: NodeIndex) -> IpAddr {
        address(node).into()
    }

    async fn knock(&self, node: &Node) -> Port {
        let connect = async {
            let socket = match self.clients {
                Clients::InHub => TcpSocket::new_v4()?,
                Clients::Beside => self.places[node.index.0].run(TcpSocket::new_v4).await?,
            };
            socket.connect(SocketAddr::new(self.address(node.index), self.ports[node.index.0])).await
        };
        Port::of(connect).await
    }

    async fn spawn(&self, node: NodeIndex, command: Command) -> io::Result<Child> {
        self.places[node.0].spawn(command).await
    }

    fn disk(&self, node: NodeIndex) -> Option<&Disk> {
        self.disks.get(node.0)
    }

    fn disturbed(&self) -> BTreeMap<Link, Disturbed> {
        self.shaper.get().map(Shaper::counts).unwrap_or_default()
    }

    async fn disturb_clients(
        &self,
        node: NodeIndex,
        disturbance: Disturbance,
    ) -> Result<Box<dyn Tap>, ClusterError> {
        let place = &self.places[node.0];
        let rules = rules::render_clients(self.ports[node.0]);
        run_in(place, Command::new("iptables-restore").arg("-w"), &rules).await?;
        let started = place.run(move || Ok(Shaper::of_clients(disturbance))).await;
        Ok(Box::new(started.map_err(ClusterError::io(format!("disturbing the clients of {node}")))??))
    }

    async fn apply(&self, all: &Hindrance) -> Result<(), ClusterError> {
        if !all.disturbed.is_empty() {
            self.shaper.get_or_try_init(async || Shaper::start(rules::QUEUE)).await?;
        }
        if let Some(shaper) = self.shaper.get() {
            shaper.shape(&all.disturbed);
        }
        let mut counters = self.counters.lock().await;
        // The counters of new rules start at zero.
        let seen = counters.current().await?;
        self.replace_rules(all).await?;
        iptables::add(&mut counters.earlier, seen);
        counters.has_blocked_links = !all.links.is_empty();
        if self.clients == Clients::Beside {
            self.block_inside(&all.unreachable).await?;
        }
        Ok(())
    }

    async fn dropped(&self) -> Result<BTreeMap<Link, u64>, ClusterError> {
        let counters = self.counters.lock().await;
        let mut all = counters.current().await?;
        iptables::add(&mut all, counters.earlier.clone());
        Ok(all)
    }

    async fn probe(&self, link: Link) -> Result<Probe, ClusterError> {
        let probe = async {
            let socket = self.places[link.from.0].run(TcpSocket::new_v4).await?;
            socket.bind((address(link.from), 0).into())?;
            let sender = SocketAddrV4::new(address(link.from), socket.local_addr()?.port());
            // An earlier probe may have had the same port.
            self.holder.lock().as_mut().and_then(|holder| holder.take_loss(sender));
            tokio::select! {
                biased;
                probe = self.responder.probe(socket, (address(link.to), PROBE_PORT).into()) => probe,
                probe = self.loss(sender) => Ok(probe),
            }
        };
        probe.await.map_err(ClusterError::io(format!("probing {link}")))
    }
}
