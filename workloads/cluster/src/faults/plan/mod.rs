//! The three planners, which say when each fault comes, the file of a plan, and its results.

pub(super) mod file;
pub(super) mod rough;
pub(super) mod schedule;
pub(super) mod summary;
pub(super) mod turns;
