//! All peer connections of a member.

use super::link::Link;
use super::listener::Listener;
use super::{Address, ImageSource, Port, Receiver, Settings, image};
use crate::replica::peer::PeerMessage;
use raft::message::Message;
use raft::types::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::{io, thread};

/// All connections of a member. Dropping it closes them.
pub(crate) struct Network {
    settings: Settings,
    receiver: Arc<dyn Receiver>,
    peers: BTreeMap<NodeId, Peer>,
    /// Peers with queued messages since the last flush.
    queued: BTreeSet<NodeId>,
    _listener: Listener,
}

struct Peer {
    addresses: Vec<Address>,
    link: Link,
}

impl Network {
    /// Starts to accept connections at `ports`.
    ///
    /// # Errors
    /// An error of the operating system.
    pub(crate) fn start(
        settings: Settings,
        ports: Vec<Port>,
        receiver: Arc<dyn Receiver>,
    ) -> io::Result<Network> {
        let listener = Listener::start(ports, settings.clone(), receiver.clone())?;
        let (peers, queued) = (BTreeMap::new(), BTreeSet::new());
        Ok(Network { settings, receiver, peers, queued, _listener: listener })
    }

    /// Connects to exactly these members, each at one of its addresses. Connections to others are closed.
    ///
    /// # Errors
    /// An error of the operating system.
    pub(crate) fn set_peers(&mut self, peers: &BTreeMap<NodeId, Vec<Address>>) -> io::Result<()> {
        let outdated: Vec<NodeId> = (self.peers.iter())
            .filter(|(id, peer)| peers.get(id) != Some(&peer.addresses))
            .map(|(id, _)| *id)
            .collect();
        let outdated: Vec<Peer> = outdated.iter().filter_map(|id| self.peers.remove(id)).collect();
        if !outdated.is_empty() {
            // Dropping a link blocks until its current attempt to connect ends, so another thread does it.
            thread::Builder::new().name("unlink".into()).spawn(move || drop(outdated))?;
        }
        for (id, addresses) in peers {
            if *id == self.settings.own.node || addresses.is_empty() || self.peers.contains_key(id) {
                continue;
            }
            let link = Link::start(*id, addresses.clone(), self.settings.clone(), self.receiver.clone())?;
            self.peers.insert(*id, Peer { addresses: addresses.clone(), link });
        }
        Ok(())
    }

    /// Queues a message until [`flush`](Self::flush). Returns `false` if it is certain that the message will not be
    /// sent.
    pub(crate) fn queue(&mut self, to: NodeId, message: &PeerMessage) -> bool {
        let queued = self.peers.get(&to).is_some_and(|peer| peer.link.queue(message));
        if queued {
            self.queued.insert(to);
        }
        queued
    }

    /// Sends all queued messages.
    pub(crate) fn flush(&mut self) {
        while let Some(id) = self.queued.pop_first() {
            if let Some(peer) = self.peers.get(&id) {
                peer.link.flush();
            }
        }
    }

    /// Sends an image and its `InstallSnapshot` message in the background. The outcome is reported to the receiver.
    pub(crate) fn send_image(&self, message: Message, mut source: Box<dyn ImageSource>) {
        let to = message.to;
        let Some(peer) = self.peers.get(&to) else { return self.receiver.image_sent(to, false) };
        let (addresses, receiver) = (peer.addresses.clone(), self.receiver.clone());
        let settings = self.settings.clone();
        let run = move || {
            let result = image::send(&addresses, &settings, &message, source.as_mut(), receiver.as_ref());
            match &result {
                Ok(_) => tracing::info!(peer = %to, "sent database snapshot"),
                Err(error) => tracing::warn!(peer = %to, %error, "cannot send a snapshot image"),
            }
            receiver.image_sent(to, result.is_ok());
        };
        if let Err(error) = thread::Builder::new().name(format!("image-{to}")).spawn(run) {
            tracing::warn!(peer = %to, %error, "cannot start a thread");
            self.receiver.image_sent(to, false);
        }
    }
}
