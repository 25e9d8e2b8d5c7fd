//! Keys that are used for a while and then replaced, so that no key gets a long history.

use super::Mix;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::ops::Range;

/// Number of replaced keys that count as the latest. A rollback or a lost end of a log takes their writes first.
const LATEST: u64 = 16;

/// The keys in use.
#[derive(Debug)]
pub(super) struct Keys {
    active: Vec<(u64, u32)>,
    first: u64,
    next: u64,
    uses_max: u32,
    counts_reads: bool,
    is_skewed: bool,
}

impl Keys {
    pub(super) fn new(mix: &Mix) -> Keys {
        let (first, next) = (mix.first_key, mix.first_key + mix.keys() as u64);
        Keys {
            active: (first..next).map(|key| (key, 0)).collect(),
            first,
            next,
            uses_max: mix.writes_per_key.unwrap_or(mix.uses_per_key()),
            counts_reads: mix.writes_per_key.is_none(),
            is_skewed: mix.is_skewed,
        }
    }

    /// Keys that are replaced only after a number of writes, if one is set.
    pub(super) fn lasting(mix: &Mix) -> Keys {
        Keys { uses_max: mix.writes_per_key.unwrap_or(u32::MAX), counts_reads: false, ..Keys::new(mix) }
    }

    /// Draws a key for a write, or for a read.
    pub(super) fn pick(&mut self, rng: &mut ChaCha8Rng, writes: bool) -> u64 {
        let last = self.active.len() - 1;
        let at = match self.is_skewed {
            true => last - rng.random::<u64>().trailing_zeros() as usize % self.active.len(),
            false => rng.random_range(0..self.active.len()),
        };
        if writes || self.counts_reads {
            if self.active[at].1 >= self.uses_max {
                self.active[at] = (self.fresh(), 0);
            }
            self.active[at].1 += 1;
        }
        self.active[at].0
    }

    /// Draws any key that was used, in half of the cases one of the latest; `None` while all are in use.
    pub(super) fn any(&self, rng: &mut ChaCha8Rng) -> Option<u64> {
        let (all, width) = (self.next - self.first, self.width() as u64);
        let latest = all.min(width + LATEST);
        (all > width).then(|| {
            self.next - if rng.random() { rng.random_range(1..=latest) } else { rng.random_range(1..=all) }
        })
    }

    /// The key that replaces the next one. It has not been written yet.
    pub(super) fn upcoming(&self) -> u64 {
        self.next
    }

    /// The keys in use, and those that they replaced.
    pub(super) fn all(&self) -> Range<u64> {
        self.first..self.next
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
