//! `stat` and its relatives. They show virtual times, and not the links that keep removed files for a power loss.

use super::state::{Call, Machine, Step};
use nix::libc;
use nix::sys::stat::{FileStat, lstat, makedev, stat};
use std::io;
use std::mem::offset_of;

/// The offsets of fields in the result of a call.
struct Layout {
    bytes: usize,
    links: usize,
    inode: usize,
    /// Those that get the time of birth, and those that get the time of the last change.
    births: &'static [usize],
    changes: [usize; 2],
}

const STAT: Layout = Layout {
    bytes: size_of::<libc::stat>(),
    links: offset_of!(libc::stat, st_nlink),
    inode: offset_of!(libc::stat, st_ino),
    births: &[offset_of!(libc::stat, st_atime)],
    changes: [offset_of!(libc::stat, st_mtime), offset_of!(libc::stat, st_ctime)],
};
/// Source: statx(2). musl lacks the struct.
const STATX: Layout = Layout { bytes: 144, links: 16, inode: 32, births: &[64, 80], changes: [96, 112] };
const STATX_DEVICE: usize = 136;

fn word(bytes: &[u8], offset: usize) -> u64 {
    u64::from_ne_bytes(*bytes[offset..].first_chunk().expect("the field is in the struct"))
}

impl Machine {
    /// The file that a call names by a descriptor, a path, or both.
    fn look_up(call: &Call, folder: i32, path: u64, flags: i32) -> io::Result<FileStat> {
        let path = call.memory().locate(folder, path)?;
        let follows = flags & libc::AT_SYMLINK_NOFOLLOW == 0 || flags & libc::AT_EMPTY_PATH != 0;
        Ok(if follows { stat(&path) } else { lstat(&path) }?)
    }

    pub(crate) fn stat(&mut self, call: &mut Call) -> io::Result<Step> {
        let [first, second, third, _, fifth, _] = call.args;
        let (found, result) = match call.number {
            libc::SYS_stat => (Machine::look_up(call, libc::AT_FDCWD, first, 0), second),
            libc::SYS_lstat => {
                (Machine::look_up(call, libc::AT_FDCWD, first, libc::AT_SYMLINK_NOFOLLOW), second)
            }
            libc::SYS_fstat => (Machine::look_up(call, call.int(0), 0, 0), second),
            libc::SYS_newfstatat => (Machine::look_up(call, call.int(0), second, call.int(3)), third),
            _ => (Machine::look_up(call, call.int(0), second, call.int(2)), fifth),
        };
        // Most files are older than the run, and need no second stop.
        if let Some(file) =
            found.ok().filter(|file| self.file_times.is_real(file.st_ctime, file.st_ctime_nsec))
        {
            // The harness proves by these times that a server writes to its disk. For servers, the look would cost too much.
            if call.pid == self.root {
                for disk in self.disks.values_mut() {
                    if disk.has_changed_in_memory(file.st_ino)? {
                        self.file_times.note_change(&file, self.clock.now());
                    }
                }
            }
            self.execute(call)?;
            self.correct(call, result)?;
        }
        Ok(Step::Pass)
    }

    fn correct(&self, call: &Call, address: u64) -> io::Result<()> {
        let layout = if call.number == libc::SYS_statx { STATX } else { STAT };
        let mut bytes = vec![0; layout.bytes];
        call.memory().read_into(address, &mut bytes)?;
        let device = if call.number == libc::SYS_statx {
            let both = word(&bytes, STATX_DEVICE);
            makedev(both & u64::from(u32::MAX), both >> u32::BITS)
        } else {
            word(&bytes, offset_of!(libc::stat, st_dev))
        };
        let inode = word(&bytes, layout.inode);
        let stamps = self.file_times.of((device, inode));
        let births = layout.births.iter().map(|offset| (*offset, stamps.born));
        for (offset, time) in births.chain(layout.changes.map(|offset| (offset, stamps.changed))) {
            if self.file_times.is_real(word(&bytes, offset) as i64, word(&bytes, offset + 8) as i64) {
                bytes[offset..][..16]
                    .copy_from_slice(self.clock.date(time).map(i64::to_ne_bytes).as_flattened());
            }
        }
        let hidden = self.disks.get(&call.host).map_or(0, |disk| disk.hidden_links(inode));
        let links = (word(&bytes, layout.links) as u32).saturating_sub(hidden as u32);
        bytes[layout.links..][..4].copy_from_slice(&links.to_ne_bytes());
        call.memory().write(address, &bytes)
    }

    /// The kernel keeps a time that the program chooses. Without one, it takes the real time.
    pub(crate) fn touch(&mut self, call: &mut Call) -> io::Result<Step> {
        let find = |call: &Call| match call.number {
            libc::SYS_utime | libc::SYS_utimes => Machine::look_up(call, libc::AT_FDCWD, call.args[0], 0),
            libc::SYS_futimesat => Machine::look_up(call, call.int(0), call.args[1], 0),
            _ => Machine::look_up(call, call.int(0), call.args[1], call.int(3)),
        };
        if let Ok(before) = find(call) {
            self.file_times.note_change(&before, self.clock.now());
            self.execute(call)?;
            if let Ok(after) = find(call) {
                self.file_times.note_choice(&before, &after);
            }
        }
        Ok(Step::Pass)
    }
}
