//! A further client whose requests prove a fault, such as that a new member serves.

use crate::completion::is_refusal;
use crate::ending::text;
use crate::{Clients, Completion, Load, Process, is_service};
use async_trait::async_trait;
use checker::history::event::ProcessId;
use cluster::NodeIndex;
use cluster::testbed::Client;
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// Above the processes of a backup's writer, and below those of a scenario's steps.
const FIRST_PROCESS: ProcessId = 450_000;

pub(crate) struct FaultClient<L> {
    clients: Arc<Clients<L>>,
    next_process: AtomicU64,
}

impl<L: Load> FaultClient<L> {
    pub(crate) fn new(clients: Arc<Clients<L>>) -> FaultClient<L> {
        let next_process = (clients.settings.first_process + FIRST_PROCESS).into();
        FaultClient { clients, next_process }
    }
}

#[async_trait]
impl<L: Load> Client for FaultClient<L> {
    async fn ask(&self, NodeIndex(node): NodeIndex) -> io::Result<Option<String>> {
        let Clients { load, settings, .. } = &*self.clients;
        if settings.stop.is_cancelled() {
            return Ok(None);
        }
        let id = self.next_process.fetch_add(1, Relaxed);
        let deadline = settings.deadline;
        let mut process = Process { id, node, deadline, client: load.open(node, id, deadline) };
        // Each write without an answer could excuse a loss.
        let op = load.next_read().unwrap_or_else(|| load.next());
        let invoked = self.clients.invoke(&process, &op)?;
        let completion = load.execute(&op, &mut process.client).await;
        let follows = is_refusal(&completion) && self.clients.has_sole_server();
        let lack = match &completion {
            Completion::Fail(error) | Completion::Info(error) if !is_service(&completion) && !follows => {
                Some(text(error))
            }
            _ => None,
        };
        self.clients.complete(&mut process, &op, invoked, completion)?;
        Ok(lack)
    }
}
