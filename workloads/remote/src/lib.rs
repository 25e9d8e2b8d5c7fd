//! Hosts that are not this machine's own processes: containers, SSH hosts and pods. Each kind implements
//! [`Hosts`](cluster::testbed::Hosts), so the faults of `assay-cluster` act on them.
//!
//! A part of the program `assay`, and not meant to be used alone.

mod agents;
pub mod compose;
mod etcd;
pub mod kubernetes;
mod leftovers;
#[cfg(test)]
#[path = "../../../tests/skip.rs"]
mod skip;

pub use agents::{
    Agent, Folder, Leftover, Login, Network, Order, Powers, RemoteError, Seat, Shell, Site, SshHosts,
    lay_out, serve, wait_for_agent,
};
pub use etcd::lay_out_etcd;
pub use leftovers::sweep_this_machine;
