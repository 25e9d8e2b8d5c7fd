//! Reduces a failure to the faults, settings and steps that it needs. [`shrink`] is the entry.
//!
//! ```text
//! the part of the run around its witness, as steps -> milder faults and default settings -> fewer steps -> new seeds confirm them
//! ```

mod contrast;
mod course;
mod draft;
mod exact;
mod failing;
mod rate;
mod reduce;
mod starts;
mod steps;
mod trials;

pub(crate) use course::FromSearch;
pub use course::{Effort, Shrunk, shrink};
pub(crate) use draft::{Draft, label};
pub(crate) use failing::FailingRun;
pub use failing::scenario_name;
pub(crate) use rate::Reliability;
pub use rate::{count_replays, repeat_flag};
pub(crate) use starts::{around, whole};
