//! Sockets with suitable timeouts for peers.
//!
//! [`TcpStream`] and [`TcpListener`] hold Unix sockets too: both kinds are read and written the same way. Only what deals
//! with addresses differs, and is in this module.
//!
//! After a partition has ended, the kernel's retries still delay traffic: it retransmits at doubling intervals, and
//! retries a connection attempt after one second at the earliest. So a connection is closed if sent bytes remain
//! unacknowledged for an election timeout, and attempts to connect are short.

use super::Settings;
use super::handshake::HandshakeError;
use super::stream::PeerStream;
use nix::sys::socket::{setsockopt, sockopt};
use socket2::{Domain, SockAddr, SockRef, Socket, Type};
use std::net::{TcpListener, TcpStream, ToSocketAddrs};
use std::time::Duration;
use std::{fmt, io};

/// Timeout of an attempt to connect: shorter than the kernel's first retransmission, which comes after one second.
const CONNECT_MAX: Duration = Duration::from_millis(500);

/// The address on which a member listens for peers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Address {
    /// `host:port`, or the path of a Unix socket, which contains a slash.
    pub host_port: String,
    /// Whether connections are encrypted.
    pub tls: bool,
}

impl Address {
    /// The address in a peer URL.
    pub(crate) fn of_url(url: &str) -> Address {
        let (scheme, host_port) = url.split_once("://").unwrap_or(("http", url));
        let relative_path = scheme.starts_with("unix") && !host_port.contains('/');
        Address {
            host_port: if relative_path { format!("./{host_port}") } else { host_port.into() },
            tls: matches!(scheme, "https" | "unixs"),
        }
    }

    /// Calls a peer at one address after the other. Returns the first success, or the last error.
    pub(crate) fn try_each<T>(
        addresses: &[Address],
        call: impl Fn(&Address) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut outcome = Err(io::Error::other("no address of the peer is known"));
        for address in addresses {
            outcome = outcome.or_else(|_| call(address));
        }
        outcome
    }

    fn is_path(&self) -> bool {
        self.host_port.contains('/')
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.is_path() { "unix" } else { "http" };
        write!(f, "{scheme}{}://{}", if self.tls { "s" } else { "" }, self.host_port)
    }
}

/// Connects to `address`. Tries all IP addresses of its name.
///
/// # Errors
/// The error of the last attempt; why a certificate was refused by either side; or that this member has none.
pub(crate) fn connect(address: &Address, settings: &Settings) -> Result<PeerStream, HandshakeError> {
    if address.is_path() {
        let socket = Socket::new(Domain::UNIX, Type::STREAM, None)?;
        socket.connect_timeout(&SockAddr::unix(&address.host_port)?, settings.election.min(CONNECT_MAX))?;
        let stream = TcpStream::from(socket);
        prepare(&stream, settings)?;
        return encrypt(stream, address, settings);
    }
    let mut last = io::Error::new(io::ErrorKind::NotFound, "the name stands for no address");
    for resolved in address.host_port.to_socket_addrs()? {
        match TcpStream::connect_timeout(&resolved, settings.election.min(CONNECT_MAX)) {
            Ok(stream) => {
                prepare(&stream, settings)?;
                return encrypt(stream, address, settings);
            }
            Err(error) => last = error,
        }
    }
    Err(last.into())
}

fn encrypt(stream: TcpStream, address: &Address, settings: &Settings) -> Result<PeerStream, HandshakeError> {
    if !address.tls {
        return Ok(PeerStream::plain(stream));
    }
    let Some(tls) = &settings.tls else { return Err(HandshakeError::NoCertificate) };
    let host = match address.host_port.rsplit_once(':') {
        _ if address.is_path() => "localhost",
        Some((host, _port)) => host,
        None => &address.host_port,
    };
    PeerStream::encrypted(stream, tls.call(host))
}

/// Accepts a connection. Returns it with a description of the caller's address.
pub(crate) fn accept(listener: &TcpListener) -> io::Result<(TcpStream, String)> {
    let (socket, from) = SockRef::from(listener).accept()?;
    let from = from.as_socket().map_or_else(|| "a Unix socket".to_owned(), |address| address.to_string());
    Ok((socket.into(), from))
}

/// Sets the options and timeouts of a peer connection.
pub(crate) fn prepare(stream: &TcpStream, settings: &Settings) -> io::Result<()> {
    stream.set_read_timeout(Some(settings.election))?;
    stream.set_write_timeout(Some(settings.election))?;
    if SockRef::from(stream).domain()? == Domain::UNIX {
        return Ok(());
    }
    stream.set_nodelay(true)?;
    let timeout_ms = u32::try_from(settings.election.as_millis()).unwrap_or(u32::MAX);
    setsockopt(stream, sockopt::TcpUserTimeout, &timeout_ms)?;
    Ok(())
}
