//! Asks each node of a queue for an element after healing. "Empty" counts as service in the audit, and the drain uses other nodes.

use super::shared::State;
use crate::workload::Request;
use harness::{Clients, Completion, Load};
use parking_lot::Mutex;
use std::io;
use std::time::Duration;

/// Describes a node that has found a queue empty for the whole wait, while another node has delivered.
pub(crate) async fn audit(
    clients: &Clients<impl Load<Op = Request>>,
    state: &Mutex<State>,
    limit: Duration,
) -> io::Result<Option<String>> {
    let settings = &clients.settings;
    let mut waiting: Vec<_> =
        settings.nodes.iter().enumerate().map(|(at, name)| (name, clients.late_process(at))).collect();
    let mut wait = settings.waits.data(limit, &settings.stop);
    let mut deliverer = None;
    loop {
        let mut empty = Vec::new();
        for (node, mut process) in waiting {
            let Some([enqueue, dequeue]) = state.lock().workload.round_trip() else { return Ok(None) };
            // The audit has judged errors already, and each further unanswered `dequeue` would excuse a loss.
            if !matches!(clients.call(&mut process, &enqueue).await?, Completion::Ok(..)) {
                continue;
            }
            match clients.call(&mut process, &dequeue).await? {
                Completion::Ok(element, _) if element.is_null() => empty.push((node, process)),
                Completion::Ok(..) => deliverer = Some(node),
                Completion::Fail(_) | Completion::Info(_) => {}
            }
        }
        // If no node delivers, the drain waits for the elements.
        let (Some((node, _)), Some(other)) = (empty.first(), deliverer) else { return Ok(None) };
        let lack = format!("{node} found the queue empty after each new element, while {other} delivered");
        if !wait.goes_on(&lack, true).await {
            return Ok(Some(format!("{lack}; see the log of {node}")));
        }
        waiting = empty;
    }
}
