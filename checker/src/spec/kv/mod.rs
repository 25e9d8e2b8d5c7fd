//! A complete key-value store with revisions, as etcd defines it: puts, deletes, ranges at any revision, nested
//! transactions and compaction.
//!
//! Every response is compared field by field, including the revision in its header. Leases (a put never names one here)
//! and watches are not modelled.
mod apply;
mod duplicates;
mod select;
mod store;

pub use apply::{Refused, Reply};
pub(crate) use duplicates::may_put_deleted;
pub use store::{Mark, Pair, Store, covers};

use super::SequentialSpec;
use super::kv_types::{Request, Response};

/// The store as a single part: transactions, ranges and revisions connect all keys.
#[derive(Clone, Copy, Debug)]
pub struct Kv {
    /// The initial revision, at which the store is empty.
    pub revision: i64,
}

impl Default for Kv {
    fn default() -> Kv {
        Kv { revision: 1 }
    }
}

/// A request and its response, if there was one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct KvOp {
    /// The request.
    pub request: Request,
    /// The response; `None` if the outcome is unknown.
    pub answer: Option<Answer>,
}

/// A response with the revision in its header.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Answer {
    /// The response.
    pub response: Response,
    /// The revision in the header, if known.
    pub rev: Option<i64>,
}

impl SequentialSpec for Kv {
    type State = Store;
    type Op = KvOp;

    fn init(&self) -> Store {
        Store::at(self.revision)
    }

    fn step(&self, state: &Store, op: &KvOp) -> Option<Store> {
        let mut next = state.clone();
        let reply = next.apply(&op.request);
        let Some(answer) = &op.answer else { return Some(next) };
        let reply = reply.ok()?;
        (answer.response.admits(&reply.response) && header_fits(&op.request, reply.rev, answer.rev))
            .then_some(next)
    }

    fn read_only(&self, op: &KvOp) -> bool {
        match &op.answer {
            Some(answer) => {
                !mutates(&op.request, &answer.response) && !matches!(op.request, Request::Compact { .. })
            }
            None => matches!(op.request, Request::Range(_)),
        }
    }

    fn touches<'a>(&self, _op: &'a KvOp, _parts: &mut Vec<&'a str>) -> bool {
        // Revisions connect all keys.
        false
    }

    fn observes(&self, op: &KvOp, write: &KvOp) -> bool {
        // Every response contains the revision, which counts every write.
        op.answer.is_some() && !self.read_only(write)
    }

    fn describe(&self, state: &Store) -> String {
        state.describe()
    }
}

/// Returns whether a response header fits a store at `rev`. The header of a compaction is filled after the compaction
/// was applied, outside the order of the log, so its revision may be higher.
fn header_fits(request: &Request, rev: i64, header: Option<i64>) -> bool {
    match (request, header) {
        (_, None) => true,
        (Request::Compact { .. }, Some(header)) => header >= rev,
        (Request::Range(_) | Request::Put(_) | Request::Delete(_) | Request::Txn(_), Some(header)) => {
            header == rev
        }
    }
}

/// Returns whether a request with this response created a new revision.
pub fn mutates(request: &Request, response: &Response) -> bool {
    match (request, response) {
        (Request::Put(_), _) => true,
        (Request::Delete(_), Response::Delete { deleted, .. }) => *deleted > 0,
        (Request::Txn(txn), Response::Txn { succeeded, responses }) => {
            let branch = txn.branch(*succeeded);
            branch.iter().zip(responses).any(|(request, response)| mutates(request, response))
        }
        (Request::Range(_) | Request::Delete(_) | Request::Txn(_) | Request::Compact { .. }, _) => false,
    }
}

/// Returns whether a request could create a new revision.
pub(crate) fn may_mutate(request: &Request) -> bool {
    match request {
        Request::Put(_) | Request::Delete(_) => true,
        Request::Txn(txn) => txn.success.iter().chain(&txn.failure).any(may_mutate),
        Request::Range(_) | Request::Compact { .. } => false,
    }
}
