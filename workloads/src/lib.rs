//! The program `assay`: runs workloads against clusters under faults, and reports the verdict. Its interface for users
//! is the command line. A Rust program runs a [`request::Request`], or uses `assay-checker` or `assay-harness`.

mod bench;
pub mod cli;
mod gallery;
#[cfg(feature = "plant")]
mod mutants;
mod series;
mod share;
mod shrink_simulation;
mod traces;
mod usage;
mod viewer;
mod workers;

pub use run::request;

/// The result of a [`request::Request`].
pub mod report {
    pub use judge::{Conclusion, Results};
}
