//! Describes isolation anomalies in words, each with its witness.

use std::sync::Arc;

use super::super::context::{Context, REPORTED_MAX};
use crate::history::{OpId, Operation};
use crate::isolation::VersionAnomaly;
use crate::isolation::cycles::{Cycle, Order, Shape};
use crate::isolation::dependencies::Reason;
use crate::isolation::graph::{Mask, PR, RT, RW, WR, WW};
use crate::isolation::txns::{Key, Txn};
use crate::isolation::weak::{LevelResult, RequiredOrder, WeakLevel};
use crate::render::{Dependency, Edge, answer, excerpt, listed, who};
use crate::verdict::{Anomaly, AnomalyKind};
use crate::witness::{when, witness};

/// A cycle with at most so many transactions is shown as it was found.
const SHORT_CYCLE: usize = 4;

pub(super) fn kind(cycle: &Cycle) -> AnomalyKind {
    match (cycle.order, cycle.shape) {
        _ if is_long_fork(cycle) => AnomalyKind::LongFork,
        (Order::Data, Shape::G0) => AnomalyKind::G0,
        (Order::Data, Shape::G1c) => AnomalyKind::G1c,
        (Order::Data, Shape::GSingle) => AnomalyKind::GSingle,
        (Order::Data, Shape::GNonadjacent) => AnomalyKind::GNonadjacent,
        (Order::Data, Shape::G2Item) => AnomalyKind::G2Item,
        (Order::Process, Shape::G0) => AnomalyKind::G0Process,
        (Order::Process, Shape::G1c) => AnomalyKind::G1cProcess,
        (Order::Process, Shape::GSingle) => AnomalyKind::GSingleProcess,
        (Order::Process, Shape::GNonadjacent) => AnomalyKind::GNonadjacentProcess,
        (Order::Process, Shape::G2Item) => AnomalyKind::G2ItemProcess,
        (Order::Realtime, Shape::G0) => AnomalyKind::G0Realtime,
        (Order::Realtime, Shape::G1c) => AnomalyKind::G1cRealtime,
        (Order::Realtime, Shape::GSingle) => AnomalyKind::GSingleRealtime,
        (Order::Realtime, Shape::GNonadjacent) => AnomalyKind::GNonadjacentRealtime,
        (Order::Realtime, Shape::G2Item) => AnomalyKind::G2ItemRealtime,
    }
}

#[derive(Clone, Copy)]
pub(super) struct Explainer<'a> {
    pub(super) context: Context<'a>,
    pub(super) keys: &'a [Arc<str>],
    pub(super) ids: &'a [OpId],
    pub(super) reason: &'a dyn Fn(Txn, Txn, Mask) -> Option<Reason>,
    /// Whether the keys hold lists, not registers.
    pub(super) lists: bool,
}

