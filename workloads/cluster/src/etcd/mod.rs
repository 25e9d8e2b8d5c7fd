//! etcd and Assay's server as a [`Database`](crate::testbed::Database), and the cluster that runs them.

mod admin;
mod cluster;
mod credentials;
mod database;
mod layout;
mod selection;
mod status;

pub use cluster::Cluster;
pub use layout::{CLIENT_PORT, PEER_PORT, url, version_of};
pub use selection::{fault_names, lack, prepare};
pub(crate) use status::MemberStatus;
