//! Handles frames from the client.

use super::code;
use super::connection::{
    Broken, CONNECTION_WINDOW_BYTES, CachedHead, Connection, Event, HEADER_BYTES_MAX, PartialBlock,
    STREAM_WINDOW_BYTES, STREAMS_MAX, Stream, WAITING_BYTES_MAX, protocol_error,
};
use super::frame::{self, HEAD_BYTES, Head, PAYLOAD_BYTES_MAX, flag, kind, setting};
use bytes::Bytes;
use http::{HeaderName, HeaderValue, Method, Request, Uri, Version};
use std::sync::Arc;

/// Number of decoded header blocks in the cache.
const HEAD_CACHE_MAX: usize = 8;
/// Maximum size of a header block in the cache, both encoded and decoded, in bytes.
const CACHED_BYTES_MAX: usize = 4 << 10;

impl<T> Connection<T> {
    /// Takes bytes from the client, split at any point, and appends the resulting events to `events`.
    ///
    /// # Errors
    /// If the client violates the protocol. The caller then passes the error to [`Connection::close`] and reads no
    /// more.
    pub fn receive(&mut self, bytes: &[u8], events: &mut Vec<Event<T>>) -> Result<(), Broken> {
        if self.tail.is_empty() {
            let used = self.receive_frames(bytes, events)?;
            self.tail.extend_from_slice(&bytes[used..]);
        } else {
            let mut tail = std::mem::take(&mut self.tail);
            tail.extend_from_slice(bytes);
            let used = self.receive_frames(&tail, events)?;
            tail.drain(..used);
            if !tail.is_empty() {
                self.tail = tail;
            }
        }
        self.return_window();
        Ok(())
    }

    /// Handles all complete frames; returns their total size in bytes.
    fn receive_frames(&mut self, bytes: &[u8], events: &mut Vec<Event<T>>) -> Result<usize, Broken> {
        let mut used = 0;
        while let Some(head) = bytes[used..].first_chunk::<HEAD_BYTES>() {
            let head = Head::read(head);
            if head.length > PAYLOAD_BYTES_MAX {
                return Err(Broken { code: code::FRAME_SIZE_ERROR, why: "a frame larger than allowed" });
            }
            let start = used + HEAD_BYTES;
            let Some(payload) = bytes.get(start..start + head.length) else { break };
            self.receive_frame(head, payload, events)?;
            used = start + head.length;
        }
        Ok(used)
    }

    fn receive_frame(
        &mut self,
        head: Head,
        payload: &[u8],
        events: &mut Vec<Event<T>>,
    ) -> Result<(), Broken> {
        if self.partial_block.is_some() && head.kind != kind::CONTINUATION {
            return Err(protocol_error("a header block that does not go on"));
        }
        if !self.settings_received && head.kind != kind::SETTINGS {
            return Err(protocol_error("it does not begin with its settings"));
        }
        match head.kind {
            kind::DATA => self.receive_data(head, payload, events),
            kind::HEADERS => self.receive_headers(head, payload, events),
            kind::CONTINUATION => self.receive_continuation(head, payload, events),
            kind::RST_STREAM => self.receive_reset(head, payload, events),
            kind::SETTINGS => self.receive_settings(head, payload),
            kind::PUSH_PROMISE => Err(protocol_error("a push by a client")),
            kind::PING => self.receive_ping(head, payload),
            kind::WINDOW_UPDATE => self.receive_window_update(head, payload, events),
            // GOAWAY is ignored too: such a client closes the connection once it has its responses.
            _ => Ok(()),
        }
    }

