//! The KV service.

use super::{Api, Caller, memory, validate};
use crate::alarm;
use crate::auth::{self, Needs};
use crate::backend::Backend;
use crate::error::ApiError;
use crate::mvcc::{Forecast, is_read_only};
use crate::proto::etcdserverpb::alarm_request::AlarmAction;
use crate::proto::etcdserverpb::{
    AlarmRequest, AlarmType, CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse,
    PutRequest, PutResponse, RangeRequest, RangeResponse, RequestOp, TxnRequest, TxnResponse, request_op,
};
use crate::proto::internal::command::Request;
use crate::state_machine::{Response, StateMachine};
use std::time::Duration;
use store::pool::Claim;

/// Bytes that etcd adds around a request before it checks the size: a header whose id takes nine or, as assumed here,
/// ten bytes.
const ENVELOPE_BYTES: usize = 14;

/// Interval at which a physical compaction checks whether it is complete.
const SCRUB_POLL: Duration = Duration::from_millis(2);

impl<B: Backend> Api<B> {
    /// Reads keys: linearizably, or from this member's local state if `serializable` is set.
    ///
    /// # Errors
    /// Why the request is invalid, or why no quorum confirmed the read. A read never changes the store.
    pub(crate) async fn range(&self, request: RangeRequest) -> Result<RangeResponse, ApiError> {
        validate::range(&request)?;
        if !request.serializable {
            // As in etcd, a learner may read for its own health check.
            if self.backend.status().is_learner && Caller::current() != Caller::Server {
                return Err(ApiError::NotForLearner);
            }
            self.backend.read_index().await?;
        }
        let read = || {
            let state = self.backend.state();
            self.permit_range(&state, &request)?;
            state.kv().range(&request)
        };
        let mut response = self.read_with_room(read).await?;
        self.complete(&mut response.header);
        Ok(response)
    }

    pub(super) fn permit_range(&self, state: &StateMachine, request: &RangeRequest) -> Result<(), ApiError> {
        let mut needs = Vec::new();
        auth::range_needs(request, &mut needs);
        self.permit(state, needs)
    }

    /// Writes a key.
    ///
    /// # Errors
    /// Why the request is invalid, or why its outcome is unknown.
    pub(crate) async fn put(&self, request: PutRequest) -> Result<PutResponse, ApiError> {
        validate::put(&request)?;
        match self.propose(Request::Put(request)).await? {
            Response::Put(mut response) => {
                self.complete(&mut response.header);
                Ok(response)
            }
            other => panic!("a put was answered with {other:?}"),
        }
    }

