//! The `watch` workload, with the functions `write`, `compact` and `watch`. A `watch` returns the events that it
//! received.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::context::{Context, REPORTED_MAX, ResultBuilder, not_observed};
use crate::gap::Gap;
use crate::history::lint::{Problem, ProblemKind};
use crate::history::{History, Json, Operation, Outcome};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict};
use crate::watch::{
    Change, Log, StopReason, Watch, WatchOutcome, WatchRequest, WatchViolation, Write, judge, replay,
};

#[derive(Default)]
struct WatchOperations {
    writes: Vec<Write>,
    watches: Vec<(crate::history::OpId, WatchRequest, WatchOutcome)>,
    compactions: Vec<i64>,
}

pub(super) fn check(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("watch");
    let mut watched = WatchOperations::default();
    let mut problems = Vec::new();
    for operation in context.history.operations() {
        if let Err(kind) = read(operation, &mut watched) {
            problems.push(Problem { line: None, kind });
        }
    }
    if !problems.is_empty() {
        return Err(problems);
    }
    // Earlier users of the store may have compacted everything before this history.
    watched.compactions.extend(context.history.base_revision());
    watched.compactions.extend(compactions_of_others(context.history, &watched));
    let watches: Vec<Watch<'_>> =
        watched.watches.iter().map(|(id, asked, seen)| Watch { id: *id, asked, seen }).collect();
    let log = Log::new(&watched.writes, &watches, watched.compactions);
    let events: usize = watches.iter().map(|watch| watch.events().count()).sum();
    builder.count("watches", watches.len());
    builder.count("events", events);
    builder.count("known_events", log.entries().len());
    let mut found: BTreeMap<AnomalyKind, Vec<Anomaly>> = BTreeMap::new();
    let mut violations: Vec<WatchViolation> = watches.iter().flat_map(|watch| judge(watch, &log)).collect();
    // The replay would repeat a violated guarantee in other words.
    if violations.is_empty() {
        let replayed = replay(context.history, &watched.writes, &watches, &log);
        builder.gap(Gap::EVENT_VERSIONS, replayed.uncompared);
        violations = replayed.violations;
    }
    for broken in violations {
        let of_kind = found.entry(broken.kind).or_default();
        if of_kind.len() < REPORTED_MAX {
            of_kind.push(explain(context, broken));
        }
    }
    let verdict = if found.is_empty() && events == 0 {
        not_observed("a single event of a watch")
    } else {
        Verdict::of(found.into_values().flatten().collect())
    };
    Ok(builder.end("log of events", verdict))
}

/// The compactions that a store with other clients has reported, with its hashes or at the end of a watch.
fn compactions_of_others(history: &History, watched: &WatchOperations) -> Vec<i64> {
    let observed = |f: &'static str| history.observations().iter().filter(move |seen| seen.f == f);
    if !observed("base").any(|base| base.value["others_compact"] == true) {
        return Vec::new();
    }
    let of_watches = watched.watches.iter().filter_map(|(.., seen)| match seen.stopped {
        StopReason::Compacted(revision) => Some(revision),
        StopReason::Enough | StopReason::Broke(_) => None,
    });
    observed("hashkv").filter_map(|hash| hash.value["compact_revision"].as_i64()).chain(of_watches).collect()
}

fn explain(context: Context<'_>, broken: WatchViolation) -> Anomaly {
    let WatchViolation { kind, text, ops } = broken;
    let watch = context.operation(ops[0]);
    let sentence = format!("{text}; the {} is {}", watch.f, context.cite(watch.id));
    context.anomaly(kind, sentence, &ops)
}

fn read(operation: &Operation, watched: &mut WatchOperations) -> Result<(), ProblemKind> {
    match operation.f.as_str() {
        "write" => {
            let acts: Vec<Change> = typed(operation, &operation.value)?;
            let done = match &operation.outcome {
                Outcome::Ok { value, rev: Some(rev), .. } => Some((*rev, typed(operation, value)?)),
                Outcome::Ok { .. } | Outcome::Fail { .. } | Outcome::Info { .. } => None,
            };
            watched.writes.push(Write { id: operation.id, acts, done, failed: operation.is_fail() });
        }
        "watch" => {
            let asked: WatchRequest = typed(operation, &operation.value)?;
            if let Outcome::Ok { value, .. } = &operation.outcome {
                watched.watches.push((operation.id, asked, typed(operation, value)?));
            }
        }
        "compact" => watched.compactions.push(typed(operation, &operation.value)?),
        f => return Err(ProblemKind::UnknownFunction { f: f.to_owned() }),
    }
    Ok(())
}

fn typed<'a, T: Deserialize<'a>>(operation: &Operation, value: &'a Json) -> Result<T, ProblemKind> {
    value.parse().map_err(|error| ProblemKind::WrongValue { op: operation.id, why: error.to_string() })
}

#[cfg(test)]
mod tests {
    use crate::history::event::{Event, Header, What};
    use crate::{History, Options, check};
    use serde_json::json;

    #[test]
    fn only_a_store_with_other_clients_may_be_compacted_unasked() {
        for others_compact in [false, true] {
            let base = json!({"revision": 1, "alone": false, "others_compact": others_compact});
            let refused = json!({"created": 9, "responses": [], "stopped": {"compacted": 7}});
            let asked = json!({"key": "k", "from": 3});
            let whats = [
                What::Observe { node: "n1".into(), f: "base".into(), value: base },
                What::Invoke { p: 0, node: None, f: "watch".into(), key: None, value: asked.into() },
                What::Ok { p: 0, f: "watch".into(), key: None, value: refused.into(), rev: None },
            ];
            let events = (0..).zip(whats).map(|(i, what)| Event { i, t: i, what });
            let report = check(&History::new(Header::new("watch", "s"), events), &Options::default());
            assert_eq!(report.verdict.anomalies().is_empty(), others_compact, "{:?}", report.verdict);
        }
    }
}
