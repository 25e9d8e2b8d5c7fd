//! Checks compactions against reads of old revisions: a compacted revision must not be readable afterwards.
//!
//! A compaction creates no revision, so its place in the order is an interval of revisions. Compactions are placed by
//! ascending compacted revision, each as early as possible.

use super::step::{Expectation, Step};
use crate::history::OpId;
use crate::spec::kv_types::Request;

/// A compaction that fits nowhere in the order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MisplacedCompaction {
    /// The compaction.
    pub compaction: OpId,
    /// The oldest readable revision after the compaction.
    pub revision: i64,
    /// The operation that must come before the compaction; it may be an earlier compaction.
    pub before: Option<OpId>,
    /// The operation that must come after the compaction.
    pub after: Option<OpId>,
    /// Whether the operation before it began after the compaction returned, yet reads a revision that was compacted.
    pub reads_below: bool,
}

/// A bound on the place of a compaction, and the operation that causes it.
#[derive(Clone, Copy)]
struct Bound {
    rev: i64,
    by: Option<OpId>,
}

/// Returns all compactions that fit nowhere in the order.
pub fn compactions(steps: &[Step<'_>]) -> Vec<MisplacedCompaction> {
    let mut compactions: Vec<(&Step<'_>, i64)> = steps
        .iter()
        .filter_map(|step| match *step.request {
            Request::Compact { revision } if step.rev > 0 => Some((step, revision)),
            Request::Compact { .. }
            | Request::Range(_)
            | Request::Put(_)
            | Request::Delete(_)
            | Request::Txn(_) => None,
        })
        .collect();
    if compactions.is_empty() {
        return Vec::new();
    }
    compactions.sort_by_key(|(step, revision)| (*revision, step.invoked));
    let bounds = Bounds::new(steps);
    let mut found = Vec::new();
    let mut last: Option<(&Step<'_>, i64, i64)> = None;
    for (step, revision) in compactions {
        let mut low = bounds.low(step, revision);
        let mut clash = false;
        if let Some((before, same, place)) = last {
            // The store rejects the second of two compactions at the same revision. Real time must agree with the order
            // of the revisions.
            clash = same == revision || step.returned < before.invoked;
            if clash || place > low.rev {
                low = Bound { rev: place.max(low.rev), by: Some(before.id) };
            }
        }
        let read = bounds.read_below(step, revision);
        let reads_below = read.is_some_and(|read| step.returned < read.invoked && !read.stale_allowed);
        if let Some(read) = read
            && (reads_below || read.rev > low.rev)
        {
            low = Bound { rev: read.rev, by: Some(read.id) };
        }
        let high = bounds.high(step);
        if low.rev > high.rev || clash || reads_below {
            let (before, after) = (low.by, high.by);
            found.push(MisplacedCompaction { compaction: step.id, revision, before, after, reads_below });
        }
        last = Some((step, revision, low.rev));
    }
    found
}

/// The operations other than compactions, sorted for fast lookup of the bounds.
struct Bounds<'a> {
    /// By return time: the highest revision returned so far.
    returned: Vec<(u64, Bound)>,
    /// By invocation time: the lowest place among the operations that begin at or after it.
    invoked: Vec<(u64, Bound)>,
    /// Reads at an explicit revision, by the oldest revision that each reads.
    reads: Vec<Reads<'a>>,
}

/// Summary of the reads that go back to `oldest` or further.
#[derive(Clone, Copy)]
struct Reads<'a> {
    oldest: i64,
    /// The read that was invoked last, among the linearizable ones.
    last: Option<&'a Step<'a>>,
    /// The read with the newest response revision.
    newest: &'a Step<'a>,
}

impl<'a> Bounds<'a> {
    fn new(steps: &'a [Step<'a>]) -> Bounds<'a> {
        let others = || steps.iter().filter(|step| step.rev > 0 && !step.is_compaction());
        let mut returned: Vec<(u64, Bound)> =
            others().map(|step| (step.returned, Bound { rev: step.rev, by: Some(step.id) })).collect();
        returned.sort_by_key(|(at, _)| *at);
        for at in 1..returned.len() {
            if returned[at - 1].1.rev > returned[at].1.rev {
                returned[at].1 = returned[at - 1].1;
            }
        }
        let place = |step: &Step<'_>| step.rev - i64::from(step.is_write());
        let mut invoked: Vec<(u64, Bound)> = others()
            .filter(|step| !step.stale_allowed)
            .map(|step| (step.invoked, Bound { rev: place(step), by: Some(step.id) }))
            .collect();
        invoked.sort_by_key(|(at, _)| *at);
        for at in (1..invoked.len()).rev() {
            if invoked[at].1.rev < invoked[at - 1].1.rev {
                invoked[at - 1].1 = invoked[at].1;
            }
        }
        Bounds { returned, invoked, reads: Reads::of(others()) }
    }

    /// Returns the earliest place, given the operations that returned before the compaction began.
    fn low(&self, compaction: &Step<'_>, revision: i64) -> Bound {
        let before = self.returned.partition_point(|(at, _)| *at < compaction.invoked);
        let low = before.checked_sub(1).map(|last| self.returned[last].1);
        low.filter(|low| low.rev > revision).unwrap_or(Bound { rev: revision, by: None })
    }

    /// Returns the latest place, given the compaction's own response and the operations that began after it returned.
    fn high(&self, compaction: &Step<'_>) -> Bound {
        let after = self.invoked.partition_point(|(at, _)| *at < compaction.returned);
        let high = self.invoked.get(after).map(|(_, bound)| *bound);
        high.filter(|high| high.rev < compaction.rev).unwrap_or(Bound { rev: compaction.rev, by: None })
    }

    /// Returns a read of a revision that the compaction removes: one that began after the compaction returned, if there
    /// is one, otherwise the read with the newest response revision.
    fn read_below(&self, compaction: &Step<'_>, revision: i64) -> Option<&'a Step<'a>> {
        let below = self.reads.partition_point(|reads| reads.oldest < revision);
        let Reads { last, newest, .. } = *self.reads[..below].last()?;
        Some(last.filter(|read| compaction.returned < read.invoked).unwrap_or(newest))
    }
}

impl<'a> Reads<'a> {
    fn of(steps: impl Iterator<Item = &'a Step<'a>>) -> Vec<Reads<'a>> {
        let one = |step: &'a Step<'a>| {
            let last = (!step.stale_allowed).then_some(step);
            Some(Reads { oldest: oldest_read(step)?, last, newest: step })
        };
        let mut reads: Vec<Reads<'_>> = steps.filter_map(one).collect();
        reads.sort_by_key(|reads| reads.oldest);
        for at in 1..reads.len() {
            let Reads { last, newest, .. } = reads[at - 1];
            let here = &mut reads[at];
            here.last = here.last.into_iter().chain(last).max_by_key(|step| step.invoked);
            here.newest = std::cmp::max_by_key(newest, here.newest, |step| step.rev);
        }
        reads
    }
}

/// Returns the oldest revision that the step explicitly reads, if any.
fn oldest_read(step: &Step<'_>) -> Option<i64> {
    let Expectation::Response(response) = &step.expect else { return None };
    let mut oldest = None;
    step.request.visit_answered(response, &mut |request, _| {
        if let Request::Range(range) = request
            && range.revision > 0
        {
            oldest = Some(oldest.map_or(range.revision, |oldest: i64| oldest.min(range.revision)));
        }
    });
    oldest
}
