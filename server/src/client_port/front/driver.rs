//! An HTTP/2 connection: one task reads the client's requests, starts them, and writes the responses.
//!
//! Fast calls of the KV service are futures of this task. All other requests have tasks of their own, which send their
//! responses through a channel. Responses that are ready at the same time are written together: under load, more than
//! half of the server's time would otherwise go into system calls that send one response each. So before writing, this
//! task yields once to other tasks and includes the responses that they produce. If none are ready, a response is not
//! delayed further.

use super::body::{self, Incoming, PARTS_MAX, ResponseSender, StreamMessage};
use crate::api::account::{Account, Held};
use crate::api::memory::{self, CALL_BYTES};
use crate::api::unary::{CallHeaders, Unary, is_one_message};
use crate::api::{CommonName, ConnectionLimits};
use crate::backend::{Backend, Timer};
use crate::client_port::App;
use crate::http2::{Broken, Connection, Event, code};
use crate::runtime::{self, OwnedTask};
use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use http::{HeaderMap, Request};
use rustc_hash::FxHashMap;
use std::cell::RefCell;
use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Instant;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{Semaphore, mpsc, watch};
use tonic::Status;

/// Size of the read buffer in bytes.
const READ_BYTES: usize = 64 << 10;
/// While the output buffer holds this many bytes, nothing more is read and no queued data is added to it.
const OUT_BYTES_MAX: usize = 256 << 10;
/// An output buffer of at least this many bytes is written without yielding first.
const UNYIELDED_BYTES_MAX: usize = 64 << 10;
/// Poll rounds before yielding to other tasks.
const POLL_ROUNDS_MAX: u32 = 8;
/// Maximum number of in-flight fast calls of a client, including cancelled ones.
const CALLS_MAX: usize = 1 << 17;

/// Memory of a queued part of a request in bytes, without its data.
const PART_BYTES: usize = 160;
/// Maximum memory of a fast call in bytes, by its headers. Only tasks claim memory for theirs.
const FAST_CALL_BYTES_MAX: usize = 2 * CALL_BYTES;

/// The error that closes a connection with more than `CALLS_MAX` calls.
const TOO_MANY_CALLS: Broken = Broken { code: code::ENHANCE_YOUR_CALM, why: "too many calls under way" };

thread_local! {
    /// Read buffer shared by all connections of a thread, so that an idle connection needs no buffer.
    static SCRATCH: RefCell<Vec<u8>> = RefCell::new(vec![0; READ_BYTES]);
}

/// The headers of a request.
struct Head {
    request: Request<()>,
    /// `None` if the request needs a task of its own.
    call: Option<CallHeaders>,
}

/// A call of the KV service that waits for its message, or for the end of the request.
struct Unstarted {
    head: Arc<Head>,
    /// A small message needs no claim beside that for the waiting stream.
    message: Option<(Bytes, Option<Held>)>,
}

/// A request that is served by a task of its own.
struct Task {
    _task: OwnedTask,
    _memory: Held,
    body_tx: Option<mpsc::UnboundedSender<Bytes>>,
    part_permits: Arc<Semaphore>,
}

/// The life cycle of a connection.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd)]
enum Stage {
    Open,
    /// Finishing in-flight requests.
    Draining,
    /// Flushing remaining output.
    Closing,
    Closed,
}

struct Driver<S, B> {
    socket: S,
    app: Arc<App<B>>,
    common_name: Option<CommonName>,
    connection: Connection<Head>,
    events: Vec<Event<Head>>,
    unstarted: FxHashMap<u32, Unstarted>,
    tasks: FxHashMap<u32, Task>,
    account: Account,
    /// For the buffers and tables of the connection.
    buffers: Held,
    /// For unwritten output, and for the streams that only wait for the client.
    backlog: Held,
    responses: mpsc::UnboundedReceiver<(u32, StreamMessage)>,
    response_tx: mpsc::UnboundedSender<(u32, StreamMessage)>,
    stage: Stage,
    /// Whether this task has yielded since output became available.
    yielded: bool,
    /// Reading is paused until the output buffer drains.
    read_paused: bool,
    last_received: Instant,
    limits: ConnectionLimits,
    keep_alive: Timer,
    pinged: bool,
}

