//! The calls of etcd's API that the workloads use.

use super::access::Access;
use super::clock::Clock;
use super::connection::Connection;
use super::error::DriverError;
use super::padding::{Padding, Values};
use super::range_stream::Streaming;
use super::watch::Responses;
use bytes::Bytes;
use http::Uri;
use http::uri::PathAndQuery;
use prost::Message;
use proto::bytes_codec::BytesCodec;
use proto::etcdserverpb::{
    AuthRoleAddRequest, AuthRoleAddResponse, AuthRoleGetRequest, AuthRoleGetResponse,
    AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse, CompactionRequest, CompactionResponse,
    DeleteRangeRequest, DeleteRangeResponse, HashKvRequest, HashKvResponse, LeaseGrantRequest,
    LeaseGrantResponse, LeaseRevokeRequest, LeaseRevokeResponse, LeaseTimeToLiveRequest,
    LeaseTimeToLiveResponse, PutRequest, PutResponse, RangeRequest, RangeResponse, ResponseHeader,
    StatusRequest, StatusResponse, TxnRequest, TxnResponse, WatchRequest,
};
use std::future::Future;
use std::pin::Pin;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tonic::client::Grpc;
use tonic::{Code, Request, Response, Status};

/// The future response to a call.
pub type Answer<T> = Pin<Box<dyn Future<Output = Result<T, DriverError>> + Send>>;

/// A member within this process, used instead of a connection. The simulator provides it.
pub trait Port: Send {
    /// Reads keys.
    fn range(&self, request: RangeRequest) -> Answer<RangeResponse>;
    /// Writes one key.
    fn put(&self, request: PutRequest) -> Answer<PutResponse>;
    /// Deletes keys.
    fn delete_range(&self, request: DeleteRangeRequest) -> Answer<DeleteRangeResponse>;
    /// Compares, then reads and writes.
    fn txn(&self, request: TxnRequest) -> Answer<TxnResponse>;
    /// Compacts the history up to a revision.
    fn compact(&self, request: CompactionRequest) -> Answer<CompactionResponse>;
    /// Grants a lease.
    fn lease_grant(&self, request: LeaseGrantRequest) -> Answer<LeaseGrantResponse>;
    /// Revokes a lease.
    fn lease_revoke(&self, request: LeaseRevokeRequest) -> Answer<LeaseRevokeResponse>;
    /// Returns the remaining time of a lease, and its keys.
    fn lease_time_to_live(&self, request: LeaseTimeToLiveRequest) -> Answer<LeaseTimeToLiveResponse>;
    /// Renews a lease, and returns its TTL in seconds; 0 if it has expired.
    fn lease_keep_alive(&self, id: i64) -> Answer<i64>;
    /// Creates a role.
    fn role_add(&self, _: AuthRoleAddRequest) -> Answer<AuthRoleAddResponse> {
        no_roles()
    }
    /// Adds a permission to a role.
    fn role_grant_permission(
        &self,
        _: AuthRoleGrantPermissionRequest,
    ) -> Answer<AuthRoleGrantPermissionResponse> {
        no_roles()
    }
    /// Returns the permissions of a role.
    fn role_get(&self, _: AuthRoleGetRequest) -> Answer<AuthRoleGetResponse> {
        no_roles()
    }
    /// Sends one encoded request to the gRPC path `method`, such as `/etcdserverpb.Auth/UserAdd`, with the auth token
    /// if there is one. Returns the first encoded response.
    fn call(&self, method: &'static str, _request: Bytes, _token: Option<&str>) -> Answer<Bytes> {
        let text = format!("this port does not implement {method}");
        Box::pin(async { Err(DriverError::Rejected { code: Code::Unimplemented, text }) })
    }
    /// Reads keys with `RangeStream`. Returns the chunks, and how the stream ended.
    fn range_stream(&self, _: RangeRequest) -> Answer<(Vec<RangeResponse>, Result<(), DriverError>)> {
        let text = "this port does not implement RangeStream".into();
        Box::pin(async { Err(DriverError::Rejected { code: Code::Unimplemented, text }) })
    }
    /// Opens a stream of watches.
    ///
    /// # Errors
    /// Why the stream cannot be opened.
    fn watch(&self, requests: mpsc::Receiver<WatchRequest>) -> Result<Responses, DriverError>;
    /// The clock of the member's clients.
    fn clock(&self) -> Clock;
}

/// The answer of a port without the auth service.
fn no_roles<T>() -> Answer<T> {
    Box::pin(async { Err(DriverError::Refused { text: "this port has no roles".into() }) })
}

/// A client of one member. It connects at its first use, and again after a connection loss. It never retries.
pub struct Client {
    origin: Uri,
    authority: String,
    deadline: Duration,
    /// Deadline of the current operation, if one was started.
    until: Option<Instant>,
    connection: Option<Connection>,
    access: Access,
    /// Replaces the connection, if set.
    port: Option<Box<dyn Port>>,
    pub(super) padding: Padding,
    pub(super) streaming: Streaming,
}

