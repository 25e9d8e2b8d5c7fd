//! Load on any store, through processes that speak Maelstrom's protocol: JSON messages, one per line, on a pair of pipes.
//!
//! The worker reads and writes the pipes itself, so no other thread lies between its clock and the adapter. A built-in
//! driver needs neither pipes nor JSON: the worker calls it directly.

mod adapters;
mod alarm;
mod calls;
mod direct;
mod inside;
mod limit;
mod lin_kv;
mod lines;
mod message;
mod nodes;
mod slot;
#[cfg(test)]
mod tests;

pub use adapters::Adapters;
pub use nodes::{ADAPTER_SUFFIX, Nodes, Pipes, Requests};
