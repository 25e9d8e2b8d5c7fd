//! The connection from simulated clients to a member: direct calls of its API.

use super::{backend::SimBackend, time::SimTime};
use server::{
    api::{Api, Limits},
    error::ApiError,
    proto::etcdserverpb::{
        AuthRoleAddRequest, AuthRoleAddResponse, AuthRoleGetRequest, AuthRoleGetResponse,
        AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse, CompactionRequest,
        CompactionResponse, DeleteRangeRequest, DeleteRangeResponse, LeaseGrantRequest, LeaseGrantResponse,
        LeaseRevokeRequest, LeaseRevokeResponse, LeaseTimeToLiveRequest, LeaseTimeToLiveResponse, PutRequest,
        PutResponse, RangeRequest, RangeResponse, TxnRequest, TxnResponse, WatchRequest, WatchResponse,
    },
};
use std::{
    future::Future,
    pin::Pin,
    sync::{Arc, Mutex, PoisonError},
    task::{Context, Poll},
    time::Duration,
};
use tokio::sync::mpsc;
use tokio_stream::{Stream, StreamExt as _, wrappers::ReceiverStream};
use tonic::Status;
use workload::driver::{Answer, Clock, DriverError, Port, Responses};

/// The entry point of a member. Every start of the member connects it to a new [`SimBackend`]. All clones are the same
/// one.
#[derive(Clone, Default)]
pub(super) struct MemberApi(Arc<Mutex<Option<Arc<Api<SimBackend>>>>>);

impl MemberApi {
    /// Connects it to a new backend.
    pub(super) fn connect(&self, backend: SimBackend, progress_interval: Duration) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) =
            Some(Arc::new(Api::new(backend, Limits { progress_interval, ..Limits::default() })));
    }

    /// The API, if the member accepts requests.
    fn serving(&self) -> Result<Arc<Api<SimBackend>>, DriverError> {
        let api = self.0.lock().unwrap_or_else(PoisonError::into_inner).clone();
        api.filter(|api| api.backend().is_serving())
            .ok_or_else(|| DriverError::Refused { text: "simulated: not serving".into() })
    }
}

/// The API of a member, as the driver's client calls it.
pub(super) struct SimPort {
    api: MemberApi,
    time: SimTime,
    /// Timeout of a call.
    deadline: Duration,
}

impl SimPort {
    pub(super) fn new(api: MemberApi, time: SimTime, deadline: Duration) -> SimPort {
        SimPort { api, time, deadline }
    }

    fn call<T: Send + 'static, F: Future<Output = Result<T, ApiError>> + Send + 'static>(
        &self,
        call: impl FnOnce(Arc<Api<SimBackend>>) -> F,
    ) -> Answer<T> {
        let api = match self.api.serving() {
            Ok(api) => api,
            Err(error) => return Box::pin(async { Err(error) }),
        };
        let answer = call(api);
        let (clock, deadline) = (self.clock(), self.deadline);
        Box::pin(async move {
            match clock.timeout_at(clock.now() + deadline, answer).await {
                Some(answer) => answer.map_err(|error| DriverError::from_status(&Status::from(error))),
                None => Err(DriverError::Deadline {
                    after_ms: u64::try_from(deadline.as_millis()).unwrap_or(u64::MAX),
                }),
            }
        })
    }
}

impl Port for SimPort {
    fn range(&self, request: RangeRequest) -> Answer<RangeResponse> {
        self.call(|api| async move { api.range(request).await })
    }

    fn put(&self, request: PutRequest) -> Answer<PutResponse> {
        self.call(|api| async move { api.put(request).await })
    }

    fn delete_range(&self, request: DeleteRangeRequest) -> Answer<DeleteRangeResponse> {
        self.call(|api| async move { api.delete_range(request).await })
    }

    fn txn(&self, request: TxnRequest) -> Answer<TxnResponse> {
        self.call(|api| async move { api.txn(request).await })
    }

    fn compact(&self, request: CompactionRequest) -> Answer<CompactionResponse> {
        // The world's ticks free the memory, so that the client need not wait for it.
        self.call(|api| async move { api.compact(CompactionRequest { physical: false, ..request }).await })
    }

    fn lease_grant(&self, request: LeaseGrantRequest) -> Answer<LeaseGrantResponse> {
        self.call(|api| async move {
            // The id is chosen here, because the server would choose a random one.
            let id = if request.id == 0 { api.backend().fresh_lease() } else { request.id };
            api.lease_grant(LeaseGrantRequest { id, ..request }).await
        })
    }

    fn lease_revoke(&self, request: LeaseRevokeRequest) -> Answer<LeaseRevokeResponse> {
        self.call(|api| async move { api.lease_revoke(request).await })
    }

    fn lease_time_to_live(&self, request: LeaseTimeToLiveRequest) -> Answer<LeaseTimeToLiveResponse> {
        self.call(|api| async move { api.lease_time_to_live(request).await })
    }

    fn lease_keep_alive(&self, id: i64) -> Answer<i64> {
        self.call(|api| async move {
            // The server confirms all waiting renewals of a stream together. No lease has the id 0.
            let answers = api.lease_renew(if id % 2 == 0 { vec![id] } else { vec![0, id] }).await?;
            Ok(answers.last().map_or(0, |answer| answer.ttl))
        })
    }

    fn role_add(&self, request: AuthRoleAddRequest) -> Answer<AuthRoleAddResponse> {
        self.call(|api| async move { api.role_add(request).await })
    }

    fn role_grant_permission(
        &self,
        request: AuthRoleGrantPermissionRequest,
    ) -> Answer<AuthRoleGrantPermissionResponse> {
        self.call(|api| async move { api.role_grant_permission(request).await })
    }

    fn role_get(&self, request: AuthRoleGetRequest) -> Answer<AuthRoleGetResponse> {
        self.call(|api| async move { api.role_get(request).await })
    }

    fn watch(&self, requests: mpsc::Receiver<WatchRequest>) -> Result<Responses, DriverError> {
        let api = self.api.serving()?;
        let requests = ReceiverStream::new(requests).map(Ok);
        let answers = Box::pin(api.watch(Box::pin(requests)));
        Ok(Responses::Here(Box::pin(WatchStream { number: api.backend().number(), api, answers })))
    }

    fn clock(&self) -> Clock {
        Clock::Virtual(Arc::new(self.time.clone()))
    }
}

/// A stream of watch responses. It breaks when the member stops.
struct WatchStream {
    number: u64,
    api: Arc<Api<SimBackend>>,
    answers: Pin<Box<dyn Stream<Item = Result<WatchResponse, Status>> + Send>>,
}

impl Stream for WatchStream {
    type Item = Result<WatchResponse, DriverError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.api.backend().is_stopped() {
            return Poll::Ready(Some(Err(DriverError::Lost { text: "simulated: the member died".into() })));
        }
        if self.api.backend().is_stalled(self.number) {
            // The member's next tick polls the client again.
            return Poll::Pending;
        }
        let answer = self.answers.as_mut().poll_next(context);
        answer.map(|answer| answer.map(|answer| answer.map_err(|status| DriverError::from_status(&status))))
    }
}
