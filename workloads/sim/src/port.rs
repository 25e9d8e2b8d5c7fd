//! The connection from simulated clients to a member: gRPC or JSON over HTTP/2, on a socket in memory.

mod connection;
mod gateway;

use super::mailbox::Mailbox;
use super::plan::{self, Plan, Shell};
use super::time::{Micros, SimTime};
use bytes::Bytes;
use connection::{Call, Connection};
use etcd::driver::{Answer, Clock, DriverError, Port, Responses, Signature};
use parking_lot::Mutex;
use prost::Message;
use proto::table::{Field, fields};
use rand::RngExt as _;
use rand::seq::IteratorRandom as _;
use rand_chacha::ChaCha8Rng;
use server::proto::etcdserverpb::{
    AuthRoleAddRequest, AuthRoleAddResponse, AuthRoleGetRequest, AuthRoleGetResponse,
    AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse, CompactionRequest, CompactionResponse,
    DeleteRangeRequest, DeleteRangeResponse, LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest,
    LeaseKeepAliveResponse, LeaseRevokeRequest, LeaseRevokeResponse, LeaseTimeToLiveRequest,
    LeaseTimeToLiveResponse, PutRequest, PutResponse, RangeRequest, RangeResponse, RangeStreamResponse,
    TxnRequest, TxnResponse, WatchRequest, WatchResponse,
};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::DuplexStream;
use tokio::sync::mpsc;
use tokio_stream::Stream;

/// The messages of a streamed response, and how it ended.
pub(super) type Streamed<R> = Answer<(Vec<R>, Result<(), DriverError>)>;

/// The client port of a member. All clones are the same one.
#[derive(Clone)]
pub(super) struct MemberApi(Arc<Listener>);

struct Listener {
    is_open: AtomicBool,
    /// The connections that the member has not accepted yet.
    sockets: Mailbox<DuplexStream>,
    /// Number of watch streams so far.
    streams: AtomicU64,
    /// The token of the latest call that had one. Backups are asked for with it.
    token: Mutex<String>,
    /// Chooses the calls that go through the JSON gateway, and their spelling.
    rng: Mutex<ChaCha8Rng>,
    shell: Shell,
    is_calm: bool,
    stall_us: Micros,
    safety_us: Micros,
}

impl MemberApi {
    pub(super) fn new(plan: &Plan) -> MemberApi {
        MemberApi(Arc::new(Listener {
            is_open: AtomicBool::new(false),
            sockets: Mailbox::default(),
            streams: AtomicU64::new(0),
            token: Mutex::default(),
            rng: Mutex::new(plan::stream(plan.seed, 61)),
            shell: plan.shell(),
            is_calm: plan.is_calm(),
            stall_us: plan.stall_us,
            safety_us: plan.safety_us,
        }))
    }

    pub(super) fn last_token(&self) -> String {
        self.0.token.lock().clone()
    }

    pub(super) fn open(&self) {
        self.0.is_open.store(true, Relaxed);
    }

    pub(super) fn is_open(&self) -> bool {
        self.0.is_open.load(Relaxed)
    }

    pub(super) fn close(&self) {
        self.0.is_open.store(false, Relaxed);
        drop(self.take_sockets());
    }

    pub(super) fn has_sockets(&self) -> bool {
        self.0.sockets.has_items()
    }

    pub(super) fn take_sockets(&self) -> Vec<DuplexStream> {
        self.0.sockets.take()
    }

    /// Whether the hub or a stream stands still, so that events queue up before it. Until the faults end, each does so in
    /// one of three periods, which its `number` selects.
    pub(super) fn is_stalled(&self, number: u64, now_us: Micros) -> bool {
        now_us < self.0.safety_us
            && now_us.checked_div(self.0.stall_us).is_some_and(|period| period % 3 == number % 3)
    }

    fn connect(&self) -> Result<Connection, DriverError> {
        if !self.is_open() {
            return Err(DriverError::Refused { text: "simulated: not serving".into() });
        }
        let (client, server) = tokio::io::duplex(self.0.shell.socket_bytes);
        self.0.sockets.push(server);
        Ok(Connection::new(client, self.0.shell.window_bytes))
    }
}

/// The API of a member, as the driver's client calls it.
pub(super) struct SimPort {
    api: MemberApi,
    connection: Mutex<Option<Connection>>,
    time: SimTime,
    deadline: Duration,
}

