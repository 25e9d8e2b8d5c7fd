//! The application behind a client port.

use super::slots::Slots;
use super::web_access::{self, WebAccess};
use crate::api::account::Account;
use crate::api::grpc::{Grpc, is_grpc};
use crate::api::tokens::Tokens;
use crate::api::unary::{CallHeaders, Unary};
use crate::api::{Api, Caller, CommonName, ConnectionLimits, Limits, TOKEN_TTL};
use crate::backend::Backend;
use crate::gateway::{self, Body, Gateway};
use crate::metrics::Metrics;
use bytes::Bytes;
use http::{Request, Response, header};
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
    web_access: Arc<WebAccess>,
    pub(super) slots: Arc<Slots>,
}

impl<B> Clone for App<B> {
    fn clone(&self) -> App<B> {
        App {
            grpc: Arc::clone(&self.grpc),
            gateway: Arc::clone(&self.gateway),
            metrics: Arc::clone(&self.metrics),
            monitoring_only: self.monitoring_only,
            web_access: Arc::clone(&self.web_access),
            slots: Arc::clone(&self.slots),
        }
    }
}

/// Builds the application for a client port, with simple tokens.
pub fn app<B: Backend>(backend: B, limits: Limits, metrics: Arc<Metrics>) -> App<B> {
    app_with(backend, limits, metrics, Arc::new(Tokens::simple(TOKEN_TTL)))
}

/// Like [`app`], with another kind of tokens.
pub(crate) fn app_with<B: Backend>(
    backend: B,
    limits: Limits,
    metrics: Arc<Metrics>,
    tokens: Arc<Tokens>,
) -> App<B> {
    let api = Arc::new(Api::with_tokens(backend, limits, tokens));
    let gateway = Arc::new(Gateway::new(Arc::clone(&api), metrics.clone()));
    App {
        grpc: Arc::new(Grpc::new(&api)),
        gateway,
        metrics,
        monitoring_only: false,
        web_access: Arc::default(),
        slots: Slots::new(usize::MAX),
    }
}

impl<B: Backend> App<B> {
    /// The application for a port of `--listen-metrics-urls`: only metrics and health, with a limit of its own.
    pub(crate) fn monitoring_only(&self, connections_max: usize) -> App<B> {
        App { monitoring_only: true, slots: Slots::new(connections_max), ..self.clone() }
    }

    /// Sets the origins and hosts that are answered, and the most connections of all ports that share the result.
    pub(crate) fn restricted(self, web_access: WebAccess, connections_max: usize) -> App<B> {
        App { web_access: Arc::new(web_access), slots: Slots::new(connections_max), ..self }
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
        let is_from_page = request.headers().contains_key(header::ORIGIN);
        CallHeaders::of(request, name).filter(|_| !self.monitoring_only && !is_from_page)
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
        let route = request.extensions().get().copied();
        let origin = match self.web_access.check(request.headers(), route, self.monitoring_only) {
            Ok(origin) => origin,
            Err((status, why)) => return gateway::text(status, why).map(Either::Right),
        };
        let mut response = if self.monitoring_only {
            self.gateway.watched(request.method(), request.uri(), &self.grpc.counters).await
        } else if is_grpc(request.headers()) {
            let caller = Caller::client(request.headers(), request.extensions().get());
            caller.calls(self.grpc.call(request)).await.map(Either::Left)
        } else {
            // A certificate's common name identifies a user only over gRPC, as in etcd.
            let caller = Caller::client(request.headers(), None);
            caller.calls(self.gateway.handle(request, &self.grpc.counters)).await
        };
        if let Some(origin) = origin {
            web_access::allow_origin(response.headers_mut(), origin);
        }
        response
    }
}
