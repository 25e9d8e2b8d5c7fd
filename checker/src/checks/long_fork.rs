//! Long fork: of two writes, one reader saw only the first and another reader only the second. Each key is written
//! once, so a read tells for each key whether it came before or after the write. The reads of the same keys must form a
//! chain, and all reads together must leave an order of the writes.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;

use super::context::{Context, ResultBuilder, conclude, not_observed, wrong_value};
use crate::decode::{repeats_steps, steps_of};
use crate::history::lint::Problem;
use crate::history::{OpId, Operation};
use crate::render::who;
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict};
use crate::witness::aside;

/// For each key of the group, whether a read saw it written.
type Seen = BTreeMap<String, bool>;

pub(super) fn check(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("long-fork");
    let mut groups: BTreeMap<Vec<String>, Vec<(OpId, Seen)>> = BTreeMap::new();
    // For each write that did not fail, when it began.
    let mut written: FxHashMap<(String, i64), u64> = FxHashMap::default();
    let mut acknowledged = FxHashMap::default();
    let mut missed = Vec::new();
    let mut has_writes = false;
    let mut found: Vec<(OpId, String, i64)> = Vec::new();
    let codes = context.history.codes();
    for operation in context.history.operations().iter().rev() {
        let asked = operation.value.read();
        let writes =
            steps_of(operation, &asked).unwrap_or_default().into_iter().filter(|(name, ..)| *name == "w");
        for (_, key, value) in writes {
            has_writes = true;
            if value.is_null() {
                return Err(wrong_value(operation, "a write of null cannot be told from no write"));
            }
            written.extend(
                (!operation.is_fail()).then(|| ((key.to_owned(), codes.number(value)), operation.invoked.i)),
            );
        }
    }
    for operation in context.history.operations() {
        let Some(answer) = operation.answer() else { continue };
        let answer = answer.read();
        let steps = repeats_steps(operation, &operation.value.read(), &answer)
            .and_then(|()| steps_of(operation, &answer));
        let steps = steps.map_err(|kind| vec![Problem { line: None, kind }])?;
        let mut seen = Seen::new();
        for (name, key, value) in steps {
            match name {
                "r" => {
                    seen.insert(key.to_owned(), !value.is_null());
                    if !value.is_null() {
                        found.push((operation.id, key.to_owned(), codes.number(value)));
                    } else if found.is_empty() || context.history.is_final(operation) {
                        missed.push((operation, key.to_owned()));
                    }
                }
                "w" => acknowledged.extend(operation.returned().map(|at| (key.to_owned(), at.i))),
                name => {
                    return Err(wrong_value(operation, format!("no step is called `{name}`")));
                }
            }
        }
        if seen.len() > 1 {
            groups.entry(seen.keys().cloned().collect()).or_default().push((operation.id, seen));
        }
    }
    builder.count("groups", groups.len());
    let evidence = evidence(context, &acknowledged, &missed, found.is_empty());
    found.retain(|(read, key, value)| {
        let ended = context.operation(*read).returned().map_or(u64::MAX, |at| at.i);
        written.get(&(key.clone(), *value)).is_none_or(|began| *began > ended)
    });
    let mut forks = Vec::new();
    for reads in groups.values_mut() {
        // In a chain, a read that saw more keys saw all keys of the others, so comparing neighbours is enough.
        reads.sort_by_key(|(id, seen)| (seen.values().filter(|written| **written).count(), *id));
        forks.extend(reads.array_windows().filter_map(|[one, next]| fork(one, next)));
    }
    let verdict = conclude(&forks, |(one, other, only_one, only_other)| {
        let operation = context.operation(*other);
        context.anomaly(
            AnomalyKind::LongFork,
            format!(
                "long fork: {one} saw the write of {only_one} and not that of {only_other}, \
                 and {other} of {} the reverse{}",
                who(operation),
                aside(context.history, operation)
            ),
            &[*one, *other],
        )
    });
    let reads: Vec<&(OpId, Seen)> = groups.values().flatten().collect();
    let verdict = if forks.is_empty() { Verdict::of(Vec::from_iter(ring(context, &reads))) } else { verdict };
    // Some published histories consist only of reads.
    let unwritten =
        if has_writes || found.is_empty() { phantoms(context, &found) } else { not_observed("the writes") };
    Ok(builder.end("chains of reads", verdict.merge(unwritten).merge(evidence)))
}