    fn receive_data(&mut self, head: Head, payload: &[u8], events: &mut Vec<Event<T>>) -> Result<(), Broken> {
        let bytes = payload.len() as u32;
        self.receive_window -= i64::from(bytes);
        if self.receive_window < 0 {
            return Err(window_error());
        }
        self.check_opened(head.stream)?;
        let data =
            frame::without_padding(head, payload).ok_or(protocol_error("more padding than payload"))?;
        let Some(state) = self.streams.get_mut(&head.stream) else {
            // The stream was finished or reset before the client knew.
            self.unreturned_bytes += bytes;
            return Ok(());
        };
        if state.request_complete {
            self.unreturned_bytes += bytes;
            return self.reset_stream(head.stream, code::STREAM_CLOSED, events);
        }
        state.receive_window -= i64::from(bytes);
        if state.receive_window < 0 {
            return Err(window_error());
        }
        state.unread += bytes;
        state.request_complete = head.has(flag::END_STREAM);
        let end = state.request_complete;
        // Padding never reaches the application, so it is consumed here.
        self.consumed(head.stream, payload.len() - data.len());
        events.push(Event::Data { stream: head.stream, data: Bytes::copy_from_slice(data), end });
        Ok(())
    }

    /// Fails for a stream that the client never opened; frames on closed streams are not connection errors.
    fn check_opened(&self, stream: u32) -> Result<(), Broken> {
        if stream.is_multiple_of(2) || stream > self.last_stream {
            return Err(protocol_error("a frame on a stream that was never opened"));
        }
        Ok(())
    }

    fn reset_stream(&mut self, stream: u32, code: u32, events: &mut Vec<Event<T>>) -> Result<(), Broken> {
        self.reset(stream, code);
        events.push(Event::Reset { stream });
        Ok(())
    }

    fn receive_headers(
        &mut self,
        head: Head,
        payload: &[u8],
        events: &mut Vec<Event<T>>,
    ) -> Result<(), Broken> {
        let block =
            frame::header_block(head, payload).ok_or(protocol_error("a header block that is cut off"))?;
        let end = head.has(flag::END_STREAM);
        if head.has(flag::END_HEADERS) {
            return self.receive_block(head.stream, end, block, events);
        }
        self.partial_block = Some(PartialBlock { stream: head.stream, end, block: block.to_vec() });
        Ok(())
    }

    fn receive_continuation(
        &mut self,
        head: Head,
        payload: &[u8],
        events: &mut Vec<Event<T>>,
    ) -> Result<(), Broken> {
        let Some(mut partial_block) = self.partial_block.take().filter(|begun| begun.stream == head.stream)
        else {
            return Err(protocol_error("a header block goes on that was not begun"));
        };
        partial_block.block.extend_from_slice(payload);
        if partial_block.block.len() > HEADER_BYTES_MAX {
            return Err(Broken { code: code::ENHANCE_YOUR_CALM, why: "a header block of more than 64 KiB" });
        }
        if head.has(flag::END_HEADERS) {
            return self.receive_block(partial_block.stream, partial_block.end, &partial_block.block, events);
        }
        self.partial_block = Some(partial_block);
        Ok(())
    }

    fn receive_block(
        &mut self,
        stream: u32,
        end: bool,
        block: &[u8],
        events: &mut Vec<Event<T>>,
    ) -> Result<(), Broken> {
        if stream.is_multiple_of(2) {
            return Err(protocol_error("a request on a stream of the server's"));
        }
        if stream <= self.last_stream {
            return self.receive_trailers(stream, end, block, events);
        }
        if self.streams.len() >= STREAMS_MAX {
            // Limits the memory for a client that sends requests without end but never opens its windows for responses.
            return Err(Broken { code: code::ENHANCE_YOUR_CALM, why: "too many requests under way" });
        }
        self.last_stream = stream;
        let Some(head) = self.decode_head(block)? else {
            frame::write(&mut self.out, kind::RST_STREAM, 0, stream, &code::PROTOCOL_ERROR.to_be_bytes());
            return Ok(());
        };
        let send_window = self.initial_send_window;
        let receive_window = i64::from(STREAM_WINDOW_BYTES);
        if self.waiting > WAITING_BYTES_MAX {
            // The client may retry once it has read its pending responses.
            frame::write(&mut self.out, kind::RST_STREAM, 0, stream, &code::REFUSED_STREAM.to_be_bytes());
            return Ok(());
        }
        self.streams.insert(
            stream,
            Stream { send_window, receive_window, request_complete: end, ..Stream::default() },
        );
        events.push(Event::Head { stream, head, end });
        Ok(())
    }

