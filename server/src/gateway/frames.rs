//! The frames of a WebSocket. RFC 6455, section 5.
//!
//! Only their headers are left to tungstenite: its socket allocates the announced length of a frame at once, and keeps
//! its largest buffers until it closes.

use crate::api::account::Account;
use crate::api::memory::Upload;
use bytes::{Buf as _, Bytes};
use std::io::{self, Cursor};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tonic::Status;

/// Size of the read buffer in bytes, which an idle socket keeps.
const READ_BYTES: usize = 4 << 10;
/// Maximum size of a control frame's payload in bytes.
const CONTROL_BYTES_MAX: u64 = 125;

/// Writes a message or a control frame, without copying it.
pub(super) async fn write(
    socket: &mut (impl AsyncWrite + Unpin),
    opcode: OpCode,
    payload: &[u8],
) -> io::Result<()> {
    let mut head = Vec::new();
    let header = FrameHeader { opcode, ..FrameHeader::default() };
    header.format(payload.len() as u64, &mut head).map_err(io::Error::other)?;
    socket.write_all_buf(&mut Bytes::from(head).chain(payload)).await?;
    socket.flush().await
}

/// Reads the frames of a client.
pub(super) struct Reader<S> {
    socket: BufReader<S>,
    account: Account,
    /// Maximum size of a message in bytes.
    limit: usize,
    /// The fragments so far. Control frames may come between them.
    begun: Option<Result<Upload, Status>>,
}

impl<S: AsyncRead + Unpin> Reader<S> {
    pub(super) fn new(socket: S, account: Account, limit: usize) -> Reader<S> {
        Reader { socket: BufReader::with_capacity(READ_BYTES, socket), account, limit, begun: None }
    }

    /// The next control frame or whole message. A refused message is skipped, so that the client gets the error.
    pub(super) async fn next(&mut self) -> io::Result<(OpCode, Result<Bytes, Status>)> {
        loop {
            let (header, length) = self.header().await?;
            let is_in_place = match header.opcode {
                OpCode::Control(_) => header.is_final && length <= CONTROL_BYTES_MAX,
                OpCode::Data(kind) => (kind == Data::Continue) == self.begun.is_some(),
            };
            let is_valid = is_in_place && !(header.rsv1 || header.rsv2 || header.rsv3);
            let mask = header.mask.filter(|_| is_valid).ok_or(io::ErrorKind::InvalidData)?;
            let begun = self.begun.take_if(|_| matches!(header.opcode, OpCode::Data(_)));
            let mut message = begun.unwrap_or_else(|| Ok(Upload::new(&self.account, self.limit)));
            for start in (0..length).step_by(READ_BYTES) {
                let mut part = vec![0; (length - start).min(READ_BYTES as u64) as usize];
                self.socket.read_exact(&mut part).await?;
                part.iter_mut().zip(mask.iter().cycle()).for_each(|(byte, mask)| *byte ^= mask);
                message = message.and_then(|mut message| message.push(&part).map(|()| message));
            }
            if header.is_final {
                return Ok((header.opcode, message.and_then(|message| Ok(message.finish()?))));
            }
            self.begun = Some(message);
        }
    }

    async fn header(&mut self) -> io::Result<(FrameHeader, u64)> {
        let mut head = Vec::new();
        loop {
            head.push(self.socket.read_u8().await?);
            if let Some(header) = FrameHeader::parse(&mut Cursor::new(&head)).map_err(io::Error::other)? {
                return Ok(header);
            }
        }
    }
}
