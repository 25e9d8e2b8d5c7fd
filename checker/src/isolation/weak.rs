//! Checks read committed, read atomic and causal consistency by their own definition: is there a commit order that
//! explains every read? No version order needs to be known.
//!
//! For each read, a level defines which other writers of the key must have committed before the writer whose value was
//! read (Biswas and Enea, "On the Complexity of Checking Transactional Consistency", OOPSLA 2019). The level holds if
//! and only if these demands, together with the session order and the read dependencies, have no cycle. Only demands
//! that imply all others are generated (Møldrup and Pavlogiannis, "AWDIT: An Optimal Weak Database Isolation Tester",
//! PLDI 2025): for `n` operations in `k` sessions, these are `n^1.5` for the first two levels and `n k` for causal
//! consistency. The latter are reduced further by those that a known order implies.

use std::collections::VecDeque;

use rustc_hash::FxHashMap;

use super::cycles::shortest_cycle;
use super::graph::{Builder, Graph, Mask, Node, PR, WR, WW};
use super::registers::{RegisterAccess, Registers, Versions};
use super::txns::{Key, Span, Txn, number};
use crate::budget::{Budget, Pace, Stop};

/// Maximum number of sessions for which causal consistency is checked with vector clocks, which need memory for each
/// transaction and session.
pub(crate) const CLOCK_MAX: usize = 4_000;

/// A weak consistency level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WeakLevel {
    /// Once a transaction has seen another one's write, it keeps seeing that transaction. This is read committed as
    /// defined by Biswas and Enea; Bailis et al. call it monotonic atomic view.
    ReadCommitted,
    /// A transaction sees either all writes of another transaction or none.
    ReadAtomic,
    /// A transaction that sees a write also sees the causes of that write.
    Causal,
}

/// One transaction: its reads of other transactions' values in order, and the keys that it wrote, sorted.
#[derive(Clone, Debug, Default)]
struct Footprint {
    reads: (u32, u32),
    writes: (u32, u32),
}

/// Transactions by session.
#[derive(Clone, Debug, Default)]
pub struct Sessions {
    /// The transactions of each session, in session order.
    pub sessions: Vec<Vec<Txn>>,
    txns: Vec<Footprint>,
    reads: Vec<(Key, Txn)>,
    writes: Vec<Key>,
    keys: usize,
    /// Pairs of transactions whose writes are known to follow each other.
    pub(crate) known: Vec<(Txn, Txn)>,
    /// The session of each process, and the return of its last transaction.
    processes: FxHashMap<u64, (usize, u64)>,
}

/// For each key, the writer whose value was read, and possibly a second one.
type Reads = FxHashMap<Key, (Txn, Option<Txn>)>;

/// An order of two transactions that a level demands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequiredOrder {
    /// The transaction that must have committed first.
    pub before: Txn,
    /// The transaction whose value was read instead.
    pub after: Txn,
    /// The key that both wrote.
    pub key: Key,
    /// The transaction that read it.
    pub reader: Txn,
}

/// The demands of a level, and a cycle if they cannot be met.
#[derive(Clone, Debug, Default)]
pub struct LevelResult {
    /// The demands.
    pub demands: Vec<RequiredOrder>,
    /// Transactions, each with the reason why it precedes the next; empty if the level holds.
    pub cycle: Vec<(Node, Mask)>,
    /// For each demand in the cycle, how the reader depends on the transaction whose write it missed: a path from that
    /// transaction to the reader, in which each one reads from the previous one or follows it in its session.
    pub(crate) known: Vec<(RequiredOrder, Vec<Txn>)>,
}

impl Sessions {
    /// Starts without transactions, for a given number of keys.
    pub fn new(keys: usize) -> Sessions {
        Sessions { keys, ..Sessions::default() }
    }

    /// Adds the next transaction of a session: its reads of other transactions' values, with the writers, in order, and
    /// the keys that it wrote. The writer of an absent value is the initial transaction, which writes every key.
    pub fn push(
        &mut self,
        session: usize,
        reads: impl IntoIterator<Item = (Key, Txn)>,
        writes: impl IntoIterator<Item = Key>,
    ) -> Txn {
        let txn = number(self.txns.len());
        let first = (number(self.reads.len()), number(self.writes.len()));
        self.reads.extend(reads);
        let mut writes: Vec<Key> = writes.into_iter().collect();
        writes.sort_unstable();
        writes.dedup();
        self.writes.extend(writes);
        self.txns.push(Footprint {
            reads: (first.0, number(self.reads.len())),
            writes: (first.1, number(self.writes.len())),
        });
        if self.sessions.len() <= session {
            self.sessions.resize(session + 1, Vec::new());
        }
        self.sessions[session].push(txn);
        txn
    }

