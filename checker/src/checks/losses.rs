//! How much a store lost, and how much of a loss unanswered requests would hide.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::agreement;
use super::context::{Context, not_observed};
use crate::gap::Gap;
use crate::history::Operation;
use crate::history::accesses::{Access, accesses, elements};
use crate::isolation::levels::{STRONGEST, implies};
use crate::verdict::{CheckResult, LOST, PERHAPS_LATE};
use crate::workloads::Spec;

/// Share of the acknowledged writes, in percent, from which excuses leave too little for a verdict.
const EXCUSED_PERCENT_MAX: u128 = 90;

/// A store that is behind may still show a younger write. A run gives missing data the same time.
const LAG_MAX_NS: u64 = 10_000_000_000;

/// Numbers of writes. For counters they are amounts.
#[derive(Clone, Debug, Default)]
pub(super) struct Losses {
    pub(super) acknowledged: u64,
    /// Writes that no node has any more.
    pub(super) lost: u64,
    /// See [`PERHAPS_LATE`].
    pub(super) perhaps_late: u64,
    /// By node, the writes that it lacks, but that another node has or may have.
    pub(super) lacking: BTreeMap<String, u64>,
    /// Writes that may be lost too, but for which a request without an answer is another explanation.
    pub(super) excused: u64,
    /// When the first and the last of the lost or lacking writes were acknowledged, in ns.
    pub(super) span_ns: Option<(u64, u64)>,
}

/// An acknowledged write that a final read lacks.
pub(super) struct Missing<'a> {
    pub(super) write: &'a Operation,
    /// The final reads that lack it, one for each node.
    pub(super) reads: Vec<&'a Operation>,
    /// Whether another final read shows it.
    pub(super) is_elsewhere: bool,
    /// Whether the final reads show a later addition to the same object, which a store that is only behind would not.
    pub(super) is_overtaken: bool,
}

/// Whether a read came so soon after a write that a store which is behind would not show it yet.
pub(super) fn is_recent(write: &Operation, read: &Operation) -> bool {
    write.returned().is_some_and(|at| read.invoked.t.saturating_sub(at.t) < LAG_MAX_NS)
}

/// The number of the first event after the last fault. No fault can have erased a write that began later.
pub(super) fn calm_from(context: Context<'_>) -> u64 {
    context.history.faults().iter().map(|fault| fault.end.map_or(u64::MAX, |end| end.i)).max().unwrap_or(0)
}

/// The nodes that have served a request, and so may hold a write.
pub(super) struct Holders<'a>(BTreeSet<&'a str>);

impl<'a> Holders<'a> {
    pub(super) fn of(context: Context<'a>) -> Holders<'a> {
        let served = context.history.operations().iter().filter(|operation| operation.is_ok());
        Holders(served.filter_map(|operation| operation.node.as_deref()).collect())
    }

    /// A read that names no node speaks for the whole store.
    pub(super) fn are_asked_by(&self, reads: &[&Operation]) -> bool {
        self.0.iter().all(|node| reads.iter().any(|read| read.node.as_deref().is_none_or(|own| own == *node)))
    }
}

impl Losses {
    /// Counts each write as lost, as perhaps late, or for the nodes that lack it.
    pub(super) fn add_missing(&mut self, context: Context<'_>, missing: &[Missing<'_>]) {
        if missing.is_empty() {
            return;
        }
        let may_come = |one: &Missing<'_>| {
            !one.is_elsewhere && !one.is_overtaken && one.reads.iter().all(|read| is_recent(one.write, read))
        };
        let calm_from = calm_from(context);
        let is_behind = missing.iter().any(|one| one.write.invoked.i >= calm_from && may_come(one));
        let holders = Holders::of(context);
        for one in missing {
            if is_behind && may_come(one) {
                self.perhaps_late += 1;
                continue;
            }
            self.date(one.write);
            if one.is_elsewhere || !holders.are_asked_by(&one.reads) {
                one.reads.iter().for_each(|read| self.add_lacking(read, 1));
            } else {
                self.lost += 1;
            }
        }
    }

    /// Counts writes for the node that answered `read`.
    pub(super) fn add_lacking(&mut self, read: &Operation, count: u64) {
        if count > 0 {
            let node = read.node.clone().unwrap_or_else(|| format!("the node of process {}", read.process));
            let sum = self.lacking.entry(node).or_default();
            *sum = sum.saturating_add(count);
        }
    }

    /// Widens the span by a lost write.
    pub(super) fn date(&mut self, write: &Operation) {
        let Some(at) = write.returned() else { return };
        let (first, last) = self.span_ns.unwrap_or((at.t, at.t));
        self.span_ns = Some((first.min(at.t), last.max(at.t)));
    }

    /// Adds the numbers to a result. It is not valid if nearly everything is excused.
    pub(super) fn add_to(self, mut result: CheckResult) -> CheckResult {
        let Losses { acknowledged, lost, perhaps_late, lacking, excused, span_ns } = self;
        result.counts.extend([("acknowledged", acknowledged), (LOST, lost), ("excused", excused)]);
        result.counts.extend((perhaps_late > 0).then_some((PERHAPS_LATE, perhaps_late)));
        result.lacking = lacking;
        // Some histories have no times.
        if let Some((first, last)) = span_ns.filter(|(_, last)| *last > 0) {
            result.counts.extend([("lost from ms", first / 1_000_000), ("lost until ms", last / 1_000_000)]);
        }
        let is_excused =
            excused > 0 && u128::from(excused) * 100 >= u128::from(acknowledged) * EXCUSED_PERCENT_MAX;
        if is_excused {
            let what =
                "whether writes were kept: unanswered requests would excuse the loss of nearly all of them";
            result.verdict = result.verdict.merge(not_observed(what));
        }
        result
    }
}

