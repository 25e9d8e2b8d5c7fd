//! A client's side of HTTP/2, for gRPC and for JSON. It panics if the server breaks the protocol; the world reports that.

use bytes::{Buf as _, Bytes, BytesMut};
use etcd::driver::DriverError;
use parking_lot::Mutex;
use server::http2::frame::{
    self, HEAD_BYTES, Head, PAYLOAD_BYTES_MAX, PREFACE, WINDOW_BYTES_DEFAULT, flag, kind, setting,
};
use server::http2::hpack::{Decoder, Encoder};
use std::collections::BTreeMap;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use tokio::io::{AsyncRead as _, AsyncWrite as _, DuplexStream, ReadBuf};
use tonic::codegen::http::HeaderMap;
use tonic::{Code, Status};

/// Size in bytes of a message's prefix: the compression flag and the length.
const PREFIX_BYTES: usize = 5;
/// The error code of a stream that is no longer needed. RFC 9113, section 7.
const CANCEL: u32 = 8;
/// One stream of this many uses the optional parts of frames: padding, a priority, a continuation.
const UNUSUAL_ONE_IN: u32 = 8;
const PADDING: [u8; 3] = [0; 3];
const PING: &[u8; 8] = b"are you?";

/// A connection. All clones are the same one.
#[derive(Clone)]
pub(super) struct Connection(Arc<Mutex<State>>);

struct State {
    socket: DuplexStream,
    is_open: bool,
    /// Wakes the tasks that wait for a message, when the socket is ready.
    socket_waker: Waker,
    waiting: Arc<Waiting>,
    incoming: BytesMut,
    outgoing: Vec<u8>,
    encoder: Encoder,
    decoder: Decoder,
    streams: BTreeMap<u32, Stream>,
    next_stream: u32,
    windows: Windows,
    first_windows: Windows,
}

/// The bytes that each side may still send.
#[derive(Clone, Copy)]
struct Windows {
    client: i64,
    server: i64,
}

struct Stream {
    /// Whether the messages are lines of JSON, and not those of gRPC.
    is_json: bool,
    status: u16,
    windows: Windows,
    unsent: BytesMut,
    /// The last frame of `unsent` ends the requests.
    ends: bool,
    received: BytesMut,
    outcome: Option<Result<(), DriverError>>,
}

#[derive(Default)]
struct Waiting(Mutex<Vec<Waker>>);

impl Wake for Waiting {
    fn wake(self: Arc<Self>) {
        self.0.lock().drain(..).for_each(Waker::wake);
    }
}

impl Connection {
    pub(super) fn new(socket: DuplexStream, window_bytes: u32) -> Connection {
        let mut outgoing = PREFACE.to_vec();
        frame::write_settings(&mut outgoing, &[(setting::INITIAL_WINDOW_SIZE, window_bytes)]);
        let waiting = Arc::new(Waiting::default());
        Connection(Arc::new(Mutex::new(State {
            socket,
            is_open: true,
            socket_waker: Waker::from(waiting.clone()),
            waiting,
            incoming: BytesMut::new(),
            outgoing,
            encoder: Encoder::new(),
            decoder: Decoder::new(),
            streams: BTreeMap::new(),
            next_stream: 1,
            windows: Windows { client: WINDOW_BYTES_DEFAULT, server: WINDOW_BYTES_DEFAULT },
            first_windows: Windows { client: WINDOW_BYTES_DEFAULT, server: window_bytes.into() },
        })))
    }

    pub(super) fn is_open(&self) -> bool {
        let mut state = self.0.lock();
        state.read();
        state.is_open
    }

    /// Opens a stream. The paths below `/v3/` are those of the JSON gateway.
    pub(super) fn begin(&self, path: &str, headers: &[(&str, &str)]) -> Call {
        let is_json = path.starts_with("/v3/");
        let state = &mut *self.0.lock();
        let id = state.next_stream;
        state.next_stream += 2;
        let content_type = if is_json { "application/json" } else { "application/grpc" };
        let usual =
            [(":method", "POST"), (":scheme", "http"), (":path", path), ("content-type", content_type)];
        let mut block = Vec::with_capacity(16);
        state.encoder.encode(&mut block, &[&usual, headers].concat());
        if is_unusual(id) {
            let (first, rest) = block.split_at(id as usize % block.len());
            // The priority is a stream of four bytes, and a weight.
            let first = padded(&[&[0; 5], first].concat());
            frame::write(&mut state.outgoing, kind::PING, 0, 0, PING);
            frame::write(&mut state.outgoing, kind::HEADERS, flag::PADDED | flag::PRIORITY, id, &first);
            frame::write(&mut state.outgoing, kind::CONTINUATION, flag::END_HEADERS, id, rest);
        } else {
            frame::write(&mut state.outgoing, kind::HEADERS, flag::END_HEADERS, id, &block);
        }
        let windows = state.first_windows;
        let unsent = BytesMut::new();
        let received = BytesMut::new();
        state
            .streams
            .insert(id, Stream { is_json, status: 0, windows, unsent, ends: false, received, outcome: None });
        Call { connection: self.clone(), id }
    }
}

