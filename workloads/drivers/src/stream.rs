//! A buffered TCP connection, with or without TLS.

use crate::encryption::Encryption;
use crate::error::Error;
use crate::settings::Address;
use std::io;
use std::pin::Pin;
use std::task::{Context, Waker};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// Linux repeats a lost SYN after 1 s.
const CONNECT_LIMIT: Duration = Duration::from_millis(1500);
/// Least free space for a read, in bytes.
const READ_BYTES: usize = 4 << 10;
/// Most input that may wait for [`Stream::consume`].
const INPUT_MIB_MAX: usize = 64;

#[derive(Debug)]
enum Socket {
    Plain(TcpStream),
    Encrypted(Box<TlsStream<TcpStream>>),
}

#[derive(Debug)]
pub struct Stream {
    /// The bytes for the next [`Stream::flush`].
    pub output: Vec<u8>,
    socket: Socket,
    address: Address,
    input: Vec<u8>,
    consumed: usize,
}

impl Stream {
    /// Connects, and begins TLS at once if there is `encryption`.
    ///
    /// # Errors
    /// `Unavailable`, or `Setting` for a refused certificate.
    pub async fn connect(address: &Address, encryption: Option<&Encryption>) -> Result<Stream, Error> {
        let connected = timeout(CONNECT_LIMIT, TcpStream::connect((&*address.host, address.port))).await;
        let socket = connected
            .unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
            .and_then(|socket| socket.set_nodelay(true).map(|()| socket))
            .map_err(|error| Error::unavailable(format!("{address}: no connection: {error}")))?;
        let stream = Stream {
            output: Vec::new(),
            socket: Socket::Plain(socket),
            address: address.clone(),
            input: Vec::new(),
            consumed: 0,
        };
        match encryption {
            Some(encryption) => stream.start_tls(encryption).await,
            None => Ok(stream),
        }
    }

    /// # Errors
    /// As [`Stream::connect`]. Also if input is left, since it would pass for encrypted data.
    pub async fn start_tls(self, encryption: &Encryption) -> Result<Stream, Error> {
        let has_input = !self.input().is_empty();
        let socket = match self.socket {
            Socket::Plain(socket) if !has_input => socket,
            Socket::Plain(_) | Socket::Encrypted(_) => {
                return Err(
                    Error::unavailable("the server sent data before the TLS handshake").at(self.address)
                );
            }
        };
        let name = encryption.server_name(&self.address.host)?;
        match TlsConnector::from(encryption.config.clone()).connect(name, socket).await {
            Ok(socket) => Ok(Stream { socket: Socket::Encrypted(Box::new(socket)), ..self }),
            Err(error) => Err(refusal(&error)
                .unwrap_or_else(|| Error::unavailable(format!("no TLS connection: {error}")))
                .at(self.address)),
        }
    }

    pub fn address(&self) -> &Address {
        &self.address
    }

    pub fn is_encrypted(&self) -> bool {
        matches!(self.socket, Socket::Encrypted(_))
    }

    /// Sends and empties [`Stream::output`].
    ///
    /// # Errors
    /// `Unknown`.
    pub async fn flush(&mut self) -> Result<(), Error> {
        let written = match &mut self.socket {
            Socket::Plain(socket) => socket.write_all(&self.output).await,
            Socket::Encrypted(socket) => match socket.write_all(&self.output).await {
                Ok(()) => socket.flush().await,
                failed => failed,
            },
        };
        self.output.clear();
        written.map_err(|error| self.lost(&error))
    }

    /// The bytes that have been read, and not consumed.
    pub fn input(&self) -> &[u8] {
        &self.input[self.consumed..]
    }

    /// Takes bytes from the start of the input.
    pub fn consume(&mut self, bytes: usize) -> &[u8] {
        self.consumed += bytes;
        &self.input[self.consumed - bytes..self.consumed]
    }

    /// Waits for more input.
    ///
    /// # Errors
    /// `Unknown`, also at the end of the stream.
    pub async fn fill(&mut self) -> Result<(), Error> {
        if self.fill_or_end().await? {
            return Ok(());
        }
        Err(Error::unknown("the server closed the connection").at(&self.address))
    }

    /// The same, but returns false at the end of the stream.
    ///
    /// # Errors
    /// `Unknown`.
    pub async fn fill_or_end(&mut self) -> Result<bool, Error> {
        self.input.drain(..std::mem::take(&mut self.consumed));
        if self.input.len() > INPUT_MIB_MAX << 20 {
            return Err(
                Error::unknown(format!("an answer is larger than {INPUT_MIB_MAX} MiB")).at(&self.address)
            );
        }
        self.input.reserve(READ_BYTES);
        let read = match &mut self.socket {
            Socket::Plain(socket) => socket.read_buf(&mut self.input).await,
            Socket::Encrypted(socket) => socket.read_buf(&mut self.input).await,
        };
        read.map(|bytes| bytes > 0).map_err(|error| self.lost(&error))
    }

    /// Whether the server has neither sent anything nor closed the connection. If it has, the stream must be dropped. This needs no
    /// system call unless the runtime has seen an event.
    pub fn is_idle(&mut self) -> bool {
        let mut context = Context::from_waker(Waker::noop());
        let mut byte = [0];
        let mut buffer = ReadBuf::new(&mut byte);
        let read = match &mut self.socket {
            Socket::Plain(socket) => Pin::new(socket).poll_read(&mut context, &mut buffer),
            Socket::Encrypted(socket) => Pin::new(socket).poll_read(&mut context, &mut buffer),
        };
        read.is_pending() && self.input().is_empty()
    }

    /// Sends the message that ends a session, if that needs no wait. Servers log a warning about a client that leaves without it.
    pub fn send_last(&mut self, message: &[u8]) {
        // After a cancelled flush, the server would take the message for the rest of the request.
        if !self.output.is_empty() {
            return;
        }
        let mut context = Context::from_waker(Waker::noop());
        let _ = match &mut self.socket {
            Socket::Plain(socket) => Pin::new(socket).poll_write(&mut context, message),
            Socket::Encrypted(socket) => Pin::new(socket).poll_write(&mut context, message),
        };
    }

    /// With TLS 1.3, the refusal of a client's certificate comes as the answer to its first request.
    fn lost(&self, error: &io::Error) -> Error {
        let is_refusal = matches!(
            tls_error(error),
            Some(rustls::Error::AlertReceived(
                rustls::AlertDescription::CertificateRequired
                    | rustls::AlertDescription::BadCertificate
                    | rustls::AlertDescription::CertificateExpired
                    | rustls::AlertDescription::UnknownCA
            ))
        );
        let refusal = if is_refusal { refusal(error) } else { None };
        refusal
            .unwrap_or_else(|| Error::unknown(format!("the connection was lost: {error}")))
            .at(&self.address)
    }
}

fn tls_error(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

/// The error of a handshake that another attempt would not mend.
fn refusal(error: &io::Error) -> Option<Error> {
    Some(Error::setting(match tls_error(error)? {
        rustls::Error::InvalidCertificate(why) => format!(
            "the server's certificate is refused: {why}; name its authority with --cacert or TLS_CA, or its name with TLS_NAME"
        ),
        rustls::Error::AlertReceived(alert) => format!(
            "the server refused the TLS connection with the alert {alert:?}; it may need a client certificate: see --cert and --key, \
             or TLS_CERT and TLS_KEY"
        ),
        other => format!("no TLS connection: {other}; does the server use TLS on this port?"),
    }))
}
