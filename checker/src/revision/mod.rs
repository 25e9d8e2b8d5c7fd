//! Checks histories whose responses carry the store's revision: the revisions define the order.
//!
//! A write whose response reports revision r is the only operation that can have created r. A read whose response
//! reports r took effect after r was created and before r + 1. So only one order has to be checked, in O(n log n): it
//! must agree with real time ([`backwards`]), and every response must equal that of a store that applies the operations
//! in this order ([`replay()`]). Only operations with unknown outcome leave a choice: one of them created each revision
//! that no response reports. Later responses decide which one; if several fit, the replay tries them in turn.
//!
//! Limits: compactions do not take part in the replay, and their places are checked afterwards ([`compactions`]). An
//! operation with unknown outcome is rejected as reading compacted data only if the compaction had returned before it
//! was invoked.
mod alternatives;
mod candidates;
mod compaction;
mod conflicts;
mod cost;
mod cursor;
mod deadlines;
mod differences;
mod evidence;
mod free_places;
mod implied_writes;
mod keys;
mod order;
mod plan;
mod queues;
mod replay;
mod snapshots;
mod step;

pub(crate) use compaction::MisplacedCompaction;
pub use compaction::compactions;
pub use evidence::seen;
pub(crate) use evidence::{ObservedWrite, may_put};
pub(crate) use keys::mentioned;
pub(crate) use order::OrderViolation;
pub use order::{DuplicateRevision, Stamp, backwards, sessions, twice};
pub(crate) use replay::Contradiction;
pub use replay::{InitialStore, Outcome, Replay, replay};
pub use step::{Step, from_kv, from_register};
pub(crate) use step::{kv_requests, register_requests};
