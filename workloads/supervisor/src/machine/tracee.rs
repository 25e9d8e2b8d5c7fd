//! The memory of a stopped thread, and what `/proc` says about it.

use super::clock::SECOND;
use super::sys::{self, Pid, fail};
use nix::libc;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;
use std::{fs, io};

/// Longer times, of about 146 years, count as this one, so that sums do not overflow.
const TIME_MAX: i64 = 1 << 62;

/// Nanoseconds in a unit of the second field of a time.
#[derive(Clone, Copy)]
pub enum Unit {
    Timespec = 1,
    Timeval = 1000,
}

#[derive(Clone, Copy)]
pub struct Tracee(pub Pid);

impl Tracee {
    pub fn read_into(self, address: u64, bytes: &mut [u8]) -> io::Result<()> {
        if sys::read_memory(self.0, address, bytes)? == bytes.len() { Ok(()) } else { fail(libc::EFAULT) }
    }

    pub fn read<const N: usize>(self, address: u64) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.read_into(address, &mut bytes).map(|()| bytes)
    }

    pub fn read_words<const N: usize>(self, address: u64) -> io::Result<[u64; N]> {
        let mut words = [[0; 8]; N];
        self.read_into(address, words.as_flattened_mut()).map(|()| words.map(u64::from_ne_bytes))
    }

    /// Does nothing for a null pointer, with which a caller declines a result.
    pub fn write(self, address: u64, bytes: &[u8]) -> io::Result<()> {
        if address == 0 || sys::write_memory(self.0, address, bytes)? == bytes.len() {
            Ok(())
        } else {
            fail(libc::EFAULT)
        }
    }

    pub fn write_words<const N: usize>(self, address: u64, words: [u64; N]) -> io::Result<()> {
        self.write(address, words.map(u64::to_ne_bytes).as_flattened())
    }

    /// In ns; `None` for a null pointer.
    pub fn read_time(self, address: u64, unit: Unit) -> io::Result<Option<i64>> {
        if address == 0 {
            return Ok(None);
        }
        match self.read_words(address)?.map(|word| i128::from(word.cast_signed())) {
            [seconds, rest] if seconds >= 0 && rest >= 0 => {
                Ok(Some((seconds * i128::from(SECOND) + rest * unit as i128).min(TIME_MAX.into()) as i64))
            }
            _ => fail(libc::EINVAL),
        }
    }

    pub fn write_time(self, address: u64, ns: i64, unit: Unit) -> io::Result<()> {
        let ns = ns.max(0);
        self.write_words(address, [ns / SECOND, ns % SECOND / unit as i64].map(i64::cast_unsigned))
    }

    pub fn read_path(self, address: u64) -> io::Result<PathBuf> {
        // The read ends early at an unmapped page.
        let mut bytes = vec![0; libc::PATH_MAX as usize];
        sys::read_memory(self.0, address, &mut bytes)?;
        let Some(end) = bytes.iter().position(|byte| *byte == 0) else { return fail(libc::ENAMETOOLONG) };
        bytes.truncate(end);
        Ok(OsString::from_vec(bytes).into())
    }

    /// Empty if the thread has ended.
    pub fn proc_file(self, name: &str) -> String {
        String::from_utf8_lossy(&fs::read(format!("/proc/{0}/task/{0}/{name}", self.0)).unwrap_or_default())
            .into_owned()
    }

    pub fn name(self) -> String {
        self.proc_file("comm").trim().escape_debug().to_string()
    }

    /// Numbers of `/proc/TID/status`.
    pub fn status<const N: usize>(self, names: [&str; N], radix: u32) -> [u64; N] {
        let text = self.proc_file("status");
        names.map(|name| {
            let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
            value.and_then(|value| u64::from_str_radix(value.trim(), radix).ok()).unwrap_or(0)
        })
    }
}
