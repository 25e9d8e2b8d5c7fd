//! The interfaces through which a node reaches its peers, and shows its steps to a simulation.

use crate::net::{Address, ImageSource, Network};
use crate::replica::{Decided, Input, PeerMessage};
use crate::state_machine::StateMachine;
use bytes::Bytes;
use raft::{Entry, LogIndex, Message, NodeId, StepError};
use std::collections::BTreeMap;
use std::io;

/// The connections to the peers, with the methods of [`Network`].
pub(super) trait Transport: Send {
    fn set_peers(&mut self, peers: &BTreeMap<NodeId, Vec<Address>>) -> io::Result<()>;
    fn queue(&mut self, to: NodeId, message: &PeerMessage) -> bool;
    fn flush(&mut self);
    fn send_image(&mut self, message: Message, source: Box<dyn ImageSource>);
}

impl Transport for Network {
    fn set_peers(&mut self, peers: &BTreeMap<NodeId, Vec<Address>>) -> io::Result<()> {
        Network::set_peers(self, peers)
    }

    fn queue(&mut self, to: NodeId, message: &PeerMessage) -> bool {
        Network::queue(self, to, message)
    }

    fn flush(&mut self) {
        Network::flush(self);
    }

    fn send_image(&mut self, message: Message, source: Box<dyn ImageSource>) {
        Network::send_image(self, message, source);
    }
}

/// Sends a question to a peer, and blocks until its answer.
pub(super) type Ask = Box<dyn Fn(&Address, NodeId, Bytes) -> io::Result<Bytes> + Send + Sync>;

/// A step of a node.
#[derive(Clone, Copy)]
pub enum Step<'a> {
    /// The replica gets this input next.
    Input(&'a Input),
    /// Raft has refused the last input.
    Rejected(&'a StepError),
    /// These entries are committed, and are applied next.
    Committed(&'a [Entry]),
    /// Entries or an image have changed the state.
    Applied(&'a StateMachine),
    /// Reads have got their index.
    Decided(&'a Decided),
    /// The reads with these numbers are served, while this entry is the last one applied.
    Served(&'a [u64], LogIndex),
    /// The request with this number has failed.
    Refused(u64),
    /// An image is durable; the log before the oldest image is removed next.
    ImageWritten {
        /// Last entry of the image.
        index: LogIndex,
        /// Last entry of the oldest image that is kept.
        oldest: LogIndex,
    },
    /// A peer's image has replaced the state.
    ImageInstalled,
}

/// Is shown every step of a node.
pub type Observer = Box<dyn Fn(Step<'_>) + Send + Sync>;
