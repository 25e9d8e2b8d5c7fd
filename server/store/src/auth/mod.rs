//! Users, roles and permissions, a part of the replicated state.
//!
//! This module hashes no passwords, creates no tokens and reads no clock, because that would not be deterministic. The
//! API does it, before a change is proposed. The rules are those of etcd 3.5.30.

mod check;
mod range;
mod store;

pub use check::{Needs, Principal, needs_of, range_needs, txn_needs};
pub(crate) use store::ROOT;
pub use store::{AuthStore, User};
