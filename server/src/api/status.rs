//! Errors on the wire: HTTP codes, and the texts of etcd's gRPC library.

use super::methods::Service;
use crate::error::ApiError;
use http::{HeaderValue, StatusCode};
use strum::VariantArray;
use tonic::metadata::MetadataValue;
use tonic::{Code, Status};

/// The HTTP status with which the JSON gateway reports a gRPC code. Source: grpc-gateway's table.
pub(crate) fn http_status(code: Code) -> StatusCode {
    match code {
        Code::Ok => StatusCode::OK,
        // "Client closed request": not one of the registered codes.
        Code::Cancelled => StatusCode::from_u16(499).unwrap_or(StatusCode::REQUEST_TIMEOUT),
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => StatusCode::BAD_REQUEST,
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::Unknown | Code::Internal | Code::DataLoss => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

/// The error for a message above the size limit, with the text of etcd's gRPC library.
pub(crate) fn message_too_large(bytes: usize, limit: usize) -> Status {
    Status::resource_exhausted(format!("grpc: received message larger than max ({bytes} vs. {limit})"))
}

/// The error for a malformed request, with the text of etcd's gRPC library.
pub(super) fn undecodable(error: &prost::DecodeError) -> Status {
    let text = error.to_string();
    let why = text.trim_start_matches("failed to decode Protobuf message: ");
    if why.ends_with("recursion limit reached") && why.contains("TxnRequest") {
        return ApiError::TXN_TOO_DEEP.into();
    }
    let why = if why.ends_with("buffer underflow") { "unexpected EOF" } else { why };
    Status::internal(format!("grpc: error unmarshalling request: {why}"))
}

/// The error for a call with compressed messages.
pub(super) fn compressed(encoding: &HeaderValue) -> Status {
    let mut status = Status::unimplemented(format!("grpc-encoding {encoding:?} is not supported"));
    status.metadata_mut().insert("grpc-accept-encoding", MetadataValue::from_static("identity"));
    status
}

/// The error for an unknown service or method.
pub(super) fn unknown(path: &str) -> Status {
    match path.strip_prefix('/').and_then(|path| path.rsplit_once('/')) {
        Some((service, method)) if Service::VARIANTS.iter().any(|known| known.name() == service) => {
            Status::unimplemented(format!("unknown method {method} for service {service}"))
        }
        Some((service, _)) => Status::unimplemented(format!("unknown service {service}")),
        None => Status::unimplemented(format!("malformed method name: {path:?}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_methods_and_services_have_different_errors() {
        for (path, want) in [
            ("/etcdserverpb.KV/Nope", "unknown method Nope for service etcdserverpb.KV"),
            ("/etcdserverpb.Nope/Range", "unknown service etcdserverpb.Nope"),
            ("/a/b/c", "unknown service a/b"),
            ("/", "malformed method name: \"/\""),
            ("*", "malformed method name: \"*\""),
        ] {
            let status = unknown(path);
            assert_eq!((status.code(), status.message()), (Code::Unimplemented, want), "{path}");
        }
    }
}
