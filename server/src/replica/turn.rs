//! The order in which a member carries out a turn. The server's Raft thread and the simulator share it.

use super::Outgoing;
use super::core::Turn;
use super::reads::Decided;
use crate::error::ApiError;
use raft::message::Message;
use raft::ready::{Mark, Ready, Saved};
use raft::types::{Entry, SnapshotMeta};
use std::mem;

/// The network, disk and state of a member, as a turn needs them.
pub trait Host {
    /// An error after which the member must stop.
    type Error;

    /// Sends messages of Raft, and requests and answers for peers.
    fn send(&mut self, messages: Vec<Message>, outgoing: Vec<Outgoing>);
    /// Answers requests that certainly had no effect.
    fn refuse(&mut self, refused: Vec<(u64, ApiError)>);
    /// Applies committed entries, of which there may be none.
    fn apply(&mut self, entries: Vec<Entry>);
    /// Serves reads once their index is applied.
    fn serve(&mut self, reads: Vec<Decided>);
    /// Writes the turn to the disk.
    ///
    /// # Errors
    /// The disk's error.
    fn save(&mut self, ready: Ready) -> Result<Saved, Self::Error>;
    /// Replaces the state by an image that a peer has sent.
    ///
    /// # Errors
    /// If the image cannot be read.
    fn install(&mut self, image: SnapshotMeta) -> Result<(), Self::Error>;
    /// Refuses proposals, except for those that an applied entry has answered.
    fn refuse_lost(&mut self, numbers: Vec<u64>);
}

/// A turn that is not on the disk yet.
#[derive(Debug)]
#[must_use]
pub struct Unsaved {
    ready: Ready,
    /// Entries that can only be applied to the image in `ready`.
    after_image: Vec<Entry>,
    lost: Vec<u64>,
}

impl Turn {
    /// Whether the host has nothing to do, as after most ticks.
    pub fn is_empty(&self) -> bool {
        let Turn { ready, outgoing, refused, reads, lost } = self;
        ready.is_empty() && outgoing.is_empty() && refused.is_empty() && reads.is_empty() && lost.is_empty()
    }

    /// Does everything that need not wait for the disk.
    pub fn begin(self, host: &mut impl Host) -> Unsaved {
        let Turn { mut ready, outgoing, refused, reads, lost } = self;
        host.send(mem::take(&mut ready.messages), outgoing);
        host.refuse(refused);
        let mut after_image = mem::take(&mut ready.committed);
        if ready.write().install.is_none() {
            // A majority holds these entries, so they may be applied before this member's own disk has written them.
            host.apply(mem::take(&mut after_image));
        }
        host.serve(reads);
        Unsaved { ready, after_image, lost }
    }
}

impl Unsaved {
    /// Whether the turn has anything to write.
    pub(crate) fn writes(&self) -> bool {
        !self.ready.write().is_empty()
    }

    /// Returns Raft's output, to simulate a write that is interrupted.
    pub(crate) fn into_ready(self) -> Ready {
        self.ready
    }

    /// Writes the turn to the disk, and does what had to wait for that. The result is the next
    /// [`Input::Persisted`](super::Input::Persisted).
    ///
    /// # Errors
    /// An error of the disk; then the member must stop.
    pub fn finish<H: Host>(self, host: &mut H) -> Result<Mark, H::Error> {
        let Unsaved { ready, after_image, lost } = self;
        let image = ready.write().install.clone();
        let Saved { messages, mark } = host.save(ready)?;
        if let Some(image) = image {
            host.install(image)?;
            host.apply(after_image);
        }
        if !lost.is_empty() {
            host.refuse_lost(lost);
        }
        host.send(messages, Vec::new());
        Ok(mark)
    }
}