/// Serves a client that has sent its preface; `first` holds the bytes after it.
pub(super) async fn serve<B: Backend>(
    socket: impl AsyncRead + AsyncWrite + Unpin + Send,
    account: Account,
    first: &[u8],
    common_name: Option<CommonName>,
    app: Arc<App<B>>,
    mut stopping: watch::Receiver<()>,
) {
    let Ok(buffers) = account.keep(0) else { return };
    let (response_tx, responses) = mpsc::unbounded_channel();
    let limits = app.connection_limits();
    let mut driver = Driver {
        socket,
        connection: Connection::new({
            let (app, common_name) = (Arc::clone(&app), common_name.clone());
            move |request| {
                let is_small = memory::call_bytes(request.headers()) <= FAST_CALL_BYTES_MAX;
                let call = app.call_of(&request, common_name.as_ref()).filter(|_| is_small);
                Head { request, call }
            }
        }),
        common_name,
        events: Vec::new(),
        unstarted: FxHashMap::default(),
        tasks: FxHashMap::default(),
        buffers,
        backlog: account.backlog(0),
        account,
        responses,
        response_tx,
        stage: Stage::Open,
        yielded: false,
        read_paused: false,
        last_received: runtime::now(),
        limits,
        keep_alive: Box::pin(runtime::sleep(limits.keep_alive_interval)),
        pinged: false,
        app: app.clone(),
    };
    if limits.streams_max != u32::MAX {
        driver.connection.announce_streams_max(limits.streams_max);
    }
    let mut calls = FuturesUnordered::new();
    let make_call = |stream, head: Arc<Head>, unary| {
        let app = app.clone();
        async move {
            let result = match &head.call {
                Some(call) => app.unary(call, unary).await,
                None => Err(Status::internal("it is no call")),
            };
            (stream, result)
        }
    };
    driver.receive(first);
    driver.start_requests(&mut |stream, head, unary| calls.push(make_call(stream, head, unary)));
    let mut stop = pin!(stopping.changed());
    let mut stopped = false;
    poll_fn(|cx| {
        // An error means that the sender is gone, which stops the connection too.
        if !stopped && stop.as_mut().poll(cx).is_ready() {
            stopped = true;
            driver.wind_up();
        }
        driver.poll(&mut calls, make_call, cx)
    })
    .await;
}

