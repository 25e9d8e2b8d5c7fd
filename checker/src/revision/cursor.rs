//! Iterates over the steps that can have created a revision, the most likely first.
//!
//! The number of steps with unknown outcome that never took effect grows with the history, so they are not scanned at
//! every revision. They are kept in one list per key. A list is entered at its newest or oldest step and read only as
//! far as needed.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use super::alternatives::Remaining;
use super::candidates::{Candidates, KeyCandidates, STEPS_OF_A_TRY, UsedSteps};
use super::cost::hurry;
use super::deadlines::Deadlines;
use super::keys::is_one_key;
use super::snapshots::StateSnapshot;
use crate::budget::{Pace, Stop};
use crate::spec::kv::Store;
use crate::spec::kv_types::{KeyRange, Request, TxnRequest};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Creator {
    /// The step with this index, whose outcome is unknown.
    Step(usize),
    /// Another client, outside this history.
    Other,
}

/// How far the candidates of one revision have been tried.
#[derive(Clone, Debug)]
pub(super) struct Cursor {
    stage: Stage,
    /// The step that is known to have created the revision, if it had begun in time.
    pinned: Option<usize>,
    /// The creator that was chosen the last time the replay reached this revision.
    last: Option<Creator>,
    /// Whether another client may have created the revision and this has not been tried.
    other: bool,
    /// Number of free steps that had begun by now.
    begun: usize,
    /// Number of these steps that are currently considered: first the likely ones, later all.
    likely: usize,
    strategy: Strategy,
    /// Remaining candidates of the stages `Demanded` and `Any`, once computed.
    rest: Option<MergedLists>,
    /// Steps already tried. A step with an equal request need not be tried again.
    tried: Vec<usize>,
    /// Steps that fit but are costly, the most likely last.
    costly: Vec<usize>,
    /// Writes due before this revision must be made immediately.
    hurry: i64,
}

impl Cursor {
    /// Recomputes the candidates after `Remaining` has become more restrictive. Steps already tried are not tried
    /// again.
    pub(super) fn narrow(&mut self) {
        self.rest = None;
    }

    /// Returns whether another client may be the creator; true at most once. Other clients write none of the history's
    /// keys.
    fn may_be_other(&mut self, remaining: &Remaining) -> bool {
        let may = self.other && remaining.includes(&[]);
        self.other &= !may;
        may
    }
}

#[derive(Clone, Debug)]
pub(super) struct Strategy {
    pub(super) first: First,
    /// Candidates that are next in line, the most likely last.
    pub(super) queued: Vec<usize>,
    /// Whether the revision belongs to a long run of revisions that no response reports.
    pub(super) crowded: bool,
}

/// Which of several equally possible steps is tried first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum First {
    /// Steps that were invoked last: most of those invoked long ago never took effect.
    Newest,
    /// Steps that were invoked first: a store that queued requests and applied them much later did so in order of
    /// arrival.
    Oldest,
    /// Steps that are next in line, then the oldest.
    Queued,
}

impl First {
    /// The strategies to try, in order. `crowded`: whether the revision belongs to a long run of revisions that no
    /// response reports; `members`: whether the history tells which member received each request.
    pub(super) fn strategies(crowded: bool, members: bool) -> &'static [First] {
        if crowded && members {
            &[First::Queued, First::Oldest, First::Newest]
        } else {
            &[First::Newest, First::Oldest]
        }
    }

    /// Returns the index at which a list with the last index `last` is entered.
    fn place(self, last: usize) -> usize {
        match self {
            First::Newest => last,
            First::Oldest | First::Queued => 0,
        }
    }

    /// Returns the index that follows `place`.
    fn next(self, place: usize, last: usize) -> Option<usize> {
        match self {
            First::Newest => place.checked_sub(1),
            First::Oldest | First::Queued => Some(place + 1).filter(|next| *next <= last),
        }
    }

    /// Returns the priority of a step by its invocation time; higher is tried earlier.
    fn rank(self, invoked: u64) -> u64 {
        match self {
            First::Newest => invoked,
            First::Oldest | First::Queued => u64::MAX - invoked,
        }
    }
}

