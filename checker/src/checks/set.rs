//! A set that only grows: its reads must form a chain that agrees with real time.
//!
//! Two reads of a growing set differ only by the elements added in between, so the later one must contain the earlier
//! one. An element is placed directly before the first read that contains it. If the reads form a chain, contain only
//! added elements, and this order agrees with real time, then it is a legal order. So the check is complete.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};

use super::context::{Context, ResultBuilder, call_of, conclude, not_observed};
use crate::decode::Decoded;
use crate::history::{OpId, Operation};
use crate::linearizability::{Call, split};
use crate::render::{invocation, moment, who};
use crate::revision::{OrderViolation, Stamp, backwards};
use crate::spec::set::{Set, SetAction, SetOp};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict};
use crate::witness::{end, when};

enum SetAnomaly {
    Duplicate {
        read: OpId,
        element: i64,
    },
    /// No operation added the element, or only failed ones, or it was added after the read.
    Phantom {
        read: OpId,
        element: i64,
        by: Vec<OpId>,
        failed: bool,
    },
    /// Each of two reads lacks an element that the other contains.
    Forked {
        one: OpId,
        other: OpId,
        only_one: i64,
        only_other: i64,
    },
    /// The element was certainly in the set, but is missing from a read that began later, or from a read that contains
    /// an element whose addition (`since`) began later.
    Missing {
        element: i64,
        there: OpId,
        read: OpId,
        since: Option<OpId>,
        seen_later: bool,
    },
}

struct SetRead<'a> {
    call: &'a Call<SetOp>,
    returned: u64,
    /// Sorted, without duplicates.
    found: Vec<i64>,
}

pub(super) fn check(context: Context<'_>, decoded: &Decoded<SetOp>) -> CheckResult {
    let mut builder = ResultBuilder::new("set");
    let mut failed: BTreeMap<Option<String>, Vec<Call<SetOp>>> = BTreeMap::new();
    for part in split(&Set, decoded.failed.clone()) {
        failed.insert(part.name, part.calls);
    }
    let parts = split(&Set, decoded.calls.clone());
    let mut wrong = Vec::new();
    let (mut adds, mut reads) = (0, 0);
    for part in &parts {
        let failed = failed.get(&part.name).map(Vec::as_slice).unwrap_or_default();
        let all = reads_of(&part.calls, &mut wrong);
        adds += part.calls.len() - all.len();
        reads += all.len();
        one_set(&part.calls, failed, all, &mut wrong);
    }
    builder.count("sets", parts.len());
    builder.count("adds", adds);
    builder.count("reads", reads);
    builder.count("wrong", wrong.len());
    let verdict = conclude(&first_of_each(context, &wrong), |wrong| explain(context, wrong));
    builder.end("chain of reads", if reads == 0 { not_observed("a read of a set") } else { verdict })
}

/// Returns the reads of one set, and reports duplicate elements.
fn reads_of<'a>(calls: &'a [Call<SetOp>], wrong: &mut Vec<SetAnomaly>) -> Vec<SetRead<'a>> {
    let mut reads = Vec::new();
    for call in calls {
        let (SetAction::Read(found), Some(returned)) = (&call.op.action, call.returned) else { continue };
        let mut found = found.clone();
        found.sort_unstable();
        let doubled = found.windows(2).find(|pair| pair[0] == pair[1]);
        wrong.extend(doubled.map(|pair| SetAnomaly::Duplicate { read: call.id, element: pair[0] }));
        found.dedup();
        reads.push(SetRead { call, returned, found });
    }
    reads
}

/// Returns an anomaly for each of the first reads of whole sets that have an element twice.
pub(super) fn duplicates(context: Context<'_>) -> Verdict {
    let doubled = |read: &Operation| {
        let number = |element| context.history.codes().number_of_text(element);
        let mut seen = FxHashSet::default();
        let element = read.answer()?.parts()?.map(number).find(|element| !seen.insert(*element))?;
        Some(SetAnomaly::Duplicate { read: read.id, element })
    };
    let reads = context.history.operations().iter().filter(|operation| operation.f == "read");
    conclude(&Vec::from_iter(reads.filter_map(doubled)), |wrong| explain(context, wrong))
}

fn one_set(
    calls: &[Call<SetOp>],
    failed: &[Call<SetOp>],
    mut reads: Vec<SetRead<'_>>,
    wrong: &mut Vec<SetAnomaly>,
) {
    let adds = adders(calls);
    let failed = adders(failed);
    for read in &reads {
        wrong.extend(phantoms(read, &adds, &failed));
    }
    // Reads of equal size need no ordering by real time: either they are equal or they are forked.
    reads.sort_by_key(|read| (read.found.len(), read.call.invoked));
    wrong.extend(reads.array_windows().filter_map(|[one, next]| forked(one, next)));
    wrong.extend(out_of_order(calls, &reads, &adds));
}