    /// Decodes trailers to keep the table in step and ignores them; they end the request.
    fn receive_trailers(
        &mut self,
        stream: u32,
        end: bool,
        block: &[u8],
        events: &mut Vec<Event<T>>,
    ) -> Result<(), Broken> {
        self.decoder.decode(block, |_, _| {}).map_err(|_| compression_error())?;
        let Some(state) = self.streams.get_mut(&stream) else { return Ok(()) };
        if state.request_complete || !end {
            return self.reset_stream(stream, code::PROTOCOL_ERROR, events);
        }
        state.request_complete = true;
        events.push(Event::Data { stream, data: Bytes::new(), end: true });
        Ok(())
    }

    /// Decodes a header block; `None` if it is not a valid request. An identical block is taken from the cache if the
    /// decoder's table has not changed since.
    fn decode_head(&mut self, block: &[u8]) -> Result<Option<Arc<T>>, Broken> {
        let before = self.decoder.changes();
        let cached = self.head_cache.iter().find(|cached| cached.changes == before && cached.block == block);
        if let Some(cached) = cached {
            return Ok(Some(cached.head.clone()));
        }
        let mut builder = RequestBuilder::default();
        self.decoder
            .decode(block, |name, value| builder.header(name, value))
            .map_err(|_| compression_error())?;
        let is_small = builder.bytes.max(block.len()) <= CACHED_BYTES_MAX;
        let Some(request) = builder.request() else { return Ok(None) };
        let head = Arc::new((self.read_head)(request));
        if is_small && self.decoder.changes() == before {
            self.head_cache.truncate(HEAD_CACHE_MAX - 1);
            self.head_cache.push_front(CachedHead {
                block: block.to_vec(),
                changes: before,
                head: head.clone(),
            });
        }
        Ok(Some(head))
    }

    fn receive_reset(
        &mut self,
        head: Head,
        payload: &[u8],
        events: &mut Vec<Event<T>>,
    ) -> Result<(), Broken> {
        check_frame_size(payload.len() == 4)?;
        self.check_opened(head.stream)?;
        if self.remove_stream(head.stream) {
            events.push(Event::Reset { stream: head.stream });
        }
        Ok(())
    }

    fn receive_settings(&mut self, head: Head, payload: &[u8]) -> Result<(), Broken> {
        if head.stream != 0 {
            return Err(protocol_error("settings of a stream"));
        }
        if head.has(flag::ACK) {
            return check_frame_size(payload.is_empty());
        }
        let (settings, rest) = payload.as_chunks::<6>();
        check_frame_size(rest.is_empty())?;
        self.settings_received = true;
        for &[n0, n1, v0, v1, v2, v3] in settings {
            let value = u32::from_be_bytes([v0, v1, v2, v3]);
            match u16::from_be_bytes([n0, n1]) {
                setting::HEADER_TABLE_SIZE => self.encoder.table_size(value),
                setting::ENABLE_PUSH if value > 1 => {
                    return Err(protocol_error("a setting that is neither 0 nor 1"));
                }
                setting::INITIAL_WINDOW_SIZE => self.resize_windows(value)?,
                setting::MAX_FRAME_SIZE => {
                    let value = value as usize;
                    if !(PAYLOAD_BYTES_MAX..1 << 24).contains(&value) {
                        return Err(protocol_error("a frame size that is not allowed"));
                    }
                    // Streams take turns of one frame, so frames are kept reasonably small.
                    self.payload_max = value.min(4 * PAYLOAD_BYTES_MAX);
                }
                _ => {}
            }
        }
        frame::write(&mut self.out, kind::SETTINGS, flag::ACK, 0, &[]);
        Ok(())
    }

    fn resize_windows(&mut self, bytes: u32) -> Result<(), Broken> {
        if bytes > i32::MAX as u32 {
            return Err(window_error());
        }
        let change = i64::from(bytes) - self.initial_send_window;
        self.initial_send_window += change;
        let mut sendable = Vec::new();
        for (&stream, state) in &mut self.streams {
            state.send_window += change;
            if state.send_window > i64::from(i32::MAX) {
                return Err(window_error());
            }
            if state.send_window > 0 {
                sendable.push(stream);
            }
        }
        sendable.into_iter().for_each(|stream| self.queue(stream));
        Ok(())
    }

