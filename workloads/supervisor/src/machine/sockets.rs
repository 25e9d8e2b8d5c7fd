//! Makes the Unix sockets of the network look like TCP over IPv4.

use super::descriptor::Descriptor;
use super::links::Route;
use super::network::{addresses_of, listener_address};
use super::state::{Call, InetSocket, Machine, Step};
use super::sys::fail;
use nix::libc;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};

const UNBOUND: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);

pub fn read_address(call: &Call, address: u64) -> io::Result<SocketAddrV4> {
    match call.memory().read::<8>(address)? {
        [family, 0, high, low, ip @ ..] if family == libc::AF_INET as u8 => {
            Ok(SocketAddrV4::new(ip.into(), u16::from_be_bytes([high, low])))
        }
        _ => fail(libc::EAFNOSUPPORT),
    }
}

/// Fills the buffer of the argument `index`, whose size the next argument points to.
fn write_sized(call: &Call, index: usize, value: &[u8]) -> io::Result<Step> {
    if call.args[index] != 0 {
        let room = u32::from_ne_bytes(call.memory().read(call.args[index + 1])?) as usize;
        let value = &value[..room.min(value.len())];
        call.memory().write(call.args[index], value)?;
        call.memory().write(call.args[index + 1], &(value.len() as u32).to_ne_bytes())?;
    }
    Ok(Step::Return(0))
}

fn write_address(call: &Call, address: SocketAddrV4) -> io::Result<Step> {
    let [high, low] = address.port().to_be_bytes();
    write_sized(
        call,
        1,
        [[libc::AF_INET as u8, 0, high, low], address.ip().octets(), [0; 4], [0; 4]].as_flattened(),
    )
}

fn is_own_host(address: SocketAddrV4) -> bool {
    address.ip().is_loopback() || address.ip().is_unspecified()
}

impl Machine {
    pub fn inet(&mut self, file: &Descriptor) -> Option<&mut InetSocket> {
        self.sockets.get_mut(&file.stat.st_ino).filter(|_| file.is(libc::S_IFSOCK))
    }

    fn tcp(&mut self, file: &Descriptor) -> Option<&mut InetSocket> {
        self.inet(file).filter(|socket| socket.is_tcp)
    }

    pub fn socket(&mut self, call: &mut Call) -> io::Result<Step> {
        let kind = call.int(1) & !(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC);
        let descriptor = match [call.int(0), kind, call.int(2)] {
            [libc::AF_INET, libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP] => {
                self.substitute(call, libc::SYS_socket, [libc::AF_UNIX as u64, call.args[1], 0])?
            }
            [libc::AF_INET, libc::SOCK_DGRAM, _] => self.execute(call)?,
            [libc::AF_INET, ..] => return fail(libc::EPROTONOSUPPORT),
            [libc::AF_INET6, ..] => return self.refuse(call, "IPv6", libc::EAFNOSUPPORT),
            _ => return Ok(Step::Pass),
        };
        let inode = self.descriptor(call.pid, descriptor)?.stat.st_ino;
        let is_tcp = kind == libc::SOCK_STREAM;
        self.sockets.insert(inode, InetSocket { host: call.host, is_tcp, local: UNBOUND, remote: None });
        Ok(Step::Return(descriptor as i64))
    }

    /// A TCP port that is in use shows only at `listen`.
    pub fn bind(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        let Some(socket) = self.inet(&file) else { return Ok(Step::Pass) };
        match read_address(call, call.args[1])? {
            _ if socket.local != UNBOUND => fail(libc::EINVAL),
            address if !is_own_host(address) && *address.ip() != socket.host => fail(libc::EADDRNOTAVAIL),
            address => self.ensure_bound(&file, address).map(|_| Step::Return(0)),
        }
    }

    fn ensure_bound(&mut self, file: &Descriptor, mut address: SocketAddrV4) -> io::Result<&mut InetSocket> {
        let Some(socket) = self.sockets.get_mut(&file.stat.st_ino) else { return fail(libc::ENOTSOCK) };
        if socket.local == UNBOUND {
            if address.port() == 0 {
                address.set_port(self.network.next_port());
            }
            if !socket.is_tcp {
                // All hosts share the kernel's ports.
                let ip = if address.ip().is_unspecified() { socket.host } else { *address.ip() };
                file.socket().bind(&SocketAddrV4::new(ip, address.port()).into())?;
            }
            socket.local = address;
        }
        Ok(socket)
    }

