//! Plain processes on 127.0.0.1, with a proxy in front of every node's peer port.
//!
//! All members must know the same address of a member, because etcd derives ids from it. So there is one proxy per
//! destination. It identifies the sender by asking the kernel which process owns the other end of the connection
//! (Linux's /proc). A blocked link holds bytes back and keeps connections open, like a network that loses packets, and
//! delivers the bytes when the link opens. No packet is lost for good, and there is no TCP back-off, so healing takes
//! effect at once. `netns` is therefore the harder test.
mod owner;
mod plain;
mod proxy;

pub use plain::{Plain, loopback_address};
pub(crate) use proxy::Loopback;
