//! Routes HTTP requests and formats the responses.

use super::calls::Calls;
use super::input::Input;
use super::routes::{self, JsonResponse};
use super::{exposition, json, streams, websocket};
use crate::api::{Api, CLUSTER_VERSION, ETCD_VERSION, MethodCounters, status};
use crate::backend::Backend;
use crate::health::{self, Check};
use crate::metrics::{Counter, Metrics};
use bytes::Bytes;
use http::request::Parts;
use http::{HeaderValue, Method, Request, Response, StatusCode, Uri, header};
use http_body_util::{Either, Full};
use hyper::body::Body;
use std::error::Error;
use std::fmt::Write as _;
use std::sync::Arc;
use tonic::Code;

const TEXT: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");
const JSON: HeaderValue = HeaderValue::from_static("application/json");
/// Content type of Prometheus' text format.
const EXPOSITION: HeaderValue = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");

const NO_PAGE: &str = "404 page not found\n";

/// Handles all requests on the client port that are not gRPC.
#[derive(Debug)]
pub(crate) struct Gateway<B> {
    api: Arc<Api<B>>,
    metrics: Arc<Metrics>,
    healthy: Counter,
    unhealthy: Counter,
    calls: Calls<B>,
}

impl<B: Backend> Gateway<B> {
    /// Creates a gateway to the operations of `api`.
    pub(crate) fn new(api: Arc<Api<B>>, metrics: Arc<Metrics>) -> Gateway<B> {
        let calls = Calls::new(Arc::clone(&api));
        Gateway { api, metrics, healthy: Counter::default(), unhealthy: Counter::default(), calls }
    }

    /// Handles one request; errors are returned as responses too. Calls are counted like those over gRPC.
    pub(crate) async fn handle<R>(
        &self,
        request: Request<R>,
        counters: &Arc<MethodCounters>,
    ) -> Response<super::Body>
    where
        R: Body<Data = Bytes>,
        R::Error: Into<Box<dyn Error + Send + Sync>>,
    {
        if request.method() == Method::OPTIONS {
            return full_body(Response::default());
        }
        let (head, body) = request.into_parts();
        let path = head.uri.path();
        if let Some(below) = path.strip_prefix("/v3/").or_else(|| path.strip_prefix("/v3beta/")) {
            return match routes::find(below) {
                Some(at) if websocket::is_upgrade(&head.headers) => {
                    full_body(self.upgrade(at, head, counters))
                }
                Some(at) => self.rpc(at, &head, body, counters).await,
                None => full_body(refuse(StatusCode::NOT_FOUND, Code::NotFound, "Not Found")),
            };
        }
        full_body(self.page(&head.method, &head.uri, counters).await)
    }

    /// Serves the pages for monitoring, `/metrics` and the health checks, and nothing else.
    pub(crate) async fn watched(
        &self,
        method: &Method,
        uri: &Uri,
        counters: &MethodCounters,
    ) -> Response<super::Body> {
        full_body(match Page::find(uri.path()) {
            Some(Page::Version) | None => text(StatusCode::NOT_FOUND, NO_PAGE),
            Some(Page::Health | Page::Metrics | Page::Probe(_)) => self.page(method, uri, counters).await,
        })
    }

    fn upgrade(&self, at: usize, head: Parts, counters: &Arc<MethodCounters>) -> Response<Full<Bytes>> {
        if let Some(response) = websocket::accept(&self.calls, counters, at, head) {
            return response.map(|()| Full::default());
        }
        let why = "a WebSocket needs GET over HTTP/1.1, Sec-WebSocket-Key, and Sec-WebSocket-Version: 13\n";
        let mut response = text(StatusCode::BAD_REQUEST, why);
        response.headers_mut().insert(header::SEC_WEBSOCKET_VERSION, websocket::VERSION);
        response
    }

