//! The server of a connection, and protocol errors.

use ::http2::hpack::Malformed;

/// Values that identify server and user in requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// `host:port`.
    pub authority: String,
    /// Whether the connection is encrypted.
    pub tls: bool,
    /// etcd's auth token.
    pub token: Option<String>,
}

impl Peer {
    /// A server without TLS and auth.
    pub fn plain(authority: &str) -> Peer {
        Peer { authority: authority.to_owned(), tls: false, token: None }
    }
}

/// Why a connection is unusable: the server violated the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the server breaks HTTP/2's rules: {0}")]
pub struct ProtocolError(pub(crate) &'static str);

impl From<Malformed> for ProtocolError {
    fn from(_: Malformed) -> ProtocolError {
        ProtocolError("a header block that cannot be decoded")
    }
}
