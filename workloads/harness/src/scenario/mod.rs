//! Scenarios: steps that wait for events of a cluster, and act at them. `docs/scenario-steps.md` has their language.
//!
//! ```text
//! each node serves a request -> the steps, from a file or from a test -> all faults end -> the rest of the phase
//! ```

mod check;
mod demand;
mod director;
mod faults;
mod fields;
mod live;
mod nodes;
mod outcome;
mod own_client;
mod parse;
mod play;
mod requests;
mod step;
mod waits;

pub use check::{Check, Vocabulary};
pub use fields::Mistake;
pub use outcome::Played;
pub(crate) use play::Stage;
pub use play::{Line, SOME_SKIPPED, Scenario, Source};
pub use step::Step;

/// Version of scenario files, and of the protocol of steps.
pub const VERSION: u64 = 1;
