//! HTTP/2 without I/O: bytes in, bytes out. RFC 9113 and RFC 7541. This crate serves the programs `assay-server` and
//! `assay`, and is not meant for use as a library.
//!
//! An ordinary library gives each request a task, a header map and a dozen allocations, which costs several times as
//! much as reading one key. This crate optimises the common case: an identical header block is not decoded again, and a
//! response that fits into the flow-control windows is three frames appended to the output buffer. Everything else
//! takes the slow path: responses wait for window space, and streams take turns of one frame each; request bodies
//! arrive in parts.
//!
//! [`Connection`] is the server's side. The codecs [`frame`] and [`hpack`] also suit clients.
//!
//! Not supported: priorities, which RFC 9113 deprecates, and server push.

mod connection;
pub mod frame;
pub mod hpack;
mod huffman;
mod receive;
mod send;
#[cfg(test)]
mod tests;

pub use connection::{Broken, Connection, Event};

/// Error codes. RFC 9113, section 7.
pub mod code {
    /// Graceful end, no error.
    pub const NO_ERROR: u32 = 0;
    /// A violation of the protocol.
    pub(crate) const PROTOCOL_ERROR: u32 = 1;
    /// An internal failure of the sender.
    pub const INTERNAL_ERROR: u32 = 2;
    /// The peer sent more than the flow-control window allows.
    pub(crate) const FLOW_CONTROL_ERROR: u32 = 3;
    /// A frame on a closed stream.
    pub(crate) const STREAM_CLOSED: u32 = 5;
    /// A frame with an invalid size.
    pub(crate) const FRAME_SIZE_ERROR: u32 = 6;
    /// The request was not processed at all and can be retried.
    pub const REFUSED_STREAM: u32 = 7;
    /// A header block that cannot be decoded.
    pub(crate) const COMPRESSION_ERROR: u32 = 9;
    /// The peer generates excessive load.
    pub const ENHANCE_YOUR_CALM: u32 = 11;
}

/// Feeds arbitrary bytes to a connection and responds to every request, for fuzzing. Only checks that nothing panics
/// and that memory use stays bounded.
///
/// # Panics
/// If more is held than a client may have under way.
pub fn fuzz(bytes: &[u8]) {
    let (&cut, rest) = bytes.split_first().unwrap_or((&0, &[]));
    let mut connection = Connection::new(|request: http::Request<()>| request.uri().path().len());
    let mut events = Vec::new();
    for piece in rest.chunks(usize::from(cut).max(1)) {
        if connection.receive(piece, &mut events).is_err() {
            break;
        }
        for event in events.drain(..) {
            match event {
                Event::Head { stream, head, end } if end => connection.answer(stream, &vec![0; *head * 900]),
                Event::Head { stream, head, .. } if *head == 1 => {
                    connection.reset(stream, code::INTERNAL_ERROR)
                }
                Event::Head { .. } | Event::Reset { .. } => {}
                Event::Data { stream, data, end } => {
                    connection.consumed(stream, data.len());
                    if end {
                        connection.head(stream, 200, &http::HeaderMap::new(), false);
                        connection.data(stream, data);
                        connection.end(stream, None);
                    }
                }
            }
        }
        connection.send_pending(1 << 16, |_| {});
        assert!(connection.to_write().len() <= 8 << 20, "much is to be written");
        connection.written(connection.to_write().len());
    }
}
