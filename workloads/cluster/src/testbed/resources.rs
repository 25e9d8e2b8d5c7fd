//! Faults on the disk and the memory of a node. Those on disks fail if nodes have no disks of their own.

use super::Testbed;
use crate::{ClusterError, MemoryLimit, NodeIndex, ProcessState, disk::Disk};
use std::time::Duration;

impl Testbed {
    /// Simulates a power loss of a node's disk. Unsynced data is lost, and all operations on the disk fail until
    /// [`Testbed::replug_disk`].
    pub(crate) fn cut_disk_power(&self, index: NodeIndex) -> Result<(), ClusterError> {
        self.disk(index)?.cut_power()
    }

    /// Mounts a node's disk again. The node's process must not run.
    pub(crate) async fn replug_disk(&self, index: NodeIndex) -> Result<(), ClusterError> {
        self.disk(index)?.replug().await
    }

    /// Flushes a node's disk if it has one, so that a power loss does not take what the harness or a script has written.
    pub(crate) async fn sync_disk(&self, index: NodeIndex) -> Result<(), ClusterError> {
        match self.hosts().disk(index) {
            Some(disk) => disk.sync().await,
            None => Ok(()),
        }
    }

    /// Fills a node's disk, and returns the number of bytes written.
    pub(crate) fn fill_disk(&self, index: NodeIndex) -> Result<u64, ClusterError> {
        self.disk(index)?.fill()
    }

    /// Frees the space taken by [`Testbed::fill_disk`].
    pub(crate) fn unfill_disk(&self, index: NodeIndex) -> Result<(), ClusterError> {
        self.disk(index)?.unfill()
    }

    /// Makes a node's disk read-only, until [`Testbed::replug_disk`].
    pub(crate) async fn make_disk_read_only(&self, index: NodeIndex) -> Result<(), ClusterError> {
        self.disk(index)?.make_read_only().await
    }

    /// Limits the writes of a node's process to its disk to `writes_per_s` per second.
    pub(crate) async fn slow_disk(&self, index: NodeIndex, writes_per_s: u32) -> Result<(), ClusterError> {
        let ProcessState::Running { .. } = self.state(index).await else {
            let error = std::io::Error::other("its process does not run");
            return Err(ClusterError::io(format!("slowing the disk of {index}"))(error));
        };
        self.disk(index)?.slow(&self.pids(index).await, writes_per_s)
    }

    /// Duration of `writes` synced writes to a slow disk.
    pub(crate) async fn time_slow_disk(
        &self,
        index: NodeIndex,
        writes: u32,
    ) -> Result<Duration, ClusterError> {
        self.disk(index)?.time(writes).await
    }

    /// Removes the limit set by [`Testbed::slow_disk`].
    pub(crate) fn speed_up_disk(&self, index: NodeIndex) -> Result<(), ClusterError> {
        self.disk(index)?.speed_up()
    }

    /// The system's error for a test write to a node's disk; `None` if the write succeeds.
    pub(crate) fn disk_complaint(&self, index: NodeIndex) -> Result<Option<String>, ClusterError> {
        Ok(self.disk(index)?.trial().err().map(|error| error.to_string()))
    }

    pub(crate) fn disk(&self, index: NodeIndex) -> Result<&Disk, ClusterError> {
        self.hosts()
            .disk(index)
            .ok_or_else(|| ClusterError::Spec("nodes of this cluster have no disks of their own".to_owned()))
    }

    /// Limits a node's process to its current memory.
    pub(crate) async fn limit_memory(&self, index: NodeIndex) -> Result<MemoryLimit, ClusterError> {
        self.servers[index.0].lock().await.limit_memory().await
    }

    /// Removes the memory limit of a node's process. A process that does not run starts without one.
    pub(crate) async fn unlimit_memory(&self, index: NodeIndex) -> Result<(), ClusterError> {
        self.servers[index.0].lock().await.unlimit_memory().await
    }
}
