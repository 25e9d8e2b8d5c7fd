//! The changes of names that are not durable yet.

use crate::kernel::sys::{self, Inode};
use std::collections::BTreeSet;
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};

/// A creation, a removal or a rename. It is durable or lost as a whole.
pub(crate) struct Change {
    pub path: PathBuf,
    /// The earlier name of the file that is now at `path`.
    pub source: Option<PathBuf>,
    pub former: Former,
}

/// The entry that was at a path before a change.
pub(crate) enum Former {
    Nothing,
    File(Backup),
    Folder(Box<Metadata>),
    /// The entry that is now at the source.
    Exchanged,
}

/// A further link to a file, outside the disk's folder.
pub(crate) struct Backup {
    link: PathBuf,
    inode: Inode,
}

impl Drop for Backup {
    fn drop(&mut self) {
        // It is gone if the file was put back.
        let _ = fs::remove_file(&self.link);
    }
}

impl Change {
    pub(crate) fn creation(path: &Path) -> Change {
        Change { path: path.to_owned(), source: None, former: Former::Nothing }
    }

    pub(crate) fn paths(&self) -> impl Iterator<Item = &PathBuf> {
        std::iter::once(&self.path).chain(&self.source)
    }

    /// Follows the rename of a folder above its paths.
    fn follow(&mut self, from: &Path, to: &Path) {
        for path in std::iter::once(&mut self.path).chain(&mut self.source) {
            if let Ok(rest) = path.strip_prefix(from) {
                *path = to.join(rest);
            }
        }
    }

    /// The path that a folder had before this change; `None` if it did not exist.
    fn earlier_path(&self, folder: PathBuf) -> Option<PathBuf> {
        let below = |above: &Path| folder.strip_prefix(above).ok();
        if let Some(rest) = below(&self.path) {
            return Some(self.source.as_ref()?.join(rest));
        }
        match self.source.as_deref().and_then(below) {
            Some(rest) => matches!(self.former, Former::Exchanged).then(|| self.path.join(rest)),
            None => Some(folder),
        }
    }

    fn undo(self) -> io::Result<()> {
        let Change { path, source, former } = self;
        match (source, &former) {
            (Some(source), Former::Exchanged) => sys::exchange(&path, &source)?,
            (Some(source), _) => fs::rename(&path, source)?,
            // After a removal, a socket may have taken the name.
            (None, _) => clear(&path)?,
        }
        match former {
            Former::Nothing | Former::Exchanged => Ok(()),
            Former::File(backup) => fs::rename(&backup.link, path),
            Former::Folder(metadata) => {
                fs::create_dir(&path)?;
                fs::set_permissions(&path, metadata.permissions())?;
                chown(path, Some(metadata.uid()), Some(metadata.gid()))
            }
        }
    }
}

/// Chooses the changes of a folder's entries for [`Names::commit`]. A change has the paths of its own time, so this follows the
/// folder back through its renames.
pub(crate) fn in_folder(folder: &Path) -> impl FnMut(u64, &Change) -> bool {
    let mut folder = Some(folder.to_owned());
    move |_, change| {
        let Some(later) = folder.take() else { return false };
        let is_inside = change.paths().any(|path| path.parent() == Some(&later));
        folder = change.earlier_path(later);
        is_inside
    }
}

fn clear(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Ok(metadata) if metadata.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    }
}

pub(crate) struct Names {
    /// Each with its number, the oldest first.
    changes: Vec<(u64, Change)>,
    /// The folder of the backups.
    trash: PathBuf,
    backups: u64,
}

