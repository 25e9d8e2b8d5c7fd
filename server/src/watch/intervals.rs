//! Finds the ranges that contain a key: a tree of ranges ordered by their start, in which every node stores the
//! furthest end in its subtree. A search takes time proportional to the number of ranges found and the tree's depth.
//!
//! The tree is a treap: random priorities of its nodes keep its depth logarithmic. They come from a fixed sequence that
//! clients cannot observe, so they cannot choose ranges that unbalance the tree.

use bytes::Bytes;
use std::cmp::Ordering;

/// The exclusive end of a range.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Edge {
    Key(Bytes),
    /// After all keys.
    End,
}

impl Edge {
    fn is_after(&self, key: &[u8]) -> bool {
        match self {
            Edge::Key(end) => &end[..] > key,
            Edge::End => true,
        }
    }
}

/// Ranges, each with the slots of its watchers.
#[derive(Debug)]
pub(super) struct Intervals {
    root: Link,
    random_state: u64,
}

type Link = Option<Box<Node>>;

#[derive(Debug)]
struct Node {
    start: Bytes,
    end: Edge,
    /// The furthest end in this node's subtree.
    max_end: Edge,
    priority: u64,
    group: Vec<u32>,
    left: Link,
    right: Link,
}

impl Node {
    fn compare(&self, start: &[u8], end: &Edge) -> Ordering {
        start.cmp(&self.start).then_with(|| end.cmp(&self.end))
    }

    fn update(&mut self) {
        let below = [&self.left, &self.right].into_iter().flatten().map(|node| &node.max_end);
        self.max_end = below.chain([&self.end]).max().expect("there is one").clone();
    }
}

impl Default for Intervals {
    fn default() -> Intervals {
        use std::hash::{BuildHasher, RandomState};
        Intervals { root: None, random_state: RandomState::new().hash_one(0) }
    }
}

impl Intervals {
    /// The group of watchers of a range; created if it does not exist.
    pub(super) fn group(&mut self, start: &Bytes, end: &Edge) -> &mut Vec<u32> {
        // Searches twice, because the borrow of a new node would prevent updating its ancestors.
        if find(&mut self.root, start, end).is_none() {
            let node = Node {
                start: start.clone(),
                end: end.clone(),
                max_end: end.clone(),
                priority: self.next_random(),
                group: Vec::new(),
                left: None,
                right: None,
            };
            self.root = Some(insert(self.root.take(), Box::new(node)));
        }
        &mut find(&mut self.root, start, end).expect("it was made").group
    }

    pub(super) fn remove(&mut self, start: &Bytes, end: &Edge) {
        self.root = remove(self.root.take(), start, end);
    }

    /// Calls `visit` with the group of each range that contains the key.
    pub(super) fn stab(&self, key: &[u8], visit: &mut impl FnMut(&Vec<u32>)) {
        stab(&self.root, key, visit);
    }

    /// Calls `visit` with each range and its group.
    ///
    /// # Panics
    /// If the ranges or the priorities are out of order, or a node has a wrong furthest end.
    pub(super) fn audit(&self, visit: &mut impl FnMut(&Bytes, &Edge, &[u32])) {
        let mut before: Option<&Node> = None;
        audit(&self.root, &mut |node| {
            let is_in_order = before.is_none_or(|before| before.compare(&node.start, &node.end).is_gt());
            assert!(is_in_order, "the watched range from {:?} is out of order", node.start);
            visit(&node.start, &node.end, &node.group);
            before = Some(node);
        });
    }

    /// The next pseudo-random number (splitmix64).
    fn next_random(&mut self) -> u64 {
        self.random_state = self.random_state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.random_state;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }
}

fn find<'a>(link: &'a mut Link, start: &[u8], end: &Edge) -> Option<&'a mut Node> {
    let mut at = link.as_deref_mut();
    while let Some(node) = at {
        at = match node.compare(start, end) {
            Ordering::Less => node.left.as_deref_mut(),
            Ordering::Greater => node.right.as_deref_mut(),
            Ordering::Equal => return Some(node),
        };
    }
    None
}

