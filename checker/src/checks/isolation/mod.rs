//! Checks whether transactions on lists and registers have the requested isolation level (strict serializability by
//! default), and reports the anomalies if not.
//!
//! The search for anomalies does not know the requested level, so the levels that it rules out are the same for every
//! request. The absence of anomalies is not a proof: a level holds only if it, or a level that implies it, was checked
//! completely. Otherwise the result is unknown.
mod explain;
mod findings;
mod lists;
mod order;
mod registers;
mod revisions;
mod snapshots;

use super::context::Context;
use crate::budget::Stop;
use crate::isolation::graph::{Graph, PR, RT};
use crate::isolation::levels::{self, STRONGEST, STRONGEST_OF_SESSIONS, implies};
use crate::isolation::snapshots::commit_order;
use crate::isolation::txns::{Txn, Txns};
use crate::isolation::write_orders::Write;
use crate::options::Options;
use crate::verdict::{AnomalyKind, CheckResult, Progress};
use findings::{DIRTY, Findings};

pub(super) use lists::lists;
pub(super) use registers::registers;

trait Transactions: Sized {
    type Step;

    fn txns(&self) -> &Txns<Self::Step>;

    fn has_real_time(&self) -> bool;

    /// Adds all anomalies and proofs that can be found. Returns the part of the version order that is unknown, if any.
    fn examine(&self, context: Context<'_>, findings: &mut Findings) -> Result<Option<Unordered>, Stop>;

    /// Returns the transactions with a known version order: unordered writes follow the `ranks` of their transactions.
    fn in_order(&self, context: Context<'_>, ranks: &[u32]) -> Result<Self, Stop>;

    /// Returns the dependencies that hold at every level, and the writes of each key that they may leave unordered.
    fn writes(&self, context: Context<'_>) -> Result<(Graph, Vec<Vec<Write>>), Stop>;

    /// Returns the transactions as if all with an unknown outcome had failed.
    fn with_unanswered_aborted(&self) -> Self;
}

/// The transactions whose place in the version order is unknown, and the dependencies that are known.
struct Unordered {
    txns: Vec<Txn>,
    graph: Graph,
}

fn check(context: Context<'_>, transactions: &impl Transactions) -> CheckResult {
    let mut findings = Findings::new(transactions.has_real_time());
    let count = transactions.txns().len();
    findings.builder.count("transactions", count);
    let asked =
        context.options.model.unwrap_or(if findings.real_time { STRONGEST } else { STRONGEST_OF_SESSIONS });
    let options = &Options { model: None, ..context.options.clone() };
    let context = Context { options, ..context };
    let examined = transactions.examine(context, &mut findings).and_then(|unordered| {
        if let Some(unordered) = unordered
            && findings.leave_open(asked)
        {
            if holds_in_a_guessed_order(context, transactions, &unordered, &findings, asked)? {
                findings.complete.push(asked);
            } else {
                snapshots::decide(context, transactions, &unordered.txns, &mut findings, asked)?;
            }
        }
        let txns = transactions.txns();
        if findings.rule_out(DIRTY) && txns.all().any(|txn| !txns.span(txn).committed()) {
            let if_aborted = findings.if_aborted.insert(Box::new(Findings::new(findings.real_time)));
            transactions.with_unanswered_aborted().examine(context, if_aborted)?;
        }
        Ok(())
    });
    if let Err(stop) = examined {
        let reached = Progress { part: String::new(), done: 0, of: count as u64 };
        findings.doubts.insert(0, context.budget.why(stop, reached));
    }
    let decided_by =
        if examined.is_err() && findings.leave_open(asked) { "nothing" } else { "dependency graph" };
    findings.conclude(asked, decided_by)
}

/// Guesses the unknown part of the version order, and returns whether the level holds with it. The anomalies of a guess
/// mean nothing.
///
/// Sessions and real time guide a guess well, even if the level does not demand them. So the guesses for all stronger
/// levels that are not ruled out follow its own.
fn holds_in_a_guessed_order(
    context: Context<'_>,
    transactions: &impl Transactions,
    unordered: &Unordered,
    known: &Findings,
    level: &'static str,
) -> Result<bool, Stop> {
    let stronger = levels::names().filter(|other| implies(other, level) && !known.rule_out(other));
    let mut tried = Vec::new();
    for guide in std::iter::once(level).chain(stronger) {
        let edges = |order, weakest| if implies(guide, weakest) { order } else { 0 };
        let orders = edges(PR, "strong-session-read-uncommitted") | edges(RT, "strong-read-uncommitted");
        if tried.contains(&orders) {
            continue;
        }
        tried.push(orders);
        let returned = |txn| transactions.txns().span(txn).returned;
        let ranks = commit_order(&unordered.graph, orders, &unordered.txns, returned, context.budget)?;
        if holds_in_order(context, transactions, &ranks, level)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether the level holds if the unordered writes follow the `ranks` of their transactions.
fn holds_in_order(
    context: Context<'_>,
    transactions: &impl Transactions,
    ranks: &[u32],
    level: &str,
) -> Result<bool, Stop> {
    let mut findings = Findings::new(transactions.has_real_time());
    transactions.in_order(context, ranks)?.examine(context, &mut findings)?;
    Ok(findings.prove(level))
}

/// Adds the results of checks that only the strongest level demands, to the result of the isolation check. At any
/// level, their anomalies rule the strongest one out.
pub(super) fn with_strict(
    context: Context<'_>,
    mut result: CheckResult,
    strict: Vec<CheckResult>,
) -> Vec<CheckResult> {
    if let Some(levels) = result.levels.as_mut().filter(|levels| levels.broken.is_empty())
        && strict.iter().any(|result| !result.verdict.anomalies().is_empty())
    {
        *levels = levels::levels([AnomalyKind::NotSerializableRealtime]);
    }
    let asked = context.options.model.is_none_or(|model| model == STRONGEST);
    std::iter::once(result).chain(strict.into_iter().filter(|_| asked)).collect()
}
