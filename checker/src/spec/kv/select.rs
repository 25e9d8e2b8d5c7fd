//! Filters and sorts the pairs of a range request.

use std::cmp::Ordering;

use super::Pair;
use crate::spec::selection::{Selection, SortTarget};

impl Selection {
    pub(super) fn includes(&self, pair: &Pair) -> bool {
        let within = |revision: i64, min: i64, max: i64| revision >= min && (max == 0 || revision <= max);
        within(pair.mod_revision, self.min_mod_revision, self.max_mod_revision)
            && within(pair.create_revision, self.min_create_revision, self.max_create_revision)
    }

    pub(super) fn compare(&self, (a_key, a): (&str, &Pair), (b_key, b): (&str, &Pair)) -> Ordering {
        let order = match self.sort {
            None | Some(SortTarget::Key) => a_key.cmp(b_key),
            Some(SortTarget::Version) => a.version.cmp(&b.version),
            Some(SortTarget::Create) => a.create_revision.cmp(&b.create_revision),
            Some(SortTarget::Mod) => a.mod_revision.cmp(&b.mod_revision),
            Some(SortTarget::Value) => a.value.cmp(&b.value),
        };
        let order = if self.descending { order.reverse() } else { order };
        order.then_with(|| a_key.cmp(b_key))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::Store;
    use crate::spec::kv_types::{Request, Response};

    #[test]
    fn range_is_filtered_and_sorted_before_its_limit() {
        let mut store = Store::new();
        // Revisions 2 to 5.
        for (key, value) in [("a", "4"), ("b", "3"), ("c", "9"), ("a", "5")] {
            let put = serde_json::from_value(json!({"put": {"key": key, "value": value}})).expect("a put");
            store.apply(&put).expect("not refused");
        }
        for (limit, selection, keys, more) in [
            (0, json!({"sort": "value"}), vec!["b", "a", "c"], false),
            (1, json!({"sort": "value", "descending": true}), vec!["c"], true),
            (0, json!({"sort": "mod"}), vec!["b", "c", "a"], false),
            (0, json!({"sort": "version", "descending": true}), vec!["a", "b", "c"], false),
            (0, json!({"sort": "key", "descending": true}), vec!["c", "b", "a"], false),
            (1, json!({"max_mod_revision": 4}), vec!["b"], true),
            (2, json!({"min_mod_revision": 4}), vec!["a", "c"], false),
            (0, json!({"min_create_revision": 3, "max_create_revision": 3}), vec!["b"], false),
        ] {
            let range = json!({"range": {"key": "a", "end": "\0", "limit": limit, "selection": selection}});
            let request: Request = serde_json::from_value(range).expect("a range");
            let response = store.apply(&request).expect("not refused").response;
            let Request::Range(asked) = &request else { panic!("a range") };
            assert!(store.answers_range(asked, &response), "{selection}");
            let Response::Range { kvs, count, more: said } = response else { panic!("a range's response") };
            let found: Vec<&str> = kvs.iter().map(|pair| pair.key.as_str()).collect();
            assert_eq!((found, said, count), (keys, more, 3), "{selection}");
        }
    }
}
