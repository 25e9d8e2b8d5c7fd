//! Derives from responses the writes that they imply but do not show.
//!
//! A key's version counts its puts. So two responses tell how many puts lie between them and, if no put is missing,
//! which value each put found. A key that existed and is now absent must have been deleted.

use std::collections::BTreeSet;
use std::ops::Bound;

use rustc_hash::FxHashMap;

use super::evidence::{Evidence, VersionedWrite};
use super::keys::is_one_key;
use super::step::{Expectation, Step};
use crate::budget::{Pace, Stop};
use crate::spec::kv::{Pair, covers, may_mutate};
use crate::spec::kv_types::{Compare, CompareOp, CompareTarget, KeyRange, KeyValue, Request, Response};

/// Maximum number of absent keys recorded from one response.
const ABSENT_MAX: usize = 256;

#[derive(Debug, Default)]
pub(super) struct KeyFacts<'a> {
    /// Key-value pairs in responses, by the revision of their latest write.
    pub(super) shown: Vec<VersionedWrite>,
    /// Revisions at which the key was certainly put.
    pub(super) puts: Vec<i64>,
    /// The known requests among these puts, by revision.
    links: Vec<(i64, Link<'a>)>,
    /// Revisions at which an acknowledged operation deleted the key, or may have.
    pub(super) deletes: Vec<i64>,
    /// Revisions at which the key was certainly absent.
    pub(super) absent: Vec<i64>,
    /// Revisions at which the key certainly existed although no response shows its value.
    pub(super) present: Vec<i64>,
    /// Spans of revisions in which a write is required that no response reports: [`KeyFacts::find_required`].
    pub(super) required: Vec<(i64, i64)>,
}

/// A put of a key: the value that it requires and the value that it leaves.
#[derive(Clone, Copy, Debug)]
pub(super) struct Link<'a> {
    /// The value that the key must hold before the put; `None` for any.
    needs: Option<&'a str>,
    pub(super) leaves: &'a str,
}

impl<'a> Link<'a> {
    /// Returns the key and the link if the request, where it writes, puts one key and nothing else.
    pub(super) fn of(request: &'a Request) -> Option<(&'a str, Link<'a>)> {
        match request {
            Request::Put(put) => Some((&put.key, Link { needs: None, leaves: &put.value })),
            Request::Txn(txn) => {
                let ([Request::Put(put)], false) = (&txn.success[..], txn.failure.iter().any(may_mutate))
                else {
                    return None;
                };
                let needs = txn.compare.iter().find_map(|compare| match (compare.op, &compare.target) {
                    (CompareOp::Equal, CompareTarget::Value(value))
                        if compare.keys.end.is_none() && compare.keys.key == put.key =>
                    {
                        Some(value.as_str())
                    }
                    _ => None,
                });
                Some((&put.key, Link { needs, leaves: &put.value }))
            }
            Request::Range(_) | Request::Delete(_) | Request::Compact { .. } => None,
        }
    }

    /// Returns whether the required value can match what the key holds; `holds` is `None` if unknown.
    pub(super) fn finds(&self, holds: Option<&str>) -> bool {
        self.needs.is_none_or(|needs| holds.is_none_or(|holds| holds == needs))
    }
}

/// Missing puts of a key between two responses that show it.
#[derive(Debug)]
pub(super) struct Gap<'a> {
    pub(super) missing: usize,
    /// The revision that the earlier response shows, or up to which the key was absent.
    pub(super) after: i64,
    /// The value of the key at that revision, if known.
    pub(super) holds: Option<&'a str>,
    /// Revisions of the known puts since then, each with its link if known. The last is the put that the later response
    /// shows.
    pub(super) puts: Vec<(i64, Option<Link<'a>>)>,
}

