//! Leases, to which keys can be attached.
//!
//! There are two halves. [`Leases`] is replicated state: the existing leases, their TTLs and their keys. It has no
//! clock, and a lease ends only by a command of the log. [`Lessor`] is the leader's clock: it holds the expiry time of
//! each lease, which is neither replicated nor stored. A new leader restarts every lease with its whole TTL, so a
//! change of leader extends leases and never shortens them.
//!
//! Renewals are not replicated, so they must be safe against a deposed leader that does not know of its deposition.
//! Such a leader cannot renew leases, because a renewal is answered only after a majority has confirmed the leadership
//! since the renewal arrived; the next leader starts its clock after that. It cannot expire leases either, because the
//! command for that contains its term and is ignored in a log entry of any other term. etcd lacked both protections for
//! long (issues 12528 and 15247).
//!
//! Not in this module: the communication between members about leases (`replica::office`). Not supported: checkpoints
//! of the remaining TTL.

mod leases;
mod lessor;

pub use leases::{Change, Lease, Leases};
pub use lessor::{Lessor, Renewal};

use std::time::Duration;

/// The TTL and the remaining time of a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseTime {
    /// The granted TTL in seconds.
    pub granted_ttl_s: i64,
    pub remaining: Duration,
}

/// Maximum TTL of a lease in seconds. As in etcd.
pub const TTL_S_MAX: i64 = 9_000_000_000;
