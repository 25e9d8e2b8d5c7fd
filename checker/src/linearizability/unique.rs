//! Decides linearizability of registers with unique values in O(n log n), regardless of how many operations overlap.
//!
//! If each value that was read has exactly one writer, the reads of a value directly follow its write, and a successful
//! compare-and-set directly follows the reads of the value that it found. So the operations form *blocks*: a write, its
//! reads, the swap of its value, the reads of the new value, and so on. The order within a block is fixed and must
//! agree with real time. Block A must precede block B if some operation of A returned before some operation of B began:
//! `first_return(A) < last_invocation(B)`. If two blocks must each precede the other, there is no order. If there is no
//! such pair, sorting by `min(first_return, last_invocation)` gives an order. (Every longer cycle contains such a pair:
//! the block with the latest invocation must follow every other block of the cycle, including its own successor. The
//! sort is correct in each of the four cases of which bound is smaller.) For writes and reads, the blocks are the zones
//! of Golab, Li and Shah, "Analyzing consistency properties for fun and profit", PODC 2011; blocks extend them to
//! compare-and-set.
//!
//! Writes that never returned and whose values were not observed are left out. A failed compare-and-set only needs a
//! place where the register holds another value. Each is placed as early as possible. One that does not fit is tried
//! as a read of another write that may have come next. If that fails, a different guess might work, so the result is
//! undecided.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::budget::{Budget, Stop};
use crate::history::OpId;

/// Maximum number of rounds in which the values are guessed that failed compare-and-sets found.
const GUESSES_MAX: usize = 8;

/// The effect of an operation on a register; `None` stands for the value before any write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegisterEffect {
    /// Read this value.
    Read(Option<i64>),
    /// Wrote this value.
    Wrote(i64),
    /// Found the first value and wrote the second.
    Swapped(Option<i64>, i64),
    /// Failed because the register held another value than this.
    Refused(Option<i64>),
}

/// An operation on a register.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Access {
    /// Its identifier in the history.
    pub id: OpId,
    /// Its effect, or intended effect.
    pub did: RegisterEffect,
    /// Position of its invocation.
    pub invoked: u64,
    /// Position of its return; `None` if it may have taken effect at any time, or never.
    pub returned: Option<u64>,
}

/// Operations that no order can contain together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conflict {
    /// The operations; they prove the conflict on their own.
    pub ids: Vec<OpId>,
    /// The operation to report: the one of them that returned last.
    pub culprit: OpId,
}

/// The result of this check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// There is an order.
    Legal,
    /// There is no order.
    Illegal(Conflict),
}

/// Decides whether the operations on one register are linearizable; `None` if their values do not tell.
///
/// # Errors
/// [`Stop`] if the budget runs out first.
pub fn decide(accesses: &[Access], budget: &Budget) -> Result<Option<Answer>, Stop> {
    let mut accesses = Cow::Borrowed(accesses);
    for round in 0..GUESSES_MAX {
        let Some(writers) = Writers::new(&accesses, budget)? else { break };
        let found = match order(&accesses, &writers, budget) {
            Ok((blocks, order)) => blocks.guess_found(&blocks.misfits(&order, budget)?, budget)?,
            // A later conflict may be the result of a guess.
            Err(Impasse::Conflict(conflict)) => return Ok((round == 0).then_some(Answer::Illegal(conflict))),
            Err(Impasse::Stop(stop)) => return Err(stop),
        };
        match found {
            None => break,
            Some(found) if found.is_empty() => return Ok(Some(Answer::Legal)),
            Some(found) => {
                found.into_iter().for_each(|(index, value)| {
                    accesses.to_mut()[index].did = RegisterEffect::Read(Some(value))
                });
            }
        }
    }
    Ok(None)
}

/// Why no order was found.
enum Impasse {
    /// No order exists.
    Conflict(Conflict),
    Stop(Stop),
}

impl From<Stop> for Impasse {
    fn from(stop: Stop) -> Impasse {
        Impasse::Stop(stop)
    }
}

impl From<Conflict> for Impasse {
    fn from(conflict: Conflict) -> Impasse {
        Impasse::Conflict(conflict)
    }
}

fn order<'a>(
    accesses: &'a [Access],
    writers: &'a Writers,
    budget: &Budget,
) -> Result<(Blocks<'a>, Vec<usize>), Impasse> {
    let blocks = Blocks::new(accesses, writers, budget)?;
    let order = blocks.order()?;
    Ok((blocks, order))
}