impl SimPort {
    pub(super) fn new(api: MemberApi, time: SimTime, deadline: Duration) -> SimPort {
        SimPort { api, connection: Mutex::default(), time, deadline }
    }

    /// Begins a call. Connects if there is no connection, or if it is known to be closed.
    fn begin(&self, method: &str, headers: &[(&str, &str)]) -> Result<Call, DriverError> {
        let mut kept = self.connection.lock();
        let connection = kept.take().filter(Connection::is_open).map_or_else(|| self.api.connect(), Ok)?;
        Ok(kept.insert(connection).begin(method, headers))
    }

    /// Sends the requests on one stream, and returns the response to the last one.
    fn exchange(&self, method: &str, requests: &[&[u8]], token: Option<&str>) -> Answer<Bytes> {
        let (count, sent) = (requests.len(), self.send(method, requests, token));
        self.within_deadline(async move {
            let ((call, json_fields), mut last) = (sent?, None);
            for _ in 0..count {
                last = match (poll_fn(|context| call.poll_message(context)).await?, json_fields) {
                    (Some(text), Some(of)) => Some(gateway::response(of, call.status(), &text)?),
                    (message, _) => message,
                };
            }
            last.ok_or_else(|| DriverError::Malformed { text: "the call ended without a response".into() })
        })
    }

    /// Also returns the fields of the responses, if they are JSON.
    fn send(
        &self,
        method: &str,
        requests: &[&[u8]],
        token: Option<&str>,
    ) -> Result<(Call, Option<&'static [Field]>), DriverError> {
        token.inspect(|token| *self.api.0.token.lock() = (*token).to_owned());
        let rng = &mut *self.api.0.rng.lock();
        let takes_gateway = self.api.0.shell.uses_gateway && rng.random();
        let Some(path) = takes_gateway.then(|| server::gateway::paths_of(method).choose(rng)).flatten()
        else {
            let timeout = format!("{}m", self.deadline.as_millis());
            let headers = [("grpc-timeout", timeout.as_str()), ("token", token.unwrap_or_default())];
            let call = self.begin(method, &headers[..1 + usize::from(token.is_some())])?;
            call.send(requests, true);
            return Ok((call, None));
        };
        let signature = Signature::all().iter().find(|known| known.path == method).expect("it has a path");
        let to_json = |request: &&[u8]| gateway::request(fields(signature.request), request, rng);
        let body = String::from_iter(requests.iter().map(to_json));
        let call =
            self.begin(&format!("/v3/{path}"), token.map(|token| ("authorization", token)).as_slice())?;
        call.send(&[body.as_bytes()], true);
        Ok((call, Some(fields(signature.response))))
    }

    pub(super) fn read_stream<R: Message + Default + 'static>(
        &self,
        method: &str,
        request: &impl Message,
        headers: &[(&str, &str)],
    ) -> Streamed<R> {
        let call = self.begin(method, headers).inspect(|call| call.send(&[&request.encode_to_vec()], true));
        Box::pin(async move {
            let (call, mut messages) = (call?, Vec::new());
            loop {
                match poll_fn(|context| call.poll_message(context)).await {
                    Ok(Some(message)) => messages.push(decode(message)?),
                    end => return Ok((messages, end.map(drop))),
                }
            }
        })
    }

    fn within_deadline<T: Send>(
        &self,
        work: impl Future<Output = Result<T, DriverError>> + Send + 'static,
    ) -> Answer<T> {
        let (clock, deadline) = (self.clock(), self.deadline);
        Box::pin(async move {
            let after_ms = u64::try_from(deadline.as_millis()).unwrap_or(u64::MAX);
            let answer = clock.timeout_at(clock.now() + deadline, work).await;
            answer.unwrap_or(Err(DriverError::Deadline { after_ms }))
        })
    }

    fn unary<R: Message + Default>(&self, method: &str, request: &impl Message) -> Answer<R> {
        let answer = self.exchange(method, &[&request.encode_to_vec()], None);
        Box::pin(async move { decode(answer.await?) })
    }
}

fn decode<R: Message + Default>(bytes: Bytes) -> Result<R, DriverError> {
    R::decode(bytes).map_err(|error| DriverError::Malformed { text: error.to_string() })
}

impl Port for SimPort {
    fn call(&self, method: &'static str, request: Bytes, token: Option<&str>) -> Answer<Bytes> {
        self.exchange(method, &[&request], token)
    }

