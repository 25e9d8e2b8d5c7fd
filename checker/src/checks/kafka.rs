//! Logs of messages with offsets, as `jepsen.tests.kafka` judges them: an offset holds one message, a message has one
//! offset for each time it was sent, offsets grow, and no reader passes over a message. A log may show a message late, but not behind later ones.
//! Committed offsets may be too old, which repeats messages, but a client must have committed them.

use std::collections::{BTreeMap, BTreeSet};

use super::context::{Context, REPORTED_MAX, ResultBuilder, call_of, not_observed};
use super::kafka_transactions;
use super::linearizable::NamedAnomaly;
use crate::decode::kafka::{Consumers, Log, Logs, Message, Poll, logs};
use crate::gap::Gap;
use crate::history::lint::Problem;
use crate::history::{OpId, Operation};
use crate::render::invocation;
use crate::verdict::{AnomalyKind, CheckResult, Verdict};
use crate::witness::aside;

/// Number of answers without a committed offset, after commits, from which on the commits count as unproved.
const EMPTY_LISTS_MIN: usize = 5;
/// A node may take so long to list a commit that it has acknowledged. A run also repeats its final listings while they are stale.
const COMMIT_LAG_NS: u64 = 1_000_000_000;
/// The key of the number of logs with a stale final listing.
pub(crate) const STALE_LISTINGS: &str = "logs with a stale final offset";

pub(super) fn check(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("offsets");
    let logs = logs(context.history).map_err(|kind| vec![Problem { line: None, kind }])?;
    let polls = || logs.values().flat_map(|log| &log.polls);
    builder.count("logs", logs.len());
    builder.count("sent", logs.values().map(|log| log.acknowledged.len()).sum());
    builder.count("polls", polls().count());
    let mut unanswered = context.history.operations().iter().filter(|operation| operation.is_info());
    let has_open_final = unanswered.any(|poll| poll.f != "send" && context.history.is_final(poll));
    let mut found = Vec::new();
    for (name, log) in &logs {
        found.extend(log.misplaced(context, name));
        found.extend(log.went_back(context));
        found.extend(log.phantoms(context));
        found.extend(log.missing(context, has_open_final));
        found.extend(log.never_committed(context));
    }
    builder.count("wrong", found.len());
    let mut reported: BTreeMap<AnomalyKind, usize> = BTreeMap::new();
    found.retain(|found| {
        let count = reported.entry(found.kind).or_default();
        *count += 1;
        *count <= REPORTED_MAX
    });
    let anomaly = |NamedAnomaly { kind, sentence, ids }| context.anomaly(kind, sentence, &ids);
    let verdict = Verdict::of(found.into_iter().map(anomaly).collect());
    let stale: Vec<_> =
        logs.iter().filter_map(|(name, log)| stale_final_listing(context, name, log)).collect();
    if !stale.is_empty() {
        builder.count(STALE_LISTINGS, stale.len());
    }
    let unread = logs.values().any(|log| !log.is_read());
    let has_nothing = polls().all(|poll| poll.found.is_empty());
    let verdict = match verdict {
        Verdict::Valid if has_nothing || unread => not_observed("a read of each log to its end"),
        Verdict::Valid if forgets_commits(context, &logs) => not_observed(
            "that commits are kept: `list_committed_offsets` never returned an offset that was committed",
        ),
        Verdict::Valid if logs.values().any(|log| loses_commit(context, log)) => not_observed(
            "that commits are kept: a node had a committed offset of a log before a fault, and listed none after it; store commits as durably as messages",
        ),
        Verdict::Valid => stale.into_iter().next().map_or(Verdict::Valid, not_observed),
        verdict => verdict,
    };
    let verdict = verdict.merge(kafka_transactions::check(context, &logs));
    let mut result = builder.end("comparison of offsets", verdict);
    let uncommitted = context.history.operations().iter().filter(|call| call.f == "txn" && !call.is_ok());
    Gap::UNCOMMITTED_POLLS
        .add_to(&mut result, uncommitted.filter(|call| call.value.mentions("[\"poll\"")).count());
    let differs = |log: &&Log| {
        let last = log.committed.iter().filter(|(id, _)| context.history.is_final(context.operation(*id)));
        last.map(|(_, offset)| offset).collect::<BTreeSet<_>>().len() > 1
    };
    Gap::UNSHARED_COMMITS.add_to(&mut result, logs.values().filter(differs).count());
    Ok(result)
}

