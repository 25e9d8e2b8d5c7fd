//! A member's data on disk: the log (segments of checksummed records) and images of the state.
//!
//! Each turn of Raft is one record, one append and one flush. Nothing is retried: after a disk error the node stops,
//! because it is unknown which data reached the disk. All file operations go through [`Files`], so that a simulator can
//! replace the disk with a faulty one.
mod data_dir;
mod error;
mod files;
mod peers;
pub(crate) mod private;
mod reclaim;
mod record;
mod repair;
mod segment;
mod snapshot;
#[cfg(test)]
mod tests;
mod wal;

pub use data_dir::{Birth, DataDir, Opened};
pub(crate) use data_dir::{IDENTITY, Lock, Restoring};
pub use error::{Identity, OpenError, SaveError};
pub(crate) use files::RealFiles;
pub use files::{AppendFile, Files};
pub use peers::{Introduction, KnownPeers, Meeting};
pub use snapshot::{ImageReader, ImageWriter, Images};
pub use wal::Wal;
