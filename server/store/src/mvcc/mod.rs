//! The multi-version store: every write makes a new revision, and every revision since the last compaction
//! stays readable.
//!
//! Deterministic and single-threaded: no clock, no I/O, no randomness. The same requests in the same order give the
//! same responses, hashes and images on every member.
//!
//! - `history` stores the versions of one key, `version` a single one;
//! - `key_map` finds the history of a key;
//! - `log` stores, for every revision since the compaction, the keys it wrote, and cumulative sums from which hashes
//!   and sizes are calculated by a subtraction;
//! - `write` creates one revision, `txn` makes several writes at one revision, `range` reads, `range_stream` does so
//!   in chunks;
//! - `answer` bounds the memory of responses, `forecast` estimates it before a write is proposed;
//! - `compaction` changes the oldest readable revision at once, and frees memory later in small steps;
//! - `audit` compares the index, the counts and the sums with the versions;
//! - `image` and `restore` convert the store to bytes and back;
//! - `export` and `import` convert the store to its writes in order and back, for backups.
//!
//! Not in this module: permissions, limits on the size of requests, and leases (the caller tells a put whether its
//! lease exists, and the store reports which keys are attached to which lease).

mod answer;
mod audit;
mod checksum;
pub(crate) mod codec;
mod compaction;
mod compare;
mod digest;
mod effort;
mod events;
mod export;
mod forecast;
mod history;
mod image;
mod import;
mod key_map;
mod key_range;
mod log;
#[cfg(feature = "plant")]
mod plant;
mod range;
mod range_stream;
mod restore;
mod revision;
mod store;
mod txn;
mod version;
mod write;

#[cfg(test)]
pub(crate) mod tests;

/// A key. The map of all keys, the revision log and the leases share its memory.
pub type Key = std::sync::Arc<[u8]>;

pub use compaction::Scrub;
pub use digest::HashKv;
pub use events::Changes;
pub(crate) use export::Export;
pub use export::Record;
pub use forecast::Forecast;
pub(crate) use image::{Pinned, Totals};
pub(crate) use import::Import;
pub use range_stream::RangeCursor;
pub(crate) use restore::Builder;
pub use restore::Damage;
pub use revision::Revision;
pub use store::{Moved, Store, Written};
pub use txn::is_read_only;
pub use version::SHARED_VALUE_BYTES;
pub use write::LeaseExists;
