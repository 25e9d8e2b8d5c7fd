//! Registers with an unknown version order: searches for a serial order that respects real time.
//!
//! Every value is written once, so its readers are known. A transaction can be next if the writers that it read from are
//! done, and so are all other readers of the versions that it overwrites. Whether the rest can follow then depends only on
//! the set of transactions that are done, not on their order (Biswas and Enea, "On the Complexity of Checking
//! Transactional Consistency", OOPSLA 2019). Real time leaves few such sets.

use std::collections::BTreeSet;

use rustc_hash::FxHashSet;

use super::registers::{Registers, Versions};
use super::txns::{Key, Txn, number};
use crate::budget::{Budget, Stop};

/// By how many positions of the history [`has_order_near_real_time`] lets a transaction be late, in each of its tries.
const SLACKS: [u64; 4] = [8, 32, 128, 512];
/// Maximum number of states in a short search, for each transaction.
const STATES_PER_TXN: usize = 32;

#[derive(Clone, Copy)]
enum Use {
    /// It read the version of this writer; `None` for the absent one.
    Read(Option<Txn>),
    /// It wrote a version with so many readers.
    Write(u32),
}

struct OrderSearch<'a> {
    registers: &'a Registers,
    /// Sorted by transaction and key.
    uses: Vec<(Txn, Key, Use)>,
    /// For each transaction, the index of its first use.
    starts: Vec<u32>,
    /// For each key, the number of readers of its current version that are not done.
    readers: Vec<u32>,
    /// The transactions that are not done, by invocation and by return.
    left: BTreeSet<Txn>,
    returns: BTreeSet<(u64, Txn)>,
    /// A hash of the set of transactions that are done.
    hash: u128,
    /// Is added to each return.
    slack: u64,
    /// A further order, sorted from the highest first transaction to the lowest.
    pairs: &'a [(Txn, Txn)],
    /// For each transaction, the number of its predecessors in `pairs` that are not done.
    waits: Vec<u32>,
}

/// Returns `None` if there is an order. Otherwise returns the transactions that were under way where the longest partial
/// order ends; the first of them had to be done by then. The versions must show no anomaly.
///
/// # Errors
/// [`Stop`] if the budget ends before.
pub(crate) fn dead_end(
    registers: &Registers,
    versions: &Versions,
    budget: &Budget,
) -> Result<Option<Vec<Txn>>, Stop> {
    run(OrderSearch::new(registers, versions), budget.states_max(), budget)
}

/// Returns whether a short search finds a serial order that respects real time. `false` proves nothing. The versions must show no
/// anomaly.
pub(crate) fn has_order_in_real_time(registers: &Registers, versions: &Versions, budget: &Budget) -> bool {
    matches!(run(OrderSearch::new(registers, versions), states_of_a_try(registers, budget), budget), Ok(None))
}

fn states_of_a_try(registers: &Registers, budget: &Budget) -> usize {
    budget.states_max().min(STATES_PER_TXN * registers.txns.len())
}

/// Returns whether a short search finds a serial order that keeps `pairs`. It tries only orders that nearly keep real
/// time, as skewed clocks produce them, so `false` proves nothing.
pub(crate) fn has_order_near_real_time(
    registers: &Registers,
    versions: &Versions,
    pairs: &[(Txn, Txn)],
    budget: &Budget,
) -> bool {
    let states_max = states_of_a_try(registers, budget);
    SLACKS.into_iter().take_while(|_| budget.go_on().is_ok()).any(|slack| {
        let mut search = OrderSearch { slack, pairs, ..OrderSearch::new(registers, versions) };
        pairs.iter().for_each(|(_, after)| search.waits[*after as usize] += 1);
        matches!(run(search, states_max, budget), Ok(None))
    })
}

fn run(mut search: OrderSearch<'_>, states_max: usize, budget: &Budget) -> Result<Option<Vec<Txn>>, Stop> {
    let mut pace = budget.pace();
    let mut visited: FxHashSet<u128> = FxHashSet::default();
    // The order so far, and for each of its prefixes the choices that are still to be tried.
    let (mut order, mut choices): (Vec<Txn>, Vec<Vec<Txn>>) = (Vec::new(), vec![search.choices()]);
    let mut deepest = (0, search.under_way());
    while !search.left.is_empty() {
        pace.steps(1 + deepest.1.len())?;
        if let Some(txn) = choices[order.len()].pop() {
            search.toggle(txn, true);
            order.push(txn);
            let is_new = visited.insert(search.hash);
            choices.push(if is_new { search.choices() } else { Vec::new() });
            if visited.len() > states_max {
                return Err(Stop::States);
            }
            continue;
        }
        if order.len() > deepest.0 {
            deepest = (order.len(), search.under_way());
        }
        let Some(last) = order.pop() else { return Ok(Some(deepest.1)) };
        search.toggle(last, false);
        choices.pop();
    }
    Ok(None)
}

