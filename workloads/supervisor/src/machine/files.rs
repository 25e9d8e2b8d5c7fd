//! System calls that change files. They keep the undo log of the file's disk, and set virtual times of modification.

use super::clock::{MICROSECOND, MILLISECOND};
use super::descriptor::Descriptor;
use super::disk::{Change, Disk};
use super::state::{Call, Machine, On, Step};
use super::streams::{buffers, length};
use super::sys::{fail, fatal};
use crate::EPOCH;
use nix::fcntl::OFlag;
use nix::libc;
use rand::RngExt;
use std::fs::{self, File};
use std::io::{self, Seek};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

const SYNC_TIME: Range<i64> = 200 * MICROSECOND..2 * MILLISECOND;
const LOGGING: &str = "saving the synced content of a file";

/// The path in the argument `index`, with links resolved but for its last part. With `is_at`, the argument before is its folder.
fn resolve(call: &Call, index: usize, is_at: bool) -> io::Result<PathBuf> {
    let folder = match is_at.then(|| call.int(index - 1)) {
        None | Some(libc::AT_FDCWD) => format!("/proc/{}/cwd", call.tid),
        Some(descriptor) => format!("/proc/{}/fd/{descriptor}", call.tid),
    };
    let path = Path::new(&folder).join(call.memory().read_path(call.args[index])?);
    let resolved = path.parent().and_then(|parent| Some(parent.canonicalize().ok()?.join(path.file_name()?)));
    Ok(resolved.unwrap_or(path))
}

impl Machine {
    fn disk_at(&mut self, path: &Path) -> Option<&mut Disk> {
        self.disks.values_mut().find(|disk| path.starts_with(&disk.root))
    }

    fn disk_of(&mut self, file: &Descriptor) -> Option<&mut Disk> {
        if self.disks.is_empty() { None } else { self.disk_at(&file.path().ok()?) }
    }

    pub fn stamp_modified(&mut self) {
        if let Some(file) = self.modified.take() {
            // Files of other users, and those of /proc, keep their times.
            let _ = file.set_modified(UNIX_EPOCH + EPOCH + Duration::from_nanos(self.clock.now() as u64));
        }
    }

    /// Executes a call, and journals its changes of names if it succeeds.
    fn journal(
        &mut self,
        call: &Call,
        path: &Path,
        changes: impl IntoIterator<Item = Change>,
    ) -> io::Result<u64> {
        let result = self.execute(call)?;
        if let Some(disk) = self.disk_at(path) {
            disk.journal.extend(changes);
        }
        Ok(result)
    }

    pub fn open(&mut self, call: &mut Call) -> io::Result<Step> {
        let is_at = call.number == libc::SYS_openat;
        let index = usize::from(is_at);
        let flags =
            if call.number == libc::SYS_creat { libc::O_CREAT | libc::O_TRUNC } else { call.int(index + 1) };
        if flags & (libc::O_CREAT | libc::O_TRUNC) == 0 {
            return self.open_existing(call, &call.memory().read_path(call.args[index])?, flags);
        }
        let path = resolve(call, index, is_at)?;
        let is_new = fs::symlink_metadata(&path).is_err();
        if !is_new && (flags & libc::O_TRUNC == 0 || !path.is_file()) {
            return Ok(Step::Pass);
        }
        let path = path.canonicalize().unwrap_or(path);
        if let Some(disk) = self.disk_at(&path) {
            disk.admit(false)?;
            if !is_new {
                disk.save(&path, 0..u64::MAX).map_err(fatal(LOGGING))?;
            }
        }
        let descriptor = self.journal(call, &path, is_new.then(|| Change::Created(path.clone())))?;
        let file = self.descriptor(call.pid, descriptor)?;
        if let Some(disk) = self.disk_at(&path).filter(|_| is_new) {
            // The inode may have belonged to a removed file.
            disk.mapped.remove(&file.stat.st_ino);
        }
        self.modified = Some(file.file);
        self.stamp_modified();
        Ok(Step::Pass)
    }

    pub fn write_file(&mut self, call: &Call, file: Descriptor) -> io::Result<Step> {
        if let Some(disk) = self.disk_of(&file) {
            let flags = file.flags()?;
            let start = match call.number {
                _ if flags.contains(OFlag::O_APPEND) => file.stat.st_size as u64,
                libc::SYS_pwrite64 | libc::SYS_pwritev => call.args[3],
                _ => (&file.file).stream_position()?,
            };
            let end = start.saturating_add(length(&buffers(call)?));
            disk.admit(end > file.stat.st_size as u64)?;
            if flags.contains(OFlag::O_DSYNC) {
                disk.flush(file.stat.st_ino);
                disk.commit();
            } else {
                disk.save(&file.link(), start..end).map_err(fatal(LOGGING))?;
            }
        }
        self.modified = Some(file.file);
        Ok(Step::Pass)
    }

