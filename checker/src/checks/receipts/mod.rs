//! Finds the acknowledged writes without a *receipt*: a later answer that would differ had the write been lost.
//!
//! The receipt of an element of a queue is its delivery. That of another write is the last final read of its object, or else
//! the last read, if that began after the last fault and cannot lag or shows the value. A write that a later one has replaced
//! needs none.
//!
//! A run reads everything back through every node. Nothing makes another recorder do that, so its file must show it.

mod objects;

use std::borrow::Cow;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashSet;

use super::context::{Context, not_observed};
use super::eventual;
use crate::gap::Gap;
use crate::history::event::CLOCK_SESSIONS;
use crate::history::{History, Json, OpId, Operation, accesses};
use crate::isolation::levels::STRONGEST;
use crate::verdict::CheckResult;
use crate::workloads::Spec;
use objects::{Deliveries, LastReads, Object};
pub(super) use objects::{keys, values};

/// A history of transactions with so few writes is an example of a level of isolation, and no test of what a store keeps.
const EXAMPLE_WRITES_MAX: usize = 16;

/// Reads whose meaning the checks cannot tell from the history alone.
#[derive(Default)]
pub(crate) struct OddReads {
    /// Failed reads whose error says that the key is absent. The caller tests that claim.
    pub(crate) absences: BTreeSet<OpId>,
    /// Reads that stand for all keys, in order of invocation.
    pub(crate) scans: Vec<OpId>,
    /// Whether the history must show that its writes were read back. The reads after its last write then count as that attempt.
    pub(crate) are_due: bool,
    /// Failed reads whose error may hide a lost object, wherever they stand.
    pub(crate) suspects: BTreeSet<OpId>,
}

#[derive(Default)]
pub(super) struct Receipts<'a> {
    /// Number of acknowledged writes. A transaction counts once for each key.
    pub(super) writes: usize,
    /// The number of those without a receipt, by key.
    pub(super) missing: BTreeMap<Cow<'a, str>, usize>,
    /// The first write whose receipt was due, and why it has none.
    doubt: Option<(OpId, Doubt)>,
    /// Whether most writes must have a receipt.
    needs_most: bool,
}

enum Doubt {
    /// A later drain cannot tell the elements that this one took from those that were lost.
    OpenDrain(OpId),
    Unanswered(OpId),
    Scan(OpId),
    LastReadFailed(OpId),
    LastReadIsScan(OpId),
    Unrepeated(OpId),
    NoFinalRead(String),
    AfterFinalRead(OpId),
}

impl Doubt {
    fn sentence(&self) -> String {
        match self {
            Doubt::OpenDrain(drain) => format!(
                "the drain {drain} has no answer, and not all elements came out; record each take as a call of its own, \
                 or the drain as `fail` if it took nothing"
            ),
            Doubt::Unanswered(read) => {
                format!("the final read {read} has no answer; repeat it as a final read until it succeeds")
            }
            Doubt::Scan(read) => {
                format!("the final read {read} has no key; record one final read for each key")
            }
            Doubt::LastReadFailed(read) => {
                format!("the last read {read} has failed; repeat each last read until it succeeds")
            }
            Doubt::LastReadIsScan(read) => {
                format!("the last read {read} is a scan of several keys; record one read for each key")
            }
            Doubt::Unrepeated(read) => format!(
                "the final read {read} has no answer, and its client may be the only one to ask its node; let that client repeat it until \
                 it succeeds"
            ),
            Doubt::AfterFinalRead(write) => {
                format!(
                    "no final read follows the write {write}, and other reads may lag; stop writing before the final reads"
                )
            }
            Doubt::NoFinalRead(key) if key.is_empty() => {
                "no final read follows them; read again after the last write".to_owned()
            }
            Doubt::NoFinalRead(key) => format!("key {key} has no final read; read each key at the end"),
        }
    }
}

/// Makes the first result `unknown` if a receipt was due and is missing. Other missing receipts are counted.
pub(super) fn judge<'a>(
    context: Context<'a>,
    receipts: impl FnOnce() -> Receipts<'a>,
    results: &mut [CheckResult],
) {
    let Some(result) = results.first_mut().filter(|result| result.verdict.is_valid()) else { return };
    let Receipts { writes, missing, doubt, needs_most } = receipts();
    if let Some((_, doubt)) = doubt {
        result.verdict = not_observed(format!("whether writes were kept: {}", doubt.sentence()));
    } else if !missing.is_empty() && is_counted(context.history) {
        let unread: usize = missing.values().sum();
        Gap::UNREAD_WRITES.add_to(result, unread);
        result.counts.insert(Gap::ALL_WRITES, writes as u64);
        let is_example = context.history.spec().has_levels() && writes <= EXAMPLE_WRITES_MAX;
        if needs_most && !is_example && 2 * unread > writes {
            result.verdict = not_observed(
                "whether writes were kept: most of them were not read back; read every key after the last write and the last fault",
            );
        }
    }
}

