//! What the nemesis needs to take a backup of a store, and to restore it.

use crate::{ClusterError, Node};
use async_trait::async_trait;
use tokio::sync::RwLockWriteGuard;

/// A store has one backup at a time.
#[async_trait]
pub trait Backups: Send + Sync {
    /// Takes a backup on a node whose server runs. Returns its size in bytes.
    async fn take(&self, node: &Node) -> Result<u64, ClusterError>;

    /// Whether one restore goes through a running server. Otherwise each node needs its own, while no server runs.
    fn restores_online(&self) -> bool;

    /// Returns the end of the store's output.
    async fn restore(&self, node: &Node) -> Result<String, ClusterError>;

    /// Waits for the in-flight requests of the load, and holds further ones back until the guard is dropped.
    async fn hold_clients(&self) -> RwLockWriteGuard<'_, ()>;

    fn discard(&self);
}