    pub fn resize(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = match call.number {
            libc::SYS_truncate => match resolve(call, 0, false)? {
                path if path.is_file() => Descriptor::new(File::open(path)?)?,
                _ => return Ok(Step::Pass),
            },
            _ => self.descriptor(call.pid, call.args[0])?,
        };
        if let Some(disk) = self.disk_of(&file).filter(|_| file.is(libc::S_IFREG)) {
            let changed = match (call.number, call.int(1) & !libc::FALLOC_FL_KEEP_SIZE) {
                (libc::SYS_fallocate, 0) => 0..0,
                (libc::SYS_fallocate, libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_ZERO_RANGE) => {
                    call.args[2]..call.args[2].saturating_add(call.args[3])
                }
                (libc::SYS_fallocate, _) => call.args[2]..u64::MAX,
                _ => call.args[1]..u64::MAX,
            };
            disk.admit(changed.is_empty())?;
            disk.save(&file.link(), changed).map_err(fatal(LOGGING))?;
        }
        self.modified = Some(file.file);
        Ok(Step::Pass)
    }

    /// A sync covers the writes before its start, and then takes a while. The real disk is not synced.
    pub fn sync(&mut self, call: &mut Call) -> io::Result<Step> {
        if call.progress == 0 {
            if matches!(call.number, libc::SYS_fsync | libc::SYS_fdatasync) {
                let file = self.descriptor(call.pid, call.args[0])?;
                if !file.is(libc::S_IFREG) && !file.is(libc::S_IFDIR) {
                    return fail(libc::EINVAL);
                }
                if let Some(disk) = self.disk_of(&file) {
                    disk.admit(false)?;
                    disk.flush(file.stat.st_ino);
                    disk.commit();
                }
            } else if let Some(disk) = self.disks.get_mut(&call.host) {
                disk.admit(false)?;
                disk.sync_all();
            }
            call.progress = self.clock.now() + self.schedule.random_range(SYNC_TIME);
        }
        if call.progress <= self.clock.now() {
            Ok(Step::Return(0))
        } else {
            Step::wait(call.progress, On::Time)
        }
    }

    pub fn map(&mut self, call: &mut Call) -> io::Result<Step> {
        if call.int(2) & libc::PROT_WRITE != 0 && call.int(3) & libc::MAP_ANONYMOUS == 0 {
            let file = self.descriptor(call.pid, call.args[4])?;
            if let Some(disk) = self.disk_of(&file) {
                disk.flush(file.stat.st_ino);
                disk.mapped.insert(file.stat.st_ino, file.path()?);
            }
        }
        Ok(Step::Pass)
    }

    pub fn create(&mut self, call: &mut Call) -> io::Result<Step> {
        let path = match call.number {
            libc::SYS_mkdir => resolve(call, 0, false),
            libc::SYS_mkdirat => resolve(call, 1, true),
            libc::SYS_symlinkat => resolve(call, 2, true),
            libc::SYS_linkat => resolve(call, 3, true),
            _ => resolve(call, 1, false),
        }?;
        if let Some(disk) = self.disk_at(&path).filter(|_| !path.exists()) {
            disk.admit(true)?;
            self.journal(call, &path, [Change::Created(path.clone())])?;
        }
        Ok(Step::Pass)
    }

    pub fn remove(&mut self, call: &mut Call) -> io::Result<Step> {
        let is_at = call.number == libc::SYS_unlinkat;
        let path = resolve(call, is_at.into(), is_at)?;
        if let Some(disk) = self.disk_at(&path) {
            disk.admit(false)?;
            let removal = disk.keep(&path).map_err(fatal(LOGGING))?;
            self.journal(call, &path, removal)?;
        }
        Ok(Step::Pass)
    }

    pub fn rename(&mut self, call: &mut Call) -> io::Result<Step> {
        let is_at = call.number != libc::SYS_rename;
        let from = resolve(call, is_at.into(), is_at)?;
        let to = resolve(call, if is_at { 3 } else { 1 }, is_at)?;
        let Ok(moved) = fs::symlink_metadata(&from) else { return Ok(Step::Pass) };
        if self.disks.values().any(|disk| from.starts_with(&disk.root) != to.starts_with(&disk.root)) {
            return fail(libc::EXDEV);
        }
        let Some(disk) = self.disk_at(&to) else { return Ok(Step::Pass) };
        disk.admit(false)?;
        if call.number == libc::SYS_renameat2 && call.args[4] as u32 & libc::RENAME_EXCHANGE != 0 {
            // The journal has no entry for an exchange, which is durable at once.
            disk.commit();
            return Ok(Step::Pass);
        }
        let replaced = disk.keep(&to).map_err(fatal(LOGGING))?;
        if replaced.is_some() {
            disk.flush(moved.ino());
        }
        self.journal(call, &to.clone(), replaced.into_iter().chain([Change::Renamed { from, to }]))?;
        Ok(Step::Pass)
    }
}