impl Client {
    /// Creates a client of the member at `url` (`http://host:port`). `deadline` limits the time of each call, including
    /// connecting, or of all calls of one operation together.
    ///
    /// # Errors
    /// A text for the user, if `url` has another form.
    pub fn new(url: &str, deadline: Duration) -> Result<Client, String> {
        Client::with_access(url, deadline, Access::default())
    }

    /// Like [`Client::new`]. Also accepts `https://host:port` if `access` has TLS settings.
    ///
    /// # Errors
    /// As for [`Client::new`].
    pub fn with_access(url: &str, deadline: Duration, access: Access) -> Result<Client, String> {
        let with_scheme = if url.contains("://") { url.to_string() } else { format!("http://{url}") };
        let origin: Uri = with_scheme.parse().map_err(|error| format!("`{url}` is not a URL: {error}"))?;
        let scheme = if access.is_encrypted() { "https" } else { "http" };
        if origin.scheme_str() != Some(scheme) {
            return Err(format!("`{url}`: only {scheme}:// endpoints are supported"));
        }
        let (Some(host), Some(port)) = (origin.host(), origin.port_u16()) else {
            return Err(format!("`{url}` lacks a host or a port: write {scheme}://HOST:PORT"));
        };
        let authority = format!("{host}:{port}");
        let origin = Uri::builder()
            .scheme(scheme)
            .authority(authority.as_str())
            .path_and_query("/")
            .build()
            .map_err(|error| format!("`{url}` is not a URL: {error}"))?;
        Ok(Client { origin, authority, access, ..Client::without_target(deadline) })
    }

    /// Creates a client of a member within this process.
    pub fn of_port(port: Box<dyn Port>, deadline: Duration) -> Client {
        Client { port: Some(port), ..Client::without_target(deadline) }
    }

    fn without_target(deadline: Duration) -> Client {
        Client {
            origin: Uri::default(),
            authority: String::new(),
            deadline,
            until: None,
            connection: None,
            access: Access::default(),
            port: None,
            padding: Padding::default(),
            streaming: Streaming::Skipped,
        }
    }

    /// Adds up to `bytes` bytes to each value that is sent over a connection, and checks and removes them in responses.
    /// All clients of a key need the same number.
    #[must_use]
    pub fn with_padding(self, bytes: usize) -> Client {
        Client { padding: Padding { added_max: bytes, ..self.padding }, ..self }
    }

    /// Pads each value to at least this length.
    pub fn with_value_bytes(self, len_min: usize) -> Client {
        Client { padding: Padding { len_min, ..self.padding }, ..self }
    }

    /// Starts an operation. All calls until the next start share one deadline.
    pub fn start_operation(&mut self) -> &mut Client {
        self.until = Some(Instant::now() + self.deadline);
        self
    }

    /// The clock of the member's clients.
    pub fn clock(&self) -> Clock {
        self.port.as_ref().map_or(Clock::Machine, |port| port.clock())
    }

    /// The member within this process, if it replaces the connection.
    pub(super) fn port(&self) -> Option<&dyn Port> {
        self.port.as_deref()
    }

    /// Time limit of an operation, or of a single call.
    pub fn deadline(&self) -> Duration {
        self.deadline
    }

    /// Whether there is a connection that is not known to be closed.
    pub fn is_connected(&self) -> bool {
        self.connection.as_ref().is_some_and(|connection| !connection.is_closed())
    }

    /// Reads keys.
    ///
    /// # Errors
    /// See [`DriverError`], as for all calls here.
    pub async fn range(&mut self, request: RangeRequest) -> Result<RangeResponse, DriverError> {
        if let Some(port) = &self.port {
            let answer = port.range(request);
            return answer.await;
        }
        self.kv("/etcdserverpb.KV/Range", request).await
    }

    /// Writes one key.
    pub async fn put(&mut self, request: PutRequest) -> Result<PutResponse, DriverError> {
        if let Some(port) = &self.port {
            let answer = port.put(request);
            return answer.await;
        }
        self.kv("/etcdserverpb.KV/Put", request).await
    }

