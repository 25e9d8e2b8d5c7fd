//! The standard gRPC health service, for load balancers and probes.

use super::Api;
use super::streams::End;
use crate::backend::Backend;
use crate::proto::health::health_check_response::ServingStatus;
use crate::proto::health::{HealthCheckRequest, HealthCheckResponse};
use futures_util::{Stream, StreamExt as _, stream};
use std::future::ready;
use tonic::Status;

/// The server as a whole (empty service name) is always SERVING while it responds.
pub(super) async fn check(request: HealthCheckRequest) -> Result<HealthCheckResponse, Status> {
    if request.service.is_empty() {
        answer(ServingStatus::Serving)
    } else {
        Err(Status::not_found("unknown service"))
    }
}

/// Streams the current status, and once more when the server stops.
pub(super) fn watch<B: Backend>(
    api: &Api<B>,
    request: &HealthCheckRequest,
) -> impl Stream<Item = Result<HealthCheckResponse, Status>> + Send + use<B> {
    let (now, last) = if request.service.is_empty() {
        (ServingStatus::Serving, ServingStatus::NotServing)
    } else {
        (ServingStatus::ServiceUnknown, ServingStatus::ServiceUnknown)
    };
    let mut end = End::new(api, false);
    let last = async move {
        end.wait().await;
        answer(last)
    };
    stream::once(ready(answer(now))).chain(stream::once(last))
}

fn answer(status: ServingStatus) -> Result<HealthCheckResponse, Status> {
    Ok(HealthCheckResponse { status: status.into() })
}
