//! The calls that set up sockets. They make the Unix sockets of the network look like TCP.

use super::addresses::{read_address, write_address};
use super::net::{InetSocket, Route};
use super::state::{Call, Machine, Step};
use crate::kernel::descriptor::Descriptor;
use crate::kernel::sys::{self, fail};
use nix::libc;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

impl Machine {
    pub(crate) fn inet(&mut self, file: &Descriptor) -> Option<&mut InetSocket> {
        if file.is(libc::S_IFSOCK) { self.network.ports.sockets.get_mut(&file.stat.st_ino) } else { None }
    }

    pub(crate) fn tcp(&mut self, file: &Descriptor) -> Option<&mut InetSocket> {
        self.inet(file).filter(|socket| socket.is_tcp)
    }

    /// Must be called before a thread asks the kernel for its addresses.
    pub(crate) fn show_interface(&mut self, call: &Call) -> io::Result<()> {
        if !self.interface.show(call.host)? {
            self.note_refusal(call, "a network interface with the node's address")?;
        }
        Ok(())
    }

    pub(crate) fn socket(&mut self, call: &mut Call) -> io::Result<Step> {
        let family @ (libc::AF_INET | libc::AF_INET6) = call.int(0) else { return Ok(Step::Pass) };
        let kind = call.int(1) & !(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC);
        let descriptor = match [kind, call.int(2)] {
            [libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP] => {
                self.substitute(call, libc::SYS_socket, &[libc::AF_UNIX as u64, call.args[1], 0])?
            }
            [libc::SOCK_DGRAM, _] => self.execute(call)?,
            // Many kernels lack it, and plain TCP behaves the same.
            [libc::SOCK_STREAM, libc::IPPROTO_MPTCP] => return fail(libc::EPROTONOSUPPORT),
            _ => {
                return self.refuse(
                    call,
                    "sockets for other protocols than TCP and UDP",
                    libc::EPROTONOSUPPORT,
                );
            }
        };
        let inode = self.descriptor(call.pid, descriptor)?.stat.st_ino;
        let socket = InetSocket::new(
            call.host,
            kind == libc::SOCK_STREAM,
            family == libc::AF_INET6,
            (call.pid, descriptor),
        );
        self.network.ports.sockets.insert(inode, socket);
        Ok(Step::Return(descriptor as i64))
    }

    pub(crate) fn bind(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        let Some(socket) = self.inet(&file) else { return Ok(Step::Pass) };
        let address = read_address(call, socket, [call.args[1], call.args[2]])?;
        let ip = address.ip();
        if !ip.is_loopback() && !ip.is_unspecified() && ip != socket.host && !ip.is_multicast() {
            return fail(libc::EADDRNOTAVAIL);
        }
        if socket.is_bound() || ip.is_ipv4() && !socket.takes_v4() {
            return fail(libc::EINVAL);
        }
        self.network.ports.bind(&file, address).map(|()| Step::Return(0))
    }

    pub(crate) fn listen(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        let Some(socket) = self.tcp(&file).cloned() else { return Ok(Step::Pass) };
        if socket.connection.is_some() {
            return fail(libc::EINVAL);
        }
        if socket.is_bound() {
            self.network.ports.check_free(file.stat.st_ino, &socket)?;
        } else {
            self.network.ports.bind(&file, socket.local)?;
        }
        self.tcp(&file).into_iter().for_each(|socket| socket.is_listening = true);
        Ok(Step::Pass)
    }

