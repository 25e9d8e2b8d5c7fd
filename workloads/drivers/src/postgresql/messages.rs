//! Sends and receives the messages of `postgres-protocol`.

use crate::sql::Rows;
use crate::{Error, Stream};
use bytes::BytesMut;
use postgres_protocol::message::backend::{Header, Message};
use postgres_protocol::message::frontend;
use std::io;

pub(super) struct Messages {
    /// The messages for the next [`Messages::flush`].
    pub output: BytesMut,
    stream: Stream,
    input: BytesMut,
}

impl Messages {
    pub(super) fn new(stream: Stream) -> Messages {
        Messages { output: BytesMut::new(), stream, input: BytesMut::new() }
    }

    pub(super) fn is_idle(&mut self) -> bool {
        self.output.is_empty() && self.input.is_empty() && self.stream.is_idle()
    }

    pub(super) async fn flush(&mut self) -> Result<(), Error> {
        self.stream.output.extend_from_slice(&self.output);
        self.output.clear();
        self.stream.flush().await
    }

    pub(super) fn terminate(&mut self) {
        self.output.clear();
        frontend::terminate(&mut self.output);
        self.stream.send_last(&self.output);
    }

    /// The first byte of the next message, which tells its type.
    pub(super) async fn peek(&mut self) -> Result<u8, Error> {
        while self.input.is_empty() {
            self.fill().await?;
        }
        Ok(self.input[0])
    }

    pub(super) async fn next(&mut self) -> Result<Message, Error> {
        loop {
            if let Some(header) = Header::parse(&self.input).map_err(malformed)? {
                // The parser would reserve that much memory.
                Rows::check_size(header.len() as usize)?;
                if let Some(message) = Message::parse(&mut self.input).map_err(malformed)? {
                    return Ok(message);
                }
            }
            self.fill().await?;
        }
    }

    async fn fill(&mut self) -> Result<(), Error> {
        self.stream.fill().await?;
        self.input.extend_from_slice(self.stream.consume(self.stream.input().len()));
        Ok(())
    }
}

pub(super) fn malformed(why: io::Error) -> Error {
    Error::unknown(format!("the server's answer does not follow PostgreSQL's protocol: {why}"))
}

/// A text has a zero byte, or a message is too long.
pub(super) fn unsendable(why: io::Error) -> Error {
    Error::setting(format!("PostgreSQL's protocol cannot carry the request: {why}"))
}
