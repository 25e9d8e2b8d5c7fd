//! The virtual network. The kernel's TCP follows real timers, so programs get Unix sockets instead, and the supervisor holds the
//! other end of each.

mod connection;
mod interface;
mod links;
mod network;
mod options;
mod ports;

pub use connection::Abort;
pub use interface::Interface;
pub use links::Route;
pub use network::Network;
pub use options::{Support, describe, support};
pub use ports::InetSocket;