/// The operations that share a value: its write and its reads.
#[derive(Clone, Debug)]
struct Cluster {
    /// Index of the write; `None` for the initial value.
    writer: Option<usize>,
    reads: Bounds,
    /// The cluster whose value this cluster's write swapped, and the cluster whose write swapped this value.
    before: Option<usize>,
    after: Option<usize>,
}

/// The first return and the last invocation of some operations, each with the operation's index. A position `p` is
/// stored as `p + 1`, so that 0 precedes everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Bounds {
    first_return: (u64, usize),
    last_invocation: (u64, usize),
}

impl Bounds {
    const NONE: Bounds = Bounds { first_return: (u64::MAX, usize::MAX), last_invocation: (0, usize::MAX) };

    fn of(index: usize, access: &Access) -> Bounds {
        Bounds {
            first_return: (access.returned.map_or(u64::MAX, |at| at + 1), index),
            last_invocation: (access.invoked + 1, index),
        }
    }

    fn with(self, other: Bounds) -> Bounds {
        Bounds {
            first_return: self.first_return.min(other.first_return),
            last_invocation: if other.last_invocation.0 > self.last_invocation.0 {
                other.last_invocation
            } else {
                self.last_invocation
            },
        }
    }
}

struct Writers {
    /// Index of the write of each value.
    of: FxHashMap<i64, usize>,
    /// Whether each operation is known to have taken effect.
    effective: Vec<bool>,
    /// For an operation that never returned: an operation that found its value.
    found_by: FxHashMap<usize, usize>,
}

impl Writers {
    /// Returns `None` if a value that was found may have more than one writer.
    fn new(accesses: &[Access], budget: &Budget) -> Result<Option<Writers>, Stop> {
        let mut pace = budget.pace();
        let mut of: FxHashMap<i64, usize> = FxHashMap::default();
        let mut twice: Vec<i64> = Vec::new();
        for (index, access) in accesses.iter().enumerate() {
            pace.step()?;
            if let RegisterEffect::Wrote(value) | RegisterEffect::Swapped(_, value) = access.did
                && of.insert(value, index).is_some()
            {
                twice.push(value);
            }
        }
        let mut effective: Vec<bool> = accesses.iter().map(|access| access.returned.is_some()).collect();
        // A write that never returned took effect if its value was found.
        let mut seen: Vec<usize> = (0..accesses.len()).filter(|index| effective[*index]).collect();
        let twice: FxHashSet<i64> = twice.into_iter().collect();
        let mut found_by = FxHashMap::default();
        while let Some(index) = seen.pop() {
            pace.step()?;
            let (value, found) = match accesses[index].did {
                RegisterEffect::Read(Some(value)) | RegisterEffect::Swapped(Some(value), _) => (value, true),
                RegisterEffect::Refused(Some(value)) => (value, false),
                RegisterEffect::Read(None)
                | RegisterEffect::Swapped(None, _)
                | RegisterEffect::Refused(None)
                | RegisterEffect::Wrote(_) => continue,
            };
            if twice.contains(&value) {
                return Ok(None);
            }
            if let Some(&writer) = of.get(&value)
                && found
                && !effective[writer]
            {
                effective[writer] = true;
                found_by.insert(writer, index);
                seen.push(writer);
            }
        }
        Ok(Some(Writers { of, effective, found_by }))
    }
}

struct Blocks<'a> {
    accesses: &'a [Access],
    clusters: Vec<Cluster>,
    /// The cluster of each operation, if it has one.
    cluster_of: Vec<Option<usize>>,
    /// The first cluster of each block, with the bounds of all operations of the block.
    blocks: Vec<(usize, Bounds)>,
    writers: &'a Writers,
}

