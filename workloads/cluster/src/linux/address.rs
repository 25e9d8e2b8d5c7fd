//! The addresses that a network gives to a node.

use crate::{Node, NodeIndex};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::path::{Path, PathBuf};

#[derive(Clone, Debug)]
pub struct Address {
    pub index: NodeIndex,
    pub client_url: String,
    pub peer_url: String,
    pub peer_listen_url: String,
    /// Its data directory, if that is not in the run's folder.
    pub data: Option<PathBuf>,
}

impl Address {
    /// The node at this address, with its files in `dir`.
    pub fn into_node(self, dir: &Path) -> Node {
        let name = self.index.to_string();
        Node {
            index: self.index,
            client_url: self.client_url,
            peer_url: self.peer_url,
            peer_listen_url: self.peer_listen_url,
            log: dir.join(format!("{name}.log")),
            data: self.data.unwrap_or_else(|| dir.join(format!("{name}.data"))),
            name,
        }
    }
}

/// The address from which this machine sends to another one. No packet is sent to find it.
pub fn own_address(to: IpAddr) -> Option<IpAddr> {
    let any: IpAddr = if to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect((to, 1)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}
