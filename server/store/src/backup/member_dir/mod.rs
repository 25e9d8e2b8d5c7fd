//! The data directory of a stopped etcd member, read without changing it.
//!
//! etcd keeps the state in `member/snap/db` and the Raft log in `member/wal`. A clean stop writes every applied entry
//! to the database; after a crash, the newest writes may only be in the log. Such a directory is refused, because the
//! missing writes may be committed, and only a running etcd cluster can tell.
//!
//! Members of one cluster may have stopped at different entries. Each keeps the term and index of the last entry in its
//! state, so the converted members elect the one with the most complete state, and the others copy from it. No
//! acknowledged write is lost: every committed entry is in the logs of a majority, and a directory is refused if its
//! log has an entry that its state lacks. So each quorum of converted members has every acknowledged write.

mod error;
pub(super) mod wal;

pub use error::MoveError;

use super::{Revisions, load};
use crate::cluster::Roster;
use crate::state_machine::StateMachine;
use raft::types::{LogIndex, NodeId, Term};
use std::path::{Path, PathBuf};

/// The database within a data directory.
const DATABASE: &str = "member/snap/db";
const LOG: &str = "member/wal";

/// The state of an etcd member, and its identity in the cluster.
#[derive(Debug)]
pub struct MemberState {
    /// Keys, leases, users, and the members as known to etcd.
    pub state: StateMachine,
    /// Id of the cluster.
    pub cluster: u64,
    /// Id of the member.
    pub node: NodeId,
    /// Term of the last entry that the state contains.
    pub term: Term,
    /// Index of that entry.
    pub index: LogIndex,
}

/// The data directory that `path` belongs to: the directory itself, or its database. `None` if `path` is neither.
pub fn data_dir_of(path: &Path) -> Option<PathBuf> {
    if path.join(DATABASE).is_file() {
        return Some(path.into());
    }
    let dir = path.ancestors().nth(3)?;
    let dir = if dir.as_os_str().is_empty() { Path::new(".") } else { dir };
    (path.ends_with(DATABASE) && path.is_file() && dir.join(LOG).is_dir()).then(|| dir.into())
}

/// Whether this is a data directory with which no etcd has served yet, as `etcdutl snapshot restore` makes it.
pub fn is_unused(dir: &Path) -> bool {
    dir.join(DATABASE).is_file() && wal::read(&dir.join(LOG), u64::MAX).is_ok_and(|log| !log.had_leader)
}

/// The database of a data directory.
pub fn database_of(dir: &Path) -> PathBuf {
    dir.join(DATABASE)
}

/// Reads the data directory of a stopped etcd member.
///
/// # Errors
/// See [`MoveError`].
pub fn read_member(dir: &Path, revisions: Revisions) -> Result<MemberState, MoveError> {
    let file = database_of(dir);
    let loaded =
        load::read_member(&file, revisions).map_err(|source| MoveError::Database { file, source })?;
    let log = wal::read(&dir.join(LOG), loaded.applied)?;
    if log.missing > 0 {
        return Err(MoveError::Behind { dir: dir.into(), entries: log.missing });
    }
    let (term, index) = log.last_applied.ok_or_else(|| MoveError::NoPosition { dir: dir.into() })?;
    let roster = Roster::from_records(loaded.members, loaded.removed);
    let roster = roster.filter(|roster| roster.members.contains_key(&NodeId(log.node)));
    let roster = roster.ok_or_else(|| MoveError::NotAMember { dir: dir.into(), node: log.node })?;
    let (index, mut state) = (LogIndex(index), loaded.state);
    state.move_to_cluster(roster, index);
    Ok(MemberState { state, cluster: log.cluster, node: NodeId(log.node), term: Term(term), index })
}
