//! Reads the report of one of etcd's robustness tests as a history of the workload `kv`.
//!
//! The report is a folder with a folder `client-N` for each client. Its `operations.json` has the client's requests with
//! their responses and times. The history's origin names what is left out.

mod leases;
mod read;
mod report;

pub(super) use read::{is_report, read};
