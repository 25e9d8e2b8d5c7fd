//! Smaller and plainer versions of a list of steps, for a shrinker to try.
//!
//! The shrinker has only the broken store. So no version demands anything that a sound store may refuse, and none has more faults at a
//! time, or between two recoveries, than the original.

mod in_force;
mod load;
mod milder;
mod names;
mod simpler;
#[cfg(test)]
mod tests;

pub use in_force::{without, without_faults};
pub use load::with_requests;
pub use milder::{faults, with_milder_faults};
pub(super) use names::fields;
pub use names::{on_three_nodes, with_plain_names};
pub use simpler::{as_optional, simpler, with_long_sleeps, with_usual_deadlines, with_usual_waits};
