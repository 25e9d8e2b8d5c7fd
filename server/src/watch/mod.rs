//! Distributes changes of the store to watchers.
//!
//! The thread that applies entries passes the changes of each revision to the [`Hub`] and continues: it never waits for
//! a watcher. The hub finds the watchers of a key (with a map for single keys and a tree for ranges), so the cost of an
//! event depends only on its own watchers, and puts the event into the [`Outbox`] of each watcher's stream. All of them
//! share one copy of the event, which is encoded once.
//!
//! An outbox is bounded. If it is full, the watcher is removed from the hub and informed of the revision it missed: its
//! stream continues with the store's history, as fast as the client reads, and joins the hub again once it has caught
//! up. The same happens if revisions reach the hub without their events, because a state image was installed, there
//! were no watchers, or the inbox was full. So no event is lost silently, and the memory for slow clients is bounded.
//! If the history that a watcher still needs is compacted, the watcher gets an error.
//!
//! - `block` holds a revision's changes, shared and encoded once;
//! - `outbox` is the queue of one stream;
//! - `registry` records the watches and their keys, using `intervals`;
//! - `hub` accepts events and lets watchers join and leave.
//!
//! Implemented elsewhere: the protocol of a stream (`api::watch`) and reading history (`mvcc`).

mod block;
mod hub;
mod intervals;
mod limits;
mod outbox;
mod registry;
#[cfg(test)]
mod tests;

pub use block::{Block, Shared};
pub use hub::{Hub, Slow};
pub use limits::Limits;
pub use outbox::{Item, Outbox};
pub use registry::{Filters, Interest, Ticket};