impl<'a> KeyFacts<'a> {
    fn link(&self, revision: i64) -> Option<Link<'a>> {
        let at = self.links.binary_search_by_key(&revision, |(at, _)| *at).ok()?;
        Some(self.links[at].1)
    }

    /// Returns whether one of the puts between `revision`, at which the key holds `pair`, and the next response that
    /// shows the key does not find the value that it requires. All these puts are known.
    fn breaks_chain(&self, pair: &Pair, revision: i64) -> bool {
        let next = self.shown.partition_point(|(modified, _, _)| *modified <= revision);
        let Some((last, _, _)) = self.shown.get(next) else { return false };
        let mut holds = Some(&*pair.value);
        let after = self.puts.partition_point(|at| *at <= revision);
        for put in self.puts[after..].iter().take_while(|put| *put <= last) {
            let link = self.link(*put);
            if link.is_some_and(|link| !link.finds(holds)) {
                return true;
            }
            holds = link.map(|link| link.leaves);
        }
        false
    }

    /// Returns the next write after a revision that a response shows.
    pub(super) fn next_shown(&self, revision: i64) -> Option<i64> {
        let next = self.shown.partition_point(|(modified, _, _)| *modified <= revision);
        self.shown.get(next).map(|(modified, _, _)| *modified)
    }

    /// For a key that is absent at `revision`: if the next response that shows the key counts more puts than are known,
    /// returns the revision before which they must be made and their number. Only for keys that are never deleted.
    pub(super) fn lacks_first_put(&self, revision: i64) -> Option<(i64, i64)> {
        let next = self.shown.partition_point(|(modified, _, _)| *modified <= revision);
        let (modified, create, version) = *self.shown.get(next)?;
        let known = count(&self.puts, revision + 1, modified.saturating_add(1));
        let missing = version.saturating_sub(known);
        (create.is_none() && missing > 0).then_some((modified, missing))
    }

    /// For a key that is absent at `revision` but certainly exists later: if no response reports the put, returns the
    /// revision before which it must have happened.
    pub(super) fn lacks_put(&self, revision: i64) -> Option<i64> {
        let there = *self.present.get(self.present.partition_point(|at| *at < revision))?;
        let limit = there.saturating_add(1);
        (count(&self.puts, revision + 1, limit) == 0).then_some(limit)
    }
}

/// Facts that responses tell about all keys.
#[derive(Debug, Default)]
pub(super) struct ImpliedWrites<'a> {
    pub(super) keys: FxHashMap<&'a str, KeyFacts<'a>>,
    /// Deletions of ranges, by revision; each may affect any key in its range.
    range_deletes: Vec<(i64, KeyRange)>,
    /// The keys that steps with unknown outcome may delete.
    possible_deletes: PossibleDeletes<'a>,
    /// Revisions whose writes are completely known from responses.
    made: Vec<i64>,
    /// Runs of all other revisions, as first and last of each run.
    pub(super) unreported: Vec<(i64, i64)>,
}

/// Keys that may have been deleted by a request without a response.
#[derive(Debug, Default)]
struct PossibleDeletes<'a> {
    one: BTreeSet<&'a str>,
    wide: Vec<KeyRange>,
}

impl<'a> PossibleDeletes<'a> {
    fn add(&mut self, request: &'a Request) {
        match request {
            Request::Delete(delete) if is_one_key(&delete.keys) => {
                self.one.insert(&delete.keys.key);
            }
            Request::Delete(delete) => self.wide.push(delete.keys.clone()),
            Request::Txn(txn) => txn.success.iter().chain(&txn.failure).for_each(|request| self.add(request)),
            Request::Put(_) | Request::Range(_) | Request::Compact { .. } => {}
        }
    }

    fn include(&self, key: &str) -> bool {
        self.one.contains(key) || self.wide.iter().any(|keys| covers(keys, key))
    }

    /// Returns the keys in a range that may be deleted by a single-key request.
    fn within(&self, keys: &KeyRange) -> impl Iterator<Item = &'a str> {
        let from = self.one.range::<str, _>((Bound::Included(keys.key.as_str()), Bound::Unbounded));
        from.copied().take_while(|key| covers(keys, key))
    }
}

