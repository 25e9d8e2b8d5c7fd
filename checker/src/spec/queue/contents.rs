//! The elements that a queue, a stack or a bag holds.

use super::Discipline;
use crate::spec::shared::{SharedList, SharedMap};

/// The state of a queue, a stack or a bag.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Contents {
    /// The elements of a queue or a stack, oldest first.
    ordered: SharedList,
    /// How often a bag holds each element.
    counts: SharedMap<i64, usize>,
    len: usize,
}

impl Contents {
    /// Returns the elements, oldest first; for a bag in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = i64> {
        let unordered = self.counts.iter().flat_map(|(element, count)| std::iter::repeat_n(*element, *count));
        self.ordered.iter().chain(unordered)
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn put(&mut self, discipline: Discipline, element: i64) {
        match discipline {
            Discipline::Fifo | Discipline::Lifo => self.ordered.push(element),
            Discipline::Any => {
                self.counts.insert(element, self.counts.get(&element).map_or(1, |count| count + 1))
            }
        }
        self.len += 1;
    }

    /// Takes the element that is next in a queue or a stack. A bag has no such element.
    pub(super) fn take_next(&mut self, discipline: Discipline) -> Option<i64> {
        let element = match discipline {
            Discipline::Fifo => self.ordered.pop_first()?,
            Discipline::Lifo => self.ordered.pop_last()?,
            Discipline::Any => return None,
        };
        self.len -= 1;
        Some(element)
    }

    /// Takes an element, and at most `in_the_way_max` others that come before it. Returns the number of those others.
    pub(super) fn take(
        &mut self,
        discipline: Discipline,
        element: i64,
        in_the_way_max: usize,
    ) -> Option<usize> {
        if discipline == Discipline::Any {
            let count = self.counts.remove(&element)?;
            if count > 1 {
                self.counts.insert(element, count - 1);
            }
            self.len -= 1;
            return Some(0);
        }
        let next = std::iter::from_fn(|| self.take_next(discipline));
        next.take(in_the_way_max.saturating_add(1)).position(|taken| taken == element)
    }
}
