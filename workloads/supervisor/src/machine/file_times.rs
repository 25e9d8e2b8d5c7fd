//! The virtual times of files. The kernel stamps files with the real time, which no call can change for all four stamps.

use crate::kernel::sys::Inode;
use crate::kernel::time::SECOND;
use nix::sys::stat::FileStat;
use std::collections::{BTreeMap, BTreeSet};
use std::time::SystemTime;

/// A device and an inode.
pub(crate) type FileId = (u64, Inode);

/// In ns since the start.
#[derive(Clone, Copy, Default)]
pub(crate) struct Stamps {
    pub born: i64,
    pub changed: i64,
}

pub(crate) struct FileTimes {
    /// The real time of the start, in ns since 1970.
    start: i64,
    stamps: BTreeMap<FileId, Stamps>,
    /// The times that programs have given to files, in seconds and ns. The virtual clock may show the same times as the real one.
    chosen: BTreeSet<(i64, i64)>,
}

fn real_time() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() as i64
}

impl FileTimes {
    pub(crate) fn new() -> FileTimes {
        FileTimes { start: real_time(), stamps: BTreeMap::new(), chosen: BTreeSet::new() }
    }

    pub(crate) fn note_birth(&mut self, file: &FileStat, now: i64) {
        self.stamps.insert((file.st_dev, file.st_ino), Stamps { born: now, changed: now });
    }

    pub(crate) fn note_change(&mut self, file: &FileStat, now: i64) {
        self.stamps.entry((file.st_dev, file.st_ino)).or_default().changed = now;
    }

    /// Takes a file before and after a call that sets its times. If the program names no time, the kernel takes that of the change.
    pub(crate) fn note_choice(&mut self, before: &FileStat, after: &FileStat) {
        let times =
            |file: &FileStat| [(file.st_atime, file.st_atime_nsec), (file.st_mtime, file.st_mtime_nsec)];
        for (old, new) in times(before).into_iter().zip(times(after)) {
            if new != old && new != (after.st_ctime, after.st_ctime_nsec) {
                self.chosen.insert(new);
            }
        }
    }

    /// Files that no trapped call has made, such as pipes, date from the start.
    pub(crate) fn of(&self, file: FileId) -> Stamps {
        self.stamps.get(&file).copied().unwrap_or_default()
    }

    /// Whether the kernel has made a stamp during the run. Other stamps are older, or a program has chosen them.
    pub(crate) fn is_real(&self, seconds: i64, ns: i64) -> bool {
        (self.start..=real_time()).contains(&seconds.saturating_mul(SECOND).saturating_add(ns))
            && !self.chosen.contains(&(seconds, ns))
    }
}
