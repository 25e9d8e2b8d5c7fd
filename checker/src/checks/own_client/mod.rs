//! The evidence that a test with its own client must give. No workload reads the store back then, so the test's requests
//! must show that the store kept its data and serves again.

mod service;
mod survivors;

use std::collections::BTreeMap;

use super::context::{Context, ResultBuilder, not_observed};
use super::receipts::{OddReads, Receipts, follows, keys, values};
use crate::history::{History, Operation};
use crate::verdict::{CheckResult, Verdict};
use crate::workloads::Spec;

const KEYS_SHOWN: usize = 5;

/// Returns `None` for another history.
pub(crate) fn check(context: Context<'_>) -> Option<CheckResult> {
    let history = context.history;
    if !history.has_own_client() {
        return None;
    }
    let builder = ResultBuilder::new("own-client");
    let mut answered: Vec<_> = history.operations().iter().filter(|operation| operation.is_ok()).collect();
    answered.sort_unstable_by_key(|operation| operation.ended());
    let of_data = unread(context)
        .or_else(|| survivors::lack(history, &answered))
        .or_else(|| lagging_node(history, &answered))
        .map(|lack| format!("whether writes were kept: {lack}"));
    let of_service = service::lack(history).map(|lack| format!("whether the store serves: {lack}"));
    let verdict =
        of_data.into_iter().chain(of_service).map(not_observed).fold(Verdict::Valid, Verdict::merge);
    Some(builder.end("the test's requests", verdict))
}

fn unread(context: Context<'_>) -> Option<String> {
    let Receipts { writes, missing, .. } = Receipts::of(context, &OddReads::default());
    if writes == 0 {
        return Some("the test has recorded no successful write".to_owned());
    }
    let name = |key: &str| if key.is_empty() { "the store".to_owned() } else { format!("`{key}`") };
    let shown: Vec<String> = missing.keys().take(KEYS_SHOWN).map(|key| name(key)).collect();
    (!shown.is_empty()).then(|| {
        format!(
            "the test has not read {} since its last write and the end of the last fault; heal, and then read all that it wrote, without writing",
            shown.join(", ")
        )
    })
}

/// Reads of sets and lists may lag, but a node that never catches up looks the same.
fn lagging_node(history: &History, answered: &[&Operation]) -> Option<String> {
    let spec = history.spec();
    let mut additions = BTreeMap::<_, Vec<_>>::new();
    let mut last_reads = BTreeMap::new();
    for &operation in answered {
        let has_elements =
            spec == Spec::Append || operation.answer().is_some_and(|all| all.parts().is_some());
        for (key, is_read) in keys(spec, operation) {
            if !is_read && (spec == Spec::Append || operation.f == "add") {
                additions.entry(key).or_default().push(operation);
            } else if is_read
                && has_elements
                && let Some(node) = &operation.node
            {
                last_reads.insert((node, key), operation);
            }
        }
    }
    last_reads.iter().find_map(|((node, key), read)| {
        let mut found = values(history, read, key, true);
        found.sort_unstable();
        let earlier = additions.get(key)?.iter().filter(|add| follows(read, add));
        let mut due = earlier.flat_map(|add| values(history, add, key, false));
        let element = due.find(|element| found.binary_search(element).is_err())?;
        Some(format!(
            "the last read through {node} lacked the acknowledged element {element}; read there again until it has caught up"
        ))
    })
}
