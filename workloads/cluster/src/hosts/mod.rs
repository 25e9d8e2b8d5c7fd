//! The kinds of hosts on this machine. Each implements [`Hosts`](crate::testbed::Hosts).

pub(crate) mod latency;
pub mod layout;
pub mod local;
pub mod netns;
pub mod preflight;
pub(crate) mod supervised;
