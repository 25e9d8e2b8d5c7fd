//! Reports to a supervisor that the server is ready, like `sd_notify(3)`, for systemd units with `Type=notify`.

use std::ffi::OsStr;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::{env, io};

/// Sends `READY=1` to the socket in `NOTIFY_SOCKET`, if that is set.
pub(super) fn ready() {
    let Some(socket) = env::var_os("NOTIFY_SOCKET").filter(|socket| !socket.is_empty()) else { return };
    if let Err(error) = send(&socket, b"READY=1") {
        tracing::warn!(%error, ?socket, "cannot tell the supervisor that the server is ready");
    }
}

fn send(socket: &OsStr, state: &[u8]) -> io::Result<()> {
    let address = match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(state, &address).map(|_| ())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn supervisor_hears_that_the_server_is_ready() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("notify");
        let abstract_name = format!("assay-notify-{}", std::process::id());
        let address = SocketAddr::from_abstract_name(&abstract_name).expect("a name");
        let sockets = [
            (path.clone().into_os_string(), UnixDatagram::bind(&path).expect("a socket")),
            (format!("@{abstract_name}").into(), UnixDatagram::bind_addr(&address).expect("a socket")),
        ];
        for (name, socket) in sockets {
            send(&name, b"READY=1").expect("the socket is there");
            let mut message = [0; 16];
            let len = socket.recv(&mut message).expect("a message");
            assert_eq!(&message[..len], b"READY=1");
        }
        send(OsStr::new("/no/such/socket"), b"READY=1").expect_err("no socket");
    }
}
