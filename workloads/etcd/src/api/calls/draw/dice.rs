//! Random choices, and all that they depend on.

use super::super::knowledge::Knowledge;
use super::names::Names;
use crate::Scope;
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

pub(in crate::api::calls) struct Draw<'a> {
    pub rng: &'a mut ChaCha8Rng,
    pub names: &'a Names,
    pub scope: Scope,
    pub knowledge: &'a Knowledge,
}

impl Draw<'_> {
    pub(super) fn below(&mut self, end: usize) -> usize {
        self.rng.random_range(0..end)
    }

    pub(super) fn one_in(&mut self, cases: u32) -> bool {
        self.rng.random_ratio(1, cases)
    }

    pub(super) fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }
}
