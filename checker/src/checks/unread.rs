//! An object whose final reads all failed may have lost its last writes, at any level.

use std::collections::{BTreeMap, BTreeSet};

use super::context::{Context, not_observed};
use crate::verdict::CheckResult;

pub(super) fn doubt(context: Context<'_>, results: &mut [CheckResult]) {
    let history = context.history;
    let Some(result) = results.first_mut().filter(|result| result.verdict.is_valid()) else {
        return;
    };
    let mut failed = BTreeMap::new();
    let mut answered = BTreeSet::new();
    for read in history.operations().iter().filter(|read| read.f == "read" && history.is_final(read)) {
        if read.is_answered_read() {
            answered.insert(&read.key);
        } else {
            failed.insert(&read.key, read.id);
        }
    }
    failed.retain(|key, _| !answered.contains(key));
    if failed.is_empty() {
        return;
    }
    let mut writes = history.operations().iter().filter(|write| write.is_ok() && write.f != "read");
    if let Some(read) = writes.find_map(|write| failed.get(&write.key)) {
        result.verdict = not_observed(format!(
            "whether writes were kept: the final read {read} has no answer; repeat such a read until it succeeds"
        ));
    }
}
