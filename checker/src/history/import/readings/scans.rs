//! Reads of several keys at once. The checks take each for a read of one object, but its client meant all keys, or a range of them.

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::super::normalize::ONLY_REGISTER;
use super::reading::Reading;
use crate::history::json::JsonKind;
use crate::history::{History, Json, Operation, accesses};
use crate::workloads::Spec;

const READS: [&str; 6] = ["read", "get", "contains", "dequeue", "pop", "drain"];

/// Returns the scans in order of invocation.
pub(crate) fn scans(history: &History) -> Vec<&Operation> {
    if !history.origin().is_foreign() || history.operations().iter().all(is_read) {
        return Vec::new();
    }
    let keyless = history.operations().iter().filter(|call| !has_key(call));
    let keyless: Vec<_> = if keyless.clone().all(is_read) { keyless.collect() } else { Vec::new() };
    if keyless.is_empty() { with_several_values(history) } else { keyless }
}

/// Finds the reads of registers that answer a list or a map, although no write has one. They are scans if their key is never written, as
/// with `*`, or if one of them holds a value of another key while other reads answer plain values.
fn with_several_values(history: &History) -> Vec<&Operation> {
    let is_container = |value: &Json| matches!(value.kind(), JsonKind::Array | JsonKind::Object);
    let has_registers = matches!(history.spec(), Spec::Register | Spec::Strings);
    let reads = history.operations().iter().filter(|call| has_registers && is_read(call));
    let mut scans: Vec<_> = reads.clone().filter(|read| read.answer().is_some_and(is_container)).collect();
    if scans.is_empty() {
        return scans;
    }
    let mut keys_of_values = FxHashMap::default();
    let mut written_keys = FxHashSet::default();
    for (key, value) in history.operations().iter().flat_map(accesses::writes) {
        if value.is_array() || value.is_object() {
            return Vec::new();
        }
        keys_of_values.insert(history.codes().number(&value), key.clone());
        written_keys.insert(key);
    }
    let shows_other_key = |scan: &&Operation| {
        let is_of_other_key = |value: &Value| {
            keys_of_values
                .get(&history.codes().number(value))
                .is_some_and(|key| Some(key) != scan.key.as_ref())
        };
        scan.answer().is_some_and(|answer| holds(&answer.read(), &is_of_other_key))
    };
    let has_plain_reads =
        reads.filter_map(Operation::answer).any(|answer| !answer.is_null() && !is_container(answer));
    if !has_plain_reads || !scans.iter().any(shows_other_key) {
        scans.retain(|scan| {
            let is_unwritten = scan.key.as_ref().is_some_and(|key| !written_keys.contains(key));
            is_unwritten && (has_plain_reads || shows_other_key(scan))
        });
    }
    scans
}

fn holds(value: &Value, is_wanted: &dyn Fn(&Value) -> bool) -> bool {
    match value {
        Value::Array(parts) => parts.iter().any(|part| holds(part, is_wanted)),
        Value::Object(fields) => fields.values().any(|part| holds(part, is_wanted)),
        value => is_wanted(value),
    }
}

/// No check can judge a scan, so this reading leaves them out.
pub(super) fn without_scans(history: &History) -> Option<Reading> {
    let scans: Vec<_> = scans(history).iter().map(|scan| scan.id).collect();
    let first = history.operation(*scans.first()?);
    let others =
        history.operations().iter().map(|call| call.id).filter(|id| scans.binary_search(id).is_err());
    let sign = if has_key(first) { "answers several values" } else { "has no key" };
    Some(Reading {
        history: history.excerpt(&others.collect::<Vec<_>>()),
        assumes: format!("{}, which {sign}, read the keys that were written", first.id),
        remedy: "record such a call once for each key".to_owned(),
    })
}

fn has_key(call: &Operation) -> bool {
    call.key.as_deref().is_some_and(|key| !["", ONLY_REGISTER].contains(&key))
}

fn is_read(call: &Operation) -> bool {
    READS.contains(&call.f.as_str())
}
