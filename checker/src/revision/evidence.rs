//! Collects what responses show of writes that got no response themselves.

use std::borrow::Cow;
use std::mem;

use rustc_hash::FxHashMap;

use super::step::{Expectation, Step};
use crate::budget::{Pace, Stop};
use crate::spec::kv::{Pair, Store};
use crate::spec::kv_types::{KeyRange, KeyValue, RangeRequest, Request, Response};

/// Number of observations collected before duplicates are removed for the first time.
const SIGHTINGS_MIN: usize = 1 << 16;

/// Cost of processing one response, in steps of a [`Pace`].
pub(super) const STEPS_OF_AN_ANSWER: usize = 8;

/// An observation of the write that created a revision, taken from a response.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObservedWrite<'a> {
    /// The key.
    pub key: &'a str,
    /// The value; `None` if only keys were requested.
    pub value: Option<Cow<'a, str>>,
    /// Revision at which the key was created, if shown.
    pub create_revision: Option<i64>,
    /// Number of puts since the creation, if shown.
    pub version: Option<i64>,
}

impl ObservedWrite<'_> {
    /// Returns whether `pair` was put at `revision` and matches the observation.
    pub(super) fn fits(&self, pair: &Pair, revision: i64) -> bool {
        pair.mod_revision == revision
            && self.value.as_ref().is_none_or(|value| **value == *pair.value)
            && self.create_revision.is_none_or(|create| create == pair.create_revision)
            && self.version.is_none_or(|version| version == pair.version)
    }
}

/// Everything that the responses of a history show of writes.
#[derive(Debug, Default)]
pub(super) struct Evidence<'a> {
    /// Runs of revisions that no write's response reports, as first and last of each run.
    unnamed: Vec<(i64, i64)>,
    /// Observations of these revisions, sorted and without duplicates, each with the revision observed.
    seen: Vec<(i64, ObservedWrite<'a>)>,
    /// Number of observations at which duplicates are removed again.
    seen_max: usize,
    keys: FxHashMap<&'a str, KeyEvidence<'a>>,
}

/// A write of a key that a response shows: its revision, the key's creation revision if told, and the version.
/// Responses of registers do not tell the creation revision; registers are never deleted.
pub(super) type VersionedWrite = (i64, Option<i64>, i64);

#[derive(Debug, Default)]
struct KeyEvidence<'a> {
    /// Spans in which the key was not written.
    quiet: Spans,
    /// Spans in which the key was not deleted.
    alive: Spans,
    /// The latest observation, with its revision. Most responses repeat it.
    last: Option<(i64, ObservedWrite<'a>)>,
    /// All observed puts, and those observed with a version; may contain duplicates.
    puts: Vec<i64>,
    shown: Vec<VersionedWrite>,
}

/// Spans of revisions, each excluding the first number and including the second. Once in order, they are sorted by the
/// second number, and each first number is lowered to the minimum of all that follow.
#[derive(Debug, Default)]
struct Spans(Vec<(i64, i64)>);

impl Spans {
    fn add(&mut self, from: i64, to: i64) {
        match self.0.last_mut() {
            Some((same, last)) if *same == from => *last = to.max(*last),
            Some(_) | None => self.0.push((from, to)),
        }
    }

    fn put_in_order(&mut self) {
        self.0.sort_by_key(|(_, to)| *to);
        let mut least = i64::MAX;
        for (from, _) in self.0.iter_mut().rev() {
            least = least.min(*from);
            *from = least;
        }
    }

    fn cover(&self, revision: i64) -> bool {
        let from = self.0.partition_point(|(_, to)| *to < revision);
        self.0.get(from).is_some_and(|(since, _)| *since < revision)
    }
}

