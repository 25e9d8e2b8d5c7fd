//! Parses frames from the server, and reports the outcomes of calls.

use super::ProtocolError;
use super::state::{
    CANCEL, CONNECTION_WINDOW_BYTES, CachedHeaders, Connection, PartialHeaders, STREAM_WINDOW_BYTES,
};
use super::stream::{ResponseHeaders, Stream};
use crate::http2::answer::{Answer, Failure};
use ::http2::frame::{self, HEAD_BYTES, Head, PAYLOAD_BYTES_MAX, flag, kind};

/// A flow-control window is reopened after one part in this many is used up.
const REOPEN_AT: u32 = 2;
/// Maximum size of a header block, in bytes.
const BLOCK_BYTES_MAX: usize = 64 << 10;
const CACHED_HEADERS_MAX: usize = 8;

impl<T> Connection<T> {
    /// Processes bytes from the server, in pieces of any size, and reports the outcome of each completed call.
    ///
    /// # Errors
    /// If the server violates the protocol. The connection is unusable then, and [`Connection::fail_all`] ends its
    /// calls.
    pub fn receive(
        &mut self,
        bytes: &[u8],
        mut each: impl FnMut(T, Result<Answer, Failure>),
    ) -> Result<(), ProtocolError> {
        if self.tail.is_empty() {
            let used = self.receive_frames(bytes, &mut each)?;
            self.tail.extend_from_slice(&bytes[used..]);
        } else {
            let mut tail = std::mem::take(&mut self.tail);
            tail.extend_from_slice(bytes);
            let used = self.receive_frames(&tail, &mut each)?;
            tail.drain(..used);
            self.tail = tail;
        }
        if self.unacknowledged_bytes > CONNECTION_WINDOW_BYTES / REOPEN_AT {
            frame::write_window_update(&mut self.output, 0, std::mem::take(&mut self.unacknowledged_bytes));
        }
        Ok(())
    }

    /// Processes all complete frames, and returns their total size in bytes.
    fn receive_frames(
        &mut self,
        bytes: &[u8],
        each: &mut impl FnMut(T, Result<Answer, Failure>),
    ) -> Result<usize, ProtocolError> {
        let mut used = 0;
        while let Some(octets) = bytes[used..].first_chunk::<HEAD_BYTES>() {
            let head = Head::read(octets);
            if head.length > PAYLOAD_BYTES_MAX {
                return Err(ProtocolError("a frame larger than allowed"));
            }
            let start = used + HEAD_BYTES;
            let Some(payload) = bytes.get(start..start + head.length) else { break };
            self.receive_frame(head, payload, each)?;
            used = start + head.length;
        }
        Ok(used)
    }

    fn receive_frame(
        &mut self,
        head: Head,
        payload: &[u8],
        each: &mut impl FnMut(T, Result<Answer, Failure>),
    ) -> Result<(), ProtocolError> {
        if self.partial_headers.is_some() && head.kind != kind::CONTINUATION {
            return Err(ProtocolError("a header block that does not go on"));
        }
        if !self.established && head.kind != kind::SETTINGS {
            return Err(ProtocolError(
                "it does not begin with its settings: is this an HTTP/2 server without TLS?",
            ));
        }
        match head.kind {
            kind::DATA => self.receive_data(head, payload, each),
            kind::HEADERS => self.receive_headers(head, payload, each),
            kind::CONTINUATION => self.receive_continuation(head, payload, each),
            kind::RST_STREAM => self.receive_reset(head, payload, each),
            kind::SETTINGS => self.receive_settings(head, payload),
            kind::PUSH_PROMISE => Err(ProtocolError("a push, which was forbidden")),
            kind::PING => self.receive_ping(head, payload),
            kind::GOAWAY => self.receive_goaway(payload, each),
            kind::WINDOW_UPDATE => self.receive_window_update(head, payload),
            _ => Ok(()),
        }
    }

    /// Index of a stream; `None` if it has ended.
    pub(super) fn stream_position(&self, stream: u32) -> Result<Option<usize>, ProtocolError> {
        if stream.is_multiple_of(2) || stream >= self.next_id() {
            return Err(ProtocolError("a frame on a stream that was never opened"));
        }
        Ok(stream.checked_sub(self.first).map(|ahead| (ahead / 2) as usize))
    }

    fn receive_data(
        &mut self,
        head: Head,
        payload: &[u8],
        each: &mut impl FnMut(T, Result<Answer, Failure>),
    ) -> Result<(), ProtocolError> {
        let octets = u32::try_from(payload.len()).unwrap_or(u32::MAX);
        self.unacknowledged_bytes = self.unacknowledged_bytes.saturating_add(octets);
        let Some(at) = self.stream_position(head.stream)? else { return Ok(()) };
        let Some(stream) = &mut self.streams[at] else { return Ok(()) };
        let data = frame::without_padding(head, payload).ok_or(ProtocolError("more padding than payload"))?;
        stream.take_data(data);
        stream.unacknowledged_bytes = stream.unacknowledged_bytes.saturating_add(octets);
        if head.has(flag::END_STREAM) {
            // A gRPC response must end with trailers.
            stream.malformed = true;
            self.finish(at, each);
        } else if stream.unacknowledged_bytes > STREAM_WINDOW_BYTES / REOPEN_AT {
            let used_bytes = std::mem::take(&mut stream.unacknowledged_bytes);
            frame::write_window_update(&mut self.output, head.stream, used_bytes);
        }
        Ok(())
    }

