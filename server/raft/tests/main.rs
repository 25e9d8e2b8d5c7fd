//! The short tests of the crate, in one binary: golden scripts with one behaviour each, and refusals.

pub mod disk;
mod refusals;
mod script;
