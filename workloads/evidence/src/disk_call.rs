//! The kinds of calls to the disk that steps name.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::path::Path;

pub const WRITES: &str = "write,pwrite64,writev,pwritev,pwritev2,sendfile,splice,copy_file_range";
pub const SYNCS: &str = "fdatasync,fsync,msync,syncfs";
pub const RENAMES: &str = "rename,renameat,renameat2";
pub const UNLINKS: &str = "unlink,unlinkat,rmdir";
pub const TRUNCATIONS: &str = "truncate,ftruncate,fallocate";
/// An `open` counts if it creates or empties its file.
pub const CREATIONS: &str = "open,openat,creat,mkdir,mkdirat,link,linkat,symlink,symlinkat";

/// A kind of system calls that change a file in a node's data folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DiskCall {
    pub name: &'static str,
    calls: &'static str,
}

impl DiskCall {
    pub const ALL: [DiskCall; 6] = [
        DiskCall { name: "write", calls: WRITES },
        DiskCall { name: "sync", calls: SYNCS },
        DiskCall { name: "rename", calls: RENAMES },
        DiskCall { name: "unlink", calls: UNLINKS },
        DiskCall { name: "truncate", calls: TRUNCATIONS },
        DiskCall { name: "create", calls: CREATIONS },
    ];

    /// Splits the report of a tracer, such as `fdatasync(/data/wal)`, into the kind of the call and its file.
    pub fn of_report(report: &str) -> Option<(DiskCall, &Path)> {
        let (call, file) = report.strip_suffix(')')?.split_once('(')?;
        let kind = DiskCall::ALL.into_iter().find(|kind| kind.calls.split(',').any(|name| name == call))?;
        Some((kind, Path::new(file)))
    }

    pub fn named(name: &str) -> Option<DiskCall> {
        DiskCall::ALL.into_iter().find(|call| call.name == name)
    }

    /// Those of its system calls.
    pub fn names(self) -> impl Iterator<Item = String> {
        self.calls.split(',').map(str::to_owned)
    }
}

impl Serialize for DiskCall {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name)
    }
}

impl<'de> Deserialize<'de> for DiskCall {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<DiskCall, D::Error> {
        let name = String::deserialize(deserializer)?;
        DiskCall::named(&name).ok_or_else(|| de::Error::custom(format!("`{name}` is no call to the disk")))
    }
}
