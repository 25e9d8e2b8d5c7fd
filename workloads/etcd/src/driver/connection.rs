//! One HTTP/2 connection, as a service for tonic's clients.
//!
//! tonic's own channel reconnects and queues automatically, so a caller cannot distinguish a request that was never
//! sent from one that was lost on the way. Here, each connection is a single TCP connection, and every error tells
//! whether the request was sent.

use super::access::Access;
use super::error::{DriverError, chain};
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tonic::body::Body;

/// A TCP stream, encrypted or not. As a trait object, since each type of stream would be a further copy of HTTP/2.
trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// An open connection to one member. All clones share it.
#[derive(Clone)]
pub(super) struct Connection {
    sender: http2::SendRequest<Body>,
}

impl Connection {
    /// Connects to `authority` (`host:port`). If this fails, no part of a request has been sent.
    pub(super) async fn open(
        authority: &str,
        access: &Access,
        within: Duration,
    ) -> Result<Connection, DriverError> {
        let after_ms = u64::try_from(within.as_millis()).unwrap_or(u64::MAX);
        tokio::time::timeout(within, Connection::connect_boxed(authority, access))
            .await
            .unwrap_or(Err(DriverError::ConnectTimeout { after_ms }))
    }

    /// Boxed, so that other crates do not compile TLS and HTTP/2 again.
    fn connect_boxed<'a>(
        authority: &'a str,
        access: &'a Access,
    ) -> Pin<Box<dyn Future<Output = Result<Connection, DriverError>> + Send + 'a>> {
        Box::pin(Connection::connect(authority, access))
    }

    async fn connect(authority: &str, access: &Access) -> Result<Connection, DriverError> {
        let refused = |error: &(dyn std::error::Error + 'static)| DriverError::Refused { text: chain(error) };
        let stream = TcpStream::connect(authority).await.map_err(|error| refused(&error))?;
        stream.set_nodelay(true).map_err(|error| refused(&error))?;
        let Some(tls) = access.tls() else { return Connection::speak(Box::new(stream)).await };
        let encrypted = tls.connector.connect(tls.name.clone(), stream).await;
        let encrypted = encrypted.map_err(|error| DriverError::Handshake { text: error.to_string() })?;
        Connection::speak(Box::new(encrypted)).await
    }

    /// Starts HTTP/2 on an open stream.
    async fn speak(stream: Box<dyn Stream>) -> Result<Connection, DriverError> {
        let (sender, connection) = http2::Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .handshake(TokioIo::new(stream))
            .await
            .map_err(|error| DriverError::Refused { text: chain(&error) })?;
        // The task ends when the last sender is dropped, or when the connection breaks. Each call in flight gets its
        // own error.
        tokio::spawn(async move {
            if let Err(error) = connection.await {
                tracing::debug!(error = %chain(&error), "a connection broke");
            }
        });
        Ok(Connection { sender })
    }

    /// Whether the connection is known to be unusable.
    pub(super) fn is_closed(&self) -> bool {
        self.sender.is_closed()
    }
}

impl tower::Service<http::Request<Body>> for Connection {
    type Response = http::Response<Incoming>;
    type Error = DriverError;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, DriverError>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), DriverError>> {
        self.sender.poll_ready(context).map_err(|error| DriverError::NotSent { text: chain(&error) })
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let answer = self.sender.try_send_request(request);
        Box::pin(async move {
            answer.await.map_err(|mut error| {
                // The request is returned only if no part of it was written to the connection.
                if error.take_message().is_some() {
                    DriverError::NotSent { text: chain(error.error()) }
                } else {
                    DriverError::Lost { text: chain(error.error()) }
                }
            })
        })
    }
}
