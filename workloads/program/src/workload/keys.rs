//! Keys that are used for a while and then replaced, so that no key gets a long history.

use super::Mix;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::ops::Range;

/// The keys in use.
#[derive(Debug)]
pub(super) struct Keys {
    active: Vec<(u64, u32)>,
    next: u64,
    uses_max: u32,
}

impl Keys {
    pub(super) fn new(mix: &Mix) -> Keys {
        let next = mix.keys() as u64;
        Keys { active: (0..next).map(|key| (key, 0)).collect(), next, uses_max: mix.uses_per_key() }
    }

    /// Draws a key.
    pub(super) fn pick(&mut self, rng: &mut ChaCha8Rng) -> u64 {
        let at = rng.random_range(0..self.active.len());
        if self.active[at].1 >= self.uses_max {
            self.active[at] = (self.fresh(), 0);
        }
        self.active[at].1 += 1;
        self.active[at].0
    }

    /// The keys in use, and those that they replaced.
    pub(super) fn all(&self) -> Range<u64> {
        0..self.next
    }

    /// Returns a key that was never used.
    pub(super) fn fresh(&mut self) -> u64 {
        self.next += 1;
        self.next - 1
    }

    /// Number of keys in use at a time.
    pub(super) fn width(&self) -> usize {
        self.active.len()
    }
}