impl<'a> OrderSearch<'a> {
    fn new(registers: &'a Registers, versions: &Versions) -> OrderSearch<'a> {
        let mut uses = Vec::new();
        let mut readers = vec![0; registers.txns.keys.len()];
        for version in versions.versions.iter().filter(|version| version.last) {
            uses.extend(
                version.readers.iter().map(|reader| (*reader, version.key, Use::Read(version.writer))),
            );
            match version.writer {
                Some(writer) => uses.push((writer, version.key, Use::Write(number(version.readers.len())))),
                None => readers[version.key as usize] = number(version.readers.len()),
            }
        }
        uses.sort_by_key(|(txn, key, used)| (*txn, *key, matches!(used, Use::Write(_))));
        let start = |txn| number(uses.partition_point(|(user, ..)| *user < txn));
        let starts = (0..=number(registers.txns.len())).map(start).collect();
        // A transaction without a response can be left out if no read shows it.
        let left: BTreeSet<Txn> =
            registers.txns.all().filter(|txn| versions.happened[*txn as usize]).collect();
        let returns = left.iter().map(|txn| (registers.txns.span(*txn).returned, *txn)).collect();
        let waits = vec![0; registers.txns.len()];
        OrderSearch { registers, uses, starts, readers, left, returns, hash: 0, slack: 0, pairs: &[], waits }
    }

    fn range(&self, txn: Txn) -> std::ops::Range<usize> {
        self.starts[txn as usize] as usize..self.starts[txn as usize + 1] as usize
    }

    /// Returns the transactions that began before any other one that is left returned, by their return.
    fn under_way(&self) -> Vec<Txn> {
        let span = |txn: &Txn| self.registers.txns.span(*txn);
        let until = self.returns.first().map_or(0, |(returned, _)| returned.saturating_add(self.slack));
        let mut txns: Vec<Txn> =
            self.left.iter().copied().take_while(|txn| span(txn).invoked <= until).collect();
        txns.sort_by_key(|txn| span(txn).returned);
        txns
    }

    fn may_be_next(&self, txn: Txn) -> bool {
        let mut read = None;
        self.uses[self.range(txn)].iter().all(|(_, key, used)| match used {
            Use::Read(writer) => {
                read = Some(key);
                writer.is_none_or(|writer| !self.left.contains(&writer))
            }
            Use::Write(_) => self.readers[*key as usize] == u32::from(read == Some(key)),
        })
    }

    /// Returns the transactions to try next, the most urgent one last.
    fn choices(&self) -> Vec<Txn> {
        let mut choices = self.under_way();
        choices.retain(|txn| self.waits[*txn as usize] == 0 && self.may_be_next(*txn));
        choices.reverse();
        // A transaction whose writes have no readers hinders no other one.
        let is_harmless = |txn: &&Txn| {
            self.uses[self.range(**txn)].iter().all(|(.., used)| !matches!(used, Use::Write(1..)))
        };
        choices.iter().find(is_harmless).map(|txn| vec![*txn]).unwrap_or(choices)
    }

    /// Marks a transaction as done, or takes that back.
    fn toggle(&mut self, txn: Txn, done: bool) {
        for (_, key, used) in &self.uses[self.range(txn)] {
            let change = if let Use::Write(readers) = used { *readers } else { 1_u32.wrapping_neg() };
            let readers = &mut self.readers[*key as usize];
            *readers = if done { readers.wrapping_add(change) } else { readers.wrapping_sub(change) };
        }
        let from = self.pairs.partition_point(|(before, _)| *before > txn);
        for (_, after) in self.pairs[from..].iter().take_while(|(before, _)| *before == txn) {
            let waits = &mut self.waits[*after as usize];
            *waits = if done { *waits - 1 } else { *waits + 1 };
        }
        let returned = (self.registers.txns.span(txn).returned, txn);
        if done {
            self.left.remove(&txn);
            self.returns.remove(&returned);
        } else {
            self.left.insert(txn);
            self.returns.insert(returned);
        }
        self.hash ^= scattered(txn);
    }
}

/// Returns 128 bits that look random, so that two sets of transactions practically never have the same hash.
fn scattered(txn: Txn) -> u128 {
    // The multiplier of PCG's generator with 128 bits.
    const MULTIPLIER: u128 = 0x2360_ed05_1fc6_5da4_4385_df64_9fcc_f645;
    (0..3).fold(u128::from(txn) + 1, |bits, _| (bits ^ bits >> 64).wrapping_mul(MULTIPLIER))
}
