//! Starts, stops and connects the servers of a run, and cuts the links between them.
//!
//! A [`Cluster`] consists of processes of one [`System`] and a network of one [`Kind`]. [`netns`] gives every node its
//! own network namespace behind iptables. [`local`] runs plain processes on the loopback address, with a proxy in front
//! of every node. Both support partitions: `netns` uses the kernel's real TCP, while `local` needs no privileges.
//! [`compose`] runs containers of either system on a docker network.
//!
//! A cluster neither plans faults nor writes a history. The nemesis does that.
mod ability;
mod address;
mod admin;
mod clocks;
pub mod compose;
mod credentials;
mod error;
mod failpoint;
mod handle;
mod hosts;
mod links;
pub mod local;
mod memory;
pub mod nemesis;
pub mod netns;
mod netns_error;
mod network;
mod node_process;
mod place;
mod probe;
mod process;
mod resources;
mod shape;
mod spec;
mod status;
mod system;
mod tool;

pub use ability::{Ability, Lack};
pub use error::{ClusterError, Tool};
pub use failpoint::{Armed, Failpoint, Tampering};
pub use handle::Cluster;
pub use hosts::Hosts;
pub use links::{Block, Cuts, Disturbance, Disturbed, Hindrance, Link, Probe};
pub use memory::MemoryLimit;
pub use process::{Crash, Ended, ProcessState, is_panic};
pub use spec::{Kind, Node, NodeIndex, Spec, Tuning};
pub use status::MemberStatus;
pub use system::{SERVER_ARGV0, System, etcd_dir};
