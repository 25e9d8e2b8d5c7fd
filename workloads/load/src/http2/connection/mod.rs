//! An HTTP/2 connection to a server. Section numbers refer to RFC 9113.

mod control;
mod peer;
mod receive;
mod send;
mod state;
mod stream;

pub use peer::Peer;
pub(crate) use peer::ProtocolError;
pub use state::Connection;
