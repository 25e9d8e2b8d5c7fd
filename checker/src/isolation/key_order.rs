//! The order that linearizable keys add to a serial order.
//!
//! A write is *settled* once its transaction, or one that read it, has returned. Each transaction that begins later and
//! uses the key must follow the writer. Two readers of one version stay unordered: a store that orders transactions by
//! the timestamps of different clocks may swap them.

use super::cycles::shortest_cycle;
use super::graph::{Builder, Graph, Mask, RT, RW, WR, WW};
use super::lists::{self, NOBODY};
use super::registers::{self, Registers};
use super::txns::{Lists, Txn, Txns, number};
use crate::budget::{Budget, Stop};

/// A transaction that wrote or read a version of a key.
#[derive(Clone, Copy)]
struct Use {
    txn: Txn,
    /// [`NOBODY`] for the initial version.
    writer: Txn,
    invoked: u64,
    returned: u64,
}

impl Use {
    fn new<S>(txns: &Txns<S>, txn: Txn, writer: Txn) -> Use {
        Use { txn, writer, invoked: txns.span(txn).invoked, returned: txns.span(txn).returned }
    }
}

/// The uses of each key, in the order of their invocations.
pub(crate) struct KeyOrder(Vec<Vec<Use>>);

impl KeyOrder {
    pub(crate) fn of_lists(lists: &Lists, versions: &lists::Versions) -> KeyOrder {
        let uses = |key| {
            let list = versions.list(lists, key);
            let writers = list.writers.iter().chain(list.unseen).filter(|writer| **writer != NOBODY);
            let last_writer = |len: u32| list.writers[..len as usize].last().copied().unwrap_or(NOBODY);
            let reads =
                list.reads.iter().map(|read| Use::new(&lists.txns, read.txn, last_writer(read.before)));
            writers.map(|writer| Use::new(&lists.txns, *writer, *writer)).chain(reads).collect()
        };
        KeyOrder::sorted((0..number(lists.txns.keys.len())).map(uses).collect())
    }

    pub(crate) fn of_registers(registers: &Registers, versions: &registers::Versions) -> KeyOrder {
        let mut keys = vec![Vec::new(); registers.txns.keys.len()];
        for version in &versions.versions {
            let users =
                version.writer.iter().chain(&version.readers).filter(|txn| versions.happened[**txn as usize]);
            let writer = version.writer.unwrap_or(NOBODY);
            keys[version.key as usize].extend(users.map(|txn| Use::new(&registers.txns, *txn, writer)));
        }
        KeyOrder::sorted(keys)
    }

    fn sorted(mut keys: Vec<Vec<Use>>) -> KeyOrder {
        keys.iter_mut().for_each(|uses| uses.sort_by_key(|used| (used.invoked, used.txn)));
        KeyOrder(keys)
    }

    /// Returns the transactions of each key.
    pub(crate) fn users(&self) -> impl Iterator<Item = impl Iterator<Item = Txn>> {
        self.0.iter().map(|uses| uses.chunk_by(|one, next| one.txn == next.txn).map(|same| same[0].txn))
    }

    /// Returns a short cycle of this order and the data dependencies of `graph`; empty if there is none.
    pub(crate) fn cycle(&self, graph: &Graph, budget: &Budget) -> Result<Vec<(Txn, Mask)>, Stop> {
        let mut pace = budget.pace();
        let mut builder = Builder::with_data_of(graph);
        for uses in &self.0 {
            builder.timeline(&settled(uses), uses.iter().map(|used| (used.invoked, used.txn)), &mut pace)?;
        }
        let cycle = shortest_cycle(&builder.build(budget)?, WW | WR | RW | RT, budget)?;
        let mut edges = Vec::new();
        for (&(from, why), &(to, _)) in cycle.iter().zip(cycle.iter().cycle().skip(1)) {
            pace.steps(self.0.len())?;
            match (why == RT).then(|| self.settled_by(from, to)).flatten() {
                Some(reader) if reader != from => edges.extend([(from, WR), (reader, RT)]),
                _ => edges.push((from, why)),
            }
        }
        Ok(edges)
    }

    /// Returns a transaction whose return puts `writer` before `later`; if possible the writer itself.
    fn settled_by(&self, writer: Txn, later: Txn) -> Option<Txn> {
        let earlier = self.0.iter().filter_map(|uses| {
            let invoked = uses.iter().find(|used| used.txn == later)?.invoked;
            Some(uses.iter().filter(move |used| used.writer == writer && used.returned < invoked))
        });
        earlier.flatten().map(|used| used.txn).min_by_key(|txn| *txn != writer)
    }

    /// Returns pairs of transactions whose transitive closure is the order, which must have no cycle. The highest
    /// first transaction comes first, since the closure is cheapest to build from the end.
    pub(crate) fn pairs<S>(&self, txns: &Txns<S>, budget: &Budget) -> Result<Vec<(Txn, Txn)>, Stop> {
        let mut pace = budget.pace();
        let mut pairs = Vec::new();
        for uses in &self.0 {
            let mut settled = settled(uses).into_iter().peekable();
            // The settled writes that precede no other settled write.
            let mut latest: Vec<(u64, Txn)> = Vec::new();
            for used in uses {
                while let Some((at, writer)) = settled.next_if(|(at, _)| *at < used.invoked) {
                    latest.retain(|(at, _)| *at >= txns.span(writer).invoked);
                    latest.push((at, writer));
                }
                pace.steps(1 + latest.len())?;
                if pairs.len() > budget.states_max() {
                    return Err(Stop::States);
                }
                pairs.extend(latest.iter().map(|(_, writer)| (*writer, used.txn)));
            }
        }
        pairs.sort_by_key(|(before, after)| (std::cmp::Reverse(*before), *after));
        Ok(pairs)
    }
}

/// Returns the writers of a key, sorted by the position at which their writes were settled.
fn settled(uses: &[Use]) -> Vec<(u64, Txn)> {
    let written = uses.iter().filter(|used| used.writer != NOBODY);
    let mut ends: Vec<(u64, Txn)> = written.map(|used| (used.returned, used.writer)).collect();
    ends.sort_by_key(|(at, writer)| (*writer, *at));
    ends.dedup_by_key(|(_, writer)| *writer);
    ends.sort();
    ends
}
