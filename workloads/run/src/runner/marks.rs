//! The marks that a catalogued bug leaves in its witness. Only evidence counts, and never Assay's wording.

use crate::ready_stores::findings::Evidence;
use checker::history::Operation;
use checker::watch::{Change, EventKind, Watch, WatchOutcome, WatchRequest};
use judge::Anomaly;

/// Checks the part of the evidence that does not depend on the run's settings and faults. `all` are the operations of the anomaly's workload.
pub(super) fn has_marks(evidence: &Evidence, anomaly: &Anomaly, all: &[Operation]) -> bool {
    let witness = || anomaly.operations.iter().filter_map(|id| all.get(*id as usize));
    let skips_compacted_deletion = |watch| {
        let mut skipped = witness().filter_map(|write| skipped_first_deletion(watch, write));
        skipped.any(|revision| all.iter().any(|other| may_compact(other, revision, watch)))
    };
    (anomaly.sentence.contains(&evidence.logged) || anomaly.text.contains(&evidence.logged))
        && (!evidence.skipped_compacted_deletion || witness().any(skips_compacted_deletion))
}

/// The revision at which the watch began, if the write deleted a key there, and the watch received only other events.
fn skipped_first_deletion(watch: &Operation, write: &Operation) -> Option<i64> {
    let asked: WatchRequest = watch.value.parse().ok()?;
    let seen: WatchOutcome = watch.answer()?.parse().ok()?;
    let watch = Watch { id: watch.id, asked: &asked, seen: &seen };
    let revision = write.rev().filter(|revision| *revision == watch.first())?;
    // A watch without events may have had an early progress notification instead.
    watch.events().next()?;
    let changes: Vec<Change> = write.value.parse().ok()?;
    let had_effect: Vec<bool> = write.answer()?.parse().ok()?;
    let is_skipped = |(change, had_effect): (&Change, bool)| {
        had_effect
            && matches!(change, Change::Delete { key } if asked.wants(key, EventKind::Delete))
            && !watch.events().any(|event| event.mod_revision == revision && event.key == change.key())
    };
    changes.iter().zip(had_effect).any(is_skipped).then_some(revision)
}

/// Whether the operation may have compacted the store at this revision before the watch ended.
fn may_compact(operation: &Operation, revision: i64, watch: &Operation) -> bool {
    operation.f == "compact"
        && operation.value.as_i64() == Some(revision)
        && !operation.is_fail()
        && watch.ended().is_some_and(|end| operation.invoked.i < end.i)
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::history::event::{Event, What};
    use serde_json::{Value, json};

    /// Checks a history in which a watch from revision 3 misses the change of that revision.
    fn has_sign(change: &Value, compacted: i64, events: &Value) -> bool {
        let calls = [
            ("write", json!([{"put": {"key": "k", "value": 1}}]), json!([true]), Some(2)),
            ("write", json!([change]), json!([true]), Some(3)),
            ("write", json!([{"put": {"key": "k", "value": 3}}]), json!([true]), Some(4)),
            ("compact", json!(compacted), Value::Null, None),
            (
                "watch",
                json!({"key": "k", "from": 3}),
                json!({"created": 4, "responses": [{"rev": 4, "events": events}]}),
                None,
            ),
        ];
        let events = calls.into_iter().flat_map(|(f, value, answer, rev)| {
            [
                What::Invoke { p: 0, node: None, f: f.into(), key: None, value: value.into() },
                What::Ok { p: 0, f: f.into(), key: None, value: answer.into(), rev },
            ]
        });
        let mut lines = vec![
            json!({"v": 1, "seed": 1, "scenario": "watch", "system": "s", "nodes": 1, "clock": "monotonic_ns"}),
        ];
        lines.extend((0..).zip(events).map(|(i, what)| json!(Event { i, t: i, what })));
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, lines.iter().map(|line| line.to_string() + "\n").collect::<String>()).unwrap();
        let history = checker::History::load(file.path()).unwrap();
        let report = checker::check(&history, &checker::Options::default());
        let gap =
            report.verdict.anomalies().iter().find(|found| found.kind == checker::AnomalyKind::WatchGap);
        let operations = gap.unwrap().witness.operations.iter().map(|operation| operation.id.0).collect();
        let evidence = Evidence { skipped_compacted_deletion: true, ..Evidence::default() };
        has_marks(&evidence, &Anomaly { operations, ..Anomaly::default() }, history.operations())
    }

    #[test]
    fn compacted_deletion_differs_from_other_gaps() {
        let deletion = json!({"delete": {"key": "k"}});
        let later = json!([{"type": "put", "key": "k", "value": 3, "create": 4, "mod": 4, "version": 1}]);
        assert!(has_sign(&deletion, 3, &later));
        assert!(!has_sign(&deletion, 2, &later));
        assert!(!has_sign(&deletion, 3, &json!([])));
        assert!(!has_sign(&json!({"put": {"key": "k", "value": 2}}), 3, &later));
    }
}
