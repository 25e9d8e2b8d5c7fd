//! The memory of a stopped thread, and what `/proc` says about it.

use super::sys::{self, Pid, fail};
use super::time::SECOND;
use nix::libc;
use std::ffi::OsString;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Longer times, of about 146 years, count as this one, so that sums do not overflow.
const TIME_MAX: i64 = 1 << 62;

/// Nanoseconds in a unit of the second field of a time.
#[derive(Clone, Copy)]
pub(crate) enum Unit {
    Timespec = 1,
    Timeval = 1000,
}

/// The bytes of a file that a process has mapped.
pub(crate) struct Mapping {
    pub path: PathBuf,
    pub bytes: Range<u64>,
}

/// Resolves all links of a path but for its last part.
pub(crate) fn with_real_folder(path: PathBuf) -> PathBuf {
    let resolved = path.parent().and_then(|parent| Some(parent.canonicalize().ok()?.join(path.file_name()?)));
    resolved.unwrap_or(path)
}

#[derive(Clone, Copy)]
pub(crate) struct Tracee(pub Pid);

impl Tracee {
    pub(crate) fn read_into(self, address: u64, bytes: &mut [u8]) -> io::Result<()> {
        if sys::read_memory(self.0, address, bytes)? == bytes.len() { Ok(()) } else { fail(libc::EFAULT) }
    }

    pub(crate) fn read<const N: usize>(self, address: u64) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.read_into(address, &mut bytes).map(|()| bytes)
    }

    pub(crate) fn read_words<const N: usize>(self, address: u64) -> io::Result<[u64; N]> {
        let mut words = [[0; 8]; N];
        self.read_into(address, words.as_flattened_mut()).map(|()| words.map(u64::from_ne_bytes))
    }

    /// Does nothing for a null pointer, with which a caller declines a result.
    pub(crate) fn write(self, address: u64, bytes: &[u8]) -> io::Result<()> {
        if address == 0 || sys::write_memory(self.0, address, bytes)? == bytes.len() {
            Ok(())
        } else {
            fail(libc::EFAULT)
        }
    }

    pub(crate) fn write_words<const N: usize>(self, address: u64, words: [u64; N]) -> io::Result<()> {
        self.write(address, words.map(u64::to_ne_bytes).as_flattened())
    }

    /// In ns; `None` for a null pointer.
    pub(crate) fn read_time(self, address: u64, unit: Unit) -> io::Result<Option<i64>> {
        if address == 0 {
            return Ok(None);
        }
        match self.read_words(address)?.map(|word| i128::from(word.cast_signed())) {
            [seconds, rest] if seconds >= 0 && (0..SECOND.into()).contains(&(rest * unit as i128)) => {
                Ok(Some((seconds * i128::from(SECOND) + rest * unit as i128).min(TIME_MAX.into()) as i64))
            }
            _ => fail(libc::EINVAL),
        }
    }

    pub(crate) fn write_time(self, address: u64, ns: i64, unit: Unit) -> io::Result<()> {
        let ns = ns.max(0);
        self.write_words(address, [ns / SECOND, ns % SECOND / unit as i64].map(i64::cast_unsigned))
    }

    pub(crate) fn read_path(self, address: u64) -> io::Result<PathBuf> {
        // Most paths are short. A read ends early at an unmapped page.
        for room in [256, libc::PATH_MAX as usize] {
            let mut bytes = vec![0; room];
            sys::read_memory(self.0, address, &mut bytes)?;
            if let Some(end) = bytes.iter().position(|byte| *byte == 0) {
                bytes.truncate(end);
                return Ok(OsString::from_vec(bytes).into());
            }
        }
        fail(libc::ENAMETOOLONG)
    }

    /// A link to the file of a descriptor, or to the working folder for `AT_FDCWD`.
    pub(crate) fn descriptor_link(self, descriptor: i32) -> PathBuf {
        match descriptor {
            libc::AT_FDCWD => format!("/proc/{}/cwd", self.0).into(),
            _ => format!("/proc/{}/fd/{descriptor}", self.0).into(),
        }
    }

    /// A path with which another process reaches what the thread names. A null or empty path names `folder` itself.
    pub(crate) fn locate(self, folder: i32, address: u64) -> io::Result<PathBuf> {
        let path = if address == 0 { PathBuf::new() } else { self.read_path(address)? };
        let link = self.descriptor_link(folder);
        Ok(if path == Path::new("") { link } else { link.join(path) })
    }

    pub(crate) fn resolve(self, folder: i32, address: u64) -> io::Result<PathBuf> {
        self.locate(folder, address).map(with_real_folder)
    }

    /// A path with which another process reaches the file that has this name in the thread's own file system.
    pub(crate) fn below_root(self, name: &Path) -> PathBuf {
        match name.strip_prefix("/") {
            Ok(rest) if !rest.starts_with("proc") => Path::new(&format!("/proc/{}/root", self.0)).join(rest),
            Ok(_) | Err(_) => name.to_owned(),
        }
    }

    /// Like [`Tracee::resolve`], but gives the name that the thread's descriptors have in `/proc`, also if it is in a container.
    pub(crate) fn file_name(self, folder: i32, address: u64) -> io::Result<PathBuf> {
        let path = self.locate(folder, address)?;
        let through_folder = || {
            let mut options = fs::File::options();
            let folder =
                options.read(true).custom_flags(libc::O_PATH).open(self.below_root(path.parent()?)).ok()?;
            Some(fs::read_link(format!("/proc/self/fd/{}", folder.as_raw_fd())).ok()?.join(path.file_name()?))
        };
        Ok(through_folder().unwrap_or(path))
    }

    /// The shared mappings within these addresses. Source: proc(5), `/proc/PID/maps`.
    pub(crate) fn shared_mappings(self, addresses: Range<u64>) -> Vec<Mapping> {
        let parse = |line: &str| {
            let mut fields = line.splitn(6, ' ');
            let (start, end) = fields.next()?.split_once('-')?;
            fields.next().filter(|permissions| permissions.ends_with('s'))?;
            let [start, end, offset] =
                [start, end, fields.next()?].map(|hex| u64::from_str_radix(hex, 16).unwrap_or(0));
            let [first, last] =
                [addresses.start, addresses.end].map(|address| address.clamp(start, end) - start + offset);
            (first < last).then_some(Mapping { path: fields.nth(2)?.trim_start().into(), bytes: first..last })
        };
        self.proc_file("maps").lines().filter_map(parse).collect()
    }

    /// The set of those for the thread and for its process.
    pub(crate) fn pending_signals(self) -> u64 {
        let [own, shared] = self.status(["SigPnd", "ShdPnd"], 16);
        own | shared
    }

    /// Empty if the thread has ended.
    pub(crate) fn proc_file(self, name: &str) -> String {
        String::from_utf8_lossy(&fs::read(format!("/proc/{0}/task/{0}/{name}", self.0)).unwrap_or_default())
            .into_owned()
    }

    pub(crate) fn name(self) -> String {
        self.proc_file("comm").trim().escape_debug().to_string()
    }

    /// Numbers of `/proc/TID/status`.
    pub(crate) fn status<const N: usize>(self, names: [&str; N], radix: u32) -> [u64; N] {
        let text = self.proc_file("status");
        names.map(|name| {
            let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
            value.and_then(|value| u64::from_str_radix(value.trim(), radix).ok()).unwrap_or(0)
        })
    }
}
