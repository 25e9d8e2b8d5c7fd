//! The network of a `netns` cluster: a hub that routes, and a network namespace for every node.

use super::{
    Why,
    addresses::{HUB, address},
    disk::Disk,
    enter::entered,
    rules::{self, Counters},
    shaper::Shaper,
};
use crate::{
    ClusterError, Disturbed, Hindrance, Link, NodeIndex, Probe,
    address::Address,
    place::Place,
    probe::Responder,
    tool::{run, run_in},
};
use std::{
    collections::BTreeMap,
    fmt::Write,
    fs, io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::Path,
    process::Command,
};
use tokio::{
    net::TcpSocket,
    process::Child,
    sync::{Mutex, OnceCell},
};

/// Port of the responder in every namespace: that of the echo service.
const PROBE_PORT: u16 = 7;

/// A hub, and a network namespace for every node.
#[derive(Debug)]
pub(crate) struct Lab {
    places: Vec<Place>,
    responder: Responder,
    counters: Mutex<Counters>,
    /// Created at the first use.
    shaper: OnceCell<Shaper>,
    /// One per node, or empty.
    disks: Vec<Disk>,
}

impl Lab {
    /// Sets up this process's network namespace as the hub, and creates a namespace for every node. The process must
    /// run in a namespace that [`super::enter`] created.
    ///
    /// If `disks_in` is given, every node has its data on its own disk in that folder.
    pub(crate) async fn build(
        nodes: usize,
        disks_in: Option<&Path>,
    ) -> Result<(Lab, Vec<Address>), ClusterError> {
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
            let inside = format!(
                "link set lo up\naddr add {address}/32 dev eth0\nlink set eth0 up\n\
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
        let mut disks = Vec::new();
        if let Some(folder) = disks_in {
            for node in (0..nodes).map(NodeIndex) {
                disks.push(Disk::make(folder, node).await?);
            }
        }
        let addresses = (0..nodes).map(NodeIndex).map(|index| {
            let ip = address(index);
            let peer_url = format!("http://{ip}:2380");
            Address {
                index,
                client_url: format!("http://{ip}:2379"),
                peer_listen_url: peer_url.clone(),
                peer_url,
                data: disks.get(index.0).map(Disk::data),
            }
        });
        let addresses = addresses.collect();
        let (counters, shaper) = (Mutex::default(), OnceCell::new());
        Ok((Lab { places, responder, counters, shaper, disks }, addresses))
    }

    /// Starts a process in a node's namespace.
    pub(crate) async fn spawn(&self, node: NodeIndex, command: Command) -> io::Result<Child> {
        self.places[node.0].spawn(command).await
    }

    /// The disk of a node.
    pub(crate) fn disk(&self, node: NodeIndex) -> Option<&Disk> {
        self.disks.get(node.0)
    }

    /// Counters of the packets on disturbed links.
    pub(crate) fn disturbed(&self) -> BTreeMap<Link, Disturbed> {
        self.shaper.get().map(Shaper::counts).unwrap_or_default()
    }

    /// Atomically replaces all effects on the traffic with `all`.
    pub(crate) async fn apply(&self, all: &Hindrance) -> Result<(), ClusterError> {
        if !all.disturbed.is_empty() {
            self.shaper.get_or_try_init(async || Shaper::start()).await?;
        }
        if let Some(shaper) = self.shaper.get() {
            shaper.shape(&all.disturbed);
        }
        let mut counters = self.counters.lock().await;
        // The counters of new rules start at zero.
        let seen = saved_rules().await?;
        run(Command::new("iptables-restore").args(["-w", "-n"]), &rules::render(all)).await?;
        counters.retire(&seen);
        Ok(())
    }

    /// Number of packets dropped on each link since the start.
    pub(crate) async fn dropped(&self) -> Result<BTreeMap<Link, u64>, ClusterError> {
        let counters = self.counters.lock().await;
        Ok(counters.with_current(&saved_rules().await?))
    }

    /// Sends a few bytes from one node's namespace to another's.
    pub(crate) async fn probe(&self, link: Link) -> Result<Probe, ClusterError> {
        let probe = async {
            let socket = self.places[link.from.0].run(TcpSocket::new_v4).await?;
            self.responder.probe(socket, SocketAddr::new(IpAddr::V4(address(link.to)), PROBE_PORT)).await
        };
        probe.await.map_err(ClusterError::io(format!("probing {link}")))
    }
}

async fn saved_rules() -> Result<BTreeMap<Link, u64>, ClusterError> {
    let text = run(Command::new("iptables-save").args(["-c", "-t", "filter"]), "").await?;
    Ok(rules::counters(&text))
}
