//! An object without an answer to a final read may have lost its last writes, at any level.

use std::collections::{BTreeMap, BTreeSet};

use super::context::{Context, not_observed};
use crate::decode::steps_of;
use crate::history::Operation;
use crate::verdict::CheckResult;
use crate::workloads::Spec;

/// The keys that an operation reads, or else those that it writes.
fn keys(operation: &Operation, are_read: bool) -> Vec<String> {
    if operation.f != "txn" {
        let is_wanted = (operation.f == "read") == are_read;
        return Vec::from_iter(is_wanted.then(|| operation.key.clone().unwrap_or_default()));
    }
    let asked = operation.value.read();
    let steps = steps_of(operation, &asked).unwrap_or_default().into_iter();
    steps.filter(|(name, ..)| (*name == "r") == are_read).map(|(_, key, _)| key.to_owned()).collect()
}

pub(super) fn doubt(context: Context<'_>, results: &mut [CheckResult]) {
    let history = context.history;
    let Some(result) = results.first_mut().filter(|result| result.verdict.is_valid()) else {
        return;
    };
    let spec = history.spec();
    let mut failed = BTreeMap::new();
    let mut answered = BTreeSet::new();
    for read in history.operations().iter().filter(|read| history.is_final(read)) {
        if read.is_ok() || read.f == "read" && read.is_answered_read() {
            answered.extend(keys(read, true));
        } else {
            failed.extend(keys(read, true).into_iter().map(|key| (key, read.id)));
        }
    }
    failed.retain(|key, _| !answered.contains(key));
    // Their weaker specs demand a final read of each object too.
    let needs_all =
        !answered.is_empty() && (spec.is_counter() || matches!(spec, Spec::Set | Spec::GSet | Spec::Members));
    if failed.is_empty() && !needs_all {
        return;
    }
    let mut written =
        history.operations().iter().filter(|write| write.is_ok()).flat_map(|write| keys(write, false));
    let lack = written.find_map(|key| match failed.get(&key) {
        Some(read) => {
            Some(format!("the final read {read} has no answer; repeat such a read until it succeeds"))
        }
        None => (needs_all && !answered.contains(&key))
            .then(|| format!("key {key} has no final read; read each key at the end")),
    });
    if let Some(lack) = lack {
        result.verdict = not_observed(format!("whether writes were kept: {lack}"));
    }
}
