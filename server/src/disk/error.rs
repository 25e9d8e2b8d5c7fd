//! Errors of a data directory.

use raft::types::{LogIndex, NodeId};
use std::io;
use std::path::PathBuf;

/// The owner of a data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    pub cluster: u64,
    /// The member.
    pub node: NodeId,
}

impl Identity {
    /// Checks that a file belongs to this cluster and, if the file names one, to this member.
    pub(super) fn check(
        &self,
        file: &std::path::Path,
        cluster: u64,
        node: Option<u64>,
    ) -> Result<(), OpenError> {
        let (what, wanted, got) = if cluster != self.cluster {
            ("cluster", self.cluster, cluster)
        } else if let Some(node) = node.filter(|node| *node != self.node.0) {
            ("member", self.node.0, node)
        } else {
            return Ok(());
        };
        Err(OpenError::Foreign { file: file.into(), what, wanted, got })
    }
}

/// Why a data directory cannot be used. Its data was not changed.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The operating system reported an error.
    #[error("cannot {doing} {file}: {source}")]
    Io {
        /// The failed operation.
        doing: &'static str,
        file: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// Another process uses the directory.
    #[error("another process holds the lock {file}. Stop it, or choose another --data-dir.")]
    Locked {
        /// The lock file.
        file: PathBuf,
    },
    /// The restore of a backup into this directory was interrupted.
    #[error(
        "{dir} holds half of a backup: `snapshot restore` did not end. Repeat that command: it begins anew."
    )]
    HalfRestored { dir: PathBuf },
    /// The directory belongs to another cluster or another member.
    #[error(
        "{file} belongs to {what} {got:x}, this server is of {what} {wanted:x}. Choose another \
         --data-dir, or start with the --name, --initial-cluster and --initial-cluster-token that \
         the directory was made with."
    )]
    Foreign {
        /// The file with the other identity.
        file: PathBuf,
        /// `cluster` or `member`.
        what: &'static str,
        /// This server's id.
        wanted: u64,
        /// The id in the file.
        got: u64,
    },
    #[error(
        "{file} has format version {got}, this program reads version {wanted}. Use the program that \
         wrote it."
    )]
    Version {
        file: PathBuf,
        /// The supported version.
        wanted: u32,
        /// The version of the file.
        got: u32,
    },
    /// Data that had been flushed has changed.
    #[error("{file} is damaged at offset {offset}: {why}. Nothing was changed. {REMEDY}")]
    Damaged {
        file: PathBuf,
        /// Position of the damage in bytes.
        offset: u64,
        /// Description of the damage.
        why: String,
    },
    #[error("{what} is missing in {place}. {REMEDY}")]
    Missing {
        /// The directory or file that was searched.
        place: PathBuf,
        /// The missing content.
        what: String,
    },
    #[error("the newest usable image ends at entry {image}, but the log begins at entry {first}. {REMEDY}")]
    Gap {
        /// Last entry in the image.
        image: LogIndex,
        /// First entry in the log.
        first: LogIndex,
    },
}

/// Advice for recovering a member whose directory cannot be used.
const REMEDY: &str = "Restore this directory from a copy, or remove the member from the cluster and add it \
                      again with an empty directory; never start it empty under its old identity, for it \
                      would forget what it acknowledged.";

/// Adds the failed operation to an operating system's error.
pub(super) trait Doing<T> {
    /// `doing` is a verb, as in "cannot read FILE".
    fn doing(self, doing: &'static str, file: &std::path::Path) -> Result<T, OpenError>;
}

impl<T> Doing<T> for io::Result<T> {
    fn doing(self, doing: &'static str, file: &std::path::Path) -> Result<T, OpenError> {
        self.map_err(|source| OpenError::Io { doing, file: file.into(), source })
    }
}

/// Why a turn could not be made durable; the node must stop.
#[derive(Debug, thiserror::Error)]
#[error("cannot {doing} {file}: {source}; what reached the disk is unknown")]
pub struct SaveError {
    /// The failed operation.
    pub doing: &'static str,
    pub file: PathBuf,
    /// The operating system's error.
    pub source: io::Error,
}