    fn receive_headers(
        &mut self,
        head: Head,
        payload: &[u8],
        each: &mut impl FnMut(T, Result<Answer, Failure>),
    ) -> Result<(), ProtocolError> {
        let block =
            frame::header_block(head, payload).ok_or(ProtocolError("a header block that is cut off"))?;
        let end_stream = head.has(flag::END_STREAM);
        if head.has(flag::END_HEADERS) {
            return self.receive_block(head.stream, end_stream, block, each);
        }
        self.partial_headers =
            Some(PartialHeaders { stream: head.stream, end_stream, block: block.to_vec() });
        Ok(())
    }

    fn receive_continuation(
        &mut self,
        head: Head,
        payload: &[u8],
        each: &mut impl FnMut(T, Result<Answer, Failure>),
    ) -> Result<(), ProtocolError> {
        let Some(mut partial) = self.partial_headers.take().filter(|begun| begun.stream == head.stream)
        else {
            return Err(ProtocolError("a header block goes on that was not begun"));
        };
        partial.block.extend_from_slice(payload);
        if partial.block.len() > BLOCK_BYTES_MAX {
            return Err(ProtocolError("a header block of more than 64 KiB"));
        }
        if head.has(flag::END_HEADERS) {
            return self.receive_block(partial.stream, partial.end_stream, &partial.block, each);
        }
        self.partial_headers = Some(partial);
        Ok(())
    }

    fn receive_block(
        &mut self,
        stream: u32,
        end_stream: bool,
        block: &[u8],
        each: &mut impl FnMut(T, Result<Answer, Failure>),
    ) -> Result<(), ProtocolError> {
        let headers = self.decode_headers(block)?;
        let Some(at) = self.stream_position(stream)? else { return Ok(()) };
        let Some(call) = &mut self.streams[at] else { return Ok(()) };
        call.headers.http = headers.http.or(call.headers.http);
        call.headers.grpc = headers.grpc.or(call.headers.grpc);
        if end_stream {
            self.finish(at, each);
        }
        Ok(())
    }

    /// Decodes a header block. The result is cached for as long as the decoder's table does not change.
    fn decode_headers(&mut self, block: &[u8]) -> Result<ResponseHeaders, ProtocolError> {
        let before = self.decoder.changes();
        let known = self.cached_headers.iter().find(|known| known.changes == before && known.block == block);
        if let Some(known) = known {
            return Ok(known.fields);
        }
        let mut headers = ResponseHeaders::default();
        let mut text = None;
        self.decoder.decode(block, |name, value| {
            let number = || std::str::from_utf8(value).ok().and_then(|value| value.parse().ok());
            match name {
                b":status" => headers.http = number().map(|status| u16::try_from(status).unwrap_or(0)),
                // 2 is gRPC's "unknown", used for an invalid status.
                b"grpc-status" => headers.grpc = Some(number().unwrap_or(2)),
                b"grpc-message" if !value.is_empty() => text = Some(percent_decoded(value)),
                _ => {}
            }
        })?;
        if text.is_some() {
            self.last_error = text;
        } else if self.decoder.changes() == before {
            self.cached_headers.truncate(CACHED_HEADERS_MAX - 1);
            let entry = CachedHeaders { block: block.to_vec(), changes: before, fields: headers };
            self.cached_headers.push_front(entry);
        }
        Ok(headers)
    }

    fn finish(&mut self, at: usize, each: &mut impl FnMut(T, Result<Answer, Failure>)) {
        let outcome = |stream: &Stream<T>| match stream.headers {
            ResponseHeaders { grpc: Some(0), http: Some(200) } if stream.is_complete() => Ok(stream.answer()),
            ResponseHeaders { grpc: Some(0), .. } => Err(Failure::Malformed),
            ResponseHeaders { grpc: Some(code), .. } => Err(Failure::Status(code)),
            ResponseHeaders { grpc: None, http: Some(200) | None } => Err(Failure::Malformed),
            ResponseHeaders { grpc: None, http: Some(status) } => Err(Failure::Http(status)),
        };
        self.end(at, outcome, each);
    }

    pub(super) fn end(
        &mut self,
        at: usize,
        outcome: impl FnOnce(&Stream<T>) -> Result<Answer, Failure>,
        each: &mut impl FnMut(T, Result<Answer, Failure>),
    ) {
        let Some(stream) = self.streams[at].take() else { return };
        self.open -= 1;
        if !self.pending_data.is_empty() {
            // The server responded before it received the whole request. The rest need not be sent.
            let id = self.first + 2 * u32::try_from(at).unwrap_or(0);
            if self.pending_data.iter().any(|waiting| waiting.stream == id) {
                self.pending_data.retain(|waiting| waiting.stream != id);
                frame::write(&mut self.output, kind::RST_STREAM, 0, id, &CANCEL);
            }
        }
        while matches!(self.streams.front(), Some(None)) {
            self.streams.pop_front();
            self.first += 2;
        }
        let outcome = outcome(&stream);
        each(stream.token, outcome);
    }
}

/// Decodes a gRPC status message, in which bytes other than printable ASCII are sent as `%` and two hexadecimal digits.
fn percent_decoded(text: &[u8]) -> String {
    percent_encoding::percent_decode(text).decode_utf8_lossy().into_owned()
}
