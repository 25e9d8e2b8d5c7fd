//! Finds the anomalies of transactions on registers.

use std::collections::BTreeMap;

use super::super::context::{Context, not_observed, not_observed_why};
use super::explain::Explainer;
use super::findings::{Findings, Known, demands_without_sessions};
use super::{Transactions, Unordered, order};
use crate::budget::Stop;
use crate::gap::Gap;
use crate::history::OpId;
use crate::history::codes::argument;
use crate::isolation::cycles::{Order, Shape, cycles};
use crate::isolation::graph::Graph;
use crate::isolation::key_order::KeyOrder;
use crate::isolation::levels::{names, rules_out};
use crate::isolation::registers::{RegisterAccess, Registers, Versions};
use crate::isolation::txns::Txns;
use crate::isolation::weak::{RequiredOrder, Sessions};
use crate::isolation::write_orders::Write;
use crate::isolation::{VersionAnomaly, dependencies};
use crate::verdict::CheckResult;

pub(in crate::checks) fn registers(context: Context<'_>, mut registers: Registers) -> CheckResult {
    let history = context.history;
    let is_omitted = registers.sessions_only && history.conventions().omits_first_writes;
    let open = !history.is_start_known() && !is_omitted;
    let first = if open { registers.assume_first(|id| context.operation(id).invoked.i) } else { Vec::new() };
    let mut result = super::check(context, &registers);
    if let Some((key, value)) = first.first()
        && result.verdict.is_valid()
    {
        let key = &registers.txns.keys[*key as usize];
        result.verdict = not_observed(format!(
            "the initial value of {key}: {value} was read, and no transaction had written it; record a first write or, \
             if all keys began with that value, set it with --initial {}",
            argument(*value)
        ));
    }
    result
}

impl Transactions for Registers {
    type Step = RegisterAccess;

    fn txns(&self) -> &Txns<RegisterAccess> {
        &self.txns
    }

    fn has_real_time(&self) -> bool {
        !self.sessions_only
    }

    fn examine(&self, context: Context<'_>, findings: &mut Findings) -> Result<Option<Unordered>, Stop> {
        let mut versions = Versions::new(self, context.budget)?;
        if let Some(what) = ambiguity(self, &versions) {
            // The only possible proof is an order that agrees with real time.
            findings.doubts.push(not_observed_why(what));
            if findings.real_time {
                order::find_by_values(context, findings, self);
            }
            return Ok(None);
        }
        if self.sessions_only && context.history.conventions().omits_first_writes {
            // A key has only one initial value.
            let mut initial = BTreeMap::new();
            let (known, mut further) = (versions.wrong.len(), 0);
            versions.wrong.retain(|wrong| {
                let VersionAnomaly::Unwritten { key, value, failed: None, .. } = wrong else { return true };
                further += usize::from(*initial.entry(*key).or_insert(*value) != *value);
                false
            });
            let unwritten = known - versions.wrong.len();
            findings.builder.count("reads_of_unknown_writes", unwritten);
            findings.builder.gap(Gap::INITIAL_VALUES, unwritten - further);
            findings.builder.gap(Gap::UNWRITTEN_VALUES, further);
        }
        let ids: Vec<OpId> = self.txns.all().map(|txn| self.txns.id(txn)).collect();
        let reason = dependencies::register_reasons(&versions);
        let explain = Explainer { context, keys: &self.txns.keys, ids: &ids, reason: &reason, lists: false };
        let mut graph = dependencies::of_registers(self, &versions, context.budget)?;
        let txns = versions.unordered();
        let known = if txns.is_empty() { Known::All } else { Known::Partly };
        findings.anomalies = explain.all_wrong(&versions.wrong);
        findings.add_graph(&explain, &graph, known)?;
        let writes = |txn| self.txns.steps(txn).iter().any(|step| step.written().is_some());
        findings.add_revisions(&explain, &graph, writes, &versions.revisions_without_answer(self));
        order::try_strict(findings, self, &versions, context.budget);
        let sessions = findings.leave_weak_levels_open().then(|| Sessions::of(self, &versions));
        let in_sessions = sessions.as_ref().map(|sessions| findings.add_weak_levels(&explain, sessions));
        let in_sessions = in_sessions.transpose()?.flatten();
        findings.add_middle_levels(&explain, &graph, known)?;
        if known == Known::All {
            findings.add_key_order(&explain, &graph, || KeyOrder::of_registers(self, &versions))?;
            return Ok(None);
        }
        if let Some(sessions) = sessions
            && findings.prove("causal-cerone")
        {
            let mut learnt = versions.clone();
            let alone = demands_without_sessions(&explain, sessions)?;
            for (demands, order) in [(Some(alone), Order::Data), (in_sessions, Order::Process)] {
                if let Some(demands) = demands.filter(|demands| !demands.is_empty()) {
                    graph = learn(findings, &explain, (self, &mut learnt), &demands, order)?;
                }
            }
        }
        order::find(findings, &explain, self, &versions);
        Ok(Some(Unordered { txns, graph }))
    }

