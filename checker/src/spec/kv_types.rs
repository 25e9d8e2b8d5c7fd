//! Requests and responses of an etcd-like key-value store. Histories of the `kv` workload have them in the `value` of
//! an invocation and of its `ok`.
//!
//! Keys and values are text. Field names and meanings follow etcd's API reference. Fields that the request did not ask
//! for are omitted from the response.

use serde::{Deserialize, Serialize};

pub use super::selection::{Selection, SortTarget};
use crate::history::conventions::UNTOLD;

/// A request. The `f` of the event is the name of the variant in lower case.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Reads keys.
    Range(RangeRequest),
    /// Writes one key.
    Put(PutRequest),
    /// Deletes keys.
    Delete(DeleteRequest),
    /// Compares, then reads and writes, at one revision.
    Txn(TxnRequest),
    /// Removes the history below a revision.
    Compact {
        /// The oldest revision that stays readable.
        revision: i64,
    },
}

impl Request {
    /// Its function in a history.
    pub fn name(&self) -> &'static str {
        match self {
            Request::Range(_) => "range",
            Request::Put(_) => "put",
            Request::Delete(_) => "delete",
            Request::Txn(_) => "txn",
            Request::Compact { .. } => "compact",
        }
    }

    /// Calls `visit` with the request and its response; for a transaction, with those of its branch that was carried out.
    pub fn visit_answered<'a>(
        &'a self,
        response: &'a Response,
        visit: &mut impl FnMut(&'a Request, &'a Response),
    ) {
        match (self, response) {
            (Request::Txn(txn), Response::Txn { succeeded, responses }) => {
                for (request, response) in txn.branch(*succeeded).iter().zip(responses) {
                    request.visit_answered(response, visit);
                }
            }
            (
                Request::Range(_)
                | Request::Put(_)
                | Request::Delete(_)
                | Request::Txn(_)
                | Request::Compact { .. },
                _,
            ) => visit(self, response),
        }
    }
}

/// The requested keys: one key, or `[key, end)`. An `end` of `"\0"` means "to the last key".
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct KeyRange {
    /// The key, or the first key of the range.
    pub key: String,
    /// Exclusive end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<String>,
}

/// Reads keys in key order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "RangeFields")]
pub struct RangeRequest {
    /// The keys.
    #[serde(flatten)]
    pub keys: KeyRange,
    /// Maximum number of pairs; 0 for no limit.
    #[serde(default, skip_serializing_if = "is_default")]
    pub limit: i64,
    /// The revision to read at; 0 for the newest.
    #[serde(default, skip_serializing_if = "is_default")]
    pub revision: i64,
    /// Whether the member answers from its local state, which may be stale.
    #[serde(default, skip_serializing_if = "is_default")]
    pub serializable: bool,
    /// Returns only the count.
    #[serde(default, skip_serializing_if = "is_default")]
    pub count_only: bool,
    /// Returns keys without values.
    #[serde(default, skip_serializing_if = "is_default")]
    pub keys_only: bool,
    /// Filters and sort order.
    #[serde(default, skip_serializing_if = "is_default")]
    pub selection: Selection,
}

/// The serialized form of a range request. It is separate because serde copies all fields first when it reads a
/// flattened field.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RangeFields {
    key: String,
    #[serde(default)]
    end: Option<String>,
    #[serde(default)]
    limit: i64,
    #[serde(default)]
    revision: i64,
    #[serde(default)]
    serializable: bool,
    #[serde(default)]
    count_only: bool,
    #[serde(default)]
    keys_only: bool,
    #[serde(default)]
    selection: Selection,
}

impl From<RangeFields> for RangeRequest {
    fn from(fields: RangeFields) -> RangeRequest {
        let RangeFields { key, end, limit, revision, serializable, count_only, keys_only, selection } =
            fields;
        let keys = KeyRange { key, end };
        RangeRequest { keys, limit, revision, serializable, count_only, keys_only, selection }
    }
}

/// Writes one key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PutRequest {
    /// The key.
    pub key: String,
    /// The value.
    pub value: String,
    /// Returns the previous pair.
    #[serde(default, skip_serializing_if = "is_default")]
    pub prev_kv: bool,
}

/// Deletes keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "DeleteFields")]
pub struct DeleteRequest {
    /// The keys.
    #[serde(flatten)]
    pub keys: KeyRange,
    /// Returns the previous pairs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub prev_kv: bool,
}

/// The serialized form of a deletion; see [`RangeFields`].
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct DeleteFields {
    key: String,
    #[serde(default)]
    end: Option<String>,
    #[serde(default)]
    prev_kv: bool,
}

impl From<DeleteFields> for DeleteRequest {
    fn from(DeleteFields { key, end, prev_kv }: DeleteFields) -> DeleteRequest {
        DeleteRequest { keys: KeyRange { key, end }, prev_kv }
    }
}

/// Runs `success` if all compares hold, otherwise `failure`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TxnRequest {
    /// Conditions, all of which must hold.
    #[serde(default)]
    pub compare: Vec<Compare>,
    /// Requests to run if they hold.
    #[serde(default)]
    pub success: Vec<Request>,
    /// Requests to run if they do not.
    #[serde(default)]
    pub failure: Vec<Request>,
}

impl TxnRequest {
    /// Returns the requests that run if the conditions hold, or those that run otherwise.
    pub fn branch(&self, succeeded: bool) -> &[Request] {
        if succeeded { &self.success } else { &self.failure }
    }
}

