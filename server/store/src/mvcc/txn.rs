//! Transactions: comparisons, followed by reads and writes at one revision.
//!
//! There are three steps, as in etcd. First all comparisons, including those of nested transactions, are evaluated on
//! the state before the transaction, which determines the executed operations (the path). Then everything on the path
//! that could fail is checked. Finally the path is executed; this cannot fail, and each operation sees the writes
//! before it.

use super::Store;
use super::answer::Answer;
use super::key_range::KeyRange;
use super::range::{Order, check_range};
use super::write::{LeaseExists, Write, check_delete, check_put, header};
use crate::error::ApiError;
use crate::pool::Progress;
use crate::proto::etcdserverpb::request_op::Request;
use crate::proto::etcdserverpb::response_op::Response;
use crate::proto::etcdserverpb::{
    DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, ResponseHeader, ResponseOp, TxnRequest,
    TxnResponse,
};

/// Whether the transaction has no write operation in any branch.
pub fn is_read_only(request: &TxnRequest) -> bool {
    request.success.iter().chain(&request.failure).all(|op| match &op.request {
        Some(Request::RequestRange(_)) => true,
        Some(Request::RequestTxn(nested)) => is_read_only(nested),
        Some(Request::RequestPut(_) | Request::RequestDeleteRange(_)) | None => false,
    })
}

impl Store {
    /// Executes a transaction, at a new revision if it writes anything.
    ///
    /// # Errors
    /// The first error of an executed operation; puts are checked before ranges. Then nothing is written.
    /// [`ApiError::RESPONSE_DROPPED`] after all writes.
    pub fn txn(
        &mut self,
        request: &TxnRequest,
        lease_exists: LeaseExists<'_>,
    ) -> Result<TxnResponse, ApiError> {
        let plan = self.plan(request)?;
        self.check_plan(&plan, lease_exists)?;
        let mut write = Write::begin(self);
        let mut response = plan.write(&mut write);
        response.header = header(write.finish_with_response()?);
        Ok(response)
    }

    /// Evaluates a read-only transaction. For others, [`is_read_only`] returns false, and their write operations are
    /// refused here.
    ///
    /// # Errors
    /// As [`Store::txn`]; [`ApiError::KeyNotFound`] for a write operation; [`ApiError::RESPONSE_TOO_LARGE`];
    /// [`ApiError::TooManyRequests`] if the [pool](Self::pool) has no room for the response.
    pub fn read_txn(&self, request: &TxnRequest) -> Result<TxnResponse, ApiError> {
        let plan = self.plan(request)?;
        self.check_plan(&plan, &|_| false)?;
        let mut response = plan.read(self, &mut Answer::new(Progress::Refusable))?;
        response.header = header(self.revision());
        Ok(response)
    }

