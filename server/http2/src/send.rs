//! Writes responses.

use super::code;
use super::connection::Connection;
use super::frame::{self, Head, flag, kind};
use bytes::Bytes;
use http::{HeaderMap, header};

/// Connection-specific headers of HTTP/1, which are not allowed in HTTP/2. RFC 9113, section 8.2.2.
const CONNECTION_HEADERS: [&str; 5] =
    ["connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"];

impl<T> Connection<T> {
    /// Sends a complete successful gRPC response. `message` includes its length prefix.
    pub fn answer(&mut self, stream: u32, message: &[u8]) {
        self.answer_shared(stream, Bytes::copy_from_slice(message));
    }

    /// Like [`answer`](Self::answer), but keeps a message that must wait instead of copying it.
    pub fn answer_shared(&mut self, stream: u32, message: Bytes) {
        let Some(state) = self.streams.get_mut(&stream) else { return };
        let fits = state.pending.is_empty()
            && message.len() <= self.payload_max
            && message.len() as i64 <= state.send_window.min(self.send_window);
        self.write_header_block(stream, false, |encoder, out| {
            encoder.header(out, b":status", b"200", true);
            encoder.header(out, b"content-type", b"application/grpc", true);
        });
        if fits {
            self.send_window -= message.len() as i64;
            frame::write(&mut self.out, kind::DATA, 0, stream, &message);
            self.write_ok_trailers(stream);
            self.finish_response(stream);
        } else {
            self.data(stream, message);
            let mut trailers = HeaderMap::new();
            trailers.insert("grpc-status", header::HeaderValue::from_static("0"));
            self.end(stream, Some(trailers));
        }
    }

    fn write_ok_trailers(&mut self, stream: u32) {
        self.write_header_block(stream, true, |encoder, out| {
            encoder.header(out, b"grpc-status", b"0", true);
        });
    }

    /// Sends the headers of a response; with `end` the response has no body.
    pub fn head(&mut self, stream: u32, status: u16, headers: &HeaderMap, end: bool) {
        if !self.streams.contains_key(&stream) {
            return;
        }
        self.write_header_block(stream, end, |encoder, out| {
            encoder.header(out, b":status", status.to_string().as_bytes(), false);
            for (name, value) in
                headers.iter().filter(|(name, _)| !CONNECTION_HEADERS.contains(&name.as_str()))
            {
                let keep = name == header::CONTENT_TYPE;
                encoder.header(out, name.as_str().as_bytes(), value.as_bytes(), keep);
            }
        });
        if end {
            self.finish_response(stream);
        }
    }

    /// Queues a part of a response body, after its headers. It is sent when the windows allow.
    pub fn data(&mut self, stream: u32, data: Bytes) {
        let Some(state) = self.streams.get_mut(&stream) else { return };
        // Even an empty part is queued, because its sender waits for the `sent` callback.
        self.waiting += data.len();
        state.pending.push_back(data);
        self.queue(stream);
    }

    /// Ends a response after all its queued data.
    pub fn end(&mut self, stream: u32, trailers: Option<HeaderMap>) {
        let Some(state) = self.streams.get_mut(&stream) else { return };
        state.end = Some(trailers);
        self.queue(stream);
    }

    pub(super) fn queue(&mut self, stream: u32) {
        let Some(state) = self.streams.get_mut(&stream) else { return };
        if !state.queued && (state.end.is_some() || !state.pending.is_empty()) {
            state.queued = true;
            self.sendable.push_back(stream);
        }
    }

    /// Writes queued response data as far as the windows allow, in turns of one frame per stream, until the output
    /// buffer holds `out_max` bytes. Calls `sent` for each body part that was written completely.
    pub fn send_pending(&mut self, out_max: usize, mut sent: impl FnMut(u32)) {
        // Streams that wait only for the connection's window stay in the queue.
        let mut blocked = 0;
        while self.to_write().len() < out_max && blocked < self.sendable.len() {
            let Some(stream) = self.sendable.pop_front() else { return };
            let Some(state) = self.streams.get_mut(&stream) else { continue };
            state.queued = false;
            if let Some(data) = state.pending.front_mut() {
                let sendable_bytes =
                    state.send_window.min(self.send_window).clamp(0, self.payload_max as i64) as usize;
                let count = data.len().min(sendable_bytes);
                if count == 0 && !data.is_empty() {
                    // If the stream's own window is exhausted, its next WINDOW_UPDATE queues it again.
                    if state.send_window > 0 {
                        state.queued = true;
                        self.sendable.push_back(stream);
                        blocked += 1;
                    }
                    continue;
                }
                let part = data.split_to(count);
                if data.is_empty() {
                    state.pending.pop_front();
                    sent(stream);
                }
                self.waiting -= count;
                (state.send_window, self.send_window) =
                    (state.send_window - count as i64, self.send_window - count as i64);
                let last = state.pending.is_empty() && matches!(state.end, Some(None));
                if count > 0 || last {
                    let flags = if last { flag::END_STREAM } else { 0 };
                    frame::write(&mut self.out, kind::DATA, flags, stream, &part);
                }
                if last {
                    self.finish_response(stream);
                } else {
                    self.queue(stream);
                }
            } else if let Some(end) = state.end.take() {
                match end {
                    None => frame::write(&mut self.out, kind::DATA, flag::END_STREAM, stream, &[]),
                    Some(trailers) => self.write_header_block(stream, true, |encoder, out| {
                        for (name, value) in &trailers {
                            let keep = value == "0";
                            encoder.header(out, name.as_str().as_bytes(), value.as_bytes(), keep);
                        }
                    }),
                }
                self.finish_response(stream);
            }
            blocked = 0;
        }
    }

    /// The response is complete. If the client is still sending its request, a reset tells it to stop.
    fn finish_response(&mut self, stream: u32) {
        let request_complete = self.streams.get(&stream).is_none_or(|state| state.request_complete);
        if request_complete { _ = self.remove_stream(stream) } else { self.reset(stream, code::NO_ERROR) }
    }

    /// Writes a header block, split into as many frames as needed.
    fn write_header_block(
        &mut self,
        stream: u32,
        end: bool,
        headers: impl FnOnce(&mut super::hpack::Encoder, &mut Vec<u8>),
    ) {
        let end = if end { flag::END_STREAM } else { 0 };
        let start = self.out.len();
        let head = Head { length: 0, kind: kind::HEADERS, flags: flag::END_HEADERS | end, stream };
        head.write(&mut self.out);
        let block = self.out.len();
        self.encoder.begin(&mut self.out);
        headers(&mut self.encoder, &mut self.out);
        let length = self.out.len() - block;
        if length <= self.payload_max {
            self.out[start..start + 3].copy_from_slice(&(length as u32).to_be_bytes()[1..]);
            return;
        }
        // Too large for one frame, for example a status with a very long message.
        let header_bytes = self.out.split_off(block);
        self.out.truncate(start);
        let mut parts = header_bytes.chunks(self.payload_max).peekable();
        let mut first = true;
        while let Some(part) = parts.next() {
            let last = if parts.peek().is_none() { flag::END_HEADERS } else { 0 };
            let (kind, flags) = if first { (kind::HEADERS, end | last) } else { (kind::CONTINUATION, last) };
            frame::write(&mut self.out, kind, flags, stream, part);
            first = false;
        }
    }
}
