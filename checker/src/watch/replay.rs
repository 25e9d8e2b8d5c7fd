//! Replays the writes in the order of their revisions. Every event must be the work of one write, and must show the state
//! that the earlier writes left. So must the answer to a deletion.
//!
//! A write without an answer has its place if a watch received one of its events. Otherwise it may have changed its keys
//! at any revision that no watch covered, and their state is unknown until the next event.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};

use super::{Change, Entry, Event, EventKind, Log, PreviousState, Watch, WatchViolation, Write};
use crate::anomaly_kind::AnomalyKind;
use crate::history::{History, OpId};

#[derive(Default)]
pub(crate) struct Replayed {
    pub(crate) violations: Vec<WatchViolation>,
    /// Number of events whose key had an unknown state, so that their version and previous state were not compared.
    pub(crate) uncompared: usize,
}

/// The known state of a key after a revision.
#[derive(Clone, Default)]
struct KeyState {
    rev: i64,
    /// `None` if the key is absent.
    pair: Option<PreviousState>,
    is_unknown: bool,
}

struct Replay<'a> {
    watches: &'a [Watch<'a>],
    log: &'a Log<'a>,
    /// For each entry of the log, a watch that received it and its event; one with the previous state, if there is any.
    received: Vec<Option<(OpId, &'a Event)>>,
    /// For each key and kind of change that a write without a place has, the revisions that watches covered.
    hidden: FxHashMap<(&'a str, EventKind), Vec<(i64, i64)>>,
    keys: FxHashMap<&'a str, KeyState>,
    result: Replayed,
}

pub(crate) fn replay<'a>(
    history: &History,
    writes: &'a [Write],
    watches: &'a [Watch<'a>],
    log: &'a Log<'a>,
) -> Replayed {
    let (hidden, keys, result) = Default::default();
    let mut replay = Replay { watches, log, received: vec![None; log.entries().len()], hidden, keys, result };
    let is_miscounted =
        |write: &&Write| write.done.as_ref().is_some_and(|(_, changed)| changed.len() != write.acts.len());
    for write in writes.iter().filter(is_miscounted) {
        replay.report(
            AnomalyKind::WrongAnswer,
            &[write.id],
            "a write was answered with another number of results".into(),
        );
    }
    replay.compare_watches();
    let placed = replay.place(history, writes);
    replay.compare_times(history, &placed);
    // A write that changed nothing follows the one that made its revision.
    let idle = writes.iter().filter(|write| write.done.is_some() && !changes(write));
    let idle = idle.filter_map(|write| Some((write.done.as_ref()?.0, Some(write))));
    let mut steps: Vec<(i64, Option<&Write>)> = placed.into_iter().chain(idle).collect();
    steps.sort_by_key(|(rev, _)| *rev);
    for (rev, write) in steps {
        match write {
            Some(write) => replay.apply(rev, write),
            None => log.between(rev, rev).iter().for_each(|entry| replay.change(rev, entry.key, None)),
        }
    }
    replay.result
}

fn changes(write: &Write) -> bool {
    write.done.as_ref().is_some_and(|(_, changed)| changed.contains(&true))
}

fn kind(change: &Change) -> EventKind {
    match change {
        Change::Put { .. } => EventKind::Put,
        Change::Delete { .. } => EventKind::Delete,
    }
}

fn explains(write: &Write, entry: &Entry<'_>) -> bool {
    write.acts.iter().any(|act| (act.key(), kind(act)) == (entry.key, entry.kind))
}

/// Returns the revisions in which a watch must have received such an event.
fn covered(watch: &Watch<'_>, key: &str, kind: EventKind) -> Option<(i64, i64)> {
    (watch.asked.from >= 0 && watch.asked.wants(key, kind)).then(|| (watch.first(), watch.last()))
}

impl<'a> Replay<'a> {
    fn report(&mut self, kind: AnomalyKind, ops: &[OpId], text: String) {
        let mut ops = ops.to_vec();
        ops.dedup();
        self.result.violations.push(WatchViolation { kind, text, ops });
    }

