//! Computes the latest revision by which a key must have been written to explain the responses.
//!
//! Only revisions that no response reports can hold such a write, and these are few. That a key must be put before
//! revision 500 says little; that the last free revision before it is 130 tells when the put becomes urgent.

use super::evidence::Evidence;
use super::implied_writes::{ImpliedWrites, KeyFacts};
use crate::spec::kv::{Pair, Store};

/// Maximum number of free revisions examined to find the latest possible one.
const PLACES_LOOK: usize = 64;

/// Writes that the responses require of a key but do not report: the revisions before which it must be put and deleted.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Deadlines {
    pub(super) put: Option<i64>,
    pub(super) delete: Option<i64>,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CachedDeadlines {
    due: Deadlines,
    /// The state of the key for which `due` holds: revision of the latest write, creation revision and version; zeros
    /// while the key is absent.
    of: (i64, i64, i64),
    /// The first revision at which `due` may change.
    until: i64,
    /// Half-open span of revisions in which nothing is required, as long as only known writes happen.
    quiet: (i64, i64),
    /// Until this revision, a chosen step may have left another value than the known writes would.
    pub(super) uncertain_until: i64,
}

/// A fact about a key at a revision, as a response tells it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fact {
    There,
    /// It was put, or deleted, by a known operation.
    Put,
    Deleted,
    Absent,
}

impl KeyFacts<'_> {
    /// Returns the half-open spans of revisions in which a write is required that no response reports, as long as only
    /// known writes happen. They are sorted and disjoint.
    pub(super) fn find_required(&self) -> Vec<(i64, i64)> {
        let mut told: Vec<(i64, Fact)> = Vec::new();
        let of = [
            (&self.present, Fact::There),
            (&self.puts, Fact::Put),
            (&self.deletes, Fact::Deleted),
            (&self.absent, Fact::Absent),
        ];
        of.into_iter().for_each(|(revisions, what)| told.extend(revisions.iter().map(|at| (*at, what))));
        // The key was absent before it was created.
        let created = self.shown.chunk_by(|one, next| one.1 == next.1).filter_map(|same| same[0].1);
        told.extend(created.map(|create| (create.saturating_sub(1), Fact::Absent)));
        told.sort_unstable();
        let mut asked = Vec::new();
        let (mut there, mut since) = (false, 0);
        for (revision, what) in told {
            let is_there = matches!(what, Fact::There | Fact::Put);
            if is_there != there && matches!(what, Fact::There | Fact::Absent) {
                asked.push((since, revision.saturating_add(1)));
            }
            (there, since) = (is_there, revision);
        }
        let (mut before, mut known) = ((0, 0), 0);
        for &(modified, create, version) in &self.shown {
            let (after, puts) = match create {
                Some(create) if create > before.0 => (create.saturating_sub(1), 0),
                Some(_) | None => before,
            };
            // Both lists are sorted, so each put is visited once.
            known += self.puts[known..].iter().take_while(|put| **put <= after).count();
            let named = self.puts[known..].iter().take_while(|put| **put <= modified).count() as i64;
            if version.saturating_sub(puts) != named {
                asked.push((after, modified));
            }
            before = (modified, version);
        }
        asked.sort_unstable();
        let mut apart: Vec<(i64, i64)> = Vec::new();
        for (from, to) in asked {
            match apart.last_mut() {
                Some((_, last)) if from <= *last => *last = to.max(*last),
                Some(_) | None => apart.push((from, to)),
            }
        }
        apart
    }

    /// Returns the half-open span around `revision` in which nothing is required, as long as only known writes happen;
    /// an empty span if something is required at `revision`.
    fn quiet_span(&self, revision: i64) -> (i64, i64) {
        let next = self.required.partition_point(|(_, to)| *to <= revision);
        let before = next.checked_sub(1).map_or(0, |before| self.required[before].1);
        match self.required.get(next) {
            Some((from, _)) if *from <= revision => (0, 0),
            Some((from, _)) => (before, *from),
            None => (before, i64::MAX),
        }
    }

    /// Returns the next revision after `revision` at which responses tell the key's value or its absence.
    pub(super) fn next_known(&self, revision: i64) -> Option<i64> {
        self.next_shown(revision).into_iter().chain(next(&self.absent, revision)).min()
    }
}

