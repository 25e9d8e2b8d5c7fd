//! A connection between members, with or without TLS, which is read and written by a single thread.

use super::handshake::HandshakeError;
use rustls::Connection;
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

/// Timeout of the TLS handshake, so that a caller that sends its bytes slowly cannot block a thread for longer.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// A connection between members.
#[derive(Debug)]
pub(crate) struct PeerStream {
    socket: TcpStream,
    session: Option<Box<Connection>>,
}

impl PeerStream {
    /// Creates a connection without encryption.
    pub(crate) fn plain(socket: TcpStream) -> PeerStream {
        PeerStream { socket, session: None }
    }

    /// Makes the TLS handshake and returns the encrypted connection.
    ///
    /// # Errors
    /// An error of the socket, or the reason why either side refused the other.
    pub(crate) fn encrypted(
        mut socket: TcpStream,
        session: Result<Connection, rustls::Error>,
    ) -> Result<PeerStream, HandshakeError> {
        let mut session = session.map_err(HandshakeError::Tls)?;
        let begun = Instant::now();
        // The last outgoing message must be sent too: it may tell the other side why it is refused.
        while session.is_handshaking() || session.wants_write() {
            if begun.elapsed() > HANDSHAKE_TIMEOUT {
                return Err(io::Error::from(io::ErrorKind::TimedOut).into());
            }
            if session.wants_write() {
                session.write_tls(&mut socket)?;
            } else if receive(&mut session, &mut socket)? == 0 {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
            }
        }
        Ok(PeerStream { socket, session: Some(Box::new(session)) })
    }

    /// The underlying socket.
    pub(crate) fn socket(&self) -> &TcpStream {
        &self.socket
    }

    /// The socket and its TLS session, if there is one.
    pub(crate) fn into_parts(self) -> (TcpStream, Option<Box<Connection>>) {
        (self.socket, self.session)
    }
}

/// Reads and decrypts available data. Returns the number of bytes read from the socket.
pub(crate) fn receive(session: &mut Connection, from: &mut (impl Read + Write)) -> io::Result<usize> {
    let count = session.read_tls(from)?;
    if let Err(error) = session.process_new_packets() {
        // Sends a TLS alert with the reason, if the other side still reads.
        let _ = session.write_tls(from);
        return Err(io::Error::new(io::ErrorKind::InvalidData, error));
    }
    Ok(count)
}

/// Encrypts `plain` and appends the result to `sealed`.
pub(crate) fn seal(session: &mut Connection, mut plain: &[u8], sealed: &mut Vec<u8>) -> io::Result<()> {
    while !plain.is_empty() {
        let taken = session.writer().write(plain)?;
        plain = &plain[taken..];
        while session.wants_write() {
            session.write_tls(sealed)?;
        }
    }
    Ok(())
}

impl Read for PeerStream {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let Some(session) = &mut self.session else { return self.socket.read(out) };
        loop {
            match session.reader().read(out) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                done => return done,
            }
            receive(session, &mut self.socket)?;
            while session.wants_write() {
                session.write_tls(&mut self.socket)?;
            }
        }
    }
}

impl Write for PeerStream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some(session) = &mut self.session else { return self.socket.write(bytes) };
        let taken = session.writer().write(bytes)?;
        while session.wants_write() {
            session.write_tls(&mut self.socket)?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.socket.flush()
    }
}
