//! The program `assay`: runs workloads against clusters under faults, and reports the verdict. Its interface for users
//! is the command line. A Rust program runs a [`request::Request`], or uses `assay-checker` or `assay-harness`.

mod campaigns;
mod catalogue;
pub mod cli;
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

use checker::history::recorder;
use workload::{self, driver, scenario};
use {cluster, generator, load, sim};
