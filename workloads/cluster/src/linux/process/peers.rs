//! The servers to which processes are connected. Source: proc(5).

use crate::linux::proc;
use procfs_core::net::TcpState;
use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddr;

/// The other end of a TCP connection that one of these processes has made to a server which is not among them.
pub fn outside_peer(pids: &[u32]) -> Option<SocketAddr> {
    let descriptors = pids.iter().flat_map(|pid| fs::read_dir(format!("/proc/{pid}/fd"))).flatten().flatten();
    let inode = |entry: fs::DirEntry| {
        fs::read_link(entry.path()).ok()?.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
    };
    let inodes: BTreeSet<u64> = descriptors.filter_map(inode).collect();
    if inodes.is_empty() {
        return None;
    }
    let mut own = proc::tcp_sockets(pids[0])?;
    own.retain(|socket| inodes.contains(&socket.inode));
    let listening = own.iter().filter(|socket| socket.state == TcpState::Listen);
    let listening: BTreeSet<u16> = listening.map(|socket| socket.local_address.port()).collect();
    let leads_outside = |socket: &&procfs_core::net::TcpNetEntry| {
        socket.state == TcpState::Established
            && !listening.contains(&socket.local_address.port())
            && own.iter().all(|other| other.local_address.port() != socket.remote_address.port())
    };
    own.iter().find(leads_outside).map(|socket| socket.remote_address)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;
    use std::net::{TcpListener, TcpStream};
    use std::os::fd::OwnedFd;
    use std::process::{Command, Stdio};

    #[test]
    fn only_a_connection_to_another_process_leads_outside() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = server.local_addr().unwrap();
        let hold = |socket: OwnedFd| {
            let mut command = Command::new("sh");
            command.args(["-c", "echo; exec sleep 600"]).stdin(socket).stdout(Stdio::piped());
            let mut holder = command.spawn().unwrap();
            // By now it has closed the other files of this process.
            holder.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
            holder
        };
        let mut holders = [hold(TcpStream::connect(address).unwrap().into()), hold(server.into())];
        let found = [outside_peer(&[holders[0].id()]), outside_peer(&[holders[0].id(), holders[1].id()])];
        for holder in &mut holders {
            holder.kill().and_then(|()| holder.wait()).unwrap();
        }
        assert_eq!(found, [Some(address), None]);
    }
}
