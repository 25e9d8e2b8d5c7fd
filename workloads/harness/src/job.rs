//! The interface between a phase and each of its loads.

use crate::backup_load::BackupWriter;
use crate::coverage::Coverage;
use crate::fault_client::FaultClient;
use crate::ordered::{Ordered, Orders};
use crate::{Clients, Flag, Gap, Load, Sent, Waits};
use async_trait::async_trait;
use checker::history::recorder::Recorder;
use cluster::testbed::{BackupLoad, Client};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The default of [`Job::rest_max`].
const RECOVERY_MAX: Duration = Duration::from_secs(10);

/// The [`Clients`] of any workload.
#[async_trait]
pub trait Job: Send + Sync {
    fn recorder(&self) -> &Arc<Recorder>;

    /// Each node, and whether it has served.
    fn served(&self) -> Vec<(&str, bool)>;

    /// The number of operations that each node has served; empty if they are not counted.
    fn served_counts(&self) -> Vec<u64> {
        Vec::new()
    }

    /// Whether the load goes on until the plan has ended. Otherwise faults that would outlast it are left out.
    fn waits_for_plan(&self) -> bool {
        true
    }

    /// Maximum time for which the load goes on after a plan that has ended late.
    fn rest_max(&self) -> Duration {
        RECOVERY_MAX
    }

    /// Whether a node has acknowledged a write that was sent after an instant; `None` if the job cannot tell.
    fn has_written(&self, _node: usize, _since: Instant) -> Option<bool> {
        None
    }

    fn waits(&self) -> Waits {
        Waits::default()
    }

    /// `None` if the job takes no part in the first audit.
    fn coverage(&self) -> Option<&parking_lot::Mutex<Coverage>> {
        None
    }

    /// Returns when the time of the plan may begin.
    async fn warm_up(&self) {}

    async fn load(self: Arc<Self>, duration: Duration, may_end: Flag) -> io::Result<Sent>;

    /// Does the second audit, before the history marks the final reads. [`Job::finish`] reports on it.
    async fn audit_after_healing(self: Arc<Self>, _limit: Duration) -> io::Result<()> {
        Ok(())
    }

    async fn finish(self: Arc<Self>, limit: Duration) -> io::Result<Vec<Gap>>;

    /// Clients for the steps of a scenario; `None` if this job has none.
    fn orders(self: Arc<Self>) -> Option<Arc<dyn Orders>> {
        None
    }

    fn backup_load(self: Arc<Self>) -> Option<Arc<dyn BackupLoad>> {
        None
    }

    fn fault_client(self: Arc<Self>) -> Option<Arc<dyn Client>> {
        None
    }
}

#[async_trait]
impl<L: Load> Job for Clients<L> {
    fn recorder(&self) -> &Arc<Recorder> {
        &self.settings.recorder
    }

    fn waits(&self) -> Waits {
        self.settings.waits.clone()
    }

    fn has_written(&self, node: usize, since: Instant) -> Option<bool> {
        self.coverage.lock().has_written(node, since)
    }

    fn coverage(&self) -> Option<&parking_lot::Mutex<Coverage>> {
        L::IS_AUDITED.then_some(&self.coverage)
    }

    fn served(&self) -> Vec<(&str, bool)> {
        let nodes = self.settings.nodes.iter().zip(self.served_counts());
        nodes.map(|(name, count)| (&**name, self.settings.rate_per_s == 0 || count > 0)).collect()
    }

    fn served_counts(&self) -> Vec<u64> {
        self.coverage.lock().served_counts()
    }

    async fn load(self: Arc<Self>, duration: Duration, may_end: Flag) -> io::Result<Sent> {
        self.run(duration, &may_end).await
    }

    async fn audit_after_healing(self: Arc<Self>, limit: Duration) -> io::Result<()> {
        self.audit(limit).await.map(drop)
    }

    async fn finish(self: Arc<Self>, limit: Duration) -> io::Result<Vec<Gap>> {
        self.end(limit).await
    }

    fn orders(self: Arc<Self>) -> Option<Arc<dyn Orders>> {
        Some(Arc::new(Ordered::new(self)))
    }

    fn backup_load(self: Arc<Self>) -> Option<Arc<dyn BackupLoad>> {
        (self.settings.rate_per_s > 0).then(|| Arc::new(BackupWriter::new(self)) as _)
    }

    fn fault_client(self: Arc<Self>) -> Option<Arc<dyn Client>> {
        Some(Arc::new(FaultClient::new(self)))
    }
}
