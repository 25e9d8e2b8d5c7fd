//! The content of a store: every key with all its versions, shared between the states of a search.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::ops::Bound;
use std::sync::Arc;
use std::{iter, ptr};

use rustc_hash::FxHasher;

use super::super::kv_types::{KeyRange, KeyValue, Request};

/// A store at its newest revision, with its history.
///
/// Cloning copies one pointer per key; the versions are shared.
#[derive(Clone, Debug)]
pub struct Store {
    rev: i64,
    compacted: i64,
    keys: BTreeMap<Arc<str>, Arc<VersionChain>>,
    /// A hash over all writes in order. It stands for the whole state, so that hashing need not visit every key.
    digest: u64,
}

/// A state that a store can return to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark {
    rev: i64,
    digest: u64,
}

impl Mark {
    /// Returns the newest revision of that state.
    pub fn rev(&self) -> i64 {
        self.rev
    }
}

/// The versions of a key: first those of this state alone, then those shared with other states.
#[derive(Debug)]
struct VersionChain {
    /// Oldest first; never empty.
    own: Vec<KeyVersion>,
    before: Option<Arc<VersionChain>>,
}

/// The content of a key from a revision on.
#[derive(Clone, Debug, PartialEq, Eq)]
struct KeyVersion {
    rev: i64,
    /// `None` for a deletion.
    pair: Option<Pair>,
}

/// The content of a key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Pair {
    /// The value.
    pub value: Arc<str>,
    /// Revision at which the key was created.
    pub create_revision: i64,
    /// Revision of the key's latest write.
    pub mod_revision: i64,
    /// Number of puts since the creation.
    pub version: i64,
}

impl Pair {
    /// Returns the pair as it appears in a response.
    pub(crate) fn to_key_value(&self, key: &str, keys_only: bool) -> KeyValue {
        KeyValue {
            key: key.to_owned(),
            value: if keys_only { String::new() } else { self.value.to_string() },
            create_revision: self.create_revision,
            mod_revision: self.mod_revision,
            version: self.version,
            lease: 0,
        }
    }
}

impl Pair {
    /// Returns whether a response shows exactly this pair.
    pub(super) fn is_shown(&self, key: &str, keys_only: bool, shown: &KeyValue) -> bool {
        let KeyValue { key: shown_key, value, mod_revision, lease, .. } = shown;
        key == shown_key
            && if keys_only { value.is_empty() } else { *self.value == **value }
            && (self.mod_revision, 0) == (*mod_revision, *lease)
            && shown.has_past(self.create_revision, self.version)
    }
}

impl VersionChain {
    fn of(version: KeyVersion) -> Arc<VersionChain> {
        Arc::new(VersionChain { own: vec![version], before: None })
    }

    fn newest(&self) -> &KeyVersion {
        self.own.last().expect("a key has a version")
    }

    fn at(&self, rev: i64) -> Option<&KeyVersion> {
        if self.newest().rev <= rev {
            return self.own.last();
        }
        let mut versions = self;
        while versions.own[0].rev > rev {
            versions = versions.before.as_ref()?;
        }
        let after = versions.own.partition_point(|version| version.rev <= rev);
        versions.own[..after].last()
    }

    fn newest_first(&self) -> impl Iterator<Item = &KeyVersion> {
        let pieces = iter::successors(Some(self), |versions| versions.before.as_deref());
        pieces.flat_map(|versions| versions.own.iter().rev())
    }

    /// Adds a version. Versions shared with other states stay unchanged.
    fn push(self: &mut Arc<VersionChain>, version: KeyVersion) {
        match Arc::get_mut(self) {
            Some(versions) => versions.own.push(version),
            None => *self = Arc::new(VersionChain { own: vec![version], before: Some(self.clone()) }),
        }
    }

    /// Removes the versions after a revision. Returns `false` if none is left.
    fn back_to(self: &mut Arc<VersionChain>, rev: i64) -> bool {
        while self.own[0].rev > rev {
            match self.before.clone() {
                Some(before) => *self = before,
                None => return false,
            }
        }
        let kept = self.own.partition_point(|version| version.rev <= rev);
        if kept < self.own.len() {
            match Arc::get_mut(self) {
                Some(versions) => versions.own.truncate(kept),
                None => {
                    let own = self.own[..kept].to_vec();
                    *self = Arc::new(VersionChain { own, before: self.before.clone() });
                }
            }
        }
        true
    }

    /// Returns whether two histories of a key are equal. Shared versions are not compared.
    fn same(&self, other: &VersionChain) -> bool {
        let (mut ours, mut theirs) = (self.newest_first(), other.newest_first());
        loop {
            match (ours.next(), theirs.next()) {
                (Some(one), Some(other)) if ptr::eq(one, other) => return true,
                (Some(one), Some(other)) if one == other => {}
                (None, None) => return true,
                (Some(_), _) | (_, Some(_)) => return false,
            }
        }
    }
}

