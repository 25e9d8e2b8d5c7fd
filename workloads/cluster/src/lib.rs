//! Starts the servers of a run, and breaks and heals their processes, disks, clocks and links.
//!
//! A part of the program `assay`, and not meant to be used alone.
//!
//! A [`Testbed`](testbed::Testbed) is a store on hosts. [`netns`] gives every node its own network namespace behind
//! iptables, with the kernel's real TCP. [`local`] runs plain processes on loopback addresses, and needs no privileges.
//! `assay-remote` has the other hosts. [`faults`] is the nemesis, which knows neither the hosts nor the store.
//!
//! [`etcd`] lays out the hosts for a [`System`]: etcd or Assay's server.

pub mod backoff;
mod clock_bounds;
mod error;
pub mod etcd;
pub mod events;
pub mod faults;
pub mod hosts;
pub mod images;
mod lack;
mod links;
pub mod linux;
mod netns_error;
pub mod proxies;
mod spec;
pub mod starting;
mod system;
pub mod task;
pub mod testbed;
pub mod virtual_time;

pub use clock_bounds::ClockBounds;
pub use error::{ClusterError, Tool};
pub use evidence::crash::Crash;
pub use hosts::latency::Delays;
pub use hosts::layout::lay_out;
pub use hosts::{local, netns};
pub use lack::Lack;
pub(crate) use links::Cuts;
pub use links::{Block, Disturbance, Disturbed, Hindrance, Link, Probe};
pub use linux::memory::MemoryLimit;
pub use linux::process::{Ended, ProcessState};
pub use linux::relay;
pub use linux::user::find_user;
pub use spec::{Kind, Node, NodeIndex, Spec, Tuning};
pub use supervisor::Breakage;
pub use system::{SERVER_ARGV0, System, etcd_dir, version_in};
pub(crate) use testbed::{Armed, Failpoint, Tampering};