/// Describes a final listing that is behind a commit of its own node, and shows no commit that may have replaced that.
fn stale_final_listing(context: Context<'_>, name: &str, log: &Log) -> Option<String> {
    let commits = || log.commits.iter().map(|(id, offset)| (context.operation(*id), *offset));
    let listings = log.committed.iter().map(|(id, offset)| (context.operation(*id), offset.unwrap_or(0)));
    listings.filter(|(listing, _)| context.history.is_final(listing)).find_map(|(listing, listed)| {
        let (own, committed) = commits().rfind(|(commit, _)| {
            let due_ns = commit.returned().map(|end| end.t.saturating_add(COMMIT_LAG_NS));
            commit.node == listing.node && due_ns.is_some_and(|due_ns| due_ns < listing.invoked.t)
        })?;
        let mut rivals = commits().filter(|(commit, _)| {
            let lag_ns = if commit.node.is_some() && commit.node == own.node { 0 } else { COMMIT_LAG_NS };
            commit.returned().is_none_or(|end| end.t.saturating_add(lag_ns) > own.invoked.t)
        });
        (listed < committed && !rivals.any(|(_, offset)| shows(listed, offset))).then(|| {
            format!(
                "that commits are kept: {} committed offset {committed} of log {name}, but {} lists an older one or none",
                by(context, own.id),
                by(context, listing.id)
            )
        })
    })
}

/// Stores list the last processed offset or the next one, and 0 or -1 for none.
fn shows(listed: i64, committed: i64) -> bool {
    (committed..=committed.saturating_add(1)).contains(&listed.max(0))
}

/// Whether the node of an empty listing has only lagged: it later lists an offset that only earlier commits explain.
fn catches_up(context: Context<'_>, log: &Log, empty: &Operation) -> bool {
    let listings = log.committed.iter().filter_map(|(id, offset)| Some((context.operation(*id), (*offset)?)));
    let mut later = listings.filter(|(listing, listed)| {
        *listed > 0 && listing.node == empty.node && Some(listing.invoked) > empty.returned()
    });
    later.any(|(listing, listed)| {
        let sources = log.commits.iter().filter(|(_, offset)| shows(listed, *offset));
        let mut sources = sources.map(|(id, _)| context.operation(*id));
        sources.all(|commit| {
            Some(commit.invoked) > listing.returned()
                || commit.returned().is_some_and(|end| end < empty.invoked)
        })
    })
}

/// A listing may be old, so this is no anomaly. But a store that has lost its commits looks the same.
fn loses_commit(context: Context<'_>, log: &Log) -> bool {
    let commits = log.commits.iter().map(|(id, offset)| (id, Some(*offset), COMMIT_LAG_NS));
    let listings = log.committed.iter().map(|(id, offset)| (id, *offset, 0));
    // For each node, the time from which it has had a committed offset.
    let mut since_ns = BTreeMap::new();
    for (id, offset, lag_ns) in commits.chain(listings) {
        let call = context.operation(*id);
        if let Some(end) = call.returned()
            && call.is_ok()
            && offset > Some(0)
        {
            let since = since_ns.entry(&call.node).or_insert(u64::MAX);
            *since = end.t.saturating_add(lag_ns).min(*since);
        }
    }
    log.committed.iter().filter(|(_, offset)| offset.is_none()).any(|(id, _)| {
        let listing = context.operation(*id);
        let Some(since) = since_ns.get(&listing.node) else { return false };
        context.history.faults().iter().any(|fault| (*since..listing.invoked.t).contains(&fault.start.t))
            && !catches_up(context, log, listing)
    })
}

