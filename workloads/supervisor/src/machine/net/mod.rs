//! The virtual network. The kernel's TCP follows real timers, so programs get Unix sockets instead, and the supervisor holds the
//! other end of each.

mod connection;
mod interface;
mod links;
mod network;
mod options;
mod ports;

pub(crate) use connection::Abort;
pub(crate) use interface::Interface;
pub(crate) use links::Route;
pub(crate) use network::Network;
pub(crate) use options::{Support, describe, support};
pub(crate) use ports::InetSocket;
