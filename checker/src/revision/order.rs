//! Checks revisions against real time. This is cheap and needs only the revisions.

use rustc_hash::FxHashMap;

use crate::history::OpId;
use crate::history::event::ProcessId;

/// A counting sort is used if the range of revisions is at most this many times the number of operations.
const SPREAD_MAX: usize = 4;

/// An operation's place in the order of revisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// The operation.
    pub id: OpId,
    /// The process that invoked it.
    pub process: ProcessId,
    /// The revision in its response.
    pub rev: i64,
    /// Whether it created that revision.
    pub write: bool,
    /// Whether its response may come from an older revision than the newest (a serializable read).
    pub stale_allowed: bool,
    /// Position of its invocation in the history.
    pub invoked: u64,
    /// Position of its return in the history.
    pub returned: u64,
}

impl Stamp {
    /// Returns its place in the order: a write comes before the reads of its revision.
    pub fn place(&self) -> (i64, bool) {
        (self.rev, !self.write)
    }
}

/// Two operations whose order by revision contradicts real time: `then` began after `first` had returned, yet has an
/// earlier place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OrderViolation {
    /// The earlier operation, with the later place.
    pub first: Stamp,
    /// The later operation, with the earlier place.
    pub then: Stamp,
}

/// Two writes whose responses report the same revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DuplicateRevision {
    /// The write that was invoked first.
    pub first: Stamp,
    /// The write that was invoked later.
    pub then: Stamp,
}

/// Returns all operations whose place contradicts real time, each with the strongest proof, in order of invocation. If
/// there are none and the replay fits, the order is legal.
pub fn backwards(stamps: &[Stamp]) -> Vec<OrderViolation> {
    let by_place = by_revision(stamps.len(), |at| stamps[at].rev, |at| (!stamps[at].write, at));
    let mut found = Vec::new();
    // Among all later places, the operation that returned first.
    let mut first_back: Option<Stamp> = None;
    for same_place in by_place.chunk_by(|a, b| stamps[*a].place() == stamps[*b].place()).rev() {
        let same_place = || same_place.iter().map(|at| stamps[*at]);
        for stamp in same_place().filter(|stamp| !stamp.stale_allowed) {
            if let Some(first) = first_back.filter(|first| first.returned < stamp.invoked) {
                found.push(OrderViolation { first, then: stamp });
            }
        }
        first_back = same_place().chain(first_back).min_by_key(|stamp| stamp.returned);
    }
    found.sort_by_key(|backwards| backwards.then.invoked);
    found
}

/// Returns all pairs of writes that report the same revision.
pub fn twice(stamps: &[Stamp]) -> Vec<DuplicateRevision> {
    let all = by_revision(stamps.len(), |at| stamps[at].rev, |at| (!stamps[at].write, stamps[at].invoked));
    let pairs =
        all.windows(2).map(|pair| DuplicateRevision { first: stamps[pair[0]], then: stamps[pair[1]] });
    pairs.filter(|pair| pair.first.rev == pair.then.rev && pair.then.write).collect()
}

/// Returns the numbers below `count`, sorted by revision and then by `then`. It takes linear time if the revisions are
/// close together, as those of a store are.
pub(super) fn by_revision<K: Ord>(
    count: usize,
    revision: impl Fn(usize) -> i64,
    then: impl Fn(usize) -> K,
) -> Vec<usize> {
    let revisions: Vec<i64> = (0..count).map(revision).collect();
    let mut order: Vec<usize> = (0..count).collect();
    let least = revisions.iter().copied().min().unwrap_or_default();
    let span = revisions.iter().map(|revision| revision.abs_diff(least)).max().unwrap_or_default();
    match usize::try_from(span) {
        Ok(span) if span / SPREAD_MAX <= count => {
            // Counting sort: where the next number with each revision goes.
            let mut places = vec![0; span + 2];
            let of = |number: usize| revisions[number].abs_diff(least) as usize;
            (0..count).for_each(|number| places[of(number) + 1] += 1);
            (1..places.len()).for_each(|at| places[at] += places[at - 1]);
            for number in 0..count {
                let place = &mut places[of(number)];
                order[*place] = number;
                *place += 1;
            }
        }
        Ok(_) | Err(_) => order.sort_by_key(|number| revisions[*number]),
    }
    for same in order.chunk_by_mut(|a, b| revisions[*a] == revisions[*b]) {
        same.sort_unstable_by_key(|number| then(*number));
    }
    order
}

/// Returns all operations that report an older revision than an earlier response to the same process. A process talks
/// to one member, whose revision only grows, so this applies to serializable reads too.
pub fn sessions(stamps: &[Stamp]) -> Vec<OrderViolation> {
    let mut newest: FxHashMap<ProcessId, Stamp> = FxHashMap::default();
    let mut found = Vec::new();
    let mut in_order: Vec<(u64, usize)> = stamps.iter().map(|stamp| stamp.invoked).zip(0..).collect();
    in_order.sort_unstable();
    for stamp in in_order.into_iter().map(|(_, at)| stamps[at]) {
        match newest.get_mut(&stamp.process) {
            Some(before) if before.rev > stamp.rev => {
                found.push(OrderViolation { first: *before, then: stamp })
            }
            Some(before) => *before = stamp,
            None => {
                newest.insert(stamp.process, stamp);
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn radix_and_comparison_sort_agree() {
        for revisions in [vec![], vec![7], vec![5, 3, 4, 3, 5, 1], vec![i64::MAX, 3, i64::MIN, 3, 1 << 40, 0]]
        {
            let mut expected: Vec<usize> = (0..revisions.len()).collect();
            expected.sort_by_key(|number| (revisions[*number], std::cmp::Reverse(*number)));
            let sorted = by_revision(revisions.len(), |at| revisions[at], std::cmp::Reverse);
            assert_eq!(sorted, expected, "{revisions:?}");
        }
    }
}
