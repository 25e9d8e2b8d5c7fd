//! Finds known bugs again.
//!
//! Each bug is found by an ordinary run with general workloads and faults. Only their selection uses knowledge of the
//! bug. As a control, the same run with the fixed version or the safe setting must be valid.

mod case;
mod findings;
mod installed;
mod row;
mod runs;

pub(crate) use case::Case;
pub(crate) use findings::{of_etcd, of_store};
pub(crate) use installed::{check_releases, install_commands};
pub(crate) use row::{Row, table, verdict};
pub(crate) use runs::Effort;
