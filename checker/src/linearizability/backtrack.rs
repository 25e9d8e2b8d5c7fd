//! The moments that the search can return to when its frontier dies because configurations were dropped.
//!
//! Most dead ends have a cause that is near. So the search first goes back a little and continues with a wider frontier,
//! which becomes narrow again once the place is passed. Each further failure goes back eight times as far, with a frontier
//! eight times as wide, in the end to the last moment at which nothing had been dropped.

use super::frontier::Frontier;

/// Factor between two attempts, for the width and for the distance.
const WIDER: usize = 8;
/// Least number of returns between two saved moments.
const SPACING: u64 = 64;

#[derive(Clone, Debug)]
pub(super) struct Moment<Window> {
    pub(super) event: usize,
    /// Number of returns before it.
    pub(super) done: u64,
    pub(super) window: Window,
    pub(super) frontier: Frontier,
    /// Whether no configuration had been dropped before it.
    pub(super) is_complete: bool,
}

/// The saved moments, and the width of the frontier that follows from the failures so far.
pub(super) struct Backtrack<Window> {
    /// The first one has all configurations. Those after it lack some; their distances grow towards the past.
    moments: Vec<Moment<Window>>,
    narrow: usize,
    width: usize,
    /// The farthest return at which the frontier died.
    died_at: u64,
    failures: u32,
    /// The return at which the frontier becomes narrow again.
    narrow_from: u64,
}

impl<Window> Backtrack<Window> {
    pub(super) fn new(width: usize) -> Backtrack<Window> {
        Backtrack { moments: Vec::new(), narrow: width, width, died_at: 0, failures: 0, narrow_from: 0 }
    }

    /// The number of configurations to keep at return `done`.
    pub(super) fn width_at(&mut self, done: u64) -> usize {
        if done >= self.narrow_from {
            self.width = self.narrow;
        }
        self.width
    }

    pub(super) fn is_narrow(&self) -> bool {
        self.width == self.narrow && self.narrow != usize::MAX
    }

    /// Returns whether the moment before return `done` is worth saving, given that configurations are dropped there.
    pub(super) fn wants(&self, done: u64) -> bool {
        self.moments.last().is_none_or(|last| done >= last.done + SPACING)
    }

    pub(super) fn save(&mut self, moment: Moment<Window>) {
        let now = moment.done;
        self.moments.push(moment);
        for index in (1..self.moments.len().saturating_sub(1)).rev() {
            let before = self.moments[index - 1].done;
            let after = self.moments[index + 1].done;
            if after - before <= now - after {
                self.moments.remove(index);
            }
        }
    }

    /// Returns the moment from which to try again after the frontier died at return `done`; `None` if no configuration
    /// had been dropped, so that there is no order.
    pub(super) fn back_from(&mut self, done: u64) -> Option<Moment<Window>>
    where
        Window: Clone,
    {
        self.failures = if done > self.died_at { 1 } else { self.failures + 1 };
        self.died_at = self.died_at.max(done);
        let factor = WIDER.saturating_pow(self.failures);
        let distance = SPACING.saturating_mul((factor / WIDER) as u64);
        self.width = self.narrow.saturating_mul(factor);
        self.narrow_from = self.died_at.saturating_add(distance);
        let far_enough = self.moments.iter().rposition(|moment| moment.done.saturating_add(distance) <= done);
        match far_enough {
            Some(index @ 1..) => {
                self.moments.truncate(index + 1);
                self.moments.last().cloned()
            }
            // From here on the frontier is complete again, until something is dropped.
            Some(0) | None => {
                self.moments.truncate(1);
                self.moments.pop()
            }
        }
    }

    pub(super) fn frontiers(&mut self) -> impl Iterator<Item = &mut Frontier> {
        self.moments.iter_mut().map(|moment| &mut moment.frontier)
    }

    pub(super) fn len(&self) -> usize {
        self.moments.iter().map(|moment| moment.frontier.len()).sum()
    }
}
