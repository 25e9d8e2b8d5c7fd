//! The rules about successes: enough writes succeeded, and each function did. If a store rejects every write, its reads are always
//! consistent.

use super::findings::{Findings, Rank};
use super::{Checked, DoubtKind, Observations, Part};
use checker::History;
use checker::history::Operation;

/// Minimum number of successful writes...
const OK_MIN: usize = 10;
/// ...the same for operations that last for seconds...
const LASTING_OK_MIN: usize = 5;
/// ...and at least one of this many attempted writes must succeed.
const OK_SHARE: usize = 20;
/// Number of calls from which a function must have succeeded once...
const CALLS_MIN: u64 = 50;
/// ...and the same in `assay test`.
const BRIEF_CALLS_MIN: u64 = 5;

/// Returns whether the history is worth a check.
pub(super) fn enough_succeeded(
    observed: &Observations,
    part: &Part,
    history: &History,
    findings: &mut Findings,
) -> bool {
    let terms = &observed.terms;
    let Some(missing) = missing(history, part.lasts, terms.needs_few_operations()) else { return true };
    if terms.has_built_in_checks {
        let rest = if observed.is_foreign() { "; nothing was judged" } else { "" };
        findings.doubt(Rank::TooLittle, DoubtKind::HardlyAnyWrite, format!("{}: {missing}{rest}", part.name));
    }
    !terms.has_built_in_checks || !observed.is_foreign()
}

/// The history says nothing about a function that never succeeded.
pub(super) fn each_function_succeeded(
    Checked { observed, workload, .. }: &mut Checked<'_>,
    findings: &mut Findings,
) {
    let terms = &observed.terms;
    if terms.store.has_etcd_api
        || findings.doubts.iter().any(|(_, doubt)| doubt.kind == DoubtKind::HardlyAnyWrite)
    {
        return;
    }
    let calls_min = if terms.may_be_brief { BRIEF_CALLS_MIN } else { CALLS_MIN };
    // Among dense faults, the value to compare with may always be out of date.
    let mut expected = workload.counts.iter().filter(|(f, _)| !terms.is_rough() || *f != "cas");
    if let Some((f, counts)) = expected.find(|(_, counts)| counts.ok == 0 && counts.total() >= calls_min) {
        let sentence = format!("{}: none of {} calls of `{f}` succeeded", workload.name, counts.total());
        findings.doubt(Rank::TooLittle, DoubtKind::HardlyAnyWrite, sentence);
    }
}

/// A description of the missing writes; `None` if the writes suffice, or if the workload has none.
pub(super) fn missing(history: &History, lasts: bool, may_be_brief: bool) -> Option<String> {
    let (mut tried, mut ok) = (0, 0);
    for operation in history.operations().iter().filter(|operation| writes(operation)) {
        tried += 1;
        ok += usize::from(operation.is_ok());
    }
    let least = match lasts {
        _ if may_be_brief => 1,
        true => LASTING_OK_MIN,
        false => OK_MIN,
    };
    if tried == 0 || ok >= least.max(tried / OK_SHARE) {
        return None;
    }
    let percent = 100 / OK_SHARE;
    Some(format!("{ok} of {tried} writes succeeded; a verdict needs at least {least} and {percent} %"))
}

/// Whether the operation always writes if it succeeds.
pub(super) fn writes(operation: &Operation) -> bool {
    match operation.f.as_str() {
        "put" | "write" | "add" | "send" | "transfer" | "enqueue" | "acquire" | "lease" | "hold"
        | "campaign" => true,
        // A list of steps, in which `["r", key, null]` is a read. A transaction of `kv` is no list, and may or may not
        // write.
        "txn" => {
            let value = operation.value.read();
            value.as_array().is_some_and(|steps| steps.iter().any(|step| step[0] != "r"))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::history::event::{Event, Header, OpError, What};
    use serde_json::{Value, json};

    /// A history with `tried` operations of one function, of which the first `ok` succeed and the others fail.
    fn history(f: &str, value: &Value, tried: u64, ok: u64) -> History {
        let header = Header { seed: 1, nodes: 1, ..Header::new("any", "assay") };
        let operation = |n: u64| {
            let (p, f) = (0, f.to_owned());
            let invoke = What::Invoke { p, node: None, f: f.clone(), key: None, value: value.clone().into() };
            let error = OpError { kind: "no_space".into(), text: String::new() };
            let end = if n < ok {
                What::Ok { p, f, key: None, value: value.clone().into(), rev: None }
            } else {
                What::Fail { p, f, key: None, error }
            };
            [invoke, end]
        };
        let events = (0..tried).flat_map(operation).zip(0..);
        History::new(header, events.map(|(what, i)| Event { i, t: i * 1000, what }))
    }

    #[test]
    fn reads_alone_show_nothing() {
        let reads = json!([["r", "k", null]]);
        let appends = json!([["r", "k", null], ["append", "k", 1]]);
        for (f, value, tried, ok, enough) in [
            ("write", &json!(1), 100, 0, false),
            ("write", &json!(1), 100, 9, false),
            ("write", &json!(1), 100, 10, true),
            ("write", &json!(1), 1000, 49, false),
            ("add", &json!(1), 1000, 50, true),
            ("txn", &appends, 100, 3, false),
            ("txn", &reads, 100, 0, true),
            ("read", &Value::Null, 100, 100, true),
        ] {
            let missing = missing(&history(f, value, tried, ok), false, false);
            assert_eq!(missing.is_none(), enough, "{f} {value} {ok} of {tried}: {missing:?}");
        }
    }
}
