//! A process of the adapter behind the relay.

use super::caller::Caller;
use super::outcome::CheckError;
use crate::nodes::adapter::Adapter;
use crate::protocol::message::Body;
use crate::store::crash_text;
use crate::transport::connections::Connections;
use crate::transport::network::Network;
use crate::{Program, Store};
use cluster::Node;
use cluster::relay::Relay;
use cluster::testbed::{Process, Server};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// Time between two looks at a condition.
pub(super) const POLL: Duration = Duration::from_millis(50);

/// The process ends when this is dropped.
pub(super) struct Candidate {
    pub(super) caller: Caller,
    node: Node,
    process: Process,
}

impl Candidate {
    /// Waits for the answers to `init` and to the workload's `setup`.
    pub(super) async fn start(
        store: &Store,
        relay: &Relay,
        setup: Option<Body>,
        deadline: Duration,
    ) -> Result<Candidate, CheckError> {
        let Adapter { node, command, .. } = &*store.adapters[0];
        let node = Node { log: node.log.with_file_name("checked.adapter.log"), ..node.clone() };
        let ids = store.connections.ids.clone();
        let network = Arc::new(Network::new(&ids, &Program::default(), 0));
        network.calls.refuse_repeats();
        let connections = Arc::new(Connections::new(network, ids, setup, store.connections.limit));
        let launch = || {
            let mut command = command();
            relay.enclose(&mut command)?;
            Ok(connections.launch(0, command, &node.data))
        };
        let mut process = Process::default();
        process.start(&node, &launch, store.testbed.hosts()).await?;
        loop {
            if let Some(crash) = process.crashes(&node).await.first() {
                return Err(CheckError::NoStart(crash_text(crash)));
            }
            if let Some(greeting) = connections.greeting(0) {
                greeting.map_err(CheckError::NoStart)?;
                return Ok(Candidate {
                    caller: Caller { connections, node: node.index, deadline },
                    node,
                    process,
                });
            }
            sleep(POLL).await;
        }
    }

    /// Fails if the process has ended, or has broken the protocol.
    pub(super) async fn check_health(&mut self) -> Result<(), CheckError> {
        if let Some(crash) = self.process.crashes(&self.node).await.first() {
            return Err(CheckError::Ended(crash_text(crash)));
        }
        let complaints = self.caller.connections.network.complaints.take();
        complaints.first().map_or(Ok(()), |complaint| Err(CheckError::BrokeProtocol(complaint.to_string())))
    }
}
