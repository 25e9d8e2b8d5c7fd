//! The interface through which the nemesis sends a request of the workload.

use crate::NodeIndex;
use async_trait::async_trait;
use std::io;

#[async_trait]
pub trait Client: Send + Sync {
    /// Sends one request to a node, and records it. Returns its error if the node does not serve as a member should; `None` also
    /// if the run is ending.
    async fn ask(&self, node: NodeIndex) -> io::Result<Option<String>>;
}
