//! Finds the earlier choices that may have caused a contradiction.
//!
//! The response of a step depends only on the keys that the step names. A choice is relevant to a key if the chosen
//! step wrote the key, or if another candidate that may write the key could have been chosen instead. It is not
//! relevant if a response between the choice and the contradiction shows the key's full state: every earlier choice had
//! to lead to that state. If the chosen step did not write the key, only candidates that write it are worth trying
//! instead ([`Alternatives`]).

use std::cell::RefCell;
use std::rc::Rc;

use rustc_hash::FxHashMap;

use super::alternatives::{Alternatives, ConflictSet};
use super::candidates::{Candidates, UsedSteps};
use super::cursor::Creator;
use super::differences::Difference;
use super::keys::{Keys, is_one_key};
use super::step::{Expectation, Step};
use crate::spec::kv::covers;
use crate::spec::kv_types::{KeyRange, Request, Response};

#[derive(Clone, Copy, Debug)]
pub(super) struct Creation {
    pub(super) by: Creator,
    pub(super) revision: i64,
    pub(super) position: usize,
}

/// The places where responses show the full state of keys.
pub(super) struct ConflictFinder<'a> {
    /// Key ranges whose full state a response shows: the position of the response, the range, and the revision of the
    /// state.
    shown: Vec<(usize, &'a KeyRange, i64)>,
    /// Cached results of [`ConflictFinder::shown_at`], by key.
    last_shown_cache: RefCell<FxHashMap<String, LastView>>,
}

/// Cached result: the last full view of a key before some position.
#[derive(Clone, Copy)]
struct LastView {
    /// The search covered the positions below this one.
    before: usize,
    /// Position of the response and revision of the state that it shows; `None` if no response shows the key.
    shown: Option<(usize, i64)>,
}

/// A step that may write one of the keys in question, and the newest revision at which the key that it writes was shown
/// in full.
struct Writer {
    index: usize,
    shown: i64,
}

impl<'a> ConflictFinder<'a> {
    pub(super) fn new(steps: &'a [Step<'a>], order: &[usize]) -> ConflictFinder<'a> {
        let mut shown = Vec::new();
        for (position, index) in order.iter().enumerate() {
            show_in_full(&steps[*index], |keys, revision| shown.push((position, keys, revision)));
        }
        ConflictFinder { shown, last_shown_cache: RefCell::default() }
    }

    /// Returns the choices, by index, that may affect the doubtful state at a position.
    pub(super) fn conflicts_of(
        &self,
        made: &[Creation],
        used: &UsedSteps,
        candidates: &Candidates<'_>,
        difference: &Difference,
        position: usize,
    ) -> ConflictSet {
        let Difference { keys, as_of } = difference;
        let mut conflicts = ConflictSet::default();
        // Choices are made in the order of their revisions, so a later choice cannot affect an earlier state.
        let made = &made[..made.partition_point(|made| made.revision <= *as_of)];
        if made.is_empty() || keys.is_empty() {
            return conflicts;
        }
        let writing = candidates.writing(keys);
        let keys = Rc::new(Keys::of(keys));
        let writers: Vec<Writer> = writing
            .into_iter()
            // A step that was invoked later cannot affect the state.
            .filter(|index| candidates.began_before(*index, position))
            .filter_map(|index| {
                let shown = self.last_shown(candidates.written(index), &keys, position)?;
                // A view of a newer state says nothing about the requested one.
                Some(Writer { index, shown: if shown <= *as_of { shown } else { 0 } })
            })
            .collect();
        let Some(oldest) = writers.iter().map(|writer| writer.shown).min() else { return conflicts };
        for writer in &writers {
            // Either the step wrote the keys at that revision, or it was used up there and is missing elsewhere.
            if let Some(choice) = used.get(&writer.index).filter(|choice| **choice < made.len()) {
                conflicts.add(*choice, Alternatives::anything());
            }
        }
        let shown: FxHashMap<usize, i64> =
            writers.iter().map(|writer| (writer.index, writer.shown)).collect();
        let first_begun = FirstBegun::new(&writers, candidates);
        for (choice, made) in made.iter().enumerate().rev().take_while(|(_, made)| made.revision > oldest) {
            if matches!(made.by, Creator::Step(index) if shown.contains_key(&index)) {
                continue;
            }
            let pinned = candidates.pinned_to(made.revision).filter(|index| {
                shown.get(index).is_some_and(|shown| made.revision > *shown)
                    && candidates.began_before(*index, made.position)
            });
            if pinned.is_some() || first_begun.any(made, candidates) {
                conflicts.add(choice, Alternatives::writes(Rc::clone(&keys)));
            }
        }
        conflicts
    }

    /// Returns the revision at which the keys that `written` and `keys` have in common were last shown in full; the
    /// lowest one if there are several keys, 0 if one was never shown. `None` if they have no key in common.
    fn last_shown(&self, written: &[KeyRange], keys: &Keys, position: usize) -> Option<i64> {
        let common = written.iter().filter(|written| keys.overlap(written));
        let last = |written: &KeyRange| {
            if is_one_key(written) { self.shown_at(&written.key, position) } else { 0 }
        };
        common.map(last).min()
    }

    /// Returns the revision at which a key was last shown in full before a position; 0 if never. Successive queries are
    /// for nearby positions, so the cache answers most of the search.
    fn shown_at(&self, key: &str, position: usize) -> i64 {
        let mut all = self.last_shown_cache.borrow_mut();
        let known = all.get(key).copied();
        let look = |from: usize| {
            let before = self.shown.partition_point(|(at, _, _)| *at < position);
            let mut shown = self.shown[..before].iter().rev().take_while(|(at, _, _)| *at >= from);
            shown.find(|(_, keys, _)| covers(keys, key)).map(|(at, _, revision)| (*at, *revision))
        };
        let shown = match known {
            Some(known) if position >= known.before => look(known.before).or(known.shown),
            Some(LastView { shown, .. }) if shown.is_none_or(|(at, _)| at < position) => shown,
            Some(_) | None => look(0),
        };
        let before = known.map_or(position, |known| known.before.max(position));
        // A result for a later position covers more, so keep that one.
        if known.is_none_or(|known| position >= known.before) {
            all.insert(key.to_owned(), LastView { before, shown });
        }
        shown.map_or(0, |(_, revision)| revision)
    }
}

