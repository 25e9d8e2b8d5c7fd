//! Reduces a failure to the parts that it needs.

mod draft;
pub(crate) mod exact;
pub(crate) mod real_time;
pub(crate) mod run;
pub(crate) mod scenario;
pub(crate) mod simulation;
mod starts;
mod steps;
