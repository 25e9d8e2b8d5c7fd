//! Leases, to which keys can be attached.
//!
//! There are two halves. [`Leases`] is replicated state: the existing leases, their TTLs and their keys. It has no
//! clock, and a lease ends only by a command of the log. [`Lessor`] is the leader's clock: it holds the expiry time of
//! each lease, which is neither replicated nor stored. A new leader restarts every lease from its checkpoint, or else
//! with its whole TTL. So a change of leader never shortens a lease.
//!
//! Renewals are not replicated, so they must be safe against a deposed leader that does not know of its deposition.
//! Such a leader cannot renew leases, because a renewal is answered only after a majority has confirmed the leadership
//! since the renewal arrived; the next leader starts its clock after that. It cannot expire leases either, because the
//! command for that contains its term and is ignored in a log entry of any other term. etcd lacked both protections for
//! long (issues 12528 and 15247).
//!
//! A *checkpoint* is the remaining time of a lease, which a leader writes to the log and withdraws before it confirms a
//! renewal. It holds only for the next term in the log, whose leader writes it again. So a leader that has checkpoints
//! turned off, or is of version 0.1.0, can renew a lease without withdrawing anything.
//!
//! Not in this module: the communication between members about leases (`replica::office`).

mod leases;
mod lessor;
mod schedule;

pub use leases::{Change, Lease, Leases};
pub use lessor::{Lessor, Renewal};
pub use schedule::{BatchNumber, Outdated};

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
