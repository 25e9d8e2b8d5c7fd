//! The anomalies of a history and the levels that are proven, and the verdict that follows for a level.

use rustc_hash::FxHashSet;

use super::super::context::{ResultBuilder, not_observed};
use super::explain::Explainer;
use crate::budget::Stop;
use crate::history::OpId;
use crate::isolation::cycles::{Cycle, Order, Shape, cycles};
use crate::isolation::graph::Graph;
use crate::isolation::key_order::KeyOrder;
use crate::isolation::levels::{self, PER_KEY, STRONGEST, STRONGEST_OF_SESSIONS, implies, rules_out};
use crate::isolation::snapshots::long_fork;
use crate::isolation::txns::Txn;
use crate::isolation::weak::{CLOCK_MAX, RequiredOrder, Sessions, WeakLevel};
use crate::render::is_cycle;
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict, Why};

/// The strongest level that allows reads of aborted writes.
pub(super) const DIRTY: &str = "strong-read-uncommitted";

/// Levels without anti-dependencies. Any topological order of the graph completes the version order for them.
const OF_ANY_GRAPH: [&str; 6] = [
    "read-uncommitted",
    "read-committed",
    "strong-session-read-uncommitted",
    "strong-session-read-committed",
    "strong-read-uncommitted",
    "strong-read-committed",
];

/// Levels that the graph decides if it has every anti-dependency.
const OF_ALL_ANTI_DEPENDENCIES: [&str; 3] = ["serializable", STRONGEST_OF_SESSIONS, STRONGEST];

/// Levels that the graph decides if it has every write dependency as well.
const OF_WHOLE_GRAPH: [&str; 4] = [
    "cursor-stability",
    "snapshot-isolation",
    "strong-session-snapshot-isolation",
    "strong-snapshot-isolation",
];

/// The weak levels, with their names without and with sessions.
const WEAK: [(WeakLevel, &str, &str); 3] = [
    (WeakLevel::ReadCommitted, "monotonic-atomic-view", "strong-session-monotonic-atomic-view"),
    (WeakLevel::ReadAtomic, "read-atomic", "strong-session-read-atomic"),
    (WeakLevel::Causal, "causal-cerone", "strong-session-causal"),
];

/// How much of the version order a history shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Known {
    Partly,
    /// All but the order among the last versions of a key, which no transaction read.
    AllThatWasRead,
    All,
}

pub(super) struct Findings {
    pub(super) builder: ResultBuilder,
    pub(super) anomalies: Vec<Anomaly>,
    /// Levels that were checked completely. They hold if no anomaly rules them out.
    pub(super) complete: Vec<&'static str>,
    /// The reasons why other levels were not.
    pub(super) doubts: Vec<Why>,
    pub(super) real_time: bool,
    /// The transactions with a lost append.
    pub(super) lost: FxHashSet<OpId>,
    /// The findings if all unanswered transactions have aborted. They decide the levels up to [`DIRTY`], at which a read does
    /// not show that its writer has committed.
    pub(super) if_aborted: Option<Box<Findings>>,
}

impl Findings {
    pub(super) fn new(real_time: bool) -> Findings {
        let (anomalies, complete, doubts, lost) = Default::default();
        Findings {
            builder: ResultBuilder::new("isolation"),
            anomalies,
            complete,
            doubts,
            real_time,
            lost,
            if_aborted: None,
        }
    }

    pub(super) fn rule_out(&self, level: &str) -> bool {
        self.anomalies.iter().any(|anomaly| rules_out(anomaly.kind, level))
    }

    pub(super) fn prove(&self, level: &str) -> bool {
        let shown = |complete: &str| self.real_time || implies(STRONGEST_OF_SESSIONS, complete);
        self.complete
            .iter()
            .any(|complete| implies(complete, level) && shown(complete) && !self.rule_out(complete))
    }

    pub(super) fn leave_open(&self, level: &str) -> bool {
        !self.rule_out(level) && !self.prove(level)
    }