    /// Checks that all watches received the same metadata for an event.
    fn compare_watches(&mut self) {
        for watch in self.watches {
            // Events usually follow each other in the log.
            let mut next = 0;
            for event in watch.events() {
                let is_next = |entry: &Entry<'_>| (entry.rev, entry.key) == (event.mod_revision, &event.key);
                let guess = self.log.entries().get(next).is_some_and(is_next).then_some(next);
                let Some(at) = guess.or_else(|| self.log.find(event.mod_revision, &event.key)) else {
                    continue;
                };
                next = at + 1;
                let (other, known) = *self.received[at].get_or_insert((watch.id, event));
                let prevs = known.prev.as_ref().zip(event.prev.as_ref());
                if (known.create_revision, known.version) != (event.create_revision, event.version)
                    || prevs.is_some_and(|(one, other)| one != other)
                {
                    let text = format!("one watch received {event:?}, but {other} received {known:?}");
                    self.report(AnomalyKind::WatchWrongEvent, &[watch.id, other], text);
                    break;
                }
                if known.prev.is_none() && event.prev.is_some() {
                    self.received[at] = Some((watch.id, event));
                }
            }
        }
    }

    /// Returns the write that made each known revision; `None` for deletions that several writes may have made.
    fn place(&mut self, history: &History, writes: &'a [Write]) -> BTreeMap<i64, Option<&'a Write>> {
        let acknowledged = writes.iter().filter(|write| changes(write));
        let mut placed: BTreeMap<i64, Option<&Write>> =
            acknowledged.filter_map(|write| Some((write.done.as_ref()?.0, Some(write)))).collect();
        let is_open = |write: &&Write| write.done.is_none() && !write.failed;
        let mut open: BTreeMap<OpId, &Write> =
            writes.iter().filter(is_open).map(|write| (write.id, write)).collect();
        let mut deletions = Vec::new();
        for entries in self.log.entries().chunk_by(|one, other| one.rev == other.rev) {
            let rev = entries[0].rev;
            let writer =
                |entry: &Entry<'_>| self.log.writer(entry.key, entry.value?).map(|(writer, _)| writer);
            let write = match (placed.get(&rev).copied().flatten(), entries.iter().find_map(writer)) {
                (None, None) if entries.iter().all(|entry| entry.kind == EventKind::Delete) => {
                    deletions.push(entries);
                    continue;
                }
                (None, writer) => writer.and_then(|writer| open.remove(&writer)),
                (acknowledged, _) => acknowledged,
            };
            let is_its = |entry: &&Entry<'_>| {
                write.is_some_and(|write| {
                    explains(write, entry) && writer(entry).is_none_or(|id| id == write.id)
                })
            };
            if let Some(entry) = entries.iter().find(|entry| !is_its(entry)) {
                self.unexplained(entry);
            }
            placed.extend(write.map(|write| (rev, Some(write))));
        }
        let mut used: FxHashSet<OpId> = FxHashSet::default();
        for entries in deletions {
            let told_at = history.operation(entries[0].told_by).ended().map_or(u64::MAX, |at| at.i);
            let fits = |write: &&&Write| {
                history.operation(write.id).invoked.i < told_at
                    && !used.contains(&write.id)
                    && entries.iter().all(|entry| explains(write, entry))
                    && self.missed(write, entries[0].rev).is_none()
            };
            let candidates: Vec<&Write> = open.values().filter(fits).take(2).copied().collect();
            match candidates[..] {
                [] => self.unexplained(&entries[0]),
                [write] => {
                    used.insert(write.id);
                    placed.insert(entries[0].rev, Some(write));
                }
                _ => _ = placed.insert(entries[0].rev, None),
            }
        }
        for act in open.values().filter(|write| !used.contains(&write.id)).flat_map(|write| &write.acts) {
            self.hidden.entry((act.key(), kind(act))).or_insert_with(|| {
                let mut spans: Vec<(i64, i64)> =
                    self.watches.iter().filter_map(|watch| covered(watch, act.key(), kind(act))).collect();
                spans.sort();
                spans.dedup_by(|next, span| {
                    let joins = next.0 <= span.1.saturating_add(1);
                    span.1 = if joins { span.1.max(next.1) } else { span.1 };
                    joins
                });
                spans
            });
        }
        placed
    }

