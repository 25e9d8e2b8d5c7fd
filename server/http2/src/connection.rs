//! The state of one client connection.

use super::code;
use super::frame::{self, PAYLOAD_BYTES_MAX, WINDOW_BYTES_DEFAULT, kind, setting};
use super::hpack::{Decoder, Encoder};
use bytes::Bytes;
use http::{HeaderMap, Request};
use rustc_hash::FxHashMap;
use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

/// Initial receive window of a stream, in bytes.
pub(super) const STREAM_WINDOW_BYTES: u32 = 1 << 20;
/// Receive window of the whole connection, in bytes.
pub(super) const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;
/// Size limit for the header block of a request, both encoded and decoded, in bytes.
pub(super) const HEADER_BYTES_MAX: usize = 64 << 10;
/// Maximum number of concurrent requests of a client.
pub(super) const STREAMS_MAX: usize = 1 << 17;
/// While more response bytes than this wait for the client's flow-control windows, new requests are refused.
pub(super) const WAITING_BYTES_MAX: usize = 64 << 20;
/// Capacity above which the output buffer is shrunk once no response waits.
const OUT_BYTES_KEPT: usize = 16 << 10;
/// Written bytes above which they are removed from the output buffer. A slow client may never let it become empty.
const WRITTEN_BYTES_MAX: usize = 256 << 10;

/// A connection error: one of [`code`], and a description.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Broken {
    /// One of [`code`].
    pub code: u32,
    /// The rule that the client broke.
    pub why: &'static str,
}

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the client breaks HTTP/2's rules: {}", self.why)
    }
}

impl std::error::Error for Broken {}

/// A violation of the protocol that has no error code of its own.
pub(super) fn protocol_error(why: &'static str) -> Broken {
    Broken { code: code::PROTOCOL_ERROR, why }
}

/// Something that a client did. `T` is what the owner derives from a request's headers.
#[derive(Debug)]
pub enum Event<T> {
    /// A request began.
    Head {
        /// The stream.
        stream: u32,
        /// The request's headers.
        head: Arc<T>,
        /// Whether the request has no body.
        end: bool,
    },
    /// A part of a request's body, maybe empty. [`Connection::consumed`] lets the client send more.
    Data {
        /// The stream.
        stream: u32,
        /// The bytes of this part.
        data: Bytes,
        /// Whether this is the last part.
        end: bool,
    },
    /// The client cancelled a request or violated the protocol within it: the stream is over.
    Reset {
        /// The stream.
        stream: u32,
    },
}

/// A request whose response is not complete.
#[derive(Debug, Default)]
pub(super) struct Stream {
    /// Send window in bytes; negative after the client has reduced its initial window size.
    pub(super) send_window: i64,
    /// Receive window in bytes.
    pub(super) receive_window: i64,
    /// Bytes received but not yet consumed.
    pub(super) unread: u32,
    /// Bytes consumed but not yet returned to the client by a WINDOW_UPDATE.
    pub(super) unreturned_bytes: u32,
    /// Whether the whole request has been received.
    pub(super) request_complete: bool,
    /// Response data that waits for window space.
    pub(super) pending: VecDeque<Bytes>,
    /// The end of the response once known, with its trailers if any; sent after `pending`.
    pub(super) end: Option<Option<HeaderMap>>,
    /// Whether the stream is in [`Connection::sendable`].
    pub(super) queued: bool,
}

/// A decoded header block, for reuse while the decoder's table is in the same state (`changes`).
#[derive(Debug)]
pub(super) struct CachedHead<T> {
    pub(super) block: Vec<u8>,
    pub(super) changes: u64,
    pub(super) head: Arc<T>,
}

/// A header block that continues in another frame.
#[derive(Debug)]
pub(super) struct PartialBlock {
    pub(super) stream: u32,
    pub(super) end: bool,
    pub(super) block: Vec<u8>,
}

/// Derives the owner's value from a request's headers.
type Reader<T> = Box<dyn Fn(Request<()>) -> T + Send>;

/// The server's side of one connection.
pub struct Connection<T> {
    pub(super) read_head: Reader<T>,
    /// Bytes of an incomplete frame.
    pub(super) tail: Vec<u8>,
    /// Output buffer; the bytes before `written` are already written to the socket.
    pub(super) out: Vec<u8>,
    written: usize,
    pub(super) decoder: Decoder,
    pub(super) encoder: Encoder,
    pub(super) head_cache: VecDeque<CachedHead<T>>,
    pub(super) streams: FxHashMap<u32, Stream>,
    /// Streams that have data to send and space in their own window.
    pub(super) sendable: VecDeque<u32>,
    /// Response bytes that wait for window space, over all streams.
    pub(super) waiting: usize,
    /// The client's highest stream id; 0 before the first request.
    pub(super) last_stream: u32,
    /// Whether the client has sent its SETTINGS frame.
    pub(super) settings_received: bool,
    pub(super) partial_block: Option<PartialBlock>,
    /// Send window of the connection, in bytes.
    pub(super) send_window: i64,
    /// Initial send window of a new stream, in bytes.
    pub(super) initial_send_window: i64,
    /// Largest frame payload to send, in bytes.
    pub(super) payload_max: usize,
    /// Receive window of the connection, in bytes.
    pub(super) receive_window: i64,
    /// Bytes consumed but not yet returned to the client by a WINDOW_UPDATE of the connection.
    pub(super) unreturned_bytes: u32,
}

