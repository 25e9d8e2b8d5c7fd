//! Uses responses that show the state right after an unreported revision: the creator of that revision must leave
//! exactly this state.

use rustc_hash::FxHashMap;
use std::collections::hash_map::Entry;

use super::evidence::read_at;
use super::step::{Expectation, Step};
use crate::budget::{Pace, Stop};
use crate::spec::kv::Store;
use crate::spec::kv_types::{KeyRange, RangeRequest, Request, Response};

/// For each unreported revision, the response that shows most of the state after it.
#[derive(Debug, Default)]
pub(super) struct StateSnapshots<'a>(FxHashMap<i64, StateSnapshot<'a>>);

#[derive(Clone, Copy, Debug)]
pub(super) struct StateSnapshot<'a> {
    range: &'a RangeRequest,
    answer: &'a Response,
}

impl<'a> StateSnapshots<'a> {
    /// `order`: the steps with a response, sorted by revision, each write before the reads of its revision.
    ///
    /// # Errors
    /// [`Stop`] if the budget of `pace` ends before.
    pub(super) fn new(
        steps: &'a [Step<'a>],
        order: &[usize],
        pace: &mut Pace<'_>,
    ) -> Result<StateSnapshots<'a>, Stop> {
        let is_made = |revision| {
            let first = order.partition_point(|index| steps[*index].proves() < revision);
            let at = order[first..].iter().map(|index| &steps[*index]);
            at.take_while(|step| step.proves() == revision).any(Step::is_write)
        };
        let mut snapshots = FxHashMap::default();
        let mut last_made = 0;
        for index in order {
            pace.step()?;
            let step = &steps[*index];
            if step.is_write() {
                last_made = step.rev;
            }
            let (Request::Range(range), Expectation::Response(answer)) = (&*step.request, &step.expect)
            else {
                continue;
            };
            let revision = read_at(range, step);
            if revision == last_made || range.revision > 0 && is_made(revision) {
                continue;
            }
            let snapshot = StateSnapshot { range, answer };
            match snapshots.entry(revision) {
                Entry::Vacant(entry) => drop(entry.insert(snapshot)),
                Entry::Occupied(mut entry) => {
                    if snapshot.shown() > entry.get().shown() {
                        entry.insert(snapshot);
                    }
                }
            }
        }
        Ok(StateSnapshots(snapshots))
    }

    /// Returns the known state after a revision.
    pub(super) fn after(&self, revision: i64) -> Option<StateSnapshot<'a>> {
        self.0.get(&revision).copied()
    }
}

impl<'a> StateSnapshot<'a> {
    /// Returns the number of pairs shown, and whether the request was for a range.
    fn shown(self) -> (usize, bool) {
        let pairs = if let Response::Range { kvs, .. } = self.answer { kvs.len() } else { 0 };
        (pairs, self.range.keys.end.is_some())
    }

    /// Returns whether a store that has just created the revision matches the response.
    pub(super) fn fits(self, store: &Store) -> bool {
        store.answers_range(self.range, self.answer)
    }

    pub(super) fn keys(self) -> &'a KeyRange {
        &self.range.keys
    }
}
