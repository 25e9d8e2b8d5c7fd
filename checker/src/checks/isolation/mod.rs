//! Checks whether transactions on lists and registers have the requested isolation level (strict serializability by
//! default), and reports the anomalies if not.
//!
//! An anomaly counts if it rules the level out. The absence of anomalies is not a proof: a level holds only if it, or a
//! level that implies it, was checked completely ([`Complete`], the weak levels, or a serial order that was found).
//! Otherwise the result is unknown.
mod explain;
mod order;

use super::context::{Context, ResultBuilder, not_observed};
use crate::budget::{Budget, Stop};
use crate::history::OpId;
use crate::history::codes::argument;
use crate::isolation::cycles::{Cycle, Order, Shape, cycles};
use crate::isolation::graph::Graph;
use crate::isolation::levels::{self, STRONGEST, STRONGEST_OF_SESSIONS, implies, rules_out};
use crate::isolation::registers::{self, Registers};
use crate::isolation::txns::{Lists, Txn};
use crate::isolation::weak::{LevelResult, Sessions, WeakLevel};
use crate::isolation::{VersionAnomaly, dependencies, last_elements, lists};
use crate::verdict::{Anomaly, AnomalyKind as Kind, CheckResult, Progress, Verdict, Why};
use explain::Explainer;

/// Maximum number of transactions for which causal consistency is checked without sessions. Each transaction is then
/// its own session, and the cost is quadratic.
const APART_MAX: usize = 4_000;

/// The findings about a history whose versions are known.
struct Findings {
    builder: ResultBuilder,
    anomalies: Vec<Anomaly>,
    /// Levels that were checked completely. They hold if no anomaly rules them out.
    complete: Vec<&'static str>,
    /// The reasons why other levels were not.
    doubts: Vec<Why>,
    /// Whether the history has real-time order.
    real_time: bool,
    /// The cycles found so far.
    known: Vec<Cycle>,
}

/// Checks transactions on lists.
pub(super) fn lists(context: Context<'_>, lists: &Lists) -> CheckResult {
    let mut builder = ResultBuilder::new("isolation");
    builder.count("transactions", lists.txns.len());
    let stopped = builder.clone();
    check_lists(context, lists, builder)
        .unwrap_or_else(|stop| unfinished(context, stopped, lists.txns.len(), stop))
}

fn check_lists(context: Context<'_>, lists: &Lists, builder: ResultBuilder) -> Result<CheckResult, Stop> {
    let budget = context.budget;
    let versions = lists::Versions::new(lists, budget)?;
    if let Some((key, element)) = versions.ambiguous {
        let key = &lists.txns.keys[key as usize];
        let what = format!("who appended {element} to {key}: more than one transaction did");
        return Ok(builder.end("dependency graph", not_observed(what)));
    }
    let graph = dependencies::of_lists(lists, &versions, budget)?;
    let ids: Vec<OpId> = lists.txns.all().map(|txn| lists.txns.id(txn)).collect();
    let reason = |from, to, why| dependencies::list_reason(lists, &versions, from, to, why);
    let explain = Explainer { context, keys: &lists.txns.keys, ids: &ids, reason: &reason, lists: true };
    let mut findings = Findings::new(builder, true);
    findings.anomalies = explain.all_wrong(&versions.wrong);
    let cycles = findings.cycles(&graph, Complete::All, true, budget)?;
    findings.anomalies.extend(cycles.iter().map(|cycle| explain.cycle(cycle)));
    let asked = findings.requested_model(context);
    if !findings.violates(asked) && !findings.is_proved(asked) {
        let registers = last_elements::as_registers(lists);
        let of_registers = registers::Versions {
            happened: versions.happened.clone(),
            ..registers::Versions::new(&registers, budget)?
        };
        let weak = Weakest::of(&registers, &of_registers, &last_elements::order(lists, &versions), budget)?;
        findings.anomalies.extend(weak.anomalies(&explain));
        findings.complete.extend(weak.complete());
    }
    Ok(findings.conclude(context))
}

