//! A folder that ends with its process, or that a later one recognises as a leftover.

use crate::agents::Leftover;
use cluster::linux::process::{Cleanup, mark_prefix};
use nix::fcntl::{Flock, FlockArg};
use nix::mount::{MntFlags, umount2};
use nix::unistd::mkdtemp;
use std::env;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

pub(super) const PREFIX: &str = "assay-";
/// Holds the prefix of the owner's process marks, and is locked while the owner lives.
pub(super) const OWNER_FILE: &str = ".assay-owner";

/// The places for folders, the best first. `/tmp` is often in memory, where a sync does nothing.
pub(super) fn parents() -> impl Iterator<Item = PathBuf> {
    let fixed = |path: &str| Some(path.into());
    let all =
        [env::var_os("TMPDIR"), fixed("/var/tmp"), fixed("/var/lib"), env::var_os("HOME"), fixed("/tmp")];
    all.into_iter().flatten().filter_map(|path| fs::canonicalize(path).ok())
}

#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    lock: Option<Flock<File>>,
    _cleanup: Cleanup,
}

impl Folder {
    /// Only this user can enter it.
    ///
    /// # Errors
    /// If `parent` is not writable.
    pub fn create(parent: &Path) -> io::Result<Folder> {
        let path = mkdtemp(&std::path::absolute(parent)?.join(format!("{PREFIX}XXXXXX")))?;
        // The processes and the disk go first.
        let cleanup = Cleanup::new(r#"sleep 2; eval "$0""#, Leftover::folder(&path).command);
        let mut folder = Folder { path, lock: None, _cleanup: cleanup };
        // On a file system without locks the file stays empty, and the folder is never taken for a leftover.
        if let Ok(lock) = Flock::lock(File::create(folder.path.join(OWNER_FILE))?, FlockArg::LockExclusive) {
            let file = folder.lock.insert(lock);
            file.write_all(mark_prefix().as_bytes())?;
            file.sync_all()?;
        }
        Ok(folder)
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn remove(&mut self) -> io::Result<()> {
        // NFS cannot remove a folder with an open file.
        self.lock = None;
        for entry in fs::read_dir(&self.path).into_iter().flatten().flatten() {
            // An error means that it is no mount point.
            let _ = umount2(&entry.path(), MntFlags::MNT_DETACH | MntFlags::UMOUNT_NOFOLLOW);
        }
        fs::remove_dir_all(&self.path).or_else(|error| if self.path.exists() { Err(error) } else { Ok(()) })
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        // An owner that can report the error has called this before.
        let _ = self.remove();
    }
}