impl<'a> Blocks<'a> {
    fn new(accesses: &'a [Access], writers: &'a Writers, budget: &Budget) -> Result<Blocks<'a>, Impasse> {
        let mut pace = budget.pace();
        let none = Cluster { writer: None, reads: Bounds::NONE, before: None, after: None };
        let cluster_of = vec![None; accesses.len()];
        let mut all = Blocks { accesses, clusters: vec![none], cluster_of, blocks: Vec::new(), writers };
        for (index, access) in accesses.iter().enumerate() {
            if writers.effective[index]
                && matches!(access.did, RegisterEffect::Wrote(_) | RegisterEffect::Swapped(..))
            {
                all.cluster_of[index] = Some(all.clusters.len());
                let reads = Bounds::NONE;
                all.clusters.push(Cluster { writer: Some(index), reads, before: None, after: None });
            }
        }
        for (index, access) in accesses.iter().enumerate() {
            pace.step()?;
            match access.did {
                RegisterEffect::Read(found) if writers.effective[index] => {
                    let cluster = all.cluster_of_value(found, index)?;
                    all.cluster_of[index] = Some(cluster);
                    let reads = &mut all.clusters[cluster].reads;
                    *reads = reads.with(Bounds::of(index, access));
                }
                RegisterEffect::Swapped(found, _) if writers.effective[index] => {
                    let before = all.cluster_of_value(found, index)?;
                    let cluster = all.cluster_of[index].expect("an effective write has a cluster");
                    if let Some(other) = all.clusters[before].after.replace(cluster) {
                        return Err(all.conflict(&[cluster, other], &[]).into());
                    }
                    all.clusters[cluster].before = Some(before);
                }
                RegisterEffect::Read(_)
                | RegisterEffect::Swapped(..)
                | RegisterEffect::Wrote(_)
                | RegisterEffect::Refused(_) => {}
            }
        }
        all.walk(budget)?;
        Ok(all)
    }

    fn cluster_of_value(&self, found: Option<i64>, finder: usize) -> Result<usize, Conflict> {
        let Some(value) = found else { return Ok(0) };
        let cluster = self.writers.of.get(&value).and_then(|writer| self.cluster_of[*writer]);
        cluster.ok_or_else(|| self.conflict(&[], &[finder]))
    }

    /// Checks the order within each block and computes its bounds.
    fn walk(&mut self, budget: &Budget) -> Result<(), Impasse> {
        let mut pace = budget.pace();
        let mut walked = 0;
        for root in (0..self.clusters.len()).filter(|cluster| self.clusters[*cluster].before.is_none()) {
            // The initial value precedes everything.
            let begin = if root == 0 { (0, usize::MAX) } else { Bounds::NONE.first_return };
            let mut bounds = Bounds { first_return: begin, ..Bounds::NONE };
            let mut next = Some(root);
            while let Some(cluster) = next {
                walked += 1;
                pace.step()?;
                let Cluster { writer, reads, after, .. } = self.clusters[cluster];
                let written = writer.map(|index| Bounds::of(index, &self.accesses[index]));
                for group in written.into_iter().chain([reads]) {
                    if group.first_return.0 < bounds.last_invocation.0 {
                        let (sooner, later) = (group.first_return.1, bounds.last_invocation.1);
                        return Err(self.conflict(&[cluster], &[sooner, later]).into());
                    }
                    bounds = bounds.with(group);
                }
                next = after;
            }
            self.blocks.push((root, bounds));
        }
        if walked < self.clusters.len() {
            // The remaining swaps form a cycle in which each found the value of another, so none can have been the
            // first.
            let mut walked = vec![false; self.clusters.len()];
            for (root, _) in &self.blocks {
                let mut next = Some(*root);
                while let Some(cluster) = next {
                    walked[cluster] = true;
                    next = self.clusters[cluster].after;
                }
            }
            let first = walked.iter().position(|walked| !walked).unwrap_or(0);
            return Err(self.conflict(&[first], &[]).into());
        }
        Ok(())
    }

    /// Returns the blocks in an order that real time allows.
    fn order(&self) -> Result<Vec<usize>, Conflict> {
        let mut order: Vec<(u64, usize)> = self
            .blocks
            .iter()
            .enumerate()
            .map(|(block, (_, bounds))| (bounds.first_return.0.min(bounds.last_invocation.0), block))
            .collect();
        // Events of imported histories may share a position. Then a block whose invocations come first must precede one
        // that has returned there.
        order.sort_unstable_by_key(|(at, block)| {
            let bounds = &self.blocks[*block].1;
            (*at, bounds.first_return.0 < bounds.last_invocation.0, *block)
        });
        let mut latest = (0, usize::MAX);
        for (_, block) in &order {
            let (_, bounds) = &self.blocks[*block];
            if bounds.first_return.0 < latest.0 {
                return Err(self.pair(latest.1, *block));
            }
            if bounds.last_invocation.0 > latest.0 {
                latest = (bounds.last_invocation.0, *block);
            }
        }
        Ok(order.into_iter().map(|(_, block)| block).collect())
    }

    /// Reports two blocks that must each precede the other.
    fn pair(&self, one: usize, other: usize) -> Conflict {
        let (one, other) = (self.blocks[one].1, self.blocks[other].1);
        let four = [one.first_return.1, one.last_invocation.1, other.first_return.1, other.last_invocation.1];
        let shown: Vec<usize> = four.into_iter().filter(|index| *index != usize::MAX).collect();
        self.conflict(&[], &shown)
    }

    /// Builds a conflict from the given operations, the writes of their values and of the given clusters, the swaps
    /// that lead there, and the readers that prove that unreturned writes took effect.
    fn conflict(&self, clusters: &[usize], shown: &[usize]) -> Conflict {
        let mut indices: Vec<usize> = shown.to_vec();
        let of_shown = shown.iter().filter_map(|index| self.cluster_of[*index]);
        for first in clusters.iter().copied().chain(of_shown) {
            let mut next = Some(first);
            let mut steps = 0;
            while let Some(cluster) = next.filter(|_| steps <= self.clusters.len()) {
                indices.extend(self.clusters[cluster].writer);
                next = self.clusters[cluster].before;
                steps += 1;
            }
        }
        let mut all: FxHashSet<usize> = FxHashSet::default();
        while let Some(index) = indices.pop() {
            if all.insert(index) {
                indices.extend(self.writers.found_by.get(&index));
            }
        }
        indices.extend(all);
        indices.sort_unstable();
        let last = indices.iter().filter(|index| self.accesses[**index].returned.is_some());
        let last = last.max_by_key(|index| self.accesses[**index].returned).or(indices.last());
        let culprit = self.accesses[*last.expect("a conflict is one of operations")].id;
        Conflict { ids: indices.iter().map(|index| self.accesses[*index].id).collect(), culprit }
    }

    /// Returns a value that each of these failed compare-and-sets may have found instead of the expected one; `None` if
    /// there is none for one of them.
    fn guess_found(&self, misfits: &[usize], budget: &Budget) -> Result<Option<Vec<(usize, i64)>>, Stop> {
        let (mut guesses, mut successors) = (Vec::new(), FxHashMap::default());
        let mut used = FxHashSet::default();
        for &index in misfits {
            budget.go_on()?;
            let Access { did: RegisterEffect::Refused(expected), returned: Some(returned), .. } =
                self.accesses[index]
            else {
                return Ok(None);
            };
            let known = successors.get(&expected).copied();
            let Some(value) = known.or_else(|| self.successor(expected, returned, &used)) else {
                return Ok(None);
            };
            successors.insert(expected, value);
            used.insert(value);
            guesses.push((index, value));
        }
        Ok(Some(guesses))
    }

    /// Returns the value of a write that may have replaced `value` by a position. An acknowledged write is preferred, since
    /// one without an answer can also explain later operations.
    fn successor(&self, value: Option<i64>, by: u64, used: &FxHashSet<i64>) -> Option<i64> {
        let cluster = value.map_or(Some(0), |value| self.cluster_of[*self.writers.of.get(&value)?])?;
        let own = std::iter::successors(Some(cluster), |cluster| self.clusters[*cluster].before).last()?;
        let until = self.blocks.iter().find(|(root, _)| *root == own)?.1.last_invocation.0;
        let written = |index: usize| match self.accesses[index] {
            Access { invoked, .. } if invoked > by => None,
            Access { did: RegisterEffect::Wrote(new), .. } => Some(new),
            Access { did: RegisterEffect::Swapped(old, new), .. } if old == value => Some(new),
            _ => None,
        };
        let next = self.blocks.iter().filter(|(root, bounds)| {
            *root != own && bounds.first_return.0 >= until && bounds.last_invocation.0 <= by + 1
        });
        let unseen = (0..self.accesses.len()).rev().filter(|index| !self.writers.effective[*index]);
        let writes = next.filter_map(|(root, _)| self.clusters[*root].writer).chain(unseen);
        writes.filter_map(written).find(|new| Some(*new) != value && !used.contains(new))
    }

    /// Returns the failed compare-and-sets that do not fit into the order of the blocks.
    fn misfits(&self, order: &[usize], budget: &Budget) -> Result<Vec<usize>, Stop> {
        let refused: Vec<usize> = (0..self.accesses.len())
            .filter(|index| matches!(self.accesses[*index].did, RegisterEffect::Refused(_)))
            .filter(|index| self.accesses[*index].returned.is_some())
            .collect();
        if refused.is_empty() {
            return Ok(refused);
        }
        budget.go_on()?;
        ClusterOrder::new(self, order).all(self, &refused, budget)
    }
}