impl Explainer<'_> {
    /// Describes the anomalies of versions. Only the earliest of each kind are reported, so that a frequent kind does not hide
    /// another.
    pub(super) fn all_wrong(&self, wrong: &[VersionAnomaly]) -> Vec<Anomaly> {
        let mut wrong: Vec<&VersionAnomaly> = wrong.iter().collect();
        wrong.sort_by_key(|wrong| (wrong.kind(), wrong.latest()));
        let kinds = wrong.chunk_by(|one, other| one.kind() == other.kind());
        kinds.flat_map(|same| same.iter().take(REPORTED_MAX)).map(|wrong| self.wrong(wrong)).collect()
    }

    pub(super) fn by(&self, id: OpId) -> String {
        self.context.mention(id)
    }

    fn wrong(&self, wrong: &VersionAnomaly) -> Anomaly {
        let (sentence, ids) = self.sentence(wrong);
        let kind = match wrong.kind() {
            AnomalyKind::PhantomElement if !self.lists => AnomalyKind::PhantomValue,
            kind => kind,
        };
        self.context.anomaly(kind, sentence, &ids)
    }

    fn sentence(&self, wrong: &VersionAnomaly) -> (String, Vec<OpId>) {
        let name = |key: &Key| &self.keys[*key as usize];
        let by = |id: &OpId| self.by(*id);
        match wrong {
            VersionAnomaly::Internal { txn, key, expected, found } => {
                let had = if self.lists { "which had to end with" } else { "where it had to find" };
                let text = format!(
                    "a transaction contradicts itself: {} read {} in {}, {had} {}",
                    by(txn),
                    self.held(found),
                    name(key),
                    self.held(expected)
                );
                (text, vec![*txn])
            }
            VersionAnomaly::Duplicate { reader, key, element } => {
                let key = name(key);
                let text = format!("{element} was appended to {key} once, but {} read it twice", by(reader));
                (text, vec![*reader])
            }
            VersionAnomaly::Unwritten { reader, key, value, failed: Some(failed) } => {
                let text = format!(
                    "a failed operation took effect: {} read {value} in {}, which only {} wrote, and that {}",
                    by(reader),
                    name(key),
                    by(failed),
                    answer(self.context.operation(*failed))
                );
                (text, vec![*failed, *reader])
            }
            VersionAnomaly::Unwritten { reader, key, value, failed: None } => {
                let text = format!(
                    "phantom value: {} read {value} in {}, and no transaction ever wrote that",
                    by(reader),
                    name(key)
                );
                (text, vec![*reader])
            }
            VersionAnomaly::Intermediate { reader, key, value, writer } => {
                let text = format!(
                    "intermediate read: {} read {} up to {value}, in the middle of what {} wrote",
                    by(reader),
                    name(key),
                    by(writer)
                );
                (text, vec![*writer, *reader])
            }
            VersionAnomaly::FutureRead { txn, key, value } => {
                let wrote = if self.lists { "appended" } else { "wrote" };
                let text =
                    format!("future read: {} read {value} in {} before it {wrote} that", by(txn), name(key));
                (text, vec![*txn])
            }
            VersionAnomaly::DirtyUpdate { failed, dirty, writer, key, element } => {
                let text = format!(
                    "a failed operation took effect: in {} the {element} of {} stands after the {dirty} \
                     of {}, which failed",
                    name(key),
                    by(writer),
                    by(failed)
                );
                (text, vec![*failed, *writer])
            }
            VersionAnomaly::OtherRevision { reader, key, value, rev, writer, known } => {
                let text = format!(
                    "wrong revision: {} read {value} in {} as of revision {rev}, and {} wrote it at {known}",
                    by(reader),
                    name(key),
                    by(writer)
                );
                (text, vec![*writer, *reader])
            }
            VersionAnomaly::LostUpdate { key, one, other } => {
                let text = format!(
                    "lost update: {} and {} both wrote over the same version of {}",
                    by(one),
                    by(other),
                    name(key)
                );
                (text, vec![*one, *other])
            }
            VersionAnomaly::IncompatibleOrder { key, one, other } => {
                let same = one.1.iter().zip(&other.1).take_while(|(one, other)| one == other).count();
                let next = |list: &[i64]| list.get(same).map_or("nothing".to_owned(), i64::to_string);
                let text = format!(
                    "two reads of list {} disagree after {same} elements: {} has {} next, {} has {}",
                    name(key),
                    self.by(one.0),
                    next(&one.1),
                    self.by(other.0),
                    next(&other.1)
                );
                (text, vec![one.0, other.0])
            }
            VersionAnomaly::CyclicVersions { key, values, txns } => {
                let values: Vec<String> = values
                    .iter()
                    .map(|value| value.map_or("absent".to_owned(), |value| value.to_string()))
                    .collect();
                let text = format!(
                    "cyclic versions: of {} each of {} must come before the next, in a circle",
                    name(key),
                    values.join(", ")
                );
                (text, txns.clone())
            }
            VersionAnomaly::OwnOrder { writer, key, before, element, reader } => {
                let text = format!(
                    "appends out of order: {} read {element} in {} without the \
                     {before} that {} had appended first before it",
                    by(reader),
                    name(key),
                    by(writer)
                );
                (text, vec![*writer, *reader])
            }
            VersionAnomaly::Lost { writer, key, element, reader } => {
                let text = format!(
                    "lost write: {} appended {element} to list {}, but no read has it; the first to miss it was {}",
                    by(writer),
                    name(key),
                    by(reader)
                );
                (text, vec![*writer, *reader])
            }
        }
    }

    /// Formats the content of a list or a register.
    fn held(&self, values: &[i64]) -> String {
        match (self.lists, values) {
            (false, []) => "nothing".to_owned(),
            (false, [value]) => value.to_string(),
            _ => excerpt(values, values.len()),
        }
    }

    /// Describes two transactions of which neither can be first. `kind` tells whether that depends on process order.
    pub(super) fn not_serial(&self, key: Key, one: Txn, other: Txn, kind: AnomalyKind) -> Anomaly {
        let ids = [self.ids[one as usize], self.ids[other as usize]];
        let order = match kind {
            AnomalyKind::NotSerializableProcess => ", in the order of each process",
            AnomalyKind::NotLinearizable => " with linearizable keys",
            _ => "",
        };
        let sentence = format!(
            "not serializable{order}: of {} and {}, which both used {}, neither can be \
             first, whatever the order of all others",
            self.by(ids[0]),
            self.by(ids[1]),
            self.keys[key as usize]
        );
        self.context.anomaly(kind, sentence, &ids)
    }

    /// Describes the transactions that were under way where no serial order continues. The first one returned first.
    pub(super) fn dead_end(&self, under_way: &[Txn]) -> Anomaly {
        let ids: Vec<OpId> = under_way.iter().map(|txn| self.ids[*txn as usize]).collect();
        let sentence = format!(
            "no order of the transactions that keeps real time explains all reads: the longest one ends before {}",
            self.by(ids[0])
        );
        let witness = witness(self.context.history, &ids, &ids[..1], Vec::new());
        Anomaly { kind: AnomalyKind::NotSerializableRealtime, sentence, witness }
    }

    /// Describes a cycle in the demands of a weak level; `processes` tells whether process order is part of it.
    pub(super) fn weak(&self, level: WeakLevel, processes: bool, judged: &LevelResult) -> Anomaly {
        let process = |txn: Txn| self.operation(txn).map(|operation| operation.process);
        let own = |(demand, _): &(RequiredOrder, Vec<Txn>)| process(demand.before) == process(demand.reader);
        let stale = processes && level == WeakLevel::ReadAtomic && judged.known.iter().all(own);
        let kind = match (level, processes) {
            (WeakLevel::ReadCommitted, false) => AnomalyKind::NonMonotonicRead,
            (WeakLevel::ReadCommitted, true) => AnomalyKind::NonMonotonicReadProcess,
            (WeakLevel::ReadAtomic, false) => AnomalyKind::FracturedRead,
            (WeakLevel::ReadAtomic, true) if stale => AnomalyKind::StaleReadProcess,
            (WeakLevel::ReadAtomic, true) => AnomalyKind::FracturedReadProcess,
            (WeakLevel::Causal, false) => AnomalyKind::CausalViolation,
            (WeakLevel::Causal, true) => AnomalyKind::CausalViolationProcess,
        };
        let finding = match level {
            WeakLevel::ReadCommitted => "non-monotonic read",
            WeakLevel::ReadAtomic if stale => "a process missed its own write",
            WeakLevel::ReadAtomic => "fractured read",
            WeakLevel::Causal => "causality violation",
        };
        let because = judged.cycle.iter().enumerate().flat_map(|(at, (before, why))| {
            self.weak_step(judged, *before, *why, judged.cycle[(at + 1) % judged.cycle.len()].0)
        });
        let because: Vec<String> = because.collect();
        let known = judged.known.iter().flat_map(|(_, way)| way);
        let txns = judged.cycle.iter().map(|(txn, _)| txn).chain(known);
        let mut ids: Vec<OpId> =
            txns.filter_map(|txn| self.operation(*txn)).map(|operation| operation.id).collect();
        ids.sort();
        ids.dedup();
        let history = self.context.history;
        let sentence = match judged.known.as_slice() {
            [(demand, _)] => {
                let reader = self.context.operation(self.ids[demand.reader as usize]);
                let (reads, missed) = (self.reads_of(demand), self.text(demand.before));
                let (who, when) = (who(reader), when(history, reader));
                format!(
                    "{finding}: {} of {who} {reads}, and so missed what {missed} had written there{when}",
                    reader.id
                )
            }
            _ => {
                let last = ids.iter().max_by_key(|id| self.context.operation(**id).ended().map(|at| at.i));
                let when = last.map(|id| when(history, self.context.operation(*id))).unwrap_or_default();
                let names: Vec<String> = ids.iter().map(ToString::to_string).collect();
                format!("{finding}: the reads put {} in a cycle{when}", listed(&names))
            }
        };
        Anomaly { kind, sentence, witness: witness(history, &ids, &ids, because) }
    }

    /// Returns the operation of a transaction; `None` for the one that wrote the initial values.
    fn operation(&self, txn: Txn) -> Option<&Operation> {
        self.ids.get(txn as usize).map(|id| self.context.operation(*id))
    }

    fn text(&self, txn: Txn) -> String {
        self.operation(txn).map_or("the beginning".to_owned(), |operation| operation.id.to_string())
    }

    /// Describes the value that the reader of a demand found instead of the one that it missed.
    fn reads_of(&self, demand: &RequiredOrder) -> String {
        let key = &self.keys[demand.key as usize];
        match self.operation(demand.after) {
            Some(after) => format!("read {key} as {} had left it", after.id),
            None => format!("found nothing in {key}"),
        }
    }

    /// Explains why one transaction precedes another.
    fn weak_step(&self, judged: &LevelResult, before: Txn, why: Mask, after: Txn) -> Vec<String> {
        let (one, other) = (self.text(before), self.text(after));
        let missed = judged.known.iter().find(|(demand, _)| (demand.before, demand.after) == (before, after));
        match (why, missed) {
            (WW, Some((demand, way))) => {
                let follows = way.windows(2).map(|pair| {
                    let (first, then) = (self.text(pair[0]), self.text(pair[1]));
                    let process = |txn: Txn| self.operation(txn).map(|operation| operation.process);
                    if process(pair[0]) == process(pair[1]) {
                        format!("{then} came after {first} in the same process")
                    } else {
                        format!("{then} read what {first} wrote")
                    }
                });
                let missed = format!(
                    "{} {}, which {one} had written, too",
                    self.text(demand.reader),
                    self.reads_of(demand)
                );
                follows.chain([missed]).collect()
            }
            (WW, None) => vec![format!("{other} wrote a key after {one} did")],
            // The initial transaction precedes all others, which needs no explanation.
            _ if self.operation(before).is_none() => Vec::new(),
            (PR, _) => vec![format!("{other} came after {one} in the same process")],
            _ => vec![format!("{other} read what {one} wrote")],
        }
    }

    pub(super) fn cycle(&self, cycle: &Cycle) -> Anomaly {
        let (edges, reasons) = shortened(cycle, self);
        let ids: Vec<OpId> = edges.iter().map(|(txn, _)| self.ids[*txn as usize]).collect();
        let mut because = Vec::new();
        for (at, (from, why)) in edges.iter().enumerate() {
            let to = edges[(at + 1) % edges.len()].0;
            let reason = reasons[at];
            let (before, after) = (self.ids[*from as usize], self.ids[to as usize]);
            let dependency = match *why {
                WW => Dependency::WriteWrite,
                WR => Dependency::WriteRead,
                PR => Dependency::Process,
                RT => Dependency::RealTime,
                _ => Dependency::ReadWrite,
            };
            let key =
                reason.filter(|_| !matches!(*why, PR | RT)).map(|reason| &*self.keys[reason.key as usize]);
            because.push(
                Edge { from: before, to: after, dependency, key }
                    .because(&self.why(reason, *why, before, after)),
            );
        }
        because.push(format!("so {} comes before itself", ids[0]));
        let names: Vec<String> =
            ids.iter().map(|id| format!("{id} of {}", who(self.context.operation(*id)))).collect();
        let last = ids.iter().max_by_key(|id| self.context.operation(**id).ended().map(|at| at.i));
        let when = last.map(|id| when(self.context.history, self.context.operation(*id)));
        let kind = kind(cycle);
        let named = name(cycle.order, &edges, &reasons).unwrap_or(if kind == AnomalyKind::LongFork {
            "long fork"
        } else {
            "dependency cycle"
        });
        let why = |at: usize| self.why(reasons[at], edges[at].1, ids[at], ids[(at + 1) % ids.len()]);
        let when = when.unwrap_or_default();
        let sentence = match names.as_slice() {
            [one, other] => format!("{named} between {one} and {other}{when}: {}; but {}", why(0), why(1)),
            names => format!("{named}: each of {} had to come before the next{when}", listed(names)),
        };
        Anomaly { kind, sentence, witness: witness(self.context.history, &ids, &ids, because) }
    }

    fn why(&self, reason: Option<Reason>, why: Mask, before: OpId, after: OpId) -> String {
        match why {
            RT => return format!("{before} had returned before {after} began"),
            PR => return format!("one process did {before} and then {after}"),
            _ => {}
        }
        let Some(Reason { key, before: seen, after: next }) = reason else {
            return "by the order of versions".to_owned();
        };
        let key = &self.keys[key as usize];
        // A bare number would read like a value.
        let key = if key.parse::<i64>().is_ok() { format!("key {key}") } else { key.to_string() };
        let seen = seen.map(|value| value.to_string());
        let read =
            seen.clone().unwrap_or_else(|| if self.lists { "no element" } else { "nothing" }.to_owned());
        let wrote = match (next, self.lists) {
            (Some(next), _) => next.to_string(),
            (None, true) => "an element that no read has".to_owned(),
            (None, false) => "a value that no read found".to_owned(),
        };
        match (why, self.lists, seen) {
            (WW, true, Some(seen)) => format!("in {key}, {after} appended {wrote} after {before}'s {seen}"),
            (WW, false, Some(seen)) => format!("in {key}, {after} wrote {wrote} over {before}'s {seen}"),
            (WR, ..) => format!("{after} read {before}'s {read} in {key}"),
            (RW, true, Some(seen)) => {
                format!("{before} read {key} up to {seen}, and {after} appended {wrote} after that")
            }
            (RW, true, None) => format!("{before} found {key} empty, and {after} appended {wrote} to it"),
            (RW, false, _) => format!("{before} read {read} in {key}, and {after} wrote {wrote} over that"),
            _ => "by the order of versions".to_owned(),
        }
    }
}