fn is_unusual(stream: u32) -> bool {
    stream / 2 % UNUSUAL_ONE_IN == 1
}

fn padded(payload: &[u8]) -> Vec<u8> {
    [&[PADDING.len() as u8], payload, &PADDING].concat()
}

/// A stream. Dropping it cancels the call.
pub(super) struct Call {
    connection: Connection,
    id: u32,
}

impl Call {
    /// Queues messages; with `ends` they are the last ones.
    pub(super) fn send(&self, messages: &[&[u8]], ends: bool) {
        let mut state = self.connection.0.lock();
        let stream = state.stream(self.id);
        for message in messages {
            if !stream.is_json {
                let [l0, l1, l2, l3] =
                    u32::try_from(message.len()).expect("a request is small").to_be_bytes();
                stream.unsent.extend_from_slice(&[0, l0, l1, l2, l3]);
            }
            stream.unsent.extend_from_slice(message);
        }
        stream.ends = ends;
        state.write();
    }

    pub(super) fn status(&self) -> u16 {
        self.connection.0.lock().stream(self.id).status
    }

    /// The next message; `None` after the last one. The server gets window space only as messages are asked for.
    pub(super) fn poll_message(&self, context: &Context<'_>) -> Poll<Result<Option<Bytes>, DriverError>> {
        let state = &mut *self.connection.0.lock();
        state.read();
        let (is_open, window) = (state.is_open, state.first_windows.server);
        let stream = state.stream(self.id);
        let missing = match stream.take_message() {
            Ok(message) => return Poll::Ready(Ok(Some(message))),
            Err(missing) => missing,
        };
        if let Some(outcome) = &stream.outcome {
            assert!(outcome.is_err() || stream.received.is_empty(), "a response ends within a message");
            return Poll::Ready(outcome.clone().map(|()| None));
        }
        if !is_open {
            return Poll::Ready(Err(DriverError::Lost { text: "simulated: the connection broke".into() }));
        }
        let missing = i64::try_from(missing).expect("a message is small");
        if stream.windows.server < missing {
            let more = window.max(missing) - stream.windows.server;
            stream.windows.server += more;
            frame::write_window_update(&mut state.outgoing, self.id, more as u32);
        }
        state.write();
        let mut waiting = state.waiting.0.lock();
        if !waiting.iter().any(|waker| waker.will_wake(context.waker())) {
            waiting.push(context.waker().clone());
        }
        Poll::Pending
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        let state = &mut *self.connection.0.lock();
        if state.streams.remove(&self.id).is_some_and(|stream| stream.outcome.is_none()) {
            frame::write(&mut state.outgoing, kind::RST_STREAM, 0, self.id, &CANCEL.to_be_bytes());
            state.write();
        }
    }
}

impl Stream {
    /// Fails with the number of bytes to ask for.
    fn take_message(&mut self) -> Result<Bytes, usize> {
        let received = &mut self.received;
        if self.is_json {
            let rest = (self.outcome == Some(Ok(())) && !received.is_empty()).then_some(received.len());
            let line = received.iter().position(|byte| *byte == b'\n').map(|end| end + 1).or(rest);
            let missing = received.len() + 1;
            return line.map(|length| received.split_to(length).freeze()).ok_or(missing);
        }
        let length = received.get(1..PREFIX_BYTES).map_or(0, |mut length| length.get_u32() as usize);
        match (PREFIX_BYTES + length).saturating_sub(received.len()) {
            0 => Ok(received.split_to(PREFIX_BYTES + length).freeze().slice(PREFIX_BYTES..)),
            missing => Err(missing),
        }
    }
}

impl State {
    fn stream(&mut self, id: u32) -> &mut Stream {
        self.streams.get_mut(&id).expect("a stream exists as long as its call")
    }

    /// Handles the frames that have arrived.
    fn read(&mut self) {
        let mut space = [MaybeUninit::uninit(); 4096];
        while self.is_open {
            let mut buffer = ReadBuf::uninit(&mut space);
            let mut context = Context::from_waker(&self.socket_waker);
            if Pin::new(&mut self.socket).poll_read(&mut context, &mut buffer).is_pending() {
                break;
            }
            self.is_open = !buffer.filled().is_empty();
            self.incoming.extend_from_slice(buffer.filled());
        }
        while let Some(head) = self.incoming.first_chunk().map(Head::read)
            && self.incoming.len() >= HEAD_BYTES + head.length
        {
            assert!(head.length <= PAYLOAD_BYTES_MAX, "the server sends a frame of {} bytes", head.length);
            let frame = self.incoming.split_to(HEAD_BYTES + head.length);
            self.handle(head, &frame[HEAD_BYTES..]);
        }
    }

