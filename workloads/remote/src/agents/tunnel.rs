//! Carries clients' connections from a port of this machine through an agent to a port of its host.

use super::Host;
use super::protocol::Request;
use cluster::linux::probe::ACCEPT_RETRY;
use cluster::task::erased;
use cluster::testbed::Port;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Time between two looks whether a server listens again.
const POLL: Duration = Duration::from_millis(20);

/// Listens at `near`, and returns the task that forwards to the same port of the host.
///
/// While the server refuses connections, so does `near`. Only a refusal proves to a client that its request had no effect.
pub(super) async fn open(near: SocketAddr, host: Arc<Host>) -> io::Result<impl Future<Output = ()>> {
    let mut listener = Some(TcpListener::bind(near).await?);
    Ok(async move {
        let mut connections = JoinSet::new();
        loop {
            let Some(open) = &listener else {
                sleep(POLL).await;
                if host.knock(&host, near.port()).await.is_ok_and(|port| port != Port::Refuses) {
                    while connections.try_join_next().is_some() {}
                    listener = TcpListener::bind(near).await.ok();
                }
                continue;
            };
            tokio::select! {
                accepted = open.accept() => match accepted {
                    Ok((client, _)) => drop(connections.spawn(erased(carry(client, Arc::clone(&host), near.port())))),
                    Err(_) => sleep(ACCEPT_RETRY).await,
                },
                Some(ended) = connections.join_next() => {
                    listener.take_if(|_| matches!(ended, Ok(Port::Refuses)));
                }
            }
        }
    })
}

async fn carry(mut client: TcpStream, host: Arc<Host>, port: u16) -> Port {
    match host.agent().open(&Request::Connect(SocketAddr::new(host.address(), port)), b"").await {
        Ok((Port::Accepts, mut server)) => {
            // After an error, both ends see that the connection is closed.
            let _ = client.set_nodelay(true);
            let _ = tokio::io::copy_bidirectional(&mut client, &mut server).await;
            Port::Accepts
        }
        Ok((port, _)) => port,
        Err(_) => Port::Refuses,
    }
}
