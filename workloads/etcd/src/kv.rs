//! `kv`: tests the whole API of the store on ten keys, including all revisions.
//!
//! It uses puts, deletes, ranges with every option, nested transactions with every kind of comparison, ranges at past,
//! compacted and future revisions (also inside transactions), and occasional compactions. Requests and responses are
//! recorded completely, with the types of [`checker::spec::kv_types`]; keys are recorded as they are in the store. The
//! checks account for every single revision, so there must be no other writer while this workload runs. The runner
//! therefore gives it a separate phase.

use super::kv_generator::{self, Places};
use super::kv_seen::Seen;
use super::{
    Completion, Definition, Invocation, OnlineCheck, Phase, Space, TxnRevisions, Workload,
    kv_convert as convert, operations,
};
use crate::driver::{Client, DriverError, revision};
use checker::online::KeyValues;
use checker::spec::kv_types::{Request, Response};
use parking_lot::Mutex;
use proto::etcdserverpb::CompactionRequest;
use serde_json::{Value, json};
use std::sync::Arc;

pub(crate) use kv_generator::KvGenerator;

pub(crate) const DEFINITION: Definition = Definition {
    name: "kv",
    about: "puts, deletes, ranges, nested transactions, compaction on ten keys; the whole store with its revisions \
            against a sequential reference",
    judged_as: "kv",
    by_default: true,
    phase: Phase::Alone,
    lasts: false,
    processes_min: 1,
    online: Some(OnlineCheck {
        decided_by: "order of revisions",
        create: |_, base| Box::new(KeyValues::new(base)),
    }),
    operations: |setup| {
        let kv = Kv::new(setup.space, setup.own_store, setup.base, setup.txn_revisions);
        operations(if setup.txn_rewrites { kv.with_rewrites() } else { kv }, setup.seed)
    },
};

/// The workload.
#[derive(Clone, Debug)]
pub struct Kv {
    space: Space,
    /// Whether the store contains no other data. Only then may ranges reach beyond the workload's keys, and history be
    /// compacted.
    alone: bool,
    revisions: TxnRevisions,
    /// Whether a transaction may delete a key and put it again.
    rewrites: bool,
    seen: Arc<Mutex<Seen>>,
}

impl Kv {
    /// Creates the workload with its keys in `space`, on a store at revision `base`. `alone` tells whether the store
    /// was empty at first.
    pub fn new(space: Space, alone: bool, base: i64, revisions: TxnRevisions) -> Kv {
        Kv { space, alone, revisions, rewrites: false, seen: Arc::new(Mutex::new(Seen::at(base))) }
    }

    /// Adds transactions that delete a range and put a key of it at the same revision.
    ///
    /// etcd from 3.5.16 to at least 3.5.30 loses such a key if the store is then compacted at exactly that revision
    /// (<https://github.com/etcd-io/etcd/issues/22376>).
    #[must_use]
    pub(crate) fn with_rewrites(self) -> Kv {
        Kv { rewrites: true, ..self }
    }

    async fn send(&self, request: &Request, client: &mut Client) -> Result<(Response, i64), DriverError> {
        match request {
            Request::Range(range) => {
                let answer = client.range_or_stream(convert::range_request(range)).await?;
                Ok((convert::range_response(range, &answer), revision(answer.header.as_ref())?))
            }
            Request::Put(put) => {
                let answer = client.put(convert::put_request(put)).await?;
                Ok((convert::put_response(&answer), revision(answer.header.as_ref())?))
            }
            Request::Delete(delete) => {
                let answer = client.delete_range(convert::delete_request(delete)).await?;
                Ok((convert::delete_response(&answer), revision(answer.header.as_ref())?))
            }
            Request::Txn(txn) => {
                let answer = client.txn(convert::txn_request(txn)).await?;
                Ok((convert::txn_response(txn, &answer)?, revision(answer.header.as_ref())?))
            }
            Request::Compact { revision: at } => {
                let request = CompactionRequest { revision: *at, physical: at % 2 == 0 };
                let answer = client.compact(request).await?;
                Ok((Response::Compact {}, revision(answer.header.as_ref())?))
            }
        }
    }
}

impl Workload for Kv {
    type Op = Request;
    type Generator = KvGenerator;

    fn generator(&self, seed: u64) -> KvGenerator {
        let Kv { space, alone, revisions, rewrites, .. } = self.clone();
        let places = Places { space, alone, revisions, rewrites };
        KvGenerator::new(seed, places, Arc::clone(&self.seen))
    }

    fn invocation(&self, op: &Request) -> Invocation {
        Invocation { f: op.name(), key: None, value: json!(op) }
    }

    async fn execute(&self, op: &Request, client: &mut Client) -> Completion {
        match self.send(op, client).await {
            Ok((response, rev)) => {
                let mut seen = self.seen.lock();
                seen.note(op, &response, rev, |range| {
                    *range == kv_generator::all(&self.space, range.revision)
                });
                drop(seen);
                let value: Value = json!(response);
                Completion::Ok(value, Some(rev))
            }
            Err(error) if only_reads(op) => error.of_read(),
            Err(error) => error.of_write(),
        }
    }
}

/// Whether the request contains no write in any branch.
pub(super) fn only_reads(request: &Request) -> bool {
    match request {
        Request::Range(_) => true,
        Request::Put(_) | Request::Delete(_) | Request::Compact { .. } => false,
        Request::Txn(txn) => txn.success.iter().chain(&txn.failure).all(only_reads),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::spec::kv_types::{PutRequest, RangeRequest, TxnRequest};

    #[test]
    fn a_transaction_only_reads_if_no_branch_writes() {
        let txn = |success, failure| Request::Txn(TxnRequest { compare: Vec::new(), success, failure });
        let range = || Request::Range(RangeRequest::default());
        let put = || Request::Put(PutRequest::default());
        assert!(only_reads(&txn(vec![range()], vec![txn(vec![range()], vec![])])));
        assert!(!only_reads(&txn(vec![range()], vec![txn(vec![], vec![put()])])));
        assert!(!only_reads(&Request::Compact { revision: 1 }));
    }
}
