//! The program `assay`: runs workloads against clusters under faults, and reports the verdict. Its interface for users
//! is the command line; as a library, use `assay-checker` or `assay-harness`.

mod bench;
mod catalogue;
pub mod cli;
mod failure;
mod gallery;
#[cfg(feature = "plant")]
mod mutants;
pub mod report;
pub mod runner;
mod search;
mod series;
mod shrink;
pub mod store;
mod suites;
mod traces;
mod trial;
mod usage;
mod words;
mod workers;

pub use checker::history::recorder;
#[expect(deprecated, reason = "a released name")]
pub use cluster::nemesis;
pub use workload::{driver, generator, scenario};
pub use {cluster, load, program, sim, workload};