/// Returns the first of the sorted revisions that is greater than `after`.
fn next(revisions: &[i64], after: i64) -> Option<i64> {
    revisions.get(revisions.partition_point(|at| *at <= after)).copied()
}

impl<'a> ImpliedWrites<'a> {
    /// Returns the writes that later responses require of a key but do not report; `known` caches the previous result.
    pub(super) fn deadlines_of(
        &self,
        evidence: &Evidence<'a>,
        store: &Store,
        key: &str,
        known: &mut CachedDeadlines,
    ) -> Deadlines {
        let revision = store.rev();
        let is_calm = |known: &CachedDeadlines| (known.quiet.0..known.quiet.1).contains(&revision);
        if revision >= known.uncertain_until && !is_calm(known) {
            known.quiet = self.keys.get(key).map_or((0, i64::MAX), |facts| facts.quiet_span(revision));
        }
        if revision >= known.uncertain_until && is_calm(known) {
            return Deadlines::default();
        }
        let pair = store.get(key);
        // The requirements stay the same until the key is written or the next response tells about it.
        let of = pair.map_or((0, 0, 0), |pair| (pair.mod_revision, pair.create_revision, pair.version));
        if known.of != of || revision >= known.until {
            let (due, until) = match (self.keys.get(key), pair) {
                (None, _) => (Deadlines::default(), i64::MAX),
                (Some(facts), Some(pair)) => self.due_after(evidence, facts, (key, pair), revision),
                (Some(facts), None) => self.due_of_absent(evidence, facts, key, revision),
            };
            *known = CachedDeadlines { due, of, until, ..*known };
        }
        known.due
    }

    /// Returns the requirements of a key that holds `pair`, and the revision until which they are valid.
    fn due_after(
        &self,
        evidence: &Evidence<'a>,
        facts: &KeyFacts<'a>,
        (key, pair): (&str, &Pair),
        revision: i64,
    ) -> (Deadlines, i64) {
        let put = self.missing_puts(facts, pair, revision).filter(|(missing, _)| *missing > 0);
        let put = put.map(|(missing, shown)| self.latest_put(evidence, key, (revision, shown), missing));
        let delete = self.lacks_delete(facts, key, revision).map(|limit| {
            let allowed = |at| !evidence.excludes_delete(key, at) && evidence.of(at).is_empty();
            self.latest((revision, limit), 1, allowed)
        });
        (Deadlines { put, delete }, facts.next_known(revision).unwrap_or(i64::MAX))
    }

    /// Returns the requirements of an absent key, and the revision until which they are valid.
    fn due_of_absent(
        &self,
        evidence: &Evidence<'a>,
        facts: &KeyFacts<'a>,
        key: &str,
        revision: i64,
    ) -> (Deadlines, i64) {
        let there = facts.lacks_put(revision).map(|limit| (limit, 1));
        let asked = there.into_iter().chain(facts.lacks_first_put(revision)).min();
        let put = asked.map(|(limit, missing)| self.latest_put(evidence, key, (revision, limit), missing));
        let changes =
            [facts.next_shown(revision), next(&facts.puts, revision), next(&facts.present, revision)];
        let until = changes.into_iter().flatten().min().unwrap_or(i64::MAX);
        (Deadlines { put, delete: None }, until)
    }

    /// Returns the revision before which the first of the `missing` puts of a key must be made.
    fn latest_put(&self, evidence: &Evidence<'a>, key: &str, between: (i64, i64), missing: i64) -> i64 {
        self.latest(between, missing, |at| {
            let seen = evidence.of(at);
            !evidence.excludes_write(key, at)
                && (seen.is_empty() || seen.iter().any(|(_, seen)| seen.key == key))
        })
    }

    /// Returns the revision before which the first of several unreported writes must be made so that all fit between
    /// two revisions; the revision right after `after` if there is not enough room.
    fn latest(&self, (after, before): (i64, i64), writes: i64, allowed: impl Fn(i64) -> bool) -> i64 {
        let runs = &self.unreported[..self.unreported.partition_point(|(first, _)| *first < before)];
        let places = runs
            .iter()
            .rev()
            .flat_map(|(first, last)| (*first..=(*last).min(before.saturating_sub(1))).rev());
        let mut left = writes;
        for at in places.take_while(|at| *at > after).take(PLACES_LOOK) {
            left -= i64::from(allowed(at));
            if left <= 0 {
                return at.saturating_add(1);
            }
        }
        after.saturating_add(1)
    }
}
