//! Logs of messages with offsets, as `jepsen.tests.kafka` judges them: an offset holds one message, a message has one
//! offset, offsets grow, and no reader passes over a message. A log may show a message late, but not behind later ones.
//! Committed offsets may be too old, which repeats messages, but not too new, which skips them.

use std::collections::{BTreeMap, BTreeSet};

use super::context::{Context, REPORTED_MAX, ResultBuilder, not_observed};
use super::linearizable::NamedAnomaly;
use crate::decode::kafka::{Consumers, Log, Message, logs};
use crate::history::OpId;
use crate::history::lint::Problem;
use crate::render::{invocation, who};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict};
use crate::witness::{aside, witness};

pub(super) fn check(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("offsets");
    let logs = logs(context.history).map_err(|kind| vec![Problem { line: None, kind }])?;
    let polls = || logs.values().flat_map(|log| &log.polls);
    builder.count("logs", logs.len());
    builder.count("sent", logs.values().map(|log| log.acknowledged.len()).sum());
    builder.count("polls", polls().count());
    let mut found = Vec::new();
    for (name, log) in &logs {
        found.extend(log.misplaced(context, name));
        found.extend(log.went_back(context));
        found.extend(log.phantoms(context));
        found.extend(log.missing(context));
        found.extend(log.committed_ahead(context));
    }
    builder.count("wrong", found.len());
    let mut reported: BTreeMap<AnomalyKind, usize> = BTreeMap::new();
    found.retain(|found| {
        let count = reported.entry(found.kind).or_default();
        *count += 1;
        *count <= REPORTED_MAX
    });
    let anomaly = |NamedAnomaly { kind, sentence, ids }| Anomaly {
        kind,
        sentence,
        witness: witness(context.history, &ids, &ids, Vec::new()),
    };
    let verdict = Verdict::of(found.into_iter().map(anomaly).collect());
    let unread = logs.values().any(|log| !log.is_read());
    let verdict = if verdict.is_valid() && (logs.is_empty() || unread) {
        not_observed("a read of each log to its end")
    } else {
        verdict
    };
    Ok(builder.end("comparison of offsets", verdict))
}

