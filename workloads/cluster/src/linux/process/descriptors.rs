//! The files and sockets that processes have open. Source: proc(5).

use crate::linux::proc::{self, Listener};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::PathBuf;
use std::{fs, io};

/// The links in `/proc/PID/fd`; `None` if those of a living process cannot be read.
fn descriptors(pids: &[u32]) -> Option<Vec<PathBuf>> {
    let mut all = Vec::new();
    for pid in pids {
        match fs::read_dir(format!("/proc/{pid}/fd")) {
            Ok(entries) => all.extend(entries.flatten().map(|entry| entry.path())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(_) => return None,
        }
    }
    Some(all)
}

/// The names of all that a process has open. There are none if it belongs to another user.
pub fn open_files(pid: u32) -> Vec<PathBuf> {
    descriptors(&[pid]).into_iter().flatten().flat_map(fs::read_link).collect()
}

/// The regular files that these processes have open for writing, by their names there, without standard output and error.
pub fn written_files(pids: &[u32]) -> Vec<(PathBuf, fs::Metadata)> {
    let written = |link: PathBuf| {
        // The link has the owner's write permission if the file was opened for writing.
        let is_writable = fs::symlink_metadata(&link).ok()?.permissions().mode() & 0o200 != 0;
        let file =
            fs::metadata(&link).ok().filter(|file| file.is_file() && file.nlink() > 0 && file.len() > 0)?;
        (is_writable && !link.ends_with("1") && !link.ends_with("2"))
            .then_some((fs::read_link(&link).ok()?, file))
    };
    descriptors(pids).into_iter().flatten().filter_map(written).collect()
}

/// Whether one of these processes listens on an address. `None` if no process does, or the kernel does not tell which.
pub fn owns_listener(pids: &[u32], address: SocketAddr) -> Option<bool> {
    let mut sockets = by_link(proc::tcp_listeners(*pids.first()?)?);
    sockets.retain(|_, bound| accepts(*bound, address));
    for link in descriptors(pids)? {
        match fs::read_link(link) {
            Ok(target) if sockets.contains_key(&target) => return Some(true),
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return None,
            Ok(_) | Err(_) => {}
        }
    }
    (!sockets.is_empty()).then_some(false)
}

/// The process that listens on a loopback address, if the kernel tells it. Workers that share its socket are its descendants.
pub fn listening_process(address: SocketAddr) -> Option<u32> {
    let mut sockets = by_link(proc::tcp_listeners(std::process::id())?);
    sockets.retain(|_, bound| address.ip().is_loopback() && accepts(*bound, address));
    if sockets.is_empty() {
        return None;
    }
    let listens = |pid: &u32| {
        let mut links = descriptors(&[*pid]).into_iter().flatten();
        links.any(|link| fs::read_link(link).is_ok_and(|target| sockets.contains_key(&target)))
    };
    let pids =
        fs::read_dir("/proc").ok()?.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    // Process 1 may hold the socket for a service that it has activated.
    pids.filter(|pid| *pid > 1).filter(listens).min()
}

fn accepts(bound: SocketAddr, address: SocketAddr) -> bool {
    bound.port() == address.port() && (bound.ip().is_unspecified() || bound.ip() == address.ip())
}

/// The addresses at which these processes take datagrams from any sender.
pub fn udp_listeners(pids: &[u32]) -> impl Iterator<Item = SocketAddr> {
    own(pids, by_link(proc::udp_listeners(std::process::id())))
}

/// The addresses at which these processes accept connections.
pub fn tcp_listeners(pids: &[u32]) -> impl Iterator<Item = SocketAddr> {
    own(pids, pids.first().and_then(|pid| proc::tcp_listeners(*pid)).map(by_link).unwrap_or_default())
}

fn own(pids: &[u32], sockets: BTreeMap<PathBuf, SocketAddr>) -> impl Iterator<Item = SocketAddr> {
    let links = pids.iter().filter_map(|&pid| descriptors(&[pid])).flatten();
    links.filter_map(move |link| sockets.get(&fs::read_link(link).ok()?).copied())
}

/// The addresses of sockets, by their names in `/proc/PID/fd`.
fn by_link(sockets: Vec<Listener>) -> BTreeMap<PathBuf, SocketAddr> {
    sockets.iter().map(|socket| (format!("socket:[{}]", socket.inode).into(), socket.address)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;
    use std::net::TcpListener;
    use std::process::{Command, Stdio};

    #[test]
    fn listener_belongs_to_one_process() {
        let mut command = Command::new("sh");
        let mut other = command
            .args(["-c", "echo; read line"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        other.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        assert_eq!(owns_listener(&[other.id(), std::process::id()], address), Some(true));
        assert_eq!(owns_listener(&[other.id()], address), Some(false));
        assert_eq!(owns_listener(&[other.id()], ([127, 0, 0, 2], address.port()).into()), None);
        assert_eq!(listening_process(address), Some(std::process::id()));
        assert_eq!(listening_process(([127, 0, 0, 2], address.port()).into()), None);
        other.wait().unwrap();
    }
}
