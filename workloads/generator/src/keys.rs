//! Rotating keys: a few keys are in use at the same time, and each one retires after some uses.
//!
//! This keeps the history of each key short, and therefore cheap to check, however long the run is.

use super::shape::Draws;
use super::{Shape, Weights};
use rand::{Rng, RngExt};
use std::ops::Range;

/// Number of retired keys that count as the latest. A rollback or a lost end of a log takes their writes first.
const LATEST: u64 = 16;

/// The keys in use, each with a state `S`. A retired key is replaced by a new one with the next number.
#[derive(Clone, Debug)]
pub struct KeyPool<S> {
    active: Vec<Slot<S>>,
    next: u64,
    shape: Shape,
}

#[derive(Clone, Debug)]
struct Slot<S> {
    number: u64,
    uses: u64,
    state: S,
}

impl<S: Default> KeyPool<S> {
    /// Creates a pool of `active` keys, each of which retires after `uses_max` uses. The first keys retire at different
    /// times, so that they are not all replaced at once.
    ///
    /// # Panics
    /// If either is 0.
    pub fn new(active: usize, uses_max: u64) -> KeyPool<S> {
        assert!(active > 0 && uses_max > 0, "a pool of {active} keys with {uses_max} uses each");
        KeyPool::of(&Shape {
            keys: active,
            uses_per_key: uses_max,
            ..Shape::of_etcd(Weights::Table(Vec::new()))
        })
    }

    pub fn of(shape: &Shape) -> KeyPool<S> {
        let keys = shape.keys as u64;
        let stagger = if shape.draws == Draws::OfEtcd { shape.uses_per_key } else { 0 };
        let slot = |at| Slot { number: shape.first_key + at, uses: at * stagger / keys, state: S::default() };
        KeyPool { active: (0..keys).map(slot).collect(), next: shape.first_key + keys, shape: shape.clone() }
    }

    /// Picks a random key with equal probability, and counts the use. Returns its number and its state.
    pub fn pick(&mut self, rng: &mut impl Rng) -> (u64, &mut S) {
        self.draw(rng, true)
    }

    /// Picks a key for a write, or for a read.
    pub fn draw(&mut self, rng: &mut impl Rng, writes: bool) -> (u64, &mut S) {
        let Shape { keys, uses_per_key, writes_per_key, is_skewed, .. } = self.shape;
        let at = if is_skewed {
            keys - 1 - rng.random::<u64>().trailing_zeros() as usize % keys
        } else {
            rng.random_range(0..keys)
        };
        if writes || writes_per_key.is_none() {
            if self.active[at].uses >= writes_per_key.map_or(uses_per_key, u64::from) {
                self.active[at] = Slot { number: self.fresh(), uses: 0, state: S::default() };
            }
            self.active[at].uses += 1;
        }
        (self.active[at].number, &mut self.active[at].state)
    }

    /// Draws any key that was used, in half of the cases one of the latest; `None` while all are in use.
    pub fn any(&self, rng: &mut impl Rng) -> Option<u64> {
        let all = self.next - self.shape.first_key;
        let latest = all.min(self.shape.keys as u64 + LATEST);
        (all > self.shape.keys as u64).then(|| {
            self.next - if rng.random() { rng.random_range(1..=latest) } else { rng.random_range(1..=all) }
        })
    }

    /// The keys in use, and the retired ones. The end has not been written yet.
    pub fn all(&self) -> Range<u64> {
        self.shape.first_key..self.next
    }

    /// Returns a key that was never used.
    pub fn fresh(&mut self) -> u64 {
        self.next += 1;
        self.next - 1
    }

    /// Number of keys used so far. They are numbered from 0.
    pub fn used(&self) -> u64 {
        self.next
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Purpose, rng};
    use std::collections::BTreeMap;

    #[test]
    fn keys_retire_after_the_maximum_number_of_uses() {
        let mut rng = rng(3, Purpose::Register);
        let mut pool: KeyPool<u64> = KeyPool::new(4, 10);
        let mut uses: BTreeMap<u64, u64> = BTreeMap::new();
        for _ in 0..1000 {
            let (key, state) = pool.pick(&mut rng);
            let count = uses.entry(key).or_default();
            assert_eq!(*state, *count, "state of key {key}");
            *count += 1;
            *state += 1;
        }
        assert!(uses.values().all(|uses| *uses <= 10), "{uses:?}");
        assert_eq!(uses.keys().last().copied(), Some(pool.used() - 1));
        assert!(pool.used() > 90, "keys hardly rotate: {uses:?}");
    }
}
