//! Reduces a failure to the parts that it needs. [`shrink`] is the entry.

mod draft;
mod exact;
mod exact_replay;
mod excerpt;
mod failing;
mod methods;
mod rate;
mod real_time;
pub mod replays;
mod scenario;
mod starts;
mod steps;

pub(crate) use excerpt::Excerpt;
pub use failing::scenario_name;
pub(crate) use methods::FromSearch;
pub use methods::{Effort, Shrunk, shrink};
pub use rate::repeat_flag;
pub(crate) use scenario::Reliability;
