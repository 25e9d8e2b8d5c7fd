//! A folder that can lose its unsynced changes. Programs work on the real files, and an undo log holds what is durable.
//!
//! It promises what ext4 does: a sync of any file also commits all earlier changes of names, and a file that replaces another
//! by a rename is flushed first. Source: ext4(5), `data=ordered` and `auto_da_alloc`.

use super::sys::fail;
use crate::DiskState;
use nix::libc;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::{self, File, Metadata};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt, chown};
use std::path::{Path, PathBuf};

const PAGE: u64 = 4096;

pub struct Disk {
    pub root: PathBuf,
    pub state: DiskState,
    /// By inode. Writes through memory cannot be seen, so these files lose nothing.
    pub mapped: BTreeMap<u64, PathBuf>,
    unsynced: BTreeMap<u64, Unsynced>,
    pub journal: Vec<Change>,
    /// A folder beside the root, with links to removed files.
    trash: PathBuf,
}

/// A changed file, as it was at its last sync.
struct Unsynced {
    file: File,
    before: Metadata,
    pages: BTreeMap<u64, Vec<u8>>,
}

/// An uncommitted change of a name.
pub enum Change {
    Created(PathBuf),
    Renamed { from: PathBuf, to: PathBuf },
    RemovedFile { path: PathBuf, kept: PathBuf },
    RemovedFolder(PathBuf, Metadata),
}

impl Disk {
    pub fn new(root: &Path) -> io::Result<Disk> {
        let root = root.canonicalize()?;
        Ok(Disk {
            trash: root.with_extension("removed"),
            root,
            state: DiskState::Working,
            mapped: BTreeMap::new(),
            unsynced: BTreeMap::new(),
            journal: Vec::new(),
        })
    }

    /// The error with which the disk refuses a change.
    pub fn admit(&self, takes_space: bool) -> io::Result<()> {
        match self.state {
            DiskState::Off => fail(libc::EIO),
            DiskState::ReadOnly => fail(libc::EROFS),
            DiskState::Full if takes_space => fail(libc::ENOSPC),
            DiskState::Full | DiskState::Working => Ok(()),
        }
    }

    /// Must be called before these bytes of a file change, or its length.
    pub fn save(&mut self, path: &Path, bytes: Range<u64>) -> io::Result<()> {
        let before = fs::metadata(path)?;
        if self.mapped.contains_key(&before.ino()) {
            return Ok(());
        }
        let Unsynced { file, before, pages } = match self.unsynced.entry(before.ino()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let file = File::options().read(true).write(true).open(path)?;
                entry.insert(Unsynced { file, before, pages: BTreeMap::new() })
            }
        };
        for page in bytes.start / PAGE..bytes.end.min(before.len()).div_ceil(PAGE) {
            if let Entry::Vacant(entry) = pages.entry(page) {
                let content = entry.insert(vec![0; PAGE.min(before.len() - page * PAGE) as usize]);
                file.read_exact_at(content, page * PAGE)?;
            }
        }
        Ok(())
    }

    /// Prepares the removal of a name. The change belongs in the journal if the removal succeeds.
    pub fn keep(&self, path: &Path) -> io::Result<Option<Change>> {
        let Ok(metadata) = fs::symlink_metadata(path) else { return Ok(None) };
        if metadata.is_dir() {
            return Ok(Some(Change::RemovedFolder(path.to_owned(), metadata)));
        }
        let kept = self.trash.join(metadata.ino().to_string());
        if fs::symlink_metadata(&kept).is_err() {
            fs::create_dir_all(&self.trash)?;
            fs::hard_link(path, &kept)?;
        }
        Ok(Some(Change::RemovedFile { path: path.to_owned(), kept }))
    }

    /// Makes the content of a file durable, but not its name.
    pub fn flush(&mut self, inode: u64) {
        self.unsynced.remove(&inode);
    }

    /// Makes all names durable.
    pub fn commit(&mut self) {
        if !std::mem::take(&mut self.journal).is_empty() && fs::remove_dir_all(&self.trash).is_ok() {
            self.unsynced.retain(|_, unsynced| unsynced.file.metadata().is_ok_and(|file| file.nlink() > 0));
        }
    }

    pub fn sync_all(&mut self) {
        self.unsynced.clear();
        self.commit();
    }

    pub fn lose_power(&mut self) -> io::Result<()> {
        for Unsynced { file, before, pages } in std::mem::take(&mut self.unsynced).into_values() {
            file.set_len(before.len())?;
            pages.iter().try_for_each(|(page, content)| file.write_all_at(content, page * PAGE))?;
            file.set_modified(before.modified()?)?;
        }
        for change in self.journal.iter().rev() {
            match change {
                Change::Created(path) => clear(path)?,
                Change::Renamed { from, to } => fs::rename(to, from)?,
                // A socket may have taken the name, which the journal does not know.
                Change::RemovedFile { path, kept } => clear(path).and_then(|()| fs::hard_link(kept, path))?,
                Change::RemovedFolder(path, metadata) => {
                    fs::create_dir(path)?;
                    fs::set_permissions(path, metadata.permissions())?;
                    chown(path, Some(metadata.uid()), Some(metadata.gid()))?;
                }
            }
        }
        self.commit();
        Ok(())
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.commit();
    }
}

fn clear(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Ok(metadata) if metadata.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    }
}
