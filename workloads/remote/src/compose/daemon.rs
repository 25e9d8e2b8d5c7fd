//! The place of this process relative to the docker daemon: beside it, or in one of its containers.

use nix::sys::socket::sockopt::PeerCredentials;
use nix::sys::socket::{UnixCredentials, getsockopt};
use nix::unistd::geteuid;
use std::os::unix::net::UnixStream;
use std::sync::LazyLock;
use std::{env, fs};

static DAEMON: LazyLock<Option<UnixCredentials>> = LazyLock::new(|| {
    let of_client = || Some(env::var("DOCKER_HOST").ok()?.strip_prefix("unix://")?.to_owned());
    let socket = env::var("DOCKER_SOCKET").ok().or_else(of_client);
    listener(socket.as_deref().unwrap_or("/var/run/docker.sock"))
});

/// The process that listens on a socket.
pub(super) fn listener(socket: &str) -> Option<UnixCredentials> {
    getsockopt(&UnixStream::connect(socket).ok()?, PeerCredentials).ok()
}

/// Whether the daemon is outside this process's container, as in a CI job with the daemon's socket mounted. The process ids and
/// paths that the daemon uses then mean nothing here.
pub(super) fn is_outside() -> bool {
    // The kernel reports 0 for a peer that has no id in this namespace. Source: Linux, net/core/sock.c, `cred_to_ucred`.
    DAEMON.is_some_and(|peer| peer.pid() == 0)
}

/// Whether this process is no root, but a privileged container of the daemon can do root's work on this machine for it.
pub(super) fn lends_root() -> bool {
    !geteuid().is_root() && !is_outside() && DAEMON.is_some_and(|peer| peer.uid() == 0)
}

/// Whether this process can enter the namespaces of containers.
pub(super) fn can_enter() -> bool {
    geteuid().is_root() && !is_outside()
}

/// Whether this process can signal the processes of containers. A harness in a container has other process ids than the daemon.
pub(super) fn can_signal() -> bool {
    can_enter() && !super::inside()
}

/// The id of the container whose network this process has, if the daemon is outside.
pub(super) fn own_container() -> Option<String> {
    let mounts = is_outside().then(|| fs::read_to_string("/proc/self/mountinfo").ok())??;
    owner_of_network(&mounts).map(str::to_owned)
}

/// The daemon mounts the file `hosts` from the folder of that container. Source: moby, daemon/container_operations.go.
fn owner_of_network(mounts: &str) -> Option<&str> {
    let is_id = |part: &&str| part.len() == 64 && part.bytes().all(|digit| digit.is_ascii_hexdigit());
    mounts.lines().find_map(|line| {
        let [source, target] = line.split(' ').skip(3).take(2).collect::<Vec<_>>().try_into().ok()?;
        (target == "/etc/hosts").then(|| source.rsplit('/').find(is_id))?
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_container_is_not_mistaken_for_a_volume() {
        let [volume, container] = ["a", "b"].map(|digit| digit.repeat(64));
        let of_volume = format!("7 1 8:1 /docker/volumes/{volume}/_data /data rw - ext4 /dev/sda rw\n");
        let of_hosts =
            format!("8 1 8:1 /docker/containers/{container}/hosts /etc/hosts rw - ext4 /dev/sda rw\n");
        assert_eq!(owner_of_network(&of_volume), None);
        assert_eq!(owner_of_network(&(of_volume + &of_hosts)), Some(&*container));
    }
}
