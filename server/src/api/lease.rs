//! The Lease service.

use super::streams::End;
use super::{Api, Caller};
use crate::auth::Needs;
use crate::backend::{Backend, LeaseTime};
use crate::error::ApiError;
use crate::lease::TTL_S_MAX;
use crate::proto::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse, LeaseLeasesRequest,
    LeaseLeasesResponse, LeaseRevokeRequest, LeaseRevokeResponse, LeaseStatus, LeaseTimeToLiveRequest,
    LeaseTimeToLiveResponse,
};
use crate::proto::internal::command::Request;
use crate::runtime;
use crate::state_machine::Response;
use futures_util::{Stream, StreamExt as _, stream};
use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use tonic::Status;

/// Maximum number of renewals of one stream that are confirmed together.
const RENEWALS_MAX: usize = 512;

impl<B: Backend> Api<B> {
    /// Grants a lease. The TTL is raised to the configured minimum; if no id is given, a random one is chosen.
    ///
    /// # Errors
    /// [`ApiError::LeaseTtlTooLarge`], [`ApiError::LeaseExists`], or why the outcome is unknown.
    pub(crate) async fn lease_grant(
        &self,
        request: LeaseGrantRequest,
    ) -> Result<LeaseGrantResponse, ApiError> {
        // As in etcd, missing permissions and alarms are reported before an invalid TTL.
        self.authorize(Needs::User)?;
        if request.ttl > TTL_S_MAX {
            self.backend.state().alarms().check(&Request::LeaseGrant(request))?;
            return Err(ApiError::LeaseTtlTooLarge);
        }
        let ttl = request.ttl.max(self.limits.lease_ttl_s_min);
        loop {
            let id = if request.id == 0 { random_id() } else { request.id };
            match self.propose(Request::LeaseGrant(LeaseGrantRequest { id, ttl })).await {
                Ok(Response::LeaseGrant(mut response)) => {
                    self.complete(&mut response.header);
                    return Ok(response);
                }
                Ok(other) => panic!("a grant was answered with {other:?}"),
                Err(ApiError::LeaseExists) if request.id == 0 => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Revokes a lease and deletes its keys at one revision.
    ///
    /// # Errors
    /// [`ApiError::LeaseNotFound`], or why the outcome is unknown.
    pub(crate) async fn lease_revoke(
        &self,
        request: LeaseRevokeRequest,
    ) -> Result<LeaseRevokeResponse, ApiError> {
        match self.propose(Request::LeaseRevoke(request)).await? {
            Response::LeaseRevoke(mut response) => {
                self.complete(&mut response.header);
                Ok(response)
            }
            other => panic!("a revocation was answered with {other:?}"),
        }
    }

    /// Renews leases. Returns a response for each, with TTL 0 if the lease does not exist.
    ///
    /// # Errors
    /// Why the leader could not be reached; the state of the leases is unknown then.
    pub(crate) async fn lease_renew(&self, ids: Vec<i64>) -> Result<Vec<LeaseKeepAliveResponse>, ApiError> {
        if self.backend.auth_enabled() {
            let state = self.backend.state();
            let needs = ids.iter().map(|id| Needs::WriteLease(*id));
            self.permit(&state, [Needs::User].into_iter().chain(needs))?;
        }
        // As in etcd, the header shows the revision before the renewal.
        let header = self.current_header();
        let times = self.backend.lease_times(ids.clone(), true).await?;
        let answer = |(id, time): (i64, Option<LeaseTime>)| LeaseKeepAliveResponse {
            header,
            id,
            ttl: time.map_or(0, |time| time.granted_ttl_s),
        };
        Ok(ids.into_iter().zip(times).map(answer).collect())
    }

    /// Returns the remaining time of a lease, or TTL -1 if it does not exist.
    ///
    /// # Errors
    /// Why the leader could not be reached.
    pub(crate) async fn lease_time_to_live(
        &self,
        request: LeaseTimeToLiveRequest,
    ) -> Result<LeaseTimeToLiveResponse, ApiError> {
        let id = request.id;
        self.authorize(Needs::User)?;
        let times = self.backend.lease_times(vec![id], false).await?;
        let time = times.into_iter().next().flatten();
        let keys = match time {
            Some(_) if request.keys => {
                self.backend.read_index().await?;
                let state = self.backend.state();
                self.permit(&state, [Needs::ReadLease(id)])?;
                state.lease_keys(id).into_iter().map(Into::into).collect()
            }
            _ => Vec::new(),
        };
        let remaining_s = |time: LeaseTime| i64::try_from(time.remaining.as_secs()).unwrap_or(i64::MAX);
        Ok(LeaseTimeToLiveResponse {
            header: self.current_header(),
            id,
            ttl: time.map_or(-1, remaining_s),
            granted_ttl: time.map_or(0, |time| time.granted_ttl_s),
            keys,
        })
    }

    /// Lists all leases by id. The caller must be permitted to read the keys of each of them.
    ///
    /// # Errors
    /// Why no quorum confirmed the list, or why the caller is not permitted.
    pub(crate) async fn lease_leases(
        &self,
        _request: LeaseLeasesRequest,
    ) -> Result<LeaseLeasesResponse, ApiError> {
        self.backend.read_index().await?;
        let leases: Vec<LeaseStatus> = {
            let state = self.backend.state();
            let leases: Vec<_> = state.leases().iter().map(|(id, _)| LeaseStatus { id }).collect();
            let needs = leases.iter().map(|lease| Needs::ReadLease(lease.id));
            self.permit(&state, [Needs::User].into_iter().chain(needs))?;
            leases
        };
        Ok(LeaseLeasesResponse { header: self.current_header(), leases })
    }
}

pub(crate) type KeepAlives = Pin<Box<dyn Stream<Item = Result<LeaseKeepAliveResponse, Status>> + Send>>;

/// Answers renewals in order. Renewals that arrive while others are being confirmed are confirmed together.
pub(crate) fn keep_alives<B, R>(api: Arc<Api<B>>, requests: R, end: End) -> KeepAlives
where
    B: Backend,
    R: Stream<Item = Result<LeaseKeepAliveRequest, Status>> + Send + Unpin + 'static,
{
    struct State<B, R> {
        api: Arc<Api<B>>,
        requests: R,
        end: Option<End>,
        answers: VecDeque<LeaseKeepAliveResponse>,
        caller: Caller,
    }
    let state = State {
        api,
        requests: requests.ready_chunks(RENEWALS_MAX),
        end: Some(end),
        answers: VecDeque::new(),
        caller: Caller::current(),
    };
    Box::pin(stream::unfold(state, |mut state| async move {
        loop {
            if let Some(answer) = state.answers.pop_front() {
                return Some((Ok(answer), state));
            }
            let end = state.end.as_mut()?;
            let renewed = tokio::select! {
                biased;
                error = end.wait() => Err(error.into()),
                requests = state.requests.next() => {
                    let ids = requests?.into_iter().map(|request| request.map(|request| request.id));
                    match ids.collect::<Result<Vec<i64>, Status>>() {
                        Ok(ids) => tokio::select! {
                            biased;
                            renewed = state.caller.clone().calls(state.api.lease_renew(ids)) => renewed.map_err(Status::from),
                            error = end.wait() => Err(error.into()),
                        },
                        Err(status) => Err(status),
                    }
                }
            };
            match renewed {
                Ok(answers) => state.answers.extend(answers),
                Err(status) => {
                    state.end = None;
                    return Some((Err(status), state));
                }
            }
        }
    }))
}

/// An unpredictable positive number.
fn random_id() -> i64 {
    (runtime::random() >> 1).max(1).cast_signed()
}
