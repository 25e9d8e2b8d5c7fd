//! The peer connections of a stepped node: the bytes that it would write to sockets.

use super::line::Line;
use crate::net::frame::{self, Frame, FrameBuffer, FrameReader};
use crate::net::{Address, ImageSource, Receiver, image, question};
use crate::node::outside::{Ask, Transport};
use crate::replica::PeerMessage;
use bytes::Bytes;
use parking_lot::Mutex;
use raft::{Message, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::sync::{Arc, Weak};

/// Maximum size of an image in bytes, far above any simulated state. One without an end would use all memory.
const IMAGE_BYTES_MAX: usize = 128 << 20;

/// The frames of one message, or of an image with its message.
#[derive(Clone, Debug)]
pub struct Packet {
    message: PeerMessage,
    is_image: bool,
    bytes: Vec<u8>,
}

impl Packet {
    /// Encodes a message.
    pub fn of(message: PeerMessage) -> Packet {
        let mut bytes = Vec::with_capacity(64);
        frame::put_peer_message(&mut bytes, &message);
        Packet { message, is_image: false, bytes }
    }

    /// The message that was encoded.
    pub fn message(&self) -> &PeerMessage {
        &self.message
    }

    /// The size of the packet in bytes, if it holds an image.
    pub fn image_bytes(&self) -> Option<usize> {
        self.is_image.then_some(self.bytes.len())
    }

    /// Decodes the bytes, and passes them on. Returns whether an image is stored.
    pub(super) fn deliver(&self, from: NodeId, to: NodeId, receiver: &dyn Receiver) -> bool {
        if self.is_image {
            let stored = image::store(&mut FrameReader::new(&self.bytes[..], from, to), from, receiver);
            return stored.expect("the frames of an image can be read");
        }
        // The checksum picks the place at which the network cuts the frame.
        let (first, rest) = self.bytes.split_at(usize::from(self.bytes[4]) % self.bytes.len());
        let mut buffer = FrameBuffer::default();
        buffer.push(first);
        assert!(matches!(buffer.next(), Ok(None)), "a part of a frame is not awaited to its end");
        buffer.push(rest);
        let content = buffer.next().ok().flatten().expect("a whole frame can be read");
        let Ok(Frame::Message(message)) = frame::decode(content, from, to) else {
            panic!("the frame of {:?} cannot be decoded", self.message)
        };
        assert_eq!(message, self.message, "a message arrives otherwise than it was sent");
        receiver.messages(from, &mut vec![message]);
        false
    }
}

/// The members of a simulated cluster that run. They answer each other's questions at once, whatever the network does.
#[derive(Clone, Default)]
pub struct Directory(Arc<Mutex<BTreeMap<NodeId, Listener>>>);

type Listener = (Address, Weak<dyn Receiver>);

impl Directory {
    pub(super) fn enter(&self, id: NodeId, address: Address, receiver: &Arc<dyn Receiver>) {
        self.0.lock().insert(id, (address, Arc::downgrade(receiver)));
    }

    pub(super) fn ask(&self, own: NodeId) -> Ask {
        let directory = self.clone();
        Box::new(move |called: &Address, to: NodeId, question: Bytes| {
            let listener = directory.0.lock().get(&to).filter(|(address, _)| address == called).cloned();
            let peer = listener.and_then(|(_, peer)| peer.upgrade());
            let peer = peer.ok_or(io::ErrorKind::ConnectionRefused)?;
            let line = Line::new(|end| {
                question::serve(end, to, Some(own), peer.as_ref()).expect("a question can be read");
            });
            Ok(question::exchange(line, own, to, question).expect("an answer can be read"))
        })
    }
}

#[derive(Clone)]
pub(super) struct Wire {
    own: NodeId,
    links: Arc<Mutex<Links>>,
}

#[derive(Default)]
struct Links {
    peers: BTreeSet<NodeId>,
    refused: BTreeSet<NodeId>,
    sent: Vec<(NodeId, Packet)>,
}

impl Wire {
    pub(super) fn new(own: NodeId) -> Wire {
        Wire { own, links: Arc::default() }
    }

    pub(super) fn transport(&self, receiver: Arc<dyn Receiver>) -> Box<dyn Transport> {
        Box::new(Sender { wire: self.clone(), receiver, queued: Vec::new() })
    }

    pub(super) fn peers(&self) -> BTreeSet<NodeId> {
        self.links.lock().peers.clone()
    }

    pub(super) fn set_refused(&self, peer: NodeId, is_refused: bool) {
        let refused = &mut self.links.lock().refused;
        _ = if is_refused { refused.insert(peer) } else { refused.remove(&peer) };
    }

    pub(super) fn take_sent(&self) -> Vec<(NodeId, Packet)> {
        std::mem::take(&mut self.links.lock().sent)
    }

    fn reaches(&self, peer: NodeId) -> bool {
        let links = self.links.lock();
        links.peers.contains(&peer) && !links.refused.contains(&peer)
    }
}

struct Sender {
    wire: Wire,
    receiver: Arc<dyn Receiver>,
    queued: Vec<(NodeId, Packet)>,
}

impl Transport for Sender {
    fn set_peers(&mut self, peers: &BTreeMap<NodeId, Vec<Address>>) -> io::Result<()> {
        let others = peers.iter().filter(|(id, addresses)| **id != self.wire.own && !addresses.is_empty());
        self.wire.links.lock().peers = others.map(|(id, _)| *id).collect();
        Ok(())
    }

    fn queue(&mut self, to: NodeId, message: &PeerMessage) -> bool {
        let reaches = self.wire.reaches(to);
        if reaches {
            self.queued.push((to, Packet::of(message.clone())));
        }
        reaches
    }

    fn flush(&mut self) {
        if !self.queued.is_empty() {
            self.wire.links.lock().sent.append(&mut self.queued);
        }
    }

    fn send_image(&mut self, message: Message, mut source: Box<dyn ImageSource>) {
        let (to, mut bytes) = (message.to, Bounded(Vec::new()));
        if !self.wire.reaches(to) || image::write(&mut bytes, &message, source.as_mut()).is_err() {
            return self.receiver.image_sent(to, false);
        }
        let packet = Packet { message: PeerMessage::Raft(message), is_image: true, bytes: bytes.0 };
        self.wire.links.lock().sent.push((to, packet));
    }
}

/// The bytes of an image.
struct Bounded(Vec<u8>);

impl Write for Bounded {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        assert!(self.0.len() <= IMAGE_BYTES_MAX, "an image has no end after {} MiB", IMAGE_BYTES_MAX >> 20);
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
