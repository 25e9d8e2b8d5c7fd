//! The parts of a service level objective, and their verdicts.

mod counts;
mod decision;
mod implied;
mod judge;
mod lookout;
mod overload;
mod periods;
mod response_time;
mod sample;
#[cfg(test)]
mod simulated;
mod stalls;
mod syntax;
#[cfg(test)]
mod tests;
mod windows;

pub use decision::{Measurement, Outcome};
pub use judge::Judged;
pub(super) use judge::judge_files;
pub(super) use lookout::{Extent, Lookout};
pub(super) use periods::patience_s;
pub(super) use response_time::operations_needed;
pub(super) use syntax::{Bound, Objective, Period, parse};
