//! Finds the steps that can have created a revision that no response reports.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;

use rustc_hash::FxHashMap;

use super::alternatives::Remaining;
use super::deadlines::CachedDeadlines;
use super::evidence::{Evidence, STEPS_OF_AN_ANSWER, may_put, may_write};
use super::free_places::planned;
use super::implied_writes::{ImpliedWrites, between};
use super::keys::is_one_key;
use super::order::by_revision;
use super::plan::WindowPlan;
use super::snapshots::StateSnapshots;
use super::step::Step;
use crate::budget::{Pace, Stop};
use crate::spec::kv::covers;
use crate::spec::kv_types::{CompareTarget, KeyRange, Request};

/// Cost of trying one step on the store, in steps of a [`Pace`].
pub(super) const STEPS_OF_A_TRY: usize = 64;

/// The chosen steps with unknown outcome, each with the index of its choice.
pub(super) type UsedSteps = FxHashMap<usize, usize>;

/// The ordered steps, and the steps with unknown outcome with their indexes.
pub(super) struct Candidates<'a> {
    pub(super) steps: &'a [Step<'a>],
    pub(super) shared: bool,
    pub(super) evidence: Evidence<'a>,
    pub(super) snapshots: StateSnapshots<'a>,
    /// Steps with a response, by revision.
    pub(super) order: Vec<usize>,
    /// The earliest return time from each position of the order on.
    pub(super) first_return: Vec<u64>,
    /// The keys that each step with unknown outcome may write.
    written: FxHashMap<usize, Vec<KeyRange>>,
    /// Steps with unknown outcome that may write a single key, grouped and sorted by key.
    pub(super) by_key: Vec<KeyCandidates>,
    /// Steps with unknown outcome that may write a range.
    pub(super) range_writers: Vec<usize>,
    /// Steps with unknown outcome that are not pinned, in order of invocation.
    pub(super) free: Vec<usize>,
    /// For steps with unknown outcome whose values were observed: the only revision that each can have created.
    pub(super) pinned: FxHashMap<usize, i64>,
    pub(super) pinned_at: FxHashMap<i64, usize>,
    /// The entries of `pinned_at`, sorted by revision.
    pinned_in_order: Vec<(i64, usize)>,
    pub(super) implied: ImpliedWrites<'a>,
    /// If other clients write too: the revisions that requests name, sorted.
    named_revisions: Vec<i64>,
    /// The newest compacted revision over time.
    compacted: Vec<(u64, i64)>,
    /// Cached requirements of each key, in the order of `by_key`.
    pub(super) deadlines: RefCell<Vec<CachedDeadlines>>,
    /// Which steps to try first for which revision.
    pub(super) plan: WindowPlan,
}

/// Steps with unknown outcome that may write a key, in order of invocation.
#[derive(Debug)]
pub(super) struct KeyCandidates {
    pub(super) key: String,
    pub(super) steps: Vec<usize>,
    /// Invocation times of `steps`, stored together because they are read often.
    pub(super) invoked: Vec<u64>,
}