    fn handle(&mut self, head: Head, mut payload: &[u8]) {
        let stream = self.streams.get_mut(&head.stream);
        match head.kind {
            kind::DATA => {
                self.windows.server -= head.length as i64;
                assert!(self.windows.server >= 0, "the server exceeds the window of a connection");
                if self.windows.server < WINDOW_BYTES_DEFAULT / 2 {
                    let more = WINDOW_BYTES_DEFAULT
                        - std::mem::replace(&mut self.windows.server, WINDOW_BYTES_DEFAULT);
                    frame::write_window_update(&mut self.outgoing, 0, more as u32);
                }
                let Some(stream) = stream else { return };
                stream.windows.server -= head.length as i64;
                assert!(stream.windows.server >= 0, "the server exceeds the window of a stream");
                assert!(stream.outcome.is_none(), "the server sends data after the end of a response");
                stream.received.extend_from_slice(payload);
                if head.has(flag::END_STREAM) {
                    assert!(stream.is_json, "a response ends without a status");
                    stream.outcome = Some(Ok(()));
                }
            }
            kind::HEADERS => {
                assert!(head.has(flag::END_HEADERS), "the headers of a response fit into one frame");
                let (status, outcome) = read_status(&mut self.decoder, payload);
                let is_last = head.has(flag::END_STREAM);
                assert_eq!(outcome.is_some(), is_last, "a status, and only it, ends a response");
                if let Some(stream) = stream {
                    stream.status = status.unwrap_or(stream.status);
                    assert!(
                        stream.is_json || stream.status == 200,
                        "a gRPC response has status {}",
                        stream.status
                    );
                    stream.outcome = outcome;
                }
            }
            kind::RST_STREAM => {
                let text = format!("simulated: the server reset the stream with code {}", payload.get_u32());
                stream.map(|stream| stream.outcome.get_or_insert(Err(DriverError::Lost { text })));
            }
            kind::WINDOW_UPDATE => match stream {
                Some(stream) => stream.windows.client += i64::from(payload.get_u32()),
                None if head.stream == 0 => self.windows.client += i64::from(payload.get_u32()),
                None => {}
            },
            kind::SETTINGS if !head.has(flag::ACK) => {
                while payload.has_remaining() {
                    if let (setting::INITIAL_WINDOW_SIZE, bytes) = (payload.get_u16(), payload.get_u32()) {
                        let more = i64::from(bytes)
                            - std::mem::replace(&mut self.first_windows.client, bytes.into());
                        self.streams.values_mut().for_each(|stream| stream.windows.client += more);
                    }
                }
                frame::write(&mut self.outgoing, kind::SETTINGS, flag::ACK, 0, &[]);
            }
            kind::SETTINGS => {}
            kind::PING => assert!(head.has(flag::ACK) && payload == PING, "the server's ping is no answer"),
            kind::GOAWAY => {
                panic!("the server closes a connection: {}", String::from_utf8_lossy(&payload[8..]))
            }
            other => panic!("the server sends a frame of kind {other}"),
        }
    }

    /// Writes as much as the windows and the socket take.
    fn write(&mut self) {
        for (id, stream) in &mut self.streams {
            while !stream.unsent.is_empty() && stream.outcome.is_none() {
                let window = usize::try_from(stream.windows.client.min(self.windows.client)).unwrap_or(0);
                let window = window.min(PAYLOAD_BYTES_MAX);
                let padding = if is_unusual(*id) { 1 + PADDING.len() } else { 0 };
                let data = stream.unsent.split_to(stream.unsent.len().min(window.saturating_sub(padding)));
                if data.is_empty() {
                    break;
                }
                stream.windows.client -= (data.len() + padding) as i64;
                self.windows.client -= (data.len() + padding) as i64;
                let flags = if stream.ends && stream.unsent.is_empty() { flag::END_STREAM } else { 0 };
                match padding {
                    0 => frame::write(&mut self.outgoing, kind::DATA, flags, *id, &data),
                    _ => frame::write(
                        &mut self.outgoing,
                        kind::DATA,
                        flags | flag::PADDED,
                        *id,
                        &padded(&data),
                    ),
                }
            }
        }
        let mut context = Context::from_waker(&self.socket_waker);
        // If the server is gone, the next read shows that.
        while !self.outgoing.is_empty()
            && let Poll::Ready(Ok(count)) =
                Pin::new(&mut self.socket).poll_write(&mut context, &self.outgoing)
        {
            self.outgoing.drain(..count);
        }
    }
}

/// The HTTP status and the gRPC status in a header block, as far as it has them.
fn read_status(decoder: &mut Decoder, block: &[u8]) -> (Option<u16>, Option<Result<(), DriverError>>) {
    let mut status = None;
    let mut code = None;
    let mut headers = HeaderMap::new();
    let decoded = decoder.decode(block, |name, value| match name {
        b":status" => status = String::from_utf8_lossy(value).parse().ok(),
        b"grpc-status" => code = Some(Code::from_bytes(value)),
        b"grpc-message" => drop(headers.insert("grpc-message", value.try_into().expect("a header's value"))),
        _ => {}
    });
    assert!(decoded.is_ok(), "the headers of a response cannot be decoded");
    let outcome = code.map(|code| {
        if code == Code::Ok {
            return Ok(());
        }
        headers.insert("grpc-status", i32::from(code).into());
        Err(DriverError::from_status(&Status::from_header_map(&headers).expect("they have a status")))
    });
    (status, outcome)
}