    /// Deletes keys.
    pub async fn delete_range(
        &mut self,
        request: DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, DriverError> {
        if let Some(port) = &self.port {
            let answer = port.delete_range(request);
            return answer.await;
        }
        self.kv("/etcdserverpb.KV/DeleteRange", request).await
    }

    /// Compares, then reads and writes.
    pub async fn txn(&mut self, request: TxnRequest) -> Result<TxnResponse, DriverError> {
        if let Some(port) = &self.port {
            let answer = port.txn(request);
            return answer.await;
        }
        self.kv("/etcdserverpb.KV/Txn", request).await
    }

    /// Compacts the history up to a revision.
    pub async fn compact(&mut self, request: CompactionRequest) -> Result<CompactionResponse, DriverError> {
        if let Some(port) = &self.port {
            let answer = port.compact(request);
            return answer.await;
        }
        let mut request = self.request(request.encode_to_vec().into());
        self.access.authorize_operator(request.metadata_mut());
        decode(self.exchange("/etcdserverpb.KV/Compact", request).await?)
    }

    /// Requests the member's status.
    pub async fn status(&mut self) -> Result<StatusResponse, DriverError> {
        self.unary("/etcdserverpb.Maintenance/Status", StatusRequest {}).await
    }

    /// The member's page `/metrics`; `None` if it sends none within the deadline.
    pub async fn metrics(&mut self) -> Option<String> {
        tokio::time::timeout(self.deadline, super::metrics::page(&self.authority, &self.access))
            .await
            .ok()?
            .ok()
    }

    /// Requests the hash of the member's key-value data at `revision`; 0 for the latest.
    pub async fn hash_kv(&mut self, revision: i64) -> Result<HashKvResponse, DriverError> {
        self.unary("/etcdserverpb.Maintenance/HashKV", HashKvRequest { revision }).await
    }

    /// Creates a request, with the user's token if there is one.
    pub(super) fn request<Q>(&self, message: Q) -> Request<Q> {
        let mut request = Request::new(message);
        self.access.authorize(request.metadata_mut());
        request
    }

    /// The connection and its access settings, unless it is known to be closed.
    pub(super) fn open_connection(&self) -> Option<(Connection, &Access)> {
        Some((self.connection.clone().filter(|connection| !connection.is_closed())?, &self.access))
    }

    pub(super) fn origin(&self) -> Uri {
        self.origin.clone()
    }

    /// Deadline of the current operation.
    pub(super) fn until(&self) -> Instant {
        self.until.unwrap_or(Instant::now() + self.deadline)
    }

    /// Returns the connection. Connects if there is none, or if it is known to be closed.
    pub(super) async fn connected(&mut self, until: Instant) -> Result<Connection, DriverError> {
        match &self.connection {
            Some(connection) if !connection.is_closed() => Ok(connection.clone()),
            Some(_) | None => {
                let within = until.saturating_duration_since(Instant::now());
                self.connection = None;
                Ok(self
                    .connection
                    .insert(Connection::open(&self.authority, &self.access, within).await?)
                    .clone())
            }
        }
    }

    /// Drops the connection if the error shows that it is unusable.
    pub(crate) fn after(&mut self, error: &DriverError) {
        if error.breaks_connection() {
            self.connection = None;
        }
    }

    async fn kv<A: Message + Values + Default>(
        &mut self,
        method: &'static str,
        message: impl Message + Values,
    ) -> Result<A, DriverError> {
        self.unary(method, self.padding.add(message)).await.map(|response| self.padding.strip(response))
    }

    pub(super) async fn unary<A: Message + Default>(
        &mut self,
        method: &'static str,
        message: impl Message,
    ) -> Result<A, DriverError> {
        decode(self.exchange(method, self.request(message.encode_to_vec().into())).await?)
    }

    /// Takes and returns encoded messages, so that the gRPC client is compiled once for all methods.
    fn exchange(
        &mut self,
        method: &'static str,
        request: Request<Bytes>,
    ) -> Pin<Box<dyn Future<Output = Result<Bytes, DriverError>> + Send + '_>> {
        if let Err(error) = self.access.admit(method, request.get_ref()) {
            return Box::pin(std::future::ready(Err(error)));
        }
        Box::pin(self.call(request, move |mut grpc, request| async move {
            grpc.unary(request, PathAndQuery::from_static(method), BytesCodec::default())
                .await
                .map(Response::into_inner)
        }))
    }

    pub(super) async fn call<A, F: Future<Output = Result<A, Status>>>(
        &mut self,
        mut request: Request<Bytes>,
        send: impl FnOnce(Grpc<Connection>, Request<Bytes>) -> F,
    ) -> Result<A, DriverError> {
        let start = Instant::now();
        let until = self.until();
        let connection = self.connected(until).await?;
        // There is no size limit for responses, because exceeding it would look like an error of the server.
        let mut grpc = Grpc::with_origin(connection, self.origin()).max_decoding_message_size(usize::MAX);
        // The server also gets the deadline, so that it can stop working on the request.
        request.set_timeout(until.saturating_duration_since(Instant::now()));
        let answer = tokio::time::timeout_at(until, async {
            grpc.ready().await?;
            send(grpc, request).await.map_err(|status| DriverError::from_status(&status))
        });
        let result =
            answer.await.unwrap_or_else(|_| Err(DriverError::Deadline { after_ms: millis(start.elapsed()) }));
        result.inspect_err(|error| self.after(error))
    }
}

fn decode<A: Message + Default>(response: Bytes) -> Result<A, DriverError> {
    A::decode(response).map_err(|error| DriverError::Malformed { text: error.to_string() })
}

pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// The revision in a response's header.
///
/// # Errors
/// [`DriverError::Malformed`] if there is no header.
pub fn revision(header: Option<&ResponseHeader>) -> Result<i64, DriverError> {
    header
        .map(|header| header.revision)
        .ok_or_else(|| DriverError::Malformed { text: "the answer has no header".into() })
}
