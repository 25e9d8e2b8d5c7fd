//! A benchmark as data: the flags of `assay bench`, and the load that they describe.

mod args;
mod config;
mod effects;
mod protocol;
mod shared;
mod url;
mod workers;

pub(crate) use args::{BenchArgs, Suite};
pub(crate) use config::flag_of;
pub(crate) use protocol::{Subject, has_containers};
