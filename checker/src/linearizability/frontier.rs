//! Sets of configurations. A configuration tells which open operations have been linearized, and the resulting state.
//!
//! A configuration is a row of words: one bit for each open write that is linearized, one for each open read that is
//! linearized, and one for each indeterminate operation that was used. Closed operations need no bit, so the length of
//! a row depends on the number of concurrently open operations and not on the length of the history.

use std::hash::{Hash, Hasher};

use rustc_hash::{FxHashMap, FxHasher};

use super::table::StateId;

/// Number of words in a row for each kind of bit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Layout {
    pub(super) writes: usize,
    pub(super) reads: usize,
    pub(super) infos: usize,
}

impl Layout {
    pub(super) fn for_bits(writes: usize, reads: usize, infos: usize) -> Layout {
        Layout { writes: writes.div_ceil(64), reads: reads.div_ceil(64), infos: infos.div_ceil(64) }
    }

    pub(super) fn stride(self) -> usize {
        self.writes + self.reads + self.infos
    }

    pub(super) fn write_bit(self, slot: usize) -> Bit {
        Bit::new(0, slot)
    }

    pub(super) fn read_bit(self, slot: usize) -> Bit {
        Bit::new(self.writes, slot)
    }

    pub(super) fn info_bit(self, slot: usize) -> Bit {
        Bit::new(self.writes + self.reads, slot)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Bit {
    word: usize,
    mask: u64,
}

impl Bit {
    fn new(first_word: usize, slot: usize) -> Bit {
        Bit { word: first_word + slot / 64, mask: 1 << (slot % 64) }
    }

    pub(super) fn is_set(self, row: &[u64]) -> bool {
        row[self.word] & self.mask != 0
    }

    pub(super) fn set(self, row: &mut [u64]) {
        row[self.word] |= self.mask;
    }

    pub(super) fn clear(self, row: &mut [u64]) {
        row[self.word] &= !self.mask;
    }
}

/// A set of configurations, without those that another configuration makes redundant.
#[derive(Clone, Debug)]
pub(super) struct Frontier {
    layout: Layout,
    rows: Vec<u64>,
    states: Vec<StateId>,
    alive: Vec<bool>,
    /// For each row, the next row with the same hash.
    next: Vec<u32>,
    heads: FxHashMap<u64, u32>,
}

const NONE: u32 = u32::MAX;

impl Frontier {
    pub(super) fn new(layout: Layout) -> Frontier {
        Frontier {
            layout,
            rows: Vec::new(),
            states: Vec::new(),
            alive: Vec::new(),
            next: Vec::new(),
            heads: FxHashMap::default(),
        }
    }

    pub(super) fn clear(&mut self) {
        self.rows.clear();
        self.states.clear();
        self.alive.clear();
        self.next.clear();
        self.heads.clear();
    }

    /// Returns the number of rows, including rows that are no longer alive.
    pub(super) fn len(&self) -> usize {
        self.states.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.states.is_empty()
    }

    pub(super) fn is_alive(&self, index: usize) -> bool {
        self.alive[index]
    }

    pub(super) fn row(&self, index: usize) -> &[u64] {
        let stride = self.layout.stride();
        &self.rows[index * stride..(index + 1) * stride]
    }

    pub(super) fn state(&self, index: usize) -> StateId {
        self.states[index]
    }

    /// Gives access to the state numbers for renumbering. Call [`Frontier::rehash`] afterwards.
    pub(super) fn states_mut(&mut self) -> &mut [StateId] {
        &mut self.states
    }

    /// Rebuilds the hashes after states were renumbered.
    pub(super) fn rehash(&mut self) {
        self.heads.clear();
        for index in 0..self.len() {
            let hash = self.hash(self.row(index), self.states[index]);
            self.next[index] = self.heads.insert(hash, index as u32).unwrap_or(NONE);
        }
    }

    /// Adds a configuration unless an existing one makes it redundant. That is one with the same state and the same
    /// writes linearized, at least the same reads linearized, and no further indeterminate operation used. Every
    /// continuation of the redundant configuration is then also possible from the existing one.
    pub(super) fn insert(&mut self, row: &[u64], state: StateId) -> bool {
        let hash = self.hash(row, state);
        let head = self.heads.get(&hash).copied().unwrap_or(NONE);
        let mut at = head;
        while at != NONE {
            let index = at as usize;
            at = self.next[index];
            if !self.alive[index] || self.states[index] != state {
                continue;
            }
            if covers(self.layout, self.row(index), row) {
                return false;
            }
            if covers(self.layout, row, self.row(index)) {
                self.alive[index] = false;
            }
        }
        let index = u32::try_from(self.states.len()).expect("the budget is below 2^32 states");
        self.rows.extend_from_slice(row);
        self.states.push(state);
        self.alive.push(true);
        self.next.push(head);
        self.heads.insert(hash, index);
        true
    }

    fn hash(&self, row: &[u64], state: StateId) -> u64 {
        let mut hasher = FxHasher::default();
        (state, &row[..self.layout.writes]).hash(&mut hasher);
        hasher.finish()
    }
}

/// Returns whether `a` makes `b` redundant, given equal states.
fn covers(layout: Layout, a: &[u64], b: &[u64]) -> bool {
    let (reads, infos) = (layout.writes, layout.writes + layout.reads);
    a[..reads] == b[..reads]
        && a[reads..infos].iter().zip(&b[reads..infos]).all(|(a, b)| b & !a == 0)
        && a[infos..].iter().zip(&b[infos..]).all(|(a, b)| a & !b == 0)
}
