//! Joins the changes that simultaneous faults make to the clocks of the nodes.

use crate::NodeIndex;

/// The values that one fault gives to the clock of its node, and to those of all other nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shift<T> {
    pub(crate) node: NodeIndex,
    pub(crate) own: T,
    pub(crate) others: T,
}

/// The shifts in force with the numbers of their faults, the oldest first. They never add up, so that simultaneous faults stay within
/// the bounds of a single one.
#[derive(Debug, Default)]
pub(super) struct Shifts<T>(Vec<(u64, Shift<T>)>);

impl<T: Copy + Default + PartialEq> Shifts<T> {
    pub(super) fn of(&self, node: NodeIndex) -> T {
        let mut shifts = self.0.iter().map(|(_, shift)| shift);
        match shifts.clone().rfind(|shift| shift.node == node) {
            Some(shift) => shift.own,
            None => shifts.next_back().map(|shift| shift.others).unwrap_or_default(),
        }
    }

    /// Replaces or removes the shift of a fault. Returns the nodes whose value has changed, with the new one.
    pub(super) fn set(&mut self, fault: u64, shift: Option<Shift<T>>, nodes: usize) -> Vec<(NodeIndex, T)> {
        let nodes = (0..nodes).map(NodeIndex);
        let before: Vec<T> = nodes.clone().map(|node| self.of(node)).collect();
        self.0.retain(|(number, _)| *number != fault);
        self.0.extend(shift.map(|shift| (fault, shift)));
        let after = nodes.map(|node| (node, self.of(node)));
        after.zip(before).filter(|((_, new), old)| new != old).map(|(changed, _)| changed).collect()
    }

    pub(super) fn faults(&self) -> Vec<u64> {
        self.0.iter().map(|(number, _)| *number).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn simultaneous_shifts_do_not_add_up() {
        let nodes = [0, 1, 2].map(NodeIndex);
        let mut shifts = Shifts::default();
        let mut after = |fault, shift: Option<(usize, i64)>| {
            shifts.set(
                fault,
                shift.map(|(at, own)| Shift { node: nodes[at], own, others: -own }),
                nodes.len(),
            );
            nodes.map(|node| shifts.of(node))
        };
        assert_eq!(after(1, Some((0, 250))), [250, -250, -250]);
        assert_eq!(after(2, Some((1, -250))), [250, -250, 250]);
        assert_eq!(after(1, None), [250, -250, 250]);
        assert_eq!(after(2, Some((1, 250))), [-250, 250, -250]);
        assert_eq!(after(2, None), [0, 0, 0]);
    }
}