impl<'a> Receipts<'a> {
    pub(super) fn of(context: Context<'a>, odd: &OddReads) -> Receipts<'a> {
        let history = context.history;
        let spec = history.spec();
        let is_eventual = matches!(spec, Spec::GSet | Spec::GCounter) && context.options.model.is_none();
        let unmarked = if is_eventual { eventual::deciding_reads(history) } else { BTreeSet::new() };
        let objects = objects::objects(history, &unmarked, &odd.absences);
        let has_finals =
            |Object { reads, .. }: &Object<'_>| reads.answered_final.or(reads.unanswered_final).is_some();
        let is_set_or_counter = spec.is_counter() || matches!(spec, Spec::Set | Spec::GSet | Spec::Members);
        let needs_finals = is_eventual || is_set_or_counter && objects.values().any(has_finals);
        // The check of a bank compares its last read as a final one.
        let is_weak = |level| ![STRONGEST, "read-after-write"].contains(&level) && spec != Spec::Bank;
        let may_lag = is_eventual || context.options.model.is_some_and(is_weak);
        let mut scans = odd.scans.iter().map(|id| history.operation(*id));
        let scan = scans.rfind(|scan| history.is_final(scan) || scan.f == "drain");
        let drains = history.operations().iter().filter(|call| call.f == "drain" && call.is_info());
        let open_drains: BTreeMap<_, _> = drains.map(|drain| (&drain.key, drain.id)).collect();
        let mut deliveries = Deliveries::of(history);
        let is_queue = spec.is_queue() || spec == Spec::Stack;
        let healed = healed(history);
        let is_late = |read: &&Operation| Some(read.invoked.i) > healed || history.is_final(read);

        let last_write =
            objects.values().filter_map(|object| object.writes.last()).map(|write| write.invoked).max();
        let is_closing = |read: &&Operation| odd.are_due && Some(read.invoked) > last_write;
        let closing_scan = odd.scans.last().map(|id| history.operation(*id)).filter(is_closing);

        let mut receipts = Receipts { needs_most: odd.are_due, ..Receipts::default() };
        for (key, object) in &objects {
            let changing = || object.writes.iter().copied().filter(|write| changes(spec, write));
            let overwrite = changing().rfind(|write| replaces(spec, write));
            let lagging =
                if may_lag && object.reads.answered_final.is_none() { object.reads.ordinary } else { None };
            let shown = lagging.map(|read| FxHashSet::from_iter(values(history, read, key, true)));
            let shows = |write, shown: &FxHashSet<i64>| {
                !spec.is_counter()
                    && values(history, write, key, false).last().is_some_and(|last| shown.contains(last))
            };
            // A read that overlaps a write is its receipt if it shows the value.
            let last_read = object.reads.answered_final.or(object.reads.ordinary);
            let last_read = last_read.filter(|read| !is_queue && is_late(read));
            let last_found: LazyCell<FxHashSet<i64>, _> = LazyCell::new(|| {
                // The answer to an append may lack its offset, so any offset of a log can show its element.
                let of_offsets = object.reads_of_parts().filter(|read| spec == Spec::Log && is_late(read));
                last_read
                    .into_iter()
                    .chain(of_offsets)
                    .flat_map(|read| values(history, read, key, true))
                    .collect()
            });
            let mut missing = 0;
            for &write in &object.writes {
                let is_change = changes(spec, write);
                receipts.writes += usize::from(is_change);
                if is_queue && deliveries.take(history, write) {
                    continue;
                }
                let reads = object.covering(history, write);
                let unanswered = reads.missing_for(write).or(object.reads.missing_for(write));
                let scan = LastReads { unanswered_final: scan, ..reads }.missing_for(write);
                let drain = open_drains.get(&write.key).copied().map(Doubt::OpenDrain);
                receipts.note(write, drain.or(unanswered.map(Doubt::Unanswered)).or(scan.map(Doubt::Scan)));

                let needs_receipt = is_change && !overwrite.is_some_and(|later| follows(later, write));
                if needs_receipt && odd.are_due {
                    let failed =
                        reads.failed.filter(|read| is_closing(read) || odd.suspects.contains(&read.id));
                    let failed = failed.and_then(|read| reads.without_answer(read, write));
                    let scan = closing_scan.and_then(|scan| reads.without_answer(scan, write));
                    let unrepeated = object.unrepeated.values().find(|read| follows(read, write));
                    receipts.note(write, failed.map(Doubt::LastReadFailed));
                    receipts.note(write, scan.map(Doubt::LastReadIsScan));
                    receipts.note(write, unrepeated.map(|read| Doubt::Unrepeated(read.id)));
                }
                let has_receipt = || {
                    let read = reads.answered_final.or(reads.ordinary).filter(is_late);
                    read.is_some_and(|read| !is_queue && follows(read, write))
                        && shown.as_ref().is_none_or(|shown| shows(write, shown))
                };
                let is_seen = || {
                    last_read.is_some_and(|read| read.returned() > Some(write.invoked))
                        && shows(write, &last_found)
                };
                missing += usize::from(needs_receipt && !has_receipt() && !is_seen());
            }
            let is_read = |write| object.reads.answered_final.is_some_and(|read| follows(read, write));
            if needs_finals
                && !changing().any(is_read)
                && let Some(first) = changing().next()
            {
                receipts.note(first, Some(Doubt::NoFinalRead(key.to_string())));
            }
            if odd.are_due && is_eventual {
                let late = unshown_after_marks(history, key, object);
                late.into_iter()
                    .for_each(|write| receipts.note(write, Some(Doubt::AfterFinalRead(write.id))));
            }
            receipts.missing.extend((missing > 0).then(|| (key.clone(), missing)));
        }
        receipts
    }

    fn note(&mut self, write: &Operation, doubt: Option<Doubt>) {
        if let Some(doubt) = doubt
            && self.doubt.as_ref().is_none_or(|(first, _)| write.id < *first)
        {
            self.doubt = Some((write.id, doubt));
        }
    }
}

/// Returns the first write to an eventually consistent object that its marked reads do not follow, and that no last read shows.
fn unshown_after_marks<'a>(history: &History, key: &str, object: &Object<'a>) -> Option<&'a Operation> {
    let spec = history.spec();
    let marked = object.reads.answered_final.filter(|read| history.is_final(read))?;
    let last_reads = [marked].into_iter().chain(object.reads.ordinary).filter(|read| read.f == "read");
    let shown: FxHashSet<i64> = last_reads.flat_map(|read| values(history, read, key, true)).collect();
    let is_shown = |write| {
        !spec.is_counter() && values(history, write, key, false).iter().all(|value| shown.contains(value))
    };
    object
        .writes
        .iter()
        .copied()
        .find(|write| changes(spec, write) && !follows(marked, write) && !is_shown(write))
}