/// Whether no answer shows a commit, although many could have.
fn forgets_commits(context: Context<'_>, logs: &Logs) -> bool {
    let late_lists = |log: &Log| {
        let commits = log.commits.iter().filter(|(_, offset)| *offset > 0);
        let first = commits.filter_map(|(id, _)| context.operation(*id).returned()).min();
        let is_late = |id: OpId| first.is_some_and(|first| first < context.operation(id).invoked);
        log.committed.iter().filter(|(id, _)| is_late(*id)).count()
    };
    logs.values().flat_map(|log| &log.committed).all(|(_, offset)| *offset <= Some(0))
        && logs.values().map(late_lists).sum::<usize>() >= EMPTY_LISTS_MIN
}

impl Log {
    /// The `send`s of a message that did not fail.
    fn sends(&self, context: Context<'_>, message: &Message) -> impl Iterator<Item = OpId> {
        let sends = self.sent.get(message).into_iter().flatten();
        sends.copied().filter(move |id| !context.operation(*id).is_fail())
    }

    /// Offsets with several messages, and messages with more offsets than `send`s.
    fn misplaced(&self, context: Context<'_>, name: &str) -> Vec<NamedAnomaly> {
        let mut by_offset: BTreeMap<i64, (&Message, OpId)> = BTreeMap::new();
        let mut by_message: BTreeMap<&Message, BTreeMap<i64, OpId>> = BTreeMap::new();
        let mut found = BTreeMap::new();
        for (offset, message, id) in self.places() {
            let (other, first) = *by_offset.entry(offset).or_insert((message, id));
            if other != message {
                found.entry((AnomalyKind::DuplicateOffset, offset.to_string())).or_insert_with(|| {
                    let sentence = format!(
                        "two messages at one offset: offset {offset} of {name} holds {other} according to {}, and \
                         {message} according to {}",
                        by(context, first),
                        by(context, id)
                    );
                    NamedAnomaly { kind: AnomalyKind::DuplicateOffset, sentence, ids: vec![first, id] }
                });
            }
            by_message.entry(message).or_default().entry(offset).or_insert(id);
        }
        // Equal messages also need an offset each.
        let mut senders: BTreeMap<i64, OpId> = BTreeMap::new();
        for (id, offset, _) in &self.acknowledged {
            let Some(first) = senders.insert(*offset, *id) else { continue };
            found.entry((AnomalyKind::DuplicateOffset, offset.to_string())).or_insert_with(|| {
                let (one, other) = (by(context, first), by(context, *id));
                let sentence =
                    format!("two messages at one offset: {one} and {other} both got offset {offset}");
                NamedAnomaly { kind: AnomalyKind::DuplicateOffset, sentence, ids: vec![first, *id] }
            });
        }
        let doubled = by_message.into_iter().filter_map(|(message, places)| {
            let sends = self.sends(context, message).count().max(1);
            let ((other, first), (offset, id)) = (places.first_key_value()?, places.iter().nth(sends)?);
            let times = if sends == 1 { "once".to_owned() } else { format!("{sends} times") };
            let sentence = format!(
                "duplicate message: {message} was sent {times}, but has {} offsets in {name}, such as {other} according to \
                 {}, and {offset} according to {}",
                places.len(),
                by(context, *first),
                by(context, *id)
            );
            Some(NamedAnomaly { kind: AnomalyKind::DuplicateElement, sentence, ids: vec![*first, *id] })
        });
        found.into_values().chain(doubled).collect()
    }

