//! Observations of the store by the `kv` workload. They only help to choose matching operands, and are not used by the
//! checks.

use checker::spec::kv::mutates;
use checker::spec::kv_types::{KeyValue, RangeRequest, Request, Response};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of remembered unresolved revisions: enough for all operations in flight, and for those that a fault
/// leaves without a response.
const DARK_MAX: usize = 4096;

/// The latest observations of all processes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Seen {
    /// The store's latest revision.
    pub(super) revision: i64,
    /// Revision of the latest compaction, or 0.
    pub(super) compacted: i64,
    /// Unresolved revisions: their writer got no response so far, and they have not been read since.
    dark: BTreeSet<i64>,
    keys: BTreeMap<String, KeyValue>,
}

impl Seen {
    pub(super) fn at(revision: i64) -> Seen {
        Seen { revision, ..Seen::default() }
    }

    /// The last observed pair of this key; all fields are 0 or empty if there is none.
    pub(super) fn pair(&self, key: &str) -> KeyValue {
        self.keys.get(key).cloned().unwrap_or_else(|| KeyValue {
            key: key.to_string(),
            value: String::new(),
            create_revision: 0,
            mod_revision: 0,
            version: 0,
            lease: 0,
        })
    }

    /// One of the oldest unresolved revisions, if there are any.
    pub(super) fn dark(&self, choice: usize) -> Option<i64> {
        self.dark.iter().copied().nth(choice % self.dark.len().max(1))
    }

    /// All unresolved revisions, oldest first.
    pub(super) fn all_dark(&self) -> impl Iterator<Item = i64> {
        self.dark.iter().copied()
    }

    /// Updates the observations from a response. `in_full` tells whether a range covers all written keys.
    pub(super) fn note(
        &mut self,
        request: &Request,
        response: &Response,
        rev: i64,
        in_full: impl Fn(&RangeRequest) -> bool,
    ) {
        self.dark.extend(self.revision.max(rev - DARK_MAX as i64) + 1..=rev);
        self.revision = self.revision.max(rev);
        if mutates(request, response) {
            self.dark.remove(&rev);
        }
        if let Request::Range(range) = request
            && in_full(range)
        {
            self.dark.remove(&if range.revision > 0 { range.revision } else { rev });
        }
        while self.dark.len() > DARK_MAX {
            self.dark.pop_first();
        }
        request.visit_answered(response, &mut |request, response| self.learn(request, response, rev));
        // Compacted revisions can no longer be read.
        self.dark = self.dark.split_off(&self.compacted);
    }

    fn learn(&mut self, request: &Request, response: &Response, rev: i64) {
        match (request, response) {
            (Request::Put(put), Response::Put { .. }) => self.note_put(&put.key, &put.value, rev),
            (Request::Range(range), Response::Range { kvs, .. }) if !range.keys_only => {
                kvs.iter().for_each(|kv| self.note_pair(kv));
            }
            (Request::Compact { revision }, Response::Compact {}) => {
                self.compacted = self.compacted.max(*revision);
            }
            // After a delete, the old pair is kept as a guess. Responses of the wrong kind are left to the checks.
            _ => {}
        }
    }

    fn note_put(&mut self, key: &str, value: &str, rev: i64) {
        let mut pair = self.pair(key);
        if pair.mod_revision < rev {
            pair.value = value.to_string();
            pair.create_revision = if pair.version == 0 { rev } else { pair.create_revision };
            pair.mod_revision = rev;
            pair.version += 1;
            self.keys.insert(key.to_string(), pair);
        }
    }

    fn note_pair(&mut self, kv: &KeyValue) {
        if self.keys.get(&kv.key).is_none_or(|known| known.mod_revision <= kv.mod_revision) {
            self.keys.insert(kv.key.clone(), kv.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::spec::kv_types::PutRequest;

    fn put(value: &str) -> Request {
        Request::Put(PutRequest { key: "kv/a".into(), value: value.into(), prev_kv: false })
    }

    #[test]
    fn the_newest_write_of_a_key_is_kept() {
        let mut seen = Seen::at(4);
        seen.note(&put("new"), &Response::Put { prev: None }, 9, |_| false);
        seen.note(&put("old"), &Response::Put { prev: None }, 7, |_| false);
        assert_eq!((seen.revision, seen.pair("kv/a").value.as_str()), (9, "new"));
        assert_eq!(seen.pair("kv/a").mod_revision, 9);
        assert_eq!(seen.pair("kv/b").version, 0);
        seen.note(&Request::Compact { revision: 6 }, &Response::Compact {}, 9, |_| false);
        assert_eq!(seen.compacted, 6);
    }

    #[test]
    fn revisions_are_unresolved_until_answered_or_read() {
        let mut seen = Seen::at(4);
        let dark = |seen: &Seen| -> Vec<i64> { seen.all_dark().collect() };
        seen.note(&put("last"), &Response::Put { prev: None }, 10, |_| true);
        assert_eq!(dark(&seen), [5, 6, 7, 8, 9]);
        seen.note(&put("late"), &Response::Put { prev: None }, 6, |_| true);
        let range = |revision| Request::Range(RangeRequest { revision, ..RangeRequest::default() });
        let found = Response::Range { kvs: Vec::new(), more: false, count: 0 };
        seen.note(&range(8), &found, 10, |_| true);
        seen.note(&range(9), &found, 10, |_| false);
        assert_eq!(dark(&seen), [5, 7, 9]);
        assert_eq!((seen.dark(0), seen.dark(4)), (Some(5), Some(7)));
        // The compacted revision itself can still be read.
        seen.note(&Request::Compact { revision: 7 }, &Response::Compact {}, 10, |_| true);
        assert_eq!(dark(&seen), [7, 9]);
        assert_eq!(Seen::at(4).dark(3), None);
    }
}
