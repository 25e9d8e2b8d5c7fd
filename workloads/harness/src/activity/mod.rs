//! Activities, which do something legal with a store, and the comparisons of its `state`, which judge them without a model.
//!
//! ```text
//! control of `state` -> activities, from steps or beside the load -> same state after a restart? -> same state on all nodes?
//! ```

mod compare;
mod lines;
mod performer;
mod restart;
mod runner;
#[cfg(test)]
mod tests;

pub(crate) use compare::StateUse;
pub use performer::{Failure, Offer, Performer};
pub(crate) use restart::Progress;
pub use restart::is_restart;
pub use runner::{Activities, SEED_MAX};
pub(crate) use runner::{Recovery, Runner, Surroundings};
