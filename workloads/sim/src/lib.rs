//! Deterministic simulation of a cluster. This crate serves `assay sim`, and is not meant for use as a library.
//!
//! It runs the server's node, client port and API in one thread, on virtual time, a simulated network and a simulated
//! disk. All random choices come from one seed, so every run can be repeated exactly.
//!
//! ```text
//! clients (the workloads of `assay run`) ==HTTP/2==> server::node::stepped ==frames==> other members
//!                                                          |        ^
//!                                                       SimFiles   virtual time, faults
//! ```
//!
//! A run starts with a safety phase, in which everything may fail. In the liveness phase all faults end, and the
//! cluster must serve requests and converge within a bounded time. The checkers of `assay run` judge the client
//! histories, and [`model::raft_invariants`] checks the cluster after every step.
//!
//! Members join, become voters, and are removed, as the roster says.
mod absence;
#[cfg(test)]
mod api_coverage;
mod clients;
mod diagram;
mod disk;
mod faults;
#[cfg(test)]
mod field_coverage;
mod mailbox;
mod member;
mod pages;
mod plan;
mod port;
mod run;
mod service;
mod stall;
#[cfg(test)]
mod tests;
mod time;
mod world;

pub use faults::{Fault, FaultKind, Moment};
pub use plan::{Plan, WORKLOADS};
pub use run::{EVENTS_SHOWN, Failure, Outcome, run, run_showing};