impl<'a> ImpliedWrites<'a> {
    /// Starts with the possible deletions by steps with unknown outcome and no other facts.
    pub(super) fn of_unknown(unknown: impl Iterator<Item = &'a Step<'a>>) -> ImpliedWrites<'a> {
        let mut implied = ImpliedWrites::default();
        unknown.for_each(|step| implied.possible_deletes.add(&step.request));
        implied
    }

    pub(super) fn add(&mut self, step: &'a Step<'a>) {
        if step.is_write() {
            self.made.push(step.rev);
            if let Some((key, link)) = Link::of(&step.request) {
                self.facts(key).links.push((step.rev, link));
            }
        }
        match &step.expect {
            Expectation::Response(response) => self.response(&step.request, response, step),
            Expectation::Written => self.put(&step.request, step.rev),
            Expectation::Swapped(true) => {
                if let Request::Txn(txn) = &*step.request {
                    txn.success.iter().for_each(|request| self.put(request, step.rev));
                }
            }
            Expectation::Found(None) => {
                if let Request::Range(range) = &*step.request {
                    self.facts(&range.keys.key).absent.push(step.rev);
                }
            }
            Expectation::Unknown | Expectation::Found(Some(_)) | Expectation::Swapped(false) => {}
        }
    }

    /// Records a step with unknown outcome that can only have created `revision`, because its values were observed
    /// there.
    pub(super) fn add_pinned(&mut self, step: &'a Step<'a>, revision: i64) {
        // If the step may have written more keys, only the observed part is known.
        if let Some((key, link)) = Link::of(&step.request) {
            self.made.push(revision);
            self.facts(key).links.push((revision, link));
        }
    }

    /// Completes the collection with the writes that `evidence` found. Queries are valid only afterwards.
    ///
    /// # Errors
    /// [`Stop`] if the budget of `pace` ends before.
    pub(super) fn end(&mut self, evidence: &mut Evidence<'a>, pace: &mut Pace<'_>) -> Result<(), Stop> {
        for (key, puts, shown) in evidence.take_writes() {
            pace.steps(puts.len())?;
            let facts = self.facts(key);
            facts.puts.extend(puts);
            facts.shown = shown;
        }
        // A range deletion may have deleted any key.
        let any_range = !self.range_deletes.is_empty() || !self.possible_deletes.wide.is_empty();
        for facts in self.keys.values_mut() {
            pace.steps(facts.puts.len())?;
            facts.shown.sort_unstable();
            facts.shown.dedup();
            facts.links.sort_by_key(|(revision, _)| *revision);
            for revisions in [&mut facts.puts, &mut facts.deletes, &mut facts.absent, &mut facts.present] {
                revisions.sort_unstable();
                revisions.dedup();
            }
            facts.required = if any_range { vec![(0, i64::MAX)] } else { facts.find_required() };
        }
        self.range_deletes.sort_by_key(|(revision, _)| *revision);
        self.made.sort_unstable();
        self.made.dedup();
        self.unreported = between(&self.made);
        Ok(())
    }

    /// Returns how many revisions in `[from, to)` may contain writes that no response reports.
    fn unnamed(&self, from: i64, to: i64) -> i64 {
        to.saturating_sub(from).saturating_sub(count(&self.made, from, to))
    }

    /// Returns how many puts of a key are missing between `revision`, at which the key holds `pair`, and the next
    /// response that shows the key, together with the revision that this response shows. The number is negative if
    /// there are too many puts, or if more are missing than can have happened. `None` if nothing is known.
    pub(super) fn missing_puts(
        &self,
        facts: &KeyFacts<'a>,
        pair: &Pair,
        revision: i64,
    ) -> Option<(i64, i64)> {
        let next = facts.shown.partition_point(|(modified, _, _)| *modified <= revision);
        let (modified, create, version) = *facts.shown.get(next)?;
        if create.is_some_and(|create| create != pair.create_revision) {
            return None;
        }
        let known = count(&facts.puts, revision + 1, modified.saturating_add(1));
        let missing = version.saturating_sub(pair.version).saturating_sub(known);
        let too_many = missing > 0 && missing > self.unnamed(revision + 1, modified);
        Some((if too_many { -1 } else { missing }, modified))
    }

    /// Returns whether a store that has just put `pair` cannot reach the next response that shows the key. Either this
    /// put is one too many, or it was the last missing one and the puts after it do not find the values that they
    /// require, or the key is absent later and no operation can have deleted it.
    pub(super) fn leads_nowhere(&self, key: &str, pair: &Pair) -> bool {
        let Some(facts) = self.keys.get(key) else { return false };
        self.never_fits(key, pair)
            || matches!(self.missing_puts(facts, pair, pair.mod_revision), Some((0, _)))
                && facts.breaks_chain(pair, pair.mod_revision)
    }

    /// Like [`ImpliedWrites::leads_nowhere`], restricted to the reasons that do not depend on the value.
    pub(super) fn never_fits(&self, key: &str, pair: &Pair) -> bool {
        let Some(facts) = self.keys.get(key) else { return false };
        if let Some(limit) = self.lacks_delete(facts, key, pair.mod_revision)
            && (self.unnamed(pair.mod_revision + 1, limit) == 0 || !self.possible_deletes.include(key))
        {
            return true;
        }
        self.missing_puts(facts, pair, pair.mod_revision).is_some_and(|(missing, _)| missing < 0)
    }

    /// Returns whether a store that has just deleted a key at `revision` cannot reach the next response that requires
    /// the key, because no operation can have put it in between.
    pub(super) fn absence_leads_nowhere(&self, key: &str, revision: i64) -> bool {
        let limit = self.keys.get(key).and_then(|facts| facts.lacks_put(revision));
        limit.is_some_and(|limit| self.unnamed(revision + 1, limit) == 0)
    }

    /// Returns the gaps in which puts of a key are missing; `None` if there are more puts than the versions allow.
    pub(super) fn gaps(&self, key: &str) -> Option<Vec<Gap<'a>>> {
        let Some(facts) = self.keys.get(key) else { return Some(Vec::new()) };
        let mut gaps = Vec::new();
        let mut earlier = (0, 0);
        for &(modified, create, version) in &facts.shown {
            let (after, before) = match create {
                Some(create) if create > earlier.0 => (create.saturating_sub(1), 0),
                Some(_) | None => earlier,
            };
            let puts = facts.puts.iter().skip(facts.puts.partition_point(|put| *put <= after));
            let puts: Vec<(i64, Option<Link<'a>>)> =
                puts.take_while(|put| **put <= modified).map(|put| (*put, facts.link(*put))).collect();
            let missing = version.saturating_sub(before).saturating_sub(puts.len() as i64);
            let missing = usize::try_from(missing).ok()?;
            if missing > 0 {
                let holds = facts.link(after).map(|link| link.leaves);
                gaps.push(Gap { missing, after, holds, puts });
            }
            earlier = (modified, version);
        }
        Some(gaps)
    }

    /// For a key that exists at `revision` and is certainly absent later: if no response reports the deletion, returns
    /// the revision before which it must have happened.
    pub(super) fn lacks_delete(&self, facts: &KeyFacts<'a>, key: &str, revision: i64) -> Option<i64> {
        let gone = facts.absent.get(facts.absent.partition_point(|at| *at <= revision)).copied();
        let next = facts.shown.partition_point(|(modified, _, _)| *modified <= revision);
        let born =
            facts.shown.get(next).and_then(|(_, create, _)| *create).filter(|create| *create > revision);
        let limit = gone.map(|at| at.saturating_add(1)).into_iter().chain(born).min()?;
        let since = self.range_deletes.partition_point(|(at, _)| *at <= revision);
        let mut wide = self.range_deletes[since..].iter().take_while(|(at, _)| *at < limit);
        let named = count(&facts.deletes, revision + 1, limit) > 0 || wide.any(|(_, keys)| covers(keys, key));
        (!named).then_some(limit)
    }

    fn facts(&mut self, key: &'a str) -> &mut KeyFacts<'a> {
        self.keys.entry(key).or_default()
    }

    fn put(&mut self, request: &'a Request, revision: i64) {
        if let Request::Put(put) = request {
            self.facts(&put.key).puts.push(revision);
        }
    }

    /// Records the keys of a range that a response shows to be absent, if a step with unknown outcome may delete them.
    fn absent_from(&mut self, keys: &KeyRange, found: &[KeyValue], at: i64) {
        let mut found: Vec<&str> = found.iter().map(|pair| pair.key.as_str()).collect();
        found.sort_unstable();
        let absent = self.possible_deletes.within(keys).filter(|key| found.binary_search(key).is_err());
        let absent: Vec<&'a str> = absent.take(ABSENT_MAX).collect();
        absent.iter().for_each(|key| self.facts(key).absent.push(at));
    }

    fn response(&mut self, request: &'a Request, response: &Response, step: &Step<'_>) {
        match (request, response) {
            (Request::Put(_), _) => self.put(request, step.rev),
            (Request::Delete(delete), Response::Delete { deleted, .. }) if *deleted > 0 => {
                if is_one_key(&delete.keys) {
                    self.facts(&delete.keys.key).deletes.push(step.rev);
                    // Inside a transaction the key may have been put just before.
                    if std::ptr::eq(request, &*step.request) {
                        self.facts(&delete.keys.key).present.push(step.rev - 1);
                    }
                } else {
                    self.range_deletes.push((step.rev, delete.keys.clone()));
                }
            }
            (Request::Delete(delete), Response::Delete { .. })
                if is_one_key(&delete.keys) && !step.is_write() =>
            {
                self.facts(&delete.keys.key).absent.push(step.rev);
            }
            (Request::Range(range), Response::Range { kvs, count, more }) if !step.is_write() => {
                let at = if range.revision > 0 { range.revision } else { step.rev };
                if is_one_key(&range.keys) {
                    if *count == 0 {
                        self.facts(&range.keys.key).absent.push(at);
                    }
                } else if !more && !range.count_only && !range.selection.filters() {
                    self.absent_from(&range.keys, kvs, at);
                }
            }
            (Request::Txn(txn), Response::Txn { succeeded, responses }) => {
                // A nested transaction may be evaluated after other writes of the same transaction.
                let compares = if std::ptr::eq(request, &*step.request) { &txn.compare[..] } else { &[] };
                let before = step.rev - i64::from(step.is_write());
                // If the transaction succeeded, every compare held. If it failed, the failed compare is only known when
                // there is just one.
                let known = if *succeeded || compares.len() == 1 { compares } else { &[] };
                for compare in known.iter().filter(|compare| is_one_key(&compare.keys)) {
                    let facts = self.facts(&compare.keys.key);
                    match tells_presence(compare, *succeeded) {
                        Some(true) => facts.present.push(before),
                        Some(false) => facts.absent.push(before),
                        None => {}
                    }
                }
                let branch = txn.branch(*succeeded);
                for (request, response) in branch.iter().zip(responses) {
                    self.response(request, response, step);
                }
            }
            (Request::Range(_) | Request::Delete(_) | Request::Txn(_) | Request::Compact { .. }, _) => {}
        }
    }
}

