//! Connects the load generator to the stores that benchmarks measure.

mod adapters;
mod running;
mod servers;

pub(crate) use adapters::{SharedRequests, adapters, testbed};
pub(crate) use running::{access, leader, log_in, remove_keys, write_budget};
pub(crate) use servers::{behind_adapters, endpoints, members, of_endpoint};
