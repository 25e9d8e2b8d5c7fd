//! The calls in `operations.json`, as Go's `encoding/json` writes them, and their conversion to those of `kv`.

use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};

use crate::history::conventions::UNTOLD;

/// Values from this length in bytes on are recorded as their hash.
const HASHED_BYTES: usize = 20;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ReportedCall {
    #[serde(alias = "ClientID")]
    pub(super) client_id: u64,
    pub(super) input: Input,
    /// Nanoseconds since the start of the test.
    pub(super) call: u64,
    pub(super) output: Output,
    #[serde(rename = "Return")]
    pub(super) returned: u64,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Input {
    #[serde(rename = "Type")]
    pub(super) kind: String,
    pub(super) range: Option<Range>,
    pub(super) txn: Option<Txn>,
    pub(super) lease_revoke: Option<Lease>,
    pub(super) compact: Option<Compact>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Range {
    start: String,
    end: String,
    limit: i64,
    keys_only: bool,
    revision: i64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Txn {
    #[serde(deserialize_with = "slice")]
    conditions: Vec<Condition>,
    #[serde(deserialize_with = "slice")]
    operations_on_success: Vec<TxnOp>,
    #[serde(deserialize_with = "slice")]
    operations_on_failure: Vec<TxnOp>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Condition {
    key: String,
    expected_revision: i64,
    expected_version: i64,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct TxnOp {
    #[serde(rename = "Type")]
    kind: StepKind,
    #[serde(default)]
    range: Range,
    #[serde(default)]
    put: ReportedPair,
    #[serde(default)]
    delete: ReportedPair,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
enum StepKind {
    #[serde(rename = "range-operation")]
    Range,
    #[serde(rename = "put-operation")]
    Put,
    #[serde(rename = "delete-operation")]
    Delete,
}

/// A key with what a request or a response says about it.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct ReportedPair {
    pub(super) key: String,
    pub(super) value: Content,
    #[serde(rename = "LeaseID")]
    pub(super) lease: i64,
    mod_revision: i64,
    /// Missing in older reports.
    version: Option<i64>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Content {
    value: String,
    hash: u32,
}

#[derive(Debug, Deserialize)]
pub(super) struct Lease {
    #[serde(rename = "LeaseID")]
    pub(super) id: i64,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Compact {
    pub(super) revision: i64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Output {
    txn: Option<TxnResults>,
    range: Option<RangeAnswer>,
    pub(super) revision: i64,
    /// An error that proves that the request had no effect.
    pub(super) client_error: String,
    pub(super) error: String,
    /// The client got no response, although the request is in the log.
    #[serde(alias = "PartialResponse")]
    persisted: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct TxnResults {
    failure: bool,
    #[serde(deserialize_with = "slice")]
    results: Vec<RangeAnswer>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct RangeAnswer {
    #[serde(rename = "KVs", deserialize_with = "slice")]
    pairs: Vec<ReportedPair>,
    count: i64,
    deleted: i64,
}

/// Go writes an empty slice as null.
fn slice<'de, D: Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<Vec<T>, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

impl Content {
    /// Returns the value. Transactions record long values in full, and reads by their 32-bit FNV-1a hash.
    pub(super) fn text(&self) -> String {
        let fnv = |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        let hash = match self.hash {
            0 if self.value.len() < HASHED_BYTES => return self.value.clone(),
            0 => self.value.bytes().fold(0x811c_9dc5, fnv),
            hash => hash,
        };
        format!("value-with-hash-{hash:08x}")
    }
}

impl Range {
    pub(super) fn request(&self) -> Value {
        let Range { start, end, limit, keys_only, revision } = self;
        let end = Some(end).filter(|end| !end.is_empty());
        json!({"range": {"key": start, "end": end, "limit": limit, "keys_only": keys_only, "revision": revision}})
    }
}

impl TxnOp {
    fn request(&self) -> Value {
        match self.kind {
            StepKind::Range => self.range.request(),
            StepKind::Put => json!({"put": {"key": self.put.key, "value": self.put.value.text()}}),
            StepKind::Delete => json!({"delete": {"key": self.delete.key}}),
        }
    }
}

impl RangeAnswer {
    fn response(&self, kind: StepKind) -> Value {
        let pair = |pair: &ReportedPair| {
            json!({"key": pair.key, "value": pair.value.text(), "mod_revision": pair.mod_revision,
                "create_revision": UNTOLD, "version": pair.version.filter(|version| *version != 0).unwrap_or(UNTOLD)})
        };
        match kind {
            StepKind::Range => {
                let pairs: Vec<Value> = self.pairs.iter().map(pair).collect();
                json!({"range": {"more": (pairs.len() as i64) < self.count, "kvs": pairs, "count": self.count}})
            }
            StepKind::Put => json!({"put": {}}),
            StepKind::Delete => json!({"delete": {"deleted": self.deleted}}),
        }
    }
}

impl Txn {
    /// Returns the only step of a transaction that stands for a plain put or deletion.
    fn only_step(&self) -> Option<&TxnOp> {
        let [step] = self.operations_on_success.as_slice() else { return None };
        (self.conditions.is_empty() && self.operations_on_failure.is_empty() && step.kind != StepKind::Range)
            .then_some(step)
    }

    fn branch(&self, has_failed: bool) -> &[TxnOp] {
        if has_failed { &self.operations_on_failure } else { &self.operations_on_success }
    }

    pub(super) fn request(&self) -> Value {
        let compare =
            |Condition { key, expected_revision, expected_version }: &Condition| match expected_version {
                1.. => json!({"key": key, "op": "=", "version": expected_version}),
                _ => json!({"key": key, "op": "=", "mod_revision": expected_revision}),
            };
        let requests = |has_failed| self.branch(has_failed).iter().map(TxnOp::request).collect::<Value>();
        self.only_step().map_or_else(
            || {
                let compare: Value = self.conditions.iter().map(compare).collect();
                json!({"txn": {"compare": compare, "success": requests(false), "failure": requests(true)}})
            },
            TxnOp::request,
        )
    }
}

impl ReportedCall {
    pub(super) fn is_answered(&self) -> bool {
        self.output.error.is_empty() && self.output.client_error.is_empty() && !self.output.persisted
    }

    /// Returns the response to a range request or a transaction; `None` if it does not fit the request.
    pub(super) fn response(&self) -> Option<Value> {
        let Some(txn) = &self.input.txn else {
            return Some(self.output.range.as_ref()?.response(StepKind::Range));
        };
        let TxnResults { failure, results } = self.output.txn.as_ref()?;
        let steps = Some(txn.branch(*failure)).filter(|steps| steps.len() == results.len())?;
        let mut responses = steps.iter().zip(results).map(|(step, found)| found.response(step.kind));
        match txn.only_step() {
            Some(_) => responses.next(),
            None => Some(json!({"txn": {"succeeded": !failure, "responses": responses.collect::<Value>()}})),
        }
    }

    /// Returns the steps that ran, each with its result, or all steps if there was no response.
    fn steps(&self) -> impl Iterator<Item = (&TxnOp, Option<&RangeAnswer>)> {
        let txn = self.input.txn.as_ref();
        let ran = if self.is_answered() { self.output.txn.as_ref() } else { None };
        let branches =
            [false, true].into_iter().filter(move |branch| ran.is_none_or(|ran| ran.failure == *branch));
        let steps = branches.flat_map(move |branch| txn.map_or(&[][..], |txn| txn.branch(branch)));
        steps.enumerate().map(move |(at, step)| (step, ran.and_then(|ran| ran.results.get(at))))
    }

    /// Returns the puts that may have taken effect.
    pub(super) fn puts(&self) -> impl Iterator<Item = &ReportedPair> {
        self.steps().filter(|(step, _)| step.kind == StepKind::Put).map(|(step, _)| &step.put)
    }

    /// Returns whether the call created a revision, or may have if it was not answered.
    pub(super) fn writes(&self) -> bool {
        self.steps().any(|(step, found)| match step.kind {
            StepKind::Range => false,
            StepKind::Put => true,
            StepKind::Delete => found.is_none_or(|found| found.deleted > 0),
        })
    }

    pub(super) fn lacks_versions(&self) -> bool {
        let of_txn = self.output.txn.iter().flat_map(|txn| &txn.results);
        let mut pairs = self.output.range.iter().chain(of_txn).flat_map(|found| &found.pairs);
        pairs.any(|pair| pair.version.unwrap_or(0) == 0)
    }
}