/// The clusters in order, for finding places between them.
struct ClusterOrder {
    /// Clusters by their place.
    order: Vec<usize>,
    place: Vec<usize>,
    /// By return position: the last place among the operations that had returned by then.
    returned: Vec<(u64, usize)>,
    /// By invocation position: the last place that precedes all operations invoked from then on.
    invoked: Vec<(u64, usize)>,
}

impl ClusterOrder {
    fn new(blocks: &Blocks<'_>, order: &[usize]) -> ClusterOrder {
        let mut clusters = Vec::with_capacity(blocks.clusters.len());
        for block in order {
            let mut next = Some(blocks.blocks[*block].0);
            while let Some(cluster) = next {
                clusters.push(cluster);
                next = blocks.clusters[cluster].after;
            }
        }
        let mut place = vec![0; clusters.len()];
        for (at, cluster) in clusters.iter().enumerate() {
            place[*cluster] = at;
        }
        let placed = || {
            let all = blocks.accesses.iter().zip(&blocks.cluster_of);
            all.filter_map(|(access, cluster)| Some((access, place[(*cluster)?])))
        };
        let mut returned: Vec<(u64, usize)> =
            placed().filter_map(|(access, place)| Some((access.returned?, place))).collect();
        returned.sort_unstable();
        let mut last = 0;
        for (_, place) in &mut returned {
            last = last.max(*place);
            *place = last;
        }
        let mut invoked: Vec<(u64, usize)> = placed()
            .map(|(access, place)| {
                // Before a write means before its value. The initial value has no write.
                let writes = !matches!(access.did, RegisterEffect::Read(_));
                (access.invoked, place - usize::from(writes))
            })
            .collect();
        invoked.sort_unstable();
        let mut first = usize::MAX;
        for (_, place) in invoked.iter_mut().rev() {
            first = first.min(*place);
            *place = first;
        }
        ClusterOrder { order: clusters, place, returned, invoked }
    }

