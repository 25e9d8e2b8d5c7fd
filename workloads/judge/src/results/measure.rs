//! Statistics of a history: outcomes, errors and latencies.

use super::availability::load_span;
use super::latency::Latencies;
use super::run::{Counts, FaultResult, WorkloadResult};
use checker::History;
use checker::history::{Operation, Outcome};
use generator::{Rate, due_ns};
use std::collections::BTreeMap;

/// Maximum delay with which an operation still counts as sent when it was due, in ns.
const PUNCTUAL_NS: u64 = 10_000_000;

/// The error kinds of a wait that the client or the store has ended.
const TIMEOUTS: [&str; 3] = ["deadline", "timeout", "server_timeout"];

/// Sets all fields of a workload's result that are computed from its history.
pub fn measure(history: &History, result: &mut WorkloadResult) {
    let rate = Rate::new(result.rate_per_s.max(1)).expect("at least 1");
    let (from, to) = load_span(history);
    // Other tools have no schedule, and only some of them record times.
    let is_scheduled = !history.origin().is_foreign();
    let is_timed = is_scheduled || history.header().clock == "monotonic_ns";
    // A history alone does not tell its rate, and so not when an operation was due.
    let mut response = (is_scheduled && result.rate_per_s > 0).then(Latencies::new);
    let mut n = 0;
    let mut functions: BTreeMap<&str, Function> = BTreeMap::new();
    for operation in history.operations() {
        let function = functions.entry(&operation.f).or_default();
        if let Some(kind) = count_outcome(operation, &mut function.counts) {
            *result.errors.entry(kind.to_string()).or_insert(0) += 1;
        }
        let invoked = operation.invoked.t;
        if !is_timed || invoked < from || invoked >= to {
            continue;
        }
        // The n-th invocation is the n-th due operation, because operations start in the order of their due times. The
        // first may be due slightly after the event that starts the phase.
        let due = (from + due_ns(n, rate)).min(invoked);
        n += 1;
        if let (Some(response), Some(ended)) = (&mut response, success_or_timeout(operation)) {
            response.record_ns(ended.saturating_sub(due));
        }
        let Outcome::Ok { at: ended, .. } = &operation.outcome else { continue };
        let service = ended.t.saturating_sub(invoked);
        function.service.get_or_insert_with(Latencies::new).record_ns(service);
        if invoked - due <= PUNCTUAL_NS {
            function.punctual.get_or_insert_with(Latencies::new).record_ns(service);
        }
    }
    for (f, Function { counts, service, punctual }) in functions {
        result.counts.insert(f.to_owned(), counts);
        result.service.extend(service.map(|latencies| (f.to_owned(), latencies.percentiles())));
        result.punctual.extend(punctual.map(|latencies| (f.to_owned(), latencies.percentiles())));
    }
    if let Some(response) = response {
        result.response = response.percentiles();
    }
}

/// When an operation ended, if its response time counts. A quick refusal would make the store look faster, and so would leaving out a timeout.
fn success_or_timeout(operation: &Operation) -> Option<u64> {
    match &operation.outcome {
        Outcome::Ok { at, .. } => Some(at.t),
        Outcome::Info { at: Some(at), error: Some(error) } if TIMEOUTS.contains(&error.kind.as_str()) => {
            Some(at.t)
        }
        Outcome::Info { .. } | Outcome::Fail { .. } => None,
    }
}

#[derive(Default)]
struct Function {
    counts: Counts,
    service: Option<Latencies>,
    punctual: Option<Latencies>,
}

pub(crate) fn faults(history: &History, phase: usize) -> Vec<FaultResult> {
    let results = history.faults().iter().map(|fault| FaultResult {
        phase,
        number: fault.number,
        f: fault.f.clone(),
        value: fault.value.clone(),
        start_s: seconds(fault.start.t),
        end_s: fault.end.map(|end| seconds(end.t)),
        proof: fault.proof.clone(),
        errors: fault.errors.clone(),
        impact: None,
    });
    results.collect()
}

/// Counts an operation, and returns the kind of its error.
pub fn count_outcome<'a>(operation: &'a Operation, counts: &mut Counts) -> Option<&'a str> {
    match &operation.outcome {
        Outcome::Ok { .. } => {
            counts.ok += 1;
            None
        }
        Outcome::Fail { error, .. } => {
            counts.fail += 1;
            Some(error.kind.as_str())
        }
        Outcome::Info { error, .. } => {
            counts.info += 1;
            Some(error.as_ref().map_or("never completed", |error| error.kind.as_str()))
        }
    }
}

#[expect(clippy::cast_precision_loss, reason = "a run is far shorter than 2^52 ns")]
fn seconds(ns: u64) -> f64 {
    ns as f64 / 1e9
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::history::event::{Event, Header, OpError, What};
    use serde_json::Value;

    const MS: u64 = 1_000_000;

    fn history(events: Vec<(u64, What)>) -> History {
        let header = Header { nodes: 3, ..Header::new("register", "assay") };
        History::new(header, events.into_iter().zip(0..).map(|((t, what), i)| Event { i, t: t * MS, what }))
    }

    fn invoke(p: u64) -> What {
        What::Invoke { p, node: None, f: "read".into(), key: None, value: Value::Null.into() }
    }

    fn ok(p: u64) -> What {
        What::Ok { p, f: "read".into(), key: None, value: Value::Null.into(), rev: None }
    }

    fn fail(p: u64) -> What {
        let error = OpError { kind: "refused".into(), text: String::new() };
        What::Fail { p, f: "read".into(), key: None, error }
    }

    fn sample() -> History {
        history(vec![
            (100, What::Phase { f: "load".into() }),
            (100, invoke(0)),
            (110, ok(0)),
            // Due at 200 ms (rate 10/s), invoked 300 ms late.
            (500, invoke(0)),
            (520, ok(0)),
            (521, invoke(0)),
            (522, fail(0)),
            (600, What::Phase { f: "final".into() }),
            (601, invoke(1)),
            (901, ok(1)),
            (902, invoke(2)),
        ])
    }

    #[test]
    fn response_times_count_from_when_an_operation_was_due() {
        let mut result = WorkloadResult { rate_per_s: 10, ..WorkloadResult::default() };
        measure(&sample(), &mut result);
        let service = result.service["read"];
        assert_eq!((service.count, service.max_ms.round()), (2, 20.0), "final reads do not count");
        let punctual = result.punctual["read"];
        assert_eq!((punctual.count, punctual.max_ms.round()), (1, 10.0), "the late one does not count");
        assert_eq!(result.response.max_ms.round(), 320.0);
        assert_eq!(result.counts["read"], Counts { ok: 3, fail: 1, info: 1 });
        assert_eq!(result.errors["never completed"], 1);
        assert_eq!(result.errors["refused"], 1);
        let mut without_rate = WorkloadResult::default();
        measure(&sample(), &mut without_rate);
        assert_eq!((without_rate.service["read"].count, without_rate.response.count), (2, 0));
    }
}
