//! Passes data from peers to the Raft thread.

use super::questions::{self, MembersAnswer, Question};
use super::shared::{Event, Shared};
use super::shared_leases::LeaseQuestion;
use crate::disk::{Files, ImageWriter, Images, Introduction, KnownPeers, Meeting};
use crate::net::{ImageSink, Receiver};
use crate::replica::{Input, PeerMessage};
use crate::runtime;
use bytes::Bytes;
use parking_lot::Mutex;
use raft::message::Body;
use raft::types::{NodeId, Payload, SnapshotMeta};
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

/// Maximum size in bytes of the data queued for the Raft thread. Each message counts with its payload and
/// [`QUEUED_BYTES_MIN`].
pub(super) const QUEUED_BYTES_MAX: usize = 64 << 20;
/// Size in bytes that a message or request counts in addition to its payload.
pub(super) const QUEUED_BYTES_MIN: usize = 256;

pub(super) struct Peers<F: Files> {
    pub(super) shared: Arc<Shared>,
    pub(super) images: Images<F>,
    /// The record of the members' data directories.
    pub(super) known: Mutex<KnownPeers<F>>,
}

impl<F: Files> Peers<F> {
    /// The other voters, as a peer tells a joining member. Some may have been removed since the member received its
    /// first list.
    fn fetch_voters(&self, peer: NodeId) -> Option<BTreeSet<NodeId>> {
        let options = &self.shared.options;
        if options.contacts.members.is_empty() {
            return None;
        }
        let answer = self.shared.ask_peer(peer, &Question::Members.encode()).ok()?;
        let roster = MembersAnswer::decode(answer).ok()?.roster;
        Some(roster.voters().map(|(id, _)| id).filter(|id| *id != options.id).collect())
    }

    /// Explains why a refused member must stop, and how to continue.
    fn explain_refusal(&self, by: NodeId) -> String {
        let id = self.shared.options.id;
        let roster = self.shared.roster.read();
        let own = roster.members.get(&id).or_else(|| self.shared.options.contacts.members.get(&id));
        let urls = own.map(|own| own.peer_urls.join(",")).unwrap_or_default();
        let name = own.map(|own| own.name.as_str()).filter(|name| !name.is_empty()).unwrap_or("NAME");
        format!(
            "--data-dir is new, but member {:x} knows this member, {name} ({:x}), with another data directory, in \
             which it has voted. Restore that directory; or replace the member: `etcdctl member remove {:x}`, then \
             `etcdctl member add {name} --peer-urls={urls}`, then delete --data-dir and start it with \
             --initial-cluster-state=existing",
            by.0, id.0, id.0
        )
    }
}

impl<F: Files> Receiver for Peers<F> {
    fn messages(&self, from: NodeId, messages: &mut Vec<PeerMessage>) {
        for message in messages.drain(..) {
            let message = match message {
                PeerMessage::LeaseQuery { tag, query } => {
                    self.shared.leases.queue_question(LeaseQuestion { from, tag, query });
                    continue;
                }
                PeerMessage::LeaseAnswer { tag, answer } if tag.epoch == self.shared.epoch => {
                    self.shared.leases.deliver_answer(tag.number, &answer);
                    continue;
                }
                other => other,
            };
            let weight = weight(&message);
            let input = Input::Receive { from, message };
            if self.shared.offer(input, weight, QUEUED_BYTES_MAX).is_err() {
                tracing::warn!(peer = %from, "dropped a message: too many wait");
            }
        }
    }

    fn reachable(&self, peer: NodeId) {
        self.shared.reachable.lock().insert(peer, runtime::now());
    }

    fn unreachable(&self, peer: NodeId) {
        self.shared.reachable.lock().remove(&peer);
        self.shared.events.push(Event::Input(Input::Unreachable(peer)));
    }

    fn image(&self, from: NodeId, meta: SnapshotMeta) -> io::Result<Box<dyn ImageSink>> {
        Ok(Box::new(Sink(self.images.write(meta, &format!("from-{from}"))?)))
    }

    fn is_removed(&self, id: NodeId) -> bool {
        // Until Raft has committed a membership without it, the removal may need its vote or its log.
        let shared = &self.shared;
        let is_counted =
            || shared.membership.borrow().contains(id) || shared.committed_membership.lock().contains(id);
        shared.roster.read().removed.contains(&id) && !is_counted()
    }

    fn removed(&self, by: NodeId) {
        tracing::warn!(peer = %by, "a peer turns this member away: it was removed");
        self.shared.leave();
    }

    fn introduction(&self) -> Option<Introduction> {
        Some(self.known.lock().introduction())
    }

    fn meet(&self, peer: NodeId, introduction: Introduction) -> io::Result<Meeting> {
        self.known.lock().meet(peer, introduction)
    }

    fn recorded_by_peer(&self, by: NodeId, early: bool) {
        if self.known.lock().introduction().takes_part {
            return;
        }
        let mut takes_part = self.known.lock().vouched(by, early);
        if matches!(takes_part, Ok(false))
            && let Some(voters) = self.fetch_voters(by)
        {
            takes_part = self.known.lock().count_on(voters);
        }
        match takes_part {
            Ok(true) => self.shared.events.push(Event::TakesPart),
            Ok(false) => tracing::info!(
                peer = %by,
                "a peer has this new member on record; it takes part once enough others do: start those that do not run"
            ),
            Err(error) => self.shared.fail(format!("cannot note that this member takes part: {error}")),
        }
    }

    fn replaced(&self, by: NodeId) {
        let why = self.explain_refusal(by);
        if self.known.lock().introduction().takes_part {
            // The other members may still accept this one, so it continues with them.
            tracing::error!(peer = %by, why, "a peer refuses this member");
        } else {
            self.shared.fail(why);
        }
    }

    fn question(&self, from: Option<NodeId>, question: Bytes) -> Bytes {
        questions::answer(&self.shared, from, question)
    }

    fn image_sent(&self, to: NodeId, ok: bool) {
        self.shared.events.push(Event::Input(Input::SnapshotReport { to, ok }));
    }
}

fn weight(message: &PeerMessage) -> usize {
    let payload = match message {
        PeerMessage::Raft(message) => match &message.body {
            Body::Append { entries, .. } => entries
                .iter()
                .map(|entry| match &entry.payload {
                    Payload::Command(bytes) => bytes.len() + 32,
                    Payload::Empty | Payload::Membership { .. } => QUEUED_BYTES_MIN,
                })
                .sum(),
            _ => 0,
        },
        PeerMessage::Propose { command, .. } => command.len(),
        PeerMessage::ProposeRefused { .. }
        | PeerMessage::ReadIndex { .. }
        | PeerMessage::ReadIndexed { .. } => 0,
        PeerMessage::LeaseQuery { query: bytes, .. } | PeerMessage::LeaseAnswer { answer: bytes, .. } => {
            bytes.len()
        }
    };
    payload + QUEUED_BYTES_MIN
}

struct Sink<F: Files>(ImageWriter<F>);

impl<F: Files> ImageSink for Sink<F> {
    fn chunk(&mut self, chunk: &[u8]) -> io::Result<()> {
        self.0.chunk(chunk)
    }

    fn finish(self: Box<Self>) -> io::Result<()> {
        self.0.finish()
    }
}
