//! Commands that consist of many runs.

mod announce;
pub(crate) mod bench;
mod episode_run;
pub(crate) mod episodes;
pub(crate) mod events;
pub(crate) mod gallery;
#[cfg(feature = "plant")]
pub(crate) mod mutants;
pub(crate) mod runs;
pub(crate) mod search;
pub(crate) mod series;
pub(crate) mod shrink;
pub(crate) mod suites;
pub(crate) mod workers;