impl<'a> Evidence<'a> {
    /// Starts without observations. `unnamed`: runs of revisions that no write's response reports, as first and last of
    /// each run.
    pub(super) fn of_unnamed(unnamed: Vec<(i64, i64)>) -> Evidence<'a> {
        Evidence { unnamed, ..Evidence::default() }
    }

    pub(super) fn add(&mut self, step: &'a Step<'a>) {
        match &step.expect {
            Expectation::Response(response) => {
                let visit = &mut |request, response| self.response(request, response, step);
                step.request.visit_answered(response, visit);
            }
            Expectation::Found(Some(found)) => {
                if let (Request::Range(range), Some(revision)) = (&*step.request, found.mod_revision) {
                    let seen = ObservedWrite {
                        key: &range.keys.key,
                        value: Some(Cow::Owned(found.value.to_string())),
                        create_revision: None,
                        version: found.version,
                    };
                    self.see(revision, step.rev, seen);
                }
            }
            Expectation::Unknown
            | Expectation::Found(None)
            | Expectation::Written
            | Expectation::Swapped(_) => {}
        }
    }

    /// Completes the collection. Queries are valid only afterwards.
    ///
    /// # Errors
    /// [`Stop`] if the budget of `pace` ends before.
    pub(super) fn end(&mut self, pace: &mut Pace<'_>) -> Result<(), Stop> {
        self.put_in_order();
        for KeyEvidence { quiet, alive, .. } in self.keys.values_mut() {
            pace.steps(quiet.0.len() + alive.0.len())?;
            quiet.put_in_order();
            alive.put_in_order();
        }
        Ok(())
    }

    /// Takes out, for each key, the revisions of its observed puts and the observations with a version; unsorted, with
    /// possible duplicates.
    pub(super) fn take_writes(&mut self) -> impl Iterator<Item = (&'a str, Vec<i64>, Vec<VersionedWrite>)> {
        let keys = self.keys.iter_mut();
        keys.map(|(key, evidence)| (*key, mem::take(&mut evidence.puts), mem::take(&mut evidence.shown)))
    }

    /// Returns whether a store that has just created `revision` matches the observations of it.
    pub(super) fn fits(&self, store: &Store, revision: i64) -> bool {
        let mut all = self.of(revision).iter();
        all.all(|(_, seen)| store.get(seen.key).is_some_and(|pair| seen.fits(pair, revision)))
    }

    /// Returns the observations of a revision that no write's response reports.
    pub(super) fn of(&self, revision: i64) -> &[(i64, ObservedWrite<'a>)] {
        let from = self.seen.partition_point(|(at, _)| *at < revision);
        let to = self.seen[from..].iter().take_while(|(at, _)| *at == revision).count();
        &self.seen[from..from + to]
    }

    /// Returns all observations of unreported revisions, sorted by revision.
    pub(super) fn all(&self) -> &[(i64, ObservedWrite<'a>)] {
        &self.seen
    }

    /// Returns whether a response shows that a key was not written at a revision.
    pub(super) fn excludes_write(&self, key: &str, revision: i64) -> bool {
        self.keys.get(key).is_some_and(|shown| shown.quiet.cover(revision))
    }

    /// Returns whether a response shows that a key was not deleted at a revision.
    pub(super) fn excludes_delete(&self, key: &str, revision: i64) -> bool {
        self.keys.get(key).is_some_and(|shown| shown.alive.cover(revision))
    }

    fn see(&mut self, mod_revision: i64, read_at: i64, seen: ObservedWrite<'a>) {
        let key = self.keys.entry(seen.key).or_default();
        if mod_revision < read_at {
            key.quiet.add(mod_revision, read_at);
        }
        if let Some(create) = seen.create_revision {
            key.alive.add(create, read_at);
        }
        if key.last.as_ref().is_some_and(|(at, last)| *at == mod_revision && *last == seen) {
            return;
        }
        let last_create = key.last.as_ref().and_then(|(_, last)| last.create_revision);
        key.last = Some((mod_revision, seen.clone()));
        let mut add = |revision: i64, seen: ObservedWrite<'a>| {
            key.puts.push(revision);
            key.shown.extend(seen.version.map(|version| (revision, seen.create_revision, version)));
            let run = self.unnamed.partition_point(|(_, last)| *last < revision);
            if self.unnamed.get(run).is_some_and(|(first, _)| *first <= revision) {
                self.seen.push((revision, seen));
            }
        };
        if let Some(create) = seen.create_revision.filter(|create| *create < mod_revision)
            && last_create != Some(create)
        {
            let born =
                ObservedWrite { key: seen.key, value: None, create_revision: Some(create), version: Some(1) };
            add(create, born);
        }
        add(mod_revision, seen);
        if self.seen.len() > self.seen_max {
            self.put_in_order();
        }
    }

    fn put_in_order(&mut self) {
        self.seen.sort_unstable();
        self.seen.dedup();
        self.seen_max = SIGHTINGS_MIN.max(2 * self.seen.len());
    }

    fn response(&mut self, request: &'a Request, response: &'a Response, step: &Step<'_>) {
        match (request, response) {
            (Request::Range(range), Response::Range { kvs, .. }) => {
                let at = read_at(range, step);
                for pair in kvs {
                    let [create_revision, version] = pair.told();
                    // Without its creation, a version may count the puts since any deletion of the key.
                    let version = if create_revision.is_some() { version } else { None };
                    let seen = ObservedWrite {
                        key: &pair.key,
                        value: (!range.keys_only).then_some(Cow::Borrowed(&*pair.value)),
                        create_revision,
                        version,
                    };
                    self.see(pair.mod_revision, at, seen);
                }
            }
            (Request::Put(_), Response::Put { prev: Some(pair) }) => {
                self.before(std::slice::from_ref(pair), step)
            }
            (Request::Delete(_), Response::Delete { prevs, .. }) => self.before(prevs, step),
            (
                Request::Range(_)
                | Request::Put(_)
                | Request::Delete(_)
                | Request::Txn(_)
                | Request::Compact { .. },
                _,
            ) => {}
        }
    }

    /// Records pairs as they were before the step's own revision.
    fn before(&mut self, pairs: &'a [KeyValue], step: &Step<'_>) {
        for pair in pairs {
            let seen = ObservedWrite {
                key: &pair.key,
                value: Some(Cow::Borrowed(&*pair.value)),
                create_revision: Some(pair.create_revision),
                version: Some(pair.version),
            };
            self.see(pair.mod_revision, step.rev - 1, seen);
        }
    }
}

