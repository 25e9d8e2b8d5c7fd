//! Finds backups whose keys are from different instants.

use std::collections::{BTreeMap, BTreeSet};

use super::{Checked, Timelines, first_anomaly, story, unfinished};
use crate::checks::Context;
use crate::history::accesses::{elements, reads, writes};
use crate::history::lint::Problem;
use crate::history::restores::{Cuts, Restores};
use crate::history::{OpId, Operation};
use crate::verdict::{Anomaly, Verdict};
use crate::workloads::Spec;

/// Seeks one cut for the restore at `index`. The last timeline must have no anomaly with `all` cuts.
pub(super) fn check(timelines: &Timelines<'_>, all: &[Cuts], index: usize) -> Result<Verdict, Vec<Problem>> {
    let with_cuts = |cuts: Cuts| -> Checked {
        let mut all = all.to_vec();
        all[index] = cuts;
        timelines.check(&all)
    };
    let fits = |cuts: Cuts| with_cuts(cuts).map(|results| first_anomaly(&results).is_none());
    let start = *all[index].start();
    let end = *all[index].end();
    let operations = timelines.context.history.operations();

    // A later cut demands more only if an answer lies between the two.
    let answer = |operation: &Operation| Some((operation.returned()?.i, operation.id));
    let answers: BTreeSet<(u64, OpId)> =
        operations.iter().filter_map(answer).filter(|(at, _)| all[index].contains(at)).collect();
    let answers: Vec<(u64, OpId)> = answers.into_iter().collect();
    let held = count_while(&answers, |(at, _)| fits(*at..=end))?;
    let cuts_after = |count: usize| {
        answers[..count].last().map_or(start, |(at, _)| *at)
            ..=answers.get(count).map_or(end, |(at, _)| at - 1)
    };
    let mut refutation = None;
    for count in (0..=held).rev() {
        let results = with_cuts(cuts_after(count))?;
        let Some(anomaly) = first_anomaly(&results) else { return Ok(unfinished(&results)) };
        refutation.get_or_insert_with(|| anomaly.clone());
        if !fits(start..=*cuts_after(count).end())? {
            break;
        }
    }

    let restore = &timelines.restores.complete[index];
    let latest_cut = *cuts_after(held).end();
    let later: Vec<&Operation> =
        operations.iter().filter(|operation| (latest_cut + 1..=end).contains(&operation.invoked.i)).collect();
    let needless = count_while(&later, |operation| fits(start..=operation.invoked.i - 1).map(|fits| !fits))?;
    // The backup is older than the one operation, and has the write of the other.
    if let Some(&(lacked_at, lacked)) = answers.get(held)
        && let Some(newest) = later[..needless].last()
        && let Some(too_late) = first_anomaly(&with_cuts(lacked_at..=end)?)
        && let Some(too_early) = first_anomaly(&with_cuts(start..=newest.invoked.i - 1)?)
    {
        let pair = [(lacked, too_late), (newest.id, too_early)];
        return Ok(Verdict::Anomaly(vec![story::torn(timelines.context, restore, pair)]));
    }
    let anomalies = refutation.map(|anomaly| story::without_cut(timelines.context, restore, &anomaly));
    Ok(Verdict::of(anomalies.into_iter().collect()))
}

/// The length of the prefix whose items hold. No item holds after one that does not.
fn count_while<T>(
    items: &[T],
    holds: impl Fn(&T) -> Result<bool, Vec<Problem>>,
) -> Result<usize, Vec<Problem>> {
    let mut low = 0;
    let mut high = items.len();
    while low < high {
        let middle = usize::midpoint(low, high);
        if holds(&items[middle])? {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(low)
}

/// Finds a transaction on lists of which the restored store has only a part. No level allows that for good, but one without real
/// time shows it only if a single transaction reads both lists.
pub(super) fn split_transaction(context: Context<'_>, restores: &Restores) -> Option<Anomaly> {
    let history = context.history;
    if history.spec() != Spec::Append {
        return None;
    }
    let number = |value| history.codes().number(&value);
    // For each list, its last final read and the elements of all its final reads.
    let mut lists: BTreeMap<String, (OpId, BTreeSet<i64>)> = BTreeMap::new();
    for read in history.operations().iter().filter(|operation| history.is_final(operation)) {
        for (key, found) in reads(read) {
            let list = lists.entry(key).or_default();
            list.0 = read.id;
            list.1.extend(elements(&found).iter().cloned().map(number));
        }
    }
    history.operations().iter().filter(|operation| operation.is_ok()).find_map(|transaction| {
        let restore = restores.complete.iter().find(|restore| transaction.invoked < restore.backup.ends)?;
        let appends = writes(transaction).into_iter().filter_map(|(key, element)| {
            let (read, found) = lists.get(&key)?;
            Some((key, *read, found.contains(&number(element))))
        });
        let (kept, lost): (Vec<_>, Vec<_>) = appends.partition(|(.., is_kept)| *is_kept);
        let halves = [kept.first()?, lost.first()?].map(|(key, read, _)| (key.as_str(), *read));
        Some(story::split(context, restore, transaction, halves))
    })
}
