//! The options of TCP sockets, and the timeouts that follow from them. Sources: socket(7), tcp(7), ip(7) and ipv6(7).

use crate::kernel::time::{MILLISECOND, SECOND};
use nix::libc::*;
use std::collections::BTreeMap;

/// Linux gives up after 15 retransmissions. Source: Linux, Documentation/networking/ip-sysctl.rst, `tcp_retries2`.
const RETRANSMISSIONS_TIME: i64 = 924_600 * MILLISECOND;

/// Linux counts a user timeout from the first retransmission, which follows a probe for a lost tail. Measured on a local link.
const FIRST_RETRANSMISSION: i64 = 400 * MILLISECOND;

/// A level and a name.
pub(crate) type Name = [i32; 2];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Support {
    /// [`Options`] gives it its effect.
    Imitated,
    /// It has the same effect on a Unix socket.
    Passed,
    /// It changes only the speed or the headers of packets, which the virtual network does not have.
    Needless,
    Refused,
}

pub(crate) fn support(name: Name) -> Support {
    match name {
        [SOL_SOCKET, SO_KEEPALIVE | SO_LINGER | SO_REUSEADDR | SO_REUSEPORT]
        | [IPPROTO_TCP, TCP_KEEPIDLE | TCP_KEEPINTVL | TCP_KEEPCNT | TCP_USER_TIMEOUT | TCP_SYNCNT]
        | [IPPROTO_IPV6, IPV6_V6ONLY] => Support::Imitated,
        [SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO] => Support::Passed,
        [
            SOL_SOCKET,
            SO_SNDBUF | SO_RCVBUF | SO_SNDBUFFORCE | SO_RCVBUFFORCE | SO_PRIORITY | SO_BUSY_POLL,
        ]
        | [SOL_SOCKET, SO_BROADCAST | SO_OOBINLINE | SO_DEBUG | SO_DONTROUTE | SO_MARK]
        | [
            IPPROTO_TCP,
            TCP_NODELAY | TCP_CORK | TCP_QUICKACK | TCP_MAXSEG | TCP_CONGESTION | TCP_WINDOW_CLAMP,
        ]
        | [
            IPPROTO_TCP,
            TCP_DEFER_ACCEPT | TCP_FASTOPEN | TCP_NOTSENT_LOWAT | TCP_THIN_LINEAR_TIMEOUTS | TCP_LINGER2,
        ]
        | [IPPROTO_IP, IP_TOS | IP_TTL | IP_MTU_DISCOVER | IP_BIND_ADDRESS_NO_PORT]
        | [IPPROTO_IPV6, IPV6_TCLASS | IPV6_UNICAST_HOPS | IPV6_MTU_DISCOVER] => Support::Needless,
        _ => Support::Refused,
    }
}

/// The name of a refused option, for the user.
pub(crate) fn describe(name: Name) -> String {
    let known = match name {
        [SOL_SOCKET, SO_RCVLOWAT] => "SO_RCVLOWAT",
        [SOL_SOCKET, SO_BINDTODEVICE] => "SO_BINDTODEVICE",
        [SOL_SOCKET, SO_TIMESTAMPING] => "SO_TIMESTAMPING",
        [IPPROTO_TCP, TCP_FASTOPEN_CONNECT] => "TCP_FASTOPEN_CONNECT",
        [IPPROTO_TCP, TCP_ULP] => "TCP_ULP",
        [IPPROTO_IP, IP_FREEBIND] => "IP_FREEBIND",
        [level, number] => return format!("the socket option {number} of level {level}"),
    };
    format!("the socket option {known}")
}

/// The values that a program has set. The kernel has accepted them for a real TCP socket.
#[derive(Clone, Debug, Default)]
pub(crate) struct Options(pub BTreeMap<Name, Vec<u8>>);

impl Options {
    /// The int with this index in the value.
    fn int(&self, name: Name, index: usize) -> Option<i64> {
        Some(i32::from_ne_bytes(*self.0.get(&name)?.as_chunks().0.get(index)?).into())
    }

    pub(crate) fn is_on(&self, name: Name) -> bool {
        self.int(name, 0).is_some_and(|value| value != 0)
    }

    pub(crate) fn resets_at_close(&self) -> bool {
        self.is_on([SOL_SOCKET, SO_LINGER]) && self.int([SOL_SOCKET, SO_LINGER], 1) == Some(0)
    }

    pub(crate) fn user_timeout(&self) -> Option<i64> {
        self.int([IPPROTO_TCP, TCP_USER_TIMEOUT], 0).filter(|ms| *ms > 0).map(|ms| ms * MILLISECOND)
    }

    /// Time for which sent bytes may lack their acknowledgement.
    pub(crate) fn send_timeout(&self) -> i64 {
        self.user_timeout().map_or(RETRANSMISSIONS_TIME, |timeout| FIRST_RETRANSMISSION + timeout)
    }

    /// The first retry of a handshake comes after a second, and the pauses double.
    pub(crate) fn connect_timeout(&self) -> i64 {
        let retries = self.int([IPPROTO_TCP, TCP_SYNCNT], 0).unwrap_or(6).min(30);
        self.user_timeout().map_or(((2 << retries) - 1) * SECOND, |timeout| timeout.max(SECOND))
    }

    /// Time without a packet from the peer before the first probe; `None` without keep-alive.
    pub(crate) fn idle_time(&self) -> Option<i64> {
        let seconds = self.int([IPPROTO_TCP, TCP_KEEPIDLE], 0).unwrap_or(7200);
        self.is_on([SOL_SOCKET, SO_KEEPALIVE]).then_some(seconds * SECOND)
    }

    /// Time without a packet from the peer after which keep-alive gives up. A user timeout replaces the number of probes.
    pub(crate) fn silence_timeout(&self) -> Option<i64> {
        let idle = self.idle_time()?;
        let interval = self.int([IPPROTO_TCP, TCP_KEEPINTVL], 0).unwrap_or(75) * SECOND;
        let probes = match self.user_timeout() {
            Some(timeout) => ((timeout - idle + interval - 1) / interval).max(1),
            None => self.int([IPPROTO_TCP, TCP_KEEPCNT], 0).unwrap_or(9),
        };
        Some(idle + probes * interval)
    }
}
