//! The mechanisms of one machine from which hosts and faults are built: processes, disks, clocks and packets.

pub(crate) mod address;
pub(crate) mod clocks;
pub(crate) mod disk;
pub(crate) mod iptables;
pub(crate) mod memory;
pub(crate) mod place;
pub(crate) mod probe;
pub(crate) mod process;
pub mod relay;
pub(crate) mod shape;
pub(crate) mod subnet;
pub(crate) mod tool;
pub(crate) mod user;