/// Checks transactions on registers.
pub(super) fn registers(context: Context<'_>, mut registers: Registers) -> CheckResult {
    let mut builder = ResultBuilder::new("isolation");
    builder.count("transactions", registers.txns.len());
    let (stopped, count) = (builder.clone(), registers.txns.len());
    let history = context.history;
    let open = !history.is_start_known() && !registers.sessions_only;
    let first = if open { registers.assume_first() } else { Vec::new() };
    let judged = check_registers(context, &registers, builder);
    let mut result = judged.unwrap_or_else(|stop| unfinished(context, stopped, count, stop));
    if let Some((key, value)) = first.first().filter(|_| result.verdict.is_valid()) {
        let key = &registers.txns.keys[*key as usize];
        result.verdict = not_observed(format!(
            "the initial value of {key}: {value} was read, and no transaction wrote it; if {key} held it at the beginning, set \
             it with --initial {}",
            argument(*value)
        ));
    }
    result
}

fn check_registers(
    context: Context<'_>,
    registers: &Registers,
    mut builder: ResultBuilder,
) -> Result<CheckResult, Stop> {
    let budget = context.budget;
    let mut versions = registers::Versions::new(registers, budget)?;
    if versions.ambiguous.is_some() || registers.first.is_some() {
        let what = match versions.ambiguous {
            Some((key, value)) => {
                let key = &registers.txns.keys[key as usize];
                format!("which transaction wrote {value} to {key}, since several did")
            }
            None => "which version was read, since the first value was written again".to_owned(),
        };
        return Ok(order::only_real_time(context, registers, builder, what));
    }
    // In the text formats by session, the transactions that wrote the initial values are missing.
    if registers.sessions_only {
        let known = versions.wrong.len();
        versions.wrong.retain(|wrong| !matches!(wrong, VersionAnomaly::Unwritten { failed: None, .. }));
        builder.count("reads_of_unknown_writes", known - versions.wrong.len());
    }
    let weak = Weakest::of(registers, &versions, &[], budget)?;
    // Add the version order that causal consistency demands, first without and then with process order.
    let (lone, together) =
        (weak.lone(registers, &versions, budget)?, weak.together(registers, &versions, budget)?);
    let ids: Vec<OpId> = registers.txns.all().map(|txn| registers.txns.id(txn)).collect();
    let reason = |from, to, why| dependencies::register_reason(&together, from, to, why);
    let explain = Explainer { context, keys: &registers.txns.keys, ids: &ids, reason: &reason, lists: false };
    let mut findings = Findings::new(builder, !registers.sessions_only);
    findings.anomalies = weak.anomalies(&explain);
    findings.anomalies.extend(explain.all_wrong(&versions.wrong));
    findings.complete = weak.complete();
    findings.graph(&explain, registers, &versions, Complete::All)?;
    if lone.learnt(&versions) {
        findings.learnt(&explain, registers, (&versions, &lone), Complete::All)?;
    }
    if together.learnt(&lone) {
        findings.learnt(&explain, registers, (&lone, &together), Complete::WithSessions)?;
    }
    let asked = findings.requested_model(context);
    if !findings.violates(asked) && !findings.is_proved(asked) {
        order::find(&mut findings, &explain, registers, &together);
    }
    Ok(findings.conclude(context))
}

/// Returns the result of a check whose budget ran out. Partial results are not used.
fn unfinished(context: Context<'_>, builder: ResultBuilder, of: usize, stop: Stop) -> CheckResult {
    let reached = Progress { part: String::new(), done: 0, of: of as u64 };
    builder.end("nothing", Verdict::unknown(context.budget.why(stop, reached)))
}

impl Findings {
    fn new(builder: ResultBuilder, real_time: bool) -> Findings {
        let (anomalies, complete, doubts, known) = Default::default();
        Findings { builder, anomalies, complete, doubts, real_time, known }
    }

