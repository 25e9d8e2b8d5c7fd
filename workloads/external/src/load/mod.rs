//! Sends the requests of a workload, from the first reads to the final ones, and records their answers.

pub(crate) mod completion;
mod converge;
mod deliveries;
pub(crate) mod drain;
pub(crate) mod first_reads;
pub(crate) mod generator;
mod late;
pub(crate) mod lookups;
mod old_keys;
pub(crate) mod requests;
mod shared;
pub(crate) mod support;
mod written_keys;
