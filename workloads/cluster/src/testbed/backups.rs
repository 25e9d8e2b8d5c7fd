//! The interfaces through which the nemesis takes and restores backups.

use crate::{ClusterError, Node};
use async_trait::async_trait;
use std::io;
use std::sync::atomic::AtomicBool;
use tokio::sync::RwLockWriteGuard;

/// A store has one backup at a time.
#[async_trait]
pub trait Backups: Send + Sync {
    /// Takes a backup on a node whose server runs. Returns its size in bytes.
    async fn take(&self, node: &Node) -> Result<u64, ClusterError>;

    /// Whether a single restore through a running server is enough. Otherwise each node is restored while all servers are down.
    fn restores_online(&self) -> bool;

    /// Returns the last lines of the restore's output.
    async fn restore(&self, node: &Node) -> Result<String, ClusterError>;

    /// Waits for the in-flight requests of the load, and holds further ones back until the guard is dropped.
    async fn hold_clients(&self) -> RwLockWriteGuard<'_, ()>;

    /// Deletes the copy of the backup on this machine.
    fn discard(&self);
}

/// A client that changes many keys during a backup, so that a copy key by key is torn. Errors are those of the history.
#[async_trait]
pub trait BackupLoad: Send + Sync {
    /// Creates the keys.
    async fn prepare(&self) -> io::Result<()>;

    async fn write_until(&self, is_over: &AtomicBool) -> io::Result<()>;
}
