//! Whether processes are clients of another server. Sources: proc(5), unix(7) and pidfd_getfd(2).

use crate::linux::proc;
use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::{SockType, UnixAddr, getpeername, getsockname, getsockopt, sockopt};
use procfs_core::net::{TcpNetEntry, TcpState};
use std::collections::BTreeSet;
use std::fs;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};

/// Whether one of these processes is connected, at this moment, to a server which is not among them.
pub fn has_outside_peer(pids: &[u32]) -> bool {
    let sockets: Vec<Socket> = pids.iter().flat_map(|pid| Socket::all_of(*pid)).collect();
    if sockets.is_empty() {
        return false;
    }
    let mut tcp = proc::tcp_sockets(pids[0]).unwrap_or_default();
    tcp.retain(|entry| sockets.iter().any(|socket| socket.inode == entry.inode));
    // A connection for a single request is often closed before the tables have been read.
    let was_brief = |socket: &Socket| {
        tcp.iter().all(|entry| entry.inode != socket.inode)
            && Socket::at(socket.pid, socket.descriptor).as_ref() != Some(socket)
    };
    has_tcp_peer(&tcp) || has_unix_peer(&sockets) || sockets.iter().any(was_brief)
}

fn has_tcp_peer(own: &[TcpNetEntry]) -> bool {
    let listening = own.iter().filter(|socket| socket.state == TcpState::Listen);
    let listening: BTreeSet<u16> = listening.map(|socket| socket.local_address.port()).collect();
    own.iter().any(|socket| {
        socket.state == TcpState::Established
            && !listening.contains(&socket.local_address.port())
            && own.iter().all(|other| other.local_address.port() != socket.remote_address.port())
    })
}

/// Only the peer of a client has a name. Datagrams do not count, since they usually go to the system's log.
fn has_unix_peer(own: &[Socket]) -> bool {
    let mut streams: Vec<OwnedFd> = own.iter().filter_map(|socket| socket.copy().ok()).collect();
    streams.retain(|socket| getsockopt(socket, sockopt::SockType) == Ok(SockType::Stream));
    let names: Vec<UnixAddr> =
        streams.iter().filter_map(|socket| getsockname(socket.as_raw_fd()).ok()).collect();
    let mut peers = streams.iter().filter_map(|socket| getpeername::<UnixAddr>(socket.as_raw_fd()).ok());
    peers.any(|peer| !peer.is_unnamed() && !names.contains(&peer))
}

#[derive(PartialEq)]
struct Socket {
    pid: u32,
    descriptor: RawFd,
    inode: u64,
}

impl Socket {
    fn all_of(pid: u32) -> impl Iterator<Item = Socket> {
        let entries = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
        entries.filter_map(move |entry| Socket::at(pid, entry.file_name().to_str()?.parse().ok()?))
    }

    fn at(pid: u32, descriptor: RawFd) -> Option<Socket> {
        let target = fs::read_link(format!("/proc/{pid}/fd/{descriptor}")).ok()?;
        let inode = target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()?;
        Some(Socket { pid, descriptor, inode })
    }

    /// The table of Unix sockets in `/proc` does not name their peers, so the socket itself must be asked.
    #[expect(unsafe_code, reason = "nix has neither call")]
    fn copy(&self) -> nix::Result<OwnedFd> {
        // SAFETY: neither call takes a pointer, and each returns a new descriptor.
        unsafe {
            let adopt =
                |result| Errno::result(result).map(|new: libc::c_long| OwnedFd::from_raw_fd(new as RawFd));
            let process = adopt(libc::syscall(libc::SYS_pidfd_open, self.pid, 0))?;
            adopt(libc::syscall(libc::SYS_pidfd_getfd, process.as_raw_fd(), self.descriptor, 0))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;
    use std::net::{TcpListener, TcpStream};
    use std::os::unix::net::{UnixListener, UnixStream};
    use std::process::{Command, Stdio};

    /// The answers for a process with the first socket, and for that process together with one that has the second.
    fn alone_and_together(sockets: [OwnedFd; 2]) -> [bool; 2] {
        let mut holders = sockets.map(|socket| {
            let mut command = Command::new("sh");
            command.args(["-c", "echo; exec sleep 600"]).stdin(socket).stdout(Stdio::piped());
            let mut holder = command.stderr(Stdio::null()).spawn().unwrap();
            // By now it has closed the other files of this process.
            holder.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
            holder
        });
        let pids = holders.each_ref().map(std::process::Child::id);
        let found = [has_outside_peer(&pids[..1]), has_outside_peer(&pids)];
        for holder in &mut holders {
            holder.kill().and_then(|()| holder.wait()).unwrap();
        }
        found
    }

    #[test]
    fn only_a_tcp_connection_to_another_process_leads_outside() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = TcpStream::connect(server.local_addr().unwrap()).unwrap();
        assert_eq!(alone_and_together([client.into(), server.into()]), [true, false]);
    }

    #[test]
    fn only_a_unix_connection_to_another_process_leads_outside() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("socket");
        let server = UnixListener::bind(&path).unwrap();
        let client = UnixStream::connect(&path).unwrap();
        assert_eq!(alone_and_together([client.into(), server.into()]), [true, false]);
    }

    #[test]
    fn socket_pair_has_no_server() {
        let (first, second) = UnixStream::pair().unwrap();
        assert_eq!(alone_and_together([first.into(), second.into()]), [false, false]);
    }
}