/// The stages of the search, the most likely candidates first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The step that is known to have created the revision.
    Pinned,
    /// The previous choice for this revision, before an earlier choice was taken back. That was most often done because
    /// of another key, so the work for this key need not be repeated (like phase saving in SAT solvers).
    Last,
    /// Steps that are next in line, if the strategy uses lines.
    Queued,
    /// Steps that a later response requires, in order of their due revisions: for tasks that take one revision each,
    /// this order meets all deadlines if any order does.
    Demanded,
    /// Other clients, if there are any: most revisions without a trace are theirs.
    Other,
    /// All steps that can have created the revision.
    Any,
    /// Costly steps: [`Candidates::is_costly`].
    Costly,
}

/// Number of later revisions with a known creator that are used to estimate which steps are likely.
const KNOWN_LOOK: usize = 4;

/// Stands for the list of steps that write ranges, in place of an index of a key's list.
const WIDE: usize = usize::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum WriteKind {
    Put,
    Delete,
    Either,
}

impl WriteKind {
    /// Returns whether a request may write a key in this way.
    fn is_of(self, request: &Request) -> bool {
        match request {
            Request::Put(_) => self != WriteKind::Delete,
            Request::Delete(_) => self != WriteKind::Put,
            Request::Txn(txn) => txn.success.iter().chain(&txn.failure).any(|request| self.is_of(request)),
            Request::Range(_) | Request::Compact { .. } => false,
        }
    }
}

/// Lists of steps, each in order of invocation, that are merged by priority.
#[derive(Clone, Debug)]
struct MergedLists {
    first: First,
    heap: BinaryHeap<ListEntry>,
}

/// The next entry of one list. The derived order is intended: the greatest entry has the earliest due revision, then
/// the highest priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ListEntry {
    due: Reverse<(i64, usize)>,
    rank: u64,
    index: usize,
    list: usize,
    /// The index in the list and the last index to consider; `None` for a single step.
    place: Option<(usize, usize)>,
    /// Steps that write in another way are skipped.
    kind: WriteKind,
}