    fn range(&self, request: RangeRequest) -> Answer<RangeResponse> {
        self.unary("/etcdserverpb.KV/Range", &request)
    }

    fn range_stream(&self, request: RangeRequest) -> Streamed<RangeResponse> {
        let read = self.read_stream::<RangeStreamResponse>("/etcdserverpb.KV/RangeStream", &request, &[]);
        self.within_deadline(async move {
            let (chunks, end) = read.await?;
            Ok((chunks.into_iter().map(|chunk| chunk.range_response.unwrap_or_default()).collect(), end))
        })
    }

    fn put(&self, request: PutRequest) -> Answer<PutResponse> {
        self.unary("/etcdserverpb.KV/Put", &request)
    }

    fn delete_range(&self, request: DeleteRangeRequest) -> Answer<DeleteRangeResponse> {
        self.unary("/etcdserverpb.KV/DeleteRange", &request)
    }

    fn txn(&self, request: TxnRequest) -> Answer<TxnResponse> {
        self.unary("/etcdserverpb.KV/Txn", &request)
    }

    fn compact(&self, request: CompactionRequest) -> Answer<CompactionResponse> {
        // In most runs a member frees little memory in a tick, so the client does not wait for that.
        self.unary("/etcdserverpb.KV/Compact", &CompactionRequest { physical: self.api.0.is_calm, ..request })
    }

    fn lease_grant(&self, request: LeaseGrantRequest) -> Answer<LeaseGrantResponse> {
        self.unary("/etcdserverpb.Lease/LeaseGrant", &request)
    }

    fn lease_revoke(&self, request: LeaseRevokeRequest) -> Answer<LeaseRevokeResponse> {
        self.unary("/etcdserverpb.Lease/LeaseRevoke", &request)
    }

    fn lease_time_to_live(&self, request: LeaseTimeToLiveRequest) -> Answer<LeaseTimeToLiveResponse> {
        self.unary("/etcdserverpb.Lease/LeaseTimeToLive", &request)
    }

    fn lease_keep_alive(&self, id: i64) -> Answer<i64> {
        // The server confirms all waiting renewals of a stream together. No lease has the id 0.
        let [none, own] = [0, id].map(|id| LeaseKeepAliveRequest { id }.encode_to_vec());
        let requests: &[&[u8]] = if id % 2 == 0 { &[&own] } else { &[&none, &own] };
        let answer = self.exchange("/etcdserverpb.Lease/LeaseKeepAlive", requests, None);
        Box::pin(async move { Ok(decode::<LeaseKeepAliveResponse>(answer.await?)?.ttl) })
    }

    fn role_add(&self, request: AuthRoleAddRequest) -> Answer<AuthRoleAddResponse> {
        self.unary("/etcdserverpb.Auth/RoleAdd", &request)
    }

    fn role_grant_permission(
        &self,
        request: AuthRoleGrantPermissionRequest,
    ) -> Answer<AuthRoleGrantPermissionResponse> {
        self.unary("/etcdserverpb.Auth/RoleGrantPermission", &request)
    }

    fn role_get(&self, request: AuthRoleGetRequest) -> Answer<AuthRoleGetResponse> {
        self.unary("/etcdserverpb.Auth/RoleGet", &request)
    }

    fn watch(&self, requests: mpsc::Receiver<WatchRequest>) -> Result<Responses, DriverError> {
        let call = self.begin("/etcdserverpb.Watch/Watch", &[])?;
        let api = self.api.clone();
        let time = self.time.clone();
        let number = self.api.0.streams.fetch_add(1, Relaxed);
        Ok(Responses::Here(Box::pin(WatchStream { call, requests, api, time, number })))
    }

    fn clock(&self) -> Clock {
        Clock::Virtual(Arc::new(self.time.clone()))
    }
}

/// A stream of watch responses. Its requests are sent when it is polled.
struct WatchStream {
    call: Call,
    requests: mpsc::Receiver<WatchRequest>,
    api: MemberApi,
    time: SimTime,
    number: u64,
}

impl Stream for WatchStream {
    type Item = Result<WatchResponse, DriverError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.api.is_open() && self.api.is_stalled(self.number, self.time.us()) {
            // The member's next step polls the client again.
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        while let Poll::Ready(Some(request)) = self.requests.poll_recv(context) {
            self.call.send(&[&request.encode_to_vec()], false);
        }
        self.call.poll_message(context).map(|message| message.transpose().map(|message| decode(message?)))
    }
}
