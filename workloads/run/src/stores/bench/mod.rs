//! Connects the load generator to the stores that benchmarks measure.

mod adapters;
mod running;
mod servers;

pub use adapters::{SharedRequests, adapters};
pub use running::{access, leader, log_in, remove_keys, write_budget};
pub use servers::{behind_adapters, endpoints, members, of_endpoint};