fn adders(calls: &[Call<SetOp>]) -> FxHashMap<i64, Vec<&Call<SetOp>>> {
    let mut adders: FxHashMap<i64, Vec<&Call<SetOp>>> = FxHashMap::default();
    for call in calls {
        if let SetAction::Add(element) = call.op.action {
            adders.entry(element).or_default().push(call);
        }
    }
    adders
}

fn phantoms(
    read: &SetRead<'_>,
    adds: &FxHashMap<i64, Vec<&Call<SetOp>>>,
    failed: &FxHashMap<i64, Vec<&Call<SetOp>>>,
) -> Vec<SetAnomaly> {
    let began = |element: &i64| {
        adds.get(element).is_some_and(|adders| adders.iter().any(|add| add.invoked <= read.returned))
    };
    let phantom = |element: &i64| {
        let (by, failed) = match (failed.get(element), adds.get(element)) {
            (Some(failed), _) => (failed.iter().map(|call| call.id).collect(), true),
            (None, Some(later)) => (later.iter().map(|call| call.id).collect(), false),
            (None, None) => (Vec::new(), false),
        };
        SetAnomaly::Phantom { read: read.call.id, element: *element, by, failed }
    };
    read.found.iter().filter(|element| !began(element)).map(phantom).collect()
}

/// Returns an anomaly if the larger of two reads lacks an element of the smaller one.
fn forked(small: &SetRead<'_>, large: &SetRead<'_>) -> Option<SetAnomaly> {
    let only_one = reads_without(&small.found, &large.found)?;
    // The other read is at least as large and lacks that element, so it contains another one instead.
    let only_other = reads_without(&large.found, &small.found)?;
    Some(SetAnomaly::Forked { one: small.call.id, other: large.call.id, only_one, only_other })
}

/// Returns the smallest element of `all` that `other` lacks. Both are sorted.
fn reads_without(all: &[i64], other: &[i64]) -> Option<i64> {
    let mut rest = other;
    all.iter().copied().find(|element| {
        rest = &rest[rest.partition_point(|other| other < element)..];
        rest.first() != Some(element)
    })
}

