//! What the checks say about a history that is still being recorded, so that a run knows whether waiting can change its verdict.
//!
//! Some guarantees let a node lag. An element that is missing there may still come, but a wrong answer of the load stays wrong.

use serde_json::Value;

use crate::budget::Budget;
use crate::checks::{Context, STALE_LISTINGS};
use crate::history::event::{Event, What};
use crate::history::recorder::Recorder;
use crate::history::{Builder, History, Reader};
use crate::isolation::levels::{self, STRONGEST};
use crate::options::{Cancel, Options};
use crate::quorum_levels::QuorumLevel;
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict, Why};
use crate::workloads::Spec;

/// The `f` of the observation that a run has not waited for lagging nodes. Its value is the reason.
const CUT_SHORT: &str = "wait-cut-short";

/// The sentences of the first findings.
#[derive(Debug, Default)]
pub struct Outlook {
    /// An anomaly that no wait can undo.
    pub proved: Option<String>,
    /// An anomaly, unless the nodes catch up.
    pub pending: Option<String>,
    /// Missing evidence.
    pub doubt: Option<String>,
    /// Whether the final reads lack an acknowledged write.
    pub lacks_writes: bool,
}

/// Whether the guarantee of a workload lets a node lack acknowledged writes for a while.
pub fn may_lag(workload: &str, level: Option<&str>) -> bool {
    match (Spec::named(workload), level.and_then(QuorumLevel::named)) {
        (Spec::Kafka | Spec::Queue | Spec::TotalQueue, _) => true,
        (_, Some(level)) => level.allows_lag(),
        (Spec::GSet | Spec::GCounter | Spec::Bank, None) => level != Some(STRONGEST),
        (spec, None) => spec.has_levels() && level.is_some_and(|level| level != STRONGEST),
    }
}

/// Checks the events so far as if `more` followed them. `workload` replaces that of the header. A history that cannot be read
/// has no findings.
pub fn of_recorded(recorder: &Recorder, workload: Option<&str>, more: Vec<What>, cancel: &Cancel) -> Outlook {
    let Some(history) = read(recorder, workload, more) else { return Outlook::default() };
    let model = history.level().and_then(levels::named);
    let options =
        &Options { model, threads: 1, shared_store: true, cancel: cancel.clone(), ..Options::default() };
    let context = Context { history: &history, options, budget: &Budget::new(options) };
    let results = crate::check::unexplained(context);
    let anomalies = || results.iter().flat_map(|result| result.verdict.anomalies());
    let first = |is_wanted: bool| {
        let anomaly = anomalies().find(|anomaly| is_pending(context, anomaly) == is_wanted)?;
        Some(anomaly.sentence.clone())
    };
    let doubt = results.iter().find_map(|result| match &result.verdict {
        Verdict::Unknown(whys) => whys.iter().find(|why| matches!(why, Why::NotObserved { .. })),
        Verdict::Valid | Verdict::Anomaly(_) => None,
    });
    Outlook {
        proved: first(false),
        pending: first(true),
        doubt: doubt.map(Why::to_string),
        lacks_writes: results
            .iter()
            .any(|result| result.lacks_writes() || result.counts.contains_key(STALE_LISTINGS)),
    }
}

fn read(recorder: &Recorder, workload: Option<&str>, more: Vec<What>) -> Option<History> {
    recorder.flush().ok()?;
    let mut reader = Reader::open(recorder.path()).ok()?.accept_torn();
    let mut builder = Builder::new(reader.header().clone());
    workload.into_iter().for_each(|name| name.clone_into(&mut builder.header_mut().scenario));
    let mut next = 0;
    while let Some((line, event)) = reader.next_event().ok()? {
        next = event.i + 1;
        builder.push(line, event);
    }
    let t = recorder.now_ns();
    (next..).zip(more).for_each(|(i, what)| builder.push(i, Event { i, t, what }));
    Some(builder.finish().with_level_of(reader))
}

/// Whether the anomaly would vanish if a lagging node caught up.
fn is_pending(Context { history, options, .. }: Context<'_>, anomaly: &Anomaly) -> bool {
    use AnomalyKind as Kind;
    let workload = &history.header().scenario;
    may_lag(workload, options.model)
        && match anomaly.kind {
            Kind::LostElement => true,
            // The witnesses of these may quote a final read, but no lag causes them.
            Kind::DuplicateElement
            | Kind::FailedOpObserved
            | Kind::PhantomElement
            | Kind::PhantomValue
            | Kind::NegativeBalance
            | Kind::SkippedOffset
            | Kind::DuplicateOffset => false,
            // A level of transactions that allows a lag has no anomaly for one.
            _ if Spec::named(workload).has_levels() => false,
            _ => anomaly.witness.operations.iter().any(|operation| history.is_final(operation)),
        }
}