/// One register, list, set or log.
#[derive(Default)]
struct Collection<'a> {
    /// The writes that did not fail, with their values.
    writes: Vec<(i64, &'a Operation)>,
    /// The values in its final reads, sorted; `None` if it has no such read.
    found: Option<Vec<i64>>,
    /// The same for each node, with the last of these reads.
    found_by_node: BTreeMap<Option<&'a str>, (&'a Operation, Vec<i64>)>,
    /// For a register: the values that operations have read or written.
    uses: Vec<(i64, &'a Operation)>,
}

impl<'a> Collection<'a> {
    /// Returns for each node the first operation that shows that the node had one of the final values.
    fn first_uses(&self, found: &[i64]) -> BTreeMap<Option<&'a str>, &'a Operation> {
        let uses = self
            .uses
            .iter()
            .filter(|(value, operation)| operation.is_ok() && found.binary_search(value).is_ok());
        // The latest comes first.
        uses.map(|(_, operation)| (operation.node.as_deref(), *operation)).collect()
    }
}

/// The state of an object in some of its final reads.
struct View<'a> {
    found: &'a [i64],
    null: i64,
    /// The values that were read may have replaced every write that began before this event.
    replaced_until: Option<u64>,
}

impl<'a> View<'a> {
    fn new(found: &'a [i64], null: i64, overwriting: &[(i64, &Operation)]) -> View<'a> {
        let view = View { found, null, replaced_until: None };
        let shown = overwriting.iter().filter(|(value, _)| view.shows(*value));
        View {
            replaced_until: shown.map(|(_, write)| write.returned().map_or(u64::MAX, |at| at.i)).max(),
            ..view
        }
    }

    /// An absent register shows a deletion, which is a write of null.
    fn shows(&self, value: i64) -> bool {
        self.found.binary_search(&value).is_ok() || (self.found.is_empty() && value == self.null)
    }

    fn lacks(&self, value: i64, write: &Operation) -> bool {
        !self.shows(value) && Some(write.invoked.i) > self.replaced_until
    }
}

/// Counts the acknowledged writes that no final read shows, for the result that found an anomaly. Levels without real
/// time allow a read of the empty store, so there a missing write is no anomaly, but it rules out `valid`.
pub(super) fn count(context: Context<'_>, results: &mut [CheckResult]) {
    let overwrites = match context.history.spec() {
        Spec::Register | Spec::Txn | Spec::RwRegister => true,
        Spec::Append | Spec::Set | Spec::Kafka => false,
        _ => return,
    };
    let is_weak = context.options.model.is_some_and(|level| level != STRONGEST) && has_final_reads(context);
    let broken = results.iter().position(|result| !result.verdict.anomalies().is_empty());
    let Some(result) = broken.or(is_weak.then_some(0)).and_then(|at| results.get_mut(at)) else { return };
    let mut losses = Losses::default();
    let mut missing = Vec::new();
    let mut first_key = None;
    // Nodes can keep these levels without talking to each other, so they cannot order their writes by real time.
    let is_always_available =
        context.options.model.is_some_and(|level| implies("strong-session-causal", level));
    let mut unordered = 0;
    let null = context.history.codes().number(&Value::Null);
    for (key, object) in objects(context, overwrites && is_always_available) {
        let Collection { writes, found: Some(found), .. } = &object else { continue };
        let overwriting = if overwrites { &writes[..] } else { &[] };
        let all = View::new(found, null, overwriting);
        let of_nodes = object.found_by_node.values();
        let views: Vec<_> =
            of_nodes.map(|(read, found)| (*read, View::new(found, null, overwriting))).collect();
        let added = writes.iter().filter(|(value, _)| !overwrites && all.shows(*value));
        let last_shown = added.map(|(_, write)| write.invoked).max();
        let first_uses = object.first_uses(found);
        for &(value, write) in writes.iter().filter(|(_, write)| write.is_ok()) {
            losses.acknowledged += 1;
            let is_elsewhere = !all.lacks(value, write);
            let first_use = first_uses.get(&write.node.as_deref());
            let knew_winner = first_use.is_some_and(|first| {
                first.id == write.id || first.returned().is_some_and(|at| at.i < write.invoked.i)
            });
            if is_always_available && all.replaced_until.is_some() && !knew_winner {
                unordered += usize::from(!is_elsewhere);
                continue;
            }
            let lacking = views.iter().filter(|(read, view)| {
                !is_elsewhere || write.returned() < Some(read.invoked) && view.lacks(value, write)
            });
            let reads: Vec<_> = lacking.map(|(read, _)| *read).collect();
            if !is_elsewhere {
                first_key.get_or_insert_with(|| key.clone());
            }
            if !reads.is_empty() {
                missing.push(Missing {
                    write,
                    reads,
                    is_elsewhere,
                    is_overtaken: write.returned() < last_shown,
                });
            }
        }
    }
    let unseen = missing.iter().filter(|one| !one.is_elsewhere).count();
    if losses.acknowledged > 0 && (broken.is_some() || unseen > 0) {
        losses.add_missing(context, &missing);
        *result = losses.add_to(result.clone());
    }
    Gap::UNORDERED_WRITES.add_to(result, unordered);
    if is_weak && context.history.spec().has_levels() && !context.history.may_diverge() {
        result.verdict = result.verdict.clone().merge(agreement::of_final_transactions(context));
    }
    if let Some(key) = first_key {
        result.verdict = result.verdict.clone().merge(not_observed(format!(
            "whether writes were kept: the final reads lack {unseen} of them, such as one of key {key}. This level allows old reads; \
             if the store's reads are current, the writes are lost, and --level {STRONGEST} shows one"
        )));
    }
}

pub(super) fn has_final_reads(context: Context<'_>) -> bool {
    context.history.operations().iter().rev().any(|operation| context.history.is_final(operation))
}

/// Returns the objects by key. If the history marks no final reads, the last read of each object is its final one,
/// and writes that ended after it began are left out.
fn objects(context: Context<'_>, keeps_uses: bool) -> BTreeMap<String, Collection<'_>> {
    let history = context.history;
    let has_finals = has_final_reads(context);
    let number = |value: &Value| history.codes().number(value);
    let mut objects: BTreeMap<String, Collection<'_>> = BTreeMap::new();
    let mut read_at: BTreeMap<String, u64> = BTreeMap::new();
    for operation in history.operations().iter().rev().filter(|operation| !operation.is_fail()) {
        for (key, access) in accesses(operation) {
            let object = objects.entry(key.clone()).or_default();
            if keeps_uses {
                let (Access::Write(value) | Access::Read(value)) = &access;
                object.uses.push((number(value), operation));
            }
            match access {
                Access::Write(value) => object.writes.push((number(&value), operation)),
                Access::Read(found) => {
                    if history.is_final(operation) || !has_finals && object.found.is_none() {
                        let values: Vec<i64> = elements(&found).iter().map(number).collect();
                        object.found.get_or_insert_default().extend(&values);
                        let of_node = object.found_by_node.entry(operation.node.as_deref());
                        of_node.or_insert((operation, Vec::new())).1.extend(values);
                        read_at.entry(key).or_insert(operation.invoked.i);
                    }
                }
            }
        }
    }
    for (key, object) in &mut objects {
        object.found.iter_mut().for_each(|found| found.sort_unstable());
        object.found_by_node.values_mut().for_each(|(_, found)| found.sort_unstable());
        let Some(found) = &object.found else { continue };
        let is_earlier = |write: &Operation| write.returned().is_none_or(|at| at.i < read_at[key]);
        object.writes.retain(|(value, write)| is_earlier(write) || found.binary_search(value).is_ok());
    }
    objects
}
