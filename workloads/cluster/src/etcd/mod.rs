//! The hosts and the faults of a cluster of etcd or of Assay's server. `assay-etcd-cluster` speaks their API.

mod layout;
mod selection;

pub use layout::{CLIENT_PORT, PEER_PORT, lay_out, listen_urls, url, version_of};
pub use selection::{fault_names, lack, prepare};
