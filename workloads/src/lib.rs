//! The program `assay`: runs workloads against clusters under faults, and reports the verdict. Its interface for users
//! is the command line. A Rust program runs a [`request::Request`], or uses `assay-checker` or `assay-harness`.

mod campaigns;
mod catalogue;
pub mod cli;
mod compat;
mod failure;
mod judge;
mod machine_load;
mod output;
pub mod report;
pub mod request;
mod run;
mod share;
mod traces;
mod usage;
mod viewer;
mod words;

pub use checker::history::recorder;
pub use cluster;
#[expect(deprecated, reason = "a released name")]
pub use cluster::nemesis;
#[expect(deprecated, reason = "a released name")]
pub use compat::store;
pub use load;
pub use program;
pub use run::runner;
pub use sim;
pub use workload::{self, driver, generator, scenario};
