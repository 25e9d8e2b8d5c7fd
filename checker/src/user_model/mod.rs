//! Judges a history with a user's model, by the protocol in `docs/models.md`. The caller does the IO.

mod check;
mod difference;
mod explain;
mod guess;
mod judge;
mod order;
mod session;
mod shown;
mod steps;

pub use check::{GENERATOR_FAILED, check};
pub use judge::ACCUSED;
pub use session::{Channel, Failure, Session};
