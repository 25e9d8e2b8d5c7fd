//! etcd and Assay's server as a [`Database`](cluster::testbed::Database), and the cluster that runs them. It asks the members over gRPC.
//!
//! A part of the program `assay`, and not meant to be used alone.

mod admin;
mod credentials;
mod database;
mod running;
mod status;

pub use running::Cluster;
