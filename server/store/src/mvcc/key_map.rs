//! A sorted map of keys for millions of small values. The standard library's map leaves almost half of its memory
//! unused if keys are inserted in order, and a third otherwise.
//!
//! The pairs are in sorted leaves, and a standard map finds the leaf of a key. A leaf grows in small steps, so it has
//! few unused places.

use super::Key;
use super::key_range::Bounds;
use raft::rare;
use std::collections::BTreeMap;
use std::ops::Bound;

/// Maximum number of pairs in a leaf. Small in tests, so that small stores have several leaves.
const LEAF_MAX: usize = if cfg!(test) { 8 } else { 16 };
/// Number of places that a full leaf is extended by.
const LEAF_STEP: usize = LEAF_MAX / 8 + 1;

#[derive(Debug)]
pub(super) struct KeyMap<V> {
    /// The leaves by their lower bound, which is at most their first key. The first leaf has the empty key as its bound
    /// and always exists; others are never empty.
    leaves: BTreeMap<Key, Leaf<V>>,
}

type Leaf<V> = Vec<(Key, V)>;

impl<V> Default for KeyMap<V> {
    fn default() -> KeyMap<V> {
        KeyMap { leaves: BTreeMap::from([(Key::default(), Vec::new())]) }
    }
}

impl<V> KeyMap<V> {
    pub(super) fn from_sorted(pairs: Vec<(Key, V)>) -> KeyMap<V> {
        let mut map = KeyMap::default();
        let mut pairs = pairs.into_iter();
        while pairs.len() > 0 {
            let leaf: Leaf<V> = pairs.by_ref().take(LEAF_MAX).collect();
            let is_first = map.leaves.len() == 1 && map.leaves.values().all(Vec::is_empty);
            let bound = if is_first { Key::default() } else { leaf[0].0.clone() };
            map.leaves.insert(bound, leaf);
        }
        map
    }

    /// The key as it is stored, and its value.
    pub(super) fn get(&self, key: &[u8]) -> Option<(&Key, &V)> {
        let (_, leaf) = self.leaves.range::<[u8], _>(up_to(key)).next_back()?;
        let (key, value) = &leaf[find(leaf, key).ok()?];
        Some((key, value))
    }

    /// Like [`get`](Self::get), to change the value.
    pub(super) fn get_mut(&mut self, key: &[u8]) -> Option<(&Key, &mut V)> {
        let leaf = self.leaf_mut(key);
        let place = find(leaf, key).ok()?;
        let (key, value) = &mut leaf[place];
        Some((key, value))
    }

    /// Inserts a key that is not in the map.
    pub(super) fn insert(&mut self, key: Key, value: V) {
        let leaf = self.leaf_mut(&key);
        let Err(place) = find(leaf, &key) else { panic!("{key:?} is in the map already") };
        if leaf.len() < LEAF_MAX {
            return insert_at(leaf, place, (key, value));
        }
        // Keys that are inserted in order leave full leaves behind.
        let split = if place == leaf.len() { place } else { leaf.len() / 2 };
        let mut upper = leaf.split_off(split);
        leaf.shrink_to_fit();
        if place < split {
            insert_at(leaf, place, (key, value));
        } else {
            insert_at(&mut upper, place - split, (key, value));
        }
        self.leaves.insert(upper[0].0.clone(), upper);
    }

    pub(super) fn remove(&mut self, key: &[u8]) {
        let leaf = self.leaf_mut(key);
        let Ok(place) = find(leaf, key) else { return };
        leaf.remove(place);
        if leaf.len() < leaf.capacity() / 2 {
            leaf.shrink_to(leaf.len() + LEAF_STEP);
        }
        if leaf.len() < LEAF_MAX / 4 {
            self.join_leaf(key);
        }
    }

    /// Joins the leaf of a key with a neighbour if they are small enough together.
    fn join_leaf(&mut self, key: &[u8]) {
        let mut lower = self.leaves.range::<[u8], _>(up_to(key)).rev().map(|(bound, _)| bound.clone());
        let bound = lower.next().expect("there is a first leaf");
        let before = lower.next();
        let mut higher = self.leaves.range::<[u8], _>((Bound::Excluded(&bound[..]), Bound::Unbounded));
        let after = higher.next().map(|(bound, _)| bound.clone());
        for (lower, upper) in [(before, Some(bound.clone())), (Some(bound), after)] {
            let (Some(lower), Some(upper)) = (lower, upper) else { continue };
            let len = self.leaves[&upper].len();
            if len == 0 || self.leaves[&lower].len() + len <= LEAF_MAX / 4 * 3 {
                rare!(LeavesJoined);
                let mut pairs = self.leaves.remove(&upper).expect("it was found");
                let leaf = self.leaves.get_mut(&lower).expect("it was found");
                leaf.reserve_exact(len);
                planted!(LeavesMergeBackwards => std::mem::swap(leaf, &mut pairs));
                leaf.append(&mut pairs);
                return;
            }
        }
    }

