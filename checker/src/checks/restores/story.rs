//! The sentences and witnesses of anomalies in a history with restores.

use crate::checks::context::{Context, call_of};
use crate::history::accesses::writes;
use crate::history::restores::{Restore, Restores};
use crate::history::{Moment, OpId, Operation};
use crate::render::moment;
use crate::verdict::{Anomaly, AnomalyKind};
use crate::witness::{end, witness, wrong_answer};

/// Turns an anomaly of a timeline into one of the recorded history. `cause` would explain all anomalies of that timeline.
pub(super) fn retell(
    context: Context<'_>,
    restores: &Restores,
    anomaly: &mut Anomaly,
    cause: Option<AnomalyKind>,
) {
    for operation in &mut anomaly.witness.operations {
        operation.clone_from(context.operation(operation.id));
    }
    let shown = &anomaly.witness.operations;
    let Some(answer) = wrong_answer(&anomaly.witness).or(shown.last()) else { return };
    let earlier = || restores.complete.iter().filter(|restore| restore.begins.i < end(answer));
    let Some(latest) = earlier().next_back() else { return };
    let acknowledged =
        || shown.iter().rev().filter(|operation| operation.is_ok() && !writes(operation).is_empty());
    let finding = match cause {
        Some(kind @ AnomalyKind::StaleBackup) => acknowledged().find_map(|write| {
            let returned = write.returned()?;
            let restore = earlier().find(|restore| returned < restore.backup.begins)?;
            let sentence = format!(
                "stale backup: after the restore, the store lacks {}, which had been acknowledged {} before the backup on {} began",
                call_of(write),
                between(returned, restore.backup.begins),
                restore.backup.node
            );
            Some((kind, sentence, restore))
        }),
        Some(kind) => {
            let undone = acknowledged().find_map(|write| {
                Some((call_of(write), earlier().find(|restore| restore.undoes(&restore.cuts(), write))?))
            });
            let (write, restore) = undone.unwrap_or(("a write".to_owned(), latest));
            let sentence = format!(
                "incomplete restore: {} still shows {write}, which began after the backup on {} had ended",
                call_of(answer),
                restore.backup.node
            );
            Some((kind, sentence, restore))
        }
        None => None,
    };
    match finding {
        Some((kind, sentence, restore)) => {
            let ids: Vec<OpId> = shown.iter().map(|operation| operation.id).collect();
            let witness = witness(context.history, &ids, &[answer.id], vec![course(restore)]);
            *anomaly = Anomaly { kind, sentence, witness };
        }
        None => anomaly.witness.because.push(format!("{}, which undid the later operations", course(latest))),
    }
}

/// `pair` has an operation that the backup is older than, and a later write that it holds. Each comes with the anomaly that shows it.
pub(super) fn torn(context: Context<'_>, restore: &Restore, pair: [(OpId, &Anomaly); 2]) -> Anomaly {
    let [lacked, held] = pair.map(|(id, _)| context.operation(id));
    let sentence = format!(
        "torn backup: the backup on {} has {}, but {} {}, which had been answered {} before that write began",
        restore.backup.node,
        call_of(held),
        if lacked.is_ok() && !writes(lacked).is_empty() { "lacks" } else { "is older than" },
        call_of(lacked),
        between(lacked.ended().unwrap_or(lacked.invoked), held.invoked)
    );
    let answers = pair.map(|(id, anomaly)| wrong_answer(&anomaly.witness).map_or(id, |answer| answer.id));
    let because = vec![
        course(restore),
        format!("{} shows that the backup holds a state from before the end of {}", answers[0], lacked.id),
        format!(
            "{} shows that it holds a state from after the start of {}; no instant is both",
            answers[1], held.id
        ),
    ];
    let shown =
        pair.iter().flat_map(|(_, anomaly)| &anomaly.witness.operations).map(|operation| operation.id);
    let ids: Vec<OpId> = shown.chain([lacked.id, held.id]).collect();
    Anomaly {
        kind: AnomalyKind::TornBackup,
        sentence,
        witness: witness(context.history, &ids, &answers, because),
    }
}

/// For a backup whose cuts are ruled out one by one. `example` rules out the latest that was possible.
pub(super) fn without_cut(context: Context<'_>, restore: &Restore, example: &Anomaly) -> Anomaly {
    let node = &restore.backup.node;
    let sentence =
        format!("torn backup: no instant during the backup on {node} explains the answers after its restore");
    let ids: Vec<OpId> = example.witness.operations.iter().map(|operation| operation.id).collect();
    let because = vec![course(restore), "these operations rule out one of the instants".to_owned()];
    let witness = witness(context.history, &ids, &example.witness.culprits, because);
    Anomaly { kind: AnomalyKind::TornBackup, sentence, witness }
}

/// `halves` has a list that kept its element and one that lost it, each with its final read.
pub(super) fn split(
    context: Context<'_>,
    restore: &Restore,
    transaction: &Operation,
    halves: [(&str, OpId); 2],
) -> Anomaly {
    let [(kept, shown_by), (lost, missed_by)] = halves;
    let sentence = format!(
        "torn backup: after the restore, the store has only a part of {}: its append to list {kept}, but not that to list {lost}",
        call_of(transaction)
    );
    let witness = witness(context.history, &[transaction.id], &[shown_by, missed_by], vec![course(restore)]);
    Anomaly { kind: AnomalyKind::TornBackup, sentence, witness }
}

fn course(Restore { backup, ends, .. }: &Restore) -> String {
    format!(
        "{} took a backup from {} to {}, and the store was restored from it at {}",
        backup.node,
        moment(backup.begins.t),
        moment(backup.ends.t),
        moment(ends.t)
    )
}

fn between(earlier: Moment, later: Moment) -> String {
    match later.t.saturating_sub(earlier.t) / 1_000_000 {
        0 => "less than 1 ms".to_owned(),
        ms => format!("{ms} ms"),
    }
}
