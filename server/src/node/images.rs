//! State images: written in the background, loaded at a start or after a transfer from the leader, and sent to peers.

use super::shared::{Event, Shared};
use crate::cluster::Roster;
use crate::disk::{Files, Images, OpenError};
use crate::net::ImageSource;
use crate::runtime;
use crate::state_machine::{Image, Restore, RestoreError, StateMachine};
use raft::types::{LogIndex, SnapshotMeta};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

/// Why an image cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The file cannot be read.
    #[error("{0}")]
    File(OpenError),
    #[error("the image is intact, but holds no state: {0}")]
    State(RestoreError),
    /// The state's index differs from the one in the file's header.
    #[error("the image should end at entry {wanted}, and ends at {got}")]
    Index {
        /// The index in the header.
        wanted: LogIndex,
        /// The index of the state.
        got: LogIndex,
    },
}

/// Loads the image that ends at `index`. For 0, returns the empty state of a cluster that begins with `birth`.
///
/// # Errors
/// See [`LoadError`].
pub fn load<F: Files>(
    images: &Images<F>,
    index: LogIndex,
    birth: &Roster,
) -> Result<StateMachine, LoadError> {
    if index == LogIndex::ZERO {
        return Ok(StateMachine::of_new_cluster(birth.clone()));
    }
    let mut reader = images.read_at(index).map_err(LoadError::File)?;
    let mut restore = Restore::new();
    while let Some(chunk) = reader.chunk().map_err(LoadError::File)? {
        restore = restore.push(&chunk).map_err(LoadError::State)?;
        images.evict_read_part(&reader);
    }
    let state = restore.finish().map_err(LoadError::State)?;
    let got = state.applied();
    if got == index { Ok(state) } else { Err(LoadError::Index { wanted: index, got }) }
}

/// An image of the state in memory, which is read while further entries are applied.
pub(super) struct LiveImage {
    shared: Arc<Shared>,
    image: Image,
}

impl LiveImage {
    pub(super) fn new(shared: &Arc<Shared>, image: Image) -> LiveImage {
        LiveImage { shared: shared.clone(), image }
    }
}

impl ImageSource for LiveImage {
    fn chunk(&mut self) -> io::Result<Option<Vec<u8>>> {
        let state = self.shared.state.read();
        if !state.owns(&self.image) || self.shared.stopping.load(Relaxed) {
            return Err(io::Error::other("the member stops, or has received a newer image itself"));
        }
        Ok(state.image_chunk(&mut self.image, self.shared.tuning.chunk_bytes))
    }
}

/// Writes an image of the pinned state, and reports it to the Raft thread. Returns the number of bytes written, or
/// `None` if the image was abandoned.
pub(super) async fn write<F: Files>(
    shared: &Arc<Shared>,
    images: &Images<F>,
    meta: SnapshotMeta,
    image: Image,
) -> io::Result<Option<u64>> {
    let (begun, index) = (Instant::now(), meta.index);
    let mut writer = images.write(meta, "own")?;
    let mut image = LiveImage::new(shared, image);
    let mut bytes = 0;
    loop {
        runtime::preempt().await;
        let Ok(chunk) = image.chunk() else { return Ok(None) };
        let Some(chunk) = chunk else { break };
        bytes += chunk.len() as u64;
        writer.chunk(&chunk)?;
    }
    drop(image);
    writer.finish()?;
    let oldest = images.remove_older()?;
    shared.metrics.snapshot_save.observe(begun.elapsed());
    let took_ms = begun.elapsed().as_millis() as u64;
    tracing::info!(node = %shared.options.id, index = index.0, bytes, took_ms, "saved snapshot");
    shared.events.push(Event::ImageWritten { index, oldest });
    Ok(Some(bytes))
}