impl Drop for VersionChain {
    fn drop(&mut self) {
        // Drop the chain iteratively: recursion on a long chain would overflow the stack.
        let mut next = self.before.take();
        while let Some(mut versions) = next.and_then(Arc::into_inner) {
            next = versions.before.take();
        }
    }
}

impl Store {
    /// Creates an empty store at revision 1, without compactions.
    pub fn new() -> Store {
        Store::at(1)
    }

    /// Creates an empty store at a revision.
    pub fn at(rev: i64) -> Store {
        Store { rev, compacted: 0, keys: BTreeMap::new(), digest: 0 }
    }

    /// Returns the newest revision.
    pub fn rev(&self) -> i64 {
        self.rev
    }

    /// Returns the oldest readable revision; 0 before any compaction.
    pub fn compacted(&self) -> i64 {
        self.compacted
    }

    /// Rejects later reads below a revision.
    pub(crate) fn set_compacted(&mut self, revision: i64) {
        self.compacted = revision;
    }

    /// Returns the current state, for [`Store::take_back`] and [`Store::go_back`].
    pub fn mark(&self) -> Mark {
        Mark { rev: self.rev, digest: self.digest }
    }

    /// Removes everything that a request may have written since a mark. The cost depends on the number of removed
    /// writes and, for a range, on the number of keys in it.
    pub fn take_back(&mut self, request: &Request, mark: Mark) {
        match request {
            Request::Put(put) => self.take_back_one(&put.key, mark),
            Request::Delete(delete) if matches!(delete.keys.end.as_deref(), None | Some("")) => {
                self.take_back_one(&delete.keys.key, mark)
            }
            Request::Delete(delete) => {
                // Keys deleted by a range request are still in the map.
                for (_, versions) in self.keys.range_mut::<str, _>(ordered_bounds(&delete.keys)) {
                    versions.back_to(mark.rev);
                }
            }
            Request::Txn(txn) => {
                txn.success.iter().chain(&txn.failure).for_each(|request| self.take_back(request, mark))
            }
            Request::Range(_) | Request::Compact { .. } => {}
        }
    }

    fn take_back_one(&mut self, key: &str, mark: Mark) {
        if let Some(versions) = self.keys.get_mut(key)
            && !versions.back_to(mark.rev)
        {
            self.keys.remove(key);
        }
    }

    /// Restores the revision of a mark. All writes since then must have been taken back before.
    pub(crate) fn go_back(&mut self, mark: Mark) {
        (self.rev, self.digest) = (mark.rev, mark.digest);
    }

    /// Advances to a revision without changes to the store, for writes of other clients.
    pub(crate) fn skip_to(&mut self, rev: i64) {
        assert!(rev >= self.rev, "revision {} cannot go back to {rev}", self.rev);
        self.rev = rev;
    }

    pub(super) fn end_revision(&mut self, rev: i64) {
        self.rev = rev;
    }

    /// Returns the newest pair of a key.
    pub fn get(&self, key: &str) -> Option<&Pair> {
        self.keys.get(key)?.newest().pair.as_ref()
    }

    /// Returns the pair that a put would leave if it were the next write.
    pub(crate) fn after_put(&self, key: &str, value: Arc<str>) -> Pair {
        let mod_revision = self.rev + 1;
        let (create_revision, version) =
            self.get(key).map_or((mod_revision, 1), |pair| (pair.create_revision, pair.version + 1));
        Pair { value, create_revision, mod_revision, version }
    }

