//! Which nodes reach which others.

use std::collections::{BTreeMap, BTreeSet};

/// The blocked links between nodes, by the names of sender and receiver. Clients and services use none of them.
#[derive(Debug, Default)]
pub(crate) struct Links {
    pub(crate) blocked: BTreeMap<String, BTreeSet<String>>,
    pub(crate) unreachable: BTreeSet<String>,
    pub(crate) dropped: BTreeMap<(String, String), u64>,
}

impl Links {
    pub(crate) fn is_blocked(&self, src: &str, dest: &str) -> bool {
        self.blocked.get(src).is_some_and(|blocked| blocked.contains(dest))
    }

    /// Whether a message passes. Counts it if not.
    pub(crate) fn passes(&mut self, src: &str, dest: &str) -> bool {
        let is_blocked = self.is_blocked(src, dest);
        if is_blocked {
            *self.dropped.entry((src.to_owned(), dest.to_owned())).or_default() += 1;
        }
        !is_blocked
    }
}
