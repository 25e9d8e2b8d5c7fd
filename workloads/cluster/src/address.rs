//! The addresses that a network gives to a node.

use super::{Node, NodeIndex};
use std::path::{Path, PathBuf};

/// The addresses of a node.
#[derive(Clone, Debug)]
pub(super) struct Address {
    pub(super) index: NodeIndex,
    pub(super) client_url: String,
    pub(super) peer_url: String,
    pub(super) peer_listen_url: String,
    /// Its data directory, if that is not in the run's folder.
    pub(super) data: Option<PathBuf>,
}

impl Address {
    /// The node at this address, with its files in `dir`.
    pub(super) fn into_node(self, dir: &Path) -> Node {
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
