//! Checks that every value in a response was put by an operation that did not certainly fail.

use rustc_hash::{FxHashMap, FxHashSet};

use super::context::{Context, REPORTED_MAX, ResultBuilder, call_of, conclude, exchange};
use crate::history::OpId;
use crate::render::answer;
use crate::revision::{Step, may_put, seen};
use crate::spec::kv_types::Request;
use crate::verdict::{Anomaly, AnomalyKind, CheckResult};
use crate::witness::circumstances;

struct UnwrittenValue {
    key: String,
    value: String,
    seen_by: OpId,
    /// The failed operations that would have put the value.
    failed: Vec<OpId>,
}

/// `failed` has the requests of operations that certainly failed.
pub(super) fn check(context: Context<'_>, steps: &[Step<'_>], failed: &[(OpId, Request)]) -> CheckResult {
    let mut builder = ResultBuilder::new("provenance");
    let mut asked = Vec::new();
    steps.iter().for_each(|step| may_put(&step.request, &mut asked));
    let asked: FxHashSet<(&str, &str)> = asked.into_iter().collect();
    let failed = putters(failed);
    let mut pairs = 0;
    let mut orphans: Vec<UnwrittenValue> = Vec::new();
    for step in steps {
        for (_, seen) in seen(step) {
            let Some(value) = seen.value else { continue };
            pairs += 1;
            if asked.contains(&(seen.key, &*value)) {
                continue;
            }
            let failed = failed.get(&(seen.key, &*value)).cloned().unwrap_or_default();
            let (key, value) = (seen.key.to_owned(), value.into_owned());
            orphans.push(UnwrittenValue { key, value, seen_by: step.id, failed });
        }
    }
    builder.count("values", pairs);
    let verdict = conclude(&orphans, |orphan| explain(context, orphan));
    builder.end("who put each value", verdict)
}

fn putters(requests: &[(OpId, Request)]) -> FxHashMap<(&str, &str), Vec<OpId>> {
    let mut putters: FxHashMap<(&str, &str), Vec<OpId>> = FxHashMap::default();
    let mut pairs = Vec::new();
    for (id, request) in requests {
        pairs.clear();
        may_put(request, &mut pairs);
        for pair in &pairs {
            putters.entry(*pair).or_default().push(*id);
        }
    }
    putters
}

fn explain(context: Context<'_>, orphan: &UnwrittenValue) -> Anomaly {
    let UnwrittenValue { key, value, seen_by, failed } = orphan;
    let reader = context.operation(*seen_by);
    let seen = exchange(reader);
    let when = circumstances(context.history, reader);
    let mut ids = vec![*seen_by];
    let (kind, sentence) = match failed.first() {
        Some(first) => {
            let writer = context.operation(*first);
            let sentence = format!(
                "a failed operation took effect: {seen} {when}, and only {}, which {}, \
                 would have put {key}={value}",
                call_of(writer),
                answer(writer)
            );
            ids.extend(failed.iter().take(REPORTED_MAX));
            (AnomalyKind::FailedOpObserved, sentence)
        }
        None => (
            AnomalyKind::PhantomValue,
            format!("phantom value: {seen} {when}, and no client ever put {key}={value}"),
        ),
    };
    context.anomaly(kind, sentence, &ids)
}
