//! The keys that the load has written, from which the audit after healing chooses some.

use crate::protocol::error_code::{KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, name};
use crate::workload::Request;
use checker::history::event::OpError;
use harness::Completion;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of keys that are drawn at random.
const SAMPLE_MAX: usize = 12;
/// A write that replaces a value may hide its loss at other nodes. So at most one in this number of such keys is drawn.
const OVERWRITTEN_ONE_IN: usize = 8;
/// A key is suspect if so many of its last writes failed at nodes that had just taken another write.
const FAILURES_MIN: u32 = 2;
const SUSPECTS_MAX: usize = 32;

/// The outcomes of the load's writes.
#[derive(Default)]
pub(crate) struct WrittenKeys {
    acknowledged: BTreeSet<u64>,
    /// By key and function, since the last success.
    failures: BTreeMap<(u64, &'static str), u32>,
    /// The nodes whose last write succeeded.
    writable: BTreeSet<usize>,
}

impl WrittenKeys {
    pub(crate) fn observe(&mut self, node: usize, request: &Request, completion: &Completion) {
        let keys = written_keys(request);
        if keys.is_empty() {
            return;
        }
        if error_of(request, completion).is_none() {
            self.writable.insert(node);
            keys.iter().for_each(|key| _ = self.failures.remove(&(*key, request.f)));
        } else if self.writable.remove(&node) {
            keys.iter().for_each(|key| *self.failures.entry((*key, request.f)).or_default() += 1);
        }
        if matches!(completion, Completion::Ok(..)) {
            self.acknowledged.extend(keys);
        }
    }

    /// The suspect keys, and some others.
    pub(crate) fn choose(&self, overwrites: bool, rng: &mut ChaCha8Rng) -> BTreeSet<u64> {
        let suspects = self.failures.iter().rev().filter(|(_, count)| **count >= FAILURES_MIN);
        let all: Vec<_> = self.acknowledged.iter().copied().collect();
        let count = SAMPLE_MAX.min(if overwrites { all.len() / OVERWRITTEN_ONE_IN } else { all.len() });
        // The first key is older than every fault.
        let (first, others) = all.split_at(all.len().min(1));
        let sample = first.iter().chain(others.sample(rng, count)).take(count).copied();
        suspects.map(|((key, _), _)| *key).take(SUSPECTS_MAX).chain(sample).collect()
    }
}

fn written_keys(request: &Request) -> Vec<u64> {
    match request.body.get("txn").and_then(|steps| steps.as_array()) {
        Some(steps) => {
            steps.iter().filter(|step| step[0] != "r").filter_map(|step| step[1].as_u64()).collect()
        }
        None if request.read_only => Vec::new(),
        None => request.key.iter().filter_map(|key| key.parse().ok()).collect(),
    }
}

/// `None` if the request was served. A conflict does not count as service, since the locks of a dead transaction may cause it for good.
pub(super) fn error_of<'a>(request: &Request, completion: &'a Completion) -> Option<&'a OpError> {
    let is_conditional = matches!(request.f, "cas" | "acquire" | "release");
    match completion {
        Completion::Ok(..) => None,
        Completion::Fail(error)
            if is_conditional
                && [PRECONDITION_FAILED, KEY_DOES_NOT_EXIST].map(name).contains(&error.kind) =>
        {
            None
        }
        Completion::Fail(error) | Completion::Info(error) => Some(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use serde_json::{Value, json};

    fn observe(keys: &mut WrittenKeys, key: u64, error: Option<&str>) {
        let write = Request::new("write", Some(key.to_string()), Value::Null, json!({ "type": "write" }));
        let failure = |kind: &str| Completion::Fail(OpError { kind: kind.to_owned(), text: String::new() });
        keys.observe(0, &write, &error.map_or(Completion::Ok(Value::Null, None), failure));
    }

    fn chosen(keys: &WrittenKeys, overwrites: bool) -> Vec<u64> {
        keys.choose(overwrites, &mut ChaCha8Rng::seed_from_u64(1)).into_iter().collect()
    }

    #[test]
    fn few_values_are_overwritten() {
        let mut keys = WrittenKeys::default();
        (0..5).for_each(|key| observe(&mut keys, key, None));
        assert!(chosen(&keys, true).is_empty());
        assert_eq!(chosen(&keys, false), [0, 1, 2, 3, 4]);
        (5..1000).for_each(|key| observe(&mut keys, key, None));
        let sample = chosen(&keys, true);
        assert!(sample[0] == 0 && sample.len() == SAMPLE_MAX, "{sample:?}");
    }

    #[test]
    fn key_that_fails_beside_others_is_chosen_but_not_one_of_an_outage() {
        let mut keys = WrittenKeys::default();
        for _ in 0..3 {
            observe(&mut keys, 1, None);
            observe(&mut keys, 2, Some("txn_conflict"));
        }
        (0..9).for_each(|_| observe(&mut keys, 3, Some("unavailable")));
        assert_eq!(chosen(&keys, true), [2]);
        observe(&mut keys, 2, None);
        assert!(chosen(&keys, true).is_empty());
    }
}
