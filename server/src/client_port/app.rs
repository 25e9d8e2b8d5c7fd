//! The application behind a client port.

use crate::api::account::Account;
use crate::api::grpc::{Grpc, is_grpc};
use crate::api::tokens::Tokens;
use crate::api::unary::{CallHeaders, Unary};
use crate::api::{Api, Caller, CommonName, ConnectionLimits, Limits, TOKEN_TTL};
use crate::backend::Backend;
use crate::gateway::{Body, Gateway};
use crate::metrics::Metrics;
use bytes::Bytes;
use http::{Request, Response};
use http_body_util::Either;
use std::error::Error;
use std::sync::Arc;

/// gRPC, the JSON gateway, and the pages for probes and dashboards. Shared by all connections of all ports.
#[derive(Debug)]
pub struct App<B> {
    grpc: Arc<Grpc<B>>,
    gateway: Arc<Gateway<B>>,
    metrics: Arc<Metrics>,
    /// Whether only the pages of [`Gateway::watched`] are served.
    monitoring_only: bool,
}

impl<B> Clone for App<B> {
    fn clone(&self) -> App<B> {
        App {
            grpc: Arc::clone(&self.grpc),
            gateway: Arc::clone(&self.gateway),
            metrics: Arc::clone(&self.metrics),
            monitoring_only: self.monitoring_only,
        }
    }
}

/// Builds the application for a client port, with simple tokens.
pub fn app<B: Backend>(backend: B, limits: Limits, metrics: Arc<Metrics>) -> App<B> {
    app_with(backend, limits, metrics, Arc::new(Tokens::simple(TOKEN_TTL)))
}

/// Like [`app`], with another kind of tokens.
pub fn app_with<B: Backend>(
    backend: B,
    limits: Limits,
    metrics: Arc<Metrics>,
    tokens: Arc<Tokens>,
) -> App<B> {
    let api = Arc::new(Api::with_tokens(backend, limits, tokens));
    let gateway = Arc::new(Gateway::new(Arc::clone(&api), metrics.clone()));
    App { grpc: Arc::new(Grpc::new(&api)), gateway, metrics, monitoring_only: false }
}

impl<B: Backend> App<B> {
    /// The application for a port of `--listen-metrics-urls`: only metrics and health.
    pub fn monitoring_only(&self) -> App<B> {
        App { monitoring_only: true, ..self.clone() }
    }

    /// The metrics that count the bytes of connections.
    pub(super) fn metrics(&self) -> Arc<Metrics> {
        self.metrics.clone()
    }

    /// Opens the account of a new connection.
    pub(super) fn new_account(&self) -> Account {
        Account::new(&self.grpc.api.pool)
    }

    /// Keep-alive settings and stream limit of a connection.
    pub(super) fn connection_limits(&self) -> ConnectionLimits {
        self.grpc.api.limits().connections
    }

    /// Maximum size of any message in bytes.
    pub(super) fn max_message_bytes(&self) -> usize {
        self.grpc.api.limits().max_message_bytes()
    }

    /// Decodes a request's headers into a call, if [`App::unary`] serves it.
    pub(super) fn call_of(&self, request: &Request<()>, name: Option<&CommonName>) -> Option<CallHeaders> {
        CallHeaders::of(request, name).filter(|_| !self.monitoring_only)
    }

    /// Serves a call of the KV service. Returns the encoded message with its length prefix, or the error.
    pub(super) async fn unary(&self, call: &CallHeaders, unary: Unary) -> Result<Bytes, tonic::Status> {
        self.grpc.unary(call, unary).await
    }

    /// Ends all streams, because the server stops.
    pub(super) fn close(&self) {
        self.grpc.api.close();
    }

    /// Handles one request; errors are returned as responses too.
    pub async fn handle<R>(&self, request: Request<R>) -> Response<Body>
    where
        R: hyper::body::Body<Data = Bytes> + Send + 'static,
        R::Error: Into<Box<dyn Error + Send + Sync>> + Send,
    {
        if self.monitoring_only {
            self.gateway.watched(request.method(), request.uri(), &self.grpc.counters).await
        } else if is_grpc(request.headers()) {
            let caller = Caller::client(request.headers(), request.extensions().get());
            caller.calls(self.grpc.call(request)).await.map(Either::Left)
        } else {
            // A certificate's common name identifies a user only over gRPC, as in etcd.
            let caller = Caller::client(request.headers(), None);
            caller.calls(self.gateway.handle(request, &self.grpc.counters)).await
        }
    }
}
