//! Both ends of a probe with payload. The receiver confirms it by closing the connection: that takes no payload, so it also
//! works while the way back is cut.

use cluster::Probe;
use cluster::linux::probe::{ACCEPT_RETRY, PROBE_TIMEOUT};
use cluster::task::erased;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// Time for which the receiver waits for the payload. The sender must have given up by then.
const PATIENCE: Duration = Duration::from_secs(10);
const CONNECTIONS_MAX: usize = 256;

pub(super) async fn receive(listener: TcpListener) {
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        match listener.accept().await {
            Ok((mut stream, _)) if connections.len() < CONNECTIONS_MAX => {
                connections.spawn(erased(async move { drop(timeout(PATIENCE, stream.read_u8()).await) }));
            }
            Ok(_) | Err(_) => sleep(ACCEPT_RETRY).await,
        }
    }
}

pub(super) async fn send(to: SocketAddr) -> Probe {
    match timeout(PROBE_TIMEOUT, TcpStream::connect(to)).await {
        Ok(Ok(mut stream)) => {
            let closed = async { stream.write_u8(0).await.and(stream.read_u8().await) };
            timeout(PROBE_TIMEOUT, closed).await.map_or(Probe::Lost, |_| Probe::Arrived)
        }
        // The fault has just ended, and the receiver with it.
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => Probe::Arrived,
        Ok(Err(_)) | Err(_) => Probe::NotConnected,
    }
}