    async fn rpc<R>(
        &self,
        at: usize,
        head: &Parts,
        body: R,
        counters: &Arc<MethodCounters>,
    ) -> Response<super::Body>
    where
        R: Body<Data = Bytes>,
        R::Error: Into<Box<dyn Error + Send + Sync>>,
    {
        if head.method != Method::POST {
            return full_body(refuse(StatusCode::NOT_IMPLEMENTED, Code::Unimplemented, "Method Not Allowed"));
        }
        let input = Input::of_body(body, self.calls.text_bytes_max(), self.api.account());
        let mut response = match self.calls.run(counters, at, &head.headers, input).await {
            Ok(JsonResponse::Whole(document)) => full_body(Response::new(Full::new(document))),
            Ok(JsonResponse::Lines(lines)) => Response::new(Either::Left(streams::body(lines))),
            Err(status) => {
                return full_body(refuse(
                    status::http_status(status.code()),
                    status.code(),
                    status.message(),
                ));
            }
        };
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, JSON);
        // grpc-gateway passes on the metadata of the gRPC response. etcd has only this one.
        headers.insert("grpc-metadata-content-type", HeaderValue::from_static("application/grpc"));
        response
    }

    async fn page(&self, method: &Method, uri: &Uri, counters: &MethodCounters) -> Response<Full<Bytes>> {
        let Some(page) = Page::find(uri.path()) else {
            return text(StatusCode::NOT_FOUND, NO_PAGE);
        };
        let query = uri.query().unwrap_or_default();
        if method != Method::GET && !matches!(page, Page::Metrics) {
            let mut response = text(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed\n");
            response.headers_mut().insert(header::ALLOW, HeaderValue::from_static("GET"));
            return response;
        }
        match page {
            Page::Health => self.health(query).await,
            Page::Metrics => {
                let account = self.api.account();
                account.wait_for_client().await;
                match account.hold(self.exposition(counters).into()) {
                    Ok(page) => reply(StatusCode::OK, EXPOSITION, page),
                    Err(_) => text(StatusCode::TOO_MANY_REQUESTS, "the member has no memory for this page\n"),
                }
            }
            Page::Version => {
                let body = format!(r#"{{"etcdserver":"{ETCD_VERSION}","etcdcluster":"{CLUSTER_VERSION}"}}"#);
                reply(StatusCode::OK, JSON, body)
            }
            Page::Probe(checks) => self.probe(checks, query).await,
        }
    }

    fn exposition(&self, counters: &MethodCounters) -> String {
        let health = [self.healthy.get(), self.unhealthy.get()];
        let quota = self.api.limits().quota_bytes;
        exposition::render(self.api.backend(), &self.metrics, counters, health, quota)
    }

    async fn health(&self, query: &str) -> Response<Full<Bytes>> {
        let serializable = has(query, "serializable", "true");
        let (status, healthy, reason) =
            match health::health(&self.api, serializable, |kind| has(query, "exclude", kind)).await {
                Ok(()) => (StatusCode::OK, "true", String::new()),
                Err(reason) => (StatusCode::SERVICE_UNAVAILABLE, "false", reason),
            };
        if status == StatusCode::OK { &self.healthy } else { &self.unhealthy }.inc();
        reply(status, TEXT, serde_json::json!({ "health": healthy, "reason": reason }).to_string())
    }

    /// With `verbose`, the response lists all checks; `exclude=NAME` skips one. Failed checks are always listed.
    async fn probe(&self, checks: &[Check], query: &str) -> Response<Full<Bytes>> {
        let verbose = query.split('&').any(|pair| pair.split('=').next() == Some("verbose"));
        let mut report = String::new();
        let mut ok = true;
        for check in checks.iter().filter(|check| !has(query, "exclude", check.name())) {
            let name = check.name();
            let line = match check.run(&self.api).await {
                Ok(()) => writeln!(report, "[+]{name} ok"),
                Err(why) => {
                    ok = false;
                    writeln!(report, "[-]{name} failed: {why}")
                }
            };
            line.expect("a string takes any text");
        }
        match (ok, verbose) {
            (true, true) => text(StatusCode::OK, report + "ok\n"),
            (true, false) => text(StatusCode::OK, "ok\n"),
            (false, _) => text(StatusCode::SERVICE_UNAVAILABLE, report),
        }
    }
}

/// A page, as opposed to a call of the API.
enum Page {
    Health,
    Metrics,
    Version,
    /// Runs health checks: all of `/livez` or `/readyz`, or the one named in the path.
    Probe(&'static [Check]),
}

impl Page {
    fn find(path: &str) -> Option<Page> {
        let (all, rest) = match path {
            "/health" => return Some(Page::Health),
            "/metrics" => return Some(Page::Metrics),
            "/version" => return Some(Page::Version),
            path => match path.strip_prefix("/livez") {
                Some(rest) => (health::LIVE, rest),
                None => (health::READY, path.strip_prefix("/readyz")?),
            },
        };
        if rest.is_empty() {
            return Some(Page::Probe(all));
        }
        let name = rest.strip_prefix('/')?;
        let at = all.iter().position(|check| check.name() == name)?;
        Some(Page::Probe(&all[at..=at]))
    }
}

/// Whether the query has the parameter with this value.
fn has(query: &str, name: &str, value: &str) -> bool {
    query.split('&').any(|pair| pair.split_once('=') == Some((name, value)))
}

/// Wraps a response whose body is complete.
fn full_body(response: Response<Full<Bytes>>) -> Response<super::Body> {
    response.map(Either::Right)
}

fn refuse(http: StatusCode, code: Code, message: &str) -> Response<Full<Bytes>> {
    reply(http, JSON, json::refusal(code, message))
}

pub(crate) fn text(status: StatusCode, body: impl Into<Bytes>) -> Response<Full<Bytes>> {
    let mut response = reply(status, TEXT, body);
    response.headers_mut().insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

fn reply(status: StatusCode, content_type: HeaderValue, body: impl Into<Bytes>) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, content_type);
    response
}
