//! Calls of any method, with encoded messages.

use super::client::{Answer, Client, millis};
use super::error::DriverError;
use bytes::Bytes;
use http::uri::PathAndQuery;
use proto::bytes_codec::BytesCodec;
use proto::table::{MESSAGES, METHODS};
use std::sync::LazyLock;
use std::time::Duration;
use tonic::Request;
use tonic::client::Grpc;

/// Minimum timeout of a call. Some clients are meant to give up early, but here each unknown outcome costs precision.
const DEADLINE_MIN: Duration = Duration::from_secs(1);
/// The methods that answer with a stream.
const STREAMS: [&str; 4] = ["/Watch", "/LeaseKeepAlive", "/Snapshot", "/Observe"];

/// A method of the protocol. Shared with the simulator.
#[derive(Clone, Debug)]
pub struct Signature {
    pub path: &'static str,
    /// The name in a history.
    pub name: String,
    /// The full names of the messages.
    pub request: &'static str,
    pub response: &'static str,
}

impl Signature {
    /// Those of all methods.
    pub fn all() -> &'static [Signature] {
        static ALL: LazyLock<Vec<Signature>> =
            LazyLock::new(|| METHODS.iter().map(|path| Signature::of(path).expect(path)).collect());
        &ALL
    }

    fn of(path: &'static str) -> Option<Signature> {
        let (service, method) = path.strip_prefix('/')?.split_once('/')?;
        let (package, service) = service.rsplit_once('.')?;
        let (prefix, stems) = match (service, method) {
            ("Health", _) => ("Health", ["Check"; 2]),
            (_, "Compact") => ("", ["Compaction"; 2]),
            (_, "Observe") => ("", ["Leader"; 2]),
            (_, "RangeStream") => ("", ["Range", method]),
            _ => ("", [method; 2]),
        };
        let message = |stem: &str, end: &str| {
            let names = [format!("{package}.{stem}{end}"), format!("{package}.{service}{stem}{end}")];
            MESSAGES.iter().map(|(name, _)| *name).find(|name| names.iter().any(|known| known == name))
        };
        let request = message(stems[0], "Request")?;
        let response = message(stems[1], "Response")?;
        Some(Signature { path, name: format!("{prefix}{method}"), request, response })
    }
}

#[derive(Clone, Copy)]
pub(crate) enum Credentials<'a> {
    /// The operator's token if the client has one, and otherwise its user's.
    Operator,
    Token(&'a str),
    None,
}

impl Client {
    /// Sends one request to the gRPC path `method`, and returns the first response. It never connects, so successive calls
    /// reach the same process. The caller passes an error to [`Client::after`].
    pub(crate) fn call_encoded(
        &self,
        method: &'static str,
        message: Bytes,
        credentials: Credentials<'_>,
    ) -> Answer<Bytes> {
        let token = match credentials {
            Credentials::Token(token) => Some(token),
            Credentials::Operator | Credentials::None => None,
        };
        if let Some(port) = self.port() {
            return port.call(method, message, token);
        }
        let not_sent = |text: &str| -> Answer<Bytes> {
            Box::pin(std::future::ready(Err(DriverError::NotSent { text: text.into() })))
        };
        let Some((connection, access)) = self.open_connection() else {
            return not_sent("the connection is closed");
        };
        if let Err(error) = access.admit(method, &message) {
            return Box::pin(std::future::ready(Err(error)));
        }
        let mut request = Request::new(message);
        let deadline = self.deadline().max(DEADLINE_MIN);
        request.set_timeout(deadline);
        if let Credentials::Operator = credentials {
            access.authorize(request.metadata_mut());
            access.authorize_operator(request.metadata_mut());
        }
        if let Some(token) = token {
            let Ok(token) = token.parse() else { return not_sent("the server's token cannot be sent back") };
            request.metadata_mut().insert("token", token);
        }
        let mut grpc = Grpc::with_origin(connection, self.origin()).max_decoding_message_size(usize::MAX);
        let call = async move {
            grpc.ready().await?;
            let path = PathAndQuery::from_static(method);
            let failed = |status| DriverError::from_status(&status);
            let response = if STREAMS.iter().any(|end| method.ends_with(end)) {
                let stream =
                    grpc.server_streaming(request, path, BytesCodec::default()).await.map_err(failed)?;
                stream.into_inner().message().await.map_err(failed)?
            } else {
                Some(grpc.unary(request, path, BytesCodec::default()).await.map_err(failed)?.into_inner())
            };
            response.ok_or_else(|| DriverError::Lost { text: "the stream ended without a response".into() })
        };
        Box::pin(async move {
            let answer = tokio::time::timeout(deadline, call).await;
            answer.unwrap_or(Err(DriverError::Deadline { after_ms: millis(deadline) }))
        })
    }
}
