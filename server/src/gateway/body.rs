//! The body of responses.

use bytes::Bytes;
use http_body_util::{Either, Full};

/// A stream for gRPC and for the gateway's streams, a single piece for all other responses.
pub type Body = Either<tonic::body::Body, Full<Bytes>>;
