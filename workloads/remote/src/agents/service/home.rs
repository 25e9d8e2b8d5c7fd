//! The folders of a node. Programs get one of their own if the server could not run them beside its data.

use super::account::Account;
use super::folder::{self, Folder};
use cluster::ClusterError;
use cluster::linux::tool::run;
use nix::mount::{MsFlags, mount};
use nix::sys::statvfs::{FsFlags, statvfs};
use nix::unistd::geteuid;
use parking_lot::Mutex;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown, symlink};
use std::path::{Component, Path, PathBuf};
use std::process::Command;
use std::{env, io};

#[derive(Debug)]
pub(super) struct Home {
    /// Holds the logs, the disk and [`Home::of_server`].
    pub(super) data: PathBuf,
    /// Holds the programs and [`Home::files`].
    pub(super) programs: PathBuf,
    pub(super) account: Option<Account>,
    /// In the order of their removal.
    folders: Mutex<Vec<Folder>>,
}

impl Home {
    pub(super) fn create(account: Option<Account>) -> Result<Home, ClusterError> {
        let reaches = |parent: &Path| account.as_ref().is_none_or(|account| account.reaches(parent));
        let runs_programs = |parent: &PathBuf| {
            reaches(parent) && statvfs(parent).is_ok_and(|found| !found.flags().contains(FsFlags::ST_NOEXEC))
        };
        let none = |kind| ClusterError::Spec(format!("found no {kind}; set TMPDIR in the host's login"));
        let for_data = match env::var_os("TMPDIR").filter(|named| !named.is_empty()) {
            Some(named) => fs::canonicalize(&named)
                .and_then(|parent| Folder::create(&parent))
                .map_err(ClusterError::io(format!("creating a folder in TMPDIR, {}", named.display())))?,
            None => first_of(folder::parents()).ok_or_else(|| none("writable folder"))?,
        };
        let mut data = for_data.path().to_owned();
        let parent = data.with_file_name("");
        let mut folders = vec![for_data];
        if !runs_programs(&parent) {
            let other = first_of(folder::parents().filter(runs_programs));
            folders.insert(
                0,
                other.ok_or_else(|| {
                    none("writable folder without `noexec` that the server's user can enter")
                })?,
            );
        }
        let programs = folders[0].path().to_owned();
        if !reaches(&parent) {
            let entrance = programs.join("data.disk");
            let bind = |()| Ok(mount(Some(&data), &entrance, None::<&str>, MsFlags::MS_BIND, None::<&str>)?);
            let doing = format!("letting the server's user into {} (TMPDIR names another)", parent.display());
            fs::create_dir(&entrance).and_then(bind).map_err(ClusterError::io(doing))?;
            data = entrance;
        }
        let home = Home { data, programs, account, folders: Mutex::new(folders) };
        home.furnish().map_err(ClusterError::io(format!("preparing {}", home.data.display())))?;
        Ok(home)
    }

    fn furnish(&self) -> io::Result<()> {
        for folder in [&self.data, &self.programs] {
            match &self.account {
                Some(account) if !account.uid.is_root() => {
                    chown(folder, None, Some(account.tag.unwrap_or(account.gid).as_raw()))?;
                    set_mode(folder, 0o750)?;
                }
                // Root's scripts may change to any user.
                _ if geteuid().is_root() => set_mode(folder, 0o711)?,
                _ => {}
            }
        }
        self.make_folder(&self.files(), 0o711)?;
        self.make_folder(&self.of_server(), 0o711)?;
        self.make_folder(&self.temporary(), 0o1777)
    }

    /// The working directory of scripts.
    pub(super) fn files(&self) -> PathBuf {
        self.programs.join("files")
    }

    /// The server's `HOME`, which also holds its data unless that is on a disk.
    pub(super) fn of_server(&self) -> PathBuf {
        self.data.join("home")
    }

    /// A file for a standard stream of a script.
    pub(super) fn spool(&self, stream: &str) -> PathBuf {
        self.data.join(stream)
    }

    /// The server's `TMPDIR`.
    pub(super) fn temporary(&self) -> PathBuf {
        self.programs.join("tmp")
    }

    /// Creates a folder of the server's user, unless it exists. The login's umask does not apply.
    pub(super) fn make_folder(&self, path: &Path, mode: u32) -> io::Result<()> {
        if path.exists() { Ok(()) } else { fs::create_dir(path).and_then(|()| self.hand_over(path, mode)) }
    }

    pub(super) fn hand_over(&self, path: &Path, mode: u32) -> io::Result<()> {
        set_mode(path, mode)?;
        self.account.as_ref().map_or(Ok(()), |account| account.give(path))
    }

    /// Writes a file of the server's user below [`Home::files`].
    pub(super) fn store(&self, path: &Path, mode: u32, content: &[u8]) -> io::Result<()> {
        let mut target = self.files();
        for part in path.components() {
            if !matches!(part, Component::Normal(_)) {
                return Err(io::Error::other("it is outside the agent's folder"));
            }
            self.make_folder(&target, 0o755)?;
            target.push(part);
        }
        fs::write(&target, content)?;
        self.hand_over(&target, mode & 0o777)
    }

    /// Returns a path, `name` below [`Home::programs`], at which the server's user can run a program.
    pub(super) async fn offer(&self, program: &Path, name: &Path) -> Result<PathBuf, ClusterError> {
        let path = self.programs.join(name);
        let offering = || ClusterError::io(format!("creating {}", path.display()));
        self.make_folder(&path.with_file_name(""), 0o755).map_err(offering())?;
        let is_public = fs::metadata(program).is_ok_and(|found| found.permissions().mode() & 0o001 != 0);
        if is_public && fs::hard_link(program, &path).is_ok() {
            return Ok(path);
        }
        if self.account.as_ref().is_none_or(|account| account.reaches(program)) {
            symlink(program, &path).map_err(offering())?;
        } else {
            // A file that this process had open for writing would be busy in a child that was forked meanwhile.
            run(Command::new("cp").arg(program).arg(&path), "").await?;
            set_mode(&path, 0o755).map_err(offering())?;
        }
        Ok(path)
    }

    pub(super) fn remove(&self) -> Result<(), ClusterError> {
        self.folders.lock().iter_mut().try_for_each(|folder| {
            folder.remove().map_err(ClusterError::io(format!("removing {}", folder.path().display())))
        })
    }
}

fn first_of(mut parents: impl Iterator<Item = PathBuf>) -> Option<Folder> {
    parents.find_map(|parent| Folder::create(&parent).ok())
}

fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(mode))
}