    fn unexplained(&mut self, entry: &Entry<'_>) {
        // `content` reports values that no write had, or only one that failed.
        let writer = entry.value.map(|value| self.log.writer(entry.key, value));
        if writer.is_none_or(|writer| writer.is_some_and(|(_, failed)| !failed)) {
            let Entry { kind, key, rev, .. } = entry;
            let text = format!(
                "a watch received {kind:?} of {key} at {rev}, but no write made that change at that revision"
            );
            let ops: Vec<OpId> =
                std::iter::once(entry.told_by).chain(writer.flatten().map(|(id, _)| id)).collect();
            self.report(AnomalyKind::WatchWrongEvent, &ops, text);
        }
    }

    /// Returns a watch and a key whose put it had to receive, if the write has this revision and no watch received it.
    fn missed(&self, write: &'a Write, rev: i64) -> Option<(OpId, &'a str)> {
        let puts = write.acts.iter().filter(|act| kind(act) == EventKind::Put);
        puts.filter(|act| self.log.find(rev, act.key()).is_none())
            .find_map(|act| Some((self.covering(act, rev)?, act.key())))
    }

    fn covering(&self, act: &Change, rev: i64) -> Option<OpId> {
        let covers = |(first, last): (i64, i64)| (first..=last).contains(&rev);
        let mut watches = self.watches.iter();
        watches.find(|watch| covered(watch, act.key(), kind(act)).is_some_and(covers)).map(|watch| watch.id)
    }

    /// Checks that no answer tells of a revision whose write began after that answer had arrived.
    fn compare_times(&mut self, history: &History, placed: &BTreeMap<i64, Option<&Write>>) {
        // For each revision, the write that began last among those up to it.
        let mut latest: Vec<(i64, (u64, OpId))> = Vec::new();
        for (rev, write) in placed.iter().filter_map(|(rev, write)| Some((*rev, (*write)?))) {
            let began = (history.operation(write.id).invoked.i, write.id);
            latest.push((rev, latest.last().map_or(began, |(_, before)| began.max(*before))));
        }
        let of_watches = self.watches.iter().map(|watch| {
            let headers = watch.seen.responses.iter().map(|response| response.rev);
            (watch.id, headers.fold(watch.seen.created.max(watch.last()), i64::max))
        });
        let of_writes = history.operations().iter().filter(|operation| operation.f == "write");
        for (id, rev) in of_watches.chain(of_writes.filter_map(|write| Some((write.id, write.rev()?)))) {
            let Some((_, (began, write))) = latest[..latest.partition_point(|(at, _)| *at <= rev)].last()
            else {
                continue;
            };
            // The check of real time compares acknowledged writes with each other.
            if history.operation(id).returned().is_some_and(|returned| returned.i < *began)
                && [id, *write].iter().any(|id| history.operation(*id).rev().is_none())
            {
                let text = format!(
                    "an answer told of revision {rev} before {write} began, which made that revision or an earlier one"
                );
                self.report(AnomalyKind::RevisionWentBack, &[id, *write], text);
            }
        }
    }

    /// Returns the state of a key after all writes up to a revision.
    fn state(&self, key: &'a str, until: i64) -> KeyState {
        let mut state = self.keys.get(key).cloned().unwrap_or(KeyState { rev: 1, ..KeyState::default() });
        let is_covered = |spans: &Vec<(i64, i64)>| {
            let after = spans.partition_point(|(first, _)| *first <= state.rev.saturating_add(1));
            spans[..after].last().is_some_and(|(_, last)| *last >= until)
        };
        let may_hide = |kind| self.hidden.get(&(key, kind)).is_some_and(|spans| !is_covered(spans));
        state.is_unknown |= state.rev < until && (may_hide(EventKind::Put) || may_hide(EventKind::Delete));
        state
    }