/// Returns what one response shows of writes, each with the revision that the write created.
pub fn seen<'a>(step: &'a Step<'a>) -> Vec<(i64, ObservedWrite<'a>)> {
    let mut evidence = Evidence::of_unnamed(vec![(i64::MIN, i64::MAX)]);
    evidence.add(step);
    evidence.put_in_order();
    evidence.seen
}

/// Returns the revision whose state a range request shows. Inside a transaction that writes, that may be the state
/// before the transaction's own revision.
pub(super) fn read_at(range: &RangeRequest, step: &Step<'_>) -> i64 {
    let newest = if step.is_write() { step.rev - 1 } else { step.rev };
    if range.revision > 0 { range.revision.min(newest) } else { newest }
}

/// Adds the single keys and ranges that a request may write.
pub(super) fn may_write(request: &Request, keys: &mut Vec<KeyRange>) {
    match request {
        Request::Put(put) => keys.push(KeyRange { key: put.key.clone(), end: None }),
        Request::Delete(delete) => keys.push(delete.keys.clone()),
        Request::Txn(txn) => {
            for request in txn.success.iter().chain(&txn.failure) {
                may_write(request, keys);
            }
        }
        Request::Range(_) | Request::Compact { .. } => {}
    }
}

/// Adds the key-value pairs that a request may put.
pub(crate) fn may_put<'a>(request: &'a Request, pairs: &mut Vec<(&'a str, &'a str)>) {
    match request {
        Request::Put(put) => pairs.push((&put.key, &put.value)),
        Request::Txn(txn) => {
            for request in txn.success.iter().chain(&txn.failure) {
                may_put(request, pairs);
            }
        }
        Request::Range(_) | Request::Delete(_) | Request::Compact { .. } => {}
    }
}