    /// Returns the session of a process's next transaction. If that begins before the last one returned, nothing orders
    /// the two, so a new session begins.
    pub(super) fn session_of(&mut self, span: &Span) -> usize {
        let fresh = self.sessions.len();
        let (session, returned) = self.processes.entry(span.process).or_insert((fresh, 0));
        if std::mem::replace(returned, span.returned) > span.invoked {
            *session = fresh;
        }
        *session
    }

    /// Groups the transactions on registers by process, using the known writers of values. Transactions keep their
    /// numbers. Writes of a transaction that did not take effect are left out.
    pub fn of(registers: &Registers, versions: &Versions) -> Sessions {
        let txns = &registers.txns;
        let initial = number(txns.len());
        let mut writer: FxHashMap<(Key, i64), Txn> = FxHashMap::default();
        for version in &versions.versions {
            if let (Some(value), Some(by)) = (version.value, version.writer) {
                writer.insert((version.key, value), by);
            }
        }
        let mut sessions = Sessions { known: versions.blind_overwrites(), ..Sessions::new(txns.keys.len()) };
        for txn in txns.all() {
            let reads = txns.steps(txn).iter().filter_map(|step| match *step {
                RegisterAccess::Read { key, found: None, .. } => Some((key, initial)),
                RegisterAccess::Read { key, found: Some(value), .. } => {
                    Some((key, *writer.get(&(key, value))?))
                }
                RegisterAccess::Write { .. } => None,
            });
            let written = txns.steps(txn).iter().filter_map(RegisterAccess::written);
            let writes = written.filter(|_| versions.happened[txn as usize]).map(|(key, _)| key);
            let session = sessions.session_of(txns.span(txn));
            sessions.push(session, reads.filter(|(_, by)| *by != txn), writes);
        }
        sessions
    }

    /// Like [`Sessions::of`], with a separate session for every transaction.
    pub fn apart(registers: &Registers, versions: &Versions) -> Sessions {
        Sessions::of(registers, versions).separated()
    }

    /// Moves every transaction to a session of its own.
    pub(crate) fn separated(self) -> Sessions {
        Sessions { sessions: (0..self.initial()).map(|txn| vec![txn]).collect(), ..self }
    }

    /// Returns the initial transaction's number.
    pub fn initial(&self) -> Txn {
        number(self.txns.len())
    }

    fn reads(&self, txn: Txn) -> &[(Key, Txn)] {
        let (from, to) = self.txns[txn as usize].reads;
        &self.reads[from as usize..to as usize]
    }

    fn writes(&self, txn: Txn) -> &[Key] {
        match self.txns.get(txn as usize) {
            Some(access) => &self.writes[access.writes.0 as usize..access.writes.1 as usize],
            None => &[],
        }
    }

    /// Checks a level.
    ///
    /// # Errors
    /// [`Stop`] if the budget ends before.
    pub fn judge(&self, level: WeakLevel, budget: &Budget) -> Result<LevelResult, Stop> {
        let known = self.graph(None, budget)?;
        let cycle = shortest_cycle(&known, PR | WR, budget)?;
        if !cycle.is_empty() {
            return Ok(LevelResult { cycle, ..LevelResult::default() });
        }
        drop(known);
        let mut pace = budget.pace();
        let mut demands = match level {
            WeakLevel::ReadCommitted => self.read_committed(&mut pace)?,
            WeakLevel::ReadAtomic => self.read_atomic(&mut pace)?,
            WeakLevel::Causal if self.sessions.len() <= CLOCK_MAX => self.causal(&mut pace)?,
            WeakLevel::Causal => self.causal_without_clocks(budget)?,
        };
        demands.sort_unstable();
        demands.dedup_by_key(|demand| (demand.before, demand.after));
        let cycle = shortest_cycle(&self.graph(Some(&demands), budget)?, PR | WR | WW, budget)?;
        let after = |at: usize| cycle[(at + 1) % cycle.len()].0;
        let edges = (0..cycle.len()).map(|at| (cycle[at].0, after(at)));
        let missed: Vec<RequiredOrder> = edges
            .filter_map(|edge| demands.iter().find(|demand| (demand.before, demand.after) == edge).copied())
            .collect();
        let places = if missed.is_empty() { Vec::new() } else { self.places() };
        let known = missed.into_iter().map(|demand| (demand, self.way(&demand, &places))).collect();
        Ok(LevelResult { demands, cycle, known })
    }