    fn receive_ping(&mut self, head: Head, payload: &[u8]) -> Result<(), Broken> {
        check_frame_size(payload.len() == 8)?;
        if head.stream != 0 {
            return Err(protocol_error("a ping of a stream"));
        }
        if !head.has(flag::ACK) {
            frame::write(&mut self.out, kind::PING, flag::ACK, 0, payload);
        }
        Ok(())
    }

    fn receive_window_update(
        &mut self,
        head: Head,
        payload: &[u8],
        events: &mut Vec<Event<T>>,
    ) -> Result<(), Broken> {
        let bytes: [u8; 4] = payload
            .try_into()
            .map_err(|_| Broken { code: code::FRAME_SIZE_ERROR, why: "a window update of a wrong length" })?;
        let more = i64::from(u32::from_be_bytes(bytes) & 0x7fff_ffff);
        if head.stream == 0 {
            self.send_window += more;
            if more == 0 || self.send_window > i64::from(i32::MAX) {
                return Err(window_error());
            }
            return Ok(());
        }
        self.check_opened(head.stream)?;
        let Some(state) = self.streams.get_mut(&head.stream) else { return Ok(()) };
        state.send_window += more;
        if more == 0 || state.send_window > i64::from(i32::MAX) {
            return self.reset_stream(head.stream, code::FLOW_CONTROL_ERROR, events);
        }
        self.queue(head.stream);
        Ok(())
    }
}

fn window_error() -> Broken {
    Broken { code: code::FLOW_CONTROL_ERROR, why: "a window was overrun, or grows in a wrong way" }
}

fn compression_error() -> Broken {
    Broken { code: code::COMPRESSION_ERROR, why: "a header block that cannot be decoded" }
}

fn check_frame_size(is_valid: bool) -> Result<(), Broken> {
    let wrong = Broken { code: code::FRAME_SIZE_ERROR, why: "a frame of a wrong length" };
    if is_valid { Ok(()) } else { Err(wrong) }
}

/// Collects a request header by header. RFC 9113, section 8.3.
#[derive(Default)]
struct RequestBuilder {
    method: Option<Method>,
    path: Option<Uri>,
    scheme: bool,
    headers: http::HeaderMap,
    bytes: usize,
    malformed: bool,
}

impl RequestBuilder {
    fn header(&mut self, name: &[u8], value: &[u8]) {
        self.bytes += name.len() + value.len() + 32;
        if self.malformed || self.bytes > HEADER_BYTES_MAX {
            self.malformed = true;
            return;
        }
        let read = match name {
            b":method" => set_once(&mut self.method, Method::from_bytes(value).ok()),
            b":path" => set_once(&mut self.path, Uri::try_from(value).ok()),
            b":scheme" => !std::mem::replace(&mut self.scheme, true),
            // The authority is not used. The Go client of etcd 3.4 puts a URL there, which would be invalid.
            b":authority" => true,
            [b':', ..] => false,
            b"connection" | b"transfer-encoding" | b"upgrade" | b"keep-alive" | b"proxy-connection" => false,
            _ => match (HeaderName::from_lowercase(name), HeaderValue::from_bytes(value)) {
                (Ok(name), Ok(value)) => self.headers.try_append(name, value).is_ok(),
                _ => false,
            },
        };
        // Pseudo-headers must come before all others.
        let late = name.starts_with(b":") && !self.headers.is_empty();
        self.malformed |= !read || late;
    }

    fn request(self) -> Option<Request<()>> {
        if self.malformed || !self.scheme {
            return None;
        }
        let mut request = Request::new(());
        *request.method_mut() = self.method?;
        *request.uri_mut() = self.path?;
        *request.headers_mut() = self.headers;
        *request.version_mut() = Version::HTTP_2;
        Some(request)
    }
}

/// Sets a pseudo-header, which must occur only once and be valid.
fn set_once<V>(place: &mut Option<V>, value: Option<V>) -> bool {
    let first = place.is_none();
    *place = value;
    first && place.is_some()
}

const _: () = assert!(CONNECTION_WINDOW_BYTES < i32::MAX as u32);
