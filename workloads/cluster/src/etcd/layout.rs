//! The hosts of a cluster, and the URLs of its members.

use crate::hosts::compose::Fleet;
use crate::hosts::layout::{data_on_disk, make_folder, make_network};
use crate::hosts::local::Loopback;
use crate::hosts::netns::Clients;
use crate::hosts::remote::{self, Order, Site};
use crate::linux::address::Address;
use crate::testbed::Layout;
use crate::{ClusterError, Kind, Node, NodeIndex, SERVER_ARGV0, Spec, System};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

const CLIENT_PORT: u16 = 2379;
const PEER_PORT: u16 = 2380;

/// Returns the hosts, and the version that the program of `first` reports there.
pub(super) async fn lay_out(spec: &Spec, first: &System) -> Result<(Layout, String), ClusterError> {
    make_folder(&spec.dir)?;
    let nodes = |all: Vec<Address>| all.into_iter().map(|address| address.into_node(&spec.dir)).collect();
    let mut layout = match spec.kind {
        Kind::Netns => {
            let lab =
                make_network(vec![CLIENT_PORT; spec.nodes], Clients::InHub, &spec.dir, spec.disks).await?;
            let address = |index| {
                let url = |port| url(lab.address(index), port);
                let client_url = url(CLIENT_PORT);
                let data = data_on_disk(&*lab, &spec.dir, index);
                Address { index, client_url, peer_url: url(PEER_PORT), peer_listen_url: url(PEER_PORT), data }
            };
            let nodes = nodes((0..spec.nodes).map(NodeIndex).map(address).collect());
            Layout::of_processes(lab, nodes)
        }
        Kind::Local => {
            let (loopback, addresses) = Loopback::build(spec.nodes, spec.direct).await?;
            Layout::of_processes(Arc::new(loopback), nodes(addresses))
        }
        Kind::Compose => {
            let (fleet, addresses) = Fleet::muster(spec.nodes).await?;
            let version = fleet.version(first).await?;
            let servers = fleet.servers(first);
            return Ok((Layout::new(Arc::new(fleet), nodes(addresses), servers), version));
        }
    };
    layout.clocks = spec.clocks;
    Ok((layout, version_of(first).await?))
}

/// The same on the hosts of a site.
pub(super) async fn lay_out_on(
    site: &dyn Site,
    spec: &Spec,
    first: &System,
) -> Result<(Layout, String), ClusterError> {
    let version = version_of(first).await?;
    let own = std::env::current_exe().ok();
    let name = |system: &System| if matches!(system, System::Etcd { .. }) { "etcd" } else { SERVER_ARGV0 };
    let mut programs = Vec::from([first, &spec.system].map(|system| (system.program(), name(system))));
    programs.dedup();
    programs.retain(|(program, _)| Some(program) != own.as_ref());
    let nodes = (0..spec.nodes).map(|node| (NodeIndex(node).to_string(), vec![CLIENT_PORT])).collect();
    let order = Order {
        nodes,
        disks: spec.disks,
        may_connect_directly: true,
        programs,
        peer_ports: vec![PEER_PORT],
        ..Order::default()
    };
    let mut layout = remote::lay_out(site, &order, &spec.dir).await?;
    for node in &mut layout.nodes {
        node.client_url = url(layout.hosts.client_address(node.index), CLIENT_PORT);
        node.peer_url = url(layout.hosts.address(node.index), PEER_PORT);
        node.peer_listen_url.clone_from(&node.peer_url);
    }
    Ok((layout, version))
}

/// The URL on which each member listens for clients. It differs from theirs if they take a tunnel.
pub(super) fn listen_urls(layout: &Layout) -> Vec<String> {
    let listen_url = |node: &Node| match layout.hosts.address(node.index) {
        address if address == layout.hosts.client_address(node.index) => node.client_url.clone(),
        address => url(address, CLIENT_PORT),
    };
    layout.nodes.iter().map(listen_url).collect()
}

fn url(address: IpAddr, port: u16) -> String {
    format!("http://{}", SocketAddr::new(address, port))
}

pub(super) async fn version_of(system: &System) -> Result<String, ClusterError> {
    let system = system.clone();
    let asked = tokio::task::spawn_blocking(move || system.version()).await;
    asked.map_err(io::Error::other).map_err(ClusterError::io("asking for the version"))?
}
