//! Whether the docker daemon shares its processes and files with this process.

use nix::sys::socket::getsockopt;
use nix::sys::socket::sockopt::PeerCredentials;
use nix::unistd::geteuid;
use std::env;
use std::os::unix::net::UnixStream;
use std::sync::LazyLock;

/// Whether the daemon is outside this process's container, as in a CI job with the daemon's socket mounted. The process ids and
/// paths that the daemon uses then mean nothing here.
pub(super) fn is_outside() -> bool {
    static IS_OUTSIDE: LazyLock<bool> = LazyLock::new(|| {
        let of_client = || Some(env::var("DOCKER_HOST").ok()?.strip_prefix("unix://")?.to_owned());
        let socket = env::var("DOCKER_SOCKET").ok().or_else(of_client);
        let Ok(stream) = UnixStream::connect(socket.as_deref().unwrap_or("/var/run/docker.sock")) else {
            return false;
        };
        // The kernel reports 0 for a peer that has no id in this namespace. Source: Linux, net/core/sock.c, `cred_to_ucred`.
        getsockopt(&stream, PeerCredentials).is_ok_and(|peer| peer.pid() == 0)
    });
    *IS_OUTSIDE
}

/// Whether this process can enter the namespaces of containers, and signal their processes.
pub(super) fn can_enter() -> bool {
    geteuid().is_root() && !is_outside()
}
