//! Finds the anomalies of transactions on lists.

use super::super::context::{Context, not_observed_why};
use super::explain::Explainer;
use super::findings::{Findings, Known};
use super::{Transactions, Unordered};
use crate::budget::Stop;
use crate::history::OpId;
use crate::isolation::graph::Graph;
use crate::isolation::key_order::KeyOrder;
use crate::isolation::lists::Versions;
use crate::isolation::txns::{ListAccess, Lists, Txn, Txns, number};
use crate::isolation::write_orders::Write;
use crate::isolation::{VersionAnomaly, dependencies, list_sessions};
use crate::verdict::CheckResult;

pub(in crate::checks) fn lists(context: Context<'_>, lists: &Lists) -> CheckResult {
    super::check(context, lists)
}

impl Transactions for Lists {
    type Step = ListAccess;

    fn txns(&self) -> &Txns<ListAccess> {
        &self.txns
    }

    fn has_real_time(&self) -> bool {
        !self.sessions_only
    }

    fn examine(&self, context: Context<'_>, findings: &mut Findings) -> Result<Option<Unordered>, Stop> {
        let budget = context.budget;
        let versions = Versions::new(self, budget)?;
        if let Some((key, element)) = versions.ambiguous {
            let key = &self.txns.keys[key as usize];
            let what = format!("who appended {element} to {key}: more than one transaction did");
            findings.doubts.push(not_observed_why(what));
            return Ok(None);
        }
        let graph = dependencies::of_lists(self, &versions, budget)?;
        let ids: Vec<OpId> = self.txns.all().map(|txn| self.txns.id(txn)).collect();
        let reason = |from, to, why| dependencies::list_reason(self, &versions, from, to, why);
        let explain = Explainer { context, keys: &self.txns.keys, ids: &ids, reason: &reason, lists: true };
        let txns: Vec<Txn> = versions.unordered().collect();
        let known = if txns.is_empty() { Known::All } else { Known::AllThatWasRead };
        findings.anomalies = explain.all_wrong(&versions.wrong);
        findings.lost.extend(versions.wrong.iter().filter_map(|wrong| match wrong {
            VersionAnomaly::Lost { writer, .. } => Some(*writer),
            _ => None,
        }));
        findings.add_graph(&explain, &graph, known)?;
        if let Some(key) = versions.forked {
            // Read committed is ruled out, and the levels below it depend on one order of the appends.
            findings.complete.clear();
            let key = &self.txns.keys[key as usize];
            findings
                .doubts
                .push(not_observed_why(format!("the order of the appends to {key}: its reads disagree")));
            return Ok(None);
        }
        let appends = |step: &ListAccess| matches!(step, ListAccess::Append { .. });
        findings.add_revisions(&explain, &graph, |txn| self.txns.steps(txn).iter().any(appends), &[]);
        if findings.leave_weak_levels_open() {
            let (members, sessions) = list_sessions::of(self, &versions, &graph, budget)?;
            let ids: Vec<OpId> = members.into_iter().map(|txn| self.txns.id(txn)).collect();
            findings.add_weak_levels(&Explainer { ids: &ids, ..explain }, &sessions)?;
        }
        findings.add_middle_levels(&explain, &graph, known)?;
        findings.add_key_order(&explain, &graph, || KeyOrder::of_lists(self, &versions))?;
        Ok((known != Known::All).then_some(Unordered { txns, graph }))
    }

    fn writes(&self, context: Context<'_>) -> Result<(Graph, Vec<Vec<Write>>), Stop> {
        let versions = Versions::new(self, context.budget)?;
        let unread = |key| {
            let writers = versions.list(self, key).unseen.iter();
            writers.map(|&writer| Write { key, writer, readers: Vec::new() }).collect()
        };
        let writes = (0..number(self.txns.keys.len())).map(unread).collect();
        Ok((dependencies::of_lists(self, &versions, context.budget)?, writes))
    }

    fn with_unanswered_aborted(&self) -> Lists {
        let mut lists = self.clone();
        lists.aborted.extend(lists.txns.abort_unanswered(|step| match *step {
            ListAccess::Append { key, element } => Some((key, element)),
            ListAccess::Read { .. } => None,
        }));
        lists
    }

    fn in_order(&self, context: Context<'_>, ranks: &[u32]) -> Result<Lists, Stop> {
        Ok(Versions::new(self, context.budget)?.with_final_read(self, ranks))
    }
}