    /// Returns the pairs of a range at a revision, in key order.
    pub(crate) fn range_at<'a>(
        &'a self,
        keys: &KeyRange,
        rev: i64,
    ) -> impl Iterator<Item = (&'a Arc<str>, &'a Pair)> {
        self.keys
            .range::<str, _>(ordered_bounds(keys))
            .filter_map(move |(key, versions)| Some((key, versions.at(rev)?.pair.as_ref()?)))
    }

    pub(super) fn write(&mut self, key: &str, rev: i64, value: Option<Arc<str>>) {
        let mut hasher = FxHasher::default();
        (self.digest, key, rev, &value).hash(&mut hasher);
        self.digest = hasher.finish();
        let versions = self.keys.get_mut(key);
        let old = versions.as_ref().and_then(|versions| versions.newest().pair.as_ref());
        let pair = value.map(|value| Pair {
            value,
            create_revision: old.map_or(rev, |old| old.create_revision),
            mod_revision: rev,
            version: old.map_or(1, |old| old.version + 1),
        });
        let version = KeyVersion { rev, pair };
        match versions {
            Some(versions) => versions.push(version),
            None => {
                self.keys.insert(Arc::from(key), VersionChain::of(version));
            }
        }
    }

    /// Drops all but the newest pairs. From then on the store can only answer for its newest revision.
    pub(crate) fn forget_history(&mut self) {
        self.keys.retain(|_, versions| versions.newest().pair.is_some());
        for versions in self.keys.values_mut() {
            if versions.own.len() > 1 || versions.before.is_some() {
                *versions = VersionChain::of(versions.newest().clone());
            }
        }
    }

    /// Replaces the content of a range with these pairs, regardless of who wrote them.
    pub fn learn(&mut self, keys: &KeyRange, pairs: &[KeyValue]) {
        self.keys.retain(|key, _| !covers(keys, key));
        for KeyValue { key, value, create_revision, mod_revision, version, lease: _ } in pairs {
            let pair = Pair {
                value: Arc::from(value.as_str()),
                create_revision: *create_revision,
                mod_revision: *mod_revision,
                version: *version,
            };
            let version = KeyVersion { rev: *mod_revision, pair: Some(pair) };
            self.keys.insert(Arc::from(key.as_str()), VersionChain::of(version));
        }
    }

    pub(super) fn describe(&self) -> String {
        let pairs: Vec<String> = self
            .keys
            .iter()
            .filter_map(|(key, versions)| versions.newest().pair.as_ref().map(|pair| (key, pair)))
            .map(|(key, pair)| {
                let Pair { value, create_revision, mod_revision, version } = pair;
                format!("{key}={value:?} (mod {mod_revision}, create {create_revision}, version {version})")
            })
            .collect();
        let held = if pairs.is_empty() { "nothing".to_owned() } else { pairs.join(", ") };
        format!("revision {}: {held}", self.rev)
    }
}

impl Default for Store {
    fn default() -> Store {
        Store::new()
    }
}

impl PartialEq for Store {
    fn eq(&self, other: &Store) -> bool {
        self.digest == other.digest
            && self.rev == other.rev
            && self.compacted == other.compacted
            && self.keys.len() == other.keys.len()
            && self.keys.iter().zip(&other.keys).all(|((a_key, a), (b_key, b))| a_key == b_key && a.same(b))
    }
}

impl Eq for Store {}

impl Hash for Store {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.rev, self.compacted, self.digest).hash(state);
    }
}

fn bounds(keys: &KeyRange) -> (Bound<&str>, Bound<&str>) {
    let from = keys.key.as_str();
    match keys.end.as_deref() {
        None | Some("") => (Bound::Included(from), Bound::Included(from)),
        Some("\0") => (Bound::Included(from), Bound::Unbounded),
        Some(end) => (Bound::Included(from), Bound::Excluded(end)),
    }
}

/// Like [`bounds`], for use with a map. A map panics on an inverted range, so that becomes an empty one.
fn ordered_bounds(keys: &KeyRange) -> (Bound<&str>, Bound<&str>) {
    let (from, to) = bounds(keys);
    match (&from, &to) {
        (Bound::Included(a), Bound::Excluded(b)) if a >= b => (Bound::Included(a), Bound::Excluded(a)),
        _ => (from, to),
    }
}

/// Returns whether a range contains a key.
pub fn covers(keys: &KeyRange, key: &str) -> bool {
    let (from, to) = bounds(keys);
    let after = match from {
        Bound::Included(from) => key >= from,
        Bound::Excluded(from) => key > from,
        Bound::Unbounded => true,
    };
    let before = match to {
        Bound::Included(to) => key <= to,
        Bound::Excluded(to) => key < to,
        Bound::Unbounded => true,
    };
    after && before
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn writes_since_a_mark_can_be_taken_back() {
        let request = |json| -> Request { serde_json::from_value(json).expect("a request") };
        let put = |key: &str, value: &str| json!({"put": {"key": key, "value": value}});
        let mut store = Store::new();
        for json in [put("a", "1"), put("b", "1"), put("a", "2")] {
            store.apply(&request(json)).expect("not refused");
        }
        let (before, mark) = (store.clone(), store.mark());
        let all = json!({"delete": {"key": "a", "end": "\0"}});
        let txn = json!({"txn": {
            "compare": [{"key": "x", "op": "=", "version": 0}],
            "success": [put("y", "3"), {"delete": {"key": "a"}}],
            "failure": [put("x", "4")],
        }});
        let one = json!({"delete": {"key": "b", "end": ""}});
        for since in
            [vec![put("a", "3")], vec![put("z", "1"), all.clone()], vec![txn, put("a", "5")], vec![one, all]]
        {
            for json in &since {
                store.apply(&request(json.clone())).expect("not refused");
            }
            assert_ne!(store, before, "{since:?}");
            for json in &since {
                store.take_back(&request(json.clone()), mark);
            }
            store.go_back(mark);
            assert_eq!(store, before, "{since:?}");
            let at_3 = |store: &Store| store.keys["a"].at(3).and_then(|version| version.pair.clone());
            assert_eq!((at_3(&store), store.rev()), (at_3(&before), 4));
        }
    }
}