impl Names {
    pub(crate) fn new(trash: PathBuf) -> Names {
        Names { changes: Vec::new(), trash, backups: 0 }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// Must be called before the entry at a path is removed or replaced.
    pub(crate) fn back_up(&mut self, path: &Path) -> io::Result<Former> {
        let Ok(metadata) = fs::symlink_metadata(path) else { return Ok(Former::Nothing) };
        if metadata.is_dir() {
            return Ok(Former::Folder(Box::new(metadata)));
        }
        if self.backups == 0 {
            fs::create_dir_all(&self.trash)?;
        }
        self.backups += 1;
        let link = self.trash.join(self.backups.to_string());
        fs::hard_link(path, &link)?;
        Ok(Former::File(Backup { link, inode: metadata.ino() }))
    }

    pub(crate) fn add(&mut self, number: u64, change: Change) {
        self.changes.push((number, change));
    }

    /// Number of the links to a file that only the backups have.
    pub(crate) fn hidden_links(&self, inode: Inode) -> u64 {
        let is_backup =
            |change: &Change| matches!(&change.former, Former::File(backup) if backup.inode == inode);
        self.changes.iter().filter(|(_, change)| is_backup(change)).count() as u64
    }

    /// Makes the chosen changes durable. So are the earlier changes of the same names, and those in folders that they remove.
    /// `is_chosen` gets each change once, the newest first.
    pub(crate) fn commit(&mut self, mut is_chosen: impl FnMut(u64, &Change) -> bool) {
        let mut fixed_names = BTreeSet::new();
        let mut removed_folders = Vec::new();
        let mut renames: Vec<[PathBuf; 2]> = Vec::new();
        let mut pending = Vec::new();
        while let Some((number, mut change)) = self.changes.pop() {
            let is_needed = change.paths().any(|path| {
                fixed_names.contains(path) || removed_folders.iter().any(|folder| path.starts_with(folder))
            });
            if !is_chosen(number, &change) && !is_needed {
                renames.iter().rev().for_each(|[from, to]| change.follow(from, to));
                pending.push((number, change));
                continue;
            }
            fixed_names.extend(change.paths().cloned());
            match change.former {
                Former::Folder(_) => removed_folders.push(change.path.clone()),
                Former::Exchanged => removed_folders.extend(change.paths().cloned()),
                Former::Nothing | Former::File(_) => {}
            }
            renames.extend(change.source.map(|source| [source, change.path]));
        }
        pending.reverse();
        self.changes = pending;
    }

    pub(crate) fn undo_all(&mut self) -> io::Result<()> {
        while let Some((_, change)) = self.changes.pop() {
            match change.undo() {
                // A durable change has taken its folder away.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                undone => undone?,
            }
        }
        Ok(())
    }
}

impl Drop for Names {
    fn drop(&mut self) {
        self.changes.clear();
        // It exists only after a backup.
        let _ = fs::remove_dir(&self.trash);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The paths of the changes that are not durable after a sync. `a>b` is a rename, `a=b` an exchange, and `a` a creation.
    fn pending(changes: &str, synced: &str) -> String {
        let mut names = Names::new(PathBuf::new());
        for (number, text) in (1..).zip(changes.split(' ')) {
            let former = if text.contains('=') { Former::Exchanged } else { Former::Nothing };
            let (source, path) =
                text.split_once(['>', '=']).map_or((None, text), |(from, to)| (Some(from), to));
            names.add(number, Change { path: path.into(), source: source.map(PathBuf::from), former });
        }
        names.commit(in_folder(Path::new(synced)));
        Vec::from_iter(names.changes.iter().map(|(_, change)| change.path.display().to_string())).join(" ")
    }

    #[test]
    fn sync_follows_a_folder_through_renames() {
        for (changes, synced, left) in [
            ("a a/f", "a", "a"),
            ("a a/f a>b b>c c/g", "c", "a b c"),
            ("a/d/f a>b", "b/d", "b"),
            ("a/f b/g a=b", "a", "a/f b"),
            ("a/f b/g a=b", "b", "b/g b"),
            // Another folder has taken the name.
            ("a a/f a>b a a/g", "a", "a a/f b a"),
        ] {
            assert_eq!(pending(changes, synced), left, "{changes}, {synced}");
        }
    }
}
