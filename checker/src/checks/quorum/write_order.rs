//! The order of the writes to one register. A store may choose it against real time, as logical clocks do, but all nodes must
//! choose the same. Each guarantee demands that some versions precede others, so an order exists unless the demands form a cycle.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::budget::{Budget, Stop};
use crate::checks::context::{Context, call_of, exchange};
use crate::history::event::ProcessId;
use crate::history::{OpId, Operation};
use crate::quorum_levels::{Guarantee, QuorumLevel};
use crate::render::{invocation, who};
use crate::verdict::{Anomaly, AnomalyKind};
use crate::witness::when;

const BISECTION_TIME: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Version {
    Initial,
    Written(OpId),
}

/// An operation, with the version that it wrote or read.
#[derive(Clone, Copy)]
struct VersionedOp {
    id: OpId,
    version: Version,
}

/// The reason for a demand. Of those in a cycle, the last variant names the anomaly.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    FinalRead,
    WroteThenWrote,
    ReadThenWrote,
    WroteThenRead,
    ReadThenRead,
}

/// The version of `first` must be older than that of `then`.
#[derive(Clone, Copy)]
struct Demand {
    first: VersionedOp,
    then: VersionedOp,
    reason: Reason,
}

#[derive(Default)]
struct RegisterSession {
    last_write: Option<VersionedOp>,
    last_read: Option<VersionedOp>,
    reads_since_write: Vec<VersionedOp>,
}

/// The demands, by their older version.
#[derive(Default)]
struct Demands(BTreeMap<Version, Vec<Demand>>);

/// Takes the operations in the order of their invocation.
pub(super) struct WriteOrder<'a> {
    context: Context<'a>,
    level: &'a QuorumLevel,
    sessions: FxHashMap<ProcessId, RegisterSession>,
    /// With the position of the answer.
    acknowledged: Vec<(VersionedOp, u64)>,
    /// The last final read of each version.
    finals: BTreeMap<Version, OpId>,
    demands: Demands,
}

impl<'a> WriteOrder<'a> {
    pub(super) fn new(context: Context<'a>, level: &'a QuorumLevel) -> WriteOrder<'a> {
        let (sessions, acknowledged, finals, demands) = Default::default();
        WriteOrder { context, level, sessions, acknowledged, finals, demands }
    }

    pub(super) fn read(&mut self, operation: &Operation, version: Version) {
        let read = VersionedOp { id: operation.id, version };
        let session = self.sessions.entry(operation.process).or_default();
        if self.level.has(Guarantee::ReadYourWrites) {
            self.demands.add(session.last_write, read, Reason::WroteThenRead);
        }
        if self.level.has(Guarantee::MonotonicReads) {
            self.demands.add(session.last_read.replace(read), read, Reason::ReadThenRead);
        }
        if self.level.has(Guarantee::WritesFollowReads) {
            session.reads_since_write.push(read);
        }
        if self.context.history.is_final(operation) {
            self.finals.insert(version, read.id);
        }
    }

    /// The writes of a process keep their order at every level. Otherwise a store could ignore all writes but the first.
    pub(super) fn write(&mut self, operation: &Operation) {
        let write = VersionedOp { id: operation.id, version: Version::Written(operation.id) };
        let session = self.sessions.entry(operation.process).or_default();
        self.demands.add(session.last_write.replace(write), write, Reason::WroteThenWrote);
        self.demands.add(session.reads_since_write.drain(..), write, Reason::ReadThenWrote);
        self.acknowledged.extend(operation.returned().map(|at| (write, at.i)));
    }

    /// Adds an anomaly if no order meets the demands.
    pub(super) fn report(mut self, key: &str, anomalies: &mut Vec<Anomaly>) -> Result<(), Stop> {
        let context = self.context;
        for (version, id) in self.finals {
            context.budget.go_on()?;
            let before = self.acknowledged.iter().filter(|(_, at)| *at < context.operation(id).invoked.i);
            self.demands.add(before.map(|(write, _)| *write), VersionedOp { id, version }, Reason::FinalRead);
        }
        let mut cycle = self.demands.first_contradiction(context.budget).unwrap_or_default();
        cycle.dedup_by(|next, demand| demand.absorb(context, next));
        let Some(main) = cycle.iter().max_by_key(|demand| (demand.reason, demand.then.id)) else {
            return Ok(());
        };
        let (kind, finding) = match main.reason {
            Reason::FinalRead if cycle.len() == 1 => (AnomalyKind::StaleRead, "lost write"),
            Reason::FinalRead => (AnomalyKind::Divergence, "nodes do not converge"),
            Reason::WroteThenWrote => (AnomalyKind::CausalViolationProcess, "writes out of order"),
            Reason::ReadThenWrote => (AnomalyKind::CausalViolationProcess, "write before its cause"),
            Reason::WroteThenRead => (AnomalyKind::StaleReadProcess, "own write missed"),
            Reason::ReadThenRead => (AnomalyKind::StaleReadProcess, "read went back"),
        };
        let steps = Vec::from_iter(cycle.iter().map(|demand| demand.describe(context))).join("; ");
        let rule = if cycle.len() > 1 { ". No order of the writes explains all of this" } else { "" };
        let when = when(context.history, context.operation(main.then.id));
        let mut ids = Vec::new();
        for access in cycle.iter().flat_map(|demand| [demand.first, demand.then]) {
            ids.push(access.id);
            if let Version::Written(write) = access.version {
                ids.push(write);
            }
        }
        context.report(anomalies, kind, format!("{finding} in key {key}{when}: {steps}{rule}"), &ids);
        Ok(())
    }
}