    /// Places each operation as early as possible, in order of invocation. Returns those without a place.
    fn all(&self, blocks: &Blocks<'_>, refused: &[usize], budget: &Budget) -> Result<Vec<usize>, Stop> {
        let (mut pace, mut misfits) = (budget.pace(), Vec::new());
        let mut by_invocation = refused.to_vec();
        by_invocation.sort_by_key(|index| blocks.accesses[*index].invoked);
        // Placed operations by return. Those that returned before the current one was invoked raise `least`.
        let mut open: BinaryHeap<Reverse<(u64, usize)>> = BinaryHeap::new();
        let mut least = 0;
        let writes: FxHashMap<i64, usize> = self.values(blocks);
        for index in by_invocation {
            pace.step()?;
            let access = &blocks.accesses[index];
            let (RegisterEffect::Refused(not), Some(returned)) = (access.did, access.returned) else {
                continue;
            };
            while open.peek().is_some_and(|entry| entry.0.0 < access.invoked) {
                least = open.pop().map_or(least, |entry| least.max(entry.0.1));
            }
            let before = self.returned.partition_point(|(at, _)| *at < access.invoked);
            let mut place = before.checked_sub(1).map_or(0, |at| self.returned[at].1).max(least);
            let after = self.invoked.partition_point(|(at, _)| *at < returned);
            let most = self.invoked.get(after).map_or(self.order.len() - 1, |(_, place)| *place);
            let forbidden = match not {
                None => Some(self.place[0]),
                Some(value) => writes.get(&value).copied(),
            };
            // Each value has only one place, so the next place holds another value.
            place += usize::from(forbidden == Some(place));
            if place > most {
                misfits.push(index);
            } else {
                open.push(Reverse((returned, place)));
            }
        }
        Ok(misfits)
    }

    /// Returns the place of each value. A value that was written more than once was never read.
    fn values(&self, blocks: &Blocks<'_>) -> FxHashMap<i64, usize> {
        let mut values = FxHashMap::default();
        for (place, cluster) in self.order.iter().enumerate() {
            let writer = blocks.clusters[*cluster].writer.map(|writer| blocks.accesses[writer].did);
            if let Some(RegisterEffect::Wrote(value) | RegisterEffect::Swapped(_, value)) = writer {
                values.insert(value, place);
            }
        }
        values
    }
}
