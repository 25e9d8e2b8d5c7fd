//! A segment tree, for the maximum of any range of values that change.

use std::ops::Range;

pub(super) struct Maxima<T> {
    /// The second half has the values. Each other node `n` has the greater of the nodes `2n` and `2n + 1`.
    nodes: Vec<Option<T>>,
}

impl<T: Copy + Ord> Maxima<T> {
    pub(super) fn new(values: impl ExactSizeIterator<Item = T>) -> Maxima<T> {
        let count = values.len();
        let mut nodes = vec![None; count];
        nodes.extend(values.map(Some));
        for node in (1..count).rev() {
            nodes[node] = nodes[2 * node].max(nodes[2 * node + 1]);
        }
        Maxima { nodes }
    }

    pub(super) fn set(&mut self, at: usize, value: Option<T>) {
        let mut node = self.leaf(at);
        self.nodes[node] = value;
        while node > 1 {
            node /= 2;
            self.nodes[node] = self.nodes[2 * node].max(self.nodes[2 * node + 1]);
        }
    }

    pub(super) fn of(&self, range: Range<usize>) -> Option<T> {
        let mut nodes = self.leaf(range.start)..self.leaf(range.end);
        let mut most = None;
        while !nodes.is_empty() {
            most = most.max(self.nodes[nodes.start]).max(self.nodes[nodes.end - 1]);
            // The parents of which both children lie in the range.
            nodes = nodes.start.div_ceil(2)..nodes.end / 2;
        }
        most
    }

    fn leaf(&self, at: usize) -> usize {
        self.nodes.len() / 2 + at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_range_has_the_maximum_of_its_values() {
        for count in 0..12 {
            let drawn = (0..count).map(|at| at * 7 % 11);
            let mut values: Vec<_> = drawn.clone().map(Some).collect();
            let mut maxima = Maxima::new(drawn);
            for at in 0..count {
                for start in 0..=count {
                    for end in start..=count {
                        assert_eq!(maxima.of(start..end), values[start..end].iter().copied().max().flatten());
                    }
                }
                values[at] = (at % 3 == 0).then_some(20 - at);
                maxima.set(at, values[at]);
            }
        }
    }
}
