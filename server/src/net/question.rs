//! Questions between members, and from servers that want to join. Each has its own connection, with one question and
//! one answer.
//!
//! The layers above define the content of questions and answers.

use super::frame::{self, Frame, FrameError, FrameReader};
use super::handshake::{self, Purpose};
use super::socket::{self, Address};
use super::{Receiver, Settings};
use bytes::Bytes;
use raft::types::NodeId;
use std::io::{self, Read, Write};
use std::time::Duration;

/// Timeout for an answer. Hashing a large store takes a while.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum size of a question in bytes. Any caller of the peer port may send one.
const QUESTION_BYTES_MAX: u64 = 64 << 10;

/// Sends a question to the member at `address` and waits up to 30 seconds for the answer. `to` is the expected member.
/// `None` asks any member, as a server that does not belong to a cluster yet.
///
/// # Errors
/// An error of the connection, or the reason why the other side refused.
pub(crate) fn ask(
    address: &Address,
    settings: &Settings,
    to: Option<NodeId>,
    question: Bytes,
) -> io::Result<Bytes> {
    let mut stream = socket::connect(address, settings).map_err(io::Error::other)?;
    let handshake_result = match to {
        Some(to) => handshake::call(&mut stream, settings.own, to, Purpose::Question),
        None => handshake::call_as_non_member(&mut stream),
    };
    handshake_result.map_err(io::Error::other)?;
    stream.socket().set_read_timeout(Some(ANSWER_TIMEOUT))?;
    let own = settings.own.node;
    exchange(stream, own, to.unwrap_or(own), question)
}

/// Sends a question after the handshake, and reads its answer.
pub(crate) fn exchange(
    mut stream: impl Read + Write,
    own: NodeId,
    to: NodeId,
    question: Bytes,
) -> io::Result<Bytes> {
    let mut out = Vec::new();
    frame::put(&mut out, &Frame::Question(question));
    stream.write_all(&out)?;
    match FrameReader::new(stream, to, own).frame().map_err(io::Error::other)? {
        Frame::Answer(answer) => Ok(answer),
        _ => Err(io::Error::other(FrameError::OutOfPlace)),
    }
}

/// Answers a question from member `from`, or from a server outside the cluster if `None`.
pub(crate) fn serve(
    mut stream: impl Read + Write,
    own: NodeId,
    from: Option<NodeId>,
    receiver: &dyn Receiver,
) -> Result<(), FrameError> {
    let mut reader = FrameReader::new((&mut stream).take(QUESTION_BYTES_MAX), from.unwrap_or(own), own);
    let Frame::Question(question) = reader.frame()? else { return Err(FrameError::OutOfPlace) };
    let mut out = Vec::new();
    frame::put(&mut out, &Frame::Answer(receiver.question(from, question)));
    stream.write_all(&out)?;
    Ok(())
}
