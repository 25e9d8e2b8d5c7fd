//! The client ports: accepts connections, encrypts them, and closes them when the server stops.

use super::App;
use super::front::{self, Client, PrefixedSocket, Socket};
use super::web_access::Route;
use crate::api::CommonName;
use crate::backend::Backend;
use crate::tls::{self, Tls};
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpListener, UnixListener};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

/// Time for in-flight requests to finish when the server stops.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(5);

/// Timeout of a TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// First byte of a TLS connection (RFC 8446, section 5.1). No HTTP request begins with it.
const TLS_HANDSHAKE: u8 = 22;

/// Pause after an accept that failed because of missing file descriptors or memory.
const ACCEPT_PAUSE: Duration = Duration::from_millis(10);

/// A bound client listener that is not served yet.
#[derive(Debug)]
pub(crate) enum ClientListener {
    /// A TCP socket.
    Tcp(std::net::TcpListener),
    /// A Unix socket. Its file is removed when the server stops.
    Unix(std::os::unix::net::UnixListener),
}

impl From<std::net::TcpListener> for ClientListener {
    fn from(listener: std::net::TcpListener) -> ClientListener {
        ClientListener::Tcp(listener)
    }
}

impl From<std::os::unix::net::UnixListener> for ClientListener {
    fn from(listener: std::os::unix::net::UnixListener) -> ClientListener {
        ClientListener::Unix(listener)
    }
}

impl ClientListener {
    /// Serves the connections of this listener with the given encryption.
    ///
    /// # Errors
    /// If the operating system reports an error for the socket.
    pub(crate) async fn serve_as<B: Backend>(
        self,
        app: App<B>,
        tls: Encryption,
        shutdown: impl Future<Output = ()>,
    ) -> io::Result<()> {
        match self {
            ClientListener::Tcp(listener) => {
                listener.set_nonblocking(true)?;
                accept_connections(TcpListener::from_std(listener)?, app, tls, shutdown).await;
            }
            ClientListener::Unix(listener) => {
                listener.set_nonblocking(true)?;
                let address = listener.local_addr()?;
                accept_connections(UnixListener::from_std(listener)?, app, tls, shutdown).await;
                if let Some(path) = address.as_pathname() {
                    std::fs::remove_file(path)?;
                }
            }
        }
        Ok(())
    }
}

/// Serves connections until `shutdown` completes, then lets in-flight requests finish within five seconds.
pub async fn serve<B: Backend>(listener: TcpListener, app: App<B>, shutdown: impl Future<Output = ()>) {
    serve_with(listener, app, None, shutdown).await;
}

/// Like [`serve`], with encryption if `tls` is given.
pub async fn serve_with<B: Backend>(
    listener: TcpListener,
    app: App<B>,
    tls: Option<Arc<Tls>>,
    shutdown: impl Future<Output = ()>,
) {
    accept_connections(listener, app, tls.map_or(Encryption::Never, Encryption::Always), shutdown).await;
}

/// Selects the encrypted connections of a port.
#[derive(Clone, Debug)]
pub(crate) enum Encryption {
    /// None.
    Never,
    /// All.
    Always(Arc<Tls>),
    /// Those that begin with a TLS handshake: the port has both an http and an https URL.
    Either(Arc<Tls>),
}

/// A socket that accepts client connections.
trait Acceptor {
    /// Accepts the next connection. Also returns the client's address for the log.
    async fn accept(&self) -> io::Result<(Box<dyn Socket>, String, Route)>;
}

impl Acceptor for TcpListener {
    async fn accept(&self) -> io::Result<(Box<dyn Socket>, String, Route)> {
        let (socket, address) = TcpListener::accept(self).await?;
        // Responses are small and complete, so waiting to fill a packet would only delay them. The connection also
        // works without this option.
        if let Err(error) = socket.set_nodelay(true) {
            tracing::debug!(%error, "cannot set TCP_NODELAY");
        }
        let is_loopback = socket.local_addr()?.ip().to_canonical().is_loopback();
        Ok((
            Box::new(socket),
            address.to_string(),
            if is_loopback { Route::Loopback } else { Route::Network },
        ))
    }
}

impl Acceptor for UnixListener {
    async fn accept(&self) -> io::Result<(Box<dyn Socket>, String, Route)> {
        Ok((Box::new(UnixListener::accept(self).await?.0), "unix".into(), Route::Network))
    }
}

