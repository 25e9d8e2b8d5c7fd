//! The state of a connection, and its operations other than sending and receiving.

use super::Peer;
use super::stream::{ResponseHeaders, Stream};
use crate::http2::method::Method;
use ::http2::frame::{self, PAYLOAD_BYTES_MAX, WINDOW_BYTES_DEFAULT, kind, setting};
use ::http2::hpack::{Decoder, Encoder};
use std::collections::VecDeque;

pub(super) const STREAM_WINDOW_BYTES: u32 = 16 << 20;
pub(super) const CONNECTION_WINDOW_BYTES: u32 = 1 << 30;
/// Payload of the reset of a cancelled call. Source: section 7.
pub(super) const CANCEL: [u8; 4] = [0, 0, 0, 8];

#[derive(Debug)]
pub(super) struct PendingData {
    pub(super) stream: u32,
    pub(super) window: i64,
    pub(super) data: Vec<u8>,
    pub(super) at: usize,
}

/// A header block that continues in the next frame.
#[derive(Debug)]
pub(super) struct PartialHeaders {
    pub(super) stream: u32,
    pub(super) end_stream: bool,
    pub(super) block: Vec<u8>,
}

#[derive(Debug)]
pub(super) struct CachedHeaders {
    pub(super) block: Vec<u8>,
    pub(super) changes: u64,
    pub(super) fields: ResponseHeaders,
}

/// An HTTP/2 connection. `T` identifies a call; it is returned with the call's outcome.
#[derive(Debug)]
pub struct Connection<T> {
    pub(super) peer: Peer,
    pub(super) output: Vec<u8>,
    pub(super) written: usize,
    pub(super) tail: Vec<u8>,
    pub(super) encoder: Encoder,
    pub(super) blocks: [Vec<u8>; Method::ALL.len()],
    pub(super) decoder: Decoder,
    pub(super) cached_headers: VecDeque<CachedHeaders>,
    pub(super) partial_headers: Option<PartialHeaders>,
    /// Calls by stream id, starting at `first`; `None` if the call has ended.
    pub(super) streams: VecDeque<Option<Stream<T>>>,
    pub(super) first: u32,
    pub(super) open: usize,
    pub(super) pending_data: VecDeque<PendingData>,
    pub(super) window: i64,
    pub(super) stream_window: i64,
    pub(super) payload_max: usize,
    pub(super) streams_max: usize,
    pub(super) unacknowledged_bytes: u32,
    pub(super) established: bool,
    pub(super) shutting_down: bool,
    pub(super) last_error: Option<String>,
}

impl<T> Connection<T> {
    /// A new connection. Its output starts with the HTTP/2 preface.
    pub fn new(peer: &Peer) -> Connection<T> {
        let mut out = frame::PREFACE.to_vec();
        frame::write_settings(
            &mut out,
            &[(setting::ENABLE_PUSH, 0), (setting::INITIAL_WINDOW_SIZE, STREAM_WINDOW_BYTES)],
        );
        frame::write_window_update(&mut out, 0, CONNECTION_WINDOW_BYTES - 65_535);
        Connection {
            peer: peer.clone(),
            output: out,
            written: 0,
            tail: Vec::new(),
            encoder: Encoder::new(),
            blocks: std::array::from_fn(|_| Vec::new()),
            decoder: Decoder::new(),
            cached_headers: VecDeque::new(),
            partial_headers: None,
            streams: VecDeque::new(),
            first: 1,
            open: 0,
            pending_data: VecDeque::new(),
            window: WINDOW_BYTES_DEFAULT,
            stream_window: WINDOW_BYTES_DEFAULT,
            payload_max: PAYLOAD_BYTES_MAX,
            // Until the server's settings arrive, the minimum that section 6.5.2 recommends is assumed.
            streams_max: 100,
            unacknowledged_bytes: 0,
            established: false,
            shutting_down: false,
            last_error: None,
        }
    }

    /// Whether another call can be sent now.
    pub(crate) fn has_capacity(&self) -> bool {
        self.open < self.streams_max && !self.shutting_down
    }

    /// Number of in-flight calls.
    pub fn open(&self) -> usize {
        self.open
    }

    /// Whether the server's settings have arrived, so that the connection is established.
    pub(crate) fn is_established(&self) -> bool {
        self.established
    }

    /// Whether no more calls can be sent, because the server is shutting down or the stream ids run out.
    pub(crate) fn is_shutting_down(&self) -> bool {
        self.shutting_down
    }

    /// Takes the text of the last error that the server sent, with a gRPC status or at its shutdown.
    pub(crate) fn take_error(&mut self) -> Option<String> {
        self.last_error.take()
    }

    pub(super) fn next_id(&self) -> u32 {
        self.first + 2 * u32::try_from(self.streams.len()).unwrap_or(u32::MAX / 4)
    }

    /// Bytes to write to the server.
    pub fn output(&self) -> &[u8] {
        &self.output[self.written..]
    }

    /// Removes the first `bytes` bytes from the output after they were written.
    pub fn wrote(&mut self, bytes: usize) {
        self.written += bytes;
        if self.written == self.output.len() {
            self.output.clear();
            self.written = 0;
        } else if self.written > 1 << 20 {
            self.output.drain(..self.written);
            self.written = 0;
        }
    }

    /// Cancels calls for which `late` returns true, starting with the oldest, up to the first one that is not late.
    pub(crate) fn expire(&mut self, late: impl Fn(&T) -> bool, mut each: impl FnMut(T)) {
        while let Some(oldest) = self.streams.front() {
            if oldest.as_ref().is_some_and(|stream| !late(&stream.token)) {
                return;
            }
            let id = self.first;
            self.first += 2;
            if let Some(stream) = self.streams.pop_front().flatten() {
                self.open -= 1;
                self.pending_data.retain(|waiting| waiting.stream != id);
                frame::write(&mut self.output, kind::RST_STREAM, 0, id, &CANCEL);
                each(stream.token);
            }
        }
    }

    /// Ends every call after the connection was lost.
    pub(crate) fn fail_all(&mut self, mut each: impl FnMut(T)) {
        self.shutting_down = true;
        self.pending_data.clear();
        self.first = self.next_id();
        for stream in self.streams.drain(..).flatten() {
            each(stream.token);
        }
        self.open = 0;
    }
}