/// One condition of a transaction. It must hold for every key of the range.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "CompareFields")]
pub struct Compare {
    /// The keys.
    #[serde(flatten)]
    pub keys: KeyRange,
    /// The operator, between the key's field and the operand.
    pub op: CompareOp,
    /// The field of the pair, and the operand.
    #[serde(flatten)]
    pub target: CompareTarget,
}

/// The serialized form of a condition; see [`RangeFields`].
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CompareFields {
    key: String,
    #[serde(default)]
    end: Option<String>,
    op: CompareOp,
    version: Option<i64>,
    create_revision: Option<i64>,
    mod_revision: Option<i64>,
    value: Option<String>,
    lease: Option<i64>,
}

impl TryFrom<CompareFields> for Compare {
    type Error = &'static str;

    fn try_from(fields: CompareFields) -> Result<Compare, Self::Error> {
        let CompareFields { key, end, op, version, create_revision, mod_revision, value, lease } = fields;
        let mut targets = [
            version.map(CompareTarget::Version),
            create_revision.map(CompareTarget::CreateRevision),
            mod_revision.map(CompareTarget::ModRevision),
            value.map(CompareTarget::Value),
            lease.map(CompareTarget::Lease),
        ]
        .into_iter()
        .flatten();
        match (targets.next(), targets.next()) {
            (Some(target), None) => Ok(Compare { keys: KeyRange { key, end }, op, target }),
            _none_or_several => {
                Err("a comparison is with one of version, create_revision, mod_revision, value and lease")
            }
        }
    }
}

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum CompareOp {
    /// Equal.
    #[serde(rename = "=")]
    Equal,
    /// Not equal.
    #[serde(rename = "!=")]
    NotEqual,
    /// The pair's field is greater than the operand.
    #[serde(rename = ">")]
    Greater,
    /// The pair's field is less than the operand.
    #[serde(rename = "<")]
    Less,
}

/// The compared field of a pair, with the operand. For a missing key, every number is 0 and every comparison of values
/// fails.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CompareTarget {
    /// Number of puts since the key's creation.
    Version(i64),
    /// Revision at which the key was created.
    CreateRevision(i64),
    /// Revision of the key's latest write.
    ModRevision(i64),
    /// The value.
    Value(String),
    /// The lease.
    Lease(i64),
}

/// A response, without the header's revision (the event's `rev`).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Response {
    /// Response to a range request.
    Range {
        /// The pairs.
        #[serde(default)]
        kvs: Vec<KeyValue>,
        /// Number of matching keys, regardless of the limit.
        count: i64,
        /// Whether the limit truncated the result.
        #[serde(default, skip_serializing_if = "is_default")]
        more: bool,
    },
    /// Response to a put.
    Put {
        /// The previous pair, if requested and present.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        prev: Option<KeyValue>,
    },
    /// Response to a deletion.
    Delete {
        /// Number of deleted keys.
        deleted: i64,
        /// The previous pairs, if requested.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        prevs: Vec<KeyValue>,
    },
    /// Response to a transaction.
    Txn {
        /// Whether the compares held.
        succeeded: bool,
        /// One response for each request of the branch taken.
        #[serde(default)]
        responses: Vec<Response>,
    },
    /// Response to a compaction.
    Compact {},
}

impl Response {
    /// Returns whether this recorded response equals the one that a store gives, in all that was recorded.
    pub(crate) fn admits(&self, given: &Response) -> bool {
        match (self, given) {
            (
                Response::Range { kvs, count, more },
                Response::Range { kvs: pairs, count: all, more: is_cut },
            ) => {
                (kvs.len(), count, more) == (pairs.len(), all, is_cut)
                    && kvs.iter().zip(pairs).all(|(kv, pair)| kv.admits(pair))
            }
            (Response::Txn { succeeded, responses }, Response::Txn { succeeded: held, responses: parts }) => {
                (succeeded, responses.len()) == (held, parts.len())
                    && responses.iter().zip(parts).all(|(response, part)| response.admits(part))
            }
            (
                Response::Range { .. }
                | Response::Put { .. }
                | Response::Delete { .. }
                | Response::Txn { .. }
                | Response::Compact {},
                _,
            ) => self == given,
        }
    }
}

/// A stored pair.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct KeyValue {
    /// The key.
    pub key: String,
    /// The value; empty if only keys were requested.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub value: String,
    /// Revision at which the key was created.
    pub create_revision: i64,
    /// Revision of the key's latest write.
    pub mod_revision: i64,
    /// Number of puts since the creation.
    pub version: i64,
    /// The lease; 0 for none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub lease: i64,
}

impl KeyValue {
    /// Returns the creation revision and the version, as far as they were recorded.
    pub(crate) fn told(&self) -> [Option<i64>; 2] {
        [self.create_revision, self.version].map(|number| (number != UNTOLD).then_some(number))
    }

    /// Returns whether a pair with this creation revision and version agrees with the recorded ones.
    pub(crate) fn has_past(&self, create_revision: i64, version: i64) -> bool {
        self.told()
            .into_iter()
            .zip([create_revision, version])
            .all(|(told, given)| told.is_none_or(|told| told == given))
    }

    pub(crate) fn admits(&self, given: &KeyValue) -> bool {
        (&self.key, &self.value, self.mod_revision, self.lease)
            == (&given.key, &given.value, given.mod_revision, given.lease)
            && self.has_past(given.create_revision, given.version)
    }
}

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
