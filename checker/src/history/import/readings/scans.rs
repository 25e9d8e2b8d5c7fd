//! Reads without a key in a history whose writes all have one. The checks take them for reads of one more object, but their
//! client meant all keys, or the only one.

use super::super::normalize::ONLY_REGISTER;
use super::reading::Reading;
use crate::history::{History, Operation};

const READS: [&str; 6] = ["read", "get", "contains", "dequeue", "pop", "drain"];

pub(crate) fn scans(history: &History) -> Vec<&Operation> {
    let keyless = history.operations().iter().filter(|call| !has_key(call));
    let applies = history.origin().is_foreign()
        && keyless.clone().all(is_read)
        && !history.operations().iter().all(is_read);
    if applies { keyless.collect() } else { Vec::new() }
}

/// No check can judge a scan, so this reading leaves them out.
pub(super) fn without_scans(history: &History) -> Option<Reading> {
    let scan = scans(history).first()?.id;
    let others = history.operations().iter().filter(|call| has_key(call));
    Some(Reading {
        history: history.excerpt(&others.map(|call| call.id).collect::<Vec<_>>()),
        assumes: format!("{scan}, which has no key, read the keys that were written"),
        remedy: "record such a call once for each key".to_owned(),
    })
}

fn has_key(call: &Operation) -> bool {
    call.key.as_deref().is_some_and(|key| !["", ONLY_REGISTER].contains(&key))
}

fn is_read(call: &Operation) -> bool {
    READS.contains(&call.f.as_str())
}
