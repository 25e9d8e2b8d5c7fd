//! The harness: runs workloads against clusters under faults, and reports the verdict.
pub mod cli;
pub mod report;
pub mod runner;
pub mod store;
mod words;

pub use checker::history::recorder;
#[expect(deprecated, reason = "a released name")]
pub use cluster::nemesis;
pub use workload::{driver, generator, scenario};
pub use {cluster, load, program, sim, workload};
