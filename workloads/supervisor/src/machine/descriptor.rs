//! The supervisor's copy of a descriptor of a process. Both share the offset and the flags, so the supervisor needs no table
//! that follows `dup`, `fork` and `close`.

use super::sys;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::libc;
use nix::sys::stat::{FileStat, fstat, makedev};
use socket2::{SockAddr, SockRef};
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::path::PathBuf;

pub struct Descriptor {
    pub file: File,
    pub stat: FileStat,
}

impl Descriptor {
    pub fn new(file: File) -> io::Result<Descriptor> {
        Ok(Descriptor { stat: fstat(&file)?, file })
    }

    /// Whether it has a type such as `S_IFREG`.
    pub fn is(&self, kind: u32) -> bool {
        self.stat.st_mode & libc::S_IFMT == kind
    }

    /// `/dev/random` or `/dev/urandom`. Source: random(4).
    pub fn is_random(&self) -> bool {
        self.is(libc::S_IFCHR) && [makedev(1, 8), makedev(1, 9)].contains(&self.stat.st_rdev)
    }

    pub fn flags(&self) -> io::Result<OFlag> {
        Ok(OFlag::from_bits_retain(fcntl(&self.file, FcntlArg::F_GETFL)?))
    }

    pub fn blocks(&self) -> io::Result<bool> {
        Ok(!self.flags()?.contains(OFlag::O_NONBLOCK))
    }

    pub fn socket(&self) -> SockRef<'_> {
        SockRef::from(&self.file)
    }

    /// A path that opens the same file, even after it was renamed or removed.
    pub fn link(&self) -> PathBuf {
        format!("/proc/self/fd/{}", self.file.as_raw_fd()).into()
    }

    pub fn path(&self) -> io::Result<PathBuf> {
        fs::read_link(self.link())
    }

    pub fn is_ready(&self, events: i16) -> io::Result<bool> {
        sys::poll(&mut [poll_entry(&self.file, events)])
    }

    /// Writes as much as fits without waiting.
    pub fn write_some(&self, bytes: &[u8]) -> io::Result<usize> {
        let flags = self.flags()?;
        fcntl(&self.file, FcntlArg::F_SETFL(flags | OFlag::O_NONBLOCK))?;
        let written = (&self.file).write(bytes);
        fcntl(&self.file, FcntlArg::F_SETFL(flags))?;
        written.or_else(|error| if error.kind() == io::ErrorKind::WouldBlock { Ok(0) } else { Err(error) })
    }
}

pub fn poll_entry(file: &File, events: i16) -> libc::pollfd {
    libc::pollfd { fd: file.as_raw_fd(), events, revents: 0 }
}

/// The address of a Unix socket that exists only in this network namespace.
pub fn abstract_address(name: &str) -> io::Result<SockAddr> {
    SockAddr::unix(format!("\0{name}"))
}
