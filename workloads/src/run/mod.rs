//! One run: from its request to its results.

pub(crate) mod bench;
pub(crate) mod folder;
pub(crate) mod out;
pub(crate) mod runner;
pub(crate) mod setup;
pub(crate) mod trial;
pub(crate) mod virtual_time;
