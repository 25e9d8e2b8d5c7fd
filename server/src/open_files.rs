//! Divides the limit of open files, so that no port can take the descriptors that the log and the other ports need.

use nix::sys::resource::{Resource, getrlimit, setrlimit};

/// For the log, the images, the runtime, certificates, name lookups, and the calls to six peers.
const OWN_FILES: usize = 64;
/// Questions to peers that may be open at once. Clients can cause them, and each takes one of [`OWN_FILES`].
pub(crate) const QUESTIONS_MAX: usize = 12;
/// A peer calls with up to three connections. The maximum is far more than a cluster needs.
const PEERS_MIN: usize = 16;
pub(crate) const PEERS_MAX: usize = 256;
const MONITORS_MIN: usize = 4;
const MONITORS_MAX: usize = 256;
const CLIENTS_MIN: usize = 8;

/// The most connections that each kind of port accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shares {
    pub(crate) peers: usize,
    pub(crate) monitors: usize,
    pub(crate) clients: usize,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the limit of open files is {limit}, but a member needs {needed}. Raise it with `ulimit -n`, or with LimitNOFILE \
     in a systemd unit"
)]
pub struct LimitTooLow {
    limit: usize,
    needed: usize,
}

/// Raises the soft limit to the hard one, as Go does for etcd. Returns the limit that then holds.
pub(crate) fn raise_limit() -> usize {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).expect("Linux has this limit");
    let limit = match setrlimit(Resource::RLIMIT_NOFILE, hard, hard) {
        Ok(()) => hard,
        Err(error) => {
            tracing::warn!(soft, hard, %error, "cannot raise the limit of open files");
            soft
        }
    };
    // Descriptors are C ints.
    limit.min(i32::MAX as _) as usize
}

impl Shares {
    /// The shares of a member with so many listening sockets.
    pub(crate) fn of(limit: usize, listeners: usize) -> Result<Shares, LimitTooLow> {
        let peers = (limit / 32).clamp(PEERS_MIN, PEERS_MAX);
        let monitors = (limit / 64).clamp(MONITORS_MIN, MONITORS_MAX);
        // A peer's connection or listener has two descriptors. A listener also holds the caller that it turns away.
        let reserved = OWN_FILES + 3 * listeners + 2 * peers + monitors;
        let needed = reserved + CLIENTS_MIN;
        if limit < needed {
            return Err(LimitTooLow { limit, needed });
        }
        Ok(Shares { peers, monitors, clients: limit - reserved })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_get_the_rest_of_the_limit() {
        assert_eq!(Shares::of(1024, 2), Ok(Shares { peers: 32, monitors: 16, clients: 874 }));
        assert_eq!(Shares::of(524_288, 2), Ok(Shares { peers: 256, monitors: 256, clients: 523_450 }));
        assert_eq!(Shares::of(114, 2), Ok(Shares { peers: 16, monitors: 4, clients: 8 }));
        assert_eq!(Shares::of(40, 2), Err(LimitTooLow { limit: 40, needed: 114 }));
    }
}
