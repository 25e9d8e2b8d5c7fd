//! Errors of converting the data directory of an etcd member.

use crate::backup::BackupError;
use std::io;
use std::path::PathBuf;

/// Why the data directory of an etcd member cannot be converted. Nothing in it was changed.
#[derive(Debug, thiserror::Error)]
pub enum MoveError {
    /// The database cannot be read.
    #[error("{file}: {source}")]
    Database { file: PathBuf, source: BackupError },
    /// The Raft log cannot be read.
    #[error("{file}: {source}")]
    Log {
        /// The file or directory.
        file: PathBuf,
        /// An error of the operating system, or the error in the content.
        source: io::Error,
    },
    /// The Raft log has entries that the database lacks.
    #[error(
        "{dir}: the database lacks {entries} of the newest entries in etcd's log, as after a crash. Start the etcd cluster \
         once more, stop it with SIGTERM when no client writes, and repeat this command."
    )]
    Behind {
        /// The data directory.
        dir: PathBuf,
        /// Their number.
        entries: usize,
    },
    /// The Raft log has no entry that the database contains.
    #[error(
        "{dir}: the member has copied its database from another member, and nothing was written since. Start \
         the etcd cluster, write any key, stop it, and repeat this command."
    )]
    NoPosition {
        /// The data directory.
        dir: PathBuf,
    },
    /// The cluster does not have this member, or its list of members is damaged.
    #[error(
        "{dir}: the database does not list member {node:x}, which this directory belongs to. Use the directory \
         of a current member, or give --initial-cluster to make a new cluster."
    )]
    NotAMember {
        /// The data directory.
        dir: PathBuf,
        /// The member's id.
        node: u64,
    },
}
