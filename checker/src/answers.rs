//! The typed responses of some workloads, shared by the recorder and the checks.

use serde::{Deserialize, Serialize};

/// A client's view of the time during which it held a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockHold {
    /// The revision at which it acquired the lock: the fencing token.
    pub fence: i64,
    /// Start of the time in which it certainly held the lock: the response had arrived. In ns.
    pub from_ns: u64,
    /// End of the time in which it acted as the holder: just before the release. In ns.
    pub to_ns: u64,
    /// The revision of its write.
    pub wrote: i64,
}

/// A leader as seen by an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leader {
    /// The revision at which it became the leader.
    pub term: i64,
    /// The candidate that leads.
    pub leader: i64,
}

/// The owner's view of a lease.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseLife {
    /// The granted TTL, in s.
    pub ttl_s: i64,
    /// When the last successful renewal was sent, or the grant if there was none. In ns.
    pub renewed_ns: u64,
    /// Number of renewals.
    pub renewals: u64,
    /// When the owner requested the revocation. From then on the lease may end at any time. In ns.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revoked_ns: Option<u64>,
    /// The keys that are known to be deleted, each with the revision of the deletion.
    #[serde(default)]
    pub gone: Vec<(String, i64)>,
    /// When the first deletion became known, in ns.
    #[serde(default)]
    pub gone_ns: Option<u64>,
    /// The keys that must be deleted with the lease; empty in old histories.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attached: Vec<String>,
    /// The store's information about the lease while it existed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub told: Option<LeaseStatus>,
    /// The keys that were written without this lease later, and so must outlive it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<String>,
    /// Those of them that a read at the end did not find.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
    /// A key whose value differed from the last written one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub altered: Option<AlteredValue>,
    /// The TTL in a response to a renewal that differed from the granted one, in s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_ttl_s: Option<i64>,
    /// Requests that the store accepted after the lease had ended.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted_after_end: Vec<String>,
}

/// A key whose value is not the one that was last written.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlteredValue {
    /// The key.
    pub key: String,
    /// The last written value.
    pub written: String,
    /// The value that was read afterwards.
    pub read: String,
}

/// The store's response to a request for a lease's remaining time and keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseStatus {
    /// The remaining time, in s.
    pub ttl_s: i64,
    /// The granted TTL, in s.
    pub granted_ttl_s: i64,
    /// The attached keys, sorted.
    pub keys: Vec<String>,
}

/// The result of a final read of leases.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinalLeaseRead {
    /// The keys that did not end.
    #[serde(flatten)]
    pub left: RemainingKeys,
    /// The remaining and the granted TTL of a lease that was not renewed, in s, asked at most four times a second.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub countdown: Vec<(i64, i64)>,
}

/// The keys of leases after a wait for their end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemainingKeys {
    /// How long it waited for the keys to be deleted, in ms.
    pub waited_ms: u64,
    /// The longest TTL that any lease requested, in s.
    pub ttl_s_max: i64,
    /// The remaining keys.
    pub keys: Vec<String>,
}
