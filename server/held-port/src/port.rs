use nix::sys::socket::sockopt::ReuseAddr;
use nix::sys::socket::{
    AddressFamily, SockFlag, SockType, SockaddrIn, bind, getsockname, setsockopt, socket,
};
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::{AsRawFd, OwnedFd};

/// A port of 127.0.0.1, reserved while this value lives by a socket that is bound but does not listen.
///
/// The kernel gives such a port neither to another test run, which binds without `SO_REUSEADDR`, nor to an outgoing
/// connection. A server can still bind it, because servers set `SO_REUSEADDR` and this socket sets it too, after its
/// own bind. Connections to the port are refused while no server listens.
#[derive(Debug)]
pub struct HeldPort {
    address: SocketAddrV4,
    _socket: OwnedFd,
}

impl HeldPort {
    /// Reserves a free port chosen by the kernel.
    pub fn any() -> io::Result<HeldPort> {
        let socket = socket(AddressFamily::Inet, SockType::Stream, SockFlag::SOCK_CLOEXEC, None)?;
        bind(socket.as_raw_fd(), &SockaddrIn::from(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0)))?;
        setsockopt(&socket, ReuseAddr, &true)?;
        let address: SockaddrIn = getsockname(socket.as_raw_fd())?;
        Ok(HeldPort { address: address.into(), _socket: socket })
    }

    /// The reserved address.
    pub fn address(&self) -> SocketAddrV4 {
        self.address
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn held_port_refuses_connections_without_a_server() {
        let port = HeldPort::any().expect("a port");
        for _ in 0..2 {
            let refused = TcpStream::connect(port.address()).expect_err("nobody listens");
            assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
            let server = TcpListener::bind(port.address()).expect("a server takes the held port");
            TcpStream::connect(port.address()).expect("the server listens");
            drop(server);
        }
    }

    #[test]
    fn a_held_port_is_not_given_to_another_run() {
        let port = HeldPort::any().expect("a port");
        let socket =
            socket(AddressFamily::Inet, SockType::Stream, SockFlag::SOCK_CLOEXEC, None).expect("a socket");
        let taken =
            bind(socket.as_raw_fd(), &SockaddrIn::from(port.address())).expect_err("the port is held");
        assert_eq!(io::Error::from(taken).kind(), io::ErrorKind::AddrInUse);
    }
}
