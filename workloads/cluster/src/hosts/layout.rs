//! Hosts on this machine for servers of any kind.

use crate::hosts::local::Plain;
use crate::hosts::netns::{self, Clients, Lab, Why};
use crate::hosts::supervised::Supervised;
use crate::linux::address::Address;
use crate::linux::disk::{self, Disk};
use crate::testbed::{Hosts, Layout};
use crate::{ClusterError, Kind, Node, NodeIndex, virtual_time};
use nix::sys::statvfs::statvfs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

/// Free disk space, in bytes, that a run needs for histories, logs and data of a few minutes.
const DISK_FREE_MIN: u64 = 512 << 20;

/// Creates the folder for logs and data. Fails before any process is started if it is of no use.
pub fn make_folder(dir: &Path) -> Result<(), ClusterError> {
    let making = || ClusterError::io(format!("creating {}", dir.display()));
    fs::create_dir_all(dir).map_err(making())?;
    let dir = dir.canonicalize().map_err(making())?;
    if netns::entered() && dir.starts_with("/run") {
        return Err(ClusterError::Namespaces(Why::Hidden { path: dir }));
    }
    let looking = || ClusterError::io(format!("looking for room in {}", dir.display()));
    let disk = statvfs(&dir).map_err(|error| looking()(error.into()))?;
    let free = disk.blocks_available().saturating_mul(disk.fragment_size());
    if free >= DISK_FREE_MIN {
        return Ok(());
    }
    Err(looking()(io::Error::other(format!(
        "only {} MiB are free, of {} that a run may need: make room, or take a folder on another disk",
        free >> 20,
        DISK_FREE_MIN >> 20
    ))))
}

/// A disk in `dir` for each node if they are `wanted`. Their mounts must disappear with the run's namespaces.
async fn make_disks(wanted: bool, dir: &Path, nodes: usize) -> Result<Vec<Disk>, ClusterError> {
    if wanted && !netns::entered() {
        return Err(ClusterError::Namespaces(Why::NotEntered));
    }
    let mut disks = Vec::new();
    for node in (0..nodes).filter(|_| wanted).map(NodeIndex) {
        disks.push(Disk::make(dir, node).await?);
    }
    Ok(disks)
}

/// Hosts whose links can be cut, with these client ports.
pub(crate) async fn make_network(
    ports: Vec<u16>,
    clients: Clients,
    dir: &Path,
    has_disks: bool,
) -> Result<Arc<dyn Hosts>, ClusterError> {
    if virtual_time::is_chosen() {
        return Ok(Arc::new(Supervised::build(ports, dir, has_disks).await?));
    }
    let disks = make_disks(has_disks, dir, ports.len()).await?;
    Ok(Arc::new(Lab::build(ports, clients, disks).await?))
}

pub(crate) fn data_on_disk(hosts: &dyn Hosts, dir: &Path, node: NodeIndex) -> Option<PathBuf> {
    hosts.has_disk(node).then(|| disk::data_folder(dir, node))
}

/// Creates a host with an address of its own for each client port in `ports`: a network namespace, in which the node's
/// clients run too, or a loopback address. Logs and data are in `dir`, on a disk for each node if `disks` is set.
///
/// For [`Kind::Netns`] and for disks the process must have called [`netns::enter`].
///
/// # Errors
/// If the folder, the network or a disk cannot be set up, or the kind has no hosts for processes.
pub async fn lay_out(
    kind: Kind,
    ports: &[Option<u16>],
    dir: &Path,
    disks: bool,
) -> Result<Layout, ClusterError> {
    make_folder(dir)?;
    let hosts: Arc<dyn Hosts> = match kind {
        Kind::Local if !virtual_time::is_chosen() => {
            netns::raise_loopback().await?;
            Arc::new(Plain::new(make_disks(disks, dir, ports.len()).await?)?)
        }
        Kind::Netns | Kind::Local => {
            let ports = ports.iter().map(|port| port.unwrap_or_default()).collect();
            make_network(ports, Clients::Beside, dir, disks).await?
        }
        Kind::Compose => return Err(ClusterError::Spec("containers are no hosts for processes".to_owned())),
    };
    let node = |(index, port): (NodeIndex, &Option<u16>)| -> Node {
        let client_url =
            port.map(|port| format!("tcp://{}:{port}", hosts.address(index))).unwrap_or_default();
        let data = data_on_disk(&*hosts, dir, index);
        Address { index, client_url, peer_url: String::new(), peer_listen_url: String::new(), data }
            .into_node(dir)
    };
    let nodes = (0..).map(NodeIndex).zip(ports).map(node).collect();
    Ok(Layout::of_processes(hosts, nodes))
}