/// Returns whether the result of a compare shows that its key existed (`true`) or was absent (`false`).
fn tells_presence(compare: &Compare, held: bool) -> Option<bool> {
    let number = match compare.target {
        CompareTarget::Version(number)
        | CompareTarget::CreateRevision(number)
        | CompareTarget::ModRevision(number) => number,
        CompareTarget::Value(_) | CompareTarget::Lease(_) => return None,
    };
    // All three numbers are 0 for an absent key and at least 1 for an existing one.
    let (absent, there) = match (compare.op, held) {
        (CompareOp::Equal, true) | (CompareOp::NotEqual, false) => (number == 0, number >= 1),
        (CompareOp::Equal, false) | (CompareOp::NotEqual, true) => (false, number == 0),
        (CompareOp::Greater, true) => (false, number >= 0),
        (CompareOp::Greater, false) => (number == 0, false),
        (CompareOp::Less, true) => (number == 1, false),
        (CompareOp::Less, false) => (false, number >= 1),
    };
    (absent || there).then_some(there)
}

/// Returns the runs of positive numbers that are missing from the sorted list.
pub(super) fn between(sorted: &[i64]) -> Vec<(i64, i64)> {
    let before = std::iter::once(0).chain(sorted.iter().copied());
    let runs = before.zip(sorted.iter().copied().chain(std::iter::once(i64::MAX)));
    runs.map(|(before, after)| (before.saturating_add(1), after.saturating_sub(1)))
        .filter(|(first, last)| first <= last)
        .collect()
}

/// Returns how many of the sorted numbers are in `[from, to)`.
fn count(sorted: &[i64], from: i64, to: i64) -> i64 {
    let below = |limit: i64| sorted.partition_point(|number| *number < limit);
    below(to).saturating_sub(below(from)) as i64
}