    /// Deletes keys.
    ///
    /// # Errors
    /// Why the request is invalid, or why its outcome is unknown.
    pub(crate) async fn delete_range(
        &self,
        request: DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, ApiError> {
        validate::delete_range(&request)?;
        match self.propose(Request::DeleteRange(request)).await? {
            Response::DeleteRange(mut response) => {
                self.complete(&mut response.header);
                Ok(response)
            }
            other => panic!("a deletion was answered with {other:?}"),
        }
    }

    /// Carries out a transaction. A read-only transaction is evaluated on this member; it needs no quorum if it
    /// consists only of serializable reads.
    ///
    /// # Errors
    /// Why the request is invalid, or why its outcome is unknown.
    pub(crate) async fn txn(&self, request: TxnRequest) -> Result<TxnResponse, ApiError> {
        validate::txn(&request, self.limits.max_txn_ops)?;
        let operations = memory::operations(&request);
        let _operations = self.pool.claim(operations * memory::OPERATION_BYTES)?;
        // Without nesting, `--max-txn-ops` bounds the time: it holds for the comparisons and for each branch.
        if operations > self.limits.max_txn_ops.saturating_mul(3) {
            self.check_effort(&request)?;
        }
        let mut response = if is_read_only(&request) {
            if !is_serializable(&request) {
                self.backend.read_index().await?;
            }
            let read = || {
                let state = self.backend.state();
                self.permit_txn(&state, &request)?;
                state.kv().read_txn(&request)
            };
            self.read_with_room(read).await?
        } else {
            match self.propose(Request::Txn(request)).await? {
                Response::Txn(response) => response,
                other => panic!("a transaction was answered with {other:?}"),
            }
        };
        self.complete(&mut response.header);
        Ok(response)
    }

    fn permit_txn(&self, state: &StateMachine, request: &TxnRequest) -> Result<(), ApiError> {
        let mut needs = vec![Needs::User];
        auth::txn_needs(request, &mut needs);
        self.permit(state, needs)
    }

    /// Skips a caller without permission: a refusal would reveal the number of keys. That caller is denied later.
    fn check_effort(&self, request: &TxnRequest) -> Result<(), ApiError> {
        let state = self.backend.state();
        self.permit_txn(&state, request).map_or(Ok(()), |()| state.kv().check_effort(request))
    }

    /// Compacts the history up to a revision. A `physical` compaction is answered once this member has freed the
    /// memory.
    ///
    /// # Errors
    /// [`ApiError::Compacted`], [`ApiError::FutureRevision`], or why the outcome is unknown.
    pub(crate) async fn compact(&self, request: CompactionRequest) -> Result<CompactionResponse, ApiError> {
        let mut response = match self.propose(Request::Compaction(request)).await? {
            Response::Compaction(response) => response,
            other => panic!("a compaction was answered with {other:?}"),
        };
        while request.physical && !self.backend.state().kv().compaction_done() {
            crate::runtime::sleep(SCRUB_POLL).await;
        }
        self.complete(&mut response.header);
        Ok(response)
    }

    /// Replicates a client's request, unless the request or its response exceeds a size limit or the store exceeds its
    /// quota.
    pub(super) async fn propose(&self, request: Request) -> Result<Response, ApiError> {
        if request.encoded_len() + ENVELOPE_BYTES > self.limits.max_request_bytes {
            return Err(ApiError::RequestTooLarge);
        }
        let cost = alarm::cost_bytes(&request);
        if cost > 0 && self.limits.quota_bytes.is_some_and(|quota| self.backend.size_bytes() + cost > quota) {
            self.raise_no_space().await;
            return Err(ApiError::NoSpace);
        }
        let proposer = self.proposer()?;
        let _response = self.claim_response(&request)?;
        self.backend.propose_as(request, proposer).await
    }

    /// Claims the memory for the response to a write, if it may be large.
    fn claim_response(&self, request: &Request) -> Result<Option<Claim>, ApiError> {
        let Some(forecast) = Forecast::of(request) else { return Ok(None) };
        let state = self.backend.state();
        // A refusal would reveal sizes. This state may be stale, so the permission is decided when the command is applied.
        if self.permit(&state, auth::needs_of(request)).is_err() {
            return Ok(None);
        }
        forecast.claim(state.kv()).map(Some)
    }

    /// Raises the NOSPACE alarm for this member, unless it is already raised.
    async fn raise_no_space(&self) {
        let member_id = self.backend.status().id.0;
        let known = self.backend.state().alarms().list(AlarmType::Nospace);
        if known.iter().any(|alarm| alarm.member_id == member_id) {
            return;
        }
        tracing::warn!(quota_bytes = self.limits.quota_bytes, "the store has reached its quota");
        let action = AlarmAction::Activate.into();
        let alarm = AlarmType::Nospace.into();
        let raise = Request::Alarm(AlarmRequest { action, member_id, alarm });
        if let Err(error) = self.backend.propose(raise).await {
            tracing::warn!(?error, "cannot raise the alarm; the next write that is refused tries again");
        }
    }
}

/// Whether the transaction has at least one operation and all of them are serializable reads. etcd also accepts a
/// transaction with comparisons only and answers it from possibly stale local state. The client has not asked for that,
/// so such a transaction is linearizable here.
fn is_serializable(request: &TxnRequest) -> bool {
    let serializable = |op: &RequestOp| match &op.request {
        Some(request_op::Request::RequestRange(range)) => range.serializable,
        Some(request_op::Request::RequestTxn(nested)) => is_serializable(nested),
        Some(request_op::Request::RequestPut(_) | request_op::Request::RequestDeleteRange(_)) | None => false,
    };
    let mut ops = request.success.iter().chain(&request.failure).peekable();
    planted!(OneRangeMakesSerializable => return ops.any(serializable));
    ops.peek().is_some() && ops.all(serializable)
}