/// The event that tells the checks that the final reads have not waited for lagging nodes.
pub fn cut_short(node: &str, reason: &str) -> What {
    What::Observe { node: node.to_owned(), f: CUT_SHORT.to_owned(), value: reason.into() }
}

/// Without the whole wait, a lag proves nothing. It is only told beside an anomaly that needs no wait.
pub(crate) fn allow_for_lag(context: Context<'_>, results: &mut [CheckResult]) {
    let mut observations = context.history.observations().iter();
    let Some(Value::String(reason)) = observations.find(|seen| seen.f == CUT_SHORT).map(|seen| &seen.value)
    else {
        return;
    };
    let mut is_proved = false;
    for anomalies in results.iter_mut().filter_map(|result| result.verdict.anomalies_mut()) {
        let (mut pending, proved): (Vec<_>, Vec<_>) =
            anomalies.drain(..).partition(|anomaly| is_pending(context, anomaly));
        is_proved |= !proved.is_empty();
        for anomaly in &mut pending {
            anomaly.sentence += "; this may be a lag, since the run had another anomaly and did not wait";
        }
        *anomalies = [proved, pending].concat();
    }
    if !is_proved && let Some((first, others)) = results.split_first_mut() {
        let what = format!("whether the nodes catch up; the run did not wait for that, because {reason}");
        first.verdict = Verdict::unknown(Why::NotObserved { what });
        for result in others.iter_mut().filter(|result| !result.verdict.anomalies().is_empty()) {
            result.verdict = first.verdict.clone();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::event::Header;
    use serde_json::json;

    fn call(p: u64, f: &str, value: Value, answer: Value) -> [What; 2] {
        let invoke =
            What::Invoke { p, node: Some(format!("n{p}")), f: f.into(), key: None, value: value.into() };
        [invoke, What::Ok { p, f: f.into(), key: None, value: answer.into(), rev: None }]
    }

    /// The load adds 1 and 2, and then reads `seen`.
    fn recorded(folder: &tempfile::TempDir, spec: &str, level: Option<&str>, seen: Value) -> Recorder {
        let path = folder.path().join("history");
        let recorder =
            Recorder::create_with_level(&path, &Header::new(spec, "any"), std::time::Instant::now(), level)
                .unwrap();
        let load = [
            call(1, "add", json!(1), Value::Null),
            call(1, "add", json!(2), Value::Null),
            call(2, "read", Value::Null, seen),
        ];
        for what in load.into_iter().flatten().chain([What::Phase { f: "final".into() }]) {
            recorder.append(what).unwrap();
        }
        recorder
    }

    #[test]
    fn only_a_lag_is_worth_a_wait() {
        for (spec, level, seen, last, is_proved, is_pending) in [
            ("g-set", None, json!([1]), json!([1, 2]), false, false),
            ("g-set", None, json!([1]), json!([1]), false, true),
            ("g-set", None, json!([7]), json!([1]), true, true),
            ("g-set", None, json!([1]), json!([1, 2, 2]), true, false),
            ("set", Some("read-after-write"), json!([1]), json!([1]), true, false),
            ("set", Some("read-your-writes"), json!([1]), json!([1]), false, true),
            ("g-counter", None, json!(1), json!(3), false, false),
            ("g-counter", None, json!(1), json!(2), false, true),
            ("g-counter", None, json!(9), json!(3), true, false),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let recorder = recorded(&folder, spec, level, seen);
            let outlook =
                of_recorded(&recorder, None, call(3, "read", Value::Null, last).into(), &Cancel::default());
            let found = (outlook.proved.is_some(), outlook.pending.is_some());
            assert_eq!(found, (is_proved, is_pending), "{spec} {level:?}: {outlook:?}");
        }
    }

    #[test]
    fn lag_accuses_only_after_the_whole_wait() {
        for (seen, is_cut_short, verdict) in
            [(json!([1]), false, "anomaly"), (json!([1]), true, "unknown"), (json!([7]), true, "anomaly")]
        {
            let folder = tempfile::tempdir().unwrap();
            let recorder = recorded(&folder, "g-set", None, seen);
            let mark = is_cut_short.then(|| cut_short("n1", "of a reason"));
            for what in mark.into_iter().chain(call(3, "read", Value::Null, json!([1]))) {
                recorder.append(what).unwrap();
            }
            recorder.flush().unwrap();
            let history = History::load(recorder.path()).unwrap();
            let report = crate::check(&history, &Options { ok_min: 1, ..Options::default() });
            assert_eq!(report.verdict.name(), verdict, "{report:?}");
            let first = report.verdict.anomalies().first();
            assert!(first.is_none_or(|first| (first.kind == AnomalyKind::LostElement) != is_cut_short));
        }
    }
}
