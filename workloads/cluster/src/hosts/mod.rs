//! The kinds of hosts on which nodes run. Each implements [`Hosts`](crate::testbed::Hosts).

pub mod compose;
pub mod kubernetes;
pub(crate) mod latency;
pub(crate) mod layout;
pub(crate) mod leftovers;
pub mod local;
pub mod netns;
pub(crate) mod preflight;
pub mod remote;
pub(crate) mod supervised;