impl Demands {
    fn add(&mut self, earlier: impl IntoIterator<Item = VersionedOp>, then: VersionedOp, reason: Reason) {
        for first in earlier.into_iter().filter(|first| first.version != then.version) {
            self.0.entry(first.version).or_default().push(Demand { first, then, reason });
        }
    }

    fn after(&self, version: Version) -> std::slice::Iter<'_, Demand> {
        self.0.get(&version).map(|demands| demands.iter()).unwrap_or_default()
    }

    /// Returns the contradiction whose last operation is the earliest. It bisects the history, as far as the budget allows.
    fn first_contradiction(&self, budget: &Budget) -> Option<Vec<Demand>> {
        let last = |cycle: &[Demand]| cycle.iter().map(|demand| demand.then.id.0).max().unwrap_or(0);
        let mut cycle = self.contradiction()?;
        let budget = budget.part(BISECTION_TIME);
        let mut from = 0;
        while from < last(&cycle) && budget.go_on().is_ok() {
            let until = OpId(from + (last(&cycle) - from) / 2);
            let early = |(version, demands): (&Version, &Vec<Demand>)| {
                (*version, demands.iter().copied().filter(|demand| demand.then.id <= until).collect())
            };
            match Demands(self.0.iter().map(early).collect()).contradiction() {
                Some(earlier) => cycle = earlier,
                None => from = until.0 + 1,
            }
        }
        Some(cycle)
    }

    /// Returns a demand that a write precedes the initial state, or else the shortest cycle through some version.
    fn contradiction(&self) -> Option<Vec<Demand>> {
        if let Some(demand) = self.0.values().flatten().find(|demand| demand.then.version == Version::Initial)
        {
            return Some(vec![*demand]);
        }
        let start = self.version_in_cycle()?;
        let mut reached_by: FxHashMap<Version, Demand> = FxHashMap::default();
        let mut queue = VecDeque::from([start]);
        while !reached_by.contains_key(&start) {
            for demand in self.after(queue.pop_front()?) {
                reached_by.entry(demand.then.version).or_insert_with(|| {
                    queue.push_back(demand.then.version);
                    *demand
                });
            }
        }
        let previous =
            |demand: &Demand| (demand.first.version != start).then(|| reached_by[&demand.first.version]);
        let mut cycle = Vec::from_iter(std::iter::successors(Some(reached_by[&start]), previous));
        cycle.reverse();
        Some(cycle)
    }

    /// Searches depth first, without recursion, since a path may have all writes.
    fn version_in_cycle(&self) -> Option<Version> {
        let mut entered = FxHashSet::default();
        let mut left = FxHashSet::default();
        for root in self.0.keys() {
            let mut path = Vec::from_iter(entered.insert(*root).then(|| (*root, self.after(*root))));
            while let Some((version, demands)) = path.last_mut() {
                match demands.next().map(|demand| demand.then.version) {
                    Some(next) if entered.insert(next) => path.push((next, self.after(next))),
                    Some(next) if left.contains(&next) => {}
                    Some(next) => return Some(next),
                    None => {
                        left.insert(*version);
                        path.pop();
                    }
                }
            }
        }
        None
    }
}

impl Demand {
    /// Joins two steps among the reads, or among the writes, of one process. Returns whether that was possible.
    fn absorb(&mut self, context: Context<'_>, next: &Demand) -> bool {
        let continues = self.reason == next.reason
            && matches!(self.reason, Reason::WroteThenWrote | Reason::ReadThenRead)
            && context.operation(self.then.id).process == context.operation(next.first.id).process
            && self.then.id <= next.first.id
            && self.first.version != next.then.version;
        if continues {
            self.then = next.then;
        }
        continues
    }

    fn describe(&self, context: Context<'_>) -> String {
        let [first, then] = [self.first, self.then].map(|access| context.operation(access.id));
        let [older, newer] = [self.first, self.then].map(|access| match access.version {
            Version::Initial => "the initial state".to_owned(),
            Version::Written(id) => format!("`{}`", invocation(context.operation(id))),
        });
        let process = who(then);
        match self.reason {
            Reason::FinalRead => format!("the final {} after {}", exchange(then), call_of(first)),
            Reason::WroteThenWrote => format!("{process} sent {older} and then {newer}"),
            Reason::ReadThenWrote => format!("{process} saw {older} and then sent {newer}"),
            Reason::WroteThenRead => format!("{process} sent {older} and then saw {newer}"),
            Reason::ReadThenRead => format!("{process} saw {older} and then {newer}"),
        }
    }
}