    /// Returns a shortest path by which a reader depends on the transaction whose write it missed.
    fn way(&self, demand: &RequiredOrder, places: &[(u32, u32)]) -> Vec<Txn> {
        let mut next: FxHashMap<Txn, Txn> = FxHashMap::default();
        let mut reached = VecDeque::from([demand.reader]);
        while let Some(txn) = reached.pop_front() {
            if txn == demand.before {
                break;
            }
            for known in self.before(txn, places) {
                if known != demand.reader && !next.contains_key(&known) {
                    next.insert(known, txn);
                    reached.push_back(known);
                }
            }
        }
        std::iter::successors(Some(demand.before), |txn| next.get(txn).copied()).collect()
    }

    /// Builds the graph of session order and read dependencies, and with `demands` also of write dependencies.
    fn graph(&self, demands: Option<&[RequiredOrder]>, budget: &Budget) -> Result<Graph, Stop> {
        let mut pace = budget.pace();
        let mut builder = Builder::new(self.txns.len() + 1);
        for session in &self.sessions {
            session.first().iter().for_each(|first| builder.edge(self.initial(), **first, PR));
            session.array_windows().for_each(|&[one, next]| builder.edge(one, next, PR));
        }
        for txn in 0..self.initial() {
            let mut last = None;
            pace.steps(1 + self.reads(txn).len())?;
            for (_, writer) in self.reads(txn) {
                if last != Some(*writer) {
                    builder.edge(*writer, txn, WR);
                }
                last = Some(*writer);
            }
        }
        if let Some(demands) = demands {
            demands.iter().for_each(|demand| builder.edge(demand.before, demand.after, WW));
            self.known.iter().for_each(|(before, after)| builder.edge(*before, *after, WW));
        }
        builder.build(budget)
    }

    /// If a transaction reads from writer A, and later reads a key that A also wrote from writer B, then A must have
    /// committed before B.
    fn read_committed(&self, pace: &mut Pace<'_>) -> Result<Vec<RequiredOrder>, Stop> {
        let mut demands = Vec::new();
        // For each key, the next read after the current position, and the next one from a different writer.
        let mut next: Reads = Reads::default();
        let mut first: FxHashMap<Txn, usize> = FxHashMap::default();
        for reader in 0..self.initial() {
            let reads = self.reads(reader);
            pace.steps(1 + reads.len())?;
            next.clear();
            first.clear();
            for (at, (_, writer)) in reads.iter().enumerate() {
                first.entry(*writer).or_insert(at);
            }
            for (at, (key, writer)) in reads.iter().enumerate().rev() {
                if first[writer] == at {
                    self.common(*writer, &next, reader, &mut demands);
                }
                let nearest = next.entry(*key).or_insert((*writer, None));
                if nearest.0 != *writer {
                    *nearest = (*writer, Some(nearest.0));
                }
            }
        }
        Ok(demands)
    }

    /// Adds demands for the keys that `before` wrote and whose values were read from other writers.
    fn common(&self, before: Txn, read: &Reads, reader: Txn, demands: &mut Vec<RequiredOrder>) {
        let writes = self.writes(before);
        let mut demand = |key: Key, (nearest, other): (Txn, Option<Txn>)| {
            let after = if nearest == before { other } else { Some(nearest) };
            demands.extend(after.map(|after| RequiredOrder { before, after, key, reader }));
        };
        if writes.len() <= read.len() {
            writes.iter().filter_map(|key| Some((*key, *read.get(key)?))).for_each(|(k, a)| demand(k, a));
        } else {
            let both = read.iter().filter(|(key, _)| writes.binary_search(key).is_ok());
            both.for_each(|(key, after)| demand(*key, *after));
        }
    }

    /// If a reader reads from A or follows A in its session, and reads a key that A also wrote from writer B, then A
    /// must have committed before B.
    fn read_atomic(&self, pace: &mut Pace<'_>) -> Result<Vec<RequiredOrder>, Stop> {
        let mut demands = Vec::new();
        let mut last_write: FxHashMap<Key, Txn> = FxHashMap::default();
        let mut read: Reads = Reads::default();
        for session in &self.sessions {
            last_write.clear();
            for &reader in session {
                pace.steps(1 + self.reads(reader).len())?;
                read.clear();
                for &(key, writer) in self.reads(reader) {
                    // A key was read from two writers: each must precede the other.
                    if let Some((other, _)) = read.insert(key, (writer, None))
                        && other != writer
                    {
                        for (before, after) in [(other, writer), (writer, other)] {
                            if self.writes(before).binary_search(&key).is_ok() {
                                demands.push(RequiredOrder { before, after, key, reader });
                            }
                        }
                    }
                    if let Some(&before) = last_write.get(&key)
                        && before != writer
                    {
                        demands.push(RequiredOrder { before, after: writer, key, reader });
                    }
                }
                let mut writers: Vec<Txn> = self.reads(reader).iter().map(|(_, writer)| *writer).collect();
                writers.sort_unstable();
                writers.dedup();
                writers.iter().for_each(|before| self.common(*before, &read, reader, &mut demands));
                last_write.extend(self.writes(reader).iter().map(|key| (*key, reader)));
            }
        }
        Ok(demands)
    }