    fn apply(&mut self, rev: i64, write: &'a Write) {
        let told = write.done.as_ref().map(|(_, changed)| changed);
        let is_idle = told.is_some() && !changes(write);
        for (at, act) in write.acts.iter().enumerate() {
            let key = act.key();
            let state = self.state(key, if is_idle { rev } else { rev.saturating_sub(1) });
            let value = if let Change::Put { value, .. } = act { Some(*value) } else { None };
            let has_event = !is_idle && self.log.find(rev, key).is_some();
            let changes = value.is_some() || state.pair.is_some();
            let is_certain = value.is_some() || !state.is_unknown;
            match told.and_then(|changed| changed.get(at)) {
                Some(changed) if *changed != changes && is_certain => {
                    let (did, was) =
                        if *changed { ("changed", "absent") } else { ("did not change", "there") };
                    let text =
                        format!("a write at revision {rev} {did} {key} by its answer, but the key was {was}");
                    self.report(AnomalyKind::WrongAnswer, &[write.id], text);
                }
                None if changes && is_certain && !has_event => {
                    if let Some(watch) = self.covering(act, rev) {
                        let text = format!(
                            "a watch covered revision {rev}, but did not receive the change of {key} by {}",
                            write.id
                        );
                        self.report(AnomalyKind::WatchMissed, &[watch, write.id], text);
                    }
                }
                Some(_) | None => {}
            }
            if is_idle {
                self.keys.insert(key, KeyState { rev, ..KeyState::default() });
            } else if write.acts[at + 1..].iter().any(|later| later.key() == key) {
                // Only the last change of a key is in the log.
                self.keys.insert(key, KeyState { rev, pair: None, is_unknown: true });
            } else {
                self.change(rev, key, value);
            }
        }
    }

    /// Puts a value or deletes a key, and compares the event.
    fn change(&mut self, rev: i64, key: &'a str, value: Option<i64>) {
        let KeyState { pair: mut before, mut is_unknown, .. } = self.state(key, rev.saturating_sub(1));
        let received = self.log.find(rev, key).and_then(|at| self.received[at]);
        if let Some((_, event)) = received
            && is_unknown
        {
            self.result.uncompared += 1;
            (before, is_unknown) = (event.prev.clone(), event.prev.is_none());
        }
        let (create_revision, version) = match (value, &before, received) {
            (None, ..) => (0, 0),
            (_, _, Some((_, event))) if is_unknown => (event.create_revision, event.version),
            (_, Some(before), _) => (before.create_revision, before.version.saturating_add(1)),
            (_, None, _) => (rev, 1),
        };
        if let Some((watch, event)) = received {
            let wrong = if (event.create_revision, event.version) != (create_revision, version) {
                let text = format!(
                    "{key} at {rev} was created at {} and is version {} by its event, but the writes give {create_revision} and {version}",
                    event.create_revision, event.version
                );
                Some((AnomalyKind::WatchWrongCreation, text))
            } else if event.prev.is_some() && event.prev != before {
                let text = format!(
                    "the state of {key} before revision {rev} is given as {:?}, but the writes give {before:?}",
                    event.prev
                );
                Some((AnomalyKind::WatchWrongPrevKv, text))
            } else if value.is_none() && before.is_none() && !is_unknown {
                Some((
                    AnomalyKind::WatchWrongEvent,
                    format!("a watch received the deletion of {key} at {rev}, but the key was absent"),
                ))
            } else {
                None
            };
            wrong.into_iter().for_each(|(kind, text)| self.report(kind, &[watch], text));
        }
        let pair = value.map(|value| PreviousState { value, create_revision, mod_revision: rev, version });
        self.keys.insert(
            key,
            KeyState { rev, is_unknown: is_unknown && pair.is_some() && received.is_none(), pair },
        );
    }
}