    /// Adds the cycles of the dependency graph, and the levels that it decides.
    pub(super) fn add_graph(
        &mut self,
        explain: &Explainer<'_>,
        graph: &Graph,
        known: Known,
    ) -> Result<(), Stop> {
        let found = cycles(graph, explain.context.budget)?;
        self.builder.count("edges", graph.edges());
        self.builder.count("cycles", found.components);
        self.anomalies.extend(found.cycles.iter().map(|cycle| explain.cycle(cycle)));
        self.complete.extend(OF_ANY_GRAPH);
        if known >= Known::AllThatWasRead {
            self.complete.extend(OF_ALL_ANTI_DEPENDENCIES);
        }
        if known == Known::All {
            self.complete.extend(OF_WHOLE_GRAPH);
        }
        if found.cut_short {
            self.builder.count("g_single_cut_short", 1);
            let what = "whether some cycle has only one anti-dependency: the search for one was cut short";
            self.doubts.push(Why::NotObserved { what: what.to_owned() });
            return Ok(());
        }
        // A transaction that misses one of its causes closes a cycle with one anti-dependency.
        if known >= Known::AllThatWasRead && !self.rule_out("consistent-view") {
            self.complete.push(if known == Known::All {
                "parallel-snapshot-isolation"
            } else {
                "causal-cerone"
            });
            if self.anomalies.iter().all(|anomaly| anomaly.kind != AnomalyKind::GSingleProcess) {
                self.complete.push("strong-session-causal");
            }
        }
        Ok(())
    }

    /// Compares the revisions of the answers with the graph, unless the only level that depends on them is ruled out.
    pub(super) fn add_revisions(
        &mut self,
        explain: &Explainer<'_>,
        graph: &Graph,
        writes: impl Fn(Txn) -> bool,
        shown: &[(Txn, i64)],
    ) {
        if !self.rule_out(STRONGEST) {
            self.anomalies.extend(super::revisions::check(explain, graph, writes, shown));
        }
    }

    /// Returns whether [`Findings::add_weak_levels`] has anything to decide.
    pub(super) fn leave_weak_levels_open(&self) -> bool {
        WEAK.iter().any(|(_, alone, in_sessions)| self.leave_open(alone) || self.leave_open(in_sessions))
    }

    /// Decides the weak levels by their definition. Returns the order of writes that causal consistency demands with
    /// sessions, if it was checked and holds.
    pub(super) fn add_weak_levels(
        &mut self,
        explain: &Explainer<'_>,
        sessions: &Sessions,
    ) -> Result<Option<Vec<RequiredOrder>>, Stop> {
        let budget = explain.context.budget;
        let (mut apart, mut demands) = (None, None);
        for (level, alone, in_sessions) in WEAK {
            let together = self.leave_open(in_sessions).then(|| sessions.judge(level, budget)).transpose()?;
            let broken = match together {
                Some(judged) if judged.cycle.is_empty() => {
                    self.complete.push(in_sessions);
                    demands = (level == WeakLevel::Causal).then_some(judged.demands);
                    continue;
                }
                broken => broken.map(|judged| explain.weak(level, true, &judged)),
            };
            let known = self.anomalies.len();
            self.anomalies.extend(broken);
            if self.leave_open(alone) {
                let judged =
                    apart.get_or_insert_with(|| sessions.clone().separated()).judge(level, budget)?;
                if !judged.cycle.is_empty() {
                    // A violation that is proven without sessions needs no second proof.
                    self.anomalies.truncate(known);
                    self.anomalies.push(explain.weak(level, false, &judged));
                }
                self.complete.push(alone);
            }
        }
        Ok(demands)
    }

    /// Decides the levels between the weak ones and snapshot isolation, after both were checked.
    pub(super) fn add_middle_levels(
        &mut self,
        explain: &Explainer<'_>,
        graph: &Graph,
        known: Known,
    ) -> Result<(), Stop> {
        if self.prove("read-atomic") && self.prove("cursor-stability") {
            self.complete.push("update-atomic");
        }
        if !self.leave_open("prefix") {
            return Ok(());
        }
        // A cycle that violates prefix consistency has no adjacent anti-dependencies.
        if self.rule_out("snapshot-isolation") {
            self.anomalies
                .extend(long_fork(graph, explain.context.budget)?.map(|cycle| explain.cycle(&cycle)));
        }
        if known >= Known::AllThatWasRead {
            self.complete.push("prefix");
        }
        Ok(())
    }