    /// If A causally precedes a reader that reads a key, which A also wrote, from writer B, then A must have committed
    /// before B. Vector clocks count the preceding transactions of each session. A clock is dropped once no remaining
    /// transaction needs it.
    fn causal(&self, pace: &mut Pace<'_>) -> Result<Vec<RequiredOrder>, Stop> {
        let places = self.places();
        let by_key = self.writers_by_key();
        let (order, mut waiting) = self.in_order(&places);
        let mut clocks: Vec<Option<Box<[u32]>>> = vec![None; self.txns.len()];
        let mut demands = Vec::new();
        for reader in order {
            let before = self.before(reader, &places);
            // One step for every eight numbers of a clock.
            pace.steps(1 + (1 + before.len()) * self.sessions.len() / 8)?;
            let mut clock: Box<[u32]> = vec![0; self.sessions.len()].into();
            for known in &before {
                let theirs =
                    clocks[*known as usize].as_ref().expect("it is kept until all that follow had it");
                clock.iter_mut().zip(theirs.iter()).for_each(|(mine, theirs)| *mine = (*mine).max(*theirs));
                let (session, place) = places[*known as usize];
                clock[session as usize] = clock[session as usize].max(place + 1);
            }
            for &(key, after) in self.reads(reader) {
                let implied = clocks.get(after as usize).and_then(Option::as_ref);
                pace.steps(by_key[key as usize].len())?;
                for (session, writers) in &by_key[key as usize] {
                    let seen = clock[*session as usize];
                    // Writers that precede the value that was read need no demand.
                    let settled = implied.map_or(0, |clock| clock[*session as usize]);
                    if seen <= settled {
                        continue;
                    }
                    let newest = writers.partition_point(|place| *place < seen);
                    let Some(place) = newest.checked_sub(1).map(|last| writers[last]) else { continue };
                    let before = self.sessions[*session as usize][place as usize];
                    if before != after && settled <= place {
                        demands.push(RequiredOrder { before, after, key, reader });
                    }
                }
            }
            clocks[reader as usize] = Some(clock);
            for known in before {
                waiting[known as usize] -= 1;
                if waiting[known as usize] == 0 {
                    clocks[known as usize] = None;
                }
            }
            if waiting[reader as usize] == 0 {
                clocks[reader as usize] = None;
            }
        }
        Ok(demands)
    }

    /// Like [`Sessions::causal`], for many sessions. Takes a commit order that meets the demands so far, and adds the
    /// demands that this order violates, until there are none or they form a cycle. Only the transactions between a
    /// missed write and its reader are searched.
    fn causal_without_clocks(&self, budget: &Budget) -> Result<Vec<RequiredOrder>, Stop> {
        let mut pace = budget.pace();
        let places = self.places();
        let mut demands = self.read_atomic(&mut pace)?;
        while let Some(ranks) = self.graph(Some(&demands), budget)?.ranks() {
            let rank = |txn: Txn| ranks[txn as usize];
            let mut writers: Vec<(Key, u32)> = (0..self.initial())
                .flat_map(|txn| self.writes(txn).iter().map(move |key| (*key, rank(txn))))
                .collect();
            writers.sort_unstable();
            let overwritten = |&(key, writer): &(Key, Txn)| {
                let next = writers.get(writers.partition_point(|other| *other <= (key, rank(writer))))?;
                (next.0 == key).then_some(next.1)
            };
            let known = demands.len();
            let mut visitor = vec![Txn::MAX; self.txns.len()];
            for reader in 0..self.initial() {
                let is_stale = |read: &&(Key, Txn)| overwritten(read).is_some_and(|next| next < rank(reader));
                let stale: Vec<&(Key, Txn)> = self.reads(reader).iter().filter(is_stale).collect();
                let Some(oldest) = stale.iter().copied().filter_map(overwritten).min() else { continue };
                let mut causes = self.before(reader, &places);
                while let Some(before) = causes.pop() {
                    pace.steps(stale.len())?;
                    if rank(before) < oldest
                        || std::mem::replace(&mut visitor[before as usize], reader) == reader
                    {
                        continue;
                    }
                    for &&(key, after) in &stale {
                        if rank(before) > rank(after) && self.writes(before).binary_search(&key).is_ok() {
                            demands.push(RequiredOrder { before, after, key, reader });
                        }
                    }
                    causes.extend(self.before(before, &places));
                }
            }
            if demands.len() == known {
                break;
            }
        }
        Ok(demands)
    }