/// Returns the edges of a cycle with their reasons. In a long cycle, successive edges of a transitive order become one edge,
/// since the transactions between them prove nothing.
fn shortened(cycle: &Cycle, explain: &Explainer<'_>) -> (Vec<(Txn, Mask)>, Vec<Option<Reason>>) {
    let edges = &cycle.edges;
    let with_reason = |(at, edge): (usize, &(Txn, Mask))| {
        (*edge, (explain.reason)(edge.0, edges[(at + 1) % edges.len()].0, edge.1))
    };
    let mut steps: Vec<_> = edges.iter().enumerate().map(with_reason).collect();
    let join = |first: &mut ((Txn, Mask), Option<Reason>), next: &((Txn, Mask), Option<Reason>)| match (
        first.0.1,
        next.0.1,
        &mut first.1,
        next.1,
    ) {
        (PR, PR, ..) | (RT, RT, ..) => true,
        (WW, WW, Some(reason), Some(next)) if explain.lists && reason.key == next.key => {
            reason.after = next.after;
            true
        }
        _ => false,
    };
    // The cycle must begin between two runs of such edges.
    let start = (0..steps.len()).find(|at| {
        let mut before = steps[(at + steps.len() - 1) % steps.len()];
        !join(&mut before, &steps[*at])
    });
    if let Some(start) = start
        && steps.len() > SHORT_CYCLE
    {
        steps.rotate_left(start);
        steps.dedup_by(|next, first| join(first, next));
    }
    steps.into_iter().unzip()
}

