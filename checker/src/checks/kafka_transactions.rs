//! Transactions that send and poll: each takes effect as a whole, and its messages show only after its commit.

use std::collections::{BTreeMap, BTreeSet};

use super::context::{Context, not_observed};
use crate::decode::kafka::Logs;
use crate::history::OpId;
use crate::isolation::cycles::shortest_cycle;
use crate::isolation::graph::{Builder, Node, WR};
use crate::verdict::{AnomalyKind, Verdict};

pub(super) fn check(context: Context<'_>, logs: &Logs) -> Verdict {
    let is_transaction = |id: OpId| context.operation(id).f == "txn";
    // Each pair is a sender, and an operation that has polled its message.
    let mut deliveries = BTreeSet::new();
    let mut unpolled = BTreeMap::new();
    for (name, log) in logs {
        // A message that was sent twice does not tell its sender.
        let unique = log.sent.iter().filter(|(_, sends)| sends.len() == 1 && is_transaction(sends[0]));
        let senders: BTreeMap<_, _> = unique.map(|(message, sends)| (message, sends[0])).collect();
        let mut missing = senders.clone();
        for (poll, _, message) in log.polled() {
            deliveries.extend(senders.get(message).map(|sender| [*sender, poll.id]));
            missing.remove(message);
        }
        unpolled.extend(missing.into_iter().map(|(message, sender)| (sender, (name, message))));
    }
    let mut unanswered = deliveries.iter().filter(|[sender, _]| context.operation(*sender).is_info());
    let torn = unanswered.find_map(|[sender, _]| {
        let (log, message) = unpolled.get(sender)?;
        Some(not_observed(format!(
            "that {} took effect as a whole: a poll has one of its messages, but none has {message} of log {log}; if that log \
             was polled to its end, the transaction is torn",
            context.mention(*sender)
        )))
    });
    uncommitted_read(context, &deliveries).merge(torn.unwrap_or(Verdict::Valid))
}

/// Finds transactions that have polled each other's messages, or one that has polled its own.
fn uncommitted_read(context: Context<'_>, deliveries: &BTreeSet<[OpId; 2]>) -> Verdict {
    let anomaly = |what: &str, ids: &[OpId]| {
        let names: Vec<_> = ids.iter().map(|id| context.mention(*id)).collect();
        let sentence = format!("a message was polled before its commit: {} {what}", names.join(" and "));
        Verdict::of(vec![context.anomaly(AnomalyKind::G1c, sentence, ids)])
    };
    if let Some([sender, _]) = deliveries.iter().find(|[sender, poll]| sender == poll) {
        return anomaly("polled its own message", &[*sender]);
    }
    let ids: Vec<OpId> = deliveries.iter().flatten().copied().collect::<BTreeSet<_>>().into_iter().collect();
    if ids.is_empty() {
        return Verdict::Valid;
    }
    let node = |id: &OpId| ids.partition_point(|other| other < id) as Node;
    let mut builder = Builder::new(ids.len());
    deliveries.iter().for_each(|[sender, poll]| builder.edge(node(sender), node(poll), WR));
    match builder.build(context.budget).and_then(|graph| shortest_cycle(&graph, WR, context.budget)) {
        Ok(cycle) if cycle.is_empty() => Verdict::Valid,
        Ok(cycle) => {
            let members: Vec<_> = cycle.iter().map(|(node, _)| ids[*node as usize]).collect();
            anomaly("polled each other's messages", &members)
        }
        Err(stop) => Verdict::unknown(context.budget.why(stop, Default::default())),
    }
}
