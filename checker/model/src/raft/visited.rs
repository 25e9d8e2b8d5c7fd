//! The hashes of all visited states, each with the hash of its predecessor.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::thread;

/// The hash of a state (0 if the slot is empty) and of its predecessor. The alignment keeps each slot within one cache
/// line, so that a lookup costs at most one cache miss.
#[derive(Default)]
#[repr(align(16))]
struct Slot {
    hash: AtomicU64,
    parent: AtomicU64,
}

/// A concurrent hash table of states. It uses 16 bytes per slot and is at most five eighths full.
///
/// The position of a hash follows from its highest bits, so the hashes are nearly sorted, and growing reads and writes
/// the memory sequentially. The table is divided into shards, so that only the shards being grown exist twice at a
/// time.
///
/// States are distinguished by 64 bits. Among a hundred million states, the probability that two share a hash is 1 in
/// 3700; one of these would not be visited.
pub(super) struct Visited {
    shards: Vec<Box<[Slot]>>,
    /// Number of high bits of a hash that select its slot.
    bits: u32,
    count: AtomicUsize,
}

/// Number of high bits of a hash that select its shard.
const SHARD_BITS: u32 = 6;

fn shard(bits: u32) -> Box<[Slot]> {
    std::iter::repeat_with(Slot::default).take(1 << (bits - SHARD_BITS)).collect()
}

/// Returns the first slot to look for a hash in its shard.
fn home(bits: u32, hash: u64) -> usize {
    (hash << SHARD_BITS >> (64 - (bits - SHARD_BITS))) as usize
}

/// Inserts a hash into its shard. Returns whether it is new.
fn insert(shard: &[Slot], home: usize, hash: u64, parent: u64) -> bool {
    let mask = shard.len() - 1;
    let mut at = home;
    loop {
        let slot = &shard[at];
        let mut found = slot.hash.load(Relaxed);
        if found == 0 {
            match slot.hash.compare_exchange(0, hash, Relaxed, Relaxed) {
                Ok(_) => {
                    slot.parent.store(parent, Relaxed);
                    return true;
                }
                Err(other) => found = other,
            }
        }
        if found == hash {
            return false;
        }
        at = (at + 1) & mask;
    }
}

impl Visited {
    pub(super) fn new(states: usize) -> Visited {
        let bits = (states.max(1 << 16) * 8 / 5).next_power_of_two().ilog2();
        let shards = std::iter::repeat_with(|| shard(bits)).take(1 << SHARD_BITS).collect();
        Visited { shards, bits, count: AtomicUsize::new(0) }
    }

    pub(super) fn len(&self) -> usize {
        self.count.load(Relaxed)
    }

    /// Returns whether the table should grow before the next block of states.
    pub(super) fn is_crowded(&self) -> bool {
        self.len() * 8 > 5 << self.bits
    }

    pub(super) fn grow(&mut self, threads: usize) {
        self.bits += 1;
        let bits = self.bits;
        thread::scope(|scope| {
            for part in self.shards.chunks_mut((1 << SHARD_BITS) / threads.clamp(1, 1 << SHARD_BITS)) {
                scope.spawn(move || {
                    for old in part {
                        let larger = shard(bits);
                        for slot in &**old {
                            let hash = slot.hash.load(Relaxed);
                            if hash != 0 {
                                insert(&larger, home(bits, hash), hash, slot.parent.load(Relaxed));
                            }
                        }
                        *old = larger;
                    }
                });
            }
        });
    }

    fn place(&self, hash: u64) -> (&[Slot], usize) {
        (&self.shards[(hash >> (64 - SHARD_BITS)) as usize], home(self.bits, hash))
    }

    /// Reads the slots of many hashes, so that the memory accesses overlap. The return value has no meaning, but must
    /// be used, or the compiler removes the reads.
    pub(super) fn touch(&self, hashes: impl Iterator<Item = u64>) -> u64 {
        hashes.fold(0, |sum, hash| {
            let (shard, home) = self.place(hash);
            sum | shard[home].hash.load(Relaxed)
        })
    }

    /// Inserts a state. Returns whether it is new.
    pub(super) fn insert(&self, hash: u64, parent: u64) -> bool {
        let (shard, home) = self.place(hash);
        let new = insert(shard, home, hash, parent);
        if new {
            self.count.fetch_add(1, Relaxed);
        }
        new
    }

    /// Returns the hash of a state's predecessor; 0 for the initial state.
    pub(super) fn parent(&self, hash: u64) -> u64 {
        let (shard, home) = self.place(hash);
        let mut at = home;
        while shard[at].hash.load(Relaxed) != hash {
            at = (at + 1) & (shard.len() - 1);
        }
        shard[at].parent.load(Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growing_table_keeps_all_states() {
        let mut visited = Visited::new(0);
        let hashes = (1..200_000_u64).map(|n| n.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        for (hash, parent) in hashes.clone().zip(0..) {
            assert!(visited.insert(hash, parent));
            if visited.is_crowded() {
                visited.grow(3);
            }
        }
        assert_eq!(visited.len(), 199_999);
        for (hash, parent) in hashes.zip(0..) {
            assert_eq!((visited.insert(hash, 7), visited.parent(hash)), (false, parent));
        }
    }
}
