//! Released names.

/// The web server of `assay serve`.
#[deprecated = "run `assay serve` through `cli::main`"]
pub mod store {
    pub use crate::viewer::{Served, serve};
}