    /// Decides [`PER_KEY`] by a graph that has every anti-dependency.
    pub(super) fn add_key_order(
        &mut self,
        explain: &Explainer<'_>,
        graph: &Graph,
        order: impl FnOnce() -> KeyOrder,
    ) -> Result<(), Stop> {
        if self.real_time && self.leave_open(PER_KEY) {
            self.anomalies.extend(cycle_of_keys(explain, graph, &order())?);
            self.complete.push(PER_KEY);
        }
        Ok(())
    }

    fn levels(&self) -> levels::Levels {
        let kinds = self.anomalies.iter().map(|anomaly| anomaly.kind);
        let Some(if_aborted) = &self.if_aborted else { return levels::levels(kinds) };
        // Each becomes the kind that rules out the same levels, apart from those with dirty reads.
        let if_committed = kinds.map(|kind| match kind {
            AnomalyKind::G0Process => AnomalyKind::G1cProcess,
            AnomalyKind::G0Realtime => AnomalyKind::G1cRealtime,
            kind if rules_out(kind, DIRTY) => AnomalyKind::G1c,
            kind => kind,
        });
        let certain =
            if_aborted.anomalies.iter().map(|anomaly| anomaly.kind).filter(|kind| rules_out(*kind, DIRTY));
        levels::levels(if_committed.chain(certain))
    }

    pub(super) fn conclude(mut self, asked: &str, decided_by: &'static str) -> CheckResult {
        self.builder.levels = Some(self.levels());
        if implies(DIRTY, asked)
            && let Some(if_aborted) = self.if_aborted.take()
        {
            self = Findings { builder: self.builder, ..*if_aborted };
        }
        let proved = self.prove(asked);
        self.anomalies.retain(|anomaly| rules_out(anomaly.kind, asked));
        // A violation of linearizable keys repeats one that the other checks have named more precisely.
        if self.anomalies.iter().any(|anomaly| anomaly.kind != AnomalyKind::NotLinearizable) {
            self.anomalies.retain(|anomaly| anomaly.kind != AnomalyKind::NotLinearizable);
        }
        // The graph puts a lost append after all others, which closes cycles with transactions that did nothing wrong.
        if self.anomalies.iter().any(|anomaly| anomaly.kind == AnomalyKind::LostAppend) {
            self.anomalies.retain(|Anomaly { kind, witness, .. }| {
                // Write skew and its relatives need a second anti-dependency, which the loss does not explain.
                matches!(kind, AnomalyKind::G2Item | AnomalyKind::GNonadjacent | AnomalyKind::LongFork)
                    || !is_cycle(witness)
                    || !witness.culprits.iter().any(|id| self.lost.contains(id))
            });
        }
        let verdict = if !self.anomalies.is_empty() {
            Verdict::Anomaly(self.anomalies)
        } else if proved {
            Verdict::Valid
        } else if !self.doubts.is_empty() {
            Verdict::Unknown(self.doubts)
        } else if !self.real_time && !implies(STRONGEST_OF_SESSIONS, asked) {
            not_observed(format!("real time, which {asked} depends on"))
        } else {
            not_observed(format!(
                "the order of some writes, which {asked} depends on; no anomaly rules the level out, and no order was \
                 found in which it holds"
            ))
        };
        self.builder.end(decided_by, verdict)
    }
}

/// Returns a cycle that rules out [`PER_KEY`].
pub(super) fn cycle_of_keys(
    explain: &Explainer<'_>,
    graph: &Graph,
    order: &KeyOrder,
) -> Result<Option<Anomaly>, Stop> {
    let edges = order.cycle(graph, explain.context.budget)?;
    let cycle = Cycle { shape: Shape::G2Item, order: Order::Realtime, edges };
    Ok((!cycle.edges.is_empty())
        .then(|| Anomaly { kind: AnomalyKind::NotLinearizable, ..explain.cycle(&cycle) }))
}

/// Returns the order of writes that causal consistency demands without sessions. For many transactions that is too
/// costly, and the part that read atomic demands is returned.
pub(super) fn demands_without_sessions(
    explain: &Explainer<'_>,
    sessions: Sessions,
) -> Result<Vec<RequiredOrder>, Stop> {
    let level = if explain.ids.len() <= CLOCK_MAX { WeakLevel::Causal } else { WeakLevel::ReadAtomic };
    Ok(sessions.separated().judge(level, explain.context.budget)?.demands)
}