/// Reads may be old, so a store that keeps nothing has no fork. `acknowledged` has the end of each key's write, and `missed` the reads that
/// found a key absent.
fn evidence(
    context: Context<'_>,
    acknowledged: &FxHashMap<String, u64>,
    missed: &[(&Operation, String)],
    shows_no_write: bool,
) -> Verdict {
    let lost = missed.iter().rfind(|(read, key)| {
        (shows_no_write || context.history.is_final(read))
            && acknowledged.get(key).is_some_and(|end| *end < read.invoked.i)
    });
    lost.map_or(Verdict::Valid, |(read, key)| {
        not_observed(format!(
            "whether writes were kept: {} still lacks the acknowledged write of {key}",
            read.id
        ))
    })
}

/// Reports values that were found, but that no operation wrote.
fn phantoms(context: Context<'_>, found: &[(OpId, String, i64)]) -> Verdict {
    conclude(found, |(id, key, value)| {
        let operation = context.operation(*id);
        let sentence = format!(
            "phantom value: {id} of {} found {value} in {key}{}, and no operation that \
             took effect wrote it before",
            who(operation),
            aside(context.history, operation)
        );
        context.anomaly(AnomalyKind::PhantomValue, sentence, &[*id])
    })
}

fn fork(one: &(OpId, Seen), other: &(OpId, Seen)) -> Option<(OpId, OpId, String, String)> {
    let only = |this: &Seen, that: &Seen| {
        this.iter().find(|(key, written)| **written && !that[*key]).map(|(key, _)| key.clone())
    };
    Some((one.0, other.0, only(&one.1, &other.1)?, only(&other.1, &one.1)?))
}

/// Returns an anomaly if reads of different groups of keys leave no order of the writes.
fn ring(context: Context<'_>, reads: &[&(OpId, Seen)]) -> Option<Anomaly> {
    // For each key, the reads that saw its write, and those that missed it and have no place in the order yet.
    let mut keys: FxHashMap<&str, (Vec<usize>, BTreeSet<usize>)> = FxHashMap::default();
    for (index, (_, seen)) in reads.iter().enumerate() {
        for (key, written) in seen {
            let (saw, missed) = keys.entry(key).or_default();
            if *written { saw.push(index) } else { _ = missed.insert(index) }
        }
    }
    let with = |read: usize, written: bool| {
        reads[read].1.iter().filter(move |(_, seen)| **seen == written).map(|(key, _)| key.as_str())
    };
    // A read follows the writes that it saw, and a write follows the reads that missed it.
    let mut waits: Vec<usize> =
        (0..reads.len()).map(|read| with(read, true).filter(|key| !keys[key].1.is_empty()).count()).collect();
    let mut ready: Vec<usize> = (0..reads.len()).filter(|read| waits[*read] == 0).collect();
    while let Some(read) = ready.pop() {
        for key in with(read, false) {
            let (saw, missed) = keys.get_mut(key)?;
            missed.remove(&read);
            for &later in saw.iter().take_while(|_| missed.is_empty()) {
                waits[later] -= 1;
                ready.extend((waits[later] == 0).then_some(later));
            }
        }
    }
    let mut read = waits.iter().position(|waits| *waits > 0)?;
    let mut path = Vec::new();
    let mut places = FxHashMap::default();
    while !places.contains_key(&read) {
        let (key, before) = with(read, true).find_map(|key| Some((key, *keys[key].1.first()?)))?;
        places.insert(read, path.len());
        path.push((reads[read].0, key, reads[before].0));
        read = before;
    }
    let ring = &path[places[&read]..];
    let steps: Vec<String> = ring
        .iter()
        .map(|(saw, key, missed)| format!("{saw} saw the write of {key}, which {missed} missed"))
        .collect();
    let ids: Vec<OpId> = ring.iter().map(|(id, ..)| *id).collect();
    Some(context.anomaly(AnomalyKind::LongFork, format!("long fork: {}", steps.join("; ")), &ids))
}
