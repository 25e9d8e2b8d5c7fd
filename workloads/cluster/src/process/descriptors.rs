//! The files and sockets that processes have open. Source: proc(5).

use std::{
    fs, io,
    net::{IpAddr, SocketAddr},
    os::unix::fs::{MetadataExt, PermissionsExt},
    path::PathBuf,
};

/// The state of a listening socket in `/proc/net/tcp`.
const LISTEN: &str = "0A";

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

/// The regular files that these processes have open for writing, by their names there, without standard output and error.
pub(crate) fn written_files(pids: &[u32]) -> Vec<(PathBuf, fs::Metadata)> {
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
pub(crate) fn owns_listener(pids: &[u32], address: SocketAddr) -> Option<bool> {
    let first = pids.first()?;
    let tables = ["tcp", "tcp6"]
        .map(|name| fs::read_to_string(format!("/proc/{first}/net/{name}")).unwrap_or_default());
    let sockets: Vec<PathBuf> =
        tables.iter().flat_map(|table| table.lines()).filter_map(|line| listener(line, address)).collect();
    for link in descriptors(pids)? {
        match fs::read_link(link) {
            Ok(target) if sockets.contains(&target) => return Some(true),
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return None,
            Ok(_) | Err(_) => {}
        }
    }
    (!sockets.is_empty()).then_some(false)
}

/// The name of the socket in a line of the kernel's table, if it accepts connections to `address`.
fn listener(line: &str, address: SocketAddr) -> Option<PathBuf> {
    let columns: Vec<&str> = line.split_whitespace().collect();
    let (words, port) = columns.get(1)?.split_once(':')?;
    if *columns.get(3)? != LISTEN || u16::from_str_radix(port, 16).ok()? != address.port() {
        return None;
    }
    // Words of 32 bits, in the machine's byte order.
    let word = |at: usize| Some(u32::from_str_radix(words.get(at * 8..at * 8 + 8)?, 16).ok()?.to_ne_bytes());
    let bytes: Vec<u8> = (0..4).filter_map(word).flatten().collect();
    let ip = <[u8; 16]>::try_from(bytes).map_or(IpAddr::from(word(0)?), IpAddr::from).to_canonical();
    (ip.is_unspecified() || ip == address.ip()).then_some(format!("socket:[{}]", columns.get(9)?).into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        io::Read,
        net::TcpListener,
        process::{Command, Stdio},
    };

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
        other.wait().unwrap();
    }
}
