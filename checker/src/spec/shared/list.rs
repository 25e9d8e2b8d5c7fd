//! A list of numbers whose copies share their memory.

use std::fmt;
use std::hash::{Hash, Hasher};

use super::{SharedMap, scrambled};

/// The base of the polynomial hash, and its inverse modulo 2^64.
const BASE: u64 = 0x9e37_79b9_7f4a_7c15;
const INVERSE: u64 = 0xf1de_83e1_9937_733d;
const _: () = assert!(BASE.wrapping_mul(INVERSE) == 1);

/// A list that grows at its end, shrinks at both ends, and is cheap to copy and to hash.
#[derive(Clone)]
pub struct SharedList {
    /// The elements at the positions from `start` on.
    elements: SharedMap<usize, i64>,
    start: usize,
    len: usize,
    /// The sum of each element's hash times [`BASE`] to the power of its index. It does not depend on `start`.
    digest: u64,
    /// [`BASE`] to the power of `len`.
    weight: u64,
}

impl SharedList {
    /// Returns the number of elements.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns whether there is no element.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the element at an index, from 0.
    pub fn get(&self, index: usize) -> Option<i64> {
        self.elements.get(&self.start.checked_add(index)?).copied()
    }

    /// Returns the elements from the first to the last.
    pub fn iter(&self) -> impl Iterator<Item = i64> {
        self.elements.iter().map(|(_, element)| *element)
    }

    pub(crate) fn push(&mut self, element: i64) {
        self.elements.insert(self.start + self.len, element);
        self.digest = self.digest.wrapping_add(scrambled(element).wrapping_mul(self.weight));
        self.weight = self.weight.wrapping_mul(BASE);
        self.len += 1;
    }

    pub(crate) fn pop_first(&mut self) -> Option<i64> {
        let element = self.elements.remove(&self.start)?;
        self.digest = self.digest.wrapping_sub(scrambled(element)).wrapping_mul(INVERSE);
        self.weight = self.weight.wrapping_mul(INVERSE);
        self.start += 1;
        self.len -= 1;
        Some(element)
    }

    pub(crate) fn pop_last(&mut self) -> Option<i64> {
        let element = self.elements.remove(&(self.start + self.len.checked_sub(1)?))?;
        self.weight = self.weight.wrapping_mul(INVERSE);
        self.digest = self.digest.wrapping_sub(scrambled(element).wrapping_mul(self.weight));
        self.len -= 1;
        Some(element)
    }
}

impl Default for SharedList {
    fn default() -> SharedList {
        SharedList { elements: SharedMap::default(), start: 0, len: 0, digest: 0, weight: 1 }
    }
}

impl PartialEq for SharedList {
    fn eq(&self, other: &SharedList) -> bool {
        if self.start == other.start {
            return self.elements == other.elements;
        }
        self.digest == other.digest && self.iter().eq(other.iter())
    }
}

impl Eq for SharedList {}

impl Hash for SharedList {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.digest.hash(hasher);
    }
}

impl fmt::Debug for SharedList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn equality_and_hash_depend_only_on_the_elements(changes in prop::collection::vec(-2..4_i64, 0..60)) {
            let mut list = SharedList::default();
            let mut model = VecDeque::new();
            for change in changes {
                match change {
                    -2 => prop_assert_eq!(list.pop_first(), model.pop_front()),
                    -1 => prop_assert_eq!(list.pop_last(), model.pop_back()),
                    element => {
                        list.push(element);
                        model.push_back(element);
                    }
                }
                let mut fresh = SharedList::default();
                model.iter().for_each(|element| fresh.push(*element));
                prop_assert_eq!((&list, scrambled(&list)), (&fresh, scrambled(&fresh)));
                prop_assert_eq!(list.get(1), model.get(1).copied());
                fresh.push(0);
                prop_assert_ne!(&list, &fresh);
            }
        }
    }
}