    pub fn listen(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        if self.tcp(&file).is_some() && file.socket().local_addr()?.is_unnamed() {
            let socket = self.ensure_bound(&file, UNBOUND)?;
            file.socket().bind(&listener_address(socket.host, socket.local)?)?;
        }
        Ok(Step::Pass)
    }

    pub fn route(&mut self, file: &Descriptor, remote: SocketAddrV4) -> io::Result<Route> {
        let &mut InetSocket { host, local, .. } = self.ensure_bound(file, UNBOUND)?;
        let to = if is_own_host(remote) { host } else { *remote.ip() };
        if !self.hosts.contains_key(&to) {
            return fail(libc::ENETUNREACH);
        }
        Ok(Route { hosts: [host, to], ports: [local.port(), remote.port()] })
    }

    pub fn connect(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        let Some(&mut InetSocket { is_tcp, remote: earlier, .. }) = self.inet(&file) else {
            return self.lock(call);
        };
        let is_new = earlier.is_none() || !is_tcp;
        if is_new {
            let remote = read_address(call, call.args[1])?;
            let route = self.route(&file, remote)?;
            let ip = if is_own_host(remote) { Ipv4Addr::LOCALHOST } else { route.hosts[0] };
            let local = SocketAddrV4::new(ip, route.ports[0]);
            if is_tcp {
                self.network.connect(&file, route, [local, remote], self.clock.now())?;
            } else {
                file.socket().connect(&remote.into())?;
            }
            self.sockets.insert(
                file.stat.st_ino,
                InetSocket { host: route.hosts[0], is_tcp, local, remote: Some(remote) },
            );
        }
        if file.is_ready(libc::POLLOUT)? {
            return file.socket().take_error()?.map_or(Ok(Step::Return(0)), |_| fail(libc::ECONNREFUSED));
        }
        if !file.blocks()? {
            return fail(if is_new { libc::EINPROGRESS } else { libc::EALREADY });
        }
        if self.has_signal(call, None)? { fail(libc::EINTR) } else { self.block(call, file, libc::POLLOUT) }
    }

    pub fn accept(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        if !file.is_ready(libc::POLLIN)? {
            return if file.blocks()? { self.block(call, file, libc::POLLIN) } else { Ok(Step::Pass) };
        }
        let Some(&mut InetSocket { host, .. }) = self.tcp(&file) else { return Ok(Step::Pass) };
        let descriptor = self.substitute(call, call.number, [call.args[0], 0, 0])?;
        let accepted = self.descriptor(call.pid, descriptor)?;
        let Some([remote, local]) = addresses_of(&accepted) else { return fail(libc::ECONNABORTED) };
        self.sockets
            .insert(accepted.stat.st_ino, InetSocket { host, is_tcp: true, local, remote: Some(remote) });
        write_address(call, remote).map(|_| Step::Return(descriptor as i64))
    }

    pub fn socket_address(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        match self.inet(&file) {
            None => Ok(Step::Pass),
            Some(socket) if call.number == libc::SYS_getsockname => write_address(call, socket.local),
            Some(socket) => {
                socket.remote.map_or_else(|| fail(libc::ENOTCONN), |remote| write_address(call, remote))
            }
        }
    }

    /// Only the timeouts have an effect. Options of TCP and IP read as zeros.
    pub fn socket_option(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        match [call.int(1), call.int(2)] {
            _ if self.tcp(&file).is_none() => Ok(Step::Pass),
            [libc::SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO] => Ok(Step::Pass),
            _ if call.number == libc::SYS_setsockopt => Ok(Step::Return(0)),
            [libc::SOL_SOCKET, libc::SO_DOMAIN] => write_sized(call, 3, &libc::AF_INET.to_ne_bytes()),
            [libc::SOL_SOCKET, libc::SO_PROTOCOL] => write_sized(call, 3, &libc::IPPROTO_TCP.to_ne_bytes()),
            [libc::SOL_SOCKET, _] => Ok(Step::Pass),
            [libc::IPPROTO_TCP, libc::TCP_INFO] => fail(libc::ENOPROTOOPT),
            _ => write_sized(call, 3, &[0; 4]),
        }
    }
}
