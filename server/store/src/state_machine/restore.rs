//! Restores the state from the chunks of an image.

use super::StateMachine;
use super::image::{KIND_END, KIND_HEAD, KIND_RECORDS, MAGIC, VERSION, lacks_pieces};
use crate::alarm::Alarms;
use crate::auth::AuthStore;
use crate::cluster::Roster;
use crate::lease::Leases;
use crate::mvcc::codec::{Malformed, Reader};
use crate::mvcc::{Builder, Damage, Moved, Store, Totals};
use crate::proto::internal::ClusterState;
use prost::Message as _;
use raft::types::LogIndex;

/// Why chunks are not a valid image.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestoreError {
    /// The data does not begin with a chunk header.
    #[error("this is no state image")]
    NotAChunk,
    #[error("the state image has format {0}; this program reads format {VERSION}")]
    Version(u16),
    #[error("the state image has a chunk of the unknown kind {0}")]
    Kind(u8),
    /// A chunk is missing or repeated.
    #[error("the state image has chunk {found} where chunk {want} should be")]
    Number {
        /// The expected chunk.
        want: u32,
        /// The chunk found.
        found: u32,
    },
    /// A chunk of this kind is not allowed at this position.
    #[error("the state image has a chunk of kind {0} out of place")]
    Order(u8),
    /// A chunk's content cannot be decoded.
    #[error("a chunk of the state image cannot be read: {0}")]
    Malformed(Malformed),
    /// The cluster's data in the image cannot be decoded or is inconsistent.
    #[error("the state image has a damaged list of members")]
    Cluster,
    /// The leases are not in order, or a key is attached to a missing lease.
    #[error("the state image has damaged leases")]
    Leases,
    /// The last chunk is missing.
    #[error("the state image ends too early")]
    Unfinished,
    /// The records do not form a valid store.
    #[error("the state image is damaged: {0}")]
    Damage(#[from] Damage),
}

impl From<Malformed> for RestoreError {
    fn from(malformed: Malformed) -> RestoreError {
        RestoreError::Malformed(malformed)
    }
}

/// A state that is being restored.
#[derive(Debug, Default)]
pub struct Restore {
    number: u32,
    stage: Stage,
    /// The first pieces of a long chunk.
    pieces: Vec<u8>,
}

#[derive(Debug, Default)]
enum Stage {
    #[default]
    Start,
    Records(Box<ImageHead>, Builder),
    Done(Box<StateMachine>),
}

/// The content of the image's head, without the store.
#[derive(Debug)]
pub(super) struct ImageHead {
    pub(super) applied: LogIndex,
    pub(super) roster: Roster,
    pub(super) alarms: Alarms,
    pub(super) auth: AuthStore,
    pub(super) downgrade: String,
    /// The leases, without their keys.
    pub(super) leases: Leases,
}

impl ImageHead {
    pub(super) fn complete(self, kv: Store) -> Result<StateMachine, RestoreError> {
        let ImageHead { applied, roster, alarms, auth, downgrade, mut leases } = self;
        for (key, lease) in kv.leased() {
            planted!(ImageForgetsLeasedKeys => continue);
            if !leases.note(Moved { key: key.clone(), from: 0, to: lease }) {
                return Err(RestoreError::Leases);
            }
        }
        let rest = StateMachine::default();
        Ok(StateMachine { applied, kv, leases, roster, alarms, auth, downgrade, ..rest })
    }
}

impl Restore {
    /// Creates a restore that expects the first chunk.
    pub fn new() -> Restore {
        Restore::default()
    }

    /// Reads the next bytes of the image: one or several complete chunks, or the next piece of a long one.
    ///
    /// # Errors
    /// If the bytes are invalid. They are not trusted: no input causes a panic, or takes more memory than a small
    /// multiple of its length.
    pub fn push(mut self, chunks: &[u8]) -> Result<Restore, RestoreError> {
        if self.pieces.is_empty() && !lacks_pieces(chunks) {
            return self.take_chunks(chunks);
        }
        self.pieces.extend_from_slice(chunks);
        if lacks_pieces(&self.pieces) {
            return Ok(self);
        }
        let chunk = std::mem::take(&mut self.pieces);
        self.take_chunks(&chunk)
    }

    fn take_chunks(mut self, chunks: &[u8]) -> Result<Restore, RestoreError> {
        let mut reader = Reader::new(chunks);
        loop {
            self.stage = self.take_chunk(&mut reader)?;
            self.number = self.number.checked_add(1).ok_or(Malformed::Number)?;
            if reader.is_empty() {
                return Ok(self);
            }
        }
    }

    /// Returns the restored state.
    ///
    /// # Errors
    /// [`RestoreError::Unfinished`] before the last chunk.
    pub fn finish(self) -> Result<StateMachine, RestoreError> {
        match self.stage {
            Stage::Done(state) => Ok(*state),
            Stage::Start | Stage::Records(..) => Err(RestoreError::Unfinished),
        }
    }

    fn take_chunk(&mut self, reader: &mut Reader<'_>) -> Result<Stage, RestoreError> {
        if reader.array()? != MAGIC {
            return Err(RestoreError::NotAChunk);
        }
        let version = u16::from_le_bytes(reader.array()?);
        if version != VERSION {
            return Err(RestoreError::Version(version));
        }
        let [kind] = reader.array()?;
        let found = u32::from_le_bytes(reader.array()?);
        if found != self.number {
            return Err(RestoreError::Number { want: self.number, found });
        }
        let len = usize::try_from(u32::from_le_bytes(reader.array()?)).map_err(|_| Malformed::Truncated)?;
        let mut payload = Reader::new(reader.take(len)?);
        let stage = match (kind, std::mem::take(&mut self.stage)) {
            (KIND_HEAD, Stage::Start) => {
                let (head, builder) = read_head(&mut payload)?;
                Stage::Records(Box::new(head), builder)
            }
            (KIND_RECORDS, Stage::Records(head, mut builder)) => {
                builder.read_records(&mut payload)?;
                Stage::Records(head, builder)
            }
            (KIND_END, Stage::Records(head, builder)) => {
                let totals = Totals { versions: payload.u64()?, digest: payload.u64()? };
                Stage::Done(Box::new(head.complete(builder.finish(totals)?)?))
            }
            (KIND_HEAD | KIND_RECORDS | KIND_END, _) => return Err(RestoreError::Order(kind)),
            (kind, _) => return Err(RestoreError::Kind(kind)),
        };
        payload.end()?;
        Ok(stage)
    }
}

fn read_head(payload: &mut Reader<'_>) -> Result<(ImageHead, Builder), RestoreError> {
    let applied = LogIndex(payload.u64()?);
    if applied.0 >= 1 << 63 {
        return Err(Malformed::Number.into());
    }
    let builder = Builder::new(payload.i64()?, payload.i64()?)?;
    let ClusterState { members, removed, alarms, auth, downgrade, leases: records } =
        ClusterState::decode(payload.bytes()?).map_err(|_| RestoreError::Cluster)?;
    let roster = Roster::from_records(members, removed).ok_or(RestoreError::Cluster)?;
    let alarms = Alarms::from_list(&alarms);
    let auth = AuthStore::from_record(auth.unwrap_or_default());
    let mut leases = Vec::new();
    for _ in 0..payload.u64()? {
        leases.push((payload.i64()?, payload.i64()?));
    }
    let leases = Leases::from_pairs(leases, applied).and_then(|leases| leases.with_records(records));
    let leases = leases.ok_or(RestoreError::Leases)?;
    Ok((ImageHead { applied, roster, alarms, auth, downgrade, leases }, builder))
}
