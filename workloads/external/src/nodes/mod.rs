//! Starts and stops the nodes of a store: programs, containers, or the servers of a system file with their adapters.

pub(crate) mod adapter;
pub(crate) mod backups;
pub(crate) mod containers;
pub(crate) mod crash_patterns;
mod driver;
pub(crate) mod exports;
pub(crate) mod placement;
pub(crate) mod programs;
pub(crate) mod scripted;
pub(crate) mod scripts;