impl<S: AsyncRead + AsyncWrite + Unpin + Send, B: Backend> Driver<S, B> {
    fn poll<F: Future<Output = (u32, Result<Bytes, Status>)>>(
        &mut self,
        calls: &mut FuturesUnordered<F>,
        make_call: impl Fn(u32, Arc<Head>, Unary) -> F,
        cx: &mut Context<'_>,
    ) -> Poll<()> {
        for round in 0.. {
            let mut busy = self.read(cx);
            self.start_requests(&mut |stream, head, unary| calls.push(make_call(stream, head, unary)));
            if calls.len() > CALLS_MAX {
                self.close_with_error(TOO_MANY_CALLS);
            }
            while let Poll::Ready(Some((stream, result))) = calls.poll_next_unpin(cx) {
                busy = true;
                self.on_result(stream, result);
            }
            while let Poll::Ready(Some((stream, message))) = self.responses.poll_recv(cx) {
                busy = true;
                self.on_response(stream, message);
            }
            self.send_pending();
            if !busy {
                break;
            }
            if round == POLL_ROUNDS_MAX {
                cx.waker().wake_by_ref();
                break;
            }
        }
        self.keep_alive(cx);
        if self.stage == Stage::Draining && self.connection.streams() == 0 {
            self.connection.close(code::NO_ERROR, "");
            self.stage = Stage::Closing;
        }
        match self.write(cx) {
            // Reading was paused for the pending output; resume it.
            Poll::Ready(true) if std::mem::take(&mut self.read_paused) => cx.waker().wake_by_ref(),
            Poll::Ready(true) => {}
            Poll::Ready(false) => self.stage = Stage::Closed,
            Poll::Pending => {}
        }
        self.count_memory(calls.len());
        if self.stage == Stage::Closed { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Counts the memory that has no claim of its own. `calls` is the number of running fast calls.
    fn count_memory(&mut self, calls: usize) {
        let tables = self.events.capacity() * size_of::<Event<Head>>()
            + self.unstarted.capacity() * size_of::<Unstarted>()
            + self.tasks.capacity() * size_of::<Task>();
        self.buffers.set(self.connection.buffer_bytes() + tables);
        let waiting = self.connection.streams().saturating_sub(calls + self.tasks.len());
        // Output below one call's memory is usually written in the next poll.
        self.backlog.set((waiting + self.connection.to_write().len() / CALL_BYTES) * CALL_BYTES);
    }

    /// Reads and handles available bytes. Returns whether there were any.
    fn read(&mut self, cx: &mut Context<'_>) -> bool {
        self.read_paused = self.connection.to_write().len() >= OUT_BYTES_MAX;
        if self.stage >= Stage::Closing || self.read_paused {
            return false;
        }
        SCRATCH.with_borrow_mut(|scratch| {
            let mut buffer = ReadBuf::new(scratch);
            match Pin::new(&mut self.socket).poll_read(cx, &mut buffer) {
                Poll::Pending => false,
                Poll::Ready(Ok(())) if !buffer.filled().is_empty() => {
                    self.last_received = runtime::now();
                    self.receive(buffer.filled());
                    true
                }
                Poll::Ready(end) => {
                    if let Err(error) = end {
                        tracing::debug!(%error, "connection ended");
                    }
                    self.stage = Stage::Closed;
                    false
                }
            }
        })
    }

    fn receive(&mut self, bytes: &[u8]) {
        if let Err(error) = self.connection.receive(bytes, &mut self.events) {
            self.close_with_error(error);
        }
    }

    fn close_with_error(&mut self, error: Broken) {
        if self.stage < Stage::Closing {
            tracing::debug!(%error, "connection ended");
            self.connection.close(error.code, error.why);
            self.stage = Stage::Closing;
            // Limits the time for delivering the error to a client that does not read.
            self.keep_alive = Box::pin(runtime::sleep(self.limits.keep_alive_timeout));
        }
    }

    fn wind_up(&mut self) {
        if self.stage == Stage::Open {
            self.connection.wind_up();
            self.stage = Stage::Draining;
        }
    }

    /// Starts the requests that the client has sent.
    fn start_requests(&mut self, start: &mut impl FnMut(u32, Arc<Head>, Unary)) {
        let mut events = std::mem::take(&mut self.events);
        for event in events.drain(..) {
            match event {
                Event::Head { stream, head, end } if head.call.is_some() && !end => {
                    self.unstarted.insert(stream, Unstarted { head, message: None });
                }
                Event::Head { stream, head, end } => self.spawn(stream, &head, [], end),
                Event::Data { stream, data, end } => self.receive_body_part(stream, data, end, start),
                Event::Reset { stream } => {
                    self.unstarted.remove(&stream);
                    self.tasks.remove(&stream);
                }
            }
        }
        self.events = events;
    }

    /// Handles a part of a request's body.
    fn receive_body_part(
        &mut self,
        stream: u32,
        data: Bytes,
        end: bool,
        start: &mut impl FnMut(u32, Arc<Head>, Unary),
    ) {
        match self.unstarted.remove(&stream) {
            Some(Unstarted { head, message: None }) => {
                if !is_one_message(&data, self.app.max_message_bytes()) {
                    self.spawn(stream, &head, [data], end);
                } else if end {
                    self.start_call(stream, head, data, start);
                } else {
                    let held = (data.len() > CALL_BYTES).then(|| self.account.backlog(data.len()));
                    self.unstarted.insert(stream, Unstarted { head, message: Some((data, held)) });
                }
            }
            Some(Unstarted { head, message: Some((message, _)) }) => {
                if end && data.is_empty() {
                    self.start_call(stream, head, message, start);
                } else {
                    self.spawn(stream, &head, [message, data], end);
                }
            }
            None => self.pass_to_task(stream, [data], end),
        }
    }

    fn pass_to_task<const N: usize>(&mut self, stream: u32, parts: [Bytes; N], end: bool) {
        let Some(task) = self.tasks.get_mut(&stream) else {
            return self.connection.consumed(stream, parts.iter().map(Bytes::len).sum());
        };
        let Some(body_tx) = &task.body_tx else { return };
        for part in parts.into_iter().filter(|part| !part.is_empty()) {
            let Ok(held) = self.account.keep(PART_BYTES + part.len()) else {
                return self.on_response(stream, StreamMessage::Failed(code::ENHANCE_YOUR_CALM));
            };
            // If the task has already ended, it does not need the rest.
            let _ = body_tx.send(held.attach(part));
        }
        if end {
            task.body_tx = None;
        }
    }

    /// Starts a call of the KV service.
    fn start_call(
        &mut self,
        stream: u32,
        head: Arc<Head>,
        message: Bytes,
        start: &mut impl FnMut(u32, Arc<Head>, Unary),
    ) {
        match head.call.as_ref().and_then(|call| Unary::decode(call, &message)) {
            Some(unary) if unary.is_quick() => {
                self.connection.consumed(stream, message.len());
                start(stream, head, unary);
            }
            Some(unary) => {
                self.connection.consumed(stream, message.len());
                let (app, sender) = (self.app.clone(), self.response_sender(stream));
                self.track_task(stream, 0, None, Arc::new(Semaphore::new(0)), async move {
                    if let Some(call) = &head.call {
                        sender.send(StreamMessage::CallResult(app.unary(call, unary).await));
                    }
                });
            }
            // The task produces the right error for a malformed message.
            None => self.spawn(stream, &head, [message], true),
        }
    }

    fn response_sender(&self, stream: u32) -> ResponseSender {
        ResponseSender { stream, sender: self.response_tx.clone() }
    }

    /// Starts a task for a request.
    fn spawn<const N: usize>(&mut self, stream: u32, head: &Head, parts: [Bytes; N], end: bool) {
        let (body_tx, incoming) = mpsc::unbounded_channel();
        let sender = self.response_sender(stream);
        let request = head.request.clone().map(|()| Incoming { parts: incoming, sender: sender.clone() });
        let part_permits = Arc::new(Semaphore::new(PARTS_MAX));
        let response = body::serve_request(
            self.app.clone(),
            request,
            self.common_name.clone(),
            sender,
            part_permits.clone(),
        );
        let head_bytes = memory::call_bytes(head.request.headers())
            + head.request.uri().path_and_query().map_or(0, |path| path.as_str().len());
        self.track_task(stream, head_bytes, Some(body_tx), part_permits, response);
        self.pass_to_task(stream, parts, end);
    }

    fn track_task(
        &mut self,
        stream: u32,
        head_bytes: usize,
        body_tx: Option<mpsc::UnboundedSender<Bytes>>,
        part_permits: Arc<Semaphore>,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let Ok(_memory) = self.account.keep(head_bytes + size_of_val(&task)) else {
            return self.connection.reset(stream, code::REFUSED_STREAM);
        };
        let _task = OwnedTask::spawn(self.account.scope(task));
        self.tasks.insert(stream, Task { _task, _memory, body_tx, part_permits });
    }

    fn on_response(&mut self, stream: u32, message: StreamMessage) {
        // Messages of a stream that has ended are dropped.
        if !self.tasks.contains_key(&stream) {
            return;
        }
        let ended = match message {
            StreamMessage::Consumed(bytes) => {
                self.connection.consumed(stream, bytes);
                false
            }
            StreamMessage::Head { status, headers, end } => {
                self.connection.head(stream, status, &headers, end);
                end
            }
            StreamMessage::Data(data) => {
                self.connection.data(stream, data);
                false
            }
            StreamMessage::End(trailers) => {
                self.connection.end(stream, trailers);
                true
            }
            StreamMessage::Failed(code) => {
                self.connection.reset(stream, code);
                true
            }
            StreamMessage::CallResult(result) => {
                self.on_result(stream, result);
                true
            }
        };
        if ended {
            self.tasks.remove(&stream);
        }
    }

    fn on_result(&mut self, stream: u32, result: Result<Bytes, Status>) {
        match result {
            Ok(message) => self.connection.answer_shared(stream, message),
            Err(refusal) => {
                let headers: HeaderMap = refusal.into_http::<()>().into_parts().0.headers;
                self.connection.head(stream, 200, &headers, true);
            }
        }
    }

    fn send_pending(&mut self) {
        self.connection.send_pending(OUT_BYTES_MAX, |stream| {
            if let Some(Task { part_permits, .. }) = self.tasks.get(&stream) {
                part_permits.add_permits(1);
            }
        });
    }

    /// Writes the output buffer. Returns `false` if the connection is over.
    fn write(&mut self, cx: &mut Context<'_>) -> Poll<bool> {
        if self.stage == Stage::Closed {
            return Poll::Ready(false);
        }
        let buffered = self.connection.to_write().len();
        if buffered > 0 && buffered < UNYIELDED_BYTES_MAX && !self.yielded && self.stage < Stage::Closing {
            self.yielded = true;
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        while !self.connection.to_write().is_empty() {
            match ready!(Pin::new(&mut self.socket).poll_write(cx, self.connection.to_write())) {
                Ok(0) => return Poll::Ready(false),
                Ok(count) => self.connection.written(count),
                Err(error) => {
                    tracing::debug!(%error, "connection ended");
                    return Poll::Ready(false);
                }
            }
            if self.connection.to_write().is_empty() {
                self.send_pending();
            }
        }
        self.yielded = false;
        if ready!(Pin::new(&mut self.socket).poll_flush(cx)).is_err() {
            return Poll::Ready(false);
        }
        if self.stage == Stage::Closing {
            let _ = ready!(Pin::new(&mut self.socket).poll_shutdown(cx));
            return Poll::Ready(false);
        }
        Poll::Ready(true)
    }

    /// Pings a client that has been silent for the keep-alive interval, and closes the connection if it does not
    /// respond.
    fn keep_alive(&mut self, cx: &mut Context<'_>) {
        while self.keep_alive.as_mut().poll(cx).is_ready() {
            let due = self.last_received + self.limits.keep_alive_interval;
            let left = due.saturating_duration_since(runtime::now());
            let wait = if !left.is_zero() && self.stage < Stage::Closing {
                self.pinged = false;
                left
            } else if self.pinged || self.stage == Stage::Closing {
                tracing::debug!("connection ended: the client is silent");
                self.stage = Stage::Closed;
                return;
            } else {
                self.pinged = true;
                self.connection.ping();
                self.limits.keep_alive_timeout
            };
            self.keep_alive = Box::pin(runtime::sleep(wait));
        }
    }
}
