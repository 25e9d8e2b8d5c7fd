//! The mechanisms of one machine from which hosts and faults are built: processes, disks, clocks and packets.

pub mod address;
pub mod clocks;
pub mod disk;
pub mod iptables;
pub(crate) mod memory;
pub mod place;
pub mod probe;
pub mod proc;
pub mod process;
pub mod relay;
pub(crate) mod shape;
pub(crate) mod subnet;
pub mod tool;
pub mod user;
