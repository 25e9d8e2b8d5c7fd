//! The folders of the machine's /run, for the /run of the namespaces.
//!
//! Packages create folders there for the sockets and lock files of their servers. The files are left out, so that no node
//! reaches a server of the machine, or takes its pid file for its own.

use std::collections::VecDeque;
use std::fs::{self, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
use std::path::{Path, PathBuf};

/// Bounds the time of a start. Container engines and udev keep thousands of entries in /run, on its deeper levels.
const ENTRIES_MAX: usize = 1000;

/// Programs that see this folder hand their servers to systemd, which the nodes cannot reach. Source: sd_booted(3).
const SYSTEMD_MARK: &str = "systemd/system";

const GROUP_RIGHTS: u32 = 0o070;

enum Entry {
    Folder(Metadata),
    LinkToFolder(PathBuf),
}

/// Relative paths, parents first.
pub(super) struct Folders(Vec<(PathBuf, Entry)>);

impl Folders {
    /// Skips the contents of other file systems, and of folders that this user cannot read.
    pub(super) fn read(root: &Path) -> Folders {
        let device = fs::metadata(root).map(|root| root.dev()).ok();
        let mut found = Vec::new();
        let mut unread = VecDeque::from([PathBuf::new()]);
        while found.len() < ENTRIES_MAX
            && let Some(parent) = unread.pop_front()
        {
            for entry in fs::read_dir(root.join(&parent)).into_iter().flatten().flatten() {
                let path = parent.join(entry.file_name());
                let Ok(metadata) = entry.metadata() else { continue };
                if metadata.is_dir() && path != Path::new(SYSTEMD_MARK) {
                    unread.extend((Some(metadata.dev()) == device).then(|| path.clone()));
                    found.push((path, Entry::Folder(metadata)));
                } else if let Ok(target) = fs::read_link(entry.path())
                    && entry.path().is_dir()
                {
                    found.push((path, Entry::LinkToFolder(target)));
                }
            }
        }
        Folders(found)
    }

    pub(super) fn create(&self, root: &Path) -> io::Result<()> {
        for (path, entry) in &self.0 {
            match entry {
                Entry::Folder(original) => create_like(original, &root.join(path))?,
                Entry::LinkToFolder(target) => symlink(target, root.join(path))?,
            }
        }
        Ok(())
    }
}

/// A server that runs as [`RunAs::Mapped`](crate::testbed::RunAs::Mapped) has root's ids without root's privileges. So the
/// folder of another user gets root's group, with all rights.
fn create_like(original: &Metadata, path: &Path) -> io::Result<()> {
    fs::create_dir(path)?;
    let (group, rights) = if original.uid() == 0 { (original.gid(), 0) } else { (0, GROUP_RIGHTS) };
    // The namespace of an ordinary user has no other ids, so the folder stays that user's. Source: user_namespaces(7).
    let rights = chown(path, Some(original.uid()), Some(group)).map_or(0, |()| rights);
    fs::set_permissions(path, Permissions::from_mode(original.mode() | rights))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_has_folders_and_their_links_but_no_files() {
        let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [machine, copy] = folders.each_ref().map(tempfile::TempDir::path);
        for folder in ["lock", "db/main", SYSTEMD_MARK] {
            fs::create_dir_all(machine.join(folder)).unwrap();
        }
        fs::set_permissions(machine.join("lock"), Permissions::from_mode(0o1777)).unwrap();
        let has_other_owner = chown(machine.join("db"), Some(4321), Some(4321)).is_ok();
        fs::write(machine.join("db/server.pid"), "7").unwrap();
        symlink("db", machine.join("old")).unwrap();
        symlink("db/server.pid", machine.join("pid")).unwrap();

        Folders::read(machine).create(copy).unwrap();
        assert!(copy.join("old/main").is_dir());
        for absent in ["db/server.pid", "pid", SYSTEMD_MARK] {
            assert!(copy.join(absent).symlink_metadata().is_err(), "{absent}");
        }
        assert_eq!(copy.join("lock").metadata().unwrap().mode() & 0o7777, 0o1777);
        if has_other_owner {
            let db = copy.join("db").metadata().unwrap();
            assert_eq!((db.uid(), db.gid(), db.mode() & GROUP_RIGHTS), (4321, 0, GROUP_RIGHTS));
        }
    }
}