fn insert(link: Link, new: Box<Node>) -> Box<Node> {
    let Some(mut node) = link else { return new };
    if new.priority > node.priority {
        let mut new = new;
        (new.left, new.right) = split(Some(node), &new.start, &new.end);
        new.update();
        return new;
    }
    let below = if node.compare(&new.start, &new.end).is_lt() { &mut node.left } else { &mut node.right };
    *below = Some(insert(below.take(), new));
    node.update();
    node
}

/// Splits a tree at a range that is not in it.
fn split(link: Link, start: &[u8], end: &Edge) -> (Link, Link) {
    let Some(mut node) = link else { return (None, None) };
    if node.compare(start, end).is_lt() {
        let (left, right) = split(node.left.take(), start, end);
        node.left = right;
        node.update();
        (left, Some(node))
    } else {
        let (left, right) = split(node.right.take(), start, end);
        node.right = left;
        node.update();
        (Some(node), right)
    }
}

fn remove(link: Link, start: &[u8], end: &Edge) -> Link {
    let mut node = link?;
    match node.compare(start, end) {
        Ordering::Less => node.left = remove(node.left.take(), start, end),
        Ordering::Greater => node.right = remove(node.right.take(), start, end),
        Ordering::Equal => return merge(node.left.take(), node.right.take()),
    }
    node.update();
    Some(node)
}

/// Merges two trees; all ranges of `left` must precede those of `right`.
fn merge(left: Link, right: Link) -> Link {
    match (left, right) {
        (None, one) | (one, None) => one,
        (Some(mut left), Some(mut right)) => {
            if left.priority > right.priority {
                left.right = merge(left.right.take(), Some(right));
                left.update();
                Some(left)
            } else {
                right.left = merge(Some(left), right.left.take());
                right.update();
                Some(right)
            }
        }
    }
}

fn stab(link: &Link, key: &[u8], visit: &mut impl FnMut(&Vec<u32>)) {
    let Some(node) = link.as_deref().filter(|node| node.max_end.is_after(key)) else { return };
    stab(&node.left, key, visit);
    if &node.start[..] <= key {
        if node.end.is_after(key) {
            visit(&node.group);
        }
        stab(&node.right, key, visit);
    }
}

/// Compares each node with its children, and visits the nodes in order.
fn audit<'a>(link: &'a Link, visit: &mut impl FnMut(&'a Node)) {
    let Some(node) = link.as_deref() else { return };
    let mut furthest = &node.end;
    for child in [&node.left, &node.right].into_iter().flatten() {
        assert!(child.priority <= node.priority, "the watched range from {:?} is too deep", child.start);
        furthest = furthest.max(&child.max_end);
    }
    let known = &node.max_end;
    assert!(known == furthest, "the ranges below {:?} end at {furthest:?}, not at {known:?}", node.start);
    audit(&node.left, visit);
    visit(node);
    audit(&node.right, visit);
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn edge(end: Option<u8>) -> Edge {
        end.map_or(Edge::End, |end| Edge::Key(Bytes::copy_from_slice(&[end])))
    }

    proptest! {
        /// Compares with a plain list.
        #[test]
        fn a_key_is_in_the_ranges_that_hold_it(
            steps in prop::collection::vec((0_u8..20, prop::option::of(0_u8..20), any::<bool>()), 0..200),
        ) {
            let mut tree = Intervals::default();
            let mut list: Vec<(u8, Option<u8>, u32)> = Vec::new();
            for (number, (start, end, add)) in (0_u32..).zip(steps) {
                let first = Bytes::copy_from_slice(&[start]);
                if add {
                    tree.group(&first, &edge(end)).push(number);
                    list.push((start, end, number));
                } else if list.iter().any(|(s, e, _)| (*s, *e) == (start, end)) {
                    tree.remove(&first, &edge(end));
                    list.retain(|(s, e, _)| (*s, *e) != (start, end));
                }
                tree.audit(&mut |_, _, _| {});
                for key in 0..21 {
                    let mut found: Vec<u32> = Vec::new();
                    tree.stab(&[key], &mut |group| found.extend(group));
                    found.sort_unstable();
                    let holds = |(s, e, _): &&(u8, Option<u8>, u32)| *s <= key && e.is_none_or(|e| key < e);
                    let want: Vec<u32> = list.iter().filter(holds).map(|(_, _, n)| *n).collect();
                    prop_assert_eq!(found, want);
                }
            }
        }
    }
}
