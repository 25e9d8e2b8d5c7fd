//! The pods of a StatefulSet that exists, as the nodes of a testbed.
//!
//! Agents run in ephemeral containers, so the pods' definition stays as it is. One in each pod sets its links and carries
//! the clients' connections. Another one shares the processes of the store's container, and ends with it.

mod ephemeral;
mod eviction;
mod follower;
mod healing;
mod hosts;
mod liveness;
mod pod;
mod preflight;
mod server;
mod stateful_set;
mod status;

pub(super) use healing::{heal, unhealed};
pub use stateful_set::{Choice, StatefulSet};
