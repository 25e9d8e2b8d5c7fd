//! A further client whose requests prove a fault, such as that a new member serves.

use crate::completion::is_refusal;
use crate::ending::text;
use crate::{Clients, Completion, Load, is_service};
use async_trait::async_trait;
use cluster::NodeIndex;
use cluster::testbed::Client;
use std::io;
use std::sync::Arc;

pub(crate) struct FaultClient<L> {
    clients: Arc<Clients<L>>,
}

impl<L: Load> FaultClient<L> {
    pub(crate) fn new(clients: Arc<Clients<L>>) -> FaultClient<L> {
        FaultClient { clients }
    }
}

#[async_trait]
impl<L: Load> Client for FaultClient<L> {
    async fn ask(&self, NodeIndex(node): NodeIndex) -> io::Result<Option<String>> {
        let Clients { load, settings, .. } = &*self.clients;
        if settings.stop.is_cancelled() {
            return Ok(None);
        }
        let mut process = self.clients.new_process(node, settings.deadline);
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