    /// Returns the requested level.
    fn requested_model(&self, context: Context<'_>) -> &'static str {
        let strongest = if self.real_time { STRONGEST } else { STRONGEST_OF_SESSIONS };
        context.options.model.unwrap_or(strongest)
    }

    fn violates(&self, level: &str) -> bool {
        self.anomalies.iter().any(|anomaly| rules_out(anomaly.kind, level))
    }

    /// Returns whether a level is proven to hold.
    fn is_proved(&self, level: &str) -> bool {
        self.complete.iter().any(|complete| implies(complete, level) && !self.violates(complete))
    }

    /// Adds the cycles of transactions on registers.
    fn graph(
        &mut self,
        explain: &Explainer<'_>,
        registers: &Registers,
        versions: &registers::Versions,
        complete: Complete,
    ) -> Result<(), Stop> {
        let budget = explain.context.budget;
        let graph = dependencies::of_registers(registers, versions, budget)?;
        let cycles = self.cycles(&graph, complete, versions.in_order(), budget)?;
        self.known.extend(cycles.iter().cloned());
        self.anomalies.extend(cycles.iter().map(|cycle| explain.cycle(cycle)));
        Ok(())
    }

    /// Adds the anomalies that appear with the version order that causal consistency demands. They rule out only levels
    /// that imply causal consistency, and only levels with sessions if that version order depends on sessions.
    fn learnt(
        &mut self,
        explain: &Explainer<'_>,
        registers: &Registers,
        (before, after): (&registers::Versions, &registers::Versions),
        complete: Complete,
    ) -> Result<(), Stop> {
        let budget = explain.context.budget;
        let sessions = matches!(complete, Complete::WithSessions);
        let circular = if sessions { Kind::NotSerializableProcess } else { Kind::NotSerializable };
        let more = after.wrong.get(before.wrong.len()..).unwrap_or_default();
        let more = explain.all_wrong(more).into_iter();
        self.anomalies.extend(more.map(|anomaly| Anomaly { kind: circular, ..anomaly }));
        let graph = dependencies::of_registers(registers, after, budget)?;
        let mut cycles = self.cycles(&graph, complete, after.in_order(), budget)?;
        cycles.retain(|cycle| !self.known.contains(cycle));
        self.known.extend(cycles.iter().cloned());
        for mut cycle in cycles {
            cycle.shape = cycle.shape.max(Shape::GNonadjacent);
            cycle.order = cycle.order.max(if sessions { Order::Process } else { Order::Data });
            self.anomalies.push(explain.cycle(&cycle));
        }
        Ok(())
    }

    /// Finds the cycles of a graph. If the version order is fully known (`in_order`), their absence proves the levels
    /// of `complete`.
    fn cycles(
        &mut self,
        graph: &Graph,
        complete: Complete,
        in_order: bool,
        budget: &Budget,
    ) -> Result<Vec<Cycle>, Stop> {
        let found = cycles(graph, budget)?;
        self.builder.count("edges", graph.edges());
        self.builder.count("cycles", found.components);
        if found.cut_short {
            self.builder.count("g_single_cut_short", 1);
            let what = "whether some cycle has only one anti-dependency: the search for one was cut short";
            self.doubts.push(Why::NotObserved { what: what.to_owned() });
        }
        let levels = complete.levels().filter(|_| in_order);
        let levels = levels.filter(|level| self.real_time || implies(STRONGEST_OF_SESSIONS, level));
        // If the search for G-single was cut short, a G-single may have been reported as G-nonadjacent.
        self.complete.extend(levels.filter(|level| !found.cut_short || *level != "consistent-view"));
        Ok(found.cycles)
    }

    fn conclude(mut self, context: Context<'_>) -> CheckResult {
        let asked = self.requested_model(context);
        self.builder.levels = Some(levels::levels(self.anomalies.iter().map(|anomaly| anomaly.kind)));
        let proved = self.is_proved(asked);
        self.anomalies.retain(|anomaly| asked == STRONGEST || rules_out(anomaly.kind, asked));
        let verdict = if !self.anomalies.is_empty() {
            Verdict::Anomaly(self.anomalies)
        } else if proved {
            Verdict::Valid
        } else if self.doubts.is_empty() {
            let what =
                format!("whether {asked} holds: nothing breaks it, and nothing that implies it was shown");
            not_observed(what)
        } else {
            Verdict::Unknown(self.doubts)
        };
        self.builder.end("dependency graph", verdict)
    }
}

/// The levels that hold if the graph of all dependencies has no cycle that rules them out.
#[derive(Clone, Copy)]
enum Complete {
    All,
    /// Only the levels that respect process order.
    WithSessions,
}

impl Complete {
    fn levels(self) -> impl Iterator<Item = &'static str> {
        let without = [
            "read-uncommitted",
            "read-committed",
            "consistent-view",
            "snapshot-isolation",
            "repeatable-read",
            "serializable",
        ];
        let with = [
            "strong-session-read-uncommitted",
            "strong-session-read-committed",
            "strong-session-snapshot-isolation",
            STRONGEST_OF_SESSIONS,
            "strong-read-uncommitted",
            "strong-read-committed",
            "strong-snapshot-isolation",
            STRONGEST,
        ];
        let without = without.into_iter().filter(move |_| matches!(self, Complete::All));
        without.chain(with)
    }
}

/// A weak level and the result of its check.
struct LevelFinding {
    level: WeakLevel,
    judged: LevelResult,
}

