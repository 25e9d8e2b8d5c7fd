//! Starts and stops the stores that benchmarks measure.

mod place;
mod running;
mod started;

pub(crate) use place::{Place, Target};
pub(crate) use running::{access, leader, log_in, remove_keys};
pub(crate) use started::Protocol;
