//! The hosts of a cluster, and the URLs of its members.

use crate::hosts::layout::{data_on_disk, make_folder, make_network};
use crate::hosts::local::Loopback;
use crate::hosts::netns::Clients;
use crate::linux::address::Address;
use crate::testbed::Layout;
use crate::{ClusterError, Kind, Node, NodeIndex, Spec, System};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

pub const CLIENT_PORT: u16 = 2379;
pub const PEER_PORT: u16 = 2380;

/// Returns hosts on this machine, and the version that the program of `first` reports.
pub async fn lay_out(spec: &Spec, first: &System) -> Result<(Layout, String), ClusterError> {
    make_folder(&spec.dir)?;
    let nodes = |all: Vec<Address>| all.into_iter().map(|address| address.into_node(&spec.dir)).collect();
    let mut layout = match spec.kind {
        Kind::Netns => {
            let lab =
                make_network(vec![CLIENT_PORT; spec.hosts()], Clients::InHub, &spec.dir, spec.disks).await?;
            let address = |index| {
                let url = |port| url(lab.address(index), port);
                let client_url = url(CLIENT_PORT);
                let data = data_on_disk(&*lab, &spec.dir, index);
                Address { index, client_url, peer_url: url(PEER_PORT), peer_listen_url: url(PEER_PORT), data }
            };
            let nodes = nodes((0..spec.hosts()).map(NodeIndex).map(address).collect());
            Layout::of_processes(lab, nodes)
        }
        Kind::Local => {
            let (loopback, addresses) = Loopback::build(spec.hosts(), spec.direct).await?;
            Layout::of_processes(Arc::new(loopback), nodes(addresses))
        }
        Kind::Compose => return Err(ClusterError::Spec("containers are no hosts for processes".to_owned())),
    };
    layout.clocks = spec.clocks;
    Ok((layout, version_of(first).await?))
}

/// The URL on which each member listens for clients. It differs from theirs if they take a tunnel.
pub fn listen_urls(layout: &Layout) -> Vec<String> {
    let listen_url = |node: &Node| match layout.hosts.address(node.index) {
        address if address == layout.hosts.client_address(node.index) => node.client_url.clone(),
        address => url(address, CLIENT_PORT),
    };
    layout.nodes.iter().map(listen_url).collect()
}

pub fn url(address: IpAddr, port: u16) -> String {
    format!("http://{}", SocketAddr::new(address, port))
}

pub async fn version_of(system: &System) -> Result<String, ClusterError> {
    let system = system.clone();
    let asked = tokio::task::spawn_blocking(move || system.version()).await;
    asked.map_err(io::Error::other).map_err(ClusterError::io("asking for the version"))?
}
