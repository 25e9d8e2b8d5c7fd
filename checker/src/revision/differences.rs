//! Finds the keys that explain why a response does not fit.
//!
//! A response often depends on many keys and is wrong about one. As long as that key keeps its value, no change to the
//! other keys makes the response fit. So each such key is a reason of its own, and only its writers need to be
//! examined.

use rustc_hash::FxHashMap;

use super::keys::mentioned;
use super::step::{Expectation, Step};
use crate::spec::kv::{Refused, Reply};
use crate::spec::kv_types::{KeyRange, KeyValue, RangeRequest, Request, Response};

/// Keys whose state alone makes a response wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Difference {
    pub(super) keys: Vec<KeyRange>,
    /// The revision of the requested state; `i64::MAX` for the newest.
    pub(super) as_of: i64,
}

impl Difference {
    /// A doubt about the current state of the keys.
    pub(super) fn now(keys: Vec<KeyRange>) -> Difference {
        Difference { keys, as_of: i64::MAX }
    }
}

/// Returns the reasons why the step's response differs from the one that the store gave. Each reason suffices alone,
/// and there is at least one.
pub(super) fn differences(step: &Step<'_>, given: &Result<Reply, Refused>) -> Vec<Difference> {
    let mut differences = Vec::new();
    if let (Expectation::Response(expected), Ok(given)) = (&step.expect, given) {
        differ(&step.request, expected, &given.response, &mut differences);
    }
    if differences.is_empty() {
        let as_of = oldest_asked(&step.request);
        differences.push(Difference { keys: mentioned(&step.request), as_of });
    }
    differences
}

fn differ(request: &Request, expected: &Response, given: &Response, differences: &mut Vec<Difference>) {
    if expected.admits(given) {
        return;
    }
    match (request, expected, given) {
        (
            Request::Range(range),
            Response::Range { kvs: expected, .. },
            Response::Range { kvs: given, .. },
        ) => {
            let RangeRequest { keys, limit, revision, count_only, .. } = range;
            let as_of = if *revision > 0 { *revision } else { i64::MAX };
            // With a limit, whether a key is included depends on the other keys.
            let each = *limit == 0 && !count_only;
            differing(keys, if each { Some((expected, given)) } else { None }, as_of, differences);
        }
        (
            Request::Delete(delete),
            Response::Delete { prevs: expected, .. },
            Response::Delete { prevs: given, .. },
        ) => {
            differing(&delete.keys, delete.prev_kv.then_some((expected, given)), i64::MAX, differences);
        }
        (
            Request::Txn(txn),
            Response::Txn { succeeded, responses },
            Response::Txn { succeeded: given, responses: given_responses },
        ) => {
            if succeeded != given {
                let keys = txn.compare.iter().map(|compare| compare.keys.clone()).collect();
                differences.push(Difference::now(keys));
                return;
            }
            // On the other branch the response would not fit either, so the compares are not a reason.
            let branch = txn.branch(*succeeded);
            if branch.len() == responses.len() {
                for (request, (expected, given)) in branch.iter().zip(responses.iter().zip(given_responses)) {
                    differ(request, expected, given, differences);
                    if matches!(request, Request::Txn(_)) && expected != given {
                        // The nested transaction may have written other values, which later responses of the same
                        // transaction then show.
                        return;
                    }
                }
            }
        }
        _ => {
            let as_of = oldest_asked(request);
            differences.push(Difference { keys: mentioned(request), as_of });
        }
    }
}

/// Adds a doubt for each key whose pairs differ. Adds one for the whole range if the pairs are unknown or equal.
fn differing(
    keys: &KeyRange,
    pairs: Option<(&Vec<KeyValue>, &Vec<KeyValue>)>,
    as_of: i64,
    differences: &mut Vec<Difference>,
) {
    let before = differences.len();
    if let Some((expected, given)) = pairs {
        let by_key: FxHashMap<&str, &KeyValue> = given.iter().map(|pair| (pair.key.as_str(), pair)).collect();
        let expected_pairs: FxHashMap<&str, &KeyValue> =
            expected.iter().map(|pair| (pair.key.as_str(), pair)).collect();
        let other = expected
            .iter()
            .filter(|pair| by_key.get(pair.key.as_str()).is_none_or(|given| !pair.admits(given)));
        let more = given.iter().filter(|pair| !expected_pairs.contains_key(pair.key.as_str()));
        for pair in other.chain(more) {
            let keys = vec![KeyRange { key: pair.key.clone(), end: None }];
            differences.push(Difference { keys, as_of });
        }
    }
    if differences.len() == before {
        differences.push(Difference { keys: vec![keys.clone()], as_of });
    }
}

/// Returns the oldest revision that a request reads explicitly; `i64::MAX` if it reads only the newest state.
fn oldest_asked(request: &Request) -> i64 {
    match request {
        Request::Range(RangeRequest { revision, .. }) if *revision > 0 => *revision,
        Request::Txn(txn) => {
            let all = txn.success.iter().chain(&txn.failure);
            all.map(oldest_asked).min().unwrap_or(i64::MAX)
        }
        Request::Range(_) | Request::Put(_) | Request::Delete(_) | Request::Compact { .. } => i64::MAX,
    }
}
