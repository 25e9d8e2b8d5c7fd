//! Reduces a failure to the parts that it needs. [`shrink`] is the entry for runs, and [`simulation`] that for simulated clusters.

mod draft;
mod exact;
mod exact_replay;
mod failing;
mod methods;
mod real_time;
pub(crate) mod replays;
mod scenario;
pub(crate) mod simulation;
mod starts;
mod steps;

pub(crate) use methods::{Effort, FromSearch, Shrunk, shrink};
pub(crate) use scenario::Reliability;
