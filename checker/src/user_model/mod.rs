//! Judges a history with a user's model, by the protocol in `docs/models.md`. The caller does the IO.

mod check;
mod difference;
mod explain;
mod guess;
mod harm;
mod judge;
mod order;
mod session;
mod shown;
mod steps;

pub use check::{GENERATOR_FAILED, check};
pub use harm::{AFFECTED, MISSED_AT_END};
pub use session::{Channel, Failure, Session};

/// The `decided_by` of the checks by a model's `judge`, and by its `step`.
pub const METHODS: [&str; 2] = [judge::METHOD, order::METHOD];
