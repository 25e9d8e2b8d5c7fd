//! Registers with an unknown version order: searches for any order in which the transactions are serializable.
//!
//! Of two writes to a register, one comes first, and its readers come before the other write. That gives two sets of
//! edges, one of which must be part of an acyclic graph (a polygraph: Papadimitriou, "The Serializability of Concurrent
//! Database Updates", JACM 1979). If one set would close a cycle, the other is forced, as in Cobra (Tan et al., OSDI
//! 2020). The remaining pairs are tried up to a budget. The full reachability matrix is kept in memory, so this suits
//! thousands of transactions.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::registers::{Registers, Versions};
use super::txns::{Key, Txn};
use crate::budget::{Budget, Stop};

/// Maximum number of transactions; larger histories are not checked.
pub const TXNS_MAX: usize = 4_000;

const PAIRS_PER_LOOK: usize = 256;

const TRIES_MAX: usize = 200;

/// Maximum number of undecided pairs of writes for which states are tried, because each state has its own list of them.
const OPEN_MAX: usize = 1 << 16;

/// The result of the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Serial {
    /// There is a serial order.
    Yes,
    /// There is none: neither of two transactions that used a key can be first, whatever the other choices are.
    No {
        /// The key.
        key: Key,
        /// One of the transactions.
        one: Txn,
        /// The other transaction.
        other: Txn,
    },
    /// Undecided: there are too many transactions or orders to try, or the budget ran out.
    Unknown(Option<Stop>),
}

/// The last version of a key that a transaction wrote.
#[derive(Clone, Debug)]
struct FinalVersion {
    writer: Txn,
    readers: Vec<Txn>,
}

#[derive(Clone)]
struct Precedence {
    /// For each transaction a bit set of the transactions that it precedes.
    reach: Vec<u64>,
    words: usize,
    /// Pairs of writes whose order is undecided.
    open: Vec<(Key, u32, u32)>,
}

/// Searches for a serial order of all transactions that certainly took effect. In each pair of `order`, the first must
/// precede the second. Process order and real time are otherwise ignored.
pub fn serial(registers: &Registers, versions: &Versions, order: &[(Txn, Txn)], budget: &Budget) -> Serial {
    let txns = registers.txns.len();
    if txns > TXNS_MAX {
        return Serial::Unknown(None);
    }
    let mut keys: BTreeMap<Key, Vec<FinalVersion>> = BTreeMap::new();
    let words = txns.div_ceil(64);
    let mut state = Precedence { reach: vec![0; txns * words], words, open: Vec::new() };
    let happened = |txn: Txn| versions.happened[txn as usize];
    for (before, after) in order {
        let acyclic = state.edge(*before, *after);
        assert!(acyclic, "the given order has no cycle");
    }
    for version in &versions.versions {
        let Some(writer) = version.writer.filter(|writer| happened(*writer)) else { continue };
        for reader in version.readers.iter().filter(|reader| **reader != writer) {
            if !state.edge(writer, *reader) {
                return Serial::No { key: version.key, one: writer, other: *reader };
            }
        }
        if version.last {
            let readers = version.readers.clone();
            keys.entry(version.key).or_default().push(FinalVersion { writer, readers });
        }
    }
    // A transaction that read the absent value precedes all writers of the key.
    for absent in versions.versions.iter().filter(|version| version.writer.is_none()) {
        for written in keys.get(&absent.key).into_iter().flatten() {
            for reader in absent.readers.iter().filter(|reader| **reader != written.writer) {
                if !state.edge(*reader, written.writer) {
                    return Serial::No { key: absent.key, one: *reader, other: written.writer };
                }
            }
        }
    }
    // Try this first: usually no search is needed, and there are many pairs.
    if state.explains(&keys) {
        return Serial::Yes;
    }
    for (key, finals) in &keys {
        let pairs = (0..finals.len()).flat_map(|one| (one + 1..finals.len()).map(move |other| (one, other)));
        state.open.extend(pairs.map(|(one, other)| (*key, one as u32, other as u32)));
    }
    if let Err(no) = state.force(&keys, budget) {
        return no;
    }
    let mut tries = [TRIES_MAX; 2];
    let found = search(state.clone(), &keys, &mut tries[0], budget);
    // A guess can only prove that there is an order.
    let is_guessed = found == Serial::Unknown(None)
        && state.guess_by_time(registers, &keys, budget)
        && search(state, &keys, &mut tries[1], budget) == Serial::Yes;
    if is_guessed { Serial::Yes } else { found }
}

type Finals = BTreeMap<Key, Vec<FinalVersion>>;