impl Candidates<'_> {
    /// `last`: the creator that was chosen the last time the replay reached this revision.
    pub(super) fn cursor(
        &self,
        revision: i64,
        position: usize,
        last: Option<Creator>,
        how: Strategy,
    ) -> Cursor {
        let begun = self.begun(position);
        let other = self.shared && self.evidence.of(revision).is_empty();
        let pinned = self.pinned_to(revision).filter(|index| self.began_before(*index, position));
        Cursor {
            stage: Stage::Pinned,
            pinned,
            last,
            other,
            begun,
            likely: if self.shared || !how.crowded {
                begun
            } else {
                begun.min(self.likely(revision, position))
            },
            strategy: how,
            rest: None,
            tried: Vec::new(),
            costly: Vec::new(),
            hurry: 0,
        }
    }

    /// Returns how many free steps had begun before the latest invocation among the next few writes with a known
    /// revision: most writes take effect roughly in the order in which they began.
    fn likely(&self, revision: i64, position: usize) -> usize {
        let next: Vec<u64> =
            self.known_after(revision, position).take(KNOWN_LOOK).map(|(_, at)| self.invoked(at)).collect();
        match next.iter().max() {
            Some(last) if next.len() == KNOWN_LOOK => {
                self.free.partition_point(|index| self.invoked(*index) < *last)
            }
            Some(_) | None => usize::MAX,
        }
    }

    /// Returns the next candidate that can have created the revision.
    ///
    /// # Errors
    /// [`Stop`] if the budget of `pace` ends before.
    pub(super) fn next(
        &self,
        store: &mut Store,
        revision: i64,
        cursor: &mut Cursor,
        (used, remaining): (&UsedSteps, &Remaining),
        pace: &mut Pace<'_>,
    ) -> Result<Option<Creator>, Stop> {
        loop {
            pace.steps(STEPS_OF_A_TRY)?;
            let candidate = match cursor.stage {
                Stage::Pinned => {
                    cursor.stage = Stage::Last;
                    cursor.pinned
                }
                Stage::Last => {
                    cursor.stage = Stage::Queued;
                    let last = cursor.last;
                    match last {
                        Some(Creator::Other) if cursor.may_be_other(remaining) => {
                            return Ok(Some(Creator::Other));
                        }
                        Some(Creator::Step(index)) => {
                            Some(index).filter(|index| self.is_begun(*index, cursor.begun))
                        }
                        Some(Creator::Other) | None => None,
                    }
                }
                Stage::Queued => {
                    let next = cursor.strategy.queued.pop();
                    if next.is_none() {
                        cursor.stage = Stage::Demanded;
                    }
                    next
                }
                Stage::Demanded => {
                    let hurry = &mut cursor.hurry;
                    let rest = cursor.rest.get_or_insert_with(|| {
                        let (rest, now) = self.demanded(
                            store,
                            cursor.likely,
                            (cursor.strategy.first, cursor.strategy.crowded),
                            remaining,
                        );
                        *hurry = now;
                        rest
                    });
                    let next = self.next_of(rest);
                    if next.is_none() {
                        (cursor.stage, cursor.rest) = (Stage::Other, None);
                    }
                    next
                }
                Stage::Other => {
                    cursor.stage = Stage::Any;
                    if cursor.may_be_other(remaining) {
                        return Ok(Some(Creator::Other));
                    }
                    None
                }
                Stage::Any => {
                    let (begun, first) = (cursor.likely, cursor.strategy.first);
                    let rest = cursor
                        .rest
                        .get_or_insert_with(|| self.any(store, (revision, begun), first, remaining));
                    let next = self.next_of(rest);
                    if next.is_none() {
                        cursor.stage = Stage::Costly;
                        cursor.costly.reverse();
                    }
                    next
                }
                Stage::Costly => {
                    let next = cursor.costly.pop();
                    if next.is_none() {
                        if cursor.likely == cursor.begun {
                            return Ok(None);
                        }
                        (cursor.stage, cursor.likely, cursor.rest) = (Stage::Demanded, cursor.begun, None);
                    }
                    next
                }
            };
            let Some(index) =
                candidate.filter(|index| self.fits(*index, store, revision, cursor, used, remaining))
            else {
                continue;
            };
            if cursor.strategy.crowded
                && matches!(cursor.stage, Stage::Demanded | Stage::Any)
                && self.is_costly(index, store, cursor.hurry)
            {
                if !cursor.costly.contains(&index) {
                    cursor.costly.push(index);
                }
                continue;
            }
            cursor.tried.push(index);
            return Ok(Some(Creator::Step(index)));
        }
    }

    /// Returns free steps, among the first `begun`, that a later response requires, and the revision before which all
    /// due writes must be made immediately. A deletion is only demanded if it is that urgent: until the key is deleted,
    /// it can still be put.
    fn demanded(
        &self,
        store: &Store,
        begun: usize,
        (first, crowded): (First, bool),
        remaining: &Remaining,
    ) -> (MergedLists, i64) {
        let revision = store.rev() + 1;
        let mut places = MergedLists { first, heap: BinaryHeap::new() };
        let Some(until) = self.begun_until(begun) else { return (places, 0) };
        let mut deadlines = self.deadlines.borrow_mut();
        let mut found: Vec<(i64, WriteKind, usize, usize)> = Vec::new();
        for list in self.lists_remaining(revision, remaining) {
            let KeyCandidates { key, invoked, .. } = &self.by_key[list];
            let Some(last) = last_begun(invoked, until) else { continue };
            // The requirements of a key are the same for all steps that write it.
            let Deadlines { put, delete } =
                self.implied.deadlines_of(&self.evidence, store, key, &mut deadlines[list]);
            found.extend(put.map(|due| (due, WriteKind::Put, list, last)));
            found.extend(delete.map(|due| (due, WriteKind::Delete, list, last)));
        }
        found.sort_unstable();
        let hurry = hurry(revision, found.iter().map(|(due, ..)| *due));
        for (due, kind, list, last) in found {
            let KeyCandidates { key, steps, .. } = &self.by_key[list];
            if crowded && kind == WriteKind::Delete && due > hurry {
                continue;
            }
            if !self.plan.has(key) {
                self.enter(&mut places, (Reverse((due, 0)), kind), list, last);
                continue;
            }
            // Skip steps that are planned for another place.
            let free = steps[..=last].iter().filter(|index| !self.is_pinned(**index));
            for &index in free.filter(|index| self.plan.allows(**index, revision)) {
                let window = self.plan.window(index);
                let (before, turn) = window.map_or((due, 0), |window| (window.before.min(due), window.turn));
                let due = Reverse((before, turn));
                let rank = first.rank(self.invoked(index));
                places.heap.push(ListEntry { due, rank, index, list, place: None, kind });
            }
        }
        (places, hurry)
    }

    /// Returns free steps, among the first `begun`, that write some key in a way that can have created the revision.
    /// They are looked up by key, because responses show most keys and there are many steps with unknown outcome.
    fn any(
        &self,
        store: &Store,
        (revision, begun): (i64, usize),
        first: First,
        remaining: &Remaining,
    ) -> MergedLists {
        let mut places = MergedLists { first, heap: BinaryHeap::new() };
        let Some(until) = self.begun_until(begun) else { return places };
        for list in self.lists_remaining(revision, remaining) {
            let KeyCandidates { key, invoked, .. } = &self.by_key[list];
            if let Some(last) = last_begun(invoked, until)
                && let Some(kind) = self.possible_kind(store, key, revision)
            {
                self.enter(&mut places, (Reverse((0, 0)), kind), list, last);
            }
        }
        // A step that put an observed value is in the list of its key, so the list of ranges is not needed for it.
        let wide = self.range_writers.partition_point(|index| self.invoked(*index) <= until);
        if let Some(last) = wide.checked_sub(1)
            && self.evidence.of(revision).is_empty()
        {
            self.enter(&mut places, (Reverse((0, 0)), WriteKind::Either), WIDE, last);
        }
        places
    }

    /// Returns how a key can have been written at a revision, for any value; `None` if it cannot. A step that writes
    /// several keys is also found through its other keys.
    fn possible_kind(&self, store: &Store, key: &str, revision: i64) -> Option<WriteKind> {
        if self.evidence.excludes_write(key, revision) {
            return None;
        }
        let put = !self.implied.never_fits(key, &store.after_put(key, Arc::default()));
        let delete = store.get(key).is_some()
            && !self.evidence.excludes_delete(key, revision)
            && !self.implied.absence_leads_nowhere(key, revision);
        match (put, delete) {
            (true, true) => Some(WriteKind::Either),
            (true, false) => Some(WriteKind::Put),
            (false, true) => Some(WriteKind::Delete),
            (false, false) => None,
        }
    }

    fn list(&self, list: usize) -> &[usize] {
        if list == WIDE { &self.range_writers } else { &self.by_key[list].steps }
    }

    /// Enters a list whose last index to consider is `last`.
    fn enter(
        &self,
        places: &mut MergedLists,
        what: (Reverse<(i64, usize)>, WriteKind),
        list: usize,
        last: usize,
    ) {
        let place = places.first.place(last);
        self.go_on(places, what, list, (place, last));
    }

    fn go_on(
        &self,
        places: &mut MergedLists,
        (due, kind): (Reverse<(i64, usize)>, WriteKind),
        list: usize,
        (place, last): (usize, usize),
    ) {
        let index = self.list(list)[place];
        let rank = places.first.rank(self.invoked(index));
        places.heap.push(ListEntry { due, rank, index, list, place: Some((place, last)), kind });
    }

    fn next_of(&self, places: &mut MergedLists) -> Option<usize> {
        loop {
            let ListEntry { due, index, list, place, kind, .. } = places.heap.pop()?;
            if let Some((place, last)) = place
                && let Some(next) = places.first.next(place, last)
            {
                self.go_on(places, (due, kind), list, (next, last));
            }
            if !self.is_pinned(index) && kind.is_of(&self.steps[index].request) {
                return Some(index);
            }
        }
    }

    /// Returns the invocation time of the last of the first `begun` free steps.
    fn begun_until(&self, begun: usize) -> Option<u64> {
        Some(self.invoked(self.free[begun.checked_sub(1)?]))
    }

    /// Returns whether a step is free and among the first `begun` free steps.
    fn is_begun(&self, index: usize, begun: usize) -> bool {
        !self.is_pinned(index) && self.begun_until(begun).is_some_and(|until| self.invoked(index) <= until)
    }

    /// Returns whether a step remains, has not been tried, and can have created the revision.
    fn fits(
        &self,
        index: usize,
        store: &mut Store,
        revision: i64,
        cursor: &Cursor,
        used: &UsedSteps,
        remaining: &Remaining,
    ) -> bool {
        let request = &self.steps[index].request;
        !used.contains_key(&index)
            && remaining.includes(self.written(index))
            && !cursor.tried.iter().any(|tried| self.steps[*tried].request == *request)
            && self.can_make(store, revision, index)
    }

    fn can_make(&self, store: &mut Store, revision: i64, index: usize) -> bool {
        let request = &*self.steps[index].request;
        let seen = self.evidence.of(revision);
        let snapshot = self.snapshots.after(revision);
        // Handles the common requests without applying them, unless a response shows the state to compare with.
        let can = match request {
            Request::Put(put) => {
                if self.evidence.excludes_write(&put.key, revision) {
                    return false;
                }
                let pair = store.after_put(&put.key, Arc::from(put.value.as_str()));
                pair.mod_revision == revision
                    && seen.iter().all(|(_, seen)| seen.key == put.key && seen.fits(&pair, revision))
                    && !self.implied.leads_nowhere(&put.key, &pair)
            }
            Request::Delete(delete) if is_one_key(&delete.keys) => {
                let key = &delete.keys.key;
                store.rev() + 1 == revision
                    && store.get(key).is_some()
                    && seen.is_empty()
                    && !self.evidence.excludes_delete(key, revision)
                    && !self.implied.absence_leads_nowhere(key, revision)
            }
            Request::Delete(_) | Request::Txn(_) | Request::Range(_) | Request::Compact { .. } => {
                return self.can_make_whole(store, revision, index, snapshot);
            }
        };
        can && snapshot.is_none_or(|snapshot| {
            let before = store.mark();
            let fits = store.apply(request).is_ok() && snapshot.fits(store);
            store.take_back(request, before);
            store.go_back(before);
            fits
        })
    }

    /// Like `can_make`, for any request: applies it and inspects the result.
    fn can_make_whole(
        &self,
        store: &mut Store,
        revision: i64,
        index: usize,
        snapshot: Option<StateSnapshot<'_>>,
    ) -> bool {
        let (request, keys) = (&*self.steps[index].request, self.written(index));
        let seen = self.evidence.of(revision);
        if let Request::Txn(txn) = request
            && self.branch_is_excluded(txn, store, revision)
        {
            return false;
        }
        if !seen.iter().all(|(_, seen)| keys.iter().any(|keys| keys.key == seen.key)) {
            return false;
        }
        let before = store.mark();
        // The replay does not place compactions, but the request saw every compaction that had returned before it
        // began.
        store.set_compacted(self.compacted_before(index));
        let made = store.apply(request).is_ok_and(|reply| reply.rev == revision);
        store.set_compacted(0);
        let can = made
            && snapshot.is_none_or(|snapshot| snapshot.fits(store))
            && self.evidence.fits(store, revision)
            && !keys.iter().any(|keys| self.excluded(store, before.rev(), keys));
        store.take_back(request, before);
        store.go_back(before);
        can
    }

    /// Returns whether a response rules out a put in the branch that the transaction would take. This is cheaper than
    /// applying it.
    fn branch_is_excluded(&self, txn: &TxnRequest, store: &Store, revision: i64) -> bool {
        let branch = if store.compares_then(&txn.compare, store.rev()) { &txn.success } else { &txn.failure };
        branch.iter().any(|request| match request {
            Request::Put(put) => self.evidence.excludes_write(&put.key, revision),
            Request::Range(_) | Request::Delete(_) | Request::Txn(_) | Request::Compact { .. } => false,
        })
    }

    /// Returns whether a response rules out one of the changes made to these keys since revision `before`.
    fn excluded(&self, store: &Store, before: i64, keys: &KeyRange) -> bool {
        let revision = store.rev();
        let put = store.get(&keys.key).filter(|pair| pair.mod_revision == revision);
        if put.is_some_and(|pair| {
            self.evidence.excludes_write(&keys.key, revision) || self.implied.leads_nowhere(&keys.key, pair)
        }) {
            return true;
        }
        store.range_at(keys, before).filter(|(key, _)| store.get(key).is_none()).any(|(key, _)| {
            self.evidence.excludes_delete(key, revision) || self.implied.absence_leads_nowhere(key, revision)
        })
    }
}

/// Returns the index of the last step in the list that was invoked by time `until`.
fn last_begun(invoked: &[u64], until: u64) -> Option<usize> {
    invoked.partition_point(|at| *at <= until).checked_sub(1)
}