impl Log {
    /// Offsets with several messages, and messages with several offsets.
    fn misplaced(&self, context: Context<'_>, name: &str) -> Vec<NamedAnomaly> {
        let mut by_offset: BTreeMap<i64, (&Message, OpId)> = BTreeMap::new();
        let mut by_message: BTreeMap<&Message, (i64, OpId)> = BTreeMap::new();
        let mut found = BTreeMap::new();
        for (offset, message, id) in self.places() {
            let (other, first) = *by_offset.entry(offset).or_insert((message, id));
            if other != message {
                found.entry((AnomalyKind::DuplicateOffset, offset.to_string())).or_insert_with(|| {
                    let sentence = format!(
                        "an offset holds one message, but offset {offset} of {name} holds {other} according to {}, and \
                         {message} according to {}",
                        by(context, first),
                        by(context, id)
                    );
                    NamedAnomaly { kind: AnomalyKind::DuplicateOffset, sentence, ids: vec![first, id] }
                });
            }
            let (other, first) = *by_message.entry(message).or_insert((offset, id));
            if other != offset {
                found.entry((AnomalyKind::DuplicateElement, message.clone())).or_insert_with(|| {
                    let sentence = format!(
                        "a message that was sent once is in its log once, but {message} is at offset {other} of {name} \
                         according to {}, and at offset {offset} according to {}",
                        by(context, first),
                        by(context, id)
                    );
                    let mut ids = vec![first, id];
                    ids.dedup();
                    NamedAnomaly { kind: AnomalyKind::DuplicateElement, sentence, ids }
                });
            }
        }
        found.into_values().collect()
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
                        "offsets grow, but {} got offset {offset} where it had to be {least} or more",
                        by(context, poll.id)
                    );
                    found.push(NamedAnomaly { kind, sentence, ids: vec![poll.id] });
                    break;
                }
                least = offset + 1;
            }
        }
        let mut last = BTreeMap::new();
        for (id, offset, _) in &self.acknowledged {
            let before = last.insert(context.operation(*id).process, (*id, *offset));
            if let Some((first, before)) = before.filter(|(_, before)| before >= offset) {
                let sentence = format!(
                    "offsets grow, but {} got offset {offset}, after {first} of the same process had got {before}",
                    by(context, *id)
                );
                found.push(NamedAnomaly { kind, sentence, ids: vec![first, *id] });
            }
        }
        found
    }

    /// Messages in polls that no operation sent, or only failed ones.
    fn phantoms(&self, context: Context<'_>) -> Vec<NamedAnomaly> {
        let mut seen = BTreeSet::new();
        let mut found = Vec::new();
        for (poll, message) in self.polled() {
            let send = self.sent.get(message);
            if send.is_some_and(|(_, failed)| !failed) || !seen.insert(message) {
                continue;
            }
            let (kind, why, by_send) = match send {
                Some((send, _)) => {
                    let why =
                        format!("whose only `{}` failed for certain", invocation(context.operation(*send)));
                    (AnomalyKind::FailedOpObserved, why, Some(*send))
                }
                None => (AnomalyKind::PhantomElement, "which no operation ever sent".to_owned(), None),
            };
            let sentence =
                format!("a log holds what was sent, but {} got {message}, {why}", by(context, poll.id));
            found.push(NamedAnomaly { kind, sentence, ids: by_send.into_iter().chain([poll.id]).collect() });
        }
        found
    }

    /// Acknowledged messages that no poll has, and messages that a poll passed over.
    fn missing(&self, context: Context<'_>) -> Vec<NamedAnomaly> {
        let polled: BTreeSet<&Message> = self.polled().map(|(_, message)| message).collect();
        let furthest = self
            .polls
            .iter()
            .filter_map(|poll| Some((poll.found.last()?.0, poll)))
            .max_by_key(|(last, _)| *last);
        let mut found = Vec::new();
        // A message that was polled once must still be there when the log is read to its end.
        let end = self.polls.iter().find(|poll| poll.whole && poll.from == 0).map(|poll| poll.id);
        let late = self.polled().filter(|(poll, _)| Some(poll.id) >= end);
        let kept: BTreeSet<&Message> = late.map(|(_, message)| message).collect();
        let kept = if matches!(self.consumers, Consumers::Independent) { &kept } else { &polled };
        for (id, offset, message) in
            self.acknowledged.iter().filter(|(_, _, message)| !kept.contains(message))
        {
            let returned = context.operation(*id).returned();
            let read = match self.consumers {
                Consumers::Group => furthest.filter(|(last, _)| last > offset).map(|(_, poll)| poll),
                Consumers::Independent => self.polls.iter().find(|poll| {
                    poll.whole && poll.from <= *offset && returned < Some(context.operation(poll.id).invoked)
                }),
            };
            let Some(read) = read else { continue };
            let none = if polled.contains(message) { "no poll at the end" } else { "no poll ever" };
            let sentence = format!(
                "an acknowledged message stays in its log, but {none} got that of {}, at offset {offset}, not even {}",
                by(context, *id),
                by(context, read.id)
            );
            found.push(NamedAnomaly { kind: AnomalyKind::LostElement, sentence, ids: vec![*id, read.id] });
        }
        let known: BTreeMap<i64, OpId> = self
            .places()
            .filter(|(_, message, _)| polled.contains(message))
            .map(|(offset, _, id)| (offset, id))
            .collect();
        for poll in &self.polls {
            let offsets: BTreeSet<i64> = poll.found.iter().map(|(offset, _)| *offset).collect();
            let Some(last) = offsets.last().filter(|last| **last >= poll.from) else { continue };
            let Some((offset, id)) =
                known.range(poll.from..*last).find(|(offset, _)| !offsets.contains(offset))
            else {
                continue;
            };
            let sentence = format!(
                "a poll passes over no message, but {} got offset {last} and not {offset}, which exists according to {}",
                by(context, poll.id),
                by(context, *id)
            );
            found.push(NamedAnomaly { kind: AnomalyKind::SkippedOffset, sentence, ids: vec![*id, poll.id] });
        }
        found
    }

    /// Committed offsets beyond those that clients committed. A client that begins there misses messages.
    fn committed_ahead(&self, context: Context<'_>) -> Vec<NamedAnomaly> {
        let mut found = Vec::new();
        for (id, offset) in &self.committed {
            let returned = context.operation(*id).returned();
            let before =
                self.commits.iter().filter(|(id, _)| Some(context.operation(*id).invoked) < returned);
            let highest = before.max_by_key(|(_, offset)| *offset);
            // Both the last processed offset and the next one are in use.
            let most = highest.map_or(0, |(_, offset)| offset + 1);
            if *offset <= most {
                continue;
            }
            let sentence = format!(
                "a committed offset is one that a client committed, but {} got {offset}, and {}",
                by(context, *id),
                highest.map_or_else(
                    || "none was committed".to_owned(),
                    |(commit, offset)| format!("the highest was {offset}, of {}", by(context, *commit))
                )
            );
            let ids = highest.iter().map(|(commit, _)| *commit).chain([*id]).collect();
            found.push(NamedAnomaly { kind: AnomalyKind::CommittedAhead, sentence, ids });
        }
        found
    }
}

/// Formats an operation for a sentence: `` #12 `poll 3` of process 1 (at 1.5 s) ``.
fn by(context: Context<'_>, id: OpId) -> String {
    let operation = context.operation(id);
    format!("`{}` of {}{}", invocation(operation), who(operation), aside(context.history, operation))
}
