//! A further client that writes while a backup is taken.
//!
//! A copy key by key is torn only if one key changes behind the copy, and then another one ahead of it. The usual load has too few keys
//! and writes for that. This client alternates between the lowest and the highest quarter of its own keys, and sends each write after the
//! answer to the one before. So each pair of writes tears a sorted copy that is between those quarters, and many tear one in another
//! order. The keys stay unchanged after the backup, so later reads show what the backup held.

use crate::wait::REFUSED_PAUSE;
use crate::{Clients, Load, Process, is_service};
use async_trait::async_trait;
use cluster::testbed::BackupLoad;
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

/// More keys make a quick copy last longer, and cost two requests each before every backup.
const KEYS: usize = 32;
/// The pause after a write is the age of the backup, divided by this. So a backup of a minute gets only about a thousand writes.
const PAUSE_DIVISOR: u32 = 200;

pub(crate) struct BackupWriter<L: Load> {
    clients: Arc<Clients<L>>,
    process: Mutex<Process<L>>,
}

impl<L: Load> BackupWriter<L> {
    pub(crate) fn new(clients: Arc<Clients<L>>) -> BackupWriter<L> {
        let process = clients.new_process(0, clients.settings.deadline);
        BackupWriter { clients, process: Mutex::new(process) }
    }

    /// Returns whether the node has served the operation. Otherwise a new process takes over, on the next node.
    async fn send(&self, process: &mut Process<L>, op: &L::Op) -> io::Result<bool> {
        let Clients { load, settings, .. } = &*self.clients;
        let invoked = self.clients.invoke(process, op)?;
        let completion = load.execute(op, &mut process.client).await;
        let is_served = is_service(&completion);
        self.clients.complete(process, op, invoked, completion)?;
        if !is_served {
            *process = self.clients.new_process((process.node + 1) % settings.nodes.len(), process.deadline);
        }
        Ok(is_served)
    }
}

#[async_trait]
impl<L: Load> BackupLoad for BackupWriter<L> {
    /// The reads are the evidence for an earlier restore, which the writes replace.
    async fn prepare(&self) -> io::Result<()> {
        let Clients { load, settings, .. } = &*self.clients;
        let process = &mut *self.process.lock().await;
        let mut failures = 0;
        for key in 0..KEYS {
            for op in load.read_and_write_for_backup(key).into_iter().flatten() {
                failures += usize::from(!self.send(process, &op).await?);
            }
            // Each failure may have taken a whole deadline.
            if failures > settings.nodes.len() || settings.stop.is_cancelled() {
                break;
            }
        }
        Ok(())
    }

    async fn write_until(&self, is_over: &AtomicBool) -> io::Result<()> {
        let Clients { load, settings, .. } = &*self.clients;
        let process = &mut *self.process.lock().await;
        let mut keys = (0..KEYS / 4).flat_map(|key| [key, KEYS - 1 - key]).cycle();
        let begun = Instant::now();
        while !is_over.load(Relaxed)
            && !settings.stop.is_cancelled()
            && let Some([_, write]) = keys.next().and_then(|key| load.read_and_write_for_backup(key))
        {
            let is_served = self.send(process, &write).await?;
            sleep(if is_served { begun.elapsed() / PAUSE_DIVISOR } else { REFUSED_PAUSE }).await;
        }
        Ok(())
    }
}
