//! Helpers of the programs `integration` and `long_runs`. Both declare it as public, since neither uses every item.

pub mod folder;
pub mod program;
#[path = "../../../tests/python.rs"]
pub mod python;
pub mod verdict;
