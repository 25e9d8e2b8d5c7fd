//! Decides snapshot isolation if the order of some writes is unknown, and no guess has the level.

use super::super::context::Context;
use super::findings::Findings;
use super::{Transactions, holds_in_order};
use crate::budget::Stop;
use crate::history::OpId;
use crate::isolation::graph::{Mask, PR, RT};
use crate::isolation::levels::implies;
use crate::isolation::txns::Txn;
use crate::isolation::write_orders::{Answer, search};
use crate::verdict::{Anomaly, AnomalyKind};
use crate::witness::witness;

/// From weak to strong: each level with the edges that it adds, the anomaly that rules out just it, and its words in a sentence.
const LEVELS: [(&str, Mask, AnomalyKind, &str); 3] = [
    ("snapshot-isolation", 0, AnomalyKind::GNonadjacent, ""),
    (
        "strong-session-snapshot-isolation",
        PR,
        AnomalyKind::GNonadjacentProcess,
        " in the order of each process",
    ),
    ("strong-snapshot-isolation", PR | RT, AnomalyKind::GNonadjacentRealtime, " in real time"),
];

/// Adds a proof of the level `asked`, or an anomaly, unless the orders are too many.
pub(super) fn decide(
    context: Context<'_>,
    transactions: &impl Transactions,
    unordered: &[Txn],
    findings: &mut Findings,
    asked: &'static str,
) -> Result<(), Stop> {
    if !LEVELS.iter().any(|(level, ..)| implies(level, asked)) {
        return Ok(());
    }
    let (graph, writes) = transactions.writes(context)?;
    for (level, orders, kind, words) in LEVELS {
        if findings.rule_out(level) {
            break;
        }
        match search(&graph, orders, &writes, unordered, context.budget)? {
            Answer::Order(ranks) if implies(level, asked) => {
                if holds_in_order(context, transactions, &ranks, asked)? {
                    findings.complete.push(asked);
                }
                break;
            }
            Answer::Order(_) | Answer::TooMany => {}
            Answer::NoOrder { key, writers, involved } => {
                let txns = transactions.txns();
                let culprits = writers.map(|txn| txns.id(txn));
                let ids: Vec<OpId> = involved.into_iter().map(|txn| txns.id(txn)).collect();
                let sentence = format!(
                    "no snapshot isolation{words}: {} and {} both wrote {}, so one must see the other, but the reads rule out \
                     both orders",
                    context.mention(culprits[0]),
                    context.mention(culprits[1]),
                    txns.keys[key as usize]
                );
                let witness = witness(context.history, &ids, &culprits, Vec::new());
                findings.anomalies.push(Anomaly { kind, sentence, witness });
            }
        }
    }
    Ok(())
}