async fn accept_connections<B: Backend>(
    acceptor: impl Acceptor,
    app: App<B>,
    tls: Encryption,
    shutdown: impl Future<Output = ()>,
) {
    let app = Arc::new(app);
    let (stop, stopping) = watch::channel(());
    let mut connections = JoinSet::new();
    let mut shutdown = std::pin::pin!(shutdown);
    loop {
        tokio::select! {
            accepted = acceptor.accept() => match accepted {
                Ok((socket, address, route)) => {
                    let Some(slot) = app.slots.take(&address) else { continue };
                    let client = Client { address, route, slot: Some(slot) };
                    let (tls, app) = (tls.clone(), Arc::clone(&app));
                    connections.spawn(serve_connection(socket, client, tls, app, stopping.clone()));
                }
                Err(error) => handle_accept_error(&error).await,
            },
            Some(_) = connections.join_next() => {}
            () = &mut shutdown => break,
        }
    }
    drop(acceptor);
    app.close();
    drop(stop);
    let ended = async { while connections.join_next().await.is_some() {} };
    if tokio::time::timeout(SHUTDOWN_GRACE, ended).await.is_err() {
        tracing::warn!(connections = connections.len(), "closing connections with requests under way");
    }
}

async fn handle_accept_error(error: &io::Error) {
    match error.kind() {
        // The error of a single client that has already disconnected.
        io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset => {}
        _this_process_or_machine => {
            tracing::warn!(%error, "cannot accept a connection");
            tokio::time::sleep(ACCEPT_PAUSE).await;
        }
    }
}

async fn serve_connection<B: Backend>(
    mut socket: Box<dyn Socket>,
    client: Client,
    tls: Encryption,
    app: Arc<App<B>>,
    stopping: watch::Receiver<()>,
) {
    let tls = match tls {
        Encryption::Never => return front::serve(socket, client, None, app, stopping).await,
        Encryption::Always(tls) => tls,
        Encryption::Either(tls) => {
            let mut first = [0];
            match tokio::time::timeout(HANDSHAKE_TIMEOUT, socket.read(&mut first)).await {
                Ok(Ok(1)) => {}
                _closed_or_idle => return,
            }
            let socket = Box::new(PrefixedSocket::new(&first, socket));
            return if first == [TLS_HANDSHAKE] {
                serve_encrypted(socket, client, &tls, app, stopping).await;
            } else {
                front::serve(socket, client, None, app, stopping).await;
            };
        }
    };
    serve_encrypted(socket, client, &tls, app, stopping).await;
}

async fn serve_encrypted<B: Backend>(
    socket: Box<dyn Socket>,
    accepted: Client,
    tls: &Tls,
    app: Arc<App<B>>,
    stopping: watch::Receiver<()>,
) {
    let client = &accepted.address[..];
    let handshake = TlsAcceptor::from(tls.config()).accept(socket);
    match tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake).await {
        Ok(Ok(socket)) => {
            let certificates = socket.get_ref().1.peer_certificates().filter(|_| tls.names_users());
            let common_name =
                certificates.and_then(|all| all.first()).and_then(tls::common_name).map(CommonName);
            front::serve(
                Box::new(socket),
                Client { route: Route::Tls, ..accepted },
                common_name,
                app,
                stopping,
            )
            .await;
        }
        // A probe that only connects.
        Ok(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => {
            tracing::debug!(client, "a client closed its connection before the TLS handshake");
        }
        Ok(Err(error)) => {
            tracing::warn!(
                client,
                error = handshake_error_text(&error),
                "rejected connection on client endpoint"
            )
        }
        Err(_) => {
            let error = "the TLS handshake took longer than 10 s";
            tracing::warn!(client, error, "rejected connection on client endpoint")
        }
    }
}

/// The reason of a failed TLS handshake.
fn handshake_error_text(error: &io::Error) -> String {
    match error.get_ref().and_then(|error| error.downcast_ref()) {
        Some(rustls::Error::InvalidMessage(_)) => {
            "the client does not speak TLS; this port has an https URL".into()
        }
        Some(rustls::Error::NoCertificatesPresented) => {
            "the client shows no certificate, which --trusted-ca-file asks for".into()
        }
        _other => error.to_string(),
    }
}
