//! Reads what `/proc` tells of processes. One that has ended, or that this user may not see, gives an empty answer.

use procfs_core::net::{TcpNetEntries, TcpState, UdpNetEntries, UdpState};
use procfs_core::process::Stat;
use procfs_core::{ExplicitSystemInfo, FromRead, FromReadSI};
use std::fmt::Display;
use std::fs;
use std::net::SocketAddr;

/// Tables of sockets depend only on the byte order.
const SYSTEM: ExplicitSystemInfo = ExplicitSystemInfo {
    boot_time_secs: 0,
    ticks_per_second: 0,
    page_size: 0,
    is_little_endian: cfg!(target_endian = "little"),
};

fn numbers_in(folder: &str) -> Vec<u32> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

/// The ids of all processes, in ascending order.
pub fn pids() -> Vec<u32> {
    numbers_in("/proc")
}

pub fn threads(pid: impl Display) -> Vec<u32> {
    numbers_in(&format!("/proc/{pid}/task"))
}

/// A process and its descendants, parents first. `visit` gets each one before its children are listed.
pub fn family(first: u32, mut visit: impl FnMut(u32)) -> Vec<u32> {
    let (mut all, mut at) = (vec![first], 0);
    while let Some(&pid) = all.get(at) {
        visit(pid);
        for thread in threads(pid) {
            let children = text(pid, &format!("task/{thread}/children"));
            all.extend(children.split_whitespace().filter_map(|child| child.parse::<u32>().ok()));
        }
        at += 1;
    }
    all
}

/// The counters and the state of a process. The id of a thread gives that thread's state.
pub fn stat(pid: impl Display) -> Option<Stat> {
    Stat::from_file(format!("/proc/{pid}/stat")).ok()
}

/// The text of a file of a process. A process chooses its name, arguments and environment, so they need not be UTF-8.
pub fn text(pid: impl Display, file: &str) -> String {
    String::from_utf8_lossy(&fs::read(format!("/proc/{pid}/{file}")).unwrap_or_default()).into_owned()
}

/// The value of a variable in the environment with which a process has started.
pub fn variable(pid: impl Display, name: &str) -> Option<String> {
    let environment = text(pid, "environ");
    environment.split('\0').find_map(|entry| entry.strip_prefix(name)?.strip_prefix('=')).map(str::to_owned)
}

/// A field of `/proc/PID/status`. The parser of `procfs_core` refuses the file of virtual time, and names that are not UTF-8.
pub fn status(pid: impl Display, field: &str) -> Option<String> {
    let status = text(pid, "status");
    status.lines().find_map(|line| Some(line.strip_prefix(field)?.strip_prefix(':')?.trim().to_owned()))
}

/// The same for a size, in KiB.
pub fn status_kib(pid: impl Display, field: &str) -> Option<u64> {
    status(pid, field)?.strip_suffix(" kB")?.parse().ok()
}

/// A socket that waits for clients.
#[derive(Clone, Copy, Debug)]
pub struct Listener {
    pub address: SocketAddr,
    pub inode: u64,
}

impl Listener {
    fn new(address: SocketAddr, inode: u64) -> Listener {
        Listener { address: SocketAddr::new(address.ip().to_canonical(), address.port()), inode }
    }
}

/// All TCP sockets in the network of a process; `None` if its tables cannot be read.
pub(crate) fn tcp_sockets(pid: u32) -> Option<Vec<procfs_core::net::TcpNetEntry>> {
    let read = |table| TcpNetEntries::from_file(format!("/proc/{pid}/net/{table}"), &SYSTEM).ok();
    // A kernel may lack IPv6.
    Some(read("tcp")?.0.into_iter().chain(read("tcp6").into_iter().flat_map(|table| table.0)).collect())
}

/// The listening TCP sockets in the network of a process; `None` if its tables cannot be read.
pub fn tcp_listeners(pid: u32) -> Option<Vec<Listener>> {
    let listening = tcp_sockets(pid)?.into_iter().filter(|socket| socket.state == TcpState::Listen);
    Some(listening.map(|socket| Listener::new(socket.local_address, socket.inode)).collect())
}

/// The UDP sockets in the network of a process that take datagrams from any sender.
pub fn udp_listeners(pid: u32) -> Vec<Listener> {
    let read = |table| UdpNetEntries::from_file(format!("/proc/{pid}/net/{table}"), &SYSTEM).ok();
    let all = ["udp", "udp6"].into_iter().filter_map(read).flat_map(|table| table.0);
    // The kernel shows a socket that is not connected as closed.
    let unconnected = all.filter(|socket| socket.state == UdpState::Close);
    unconnected.map(|socket| Listener::new(socket.local_address, socket.inode)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream, UdpSocket};

    #[test]
    fn only_sockets_that_wait_for_clients_are_listeners() {
        let (server, open) =
            (TcpListener::bind("127.0.0.1:0").unwrap(), UdpSocket::bind("127.0.0.1:0").unwrap());
        let client = TcpStream::connect(server.local_addr().unwrap()).unwrap();
        let connected = UdpSocket::bind("127.0.0.1:0").unwrap();
        connected.connect(open.local_addr().unwrap()).unwrap();
        let has = |all: &[Listener], address: SocketAddr| all.iter().any(|one| one.address == address);
        let (tcp, udp) = (tcp_listeners(std::process::id()).unwrap(), udp_listeners(std::process::id()));
        assert!(
            has(&tcp, server.local_addr().unwrap()) && !has(&tcp, client.local_addr().unwrap()),
            "{tcp:?}"
        );
        assert!(
            has(&udp, open.local_addr().unwrap()) && !has(&udp, connected.local_addr().unwrap()),
            "{udp:?}"
        );
    }

    #[test]
    fn fields_are_found_by_their_whole_name() {
        assert_eq!(status("self", "Tgid"), Some(std::process::id().to_string()));
        assert_eq!(status("self", "Tg"), None);
        assert!(status_kib("self", "VmRSS") > Some(0));
    }
}
