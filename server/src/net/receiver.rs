//! The interface through which connections hand over the data of peers.

use crate::disk::{Introduction, Meeting};
use crate::replica::peer::PeerMessage;
use bytes::Bytes;
use raft::types::{NodeId, SnapshotMeta};
use std::io;

/// Handles data from peers. Called by the connections' threads, so it must not block for long.
pub trait Receiver: Send + Sync + 'static {
    /// Handles messages from a peer, in this order. Accepted messages are removed from `messages`; the others are lost.
    fn messages(&self, from: NodeId, messages: &mut Vec<PeerMessage>);

    /// A connection to this peer was established.
    fn reachable(&self, peer: NodeId);

    /// The connection to this peer was lost, together with its in-flight messages.
    fn unreachable(&self, peer: NodeId);

    /// A peer begins to send an image. Returns the sink that stores it.
    ///
    /// # Errors
    /// If the image cannot be stored.
    fn image(&self, from: NodeId, meta: SnapshotMeta) -> io::Result<Box<dyn ImageSink>>;

    /// Whether the member was removed from the cluster, so that it must be refused.
    fn is_removed(&self, id: NodeId) -> bool;

    /// A peer refuses this member because it was removed from the cluster.
    fn removed(&self, by: NodeId);

    /// The description of this member's data directory for peers. `None`: it is not sent, as in earlier versions.
    fn introduction(&self) -> Option<Introduction> {
        None
    }

    /// Compares a peer's data directory with the record. If there is none yet, records it durably.
    ///
    /// # Errors
    /// An error of the disk.
    fn meet(&self, peer: NodeId, introduction: Introduction) -> io::Result<Meeting> {
        let _ = (peer, introduction);
        Ok(Meeting::Known { early: true })
    }

    /// A peer has recorded this member's data directory. `early`: it did so before it took part in the cluster itself.
    fn recorded_by_peer(&self, by: NodeId, early: bool) {
        let _ = (by, early);
    }

    /// A peer refuses this member because the member has another data directory than the recorded one.
    fn replaced(&self, by: NodeId) {
        let _ = by;
    }

    /// Answers a question of a member, or of a server outside the cluster. May block.
    fn question(&self, from: Option<NodeId>, question: Bytes) -> Bytes;

    /// The outcome of [`Network::send_image`](super::Network::send_image).
    fn image_sent(&self, to: NodeId, ok: bool);
}

/// Stores an image, chunk by chunk. If it is dropped before `finish`, no image remains.
pub trait ImageSink {
    /// Appends a chunk.
    ///
    /// # Errors
    /// If the image cannot be stored; then the transfer is aborted.
    fn chunk(&mut self, chunk: &[u8]) -> io::Result<()>;

    /// Makes the image durable.
    ///
    /// # Errors
    /// As [`chunk`](Self::chunk).
    fn finish(self: Box<Self>) -> io::Result<()>;
}
