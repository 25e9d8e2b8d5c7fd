//! Draws the operations of `register`, `append`, `txn`, `set` and `bank` for every store. Each driver turns them into its
//! own requests.

use super::shape::Draws;
use super::{KeyPool, Shape, Weights};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// Up to this many elements, half of the requests to a single set are reads. Then their share falls with the square of the
/// size, so that the history does not grow with it.
const OFTEN_READ_MAX: f64 = 2000.0;
/// Reads in a final transaction, unless the load has longer ones. A store that fails only far longer ones is not dead.
const FINAL_STEPS_MAX: usize = 10;

/// An operation on a register.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Act {
    Read {
        serializable: bool,
    },
    Write(u64),
    /// Only etcd's API gets a guess of the old value. The protocol's driver takes the last acknowledged one.
    Cas {
        old: Option<u64>,
        new: u64,
    },
}

/// A step of a transaction, or an operation on a set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    pub key: u64,
    /// `None` for a read.
    pub written: Option<u64>,
}

impl Step {
    pub fn read(key: u64) -> Step {
        Step { key, written: None }
    }
}

/// The generator of one workload. No value is written twice to a key, so a read tells which write it saw.
#[derive(Clone, Debug)]
pub struct Source {
    pub shape: Shape,
    /// The state of a key is its last value, if each key counts its own.
    pub keys: KeyPool<u64>,
    newest: u64,
}

impl Source {
    pub fn new(shape: Shape) -> Source {
        Source { keys: KeyPool::of(&shape), shape, newest: 0 }
    }

    /// A value that no key has had. Values start at 1.
    pub fn value(&mut self) -> u64 {
        self.newest += 1;
        self.newest
    }

    fn step(&mut self, rng: &mut ChaCha8Rng, writes: bool) -> Step {
        let (key, of_key) = self.keys.draw(rng, writes);
        let newest = if self.shape.draws == Draws::OfEtcd { of_key } else { &mut self.newest };
        *newest += u64::from(writes);
        Step { key, written: writes.then_some(*newest) }
    }

    /// Returns the key too.
    pub fn register(&mut self, rng: &mut ChaCha8Rng) -> (u64, Act) {
        let key = (self.shape.draws == Draws::OfProtocol).then(|| self.keys.pick(rng).0);
        let kind = self.shape.weights.draw(rng);
        let writes = matches!(kind, "write" | "cas");
        // Age of the value that a compare-and-swap expects.
        let age = (self.shape.draws == Draws::OfEtcd)
            .then(|| if rng.random_bool(0.7) { 0 } else { rng.random_range(1..4) });
        let step = match key {
            Some(key) => Step { key, written: writes.then(|| self.value()) },
            None => self.step(rng, writes),
        };
        let act = match step.written {
            None => Act::Read { serializable: kind == "serializable" },
            Some(new) if kind == "write" => Act::Write(new),
            Some(new) => {
                Act::Cas { old: age.and_then(|age| (new - 1).checked_sub(age)).filter(|old| *old > 0), new }
            }
        };
        (step.key, act)
    }

    pub fn transaction(&mut self, rng: &mut ChaCha8Rng) -> Vec<Step> {
        (0..rng.random_range(1..=self.shape.steps)).map(|_| self.any_step(rng)).collect()
    }

    pub fn any_step(&mut self, rng: &mut ChaCha8Rng) -> Step {
        let writes = self.shape.weights.draw(rng) != "r";
        self.step(rng, writes)
    }

    /// A transaction that fits one request of etcd's API, which rejects a second put of a key.
    pub fn transaction_without_rewrites(&mut self, rng: &mut ChaCha8Rng) -> Vec<Step> {
        let has_default_mix = matches!(self.shape.weights, Weights::Coin(..));
        let read_only = has_default_mix && rng.random_bool(0.3);
        let mut steps: Vec<Step> = Vec::new();
        for _ in 0..rng.random_range(1..=self.shape.steps) {
            let key = self.keys.pick(rng).0;
            let is_written = steps.iter().any(|step| step.key == key && step.written.is_some());
            let writes = !read_only && !is_written && self.shape.weights.draw(rng) != "r";
            steps.push(Step { key, written: writes.then(|| self.value()) });
        }
        steps
    }

    /// Transactions that together read every key that was used. Stores limit the size of a transaction.
    pub fn final_transactions(&self) -> Vec<Vec<Step>> {
        let steps: Vec<Step> = self.keys.all().map(Step::read).collect();
        let most = self.shape.keys.min(self.shape.steps.max(FINAL_STEPS_MAX));
        steps
            .chunks(if self.shape.draws == Draws::OfEtcd { self.shape.steps } else { most })
            .map(<[_]>::to_vec)
            .collect()
    }

    /// Whether to read a set that has no key, and so is never replaced.
    pub fn reads_single_set(&self, rng: &mut ChaCha8Rng) -> bool {
        let odds = (OFTEN_READ_MAX / (self.newest as f64).max(OFTEN_READ_MAX)).powi(2);
        rng.random_bool(odds / (1.0 + odds))
    }

    /// The source, the destination and the amount of a transfer; `None` for a read of all accounts, which count from 0.
    pub fn transfer(&self, rng: &mut ChaCha8Rng) -> Option<(usize, usize, i64)> {
        let accounts = self.shape.accounts();
        (self.shape.weights.draw(rng) == "transfer").then(|| {
            let from = rng.random_range(0..accounts);
            (from, (from + rng.random_range(1..accounts)) % accounts, rng.random_range(1..=self.shape.amount))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Purpose, rng};
    use std::collections::BTreeSet;

    #[test]
    fn final_transactions_stay_short_with_many_keys() {
        let shape = Shape::of_etcd(Weights::Table(vec![("w", 1)]));
        let source = Source::new(Shape { keys: 50, steps: 2, draws: Draws::OfProtocol, ..shape });
        assert_eq!(Vec::from_iter(source.final_transactions().iter().map(Vec::len)), [FINAL_STEPS_MAX; 5]);
    }

    #[test]
    fn transactions_follow_their_shape_and_repeat_no_value() {
        let rng = &mut rng(7, Purpose::Txn);
        for draw in [Source::transaction, Source::transaction_without_rewrites] {
            let shape = Shape::of_etcd(Weights::Table(vec![("w", 3), ("r", 1)]));
            let mut source = Source::new(Shape { keys: 20, steps: 9, ..shape });
            let all: Vec<_> = (0..1000).map(|_| draw(&mut source, rng)).collect();
            assert_eq!(BTreeSet::from_iter(all.iter().map(Vec::len)), (1..=9).collect());
            let writes: Vec<_> =
                all.iter().flatten().filter_map(|step| Some((step.key, step.written?))).collect();
            assert!(writes.len() > 3000 && BTreeSet::from_iter(&writes).len() == writes.len());
            let reads = source.final_transactions().concat();
            assert!(writes.iter().all(|(key, _)| reads.contains(&Step::read(*key))));
        }
    }
}
