//! The program `assay`: runs workloads against clusters under faults, and reports the verdict. Its interface for users
//! is the command line. A Rust program runs a [`request::Request`], or uses `assay-checker` or `assay-harness`.

mod bench;
mod catalogue;
pub mod cli;
mod compat;
mod failure;
mod gallery;
mod machine_load;
#[cfg(feature = "plant")]
mod mutants;
mod replay;
pub mod report;
pub mod request;
pub mod runner;
mod search;
mod series;
mod setup;
mod share;
mod shrink;
mod suites;
mod traces;
mod trial;
mod usage;
mod viewer;
mod virtual_time;
mod words;
mod workers;

pub use checker::history::recorder;
#[expect(deprecated, reason = "a released name")]
pub use cluster::nemesis;
#[expect(deprecated, reason = "a released name")]
pub use compat::store;
pub use workload::{driver, generator, scenario};
pub use {cluster, load, program, sim, workload};
