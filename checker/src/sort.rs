//! A stable sort whose code all callers share.
//!
//! The standard library compiles some 8 KB of sorting for each type and closure. This sort calls through a trait object
//! instead, and needs a word for each element. The inner loops of the fastest checks keep the standard one.

use std::cmp::Ordering;

/// Up to this length an insertion sort saves the allocation.
const INSERTION_MAX: usize = 12;

/// The stable sorts of a slice.
pub trait SharedSort<T> {
    /// As [`slice::sort_by`].
    fn shared_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// As [`slice::sort_by_key`].
    fn shared_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.shared_sort_by(|one, other| key(one).cmp(&key(other)));
    }

    /// As [`slice::sort`].
    fn shared_sort(&mut self)
    where
        T: Ord,
    {
        self.shared_sort_by(T::cmp);
    }
}

impl<T> SharedSort<T> for [T] {
    fn shared_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering) {
        sort(self.len(), &mut (self, compare));
    }
}

trait Sortable {
    fn compare(&mut self, one: usize, other: usize) -> Ordering;
    fn swap(&mut self, one: usize, other: usize);
}

impl<T, F: FnMut(&T, &T) -> Ordering> Sortable for (&mut [T], F) {
    fn compare(&mut self, one: usize, other: usize) -> Ordering {
        self.1(&self.0[one], &self.0[other])
    }

    fn swap(&mut self, one: usize, other: usize) {
        self.0.swap(one, other);
    }
}

#[inline(never)]
fn sort(length: usize, elements: &mut dyn Sortable) {
    if length <= INSERTION_MAX {
        for mut at in 1..length {
            while at > 0 && elements.compare(at - 1, at).is_gt() {
                elements.swap(at - 1, at);
                at -= 1;
            }
        }
        return;
    }
    let mut sources: Vec<usize> = (0..length).collect();
    sources.sort_by(|one, other| elements.compare(*one, *other));
    // Follows each cycle of the permutation. A finished place is its own source.
    for start in 0..length {
        let mut at = start;
        loop {
            let source = std::mem::replace(&mut sources[at], at);
            if source == start {
                break;
            }
            elements.swap(at, source);
            at = source;
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn agrees_with_the_standard_stable_sort() {
        for seed in 0..200 {
            let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
            let mut expected: Vec<(u8, u64)> = (0..seed).map(|at| (rng.random_range(0..9), at)).collect();
            let mut sorted = expected.clone();
            expected.sort_by_key(|(key, _)| *key);
            sorted.shared_sort_by_key(|(key, _)| *key);
            assert_eq!(sorted, expected, "seed {seed}");
        }
    }
}