impl<'a> Candidates<'a> {
    /// # Errors
    /// [`Stop`] if the budget of `pace` ends before.
    pub(super) fn new(
        steps: &'a [Step<'a>],
        shared: bool,
        pace: &mut Pace<'_>,
    ) -> Result<Candidates<'a>, Stop> {
        let answered: Vec<usize> = (0..steps.len()).filter(|index| steps[*index].rev > 0).collect();
        let step = |at: usize| &steps[answered[at]];
        let by_revision = by_revision(
            answered.len(),
            |at| step(at).proves(),
            |at| (!step(at).is_write(), step(at).invoked),
        );
        let order: Vec<usize> = by_revision.into_iter().map(|at| answered[at]).collect();
        let mut first_return = vec![u64::MAX; order.len() + 1];
        for (position, index) in order.iter().enumerate().rev() {
            first_return[position] = first_return[position + 1].min(steps[*index].returned);
        }
        let mut unknown: Vec<usize> =
            (0..steps.len()).filter(|index| steps[*index].may_have_written()).collect();
        unknown.sort_by_key(|index| steps[*index].invoked);
        let written = |index: &usize| {
            let mut keys = Vec::new();
            may_write(&steps[*index].request, &mut keys);
            (*index, keys)
        };
        let written: FxHashMap<usize, Vec<KeyRange>> = unknown.iter().map(written).collect();
        let mut by_key: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        let mut wide = Vec::new();
        for index in &unknown {
            for keys in &written[index] {
                if is_one_key(keys) {
                    by_key.entry(keys.key.clone()).or_default().push(*index);
                } else {
                    wide.push(*index);
                }
            }
            if writes_anew(&steps[*index].request, &written[index]) {
                wide.push(*index);
            }
        }
        let of_key = |(key, of): (String, Vec<usize>)| {
            let invoked = of.iter().map(|index| steps[*index].invoked).collect();
            KeyCandidates { key, steps: of, invoked }
        };
        let writes = order.iter().map(|index| &steps[*index]).filter(|step| step.is_write());
        let mut evidence = Evidence::of_unnamed(between(&writes.map(|step| step.rev).collect::<Vec<i64>>()));
        let mut implied = ImpliedWrites::of_unknown(unknown.iter().map(|index| &steps[*index]));
        let mut put_counts = PutCounts::of_unknown(steps, &unknown);
        // Each response is visited only once, because most of the time is spent on fetching it from memory.
        for step in steps {
            pace.steps(STEPS_OF_AN_ANSWER)?;
            evidence.add(step);
            implied.add(step);
            put_counts.add(step);
        }
        evidence.end(pace)?;
        let pinned = put_counts.pinned(steps, &unknown, &evidence);
        pinned.iter().for_each(|(index, revision)| implied.add_pinned(&steps[*index], *revision));
        implied.end(&mut evidence, pace)?;
        let snapshots = StateSnapshots::new(steps, &order, pace)?;
        let free = unknown.iter().copied().filter(|index| !pinned.contains_key(index)).collect();
        let mut pinned_in_order: Vec<(i64, usize)> =
            pinned.iter().map(|(index, revision)| (*revision, *index)).collect();
        pinned_in_order.sort_unstable();
        let mut candidates = Candidates {
            steps,
            shared,
            evidence,
            snapshots,
            order,
            first_return,
            written,
            deadlines: RefCell::new(vec![CachedDeadlines::default(); by_key.len()]),
            by_key: by_key.into_iter().map(of_key).collect(),
            range_writers: wide,
            free,
            pinned,
            pinned_at: pinned_in_order.iter().copied().collect(),
            pinned_in_order,
            implied,
            named_revisions: if shared { named(steps, pace)? } else { Vec::new() },
            compacted: compacted(steps),
            plan: WindowPlan::default(),
        };
        candidates.plan = planned(&candidates, pace)?;
        Ok(candidates)
    }

    /// Returns the steps with a response, by revision.
    pub(super) fn order(&self) -> &[usize] {
        &self.order
    }

    /// Returns the steps with unknown outcome that may write one of these keys.
    pub(super) fn writing(&self, keys: &[KeyRange]) -> Vec<usize> {
        let mut writing = self.range_writers.clone();
        for keys in keys {
            if is_one_key(keys) {
                writing.extend(self.by_key[self.lists_of(&keys.key)].iter().flat_map(|of| &of.steps));
            } else {
                let from = &self.by_key[self.lists_of(&keys.key).start..];
                writing.extend(from.iter().take_while(|of| covers(keys, &of.key)).flat_map(|of| &of.steps));
            }
        }
        writing.sort_unstable();
        writing.dedup();
        writing
    }

    /// Returns the index of a key in `by_key` as a range of one; an empty range at the insertion point if the key has
    /// no list.
    pub(super) fn lists_of(&self, key: &str) -> Range<usize> {
        match self.by_key.binary_search_by(|of| of.key.as_str().cmp(key)) {
            Ok(at) => at..at + 1,
            Err(at) => at..at,
        }
    }

    /// Returns the lists that contain all remaining candidates for a revision. If a write at that revision was
    /// observed, its creator is in the list of the observed key, even if it is wanted for another key that it also
    /// wrote.
    pub(super) fn lists_remaining(
        &self,
        revision: i64,
        remaining: &Remaining,
    ) -> impl Iterator<Item = usize> {
        let seen = self.evidence.of(revision).first();
        let lists = seen.map_or(0..self.by_key.len(), |(_, seen)| self.lists_of(seen.key));
        lists.filter(move |list| seen.is_some() || remaining.concerns(&self.by_key[*list].key))
    }

    /// Returns the keys that a step with unknown outcome may write.
    pub(super) fn written(&self, index: usize) -> &[KeyRange] {
        self.written.get(&index).map_or(&[], Vec::as_slice)
    }

    /// Returns whether a step with unknown outcome was invoked before any step from a position on returned, so that it
    /// can have taken effect before that position.
    pub(super) fn began_before(&self, index: usize, position: usize) -> bool {
        self.steps[index].invoked < self.first_return[position]
    }

    /// Returns whether the revision that a step created is known.
    pub(super) fn is_pinned(&self, index: usize) -> bool {
        self.pinned.contains_key(&index)
    }

    /// Returns the step that is known to have created a revision.
    pub(super) fn pinned_to(&self, revision: i64) -> Option<usize> {
        self.pinned_at.get(&revision).copied()
    }

    /// Returns the later revisions with a known creator, from a position on, sorted, each with its step.
    pub(super) fn known_after(&self, revision: i64, position: usize) -> impl Iterator<Item = (i64, usize)> {
        let writes = self.order[position..].iter().filter(|index| self.steps[**index].is_write());
        let mut answered = writes.map(|index| (self.steps[*index].rev, *index)).peekable();
        let first = self.pinned_in_order.partition_point(|(at, _)| *at <= revision);
        let mut pinned = self.pinned_in_order[first..].iter().copied().peekable();
        std::iter::from_fn(move || {
            let before = answered.peek().map_or(i64::MAX, |(at, _)| *at);
            pinned.next_if(|(at, _)| *at < before).or_else(|| answered.next())
        })
    }

    /// Records that a step with unknown outcome was chosen as the creator of a revision: from then on its keys may
    /// differ from what the known writes alone would leave.
    pub(super) fn note_chosen(&self, index: usize, revision: i64) {
        let mut all = self.deadlines.borrow_mut();
        for keys in self.written(index).iter().filter(|keys| is_one_key(keys)) {
            let told = self.implied.keys.get(keys.key.as_str()).and_then(|facts| facts.next_known(revision));
            for known in &mut all[self.lists_of(&keys.key)] {
                known.uncertain_until = known.uncertain_until.max(told.unwrap_or(i64::MAX));
            }
        }
    }

    pub(super) fn invoked(&self, index: usize) -> u64 {
        self.steps[index].invoked
    }

    /// Returns the earliest return time from a position on: a step invoked later has its place after that position.
    pub(super) fn first_return(&self, position: usize) -> u64 {
        self.first_return[position]
    }

    /// Returns the remaining steps that can have created a revision, as far as that does not depend on the state.
    pub(super) fn possible(&self, revision: i64, position: usize, remaining: &Remaining) -> Vec<usize> {
        let seen = self.evidence.of(revision);
        let mut possible: Vec<usize> = Vec::new();
        let mut add = |key: &str, steps: &[usize]| {
            let written = !self.evidence.excludes_write(key, revision);
            let deleted = !self.evidence.excludes_delete(key, revision);
            // The list is in order of invocation.
            let begun = steps.partition_point(|index| self.began_before(*index, position));
            possible.extend(steps[..begun].iter().filter(|index| match &*self.steps[**index].request {
                Request::Put(_) => written,
                Request::Delete(_) => deleted,
                Request::Txn(_) => written || deleted,
                Request::Range(_) | Request::Compact { .. } => false,
            }));
        };
        for list in self.lists_remaining(revision, remaining) {
            let KeyCandidates { key, steps, .. } = &self.by_key[list];
            add(key, steps);
        }
        possible.extend(self.range_writers.iter().filter(|index| self.began_before(**index, position)));
        possible.sort_unstable();
        possible.dedup();
        possible.retain(|index| {
            let written = self.written(*index);
            self.pinned.get(index).is_none_or(|only| *only == revision)
                && remaining.includes(written)
                && seen.iter().all(|(_, seen)| written.iter().any(|keys| keys.key == seen.key))
        });
        possible
    }

    /// Returns how many free steps were invoked before any step from a position on returned.
    pub(super) fn begun(&self, position: usize) -> usize {
        self.free.partition_point(|index| self.began_before(*index, position))
    }

    /// Returns the last revision, in a run of unreported ones, up to which all revisions can be attributed to other
    /// clients; `None` if not even the first can. A step with unknown outcome can just as well have taken effect later,
    /// up to the next revision that a response or request depends on, so room for such steps is reserved only there.
    pub(super) fn attributable_to_others(&self, from: i64, to: i64, position: usize) -> Option<i64> {
        if !self.shared {
            return None;
        }
        let begun = self.begun(position) as i64;
        let seen = self.evidence.all();
        let seen =
            seen.get(seen.partition_point(|(revision, _)| *revision < from)).map(|(revision, _)| *revision);
        let named = self
            .named_revisions
            .get(self.named_revisions.partition_point(|revision| *revision < from))
            .copied();
        let next = seen.into_iter().chain(named.filter(|_| begun > 0)).min();
        let last = next.map_or(to, |next| to.min(next - 1)) - begun;
        (last >= from).then_some(last)
    }

    /// Returns the compacted revision that a step certainly saw when it was invoked; 0 if none.
    pub(super) fn compacted_before(&self, index: usize) -> i64 {
        let before = self.compacted.partition_point(|(returned, _)| *returned < self.invoked(index));
        before.checked_sub(1).map_or(0, |last| self.compacted[last].1)
    }
}

