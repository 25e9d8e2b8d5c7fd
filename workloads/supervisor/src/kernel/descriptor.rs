//! The supervisor's copy of a descriptor of a process. Both share the offset and the flags, so the supervisor needs no table
//! that follows `dup`, `fork` and `close`.

use super::sys::{self, Inode};
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::libc;
use nix::sys::stat::{FileStat, fstat, makedev};
use socket2::{Domain, SockAddr, SockRef, Socket, Type};
use std::cell::Cell;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::path::PathBuf;

pub(crate) struct Descriptor {
    pub file: File,
    pub stat: FileStat,
    flags: Cell<Option<OFlag>>,
}

impl Descriptor {
    pub(crate) fn new(file: File) -> io::Result<Descriptor> {
        Ok(Descriptor { stat: fstat(&file)?, file, flags: Cell::new(None) })
    }

    /// Whether it has a type such as `S_IFREG`.
    pub(crate) fn is(&self, kind: u32) -> bool {
        self.stat.st_mode & libc::S_IFMT == kind
    }

    /// `/dev/random` or `/dev/urandom`. Source: random(4).
    pub(crate) fn is_random(&self) -> bool {
        self.is(libc::S_IFCHR) && [makedev(1, 8), makedev(1, 9)].contains(&self.stat.st_rdev)
    }

    pub(crate) fn is_netlink(&self) -> bool {
        let domain = || sys::option(&self.file, [libc::SOL_SOCKET, libc::SO_DOMAIN], 1);
        self.is(libc::S_IFSOCK) && domain().is_ok_and(|domain| domain == [libc::AF_NETLINK as u8])
    }

    pub(crate) fn flags(&self) -> io::Result<OFlag> {
        let flags = match self.flags.get() {
            Some(flags) => flags,
            None => OFlag::from_bits_retain(fcntl(&self.file, FcntlArg::F_GETFL)?),
        };
        self.flags.set(Some(flags));
        Ok(flags)
    }

    pub(crate) fn is_readable(&self) -> io::Result<bool> {
        Ok(!self.flags()?.intersects(OFlag::O_WRONLY | OFlag::O_PATH))
    }

    pub(crate) fn is_writable(&self) -> io::Result<bool> {
        Ok(self.flags()?.intersects(OFlag::O_WRONLY | OFlag::O_RDWR))
    }

    pub(crate) fn is_drained(&self) -> io::Result<bool> {
        Ok(sys::unread_bytes(&self.file)? == 0)
    }

    pub(crate) fn blocks(&self) -> io::Result<bool> {
        Ok(!self.flags()?.contains(OFlag::O_NONBLOCK))
    }

    pub(crate) fn socket(&self) -> SockRef<'_> {
        SockRef::from(&self.file)
    }

    /// A path that opens the same file, even after it was renamed or removed.
    pub(crate) fn link(&self) -> PathBuf {
        format!("/proc/self/fd/{}", self.file.as_raw_fd()).into()
    }

    pub(crate) fn path(&self) -> io::Result<PathBuf> {
        fs::read_link(self.link())
    }

    pub(crate) fn is_ready(&self, events: i16) -> io::Result<bool> {
        sys::poll(&mut [poll_entry(&self.file, events)])
    }

    /// Does the work in non-blocking mode. No other thread runs meanwhile.
    pub(crate) fn without_waiting<T>(&self, work: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let flags = self.flags()?;
        fcntl(&self.file, FcntlArg::F_SETFL(flags | OFlag::O_NONBLOCK))?;
        let result = work();
        fcntl(&self.file, FcntlArg::F_SETFL(flags))?;
        result
    }

    /// Writes as much as fits without waiting.
    pub(crate) fn write_some(&self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.without_waiting(|| (&self.file).write(bytes));
        written.or_else(|error| if error.kind() == io::ErrorKind::WouldBlock { Ok(0) } else { Err(error) })
    }
}

pub(crate) fn poll_entry(file: &impl AsRawFd, events: i16) -> libc::pollfd {
    libc::pollfd { fd: file.as_raw_fd(), events, revents: 0 }
}

/// Whether both directions of a socket have ended.
pub(crate) fn has_hung_up(socket: &Socket) -> bool {
    let mut entry = [poll_entry(socket, 0)];
    sys::poll(&mut entry).is_ok() && entry[0].revents & libc::POLLHUP != 0
}

/// The address of a Unix socket that exists only in this network namespace.
pub(crate) fn abstract_address(name: &str) -> SockAddr {
    SockAddr::unix(format!("\0{name}")).expect("the names are short")
}

/// The address under which the supervisor reaches a program's socket without holding it open.
pub(crate) fn address_of(socket: Inode) -> SockAddr {
    abstract_address(&format!("socket {socket}"))
}

/// Whether a socket with the [`address_of`] this inode is open in any process.
pub(crate) fn is_bound(socket: Inode) -> bool {
    // Each type of socket has its own addresses.
    let is_taken = |kind| {
        Socket::new(Domain::UNIX, kind, None).and_then(|probe| probe.bind(&address_of(socket))).is_err()
    };
    is_taken(Type::STREAM) || is_taken(Type::DGRAM)
}