/// Returns whether readers saw writes in different orders: each missed one write only after it had read another.
fn is_long_fork(cycle: &Cycle) -> bool {
    let whys: Vec<Mask> = cycle.edges.iter().map(|(_, why)| *why).collect();
    let before = |at: usize| whys[(at + whys.len() - 1) % whys.len()];
    cycle.order == Order::Data
        && cycle.shape == Shape::GNonadjacent
        && (0..whys.len()).all(|at| whys[at] != RW || before(at) == WR)
}

/// Returns the common name of a cycle, if it has one.
fn name(order: Order, edges: &[(Txn, Mask)], reasons: &[Option<Reason>]) -> Option<&'static str> {
    let whys: Vec<Mask> = edges.iter().map(|(_, why)| *why).collect();
    let key = |at: usize| reasons[at].map(|reason| reason.key);
    match (order, whys.as_slice()) {
        (Order::Data, [RW, RW]) if key(0) != key(1) => Some("write skew"),
        (Order::Data, [RW, RW]) => Some("lost update"),
        (Order::Data, [RW, WR] | [WR, RW]) => Some("read skew"),
        (Order::Data, [RW, WW] | [WW, RW]) if key(0) == key(1) => Some("lost update"),
        (Order::Process, [RW, PR] | [PR, RW]) => Some("stale read within a process"),
        (Order::Realtime, [RW, RT] | [RT, RW]) => Some("stale read"),
        _ => None,
    }
}