/// Returns whether a request may write a key in one nested transaction and again in another, so that the result equals
/// neither its put alone nor its deletion alone.
fn writes_anew(request: &Request, written: &[KeyRange]) -> bool {
    let Request::Txn(txn) = request else { return false };
    txn.success.iter().chain(&txn.failure).any(|request| matches!(request, Request::Txn(_)))
        && written.iter().enumerate().any(|(at, keys)| written[..at].contains(keys))
}

/// Returns the revisions that requests read or compare with, sorted.
fn named(steps: &[Step<'_>], pace: &mut Pace<'_>) -> Result<Vec<i64>, Stop> {
    fn add(request: &Request, named: &mut Vec<i64>) {
        match request {
            Request::Range(range) => named.extend((range.revision > 0).then_some(range.revision)),
            Request::Txn(txn) => {
                named.extend(txn.compare.iter().filter_map(|compare| match compare.target {
                    CompareTarget::CreateRevision(revision) | CompareTarget::ModRevision(revision) => {
                        Some(revision)
                    }
                    CompareTarget::Value(_) | CompareTarget::Version(_) | CompareTarget::Lease(_) => None,
                }));
                txn.success.iter().chain(&txn.failure).for_each(|request| add(request, named));
            }
            Request::Put(_) | Request::Delete(_) | Request::Compact { .. } => {}
        }
    }
    let mut named = Vec::new();
    for step in steps {
        pace.step()?;
        add(&step.request, &mut named);
    }
    named.sort_unstable();
    named.dedup();
    Ok(named)
}

/// Returns the return time of each compaction, in order, with the newest revision compacted so far.
fn compacted(steps: &[Step<'_>]) -> Vec<(u64, i64)> {
    let answered = steps.iter().filter(|step| step.rev > 0);
    let mut compacted: Vec<(u64, i64)> = answered
        .filter_map(|step| match *step.request {
            Request::Compact { revision } => Some((step.returned, revision)),
            Request::Range(_) | Request::Put(_) | Request::Delete(_) | Request::Txn(_) => None,
        })
        .collect();
    compacted.sort_unstable();
    let mut newest = 0;
    for (_, revision) in &mut compacted {
        newest = newest.max(*revision);
        *revision = newest;
    }
    compacted
}

/// Counts the steps that can have put each pair that a step with unknown outcome may have put.
#[derive(Default)]
struct PutCounts<'a> {
    /// Number of steps per key-value pair.
    of: FxHashMap<(&'a str, &'a str), u32>,
    /// The pairs of one step; a reused buffer.
    pairs: Vec<(&'a str, &'a str)>,
}

impl<'a> PutCounts<'a> {
    fn of_unknown(steps: &'a [Step<'a>], unknown: &[usize]) -> PutCounts<'a> {
        let mut pairs = Vec::new();
        unknown.iter().for_each(|index| may_put(&steps[*index].request, &mut pairs));
        PutCounts { of: pairs.drain(..).map(|pair| (pair, 0)).collect(), pairs }
    }

    fn add(&mut self, step: &'a Step<'a>) {
        self.pairs.clear();
        may_put(&step.request, &mut self.pairs);
        for pair in &self.pairs {
            if let Some(put_counts) = self.of.get_mut(pair) {
                *put_counts += 1;
            }
        }
    }

    /// Returns, for each step with unknown outcome that alone can have put an observed pair, the revision of that
    /// observation.
    fn pinned(
        mut self,
        steps: &'a [Step<'a>],
        unknown: &[usize],
        evidence: &Evidence<'a>,
    ) -> FxHashMap<usize, i64> {
        let mut seen_at: FxHashMap<(&str, &str), i64> = FxHashMap::default();
        for (revision, seen) in evidence.all() {
            if let Some(value) = seen.value.as_deref() {
                seen_at.insert((seen.key, value), *revision);
            }
        }
        let mut pinned = FxHashMap::default();
        for &index in unknown {
            self.pairs.clear();
            may_put(&steps[index].request, &mut self.pairs);
            let alone = self.pairs.iter().filter(|pair| self.of[*pair] == 1);
            let revision = alone.filter_map(|pair| seen_at.get(pair)).next();
            pinned.extend(revision.map(|revision| (index, *revision)));
        }
        pinned
    }
}
