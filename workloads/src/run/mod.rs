//! One run: from its request to its results.

pub(crate) mod bench;
pub(crate) mod out;
pub(crate) mod replay;
pub mod runner;
pub(crate) mod setup;
pub(crate) mod trial;
pub(crate) mod virtual_time;
