//! The parts of a service level objective, and their verdicts.

mod judge;
mod sample;
mod syntax;
#[cfg(test)]
mod tests;

pub(super) use judge::{DONE_MIN, judge};
pub use judge::{Judged, Outcome};
pub(super) use syntax::{Bound, Objective, Period, parse};