    /// Evaluates all relevant comparisons.
    fn plan<'a>(&self, request: &'a TxnRequest) -> Result<TxnPlan<'a>, ApiError> {
        if request.compare.iter().any(|compare| compare.key.is_empty()) {
            return Err(ApiError::EmptyKey);
        }
        let succeeded = request.compare.iter().all(|compare| self.holds(compare));
        planted!(self, CasIgnoresCompare if super::plant::has_put(&request.success) => let succeeded = true);
        let ops = if succeeded { &request.success } else { &request.failure };
        let steps = ops.iter().map(|op| self.step(op)).collect::<Result<_, _>>()?;
        Ok(TxnPlan { succeeded, steps })
    }

    fn step<'a>(&self, op: &'a RequestOp) -> Result<Step<'a>, ApiError> {
        match &op.request {
            Some(Request::RequestRange(range)) => Ok(Step::Range(range, check_range(range)?)),
            Some(Request::RequestPut(put)) => check_put(put).map(|()| Step::Put(put)),
            Some(Request::RequestDeleteRange(delete)) => check_delete(delete).map(|()| Step::Delete(delete)),
            Some(Request::RequestTxn(nested)) => Ok(Step::Txn(self.plan(nested)?)),
            None => Err(ApiError::KeyNotFound),
        }
    }

    /// Checks all operations that can fail, so that the execution cannot.
    fn check_plan(&self, plan: &TxnPlan<'_>, lease_exists: LeaseExists<'_>) -> Result<(), ApiError> {
        let mut steps = Vec::new();
        plan.flatten(&mut steps);
        for (place, step) in steps.iter().enumerate() {
            let Step::Put(put) = step else { continue };
            if (put.ignore_value || put.ignore_lease) && !self.exists_after_steps(&steps[..place], &put.key) {
                return Err(ApiError::KeyNotFound);
            }
            planted!(TxnAcceptsDeadLease => continue);
            if put.lease != 0 && !lease_exists(put.lease) {
                return Err(ApiError::LeaseNotFound);
            }
        }
        for step in &steps {
            let Step::Range(range, _) = step else { continue };
            if range.revision > self.revision() {
                planted!(FutureToldAsCompacted => return Err(ApiError::Compacted));
                return Err(ApiError::FutureRevision);
            }
            // As in etcd: a negative revision is compared with the compaction here, while a range on its own treats it
            // as 0.
            if range.revision != 0 && range.revision < self.compact_revision() {
                return Err(ApiError::Compacted);
            }
        }
        Ok(())
    }

    /// Whether the key will exist after these steps. Only invalid transactions have a step that touches the key before
    /// a put.
    fn exists_after_steps(&self, steps: &[&Step<'_>], key: &[u8]) -> bool {
        for step in steps.iter().rev() {
            match step {
                Step::Put(put) if put.key == key => return true,
                Step::Delete(delete) if KeyRange::new(&delete.key, &delete.range_end).contains(key) => {
                    return false;
                }
                Step::Put(_) | Step::Delete(_) | Step::Range(..) | Step::Txn(_) => {}
            }
        }
        self.exists(key)
    }
}

/// A transaction after the evaluation of its comparisons.
struct TxnPlan<'a> {
    succeeded: bool,
    steps: Vec<Step<'a>>,
}

enum Step<'a> {
    Range(&'a RangeRequest, Order),
    Put(&'a PutRequest),
    Delete(&'a DeleteRangeRequest),
    Txn(TxnPlan<'a>),
}

impl<'a> TxnPlan<'a> {
    /// All steps in the order of their execution, with nested transactions replaced by their steps.
    fn flatten<'b>(&'b self, into: &mut Vec<&'b Step<'a>>) {
        for step in &self.steps {
            match step {
                Step::Range(..) | Step::Put(_) | Step::Delete(_) => into.push(step),
                Step::Txn(nested) => nested.flatten(into),
            }
        }
    }

    fn write(&self, write: &mut Write<'_>) -> TxnResponse {
        let responses = self.steps.iter().map(|step| match step {
            Step::Range(range, order) => Response::ResponseRange(write.range(range, *order)),
            Step::Put(put) => Response::ResponsePut(write.put(put)),
            Step::Delete(delete) => Response::ResponseDeleteRange(write.delete_range(delete)),
            Step::Txn(nested) => Response::ResponseTxn(nested.write(write)),
        });
        let responses = responses.map(|response| ResponseOp { response: Some(response) }).collect();
        self.response(responses)
    }

    fn read(&self, store: &Store, answer: &mut Answer) -> Result<TxnResponse, ApiError> {
        let current = store.revision();
        let responses = self.steps.iter().map(|step| match step {
            Step::Range(range, order) => {
                let at = if range.revision > 0 { range.revision } else { current };
                let response = store.read(range, *order, at, current, answer);
                answer.check().map(|()| Response::ResponseRange(response))
            }
            Step::Put(_) | Step::Delete(_) => Err(ApiError::KeyNotFound),
            Step::Txn(nested) => Ok(Response::ResponseTxn(nested.read(store, answer)?)),
        });
        let responses = responses
            .map(|response| response.map(|response| ResponseOp { response: Some(response) }))
            .collect::<Result<_, _>>()?;
        Ok(self.response(responses))
    }

    /// As in etcd, a nested response has an empty header.
    fn response(&self, responses: Vec<ResponseOp>) -> TxnResponse {
        let succeeded = self.succeeded;
        planted!(SuccessAlwaysReported if self.steps.is_empty() => let succeeded = true);
        TxnResponse { header: Some(ResponseHeader::default()), succeeded, responses }
    }
}