fn search(mut state: Precedence, keys: &Finals, tries: &mut usize, budget: &Budget) -> Serial {
    if let Err(no) = state.force(keys, budget) {
        return no;
    }
    if state.explains(keys) {
        return Serial::Yes;
    }
    if state.open.len() > OPEN_MAX {
        return Serial::Unknown(None);
    }
    let Some((key, one, other)) = state.open.pop() else { return Serial::Yes };
    let mut no = Serial::Yes;
    for (first, second) in [(one, other), (other, one)] {
        if *tries == 0 {
            return Serial::Unknown(None);
        }
        *tries -= 1;
        let mut next = state.clone();
        let finals = &keys[&key];
        if next.put(&finals[first as usize], &finals[second as usize]).is_err() {
            continue;
        }
        match search(next, keys, tries, budget) {
            Serial::No { .. } => {
                let one = finals[one as usize].writer;
                let other = finals[other as usize].writer;
                no = Serial::No { key, one, other };
            }
            found => return found,
        }
    }
    match no {
        Serial::Yes => {
            let finals = &keys[&key];
            Serial::No { key, one: finals[one as usize].writer, other: finals[other as usize].writer }
        }
        no => no,
    }
}

impl Precedence {
    fn reaches(&self, from: Txn, to: Txn) -> bool {
        self.reach[from as usize * self.words + to as usize / 64] >> (to % 64) & 1 == 1
    }

    /// Orders one transaction before another; returns `false` if that closes a cycle.
    fn edge(&mut self, from: Txn, to: Txn) -> bool {
        if from == to || self.reaches(to, from) {
            return false;
        }
        if self.reaches(from, to) {
            return true;
        }
        let mut behind: Vec<u64> = self.reach[to as usize * self.words..][..self.words].to_vec();
        behind[to as usize / 64] |= 1 << (to % 64);
        for before in 0..self.reach.len() / self.words {
            if before == from as usize || self.reaches(before as Txn, from) {
                let row = &mut self.reach[before * self.words..][..self.words];
                row.iter_mut().zip(&behind).for_each(|(row, behind)| *row |= behind);
            }
        }
        true
    }

    /// Returns whether one write may come before the other.
    fn may_put(&self, first: &FinalVersion, second: &FinalVersion) -> bool {
        let before = std::iter::once(&first.writer).chain(&first.readers);
        before.filter(|txn| **txn != second.writer).all(|txn| !self.reaches(second.writer, *txn))
    }

    /// Orders one write, with its readers, before another write. The error is the two transactions that cannot be in
    /// this order.
    fn put(&mut self, first: &FinalVersion, second: &FinalVersion) -> Result<(), [Txn; 2]> {
        let mut before = std::iter::once(first.writer).chain(first.readers.iter().copied());
        match before.find(|txn| *txn != second.writer && !self.edge(*txn, second.writer)) {
            Some(txn) => Err([txn, second.writer]),
            None => Ok(()),
        }
    }

    /// Orders the undecided writes as real time does, which fits a primary whose replicas lag. Returns whether that closes no cycle.
    fn guess_by_time(&mut self, registers: &Registers, keys: &Finals, budget: &Budget) -> bool {
        let span = |version: &FinalVersion| registers.txns.span(version.writer);
        self.open.clone().into_iter().all(|(key, one, other)| {
            let [one, other] = [one, other].map(|at| &keys[&key][at as usize]);
            budget.go_on().is_ok()
                && [(one, other), (other, one)].into_iter().all(|(first, second)| {
                    span(first).returned >= span(second).invoked || self.put(first, second).is_ok()
                })
        })
    }

    /// Tests one plausible order: transactions that more others must follow come first, and earlier ones among equals.
    /// This often explains all reads if there are few.
    fn explains(&self, keys: &Finals) -> bool {
        let follow = |row: &[u64]| row.iter().map(|word| word.count_ones()).sum::<u32>();
        let followed: Vec<u32> = self.reach.chunks(self.words.max(1)).map(follow).collect();
        let place = |txn: Txn| (Reverse(followed[txn as usize]), txn);
        keys.values().all(|finals| {
            let mut finals: Vec<&FinalVersion> = finals.iter().collect();
            finals.sort_by_key(|written| place(written.writer));
            finals.windows(2).all(|pair| {
                let next = pair[1].writer;
                pair[0].readers.iter().all(|reader| *reader == next || place(*reader) < place(next))
            })
        })
    }

    /// Orders all pairs of writes that allow only one order, until there are no more of them.
    fn force(&mut self, keys: &Finals, budget: &Budget) -> Result<(), Serial> {
        loop {
            let before = self.open.len();
            for (at, (key, one, other)) in std::mem::take(&mut self.open).into_iter().enumerate() {
                if at % PAIRS_PER_LOOK == 0 {
                    budget.go_on().map_err(|stop| Serial::Unknown(Some(stop)))?;
                }
                let first = &keys[&key][one as usize];
                let second = &keys[&key][other as usize];
                let done = match (self.may_put(first, second), self.may_put(second, first)) {
                    (true, true) => {
                        self.open.push((key, one, other));
                        continue;
                    }
                    (true, false) => self.put(first, second),
                    (false, true) => self.put(second, first),
                    // The order of the writers may be known, so that a reader is in the way.
                    (false, false) if self.reaches(first.writer, second.writer) => self.put(first, second),
                    (false, false) if self.reaches(second.writer, first.writer) => self.put(second, first),
                    (false, false) => Err([first.writer, second.writer]),
                };
                if let Err([one, other]) = done {
                    return Err(Serial::No { key, one, other });
                }
            }
            if self.open.len() == before {
                return Ok(());
            }
        }
    }
}
