//! Scenarios: steps that wait for events of a cluster, and act at them. `docs/scenario-steps.md` has their language.
//!
//! ```text
//! each node serves a request -> the steps, from a file or from a test -> all faults end -> the rest of the phase
//! ```

mod activities;
mod ahead;
mod branch;
mod build;
mod check;
mod code_reach;
pub(crate) mod command;
mod demand;
mod detached;
mod director;
mod faults;
mod fields;
mod final_reads;
mod headway;
mod images;
mod live;
mod nodes;
mod operations;
mod outcome;
mod own_client;
mod parse;
mod patience;
mod play;
mod print;
mod requests;
pub mod shrink;
mod step;
mod version;
mod waits;

pub use branch::{Branch, Branching};
pub use check::{Check, Vocabulary};
pub use fields::Mistake;
pub use headway::situations_so_far;
pub use images::IMAGES;
pub use nodes::Nodes;
pub use own_client::Promise;
pub(crate) use play::Stage;
pub use play::{Line, Scenario, Source};
pub use print::toml_text;
pub use step::{Activity, Await, Break, Images, Request, Step};
pub use version::{VERSION, check_version};