impl LastReads<'_> {
    /// Returns a read that could have shown the write, unless a final read, or one that is not older, has had that chance.
    fn without_answer(self, read: &Operation, write: &Operation) -> Option<OpId> {
        let not_older = self.ordinary.filter(|other| !follows(read, other));
        let is_replaced = self.answered_final.into_iter().chain(not_older).any(|other| follows(other, write));
        (follows(read, write) && !is_replaced).then_some(read.id)
    }

    /// Returns the unanswered final read, unless the answered one had the same chance to show the write.
    fn missing_for(self, write: &Operation) -> Option<OpId> {
        let read = self.unanswered_final?;
        self.answered_final
            .is_none_or(|other| follows(read, write) && !follows(other, write))
            .then_some(read.id)
    }
}

/// The position at which the last fault ended, or began if it has no end.
pub(super) fn healed(history: &History) -> Option<u64> {
    history.faults().iter().map(|fault| fault.end.unwrap_or(fault.start).i).max()
}

pub(super) fn follows(later: &Operation, write: &Operation) -> bool {
    write.ended().is_some_and(|end| end.i < later.invoked.i)
}

/// Returns whether an acknowledged operation that is no read has changed its object.
fn changes(spec: Spec, write: &Operation) -> bool {
    match write.f.as_str() {
        "cas" | "delete" => !accesses::writes(write).is_empty(),
        "add" if spec.is_counter() => write.value.as_i64() != Some(0),
        "add" | "remove" if spec == Spec::Members => write.answer().and_then(Json::as_bool) != Some(false),
        f => f != "compact",
    }
}

fn replaces(spec: Spec, write: &Operation) -> bool {
    has_registers(spec) || spec == Spec::Strings && write.f != "append"
}

fn has_registers(spec: Spec) -> bool {
    use Spec::*;
    matches!(spec, Register | Txn | RwRegister | MultiRegister | VersionedRegister | EtagRegister)
}

/// Other specs have no writes that stay, or reads that [`keys`] does not know.
fn is_counted(history: &History) -> bool {
    use Spec::*;
    let spec = history.spec();
    let has_collections = matches!(spec, Append | Set | GSet | Members | Stack | Log | Strings | Bank);
    history.header().clock != CLOCK_SESSIONS
        && (has_registers(spec) || has_collections || spec.is_counter() || spec.is_queue())
}
