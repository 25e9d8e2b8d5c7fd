//! Folds the anomalies of one check that repeat an earlier one, so that one cause gives one anomaly.

use super::wrong_answer;
use crate::history::{History, Operation};
use crate::render::listed;
use crate::verdict::{Anomaly, AnomalyKind};

/// Keeps the first anomaly of each likely cause. Its witness names the wrong answers of the others.
pub(crate) fn fold_repeats(history: &History, anomalies: &mut Vec<Anomaly>) {
    let mut kept: Vec<(Anomaly, Vec<String>)> = Vec::new();
    for anomaly in anomalies.drain(..) {
        let first = kept.iter_mut().find(|(first, _)| repeats(history, first, &anomaly));
        match (first, wrong_answer(&anomaly.witness)) {
            (Some((first, again)), Some(answer)) => {
                let name = match &answer.node {
                    Some(node) => format!("{} on {node}", answer.id),
                    None => answer.id.to_string(),
                };
                if !first.witness.culprits.contains(&answer.id) && !again.contains(&name) {
                    again.push(name);
                }
            }
            _ => kept.push((anomaly, Vec::new())),
        }
    }
    for (mut anomaly, again) in kept {
        if !again.is_empty() {
            anomaly
                .witness
                .because
                .push(format!("the same happened again, for example in {}", listed(&again)));
        }
        anomalies.push(anomaly);
    }
}

/// Two anomalies with the same finding likely have one cause if they share an operation, a node or the latest fault.
fn repeats(history: &History, first: &Anomaly, later: &Anomaly) -> bool {
    // Several known bugs of etcd's watches have these kinds, and only the witnesses tell them apart.
    if first.kind != later.kind || matches!(first.kind, AnomalyKind::WatchGap | AnomalyKind::WatchMissed) {
        return false;
    }
    let Some((one, other)) = wrong_answer(&first.witness).zip(wrong_answer(&later.witness)) else {
        return false;
    };
    let faults_begun = |answer: &Operation| {
        let until = answer.ended().unwrap_or(answer.invoked).t;
        history.faults().iter().filter(|fault| fault.start.t <= until).count()
    };
    let is_shared = |operation: &Operation| first.witness.operations.iter().any(|own| own.id == operation.id);
    finding(first).eq(finding(later))
        && (one.node.is_some() && one.node == other.node
            || faults_begun(one) == faults_begun(other)
            || later.witness.operations.iter().any(is_shared))
}

/// Returns the first words of the sentence, which name the finding, such as `stale read`. A value among them does not count.
fn finding(anomaly: &Anomaly) -> impl Iterator<Item = &str> {
    let words = anomaly.sentence.split([' ', ':']).filter(|word| !word.is_empty());
    words.take(2).filter(|word| word.chars().all(|letter| letter.is_alphabetic() || letter == '-'))
}
