//! The receiver of probes: listeners that record which probes arrive.

use crate::Probe;
use crate::task::erased;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Time limit of a probe, for connecting and for the data each. The first retransmission of a lost packet comes after
/// 200 ms (payload) or 1 s (handshake). Without loss, a busy machine takes tens of milliseconds.
pub const PROBE_TIMEOUT: Duration = Duration::from_millis(300);
/// Pause before another try to accept a connection.
pub const ACCEPT_RETRY: Duration = Duration::from_millis(10);

/// Probes in flight, by their numbers.
#[derive(Debug, Default)]
struct Awaited {
    next: AtomicU64,
    probes: Mutex<BTreeMap<u64, oneshot::Sender<()>>>,
}

/// Records the probes that arrive at its listeners. Its tasks end when it is dropped.
#[derive(Debug, Default)]
pub struct Responder {
    awaited: Arc<Awaited>,
    listeners: JoinSet<()>,
}

impl Responder {
    /// Starts to accept probes on `listener`.
    pub fn listen(&mut self, listener: TcpListener) {
        let awaited = Arc::clone(&self.awaited);
        self.listeners.spawn(erased(async move {
            let mut connections = JoinSet::new();
            loop {
                let Ok((stream, _)) = listener.accept().await else {
                    // Too many open files, which would be a busy loop, or a connection that is already closed. This
                    // probe fails, but the next one may work.
                    tokio::time::sleep(ACCEPT_RETRY).await;
                    continue;
                };
                let awaited = Arc::clone(&awaited);
                connections.spawn(erased(async move { take_in(stream, &awaited).await }));
                while connections.try_join_next().is_some() {}
            }
        }));
    }

    /// Connects `socket` to `address`, which must be a listener of this responder at the other end of the link, and
    /// sends a number.
    pub async fn probe(&self, socket: TcpSocket, address: SocketAddr) -> io::Result<Probe> {
        let number = self.awaited.next.fetch_add(1, Ordering::Relaxed);
        let (arrived, arrival) = oneshot::channel();
        self.probes().retain(|_, earlier| !earlier.is_closed());
        self.probes().insert(number, arrived);
        let Ok(connected) = timeout(PROBE_TIMEOUT, socket.connect(address)).await else {
            return Ok(Probe::NotConnected);
        };
        let mut stream: TcpStream = match connected {
            Ok(stream) => stream,
            Err(_) => return Ok(Probe::NotConnected),
        };
        stream.write_all(&number.to_be_bytes()).await?;
        match timeout(PROBE_TIMEOUT, arrival).await {
            Ok(Ok(())) => Ok(Probe::Arrived),
            Ok(Err(_)) | Err(_) => Ok(Probe::Lost),
        }
    }

    fn probes(&self) -> parking_lot::MutexGuard<'_, BTreeMap<u64, oneshot::Sender<()>>> {
        self.awaited.probes.lock()
    }
}

async fn take_in(mut stream: TcpStream, awaited: &Awaited) {
    let mut number = [0; 8];
    // An incomplete probe does not count.
    let read = timeout(Duration::from_secs(60), stream.read_exact(&mut number)).await;
    if matches!(read, Ok(Ok(_))) {
        let number = u64::from_be_bytes(number);
        let waiting = awaited.probes.lock().remove(&number);
        if let Some(waiting) = waiting {
            // An error means that the probe has already timed out.
            let _ = waiting.send(());
        }
    }
}
