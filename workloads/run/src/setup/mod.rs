//! Turns a [`Request`](crate::request::Request) into runs: it opens the store, and chooses workloads, faults and settings.

pub mod assumed;
mod baseline;
mod bounds;
mod branching;
mod clock_choice;
mod effects;
pub mod faults;
pub mod known_bugs;
pub mod promise;
mod remote;
mod repeat;
mod rights;
pub mod rounds;
pub mod scenario_draft;
pub mod scenario_file;
mod setting;
pub mod space;
mod steps;
pub mod store;
mod swarm;
mod unmet;
pub mod workloads;

pub use assumed::assume_promise;
pub use baseline::read_baseline;
pub use bounds::{check_bounds, resolve};
pub use clock_choice::choose_clock;
pub use effects::{Resolved, check_command, check_search};
pub use faults::{faults_of, named_faults_of};
pub use repeat::{command, pin_clock_start, with_pinned_defaults};
pub use rights::choose_rights_of_pods;
pub use setting::{Run, Setting};
pub use space::{space, width};
pub use steps::{end_with_steps, steps_of, suite_of};
pub use store::Draft;
pub use store::{Instead, StoreKind};
pub use unmet::unmet_in_search;
