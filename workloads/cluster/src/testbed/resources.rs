//! Faults on the disk and the memory of a node. Those on disks fail if nodes have no disks of their own.

use super::Testbed;
use crate::linux::disk::Loss;
use crate::linux::disk::work::{OnDisk, OnFiles, Work};
use crate::{ClusterError, MemoryLimit, NodeIndex, ProcessState};
use serde::de::DeserializeOwned;
use std::time::Duration;

impl Testbed {
    pub(crate) async fn on_disk<T: DeserializeOwned>(
        &self,
        index: NodeIndex,
        work: OnDisk,
    ) -> Result<T, ClusterError> {
        self.work(index, Work::Disk(work)).await
    }

    pub(crate) async fn on_files<T: DeserializeOwned>(
        &self,
        index: NodeIndex,
        work: OnFiles,
    ) -> Result<T, ClusterError> {
        self.work(index, Work::Files(work)).await
    }

    async fn work<T: DeserializeOwned>(&self, index: NodeIndex, work: Work) -> Result<T, ClusterError> {
        let result = match self.hosts().delegate(index, &work).await {
            Some(result) => result,
            None => self.storages[index.0].execute(work, self.hosts().disk(index), self.pids(index)).await,
        };
        let unreadable = ClusterError::io(format!("reading a result from the host of {index}"));
        serde_json::from_value(result?).map_err(|error| unreadable(error.into()))
    }

    pub(crate) async fn sync_disk(&self, index: NodeIndex) -> Result<(), ClusterError> {
        self.hosts().sync(index).await
    }

    /// The system's error for a test write to a node's disk; `None` if the write succeeds.
    pub(crate) async fn disk_complaint(&self, index: NodeIndex) -> Result<Option<String>, ClusterError> {
        self.on_disk(index, OnDisk::Trial).await
    }

    /// The node's process must not run.
    pub(crate) async fn cut_power(&self, index: NodeIndex) -> Result<(), ClusterError> {
        self.on_files::<()>(index, OnFiles::ReadContents).await?;
        self.on_disk(index, OnDisk::CutPower).await
    }

    /// Describes the data files that [`Testbed::cut_power`] has changed, the latest one first. The disk must work again.
    pub(crate) async fn lost_files(&self, index: NodeIndex) -> Result<Vec<String>, ClusterError> {
        let losses: Vec<Loss> = self.on_files(index, OnFiles::ListLosses).await?;
        Ok(losses.iter().filter(|loss| self.database().is_data(&loss.path)).map(Loss::to_string).collect())
    }

    /// Mounts a node's disk again. The node's process must not run.
    pub(crate) async fn replug_disk(&self, index: NodeIndex) -> Result<(), ClusterError> {
        self.on_disk(index, OnDisk::Replug).await
    }

    /// Makes a node's disk read-only, until [`Testbed::replug_disk`].
    pub(crate) async fn make_disk_read_only(&self, index: NodeIndex) -> Result<(), ClusterError> {
        self.on_disk(index, OnDisk::MakeReadOnly).await
    }

    /// Limits the writes of a node's process to its disk to `writes_per_s` per second.
    pub(crate) async fn slow_disk(&self, index: NodeIndex, writes_per_s: u32) -> Result<(), ClusterError> {
        let ProcessState::Running { .. } = self.state(index).await else {
            let error = std::io::Error::other("its process does not run");
            return Err(ClusterError::io(format!("slowing the disk of {index}"))(error));
        };
        self.on_disk(index, OnDisk::Slow { writes_per_s }).await
    }

    /// Duration of `writes` synced writes to a slow disk.
    pub(crate) async fn time_slow_disk(
        &self,
        index: NodeIndex,
        writes: u32,
    ) -> Result<Duration, ClusterError> {
        self.on_disk(index, OnDisk::Time { writes }).await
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