/// Writers that are not pinned to a revision, sorted by the revision at which their keys were last shown; each with the
/// earliest invocation among the writers up to it.
struct FirstBegun(Vec<(i64, u64)>);

impl FirstBegun {
    fn new(writers: &[Writer], candidates: &Candidates<'_>) -> FirstBegun {
        let free = writers.iter().filter(|writer| !candidates.is_pinned(writer.index));
        let mut begun: Vec<(i64, u64)> =
            free.map(|writer| (writer.shown, candidates.invoked(writer.index))).collect();
        begun.sort_unstable();
        let mut first = u64::MAX;
        for (_, invoked) in &mut begun {
            first = first.min(*invoked);
            *invoked = first;
        }
        FirstBegun(begun)
    }

    /// Returns whether one of them could have been chosen instead, with its key not shown in full since.
    fn any(&self, made: &Creation, candidates: &Candidates<'_>) -> bool {
        let older = self.0.partition_point(|(shown, _)| *shown < made.revision);
        older.checked_sub(1).is_some_and(|last| self.0[last].1 < candidates.first_return(made.position))
    }
}

/// Calls `show` with each key range whose full state the step's response shows, and the revision of that state.
fn show_in_full<'a>(step: &'a Step<'a>, mut show: impl FnMut(&'a KeyRange, i64)) {
    match (&*step.request, &step.expect) {
        (Request::Range(range), Expectation::Found(found)) => {
            if found.is_none_or(|found| found.version.is_some() && found.mod_revision.is_some()) {
                show(&range.keys, step.rev);
            }
        }
        (request, Expectation::Response(response)) if !step.is_write() => {
            request.visit_answered(response, &mut |request, response| {
                if let (Request::Range(range), Response::Range { more: false, .. }) = (request, response)
                    && !range.count_only
                    && !range.keys_only
                    && !range.selection.filters()
                {
                    show(&range.keys, if range.revision > 0 { range.revision } else { step.rev });
                }
            });
        }
        (
            _,
            Expectation::Found(_)
            | Expectation::Response(_)
            | Expectation::Unknown
            | Expectation::Written
            | Expectation::Swapped(_),
        ) => {}
    }
}
