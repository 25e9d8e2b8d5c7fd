//! The peer protocol: communication between members over TCP.
//!
//! Each ordered pair of members has one connection for messages; images have connections of their own. Messages may be
//! lost, because Raft repeats the important ones. The protocol guarantees that no message is duplicated, that damaged
//! or foreign messages are never accepted, that nothing waits for a slow peer, and that traffic resumes within a second
//! after a partition ends. For https URLs, all of this is encrypted (`stream`).
pub(crate) mod frame;
mod fuzz;
pub(crate) mod handshake;
pub(crate) mod image;
pub(crate) mod introduce;
mod link;
mod listener;
mod network;
pub(crate) mod question;
mod receiver;
mod settings;
mod socket;
mod stream;
#[cfg(test)]
mod tests;

pub(crate) use frame::{put_raft, take_raft};
pub(crate) use fuzz::fuzz;
pub(crate) use handshake::Party;
pub(crate) use image::ImageSource;
pub(crate) use network::Network;
pub(crate) use question::ask;
pub use receiver::{ImageSink, Receiver};
pub use settings::Port;
pub(crate) use settings::Settings;
pub(crate) use socket::Address;
