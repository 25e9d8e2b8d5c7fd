//! Client connections: detects HTTP/2 or HTTP/1.1 from the first bytes and serves it.

mod body;
mod driver;

use super::App;
use super::counted::Counted;
use super::web_access::Route;
use crate::api::CommonName;
use crate::backend::Backend;
use crate::http2::frame::PREFACE;
use crate::runtime;
use bytes::{Bytes, BytesMut};
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use std::convert::Infallible;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, watch};

/// Memory of a connection in bytes, without the buffers of its protocol.
const CONNECTION_BYTES: usize = 12 << 10;
/// Maximum size in bytes of the read buffer for HTTP/1.1, and so of a request's headers.
const HTTP1_READ_BYTES: usize = 32 << 10;

/// A silent caller must not keep its slot for ever. As in gRPC's server for Go.
const FIRST_BYTES_TIMEOUT: Duration = Duration::from_secs(120);

/// An accepted connection, without its socket.
pub(crate) struct Client {
    /// For the log.
    pub(crate) address: String,
    pub(crate) route: Route,
    pub(crate) slot: Option<OwnedSemaphorePermit>,
}

/// A client's socket: TCP or a Unix socket, encrypted or not.
pub(crate) trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Socket for S {}

/// Serves a connection until its client closes it or, after `stopping` has changed, until its in-flight requests are
/// finished.
pub(crate) async fn serve<B: Backend>(
    socket: Box<dyn Socket>,
    Client { address, route, slot }: Client,
    common_name: Option<CommonName>,
    app: Arc<App<B>>,
    stopping: watch::Receiver<()>,
) {
    let account = app.new_account();
    let Ok(memory) = account.keep(CONNECTION_BYTES) else {
        return tracing::warn!(
            client = address,
            error = "no memory for it",
            "rejected connection on client endpoint"
        );
    };
    let socket = Counted { socket, metrics: app.metrics(), account: account.clone(), memory, _slot: slot };
    account.serve(&address, Box::pin(serve_protocol(socket, route, common_name, app, stopping))).await;
}

async fn serve_protocol<B: Backend>(
    mut socket: Counted<Box<dyn Socket>>,
    route: Route,
    common_name: Option<CommonName>,
    app: Arc<App<B>>,
    mut stopping: watch::Receiver<()>,
) {
    let first = tokio::select! {
        biased;
        first = runtime::timeout(FIRST_BYTES_TIMEOUT, read_first_bytes(&mut socket)) => {
            first.unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into()))
        }
        // An error means that the sender is gone, which has the same effect.
        _ = stopping.changed() => return,
    };
    let result = match first {
        Ok(first) if first.starts_with(PREFACE) => {
            let account = socket.account.clone();
            driver::serve(socket, account, &first[PREFACE.len()..], common_name, app, stopping).await;
            Ok(())
        }
        Ok(first) => {
            socket.memory.set(CONNECTION_BYTES + HTTP1_READ_BYTES);
            serve_http1(PrefixedSocket { first: first.freeze(), socket }, route, app, stopping).await
        }
        Err(error) => Err(error.into()),
    };
    if let Err(error) = result {
        tracing::debug!(error, "connection ended");
    }
}

/// Reads until it is clear whether the client sends the HTTP/2 preface; returns less if the connection ends.
async fn read_first_bytes(socket: &mut (impl AsyncRead + Unpin)) -> io::Result<BytesMut> {
    let mut first = BytesMut::with_capacity(1024);
    while first.len() < PREFACE.len() && PREFACE.starts_with(&first) && socket.read_buf(&mut first).await? > 0
    {
    }
    Ok(first)
}

async fn serve_http1<B: Backend>(
    socket: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    route: Route,
    app: Arc<App<B>>,
    mut stopping: watch::Receiver<()>,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    // A certificate's common name identifies a user only over gRPC, which requires HTTP/2. As in etcd.
    let service = service_fn(|mut request: http::Request<hyper::body::Incoming>| {
        // Browsers use HTTP/2 only with TLS, so its requests need no route.
        request.extensions_mut().insert(route);
        let app = Arc::clone(&app);
        async move { Ok::<_, Infallible>(app.handle(request).await) }
    });
    let connection = hyper::server::conn::http1::Builder::new()
        .timer(TokioTimer::new())
        .max_buf_size(HTTP1_READ_BYTES)
        // Otherwise hyper copies responses into a buffer that has no claim.
        .writev(true)
        .serve_connection(TokioIo::new(socket), service)
        .with_upgrades();
    let mut connection = std::pin::pin!(connection);
    let result = tokio::select! {
        result = &mut connection => result,
        _ = stopping.changed() => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    result.map_err(Into::into)
}

/// A socket whose first bytes have already been read.
pub(super) struct PrefixedSocket<S> {
    first: Bytes,
    socket: S,
}

impl<S> PrefixedSocket<S> {
    pub(super) fn new(first: &[u8], socket: S) -> PrefixedSocket<S> {
        PrefixedSocket { first: Bytes::copy_from_slice(first), socket }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for PrefixedSocket<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.first.is_empty() {
            return Pin::new(&mut self.socket).poll_read(cx, buffer);
        }
        let count = self.first.len().min(buffer.remaining());
        buffer.put_slice(&self.first.split_to(count));
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for PrefixedSocket<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write_vectored(cx, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }
}