    /// Returns the session of each transaction, and its position there.
    fn places(&self) -> Vec<(u32, u32)> {
        let mut places = vec![(0, 0); self.txns.len()];
        for (session, txns) in self.sessions.iter().enumerate() {
            for (place, txn) in txns.iter().enumerate() {
                places[*txn as usize] = (number(session), number(place));
            }
        }
        places
    }

    /// Returns, for each key, the sessions that wrote it, with the positions of the writers.
    fn writers_by_key(&self) -> Vec<Vec<(u32, Vec<u32>)>> {
        let mut by_key: Vec<Vec<(u32, Vec<u32>)>> = vec![Vec::new(); self.keys];
        for (session, txns) in self.sessions.iter().enumerate() {
            for (place, txn) in txns.iter().enumerate() {
                for key in self.writes(*txn) {
                    let writers = &mut by_key[*key as usize];
                    match writers.last_mut() {
                        Some((last, places)) if *last as usize == session => places.push(number(place)),
                        Some(_) | None => writers.push((number(session), vec![number(place)])),
                    }
                }
            }
        }
        by_key
    }

    /// Returns the direct predecessors of a transaction: the previous one in its session, and those that it read from.
    fn before(&self, txn: Txn, places: &[(u32, u32)]) -> Vec<Txn> {
        let (session, place) = places[txn as usize];
        let previous = place.checked_sub(1).map(|place| self.sessions[session as usize][place as usize]);
        let writers = self.reads(txn).iter().map(|(_, writer)| *writer);
        let mut before: Vec<Txn> =
            writers.filter(|writer| *writer != self.initial()).chain(previous).collect();
        before.sort_unstable();
        before.dedup();
        before
    }

    /// Returns all transactions in topological order, and the number of direct successors of each. The order exists
    /// because the caller has excluded cycles.
    fn in_order(&self, places: &[(u32, u32)]) -> (Vec<Txn>, Vec<u32>) {
        let mut follow: Vec<Vec<Txn>> = vec![Vec::new(); self.txns.len()];
        let mut waits: Vec<u32> = vec![0; self.txns.len()];
        for txn in 0..self.initial() {
            let before = self.before(txn, places);
            waits[txn as usize] = number(before.len());
            before.iter().for_each(|known| follow[*known as usize].push(txn));
        }
        let mut order: Vec<Txn> = (0..self.initial()).filter(|txn| waits[*txn as usize] == 0).collect();
        let mut next = 0;
        while next < order.len() {
            for after in &follow[order[next] as usize] {
                waits[*after as usize] -= 1;
                if waits[*after as usize] == 0 {
                    order.push(*after);
                }
            }
            next += 1;
        }
        let followed = follow.iter().map(|follow| number(follow.len())).collect();
        (order, followed)
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn causal_consistency_needs_no_clocks() {
        let (budget, mut broken) = (Budget::endless(), 0);
        for seed in 0..500 {
            let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
            let (count, keys) = (rng.random_range(4..24), rng.random_range(2..6));
            // The writers of each key, after the initial transaction.
            let mut writers = vec![vec![count]; keys as usize];
            let mut sessions = Sessions::new(keys as usize);
            for txn in 0..count {
                let read = rng.random_range(0..keys);
                let written = rng.random_range(0..keys);
                let recent = writers[read as usize].iter().rev().take(rng.random_range(1..4)).next_back();
                sessions.push(rng.random_range(0..12), recent.map(|writer| (read, *writer)), [written]);
                writers[written as usize].push(txn);
            }
            let holds = sessions.judge(WeakLevel::Causal, &budget).unwrap().cycle.is_empty();
            let demands = sessions.causal_without_clocks(&budget).unwrap();
            let is_acyclic = sessions.graph(Some(&demands), &budget).unwrap().ranks().is_some();
            assert_eq!(is_acyclic, holds, "seed {seed}");
            broken += u32::from(!holds);
        }
        assert!((50..450).contains(&broken), "{broken}");
    }
}
