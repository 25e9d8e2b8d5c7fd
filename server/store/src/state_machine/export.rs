//! Exports the state in parts, for backups: the small parts at once, the history piece by piece.

use super::restore::ImageHead;
use super::{RestoreError, StateMachine};
use crate::alarm::Alarms;
use crate::auth::AuthStore;
use crate::cluster::Roster;
use crate::lease::Leases;
use crate::mvcc::{self, Damage, Import, Record};
use crate::proto::internal::{AuthState, ClusterState};
use raft::types::LogIndex;

/// An export of the state. While it exists, superseded versions are not freed.
#[derive(Debug)]
pub struct Export {
    pub(crate) history: mvcc::Export,
    /// Index of the last applied entry.
    pub applied: LogIndex,
    /// Members, alarms, users, roles.
    pub cluster: ClusterState,
    /// The leases, by id, with their TTLs in seconds.
    pub leases: Vec<(i64, i64)>,
}

impl Export {
    /// The oldest readable revision; -1 before the first compaction.
    pub fn compact_revision(&self) -> i64 {
        self.history.compact_revision()
    }

    /// Restarts the history from its beginning.
    pub fn rewind(&mut self) {
        self.history.rewind();
    }
}

/// A state that is being created from the parts of an [`Export`].
#[derive(Debug, Default)]
pub(crate) struct Parts {
    history: Import,
    /// Users and roles.
    pub auth: AuthState,
    /// The leases, by id in ascending order, with their TTLs in seconds.
    pub leases: Vec<(i64, i64)>,
}

impl StateMachine {
    /// Pins the current state. Later commands do not affect the export.
    pub fn begin_export(&self) -> Export {
        Export {
            history: self.kv.begin_export(),
            applied: self.applied,
            cluster: self.cluster_state(),
            leases: self.leases.iter().map(|(id, lease)| (id, lease.ttl_s)).collect(),
        }
    }

    /// Returns the next writes of the visible history in order: at most `max`, and sometimes none; `None` after the
    /// last one.
    ///
    /// # Panics
    /// If the export was begun on another state, for example on one that this state has replaced.
    pub fn export(&self, export: &mut Export, max: usize) -> Option<Vec<Record>> {
        self.kv.export(&mut export.history, max)
    }

    /// Whether the export was begun on this state.
    pub fn exports(&self, export: &Export) -> bool {
        self.kv.exports(&export.history)
    }
}

impl Parts {
    /// Adds the next write of the history.
    ///
    /// # Errors
    /// If the write cannot follow the previous ones.
    pub(crate) fn push(&mut self, record: Record) -> Result<(), Damage> {
        self.history.push(record)
    }

    /// Completes a state without members at `revision`, compacted at `compacted` (0 or less: never).
    ///
    /// # Errors
    /// If the parts are inconsistent.
    pub(crate) fn finish(self, revision: i64, compacted: i64) -> Result<StateMachine, RestoreError> {
        let leases = Leases::from_pairs(self.leases, LogIndex::ZERO).ok_or(RestoreError::Leases)?;
        let kv = self.history.finish(revision, compacted, |lease| leases.contains(lease))?;
        let head = ImageHead {
            applied: LogIndex::ZERO,
            roster: Roster::default(),
            alarms: Alarms::default(),
            auth: AuthStore::from_record(self.auth),
            downgrade: String::new(),
            leases,
        };
        head.complete(kv)
    }
}