/// Checks the chain of reads like an order of revisions. The revision of a read is its rank, and that of an element is
/// the rank of the first read that contains it, even if its addition was not acknowledged.
fn out_of_order(
    calls: &[Call<SetOp>],
    reads: &[SetRead<'_>],
    adders: &FxHashMap<i64, Vec<&Call<SetOp>>>,
) -> Vec<SetAnomaly> {
    let mut stamps = Vec::new();
    let mut first_seen: FxHashMap<i64, (i64, OpId)> = FxHashMap::default();
    let mut rank = 0;
    for (index, read) in reads.iter().enumerate() {
        if index == 0 || reads[index - 1].found.len() < read.found.len() {
            rank += 1;
        }
        for element in &read.found {
            first_seen.entry(*element).or_insert((rank, read.call.id));
        }
        stamps.push(stamp(read.call, rank, false, read.returned));
    }
    for call in calls {
        let SetAction::Add(element) = &call.op.action else { continue };
        match (first_seen.get(element), call.returned) {
            (Some((seen, _)), returned) => {
                // If an element was added several times, the first addition may be the one that was read.
                let invoked = adders[element][0].invoked;
                stamps.push(Stamp { invoked, ..stamp(call, *seen, true, returned.unwrap_or(u64::MAX)) });
            }
            // An element without a read comes after all reads.
            (None, Some(returned)) => stamps.push(stamp(call, rank + 1, true, returned)),
            (None, None) => {}
        }
    }
    let elements: FxHashMap<OpId, i64> = calls
        .iter()
        .filter_map(|call| match call.op.action {
            SetAction::Add(element) => Some((call.id, element)),
            SetAction::Read(_) => None,
        })
        .collect();
    let found: FxHashMap<OpId, &[i64]> =
        reads.iter().map(|read| (read.call.id, read.found.as_slice())).collect();
    let missing = |OrderViolation { first, then }: OrderViolation| {
        let (read, since) = match elements.get(&then.id) {
            Some(element) => (first_seen.get(element)?.1, Some(adders[element][0].id)),
            None => (then.id, None),
        };
        let element = match elements.get(&first.id) {
            Some(element) => *element,
            None => reads_without(found.get(&first.id)?, found.get(&read)?)?,
        };
        let seen_later = first_seen.contains_key(&element);
        Some(SetAnomaly::Missing { element, there: first.id, read, since, seen_later })
    };
    backwards(&stamps).into_iter().filter_map(missing).collect()
}

fn stamp(call: &Call<SetOp>, rank: i64, write: bool, returned: u64) -> Stamp {
    Stamp { id: call.id, process: 0, rev: rank, write, stale_allowed: false, invoked: call.invoked, returned }
}

/// Returns the earliest anomaly of each kind, so that a frequent kind does not hide another.
fn first_of_each<'a>(context: Context<'_>, wrong: &'a [SetAnomaly]) -> Vec<&'a SetAnomaly> {
    let visible_at = |wrong: &SetAnomaly| match *wrong {
        SetAnomaly::Duplicate { read, .. }
        | SetAnomaly::Phantom { read, .. }
        | SetAnomaly::Missing { read, .. } => end(context.operation(read)),
        SetAnomaly::Forked { one, other, .. } => {
            end(context.operation(one)).max(end(context.operation(other)))
        }
    };
    let kind = |wrong: &SetAnomaly| match wrong {
        SetAnomaly::Duplicate { .. } => 0,
        SetAnomaly::Phantom { failed, .. } => 1 + usize::from(*failed),
        SetAnomaly::Forked { .. } => 3,
        SetAnomaly::Missing { seen_later, .. } => 4 + usize::from(*seen_later),
    };
    let mut first: Vec<&SetAnomaly> = (0..6)
        .filter_map(|of| wrong.iter().filter(|wrong| kind(wrong) == of).min_by_key(|wrong| visible_at(wrong)))
        .collect();
    // A read that misses an element also forks from the reads that have it.
    let key = |read: OpId| &context.operation(read).key;
    let explains = |missing: &SetAnomaly, fork: &SetAnomaly| match (missing, fork) {
        (SetAnomaly::Missing { element, read, .. }, SetAnomaly::Forked { one, only_one, only_other, .. }) => {
            [only_one, only_other].contains(&element)
                && key(*read) == key(*one)
                && visible_at(missing) <= visible_at(fork)
        }
        _ => false,
    };
    first.retain(|fork| !wrong.iter().any(|missing| explains(missing, fork)));
    first.sort_by_key(|wrong| visible_at(wrong));
    first
}

fn explain(context: Context<'_>, wrong: &SetAnomaly) -> Anomaly {
    let history = context.history;
    let reader = |id: OpId| {
        let read = context.operation(id);
        (who(read), when(history, read))
    };
    let (kind, sentence, ids) = match wrong {
        SetAnomaly::Duplicate { read, element } => {
            let (who, when) = reader(*read);
            let text = format!("duplicate element: the read of {who} has {element} twice{when}");
            (AnomalyKind::DuplicateElement, text, vec![*read])
        }
        SetAnomaly::Phantom { read, element, by, failed } => {
            let (who_read, when) = reader(*read);
            let why = match (by.first(), failed) {
                (Some(add), true) => {
                    format!("whose only `{}` definitely failed", invocation(context.operation(*add)))
                }
                (Some(_), false) => "which was only added after the read had returned".to_owned(),
                (None, _) => "which no operation ever added".to_owned(),
            };
            let text = format!("phantom element: the read of {who_read} has {element}{when}, {why}");
            let kind = if *failed { AnomalyKind::FailedOpObserved } else { AnomalyKind::PhantomElement };
            (kind, text, by.iter().take(1).copied().chain([*read]).collect())
        }
        SetAnomaly::Forked { one, other, only_one, only_other } => {
            let ((one_who, _), (other_who, when)) = (reader(*one), reader(*other));
            let text = format!(
                "forked reads: the read of {one_who} has \
                 {only_one} and not {only_other}, and the read of {other_who} has {only_other} and not {only_one}{when}"
            );
            (AnomalyKind::ForkedReads, text, vec![*one, *other])
        }
        SetAnomaly::Missing { element, there, read, since, seen_later } => {
            let (who_read, when) = reader(*read);
            let before = context.operation(*there);
            let at = before.ended().map_or_else(String::new, |at| {
                if at.t == 0 { String::new() } else { format!(" at {}", moment(at.t)) }
            });
            let began = since.map_or_else(
                || "that read".to_owned(),
                |add| {
                    let add = context.operation(add);
                    format!("{}, which that read has,", call_of(add))
                },
            );
            let text = format!(
                "missing element: {element} is not in the read of \
                 {who_read}{when}, although {} had returned{at}, before {began} began{}",
                call_of(before),
                if *seen_later { "" } else { ", and no read ever has it" }
            );
            let kind = if *seen_later { AnomalyKind::StaleElement } else { AnomalyKind::LostElement };
            (kind, text, [*there, *read].into_iter().chain(*since).collect())
        }
    };
    context.anomaly(kind, sentence, &ids)
}