impl<T> fmt::Debug for Connection<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let streams = self.streams.len();
        f.debug_struct("Connection").field("streams", &streams).field("newest", &self.last_stream).finish()
    }
}

impl<T> Connection<T> {
    /// Creates a connection for a client that has already sent its preface ([`frame::PREFACE`]). `read_head` is called
    /// once for each header block that is not in the cache of recent ones.
    pub fn new(read_head: impl Fn(Request<()>) -> T + Send + 'static) -> Connection<T> {
        let mut out = Vec::new();
        let header_bytes = HEADER_BYTES_MAX as u32;
        frame::write_settings(
            &mut out,
            &[
                (setting::INITIAL_WINDOW_SIZE, STREAM_WINDOW_BYTES),
                (setting::MAX_HEADER_LIST_SIZE, header_bytes),
            ],
        );
        let more = CONNECTION_WINDOW_BYTES - WINDOW_BYTES_DEFAULT as u32;
        frame::write_window_update(&mut out, 0, more);
        Connection {
            read_head: Box::new(read_head),
            tail: Vec::new(),
            out,
            written: 0,
            decoder: Decoder::new(),
            encoder: Encoder::new(),
            head_cache: VecDeque::new(),
            streams: FxHashMap::default(),
            sendable: VecDeque::new(),
            waiting: 0,
            last_stream: 0,
            settings_received: false,
            partial_block: None,
            send_window: WINDOW_BYTES_DEFAULT,
            initial_send_window: WINDOW_BYTES_DEFAULT,
            payload_max: PAYLOAD_BYTES_MAX,
            receive_window: i64::from(CONNECTION_WINDOW_BYTES),
            unreturned_bytes: 0,
        }
    }

    /// Bytes to write to the client.
    pub fn to_write(&self) -> &[u8] {
        &self.out[self.written..]
    }

    /// Marks the first `count` bytes of [`to_write`](Self::to_write) as written.
    pub fn written(&mut self, count: usize) {
        self.written += count;
        if self.written >= self.out.len().min(WRITTEN_BYTES_MAX) {
            self.out.drain(..self.written.min(self.out.len()));
            self.written = 0;
        }
        if self.out.is_empty() && self.sendable.is_empty() {
            self.out.shrink_to(OUT_BYTES_KEPT);
        }
    }

    /// Memory of the buffers and tables in bytes, without the responses that wait for window space.
    pub fn buffer_bytes(&self) -> usize {
        let block = self.partial_block.as_ref().map_or(0, |partial| partial.block.capacity());
        self.out.capacity() + self.tail.capacity() + block + self.streams.capacity() * size_of::<Stream>()
    }

    /// Number of requests whose response is not complete.
    pub fn streams(&self) -> usize {
        self.streams.len()
    }

    /// Tells the client its maximum number of concurrent requests; a client queues further ones.
    pub fn announce_streams_max(&mut self, streams: u32) {
        frame::write_settings(&mut self.out, &[(setting::MAX_CONCURRENT_STREAMS, streams)]);
    }

    /// Sends a PING, to check that the client is alive.
    pub fn ping(&mut self) {
        frame::write(&mut self.out, kind::PING, 0, 0, b"liveness");
    }

    /// Tells the client (GOAWAY) to begin no more requests on this connection. Requests that are already on their way
    /// are still served.
    pub fn wind_up(&mut self) {
        self.write_goaway(i32::MAX as u32, code::NO_ERROR, "");
    }

    /// Sends the final GOAWAY: requests after the newest one received were not processed.
    pub fn close(&mut self, code: u32, why: &str) {
        self.write_goaway(self.last_stream, code, why);
    }

    fn write_goaway(&mut self, last: u32, code: u32, why: &str) {
        let payload = [&last.to_be_bytes()[..], &code.to_be_bytes(), why.as_bytes()].concat();
        frame::write(&mut self.out, kind::GOAWAY, 0, 0, &payload);
    }

    /// Resets a stream, if it is still open.
    pub fn reset(&mut self, stream: u32, code: u32) {
        if self.remove_stream(stream) {
            frame::write(&mut self.out, kind::RST_STREAM, 0, stream, &code.to_be_bytes());
        }
    }

    /// Removes a stream. Its unread bytes are returned to the connection's receive window.
    pub(super) fn remove_stream(&mut self, stream: u32) -> bool {
        let Some(removed) = self.streams.remove(&stream) else { return false };
        self.unreturned_bytes += removed.unread;
        self.waiting -= removed.pending.iter().map(Bytes::len).sum::<usize>();
        true
    }

    /// Reports that `bytes` of a request's body were consumed, so that the client may send as many again.
    pub fn consumed(&mut self, stream: u32, bytes: usize) {
        let Some(state) = self.streams.get_mut(&stream) else { return };
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX).min(state.unread);
        state.unread -= bytes;
        self.unreturned_bytes += bytes;
        if !state.request_complete {
            state.unreturned_bytes += bytes;
            if state.unreturned_bytes > STREAM_WINDOW_BYTES / 2 {
                let more = std::mem::take(&mut state.unreturned_bytes);
                state.receive_window += i64::from(more);
                frame::write_window_update(&mut self.out, stream, more);
            }
        }
        self.return_window();
    }

    pub(super) fn return_window(&mut self) {
        if self.unreturned_bytes > CONNECTION_WINDOW_BYTES / 2 {
            let more = std::mem::take(&mut self.unreturned_bytes);
            self.receive_window += i64::from(more);
            frame::write_window_update(&mut self.out, 0, more);
        }
    }
}
