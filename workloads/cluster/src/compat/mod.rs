//! Released names that no other code uses.
#![expect(deprecated, reason = "this module defines them")]

mod hosts;
#[deprecated = "use `faults`, which serves every store"]
pub mod nemesis;

pub use hosts::Hosts;
