//! The replicated state: the result of all commands in the log so far.
//!
//! `apply` cannot fail and uses neither a clock nor randomness, so members that have applied the same entries have the
//! same state. An image contains that state as bytes, written in chunks while entries are applied.

mod apply;
mod audit;
mod export;
mod image;
mod restore;

#[cfg(test)]
mod tests;

pub use apply::{AppliedEffects, Outcome, Response, RevisionEvents, StateMachine};
pub use export::Export;
pub(crate) use export::Parts;
pub use image::Image;
pub use restore::{Restore, RestoreError};
