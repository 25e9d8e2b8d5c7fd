//! The stores of users: programs that speak Maelstrom's protocol, and servers behind adapters that do.

pub mod guest;
mod kind;
pub(crate) mod prepared;
pub(crate) mod statefulset;
pub mod workloads;

pub(crate) use prepared::ProtocolStore;
pub use workloads::protocol_workloads;
