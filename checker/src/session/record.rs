//! Sessions as they are recorded in a history.

use serde::{Deserialize, Serialize};

use crate::spec::kv_types::{Compare, DeleteRequest, KeyRange, is_default};

/// The result of a session.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// The requests that were answered, in order.
    pub exchanges: Vec<Exchange>,
    /// Its watches. They share one stream.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub watches: Vec<WatchLog>,
    /// The latest revision whose compaction was requested before the session ended; `None` if other clients may
    /// compact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compacted: Option<i64>,
    /// The error of the next request, if one ended the session early.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// A request with its answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchange {
    /// The request as it was sent.
    pub request: Request,
    /// The store's answer.
    pub answer: Answer,
    /// The revision in the answer's header; 0 for a refusal.
    #[serde(default, skip_serializing_if = "is_default")]
    pub rev: i64,
}

/// A request for keys or leases.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// A linearizable read of the latest revision.
    Range(Range),
    /// A write of one key.
    Put(Put),
    /// A deletion of a key or a range.
    Delete(DeleteRequest),
    /// A transaction of ranges, puts and deletions.
    Txn(Txn),
    /// Grants the lease with this id. It outlasts the session.
    Grant(i64),
    /// Revokes the lease with this id.
    Revoke(i64),
}

/// The options of a read, with etcd's names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Range {
    /// The key or the range.
    pub keys: KeyRange,
    /// Maximum number of pairs; 0 for all.
    #[serde(default, skip_serializing_if = "is_default")]
    pub limit: usize,
    /// Leaves out the values.
    #[serde(default, skip_serializing_if = "is_default")]
    pub keys_only: bool,
    /// Sorts by value instead of by key.
    #[serde(default, skip_serializing_if = "is_default")]
    pub by_value: Option<ValueOrder>,
}

/// etcd's `sort_order`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ValueOrder {
    /// With a sort target, this means ascending.
    None,
    /// Smallest value first.
    Ascend,
    /// Largest value first.
    Descend,
}

/// The options of a put, with etcd's names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Put {
    /// The key to write.
    pub key: String,
    /// Unique in the session. `v0012*5000` stands for `v0012` with 5,000 bytes of padding.
    pub value: String,
    /// The lease to attach the key to; 0 for none.
    #[serde(skip_serializing_if = "is_default")]
    pub lease: i64,
    /// Returns the pair before the put.
    #[serde(skip_serializing_if = "is_default")]
    pub prev_kv: bool,
    /// Keeps the value of an existing key.
    #[serde(skip_serializing_if = "is_default")]
    pub ignore_value: bool,
    /// Keeps the lease of an existing key.
    #[serde(skip_serializing_if = "is_default")]
    pub ignore_lease: bool,
}

/// A transaction without nested ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Txn {
    /// The conditions.
    pub compare: Vec<Compare>,
    /// The requests if all conditions hold.
    pub success: Vec<Request>,
    /// The requests otherwise.
    pub failure: Vec<Request>,
}

/// The answer to a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// The answer to a read.
    Range {
        /// The pairs within the limit.
        pairs: Vec<Pair>,
        /// Number of keys in the range, regardless of the limit.
        count: i64,
        /// Whether the limit left out a pair.
        more: bool,
    },
    /// The previous pair, if there was one and it was requested.
    Put(Option<Pair>),
    /// The answer to a deletion.
    Delete {
        /// Number of deleted keys.
        deleted: i64,
        /// Their pairs, if they were requested.
        prevs: Vec<Pair>,
    },
    /// The answer to a transaction.
    Txn {
        /// Whether all conditions held.
        succeeded: bool,
        /// The answers to the requests of that branch.
        answers: Vec<Answer>,
    },
    /// The lease was granted or revoked.
    Done,
    /// The request had no effect.
    Refused(Refusal),
}

/// The errors that follow from a request and the store's state alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Refusal {
    /// A put keeps the value or the lease of a key that does not exist.
    KeyNotFound,
    /// A put or a revocation names a lease that does not exist.
    LeaseNotFound,
    /// A grant names a lease that exists.
    LeaseExists,
    /// A branch of a transaction puts a key that it also puts or deletes elsewhere.
    DuplicateKey,
    /// The request is malformed, or exceeds etcd's default limits. No request of a session deserves this.
    Invalid,
}

/// A key with its value and metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Pair {
    /// The key as it is in the store.
    pub key: String,
    /// In the form of [`Put::value`].
    pub value: String,
    /// The revision at which the key was created.
    #[serde(rename = "create")]
    pub create_revision: i64,
    /// The revision of its last write.
    #[serde(rename = "mod")]
    pub mod_revision: i64,
    /// Number of puts since its creation.
    pub version: i64,
    /// Its lease; 0 for none.
    #[serde(skip_serializing_if = "is_default")]
    pub lease: i64,
}

/// The options of a watch, with etcd's names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Watch {
    /// Unique in the session.
    pub id: i64,
    /// The key or the range. Events of other clients' keys are not recorded.
    pub keys: KeyRange,
    /// Excludes puts.
    #[serde(default, skip_serializing_if = "is_default")]
    pub no_put: bool,
    /// Excludes deletions.
    #[serde(default, skip_serializing_if = "is_default")]
    pub no_delete: bool,
    /// Requests the pair before each event.
    #[serde(default, skip_serializing_if = "is_default")]
    pub prev_kv: bool,
}

/// A watch with its responses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchLog {
    /// Its options.
    pub watch: Watch,
    /// The first revision to deliver.
    pub from: i64,
    /// The events of each response. The fragments of a response are joined.
    pub batches: Vec<Vec<Event>>,
    /// The revision of the last progress notification; 0 if there was none.
    #[serde(default)]
    pub complete_to: i64,
    /// The latest revision that the session had seen when the store confirmed the end of the watch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub canceled_at: Option<i64>,
    /// The store's reason, if it refused or ended the watch neither on request nor for a compaction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
    /// Whether the store answered a later request of the stream, but not the cancellation of this watch.
    #[serde(default, skip_serializing_if = "is_default")]
    pub cancellation_skipped: bool,
}

/// A put or a deletion, as a watch receives it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// Whether it is a deletion. The pair has only its key and `mod_revision` then.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deleted: bool,
    /// The pair after the event.
    pub pair: Pair,
    /// The pair before the event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prev: Option<Pair>,
}