    /// The pairs within the bounds, in order. The bounds must be in order, too.
    pub(super) fn range<'a>(&'a self, (start, end): Bounds<'_>) -> impl Iterator<Item = (&'a Key, &'a V)> {
        let is_before = move |key: &Key| match start {
            Bound::Included(start) => key[..] < *start,
            Bound::Excluded(start) => key[..] <= *start,
            Bound::Unbounded => false,
        };
        let is_within = move |key: &Key| match end {
            Bound::Included(end) => key[..] <= *end,
            Bound::Excluded(end) => key[..] < *end,
            Bound::Unbounded => true,
        };
        let first = match start {
            Bound::Included(start) | Bound::Excluded(start) => {
                self.leaves.range::<[u8], _>(up_to(start)).next_back().map_or(&[][..], |(bound, _)| bound)
            }
            Bound::Unbounded => &[],
        };
        let mut leaves = self.leaves.range::<[u8], _>((Bound::Included(first), end)).map(move |(_, leaf)| {
            // All but the last leaf are within the bounds as a whole, so that most keys need not be compared.
            let all = leaf.last().is_none_or(|(last, _)| is_within(last));
            if all { &leaf[..] } else { &leaf[..leaf.partition_point(|(key, _)| is_within(key))] }
        });
        let head = leaves.next().unwrap_or_default();
        let head = &head[head.partition_point(|(key, _)| is_before(key))..];
        head.iter().chain(leaves.flatten()).map(|(key, value)| (key, value))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Key, &V)> {
        self.leaves.values().flatten().map(|(key, value)| (key, value))
    }

    /// # Panics
    /// If a search would miss a key, or a leaf has a wrong size.
    pub(super) fn audit(&self) {
        assert!(self.leaves.contains_key(&b""[..]), "the key index has lost its first leaf");
        let mut before: Option<&Key> = None;
        for (bound, leaf) in &self.leaves {
            let (name, len) = (bound.escape_ascii(), leaf.len());
            assert!(
                len <= LEAF_MAX && (len > 0 || bound.is_empty()),
                "the leaf from `{name}` has {len} keys"
            );
            assert!(before < Some(bound), "the leaf before `{name}` reaches beyond that key");
            for (key, _) in leaf {
                let is_in_order = before < Some(key) && bound <= key;
                assert!(
                    is_in_order,
                    "key `{}` is out of order in the leaf from `{name}`",
                    key.escape_ascii()
                );
                before = Some(key);
            }
        }
    }

    fn leaf_mut(&mut self, key: &[u8]) -> &mut Leaf<V> {
        let found = self.leaves.range_mut::<[u8], _>(up_to(key)).next_back();
        found.expect("the first leaf has the lowest bound").1
    }
}

fn up_to(key: &[u8]) -> Bounds<'_> {
    (Bound::Unbounded, Bound::Included(key))
}

fn insert_at<V>(leaf: &mut Leaf<V>, place: usize, pair: (Key, V)) {
    assert!(leaf.len() < LEAF_MAX, "a key is inserted into a full leaf");
    if leaf.len() == leaf.capacity() {
        leaf.reserve_exact(LEAF_STEP);
    }
    leaf.insert(place, pair);
}

fn find<V>(leaf: &[(Key, V)], key: &[u8]) -> Result<usize, usize> {
    leaf.binary_search_by(|(other, _)| other[..].cmp(key))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn key(number: u8) -> Key {
        Key::from(&[number][..])
    }

    /// The bounds of a range, or `None` if they are out of order.
    fn bounds<'a>(ends: &'a [Key; 2], kinds: [u8; 2]) -> Option<Bounds<'a>> {
        let bound = |end: &'a Key, kind| match kind {
            0 => Bound::Included(&end[..]),
            1 => Bound::Excluded(&end[..]),
            _ => Bound::Unbounded,
        };
        (ends[0] < ends[1]).then(|| (bound(&ends[0], kinds[0]), bound(&ends[1], kinds[1])))
    }

    proptest! {
        #[test]
        fn map_behaves_like_the_standard_one(
            steps in vec((any::<bool>(), 0..60_u8), 0..300),
            ends in [any::<u8>(), any::<u8>()],
            kinds in [0..3_u8, 0..3_u8],
        ) {
            let (mut map, mut model) = (KeyMap::default(), BTreeMap::new());
            for (number, (inserts, name)) in steps.into_iter().enumerate() {
                if !inserts {
                    map.remove(&[name]);
                    model.remove(&key(name));
                } else if let Some((_, value)) = map.get_mut(&[name]) {
                    *value = number;
                    model.insert(key(name), number);
                } else {
                    map.insert(key(name), number);
                    prop_assert_eq!(model.insert(key(name), number), None);
                }
                map.audit();
                prop_assert!(map.iter().eq(&model));
                prop_assert_eq!(map.get(&[name]), model.get_key_value(&key(name)));
            }
            let sorted = KeyMap::from_sorted(model.clone().into_iter().collect());
            if let Some(bounds) = bounds(&[key(ends[0]), key(ends[1])], kinds) {
                prop_assert!(map.range(bounds).eq(model.range::<[u8], _>(bounds)));
                prop_assert!(sorted.range(bounds).eq(model.range::<[u8], _>(bounds)));
            }
        }
    }
}
