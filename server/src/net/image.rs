//! Transfers state images between members. Each image has its own connection, so that it never delays a heartbeat.
//!
//! The sender first sends the Raft message that names the image, then the chunks, then an end marker. The receiver
//! stores the image durably, passes the message to its Raft node, and confirms the transfer.

use super::frame::{self, Frame, FrameError, FrameReader};
use super::handshake::Purpose;
use super::socket::{self, Address};
use super::stream::PeerStream;
use super::{ImageSink, Receiver, Settings, introduce};
use crate::replica::peer::PeerMessage;
use raft::message::{Body, Message};
use raft::types::NodeId;
use std::io::{self, Read, Write};
use std::time::Duration;

/// Timeout for a pause within a transfer, and for the receiver to flush an image.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(30);

/// Reads an image, chunk by chunk.
pub(crate) trait ImageSource: Send + 'static {
    /// The next chunk; `None` after the last one.
    ///
    /// # Errors
    /// If the image cannot be read; then the transfer is aborted.
    fn chunk(&mut self) -> io::Result<Option<Vec<u8>>>;
}

/// Sends an image and `message`, an `InstallSnapshot`, to the message's receiver. Returns `Ok` once the receiver has
/// stored the image.
pub(crate) fn send(
    addresses: &[Address],
    settings: &Settings,
    message: &Message,
    source: &mut dyn ImageSource,
    receiver: &dyn Receiver,
) -> io::Result<()> {
    let own = settings.own;
    let mut stream = Address::try_each(addresses, |address| {
        let mut stream = socket::connect(address, settings).map_err(io::Error::other)?;
        introduce::call(&mut stream, own, message.to, Purpose::Image, receiver).map_err(io::Error::other)?;
        Ok(stream)
    })?;
    stream.socket().set_read_timeout(Some(TRANSFER_TIMEOUT))?;
    write(&mut stream, message, source)?;
    let mut reader = FrameReader::new(stream, message.to, own.node);
    match reader.frame().map_err(io::Error::other)? {
        Frame::ImageStored(true) => Ok(()),
        Frame::ImageStored(false) => Err(io::Error::other("the receiver could not store it")),
        _ => Err(io::Error::other(FrameError::OutOfPlace)),
    }
}

/// Writes the frames of an image.
pub(crate) fn write(
    stream: &mut impl Write,
    message: &Message,
    source: &mut dyn ImageSource,
) -> io::Result<()> {
    let mut out = Vec::new();
    frame::put(&mut out, &Frame::ImageBegin(message.clone()));
    while let Some(chunk) = source.chunk()? {
        frame::put(&mut out, &Frame::ImageChunk(chunk.into()));
        stream.write_all(&out)?;
        out.clear();
    }
    frame::put(&mut out, &Frame::ImageEnd);
    stream.write_all(&out)
}

/// Receives an image that `caller` sends over this connection.
pub(crate) fn receive(
    mut reader: FrameReader<PeerStream>,
    caller: NodeId,
    receiver: &dyn Receiver,
) -> Result<(), FrameError> {
    reader.get_ref().socket().set_read_timeout(Some(TRANSFER_TIMEOUT))?;
    let mut out = Vec::new();
    frame::put(&mut out, &Frame::ImageStored(store(&mut reader, caller, receiver)?));
    Ok(reader.get_mut().write_all(&out)?)
}

/// Reads the frames of an image. Returns whether the image is stored.
pub(crate) fn store(
    reader: &mut FrameReader<impl Read>,
    caller: NodeId,
    receiver: &dyn Receiver,
) -> Result<bool, FrameError> {
    let Frame::ImageBegin(message) = reader.frame()? else { return Err(FrameError::OutOfPlace) };
    let Body::InstallSnapshot { meta } = &message.body else { return Err(FrameError::OutOfPlace) };
    let index = meta.index;
    tracing::info!(peer = %caller, index = index.0, "receiving a snapshot image");
    let mut bytes = 0;
    let mut sink = receiver.image(caller, meta.clone());
    let stored = loop {
        match (reader.frame()?, &mut sink) {
            (Frame::ImageChunk(chunk), Ok(open)) => {
                bytes += chunk.len();
                if let Err(error) = open.chunk(&chunk) {
                    sink = Err(error);
                }
            }
            (Frame::ImageChunk(_), Err(_)) => {}
            (Frame::ImageEnd, _) => break sink.and_then(ImageSink::finish),
            _ => return Err(FrameError::OutOfPlace),
        }
    };
    match &stored {
        Ok(()) => {
            tracing::info!(peer = %caller, index = index.0, bytes, "stored a snapshot image");
            receiver.messages(caller, &mut vec![PeerMessage::Raft(message)]);
        }
        Err(error) => tracing::error!(peer = %caller, %error, "cannot store a snapshot image"),
    }
    Ok(stored.is_ok())
}
