//! The hosts of a cluster, and the URLs of its members.

use crate::{
    ClusterError, Kind, NodeIndex, Spec, System,
    address::Address,
    compose::Fleet,
    disk::Disk,
    layout::{make_disks, make_folder},
    local::Loopback,
    netns::{Clients, Lab},
    testbed::{Hosts, Layout},
};
use std::{io, sync::Arc};

const CLIENT_PORT: u16 = 2379;
const PEER_PORT: u16 = 2380;

/// Returns the hosts, and the version that the program of `first` reports there.
pub(super) async fn lay_out(spec: &Spec, first: &System) -> Result<(Layout, String), ClusterError> {
    make_folder(&spec.dir)?;
    let nodes = |all: Vec<Address>| all.into_iter().map(|address| address.into_node(&spec.dir)).collect();
    let mut layout = match spec.kind {
        Kind::Netns => {
            let disks = make_disks(spec.disks, &spec.dir, spec.nodes).await?;
            let lab = Lab::build(vec![CLIENT_PORT; spec.nodes], Clients::InHub, disks).await?;
            let address = |index| {
                let url = |port| format!("http://{}:{port}", lab.address(index));
                let (client_url, data) = (url(CLIENT_PORT), lab.disk(index).map(Disk::data));
                Address { index, client_url, peer_url: url(PEER_PORT), peer_listen_url: url(PEER_PORT), data }
            };
            let nodes = nodes((0..spec.nodes).map(NodeIndex).map(address).collect());
            Layout::of_processes(Arc::new(lab), nodes)
        }
        Kind::Local => {
            let (loopback, addresses) = Loopback::build(spec.nodes, spec.direct).await?;
            Layout::of_processes(Arc::new(loopback), nodes(addresses))
        }
        Kind::Compose => {
            let (fleet, addresses) = Fleet::muster(spec.nodes).await?;
            let (version, servers) = (fleet.version(first).await?, fleet.servers(first));
            return Ok((Layout::new(Arc::new(fleet), nodes(addresses), servers), version));
        }
    };
    layout.clocks = spec.clocks;
    Ok((layout, version_of(first).await?))
}

pub(super) async fn version_of(system: &System) -> Result<String, ClusterError> {
    let system = system.clone();
    let asked = tokio::task::spawn_blocking(move || system.version()).await;
    asked.map_err(io::Error::other).map_err(ClusterError::io("asking for the version"))?
}
