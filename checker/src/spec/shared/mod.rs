//! Collections for the states of specs. A search keeps thousands of states, and each differs from the one before in a few entries. So
//! copies share their memory: a copy and its hash take constant time, and a change takes logarithmic time.

mod list;
mod map;

pub use list::SharedList;
pub use map::SharedMap;

use std::hash::{BuildHasher, Hash};

use rustc_hash::FxBuildHasher;

/// A hash that looks random also for consecutive numbers. The last steps are those of SplitMix64.
fn scrambled(value: impl Hash) -> u64 {
    let hash = FxBuildHasher.hash_one(value).wrapping_add(0x9e37_79b9_7f4a_7c15);
    let hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ (hash >> 31)
}