impl LevelFinding {
    fn broken(&self) -> bool {
        !self.judged.cycle.is_empty()
    }
}

/// The weakest level that does not hold, otherwise the strongest one checked; with and without sessions. `None` if even
/// the order of reads and sessions has a cycle, which the dependency graph shows as well.
struct Weakest {
    sessions: Option<LevelFinding>,
    lone: Option<LevelFinding>,
}

impl Weakest {
    /// `known` has pairs of transactions whose writes follow each other.
    fn of(
        registers: &Registers,
        versions: &registers::Versions,
        known: &[(Txn, Txn)],
        budget: &Budget,
    ) -> Result<Weakest, Stop> {
        let strongest =
            if registers.txns.len() <= APART_MAX { WeakLevel::Causal } else { WeakLevel::ReadAtomic };
        let ordered = |mut sessions: Sessions| {
            sessions.known = known.to_vec();
            sessions
        };
        Ok(Weakest {
            sessions: weakest(&ordered(Sessions::of(registers, versions)), WeakLevel::Causal, budget)?,
            lone: weakest(&ordered(Sessions::apart(registers, versions)), strongest, budget)?,
        })
    }

    /// Adds the version order that causal consistency demands without sessions, if it holds.
    fn lone(
        &self,
        registers: &Registers,
        versions: &registers::Versions,
        budget: &Budget,
    ) -> Result<registers::Versions, Stop> {
        let mut versions = versions.clone();
        if let Some(found) = self.lone.as_ref().filter(|found| !found.broken()) {
            versions.learn(registers, &found.judged.demands, budget)?;
        }
        Ok(versions)
    }

    /// Like [`Weakest::lone`], and adds the order that is demanded with sessions.
    fn together(
        &self,
        registers: &Registers,
        versions: &registers::Versions,
        budget: &Budget,
    ) -> Result<registers::Versions, Stop> {
        let mut versions = self.lone(registers, versions, budget)?;
        if let Some(found) = self.sessions.as_ref().filter(|found| !found.broken()) {
            versions.learn(registers, &found.judged.demands, budget)?;
        }
        Ok(versions)
    }

    fn anomalies(&self, explain: &Explainer<'_>) -> Vec<Anomaly> {
        let lone = self.lone.as_ref().filter(|found| found.broken());
        let sessions = self.sessions.as_ref().filter(|found| found.broken());
        // A violation that is proven without sessions needs no second proof.
        let sessions = sessions.filter(|found| lone.is_none_or(|lone| found.level < lone.level));
        let of = |found: &LevelFinding, processes| explain.weak(found.level, processes, &found.judged);
        sessions.map(|found| of(found, true)).into_iter().chain(lone.map(|found| of(found, false))).collect()
    }

    /// Returns the weak levels that hold.
    fn complete(&self) -> Vec<&'static str> {
        let names = |level, session: bool| match (level, session) {
            (WeakLevel::ReadCommitted, false) => "monotonic-atomic-view",
            (WeakLevel::ReadCommitted, true) => "strong-session-monotonic-atomic-view",
            (WeakLevel::ReadAtomic, false) => "read-atomic",
            (WeakLevel::ReadAtomic, true) => "strong-session-read-atomic",
            (WeakLevel::Causal, false) => "causal",
            (WeakLevel::Causal, true) => "strong-session-causal",
        };
        let hold = |found: &Option<LevelFinding>, session| {
            let levels = [WeakLevel::ReadCommitted, WeakLevel::ReadAtomic, WeakLevel::Causal];
            let found = found.as_ref();
            let holds = levels.into_iter().filter(|level| {
                found.is_some_and(|found| *level < found.level || *level == found.level && !found.broken())
            });
            holds.map(|level| names(level, session)).collect::<Vec<_>>()
        };
        [hold(&self.sessions, true), hold(&self.lone, false)].concat()
    }
}

fn weakest(sessions: &Sessions, strongest: WeakLevel, budget: &Budget) -> Result<Option<LevelFinding>, Stop> {
    let mut last = None;
    for level in [WeakLevel::ReadCommitted, WeakLevel::ReadAtomic, WeakLevel::Causal] {
        if level > strongest {
            break;
        }
        let judged = sessions.judge(level, budget)?;
        if judged.demands.is_empty() && !judged.cycle.is_empty() {
            return Ok(None);
        }
        let found = last.insert(LevelFinding { level, judged });
        if found.broken() {
            break;
        }
    }
    Ok(last)
}
