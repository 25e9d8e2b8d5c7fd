//! A sorted map whose copies share their nodes.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use super::scrambled;

/// A sorted map that is cheap to copy, to hash, and to compare with a near copy.
///
/// It is a treap whose priorities are hashes of the keys (Seidel and Aragon, "Randomized search trees", 1996). So equal maps have equal
/// trees, and a comparison skips the nodes that they share.
#[derive(Clone)]
pub struct SharedMap<K, V> {
    root: Tree<K, V>,
    /// The sum of the hashes of the entries.
    digest: u64,
}

type Tree<K, V> = Option<Arc<Node<K, V>>>;

/// [`Arc`] compares the addresses first if its content is [`Eq`].
#[derive(Clone, PartialEq, Eq)]
struct Node<K, V> {
    key: K,
    value: V,
    priority: u64,
    lower: Tree<K, V>,
    higher: Tree<K, V>,
}

impl<K: Ord, V> Node<K, V> {
    fn outranks(&self, other: &Node<K, V>) -> bool {
        (self.priority, &self.key) > (other.priority, &other.key)
    }
}

impl<K, V> SharedMap<K, V> {
    /// Returns the entries in the order of their keys.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        let mut above = Vec::new();
        let mut next = self.root.as_deref();
        std::iter::from_fn(move || {
            while let Some(node) = next {
                above.push(node);
                next = node.lower.as_deref();
            }
            let node = above.pop()?;
            next = node.higher.as_deref();
            Some((&node.key, &node.value))
        })
    }
}

impl<K: Clone + Ord + Hash, V: Clone + Hash> SharedMap<K, V> {
    /// Returns the value of a key.
    pub fn get(&self, key: &K) -> Option<&V> {
        let mut node = self.root.as_deref()?;
        loop {
            node = match key.cmp(&node.key) {
                Ordering::Less => node.lower.as_deref()?,
                Ordering::Equal => return Some(&node.value),
                Ordering::Greater => node.higher.as_deref()?,
            };
        }
    }

    /// Adds an entry, or replaces the value of its key.
    pub fn insert(&mut self, key: K, value: V) {
        let replaced = self.get(&key).map_or(0, |old| scrambled((&key, old)));
        self.digest = self.digest.wrapping_sub(replaced).wrapping_add(scrambled((&key, &value)));
        let priority = scrambled(&key);
        insert(&mut self.root, Node { key, value, priority, lower: None, higher: None });
    }

    /// Removes a key, and returns its value.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        let value = self.get(key)?.clone();
        self.digest = self.digest.wrapping_sub(scrambled((key, &value)));
        remove(&mut self.root, key);
        Some(value)
    }
}

fn insert<K: Clone + Ord, V: Clone>(tree: &mut Tree<K, V>, mut new: Node<K, V>) {
    match tree {
        Some(node) if !new.outranks(node) => {
            let node = Arc::make_mut(node);
            match new.key.cmp(&node.key) {
                Ordering::Less => insert(&mut node.lower, new),
                Ordering::Equal => node.value = new.value,
                Ordering::Greater => insert(&mut node.higher, new),
            }
        }
        _ => {
            (new.lower, new.higher) = split(tree.take(), &new.key);
            *tree = Some(Arc::new(new));
        }
    }
}

fn remove<K: Clone + Ord, V: Clone>(tree: &mut Tree<K, V>, key: &K) {
    let Some(node) = tree else { return };
    match key.cmp(&node.key) {
        Ordering::Less => remove(&mut Arc::make_mut(node).lower, key),
        Ordering::Equal => *tree = join(node.lower.clone(), node.higher.clone()),
        Ordering::Greater => remove(&mut Arc::make_mut(node).higher, key),
    }
}

/// Returns the entries below and above a key that the tree lacks.
fn split<K: Clone + Ord, V: Clone>(tree: Tree<K, V>, key: &K) -> (Tree<K, V>, Tree<K, V>) {
    let Some(mut root) = tree else { return (None, None) };
    let node = Arc::make_mut(&mut root);
    if node.key < *key {
        let (lower, higher) = split(node.higher.take(), key);
        node.higher = lower;
        (Some(root), higher)
    } else {
        let (lower, higher) = split(node.lower.take(), key);
        node.lower = higher;
        (lower, Some(root))
    }
}

/// All keys of `lower` must be below those of `higher`.
fn join<K: Clone + Ord, V: Clone>(lower: Tree<K, V>, higher: Tree<K, V>) -> Tree<K, V> {
    match (lower, higher) {
        (None, tree) | (tree, None) => tree,
        (Some(mut root), Some(higher)) if root.outranks(&higher) => {
            let node = Arc::make_mut(&mut root);
            node.higher = join(node.higher.take(), Some(higher));
            Some(root)
        }
        (lower, Some(mut root)) => {
            let node = Arc::make_mut(&mut root);
            node.lower = join(lower, node.lower.take());
            Some(root)
        }
    }
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> SharedMap<K, V> {
        SharedMap { root: None, digest: 0 }
    }
}

impl<K: Eq, V: Eq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &SharedMap<K, V>) -> bool {
        self.digest == other.digest && self.root == other.root
    }
}

impl<K: Eq, V: Eq> Eq for SharedMap<K, V> {}

impl<K, V> Hash for SharedMap<K, V> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.digest.hash(hasher);
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SharedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<K: Clone + Ord + Hash, V: Clone + Hash> FromIterator<(K, V)> for SharedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> SharedMap<K, V> {
        let mut map = SharedMap::default();
        entries.into_iter().for_each(|(key, value)| map.insert(key, value));
        map
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn every_copy_behaves_like_a_sorted_map(changes in prop::collection::vec((0..24_u8, prop::option::of(0..3_u8)), 0..60)) {
            let mut map = SharedMap::default();
            let mut model = BTreeMap::new();
            let mut copies = Vec::new();
            for (key, value) in changes {
                match value {
                    Some(value) => {
                        map.insert(key, value);
                        model.insert(key, value);
                    }
                    None => prop_assert_eq!(map.remove(&key), model.remove(&key)),
                }
                copies.push((map.clone(), model.clone()));
            }
            for (copy, model) in copies {
                prop_assert!(copy.iter().eq(&model));
                prop_assert_eq!(copy, model.into_iter().collect());
            }
        }
    }

    #[test]
    fn ascending_keys_give_a_flat_tree() {
        fn depth(tree: &Tree<u64, ()>) -> usize {
            tree.as_ref().map_or(0, |node| 1 + depth(&node.lower).max(depth(&node.higher)))
        }
        let map: SharedMap<u64, ()> = (0..10_000).map(|key| (key, ())).collect();
        assert!(depth(&map.root) < 45, "{}", depth(&map.root));
    }
}
