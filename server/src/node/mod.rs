//! A running member: a [`Replica`](crate::replica::Replica) with its disk, network and clock.
//!
//! One thread runs the replica. In each turn it handles everything that has arrived since the last turn, sends the
//! messages that need not wait for the disk, makes the turn durable with one append and one flush, and sends the rest.
//! Requests that arrive during the flush form the next turn, and a leader may wait for more. A second thread applies
//! committed entries in order, a third writes images, a fourth passes changes to watchers, and a fifth checks the
//! leases. Requests wait in tokio tasks.
mod announce;
mod apply_loop;
pub(crate) mod corruption;
mod group_commit;
mod handle;
mod images;
mod lease_loop;
mod members;
mod options;
mod outside;
mod parts;
mod peers;
pub(crate) mod questions;
mod queue;
mod raft_loop;
mod running;
mod shared;
mod shared_leases;
pub(crate) mod startup;
pub mod stepped;
#[cfg(test)]
mod tests;
mod tuning;
mod waiters;

pub use handle::Node;
pub use images::{LoadError, load as load_image};
pub use options::Options;
pub use parts::StartError;
pub use running::Running;
pub use shared::REMOVED;
pub(crate) use tuning::Tuning;
