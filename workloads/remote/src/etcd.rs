//! The hosts of any kind for a cluster of etcd or of Assay's server.

use crate::agents::{Order, Site, lay_out};
use crate::compose::Fleet;
use cluster::etcd::{CLIENT_PORT, PEER_PORT, url, version_of};
use cluster::hosts::layout::make_folder;
use cluster::testbed::Layout;
use cluster::{ClusterError, Kind, NodeIndex, SERVER_ARGV0, Spec, System};
use std::sync::Arc;

/// Returns the hosts of a site, or else those of [`Spec::kind`], and the version that the program of `first` reports there. With a
/// site, that kind must be [`Kind::Local`].
///
/// # Errors
/// If the hosts cannot be made or reached.
pub async fn lay_out_etcd(
    site: Option<&dyn Site>,
    spec: &Spec,
    first: &System,
) -> Result<(Layout, String), ClusterError> {
    spec.check_size()?;
    match (site, spec.kind) {
        (Some(site), _) => on_site(site, spec, first).await,
        (None, Kind::Compose) => in_containers(spec, first).await,
        (None, Kind::Netns | Kind::Local) => cluster::etcd::lay_out(spec, first).await,
    }
}

async fn in_containers(spec: &Spec, first: &System) -> Result<(Layout, String), ClusterError> {
    make_folder(&spec.dir)?;
    let (fleet, addresses) = Fleet::muster(spec.nodes).await?;
    let version = fleet.version(first).await?;
    let servers = fleet.servers(first);
    let nodes = addresses.into_iter().map(|address| address.into_node(&spec.dir)).collect();
    Ok((Layout::new(Arc::new(fleet), nodes, servers), version))
}

async fn on_site(site: &dyn Site, spec: &Spec, first: &System) -> Result<(Layout, String), ClusterError> {
    let version = version_of(first).await?;
    let own = std::env::current_exe().ok();
    let name = |system: &System| if matches!(system, System::Etcd { .. }) { "etcd" } else { SERVER_ARGV0 };
    let mut programs = Vec::from([first, &spec.system].map(|system| (system.program(), name(system))));
    programs.dedup();
    programs.retain(|(program, _)| Some(program) != own.as_ref());
    let nodes = (0..spec.hosts()).map(|node| (NodeIndex(node).to_string(), vec![CLIENT_PORT])).collect();
    let order = Order {
        nodes,
        disks: spec.disks,
        may_connect_directly: true,
        programs,
        peer_ports: vec![PEER_PORT],
        ..Order::default()
    };
    let mut layout = lay_out(site, &order, &spec.dir).await?;
    for node in &mut layout.nodes {
        node.client_url = url(layout.hosts.client_address(node.index), CLIENT_PORT);
        node.peer_url = url(layout.hosts.address(node.index), PEER_PORT);
        node.peer_listen_url.clone_from(&node.peer_url);
    }
    Ok((layout, version))
}