    fn writes(&self, context: Context<'_>) -> Result<(Graph, Vec<Vec<Write>>), Stop> {
        let versions = Versions::new(self, context.budget)?;
        let mut keys: Vec<Vec<Write>> = self.txns.keys.iter().map(|_| Vec::new()).collect();
        for version in versions.versions.iter().filter(|version| version.last) {
            if let Some(writer) = version.writer.filter(|writer| versions.happened[*writer as usize]) {
                keys[version.key as usize].push(Write {
                    key: version.key,
                    writer,
                    readers: version.readers.clone(),
                });
            }
        }
        Ok((dependencies::of_registers(self, &versions, context.budget)?, keys))
    }

    fn with_unanswered_aborted(&self) -> Registers {
        let mut registers = self.clone();
        registers.aborted.extend(registers.txns.abort_unanswered(RegisterAccess::written));
        registers
    }

    fn in_order(&self, _: Context<'_>, ranks: &[u32]) -> Result<Registers, Stop> {
        Ok(self.with_revisions(ranks))
    }
}

/// Names the missing information if a value does not tell which transaction wrote it.
fn ambiguity(registers: &Registers, versions: &Versions) -> Option<String> {
    let twice = versions.ambiguous.map(|(key, value)| {
        format!("which transaction wrote {value} to {}, since several did", registers.txns.keys[key as usize])
    });
    twice.or(registers
        .first
        .map(|_| "which version was read, since the first value was written again".to_owned()))
}

/// Adds the version order that causal consistency demands, and the anomalies that appear with it. They rule out only
/// levels that imply causal consistency, and only levels with sessions if the demands depend on that `order`. Returns
/// the new graph.
fn learn(
    findings: &mut Findings,
    explain: &Explainer<'_>,
    (registers, versions): (&Registers, &mut Versions),
    demands: &[RequiredOrder],
    order: Order,
) -> Result<Graph, Stop> {
    let budget = explain.context.budget;
    versions.learn(registers, demands, budget)?;
    let graph = dependencies::of_registers(registers, versions, budget)?;
    let reason = dependencies::register_reasons(versions);
    let explain = Explainer { reason: &reason, ..*explain };
    let open: Vec<&str> = names().filter(|level| !findings.rule_out(level)).collect();
    for mut cycle in cycles(&graph, budget)?.cycles {
        (cycle.shape, cycle.order) = (cycle.shape.max(Shape::GSingle), cycle.order.max(order));
        if open.iter().any(|level| rules_out(super::explain::kind(&cycle), level)) {
            findings.anomalies.push(explain.cycle(&cycle));
        }
    }
    if order == Order::Data {
        findings.add_middle_levels(&explain, &graph, Known::Partly)?;
    }
    Ok(graph)
}
