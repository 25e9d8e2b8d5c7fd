//! The settings and ports of peer connections.

use super::Party;
use crate::metrics::Metrics;
use crate::tls::PeerTls;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

/// Settings shared by all connections.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    /// This member.
    pub own: Party,
    /// Interval of pings on a connection.
    pub heartbeat: Duration,
    /// Time without data after which a connection is closed.
    pub election: Duration,
    /// Certificates for https URLs.
    pub tls: Option<Arc<PeerTls>>,
    /// Counts the transferred bytes.
    pub metrics: Arc<Metrics>,
    /// Maximum number of accepted connections.
    pub connections_max: usize,
}

/// A socket that listens for peers.
#[derive(Debug)]
pub struct Port {
    /// The listening socket, which may be a Unix socket.
    pub listener: TcpListener,
    /// Whether connections are encrypted.
    pub tls: bool,
}

impl From<TcpListener> for Port {
    fn from(listener: TcpListener) -> Port {
        Port { listener, tls: false }
    }
}