    /// Polls whose offsets do not grow, or begin before the requested one, and later sends of a process that got a lower
    /// offset.
    fn went_back(&self, context: Context<'_>) -> Vec<NamedAnomaly> {
        let kind = AnomalyKind::OffsetWentBack;
        let mut found = Vec::new();
        for poll in &self.polls {
            let mut least = poll.from;
            for (offset, _) in &poll.found {
                if *offset < least {
                    let sentence = format!(
                        "offset went back: {} got offset {offset} where it had to be {least} or more",
                        by(context, poll.id)
                    );
                    found.push(NamedAnomaly {
                        kind,
                        sentence,
                        ids: poll.after.into_iter().chain([poll.id]).collect(),
                    });
                    break;
                }
                least = offset.saturating_add(1);
            }
        }
        let mut last = BTreeMap::new();
        for (id, offset, _) in &self.acknowledged {
            let before = last.insert(context.operation(*id).process, (*id, *offset));
            if let Some((first, before)) = before.filter(|(_, before)| before >= offset) {
                let sentence = format!(
                    "offset went back: {} got offset {offset}, after {first} of the same process had got {before}",
                    by(context, *id)
                );
                found.push(NamedAnomaly { kind, sentence, ids: vec![first, *id] });
            }
        }
        found
    }

    /// Messages in polls that no operation had sent, or only failed ones.
    fn phantoms(&self, context: Context<'_>) -> Vec<NamedAnomaly> {
        let mut polled: Vec<_> = self.polled().collect();
        polled.sort_by_key(|(poll, ..)| context.operation(poll.id).returned());
        // Among equal messages, an acknowledgement tells which `send` an offset belongs to.
        let has_repeats = self.sent.values().any(|sends| sends.len() > 1);
        let told = self.acknowledged.iter().filter(|_| has_repeats);
        let senders: BTreeMap<_, _> = told.map(|(id, offset, message)| ((*offset, message), *id)).collect();
        let placed: BTreeSet<OpId> = senders.values().copied().collect();
        let (mut offsets, mut found) = (BTreeMap::<&Message, (BTreeSet<i64>, usize)>::new(), Vec::new());
        for (poll, offset, message) in polled {
            let (seen, untold) = offsets.entry(message).or_default();
            if !seen.insert(offset) {
                continue;
            }
            // Each further offset of a message needs a further `send`.
            let sender = senders.get(&(offset, message)).copied().or_else(|| {
                *untold += 1;
                self.sends(context, message).filter(|send| !placed.contains(send)).nth(*untold - 1)
            });
            let sender = sender.or_else(|| self.sends(context, message).nth(seen.len() - 1));
            let (kind, why, by_send) = match (sender, self.sent.get(message)) {
                (Some(send), _)
                    if Some(context.operation(send).invoked) < context.operation(poll.id).returned() =>
                {
                    continue;
                }
                (Some(send), _) => {
                    (AnomalyKind::PhantomElement, format!("before {} began", by(context, send)), Some(send))
                }
                (None, _) if seen.len() > 1 => continue,
                (None, Some(failed)) => {
                    let send = invocation(context.operation(failed[0]));
                    let why = format!("whose only `{send}` definitely failed");
                    (AnomalyKind::FailedOpObserved, why, Some(failed[0]))
                }
                (None, None) => {
                    (AnomalyKind::PhantomElement, "which no operation ever sent".to_owned(), None)
                }
            };
            let sentence = format!("phantom message: {} got {message}, {why}", by(context, poll.id));
            found.push(NamedAnomaly { kind, sentence, ids: by_send.into_iter().chain([poll.id]).collect() });
        }
        found
    }

