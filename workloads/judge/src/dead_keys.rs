//! Notices a store that has recovered only in part: the requests on one key fail for good. The second audit writes to such keys,
//! but does not send them every function.

use super::cause::{lack_of_service, quote};
use super::findings::{Findings, Rank};
use super::{Checked, DoubtKind};
use checker::history::Operation;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

const FAILURES_MIN: usize = 20;
/// A store that refuses many requests of all kinds has long runs of failures by chance.
const CHANCE_MAX: f64 = 1e-9;
/// A fault is recorded only when it has been proved.
const LEAD_NS: u64 = 250_000_000;

pub(super) fn no_key_is_dead(
    Checked { observed, part, history, .. }: &mut Checked<'_>,
    findings: &mut Findings,
) {
    if observed.terms.store.has_etcd_api {
        return;
    }
    let faults_ns =
        history.faults().iter().map(|fault| fault.start.t..fault.end.map_or(u64::MAX, |end| end.t));
    if let Some(failures) = find(history.operations(), faults_ns) {
        let remedy = "the nodes' logs tell whether that part of the store was still recovering; if so, inject the fault in a scenario, and `sleep` before the load";
        findings.doubt(
            Rank::NotSettled,
            DoubtKind::NotSettled,
            format!("{}: {failures}; {remedy}", part.name),
        );
    }
}

/// Describes the requests on a key that failed to the end, more often than chance explains. Only failures between faults
/// count, at a node that takes writes again. `faults_ns` are in the order of their starts.
fn find(operations: &[Operation], faults_ns: impl Iterator<Item = Range<u64>>) -> Option<String> {
    let mut faults_ns = faults_ns.peekable();
    let mut healed_ns = 0;
    let mut served_count = 0;
    let mut failed_count = 0;
    let mut writable_since = BTreeMap::new();
    let mut served_keys = BTreeSet::new();
    let mut failures: BTreeMap<_, Vec<&Operation>> = BTreeMap::new();
    for operation in operations {
        while let Some(fault) = faults_ns.next_if(|fault| fault.start <= operation.invoked.t) {
            healed_ns = fault.end.max(healed_ns);
            writable_since.clear();
            served_keys.clear();
        }
        let Operation { f, node, .. } = operation;
        let keys = keys(operation);
        let own_keys = keys.iter().filter(|(_, is_own)| *is_own).map(|(key, _)| key.clone());
        let kinds: BTreeSet<_> = own_keys.map(|key| (key, f)).collect();
        if lack_of_service(operation).is_none() {
            kinds.iter().for_each(|kind| _ = failures.remove(kind));
            if operation.invoked.t < healed_ns {
                continue;
            }
            served_count += 1;
            served_keys.extend(keys.into_iter().map(|(key, _)| key));
            if let Some(at) = operation.returned()
                && operation.is_ok()
                && super::writes::writes(operation)
            {
                writable_since.entry(node).or_insert(at);
            }
        } else if writable_since.get(node).is_some_and(|since| *since < operation.invoked)
            // The final reads wait for a shard that serves nothing yet.
            && keys.iter().all(|(key, _)| served_keys.contains(key))
            && faults_ns.peek().is_none_or(|next| operation.ended().is_some_and(|at| at.t + LEAD_NS < next.start))
        {
            failed_count += 1;
            kinds.into_iter().for_each(|kind| failures.entry(kind).or_default().push(operation));
        }
    }
    let is_dead = |failed: &[&Operation]| {
        let others = failed_count - failed.len();
        let usual_share = others as f64 / (others + served_count) as f64;
        failed.len() >= FAILURES_MIN
            && usual_share.powf(failed.len() as f64) < CHANCE_MAX
            // A key that went out of use before the last fault may have recovered since.
            && failed.last().is_some_and(|last| last.invoked.t >= healed_ns)
    };
    let ((key, f), failed) =
        failures.iter().filter(|(_, failed)| is_dead(failed)).max_by_key(|(_, failed)| failed.len())?;
    Some(format!(
        "the last {} calls of `{f}` on key {key} failed while the store took other writes, at the end with {}",
        failed.len(),
        quote(lack_of_service(failed.last()?)?)
    ))
}

/// The keys that an operation names, each with whether its outcome counts for that key. A transaction's does not for its reads.
fn keys(operation: &Operation) -> Vec<(String, bool)> {
    let name = |key: &Value| key.as_str().map_or_else(|| key.to_string(), str::to_owned);
    match (&operation.key, &*operation.f) {
        (Some(key), _) => vec![(key.clone(), true)],
        (None, "txn") => {
            let steps = operation.value.read();
            steps.as_array().into_iter().flatten().map(|step| (name(&step[1]), step[0] != "r")).collect()
        }
        (None, "poll" | "commit_offsets") => {
            let offsets = operation.value.read();
            offsets.as_object().into_iter().flatten().map(|(log, _)| (log.clone(), true)).collect()
        }
        (None, _) => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::cause::tests::request;
    use super::*;

    /// A run of 9 s that is healed at 3 s. `fails` selects requests by their time in ms, function and key.
    fn found(fails: fn(u64, &str, u64) -> bool) -> String {
        let operation = |at: u64| {
            let f = ["read", "write", "cas"][at as usize % 3];
            let error = fails(at * 10, f, at % 5).then_some("unavailable");
            Operation { key: Some((at % 5).to_string()), ..request(at * 10, "n1", f, error) }
        };
        find(&(0..900).map(operation).collect::<Vec<_>>(), std::iter::once(2_000_000_000..3_000_000_000))
            .unwrap_or_default()
    }

    #[test]
    fn dead_key_is_named() {
        assert!(found(|_, f, key| f == "write" && key == 3).contains("of `write` on key 3"));
    }

    #[test]
    fn slow_recovery_is_no_dead_request() {
        assert_eq!(found(|ms, f, _| ms < 8000 && f == "cas"), "");
        assert_eq!(found(|ms, f, _| ms < 8980 && f != "read" || f == "cas"), "", "a long failover");
        assert_eq!(found(|_, _, key| key == 3), "", "a whole shard");
    }
}
