//! The sockets of IPv4 and IPv6, and the ports that they hold. Each host has its own ports of TCP.

use super::options::Options;
use crate::Host;
use crate::kernel::descriptor::{Descriptor, address_of, is_bound};
use crate::kernel::sys::{Inode, Pid, fail};
use nix::libc;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::ops::Range;

/// Linux's default.
const EPHEMERAL_PORTS: Range<u16> = 32768..61000;

#[derive(Clone)]
pub(crate) struct InetSocket {
    pub host: Host,
    pub is_tcp: bool,
    pub is_v6: bool,
    /// An address of IPv4 is never in its mapped form. The port is 0 until the socket is bound.
    pub local: SocketAddr,
    pub remote: Option<SocketAddr>,
    pub is_listening: bool,
    /// The number of its connection.
    pub connection: Option<u64>,
    /// The result with which `connect` has ended: 0 or an error.
    pub connected: Option<i32>,
    /// Whether a reset or a timeout has ended the connection.
    pub is_aborted: bool,
    /// The error that the next call gets.
    pub error: Option<i32>,
    pub options: Options,
    /// The process that has used it last, with its descriptor.
    pub user: (Pid, u64),
}

impl InetSocket {
    pub(crate) fn new(host: Host, is_tcp: bool, is_v6: bool, user: (Pid, u64)) -> InetSocket {
        let any: IpAddr = if is_v6 { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() };
        InetSocket {
            host,
            is_tcp,
            is_v6,
            local: (any, 0).into(),
            remote: None,
            is_listening: false,
            connection: None,
            connected: None,
            is_aborted: false,
            error: None,
            options: Options::default(),
            user,
        }
    }

    pub(crate) fn is_bound(&self) -> bool {
        self.local.port() != 0
    }

    pub(crate) fn takes_v4(&self) -> bool {
        !self.options.is_on([libc::IPPROTO_IPV6, libc::IPV6_V6ONLY])
    }

    /// Whether its address covers `ip`.
    fn covers(&self, ip: IpAddr) -> bool {
        let own = self.local.ip();
        own == ip || own.is_unspecified() && if ip.is_ipv4() { self.takes_v4() } else { own.is_ipv6() }
    }

    /// Source: socket(7), `SO_REUSEADDR` and `SO_REUSEPORT`.
    fn conflicts_with(&self, other: &InetSocket) -> bool {
        let both = |name| [self, other].iter().all(|socket| socket.options.is_on([libc::SOL_SOCKET, name]));
        let overlaps = self.covers(other.local.ip()) || other.covers(self.local.ip());
        overlaps && !both(libc::SO_REUSEPORT) && (other.is_listening || !both(libc::SO_REUSEADDR))
    }
}

pub(crate) struct Ports {
    pub sockets: BTreeMap<Inode, InetSocket>,
    /// The sockets that were bound to each port, the oldest first. Some may be closed.
    holders: BTreeMap<(Host, u16), Vec<Inode>>,
    ephemeral: std::iter::Cycle<Range<u16>>,
}

impl Ports {
    pub(crate) fn new() -> Ports {
        Ports { sockets: BTreeMap::new(), holders: BTreeMap::new(), ephemeral: EPHEMERAL_PORTS.cycle() }
    }

    fn holders(&mut self, host: Host, port: u16) -> Vec<Inode> {
        let Some(holders) = self.holders.get_mut(&(host, port)) else { return Vec::new() };
        holders.retain(|inode| is_bound(*inode));
        holders.clone()
    }

    pub(crate) fn free_port(&mut self, host: Host) -> io::Result<u16> {
        for _ in EPHEMERAL_PORTS {
            let port = self.ephemeral.next().expect("a cycle has no end");
            if self.holders(host, port).is_empty() {
                return Ok(port);
            }
        }
        fail(libc::EADDRINUSE)
    }

    /// Fails if another socket has the address of `socket`, which is the state of the socket `inode` or its next state.
    pub(crate) fn check_free(&mut self, inode: Inode, socket: &InetSocket) -> io::Result<()> {
        let others = self.holders(socket.host, socket.local.port());
        let is_taken =
            others.iter().any(|other| *other != inode && socket.conflicts_with(&self.sockets[other]));
        if is_taken { fail(libc::EADDRINUSE) } else { Ok(()) }
    }

    /// Binds a socket of TCP or UDP. The port 0 stands for a free one.
    pub(crate) fn bind(&mut self, file: &Descriptor, mut local: SocketAddr) -> io::Result<()> {
        let inode = file.stat.st_ino;
        let host = self.sockets[&inode].host;
        if local.port() == 0 {
            local.set_port(self.free_port(host)?);
        }
        let socket = InetSocket { local, ..self.sockets[&inode].clone() };
        if socket.is_tcp {
            self.check_free(inode, &socket)?;
            file.socket().bind(&address_of(inode))?;
            self.holders.entry((host, local.port())).or_default().push(inode);
        } else {
            // All hosts share the kernel's ports of UDP.
            let ip = match local.ip() {
                ip if !ip.is_unspecified() => ip,
                _ if socket.takes_v4() => host.into(),
                _ => Ipv6Addr::LOCALHOST.into(),
            };
            file.socket().bind(&socket.in_own_family((ip, local.port()).into()).into())?;
        }
        self.sockets.insert(inode, socket);
        Ok(())
    }

    /// The listening sockets of a host, by their ports.
    pub(crate) fn listeners(&mut self, host: Host) -> Vec<(Inode, SocketAddr)> {
        let ports: Vec<u16> =
            self.holders.range((host, 0)..=(host, u16::MAX)).map(|((_, port), _)| *port).collect();
        let open: Vec<Inode> = ports.into_iter().flat_map(|port| self.holders(host, port)).collect();
        let sockets = open.into_iter().map(|inode| (inode, &self.sockets[&inode]));
        sockets
            .filter(|(_, socket)| socket.is_listening)
            .map(|(inode, socket)| (inode, socket.in_own_family(socket.local)))
            .collect()
    }

    /// The listener that gets a connection. The client's port chooses among those that share an address.
    pub(crate) fn listener(&mut self, host: Host, [client, server]: [SocketAddr; 2]) -> Option<Inode> {
        let mut found = self.holders(host, server.port());
        found.retain(|inode| self.sockets[inode].is_listening && self.sockets[inode].covers(server.ip()));
        // The kernel prefers an exact address, and then its own family.
        let rank = |inode: &Inode| {
            (self.sockets[inode].local == server, self.sockets[inode].is_v6 == server.is_ipv6())
        };
        let best = found.iter().map(rank).max()?;
        found.retain(|inode| rank(inode) == best);
        Some(found[usize::from(client.port()) % found.len()])
    }
}

impl InetSocket {
    /// A socket of IPv6 takes and shows addresses of IPv4 in their mapped form.
    pub(crate) fn in_own_family(&self, address: SocketAddr) -> SocketAddr {
        match address.ip() {
            IpAddr::V4(ip) if self.is_v6 => (ip.to_ipv6_mapped(), address.port()).into(),
            IpAddr::V4(_) | IpAddr::V6(_) => address,
        }
    }
}