    /// The way of a socket's packets to `remote`, and the two addresses that they carry. It binds a socket of UDP.
    pub(crate) fn route(
        &mut self,
        file: &Descriptor,
        mut remote: SocketAddr,
    ) -> io::Result<(Route, [SocketAddr; 2])> {
        let Some(socket) = self.inet(file).cloned() else { return fail(libc::ENOTSOCK) };
        let loopback: IpAddr =
            if remote.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() };
        if remote.ip().is_unspecified() {
            remote.set_ip(loopback);
        }
        let (to, ip) = match remote.ip() {
            IpAddr::V4(_) if !socket.takes_v4() => return fail(libc::ENETUNREACH),
            ip if ip.is_loopback() => (socket.host, loopback),
            IpAddr::V4(ip) if self.hosts.contains_key(&ip) => (ip, socket.host.into()),
            IpAddr::V4(_) | IpAddr::V6(_) => return fail(libc::ENETUNREACH),
        };
        let mut local = socket.local;
        if !socket.is_bound() {
            local.set_port(self.network.ports.free_port(socket.host)?);
            if !socket.is_tcp {
                self.network
                    .ports
                    .bind(file, if ip.is_ipv6() { (ip, local.port()).into() } else { local })?;
            }
        }
        if local.ip().is_unspecified() {
            local = (ip, local.port()).into();
        }
        Ok((Route { hosts: [socket.host, to], ports: [local.port(), remote.port()] }, [local, remote]))
    }

    pub(crate) fn connect(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        let Some(socket) = self.inet(&file).cloned() else { return self.lock(call) };
        if i32::from(u16::from_ne_bytes(call.memory().read(call.args[1])?)) == libc::AF_UNSPEC {
            if socket.is_tcp {
                return self.refuse(call, "`connect` with AF_UNSPEC on a TCP socket", libc::EAFNOSUPPORT);
            }
            self.inet(&file).into_iter().for_each(|socket| socket.remote = None);
            return Ok(Step::Pass);
        }
        match (socket.connection, socket.connected) {
            _ if socket.is_listening => fail(libc::EISCONN),
            (_, Some(0)) => fail(libc::EISCONN),
            (_, Some(_)) => {
                self.refuse(call, "another `connect` on a socket whose handshake has failed", libc::EINVAL)
            }
            (Some(id), None) => self.await_handshake(call, file, id),
            (None, None) => self.begin_connection(call, file, &socket),
        }
    }

    fn begin_connection(&mut self, call: &Call, file: Descriptor, socket: &InetSocket) -> io::Result<Step> {
        let (route, [local, remote]) =
            self.route(&file, read_address(call, socket, [call.args[1], call.args[2]])?)?;
        let connection = if socket.is_tcp {
            Some(self.network.connect(&file, route, [local, remote], self.clock.now())?)
        } else {
            file.socket().connect(&socket.in_own_family(remote).into())?;
            None
        };
        let user = (call.pid, call.args[0]);
        let socket = InetSocket { local, remote: Some(remote), connection, user, ..socket.clone() };
        self.network.ports.sockets.insert(file.stat.st_ino, socket);
        self.abort_sockets();
        match connection {
            None => Ok(Step::Return(0)),
            Some(id) if file.blocks()? => self.await_handshake(call, file, id),
            Some(_) => fail(libc::EINPROGRESS),
        }
    }

    fn await_handshake(&mut self, call: &Call, file: Descriptor, id: u64) -> io::Result<Step> {
        if !self.network.is_connecting(id) {
            let is_open = self.is_connected(&file);
            let errno = if is_open { 0 } else { self.take_error(&file)?.unwrap_or(libc::ECONNABORTED) };
            self.tcp(&file).into_iter().for_each(|socket| socket.connected = Some(errno));
            return Ok(Step::Return(-i64::from(errno)));
        }
        if !file.blocks()? {
            return fail(libc::EALREADY);
        }
        if self.has_signal(call, None)? {
            return fail(libc::EINTR);
        }
        // The only error is the timeout of the socket.
        self.block(call, file, libc::POLLOUT).or_else(|_| fail(libc::EINPROGRESS))
    }

    pub(crate) fn is_connected(&mut self, file: &Descriptor) -> bool {
        let open = self.tcp(file).filter(|socket| !socket.is_aborted).and_then(|socket| socket.connection);
        open.is_some_and(|id| self.network.is_established(id))
    }

    pub(crate) fn accept(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        let listener = self.tcp(&file).cloned();
        if listener.as_ref().is_some_and(|socket| !socket.is_listening) {
            return fail(libc::EINVAL);
        }
        if !file.is_ready(libc::POLLIN)? {
            let listens = sys::option(&file.file, [libc::SOL_SOCKET, libc::SO_ACCEPTCONN], 1)
                .is_ok_and(|is_on| is_on == [1]);
            return if listens && file.blocks()? {
                self.block(call, file, libc::POLLIN)
            } else {
                Ok(Step::Pass)
            };
        }
        let Some(listener) = listener else { return Ok(Step::Pass) };
        let descriptor = self.substitute(call, call.number, &[call.args[0], 0, 0])?;
        let accepted = self.descriptor(call.pid, descriptor)?;
        let Some(([remote, local], id)) = self.network.accept(&accepted) else {
            return fail(libc::ECONNABORTED);
        };
        let socket = InetSocket {
            local,
            remote: Some(remote),
            is_listening: false,
            connection: Some(id),
            connected: Some(0),
            user: (call.pid, descriptor),
            ..listener
        };
        super::socket_options::inherit(&accepted, &socket)?;
        let written = write_address(call, &socket, remote);
        self.network.ports.sockets.insert(accepted.stat.st_ino, socket);
        // The client may have sent a reset meanwhile.
        self.advance_network()?;
        written.map(|_| Step::Return(descriptor as i64))
    }

    pub(crate) fn shutdown(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        let is_connected = self.is_connected(&file);
        match (self.tcp(&file), call.int(1)) {
            (None, _) | (_, ..=-1 | 3..) => Ok(Step::Pass),
            (Some(socket), libc::SHUT_WR) if socket.is_listening => Ok(Step::Return(0)),
            (Some(socket), _) if socket.is_listening => {
                socket.is_listening = false;
                Ok(Step::Pass)
            }
            (Some(socket), _) if socket.connection.is_none() => fail(libc::ENOTCONN),
            // It still ends a handshake, and wakes the threads that wait for the socket.
            (Some(_), _) if !is_connected => self.execute(call).and_then(|_| fail(libc::ENOTCONN)),
            (Some(_), _) => Ok(Step::Pass),
        }
    }

    pub(crate) fn socket_address(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        let is_connected = self.is_connected(&file);
        let Some(socket) = self.inet(&file) else { return Ok(Step::Pass) };
        match socket.remote {
            _ if call.number == libc::SYS_getsockname => write_address(call, socket, socket.local),
            Some(remote) if is_connected || !socket.is_tcp => write_address(call, socket, remote),
            Some(_) | None => fail(libc::ENOTCONN),
        }
    }
}