    /// Acknowledged messages that no poll has, and messages that a poll passed over. `has_open_final` tells that a final poll
    /// got no answer. It may have taken any message of a group that no consumer passed over.
    fn missing(&self, context: Context<'_>, has_open_final: bool) -> Vec<NamedAnomaly> {
        let polled: BTreeSet<i64> = self.polled().map(|(_, offset, _)| offset).collect();
        let ends = self.polls.iter().filter_map(|poll| Some((poll.found.last()?.0, poll)));
        let furthest = ends.max_by_key(|(last, _)| *last);
        let mut found = Vec::new();
        let places = |poll: &Poll| BTreeSet::from_iter(poll.found.iter().map(|(offset, _)| *offset));
        let wholes: Vec<_> =
            self.polls.iter().filter(|poll| poll.whole).map(|poll| (poll, places(poll))).collect();
        for (id, offset, _) in &self.acknowledged {
            let returned = context.operation(*id).returned();
            let read = match self.consumers {
                Consumers::Group if polled.contains(offset) => None,
                Consumers::Group if has_open_final => self.polls.iter().find(|poll| {
                    poll.found.last().is_some_and(|(last, _)| (poll.from..*last).contains(offset))
                }),
                Consumers::Group => furthest.filter(|(last, _)| last > offset).map(|(_, poll)| poll),
                Consumers::Independent => wholes.iter().find_map(|(poll, found)| {
                    let is_due = poll.from <= *offset && returned < Some(context.operation(poll.id).invoked);
                    (is_due && !found.contains(offset)).then_some(*poll)
                }),
            };
            let Some(read) = read else { continue };
            let others = if polled.contains(offset) { "another poll has it" } else { "no poll has it" };
            let sentence = format!(
                "lost message: {} got offset {offset}, but {} lacks it; {others}",
                by(context, *id),
                by(context, read.id)
            );
            found.push(NamedAnomaly { kind: AnomalyKind::LostElement, sentence, ids: vec![*id, read.id] });
        }
        let known: BTreeMap<i64, OpId> = self
            .places()
            .filter(|(offset, ..)| polled.contains(offset))
            .map(|(offset, _, id)| (offset, id))
            .collect();
        for poll in &self.polls {
            let offsets = places(poll);
            let Some(last) = offsets.last().filter(|last| **last >= poll.from) else { continue };
            let Some((offset, id)) =
                known.range(poll.from..*last).find(|(offset, _)| !offsets.contains(offset))
            else {
                continue;
            };
            let next = offsets.range(offset..).next().unwrap_or(last);
            let sentence = format!(
                "skipped message: {} got offset {next} and not {offset}, which exists according to {}",
                by(context, poll.id),
                by(context, *id)
            );
            let ids = poll.after.into_iter().chain([*id, poll.id]).collect();
            found.push(NamedAnomaly { kind: AnomalyKind::SkippedOffset, sentence, ids });
        }
        found
    }

    /// Committed offsets that no client committed. A client that begins at one that is too high misses messages.
    fn never_committed(&self, context: Context<'_>) -> Vec<NamedAnomaly> {
        let mut committed: Vec<_> =
            self.committed.iter().filter_map(|(id, offset)| Some((*id, (*offset)?))).collect();
        committed.sort_by_key(|(id, _)| context.operation(*id).returned());
        let mut commits = self.commits.iter().peekable();
        let mut begun = BTreeMap::new();
        let mut found = Vec::new();
        for (id, offset) in &committed {
            let returned = context.operation(*id).returned();
            while let Some((id, offset)) =
                commits.next_if(|(id, _)| Some(context.operation(*id).invoked) < returned)
            {
                begun.insert(*offset, *id);
            }
            // Stores return the last processed offset or the next one, and 0 or -1 for none.
            if *offset <= 0 || begun.contains_key(offset) || begun.contains_key(&(offset - 1)) {
                continue;
            }
            let highest = begun.last_key_value().map(|(offset, commit)| (commit, offset));
            let is_ahead = highest.is_none_or(|(_, highest)| highest < offset);
            let kind = if is_ahead { AnomalyKind::CommittedAhead } else { AnomalyKind::PhantomValue };
            let sentence = format!(
                "wrong committed offset: {} got {offset}, which none had; {}",
                by(context, *id),
                highest.map_or_else(
                    || "none was committed".to_owned(),
                    |(commit, offset)| format!("the highest was {offset}, of {}", by(context, *commit))
                )
            );
            let ids = highest.iter().map(|(commit, _)| **commit).chain([*id]).collect();
            found.push(NamedAnomaly { kind, sentence, ids });
        }
        found
    }
}

/// Formats an operation for a sentence: `` #12 `poll 3` of process 1 (at 1.5 s) ``.
fn by(context: Context<'_>, id: OpId) -> String {
    let operation = context.operation(id);
    format!("{}{}", call_of(operation), aside(context.history, operation))
}
