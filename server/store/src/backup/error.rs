//! Errors of a backup.

use crate::mvcc::Damage;
use crate::state_machine::RestoreError;
use std::{fmt, io};

/// Why a file is not a usable backup.
#[derive(Debug)]
pub enum BackupError {
    /// An error of the operating system.
    Io(io::Error),
    /// Neither of the two meta pages at its beginning is valid.
    NoDatabase,
    /// The file is shorter than its header says.
    Length {
        /// Expected size in bytes.
        want: u64,
        /// Actual size in bytes.
        found: u64,
    },
    /// The hash at the end is missing.
    NoHash,
    /// The hash at the end does not match.
    Hash,
    /// A page is invalid.
    Page {
        /// The page's number.
        page: u64,
        /// The reason.
        why: &'static str,
    },
    /// A row is invalid.
    Row {
        /// The bucket of the row.
        bucket: String,
        /// The row's key.
        key: Vec<u8>,
        /// The reason.
        why: &'static str,
    },
    /// The rows are valid, but they do not form a consistent state.
    State(RestoreError),
}

impl fmt::Display for BackupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => error.fmt(f),
            Self::NoDatabase => {
                f.write_str("this is no backup: it does not begin as a database of etcd does")
            }
            Self::Length { want, found } => {
                write!(f, "the backup is not complete: it should have {want} bytes, and has {found}")
            }
            Self::NoHash => f.write_str(
                "the backup does not end with a hash: it is cut, or a copy of a member's file; \
                 --skip-hash-check takes the latter",
            ),
            Self::Hash => f.write_str("the backup's hash does not match: it was damaged, or changed"),
            Self::Page { page, why } => write!(f, "the backup is damaged: page {page} {why}"),
            Self::Row { bucket, key, why } => {
                write!(f, "the backup is damaged: in bucket {bucket}, row {} {why}", key.escape_ascii())
            }
            Self::State(RestoreError::Damage(damage)) => {
                write!(f, "the backup's history contradicts itself: {damage}")
            }
            Self::State(error) => write!(f, "the backup contradicts itself: {error}"),
        }
    }
}

impl std::error::Error for BackupError {}

impl From<io::Error> for BackupError {
    fn from(error: io::Error) -> BackupError {
        BackupError::Io(error)
    }
}

impl From<Damage> for BackupError {
    fn from(damage: Damage) -> BackupError {
        BackupError::State(damage.into())
    }
}

impl From<RestoreError> for BackupError {
    fn from(error: RestoreError) -> BackupError {
        BackupError::State(error)
    }
}
